package agent

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"unpublished.invalid/quorate/agents/dragonboat/role"
	"unpublished.invalid/quorate/agents/go/protocol"
)

// viewLimit limits the linearizable read behind a view. Without a quorum a read fails at once on a
// voter, but on a non-voting replica only after this limit.
const viewLimit = 250 * time.Millisecond

// phaseReady is the last phase of a replica's start.
const phaseReady = "ready"

// View returns this host's own view of a group. Its linearizable read proves the quorum on a
// leader. On every other replica it proves that the replica is caught up and can reach the leader.
func (a *Agent) View(ctx context.Context, group string) (protocol.GroupView, bool) {
	attached := a.attached.Load()
	shard, known := a.program.Shard(group)
	if attached == nil || !known {
		return protocol.GroupView{}, false
	}
	a.Refresh(ctx)
	_, running := a.replica(shard)
	readable := false
	if running {
		_, err := a.readMembership(ctx, shard, viewLimit)
		readable = err == nil
		if !a.refreshReplica(attached, shard) {
			a.poll() // The replica has stopped since the last poll.
		}
	}
	state, running := a.replica(shard)
	if running {
		return a.view(attached, state, readable), true
	}
	for _, outcome := range attached.starter.Outcomes() {
		if outcome.Key.Shard == shard {
			return a.unstartedView(attached, outcome), true
		}
	}
	return a.outsideView(attached, shard), true
}

// replica returns a copy that can be read without the lock.
func (a *Agent) replica(shard uint64) (replicaState, bool) {
	a.shards.mu.Lock()
	defer a.shards.mu.Unlock()
	state := a.shards.replicas[shard]
	if state == nil {
		return replicaState{}, false
	}
	return *state, true
}

// refreshReplica reads what may have changed since the last full poll; false if the replica has stopped.
func (a *Agent) refreshReplica(attached *attachment, shard uint64) bool {
	first, last, ok := attached.library.Range(shard)
	leader, term, known := attached.library.Leader(shard)
	s := &a.shards
	s.mu.Lock()
	defer s.mu.Unlock()
	state := s.replicas[shard]
	if state == nil || !ok {
		return false
	}
	state.lastIndex, state.hasLastIndex = max(last, max(first, 1)-1), ok
	state.info.Term = max(state.info.Term, term)
	if !known {
		leader = 0
	}
	state.info.LeaderID = leader
	a.readCommit(attached, state)
	return true
}

// knownMembership returns the membership that this replica has applied. It is complete only if it was read
// after the last change.
func (n *replicaState) knownMembership() *role.Membership {
	if n.membership != nil && n.membership.Index >= n.info.ConfigChangeIndex {
		return n.membership
	}
	if n.info.Replicas == nil {
		return &role.Membership{}
	}
	// Dragonboat lists only the voters; the replica knows about itself.
	partial := &role.Membership{Index: n.info.ConfigChangeIndex, Voters: n.info.Replicas}
	if n.info.IsNonVoting && n.membership != nil {
		if address, ok := n.membership.Address(n.info.ReplicaID); ok {
			partial.NonVotings = map[uint64]string{n.info.ReplicaID: address}
		}
	}
	return partial
}

func (a *Agent) view(attached *attachment, state replicaState, readable bool) protocol.GroupView {
	shard, own := state.info.ShardID, state.info.ReplicaID
	membership := state.knownMembership()
	election, heartbeat := a.program.Timing(shard)
	view := protocol.GroupView{
		Group: a.program.GroupName(shard), Member: a.options.Member, Instance: a.instance,
		State: a.state(&state, membership), Term: state.info.Term, Leader: a.leader(&state, membership),
		// Election timeouts are random between one and two times ElectionRTT.
		ElectionTimeoutMS:   uint64((2 * time.Duration(election) * attached.rtt).Milliseconds()),
		HeartbeatIntervalMS: uint64((time.Duration(heartbeat) * attached.rtt).Milliseconds()),
		CommitIndex:         state.commit, Membership: a.membership(shard, membership),
		Fault: a.fault(attached, &state, membership), Burned: burned(membership), Readiness: a.readiness(attached, &state),
	}
	_, view.Voter = membership.Voters[own]
	if _, witness := membership.Witnesses[own]; witness {
		view.Voter = true
	}
	if state.hasLastIndex {
		view.LastIndex = protocol.Pointer(state.lastIndex)
		if first, _, ok := attached.library.Range(shard); ok {
			view.FirstIndex = &first
		}
	}
	view.AppliedIndex = a.applied(&state)
	if index, term, ok := attached.library.Snapshot(shard); ok {
		view.Snapshot = &protocol.LogPosition{Index: index, Term: term}
	}
	if readable {
		view.ReadIndex = state.commit
	}
	if view.State == protocol.Leader && !state.readAt.IsZero() && state.readTerm == state.info.Term {
		view.QuorumEvidenceMS = protocol.Pointer(uint64(time.Since(state.readAt).Milliseconds()))
		view.ClaimsLeadership = view.Fault == nil
	}
	if view.State == protocol.Leader {
		view.Activity = a.activity(view.Membership.Members)
	}
	return view
}

// applied is a lower bound of the applied index. The program counts the entries that reached its
// state machine. A leader's first entry of a term and membership changes never do, so in an idle
// shard the program counts none. The newest applied membership and a successful linearizable read
// prove more.
func (a *Agent) applied(state *replicaState) *uint64 {
	counted, ok := a.program.Applied(state.info.ShardID)
	if !ok || state.witness {
		return nil
	}
	if state.info.Pending {
		return &counted
	}
	applied := max(counted, state.minAppliedIndex, state.info.ConfigChangeIndex)
	return &applied
}

func (a *Agent) state(state *replicaState, membership *role.Membership) protocol.State {
	_, witness := membership.Witnesses[state.info.ReplicaID]
	switch {
	case a.shards.closed.Load():
		return protocol.Stopped
	case witness || state.witness:
		return protocol.Witness
	case state.info.IsNonVoting:
		return protocol.Learner
	case state.info.LeaderID != 0 && state.info.LeaderID == state.info.ReplicaID:
		return protocol.Leader
	}
	return protocol.Follower
}

// leader returns the leader according to this replica. A non-voting replica never forgets one;
// clients should use the voters' reports.
func (a *Agent) leader(state *replicaState, membership *role.Membership) *string {
	if state.info.LeaderID == 0 {
		return nil
	}
	address, ok := membership.Address(state.info.LeaderID)
	if !ok {
		return protocol.Pointer(fmt.Sprintf("replica-%d", state.info.LeaderID))
	}
	return protocol.Pointer(a.hosts.byAddress(address).Name)
}

// fault returns why a replica cannot continue, or cannot do what its role requires.
func (a *Agent) fault(attached *attachment, state *replicaState, membership *role.Membership) *string {
	condition := attached.starter.Condition(role.Key{Shard: state.info.ShardID, Replica: state.info.ReplicaID})
	_, votes := membership.Voters[state.info.ReplicaID]
	fault := func(format string, args ...any) *string { return protocol.Pointer(fmt.Sprintf(format, args...)) }
	switch {
	case a.shards.closed.Load():
		return fault("the NodeHost is closed")
	case a.pollAge() > unresponsiveAfter:
		return fault("the NodeHost has not answered for %d s", int(a.pollAge().Seconds()))
	case state.removalReportedBy != "":
		return fault("replica %d was removed from the group while this host was away, as %s reports. It has no contact with the other members: "+
			"stop it and delete its data", state.info.ReplicaID, state.removalReportedBy)
	case !state.witness && !state.pendingSince.IsZero() && time.Since(state.pendingSince) > slowReplayAfter:
		return fault("it has been replaying its log for %d s", int(time.Since(state.pendingSince).Seconds()))
	case votes && condition.Running && condition.Kind == role.JoinedVoter && condition.NonVoting:
		return fault("it joined as a voter but was started as non-voting: it votes but cannot become leader. Restart it in its role")
	case votes && condition.KindUnproven:
		return fault("it votes, and nobody remembers how it joined. If it joined as a voter, it cannot become leader. " +
			"Transfer leadership to it once to find out, or configure how it joined and restart it")
	}
	return nil
}

func (a *Agent) readiness(attached *attachment, state *replicaState) *protocol.Readiness {
	condition := attached.starter.Condition(role.Key{Shard: state.info.ShardID, Replica: state.info.ReplicaID})
	if !condition.Running {
		return nil
	}
	readiness := &protocol.Readiness{Phase: phaseReady, Detail: "A linearizable read has succeeded since the start.",
		SinceMS: uint64(condition.ReadyFor.Milliseconds())}
	switch {
	case condition.Ready:
	case state.info.Pending:
		readiness.Phase, readiness.Detail = "starting", "It replays its log."
	case state.info.LeaderID == 0:
		readiness.Phase, readiness.Detail = "no-leader", "It has had no leader since the start."
	default:
		readiness.Phase, readiness.Detail = "catching-up", "No linearizable read has succeeded since the start."
	}
	if !condition.Ready {
		readiness.SinceMS = uint64(condition.Age.Milliseconds())
	}
	return readiness
}

func (a *Agent) membership(shard uint64, m *role.Membership) protocol.Membership {
	result := protocol.Membership{Revision: strconv.FormatUint(m.Index, 10), RevisionSource: "index", Committed: true}
	if !a.program.Ordered(shard) {
		// The number is still Raft's, but only the agent compares it.
		result.RevisionSource = "index-compared-by-agent"
	}
	voters := []string{}
	add := func(part map[uint64]string, as protocol.Role) {
		for replica, address := range part {
			host := a.hosts.byAddress(address)
			member := protocol.Member{ID: host.Name, Name: host.Name, Address: address, Role: as, Replica: replica}
			if host.AgentAddress != "" {
				member.AgentAddress = &host.AgentAddress
			}
			result.Members = append(result.Members, member)
			if as.Votes() {
				voters = append(voters, member.ID)
			}
		}
	}
	add(m.Voters, protocol.RoleVoter)
	add(m.NonVotings, protocol.RoleLearner)
	add(m.Witnesses, protocol.RoleWitness)
	slices.SortFunc(result.Members, func(x, y protocol.Member) int { return cmp.Compare(x.ID, y.ID) })
	slices.Sort(voters)
	if len(voters) > 0 {
		result.Configs = [][]string{voters}
	}
	return result
}

// burned returns replica ids. Operators never choose these: the agent allocates a new one for every
// new member.
func burned(m *role.Membership) []string {
	names := make([]string, 0, len(m.Removed))
	for _, replica := range m.Removed {
		names = append(names, fmt.Sprintf("replica-%d", replica))
	}
	return names
}

// summary returns the row's line on the table.
func (a *Agent) summary(attached *attachment, state *replicaState) protocol.GroupSummary {
	membership := state.knownMembership()
	line := protocol.GroupSummary{
		Group: a.program.GroupName(state.info.ShardID), Member: a.options.Member, State: a.state(state, membership),
		Term: state.info.Term, Leader: a.leader(state, membership), MembershipRevision: strconv.FormatUint(membership.Index, 10),
		Voters: len(membership.Voters) + len(membership.Witnesses), Learners: len(membership.NonVotings), CommitIndex: state.commit,
		Fault: a.fault(attached, state, membership),
	}
	if state.hasLastIndex {
		line.LastIndex = protocol.Pointer(state.lastIndex)
	}
	line.ClaimsLeadership = line.State == protocol.Leader && line.Fault == nil
	return line
}

// unstartedView returns the view of a replica that should run on this host but was not started.
// A host that has lost the data is outside the group: it is empty, and can be added again once it is
// removed.
func (a *Agent) unstartedView(attached *attachment, outcome role.Outcome) protocol.GroupView {
	view := a.outsideView(attached, outcome.Key.Shard)
	if outcome.Decision.HasLostData {
		return view
	}
	view.State = protocol.Stopped
	view.Fault = protocol.Pointer(outcome.String())
	if record, err := a.records.Read(outcome.Key.Shard, outcome.Key.Replica); err == nil && record != nil && record.Membership != nil {
		view.Membership = a.membership(outcome.Key.Shard, record.Membership)
		_, view.Voter = record.Membership.Voters[outcome.Key.Replica]
	}
	return view
}

// outsideView returns the view of a shard that this host could run but does not.
func (a *Agent) outsideView(attached *attachment, shard uint64) protocol.GroupView {
	election, heartbeat := a.program.Timing(shard)
	return protocol.GroupView{
		Group: a.program.GroupName(shard), Member: a.options.Member, Instance: a.instance, State: protocol.Outside,
		ElectionTimeoutMS:   uint64((2 * time.Duration(election) * attached.rtt).Milliseconds()),
		HeartbeatIntervalMS: uint64((time.Duration(heartbeat) * attached.rtt).Milliseconds()),
		Membership:          protocol.Membership{Revision: "none", Committed: true},
	}
}
