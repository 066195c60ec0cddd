package agent

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"

	"unpublished.invalid/quorate/agents/go/protocol"
)

// Recovery is a stopped node. The stores must be open in this process only.
type Recovery struct {
	// Config, Logs, Stable and Snapshots are those for raft.NewRaft.
	Config    *raft.Config
	Logs      raft.LogStore
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore
	// FSM is a new state machine. Do not use it afterwards.
	FSM raft.FSM
	// Address is where the other members will reach this node's Raft.
	Address raft.ServerAddress
	// ClusterID and Directory are those of [Options].
	ClusterID, Directory string
	// SnapshotFile was downloaded from an agent and replaces the node's data. Empty: the node keeps its data.
	SnapshotFile string
	// ID is the value of --recovery-id. The agent reports it afterwards, which proves the recovery.
	ID string
}

// ErrNoData means that there is nothing to recover from.
var ErrNoData = errors.New("this node has no data: recover another member, or give a snapshot")

// currentTermKey is where the library stores its term.
var currentTermKey = []byte("CurrentTerm")

// Recover makes a stopped node the only voter of its cluster. It keeps every entry of its log, also
// those that were never committed. The IDs of all other members are never used again. It is safe to
// run twice.
//
// The other members must not start again with their data: a majority of them would overwrite this node.
func Recover(recovery Recovery) error {
	if err := rewriteStores(recovery); err != nil {
		return err
	}
	return protocol.RecordRecovery(recovery.Directory, recovery.ID, recovery.SnapshotFile)
}

func rewriteStores(recovery Recovery) error {
	past, err := recovery.readPast()
	if err != nil {
		return fmt.Errorf("cannot read the node's data: %w", err)
	}
	if recovery.SnapshotFile != "" {
		return recovery.fromFile(past)
	}
	if past.index == 0 {
		return ErrNoData
	}
	store, err := recovery.prepare(past)
	if err != nil {
		return err
	}
	return raft.RecoverCluster(recovery.Config, recovery.FSM, recovery.Logs, recovery.Stable, store,
		recovery.transport(), recovery.configuration())
}

// past is the end of the history that a recovery replaces, and all its members.
type past struct {
	index, term uint64
	members     []string
}

func (p *past) add(index, term uint64, servers []raft.Server) {
	p.index, p.term = max(p.index, index), max(p.term, term)
	for _, server := range servers {
		p.members = append(p.members, string(server.ID))
	}
}

func (r Recovery) readPast() (past, error) {
	var found past
	term, err := r.Stable.GetUint64(currentTermKey)
	// The stores have no common error value; the library compares this text too.
	if err != nil && err.Error() != "not found" {
		return found, err
	}
	found.term = term
	snapshots, err := r.Snapshots.List()
	if err != nil {
		return found, err
	}
	for _, snapshot := range snapshots {
		found.add(snapshot.Index, snapshot.Term, snapshot.Configuration.Servers)
	}
	last, err := r.Logs.LastIndex()
	if err != nil {
		return found, err
	}
	for index := found.index + 1; index <= last; index++ {
		var entry raft.Log
		if err := r.Logs.GetLog(index, &entry); err != nil {
			return found, fmt.Errorf("entry %d: %w", index, err)
		}
		var servers []raft.Server
		if entry.Type == raft.LogConfiguration {
			servers = raft.DecodeConfiguration(entry.Data).Servers
		}
		found.add(entry.Index, entry.Term, servers)
	}
	return found, nil
}

// prepare stores what is harmless if the recovery fails, and unknown once it has succeeded.
func (r Recovery) prepare(past past) (raft.SnapshotStore, error) {
	state := &machine{}
	former, err := openFormerMembers(r.Directory, state)
	if err != nil {
		return nil, err
	}
	state.remember(slices.DeleteFunc(past.members, func(id string) bool { return id == string(r.Config.LocalID) }))
	if err := former.keep(state.burned()); err != nil {
		return nil, fmt.Errorf("ids of former members: %w", err)
	}
	// Snapshots are ordered by term. From a lower one, no later snapshot would count as the newest.
	if err := r.Stable.SetUint64(currentTermKey, past.term); err != nil {
		return nil, err
	}
	return storeAfter{r.Snapshots, past}, nil
}

// storeAfter puts a new snapshot and its configuration after the past. So it is the newest one, and
// no earlier membership has its revision: the library would give every recovery the revision 1.
type storeAfter struct {
	raft.SnapshotStore
	past past
}

func (s storeAfter) Create(
	version raft.SnapshotVersion, _, _ uint64, configuration raft.Configuration, _ uint64, transport raft.Transport,
) (raft.SnapshotSink, error) {
	index := s.past.index + 1
	return s.SnapshotStore.Create(version, index, s.past.term, configuration, index, transport)
}

func (r Recovery) fromFile(past past) error {
	// The system's temporary folder may be too small for a snapshot.
	if r.Directory != "" {
		if err := os.MkdirAll(r.Directory, 0o700); err != nil {
			return err
		}
	}
	folder, err := os.MkdirTemp(r.Directory, "recovery-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(folder) }()
	groups, err := protocol.Unpack(r.SnapshotFile, folder, implementation, r.ClusterID)
	if err != nil {
		return err
	}
	if len(groups) != 1 {
		return fmt.Errorf("%s has %d groups instead of one", r.SnapshotFile, len(groups))
	}
	group := groups[0]
	state := filepath.Join(group.Folder, stateName)
	// At the start, the library would skip a snapshot that the state machine refuses, and load an older one.
	if err := withFile(state, r.FSM.Restore); err != nil {
		return fmt.Errorf("the state machine refuses the snapshot: %w", err)
	}
	past.add(group.Index, group.Term, nil)
	past.members = append(past.members, group.Burned...)
	for _, member := range group.Members {
		past.members = append(past.members, member.ID)
	}
	store, err := r.prepare(past)
	if err != nil {
		return err
	}
	return withFile(state, func(content io.ReadCloser) error { return r.replaceData(store, content) })
}

func (r Recovery) replaceData(store raft.SnapshotStore, state io.Reader) error {
	sink, err := store.Create(raft.SnapshotVersionMax, 0, 0, r.configuration(), 0, r.transport())
	if err != nil {
		return err
	}
	if _, err := io.Copy(sink, state); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return err
	}
	first, firstErr := r.Logs.FirstIndex()
	last, lastErr := r.Logs.LastIndex()
	if err := errors.Join(firstErr, lastErr); err != nil {
		return err
	}
	return r.Logs.DeleteRange(first, last)
}

func withFile(path string, use func(io.ReadCloser) error) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	return use(file)
}

func (r Recovery) configuration() raft.Configuration {
	return raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: r.Config.LocalID, Address: r.Address}}}
}

// transport only encodes addresses for the snapshot store; it sends nothing.
func (r Recovery) transport() raft.Transport {
	_, transport := raft.NewInmemTransport(r.Address)
	return transport
}
