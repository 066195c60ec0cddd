// The example program embeds the agent. It stores a counter in each of many Raft groups on
// Dragonboat. Tests run it as a cluster and inject faults through its test routes.
//
//	example cluster --groups 200     three hosts and a spare one, one process each, until standard input closes
//	example host --name host-1 …     one host
//	example recover --name host-1 …  makes a stopped host the only voter
//	example registry                 a simulated Consul, on a free port
package main

import (
	"fmt"
	"os"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "example:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) == 0 {
		return fmt.Errorf("missing command: use cluster, host, recover or registry")
	}
	switch args[0] {
	case "cluster":
		return runCluster(args[1:])
	case "host":
		return runHost(args[1:])
	case "recover":
		return runRecover(args[1:])
	case "registry":
		return runRegistry(args[1:])
	}
	return fmt.Errorf("unknown command %q: use cluster, host, recover or registry", args[0])
}
