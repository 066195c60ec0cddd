package agent

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4"

	"unpublished.invalid/quorate/agents/dragonboat/role"
)

const (
	// recheckInterval is the time between two linearizable reads of a non-voting replica that no
	// client requests.
	recheckInterval = time.Minute
	// maxRechecks limits these reads per round, because each wakes a quiescent shard.
	maxRechecks = 10
)

// runMembershipReads reads changed memberships and checks isolated replicas. It limits the rate,
// because a linearizable read costs a round trip to a quorum.
func (a *Agent) runMembershipReads(ctx context.Context) {
	const parallelReads, maxReads = 4, 200
	for ctx.Err() == nil {
		shardIDs := a.shardsToRead(maxReads)
		slots := make(chan struct{}, parallelReads)
		var reading sync.WaitGroup
		for _, shard := range shardIDs {
			slots <- struct{}{}
			reading.Go(func() {
				defer func() { <-slots }()
				defer a.recoverPanic("read")
				_, _ = a.readMembership(ctx, shard, 200*time.Millisecond)
			})
		}
		reading.Wait()
		a.checkOrphans(ctx)
		a.learnStarts(ctx)
		a.recordWitnesses()
		if len(shardIDs) > 0 {
			sleep(ctx, 100*time.Millisecond)
		} else {
			sleep(ctx, 500*time.Millisecond)
		}
	}
}

// recordWitnesses records which local replicas are witnesses, because this agent must never start a
// witness.
func (a *Agent) recordWitnesses() {
	var found []role.Key
	s := &a.shards
	s.mu.Lock()
	for shard, state := range s.replicas {
		if state.witness && !state.witnessRecorded {
			state.witnessRecorded = true
			found = append(found, role.Key{Shard: shard, Replica: state.info.ReplicaID})
		}
	}
	s.mu.Unlock()
	for _, key := range found {
		if err := a.attached.Load().starter.RecordWitness(key); err != nil {
			a.options.Log.Warn("cannot record that the replica is a witness", "shard", key.Shard, "error", err)
		}
	}
}

// markWitness marks a replica as a witness: only a witness refuses linearizable reads.
func (a *Agent) markWitness(shard uint64) {
	a.shards.mu.Lock()
	defer a.shards.mu.Unlock()
	if state := a.shards.replicas[shard]; state != nil {
		state.witness, state.needsRead = true, false
	}
}

// recordRead records whether a linearizable read succeeded.
func (a *Agent) recordRead(shard uint64, began time.Time, read bool) {
	s := &a.shards
	s.mu.Lock()
	defer s.mu.Unlock()
	if state := s.replicas[shard]; state != nil {
		state.lastReadAttempt = began
		state.unreadableSince = periodStart(state.unreadableSince, !read, began)
	}
}

// isIsolated reports whether a replica has had no contact with the other members for
// leaderlessLimit. Most isolated voters have no leader. A non-voting replica and a removed voter
// that still runs keep naming their last leader, so for them only failed reads show it.
func (n *replicaState) isIsolated() bool {
	leaderless := !n.leaderlessSince.IsZero() && time.Since(n.leaderlessSince) > leaderlessLimit
	unreadable := !n.unreadableSince.IsZero() && time.Since(n.unreadableSince) > leaderlessLimit
	return leaderless || unreadable
}

// needsRecheck reports whether to read from a non-voting replica, which does not notice that its
// leader is gone.
func (n *replicaState) needsRecheck() bool {
	interval := recheckInterval
	if !n.unreadableSince.IsZero() {
		interval = leaderlessLimit
	}
	return n.info.IsNonVoting && time.Since(n.lastReadAttempt) > interval
}

// isPending reports whether a replica has been pending for a while: it may be a witness, or it
// replays a long log.
func (n *replicaState) isPending() bool {
	return !n.witness && !n.pendingSince.IsZero() && time.Since(n.pendingSince) > eventBatchDelay
}

func (a *Agent) shardsToRead(limit int) []uint64 {
	s := &a.shards
	s.mu.Lock()
	defer s.mu.Unlock()
	var shardIDs []uint64
	rechecks := 0
	for shard, state := range s.replicas {
		if len(shardIDs) == limit || !state.isPending() && (state.info.Pending || state.info.LeaderID == 0) {
			continue
		}
		switch {
		case state.isPending():
			if rechecks < maxRechecks && time.Since(state.lastReadAttempt) > leaderlessLimit {
				shardIDs, rechecks = append(shardIDs, shard), rechecks+1
			}
		case state.needsRead:
			shardIDs = append(shardIDs, shard)
		case rechecks < maxRechecks && state.needsRecheck():
			shardIDs, rechecks = append(shardIDs, shard), rechecks+1
		}
	}
	slices.SortFunc(shardIDs, func(x, y uint64) int { return cmp.Compare(x, y) })
	return shardIDs
}

// readMembership stores the membership from a linearizable read on this host. If the read succeeds,
// a majority follows the leader, and this replica has applied everything committed before the read.
func (a *Agent) readMembership(ctx context.Context, shard uint64, limit time.Duration) (*role.Membership, error) {
	attached := a.attached.Load()
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	_, termBefore, _ := attached.library.Leader(shard)
	committed, _ := attached.library.Commit(shard)
	began := time.Now()
	membership, err := attached.library.Membership(ctx, shard)
	a.recordRead(shard, began, err == nil)
	if errors.Is(err, dragonboat.ErrInvalidOperation) {
		a.markWitness(shard)
	}
	if err != nil {
		return nil, err
	}
	_, termAfter, _ := attached.library.Leader(shard)
	s := &a.shards
	s.mu.Lock()
	state := s.replicas[shard]
	var key role.Key
	if state != nil {
		key = role.Key{Shard: shard, Replica: state.info.ReplicaID}
		if termBefore == termAfter {
			state.readAt, state.readTerm = began, termAfter
		}
		state.needsRead = false
		state.minAppliedIndex = max(state.minAppliedIndex, committed)
		if state.membership == nil || membership.Index >= state.membership.Index {
			state.membership = membership
		}
	}
	isNewer := state != nil && membership.Index > state.savedIndex
	if isNewer {
		state.savedIndex = membership.Index
	}
	s.mu.Unlock()
	if isNewer {
		attached.starter.Learn(key, membership)
	}
	return membership, nil
}
