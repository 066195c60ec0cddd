package agent

import "unpublished.invalid/quorate/agents/go/protocol"

const implementation = "hashicorp-raft"

// Identity describes the agent and what it can do.
func (a *Agent) Identity() protocol.Identity {
	identity := protocol.Identity{
		Implementation: implementation, LibraryVersion: libraryVersion(), AgentVersion: Version,
		Program: a.options.Program, Member: string(a.options.Member), Instance: a.instance,
		Capabilities: a.capabilities(), Recoveries: protocol.RecordedRecoveries(a.options.Directory),
	}
	if identity.Program == "" {
		identity.Program = "hashicorp/raft"
	}
	if a.options.ClusterID != "" {
		identity.ClusterID = protocol.Pointer(a.options.ClusterID)
	}
	if a.watched.address != "" {
		identity.RaftAddress = protocol.Pointer(string(a.watched.address))
	}
	return identity
}

const (
	blind = "The host does not let the agent watch its transport, so nobody knows who answers."

	compared = "The library compares the configuration's index itself."
	hashed   = "The members are compared just before the change; the library does not compare them again."
)

func (a *Agent) capabilities() []protocol.Capability {
	cas := hashed
	if a.watched.machine != nil {
		cas = compared
	}
	can := func(action protocol.Action, note string) protocol.Capability {
		return protocol.Capability{Action: action, Supported: true, Target: true, Note: &note}
	}
	needsSight := func(action protocol.Action, note string) protocol.Capability {
		if a.watched.peers == nil {
			return protocol.Capability{Action: action, Target: true, Note: protocol.Pointer(blind)}
		}
		return can(action, note)
	}
	snapshot := protocol.Capability{Action: protocol.Snapshot, Supported: true, Target: true, Download: true}
	if a.options.Snapshots == nil {
		snapshot = can(protocol.Snapshot, "The node keeps the snapshot itself; there is no content to download.")
	}
	return []protocol.Capability{
		can(protocol.AddLearner, "The new member's agent must answer; it must be empty and carry an id never used before. "+cas),
		needsSight(protocol.Promote, cas),
		needsSight(protocol.Demote, cas),
		can(protocol.Remove, "The removed process goes on in silence until it is stopped. "+cas),
		needsSight(protocol.Transfer, "Writes are refused while leadership moves."),
		snapshot,
	}
}
