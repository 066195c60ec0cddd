package integration

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"unpublished.invalid/quorate/agents/go/cost"
	"unpublished.invalid/quorate/agents/go/protocol"
)

// BenchmarkAgentCost compares four clusters of three hosts with 200 groups: two without the agent, one
// with it, and one whose agent is polled. One run is enough: `-benchtime 1x`.
func BenchmarkAgentCost(b *testing.B) {
	for b.Loop() {
		ctx, cancel := context.WithCancel(context.Background())
		variants := []cost.Variant{
			startVariant(b, "without the agent", true), startVariant(b, "without it, once more", true), startVariant(b, "with the agent", false),
		}
		variants[1].Duplicate = true
		polledCluster := startThreeHosts(b, false)
		leader := polledCluster.ownLeader()
		go polledCluster.pollLikeConsole(ctx, leader)
		variants = append(variants, polledCluster.variant("with it, and a console that polls twice a second", leader))
		// The wait is for idle groups to become quiescent.
		plan := cost.Plan{Settle: 20 * time.Second, IdleTime: 20 * time.Second, Rounds: 24, Proposals: 200, Limit: 8 * time.Minute}
		err := cost.Measure(os.Stdout, "Dragonboat, a host of 200 groups", variants, plan)
		cancel()
		if err != nil {
			b.Fatal(err)
		}
	}
}

func startThreeHosts(b *testing.B, bare bool) *cluster {
	c := newCluster(b, 0, 200, false)
	for n := 1; n <= 3; n++ {
		if bare {
			c.extra[n] = []string{"--bare"}
		}
		c.start(n)
	}
	return c
}

func startVariant(b *testing.B, name string, bare bool) cost.Variant {
	c := startThreeHosts(b, bare)
	return c.variant(name, c.ownLeader())
}

// ownLeader returns the host that leads the first group according to Dragonboat.
func (c *cluster) ownLeader() (leader int) {
	c.eventually("a leader", func() bool {
		leader = c.reportedLeader()
		return leader != 0
	})
	return leader
}

// reportedLeader is 0 if no host reports that it leads.
func (c *cluster) reportedLeader() int {
	for n := 1; n <= 3; n++ {
		if state := c.raftState(n, 1); state != nil && state.Valid && state.Leader == uint64(n) {
			return n
		}
	}
	return 0
}

// restoreLeader transfers leadership back to the measured host if an election moved it.
func (c *cluster) restoreLeader(leader int) error {
	for end := time.Now().Add(waitTimeout); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		switch now := c.reportedLeader(); now {
		case leader:
			return nil
		case 0:
		default:
			_ = c.callHost(now, "transfer", fmt.Sprintf("shard=1&replica=%d", leader), nil)
		}
	}
	return fmt.Errorf("host-%d lost leadership and did not regain it", leader)
}

func (c *cluster) variant(name string, leader int) cost.Variant {
	return cost.Variant{Name: name, Leader: c.hosts[leader].command.Process.Pid, Round: func(proposals int) ([]int64, error) {
		if err := c.restoreLeader(leader); err != nil {
			return nil, err
		}
		return c.latency(leader, proposals)
	}}
}

// latency makes proposals to the first group, one after the other, and returns their durations in
// microseconds.
func (c *cluster) latency(n, proposals int) ([]int64, error) {
	client := &http.Client{Timeout: 2 * time.Minute}
	response, err := client.Get(fmt.Sprintf("%s/switches/latency?shard=1&n=%d", c.hosts[n].origin(), proposals))
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", response.Status, strings.TrimSpace(string(body)))
	}
	var took []int64
	return took, json.Unmarshal(body, &took)
}

// pollLikeConsole polls the bulk state and one group twice a second, as Quorate does.
func (c *cluster) pollLikeConsole(ctx context.Context, n int) {
	for ctx.Err() == nil {
		request, _ := http.NewRequestWithContext(ctx, http.MethodGet, c.hosts[n].origin()+protocol.Base+"/groups", nil)
		request.Header.Set("Authorization", "Bearer "+token)
		if response, err := direct.Do(request); err == nil {
			_, _ = io.Copy(io.Discard, response.Body)
			_ = response.Body.Close()
		}
		_, _ = c.view(n, "default")
		time.Sleep(500 * time.Millisecond)
	}
}

func TestMeasurementSurvivesLostProposals(t *testing.T) {
	skipIfShort(t)
	if err := startCluster(t, 0, 1, false).measureDuringElection(50); err != nil {
		t.Fatal(err)
	}
}

func (c *cluster) measureDuringElection(proposals int) error {
	leader := c.leader()
	c.partition(leader, true)
	answered := make(chan error, 1)
	go func() {
		took, err := c.latency(leader, proposals)
		if err == nil && len(took) != proposals {
			err = fmt.Errorf("%d proposals", len(took))
		}
		answered <- err
	}()
	c.eventually("another leads", func() bool { now := c.reportedLeader(); return now != 0 && now != leader })
	c.partition(leader, false)
	if err := <-answered; err != nil {
		return err
	}
	return c.restoreLeader(leader)
}
