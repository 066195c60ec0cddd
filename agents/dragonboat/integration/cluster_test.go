// Package integration tests the agent with real processes, one per host, and compares its reports with
// Dragonboat's own state. Separate processes are needed because Dragonboat panics in some failures.
package integration

import (
	"bufio"
	"bytes"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"unpublished.invalid/quorate/agents/dragonboat/consul/standin"
	"unpublished.invalid/quorate/agents/go/protocol"
)

const (
	token       = "a-token-for-tests"
	waitTimeout = 60 * time.Second
)

var program string

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "dragonboat-integration-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	program = filepath.Join(dir, "example")
	args := []string{"build", "-tags", "dragonboat_monkeytest", "-o", program}
	if raceEnabled { // `go test -race ./integration` detects races in the hosts too.
		args = append(args, "-race")
	}
	build := exec.Command("go", append(args, "../example")...)
	build.Env = append(os.Environ(), "CGO_ENABLED="+map[bool]string{true: "1", false: "0"}[raceEnabled])
	if out, err := build.CombinedOutput(); err != nil {
		fmt.Fprintf(os.Stderr, "%s\n%v\n", out, err)
		os.Exit(1)
	}
	// These tests mostly wait, so run more of them in parallel than there are processors.
	flag.Parse()
	if f := flag.Lookup("test.parallel"); f != nil && f.Value.String() == strconv.Itoa(runtime.GOMAXPROCS(0)) {
		_ = f.Value.Set("3")
	}
	code := m.Run()
	_ = os.RemoveAll(dir)
	os.Exit(code)
}

// skipIfShort marks a test that takes more than about three seconds.
func skipIfShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("takes several seconds; runs without -short")
	}
}

// host is one host with its data. Its process may be stopped.
type host struct {
	number       int
	name         string
	raft, listen string
	dir          string
	command      *exec.Cmd
	ended        chan struct{}
	log          *boundedLog
}

type boundedLog struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *boundedLog) Write(data []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.text.Len() > 1<<20 {
		l.text.Reset()
	}
	return l.text.Write(data)
}

func (l *boundedLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func (h *host) isRunning() bool {
	if h.command == nil {
		return false
	}
	select {
	case <-h.ended:
		return false
	default:
		return true
	}
}

func (h *host) origin() string { return "http://" + h.listen }

// cluster has three initial hosts and some spare ones.
type cluster struct {
	t      testing.TB
	hosts  map[int]*host
	groups int
	// store is the content of the simulated Consul, nil without a registry. registry is its server,
	// nil while it is stopped.
	store    *standin.Store
	address  string
	registry *httptest.Server
	peer     protocol.Peer
	// extra are additional command-line arguments, by host.
	extra map[int][]string
}

const lowest, highest = 61000, 63500

var (
	ports    sync.Mutex
	nextPort = lowest + os.Getpid()*16%(highest-lowest)
)

// freeAddress returns an unused address outside the port range of outgoing connections, so that it
// stays free while a host is down.
func freeAddress(t testing.TB) string {
	ports.Lock()
	defer ports.Unlock()
	for range 1000 {
		if nextPort++; nextPort >= highest {
			nextPort = lowest
		}
		listener, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", nextPort))
		if err == nil {
			_ = listener.Close()
			return listener.Addr().String()
		}
	}
	t.Fatal("no free address")
	return ""
}

// newCluster creates three initial hosts and some spare ones without starting them.
func newCluster(t testing.TB, spares, groups int, registry bool) *cluster {
	t.Helper()
	c := &cluster{t: t, hosts: map[int]*host{}, groups: groups, peer: protocol.Peer{Token: token}, extra: map[int][]string{}}
	for n := 1; n <= 3+spares; n++ {
		name := fmt.Sprintf("host-%d", n)
		c.hosts[n] = &host{number: n, name: name, raft: freeAddress(t), listen: freeAddress(t), dir: filepath.Join(t.TempDir(), name), log: &boundedLog{}}
	}
	if registry {
		c.store, c.address = &standin.Store{}, freeAddress(t)
		c.startRegistry()
	}
	t.Cleanup(c.close)
	return c
}

// startCluster starts all hosts and waits until the default group has a leader.
func startCluster(t *testing.T, spares, groups int, registry bool) *cluster {
	t.Helper()
	c := newParallelCluster(t, spares, groups, registry)
	c.startAll()
	c.leader()
	return c
}

// newParallelCluster creates a cluster for a parallel test without starting its hosts.
func newParallelCluster(t *testing.T, spares, groups int, registry bool) *cluster {
	t.Helper()
	t.Parallel()
	return newCluster(t, spares, groups, registry)
}

func (c *cluster) startAll() {
	c.t.Helper()
	for n := range c.hosts {
		c.start(n)
	}
}

func (c *cluster) close() {
	for _, host := range c.hosts {
		c.killHost(host)
	}
	if c.registry != nil {
		c.registry.Close()
	}
	for _, host := range c.hosts {
		if strings.Contains(host.log.String(), "WARNING: DATA RACE") {
			c.t.Errorf("a race in %s: %s", host.name, host.log)
		}
	}
	if c.t.Failed() {
		for _, host := range c.hosts {
			text := host.log.String()
			c.t.Logf("%s: %s", host.name, text[max(len(text)-2500, 0):])
		}
	}
}

func (c *cluster) stopRegistry() {
	c.registry.CloseClientConnections()
	c.registry.Close()
	c.registry = nil
}

func (c *cluster) startRegistry() {
	c.t.Helper()
	listener, err := net.Listen("tcp", c.address)
	if err != nil {
		c.t.Fatal(err)
	}
	c.registry = httptest.NewUnstartedServer(c.store)
	c.registry.Listener = listener
	c.registry.Start()
}

func (c *cluster) key(shard, replica int) string {
	return fmt.Sprintf("quorate/dragonboat/c1/%d/%d", shard, replica)
}

func (c *cluster) arguments(h *host) []string {
	var hosts, initial []string
	for n := 1; n <= len(c.hosts); n++ {
		other := c.hosts[n]
		hosts = append(hosts, fmt.Sprintf("%s=%s@%s", other.name, other.raft, other.origin()))
		if n <= 3 {
			initial = append(initial, other.raft)
		}
	}
	args := []string{"host", "--exit-with-input", "--switches", "--name", h.name, "--dir", h.dir, "--raft", h.raft, "--listen", h.listen,
		"--groups", fmt.Sprint(c.groups), "--hosts", strings.Join(hosts, ","), "--initial", strings.Join(initial, ","), "--unordered", "2", "--rtt", "40"}
	if c.store != nil {
		args = append(args, "--consul", "http://"+c.address)
	}
	return append(args, c.extra[h.number]...)
}

// start starts a host's process and waits until it answers.
func (c *cluster) start(n int) *host {
	c.t.Helper()
	h := c.hosts[n]
	if h.isRunning() {
		c.t.Fatalf("%s is already running", h.name)
	}
	command := exec.Command(program, c.arguments(h)...)
	command.Stderr = h.log
	input, err := command.StdinPipe()
	if err != nil {
		c.t.Fatal(err)
	}
	output, err := command.StdoutPipe()
	if err != nil {
		c.t.Fatal(err)
	}
	if err := command.Start(); err != nil {
		c.t.Fatal(err)
	}
	h.command, h.ended = command, make(chan struct{})
	line, _ := bufio.NewReader(output).ReadString('\n')
	go func(ended chan struct{}) {
		_, _ = io.Copy(io.Discard, output)
		_ = command.Wait()
		_ = input.Close()
		close(ended)
	}(h.ended)
	if line == "" {
		<-h.ended
		c.t.Fatalf("%s did not start: %s", h.name, h.log)
	}
	return h
}

func (c *cluster) killHost(h *host) {
	if h.isRunning() {
		_ = h.command.Process.Kill()
		<-h.ended
	}
}

// kill ends a host's process with SIGKILL.
func (c *cluster) kill(n int) { c.killHost(c.hosts[n]) }

func (c *cluster) restart(n int) *host {
	c.t.Helper()
	c.kill(n)
	return c.start(n)
}

func (c *cluster) signal(n int, signal syscall.Signal) {
	c.t.Helper()
	if err := c.hosts[n].command.Process.Signal(signal); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) freeze(n int) { c.t.Helper(); c.signal(n, syscall.SIGSTOP) }
func (c *cluster) thaw(n int)   { c.t.Helper(); c.signal(n, syscall.SIGCONT) }

// partition isolates a host's Raft from the others; its agent still answers.
func (c *cluster) partition(n int, cut bool) {
	c.t.Helper()
	c.mustCall(n, "partition", fmt.Sprintf("cut=%d", map[bool]int{true: 1}[cut]))
}
