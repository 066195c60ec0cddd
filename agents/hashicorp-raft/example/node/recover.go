package node

import (
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	agent "unpublished.invalid/quorate/agents/hashicorp-raft"
	"unpublished.invalid/quorate/agents/hashicorp-raft/startup"
)

// Recover makes a stopped node the only voter, from its own data or, if it is not empty, from snapshotFile.
func Recover(options Options, id, snapshotFile string) (err error) {
	store, err := openStore(options.Dir, false)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	snapshots, err := raft.NewFileSnapshotStore(options.Dir, 2, io.Discard)
	if err != nil {
		return err
	}
	config := raft.DefaultConfig()
	config.LocalID, config.LogOutput, config.LogLevel = raft.ServerID(options.ID), os.Stderr, "WARN"
	starting := startup.New(startup.Options{Member: config.LocalID})
	defer starting.Close()
	return agent.Recover(agent.Recovery{
		Config: config, Logs: store, Stable: store, Snapshots: snapshots, FSM: newMachine(starting, nil),
		Address: raft.ServerAddress(options.Raft), ClusterID: options.ClusterID,
		Directory: filepath.Join(options.Dir, "agent"), ID: id, SnapshotFile: snapshotFile,
	})
}
