package integration

import (
	"fmt"
	"path/filepath"
	"testing"

	"unpublished.invalid/quorate/agents/go/protocol"
)

// startClusterWithWitness starts three hosts and, on a fourth, a witness of the default group. The
// agent cannot add witnesses, so the test uses Dragonboat's own call.
func startClusterWithWitness(t *testing.T) *cluster {
	t.Helper()
	c := startCluster(t, 1, 1, false)
	c.mustCall(c.leader(), "add-witness", fmt.Sprintf("shard=1&replica=4&target=%s&ccid=%d", c.hosts[4].raft, c.configIndex()))
	c.mustCall(4, "start-witness", "shard=1&replica=4&join=1")
	c.waitForWitness(4)
	return c
}

// waitForWitness waits until a host reports that it is a witness, with the group's members.
// waitForState cannot do this, because a witness cannot read.
func (c *cluster) waitForWitness(n int) {
	c.t.Helper()
	c.eventually(fmt.Sprintf("host-%d is a witness", n), func() bool {
		view, err := c.view(n, "default")
		return err == nil && view.State == protocol.Witness && view.Voter && view.Leader != nil && view.Fault == nil &&
			!view.ClaimsLeadership && view.ReadIndex == nil && view.AppliedIndex == nil && len(view.Membership.Members) == 4
	})
}

func TestWitnessIsCountedButNotChanged(t *testing.T) {
	c := startClusterWithWitness(t)
	c.eventually("every member has it as a witness that votes", func() bool {
		for n := 1; n <= 3; n++ {
			view, err := c.view(n, "default")
			if err != nil || len(view.Membership.Configs) != 1 || len(view.Membership.Configs[0]) != 4 {
				return false
			}
			for _, member := range view.Membership.Members {
				if (member.Role == protocol.RoleWitness) != (member.ID == "host-4") {
					return false
				}
			}
		}
		return true
	})
	c.mustRefuse("not-supported", nil, refusalOf(c.change(protocol.Promote, "host-4")))
	c.mustRefuse("not-a-voter", nil, refusalOf(c.change(protocol.Transfer, "host-4")))
	c.mustRefuse("not-supported", nil, refusalOf(c.change(protocol.Demote, "host-4")))
	// Its vote counts: the majority of four is three, and one of these is the witness.
	leader := c.leader()
	victim := c.follower()
	c.kill(victim)
	c.mustCall(leader, "write", "shard=1&n=3")
	c.eventually("a removal that would need its vote is refused", func() bool {
		other := 6 - c.leader() - victim // Leadership may have moved since.
		refused := refusalOf(c.change(protocol.Remove, c.hosts[other].name))
		return c.isRefused(refused) && refused.Code == "majority-at-risk"
	})
	c.start(victim)
	c.waitForVoter(victim)
	// The only change that the agent allows for it.
	c.mustSucceed(c.change(protocol.Remove, "host-4"))
	c.waitUntilRemoved(4)
}

func TestDoesNotStartWitnessAsOtherKind(t *testing.T) {
	c := startClusterWithWitness(t)
	c.eventually("the witness has a record", func() bool {
		kept, err := filepath.Glob(filepath.Join(c.hosts[4].records(), "shard-*"))
		return err == nil && len(kept) == 1
	})
	c.restart(4)
	c.waitForFault(4, "the replica is a witness, as the local record says")
	// Without the record, the other hosts know.
	c.kill(4)
	c.deleteRecords(4)
	c.start(4)
	c.waitForFault(4, "the replica is a witness, as host-")
	// The program starts it as a witness.
	c.mustCall(4, "start-witness", "shard=1&replica=4")
	c.waitForWitness(4)
}

func TestIdleGroupHasNoLag(t *testing.T) {
	c := startCluster(t, 0, 3, false)
	level := func() bool {
		for n := 1; n <= 3; n++ {
			for _, group := range []string{"default", "group-3"} {
				view, err := c.view(n, group)
				if err != nil || view.AppliedIndex == nil || view.CommitIndex == nil || *view.AppliedIndex != *view.CommitIndex {
					return false
				}
			}
		}
		return true
	}
	c.eventually("all have applied what is committed", level)
	c.mustCall(c.leader(), "write", "shard=1&n=5")
	c.eventually("all have applied the new entries", level)
	// An isolated voter proves nothing and no longer claims leadership.
	cut := c.follower()
	c.partition(cut, true)
	c.mustCall(c.leader(), "write", "shard=1&n=5")
	view, err := c.view(cut, "default")
	if err != nil || view.AppliedIndex == nil || view.LastIndex == nil || *view.AppliedIndex > *view.LastIndex {
		t.Fatalf("%v %+v", err, view)
	}
	c.partition(cut, false)
	c.eventually("it has caught up", level)
}
