// Package testnode gives the Raft nodes of this module's tests their timeouts and addresses.
package testnode

import (
	"fmt"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// LongTimeout is the usual heartbeat and election timeout in tests. It lets a leader outlast the
	// pauses of a busy machine. With Raft's default, half a second ends its lease. With this
	// one, an isolated leader steps down after 30 s, which is still less than a test waits.
	LongTimeout = time.Minute
	// ShortTimeout is Raft's default. It is for benchmarks, and for tests that wait for a node to time out.
	ShortTimeout = time.Second
)

// StartElection makes a node that has not heard from a leader start an election now. Raft checks its
// last contact at once if its heartbeat timeout is lowered.
func StartElection(t testing.TB, node *raft.Raft) {
	t.Helper()
	config := node.ReloadableConfig()
	config.HeartbeatTimeout -= time.Millisecond
	if err := node.ReloadConfig(config); err != nil {
		t.Fatal(err)
	}
}

// portsTried keeps a process from using a port twice, because Raft does not distinguish a node of
// another cluster from one of its own.
var portsTried atomic.Int64

// FreeAddress returns a loopback address whose port and next port are free. It uses 1,300 ports from
// firstPort on. Give each package its own, above the ports of the repository's other tests and below
// the range that the system assigns.
func FreeAddress(t testing.TB, firstPort int64) string {
	t.Helper()
	for range 650 {
		port := firstPort + (2*int64(os.Getpid())+portsTried.Add(2))%1300
		if isFree(port) && isFree(port+1) {
			return fmt.Sprintf("127.0.0.1:%d", port)
		}
	}
	t.Fatal("no two free ports in a row")
	return ""
}

func isFree(port int64) bool {
	listener, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil {
		return false
	}
	return listener.Close() == nil
}
