package agent

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"unpublished.invalid/quorate/agents/dragonboat/role"
	"unpublished.invalid/quorate/agents/go/protocol"
)

const (
	// peerStatusTimeout is the timeout of a status request to another agent.
	peerStatusTimeout = 600 * time.Millisecond
	// joinTimeout is how long a new member's agent may take to start a replica.
	joinTimeout = 4 * time.Second
	// leaderlessLimit is how long a replica may be without a leader before the agent asks the other
	// hosts whether it was removed.
	leaderlessLimit = 3 * time.Second
	// maxOrphanChecks is the maximum number of replicas in one such request.
	maxOrphanChecks = 100
)

// shardReport is what this host knows about a shard: its membership, how its replicas joined if this
// host has recorded that, and which of them have started.
type shardReport struct {
	Shard      uint64               `json:"shard"`
	Kinds      map[uint64]role.Kind `json:"kinds,omitempty"`
	Membership *role.Membership     `json:"membership,omitempty"`
	Started    []uint64             `json:"started,omitempty"`
}

// peerResponse is the response of one agent to another.
type peerResponse struct {
	Cluster string        `json:"cluster"`
	Member  string        `json:"member"`
	Hosts   []Host        `json:"hosts"`
	Reports []shardReport `json:"reports"`
}

// joinRequest asks a new member's agent to start a replica whose addition was committed.
type joinRequest struct {
	Replica    uint64           `json:"replica"`
	Kind       role.Kind        `json:"kind"`
	Membership *role.Membership `json:"membership"`
	Hosts      []Host           `json:"hosts"`
}

type joinResponse struct {
	Started bool   `json:"started"`
	Reason  string `json:"why,omitempty"`
}

// peerRoutes returns the additional routes that only other Dragonboat agents call.
func (a *Agent) peerRoutes() []protocol.Call {
	return []protocol.Call{
		{Method: http.MethodGet, Path: "dragonboat/reports", Needs: protocol.MayChange, Serve: a.serveReports},
		{Method: http.MethodPost, Path: "dragonboat/groups/{group}/join", Needs: protocol.MayChange, Serve: a.serveJoin},
		{Method: http.MethodPost, Path: "dragonboat/groups/{group}/stop", Needs: protocol.MayChange, Serve: a.serveStop},
	}
}

// serveReports returns reports about the requested shards (`?shard=1&shard=2`), by default about all
// that this host knows.
func (a *Agent) serveReports(_ context.Context, request *http.Request) (any, *protocol.Refusal) {
	// The caller reports its own address, which may have changed. Only callers with the right to
	// change the cluster reach this route, so the report is trusted.
	query := request.URL.Query()
	if query.Get("cluster") != a.options.Cluster {
		return nil, protocol.Rule("newcomer-other-cluster", "This host belongs to another cluster.")
	}
	a.hosts.updateFromHost(Host{Name: query.Get("name"), RaftAddress: query.Get("raft"), AgentAddress: query.Get("agent")})
	var wanted []uint64
	for _, text := range query["shard"] {
		shard, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return nil, protocol.Malformed("`shard` is a number.")
		}
		wanted = append(wanted, shard)
	}
	return peerResponse{Cluster: a.options.Cluster, Member: a.options.Member, Hosts: a.hosts.all(), Reports: a.ownReports(wanted)}, nil
}

func (a *Agent) ownReports(wanted []uint64) []shardReport {
	reports := map[uint64]*shardReport{}
	take := func(shard uint64) *shardReport {
		if len(wanted) > 0 && !slices.Contains(wanted, shard) {
			return nil
		}
		if reports[shard] == nil {
			reports[shard] = &shardReport{Shard: shard, Kinds: map[uint64]role.Kind{}}
		}
		return reports[shard]
	}
	records, _ := a.records.All()
	for _, record := range records {
		if report := take(record.Shard); report != nil {
			report.Kinds[record.Replica] = record.Kind
			report.keepNewer(record.Membership)
			report.addStarted(record.StartedReplicas...)
			if record.Started {
				report.addStarted(record.Replica)
			}
		}
	}
	a.shards.mu.Lock()
	for shard, state := range a.shards.replicas {
		if report := take(shard); report != nil {
			report.keepNewer(state.membership)
			report.addStarted(state.info.ReplicaID)
		}
	}
	a.shards.mu.Unlock()
	answer := make([]shardReport, 0, len(reports))
	for _, report := range reports {
		answer = append(answer, *report)
	}
	return answer
}

func (report *shardReport) keepNewer(m *role.Membership) {
	if m != nil && (report.Membership == nil || m.Index > report.Membership.Index) {
		report.Membership = m
	}
}

func (report *shardReport) addStarted(replicas ...uint64) {
	for _, replica := range replicas {
		if !slices.Contains(report.Started, replica) {
			report.Started = append(report.Started, replica)
		}
	}
}

func (a *Agent) serveJoin(ctx context.Context, request *http.Request) (any, *protocol.Refusal) {
	attached := a.attached.Load()
	shard, known := a.program.Shard(request.PathValue("group"))
	if attached == nil || !known {
		return nil, protocol.UnknownGroup()
	}
	var join joinRequest
	if err := json.NewDecoder(request.Body).Decode(&join); err != nil || join.Replica == 0 || !join.Kind.Valid() {
		return nil, protocol.Malformed("`replica`, `kind` and `membership` are needed.")
	}
	own := attached.library.RaftAddress()
	if address, member := join.Membership.Address(join.Replica); !member || address != own {
		return nil, protocol.Rule("newcomer-other-id", fmt.Sprintf("Replica %d is not at %s in the membership that was sent.", join.Replica, own))
	}
	a.hosts.addUnknown(join.Hosts)
	outcome := attached.starter.Join(ctx, role.Key{Shard: shard, Replica: join.Replica}, join.Kind, join.Membership)
	a.poll()
	if !outcome.Started() {
		return joinResponse{Reason: outcome.String()}, nil
	}
	return joinResponse{Started: true}, nil
}

// serveStop stops a replica that was removed while this host was down, and nothing else.
func (a *Agent) serveStop(_ context.Context, request *http.Request) (any, *protocol.Refusal) {
	attached := a.attached.Load()
	shard, known := a.program.Shard(request.PathValue("group"))
	state, running := a.replica(shard)
	if attached == nil || !known || !running {
		return nil, protocol.UnknownGroup()
	}
	if state.removalReportedBy == "" {
		return nil, protocol.Rule("not-removed", "No host reports that this replica was removed. Only removed replicas can be stopped.")
	}
	if err := a.program.Stop(shard, state.info.ReplicaID); err != nil {
		return nil, protocol.AgentFault("The replica could not be stopped: " + err.Error())
	}
	attached.starter.MarkStopped(role.Key{Shard: shard, Replica: state.info.ReplicaID}, true)
	a.poll()
	return struct {
		Stopped bool `json:"stopped"`
	}{true}, nil
}

// otherHosts returns the other hosts that have an agent.
func (a *Agent) otherHosts() []Host {
	own := a.self()
	return slices.DeleteFunc(a.hosts.all(), func(host Host) bool {
		return host.AgentAddress == "" || host.Name == own.Name || host.RaftAddress == own.RaftAddress
	})
}

// askPeers requests reports from all other hosts in parallel, about these shards or, if there are
// none, about all. count is the number of hosts asked.
func (a *Agent) askPeers(ctx context.Context, shards []uint64) (answers []peerResponse, count int) {
	ctx, cancel := context.WithTimeout(ctx, peerStatusTimeout)
	defer cancel()
	own := a.self()
	query := url.Values{"cluster": {a.options.Cluster}, "name": {own.Name}, "raft": {own.RaftAddress}, "agent": {own.AgentAddress}}
	for _, shard := range shards {
		query.Add("shard", strconv.FormatUint(shard, 10))
	}
	path := "dragonboat/reports?" + query.Encode()
	otherHosts := a.otherHosts()
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, host := range otherHosts {
		asking.Go(func() {
			defer a.recoverPanic("asking " + host.Name)
			var answer peerResponse
			if err := a.options.Peer.Call(ctx, http.MethodGet, host.AgentAddress, path, nil, &answer); err != nil ||
				answer.Cluster != a.options.Cluster {
				return // Shards of another cluster have the same numbers.
			}
			mu.Lock()
			defer mu.Unlock()
			answers = append(answers, answer)
		})
	}
	asking.Wait()
	for _, answer := range answers {
		a.hosts.addUnknown(answer.Hosts)
	}
	return answers, len(otherHosts)
}

// peerReports implements role.Peers with the agents of the other hosts.
type peerReports struct{ agent *Agent }

func (p peerReports) Reports(ctx context.Context, shards []uint64) (map[role.Key][]role.PeerReport, int) {
	answers, count := p.agent.askPeers(ctx, shards)
	own := p.agent.self().RaftAddress
	found := map[role.Key][]role.PeerReport{}
	for _, answer := range answers {
		for _, report := range answer.Reports {
			for _, replica := range report.replicasAt(own) {
				key := role.Key{Shard: report.Shard, Replica: replica}
				found[key] = append(found[key], role.PeerReport{
					Host: answer.Member, Kind: report.Kinds[replica], Membership: report.Membership,
					HasStarted: slices.Contains(report.Started, replica),
				})
			}
		}
	}
	return found, count
}

// replicasAt returns the replicas in a report that may belong to the host at this Raft address: the
// member at the address, all removed replicas, and all that have started or have a recorded kind.
func (report *shardReport) replicasAt(address string) []uint64 {
	replicas := []uint64{}
	if report.Membership != nil {
		if replica, ok := report.Membership.ReplicaAt(address); ok {
			replicas = append(replicas, replica)
		}
		replicas = append(replicas, report.Membership.Removed...)
	}
	for _, replica := range slices.AppendSeq(slices.Clone(report.Started), maps.Keys(report.Kinds)) {
		if !slices.Contains(replicas, replica) {
			replicas = append(replicas, replica)
		}
	}
	return replicas
}

// checkOrphans asks the other hosts about isolated local replicas. A replica that was removed while
// this host was down never learns that and keeps running. The responses also contain the names of
// hosts of which only the Raft address is known.
func (a *Agent) checkOrphans(ctx context.Context) {
	var orphans []uint64
	replicas := map[uint64]uint64{}
	s := &a.shards
	s.mu.Lock()
	for shard, state := range s.replicas {
		if (state.isIsolated() && state.removalReportedBy == "" || a.hasUnknownHosts(state) || state.witness) && len(orphans) < maxOrphanChecks && time.Since(state.peersAskedAt) > leaderlessLimit {
			state.peersAskedAt = time.Now()
			orphans = append(orphans, shard)
			replicas[shard] = state.info.ReplicaID
		}
	}
	s.mu.Unlock()
	if len(orphans) == 0 {
		return
	}
	answers, _ := a.askPeers(ctx, orphans)
	for _, answer := range answers {
		for _, report := range answer.Reports {
			replica, ok := replicas[report.Shard]
			if ok {
				a.identifyWitness(report.Shard, report.Membership)
			}
			if ok && report.Membership.HasRemoved(replica) {
				a.markRemoved(report.Shard, replica, answer.Member, report.Membership)
			}
		}
	}
}

// identifyWitness stores the membership of a local witness as reported by other hosts, because a
// witness cannot read it.
func (a *Agent) identifyWitness(shard uint64, m *role.Membership) {
	a.shards.mu.Lock()
	defer a.shards.mu.Unlock()
	state := a.shards.replicas[shard]
	if state != nil && state.witness && m != nil && (state.membership == nil || m.Index > state.membership.Index) {
		state.membership = m
	}
}

func (a *Agent) hasUnknownHosts(state *replicaState) bool {
	if state.membership == nil {
		return false
	}
	for _, part := range []map[uint64]string{state.membership.Voters, state.membership.NonVotings, state.membership.Witnesses} {
		for _, address := range part {
			if !a.hosts.hasAddress(address) {
				return true
			}
		}
	}
	return false
}

func (a *Agent) markRemoved(shard, replica uint64, reporter string, m *role.Membership) {
	s := &a.shards
	s.mu.Lock()
	defer s.mu.Unlock()
	state := s.replicas[shard]
	if state == nil || state.info.ReplicaID != replica || !state.isIsolated() && !state.witness || m.Index <= state.info.ConfigChangeIndex {
		return
	}
	state.removalReportedBy = fmt.Sprintf("%s (configuration %d)", reporter, m.Index)
	// Saved for the next start, when the other hosts may be unreachable.
	_ = a.records.Learn(shard, replica, m)
}
