package agent

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"unpublished.invalid/quorate/agents/go/protocol"
)

// observedState is the state that must be observed twice to be certain.
type observedState struct {
	mutex sync.Mutex
	// digest identifies the newest configuration; with it, the end of the log when it was first
	// observed.
	digest     string
	observedAt uint64
	// snapshot is the index of the newest snapshot whose configuration was read.
	snapshot uint64
	// leading is the current term as leader, and termStart an index within that term, once there is
	// one.
	leading, termStart uint64
}

// committed reports whether a configuration without a known index is committed. It is if the whole
// log that existed when it was first observed is committed.
func (k *observedState) committed(digest string, last, commit uint64) bool {
	k.mutex.Lock()
	defer k.mutex.Unlock()
	if k.digest != digest {
		k.digest, k.observedAt = digest, last
	}
	return commit >= k.observedAt
}

// ownTerm reports whether an entry of this leader's own term is committed. Until then the commit
// index of a new leader may lag behind what its predecessor committed.
func (k *observedState) ownTerm(leads bool, term, lastTerm, last, commit uint64) bool {
	k.mutex.Lock()
	defer k.mutex.Unlock()
	if !leads {
		k.leading = 0
		return false
	}
	if k.leading != term {
		if lastTerm != term {
			return false
		}
		k.leading, k.termStart = term, last
	}
	return commit >= k.termStart
}

// isRead reports whether the configuration of a snapshot was read.
func (k *observedState) isRead(snapshot uint64) bool {
	k.mutex.Lock()
	defer k.mutex.Unlock()
	return snapshot <= k.snapshot
}

func (k *observedState) read(snapshot uint64) {
	k.mutex.Lock()
	defer k.mutex.Unlock()
	k.snapshot = max(k.snapshot, snapshot)
}

// digestOf returns a short hash of the members, independent of their order.
func digestOf(servers []raft.Server) string {
	lines := make([]string, 0, len(servers))
	for _, server := range servers {
		lines = append(lines, fmt.Sprintf("%q %q %d", server.ID, server.Address, server.Suffrage))
	}
	slices.Sort(lines)
	sum := sha256.Sum256([]byte(strings.Join(lines, "\n")))
	return hex.EncodeToString(sum[:8])
}

const (
	byIndex = "index"
	byHash  = "hash"
)

// revision returns the compare-and-set token of a configuration: its index in the log if it is
// known, otherwise a hash of its members.
func (a *Agent) revision(servers []raft.Server, last, commit uint64) (token, source string, committed bool) {
	digest := digestOf(servers)
	if a.watched.machine != nil {
		known := a.watched.machine.configuration()
		if known.index > 0 && digestOf(known.servers) == digest {
			return strconv.FormatUint(known.index, 10), byIndex, true
		}
		if len(servers) > 0 {
			// Newer than any configuration known to be committed, or older than this process.
			return fmt.Sprintf("%d~%s", known.index, digest), byHash, a.committedWithoutIndex(digest, last, commit)
		}
	}
	if len(servers) == 0 {
		return "none", byHash, true
	}
	return "h" + digest, byHash, a.members.committed(digest, last, commit)
}

// committedWithoutIndex reports whether a configuration without an index is committed. A watched
// state machine receives each configuration when it is applied. A configuration that it did not
// receive can only be committed if it came another way, such as with a snapshot.
func (a *Agent) committedWithoutIndex(digest string, last, commit uint64) bool {
	return a.members.committed(digest, last, commit) && a.watched.machine.configuration().index == 0
}

// previous returns the index to pass to the library for a revision, or 0 for "do not compare".
func previous(revision string) uint64 {
	index, err := strconv.ParseUint(revision, 10, 64)
	if err != nil {
		return 0
	}
	return index
}

// readSnapshot reads the configuration of the newest snapshot: the state machine never receives a
// configuration that was in the snapshot at the start or that came with it.
func (a *Agent) readSnapshot(index uint64) {
	if a.options.Snapshots == nil || a.watched.machine == nil || a.members.isRead(index) {
		return
	}
	list, err := a.options.Snapshots.List()
	if err != nil || len(list) == 0 {
		return
	}
	a.watched.machine.learn(list[0].ConfigurationIndex, list[0].Configuration.Servers)
	a.members.read(list[0].Index)
}

func roleOf(server raft.Server) protocol.Role {
	if server.Suffrage == raft.Voter {
		return protocol.RoleVoter
	}
	return protocol.RoleLearner
}
