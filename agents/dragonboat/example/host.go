package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/logger"

	agent "unpublished.invalid/quorate/agents/dragonboat"
	"unpublished.invalid/quorate/agents/dragonboat/consul"
	"unpublished.invalid/quorate/agents/dragonboat/role"
	"unpublished.invalid/quorate/agents/go/protocol"
)

// settings are the command-line options of one host.
type settings struct {
	dir, name, raft, listen string
	token, readToken        string
	cluster, consul         string
	hosts                   []agent.Host
	initial                 map[uint64]string
	groups                  uint64
	// unorderedGroup is the number of the group without OrderedConfigChange; 0 for none.
	unorderedGroup             uint64
	joinedAs                   string
	snapshotEntries, rttMillis int
	testRoutes                 bool
	exitWithInput              bool
	withoutAgent               bool
	exportSnapshots            bool
}

func parseHost(flags *flag.FlagSet, args []string) (*settings, error) {
	s := &settings{initial: map[uint64]string{}}
	var hosts, initial string
	flags.StringVar(&s.dir, "dir", "", "folder for data")
	flags.StringVar(&s.name, "name", "", "name of the host")
	flags.StringVar(&s.raft, "raft", "", "Raft address, HOST:PORT; must not change while the data exists")
	flags.StringVar(&s.listen, "listen", "127.0.0.1:0", "address on which the agent listens")
	flags.StringVar(&s.token, "token", "a-token-for-tests", "token with read and change rights")
	flags.StringVar(&s.readToken, "read-token", "", "token with read rights only")
	flags.StringVar(&s.cluster, "cluster", "c1", "name of the cluster")
	flags.StringVar(&s.consul, "consul", "", "address of Consul's HTTP API; empty to run without a registry")
	flags.StringVar(&hosts, "hosts", "", "known hosts: NAME=RAFT@AGENT,…")
	flags.StringVar(&initial, "initial", "", "initial members: RAFT,RAFT,RAFT; their replica ids are 1, 2, 3")
	flags.Uint64Var(&s.groups, "groups", 1, "number of Raft groups")
	flags.Uint64Var(&s.unorderedGroup, "unordered", 0, "number of the group that runs without OrderedConfigChange; 0 for none")
	flags.StringVar(&s.joinedAs, "joined-as", "", "how this host's replicas joined, if no other source has it: initial, joined-non-voting or joined-voter")
	flags.IntVar(&s.snapshotEntries, "snapshots", 0, "number of entries between two snapshots; 0 for snapshots on request only")
	flags.IntVar(&s.rttMillis, "rtt", 20, "RTTMillisecond of the NodeHost")
	flags.BoolVar(&s.testRoutes, "switches", false, "serve test routes below /switches/ that inject faults")
	flags.BoolVar(&s.exportSnapshots, "export", false, "export snapshots to a folder instead of storing them in the NodeHost")
	flags.BoolVar(&s.withoutAgent, "bare", false, "run without the agent, to measure its overhead")
	flags.BoolVar(&s.exitWithInput, "exit-with-input", false, "exit when standard input closes")
	if err := flags.Parse(args); err != nil {
		return nil, err
	}
	// The example has no TLS, so it accepts only loopback addresses.
	if at, err := net.ResolveTCPAddr("tcp", s.listen); err != nil || !at.IP.IsLoopback() {
		return nil, fmt.Errorf("--listen %s: the example listens on loopback only", s.listen)
	}
	if s.dir == "" || s.name == "" || s.raft == "" {
		return nil, fmt.Errorf("--dir, --name and --raft are required")
	}
	for n, address := range strings.FieldsFunc(initial, comma) {
		s.initial[uint64(n)+1] = address
	}
	for _, text := range strings.FieldsFunc(hosts, comma) {
		name, rest, _ := strings.Cut(text, "=")
		raft, at, _ := strings.Cut(rest, "@")
		s.hosts = append(s.hosts, agent.Host{Name: name, RaftAddress: raft, AgentAddress: at})
	}
	return s, nil
}

func comma(r rune) bool { return r == ',' }

// host is the example program; it implements agent.Program.
type host struct {
	settings *settings
	counters counters
	requests protocol.RequestCounter
	nodeHost *dragonboat.NodeHost
}

var _ agent.Program = (*host)(nil)

// GroupName returns `default` for the first group and the number for the others.
func (h *host) GroupName(shard uint64) string {
	if shard == 1 {
		return protocol.DefaultGroup
	}
	return fmt.Sprintf("group-%d", shard)
}

func (h *host) Shard(group string) (uint64, bool) {
	if group == protocol.DefaultGroup {
		return 1, true
	}
	var shard uint64
	if n, err := fmt.Sscanf(group, "group-%d", &shard); n != 1 || err != nil || h.GroupName(shard) != group {
		return 0, false
	}
	return shard, shard >= 2 && shard <= h.settings.groups
}

func (h *host) Timing(uint64) (uint64, uint64) { return 10, 1 }

func (h *host) Ordered(shard uint64) bool { return shard != h.settings.unorderedGroup }

func (h *host) Static(uint64, uint64) role.StaticConfig {
	return role.StaticConfig{InitialMembers: h.settings.initial, JoinedAs: role.Kind(h.settings.joinedAs)}
}

func (h *host) Applied(shard uint64) (uint64, bool) { return h.counters.applied(shard) }

func (h *host) shardConfig(shard, replica uint64) config.Config {
	election, heartbeat := h.Timing(shard)
	return config.Config{
		ShardID: shard, ReplicaID: replica, ElectionRTT: election, HeartbeatRTT: heartbeat, CheckQuorum: true, PreVote: true,
		OrderedConfigChange: h.Ordered(shard), SnapshotEntries: uint64(h.settings.snapshotEntries), CompactionOverhead: 5,
		Quiesce: h.settings.groups > 1 && shard != 1,
	}
}

func (h *host) Launch(launch role.Launch) error {
	settings := h.shardConfig(launch.Shard, launch.Replica)
	settings.IsNonVoting = launch.NonVoting
	return h.nodeHost.StartReplica(launch.Members, launch.Join, h.counters.create, settings)
}

func (h *host) Stop(shard, replica uint64) error { return h.nodeHost.StopReplica(shard, replica) }

// replicas returns the replicas that the host starts: those assigned to it, others whose data is on
// disk, and its initial members.
func (h *host) replicas(ctx context.Context, a *agent.Agent) ([]role.Key, error) {
	keys, err := a.Assigned(ctx)
	if err != nil {
		return nil, err
	}
	seen := map[uint64]bool{}
	take := func(key role.Key) {
		if !seen[key.Shard] {
			seen[key.Shard], keys = true, append(keys, key)
		}
	}
	for _, key := range keys {
		seen[key.Shard] = true
	}
	for _, node := range h.nodeHost.GetNodeHostInfo(dragonboat.DefaultNodeHostInfoOption).LogInfo {
		take(role.Key{Shard: node.ShardID, Replica: node.ReplicaID})
	}
	for replica, address := range h.settings.initial {
		for shard := uint64(1); shard <= h.settings.groups && address == h.settings.raft; shard++ {
			take(role.Key{Shard: shard, Replica: replica})
		}
	}
	return keys, nil
}

func quietLibrary(level logger.LogLevel) {
	for _, name := range []string{"raft", "raftpb", "rsm", "transport", "grpc", "dragonboat", "logdb", "pebblekv", "util", "settings", "order", "registry", "config", "tools"} {
		logger.GetLogger(name).SetLevel(level)
	}
}

func runHost(args []string) error {
	settings, err := parseHost(flag.NewFlagSet("host", flag.ContinueOnError), args)
	if err != nil {
		return err
	}
	quietLibrary(logger.ERROR)
	listener, err := net.Listen("tcp", settings.listen)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if settings.exitWithInput {
		go func() {
			_, _ = io.Copy(io.Discard, os.Stdin)
			stop()
		}()
	}
	if settings.withoutAgent {
		return serveWithoutAgent(ctx, settings, listener)
	}
	return serve(ctx, settings, listener)
}

func (s *settings) nodeHost() config.NodeHostConfig {
	return config.NodeHostConfig{
		NodeHostDir: filepath.Join(s.dir, "data"), RTTMillisecond: uint64(s.rttMillis), RaftAddress: s.raft,
		Expert: config.ExpertConfig{LogDB: config.GetTinyMemLogDBConfig()},
	}
}

// serveWithoutAgent runs the same program without the agent, to measure the agent's overhead.
func serveWithoutAgent(ctx context.Context, settings *settings, listener net.Listener) (err error) {
	program := &host{settings: settings}
	if program.nodeHost, err = dragonboat.NewNodeHost(settings.nodeHost()); err != nil {
		return err
	}
	defer program.nodeHost.Close()
	for replica, address := range settings.initial {
		for shard := uint64(1); shard <= settings.groups && address == settings.raft; shard++ {
			if err := program.Launch(role.Launch{Shard: shard, Replica: replica, Members: settings.initial}); err != nil {
				return err
			}
		}
	}
	return listen(ctx, listener, http.NewServeMux(), program)
}

func (s *settings) agentOptions() (agent.Options, error) {
	options := agent.Options{
		Program: "example", Version: "1.0", Cluster: s.cluster, Member: s.name, Hosts: s.hosts,
		Records: filepath.Join(s.dir, "records"), Downloads: filepath.Join(s.dir, "downloads"),
		Server: protocol.Options{ChangeTokens: []protocol.Token{protocol.NewToken(s.token)}},
		Peer:   protocol.Peer{Token: s.token},
		Log:    slog.New(slog.NewTextHandler(os.Stderr, nil)),
	}
	if s.readToken != "" {
		options.Server.ReadTokens = []protocol.Token{protocol.NewToken(s.readToken)}
	}
	if s.exportSnapshots {
		options.Snapshots = filepath.Join(s.dir, "snapshots")
	}
	if s.consul != "" {
		registry, err := consul.New(consul.Options{Address: s.consul, Deployment: s.cluster})
		if err != nil {
			return options, err
		}
		options.Registry = registry
	}
	return options, nil
}

// serve shows everything that a program needs to embed the agent.
func serve(ctx context.Context, settings *settings, listener net.Listener) error {
	program := &host{settings: settings}
	options, err := settings.agentOptions()
	if err != nil {
		return err
	}
	options.AgentAddress = "http://" + listener.Addr().String()
	if options.Server.RecoveryCommand, err = settings.recoveryCommand(); err != nil {
		return err
	}
	options.Server.Requests = &program.requests
	a, err := agent.New(program, options)
	if err != nil {
		return err
	}
	hostConfig := settings.nodeHost()
	hostConfig.RaftEventListener = a.RaftListener(nil)
	hostConfig.SystemEventListener = a.SystemListener(nil)
	if program.nodeHost, err = dragonboat.NewNodeHost(hostConfig); err != nil {
		return err
	}
	defer program.nodeHost.Close()
	if err := a.Attach(program.nodeHost); err != nil {
		return err
	}
	running, cancel := context.WithCancel(ctx)
	defer cancel()
	go a.Run(running)
	replicas, err := program.replicas(ctx, a)
	if err != nil {
		return err
	}
	if _, err := a.Start(ctx, replicas...); err != nil {
		return err
	}
	return listen(ctx, listener, a.Handler(), program)
}

// listen serves the agent together with the program's own routes.
func listen(ctx context.Context, listener net.Listener, handler http.Handler, program *host) error {
	mux := http.NewServeMux()
	mux.Handle(protocol.Base+"/", handler)
	if program.settings.testRoutes {
		mux.Handle("/switches/", newTestRoutes(program))
	}
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 5 * time.Second}
	go func() {
		<-ctx.Done()
		end, cancel := context.WithTimeout(context.Background(), 500*time.Millisecond)
		defer cancel()
		if server.Shutdown(end) != nil {
			_ = server.Close()
		}
	}()
	fmt.Printf("%s  http://%s  raft %s  pid %d\n", program.settings.name, listener.Addr(), program.settings.raft, os.Getpid())
	if err := server.Serve(listener); err != http.ErrServerClosed {
		return err
	}
	return nil
}
