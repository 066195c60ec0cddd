package agent_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"unpublished.invalid/quorate/agents/go/protocol"
	"unpublished.invalid/quorate/agents/hashicorp-raft/example/command"
	"unpublished.invalid/quorate/agents/hashicorp-raft/example/node"
	"unpublished.invalid/quorate/agents/hashicorp-raft/internal/testnode"
)

type nodeOptions = node.Options

const (
	token     = "a-token-for-tests"
	readToken = "a-token-to-look"
	firstPort = 30000
	longest   = 60 * time.Second
	// viewLimit is how long an agent's server waits for a view.
	viewLimit = time.Second
)

// TestMain lets the test binary also run as a node, so that tests can stop its process.
func TestMain(m *testing.M) {
	if os.Getenv("QUORATE_TEST_NODE") == "cost" {
		fmt.Fprintln(os.Stderr, runMeasuredNode(os.Args[1:]))
		os.Exit(1)
	}
	if os.Getenv("QUORATE_TEST_NODE") != "" {
		if err := command.Run(os.Args[1:]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	// Clusters mostly wait, so run more of them in parallel than there are processors.
	flag.Parse()
	_ = flag.Set("test.parallel", "6")
	os.Exit(m.Run())
}

// skipIfShort marks a test that takes more than about three seconds.
func skipIfShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("takes several seconds; runs without -short")
	}
}

// cluster is a set of nodes in this process that use real TCP connections and files.
type cluster struct {
	t            testing.TB
	dir          string
	nodes        map[string]*node.Node
	startOptions map[string]node.Options
	peer         protocol.Peer
}

// newCluster starts voters a, b, c … and joins them through their agents. Their leader stays,
// unless a test moves it or starts them [withShortTimeout].
func newCluster(t testing.TB, voters int, change ...func(*node.Options)) *cluster {
	t.Helper()
	c := &cluster{
		t: t, dir: t.TempDir(), nodes: map[string]*node.Node{}, startOptions: map[string]node.Options{},
		peer: protocol.Peer{Token: token, HTTP: &http.Client{Timeout: 15 * time.Second}},
	}
	t.Cleanup(func() {
		for _, running := range c.nodes {
			_ = running.Close()
		}
	})
	for i := range voters {
		id := string(rune('a' + i))
		c.start(id, append([]func(*node.Options){func(o *node.Options) { o.Bootstrap = i == 0 }}, change...)...)
		if i == 0 {
			c.leader()
			continue
		}
		c.add(id)
		c.promote(id)
	}
	if voters > 0 {
		c.leader()
	}
	return c
}

func withShortTimeout(o *node.Options) { o.Timeout = testnode.ShortTimeout }

// start starts a new node that belongs to no cluster yet.
func (c *cluster) start(id string, change ...func(*node.Options)) *node.Node {
	c.t.Helper()
	options := node.Options{
		ID: id, ClusterID: "c1", Dir: filepath.Join(c.dir, id), Raft: testnode.FreeAddress(c.t, firstPort),
		Token: token, ReadToken: readToken, Timeout: testnode.LongTimeout,
	}
	for _, each := range change {
		each(&options)
	}
	running, err := node.Start(options)
	if err != nil {
		c.t.Fatal(err)
	}
	c.nodes[id], c.startOptions[id] = running, options
	if options.Bootstrap {
		testnode.StartElection(c.t, running.Raft)
	}
	return running
}

// stop ends a node like a kill, but keeps its files.
func (c *cluster) stop(id string) {
	c.t.Helper()
	_ = c.nodes[id].Close()
	delete(c.nodes, id)
}

func (c *cluster) restart(id string, change ...func(*node.Options)) *node.Node {
	c.t.Helper()
	options := c.startOptions[id]
	options.Bootstrap = false
	for _, each := range change {
		each(&options)
	}
	var running *node.Node
	c.until("the node starts again", func() bool {
		var err error
		running, err = node.Start(options)
		return err == nil
	})
	c.nodes[id] = running
	// No other node runs that could lead.
	if len(c.nodes) == 1 {
		testnode.StartElection(c.t, running.Raft)
	}
	return running
}

func (c *cluster) until(what string, holds func() bool) {
	c.t.Helper()
	until(c.t, what, holds)
}

func until(t testing.TB, what string, holds func() bool) {
	t.Helper()
	for end := time.Now().Add(longest); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		if holds() {
			return
		}
	}
	t.Fatal("never seen: " + what)
}

// view returns the response of a node's agent. It asks again only if the agent has reached its time
// limit.
func (c *cluster) view(id string) protocol.GroupView {
	c.t.Helper()
	var view protocol.GroupView
	c.until("a view of "+id, func() bool {
		began := time.Now()
		var err error
		view, err = c.tryView(id)
		if err != nil && (codeOf(err) != "agent-fault" || time.Since(began) < viewLimit) {
			c.t.Fatal(err)
		}
		return err == nil
	})
	return view
}

func (c *cluster) tryView(id string) (protocol.GroupView, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	return c.peer.View(ctx, c.nodes[id].Origin, protocol.DefaultGroup)
}

// leader returns the node that leads with fresh evidence and a committed membership.
func (c *cluster) leader() string {
	c.t.Helper()
	var found string
	c.until("a leader", func() bool {
		for id := range c.nodes {
			view, err := c.tryView(id)
			if err == nil && view.ClaimsLeadership && view.Membership.Committed &&
				*view.QuorumEvidenceMS < view.ElectionTimeoutMS/2 {
				found = id
				return true
			}
		}
		return false
	})
	return found
}

// follower returns a voter that does not lead.
func (c *cluster) follower() string {
	c.t.Helper()
	leader := c.leader()
	for _, voter := range c.view(leader).Membership.Configs[0] {
		if voter != leader && c.nodes[voter] != nil {
			return voter
		}
	}
	c.t.Fatal("there is no follower")
	return ""
}

func (c *cluster) role(id string) protocol.Role {
	c.t.Helper()
	for _, member := range c.view(c.leader()).Membership.Members {
		if member.ID == id {
			return member.Role
		}
	}
	return ""
}

// requestChange requests a change from the leader, based on a fresh view. On a machine too busy for
// heartbeats the leader may change; then it repeats the request.
func (c *cluster) requestChange(action protocol.Action, member, address string) (protocol.Receipt, error) {
	c.t.Helper()
	var receipt protocol.Receipt
	var err error
	for range 5 {
		leader := c.leader()
		receipt, err = c.requestChangeFrom(leader, protocol.ChangeRequest{
			Action: action, Member: member, Address: address,
			ExpectedRevision: c.view(leader).Membership.Revision,
		})
		if code := codeOf(err); code != "not-leader" && code != "no-quorum" {
			break
		}
	}
	return receipt, err
}

// put writes one value through the current leader.
func (c *cluster) put(key, value string) {
	c.t.Helper()
	c.until(key+" is written", func() bool { return c.nodes[c.leader()].Put(key, value) == nil })
}

func (c *cluster) requestChangeFrom(id string, request protocol.ChangeRequest) (protocol.Receipt, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 12*time.Second)
	defer cancel()
	return c.peer.Change(ctx, c.nodes[id].Origin, protocol.DefaultGroup, request)
}

// mustChange requests a change that must succeed.
func (c *cluster) mustChange(action protocol.Action, member string) protocol.Receipt {
	c.t.Helper()
	receipt, err := c.requestChange(action, member, "")
	if err != nil {
		c.t.Fatalf("%s %s: %v", action, member, err)
	}
	return receipt
}

// add repeats the request until a node is a learner. If the leader was lost during a change, the
// outcome is unknown until the next poll.
func (c *cluster) add(id string) {
	c.t.Helper()
	c.until(id+" is added", func() bool {
		_, err := c.requestChange(protocol.AddLearner, "", c.nodes[id].Origin)
		return c.isCompleted(err, "already-member", "newcomer-not-empty") && c.role(id) != ""
	})
}

// promote repeats the request until a learner is a voter.
func (c *cluster) promote(id string) {
	c.t.Helper()
	c.until(id+" is promoted", func() bool {
		_, err := c.requestChange(protocol.Promote, id, "")
		return c.isCompleted(err, "already-voter")
	})
}

// isCompleted reports whether a change has happened: either by its receipt, or because there is nothing
// left to change.
func (c *cluster) isCompleted(err error, already ...string) bool {
	c.t.Helper()
	code := codeOf(err)
	passing := []string{"unknown", "revision-moved", "change-in-progress", "not-leader", "no-quorum", "not-heard", "not-level", "majority-at-risk"}
	if code != "done" && !slices.Contains(append(passing, already...), code) {
		c.t.Fatal(err)
	}
	return code == "done" || slices.Contains(already, code)
}

// mustRefuse requests a change that must be refused with a code and leave the membership unchanged.
func (c *cluster) mustRefuse(code string, action protocol.Action, member string) {
	c.t.Helper()
	leader := c.leader()
	before := c.nodes[leader].LibraryState()
	_, err := c.requestChange(action, member, "")
	if got := codeOf(err); got != code {
		c.t.Fatalf("%s %s: %v instead of %s", action, member, err, code)
	}
	after := c.nodes[leader].LibraryState()
	if fmt.Sprint(before.Servers) != fmt.Sprint(after.Servers) || before.Leader != after.Leader {
		c.t.Fatalf("%s %s was refused, and changed something: %v %v", action, member, before, after)
	}
}

func codeOf(err error) string {
	var refused *protocol.Refusal
	if errors.As(err, &refused) {
		return refused.Code
	}
	if err == nil {
		return "done"
	}
	return err.Error()
}
