// Package protocol is the part of a Quorate agent that is the same for every Raft library written
// in Go: the types of the agent protocol, version 1, and its server.
//
// It provides authentication (bearer tokens or client certificates), limits on memory and time,
// server-sent events, the bulk state with its revisions, and the safety rules for changes. It does
// not depend on any Raft library.
//
// The adapter of a library implements [Node], keeps a [GroupTable] up to date and creates a server from
// the two:
//
//	table := protocol.NewGroupTable()
//	server, err := protocol.NewServer(node, table, protocol.Options{
//		ReadTokens:   []protocol.Token{protocol.NewToken(readSecret)},
//		ChangeTokens: []protocol.Token{protocol.NewToken(changeSecret)},
//	})
//	mux.Handle(protocol.Base+"/", server.Handler())       // on a listener of the host, or
//	stop, address, err := server.Listen("127.0.0.1:0", nil) // on one of its own
//
// A node must follow these rules:
//
//   - View and Refresh answer from memory, within half a second, even when Raft is dead. The
//     server runs each call on its own goroutine with a time limit and recovers panics in it.
//   - Change returns a [Receipt], or an error that is a [*Refusal]. Any other error, and a panic,
//     becomes 500 `agent-fault`. The server allows one change and one snapshot per group at a
//     time. The context ends after [Options.ChangeLimit]. If the call does not return shortly
//     after that, the server answers 504 `unknown` and blocks further changes of the group until
//     the call returns.
//   - Call [GroupTable.Put] for every group that may have changed. The table detects whether
//     anything except indexes changed. The server then calls View for exactly those groups and
//     sends events.
//
// A node that is also an [Exporter] serves snapshots as archives, which [Unpack] reads for an offline
// recovery.
//
// [CheckLeader] and [CheckAction] check the rules against the leader's own view;
// [WaitUntilAllowed] retries them for a while. [Peer] calls other agents, for example to identify a
// new member.
package protocol
