package agent

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"

	"github.com/lni/dragonboat/v4"

	"unpublished.invalid/quorate/agents/dragonboat/role"
	"unpublished.invalid/quorate/agents/go/protocol"
)

// fakePeer is another host's agent that returns the configured view.
type fakePeer struct{ view protocol.GroupView }

func (m *fakePeer) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	text := `{"group":"group-00001","member":"` + m.view.Member + `","state":"follower","term":2,"membership":{"revision":"3"}`
	if m.view.LastIndex != nil {
		text += `,"last_index":` + number(*m.view.LastIndex)
	}
	if m.view.ReadIndex != nil {
		text += `,"read_index":` + number(*m.view.ReadIndex)
	}
	if ready := m.view.Readiness; ready != nil {
		text += `,"readiness":{"phase":"` + ready.Phase + `","since_ms":` + number(ready.SinceMS) + `}`
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write([]byte(text + "}"))
}

// newTestLeader returns the agent of a shard's leader, with two followers and the learner host-4.
func newTestLeader(t *testing.T) (*Agent, *fakeLibrary, map[string]*fakePeer) {
	t.Helper()
	a, library, _ := newTestAgent(t, 1)
	at := fakeLastIndex(1)
	others := map[string]*fakePeer{}
	addresses := maps.Clone(voters)
	addresses[4] = "10.0.0.4:63000"
	for replica, name := range map[uint64]string{2: "host-2", 3: "host-3", 4: "host-4"} {
		other := &fakePeer{protocol.GroupView{Member: name, LastIndex: &at, ReadIndex: &at}}
		others[name] = other
		server := httptest.NewServer(other)
		t.Cleanup(server.Close)
		host := Host{Name: name, RaftAddress: addresses[replica], AgentAddress: server.URL}
		a.hosts.updateFromHost(host)
	}
	a.options.Limits.RetryTimeout = 200 * time.Millisecond
	library.members = &role.Membership{Index: 3, Voters: maps.Clone(voters), NonVotings: map[uint64]string{4: addresses[4]}}
	a.poll()
	return a, library, others
}

func number(n uint64) string { return strconv.FormatUint(n, 10) }

func applyPromotion(m *role.Membership) {
	m.Index, m.Voters, m.NonVotings = 9, maps.Clone(voters), nil
	m.Voters[4] = "10.0.0.4:63000"
}

func raiseIndex(m *role.Membership) { m.Index = 9 }

// The reported outcome depends only on the membership, not on Raft's response.
func TestReadsOutcomeFromMembership(t *testing.T) {
	for _, c := range []struct {
		name   string
		answer error
		effect func(*role.Membership)
		code   string
	}{
		{"done", nil, applyPromotion, ""},
		{"done, but Raft reported a timeout", dragonboat.ErrTimeout, applyPromotion, ""},
		{"done, but Raft reported a closed shard", dragonboat.ErrShardClosed, applyPromotion, ""},
		{"dropped by the leader without a response", dragonboat.ErrTimeout, nil, "unknown"},
		{"dropped before the log", dragonboat.ErrShardNotReady, nil, "no-quorum"},
		{"rejected, the membership moved", dragonboat.ErrRejected, raiseIndex, "revision-moved"},
		{"rejected, the membership is the same", dragonboat.ErrRejected, nil, "refused-by-core"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			a, library, _ := newTestLeader(t)
			library.answer, library.effect = c.answer, c.effect
			receipt, err := a.Change(context.Background(), "group-00001",
				protocol.ChangeRequest{Action: protocol.Promote, Member: "host-4", ExpectedRevision: "3"})
			if got := codeOf(err); got != c.code {
				t.Fatalf("%q instead of %q: %+v", got, c.code, err)
			}
			if library.changes != 1 {
				t.Fatalf("sent %d times", library.changes)
			}
			if c.code == "" && (receipt.Revision != "9" || receipt.Outcome != protocol.Done) {
				t.Fatalf("%+v", receipt)
			}
		})
	}
}

func codeOf(err error) string {
	var refused *protocol.Refusal
	if errors.As(err, &refused) {
		return refused.Code
	}
	if err != nil {
		return err.Error()
	}
	return ""
}

// setReadiness makes host-2 report this startup phase.
func setReadiness(phase string, sinceMS uint64) func(*Agent, map[string]*fakePeer) {
	return func(_ *Agent, m map[string]*fakePeer) {
		m["host-2"].view.Readiness = &protocol.Readiness{Phase: phase, SinceMS: sinceMS}
	}
}

// A change that a rule forbids is not sent to Raft.
func TestDoesNotSendForbiddenChanges(t *testing.T) {
	far := fakeLastIndex(1) - 200
	for _, c := range []struct {
		name     string
		setup    func(*Agent, map[string]*fakePeer)
		action   protocol.Action
		member   string
		revision string
		code     string
	}{
		{"an older membership", nil, protocol.Promote, "host-4", "2", "revision-moved"},
		{"a learner without contact", func(_ *Agent, m map[string]*fakePeer) { m["host-4"].view.ReadIndex = nil }, protocol.Promote, "host-4", "3", "not-heard"},
		{"a learner with a large lag", func(_ *Agent, m map[string]*fakePeer) { m["host-4"].view.LastIndex = &far }, protocol.Promote, "host-4", "3", "not-level"},
		{"another host at the learner's address", func(_ *Agent, m map[string]*fakePeer) { m["host-4"].view.Member = "host-9" }, protocol.Promote, "host-4", "3", "not-heard"},
		{"a voter", nil, protocol.Promote, "host-2", "3", "already-voter"},
		{"an unknown member", nil, protocol.Remove, "host-9", "3", "member-unknown"},
		{"the leader", nil, protocol.Remove, "host-1", "3", "is-leader"},
		{"one of two reachable voters", func(_ *Agent, m map[string]*fakePeer) { m["host-2"].view.ReadIndex = nil }, protocol.Remove, "host-3", "3", "majority-at-risk"},
		{"leadership to a learner", nil, protocol.Transfer, "host-4", "3", "not-a-voter"},
		{"leadership to the leader", nil, protocol.Transfer, "host-1", "3", "already-leader"},
		{"leadership to a voter with a large lag", func(_ *Agent, m map[string]*fakePeer) { m["host-2"].view.LastIndex = &far }, protocol.Transfer, "host-2", "3", "not-level"},
		{"leadership to a voter that has just started", setReadiness("ready", 2900), protocol.Transfer, "host-2", "3", "just-started"},
		{"leadership to a voter that is not ready", setReadiness("catching-up", 60_000), protocol.Transfer, "host-2", "3", "just-started"},
		{"a transfer without effect", setReadiness("ready", 3000), protocol.Transfer, "host-2", "3", "transfer-not-taken"},
		{"a demotion", nil, protocol.Demote, "host-2", "3", "not-supported"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			a, library, members := newTestLeader(t)
			if c.setup != nil {
				c.setup(a, members)
			}
			_, err := a.Change(context.Background(), "group-00001",
				protocol.ChangeRequest{Action: c.action, Member: c.member, ExpectedRevision: c.revision})
			if got := codeOf(err); got != c.code || library.changes != 0 {
				t.Fatalf("%q instead of %q, %d changes sent: %v", got, c.code, library.changes, err)
			}
		})
	}
}

func TestUpdatesAddressOfMovedAgent(t *testing.T) {
	d := newDirectory(t.TempDir(), []Host{{Name: "host-2", RaftAddress: "10.0.0.2:1", AgentAddress: "http://127.0.0.1:1"}})
	d.addUnknown([]Host{{Name: "host-2", RaftAddress: "10.0.0.2:1", AgentAddress: "http://127.0.0.1:2"}})
	if d.byAddress("10.0.0.2:1").AgentAddress != "http://127.0.0.1:1" {
		t.Fatal("another host's report replaced a known address")
	}
	d.updateFromHost(Host{Name: "host-9", RaftAddress: "10.0.0.2:1", AgentAddress: "http://127.0.0.1:3"})
	if d.byAddress("10.0.0.2:1").AgentAddress != "http://127.0.0.1:1" {
		t.Fatal("a host with another name replaced a known address")
	}
	d.updateFromHost(Host{Name: "host-2", RaftAddress: "10.0.0.2:1", AgentAddress: "http://127.0.0.1:3"})
	if d.byAddress("10.0.0.2:1").AgentAddress != "http://127.0.0.1:3" {
		t.Fatal("the host's own report was ignored")
	}
	if name := d.byAddress("10.0.0.7:1").Name; name != "10.0.0.7:1" {
		t.Fatal(name)
	}
}
