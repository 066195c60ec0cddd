package integration

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"unpublished.invalid/quorate/agents/dragonboat/role"
	"unpublished.invalid/quorate/agents/go/protocol"
)

// records is the folder where a host stores how its replicas joined.
func (h *host) records() string { return filepath.Join(h.dir, "records") }

func (c *cluster) deleteRecords(n int) {
	c.t.Helper()
	if err := os.RemoveAll(c.hosts[n].records()); err != nil {
		c.t.Fatal(err)
	}
}

// waitForRegistryState waits until the registry shows a replica of the default group in a state.
func (c *cluster) waitForRegistryState(replica int, kind role.Kind, state role.State) {
	c.t.Helper()
	c.eventually(fmt.Sprintf("replica %d is registered as %s", replica, state), func() bool {
		value, ok := c.store.Get(c.key(1, replica))
		var entry role.Entry
		return ok && json.Unmarshal(value, &entry) == nil && entry.Kind == kind && entry.State == state
	})
}

func TestColdStartWithAndWithoutRegistry(t *testing.T) {
	skipIfShort(t)
	c := startCluster(t, 0, 3, true)
	for replica := 1; replica <= 3; replica++ {
		c.waitForRegistryState(replica, role.Initial, role.Voter)
	}
	all := func(do func(n int)) {
		for n := 1; n <= 3; n++ {
			do(n)
		}
	}
	all(c.kill)
	all(func(n int) { c.start(n) })
	c.leader()
	all(c.kill)
	c.stopRegistry()
	all(func(n int) { c.start(n) })
	all(c.waitForVoter)
}

func TestReplicaRestartsInEveryRole(t *testing.T) {
	skipIfShort(t)
	c := startCluster(t, 1, 1, true)
	c.mustSucceed(c.addHost(4))
	c.waitForRegistryState(4, role.JoinedNonVoting, role.Started)
	c.waitForState(4, protocol.Learner)
	// Between added and promoted.
	c.restart(4)
	c.waitForState(4, protocol.Learner)
	// With its own snapshot, which lists it as non-voting.
	c.mustCall(4, "snapshot", "shard=1")
	c.restart(4)
	c.waitForState(4, protocol.Learner)
	// Promoted while its process was down.
	c.kill(4)
	leader := c.leader()
	c.mustCall(leader, "add", fmt.Sprintf("shard=1&replica=4&target=%s&ccid=%d", c.hosts[4].raft, c.configIndex()))
	c.start(4)
	c.waitForVoter(4)
	c.waitForRegistryState(4, role.JoinedNonVoting, role.Voter)
	c.makeLeader(4)
	// With a snapshot from after the promotion.
	c.mustCall(4, "write", "shard=1&n=3")
	c.mustCall(4, "snapshot", "shard=1")
	c.restart(4)
	c.waitForVoter(4)
	c.makeLeader(4)
	// All restart at once, without the registry.
	c.stopRegistry()
	for n := 1; n <= 4; n++ {
		c.kill(n)
	}
	for n := 1; n <= 4; n++ {
		c.start(n)
	}
	for n := 1; n <= 4; n++ {
		c.waitForVoter(n)
	}
}

func TestNewReplicaStartsFromSnapshots(t *testing.T) {
	skipIfShort(t)
	c := startCluster(t, 1, 1, true)
	// Older data: the log up to this point is gone everywhere, and the addition is replayed on top
	// of the snapshot.
	c.mustCall(c.leader(), "write", "shard=1&n=20")
	for n := 1; n <= 3; n++ {
		c.mustCall(n, "snapshot", "shard=1")
	}
	c.mustSucceed(c.addHost(4))
	c.waitForState(4, protocol.Learner)
	c.restart(4)
	c.waitForState(4, protocol.Learner)
	c.mustSucceed(c.change(protocol.Remove, "host-4"))
	c.waitForRegistryState(4, role.JoinedNonVoting, role.Removed)
	// Newer data: added while its host was down, with only a snapshot that lists it as non-voting.
	c.kill(4)
	leader := c.leader()
	entry, _ := json.Marshal(role.Entry{Kind: role.JoinedNonVoting, Target: c.hosts[4].raft, State: role.Added})
	c.store.Put(c.key(1, 5), entry)
	c.mustCall(leader, "add-non-voting", fmt.Sprintf("shard=1&replica=5&target=%s&ccid=%d", c.hosts[4].raft, c.configIndex()))
	c.mustCall(leader, "write", "shard=1&n=20")
	for n := 1; n <= 3; n++ {
		c.eventually("all have it", func() bool { return c.waitForRaftState(n, 1).Last >= c.waitForRaftState(leader, 1).Last })
		c.mustCall(n, "snapshot", "shard=1")
	}
	c.start(4)
	c.waitForState(4, protocol.Learner)
	c.mustSucceed(c.change(protocol.Promote, "host-4"))
	c.restart(4)
	c.waitForVoter(4)
	c.makeLeader(4)
}

func TestSurvivesLostAndWrongRegistry(t *testing.T) {
	skipIfShort(t)
	c := startCluster(t, 1, 1, true)
	c.mustSucceed(c.addHost(4))
	c.waitForState(4, protocol.Learner)
	c.mustSucceed(c.change(protocol.Promote, "host-4"))
	c.waitForRegistryState(4, role.JoinedNonVoting, role.Voter)
	right, _ := c.store.Get(c.key(1, 4))
	// Lost entry: the replica starts from its record, and the registry is updated again.
	c.store.Clear()
	c.restart(4)
	c.waitForVoter(4)
	c.waitForRegistryState(4, role.JoinedNonVoting, role.Voter)
	// Wrong entry: its kind differs from the record. The host stays up and reports why it does not
	// start the replica.
	wrong := func(change func(*role.Entry)) {
		var entry role.Entry
		if err := json.Unmarshal(right, &entry); err != nil {
			t.Fatal(err)
		}
		change(&entry)
		value, _ := json.Marshal(entry)
		c.kill(4)
		c.store.Put(c.key(1, 4), value)
		c.start(4)
	}
	wrong(func(e *role.Entry) { e.Kind = role.Initial })
	c.waitForFault(4, "the registry says initial")
	wrong(func(e *role.Entry) { e.Target = "127.0.0.1:1" })
	c.waitForFault(4, "the registry has the replica at 127.0.0.1:1")
	// Invalid entry, or marked as removed although Raft has the member: the record and the other
	// hosts take precedence.
	c.kill(4)
	c.store.Put(c.key(1, 4), []byte("by hand"))
	c.start(4)
	c.waitForVoter(4)
	wrong(func(e *role.Entry) { e.State, e.Index = role.Removed, 1 })
	c.waitForVoter(4)
	// Without its record, the registry alone decides.
	wrong(func(*role.Entry) {})
	c.kill(4)
	c.deleteRecords(4)
	c.start(4)
	c.waitForVoter(4)
	c.makeLeader(4)
}

func TestRecoversLostRecords(t *testing.T) {
	skipIfShort(t)
	c := startCluster(t, 1, 1, false)
	c.mustSucceed(c.addHost(4))
	c.waitForState(4, protocol.Learner)
	c.mustSucceed(c.change(protocol.Promote, "host-4"))
	// The host that added it still has the information.
	c.kill(4)
	c.deleteRecords(4)
	c.start(4)
	c.waitForVoter(4)
	// No source has the kind: the data on disk decides, and Dragonboat itself recognises an initial
	// member.
	for n := 1; n <= 4; n++ {
		c.kill(n)
		c.deleteRecords(n)
		c.extra[n] = []string{"--initial", ""}
	}
	for n := 1; n <= 4; n++ {
		c.start(n)
		if n == 3 {
			c.leader() // One of the three leads, so the fourth has not proven anything yet.
		}
	}
	for n := 1; n <= 4; n++ {
		c.waitForVoter(n)
	}
	c.waitForFault(4, "nobody remembers how it joined")
	c.makeLeader(4)
	c.waitForState(4, protocol.Leader) // It led, which proves how it joined.
	c.restart(4)
	c.waitForVoter(4)
	if view, err := c.view(4, "default"); err != nil || view.Fault != nil {
		t.Fatalf("%v %+v", err, view)
	}
}

// restartWithout deletes a folder of a host and expects that the host then starts no replica.
func (c *cluster) restartWithout(n int, folder string) {
	c.t.Helper()
	c.kill(n)
	if err := os.RemoveAll(folder); err != nil {
		c.t.Fatal(err)
	}
	c.start(n)
	c.eventually("it reports that it is outside", func() bool {
		view, err := c.view(n, "default")
		return err == nil && view.State == protocol.Outside && view.Fault == nil
	})
	if !c.hasStopped(n) {
		c.t.Fatal("the replica runs without its data")
	}
}

func TestRefusesEmptyReplicaForLostData(t *testing.T) {
	c := startCluster(t, 0, 1, true)
	c.waitForRegistryState(2, role.Initial, role.Voter)
	c.restartWithout(2, filepath.Join(c.hosts[2].dir, "data"))
	c.restartWithout(2, c.hosts[2].dir)
}

func TestOtherHostsRememberReplicaWithEmptyDisk(t *testing.T) {
	skipIfShort(t)
	c := startCluster(t, 0, 1, false)
	records, err := role.OpenRecords(c.hosts[1].records())
	if err != nil {
		t.Fatal(err)
	}
	c.eventually("host-1 knows that replica 2 has started", func() bool {
		record, _ := records.Read(1, 1)
		return record != nil && slices.Contains(record.StartedReplicas, 2)
	})
	c.restart(1)
	c.restartWithout(2, c.hosts[2].dir)
	c.waitForVoter(1)
	c.waitForVoter(3)
	c.mustSucceed(c.change(protocol.Remove, "host-2"))
	c.mustSucceed(c.addHost(2))
	c.waitForState(2, protocol.Learner)
	c.mustSucceed(c.change(protocol.Promote, "host-2"))
	c.restart(2)
	c.waitForVoter(2)
}

func TestIgnoresEditedConfigurationOnRestart(t *testing.T) {
	skipIfShort(t)
	c := startCluster(t, 1, 1, false)
	c.mustSucceed(c.addHost(4))
	c.waitForState(4, protocol.Learner)
	c.mustSucceed(c.change(protocol.Promote, "host-4"))
	c.extra[4] = []string{"--joined-as", "joined-voter"}
	c.restart(4)
	c.waitForVoter(4)
	c.makeLeader(4)
}

func TestFirstStartWaitsForRegistry(t *testing.T) {
	skipIfShort(t)
	c := startCluster(t, 1, 1, true)
	// Added while its host was down; then the registry becomes unavailable.
	c.kill(4)
	entry, _ := json.Marshal(role.Entry{Kind: role.JoinedNonVoting, Target: c.hosts[4].raft, State: role.Added})
	c.store.Put(c.key(1, 4), entry)
	c.mustCall(c.leader(), "add-non-voting", fmt.Sprintf("shard=1&replica=4&target=%s&ccid=%d", c.hosts[4].raft, c.configIndex()))
	c.stopRegistry()
	c.eventually("the others know of it", func() bool {
		view, err := c.view(c.leader(), "default")
		return err == nil && len(view.Membership.Members) == 4
	})
	c.start(4)
	c.waitForFault(4, "the registry is away")
	// Nobody is added without the registry.
	c.mustRefuse("already-member", nil, refusalOf(c.addHost(4)))
	c.startRegistry()
	c.waitForState(4, protocol.Learner)
	c.waitForRegistryState(4, role.JoinedNonVoting, role.Started)
}

func TestLearnsAdditionFromPeersWithoutRegistry(t *testing.T) {
	c := startCluster(t, 1, 1, false)
	c.kill(4)
	c.mustCall(c.leader(), "add-non-voting", fmt.Sprintf("shard=1&replica=4&target=%s&ccid=%d", c.hosts[4].raft, c.configIndex()))
	c.eventually("the others know of it", func() bool {
		view, err := c.view(c.leader(), "default")
		return err == nil && len(view.Membership.Members) == 4
	})
	c.start(4)
	c.waitForState(4, protocol.Learner)
	c.restart(4)
	c.waitForState(4, protocol.Learner)
}
