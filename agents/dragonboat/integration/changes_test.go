package integration

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"unpublished.invalid/quorate/agents/go/protocol"
)

// checkAgent waits until the report of a host's agent matches Dragonboat's own state.
func (c *cluster) checkAgent(n int, group string, shard int) {
	c.t.Helper()
	var difference string
	c.eventually(fmt.Sprintf("host-%d reports the same about %s as Dragonboat", n, group), func() bool {
		before := c.raftState(n, shard)
		view, err := c.view(n, group)
		after := c.raftState(n, shard)
		if err != nil || before == nil || after == nil || after.Info == nil || before.Info == nil || before.Readable != "" || after.Readable != "" ||
			before.Term != after.Term || before.Leader != after.Leader || before.Last != after.Last {
			difference = fmt.Sprintf("the state keeps changing: %v, %+v, %+v", err, before, after)
			return false
		}
		difference = differs(view, after, c.hosts[n].raft)
		return difference == ""
	})
	if difference != "" {
		c.t.Fatal(difference)
	}
}

func differs(view *protocol.GroupView, state *raftState, raft string) string {
	if view.Term != state.Term || view.LastIndex == nil || *view.LastIndex != state.Last {
		return fmt.Sprintf("term %d and last index %v instead of %d and %d", view.Term, view.LastIndex, state.Term, state.Last)
	}
	if view.Membership.Revision != strconv.FormatUint(state.Membership.ConfigChangeID, 10) {
		return fmt.Sprintf("revision %s instead of %d", view.Membership.Revision, state.Membership.ConfigChangeID)
	}
	if view.CommitIndex == nil || *view.CommitIndex > *view.LastIndex || *view.CommitIndex < state.Membership.ConfigChangeID {
		return fmt.Sprintf("commit index %v", view.CommitIndex)
	}
	leads := state.Valid && state.Leader == state.Info.ReplicaID
	if view.ClaimsLeadership != leads {
		return fmt.Sprintf("claims %t, leads %t", view.ClaimsLeadership, leads)
	}
	roles := map[protocol.Role]map[uint64]string{
		protocol.RoleVoter: state.Membership.Nodes, protocol.RoleLearner: state.Membership.NonVotings, protocol.RoleWitness: state.Membership.Witnesses,
	}
	members := 0
	for role, part := range roles {
		members += len(part)
		for _, member := range view.Membership.Members {
			if member.Role == role && part[member.Replica] != member.Address {
				return fmt.Sprintf("%s is no %s", member.ID, role)
			}
			if view.Leader != nil && member.ID == *view.Leader && member.Replica != state.Leader {
				return fmt.Sprintf("%s leads instead of replica %d", member.ID, state.Leader)
			}
		}
	}
	if members != len(view.Membership.Members) {
		return fmt.Sprintf("%d members instead of %d", len(view.Membership.Members), members)
	}
	if _, votes := state.Membership.Nodes[state.Info.ReplicaID]; votes != view.Voter || state.Membership.Nodes[state.Info.ReplicaID] != raft && votes {
		return fmt.Sprintf("voter %t", view.Voter)
	}
	return ""
}

func (c *cluster) checkAllAgents() {
	c.t.Helper()
	for n, host := range c.hosts {
		if state := c.raftState(n, 1); host.isRunning() && state != nil && state.Info != nil {
			c.checkAgent(n, "default", 1)
		}
	}
}

// runAllChanges adds host 4, promotes it, makes it leader, takes a snapshot and removes it.
// injectFault runs before each step, repair after it.
func (c *cluster) runAllChanges(injectFault, repair func()) {
	c.t.Helper()
	injectFault()
	receipt := c.mustSucceed(c.addHost(4))
	if receipt.Note == "" || *receipt.Member != "host-4" {
		c.t.Fatalf("%+v", receipt)
	}
	c.waitForState(4, protocol.Learner)
	repair()
	c.checkAllAgents()
	injectFault()
	c.mustSucceed(c.change(protocol.Promote, "host-4"))
	c.waitForVoter(4)
	repair()
	c.checkAllAgents()
	injectFault()
	c.makeLeader(4)
	repair()
	c.checkAllAgents()
	injectFault()
	c.mustCall(c.leader(), "write", "shard=1&n=2")
	if receipt := c.mustSucceed(c.change(protocol.Snapshot, "")); receipt.Snapshot == nil || receipt.Snapshot.Index == 0 {
		c.t.Fatalf("%+v", receipt)
	}
	repair()
	c.makeLeader(1)
	injectFault()
	c.mustSucceed(c.change(protocol.Remove, "host-4"))
	repair()
	c.waitUntilRemoved(4)
	view, err := c.view(4, "default")
	if err != nil || view.State != protocol.Outside {
		c.t.Fatalf("%v %+v", err, view)
	}
	c.checkAllAgents()
}

func nothing() {}

func TestAllChangesWork(t *testing.T) {
	c := startCluster(t, 1, 2, true)
	c.runAllChanges(nothing, nothing)
	// The address can be reused; the id cannot.
	receipt := c.mustSucceed(c.addHost(4))
	if view, _ := c.view(c.leader(), "default"); len(view.Burned) != 1 || view.Burned[0] != "replica-4" {
		t.Fatalf("%+v after %+v", view.Burned, receipt)
	}
	c.waitForState(4, protocol.Learner)
	if state := c.waitForRaftState(4, 1); state.Info == nil || state.Info.ReplicaID != 5 {
		t.Fatalf("%+v", state.Info)
	}
	// For a group without OrderedConfigChange, the agent compares the membership and reports that.
	view, err := c.view(1, "group-2")
	if err != nil || view.Membership.RevisionSource != "index-compared-by-agent" {
		t.Fatalf("%v %+v", err, view)
	}
}

func TestChangesWithKilledFollower(t *testing.T) {
	skipIfShort(t)
	c := startCluster(t, 1, 1, false)
	victim := 0
	c.runAllChanges(func() { victim = c.spareFollower(); c.kill(victim) }, func() { c.start(victim); c.waitForVoter(victim) })
}

func TestChangesWithFrozenFollower(t *testing.T) {
	skipIfShort(t)
	c := startCluster(t, 1, 1, false)
	victim := 0
	c.runAllChanges(func() { victim = c.spareFollower(); c.freeze(victim) }, func() { c.thaw(victim); c.waitForVoter(victim) })
}

func TestChangesWithPartitionedFollower(t *testing.T) {
	skipIfShort(t)
	c := startCluster(t, 1, 1, false)
	victim := 0
	c.runAllChanges(func() {
		victim = c.spareFollower()
		c.partition(victim, true)
		c.eventually("the host is isolated", func() bool {
			view, err := c.view(victim, "default")
			return err == nil && view.ReadIndex == nil && view.Leader == nil && !view.ClaimsLeadership
		})
	}, func() { c.partition(victim, false); c.waitForVoter(victim) })
}

// spareFollower returns an initial host that does not lead. Three and four voters tolerate its
// failure.
func (c *cluster) spareFollower() int {
	leader := c.leader()
	if leader == 2 {
		return 3
	}
	return 2
}

func TestIsolatedLeaderHasNoFreshEvidence(t *testing.T) {
	c := startCluster(t, 0, 1, false)
	old := c.leader()
	c.partition(old, true)
	c.eventually("the old leader has no fresh quorum evidence", func() bool {
		view, err := c.view(old, "default")
		return err == nil && (!view.ClaimsLeadership || view.QuorumEvidenceMS == nil || *view.QuorumEvidenceMS > view.ElectionTimeoutMS)
	})
	c.eventually("another leads", func() bool { return c.leader() != old })
	_, refused := c.changeOn(old, "default", protocol.Remove, c.hosts[c.leader()].name, "")
	if refused == nil || (refused.Code != "not-leader" && refused.Code != "no-quorum") {
		t.Fatal(refused)
	}
	c.partition(old, false)
	c.waitForVoter(old)
	c.checkAllAgents()
}

func TestFrozenLeaderIsReplacedAndRejoins(t *testing.T) {
	c := startCluster(t, 0, 1, false)
	old := c.leader()
	c.freeze(old)
	c.eventually("another leads", func() bool {
		for n := 1; n <= 3; n++ {
			if n == old {
				continue
			}
			if view, err := c.view(n, "default"); err == nil && view.ClaimsLeadership {
				return true
			}
		}
		return false
	})
	c.thaw(old)
	c.waitForState(old, protocol.Follower)
	c.checkAllAgents()
}

func TestReportsTwoHundredGroupsCorrectly(t *testing.T) {
	skipIfShort(t)
	c := startCluster(t, 1, 200, false)
	for _, shard := range []int{1, 2, 57, 200} {
		for n := 1; n <= 3; n++ {
			group := map[bool]string{true: "default", false: fmt.Sprintf("group-%d", shard)}[shard == 1]
			c.checkAgent(n, group, shard)
		}
	}
}

func TestExportsSnapshotsToConfiguredFolder(t *testing.T) {
	c := newParallelCluster(t, 0, 1, false)
	for n := 1; n <= 3; n++ {
		c.extra[n] = []string{"--export"}
	}
	c.startAll()
	leader := c.leader()
	c.mustCall(leader, "write", "shard=1&n=3")
	receipt := c.mustSucceed(c.changeOn(leader, "default", protocol.Snapshot, "../../elsewhere", "/elsewhere"))
	folder := filepath.Join(c.hosts[leader].dir, "snapshots", "default", fmt.Sprintf("snapshot-%016X", receipt.Snapshot.Index))
	if found, err := filepath.Glob(filepath.Join(folder, "*.gbsnap")); err != nil || len(found) != 1 || !strings.Contains(receipt.Note, folder) {
		t.Fatalf("%v %v: %s", found, err, receipt.Note)
	}
}

func TestReadTokenCannotChange(t *testing.T) {
	c := newParallelCluster(t, 0, 1, false)
	c.extra[1] = []string{"--read-token", "a-token-to-look"}
	c.startAll()
	c.leader()
	reader := protocol.Peer{Token: "a-token-to-look"}
	if _, err := reader.View(context.Background(), c.hosts[1].origin(), "default"); err != nil {
		t.Fatal(err)
	}
	_, err := reader.Change(context.Background(), c.hosts[1].origin(), "default", protocol.ChangeRequest{Action: protocol.Snapshot})
	for _, path := range []string{"dragonboat/reports", "dragonboat/groups/default/join", "dragonboat/groups/default/stop"} {
		method := map[bool]string{true: http.MethodGet, false: http.MethodPost}[path == "dragonboat/reports"]
		err = errors.Join(err, reader.Call(context.Background(), method, c.hosts[1].origin(), path, nil, &struct{}{}))
	}
	if err == nil || strings.Count(err.Error(), "not-allowed") != 4 {
		t.Fatal(err)
	}
}
