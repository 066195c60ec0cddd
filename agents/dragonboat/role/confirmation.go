package role

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4"
)

// Run confirms each started replica with a linearizable read, updates the registry, and retries the
// replicas that could not be started, until the context ends.
func (s *Starter) Run(ctx context.Context) {
	lastWrite, lastRetry, lastRefused := time.Time{}, time.Now(), time.Now()
	for ctx.Err() == nil {
		hasUnconfirmed := s.confirm(ctx)
		if time.Since(lastWrite) > writeInterval {
			lastWrite = time.Now()
			s.updateRegistry(ctx)
		}
		if time.Since(lastRetry) > retryInterval {
			lastRetry = time.Now()
			verdicts := []Verdict{Wait}
			if time.Since(lastRefused) > refusedRetryInterval {
				lastRefused = time.Now()
				verdicts = append(verdicts, Refuse)
			}
			s.retry(ctx, verdicts)
		}
		interval := readInterval
		if !hasUnconfirmed {
			interval = writeInterval
		}
		select {
		case <-ctx.Done():
		case <-s.wake:
		case <-time.After(interval):
		}
	}
}

// confirm reads from the replicas that have not completed a linearizable read since their start. It
// reports whether there are any.
func (s *Starter) confirm(ctx context.Context) bool {
	var due []Key
	hasUnconfirmed := false
	now := time.Now()
	s.mu.Lock()
	for key, replica := range s.running {
		if !replica.ready.IsZero() {
			continue
		}
		hasUnconfirmed = true
		if now.Before(replica.nextRead) {
			continue
		}
		replica.interval = min(max(2*replica.interval, readInterval), maxReadInterval)
		replica.nextRead = now.Add(replica.interval)
		due = append(due, key)
	}
	s.mu.Unlock()
	slots := make(chan struct{}, maxParallelReads)
	var reading sync.WaitGroup
	for _, key := range due {
		select {
		case slots <- struct{}{}:
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			break
		}
		reading.Go(func() {
			defer func() { <-slots }()
			defer s.recoverPanic("a read")
			s.read(ctx, key)
		})
	}
	reading.Wait()
	return hasUnconfirmed
}

func (s *Starter) read(ctx context.Context, key Key) {
	read := func(timeout time.Duration) (*dragonboat.Membership, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return s.nodeHost.SyncGetShardMembership(ctx, key.Shard)
	}
	found, err := read(readTimeout)
	// Dragonboat rejects a timeout that is shorter than its RTTMillisecond.
	for timeout := 5 * readTimeout; errors.Is(err, dragonboat.ErrTimeoutTooSmall) && timeout < time.Minute; timeout *= 5 {
		found, err = read(timeout)
	}
	if err != nil {
		return
	}
	s.mu.Lock()
	if replica := s.running[key]; replica != nil {
		replica.ready = time.Now()
	}
	s.mu.Unlock()
	s.Learn(key, FromRaft(found))
}

// FromRaft converts Dragonboat's membership.
func FromRaft(m *dragonboat.Membership) *Membership {
	removed := make([]uint64, 0, len(m.Removed))
	for replica := range m.Removed {
		removed = append(removed, replica)
	}
	slices.Sort(removed)
	return &Membership{Index: m.ConfigChangeID, Voters: m.Nodes, NonVotings: m.NonVotings, Witnesses: m.Witnesses, Removed: removed}
}

// Learn stores a membership from a linearizable read on this host, and schedules an update of the
// registry.
func (s *Starter) Learn(key Key, membership *Membership) {
	s.inferKind(key, membership)
	if err := s.options.Records.Learn(key.Shard, key.Replica, membership); err != nil {
		s.options.Log.Warn("cannot save the membership", "shard", key.Shard, "error", err)
	}
	s.mu.Lock()
	if s.options.Registry != nil {
		s.dirty[key] = membership
	}
	s.mu.Unlock()
}

// RecordWitness records that a local replica is a witness, so that the next start does not treat it
// as another kind. An existing record is not changed.
func (s *Starter) RecordWitness(key Key) error {
	known, err := s.options.Records.Read(key.Shard, key.Replica)
	if err != nil || known != nil {
		return err
	}
	return s.options.Records.Write(Record{
		Deployment: s.options.Deployment, NodeHostID: s.nodeHost.ID(), Shard: key.Shard, Replica: key.Replica,
		Kind: Witness, Target: s.nodeHost.RaftAddress(), Started: true,
	})
}

// inferKind sets the kind of a probed replica: a replica that is non-voting now must have joined as
// non-voting.
func (s *Starter) inferKind(key Key, membership *Membership) {
	s.mu.Lock()
	replica := s.running[key]
	_, nonVoting := membership.NonVotings[key.Replica]
	known := replica != nil && replica.kind == Unknown && nonVoting
	s.mu.Unlock()
	if known {
		s.ConfirmNonVoting(key)
	}
}

// ConfirmNonVoting records that a probed replica joined as non-voting. The caller has proof: the
// replica is non-voting in the membership, or it became leader. A replica that joined as a voter
// cannot become leader when it is started as non-voting.
func (s *Starter) ConfirmNonVoting(key Key) {
	s.mu.Lock()
	replica := s.running[key]
	if replica == nil || replica.kind != Unknown {
		s.mu.Unlock()
		return
	}
	s.mu.Unlock()
	err := s.options.Records.Write(Record{
		Deployment: s.options.Deployment, NodeHostID: s.nodeHost.ID(), Shard: key.Shard, Replica: key.Replica,
		Kind: JoinedNonVoting, Target: s.nodeHost.RaftAddress(), Started: true, NonVoting: true,
	})
	if err != nil {
		s.options.Log.Warn("cannot write the record of a running replica", "shard", key.Shard, "error", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	replica.kind, replica.kindUnproven = JoinedNonVoting, false // Only after the record is saved.
}

// MarkStopped marks a replica as not running. If it was removed, its record is updated, so that it is
// never started again.
func (s *Starter) MarkStopped(key Key, removed bool) {
	s.mu.Lock()
	delete(s.running, key)
	s.mu.Unlock()
	if !removed {
		return
	}
	err := s.options.Records.Update(key.Shard, key.Replica, func(r *Record) bool {
		changed := !r.Removed
		r.Removed = true
		return changed
	})
	if err != nil {
		s.options.Log.Warn("cannot save the removal", "shard", key.Shard, "error", err)
	}
	s.mu.Lock()
	if s.options.Registry != nil {
		s.dirty[key] = &Membership{Removed: []uint64{key.Replica}}
	}
	s.mu.Unlock()
	s.wakeRun()
}

// updateRegistry writes changed replica states to the registry. The next round retries failed writes.
func (s *Starter) updateRegistry(ctx context.Context) {
	s.mu.Lock()
	pending := make(map[Key]*Membership, len(s.dirty))
	for key, membership := range s.dirty {
		pending[key] = membership
	}
	s.mu.Unlock()
	if len(pending) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	entries, faults, err := s.options.Registry.Entries(ctx)
	if err != nil {
		s.options.Log.Warn("registry unavailable", "error", err)
		return
	}
	for key, membership := range pending {
		if faults[key] != "" {
			s.options.Log.Warn("registry entry is invalid; not changed", "fault", faults[key])
		} else if err := s.writeOne(ctx, key, membership, entries[key]); err != nil {
			if !errors.Is(err, ErrConflict) {
				s.options.Log.Warn("cannot write to the registry", "error", err)
				return
			}
			continue
		}
		s.mu.Lock()
		if s.dirty[key] == membership {
			delete(s.dirty, key)
		}
		s.mu.Unlock()
	}
}

func (s *Starter) writeOne(ctx context.Context, key Key, membership *Membership, now Entry) error {
	record, err := s.options.Records.Read(key.Shard, key.Replica)
	if err != nil || record == nil {
		return nil // The kind of this replica is still unknown.
	}
	if now.Version != 0 && now.Kind != record.Kind {
		s.options.Log.Warn("registry entry has another kind; not changed", "shard", key.Shard, "registry", now.Kind, "local", record.Kind)
		return nil
	}
	state := stateOf(membership, key.Replica)
	index := max(membership.Index, now.Index)
	if state == "" || (now.State == state && now.Target == record.Target) || (now.Index > membership.Index && state != Removed) {
		return nil
	}
	return s.options.Registry.Write(ctx, key, Entry{Kind: record.Kind, Target: record.Target, State: state, Index: index, Version: now.Version})
}

func stateOf(m *Membership, replica uint64) State {
	if _, ok := m.Voters[replica]; ok {
		return Voter
	}
	if _, ok := m.Address(replica); ok {
		return Started
	}
	if m.HasRemoved(replica) {
		return Removed
	}
	return ""
}

// retry tries again to start the replicas that got one of these verdicts. One that has lost its data
// stays refused: the hosts that know it may not answer the next time.
func (s *Starter) retry(ctx context.Context, verdicts []Verdict) {
	var waiting []Key
	s.mu.Lock()
	for key, outcome := range s.outcomes {
		if slices.Contains(verdicts, outcome.Decision.Verdict) && !outcome.Decision.Removed && !outcome.Decision.HasLostData {
			waiting = append(waiting, key)
		}
	}
	s.mu.Unlock()
	if len(waiting) > 0 {
		s.Start(ctx, waiting...)
	}
}

// Condition is the state of a replica that was started on this host.
type Condition struct {
	Running bool
	Kind    Kind
	// NonVoting is the value of config.Config.IsNonVoting at the start.
	NonVoting bool
	// Age is the time since the start. Ready is true after the first successful linearizable read.
	Age   time.Duration
	Ready bool
	// ReadyFor is the time since that read.
	ReadyFor time.Duration
	// KindUnproven is true for a probed replica until it is proven that it joined as non-voting.
	KindUnproven bool
}

// Condition returns the state of a replica; the zero value if it was not started on this host.
func (s *Starter) Condition(key Key) Condition {
	s.mu.Lock()
	defer s.mu.Unlock()
	replica := s.running[key]
	if replica == nil {
		return Condition{}
	}
	condition := Condition{Running: true, Kind: replica.kind, NonVoting: replica.nonVoting, Age: time.Since(replica.started),
		Ready: !replica.ready.IsZero(), KindUnproven: replica.kindUnproven}
	if condition.Ready {
		condition.ReadyFor = time.Since(replica.ready)
	}
	return condition
}

// Outcomes returns the last attempts for replicas that should run but do not.
func (s *Starter) Outcomes() []Outcome {
	s.mu.Lock()
	defer s.mu.Unlock()
	var failed []Outcome
	for _, outcome := range s.outcomes {
		if !outcome.Started() && !outcome.Decision.Removed {
			failed = append(failed, outcome)
		}
	}
	slices.SortFunc(failed, func(a, b Outcome) int { return cmp.Compare(a.Key.Shard, b.Key.Shard) })
	return failed
}
