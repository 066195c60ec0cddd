package consul

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"unpublished.invalid/quorate/agents/dragonboat/consul/standin"
	"unpublished.invalid/quorate/agents/dragonboat/role"
)

var key = role.Key{Shard: 7, Replica: 4}

func serve(t *testing.T, handler http.Handler) string {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

func newRegistry(t *testing.T, address, token string) *Registry {
	t.Helper()
	r, err := New(Options{Address: address, Deployment: "orders", Token: token})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestRegistryReadsAndWritesEntries(t *testing.T) {
	store := &standin.Store{Token: "t"}
	checkRegistry(t, testStore{
		address: serve(t, store),
		token:   "t",
		put:     func(key, value string) { store.Put(key, []byte(value)) },
		clear:   store.Clear,
	})
}

func TestRegistryWorksWithRealConsul(t *testing.T) {
	if testing.Short() {
		t.Skip("needs a real Consul; runs without -short")
	}
	checkRegistry(t, startConsul(t))
}

func checkRegistry(t *testing.T, store testStore) {
	r := newRegistry(t, store.address, store.token)
	t.Run("returns no entries if empty", func(t *testing.T) { checkEmpty(t, r) })
	t.Run("writes entries by check-and-set", func(t *testing.T) { checkCompareAndSet(t, r) })
	store.clear()
	t.Run("returns no entries after data loss", func(t *testing.T) { checkEmpty(t, r) })
	t.Run("reports invalid entries", func(t *testing.T) { checkInvalidEntries(t, r, store.put) })
	t.Run("refuses an unknown token", func(t *testing.T) {
		wrong := newRegistry(t, store.address, "9c8b7a60-5d4e-4f3a-8b2c-1d0e9f8a7b6c")
		if _, _, err := wrong.Entries(context.Background()); err == nil || !strings.Contains(err.Error(), "the token may not read (403)") {
			t.Fatal(err)
		}
		if err := wrong.Write(context.Background(), key, role.Entry{}); err == nil || !strings.Contains(err.Error(), "the token may not write (403)") {
			t.Fatal(err)
		}
	})
}

func checkCompareAndSet(t *testing.T, r *Registry) {
	ctx := context.Background()
	entry := role.Entry{Kind: role.JoinedNonVoting, Target: "10.0.0.4:63000", State: role.Planned, Index: 3}
	if err := r.Write(ctx, key, entry); err != nil {
		t.Fatal(err)
	}
	if err := r.Write(ctx, key, entry); !errors.Is(err, role.ErrConflict) {
		t.Fatalf("an existing entry was created again: %v", err)
	}
	entries, faults, err := r.Entries(ctx)
	if err != nil || len(faults) != 0 || entries[key].Version == 0 {
		t.Fatalf("%v %v %v", entries, faults, err)
	}
	seen := entries[key]
	seen.State = role.Added
	if err := r.Write(ctx, key, seen); err != nil {
		t.Fatal(err)
	}
	if err := r.Write(ctx, key, seen); !errors.Is(err, role.ErrConflict) {
		t.Fatalf("an older version replaced a newer one: %v", err)
	}
}

func checkEmpty(t *testing.T, r *Registry) {
	entries, faults, err := r.Entries(context.Background())
	if err != nil || len(entries) != 0 || len(faults) != 0 {
		t.Fatalf("%v %v %v", entries, faults, err)
	}
}

func checkInvalidEntries(t *testing.T, r *Registry, put func(key, value string)) {
	put("quorate/dragonboat/orders/7/4", "voter")
	put("quorate/dragonboat/orders/7/5", `{"kind":"observer","target":"a:1","state":"started"}`)
	put("quorate/dragonboat/orders/7/6", `{"kind":"initial","target":"a:1","state":"voter"}`)
	put("quorate/dragonboat/orders/readme", "hands off")
	put("quorate/dragonboat/orders2/7/4", `{"kind":"initial","target":"a:1","state":"voter"}`)
	entries, faults, err := r.Entries(context.Background())
	if err != nil || len(entries) != 1 || len(faults) != 2 {
		t.Fatalf("%v %v %v", entries, faults, err)
	}
	if !strings.Contains(faults[role.Key{Shard: 7, Replica: 5}], `kind "observer"`) {
		t.Fatal(faults)
	}
}

func TestReportsWhyRegistryIsUnavailable(t *testing.T) {
	answer := func(status int, body string) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = w.Write([]byte(body))
		})
	}
	for name, c := range map[string]struct {
		handler http.Handler
		want    string
	}{
		"a wrong token":             {&standin.Store{Token: "another"}, "the token may not read (403)"},
		"a server without a leader": {answer(500, "No cluster leader"), "answers 500: No cluster leader"},
		"another server":            {answer(200, "<html>"), "cannot be read"},
		"a truncated response":      {answer(200, `[{"Key":"quorate/dragonboat/orders/7/4","Value":"e30`), "cannot be read"},
		"a redirect":                {http.RedirectHandler("http://127.0.0.1:1/", http.StatusFound), "answers 302"},
	} {
		t.Run(name, func(t *testing.T) {
			_, _, err := newRegistry(t, serve(t, c.handler), "t").Entries(context.Background())
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Fatal(err)
			}
		})
	}
}

func TestRefusesInvalidAddress(t *testing.T) {
	for _, options := range []Options{{Address: "127.0.0.1:8500", Deployment: "a"}, {Address: "http://h", Deployment: "a/b"}, {Address: "http://h"}} {
		if _, err := New(options); err == nil {
			t.Fatalf("%+v", options)
		}
	}
}
