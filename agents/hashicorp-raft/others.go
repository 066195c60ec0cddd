package agent

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"unpublished.invalid/quorate/agents/go/protocol"
	"unpublished.invalid/quorate/agents/hashicorp-raft/startup"
)

var _ startup.Others = (*Agent)(nil)

// LeaderCommit asks the leader's agent for the commit index. The startup synchronisation uses it to
// find what must be applied.
func (a *Agent) LeaderCommit(
	ctx context.Context, leader raft.ServerID, address raft.ServerAddress,
) (startup.Committed, error) {
	origin := a.agentAddress(raft.Server{ID: leader, Address: address})
	if origin == "" {
		return startup.Committed{}, startup.ErrNoChannel
	}
	view, err := a.options.Peer.View(ctx, origin, protocol.DefaultGroup)
	switch {
	case err != nil:
		return startup.Committed{}, err
	case view.State != protocol.Leader || view.Member != string(leader) || view.CommitIndex == nil:
		return startup.Committed{}, errors.New("the node that answers there does not lead")
	}
	return startup.Committed{Index: *view.CommitIndex, Verified: view.ReadIndex, Term: view.Term}, nil
}

// RemovedBy asks the agents of all other members at once. It returns a leader that has a majority
// and does not list this node as a member; empty if there is none.
func (a *Agent) RemovedBy(ctx context.Context) raft.ServerID {
	var requests sync.WaitGroup
	servers := a.servers()
	found := make(chan raft.ServerID, len(servers))
	for _, server := range servers {
		origin := a.agentAddress(server)
		if server.ID == a.options.Member || origin == "" {
			continue
		}
		requests.Add(1)
		go func() {
			defer requests.Done()
			_ = recoverPanic(func() error {
				view, err := a.options.Peer.View(ctx, origin, protocol.DefaultGroup)
				if err == nil && view.Member == string(server.ID) && a.leadsWithoutUs(&view) {
					found <- server.ID
				}
				return err
			})
		}()
	}
	requests.Wait()
	close(found)
	return <-found
}

func (a *Agent) leadsWithoutUs(view *protocol.GroupView) bool {
	member := slices.ContainsFunc(view.Membership.Members, func(member protocol.Member) bool {
		return member.ID == string(a.options.Member)
	})
	checkedView := view.QuorumEvidenceMS != nil && *view.QuorumEvidenceMS <= view.ElectionTimeoutMS
	return !member && checkedView && view.ClaimsLeadership && view.Membership.Committed &&
		view.Term >= a.raft.CurrentTerm()
}
