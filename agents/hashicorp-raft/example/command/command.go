// Package command implements the example's command line.
package command

import (
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"unpublished.invalid/quorate/agents/hashicorp-raft/example/measure"
	"unpublished.invalid/quorate/agents/hashicorp-raft/example/node"
)

// Run runs one command until it ends or the process receives a signal.
func Run(arguments []string) error {
	if len(arguments) == 0 {
		return fmt.Errorf("example serve … | example recover … | example measure …")
	}
	switch arguments[0] {
	case "serve":
		return serve(arguments[1:])
	case "recover":
		return recoverNode(arguments[1:])
	case "measure":
		return measure.Run(arguments[1:], os.Stdout)
	default:
		return fmt.Errorf("no such command: %s", arguments[0])
	}
}

func serve(arguments []string) error {
	options, withParent, err := read(arguments)
	if err != nil {
		return err
	}
	if options.RecoveryCommand, err = recoveryCommand(options); err != nil {
		return err
	}
	running, err := node.Start(options)
	if err != nil {
		return err
	}
	fmt.Printf("%s  %s  raft %s  pid %d\n", options.ID, running.Origin, running.Address, os.Getpid())
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
	if withParent {
		go func() {
			// The parent process holds the other end of stdin; this process ends with it.
			_, _ = io.Copy(io.Discard, os.Stdin)
			signals <- syscall.SIGTERM
		}()
	}
	<-signals
	return running.Close()
}

// recoveryCommand works from any folder. It has no token: every reader of the agent sees it.
func recoveryCommand(options node.Options) ([]string, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(options.Dir)
	return []string{program, "recover", "-id", options.ID, "-cluster", options.ClusterID, "-dir", dir, "-raft", options.Raft}, err
}

func recoverNode(arguments []string) error {
	var options node.Options
	flags := nodeFlags("recover", &options)
	id := flags.String("recovery-id", "", "the agent reports it afterwards, as proof of this recovery")
	snapshot := flags.String("snapshot", "", "a downloaded snapshot that replaces the node's data")
	if err := flags.Parse(arguments); err != nil {
		return err
	}
	if options.ID == "" || options.Dir == "" || options.Raft == "" {
		return fmt.Errorf("-id, -dir and -raft are needed")
	}
	if err := node.Recover(options, *id, *snapshot); err != nil {
		return err
	}
	fmt.Printf("%s is now the only voter. Start the program.\n", options.ID)
	return nil
}

// nodeFlags has the options that identify a node.
func nodeFlags(command string, options *node.Options) *flag.FlagSet {
	flags := flag.NewFlagSet(command, flag.ContinueOnError)
	flags.StringVar(&options.ID, "id", "", "the member's id")
	flags.StringVar(&options.ClusterID, "cluster", "example", "the cluster's id")
	flags.StringVar(&options.Dir, "dir", "", "where the node keeps its data")
	flags.StringVar(&options.Raft, "raft", "", "Raft's address; the agent is on the next port")
	return flags
}

func read(arguments []string) (node.Options, bool, error) {
	var options node.Options
	flags := nodeFlags("serve", &options)
	flags.BoolVar(&options.Bootstrap, "bootstrap", false, "make a cluster of this node, if it has no data")
	flags.DurationVar(&options.Timeout, "timeout", time.Second, "heartbeat and election time-out")
	flags.StringVar(&options.Certificate, "cert", "", "certificate of the agent (PEM), which then uses TLS")
	flags.StringVar(&options.Key, "key", "", "its key (PEM)")
	tokens := flags.String("token-file", "", "the token that may change")
	reading := flags.String("read-token-file", "", "the token that may read")
	withParent := flags.Bool("with-parent", false, "end when standard input does")
	verbose := flags.Bool("verbose", false, "Raft's log to standard error")
	if err := flags.Parse(arguments); err != nil {
		return options, false, err
	}
	if options.ID == "" || options.Dir == "" || options.Raft == "" || *tokens == "" {
		return options, false, fmt.Errorf("-id, -dir, -raft and -token-file are needed")
	}
	if *verbose {
		options.Log = os.Stderr
	}
	var err error
	if options.Token, err = secret(*tokens); err == nil && *reading != "" {
		options.ReadToken, err = secret(*reading)
	}
	return options, *withParent, err
}

func secret(path string) (string, error) {
	content, err := os.ReadFile(path)
	return strings.TrimSpace(string(content)), err
}
