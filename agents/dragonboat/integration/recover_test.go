package integration

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"unpublished.invalid/quorate/agents/go/protocol"
)

// recoveryOf returns a function that runs the command that a host publishes, and returns its output.
func (c *cluster) recoveryOf(n int) func(more ...string) (string, error) {
	c.t.Helper()
	identity, err := c.peer.Identity(context.Background(), c.hosts[n].origin())
	if err != nil {
		c.t.Fatal(err)
	}
	return func(more ...string) (string, error) {
		output, err := exec.Command(identity.RecoveryCommand[0], append(identity.RecoveryCommand[1:], more...)...).CombinedOutput()
		return string(output), err
	}
}

func (c *cluster) mustRun(output string, err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(output, err)
	}
}

// download saves a snapshot of all groups of a host and returns its file.
func (c *cluster) download(n int) string {
	c.t.Helper()
	request, err := http.NewRequest(http.MethodPost, c.hosts[n].origin()+protocol.Base+"/snapshot", strings.NewReader("{}"))
	if err != nil {
		c.t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		c.t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	content, err := io.ReadAll(response.Body)
	file := filepath.Join(c.t.TempDir(), "snapshot")
	if err := errors.Join(err, os.WriteFile(file, content, 0o600)); err != nil || response.StatusCode != http.StatusOK {
		c.t.Fatalf("%s: %v", content, err)
	}
	return file
}

// write makes one write through a host, and returns the count that the host has applied afterwards.
func (c *cluster) write(n, shard int) uint64 {
	c.t.Helper()
	c.eventually("the group is readable", func() bool {
		state := c.raftState(n, shard)
		return state != nil && state.Membership != nil
	})
	c.eventually("a write", func() bool { return c.callHost(n, "write", fmt.Sprintf("shard=%d", shard), nil) == nil })
	return c.waitForRaftState(n, shard).Count
}

// mustLeadAlone checks that a recovered host takes a write after `count` earlier ones.
func (c *cluster) mustLeadAlone(n, shard int, count uint64) {
	c.t.Helper()
	found := c.write(n, shard)
	state := c.waitForRaftState(n, shard)
	if found != count+1 || len(state.Info.Replicas) != 1 || len(state.OnDisk) != 1 {
		c.t.Fatalf("count %d after %d: %+v", found, count, state)
	}
}

func TestRecoverOneGroupTwiceAndGrow(t *testing.T) {
	skipIfShort(t)
	c := startCluster(t, 1, 2, true)
	count, run := c.write(1, 1), c.recoveryOf(1)
	c.write(1, 2)
	if output, err := run(); err == nil || !strings.Contains(output, "still running") {
		t.Fatal(output, err)
	}
	for n := 1; n <= 3; n++ {
		c.kill(n)
	}
	c.mustRun(run("--group", "default"))
	c.mustRun(run("--group", "default"))
	c.start(1)
	c.mustLeadAlone(1, 1, count)
	c.eventually("the other group has its voters", func() bool {
		view, err := c.view(1, "group-2")
		return err == nil && len(view.Membership.Members) == 3
	})
	if err := os.RemoveAll(c.hosts[2].dir); err != nil {
		t.Fatal(err)
	}
	c.start(2)
	for _, n := range []int{2, 4} {
		c.mustSucceed(c.addHost(n))
		c.eventually("the learner has the data", func() bool { return c.waitForRaftState(n, 1).Count == count+1 })
	}
}

func TestRecoverKeepsEntriesBeyondCommitIndex(t *testing.T) {
	skipIfShort(t)
	c := newParallelCluster(t, 0, 1, false)
	for n := range c.hosts {
		// The leader must not notice its loss before the last write.
		c.extra[n] = []string{"--rtt", "100"}
	}
	c.startAll()
	leader := c.leader()
	count, run := c.write(leader, 1), c.recoveryOf(leader)
	last := c.waitForRaftState(leader, 1).Last
	for n := range c.hosts {
		if n != leader {
			c.kill(n)
		}
	}
	go func() { _ = c.callHost(leader, "write", "shard=1", nil) }()
	c.eventually("the entry is stored", func() bool { return c.waitForRaftState(leader, 1).Last > last })
	c.kill(leader)
	c.mustRun(run())
	c.start(leader)
	c.mustLeadAlone(leader, 1, count+1)
}

func TestRecoverLearnerAndItsDownload(t *testing.T) {
	skipIfShort(t)
	c := startCluster(t, 1, 1, false)
	c.mustSucceed(c.addHost(4))
	count, run := c.write(4, 1), c.recoveryOf(4)
	for n := 1; n <= 3; n++ {
		c.kill(n)
	}
	snapshot := c.download(4)
	c.kill(4)
	c.mustRun(run())
	c.start(4)
	c.mustLeadAlone(4, 1, count)
	if view, err := c.view(4, "default"); err != nil || view.Membership.Members[0].ID != "host-4" || view.Fault != nil {
		t.Fatalf("%+v, %v", view, err)
	}

	// The snapshot replaces newer data.
	c.kill(4)
	c.mustRun(run("--snapshot", snapshot))
	c.start(4)
	c.mustLeadAlone(4, 1, count)
}

func TestRecoverEmptyHostFromSnapshot(t *testing.T) {
	skipIfShort(t)
	c := startCluster(t, 0, 2, false)
	counts, run := []uint64{c.write(1, 1), c.write(1, 2)}, c.recoveryOf(1)
	snapshot, damaged := c.download(1), c.download(1)
	for n := range c.hosts {
		c.kill(n)
	}
	if err := errors.Join(os.RemoveAll(c.hosts[1].dir), os.Truncate(damaged, 4096)); err != nil {
		t.Fatal(err)
	}
	for reason, more := range map[string][]string{
		"has no data": nil, "damaged": {"--snapshot", damaged},
		"does not have the group": {"--snapshot", snapshot, "--group", "group-3"},
	} {
		if output, err := run(more...); err == nil || !strings.Contains(output, reason) {
			t.Fatal(reason, output, err)
		}
	}
	c.mustRun(run("--snapshot", snapshot))
	c.start(1)
	for n, count := range counts {
		c.mustLeadAlone(1, n+1, count)
	}
}
