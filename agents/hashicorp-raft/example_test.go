package agent_test

import (
	"log"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"unpublished.invalid/quorate/agents/go/manual"
	"unpublished.invalid/quorate/agents/go/protocol"
	agent "unpublished.invalid/quorate/agents/hashicorp-raft"
	"unpublished.invalid/quorate/agents/hashicorp-raft/startup"
)

// A host has these before it embeds an agent.
var (
	myFSM       raft.FSM
	myTransport raft.Transport
	config      = raft.DefaultConfig()
	logs        raft.LogStore
	stable      raft.StableStore
	snapshots   raft.SnapshotStore
	dataDir     string
	secret      string
	mux         = http.NewServeMux()
	read        http.Handler
	handlers    interface {
		Restart(changed []string, everything bool)
	}
)

// The recovery from the manual.
func ExampleRecover() {
	recoveryID, snapshotFile := "", ""
	err := agent.Recover(agent.Recovery{
		Config: config, Logs: logs, Stable: stable, Snapshots: snapshots, FSM: myFSM,
		Address: "10.0.0.1:7000", ClusterID: "orders-eu", Directory: filepath.Join(dataDir, "agent"),
		ID: recoveryID, SnapshotFile: snapshotFile,
	})
	log.Print(err)
}

// The example from the package comment.
func Example() {
	watched := agent.Watch(myFSM, myTransport)
	r, err := raft.NewRaft(config, watched.FSM, logs, stable, snapshots, watched.Transport)
	if err != nil {
		log.Fatal(err)
	}
	a, err := agent.New(r, watched, agent.Options{
		Member: config.LocalID, Program: "orders 4.2.0", Snapshots: snapshots,
		Server: protocol.Options{ChangeTokens: []protocol.Token{protocol.NewToken(secret)}},
	})
	if err != nil {
		log.Fatal(err)
	}
	mux.Handle(protocol.Base+"/", a.Handler())
}

// The startup synchronisation from the manual.
func Example_startup() {
	var (
		watched *agent.Watched
		r       *raft.Raft
		a       *agent.Agent
	)
	file, err := startup.OpenAppliedFile(filepath.Join(dataDir, "applied"), time.Second)
	if err != nil {
		log.Fatal(err)
	}
	starting := startup.New(startup.Options{
		Member: config.LocalID, Applied: func() (uint64, bool) { return watched.Applied() },
		Persisted: file,
		OnReady:   func(start startup.Start) { handlers.Restart(start.Changed, start.Everything) },
	})
	starting.Follow(r, a)
	mux.Handle("GET /ready", starting.ReadyHandler())
	mux.Handle("GET /orders/{id}", starting.Guard(startup.Linearizable(), startup.GuardOptions{})(read))
}

func TestManualMatchesExample(t *testing.T) {
	manual.IsCompiled(t, "example_test.go", "README.md", "agent.go")
}
