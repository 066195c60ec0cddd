package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/Jille/raftadmin/proto"
	"github.com/hashicorp/raft"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

// credentials returns the TLS options of raftadmin, if configured.
func (o options) credentials() ([]grpc.ServerOption, error) {
	if o.certificate == "" {
		return nil, nil
	}
	own, err := tls.LoadX509KeyPair(o.certificate, o.key)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{Certificates: []tls.Certificate{own}, MinVersion: tls.VersionTLS12}
	if o.clients != "" {
		authority, err := os.ReadFile(o.clients)
		if err != nil {
			return nil, err
		}
		config.ClientCAs = x509.NewCertPool()
		if !config.ClientCAs.AppendCertsFromPEM(authority) {
			return nil, fmt.Errorf("no certificate in %s", o.clients)
		}
		config.ClientAuth = tls.RequireAndVerifyClientCert
	}
	return []grpc.ServerOption{grpc.Creds(credentials.NewTLS(config))}, nil
}

// operations tracks the unreleased operation tokens and counts the calls of every method.
type operations struct {
	mutex  sync.Mutex
	open   map[string]bool
	called map[string]int
}

func (o *operations) count(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	answer, err := handle(ctx, request)
	o.mutex.Lock()
	defer o.mutex.Unlock()
	if o.open == nil {
		o.open, o.called = map[string]bool{}, map[string]int{}
	}
	o.called[info.FullMethod]++
	if future, ok := answer.(*proto.Future); ok && err == nil {
		o.open[future.GetOperationToken()] = true
	}
	if future, ok := request.(*proto.Future); ok && info.FullMethod == "/RaftAdmin/Forget" {
		delete(o.open, future.GetOperationToken())
	}
	return answer, err
}

// raftStatus is the state that Raft itself reports, without raftadmin, and the calls of raftadmin.
type raftStatus struct {
	Stats   map[string]string `json:"stats"`
	Servers []raft.Server     `json:"servers"`
	Leader  raft.ServerID     `json:"leader"`
	Applied uint64            `json:"applied_by_machine"`
	Open    int               `json:"open_operations"`
	Called  map[string]int    `json:"called"`
}

func (n *node) status() raftStatus {
	result := raftStatus{Stats: n.raft.Stats(), Applied: n.machine.applied(), Called: map[string]int{}}
	_, result.Leader = n.raft.LeaderWithID()
	if future := n.raft.GetConfiguration(); future.Error() == nil {
		result.Servers = future.Configuration().Servers
	}
	n.operations.mutex.Lock()
	defer n.operations.mutex.Unlock()
	result.Open = len(n.operations.open)
	for method, times := range n.operations.called {
		result.Called[method] = times
	}
	return result
}

// switches sets the faults and the load of a node. Missing fields disable them.
type switches struct {
	// Cut drops all messages from this node to these members.
	Cut []raft.ServerID `json:"cut"`
	// ApplyDelayMS delays the application of each entry.
	ApplyDelayMS int `json:"apply_delay_ms"`
	// PerSecond is the number of entries that this node writes per second while it leads.
	PerSecond int64 `json:"per_second"`
}

func (n *node) set(settings switches) {
	n.cuts.Set(settings.Cut)
	n.machine.slow(time.Duration(settings.ApplyDelayMS) * time.Millisecond)
	n.load.Store(settings.PerSecond)
}

// serveControl serves the test hooks on a separate port.
func (n *node) serveControl() error {
	listener, err := net.Listen("tcp", n.options.control)
	if err != nil {
		return err
	}
	n.controlAddress = listener.Addr().String()
	mux := http.NewServeMux()
	mux.HandleFunc("GET /words", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(n.status())
	})
	mux.HandleFunc("POST /switches", func(w http.ResponseWriter, request *http.Request) {
		var settings switches
		if err := json.NewDecoder(request.Body).Decode(&settings); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		n.set(settings)
		w.WriteHeader(http.StatusNoContent)
	})
	mux.HandleFunc("PUT /kv/{key}", func(w http.ResponseWriter, request *http.Request) {
		value, err := io.ReadAll(io.LimitReader(request.Body, 1<<20))
		if err == nil {
			err = n.raft.Apply(value, time.Second).Error()
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 5 * time.Second}
	go func() {
		<-n.ended
		_ = server.Close()
	}()
	go func() { _ = server.Serve(listener) }()
	return nil
}
