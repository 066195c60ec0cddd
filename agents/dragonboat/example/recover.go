package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/logger"

	agent "unpublished.invalid/quorate/agents/dragonboat"
)

// recoveryCommand has the options that the host's data depends on, and no token: it is published.
func (s *settings) recoveryCommand() ([]string, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(s.dir)
	command := []string{program, "recover", "--dir", dir, "--name", s.name, "--raft", s.raft, "--cluster", s.cluster,
		"--groups", fmt.Sprint(s.groups), "--unordered", fmt.Sprint(s.unorderedGroup)}
	if s.consul != "" {
		command = append(command, "--consul", s.consul)
	}
	return command, err
}

// runRecover makes a stopped host the only voter of its groups.
func runRecover(args []string) error {
	var recovery agent.Recovery
	flags := flag.NewFlagSet("recover", flag.ContinueOnError)
	flags.StringVar(&recovery.SnapshotFile, "snapshot", "", "a downloaded snapshot that replaces the host's data")
	flags.StringVar(&recovery.ID, "recovery-id", "", "the agent reports it afterwards, as proof of this recovery")
	flags.Func("group", "a group to recover, once for each; default: all", func(group string) error {
		recovery.Groups = append(recovery.Groups, group)
		return nil
	})
	settings, err := parseHost(flags, args)
	if err != nil {
		return err
	}
	quietLibrary(logger.CRITICAL)
	options, err := settings.agentOptions()
	if err != nil {
		return err
	}
	program := &host{settings: settings}
	recovery.NodeHost = settings.nodeHost()
	recovery.Use = func(nodeHost *dragonboat.NodeHost) { program.nodeHost = nodeHost }
	groups, err := agent.Recover(context.Background(), program, options, recovery)
	if err != nil {
		return err
	}
	fmt.Printf("%s is now the only voter. Recovered groups: %d. Start the program.\n", settings.name, len(groups))
	return nil
}
