package agent_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"unpublished.invalid/quorate/agents/go/protocol"
	"unpublished.invalid/quorate/agents/hashicorp-raft/example/node"
	"unpublished.invalid/quorate/agents/hashicorp-raft/startup"
)

// hashicorp/raft returns nil for each of these changes and then loses its quorum or its leader.
// Where this is cheap to reproduce, the test shows the library's own result as well.

func TestAccident_06_never_adds_absent_voter_to_one(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, 1, withShortTimeout)
	_, err := c.requestChange(protocol.AddLearner, "b", "http://127.0.0.1:1")
	if codeOf(err) != "newcomer-silent" {
		t.Fatal(err)
	}
	// A learner that dies between the request and the promotion stays a learner.
	c.start("b")
	c.add("b")
	c.stop("b")
	c.mustRefuse("not-heard", protocol.Promote, "b")
	if err := c.nodes["a"].Put("k", "v"); err != nil {
		t.Fatal("the cluster does not write any more:", err)
	}
	// The library's own result:
	absent := raft.ServerAddress("127.0.0.1:1")
	if err := c.nodes["a"].Raft.AddVoter("x", absent, 0, time.Second).Error(); err == nil {
		until(t, "the leader steps down for good", func() bool {
			return c.nodes["a"].Raft.State() != raft.Leader
		})
	}
}

func TestAccident_07_never_adds_absent_voter_to_three(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, 3)
	c.start("d")
	c.add("d")
	c.stop("d")
	c.mustRefuse("not-heard", protocol.Promote, "d")
	c.stop(c.follower())
	leader := c.leader()
	if err := c.nodes[leader].Put("k", "v"); err != nil {
		t.Fatal("two of three voters do not write:", err)
	}
	// With one of three down, a fourth voter that answers is allowed: a majority still answers,
	// although no further failure is tolerated. Removing another voter that answers is refused.
	c.mustRefuse("majority-at-risk", protocol.Demote, c.follower())
	c.mustRefuse("majority-at-risk", protocol.Remove, c.follower())
}

func TestAccident_08_refuses_to_demote_or_remove_leader(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	leader := c.leader()
	c.mustRefuse("is-leader", protocol.Demote, leader)
	c.mustRefuse("is-leader", protocol.Remove, leader)
	if c.nodes[leader].Raft.State() != raft.Leader {
		t.Fatal("it does not lead any more")
	}
	alone := newCluster(t, 1)
	alone.mustRefuse("is-leader", protocol.Remove, "a")
}

func TestAccident_09_refuses_transfer_to_learner(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, func(o *node.Options) {
		// The followers must time out to elect the next leader.
		if !o.Bootstrap {
			withShortTimeout(o)
		}
	})
	c.start("d")
	c.add("d")
	leader := c.leader()
	term := c.view(leader).Term
	c.mustRefuse("not-a-voter", protocol.Transfer, "d")
	if now := c.view(leader); now.Term != term || !now.ClaimsLeadership {
		t.Fatal("an election was held")
	}
	// The library reports success, but another node leads, in a later term.
	learner := raft.ServerAddress(c.nodes["d"].Address)
	c.until("the library says done", func() bool {
		return c.nodes[c.leader()].Raft.LeadershipTransferToServer("d", learner).Error() == nil
	})
	c.until("a voter leads a newer term", func() bool { return c.view(c.leader()).Term > term })
	if c.leader() == "d" {
		t.Fatal("a learner leads")
	}
}

func TestAccident_10_takes_transfer_address_from_configuration(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	leader, target := c.leader(), c.follower()
	var other string
	for id := range c.nodes {
		if id != leader && id != target {
			other = id
		}
	}
	receipt, err := c.requestChangeFrom(leader, protocol.ChangeRequest{
		Action: protocol.Transfer, Member: target, Address: c.nodes[other].Address,
		ExpectedRevision: c.view(leader).Membership.Revision,
	})
	if err != nil || receipt.Outcome != protocol.Done || *receipt.Leader != target {
		t.Fatal(err, receipt)
	}
	if c.leader() != target {
		t.Fatalf("%s leads, not %s", c.leader(), target)
	}
}

func TestAccident_11_refuses_to_remove_unknown_member(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	revision := c.view("a").Membership.Revision
	for _, action := range []protocol.Action{protocol.Remove, protocol.Demote, protocol.Promote, protocol.Transfer} {
		c.mustRefuse("member-unknown", action, "nobody")
	}
	if c.view("a").Membership.Revision != revision {
		t.Fatal("the revision moved")
	}
	// The library reports success and the index moves.
	if err := c.nodes["a"].Raft.RemoveServer("nobody", 0, time.Second).Error(); err != nil {
		t.Fatal(err)
	}
	c.until("the library has moved the index", func() bool {
		return c.view("a").Membership.Revision != revision
	})
}

func TestAccident_12_watched_transport_keeps_pre_vote(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const isolated = "c"
	onlyIsolatedTimesOut := func(o *node.Options) {
		if o.ID == isolated {
			withShortTimeout(o)
		}
	}
	// With a wrapper that hides pre-vote, a node that reconnects deposes the leader.
	withoutPreVote := newCluster(t, 3, withShortTimeout, func(o *node.Options) { o.HidePreVote = true })
	if candidacies, followed := withoutPreVote.reconnect(withoutPreVote.follower(), 2); candidacies < 2 || followed < candidacies {
		t.Fatalf("nothing was staged: %d terms while it was cut off, %d in all", candidacies, followed)
	}
	if candidacies, followed := newCluster(t, 3, onlyIsolatedTimesOut).reconnect(isolated, 0); followed != 0 {
		t.Fatalf("%d terms went by while it was cut off, %d in all", candidacies, followed)
	}
}

// reconnect isolates a follower until it has been a candidate for this many terms, and reconnects
// it. It returns the number of terms that passed before that, and the term in which it followed a
// leader again.
func (c *cluster) reconnect(isolated string, terms uint64) (candidacies, followed uint64) {
	c.t.Helper()
	others := c.allExcept(isolated)
	for _, id := range others {
		c.nodes[string(id)].Set(node.Faults{Cut: []raft.ServerID{raft.ServerID(isolated)}})
	}
	c.nodes[isolated].Set(node.Faults{Cut: others})
	first := c.view(isolated).Term
	c.until("the isolated node becomes a candidate", func() bool {
		view := c.view(isolated)
		candidacies = view.Term - first
		return view.State == protocol.Candidate && candidacies >= terms
	})
	for _, running := range c.nodes {
		running.Set(node.Faults{})
	}
	c.until("the reconnected node follows or leads again", func() bool {
		view := c.view(isolated)
		followed = view.Term - first
		return view.State != protocol.Candidate && view.Leader != nil
	})
	return candidacies, followed
}

func (c *cluster) allExcept(id string) []raft.ServerID {
	var others []raft.ServerID
	for other := range c.nodes {
		if other != id {
			others = append(others, raft.ServerID(other))
		}
	}
	return others
}

func TestAccident_13_applied_excludes_queued_entries(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, 3)
	leader, slow := c.leader(), c.follower()
	c.nodes[slow].Set(node.Faults{ApplyDelayMS: 5})
	if err := c.nodes[leader].PutMany("k", 500); err != nil {
		t.Fatal(err)
	}
	seenApart := false
	c.until("the slow node has done all", func() bool {
		view, done := c.view(slow), c.nodes[slow].Applied()
		raftSays := c.nodes[slow].Raft.AppliedIndex()
		if *view.AppliedIndex+50 < raftSays {
			seenApart = true
		}
		// The state machine may have advanced since the view was taken, but never lags behind it.
		if *view.AppliedIndex > done+uint64(20) {
			t.Fatalf("the agent says %d, the machine has done %d", *view.AppliedIndex, done)
		}
		return done >= 500 && *view.AppliedIndex == raftSays
	})
	if !seenApart {
		t.Fatal("the library's word never ran ahead; nothing was staged")
	}
	// A node that has just started and hears from no other member: its lag is zero, but it is not
	// healthy.
	c.stop(slow)
	c.stop(leader)
	c.stop(c.only())
	fresh := c.restart(slow)
	view := c.view(slow)
	if state := fresh.LibraryState(); state.Stats["commit_index"] != state.Stats["applied_index"] {
		t.Fatal("nothing was staged", state.Stats)
	}
	if view.CommitIndex != nil && *view.CommitIndex == 0 {
		t.Fatal("an unknown commit index is reported as 0")
	}
	if view.Readiness == nil || view.Readiness.Phase == string(startup.Ready) {
		t.Fatal("a node that knows of nothing calls itself ready")
	}
}

func (c *cluster) only() string {
	for id := range c.nodes {
		return id
	}
	c.t.Fatal("no node is left")
	return ""
}

func TestAccident_39_reports_lost_response_as_unknown(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, withShortTimeout)
	c.start("d")
	c.add("d")
	leader := c.leader()
	// Isolate all nodes that could confirm the change, while the evidence of a majority is still
	// fresh.
	request := protocol.ChangeRequest{
		Action: protocol.Remove, Member: "d", ExpectedRevision: c.view(leader).Membership.Revision,
	}
	c.nodes[leader].Set(node.Faults{Cut: c.allExcept(leader)})
	_, err := c.nodes[leader].Agent.Change(context.Background(), protocol.DefaultGroup, request)
	switch code := codeOf(err); code {
	case "unknown":
		// The change was passed to Raft, and leadership was lost before its outcome was known.
	case "no-quorum", "not-leader":
		// On a very busy machine leadership was lost before the request: nothing was tried.
	default:
		t.Fatal(code)
	}
	c.nodes[leader].Set(node.Faults{})
	// A new poll shows the outcome.
	c.until("the members agree on what became of it", func() bool {
		now := c.leader()
		first := fmt.Sprint(c.nodes[now].LibraryState().Servers)
		for id := range c.nodes {
			if id != "d" && fmt.Sprint(c.nodes[id].LibraryState().Servers) != first {
				return false
			}
		}
		return true
	})
}

func TestAccident_40_refuses_second_concurrent_change(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.start("b")
	c.start("c")
	c.add("b")
	c.add("c")
	revision := c.view("a").Membership.Revision
	codes := make(chan string, 2)
	for _, member := range []string{"b", "c"} {
		go func() {
			_, err := c.requestChangeFrom("a", protocol.ChangeRequest{
				Action: protocol.Promote, Member: member, ExpectedRevision: revision,
			})
			codes <- codeOf(err)
		}()
	}
	first, second := <-codes, <-codes
	if (first == "done") == (second == "done") {
		t.Fatal(first, second)
	}
	for _, code := range []string{first, second} {
		if code != "done" && code != "change-in-progress" && code != "revision-moved" {
			t.Fatal(code)
		}
	}
}
