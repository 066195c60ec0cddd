package agent

import (
	"fmt"
	"strconv"
	"time"

	"unpublished.invalid/quorate/agents/go/protocol"
)

// transferPoll is how often the leader is checked; a transfer takes 4 to 7 ms.
const transferPoll = 2 * time.Millisecond

// transfer transfers leadership to a member that is in sync, answers and has been ready for
// minReadyTime. Dragonboat does not report the outcome, so the agent polls for it.
func (c *change) transfer() (protocol.Receipt, *protocol.Refusal) {
	replica, _, refused := c.waitUntilAllowed()
	if refused != nil {
		return protocol.Receipt{}, refused
	}
	if ready, known := c.readyFor[c.request.Member]; known && ready < minReadyTime {
		return protocol.Receipt{}, protocol.Rulef("just-started", "%s became ready only %d ms ago. Retry after %d ms: an earlier transfer may "+
			"cause an election.", c.request.Member, ready.Milliseconds(), minReadyTime.Milliseconds())
	}
	if err := c.attached.library.Transfer(c.shard, replica); err != nil {
		return protocol.Receipt{}, protocol.Rule("refused-by-core", err.Error())
	}
	leader, term := c.waitForNewLeader(c.attached.library, replica)
	switch {
	case leader == replica:
		return c.transferReceipt(leader, term, protocol.Done), nil
	case leader != 0 && leader != c.ownReplica():
		return c.transferReceipt(leader, term, protocol.Other), nil
	case leader == 0:
		return protocol.Receipt{}, protocol.Unknown("The old leader has lost leadership, and no new leader is known.")
	}
	return protocol.Receipt{}, protocol.Rulef("transfer-not-taken", "%s is in sync and answers, but did not take leadership. If this persists, "+
		"it may run as non-voting although it is a voter: restart it in its role.", c.request.Member)
}

func (c *change) ownReplica() uint64 {
	state, _ := c.agent.replica(c.shard)
	return state.info.ReplicaID
}

// waitForNewLeader polls for two election timeouts, or until another member leads.
func (c *change) waitForNewLeader(library library, wanted uint64) (leader, term uint64) {
	election, _ := c.agent.program.Timing(c.shard)
	limit := max(2*2*time.Duration(election)*c.attached.rtt, 500*time.Millisecond)
	end := time.Now().Add(min(limit, 5*time.Second))
	for {
		leader, term, known := library.Leader(c.shard)
		if !known {
			leader = 0
		}
		if leader == wanted || time.Now().After(end) || c.ctx.Err() != nil {
			return leader, term
		}
		if leader != 0 && leader != c.ownReplica() {
			return leader, term
		}
		sleep(c.ctx, transferPoll)
	}
}

func (c *change) transferReceipt(leader, term uint64, outcome protocol.Outcome) protocol.Receipt {
	c.agent.poll()
	address, _ := c.basis.Address(leader)
	name := c.agent.hosts.byAddress(address).Name
	return protocol.Receipt{
		Action: c.request.Action, Member: &c.request.Member, Outcome: outcome, Leader: &name, Term: term,
		Revision: strconv.FormatUint(c.basis.Index, 10),
		Note:     fmt.Sprintf("Writes may have paused for up to %d ms.", c.electionTimeout().Milliseconds()),
	}
}

func (c *change) electionTimeout() time.Duration {
	election, _ := c.agent.program.Timing(c.shard)
	return 2 * time.Duration(election) * c.attached.rtt
}
