// Package node is one node of a small replicated key-value store. It shows how a program around
// hashicorp/raft embeds the agent, and the agent's own tests run on it.
package node

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"unpublished.invalid/quorate/agents/go/protocol"
	agent "unpublished.invalid/quorate/agents/hashicorp-raft"
	"unpublished.invalid/quorate/agents/hashicorp-raft/example/cuts"
	"unpublished.invalid/quorate/agents/hashicorp-raft/startup"
)

// Options of a node.
type Options struct {
	ID        string
	ClusterID string
	Dir       string
	// Raft is the address that Raft listens on; the agent uses the next port. With a host name
	// instead of an IP address, the node can move to another IP address.
	Raft string
	// Certificate and Key are PEM files for the agent, which then uses TLS. They are read again for
	// each connection.
	Certificate, Key string
	// Token grants change access; ReadToken grants read access and may be empty.
	Token, ReadToken string
	// Bootstrap creates a cluster of only this node if it has no data yet.
	Bootstrap bool
	// Timeout is the heartbeat and election timeout; the default is a second.
	Timeout time.Duration
	// Tune changes Raft's configuration before it starts. It may be nil.
	Tune func(*raft.Config)
	// BareFSM and BareTransport leave the state machine or the transport unwatched, to test the
	// agent's reports in that case.
	BareFSM, BareTransport bool
	// HidePreVote wraps the transport in a type without pre-vote, as incomplete wrappers do.
	HidePreVote bool
	// PersistEvery is how often the applied index is written; the default is a second.
	PersistEvery time.Duration
	// HandOverAfter makes a new leader transfer leadership if its barrier takes longer; zero:
	// never.
	HandOverAfter time.Duration
	// OnReady is called when replay has finished. It may be nil.
	OnReady func(startup.Start)
	// RecoveryCommand is published by the agent. It must lead to [Recover].
	RecoveryCommand []string
	// Log receives Raft's log; nil discards it.
	Log io.Writer
}

// Node is a running node.
type Node struct {
	Raft     *raft.Raft
	Agent    *agent.Agent
	Starting *startup.Sync
	Watched  *agent.Watched
	// Persisted is the applied index of the previous run.
	Persisted *startup.AppliedFile
	// Origin is the address of the agent, Address that of Raft.
	Origin, Address string

	options  Options
	machine  *machine
	cuts     *cuts.Transport
	store    *boltdb.BoltStore
	server   *http.Server
	load     atomic.Int64
	requests protocol.RequestCounter
	// Live counts the keys reported as changed after replay.
	Live   atomic.Int64
	ended  chan struct{}
	end    sync.Once
	closed error
}

// Start starts a node with its data directory.
func Start(options Options) (*Node, error) {
	if options.Timeout <= 0 {
		options.Timeout = time.Second
	}
	if options.Log == nil {
		options.Log = io.Discard
	}
	n := &Node{options: options, Address: options.Raft, ended: make(chan struct{})}
	if err := n.start(); err != nil {
		_ = n.Close()
		return nil, fmt.Errorf("node %s: %w", options.ID, err)
	}
	return n, nil
}

func (n *Node) start() error {
	if err := n.openFiles(); err != nil {
		return err
	}
	// ---- The code to embed the agent begins here.
	n.Starting = startup.New(startup.Options{
		Member: raft.ServerID(n.options.ID), Persisted: n.Persisted, OnReady: n.options.OnReady,
		Applied:      func() (uint64, bool) { return n.Watched.Applied() },
		BarrierLimit: n.options.HandOverAfter, HandOver: n.options.HandOverAfter > 0,
	})
	// ---- It continues below.
	n.machine = newMachine(n.Starting, func(string) { n.Live.Add(1) })
	config, snapshots, err := n.raftParts()
	if err != nil {
		return err
	}
	// ---- The agent wraps the state machine and the transport for Raft,
	n.Watched = agent.Watch(n.machine, n.transport())
	fsm, transport := n.Watched.FSM, n.Watched.Transport
	if n.options.BareFSM || n.options.BareTransport {
		fsm, transport = n.bare(fsm, transport)
	}
	n.Raft, err = raft.NewRaft(config, fsm, n.store, n.store, snapshots, transport)
	if err != nil {
		return err
	}
	if err := n.bootstrap(transport); err != nil {
		return err
	}
	// ---- is created with the Raft instance,
	n.Agent, err = agent.New(n.Raft, n.Watched, agent.Options{
		Member: config.LocalID, Program: "example-store 1.0", ClusterID: n.options.ClusterID,
		AgentAddress: agent.PortOffset(n.scheme(), 1), Peer: protocol.Peer{Token: n.options.Token},
		Snapshots: snapshots, Directory: filepath.Join(n.options.Dir, "agent"), Startup: n.Starting,
		Server: protocol.Options{
			ReadTokens:      []protocol.Token{protocol.NewToken(n.options.ReadToken)},
			ChangeTokens:    []protocol.Token{protocol.NewToken(n.options.Token)},
			RecoveryCommand: n.options.RecoveryCommand,
			Requests:        &n.requests,
		},
	})
	if err != nil {
		return err
	}
	// ---- and tracks the startup.
	n.Starting.Follow(n.Raft, n.Agent)
	return n.serve()
}

func (n *Node) openFiles() error {
	var err error
	n.store, err = openStore(n.options.Dir, true)
	if err != nil {
		return err
	}
	n.Persisted, err = startup.OpenAppliedFile(filepath.Join(n.options.Dir, "applied"), n.options.PersistEvery)
	return err
}

func openStore(dir string, noSync bool) (*boltdb.BoltStore, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	// Without a timeout, bolt waits for the lock of another process forever.
	store, err := boltdb.New(boltdb.Options{
		Path: filepath.Join(dir, "raft.db"), NoSync: noSync, BoltOptions: &bbolt.Options{Timeout: time.Second},
	})
	if errors.Is(err, bbolt.ErrTimeout) {
		return nil, fmt.Errorf("the program is still running with %s: stop it first", dir)
	}
	return store, err
}

func (n *Node) raftParts() (*raft.Config, raft.SnapshotStore, error) {
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(n.options.ID)
	config.HeartbeatTimeout, config.ElectionTimeout = n.options.Timeout, n.options.Timeout
	config.LeaderLeaseTimeout = n.options.Timeout / 2
	config.Logger = hclog.New(&hclog.LoggerOptions{Name: n.options.ID, Output: n.options.Log})
	// A removed or demoted node continues as a passive follower instead of shutting down its Raft.
	config.ShutdownOnRemove = false
	if n.options.Tune != nil {
		n.options.Tune(config)
	}
	snapshots, err := raft.NewFileSnapshotStore(n.options.Dir, 2, n.options.Log)
	if err != nil {
		return nil, nil, err
	}
	stream, err := listen(n.options.Raft)
	if err != nil {
		return nil, nil, err
	}
	tcp := raft.NewNetworkTransport(stream, 3, time.Second, n.options.Log)
	n.cuts = &cuts.Transport{NetworkTransport: tcp}
	return config, snapshots, nil
}

// hidden is a wrapper that loses the optional interfaces of the wrapped transport.
type hidden struct{ raft.Transport }

func (n *Node) transport() raft.Transport {
	if n.options.HidePreVote {
		return hidden{n.cuts}
	}
	return n.cuts
}

func (n *Node) bare(fsm raft.FSM, transport raft.Transport) (raft.FSM, raft.Transport) {
	var watchedFSM raft.FSM = n.machine
	var watchedTransport raft.Transport = n.cuts
	if n.options.BareFSM {
		fsm, watchedFSM = n.machine, nil
	}
	if n.options.BareTransport {
		transport, watchedTransport = n.cuts, nil
	}
	n.Watched = agent.Watch(watchedFSM, watchedTransport)
	if n.Watched.FSM != nil {
		fsm = n.Watched.FSM
	}
	if n.Watched.Transport != nil {
		transport = n.Watched.Transport
	}
	return fsm, transport
}

func (n *Node) bootstrap(transport raft.Transport) error {
	if !n.options.Bootstrap {
		return nil
	}
	own := raft.Server{ID: raft.ServerID(n.options.ID), Address: transport.LocalAddr()}
	err := n.Raft.BootstrapCluster(raft.Configuration{Servers: []raft.Server{own}}).Error()
	if errors.Is(err, raft.ErrCantBootstrap) {
		return nil
	}
	return err
}

// agentAddress returns the port after Raft's, like agent.PortOffset.
func agentAddress(address string) (string, error) {
	host, text, err := net.SplitHostPort(address)
	if err != nil {
		return "", err
	}
	port, err := strconv.Atoi(text)
	if err != nil {
		return "", err
	}
	return net.JoinHostPort(host, strconv.Itoa(port+1)), nil
}

func (n *Node) serve() error {
	address, err := agentAddress(n.options.Raft)
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	n.Origin = n.scheme() + "://" + address
	n.server = &http.Server{Handler: n.routes(), ReadHeaderTimeout: 5 * time.Second}
	if n.options.Certificate != "" {
		listener = tls.NewListener(listener, &tls.Config{GetCertificate: n.certificate})
	}
	go func() { _ = n.server.Serve(listener) }()
	go n.write()
	return nil
}

func (n *Node) scheme() string {
	if n.options.Certificate != "" {
		return "https"
	}
	return "http"
}

func (n *Node) certificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	certificate, err := tls.LoadX509KeyPair(n.options.Certificate, n.options.Key)
	return &certificate, err
}

// Close stops everything, a frozen state machine too.
func (n *Node) Close() error {
	n.end.Do(func() {
		close(n.ended)
		if n.server != nil {
			_ = n.server.Close()
		}
		if n.machine != nil {
			n.machine.freeze(false, 0)
		}
		if n.Agent != nil {
			n.Agent.Close()
		}
		if n.Starting != nil {
			n.Starting.Close()
		}
		if n.Raft != nil {
			n.closed = n.Raft.Shutdown().Error()
		}
		if n.cuts != nil {
			_ = n.cuts.Close()
		}
		if n.store != nil {
			_ = n.store.Close()
		}
	})
	return n.closed
}
