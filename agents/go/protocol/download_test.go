package protocol

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// exportingNode has the groups a, b and broken. The state of a group is "state of NAME".
type exportingNode struct{ fakeNode }

func (*exportingNode) Identity() Identity {
	capabilities := []Capability{{Action: Snapshot, Supported: true, Download: true}}
	return Identity{Implementation: "test", Member: "n1", ClusterID: Pointer("c1"), Capabilities: capabilities}
}

func (*exportingNode) Export(_ context.Context, group string, send func(SnapshotGroup, ...SnapshotFile) error) error {
	if group == "broken" {
		return errors.New("disk full")
	}
	state := strings.NewReader("state of " + group)
	return send(SnapshotGroup{Index: 7, Term: 2}, SnapshotFile{Name: "state.bin", Size: state.Size(), Content: state})
}

func download(t *testing.T, token, body string) (int, []byte) {
	t.Helper()
	table := NewGroupTable()
	for _, group := range []string{"a", "b", "broken"} {
		table.Put(GroupSummary{Group: group, State: Learner})
	}
	options := Options{ReadTokens: []Token{NewToken("read")}, ChangeTokens: []Token{NewToken("change")}}
	server, err := NewServer(&exportingNode{}, table, options)
	if err != nil {
		t.Fatal(err)
	}
	request := httptest.NewRequest(http.MethodPost, Base+"/snapshot", strings.NewReader(body))
	request.Header.Set("Authorization", "Bearer "+token)
	response := httptest.NewRecorder()
	server.Handler().ServeHTTP(response, request)
	return response.Code, response.Body.Bytes()
}

func unpack(t *testing.T, archive []byte, cluster string) ([]SnapshotGroup, error) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "snapshot")
	if err := os.WriteFile(file, archive, 0o600); err != nil {
		t.Fatal(err)
	}
	return Unpack(file, t.TempDir(), "test", cluster)
}

func TestDownloadPartsFormOneArchive(t *testing.T) {
	_, first := download(t, "change", `{"groups":["a"],"part":1,"parts":2}`)
	_, second := download(t, "change", `{"groups":["b"],"part":2,"parts":2}`)
	groups, err := unpack(t, append(first, second...), "c1")
	if err != nil || len(groups) != 2 {
		t.Fatal(groups, err)
	}
	for _, group := range groups {
		state, err := os.ReadFile(filepath.Join(group.Folder, "state.bin"))
		if err != nil || string(state) != "state of "+group.Group || group.Index != 7 {
			t.Errorf("%+v: %q, %v", group, state, err)
		}
	}
	if _, err := unpack(t, first, "c1"); !errors.Is(err, ErrDamaged) {
		t.Errorf("one of two parts: %v", err)
	}
}

func TestUnpackRefusesDamagedOrForeignFile(t *testing.T) {
	_, whole := download(t, "change", `{"groups":["a"]}`)
	_, failed := download(t, "change", `{}`)
	if !bytes.Contains(failed, []byte("cannot export the group broken: disk full")) {
		t.Error("a failed export has no reason")
	}
	for name, archive := range map[string][]byte{
		"changed": bytes.Replace(whole, []byte("state of a"), []byte("state of x"), 1),
		"cut":     whole[:len(whole)/2], "empty": nil, "failed": failed,
	} {
		if _, err := unpack(t, archive, "c1"); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := unpack(t, whole, "c2"); err == nil || !strings.Contains(err.Error(), `cluster "c1"`) {
		t.Errorf("another cluster: %v", err)
	}
}

func TestDownloadRefusesReadersAndBadRequests(t *testing.T) {
	for _, c := range []struct {
		token, body string
		status      int
	}{{"read", `{}`, 403}, {"change", `{"part":2}`, 400}, {"change", `{"groups":["c"]}`, 404}} {
		if status, _ := download(t, c.token, c.body); status != c.status {
			t.Errorf("%+v: %d", c, status)
		}
	}
	keeps := serve(t, &fakeNode{}, Options{})
	if _, answer := call(t, "POST", keeps.URL+Base+"/snapshot", "do", `{}`); answer["code"] != "not-supported" {
		t.Error(answer)
	}
}

func TestRefusesUnprintableRecoveryCommand(t *testing.T) {
	options := Options{ReadTokens: []Token{NewToken("read")}, RecoveryCommand: []string{"orders", "recover\n"}}
	if _, err := NewServer(&fakeNode{}, NewGroupTable(), options); !errors.Is(err, ErrRecoveryCommand) {
		t.Fatal(err)
	}
}
