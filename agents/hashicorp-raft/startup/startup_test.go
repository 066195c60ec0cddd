package startup_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"unpublished.invalid/quorate/agents/go/protocol"
	"unpublished.invalid/quorate/agents/hashicorp-raft/example/node"
	"unpublished.invalid/quorate/agents/hashicorp-raft/internal/testnode"
	"unpublished.invalid/quorate/agents/hashicorp-raft/startup"
)

// Clusters mostly wait, so run more of them in parallel than there are processors.
func TestMain(m *testing.M) {
	flag.Parse()
	_ = flag.Set("test.parallel", "6")
	os.Exit(m.Run())
}

// hook records the calls of the ready hook.
type hook struct {
	mutex sync.Mutex
	calls []startup.Start
}

func (h *hook) take(start startup.Start) {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	h.calls = append(h.calls, start)
}

func (h *hook) starts() []startup.Start {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	return append([]startup.Start(nil), h.calls...)
}

func TestFollowerIsReadyAtLeadersCommitIndex(t *testing.T) {
	t.Parallel()
	s := newStore(t, 3, nil)
	late := s.follower()
	s.stop(late)
	leader := s.leader()
	if err := leader.PutMany("k", 400); err != nil {
		t.Fatal(err)
	}
	committed := leader.Raft.CommitIndex()
	var ready hook
	node := s.start(late, func(o *node.Options) { o.OnReady = ready.take })
	phases := map[startup.Phase]bool{}
	s.until("it is ready", func() bool {
		report := node.Starting.Report()
		phases[report.Phase] = true
		if report.Phase == startup.Ready {
			if report.Target < committed || report.TargetSource != startup.FromLeader || report.Applied < report.Target {
				t.Fatalf("%+v, and the leader had committed %d", report, committed)
			}
			return true
		}
		return false
	})
	if _, known := node.Get("k-399"); !known {
		t.Fatal("it called itself ready without the last value")
	}
	s.until("the hook was called", func() bool { return len(ready.starts()) == 1 })
	start := ready.starts()[0]
	if len(start.Changed) == 0 || start.Applied < committed {
		t.Fatalf("%+v", start)
	}
	if err := leader.Put("after", "v"); err != nil {
		t.Fatal(err)
	}
	s.until("later changes are reported one by one", func() bool { return node.Live.Load() == 1 })
	if len(ready.starts()) != 1 {
		t.Fatal("the hook was called twice")
	}
}

func TestHookGetsOnlyNewChanges(t *testing.T) {
	t.Parallel()
	s := newStore(t, 3, nil)
	late := s.follower()
	leader := s.leader()
	if err := leader.PutMany("before", 50); err != nil {
		t.Fatal(err)
	}
	s.until("all is applied everywhere", func() bool {
		_, known := s.nodes[late].Get("before-49")
		return known
	})
	s.stop(late)
	if err := leader.PutMany("while-away", 3); err != nil {
		t.Fatal(err)
	}
	var ready hook
	s.start(late, func(o *node.Options) { o.OnReady = ready.take })
	s.until("the hook was called", func() bool { return len(ready.starts()) == 1 })
	start := ready.starts()[0]
	if fmt.Sprint(start.Changed) != "[while-away-0 while-away-1 while-away-2]" || start.Before == 0 {
		t.Fatalf("%+v", start)
	}
}

func TestNewSnapshotReportsEverythingChanged(t *testing.T) {
	t.Parallel()
	s := newStore(t, 2, func(o *node.Options) {
		o.Tune = func(config *raft.Config) { config.TrailingLogs = 1 }
	})
	leader, late := s.leader(), s.follower()
	if err := leader.PutMany("k", 20); err != nil {
		t.Fatal(err)
	}
	s.until("all is applied everywhere", func() bool {
		_, known := s.nodes[late].Get("k-19")
		return known
	})
	if err := s.nodes[late].Raft.Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
	s.stop(late)
	var own hook
	s.start(late, func(o *node.Options) { o.OnReady = own.take })
	s.until("the hook was called", func() bool { return len(own.starts()) == 1 })
	if start := own.starts()[0]; start.Everything || len(start.Changed) != 0 {
		t.Fatalf("its own snapshot was new to it: %+v", start)
	}
	// Without its data it can only receive a snapshot.
	s.stop(late)
	if err := os.RemoveAll(s.startOptions[late].Dir); err != nil {
		t.Fatal(err)
	}
	if err := leader.Raft.Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
	var sent hook
	s.start(late, func(o *node.Options) { o.OnReady, o.Bootstrap = sent.take, false })
	s.until("the hook was called", func() bool { return len(sent.starts()) == 1 })
	if start := sent.starts()[0]; !start.Everything {
		t.Fatalf("a snapshot that was sent changed nothing: %+v", start)
	}
}

func TestNotReadyWithoutQuorum(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s := newStore(t, 3, nil)
	if err := s.leader().Put("k", "v"); err != nil {
		t.Fatal(err)
	}
	for id := range s.startOptions {
		s.stop(id)
	}
	var ready hook
	alone := s.start("a", func(o *node.Options) { o.OnReady, o.Timeout = ready.take, testnode.ShortTimeout })
	s.until("it stands for election", func() bool { return alone.Raft.State() == raft.Candidate })
	stats := alone.Raft.Stats()
	if stats["commit_index"] != stats["applied_index"] {
		t.Fatal("nothing was staged", stats)
	}
	if report := alone.Starting.Report(); report.Phase != startup.NoLeader && report.Phase != startup.Starting {
		t.Fatalf("%+v", report)
	}
	for _, level := range []startup.Level{
		startup.Bounded(0, 0), startup.OnLeader(), startup.VerifiedLeader(), startup.Linearizable(),
	} {
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Millisecond)
		var notYet *startup.NotYet
		if err := alone.Starting.Check(ctx, level); !errors.As(err, &notYet) {
			t.Errorf("%s: %v", level, err)
		}
		cancel()
	}
	if err := alone.Starting.Check(context.Background(), startup.AnyState()); err != nil {
		t.Fatal(err)
	}
	s.start("b", nil)
	s.until("with a second it becomes ready", func() bool {
		return alone.Starting.Report().Phase == startup.Ready && len(ready.starts()) == 1
	})
}

func TestNewLeaderIsReadyAfterBarrier(t *testing.T) {
	t.Parallel()
	s := newStore(t, 3, nil)
	slow := s.follower()
	s.nodes[slow].Set(node.Faults{ApplyDelayMS: 4})
	old := s.leader()
	if err := old.PutMany("k", 400); err != nil {
		t.Fatal(err)
	}
	server := s.nodes[slow]
	err := old.Raft.LeadershipTransferToServer(raft.ServerID(slow), raft.ServerAddress(server.Address)).Error()
	if err != nil {
		t.Fatal(err)
	}
	s.until("it leads, and its state machine lags", func() bool {
		return server.Starting.Report().Phase == startup.LeaderPending
	})
	if err := server.Raft.VerifyLeader().Error(); err != nil {
		t.Fatal(err)
	}
	if server.Applied() >= 400 {
		t.Fatal("nothing was staged: it has applied all")
	}
	if err := server.Starting.Check(context.Background(), startup.OnLeader()); err == nil {
		t.Fatal("a read was let through before the barrier")
	}
	s.until("it serves", func() bool {
		return server.Starting.Check(context.Background(), startup.VerifiedLeader()) == nil
	})
	if server.Applied() < 400 {
		t.Fatal("it served without all that was committed")
	}
}

func TestLeaderWithBlockedStateMachineTransfersLeadership(t *testing.T) {
	t.Parallel()
	const frozen = "c"
	s := newStore(t, 3, func(o *node.Options) {
		if o.ID == frozen {
			o.HandOverAfter = 300 * time.Millisecond
		}
	})
	server := s.nodes[frozen]
	server.Set(node.Faults{FreezeApply: true})
	old := s.leader()
	if err := old.Put("k", "v"); err != nil {
		t.Fatal(err)
	}
	term := old.Raft.CurrentTerm()
	err := old.Raft.LeadershipTransferToServer(frozen, raft.ServerAddress(server.Address)).Error()
	if err != nil {
		t.Fatal(err)
	}
	// It leads too briefly to be seen for certain, but only a transfer can begin a term here.
	s.until("it has passed the leadership on", func() bool { return old.Raft.CurrentTerm() >= term+2 })
	if s.leader() == server {
		t.Fatal("a node that cannot serve still leads")
	}
	server.Set(node.Faults{})
}

func TestWithoutLeaderChannelWaitsForStableCommitIndex(t *testing.T) {
	t.Parallel()
	s := newStore(t, 2, nil)
	follower := s.nodes[s.follower()]
	weak := startup.New(startup.Options{Member: raft.ServerID(s.follower()), Applied: follower.Watched.Applied})
	began := time.Now()
	weak.Follow(follower.Raft, nil)
	defer weak.Close()
	s.until("it is ready by the weaker rule", func() bool { return weak.Report().Phase == startup.Ready })
	if took := time.Since(began); took < time.Second {
		t.Fatal("it stood still for no longer than", took)
	}
	if report := weak.Report(); report.TargetSource != startup.FromOwnCommit {
		t.Fatalf("%+v", report)
	}
	if err := weak.Check(context.Background(), startup.Linearizable()); err == nil {
		t.Fatal("no node could be asked")
	}
}

func TestReportsIsolatedAndRemovedNode(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	var calls hook
	const id = "c"
	s := newStore(t, 3, func(o *node.Options) {
		o.OnReady = calls.take
		withShortTimeout(id)(o)
	})
	isolated, leader := s.nodes[id], s.leader()
	s.until("it is ready", func() bool { return isolated.Starting.Report().Phase == startup.Ready })
	for other, running := range s.nodes {
		if other != id {
			running.Set(node.Faults{Cut: []raft.ServerID{id}})
		}
	}
	s.until("it is stale", func() bool { return isolated.Starting.Report().Phase == startup.Stale })
	if err := isolated.Starting.Check(context.Background(), startup.Bounded(testnode.ShortTimeout, 0)); err == nil {
		t.Fatal("a read beyond the bound was let through")
	}
	for _, running := range s.nodes {
		running.Set(node.Faults{})
	}
	s.until("it is ready again", func() bool { return isolated.Starting.Report().Phase == startup.Ready })
	// While replication to it still backs off, it does not receive its removal and would not notice
	// it.
	if err := leader.Put("k", "v"); err != nil {
		t.Fatal(err)
	}
	s.until("entries reach it again", func() bool {
		_, known := isolated.Get("k")
		return known
	})
	if err := leader.Raft.RemoveServer(id, 0, 0).Error(); err != nil {
		t.Fatal(err)
	}
	s.until("it is removed", func() bool { return isolated.Starting.Report().Phase == startup.Removed })
	if calls := len(calls.starts()); calls > 3 {
		t.Fatalf("three nodes were ready, and the hook was called %d times", calls)
	}
}

func TestDetectsRemovalDuringIsolation(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const id = "c"
	s := newStore(t, 3, withShortTimeout(id))
	isolated, leader := s.nodes[id], s.leader()
	s.until("it is ready", func() bool { return isolated.Starting.Report().Phase == startup.Ready })
	var others []raft.ServerID
	for other, running := range s.nodes {
		if other != id {
			others = append(others, raft.ServerID(other))
			running.Set(node.Faults{Cut: []raft.ServerID{id}})
		}
	}
	isolated.Set(node.Faults{Cut: others})
	if err := leader.Raft.RemoveServer(id, 0, 0).Error(); err != nil {
		t.Fatal(err)
	}
	s.until("it is removed, by the leader's word", func() bool {
		return isolated.Starting.Report().Phase == startup.Removed
	})
	if len(isolated.LibraryState().Servers) != 3 {
		t.Fatal("nothing was staged: Raft itself knows")
	}
}

func TestWritesAppliedIndexPerIntervalAndOnClose(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "applied")
	file, err := startup.OpenAppliedFile(path, time.Hour)
	if err != nil || file.Before() != 0 {
		t.Fatal(err)
	}
	s := newStore(t, 1, nil)
	leader := s.leader()
	follow := startup.New(startup.Options{Member: "a", Applied: leader.Watched.Applied, Persisted: file})
	follow.Follow(leader.Raft, nil)
	s.until("it is ready", func() bool { return follow.Report().Phase == startup.Ready })
	s.until("it is written", func() bool { return file.Writes() == 1 })
	if err := leader.PutMany("k", 100); err != nil {
		t.Fatal(err)
	}
	s.until("all is seen", func() bool { return follow.Report().Applied >= leader.Raft.CommitIndex() })
	if file.Writes() != 1 {
		t.Fatal("written more often than once in an interval")
	}
	follow.Close()
	again, err := startup.OpenAppliedFile(path, time.Hour)
	if err != nil || again.Before() != leader.Raft.AppliedIndex() {
		t.Fatal(err, again.Before(), leader.Raft.AppliedIndex())
	}
	if err := os.WriteFile(path, []byte("nonsense"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := startup.OpenAppliedFile(path, 0); err == nil {
		t.Fatal("nonsense was taken for an index")
	}
}

func TestConfirmsIndexOnlyWithMajority(t *testing.T) {
	t.Parallel()
	s := newStore(t, 3, nil)
	leader := s.leader()
	s.mustRead("the leader confirms an index", func() error {
		view, known := leader.Agent.View(context.Background(), protocol.DefaultGroup)
		if !known || view.ReadIndex == nil || *view.ReadIndex == 0 {
			return fmt.Errorf("%+v", view)
		}
		return nil
	})
	follower, _ := s.nodes[s.follower()].Agent.View(context.Background(), protocol.DefaultGroup)
	if follower.ReadIndex != nil {
		t.Fatal("a follower confirms nothing")
	}
	leader.Set(node.Faults{Cut: []raft.ServerID{"b", "c"}})
	// Responses that were in transit when the connection was cut may still count.
	s.until("nothing is confirmed any more", func() bool {
		view, _ := leader.Agent.View(context.Background(), protocol.DefaultGroup)
		return view.ReadIndex == nil
	})
	if leader.Raft.State() != raft.Leader {
		t.Fatal("it confirmed an index until it stepped down")
	}
	leader.Set(node.Faults{})
}
