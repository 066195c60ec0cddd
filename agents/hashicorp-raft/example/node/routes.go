package node

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/hashicorp/raft"

	"unpublished.invalid/quorate/agents/go/protocol"
	agent "unpublished.invalid/quorate/agents/hashicorp-raft"
	"unpublished.invalid/quorate/agents/hashicorp-raft/startup"
)

// Faults are the fault switches of a node; missing ones are off.
type Faults struct {
	// FreezeApply makes the next call of the state machine block.
	FreezeApply bool `json:"freeze_apply"`
	// ApplyDelayMS slows each entry down.
	ApplyDelayMS int `json:"apply_delay_ms"`
	// Cut drops everything that this node sends to these members.
	Cut []raft.ServerID `json:"cut"`
	// DropEntries drops the entries that this node sends to these members; heartbeats pass.
	DropEntries []raft.ServerID `json:"drop_entries"`
	// StopCore shuts Raft down; the process and its agent continue.
	StopCore bool `json:"stop_core"`
}

// Set switches faults on and off.
func (n *Node) Set(faults Faults) {
	n.machine.freeze(faults.FreezeApply, time.Duration(faults.ApplyDelayMS)*time.Millisecond)
	n.cuts.Set(faults.Cut)
	n.cuts.DropEntries(faults.DropEntries)
	if faults.StopCore {
		n.Raft.Shutdown()
	}
}

// Load makes this node write this many entries a second while it leads; zero stops it.
func (n *Node) Load(perSecond int64) { n.load.Store(perSecond) }

// Put writes one value; only the leader can.
func (n *Node) Put(key, value string) error {
	request, err := json.Marshal(command{key, value})
	if err != nil {
		return err
	}
	return n.Raft.Apply(request, 5*time.Second).Error()
}

// PutMany writes count values at once and waits for the last.
func (n *Node) PutMany(prefix string, count int) error {
	var last raft.ApplyFuture
	for i := range count {
		request, err := json.Marshal(command{fmt.Sprintf("%s-%d", prefix, i), "v"})
		if err != nil {
			return err
		}
		last = n.Raft.Apply(request, 10*time.Second)
	}
	if last == nil {
		return nil
	}
	return last.Error()
}

// Get reads from this node's own state machine.
func (n *Node) Get(key string) (string, bool) { return n.machine.get(key) }

// Applied counts the entries that the state machine has applied since it began.
func (n *Node) Applied() uint64 { return n.machine.applied() }

func (n *Node) write() {
	every := time.NewTicker(20 * time.Millisecond)
	defer every.Stop()
	var owed float64
	for round := 0; ; round++ {
		select {
		case <-n.ended:
			return
		case <-every.C:
		}
		if n.Raft.State() != raft.Leader {
			owed = 0
			continue
		}
		for owed += float64(n.load.Load()) / 50; owed >= 1; owed-- {
			request, err := json.Marshal(command{fmt.Sprintf("load-%d", round%1000), "v"})
			if err == nil {
				n.Raft.Apply(request, time.Second)
			}
		}
	}
}

func (n *Node) routes() http.Handler {
	mux := http.NewServeMux()
	mux.Handle(protocol.Base+"/", n.Agent.Handler())
	mux.Handle("GET /live", startup.Live())
	mux.Handle("GET /ready", n.Starting.ReadyHandler())
	mux.Handle("GET /kv/{key}", n.guarded(http.HandlerFunc(n.read)))
	mux.HandleFunc("PUT /kv/{key}", n.writeValue)
	mux.HandleFunc("GET /raft", n.serveLibraryState)
	mux.Handle("POST /faults", n.mayChange(n.switchFaults))
	mux.Handle("POST /load", n.mayChange(n.switchLoad))
	return mux
}

// guarded puts the guard of the requested level before a handler: ?level=stale, bounded, leader,
// verified, linearizable (the default).
func (n *Node) guarded(next http.Handler) http.Handler {
	levels := map[string]startup.Level{
		"stale": startup.AnyState(), "bounded": startup.Bounded(2*time.Second, 100),
		"leader": startup.OnLeader(), "verified": startup.VerifiedLeader(),
		"": startup.Linearizable(), "linearizable": startup.Linearizable(),
	}
	guards := map[string]http.Handler{}
	for name, level := range levels {
		guards[name] = n.Starting.Guard(level, startup.GuardOptions{Redirect: toAgent})(next)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		guard, known := guards[request.URL.Query().Get("level")]
		if !known {
			http.Error(w, "no such level", http.StatusBadRequest)
			return
		}
		guard.ServeHTTP(w, request)
	})
}

func toAgent(leader raft.ServerID, address raft.ServerAddress, request *http.Request) string {
	origin := agent.PortOffset("http", 1)(raft.Server{ID: leader, Address: address})
	if origin == "" {
		return ""
	}
	return origin + request.URL.RequestURI()
}

func (n *Node) read(w http.ResponseWriter, request *http.Request) {
	n.requests.CountRead()
	value, known := n.Get(request.PathValue("key"))
	if !known {
		http.NotFound(w, request)
		return
	}
	_, _ = io.WriteString(w, value)
}

func (n *Node) writeValue(w http.ResponseWriter, request *http.Request) {
	value, err := io.ReadAll(http.MaxBytesReader(w, request.Body, 1<<16))
	if err != nil {
		http.Error(w, "too large", http.StatusRequestEntityTooLarge)
		return
	}
	if err := n.Put(request.PathValue("key"), string(value)); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	n.requests.CountWrite()
	w.WriteHeader(http.StatusNoContent)
}

// LibraryState is Raft's own state, for comparison with the agent's reports.
type LibraryState struct {
	Stats   map[string]string `json:"stats"`
	Servers []raft.Server     `json:"servers"`
	Leader  raft.ServerID     `json:"leader"`
	Applied uint64            `json:"applied_by_machine"`
}

// LibraryState returns Raft's own state.
func (n *Node) LibraryState() LibraryState {
	state := LibraryState{Stats: n.Raft.Stats(), Applied: n.Applied()}
	_, state.Leader = n.Raft.LeaderWithID()
	if future := n.Raft.GetConfiguration(); future.Error() == nil {
		state.Servers = future.Configuration().Servers
	}
	return state
}

func (n *Node) serveLibraryState(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(n.LibraryState())
}

func (n *Node) switchFaults(w http.ResponseWriter, request *http.Request) {
	var faults Faults
	if err := json.NewDecoder(request.Body).Decode(&faults); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	n.Set(faults)
	w.WriteHeader(http.StatusNoContent)
}

func (n *Node) switchLoad(w http.ResponseWriter, request *http.Request) {
	var body struct {
		PerSecond int64 `json:"per_second"`
	}
	if err := json.NewDecoder(request.Body).Decode(&body); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	n.Load(body.PerSecond)
	w.WriteHeader(http.StatusNoContent)
}

// mayChange accepts only the change token.
func (n *Node) mayChange(next http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		ctx, cancel := context.WithTimeout(request.Context(), 5*time.Second)
		defer cancel()
		if !protocol.HasToken(request, protocol.NewToken(n.options.Token)) {
			http.Error(w, "the change token is needed", http.StatusUnauthorized)
			return
		}
		next(w, request.WithContext(ctx))
	})
}
