package agent

import (
	"github.com/hashicorp/raft"

	"unpublished.invalid/quorate/agents/go/protocol"
	"unpublished.invalid/quorate/agents/hashicorp-raft/startup"
)

// activity lists the last sign of life of every other member, with its source. A leader hears from
// every node it replicates to; a follower hears only from its leader.
func (a *Agent) activity(view *protocol.GroupView, servers []raft.Server) []protocol.Activity {
	table := []protocol.Activity{}
	for _, server := range servers {
		if server.ID == a.options.Member {
			continue
		}
		if view.State == protocol.Leader {
			table = append(table, a.heardByLeader(view, server.ID))
		} else {
			table = append(table, a.heardByFollower(view, server.ID))
		}
	}
	return table
}

func (a *Agent) heardByLeader(view *protocol.GroupView, id raft.ServerID) protocol.Activity {
	line := protocol.Activity{Member: string(id), State: "unknown", Source: "none"}
	if a.watched.peers == nil {
		return line
	}
	known, ok := a.watched.peers.of(id, view.Term)
	if !ok {
		return line
	}
	switch {
	case known.snapshots > 0:
		line.State = "receiving-snapshot"
	case known.contact == 0:
		line.State = "silent"
	case millisSince(known.contact) > 3*view.HeartbeatIntervalMS:
		// It answered this leader once and no longer does. Whether it runs is unknown.
		line.State = "silent"
	default:
		line.State = "answers"
	}
	if known.contact != 0 {
		line.Source = string(known.source)
		line.LastActiveMS = protocol.Pointer(millisSince(known.contact))
	}
	return line
}

func (a *Agent) heardByFollower(view *protocol.GroupView, id raft.ServerID) protocol.Activity {
	line := protocol.Activity{Member: string(id), State: "unknown", Source: "none"}
	if view.Leader == nil || *view.Leader != string(id) {
		return line
	}
	last := a.raft.LastContact()
	if last.IsZero() {
		return line
	}
	line.LastActiveMS = protocol.Pointer(sinceTime(last))
	line.Source, line.State = "leader", "answers"
	if *line.LastActiveMS > view.ElectionTimeoutMS {
		line.State = "silent"
	}
	return line
}

func readiness(report startup.Report) *protocol.Readiness {
	readiness := &protocol.Readiness{
		Phase: string(report.Phase), Detail: report.Detail, SinceMS: report.SinceMS,
		TargetSource: string(report.TargetSource),
	}
	if report.Target > 0 {
		readiness.TargetIndex = &report.Target
	}
	return readiness
}
