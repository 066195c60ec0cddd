package agent_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"unpublished.invalid/quorate/agents/go/protocol"
	agent "unpublished.invalid/quorate/agents/hashicorp-raft"
	"unpublished.invalid/quorate/agents/hashicorp-raft/example/node"
)

// The bulk state of 10,000 groups and its deltas are measured in ../go/protocol:
// BenchmarkBulkState, BenchmarkDelta.

// BenchmarkProposal measures writes on three nodes, one after the other: without the agent,
// watched, and watched while a client polls twice a second and follows events. It reports p50 and
// p99 in microseconds.
func BenchmarkProposal(b *testing.B) {
	b.Run("bare", func(b *testing.B) {
		c := newCluster(b, 3, withShortTimeout)
		// The cluster is set up by agents and then restarted without them.
		bareAgain(c)
		propose(b, c)
	})
	b.Run("watched", func(b *testing.B) { propose(b, newCluster(b, 3, withShortTimeout)) })
	b.Run("watched-and-polled", func(b *testing.B) {
		c := newCluster(b, 3, withShortTimeout)
		end := pollRepeatedly(b, c)
		defer end()
		propose(b, c)
	})
}

// bareAgain restarts all nodes without watching them.
func bareAgain(c *cluster) {
	for id := range c.startOptions {
		c.stop(id)
	}
	for id := range c.startOptions {
		c.restart(id, func(o *node.Options) { o.BareFSM, o.BareTransport = true, true })
	}
}

func propose(b *testing.B, c *cluster) {
	leader := c.nodes[c.leader()]
	took := make([]time.Duration, 0, 4096)
	for b.Loop() {
		began := time.Now()
		if err := leader.Put("k", "v"); err != nil {
			b.Fatal(err)
		}
		took = append(took, time.Since(began))
	}
	slices.Sort(took)
	b.ReportMetric(float64(took[len(took)/2].Microseconds()), "p50-µs")
	b.ReportMetric(float64(took[len(took)*99/100].Microseconds()), "p99-µs")
}

// pollRepeatedly polls every node twice a second and follows its events, like a console.
func pollRepeatedly(b *testing.B, c *cluster) func() {
	ctx, cancel := context.WithCancel(context.Background())
	for _, running := range c.nodes {
		go func() {
			request, err := http.NewRequestWithContext(ctx, http.MethodGet, running.Origin+protocol.Base+"/events", nil)
			if err != nil {
				return
			}
			request.Header.Set("Authorization", "Bearer "+readToken)
			if response, err := http.DefaultClient.Do(request); err == nil {
				_, _ = io.Copy(io.Discard, response.Body)
				_ = response.Body.Close()
			}
		}()
		go func() {
			for every := time.NewTicker(500 * time.Millisecond); ; {
				select {
				case <-ctx.Done():
					every.Stop()
					return
				case <-every.C:
					_, _ = c.peer.View(ctx, running.Origin, protocol.DefaultGroup)
				}
			}
		}()
	}
	return cancel
}

// BenchmarkView measures one view of a leader of three, from memory, without HTTP.
func BenchmarkView(b *testing.B) {
	c := newCluster(b, 3, withShortTimeout)
	leader := c.nodes[c.leader()].Agent
	b.ReportAllocs()
	for b.Loop() {
		if _, known := leader.View(context.Background(), protocol.DefaultGroup); !known {
			b.Fatal("no view")
		}
	}
}

// BenchmarkWatchedApply measures the overhead of the wrapper on one call of an empty state machine.
func BenchmarkWatchedApply(b *testing.B) {
	watched := agent.Watch(&counts{}, nil)
	log := &raft.Log{Index: 1}
	for b.Loop() {
		watched.FSM.Apply(log)
	}
}

// BenchmarkManyWrites measures how fast 2,000 entries submitted at once are committed.
func BenchmarkManyWrites(b *testing.B) {
	for _, bare := range []bool{true, false} {
		b.Run(map[bool]string{true: "bare", false: "watched"}[bare], func(b *testing.B) {
			c := newCluster(b, 3, withShortTimeout)
			if bare {
				bareAgain(c)
			}
			leader := c.nodes[c.leader()]
			round := 0
			for b.Loop() {
				round++
				if err := leader.PutMany(fmt.Sprint(round), 2000); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
