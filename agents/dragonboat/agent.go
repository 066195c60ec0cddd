// Package agent is the Quorate agent for programs that embed Dragonboat v4. It reports the state of
// this NodeHost's shards, makes membership changes only if they cannot cost a shard its quorum, and
// starts replicas in the correct role.
//
// Data, transport and state machines stay with the host; the Program provides what Dragonboat does
// not know. No Raft goroutine ever waits for the agent, its memory is bounded by the number of
// shards, and none of its panics reaches the host.
//
// A few lines embed it; README.md shows them in full:
//
//	a, err := agent.New(program, options)
//	config.RaftEventListener = a.RaftListener(config.RaftEventListener)
//	config.SystemEventListener = a.SystemListener(config.SystemEventListener)
//	nodeHost, err := dragonboat.NewNodeHost(config)
//	err = a.Attach(nodeHost)
//	go a.Run(ctx)
//	outcomes, err := a.Start(ctx, role.Key{Shard: 1, Replica: 1})
//	stop, address, err := a.Listen("127.0.0.1:7000", nil)
package agent

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/raftio"

	"unpublished.invalid/quorate/agents/dragonboat/role"
	"unpublished.invalid/quorate/agents/go/protocol"
)

// Version of the agent.
const Version = "0.1.0"

const implementation = "dragonboat"

// Program provides what the host knows and Dragonboat does not. All methods except Launch and Stop
// are called often and must return at once.
type Program interface {
	// GroupName returns the name that operators use for a shard. Shard is the inverse, for every
	// shard that this host could run.
	GroupName(shard uint64) string
	Shard(group string) (shard uint64, ok bool)
	// Timing returns ElectionRTT and HeartbeatRTT of the shard's config.Config.
	Timing(shard uint64) (electionRTT, heartbeatRTT uint64)
	// Ordered reports whether the shard runs with OrderedConfigChange. Dragonboat does not expose
	// this.
	Ordered(shard uint64) bool
	// Static returns what the host's configuration says about how to start a replica.
	Static(shard, replica uint64) role.StaticConfig
	// Applied returns the index of the last entry that the state machine received; false if the
	// program does not track it. Raft also applies entries that never reach a state machine; the
	// agent adds those.
	Applied(shard uint64) (uint64, bool)
	// Launch calls StartReplica, StartConcurrentReplica or StartOnDiskReplica with these arguments
	// and the host's own state machine and settings.
	Launch(role.Launch) error
	// Stop stops a replica that is no longer a member.
	Stop(shard, replica uint64) error
}

// Options configure the agent.
type Options struct {
	// Program and Version identify the host program: `orders`, `4.2.0`.
	Program, Version string
	// Cluster is the cluster ID, the same on every host.
	Cluster string
	// Member is the name of this host. It stays the same when the host's address changes.
	Member string
	// AgentAddress is the origin at which other hosts reach this agent.
	AgentAddress string
	// Hosts are the preconfigured hosts; others are discovered.
	Hosts []Host
	// Records is a folder next to NodeHostDir for state that must survive: how each replica joined.
	Records string
	// Registry is the authority on how replicas joined; optional.
	Registry role.Registry
	// Snapshots is the folder for exported snapshots, with one folder per group. If it is empty, a
	// snapshot stays in the NodeHost, and Dragonboat compacts the log with it.
	Snapshots string
	// Downloads is a folder on the file system of NodeHostDir, with room for the snapshot of the largest
	// group. An export stays there while it is downloaded. If it is empty, there is no download.
	Downloads string
	// Limits are the thresholds for promotions and transfers.
	Limits protocol.Limits
	// Server configures access to the agent.
	Server protocol.Options
	// Peer calls the agents of the other hosts; its token needs the right to change there.
	Peer protocol.Peer
	// Log is slog.Default() if nil.
	Log *slog.Logger
}

// Agent is the agent of one NodeHost.
type Agent struct {
	program    Program
	options    Options
	instance   string
	began      time.Time
	eventQueue *eventQueue
	table      *protocol.GroupTable
	server     *protocol.Server
	hosts      *directory
	records    *role.Records

	attached atomic.Pointer[attachment]
	shards   shards
	contacts contacts
	// pollMutex lets one full poll run at a time.
	pollMutex sync.Mutex
}

// attachment is set by Attach.
type attachment struct {
	library library
	starter *role.Starter
	rtt     time.Duration
}

// ErrNotAttached is returned by calls before Attach.
var ErrNotAttached = errors.New("the agent has no NodeHost yet")

// New creates an agent. It does not listen or connect yet.
func New(program Program, options Options) (*Agent, error) {
	for name, value := range map[string]string{"Cluster": options.Cluster, "Member": options.Member, "Records": options.Records} {
		if value == "" {
			return nil, fmt.Errorf("agent: %s is not given", name)
		}
	}
	if options.Log == nil {
		options.Log = slog.Default()
	}
	options.Limits = options.Limits.WithDefaults()
	records, err := role.OpenRecords(options.Records)
	if err != nil {
		return nil, err
	}
	if err := openDownloads(options.Downloads); err != nil {
		return nil, fmt.Errorf("agent: the folder for downloads: %w", err)
	}
	a := &Agent{
		program: program, options: options, instance: protocol.RandomName(), began: time.Now(), eventQueue: newEventQueue(),
		table: protocol.NewGroupTable(), hosts: newDirectory(options.Records, options.Hosts), records: records,
	}
	a.shards.replicas = map[uint64]*replicaState{}
	a.contacts.byRaft = map[string]*hostContact{}
	options.Server.ExtraCalls = append(options.Server.ExtraCalls, a.peerRoutes()...)
	if a.server, err = protocol.NewServer(a, a.table, options.Server); err != nil {
		return nil, err
	}
	return a, nil
}

// RaftListener goes into NodeHostConfig before NewNodeHost; next is the host's own listener or nil.
func (a *Agent) RaftListener(next raftio.IRaftEventListener) raftio.IRaftEventListener {
	return raftListener{eventQueue: a.eventQueue, next: next}
}

// SystemListener goes into NodeHostConfig before NewNodeHost; next is the host's own listener or nil.
func (a *Agent) SystemListener(next raftio.ISystemEventListener) raftio.ISystemEventListener {
	return systemListener{eventQueue: a.eventQueue, next: next}
}

// Attach connects the agent to its NodeHost, once.
func (a *Agent) Attach(host *dragonboat.NodeHost) error {
	return a.attach(nodeHost{host}, time.Duration(host.NodeHostConfig().RTTMillisecond)*time.Millisecond)
}

func (a *Agent) attach(library library, rtt time.Duration) error {
	starter := role.NewStarter(library, role.Options{
		Deployment: a.options.Cluster, Records: a.records, Registry: a.options.Registry, Peers: peerReports{a},
		Static: a.program.Static, Launch: a.program.Launch, Log: a.options.Log,
	})
	if !a.attached.CompareAndSwap(nil, &attachment{library: library, starter: starter, rtt: rtt}) {
		return errors.New("agent: a NodeHost is attached already")
	}
	a.hosts.updateFromHost(a.self())
	return nil
}

func (a *Agent) self() Host {
	host := Host{Name: a.options.Member, AgentAddress: a.options.AgentAddress}
	if attached := a.attached.Load(); attached != nil {
		host.RaftAddress = attached.library.RaftAddress()
	}
	return host
}

// Start decides how each replica must be started, and starts those that are allowed to. Run retries
// those that have to wait. The group's view shows a refusal as its fault, and lost data as `outside`.
func (a *Agent) Start(ctx context.Context, replicas ...role.Key) ([]role.Outcome, error) {
	attached := a.attached.Load()
	if attached == nil {
		return nil, ErrNotAttached
	}
	outcomes := attached.starter.Start(ctx, replicas...)
	a.poll()
	return outcomes, nil
}

// Assigned returns the replicas that belong on this host, according to records, registry and the
// other hosts. It is for programs that keep no list of their own.
func (a *Agent) Assigned(ctx context.Context) ([]role.Key, error) {
	attached := a.attached.Load()
	if attached == nil {
		return nil, ErrNotAttached
	}
	return attached.starter.Assigned(ctx)
}

// Run monitors the NodeHost until the context ends. The agent does not work without it.
func (a *Agent) Run(ctx context.Context) {
	attached := a.attached.Load()
	if attached == nil {
		a.options.Log.Error("agent not attached to a NodeHost; not running")
		return
	}
	var parts sync.WaitGroup
	for _, part := range []func(context.Context){attached.starter.Run, a.watch, a.runMembershipReads, a.runContactChecks} {
		parts.Go(func() { a.restartOnPanic(ctx, part) })
	}
	parts.Wait()
}

// recoverPanic recovers a panic on a goroutine of the agent, so that it does not end the host.
func (a *Agent) recoverPanic(what string) {
	if caught := recover(); caught != nil {
		a.options.Log.Error("part of the agent failed", "part", what, "cause", fmt.Sprint(caught))
	}
}

// restartOnPanic restarts a part of the agent after a panic; the host continues.
func (a *Agent) restartOnPanic(ctx context.Context, part func(context.Context)) {
	for ctx.Err() == nil {
		func() {
			defer func() {
				if caught := recover(); caught != nil {
					a.options.Log.Error("part of the agent failed; restarting", "cause", fmt.Sprint(caught))
				}
			}()
			part(ctx)
		}()
		sleep(ctx, time.Second)
	}
}

// Handler serves the protocol below protocol.Base, for a listener of the host.
func (a *Agent) Handler() http.Handler { return a.server.Handler() }

// Listen serves the protocol on its own listener; without TLS only on loopback.
func (a *Agent) Listen(address string, config *tls.Config) (stop func(), at net.Addr, err error) {
	return a.server.Listen(address, config)
}

// Identity describes the agent and what it can do.
func (a *Agent) Identity() protocol.Identity {
	note := func(text string) *string { return &text }
	identity := protocol.Identity{
		Implementation: implementation, LibraryVersion: libraryVersion(), AgentVersion: Version,
		Program: a.options.Program, ClusterID: &a.options.Cluster, Member: a.options.Member, Instance: a.instance,
		Capabilities: []protocol.Capability{
			{Action: protocol.AddLearner, Supported: true, Target: true, Note: note("The new member's agent starts the replica.")},
			{Action: protocol.Promote, Supported: true, Target: true},
			{Action: protocol.Demote, Target: true, Note: note("Dragonboat cannot demote: remove the member and add it again as a learner. It gets a new replica ID.")},
			{Action: protocol.Remove, Supported: true, Target: true},
			{Action: protocol.Transfer, Supported: true, Target: true},
			{Action: protocol.Snapshot, Supported: true, Target: false, Download: a.options.Downloads != "",
				Note: note("The node that receives the request takes a snapshot of its own replica.")},
		},
	}
	identity.Recoveries = protocol.RecordedRecoveries(a.options.Records)
	if a.options.Version != "" {
		identity.Program = a.options.Program + " " + a.options.Version
	}
	if attached := a.attached.Load(); attached != nil {
		identity.RaftAddress = protocol.Pointer(attached.library.RaftAddress())
	}
	return identity
}

func sleep(ctx context.Context, duration time.Duration) {
	timer := time.NewTimer(duration)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
}
