package integration

import (
	"slices"
	"testing"

	"unpublished.invalid/quorate/agents/go/protocol"
)

func TestLeaderReportsFrozenAndKilledHosts(t *testing.T) {
	skipIfShort(t)
	c := startCluster(t, 0, 1, false)
	waitFor := func(n int, state, source string) {
		t.Helper()
		c.eventually(c.hosts[n].name+" is "+state, func() bool {
			view, err := c.view(c.leader(), protocol.DefaultGroup)
			return err == nil && slices.ContainsFunc(view.Activity, func(line protocol.Activity) bool {
				return line.Member == c.hosts[n].name && line.State == state && (source == "" || line.Source == source)
			})
		})
	}
	follower := c.follower()
	waitFor(follower, "answers", "raft-port")
	c.freeze(follower)
	waitFor(follower, "silent", "")
	c.thaw(follower)
	waitFor(follower, "answers", "")
	leader := c.leader()
	c.kill(leader)
	waitFor(leader, "silent", "")
}
