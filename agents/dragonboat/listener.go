package agent

import (
	"sync/atomic"

	"github.com/lni/dragonboat/v4/raftio"

	"unpublished.invalid/quorate/agents/dragonboat/role"
)

// maxQueuedEvents is the size of the event queue.
const maxQueuedEvents = 4096

type eventKind uint8

const (
	replicaChanged eventKind = iota
	replicaUnloaded
	replicaDeleted
	peerConnected
	peerDisconnected
)

type event struct {
	kind eventKind
	key  role.Key
	// leader is set by leader events; address by connection events.
	leader  uint64
	address string
}

// eventQueue receives Dragonboat's events. The callbacks run on Dragonboat's own goroutine, so they
// push to a bounded queue and return. If the queue overflows, a full poll replaces the lost events.
type eventQueue struct {
	queue    chan event
	overflow atomic.Bool
}

func newEventQueue() *eventQueue { return &eventQueue{queue: make(chan event, maxQueuedEvents)} }

func (e *eventQueue) push(ev event) {
	select {
	case e.queue <- ev:
	default:
		e.overflow.Store(true)
	}
}

// raftListener forwards events to the host's own listener.
type raftListener struct {
	eventQueue *eventQueue
	next       raftio.IRaftEventListener
}

func (l raftListener) LeaderUpdated(info raftio.LeaderInfo) {
	l.eventQueue.push(event{kind: replicaChanged, key: role.Key{Shard: info.ShardID, Replica: info.ReplicaID}, leader: info.LeaderID})
	if l.next != nil {
		l.next.LeaderUpdated(info)
	}
}

type systemListener struct {
	eventQueue *eventQueue
	next       raftio.ISystemEventListener
}

func (l systemListener) push(kind eventKind, info raftio.NodeInfo) {
	l.eventQueue.push(event{kind: kind, key: role.Key{Shard: info.ShardID, Replica: info.ReplicaID}})
}

func (l systemListener) NodeHostShuttingDown() {
	if l.next != nil {
		l.next.NodeHostShuttingDown()
	}
}

func (l systemListener) NodeUnloaded(info raftio.NodeInfo) {
	l.push(replicaUnloaded, info)
	if l.next != nil {
		l.next.NodeUnloaded(info)
	}
}

func (l systemListener) NodeDeleted(info raftio.NodeInfo) {
	l.push(replicaDeleted, info)
	if l.next != nil {
		l.next.NodeDeleted(info)
	}
}

func (l systemListener) NodeReady(info raftio.NodeInfo) {
	l.push(replicaChanged, info)
	if l.next != nil {
		l.next.NodeReady(info)
	}
}

func (l systemListener) MembershipChanged(info raftio.NodeInfo) {
	l.push(replicaChanged, info)
	if l.next != nil {
		l.next.MembershipChanged(info)
	}
}

func (l systemListener) ConnectionEstablished(info raftio.ConnectionInfo) {
	l.eventQueue.push(event{kind: peerConnected, address: info.Address})
	if l.next != nil {
		l.next.ConnectionEstablished(info)
	}
}

func (l systemListener) ConnectionFailed(info raftio.ConnectionInfo) {
	l.eventQueue.push(event{kind: peerDisconnected, address: info.Address})
	if l.next != nil {
		l.next.ConnectionFailed(info)
	}
}

func (l systemListener) SendSnapshotStarted(info raftio.SnapshotInfo) {
	if l.next != nil {
		l.next.SendSnapshotStarted(info)
	}
}

func (l systemListener) SendSnapshotCompleted(info raftio.SnapshotInfo) {
	if l.next != nil {
		l.next.SendSnapshotCompleted(info)
	}
}

func (l systemListener) SendSnapshotAborted(info raftio.SnapshotInfo) {
	if l.next != nil {
		l.next.SendSnapshotAborted(info)
	}
}

func (l systemListener) SnapshotReceived(info raftio.SnapshotInfo) {
	if l.next != nil {
		l.next.SnapshotReceived(info)
	}
}

func (l systemListener) SnapshotRecovered(info raftio.SnapshotInfo) {
	l.eventQueue.push(event{kind: replicaChanged, key: role.Key{Shard: info.ShardID, Replica: info.ReplicaID}})
	if l.next != nil {
		l.next.SnapshotRecovered(info)
	}
}

func (l systemListener) SnapshotCreated(info raftio.SnapshotInfo) {
	if l.next != nil {
		l.next.SnapshotCreated(info)
	}
}

func (l systemListener) SnapshotCompacted(info raftio.SnapshotInfo) {
	if l.next != nil {
		l.next.SnapshotCompacted(info)
	}
}

func (l systemListener) LogCompacted(info raftio.EntryInfo) {
	if l.next != nil {
		l.next.LogCompacted(info)
	}
}

func (l systemListener) LogDBCompacted(info raftio.EntryInfo) {
	if l.next != nil {
		l.next.LogDBCompacted(info)
	}
}
