package agent

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"unpublished.invalid/quorate/agents/go/protocol"
)

// pollInterval is how often a condition is checked while waiting for it.
const pollInterval = 20 * time.Millisecond

// transfer moves leadership and returns the new leader: the library's success only means that the
// old leader lost it.
func (a *Agent) transfer(
	ctx context.Context, request protocol.ChangeRequest,
) (protocol.Receipt, *protocol.Refusal) {
	if refused := a.waitUntilAllowed(ctx, protocol.Transfer, request.Member, request.ExpectedRevision); refused != nil {
		return protocol.Receipt{}, refused
	}
	// The address comes from the configuration, never from the client: the library contacts any
	// address it is given, and the node that answers there becomes leader.
	server, known := a.memberNamed(request.Member)
	if !known || server.Suffrage != raft.Voter {
		return protocol.Receipt{}, protocol.Rulef("member-unknown", "%s is no voter of this group.", request.Member)
	}
	before := a.localView()
	ended, err := a.offer(ctx, server)
	if errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		// The library ends an earlier transfer only some moments after it has reported the result.
		time.Sleep(100 * time.Millisecond)
		ended, err = a.offer(ctx, server)
	}
	if ended && err != nil {
		if refused := a.transferRefusal(err, &before, request.Member); refused != nil {
			return protocol.Receipt{}, refused
		}
	}
	return a.awaitNewLeader(ctx, &before, request.Member)
}

func (a *Agent) offer(ctx context.Context, server raft.Server) (bool, error) {
	return await(ctx, func() error {
		return a.raft.LeadershipTransferToServer(server.ID, server.Address).Error()
	})
}

// transferRefusal returns the refusal for a failed transfer; nil if leadership may have moved anyway.
func (a *Agent) transferRefusal(err error, before *protocol.GroupView, target string) *protocol.Refusal {
	if errors.Is(err, raft.ErrLeadershipTransferInProgress) || errors.Is(err, raft.ErrEnqueueTimeout) {
		return protocol.InProgress("Leadership is being handed over already.")
	}
	now := a.localView()
	if now.State == protocol.Leader && now.Term == before.Term {
		return protocol.Rulef("transfer-not-taken", "%s did not take over; %s still leads.", target, now.Member)
	}
	return nil
}

func (a *Agent) awaitNewLeader(
	ctx context.Context, before *protocol.GroupView, target string,
) (protocol.Receipt, *protocol.Refusal) {
	limit := 2 * time.Duration(before.ElectionTimeoutMS) * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	every := time.NewTicker(pollInterval)
	defer every.Stop()
	for {
		view := a.localView()
		if view.Term > before.Term && view.Leader != nil {
			outcome := protocol.Other
			if *view.Leader == target {
				outcome = protocol.Done
			}
			return protocol.Receipt{
				Action: protocol.Transfer, Member: &target, Outcome: outcome,
				Revision: view.Membership.Revision, Leader: view.Leader, Term: view.Term,
			}, nil
		}
		select {
		case <-every.C:
		case <-ctx.Done():
			if view.ClaimsLeadership && view.Term == before.Term {
				return protocol.Receipt{}, protocol.Rulef("transfer-not-taken",
					"%s did not take over; %s still leads.", target, view.Member)
			}
			return protocol.Receipt{}, protocol.Unknown("Leadership was let go of and no new leader was seen in time.")
		}
	}
}
