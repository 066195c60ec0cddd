// Package startup tracks a node from its start until it may serve reads (starting, no leader,
// catching up, ready), and guards read handlers.
//
// A node that has just started knows no commit index. Its state machine is empty or at the last
// snapshot, "commit minus applied" is zero, and a known leader does not change that yet. So the
// node asks the leader once, after the start, for its commit index; the state machine must reach
// that index before the node is ready. A new leader writes a barrier instead: VerifyLeader proves
// that it leads, not that its state machine is current.
package startup

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"unpublished.invalid/quorate/agents/hashicorp-raft/internal/applied"
)

// Phase is the startup phase of a node.
type Phase string

// The phases. Before Ready, only stale reads are served.
const (
	// Starting: nothing is known yet, or the node belongs to no cluster.
	Starting Phase = "starting"
	NoLeader Phase = "no-leader"
	// CatchingUp: the target is known or requested, but not applied yet.
	CatchingUp Phase = "catching-up"
	// LeaderPending: elected, but the state machine has not passed the barrier yet.
	LeaderPending Phase = "leader-pending"
	Ready         Phase = "ready"
	// Stale: it was ready, but has not heard from the leader for too long.
	Stale   Phase = "stale"
	Removed Phase = "removed"
	Stopped Phase = "stopped"
)

// TargetSource is the source of the index that must be applied.
type TargetSource string

const (
	// FromLeader: the leader reported its commit index after this node's start.
	FromLeader TargetSource = "leader"
	// FromBarrier: this node leads and wrote a barrier.
	FromBarrier TargetSource = "barrier"
	// FromOwnCommit: the leader cannot be asked, and this node's own commit index has not moved for
	// a while. This is weaker: a follower with a large lag knows only of commits within its own
	// log.
	FromOwnCommit TargetSource = "own-commit"
)

// Committed is a leader's report about itself.
type Committed struct {
	Index uint64
	// Verified is an index that a majority confirmed after the request; nil if there was no
	// confirmation.
	Verified *uint64
	Term     uint64
}

// ErrNoChannel means that there is no way to ask for the leader's commit index.
var ErrNoChannel = errors.New("there is no way to ask the leader")

// Others is how a node asks other nodes; normally the agent implements it.
type Others interface {
	// LeaderCommit asks a leader for its commit index.
	LeaderCommit(context.Context, raft.ServerID, raft.ServerAddress) (Committed, error)
	// RemovedBy returns a leader that no longer lists this node as a member; empty if there is
	// none.
	RemovedBy(context.Context) raft.ServerID
}

// Options configure the startup synchronisation.
type Options struct {
	// Member is this node's LocalID.
	Member raft.ServerID
	// Applied returns the last index that the state machine has completed, and whether it is inside
	// a call; use the agent's Watched.Applied. Without it, the node uses Raft's applied index,
	// which runs ahead of a slow state machine.
	Applied func() (index uint64, inside bool)
	// Persisted is the applied index of the previous run, if the host stores it.
	Persisted *AppliedFile
	// OnReady is called once, on its own goroutine, when replay has finished.
	OnReady func(Start)
	// BarrierLimit is how long a new leader's barrier may take; the default is 2 minutes.
	BarrierLimit time.Duration
	// HandOver transfers leadership if the barrier did not finish within that time.
	HandOver bool
	// StaleAfter is the maximum age of the last contact; the default is twice the heartbeat
	// timeout.
	StaleAfter time.Duration
}

// Start is the argument of the OnReady hook.
type Start struct {
	// Applied is the minimum index that the state machine had reached.
	Applied uint64
	// Before is the persisted applied index of the previous run; 0 if there was none.
	Before uint64
	// Changed are the changes recorded during replay beyond Before, in order and without
	// duplicates.
	Changed []string
	// Everything: a snapshot was restored, or more changed than is recorded; reload the whole
	// state.
	Everything bool
	// Took is the time from New.
	Took time.Duration
}

// Report is the current state of the node.
type Report struct {
	Phase        Phase         `json:"phase"`
	Detail       string        `json:"detail"`
	Leader       raft.ServerID `json:"leader"`
	Target       uint64        `json:"target"`
	TargetSource TargetSource  `json:"target_source"`
	Applied      uint64        `json:"applied"`
	Commit       uint64        `json:"commit"`
	// PerSecond is the recent rate of applied entries.
	PerSecond float64 `json:"per_second"`
	// SinceMS is how long the phase has lasted.
	SinceMS uint64 `json:"since_ms"`
	// LastContactMS is the age of the leader's last message; 0 on the leader, nil if there was
	// none.
	LastContactMS *uint64 `json:"last_contact_ms"`
}

const (
	// The interval between steps: quickTick before the node is first ready, tick after.
	quickTick = 20 * time.Millisecond
	slowTick  = 100 * time.Millisecond
	// ownCommitFor is how long the node's own commit index must not move if no node can be asked.
	ownCommitFor = time.Second
	askLimit     = time.Second
	// membershipCheckInterval is how often a node without a leader asks whether it is still a member.
	membershipCheckInterval = 5 * time.Second
)

// Sync tracks one node.
type Sync struct {
	raft    *raft.Raft
	others  Others
	options Options
	// following is closed once Follow was called with a Raft instance.
	following chan struct{}
	gauge     applied.Gauge
	began     time.Time

	mutex  sync.Mutex
	report Report
	since  time.Time
	// wasReady: the hook was called, replay has finished.
	wasReady bool
	target   uint64
	from     TargetSource
	asking   bool
	// barrierTerm is the term whose barrier has passed; pendingBarrierTerm is that of the running one.
	barrierTerm, pendingBarrierTerm uint64
	barrierSince                    time.Time
	ownCommitState                  stableCommit
	// membershipCheckedAt is when the others were last asked whether this node is still a member; removedBy is
	// the leader that denied it.
	membershipCheckedAt time.Time
	removedBy           raft.ServerID
	rate                rate
	notes               notes
	changed             chan struct{}

	ended chan struct{}
	end   sync.Once
	runs  sync.WaitGroup
}

// stableCommit records since when the node's own commit index has not moved.
type stableCommit struct {
	at    uint64
	since time.Time
}

// New must be called before Raft is created, so that the host's state machine can record what
// replay changes.
func New(options Options) *Sync {
	if options.BarrierLimit <= 0 {
		options.BarrierLimit = 2 * time.Minute
	}
	s := &Sync{
		options: options, began: time.Now(), since: time.Now(),
		report:    Report{Phase: Starting, Detail: "Raft is not running yet"},
		following: make(chan struct{}), changed: make(chan struct{}), ended: make(chan struct{}),
	}
	if options.Persisted != nil {
		s.notes.before = options.Persisted.Before()
	}
	return s
}

// Follow starts tracking a node; call it only once. While others is nil or returns ErrNoChannel,
// the weaker rule applies (see FromOwnCommit).
func (s *Sync) Follow(r *raft.Raft, others Others) {
	s.raft, s.others = r, others
	if s.options.StaleAfter <= 0 {
		s.options.StaleAfter = 2 * r.ReloadableConfig().HeartbeatTimeout
	}
	s.mutex.Lock()
	snapshot, _ := strconv.ParseUint(r.Stats()["last_snapshot_index"], 10, 64)
	if s.notes.restored && snapshot > s.notes.before {
		s.notes.all()
	}
	close(s.following)
	s.mutex.Unlock()
	s.runs.Add(1)
	go s.run()
}

func (s *Sync) follows() bool {
	select {
	case <-s.following:
		return true
	default:
		return false
	}
}

// Close stops tracking and writes the applied index a last time.
func (s *Sync) Close() {
	s.end.Do(func() { close(s.ended) })
	s.runs.Wait()
	if s.options.Persisted != nil && s.follows() {
		_ = s.options.Persisted.write(s.applied(), true)
	}
}

func (s *Sync) run() {
	defer s.runs.Done()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-s.ended:
			return
		case <-timer.C:
		}
		recoverPanic(s.step)
		wait := slowTick
		if s.Report().Phase != Ready {
			wait = quickTick
		}
		timer.Reset(wait)
	}
}

// recoverPanic keeps a panic away from the host; the next step retries.
func recoverPanic(work func()) {
	defer func() { _ = recover() }()
	work()
}

// step polls once and updates the phase.
func (s *Sync) step() {
	report := s.poll()
	s.mutex.Lock()
	phase, detail := s.determinePhase(report)
	if phase != s.report.Phase {
		s.since = time.Now()
	}
	report.Phase, report.Detail, report.Target, report.TargetSource = phase, detail, s.target, s.from
	report.PerSecond = s.rate.take(report.Applied)
	first := phase == Ready && !s.wasReady
	moved := phase != s.report.Phase || report.Applied != s.report.Applied
	s.report = report
	var start Start
	if first {
		s.wasReady = true
		start = s.notes.end(report.Applied, time.Since(s.began))
	}
	if moved {
		close(s.changed)
		s.changed = make(chan struct{})
	}
	s.mutex.Unlock()
	if first && s.options.OnReady != nil {
		go recoverPanic(func() { s.options.OnReady(start) })
	}
	if s.options.Persisted != nil && s.ready() {
		_ = s.options.Persisted.write(report.Applied, false)
	}
}

func (s *Sync) ready() bool {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return s.wasReady
}

// poll reads the node's state; phase and target are derived from it.
func (s *Sync) poll() Report {
	_, leader := s.raft.LeaderWithID()
	report := Report{Leader: leader, Applied: s.applied(), Commit: s.raft.CommitIndex()}
	if s.raft.State() == raft.Leader {
		var zero uint64
		report.LastContactMS = &zero
	} else if last := s.raft.LastContact(); !last.IsZero() {
		age := uint64(max(0, time.Since(last).Milliseconds()))
		report.LastContactMS = &age
	}
	return report
}

// applied returns the index that the state machine has certainly reached.
func (s *Sync) applied() uint64 {
	stats := s.raft.Stats()
	handed, _ := strconv.ParseUint(stats["applied_index"], 10, 64)
	pending := stats["fsm_pending"] != "0"
	if s.options.Applied == nil {
		return s.gauge.Read(handed, pending, 0, false)
	}
	finished, inside := s.options.Applied()
	return s.gauge.Read(handed, pending, finished, inside)
}

// Report returns the current state of the node.
func (s *Sync) Report() Report {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	report := s.report
	report.SinceMS = uint64(time.Since(s.since).Milliseconds())
	return report
}

// Wait returns when the node is ready, or with the context's error.
func (s *Sync) Wait(ctx context.Context) error {
	for {
		s.mutex.Lock()
		phase, changed := s.report.Phase, s.changed
		s.mutex.Unlock()
		if phase == Ready {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
