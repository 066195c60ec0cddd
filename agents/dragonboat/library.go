package agent

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"math"
	"net"
	"runtime/debug"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4"

	"unpublished.invalid/quorate/agents/dragonboat/role"
)

// testedVersion is the revision of Dragonboat that this agent was written for and tested with.
const testedVersion = "v4.0.0-20250723143628-076c7f6497dc"

// libraryVersion is the version compiled into the program, if the build info contains it.
var libraryVersion = sync.OnceValue(func() string {
	if built, ok := debug.ReadBuildInfo(); ok {
		for _, module := range built.Deps {
			if module.Path == "github.com/lni/dragonboat/v4" {
				return module.Version
			}
		}
	}
	return testedVersion
})

// commitTimeout limits the wait for a commit index: the library has no timeout for it.
const commitTimeout = 50 * time.Millisecond

// library is the part of Dragonboat's API that the agent uses. Tests replace it with a fake.
type library interface {
	role.NodeHost
	// Shards lists the replicas of this NodeHost; false once it is closed.
	Shards() ([]dragonboat.ShardInfo, bool)
	// Leader returns the leader according to this replica.
	Leader(shard uint64) (leader, term uint64, known bool)
	// Range returns the first and last index of the log. After a snapshot last may be first - 1.
	Range(shard uint64) (first, last uint64, ok bool)
	// Commit returns the commit index; it works without a quorum.
	Commit(shard uint64) (uint64, bool)
	// Snapshot returns the newest snapshot; false if there is none.
	Snapshot(shard uint64) (index, term uint64, ok bool)
	// Membership uses a linearizable read.
	Membership(ctx context.Context, shard uint64) (*role.Membership, error)
	// Term returns the term of an entry.
	Term(shard, index uint64) (uint64, bool)
	// Ping checks that the process at a Raft address runs; errors.ErrUnsupported if that is unknown.
	Ping(ctx context.Context, address string) error

	AddNonVoting(ctx context.Context, shard, replica uint64, target string, revision uint64) error
	Promote(ctx context.Context, shard, replica uint64, target string, revision uint64) error
	Delete(ctx context.Context, shard, replica uint64, revision uint64) error
	Transfer(shard, replica uint64) error
	TakeSnapshot(ctx context.Context, shard uint64, option dragonboat.SnapshotOption) (uint64, error)
}

// nodeHost is the real implementation.
type nodeHost struct{ *dragonboat.NodeHost }

func (n nodeHost) Shards() ([]dragonboat.ShardInfo, bool) {
	info := n.GetNodeHostInfo(dragonboat.NodeHostInfoOption{SkipLogInfo: true})
	if info == nil {
		return nil, false
	}
	return info.ShardInfoList, true
}

func (n nodeHost) Leader(shard uint64) (uint64, uint64, bool) {
	leader, term, valid, err := n.GetLeaderID(shard)
	return leader, term, valid && err == nil && leader != 0
}

func (n nodeHost) Range(shard uint64) (uint64, uint64, bool) {
	reader, err := n.GetLogReader(shard)
	if err != nil {
		return 0, 0, false
	}
	first, last := reader.GetRange()
	return first, last, true
}

// Commit requests entries far beyond the end of the log: the response contains the valid range,
// which ends one past the commit index.
func (n nodeHost) Commit(shard uint64) (uint64, bool) {
	const beyond = math.MaxUint64 / 4
	state, err := n.QueryRaftLog(shard, beyond, beyond+1, 1)
	if err != nil {
		return 0, false
	}
	limit := time.NewTimer(commitTimeout)
	defer limit.Stop()
	select {
	case result := <-state.ResultC():
		if !result.RequestOutOfRange() {
			return 0, false
		}
		_, held := result.RaftLogs()
		if held.LastIndex == 0 {
			return 0, false
		}
		return held.LastIndex - 1, true
	case <-limit.C:
		return 0, false
	}
}

func (n nodeHost) Snapshot(shard uint64) (uint64, uint64, bool) {
	reader, err := n.GetLogReader(shard)
	if err != nil {
		return 0, 0, false
	}
	snapshot := reader.Snapshot()
	if snapshot.Index == 0 {
		return 0, 0, false // No entry was returned, and Unref would panic.
	}
	index, term := snapshot.Index, snapshot.Term
	_ = snapshot.Unref()
	return index, term, true
}

func (n nodeHost) Membership(ctx context.Context, shard uint64) (*role.Membership, error) {
	found, err := n.SyncGetShardMembership(ctx, shard)
	if err != nil {
		return nil, err
	}
	return role.FromRaft(found), nil
}

func (n nodeHost) Term(shard, index uint64) (uint64, bool) {
	reader, err := n.GetLogReader(shard)
	if err != nil {
		return 0, false
	}
	term, err := reader.Term(index)
	return term, err == nil && term != 0
}

// Ping sends the two zero bytes that end a connection of Dragonboat's TCP transport, and waits for
// their acknowledgement. A connection alone proves nothing: the kernel accepts it for a frozen process.
func (n nodeHost) Ping(ctx context.Context, address string) error {
	config := n.NodeHostConfig()
	if config.Expert.TransportFactory != nil || config.Expert.NodeRegistryFactory != nil || config.DefaultNodeRegistryEnabled {
		return errors.ErrUnsupported
	}
	secure, err := config.GetClientTLSConfig(address)
	if err != nil {
		return errors.ErrUnsupported
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	if secure != nil {
		conn = tls.Client(conn, secure)
	}
	defer func() { _ = conn.Close() }()
	deadline, _ := ctx.Deadline()
	_ = conn.SetDeadline(deadline)
	// Dragonboat leaks a goroutine if a connection ends before that goroutine has started.
	sleep(ctx, 50*time.Millisecond)
	var end [2]byte
	if _, err := conn.Write(end[:]); err != nil {
		return err
	}
	_, err = io.ReadFull(conn, end[:])
	return err
}

func (n nodeHost) AddNonVoting(ctx context.Context, shard, replica uint64, target string, revision uint64) error {
	return n.SyncRequestAddNonVoting(ctx, shard, replica, target, revision)
}

// Promote adds the same id at the same address as a voter.
func (n nodeHost) Promote(ctx context.Context, shard, replica uint64, target string, revision uint64) error {
	return n.SyncRequestAddReplica(ctx, shard, replica, target, revision)
}

func (n nodeHost) Delete(ctx context.Context, shard, replica uint64, revision uint64) error {
	return n.SyncRequestDeleteReplica(ctx, shard, replica, revision)
}

func (n nodeHost) Transfer(shard, replica uint64) error {
	return n.RequestLeaderTransfer(shard, replica)
}

func (n nodeHost) TakeSnapshot(ctx context.Context, shard uint64, option dragonboat.SnapshotOption) (uint64, error) {
	return n.SyncRequestSnapshot(ctx, shard, option)
}

// isNotLogged reports whether the error proves that no entry was written to the Raft log.
func isNotLogged(err error) bool {
	return errors.Is(err, dragonboat.ErrShardNotReady) || errors.Is(err, dragonboat.ErrSystemBusy) ||
		errors.Is(err, dragonboat.ErrShardNotFound) || errors.Is(err, dragonboat.ErrShardNotInitialized) ||
		errors.Is(err, dragonboat.ErrInvalidAddress) || errors.Is(err, dragonboat.ErrClosed)
}
