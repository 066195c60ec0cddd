package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"unpublished.invalid/quorate/agents/go/protocol"
)

func TestAccident23PromotedReplicaRestarts(t *testing.T) {
	skipIfShort(t)
	c := startCluster(t, 1, 1, false)
	c.mustSucceed(c.addHost(4))
	c.waitForState(4, protocol.Learner)
	c.mustSucceed(c.change(protocol.Promote, "host-4"))
	// Without the agent: if the replica is started as the voter that it is now, Dragonboat panics.
	c.mustCall(4, "stop", "shard=1&replica=4")
	c.eventually("Dragonboat panics", func() bool {
		// Refused until the stop has finished.
		_ = c.callHost(4, "start", "shard=1&replica=4&flag=0", nil)
		return !c.hosts[4].isRunning()
	})
	if !strings.Contains(c.hosts[4].log.String(), "panic") {
		t.Fatal(c.hosts[4].log)
	}
	// With the agent, it starts.
	c.start(4)
	c.waitForVoter(4)
	c.makeLeader(4)
}

func TestAccident24ReportsVoterStartedAsNonVoting(t *testing.T) {
	skipIfShort(t)
	c := startCluster(t, 1, 1, false)
	leader := c.leader()
	ccid := c.configIndex()
	c.mustCall(leader, "add", fmt.Sprintf("shard=1&replica=4&target=%s&ccid=%d", c.hosts[4].raft, ccid))
	c.mustCall(4, "start", "shard=1&replica=4&join=1&flag=1")
	c.waitForVoter(4) // It acknowledges entries, and its vote counts.
	refused := c.mustRefuse("transfer-not-taken", nil, refusalOf(c.change(protocol.Transfer, "host-4")))
	if !strings.Contains(refused.Text, "it may run as non-voting") {
		t.Fatal(refused)
	}
	// The agent reports that no source has the kind. Once it is configured, the agent starts the
	// replica correctly.
	c.restart(4)
	c.waitForFault(4, "nobody remembers how it joined")
	c.extra[4] = []string{"--joined-as", "joined-voter"}
	c.restart(4)
	c.waitForVoter(4)
	c.makeLeader(4)
}

func refusalOf(_ *protocol.Receipt, refused *protocol.Refusal) *protocol.Refusal { return refused }

func TestAccident25RefusesToRemoveUnknownID(t *testing.T) {
	c := startCluster(t, 0, 1, false)
	before := c.configIndex()
	for _, unknown := range []string{"host-9", "7", "replica-7", "127.0.0.1:1"} {
		c.mustRefuse("member-unknown", nil, refusalOf(c.change(protocol.Remove, unknown)))
	}
	if after := c.configIndex(); after != before {
		t.Fatalf("the membership changed from %d to %d", before, after)
	}
	// Dragonboat itself blocks the id; the next replica on this host still gets a new one.
	c.mustCall(c.leader(), "remove", fmt.Sprintf("shard=1&replica=7&ccid=%d", before))
	c.mustRefuse("member-unknown", nil, refusalOf(c.change(protocol.Remove, "replica-7")))
}

func TestAccident26RefusesToRemoveLeader(t *testing.T) {
	c := startCluster(t, 0, 1, false)
	leader := c.leader()
	c.mustRefuse("is-leader", nil, refusalOf(c.change(protocol.Remove, c.hosts[leader].name)))
	// Dragonboat's own response would be an error, although the change is made.
	ccid := c.configIndex()
	if err := c.callHost(leader, "remove", fmt.Sprintf("shard=1&replica=%d&ccid=%d", leader, ccid), nil); err == nil {
		t.Log("this time Dragonboat reported success")
	}
	c.eventually("it is gone", func() bool { return c.hasStopped(leader) })
	c.eventually("another leads", func() bool { return c.leader() != leader })
	c.eventually("its agent says so", func() bool {
		view, err := c.view(leader, "default")
		return err == nil && view.State == protocol.Outside
	})
}

func TestAccident27NonVotingHostDoesNotClaimLeader(t *testing.T) {
	c := startCluster(t, 1, 1, false)
	c.mustSucceed(c.addHost(4))
	c.waitForState(4, protocol.Learner)
	for n := 1; n <= 3; n++ {
		c.kill(n)
	}
	if state := c.waitForRaftState(4, 1); !state.Valid || state.Leader == 0 {
		t.Fatalf("Dragonboat has changed: %+v", state)
	}
	c.eventually("the learner names a leader but cannot read", func() bool {
		view, err := c.view(4, "default")
		return err == nil && view.State == protocol.Learner && !view.Voter && !view.ClaimsLeadership && view.ReadIndex == nil
	})
	refused := refusalOf(c.changeOn(4, "default", protocol.Promote, "host-4", ""))
	c.mustRefuse("not-leader", nil, refused)
}

func TestAccident28StopsRemovedReplica(t *testing.T) {
	skipIfShort(t)
	c := startCluster(t, 1, 1, false)
	c.mustSucceed(c.addHost(4))
	c.waitForState(4, protocol.Learner)
	c.kill(4)
	c.mustSucceed(c.change(protocol.Remove, "host-4"))
	// The agent asks the other hosts and does not start it.
	c.start(4)
	c.eventually("it is outside", func() bool {
		view, err := c.view(4, "default")
		return err == nil && view.State == protocol.Outside
	})
	// Started without the agent, it runs but hears from no other member.
	c.mustCall(4, "start", "shard=1&replica=4&flag=1")
	c.waitForFault(4, "was removed from the group while this host was away")
	if state := c.waitForRaftState(4, 1); state.Info == nil || state.Leader != 0 || state.Readable == "" {
		t.Fatalf("the removed replica does not run: %+v", state)
	}
	if err := c.stopRemovedReplica(4); err != nil {
		t.Fatal(err)
	}
	if !c.hasStopped(4) {
		t.Fatal("the removed replica still runs")
	}
	if err := c.stopRemovedReplica(1); err == nil {
		t.Fatal("a member was stopped")
	}
	if c.hasStopped(1) {
		t.Fatal("a member was stopped")
	}
}

func TestAccident28FindsRemovedReplicaThatNamesLeader(t *testing.T) {
	skipIfShort(t)
	c := startCluster(t, 1, 1, false)
	c.mustSucceed(c.addHost(4))
	c.waitForState(4, protocol.Learner)
	c.partition(4, true)
	c.mustSucceed(c.change(protocol.Remove, "host-4"))
	c.partition(4, false)
	c.waitForFault(4, "was removed from the group while this host was away")
	if state := c.waitForRaftState(4, 1); !state.Valid || state.Leader == 0 {
		t.Fatalf("Dragonboat has changed: %+v", state)
	}
	if err := c.stopRemovedReplica(4); err != nil {
		t.Fatal(err)
	}
	// Its host can run a new replica.
	c.mustSucceed(c.addHost(4))
	c.waitForState(4, protocol.Learner)
}

func TestAccident29RefusesTransferToDeadOrNewVoter(t *testing.T) {
	skipIfShort(t)
	c := startCluster(t, 0, 1, false)
	victim := c.follower()
	c.kill(victim)
	began := time.Now()
	c.mustRefuse("not-heard", nil, refusalOf(c.change(protocol.Transfer, c.hosts[victim].name)))
	if time.Since(began) > 10*time.Second {
		t.Fatal("the refusal took", time.Since(began))
	}
	// Leadership was not offered, so writes continue.
	c.eventually("writes continue", func() bool { return c.callHost(c.leader(), "write", "shard=1", nil) == nil })
	c.start(victim)
	c.waitForVoter(victim)
	refused := refusalOf(c.change(protocol.Transfer, c.hosts[victim].name))
	if refused == nil || (refused.Code != "just-started" && refused.Code != "not-heard") {
		t.Fatal(refused)
	}
	if c.leader() == victim {
		t.Fatal("it leads")
	}
	c.makeLeader(victim)
}

func TestAccident39FindsOutcomeOfLostResponse(t *testing.T) {
	c := startCluster(t, 1, 1, false)
	role := func(view *protocol.GroupView) protocol.Role {
		for _, member := range view.Membership.Members {
			if member.ID == "host-4" {
				return member.Role
			}
		}
		return ""
	}
	// The client disconnects as soon as the request has arrived: the new member is still added and
	// started.
	added := c.changeWithLostResponse(true, protocol.ChangeRequest{Action: protocol.AddLearner, Member: "host-4", Address: c.hosts[4].origin()},
		func(view *protocol.GroupView) bool { return role(view) == protocol.RoleLearner })
	c.waitForState(4, protocol.Learner)
	c.repeatRequest(added, "already-member")
	// The change is made, and its response is lost.
	promoted := c.changeWithLostResponse(false, protocol.ChangeRequest{Action: protocol.Promote, Member: "host-4"},
		func(view *protocol.GroupView) bool { return role(view) == protocol.RoleVoter })
	c.waitForVoter(4)
	c.repeatRequest(promoted, "already-voter")
	// The agents report the same as Dragonboat: one replica on host 4, and no duplicates.
	c.checkAllAgents()
	if view, err := c.view(c.leader(), "default"); err != nil || len(view.Membership.Members) != 4 || len(view.Burned) != 0 {
		t.Fatalf("%v %+v", err, view)
	}
}

func TestAccident40RefusesSecondConcurrentChange(t *testing.T) {
	c := startCluster(t, 1, 2, false)
	for _, group := range []string{"default", "group-2"} { // Raft does not order the second group.
		leader := 0
		c.eventually(group+" is led", func() bool {
			for n := 1; n <= 3; n++ {
				if view, err := c.view(n, group); err == nil && view.ClaimsLeadership {
					leader = n
				}
			}
			return leader != 0
		})
		stale, err := c.view(leader, group)
		if err != nil {
			t.Fatal(err)
		}
		c.mustSucceed(c.changeOn(leader, group, protocol.AddLearner, "host-4", c.hosts[4].origin()))
		refused := c.removeWithOldRevision(leader, group, stale.Membership.Revision)
		if refused == nil || refused.Code != "revision-moved" || refused.Revision == nil || *refused.Revision == stale.Membership.Revision {
			t.Fatal(refused)
		}
	}
}
