package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4"

	"unpublished.invalid/quorate/agents/dragonboat/role"
	"unpublished.invalid/quorate/agents/go/protocol"
)

const (
	// raftTimeout limits one configuration change. Dragonboat does not report a change that the
	// leader drops: the caller waits for the full timeout.
	raftTimeout = 3 * time.Second
	// outcomeTimeout limits how long the agent reads the membership to find the outcome of a change.
	outcomeTimeout = 2 * time.Second
	// minReadyTime is how long a replica must be ready before it receives leadership. Just after its
	// start the other members still wait before they reconnect, and a transfer ends in an election.
	minReadyTime = 3 * time.Second
)

// Change runs one change if the rules allow it.
func (a *Agent) Change(ctx context.Context, group string, request protocol.ChangeRequest) (protocol.Receipt, error) {
	attached := a.attached.Load()
	shard, known := a.program.Shard(group)
	if attached == nil || !known {
		return protocol.Receipt{}, protocol.UnknownGroup()
	}
	a.Refresh(ctx)
	if _, running := a.replica(shard); !running {
		return protocol.Receipt{}, protocol.UnknownGroup()
	}
	c := &change{agent: a, attached: attached, shard: shard, group: group, request: request, ctx: ctx}
	receipt, refused := c.run()
	if refused != nil {
		return receipt, refused
	}
	return receipt, nil
}

// change is a change in progress.
type change struct {
	agent    *Agent
	attached *attachment
	shard    uint64
	group    string
	request  protocol.ChangeRequest
	ctx      context.Context
	// basis is the membership on which the change was allowed.
	basis *role.Membership
	// readyFor is how long each other member has been ready, if its agent tracks that.
	readyFor map[string]time.Duration
	mu       sync.Mutex
}

func (c *change) run() (protocol.Receipt, *protocol.Refusal) {
	switch c.request.Action {
	case protocol.Snapshot:
		return c.snapshot()
	case protocol.AddLearner:
		return c.add()
	case protocol.Demote:
		if view := c.poll(); view.State != protocol.Leader {
			return protocol.Receipt{}, protocol.NotLeader(protocol.Hint(view))
		}
		return protocol.Receipt{}, protocol.Rule("not-supported", "Dragonboat has no demotion. Remove the member and add it again as a learner.")
	case protocol.Promote:
		return c.promote()
	case protocol.Remove:
		return c.remove()
	case protocol.Transfer:
		return c.transfer()
	}
	return protocol.Receipt{}, protocol.Malformed("Unknown action.")
}

// poll returns the leader's view, completed with the current responses of the members' own agents:
// Dragonboat does not report the progress of followers to a leader. It stops asking once this host
// no longer leads.
func (c *change) poll() *protocol.GroupView {
	first, _ := c.agent.replica(c.shard)
	if first.info.LeaderID != first.info.ReplicaID || first.info.LeaderID == 0 {
		view, _ := c.agent.View(c.ctx, c.group)
		if view.State != protocol.Leader {
			return &view
		}
	}
	progress := c.progress(first.knownMembership())
	view, _ := c.agent.View(c.ctx, c.group)
	state, _ := c.agent.replica(c.shard)
	c.basis = state.knownMembership()
	view.Progress = progress
	return &view
}

func (c *change) progress(members *role.Membership) map[string]protocol.Progress {
	ctx, cancel := context.WithTimeout(c.ctx, peerStatusTimeout)
	defer cancel()
	found, readyFor := map[string]protocol.Progress{}, map[string]time.Duration{}
	answered := map[string]time.Time{}
	var asking sync.WaitGroup
	for _, part := range []map[uint64]string{members.Voters, members.NonVotings, members.Witnesses} {
		for _, address := range part {
			host := c.agent.hosts.byAddress(address)
			if address == c.attached.library.RaftAddress() || host.AgentAddress == "" {
				continue
			}
			asking.Go(func() {
				defer c.agent.recoverPanic("asking " + host.Name)
				began := time.Now()
				view, err := c.agent.options.Peer.View(ctx, host.AgentAddress, c.group)
				if err != nil || view.Member != host.Name {
					return
				}
				c.mu.Lock()
				defer c.mu.Unlock()
				found[host.Name], answered[host.Name] = progressFrom(&view), began
				if view.Readiness != nil {
					readyFor[host.Name] = 0
				}
				if view.Readiness != nil && view.Readiness.Phase == phaseReady {
					readyFor[host.Name] = time.Duration(view.Readiness.SinceMS) * time.Millisecond
				}
			})
		}
	}
	asking.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readyFor = readyFor
	for name, progress := range found {
		if progress.Asked {
			progress.LastContactMS = protocol.Pointer(uint64(time.Since(answered[name]).Milliseconds()))
			found[name] = progress
		}
	}
	return found
}

// progressFrom derives progress from a member's own view. Only a linearizable read that just
// succeeded shows that the member and the leader reach each other; an agent that answers proves
// only that the process runs. The contact is as old as the request: the response may have been
// delayed while its sender died.
func progressFrom(view *protocol.GroupView) protocol.Progress {
	return protocol.Progress{MatchedIndex: view.LastIndex, Asked: view.ReadIndex != nil}
}

// waitUntilAllowed waits until the rules allow the change, and finds the member in the membership.
func (c *change) waitUntilAllowed() (replica uint64, address string, refused *protocol.Refusal) {
	_, refused = protocol.WaitUntilAllowed(c.ctx, c.poll, c.request.Action, c.request.Member, c.request.ExpectedRevision, c.agent.options.Limits)
	if refused != nil {
		return 0, "", refused
	}
	for _, part := range []map[uint64]string{c.basis.Voters, c.basis.NonVotings, c.basis.Witnesses} {
		for id, at := range part {
			if c.agent.hosts.byAddress(at).Name == c.request.Member {
				return id, at, nil
			}
		}
	}
	return 0, "", protocol.Rulef("member-unknown", "%s is no member of this group.", c.request.Member)
}

func (c *change) promote() (protocol.Receipt, *protocol.Refusal) {
	replica, address, refused := c.waitUntilAllowed()
	if refused != nil {
		return protocol.Receipt{}, refused
	}
	err := c.submit(func(ctx context.Context, revision uint64) error {
		return c.attached.library.Promote(ctx, c.shard, replica, address, revision)
	})
	return c.resolve(err, func(m *role.Membership) bool { return m.Voters[replica] == address }, c.request.Member)
}

func (c *change) remove() (protocol.Receipt, *protocol.Refusal) {
	replica, address, refused := c.waitUntilAllowed()
	if refused != nil {
		return protocol.Receipt{}, refused
	}
	err := c.submit(func(ctx context.Context, revision uint64) error {
		return c.attached.library.Delete(ctx, c.shard, replica, revision)
	})
	receipt, refused := c.resolve(err, func(m *role.Membership) bool { return m.HasRemoved(replica) }, c.request.Member)
	if refused != nil {
		return receipt, refused
	}
	receipt.Note = fmt.Sprintf("Replica %d on %s stops automatically when it receives its removal. If it does not receive it, its agent "+
		"reports a fault and stops the replica on request. Its data stays on disk; you can delete it.", replica, c.request.Member)
	c.agent.updateRegistry(c.ctx, role.Key{Shard: c.shard, Replica: replica}, address, role.Removed, c.revision(receipt))
	return receipt, nil
}

// submit passes a change to Raft together with the membership that the decision was based on. Raft
// compares the membership if the shard is ordered; otherwise the agent compares it just before.
func (c *change) submit(send func(ctx context.Context, revision uint64) error) error {
	ctx, cancel := context.WithTimeout(c.ctx, raftTimeout)
	defer cancel()
	if !c.agent.program.Ordered(c.shard) {
		m, err := c.agent.readMembership(ctx, c.shard, viewLimit)
		if err != nil || m.Index != c.basis.Index {
			return errors.Join(errMembershipChanged, err)
		}
	}
	return send(ctx, c.basis.Index)
}

var errMembershipChanged = errors.New("the membership changed just before the change was sent")

// resolve finds the outcome of a change. It trusts Raft's response only if that is a plain success;
// everything else is checked in the membership.
func (c *change) resolve(err error, done func(*role.Membership) bool, member string) (protocol.Receipt, *protocol.Refusal) {
	if isNotLogged(err) {
		return protocol.Receipt{}, protocol.NoQuorum()
	}
	end := time.Now().Add(outcomeTimeout)
	for {
		m, readErr := c.agent.readMembership(c.ctx, c.shard, viewLimit)
		switch {
		case readErr == nil && done(m):
			c.agent.poll()
			return c.receipt(m, member), nil
		case readErr == nil && (errors.Is(err, dragonboat.ErrRejected) || errors.Is(err, errMembershipChanged)):
			return protocol.Receipt{}, c.rejection(m)
		}
		if time.Now().After(end) || c.ctx.Err() != nil {
			cause := cmp.Or(err, readErr, errors.New("the membership does not show it yet"))
			return protocol.Receipt{}, protocol.Unknown(fmt.Sprintf("The change was sent to Raft, but its outcome is unknown (%v).", cause))
		}
		sleep(c.ctx, 50*time.Millisecond)
	}
}

// rejection finds the reason that Dragonboat does not report.
func (c *change) rejection(m *role.Membership) *protocol.Refusal {
	if m.Index != c.basis.Index {
		return protocol.RevisionMoved(strconv.FormatUint(m.Index, 10))
	}
	return protocol.Rule("refused-by-core", "Dragonboat rejected the change without a reason; check its log. The membership is unchanged.")
}

func (c *change) receipt(m *role.Membership, member string) protocol.Receipt {
	receipt := protocol.Receipt{Action: c.request.Action, Member: &member, Outcome: protocol.Done, Revision: strconv.FormatUint(m.Index, 10)}
	if state, ok := c.agent.replica(c.shard); ok {
		receipt.Term, receipt.Leader = state.info.Term, c.agent.leader(&state, m)
	}
	return receipt
}

func (c *change) revision(receipt protocol.Receipt) uint64 {
	revision, _ := strconv.ParseUint(receipt.Revision, 10, 64)
	return revision
}

// add identifies the new member, writes the plan to the registry if there is one, commits the
// addition, and asks the new member's agent to start the replica, in this order.
func (c *change) add() (protocol.Receipt, *protocol.Refusal) {
	view := c.poll()
	if refused := protocol.CheckLeader(view, c.request.ExpectedRevision); refused != nil {
		return protocol.Receipt{}, refused
	}
	// Do not contact a member that has already joined.
	if refused := protocol.CheckAction(view, protocol.AddLearner, c.request.Member, c.agent.options.Limits); refused != nil {
		return protocol.Receipt{}, refused
	}
	newMember, refused := c.agent.options.Peer.IdentifyNewMember(c.ctx, c.request.Address, c.group, c.request.Member, &c.agent.options.Cluster)
	if refused != nil {
		return protocol.Receipt{}, refused
	}
	identity := newMember.Identity
	if identity.RaftAddress == nil || identity.Implementation != implementation {
		return protocol.Receipt{}, protocol.Rulef("newcomer-silent", "%s does not report a Raft address of Dragonboat.", identity.Member)
	}
	target := *identity.RaftAddress
	if replica, used := c.basis.ReplicaAt(target); used {
		return protocol.Receipt{}, protocol.Rulef("already-member", "Replica %d already uses the address %s.", replica, target)
	}
	c.request.Member = identity.Member
	if _, refused = protocol.WaitUntilAllowed(c.ctx, c.poll, protocol.AddLearner, c.request.Member, c.request.ExpectedRevision, c.agent.options.Limits); refused != nil {
		return protocol.Receipt{}, refused
	}
	c.agent.hosts.addUnknown([]Host{{Name: identity.Member, RaftAddress: target, AgentAddress: c.request.Address}})
	replica, refused := c.allocateReplica(target)
	if refused != nil {
		return protocol.Receipt{}, refused
	}
	err := c.submit(func(ctx context.Context, revision uint64) error {
		return c.attached.library.AddNonVoting(ctx, c.shard, replica, target, revision)
	})
	receipt, refused := c.resolve(err, func(m *role.Membership) bool { return m.NonVotings[replica] == target }, identity.Member)
	if refused != nil {
		if !refused.OutcomeUnknown() { // The planned replica will not be added; its id is not reused.
			c.agent.updateRegistry(c.ctx, role.Key{Shard: c.shard, Replica: replica}, target, role.Removed, c.basis.Index)
		}
		return receipt, refused
	}
	c.agent.updateRegistry(c.ctx, role.Key{Shard: c.shard, Replica: replica}, target, role.Added, c.revision(receipt))
	c.recordJoin(replica, target)
	receipt.Note = c.requestStart(replica)
	return receipt, nil
}

// recordJoin stores how the new member joined, in case its host and the registry lose that
// information.
func (c *change) recordJoin(replica uint64, target string) {
	err := c.agent.records.Write(role.Record{
		Deployment: c.agent.options.Cluster, Shard: c.shard, Replica: replica, Kind: role.JoinedNonVoting, Target: target,
	})
	if err != nil {
		c.agent.options.Log.Warn("cannot record how the new member joined", "group", c.group, "error", err)
	}
}

// allocateReplica chooses an id that neither the shard nor the registry has ever used, and plans it
// in the registry.
func (c *change) allocateReplica(target string) (uint64, *protocol.Refusal) {
	replica := c.basis.Highest() + 1
	registry := c.agent.options.Registry
	if registry == nil {
		return replica, nil
	}
	ctx, cancel := context.WithTimeout(c.ctx, raftTimeout)
	defer cancel()
	entries, _, err := registry.Entries(ctx)
	if err != nil {
		return 0, protocol.Rulef("registry-away", "A new member needs an entry in the registry first, and the registry is unavailable: %v.", err)
	}
	for key := range entries {
		if key.Shard == c.shard {
			replica = max(replica, key.Replica+1)
		}
	}
	entry := role.Entry{Kind: role.JoinedNonVoting, Target: target, State: role.Planned, Index: c.basis.Index}
	if err := registry.Write(ctx, role.Key{Shard: c.shard, Replica: replica}, entry); err != nil {
		return 0, protocol.Rulef("registry-away", "The registry rejects the new member: %v.", err)
	}
	return replica, nil
}

// requestStart asks the new member's agent to start its replica. The membership change does not
// depend on the result.
func (c *change) requestStart(replica uint64) string {
	ctx, cancel := context.WithTimeout(c.ctx, joinTimeout)
	defer cancel()
	state, _ := c.agent.replica(c.shard)
	request := joinRequest{Replica: replica, Kind: role.JoinedNonVoting, Membership: state.knownMembership(), Hosts: c.agent.hosts.all()}
	var answer joinResponse
	path := "dragonboat/groups/" + c.group + "/join"
	err := c.agent.options.Peer.Call(ctx, http.MethodPost, c.request.Address, path, request, &answer)
	switch {
	case err != nil:
		return fmt.Sprintf("Replica %d is a learner; its host did not start it yet: %v.", replica, err)
	case !answer.Started:
		return fmt.Sprintf("Replica %d is a learner; its host did not start it: %s.", replica, answer.Reason)
	}
	return fmt.Sprintf("Replica %d runs on %s.", replica, c.request.Member)
}

// updateRegistry writes the state of a replica to the registry if the registry has an entry for it.
// If this fails, the replica's own host corrects it later.
func (a *Agent) updateRegistry(ctx context.Context, key role.Key, target string, state role.State, revision uint64) {
	if a.options.Registry == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	entries, _, err := a.options.Registry.Entries(ctx)
	if err != nil {
		a.options.Log.Warn("cannot update the registry", "state", state, "error", err)
		return
	}
	entry, known := entries[key]
	if !known || entry.Target != target {
		return
	}
	entry.State, entry.Index = state, revision
	if err := a.options.Registry.Write(ctx, key, entry); err != nil && !errors.Is(err, role.ErrConflict) {
		a.options.Log.Warn("cannot update the registry", "state", state, "error", err)
	}
}
