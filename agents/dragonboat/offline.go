package agent

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"

	"unpublished.invalid/quorate/agents/dragonboat/role"
)

// offlineHost is a NodeHost without a network. Dragonboat exports only from running replicas.
type offlineHost struct {
	nodeHost
	network *noNetwork
}

func openOffline(settings config.NodeHostConfig) (*offlineHost, error) {
	network := &noNetwork{}
	settings.Expert.TransportFactory = network
	host, err := dragonboat.NewNodeHost(settings)
	if err != nil {
		return nil, err
	}
	return &offlineHost{nodeHost{host}, network}, nil
}

// exportWholeLog exports a started replica after it has applied its whole log. A write may have been
// acknowledged although this replica never learned that it was committed.
func (h *offlineHost) exportWholeLog(ctx context.Context, key role.Key, parent string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, exportTimeout)
	defer cancel()
	for ; ctx.Err() == nil; sleep(ctx, 20*time.Millisecond) {
		reader, err := h.GetLogReader(key.Shard)
		if err != nil {
			return "", fmt.Errorf("its replica has stopped; its log may end with its removal: %w", err)
		}
		_, last := reader.GetRange()
		if last == 0 {
			return "", errors.New("its replica has received no data")
		}
		if commit, ok := h.Commit(key.Shard); !ok || commit < last {
			state, _ := reader.NodeState()
			_, term, _ := h.Leader(key.Shard)
			h.commit(key, max(state.Term, term)+1, last)
			continue
		}
		if h.isPending(key) {
			continue
		}
		attempt, err := os.MkdirTemp(parent, exportPrefix)
		if err != nil {
			return "", err
		}
		folder, err := export(ctx, h, key.Shard, attempt)
		if err != nil {
			return "", err
		}
		if snapshot, err := readExport(folder); err != nil || snapshot.Index >= last {
			return folder, err
		}
		_ = os.RemoveAll(attempt)
	}
	return "", ctx.Err()
}

func (h *offlineHost) isPending(key role.Key) bool {
	shards, _ := h.Shards()
	return slices.ContainsFunc(shards, func(info dragonboat.ShardInfo) bool { return info.ShardID == key.Shard && info.Pending })
}

// commit sends the replica the heartbeat of a leader that does not exist. Dragonboat has no call for this.
func (h *offlineHost) commit(key role.Key, term, index uint64) {
	settings := h.NodeHostConfig()
	h.network.receive(raftpb.MessageBatch{
		DeploymentId: settings.GetDeploymentID(), BinVer: raftio.TransportBinVersion,
		Requests: []raftpb.Message{{
			Type: raftpb.Heartbeat, ShardID: key.Shard, To: key.Replica, From: math.MaxUint64, Term: term, Commit: index,
		}},
	})
}

// noNetwork is a transport, and its factory, that neither listens nor connects.
type noNetwork struct{ receive raftio.MessageHandler }

var errOffline = errors.New("the host is offline for a recovery")

func (n *noNetwork) Create(_ config.NodeHostConfig, receive raftio.MessageHandler, _ raftio.ChunkHandler) raftio.ITransport {
	n.receive = receive
	return n
}

func (*noNetwork) Validate(string) bool { return true }
func (*noNetwork) Name() string         { return "offline" }
func (*noNetwork) Start() error         { return nil }
func (*noNetwork) Close() error         { return nil }

func (*noNetwork) GetConnection(context.Context, string) (raftio.IConnection, error) {
	return nil, errOffline
}

func (*noNetwork) GetSnapshotConnection(context.Context, string) (raftio.ISnapshotConnection, error) {
	return nil, errOffline
}
