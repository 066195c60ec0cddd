// Package agent gives a program that embeds hashicorp/raft an admin interface: the Quorate agent
// protocol, version 1.
//
// It reports the state of this node's group without ever blocking Raft, makes membership changes
// only if they cannot cost the group its quorum, and keeps its own failures away from the host. It
// does not depend on what the host stores or how its nodes reach each other.
//
//	watched := agent.Watch(myFSM, myTransport)
//	r, err := raft.NewRaft(config, watched.FSM, logs, stable, snapshots, watched.Transport)
//	a, err := agent.New(r, watched, agent.Options{
//		Member: config.LocalID, Program: "orders 4.2.0", Snapshots: snapshots,
//		Server: protocol.Options{ChangeTokens: []protocol.Token{protocol.NewToken(secret)}},
//	})
//	mux.Handle(protocol.Base+"/", a.Handler())   // or: address, err := a.Listen("127.0.0.1:7000", nil)
package agent

import (
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"runtime/debug"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"unpublished.invalid/quorate/agents/go/protocol"
	"unpublished.invalid/quorate/agents/hashicorp-raft/internal/applied"
	"unpublished.invalid/quorate/agents/hashicorp-raft/startup"
)

// Version of this agent.
const Version = "0.1.0"

// Options configure the agent. Member and a credential in Server are required.
type Options struct {
	// Member is this node's raft.Config.LocalID.
	Member raft.ServerID
	// Program is the host program's name and version.
	Program string
	// ClusterID is the same on every node of the cluster; empty if the program has none.
	ClusterID string
	// AgentAddress returns the address of a member's agent, `https://10.0.0.4:7000`, because the
	// library's configuration does not contain it. It returns "" if the address is unknown. See
	// [PortOffset].
	AgentAddress func(raft.Server) string
	// Peer calls other agents: new members for their identity, the leader for its commit index.
	Peer protocol.Peer
	// Snapshots is the store given to Raft. The agent reads from it the index of a configuration
	// that came with a snapshot; without it such a node compares hashes until the next change, and
	// snapshots cannot be downloaded.
	Snapshots raft.SnapshotStore
	// Directory is where the agent stores ids that must never be reused. Empty: in memory only.
	Directory string
	// Startup is this node's startup synchronisation, if the host uses it.
	Startup *startup.Sync
	// Limits are the thresholds for promotions and transfers.
	Limits protocol.Limits
	// CoreLimit is how long the core may leave a call unanswered before it counts as stopped; the
	// default is a second, or two heartbeat timeouts if those are longer.
	CoreLimit time.Duration
	// ChangeLimit is the time limit for a membership change, after which its outcome is reported as
	// unknown; the default is 5 s.
	ChangeLimit time.Duration
	// Server configures access to the agent.
	Server protocol.Options
}

// ErrNoMember means that Options.Member is not set.
var ErrNoMember = errors.New("give Options.Member: the node's LocalID")

// Agent is the agent of one Raft node.
type Agent struct {
	raft          *raft.Raft
	watched       *Watched
	options       Options
	instance      string
	server        *protocol.Server
	table         *protocol.GroupTable
	core          *core
	formerMembers *formerMembers
	members       observedState
	gauge         applied.Gauge
	events        chan raft.Observation
	observer      *raft.Observer
	moved         chan struct{}
	ended         chan struct{}
	end           sync.Once
	running       sync.WaitGroup

	stops sync.Mutex
	stop  []func()
}

// New creates the agent of a node. Without `watched`, or if it has no transport, the agent reports
// nothing about followers and refuses to promote, demote and transfer. If `watched` has no state
// machine, the agent compares memberships by a hash of the members.
func New(r *raft.Raft, watched *Watched, options Options) (*Agent, error) {
	if options.Member == "" {
		return nil, ErrNoMember
	}
	if watched == nil {
		watched = &Watched{}
	}
	if options.ChangeLimit <= 0 {
		options.ChangeLimit = 5 * time.Second
	}
	options.Limits = options.Limits.WithDefaults()
	a := &Agent{
		raft: r, watched: watched, options: options, instance: protocol.RandomName(),
		table: protocol.NewGroupTable(), core: newCore(r, options.CoreLimit),
		events: make(chan raft.Observation, 64),
		moved:  make(chan struct{}, 1), ended: make(chan struct{}),
	}
	var err error
	if a.server, err = protocol.NewServer(a, a.table, options.Server); err != nil {
		return nil, err
	}
	if a.formerMembers, err = openFormerMembers(options.Directory, watched.machine); err != nil {
		return nil, err
	}
	a.observe()
	a.running.Add(1)
	go a.run()
	return a, nil
}

// Handler serves the protocol below [protocol.Base], for a listener of the host.
func (a *Agent) Handler() http.Handler { return a.server.Handler() }

// Listen serves the protocol on its own listener: on loopback, or anywhere with TLS. An empty
// address selects a free port on loopback.
func (a *Agent) Listen(address string, config *tls.Config) (net.Addr, error) {
	stop, at, err := a.server.Listen(address, config)
	if err != nil {
		return nil, err
	}
	a.stops.Lock()
	defer a.stops.Unlock()
	a.stop = append(a.stop, stop)
	return at, nil
}

// Close stops the agent and its listeners. Raft continues to run.
func (a *Agent) Close() {
	a.end.Do(func() {
		close(a.ended)
		a.raft.DeregisterObserver(a.observer)
		a.server.Close()
		a.stops.Lock()
		defer a.stops.Unlock()
		for _, stop := range a.stop {
			stop()
		}
	})
	a.running.Wait()
}

func (a *Agent) agentAddress(server raft.Server) string {
	if a.options.AgentAddress == nil {
		return ""
	}
	return a.options.AgentAddress(server)
}

// libraryVersion is the version of hashicorp/raft this program was built with.
var libraryVersion = sync.OnceValue(func() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, module := range info.Deps {
			if module.Path == "github.com/hashicorp/raft" {
				return module.Version
			}
		}
	}
	return "1.7"
})
