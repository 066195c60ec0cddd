package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lni/dragonboat/v4/raftio"

	"unpublished.invalid/quorate/agents/dragonboat/role"
	"unpublished.invalid/quorate/agents/go/protocol"
)

// hostListener is the host's own listener. It must receive every event although the agent listens too.
type hostListener struct{ lastCall string }

func (o *hostListener) LeaderUpdated(raftio.LeaderInfo)   { o.lastCall = "LeaderUpdated" }
func (o *hostListener) NodeHostShuttingDown()             { o.lastCall = "NodeHostShuttingDown" }
func (o *hostListener) NodeUnloaded(raftio.NodeInfo)      { o.lastCall = "NodeUnloaded" }
func (o *hostListener) NodeDeleted(raftio.NodeInfo)       { o.lastCall = "NodeDeleted" }
func (o *hostListener) NodeReady(raftio.NodeInfo)         { o.lastCall = "NodeReady" }
func (o *hostListener) MembershipChanged(raftio.NodeInfo) { o.lastCall = "MembershipChanged" }
func (o *hostListener) ConnectionEstablished(raftio.ConnectionInfo) {
	o.lastCall = "ConnectionEstablished"
}
func (o *hostListener) ConnectionFailed(raftio.ConnectionInfo)  { o.lastCall = "ConnectionFailed" }
func (o *hostListener) SendSnapshotStarted(raftio.SnapshotInfo) { o.lastCall = "SendSnapshotStarted" }
func (o *hostListener) SendSnapshotCompleted(raftio.SnapshotInfo) {
	o.lastCall = "SendSnapshotCompleted"
}
func (o *hostListener) SendSnapshotAborted(raftio.SnapshotInfo) { o.lastCall = "SendSnapshotAborted" }
func (o *hostListener) SnapshotReceived(raftio.SnapshotInfo)    { o.lastCall = "SnapshotReceived" }
func (o *hostListener) SnapshotRecovered(raftio.SnapshotInfo)   { o.lastCall = "SnapshotRecovered" }
func (o *hostListener) SnapshotCreated(raftio.SnapshotInfo)     { o.lastCall = "SnapshotCreated" }
func (o *hostListener) SnapshotCompacted(raftio.SnapshotInfo)   { o.lastCall = "SnapshotCompacted" }
func (o *hostListener) LogCompacted(raftio.EntryInfo)           { o.lastCall = "LogCompacted" }
func (o *hostListener) LogDBCompacted(raftio.EntryInfo)         { o.lastCall = "LogDBCompacted" }

func TestForwardsAllEventsToHostListener(t *testing.T) {
	a, _, _ := newTestAgent(t, 1)
	host := &hostListener{}
	raft, system := reflect.TypeFor[raftio.IRaftEventListener](), reflect.TypeFor[raftio.ISystemEventListener]()
	for _, c := range []struct {
		calls                         reflect.Type
		withListener, withoutListener any
	}{{raft, a.RaftListener(host), a.RaftListener(nil)}, {system, a.SystemListener(host), a.SystemListener(nil)}} {
		for n := range c.calls.NumMethod() {
			call := c.calls.Method(n)
			var arguments []reflect.Value
			for in := range call.Type.NumIn() {
				arguments = append(arguments, reflect.Zero(call.Type.In(in)))
			}
			host.lastCall = ""
			reflect.ValueOf(c.withListener).MethodByName(call.Name).Call(arguments)
			if host.lastCall != call.Name {
				t.Errorf("%s: called %q", call.Name, host.lastCall)
			}
			// The agent also works without a listener of the host.
			reflect.ValueOf(c.withoutListener).MethodByName(call.Name).Call(arguments)
		}
	}
}

// panickingProgram is a program whose methods panic while now is true.
type panickingProgram struct {
	program
	now *atomic.Bool
}

func (b panickingProgram) GroupName(shard uint64) string {
	if b.now.Load() {
		panic("a bug in the host program")
	}
	return b.program.GroupName(shard)
}

// logBuffer is a log that can be read while it is written.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (k *logBuffer) Write(data []byte) (int, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.text.Write(data)
}

func (k *logBuffer) contains(what string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return strings.Contains(k.text.String(), what)
}

func TestRecoversPanicOfProgram(t *testing.T) {
	var now atomic.Bool
	log := &logBuffer{}
	a, err := New(panickingProgram{now: &now}, Options{
		Cluster: "c1", Member: "host-1", Records: t.TempDir(), Log: slog.New(slog.NewTextHandler(log, nil)),
		Server: protocol.Options{ChangeTokens: []protocol.Token{protocol.NewToken("secret")}},
	})
	if err != nil {
		t.Fatal(err)
	}
	library := newFakeLibrary(1)
	if err := a.attach(library, time.Millisecond); err != nil {
		t.Fatal(err)
	}
	now.Store(true)
	ctx, end := context.WithCancel(context.Background())
	ran := make(chan struct{})
	go func() { defer close(ran); a.Run(ctx) }()
	defer func() { end(); <-ran }()
	eventually(t, "the failed part restarts", func() bool { return log.contains("restarting") })
	if answer := call(a, http.MethodGet, "groups/group-00001", ""); answer.Code != http.StatusInternalServerError {
		t.Error(answer.Code)
	}
	now.Store(false)
	eventually(t, "the group is in the table", func() bool { return len(a.table.Since("").Groups) == 1 })
	if answer := call(a, http.MethodGet, "groups/group-00001", ""); answer.Code != http.StatusOK {
		t.Error(answer.Code, answer.Body)
	}
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !holds(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("timed out: " + what)
		}
	}
}

// call returns the response of the agent's handler to a caller with all rights.
func call(a *Agent, method, path, body string) *httptest.ResponseRecorder {
	request := httptest.NewRequest(method, protocol.Base+"/"+path, strings.NewReader(body))
	request.Header.Set("Authorization", "Bearer secret")
	answer := httptest.NewRecorder()
	a.Handler().ServeHTTP(answer, request)
	return answer
}

func TestAnswersPeersOnlyAboutOwnCluster(t *testing.T) {
	a, _, _ := newTestAgent(t, 1)
	a.poll()
	at := func(address string) string { return `"membership":{"ccid":4,"non_votings":{"7":"` + address + `"}}` }
	for _, c := range []struct{ method, path, body, want string }{
		{"GET", "dragonboat/reports?cluster=c2", "", "newcomer-other-cluster"},
		{"GET", "dragonboat/reports?cluster=c1&shard=x", "", "malformed"},
		{"GET", "dragonboat/reports?cluster=c1&shard=1", "", `"member":"host-1"`},
		{"POST", "dragonboat/groups/nothing/join", "{}", "unknown-group"},
		{"POST", "dragonboat/groups/group-00001/join", "{", "malformed"},
		{"POST", "dragonboat/groups/group-00001/join", `{"kind":"joined-non-voting"}`, "malformed"},
		{"POST", "dragonboat/groups/group-00001/join", `{"replica":7,"kind":"witness",` + at(voters[1]) + `}`, "malformed"},
		{"POST", "dragonboat/groups/group-00001/join", `{"replica":7,"kind":"joined-non-voting"}`, "newcomer-other-id"},
		{"POST", "dragonboat/groups/group-00001/join", `{"replica":7,"kind":"joined-non-voting",` + at("10.9.9.9:1") + `}`, "newcomer-other-id"},
		{"POST", "dragonboat/groups/group-00001/join", `{"replica":8,"kind":"joined-non-voting",` + at(voters[1]) + `}`, "newcomer-other-id"},
		{"POST", "dragonboat/groups/group-00001/stop", "", "not-removed"},
	} {
		if answer := call(a, c.method, c.path, c.body); !strings.Contains(answer.Body.String(), c.want) {
			t.Errorf("%s %s: %s", c.path, c.body, answer.Body)
		}
	}
}

// fakeRegistry is an in-memory registry.
type fakeRegistry struct {
	entries  map[role.Key]role.Entry
	err      error
	writeErr error
}

func (n *fakeRegistry) Entries(context.Context) (map[role.Key]role.Entry, map[role.Key]string, error) {
	return n.entries, nil, n.err
}

func (n *fakeRegistry) Write(_ context.Context, key role.Key, entry role.Entry) error {
	if n.writeErr == nil {
		n.entries[key] = entry
	}
	return n.writeErr
}

func TestNewReplicaGetsUnusedID(t *testing.T) {
	const target = "10.0.0.9:63000"
	a, _, _ := newTestAgent(t, 1)
	c := &change{agent: a, attached: a.attached.Load(), shard: 1, ctx: context.Background()}
	allocate := func() (uint64, string) {
		t.Helper()
		replica, refused := c.allocateReplica(target)
		if refused != nil {
			return 0, refused.Code
		}
		return replica, ""
	}
	for _, m := range []struct {
		basis *role.Membership
		want  uint64
	}{
		{&role.Membership{Voters: voters}, 4},
		{&role.Membership{Voters: voters, NonVotings: map[uint64]string{5: ""}}, 6},
		{&role.Membership{Voters: voters, Witnesses: map[uint64]string{6: ""}}, 7},
		{&role.Membership{Voters: voters, NonVotings: map[uint64]string{5: ""}, Removed: []uint64{9, 4}}, 10},
	} {
		c.basis = m.basis
		if replica, code := allocate(); replica != m.want {
			t.Errorf("%d %s instead of %d", replica, code, m.want)
		}
	}
	// The registry lists an ID that the shard no longer has. The plan is written there before the
	// change is sent to Raft.
	registry := &fakeRegistry{entries: map[role.Key]role.Entry{{Shard: 1, Replica: 11}: {State: role.Removed}, {Shard: 2, Replica: 40}: {}}}
	a.options.Registry = registry
	if replica, code := allocate(); replica != 12 {
		t.Fatal(replica, code)
	}
	if planned := registry.entries[role.Key{Shard: 1, Replica: 12}]; planned.State != role.Planned || planned.Target != target || planned.Kind != role.JoinedNonVoting {
		t.Fatalf("%+v", planned)
	}
	registry.writeErr = role.ErrConflict
	if replica, code := allocate(); code != "registry-away" {
		t.Fatal(replica, code)
	}
	registry.err = errors.New("no route")
	if replica, code := allocate(); code != "registry-away" {
		t.Fatal(replica, code)
	}
}

type unordered struct{ program }

func (unordered) Ordered(uint64) bool { return false }

func TestAgentComparesMembershipOfUnorderedShard(t *testing.T) {
	a, library, _ := newTestLeader(t)
	c := &change{agent: a, attached: a.attached.Load(), shard: 1, ctx: context.Background(), basis: &role.Membership{Index: 3}}
	sent := 0
	submit := func() error {
		return c.submit(func(_ context.Context, revision uint64) error {
			if sent++; revision != 3 {
				t.Errorf("sent with %d", revision)
			}
			return nil
		})
	}
	a.program = unordered{}
	if err := submit(); err != nil || sent != 1 {
		t.Fatal(err, sent)
	}
	// The membership changes between the poll and the proposal.
	raiseIndex(library.members)
	if err := submit(); !errors.Is(err, errMembershipChanged) || sent != 1 {
		t.Fatal(err, sent)
	}
	// For an ordered shard, Raft compares the membership.
	a.program = program{}
	if err := submit(); err != nil || sent != 2 {
		t.Fatal(err, sent)
	}
}

func TestSnapshotStaysInItsFolder(t *testing.T) {
	a, _, _ := newTestAgent(t, 1)
	a.options.Snapshots = t.TempDir()
	seen := map[string]string{}
	for _, group := range []string{"default", ".", "..", "../up", "/etc", "a/b", "a%2Fb", "..."} {
		option, folder, refused := a.snapshotPlace(group)
		if refused != nil || filepath.Dir(folder) != a.options.Snapshots || option.ExportPath != folder || !option.Exported {
			t.Errorf("%s: %s %v", group, folder, refused)
		}
		if other, used := seen[folder]; used {
			t.Errorf("%s and %s share %s", group, other, folder)
		}
		seen[folder] = group
	}
}

func TestLimitsDirectoryOfHosts(t *testing.T) {
	d := newDirectory(t.TempDir(), nil)
	var hosts []Host
	for n := range 2 * maxHosts {
		hosts = append(hosts, Host{Name: fmt.Sprint("host-", n), RaftAddress: fmt.Sprint("10.0.0.1:", n)})
	}
	d.addUnknown(hosts)
	d.updateFromHost(Host{Name: "one-more", RaftAddress: "10.0.0.2:1"})
	if known := len(d.all()); known != maxHosts {
		t.Fatal(known)
	}
}

func TestRefusesStartBeforeAttach(t *testing.T) {
	a, err := New(program{}, Options{
		Cluster: "c1", Member: "host-1", Records: t.TempDir(), Log: slog.New(slog.NewTextHandler(io.Discard, nil)),
		Server: protocol.Options{ChangeTokens: []protocol.Token{protocol.NewToken("secret")}},
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := a.Start(context.Background(), role.Key{Shard: 1, Replica: 1}); !errors.Is(err, ErrNotAttached) {
		t.Error(err)
	}
	if _, err := a.Assigned(context.Background()); !errors.Is(err, ErrNotAttached) {
		t.Error(err)
	}
	a.Run(context.Background()) // Returns at once.
	for path, status := range map[string]int{"identity": 200, "groups": 200, "groups/group-00001": 404} {
		if answer := call(a, http.MethodGet, path, ""); answer.Code != status {
			t.Errorf("%s: %d", path, answer.Code)
		}
	}
}

// A voter that did not receive its own removal may still name its leader; only its reads fail.
func TestFindsRemovedVoterThatNamesLeader(t *testing.T) {
	a, _, _ := newTestAgent(t, 1)
	a.poll()
	gone := &role.Membership{Index: 9, Voters: map[uint64]string{2: voters[2], 3: voters[3]}, Removed: []uint64{1}}
	report := func() string { state, _ := a.replica(1); return state.removalReportedBy }
	if a.markRemoved(1, 1, "host-2", gone); report() != "" {
		t.Fatal("it can read but was reported as removed")
	}
	a.recordRead(1, time.Now().Add(-2*leaderlessLimit), false)
	a.markRemoved(1, 1, "host-2", gone)
	if a.poll(); !strings.Contains(report(), "host-2") {
		t.Fatal("it was not found, or was lost at the next poll")
	}
	// A replica that can read is a member.
	a.recordRead(1, time.Now(), true)
	if a.poll(); report() != "" {
		t.Fatal(report())
	}
}
