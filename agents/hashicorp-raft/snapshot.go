package agent

import (
	"context"
	"errors"
	"strings"

	"github.com/hashicorp/raft"

	"unpublished.invalid/quorate/agents/go/protocol"
)

// takeSnapshot makes the node snapshot its state machine. It works in every role and without a
// quorum; it distinguishes the library's two kinds of "not yet".
func (a *Agent) takeSnapshot(ctx context.Context) (protocol.Receipt, *protocol.Refusal) {
	view := a.checkedView(ctx)
	if view.Fault != nil {
		return protocol.Receipt{}, protocol.CoreStopped(*view.Fault)
	}
	take := func() error { return a.raft.Snapshot().Error() }
	ended, err := await(ctx, take)
	if ended && waitsForConfiguration(err) && view.State == protocol.Leader {
		// The state machine does not receive configurations, so it never reaches this one; a
		// barrier is an entry that it can pass.
		bar := func() error { return a.raft.Barrier(enqueue).Error() }
		if over, barred := await(ctx, bar); over && barred == nil {
			ended, err = await(ctx, take)
		}
	}
	switch {
	case !ended:
		return protocol.Receipt{}, protocol.Unknown("The snapshot was started, but did not finish in time.")
	case err == nil:
		return a.snapshotTaken(), nil
	case errors.Is(err, raft.ErrNothingNewToSnapshot):
		return protocol.Receipt{}, protocol.Rule("nothing-applied",
			"Nothing was applied since this process started; there is nothing to take a snapshot of yet.")
	case waitsForConfiguration(err):
		return protocol.Receipt{}, protocol.Rule("snapshot-waits",
			"The newest membership change is not applied by the state machine yet; write something, or ask the leader, and try again.")
	case errors.Is(err, raft.ErrRaftShutdown):
		return protocol.Receipt{}, protocol.CoreStopped("Raft is shut down")
	default:
		return protocol.Receipt{}, protocol.Rule("refused-by-core", err.Error())
	}
}

func waitsForConfiguration(err error) bool {
	return err != nil && strings.HasPrefix(err.Error(), "cannot take snapshot now, wait until the configuration entry")
}

func (a *Agent) snapshotTaken() protocol.Receipt {
	view := a.localView()
	return protocol.Receipt{
		Action: protocol.Snapshot, Member: protocol.Pointer(view.Member), Outcome: protocol.Done,
		Revision: view.Membership.Revision, Leader: view.Leader, Term: view.Term, Snapshot: view.Snapshot,
	}
}

// stateName is the file of a downloaded snapshot that the state machine has written.
const stateName = "state.bin"

var _ protocol.Exporter = (*Agent)(nil)

// Export takes a snapshot for a download. If nothing was applied since the start, it sends the stored one.
func (a *Agent) Export(
	ctx context.Context, _ string, send func(protocol.SnapshotGroup, ...protocol.SnapshotFile) error,
) error {
	_, refused := a.takeSnapshot(ctx)
	stored, err := a.options.Snapshots.List()
	switch {
	case err != nil:
		return err
	case refused != nil && (refused.Code != "nothing-applied" || len(stored) == 0):
		return refused
	case len(stored) == 0:
		return errors.New("the snapshot is not in Options.Snapshots: give the agent the store that Raft uses")
	}
	meta, state, err := a.options.Snapshots.Open(stored[0].ID)
	if err != nil {
		return err
	}
	defer func() { _ = state.Close() }()
	members := a.membership(meta.Configuration.Servers, "", "", true).Members
	group := protocol.SnapshotGroup{Index: meta.Index, Term: meta.Term, Members: members, Burned: a.burned()}
	return send(group, protocol.SnapshotFile{Name: stateName, Size: meta.Size, Content: state})
}
