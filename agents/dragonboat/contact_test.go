package agent

import (
	"context"
	"errors"
	"testing"

	"unpublished.invalid/quorate/agents/go/protocol"
)

func (m *fakeLibrary) Ping(context.Context, string) error { return errors.ErrUnsupported }

type pingingLibrary struct {
	library
	result error
}

func (p pingingLibrary) Ping(context.Context, string) error { return p.result }

func TestRaftPortDecidesWhetherHostIsSilent(t *testing.T) {
	_, _, other := newTestAgent(t, 1)
	const closed = "http://127.0.0.1:1"
	for _, c := range []struct {
		name, agent string
		ping        error
		want        string
	}{
		{"only the agent fails", closed, nil, "answers"},
		{"only Raft fails", other.URL, context.DeadlineExceeded, "silent"},
		{"both fail", closed, context.DeadlineExceeded, "silent"},
		{"other transport, agent answers", other.URL, errors.ErrUnsupported, "answers"},
		{"other transport, agent fails", closed, errors.ErrUnsupported, "silent"},
		{"other transport, no agent", "", errors.ErrUnsupported, "unknown"},
	} {
		a, library, _ := newTestAgent(t, 1)
		a.attached.Load().library = pingingLibrary{library, c.ping}
		a.hosts.updateFromHost(Host{Name: "host-2", RaftAddress: voters[2], AgentAddress: c.agent})
		members := []protocol.Member{{ID: "host-1", Address: voters[1]}, {ID: "host-2", Address: voters[2]}}
		a.activity(members)
		a.checkContacts(t.Context())
		if lines := a.activity(members); len(lines) != 1 || lines[0].State != c.want {
			t.Errorf("%s: %+v", c.name, lines)
		}
	}
}
