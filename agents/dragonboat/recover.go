package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/tools"

	"unpublished.invalid/quorate/agents/dragonboat/role"
	"unpublished.invalid/quorate/agents/go/protocol"
)

// replicaGap separates a recovered replica's ID from those of members that were added after its data
// was written.
const replicaGap = 100

// Recovery is a stopped host.
type Recovery struct {
	// NodeHost is the configuration with which the host runs, without the agent's listeners.
	NodeHost config.NodeHostConfig
	// Use receives the NodeHost on which [Program.Launch] must start replicas. It has no network.
	Use func(*dragonboat.NodeHost)
	// SnapshotFile was downloaded from an agent and replaces the host's data. Empty: the host keeps its data.
	SnapshotFile string
	// ID is the value of --recovery-id. The agent reports it afterwards, which proves the recovery.
	ID string
	// Groups to recover. Empty: all of the host, or all in the file.
	Groups []string
}

// Recover makes a stopped host the only voter of groups, and returns their names. Of the options it
// uses Cluster, Records, Registry and Log. Other groups stay as they are. It is safe to run twice.
//
// The host gets a new replica ID in each group, whatever its role was: Dragonboat refuses to import
// under the ID of a non-voting replica, and the records of other hosts describe how the old one joined.
// The old replica is deleted only after the new one is complete.
func Recover(ctx context.Context, program Program, options Options, recovery Recovery) ([]string, error) {
	if options.Log == nil {
		options.Log = slog.Default()
	}
	records, err := role.OpenRecords(options.Records)
	if err != nil {
		return nil, err
	}
	folder, err := os.MkdirTemp(options.Records, "recovery-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(folder) }()
	r := &recoverer{Recovery: recovery, program: program, options: options, records: records, folder: folder}
	exports, err := r.collectExports(ctx)
	if err != nil {
		return nil, err
	}
	shards := slices.Sorted(maps.Keys(exports))
	registered := r.highestRegistered(ctx)
	var groups []string
	for _, shard := range shards {
		group := program.GroupName(shard)
		if err := r.importShard(shard, exports[shard], registered[shard]); err != nil {
			return nil, fmt.Errorf("cannot import the group %s: %w", group, err)
		}
		groups = append(groups, group)
	}
	if err := r.deleteOldReplicas(shards); err != nil {
		return nil, err
	}
	return groups, protocol.RecordRecovery(options.Records, recovery.ID, recovery.SnapshotFile)
}

type recoverer struct {
	Recovery
	program Program
	options Options
	records *role.Records
	// folder is temporary, for exports.
	folder string

	nodeHostID string
	// replicas are those on disk before the recovery, by shard.
	replicas map[uint64][]uint64
}

func (r *recoverer) open() (*offlineHost, error) {
	host, err := openOffline(r.NodeHost)
	// The error value is internal to Dragonboat.
	if err != nil && strings.Contains(err.Error(), "failed to lock data directory") {
		return nil, fmt.Errorf("the program is still running with %s: stop it first", r.NodeHost.NodeHostDir)
	}
	return host, err
}

// collectExports returns the folder with an export for each shard to recover.
func (r *recoverer) collectExports(ctx context.Context) (map[uint64]string, error) {
	host, err := r.open()
	if err != nil {
		return nil, err
	}
	defer host.Close()
	r.nodeHostID, r.replicas = host.ID(), map[uint64][]uint64{}
	for _, node := range host.GetNodeHostInfo(dragonboat.DefaultNodeHostInfoOption).LogInfo {
		r.replicas[node.ShardID] = append(r.replicas[node.ShardID], node.ReplicaID)
	}
	if r.SnapshotFile != "" {
		return r.unpack()
	}
	return r.exportOwn(ctx, host)
}

func (r *recoverer) unpack() (map[uint64]string, error) {
	groups, err := protocol.Unpack(r.SnapshotFile, r.folder, implementation, r.options.Cluster)
	if err != nil {
		return nil, err
	}
	exports := map[uint64]string{}
	for _, group := range groups {
		if len(r.Groups) > 0 && !slices.Contains(r.Groups, group.Group) {
			continue
		}
		shard, known := r.program.Shard(group.Group)
		if !known {
			return nil, fmt.Errorf("the snapshot has the group %s, which this program cannot run", group.Group)
		}
		exports[shard] = group.Folder
	}
	for _, group := range r.Groups {
		if shard, known := r.program.Shard(group); !known || exports[shard] == "" {
			return nil, fmt.Errorf("the snapshot does not have the group %s", group)
		}
	}
	return exports, nil
}

func (r *recoverer) exportOwn(ctx context.Context, host *offlineHost) (map[uint64]string, error) {
	keys, err := r.ownReplicas()
	if err != nil {
		return nil, err
	}
	r.Use(host.NodeHost)
	starter := role.NewStarter(host, role.Options{
		Deployment: r.options.Cluster, Records: r.records, Static: r.program.Static, Launch: r.program.Launch, Log: r.options.Log,
	})
	for _, outcome := range starter.Start(ctx, keys...) {
		if !outcome.Started() {
			return nil, fmt.Errorf("cannot read the group %s: %s", r.program.GroupName(outcome.Key.Shard), outcome)
		}
	}
	exports := map[uint64]string{}
	for _, key := range keys {
		if exports[key.Shard], err = host.exportWholeLog(ctx, key, r.folder); err != nil {
			return nil, fmt.Errorf("cannot export the group %s: %w", r.program.GroupName(key.Shard), err)
		}
	}
	return exports, nil
}

// ownReplicas returns the newest replica of each shard to recover.
func (r *recoverer) ownReplicas() ([]role.Key, error) {
	var keys []role.Key
	for _, group := range slices.Compact(slices.Sorted(slices.Values(r.Groups))) {
		shard, known := r.program.Shard(group)
		if !known || len(r.replicas[shard]) == 0 {
			return nil, fmt.Errorf("this host has no data of the group %s: recover another host, or give a snapshot", group)
		}
		keys = append(keys, role.Key{Shard: shard, Replica: slices.Max(r.replicas[shard])})
	}
	if len(keys) > 0 {
		return keys, nil
	}
	for shard, replicas := range r.replicas {
		key := role.Key{Shard: shard, Replica: slices.Max(replicas)}
		// Without a readable record, the start decides.
		record, _ := r.records.Read(key.Shard, key.Replica)
		if record == nil || !record.Removed && record.Kind != role.Witness {
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		return nil, errors.New("this host has no data: recover another host, or give a snapshot")
	}
	return keys, nil
}

// highestRegistered returns the highest replica ID of each shard. The registry may be lost too.
func (r *recoverer) highestRegistered(ctx context.Context) map[uint64]uint64 {
	highest := map[uint64]uint64{}
	if r.options.Registry == nil {
		return highest
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	entries, _, err := r.options.Registry.Entries(ctx)
	if err != nil {
		r.options.Log.Warn("registry unavailable; continuing without it", "error", err)
	}
	for key := range entries {
		highest[key.Shard] = max(highest[key.Shard], key.Replica)
	}
	return highest
}

func (r *recoverer) importShard(shard uint64, folder string, registered uint64) error {
	snapshot, err := readExport(folder)
	if err != nil {
		return err
	}
	if snapshot.ShardID != shard {
		return fmt.Errorf("it is shard %d in the snapshot, and shard %d in this program", snapshot.ShardID, shard)
	}
	before := membershipOf(snapshot)
	replica := slices.Max(append([]uint64{before.Highest(), registered}, r.replicas[shard]...)) + replicaGap
	voters := map[uint64]string{replica: r.NodeHost.RaftAddress}
	if err := tools.ImportSnapshot(r.NodeHost, folder, voters, replica); err != nil {
		return err
	}
	removed := slices.Sorted(slices.Values(append(before.Replicas(), before.Removed...)))
	// Dragonboat treats an imported replica as one that joined, also if the host was an initial member.
	return r.records.Replace(role.Record{
		Deployment: r.options.Cluster, NodeHostID: r.nodeHostID, Shard: shard, Replica: replica,
		Kind: role.JoinedVoter, Target: r.NodeHost.RaftAddress, Started: true,
		Membership: &role.Membership{Index: snapshot.Index, Voters: voters, Removed: removed},
	})
}

func (r *recoverer) deleteOldReplicas(shards []uint64) error {
	host, err := r.open()
	if err != nil {
		return err
	}
	defer host.Close()
	for _, shard := range shards {
		for _, replica := range r.replicas[shard] {
			if err := host.RemoveData(shard, replica); err != nil {
				return fmt.Errorf("cannot delete the old replica of the group %s: %w", r.program.GroupName(shard), err)
			}
		}
	}
	return nil
}
