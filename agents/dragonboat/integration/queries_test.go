package integration

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/lni/dragonboat/v4"

	"unpublished.invalid/quorate/agents/go/protocol"
)

// view returns the group's view from the host's agent.
func (c *cluster) view(n int, group string) (*protocol.GroupView, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	view, err := c.peer.View(ctx, c.hosts[n].origin(), group)
	return &view, err
}

// raftState is Dragonboat's own state of a group, read without the agent.
type raftState struct {
	Info        *dragonboat.ShardInfo
	Leader      uint64
	Term        uint64
	Valid       bool
	First, Last uint64
	Membership  *dragonboat.Membership
	Readable    string
	OnDisk      []uint64
	Count       uint64
}

func (c *cluster) raftState(n, shard int) *raftState {
	var state raftState
	if err := c.callHost(n, "truth", fmt.Sprintf("shard=%d", shard), &state); err != nil {
		return nil
	}
	return &state
}

// waitForRaftState retries raftState until the host answers.
func (c *cluster) waitForRaftState(n, shard int) *raftState {
	c.t.Helper()
	var state *raftState
	c.eventually(fmt.Sprintf("the state of host-%d", n), func() bool {
		state = c.raftState(n, shard)
		return state != nil
	})
	return state
}

// hasStopped reports whether the host answers and runs no replica of the default group.
func (c *cluster) hasStopped(n int) bool { c.t.Helper(); return c.waitForRaftState(n, 1).Info == nil }

// waitUntilRemoved waits until a removed replica has stopped. A slow replica may not receive its own
// removal. Then its agent learns it from the other hosts and reports a fault, and this function stops
// the replica.
func (c *cluster) waitUntilRemoved(n int) {
	c.t.Helper()
	var view *protocol.GroupView
	defer func() {
		if c.t.Failed() && view != nil {
			c.t.Logf("the agent reports %+v, Dragonboat %+v", *view, c.raftState(n, 1))
		}
	}()
	c.eventually(fmt.Sprintf("the replica on host-%d has stopped", n), func() bool {
		var err error
		view, err = c.view(n, "default")
		if err == nil && view.Fault != nil && strings.Contains(*view.Fault, "was removed from the group") {
			_ = c.stopRemovedReplica(n)
		}
		return c.hasStopped(n)
	})
}

var direct = &http.Client{Timeout: 15 * time.Second}

// callHost calls a test route of a host. It bypasses the agent and its rules.
func (c *cluster) callHost(n int, what, query string, into any) error {
	response, err := direct.Get(c.hosts[n].origin() + "/switches/" + what + "?" + query)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return errors.New(strings.TrimSpace(string(body)))
	}
	if into == nil {
		return nil
	}
	return json.Unmarshal(body, into)
}

func (c *cluster) mustCall(n int, what, query string) {
	c.t.Helper()
	if err := c.callHost(n, what, query, nil); err != nil {
		c.t.Fatalf("%s on host-%d: %v", what, n, err)
	}
}

// eventually polls until the condition is true.
func (c *cluster) eventually(what string, holds func() bool) {
	c.t.Helper()
	end := time.Now().Add(waitTimeout)
	for !holds() {
		if time.Now().After(end) {
			c.t.Fatalf("timed out: %s", what)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// leader returns the host that claims leadership of the default group with fresh evidence.
func (c *cluster) leader() int {
	c.t.Helper()
	leader := 0
	c.eventually("a leader", func() bool {
		for n, host := range c.hosts {
			if !host.isRunning() {
				continue
			}
			view, err := c.view(n, "default")
			if err == nil && view.ClaimsLeadership && view.QuorumEvidenceMS != nil && *view.QuorumEvidenceMS <= view.ElectionTimeoutMS {
				leader = n
				return true
			}
		}
		return false
	})
	return leader
}

// follower returns a running initial host that does not lead.
func (c *cluster) follower() int {
	c.t.Helper()
	leader := c.leader()
	for n := 1; n <= 3; n++ {
		if n != leader && c.hosts[n].isRunning() {
			return n
		}
	}
	c.t.Fatal("no follower")
	return 0
}

// change sends a change to the leader's agent, with the current membership.
func (c *cluster) change(action protocol.Action, member string) (*protocol.Receipt, *protocol.Refusal) {
	c.t.Helper()
	return c.onLeader(action, member, "")
}

// onLeader sends a change to the leader, and retries if leadership moves: a node that redirects has
// changed nothing.
func (c *cluster) onLeader(action protocol.Action, member, address string) (*protocol.Receipt, *protocol.Refusal) {
	c.t.Helper()
	for end := time.Now().Add(waitTimeout); ; {
		receipt, refused := c.changeOn(c.leader(), "default", action, member, address)
		if refused == nil || (refused.Code != "not-leader" && refused.Code != "no-quorum") || time.Now().After(end) {
			return receipt, refused
		}
	}
}

func (c *cluster) addHost(n int) (*protocol.Receipt, *protocol.Refusal) {
	c.t.Helper()
	return c.onLeader(protocol.AddLearner, c.hosts[n].name, c.hosts[n].origin())
}

func (c *cluster) changeOn(n int, group string, action protocol.Action, member, address string) (*protocol.Receipt, *protocol.Refusal) {
	c.t.Helper()
	view, err := c.view(n, group)
	if err != nil {
		c.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), maxChangeTime)
	defer cancel()
	request := protocol.ChangeRequest{Action: action, Member: member, Address: address, ExpectedRevision: view.Membership.Revision}
	receipt, err := slowPeer().Change(ctx, c.hosts[n].origin(), group, request)
	if err == nil {
		return &receipt, nil
	}
	var refused *protocol.Refusal
	if !errors.As(err, &refused) {
		c.t.Fatalf("%s of %s: %v", action, member, err)
	}
	return nil, refused
}

func (c *cluster) mustSucceed(receipt *protocol.Receipt, refused *protocol.Refusal) *protocol.Receipt {
	c.t.Helper()
	if refused != nil {
		c.t.Fatal(refused)
	}
	if receipt.Outcome != protocol.Done {
		c.t.Fatalf("%+v", receipt)
	}
	return receipt
}

func (c *cluster) mustRefuse(code string, _ *protocol.Receipt, refused *protocol.Refusal) *protocol.Refusal {
	c.t.Helper()
	if refused == nil {
		c.t.Fatalf("succeeded instead of refusing with %s", code)
	}
	if refused.Code != code {
		c.t.Fatalf("%v instead of %s", refused, code)
	}
	return refused
}

func (c *cluster) isRefused(refused *protocol.Refusal) bool {
	c.t.Helper()
	if refused == nil {
		c.t.Fatal("succeeded instead of refusing")
	}
	return true
}

// waitForState waits until a host reports this state and its linearizable reads succeed.
func (c *cluster) waitForState(n int, state protocol.State) {
	c.t.Helper()
	c.eventually(fmt.Sprintf("host-%d is %s", n, state), func() bool {
		if !c.hosts[n].isRunning() {
			c.t.Fatalf("host-%d ended: %s", n, c.hosts[n].log)
		}
		view, err := c.view(n, "default")
		return err == nil && view.State == state && view.ReadIndex != nil && view.Fault == nil
	})
}

// waitForVoter waits until a host is a voter that follows or leads.
func (c *cluster) waitForVoter(n int) {
	c.t.Helper()
	c.eventually(fmt.Sprintf("host-%d votes", n), func() bool {
		if !c.hosts[n].isRunning() {
			c.t.Fatalf("host-%d ended: %s", n, c.hosts[n].log)
		}
		view, err := c.view(n, "default")
		return err == nil && view.Voter && view.ReadIndex != nil
	})
}

// waitForFault waits until a host reports this fault.
func (c *cluster) waitForFault(n int, text string) {
	c.t.Helper()
	var last string
	defer func() {
		if c.t.Failed() {
			c.t.Logf("last fault: %q", last)
		}
	}()
	c.eventually(fmt.Sprintf("host-%d reports %q", n, text), func() bool {
		if !c.hosts[n].isRunning() {
			c.t.Fatalf("host-%d ended: %s", n, c.hosts[n].log)
		}
		view, err := c.view(n, "default")
		if err != nil || view.Fault == nil {
			return false
		}
		last = *view.Fault
		return strings.Contains(last, text)
	})
}

// makeLeader transfers leadership to a host, and retries until the host is ready for it.
func (c *cluster) makeLeader(n int) {
	c.t.Helper()
	c.eventually(fmt.Sprintf("host-%d leads", n), func() bool {
		leader := c.leader()
		if leader == n {
			return true
		}
		_, refused := c.changeOn(leader, "default", protocol.Transfer, c.hosts[n].name, "")
		transient := []string{"just-started", "not-leader", "no-quorum", "transfer-not-taken", "not-heard", "not-level"}
		if refused != nil && !slices.Contains(transient, refused.Code) {
			c.t.Fatal(refused)
		}
		return c.leader() == n
	})
}

// removeWithOldRevision requests a removal with an outdated membership revision.
func (c *cluster) removeWithOldRevision(n int, group, revision string) *protocol.Refusal {
	c.t.Helper()
	request := protocol.ChangeRequest{Action: protocol.Remove, Member: "host-4", ExpectedRevision: revision}
	_, err := slowPeer().Change(context.Background(), c.hosts[n].origin(), group, request)
	var refused *protocol.Refusal
	if !errors.As(err, &refused) {
		c.t.Fatalf("%v", err)
	}
	return refused
}

func (c *cluster) stopRemovedReplica(n int) error {
	var answer struct{ Stopped bool }
	return c.peer.Call(context.Background(), http.MethodPost, c.hosts[n].origin(), "dragonboat/groups/default/stop", nil, &answer)
}

// configIndex returns the leader's ConfigChangeID, read without the agent.
func (c *cluster) configIndex() uint64 {
	c.t.Helper()
	var ccid uint64
	c.eventually("the membership can be read", func() bool {
		state := c.raftState(c.leader(), 1)
		if state == nil || state.Membership == nil {
			return false
		}
		ccid = state.Membership.ConfigChangeID
		return true
	})
	return ccid
}
