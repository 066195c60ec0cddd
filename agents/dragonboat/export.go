package agent

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/raftpb"

	"unpublished.invalid/quorate/agents/dragonboat/role"
	"unpublished.invalid/quorate/agents/go/protocol"
)

const (
	// exportTimeout limits the export of one shard.
	exportTimeout = 30 * time.Minute
	// exportPrefix begins the name of the temporary folder of an export.
	exportPrefix = "export-"
)

var _ protocol.Exporter = (*Agent)(nil)

// Export exports this host's replica of a group for a download.
func (a *Agent) Export(ctx context.Context, group string, send func(protocol.SnapshotGroup, ...protocol.SnapshotFile) error) error {
	attached := a.attached.Load()
	shard, known := a.program.Shard(group)
	state, running := a.replica(shard)
	if known && (!running || state.info.Pending) {
		a.poll() // The replica may have started, or applied its first entry, since the last poll.
		state, running = a.replica(shard)
	}
	// Dragonboat panics if it exports a replica that has no membership yet.
	if attached == nil || !known || !running || state.info.Pending {
		return errors.New("its replica does not run, or has applied nothing yet")
	}
	parent, err := os.MkdirTemp(a.options.Downloads, exportPrefix)
	if err != nil {
		return err
	}
	folder, err := export(ctx, attached.library, shard, parent)
	// It also panics if the folder disappears while it writes. The next start deletes that one.
	if !errors.Is(err, dragonboat.ErrTimeout) {
		defer func() { _ = os.RemoveAll(parent) }()
	}
	if err != nil {
		return err
	}
	snapshot, err := readExport(folder)
	if err != nil {
		return err
	}
	entries, err := os.ReadDir(folder)
	if err != nil {
		return err
	}
	var files []protocol.SnapshotFile
	for _, entry := range entries {
		file, err := os.Open(filepath.Join(folder, entry.Name()))
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }()
		info, err := file.Stat()
		if err != nil {
			return err
		}
		files = append(files, protocol.SnapshotFile{Name: entry.Name(), Size: info.Size(), Content: file})
	}
	membership := membershipOf(snapshot)
	members := a.membership(shard, membership).Members
	return send(protocol.SnapshotGroup{Index: snapshot.Index, Term: snapshot.Term, Members: members, Burned: burned(membership)}, files...)
}

// export writes a snapshot of a running replica below parent and returns its folder. It waits while
// Dragonboat takes another snapshot of the shard. An export that has begun cannot be cancelled.
func export(ctx context.Context, library library, shard uint64, parent string) (string, error) {
	limit, cancel := context.WithTimeout(context.WithoutCancel(ctx), exportTimeout)
	defer cancel()
	for {
		index, err := library.TakeSnapshot(limit, shard, dragonboat.SnapshotOption{Exported: true, ExportPath: parent})
		isBusy := errors.Is(err, dragonboat.ErrRejected) || errors.Is(err, dragonboat.ErrSystemBusy)
		if !isBusy || ctx.Err() != nil {
			return exportFolder(parent, index), err
		}
		sleep(ctx, 100*time.Millisecond)
	}
}

func exportFolder(parent string, index uint64) string {
	return filepath.Join(parent, fmt.Sprintf("snapshot-%016X", index))
}

// readExport returns the description of an export. Dragonboat's own function for that is internal.
func readExport(folder string) (*raftpb.Snapshot, error) {
	const checksumLength = 8
	content, err := os.ReadFile(filepath.Join(folder, "snapshot.metadata"))
	if err != nil {
		return nil, err
	}
	snapshot := &raftpb.Snapshot{}
	if len(content) < checksumLength || snapshot.Unmarshal(content[checksumLength:]) != nil {
		return nil, fmt.Errorf("%s is not an export of Dragonboat", folder)
	}
	return snapshot, nil
}

func membershipOf(snapshot *raftpb.Snapshot) *role.Membership {
	m := snapshot.Membership
	return &role.Membership{
		Index: m.ConfigChangeId, Voters: m.Addresses, NonVotings: m.NonVotings, Witnesses: m.Witnesses,
		Removed: slices.Sorted(maps.Keys(m.Removed)),
	}
}

// openDownloads creates the folder, and deletes the exports that an earlier process left there.
func openDownloads(folder string) error {
	if folder == "" {
		return nil
	}
	left, _ := filepath.Glob(filepath.Join(folder, exportPrefix+"*"))
	for _, path := range left {
		_ = os.RemoveAll(path)
	}
	return os.MkdirAll(folder, 0o700)
}
