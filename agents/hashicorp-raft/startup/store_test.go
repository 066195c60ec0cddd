package startup_test

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"unpublished.invalid/quorate/agents/hashicorp-raft/example/node"
	"unpublished.invalid/quorate/agents/hashicorp-raft/internal/testnode"
	"unpublished.invalid/quorate/agents/hashicorp-raft/startup"
)

// skipIfShort marks a test that takes more than about three seconds.
func skipIfShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("takes several seconds; runs without -short")
	}
}

const (
	firstPort = 31400
	// confirmationLimit is how long the agent waits for a majority. No time limit of a read is shorter.
	confirmationLimit = 300 * time.Millisecond
)

// store is a cluster that Raft itself set up, without agents. Its nodes are a, b, c …, and a leads
// until a test stops it or transfers its leadership.
type store struct {
	t            *testing.T
	dir          string
	startOptions map[string]node.Options
	nodes        map[string]*node.Node
}

func newStore(t *testing.T, voters int, change func(*node.Options)) *store {
	t.Helper()
	s := &store{t: t, dir: t.TempDir(), startOptions: map[string]node.Options{}, nodes: map[string]*node.Node{}}
	t.Cleanup(func() {
		for _, running := range s.nodes {
			_ = running.Close()
		}
	})
	for i := range voters {
		id := string(rune('a' + i))
		options := node.Options{
			ID: id, ClusterID: "c", Dir: filepath.Join(s.dir, id), Raft: testnode.FreeAddress(t, firstPort),
			Token: "t", Timeout: testnode.LongTimeout, Bootstrap: i == 0, PersistEvery: 20 * time.Millisecond,
		}
		if change != nil {
			change(&options)
		}
		s.startOptions[id] = options
		running := s.start(id, nil)
		if i == 0 {
			testnode.StartElection(t, running.Raft)
			continue
		}
		address := raft.ServerAddress(options.Raft)
		if err := s.leader().Raft.AddVoter(raft.ServerID(id), address, 0, 0).Error(); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// withShortTimeout lets one node time out. Pre-vote keeps it from deposing a leader.
func withShortTimeout(id string) func(*node.Options) {
	return func(o *node.Options) {
		if o.ID == id {
			o.Timeout = testnode.ShortTimeout
		}
	}
}

func (s *store) start(id string, change func(*node.Options)) *node.Node {
	s.t.Helper()
	options := s.startOptions[id]
	if change != nil {
		change(&options)
	}
	var running *node.Node
	s.until(id+" starts", func() bool {
		var err error
		running, err = node.Start(options)
		return err == nil
	})
	s.nodes[id] = running
	return running
}

func (s *store) stop(id string) {
	_ = s.nodes[id].Close()
	delete(s.nodes, id)
}

func (s *store) until(what string, holds func() bool) {
	s.t.Helper()
	for end := time.Now().Add(60 * time.Second); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		if holds() {
			return
		}
	}
	s.t.Fatal("never seen: " + what)
}

// mustRead fails the test if a read is refused. It repeats only a read that took long enough to reach
// a time limit, since a node must refuse such a read.
func (s *store) mustRead(what string, read func() error) {
	s.t.Helper()
	s.until(what, func() bool {
		s.t.Helper()
		began := time.Now()
		err := read()
		if err != nil && time.Since(began) < confirmationLimit {
			s.t.Fatalf("%s: %v", what, err)
		}
		return err == nil
	})
}

func (s *store) leader() *node.Node {
	s.t.Helper()
	var found *node.Node
	s.until("a ready leader", func() bool {
		for _, running := range s.nodes {
			if running.Starting.Check(context.Background(), startup.OnLeader()) == nil {
				found = running
				return true
			}
		}
		return false
	})
	return found
}

func (s *store) follower() string {
	s.t.Helper()
	leader := s.leader()
	for id, running := range s.nodes {
		if running != leader {
			return id
		}
	}
	s.t.Fatal("no follower")
	return ""
}
