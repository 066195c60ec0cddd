package agent

import (
	"context"
	"slices"
	"time"

	"unpublished.invalid/quorate/agents/dragonboat/role"
)

// startsInterval is the first pause between two requests about a shard with a member that has not
// started. It grows up to recheckInterval, because that member may never start.
const startsInterval = 3 * time.Second

// learnStarts asks the other hosts which members have started, and saves that. Without it, a host
// with an empty disk looks like one that starts late. It asks nothing once all starts are known.
func (a *Agent) learnStarts(ctx context.Context) {
	own := map[uint64]uint64{}
	var shards []uint64
	for key, membership := range a.replicasToCheckForStarts() {
		if a.knowsAllStarts(key, membership) {
			a.markStartsKnown(key.Shard, membership.Index)
			continue
		}
		own[key.Shard] = key.Replica
		shards = append(shards, key.Shard)
	}
	if len(shards) == 0 {
		return
	}
	answers, _ := a.askPeers(ctx, shards)
	started := map[uint64][]uint64{}
	for _, answer := range answers {
		for _, report := range answer.Reports {
			started[report.Shard] = append(started[report.Shard], report.Started...)
		}
	}
	for shard, replica := range own {
		if err := a.records.LearnStarts(shard, replica, started[shard]); err != nil {
			a.options.Log.Warn("cannot save which replicas have started", "shard", shard, "error", err)
		}
	}
}

// replicasToCheckForStarts returns local replicas whose membership may have a member whose start is
// unknown.
func (a *Agent) replicasToCheckForStarts() map[role.Key]*role.Membership {
	due := map[role.Key]*role.Membership{}
	a.shards.mu.Lock()
	defer a.shards.mu.Unlock()
	for shard, state := range a.shards.replicas {
		isOpen := state.membership != nil && state.membership.Index > state.startsKnownIndex
		if isOpen && len(due) < maxOrphanChecks && time.Since(state.startsCheckedAt) > state.startsPause {
			state.startsPause = min(state.startsPause+startsInterval, recheckInterval)
			state.startsCheckedAt = time.Now()
			due[role.Key{Shard: shard, Replica: state.info.ReplicaID}] = state.membership
		}
	}
	return due
}

// knowsAllStarts is also true for a replica without a record, because nothing can be saved for it.
func (a *Agent) knowsAllStarts(key role.Key, membership *role.Membership) bool {
	record, err := a.records.Read(key.Shard, key.Replica)
	if err != nil || record == nil {
		return true
	}
	return !slices.ContainsFunc(membership.Replicas(), func(replica uint64) bool {
		return replica != key.Replica && !slices.Contains(record.StartedReplicas, replica)
	})
}

func (a *Agent) markStartsKnown(shard, index uint64) {
	a.shards.mu.Lock()
	defer a.shards.mu.Unlock()
	if state := a.shards.replicas[shard]; state != nil {
		state.startsKnownIndex = index
		state.startsPause = 0
	}
}
