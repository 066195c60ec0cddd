package agent

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/lni/dragonboat/v4"

	"unpublished.invalid/quorate/agents/go/protocol"
)

// snapshotTimeout limits a snapshot. A large state machine may take longer; the outcome is then
// reported as unknown.
const snapshotTimeout = 9 * time.Second

// snapshot takes a snapshot of this host's own replica. It needs no quorum. Only the host's
// configuration determines the folder: no path ever comes from the network.
func (c *change) snapshot() (protocol.Receipt, *protocol.Refusal) {
	option, folder, refused := c.agent.snapshotPlace(c.group)
	if refused != nil {
		return protocol.Receipt{}, refused
	}
	ctx, cancel := context.WithTimeout(c.ctx, snapshotTimeout)
	defer cancel()
	index, err := c.attached.library.TakeSnapshot(ctx, c.shard, option)
	switch {
	case errors.Is(err, dragonboat.ErrRejected):
		return protocol.Receipt{}, protocol.Rule("nothing-applied", "Nothing was applied since the last snapshot, or one is being taken.")
	case errors.Is(err, dragonboat.ErrTimeout):
		return protocol.Receipt{}, protocol.Unknown("The snapshot is not finished yet; it may still succeed.")
	case err != nil:
		return protocol.Receipt{}, protocol.Rule("refused-by-core", err.Error())
	}
	state, _ := c.agent.replica(c.shard)
	membership := state.knownMembership()
	term, ok := c.attached.library.Term(c.shard, index)
	if !ok {
		term = state.info.Term
	}
	receipt := protocol.Receipt{
		Action: protocol.Snapshot, Member: &c.agent.options.Member, Outcome: protocol.Done, Term: state.info.Term,
		Revision: strconv.FormatUint(membership.Index, 10), Leader: c.agent.leader(&state, membership),
		Snapshot: &protocol.LogPosition{Index: index, Term: term},
	}
	if folder != "" {
		receipt.Note = fmt.Sprintf("Exported to %s on %s.", exportFolder(folder, index), c.agent.options.Member)
	}
	return receipt, nil
}

func (a *Agent) snapshotPlace(group string) (dragonboat.SnapshotOption, string, *protocol.Refusal) {
	if a.options.Snapshots == "" {
		return dragonboat.SnapshotOption{}, "", nil
	}
	// Escaped so that a name with a separator or dots stays one folder.
	name := url.PathEscape(group)
	if name == "." || name == ".." {
		name = "%2E" + name[1:]
	}
	folder := filepath.Join(a.options.Snapshots, name)
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return dragonboat.SnapshotOption{}, "", protocol.Rule("refused-by-core", "Cannot create the snapshot folder: "+err.Error())
	}
	return dragonboat.SnapshotOption{Exported: true, ExportPath: folder}, folder, nil
}
