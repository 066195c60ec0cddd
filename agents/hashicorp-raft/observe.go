package agent

import (
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"unpublished.invalid/quorate/agents/go/protocol"
)

const (
	// tick is how often the node is polled while nothing happens: a core that hangs sends no event.
	tick = 250 * time.Millisecond
	// healthCheck is how often the core is called while there are no requests.
	healthCheck = time.Second
)

// observe subscribes to the library's events. Raft never waits for the channel: events that do not
// fit are dropped, and the next poll finds the change.
func (a *Agent) observe() {
	a.observer = raft.NewObserver(a.events, false, func(event *raft.Observation) bool {
		switch event.Data.(type) {
		case raft.LeaderObservation, raft.RaftState, raft.PeerObservation,
			raft.FailedHeartbeatObservation, raft.ResumedHeartbeatObservation:
			return true
		default:
			return false
		}
	})
	a.raft.RegisterObserver(a.observer)
}

// run keeps the table up to date and forwards the library's observations.
func (a *Agent) run() {
	defer a.running.Done()
	every := time.NewTicker(tick)
	defer every.Stop()
	var checked int64
	for {
		_ = recoverPanic(func() error {
			if checked == 0 || now()-checked > int64(healthCheck) {
				checked = max(1, now())
				a.core.ask()
			}
			view := a.localView()
			a.table.Put(protocol.Summary(&view))
			a.saveMembers()
			return nil
		})
		select {
		case <-a.ended:
			return
		case event := <-a.events:
			_ = recoverPanic(func() error {
				a.forward(event)
				a.drain()
				return nil
			})
		case <-a.moved:
		case <-every.C:
		}
	}
}

func (a *Agent) drain() {
	for {
		select {
		case event := <-a.events:
			a.forward(event)
		default:
			return
		}
	}
}

// triggerPoll triggers a poll.
func (a *Agent) triggerPoll() {
	select {
	case a.moved <- struct{}{}:
	default:
	}
}

func (a *Agent) saveMembers() {
	if a.watched.peers != nil {
		a.watched.peers.keep(a.servers())
	}
	// The next poll retries after a failure.
	_ = a.formerMembers.keep(a.burned())
}

func (a *Agent) forward(event raft.Observation) {
	notice := protocol.Notice{Group: protocol.DefaultGroup}
	switch data := event.Data.(type) {
	case raft.LeaderObservation:
		notice.Kind, notice.Member = "leader", string(data.LeaderID)
	case raft.RaftState:
		notice.Kind, notice.Member = "state", string(a.options.Member)
		notice.Detail = data.String()
	case raft.PeerObservation:
		notice.Kind, notice.Member = "peer-added", string(data.Peer.ID)
		if data.Removed {
			notice.Kind = "peer-removed"
		}
	case raft.FailedHeartbeatObservation:
		notice.Kind, notice.Member = "heartbeat-failed", string(data.PeerID)
		if !data.LastContact.IsZero() {
			notice.Detail = fmt.Sprintf("last contact %d ms ago", sinceTime(data.LastContact))
		}
	case raft.ResumedHeartbeatObservation:
		notice.Kind, notice.Member = "heartbeat-resumed", string(data.PeerID)
	default:
		return
	}
	a.table.Notify(notice)
}

// sinceTime returns the age in milliseconds of a time from the library, measured by its own clock.
func sinceTime(moment time.Time) uint64 { return uint64(max(0, time.Since(moment).Milliseconds())) }
