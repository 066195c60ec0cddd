package agent

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"unpublished.invalid/quorate/agents/go/protocol"
)

// coreTimeout is how long a view waits for the core to answer a call.
const coreTimeout = 300 * time.Millisecond

// View returns this node's own view of its group, like GET groups/default.
func (a *Agent) View(ctx context.Context, group string) (protocol.GroupView, bool) {
	if group != protocol.DefaultGroup {
		return protocol.GroupView{}, false
	}
	began := max(1, now())
	ctx, cancel := context.WithTimeout(ctx, coreTimeout)
	defer cancel()
	answer, answered := a.core.after(ctx, began)
	view := a.localView()
	if answered && answer.leads && answer.term == view.Term && a.leadsOwnTerm(&view) {
		view.ReadIndex = protocol.Pointer(answer.commit)
	}
	return view, true
}

// Refresh updates the table.
func (a *Agent) Refresh(ctx context.Context) {
	if view, known := a.View(ctx, protocol.DefaultGroup); known {
		a.table.Put(protocol.Summary(&view))
	}
}

// localView returns the view from memory, without calling the core.
func (a *Agent) localView() protocol.GroupView {
	stats := a.raft.Stats()
	servers := a.servers()
	a.readSnapshot(number(stats, "last_snapshot_index"))
	last, commit := number(stats, "last_log_index"), number(stats, "commit_index")
	revision, source, committed := a.revision(servers, last, commit)
	reloadable := a.raft.ReloadableConfig()
	_, leader := a.raft.LeaderWithID()
	view := protocol.GroupView{
		Group: protocol.DefaultGroup, Member: string(a.options.Member), Instance: a.instance,
		Term: number(stats, "term"),
		// Followers wait for one to two times these timeouts before they start an election.
		ElectionTimeoutMS: uint64(2 * max(reloadable.HeartbeatTimeout, reloadable.ElectionTimeout).Milliseconds()),
		// A leader sends a heartbeat after a tenth to two tenths of the timeout.
		HeartbeatIntervalMS: max(1, uint64(reloadable.HeartbeatTimeout.Milliseconds()/5)),
		LastIndex:           protocol.Pointer(last),
		AppliedIndex:        a.applied(stats),
		Membership:          a.membership(servers, revision, source, committed),
		Burned:              a.burned(),
	}
	if leader != "" {
		view.Leader = protocol.Pointer(string(leader))
	}
	// A node that has just started knows no commit index; 0 would look like a known value.
	if commit > 0 || last == 0 {
		view.CommitIndex = protocol.Pointer(commit)
	}
	if index := number(stats, "last_snapshot_index"); index > 0 {
		view.Snapshot = &protocol.LogPosition{Term: number(stats, "last_snapshot_term"), Index: index}
	}
	view.Voter = a.votes(servers)
	a.addState(&view, servers, stats)
	a.addLeadership(&view, servers, stats)
	view.Activity = a.activity(&view, servers)
	if a.options.Startup != nil {
		view.Readiness = readiness(a.options.Startup.Report())
	}
	return view
}

func number(stats map[string]string, key string) uint64 {
	value, err := strconv.ParseUint(stats[key], 10, 64)
	if err != nil {
		return 0
	}
	return value
}

func (a *Agent) servers() []raft.Server {
	future := a.raft.GetConfiguration()
	if future.Error() != nil {
		return nil
	}
	return future.Configuration().Servers
}

func (a *Agent) votes(servers []raft.Server) bool {
	return slices.ContainsFunc(servers, func(server raft.Server) bool {
		return server.ID == a.options.Member && server.Suffrage == raft.Voter
	})
}

// applied is nil if the index cannot be determined: if the state machine is not watched, what Raft
// calls applied is only true while its queue is empty.
func (a *Agent) applied(stats map[string]string) *uint64 {
	handed, pending := number(stats, "applied_index"), number(stats, "fsm_pending") > 0
	if a.watched.machine == nil {
		if pending {
			return nil
		}
		return &handed
	}
	finished, inside := a.watched.machine.applied()
	return protocol.Pointer(a.gauge.Read(handed, pending, finished, inside))
}

func (a *Agent) membership(
	servers []raft.Server, revision, source string, committed bool,
) protocol.Membership {
	result := protocol.Membership{Revision: revision, RevisionSource: source, Committed: committed}
	voters := []string{}
	for _, server := range servers {
		member := protocol.Member{
			ID: string(server.ID), Name: string(server.ID), Address: string(server.Address),
			Role: roleOf(server),
		}
		if origin := a.agentAddress(server); origin != "" {
			member.AgentAddress = &origin
		}
		if member.Role == protocol.RoleVoter {
			voters = append(voters, member.ID)
		}
		result.Members = append(result.Members, member)
	}
	if len(servers) > 0 {
		result.Configs = [][]string{voters}
	}
	return result
}

func (a *Agent) burned() []string {
	if a.watched.machine == nil {
		return []string{}
	}
	return a.watched.machine.burned()
}

func (a *Agent) addState(view *protocol.GroupView, servers []raft.Server, stats map[string]string) {
	if fault := a.core.fault(); fault != "" {
		view.Fault, view.State = &fault, protocol.Stopped
		return
	}
	switch stats["state"] {
	case raft.Leader.String():
		view.State = protocol.Leader
	case raft.Candidate.String():
		view.State = protocol.Candidate
	default:
		switch {
		case len(servers) == 0 && *view.LastIndex == 0:
			view.State = protocol.Outside
		case view.Voter:
			view.State = protocol.Follower
		default:
			// A learner, or a removed node that continues passively.
			view.State = protocol.Learner
		}
	}
}

// addLeadership fills in the fields that only a leader knows.
func (a *Agent) addLeadership(view *protocol.GroupView, servers []raft.Server, stats map[string]string) {
	view.Progress = map[string]protocol.Progress{}
	leads := stats["state"] == raft.Leader.String()
	a.members.ownTerm(leads, view.Term, number(stats, "last_log_term"), *view.LastIndex, number(stats, "commit_index"))
	if view.State != protocol.Leader {
		return
	}
	for _, server := range servers {
		if server.ID != a.options.Member {
			view.Progress[string(server.ID)] = a.progress(server.ID, view.Term)
		}
	}
	view.QuorumEvidenceMS = a.evidence(view, servers)
	named := view.Leader != nil && *view.Leader == view.Member
	view.ClaimsLeadership = view.QuorumEvidenceMS != nil && named
}

func (a *Agent) leadsOwnTerm(view *protocol.GroupView) bool {
	stats := a.raft.Stats()
	return view.ClaimsLeadership && a.members.ownTerm(
		stats["state"] == raft.Leader.String(), view.Term, number(stats, "last_log_term"),
		number(stats, "last_log_index"), number(stats, "commit_index"))
}

func (a *Agent) progress(id raft.ServerID, term uint64) protocol.Progress {
	var result protocol.Progress
	if a.watched.peers == nil {
		return result
	}
	known, ok := a.watched.peers.of(id, term)
	if !ok {
		return result
	}
	if known.hasMatched {
		result.MatchedIndex = &known.matched
	}
	if known.contact != 0 {
		result.LastContactMS = protocol.Pointer(millisSince(known.contact))
	}
	if known.roundTrip != 0 {
		result.RoundTripMicros = protocol.Pointer(uint64(known.roundTrip) / 1000)
	}
	result.ReceivingSnapshot = known.snapshots > 0
	return result
}

// evidence returns the age of the newest evidence of a majority: of the contact that completes the
// majority, or of the start of a confirmed call if contacts are not observed.
func (a *Agent) evidence(view *protocol.GroupView, servers []raft.Server) *uint64 {
	var ages []uint64
	voters := 0
	for _, server := range servers {
		if server.Suffrage != raft.Voter {
			continue
		}
		voters++
		if server.ID == a.options.Member {
			ages = append(ages, 0)
		} else if contact := view.Progress[string(server.ID)].LastContactMS; contact != nil {
			ages = append(ages, *contact)
		}
	}
	majority := voters/2 + 1
	if voters > 0 && len(ages) >= majority {
		slices.Sort(ages)
		return &ages[majority-1]
	}
	if last := a.core.newest(); last.leads && last.term == view.Term {
		return protocol.Pointer(millisSince(last.began))
	}
	return nil
}
