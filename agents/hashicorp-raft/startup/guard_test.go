package startup_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"unpublished.invalid/quorate/agents/hashicorp-raft/example/node"
	"unpublished.invalid/quorate/agents/hashicorp-raft/startup"
)

func TestGuardServesRedirectsOrRefuses(t *testing.T) {
	t.Parallel()
	s := newStore(t, 3, nil)
	id := s.follower()
	leader, follower := s.leader(), s.nodes[id]
	if err := leader.Put("k", "v"); err != nil {
		t.Fatal(err)
	}
	s.until("the follower is ready and has it", func() bool {
		_, known := follower.Get("k")
		return known && follower.Starting.Report().Phase == startup.Ready
	})
	stay := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	get := func(url string) (int, string, string) {
		response, err := stay.Get(url)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = response.Body.Close() }()
		body, err := io.ReadAll(response.Body)
		if err != nil {
			t.Fatal(err)
		}
		return response.StatusCode, string(body), response.Header.Get("Location")
	}
	mustServe := func(url string) (body string) {
		s.mustRead(url, func() error {
			var status int
			if status, body, _ = get(url); status != 200 {
				return fmt.Errorf("%d %s", status, body)
			}
			return nil
		})
		return body
	}
	for _, level := range []string{"stale", "bounded", "linearizable"} {
		if body := mustServe(follower.Origin + "/kv/k?level=" + level); body != "v" {
			t.Errorf("%s from a follower: %s", level, body)
		}
	}
	for _, level := range []string{"leader", "verified"} {
		path := "/kv/k?level=" + level
		if status, _, to := get(follower.Origin + path); status != 307 || to != leader.Origin+path {
			t.Errorf("%s from a follower: %d %s", level, status, to)
		}
		if body := mustServe(leader.Origin + path); body != "v" {
			t.Errorf("%s from the leader: %s", level, body)
		}
	}
	mustServe(follower.Origin + "/ready?sync=1")
}

func TestLinearizableFollowerReadSeesAcknowledgedWrites(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s := newStore(t, 3, nil)
	id := s.follower()
	leader, follower := s.leader(), s.nodes[id]
	s.until("the follower is ready", func() bool { return follower.Starting.Report().Phase == startup.Ready })
	for i := range 30 {
		want := fmt.Sprint(i)
		if err := leader.Put("k", want); err != nil {
			t.Fatal(err)
		}
		s.mustRead("a linearizable read", func() error {
			ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
			defer cancel()
			return follower.Starting.Check(ctx, startup.Linearizable())
		})
		if got, _ := follower.Get("k"); got != want {
			t.Fatalf("read %s after %s was written", got, want)
		}
	}
}

func TestRefusesConfirmedReadsWithoutMajority(t *testing.T) {
	t.Parallel()
	s := newStore(t, 3, nil)
	leader := s.leader()
	leader.Set(node.Faults{Cut: []raft.ServerID{"b", "c"}})
	// Responses that were in transit when the connection was cut may still count, but no later
	// ones.
	for _, level := range []startup.Level{startup.Linearizable(), startup.VerifiedLeader()} {
		var err error
		s.until("it refuses", func() bool {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			err = leader.Starting.Check(ctx, level)
			return err != nil
		})
		if !strings.Contains(err.Error(), "majority") || leader.Raft.State() != raft.Leader {
			t.Fatal("a leader without followers served reads until it stepped down:", err)
		}
	}
}

func TestGuardRefusesBeforeRaftRuns(t *testing.T) {
	t.Parallel()
	early := startup.New(startup.Options{Member: "a"})
	handler := early.Guard(startup.Linearizable(), startup.GuardOptions{Timeout: time.Millisecond})(http.NotFoundHandler())
	answer := httptest.NewRecorder()
	handler.ServeHTTP(answer, httptest.NewRequest("GET", "/", nil))
	if answer.Code != http.StatusServiceUnavailable || answer.Header().Get("Retry-After") == "" {
		t.Fatal(answer.Code)
	}
	early.Close()
}
