package agent

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4"

	"unpublished.invalid/quorate/agents/dragonboat/role"
	"unpublished.invalid/quorate/agents/go/protocol"
)

const (
	// maxPollAge is the maximum age of a poll whose result answers a request.
	maxPollAge = 50 * time.Millisecond
	// refreshTimeout limits how long a request waits for a poll.
	refreshTimeout = 200 * time.Millisecond
	// unresponsiveAfter is the age of the last poll at which the NodeHost is reported as
	// unresponsive.
	unresponsiveAfter = 5 * time.Second
	// pollInterval is the time between two polls while there are no requests and no events.
	pollInterval = time.Second
	// eventBatchDelay is how long events are collected before a poll, so that elections of many
	// shards cause only one poll.
	eventBatchDelay = 20 * time.Millisecond
	// commitBudget limits the time that one poll spends on commit indexes, at 8 to 30 µs a shard;
	// the other shards follow in the next polls.
	commitBudget = 15 * time.Millisecond
	// slowReplayAfter is how long a replica may replay its log before the agent reports a fault.
	slowReplayAfter = 10 * time.Second
)

// replicaState is the last known state of a replica on this host.
type replicaState struct {
	info              dragonboat.ShardInfo
	lastIndex         uint64
	hasLastIndex      bool
	commit            *uint64
	commitReadAtIndex uint64 // the last log index when commit was read
	membership        *role.Membership
	readAt            time.Time // start of the last successful linearizable read
	readTerm          uint64
	pendingSince      time.Time
	leaderlessSince   time.Time // start of the time without a leader
	unreadableSince   time.Time // start of the time without a successful linearizable read
	lastReadAttempt   time.Time // time of the last attempted read
	removalReportedBy string    // the host that reported its removal; empty if none did
	peersAskedAt      time.Time // when the other hosts were last asked about it
	savedIndex        uint64    // index of the newest membership that the starter has stored
	startsKnownIndex  uint64    // index of the newest membership whose members are all known to have started
	startsCheckedAt   time.Time
	startsPause       time.Duration
	needsRead         bool
	pollCount         uint64
	// minAppliedIndex is a lower bound of the applied index: it was committed before the start of a
	// linearizable read that succeeded on this host.
	minAppliedIndex uint64
	// witness is true once Dragonboat has refused a read. A witness applies no entries, so it has no
	// membership and stays pending; the agent reads its membership from the other hosts.
	witness         bool
	witnessRecorded bool
}

type shards struct {
	mu        sync.Mutex
	replicas  map[uint64]*replicaState
	pollCount uint64
	at        time.Time
	// lastPollNanos is the same value for readers that do not wait for the lock.
	lastPollNanos  atomic.Int64
	closed         atomic.Bool
	nextCommitRead int // position in shardOrder where the next poll starts to read commit indexes
	shardOrder     []uint64
}

// watch polls all shards after an event, on request, and once a second.
func (a *Agent) watch(ctx context.Context) {
	timer := time.NewTicker(pollInterval)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		case first := <-a.eventQueue.queue:
			a.handleEvent(first)
			sleep(ctx, eventBatchDelay)
		}
		a.handleEvents()
		a.poll()
	}
}

func (a *Agent) handleEvents() {
	for {
		select {
		case ev := <-a.eventQueue.queue:
			a.handleEvent(ev)
		default:
			a.eventQueue.overflow.Store(false) // The next poll reads all shards anyway.
			return
		}
	}
}

func (a *Agent) handleEvent(ev event) {
	attached := a.attached.Load()
	switch ev.kind {
	case replicaDeleted:
		attached.starter.MarkStopped(ev.key, true)
	case replicaUnloaded:
		attached.starter.MarkStopped(ev.key, false)
	case replicaChanged:
		if ev.leader != 0 && ev.leader == ev.key.Replica {
			attached.starter.ConfirmNonVoting(ev.key)
		}
	case peerConnected:
		a.table.Notify(protocol.Notice{Kind: "connection-established", Member: a.hosts.byAddress(ev.address).Name})
	case peerDisconnected:
		a.contacts.update(ev.address, func(contact *hostContact) { contact.hasFailedConnection = true })
		a.table.Notify(protocol.Notice{Kind: "connection-failed", Member: a.hosts.byAddress(ev.address).Name})
	}
}

// Refresh updates the table before it is read. If the NodeHost does not respond in time, the table
// keeps the last known state.
func (a *Agent) Refresh(ctx context.Context) {
	if a.pollAge() < maxPollAge {
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer a.recoverPanic("poll")
		if a.pollMutex.TryLock() { // Otherwise a poll already runs, or hangs.
			defer a.pollMutex.Unlock()
			a.pollLocked()
		}
	}()
	limit := time.NewTimer(refreshTimeout)
	defer limit.Stop()
	select {
	case <-done:
	case <-ctx.Done():
	case <-limit.C:
	}
}

// pollAge is the time since the end of the last full poll.
func (a *Agent) pollAge() time.Duration {
	return time.Since(time.Unix(0, a.shards.lastPollNanos.Load()))
}

// poll reads the state of every replica on this host; one poll runs at a time.
func (a *Agent) poll() {
	a.pollMutex.Lock()
	defer a.pollMutex.Unlock()
	a.pollLocked()
}

func (a *Agent) pollLocked() {
	attached := a.attached.Load()
	if attached == nil {
		return
	}
	list, open := attached.library.Shards()
	s := &a.shards
	s.mu.Lock()
	defer s.mu.Unlock()
	s.at = time.Now()
	s.lastPollNanos.Store(s.at.UnixNano())
	s.closed.Store(!open)
	s.pollCount++
	if !open {
		a.reportClosed()
		return
	}
	s.shardOrder = s.shardOrder[:0]
	for _, info := range list {
		s.shardOrder = append(s.shardOrder, info.ShardID)
		a.updateReplica(attached, info)
	}
	slices.Sort(s.shardOrder)
	a.readCommitIndexes(attached)
	for _, shard := range s.shardOrder {
		a.table.Put(a.summary(attached, s.replicas[shard]))
	}
	a.removeStoppedReplicas()
	a.reportUnstarted(attached)
}

func (a *Agent) updateReplica(attached *attachment, info dragonboat.ShardInfo) {
	s := &a.shards
	state := s.replicas[info.ShardID]
	if state == nil || state.info.ReplicaID != info.ReplicaID {
		state = &replicaState{needsRead: true}
		s.replicas[info.ShardID] = state
	}
	if info.ConfigChangeIndex != state.info.ConfigChangeIndex {
		state.needsRead = true
	}
	state.info, state.pollCount = info, s.pollCount
	first, lastIndex, ok := attached.library.Range(info.ShardID)
	state.lastIndex, state.hasLastIndex = max(lastIndex, max(first, 1)-1), ok
	state.pendingSince = periodStart(state.pendingSince, info.Pending, s.at)
	if info.Pending {
		state.minAppliedIndex = 0 // It replays its log from the start.
	}
	if state.witness {
		state.info.LeaderID, state.info.Term, _ = attached.library.Leader(info.ShardID)
	}
	state.leaderlessSince = periodStart(state.leaderlessSince, !info.Pending && info.LeaderID == 0, s.at)
	if info.LeaderID != 0 && !info.IsNonVoting && state.unreadableSince.IsZero() {
		state.removalReportedBy = "" // A voter that has a leader and can read is a member.
	}
}

// periodStart returns since when a condition is true, or zero if it is false. from is the previous
// result.
func periodStart(from time.Time, holds bool, now time.Time) time.Time {
	switch {
	case !holds:
		return time.Time{}
	case from.IsZero():
		return now
	}
	return from
}

// readCommitIndexes reads the commit index of each shard whose log has grown or whose commit index
// lagged, until commitBudget is used up.
func (a *Agent) readCommitIndexes(attached *attachment) {
	s := &a.shards
	began := time.Now()
	for n := range s.shardOrder {
		position := (s.nextCommitRead + n) % len(s.shardOrder)
		state := s.replicas[s.shardOrder[position]]
		if !state.hasLastIndex || state.info.Pending || state.witness || (state.commit != nil && state.commitReadAtIndex == state.lastIndex && *state.commit >= state.lastIndex) {
			continue
		}
		if time.Since(began) > commitBudget {
			s.nextCommitRead = position
			return
		}
		a.readCommit(attached, state)
	}
}

func (a *Agent) readCommit(attached *attachment, state *replicaState) {
	commit, ok := attached.library.Commit(state.info.ShardID)
	if !ok {
		return
	}
	if state.commit == nil || commit > *state.commit {
		state.commit = &commit
	}
	state.commitReadAtIndex = state.lastIndex
}

func (a *Agent) removeStoppedReplicas() {
	for shard, state := range a.shards.replicas {
		if state.pollCount != a.shards.pollCount {
			delete(a.shards.replicas, shard)
			a.table.Remove(a.program.GroupName(shard))
		}
	}
}

// reportUnstarted adds the replicas that should run but were not started to the table, with the
// reason.
func (a *Agent) reportUnstarted(attached *attachment) {
	for _, outcome := range attached.starter.Outcomes() {
		if a.shards.replicas[outcome.Key.Shard] == nil {
			view := a.unstartedView(attached, outcome)
			a.table.Put(protocol.Summary(&view))
		}
	}
}

func (a *Agent) reportClosed() {
	for shard := range a.shards.replicas {
		a.table.Put(protocol.GroupSummary{
			Group: a.program.GroupName(shard), Member: a.options.Member, State: protocol.Stopped,
			Fault: protocol.Pointer("the NodeHost is closed"),
		})
	}
}
