package agent_test

import (
	"context"
	"log"
	"testing"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"

	agent "unpublished.invalid/quorate/agents/dragonboat"
	"unpublished.invalid/quorate/agents/dragonboat/role"
	"unpublished.invalid/quorate/agents/go/manual"
)

// A host has these before it embeds an agent.
var (
	program agent.Program
	options agent.Options
	ctx     = context.Background()
)

// The example from the package comment.
func Example() {
	var config config.NodeHostConfig
	a, err := agent.New(program, options)
	if err != nil {
		log.Fatal(err)
	}
	config.RaftEventListener = a.RaftListener(config.RaftEventListener)
	config.SystemEventListener = a.SystemListener(config.SystemEventListener)
	nodeHost, err := dragonboat.NewNodeHost(config)
	if err != nil {
		log.Fatal(err)
	}
	err = a.Attach(nodeHost)
	if err != nil {
		log.Fatal(err)
	}
	go a.Run(ctx)
	outcomes, err := a.Start(ctx, role.Key{Shard: 1, Replica: 1})
	if err != nil {
		log.Fatal(err)
	}
	stop, address, err := a.Listen("127.0.0.1:7000", nil)
	if err != nil {
		log.Fatal(err)
	}
	defer stop()
	log.Print(outcomes, address)
}

// The recovery from the manual.
func ExampleRecover() {
	var config config.NodeHostConfig
	var nodeHost *dragonboat.NodeHost
	recoveryID, snapshotFile, names := "", "", []string{"orders-1"}
	groups, err := agent.Recover(ctx, program, options, agent.Recovery{
		ID:           recoveryID,
		NodeHost:     config,
		Use:          func(offline *dragonboat.NodeHost) { nodeHost = offline },
		SnapshotFile: snapshotFile,
		Groups:       names,
	})
	log.Print(groups, nodeHost, err)
}

func TestManualMatchesExample(t *testing.T) {
	manual.IsCompiled(t, "example_test.go", "README.md", "agent.go")
}
