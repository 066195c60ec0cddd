package startup_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"unpublished.invalid/quorate/agents/hashicorp-raft/example/node"
	"unpublished.invalid/quorate/agents/hashicorp-raft/startup"
)

// skipIfShort marks a test that takes more than about three seconds.
func skipIfShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("takes several seconds; runs without -short")
	}
}

// store is a cluster that Raft itself set up, without agents.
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
			ID: id, ClusterID: "c", Dir: filepath.Join(s.dir, id), Raft: freePort(t),
			Token: "t", Timeout: timeout, Bootstrap: i == 0, PersistEvery: 20 * time.Millisecond,
		}
		if change != nil {
			change(&options)
		}
		s.startOptions[id] = options
		s.start(id, nil)
		leader := s.leader()
		if i > 0 {
			address := raft.ServerAddress(options.Raft)
			if err := leader.Raft.AddVoter(raft.ServerID(id), address, 0, 0).Error(); err != nil {
				t.Fatal(err)
			}
		}
	}
	return s
}

// nextPort depends on the process. These tests use no port twice, because Raft does not
// distinguish a node of another cluster from one of its own.
var nextPort = func() *atomic.Int64 {
	var next atomic.Int64
	next.Store(2 * int64(os.Getpid()))
	return &next
}()

// freePort returns a port whose successor is free too, above the ports of the repository's other
// tests and below the range that the system assigns.
func freePort(t *testing.T) string {
	t.Helper()
	for range 650 {
		port := 31400 + nextPort.Add(2)%1300
		if isFree(port) && isFree(port+1) {
			return fmt.Sprintf("127.0.0.1:%d", port)
		}
	}
	t.Fatal("no two free ports in a row")
	return ""
}

func isFree(port int64) bool {
	listener, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil {
		return false
	}
	return listener.Close() == nil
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
