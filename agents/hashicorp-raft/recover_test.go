package agent_test

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"unpublished.invalid/quorate/agents/go/protocol"
	agent "unpublished.invalid/quorate/agents/hashicorp-raft"
	"unpublished.invalid/quorate/agents/hashicorp-raft/example/node"
)

// download saves a snapshot of a node and returns its file.
func (c *cluster) download(id string) string {
	c.t.Helper()
	request, err := http.NewRequest(http.MethodPost, c.nodes[id].Origin+protocol.Base+"/snapshot", strings.NewReader("{}"))
	if err != nil {
		c.t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		c.t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	content, err := io.ReadAll(response.Body)
	file := filepath.Join(c.t.TempDir(), "snapshot")
	if err := errors.Join(err, os.WriteFile(file, content, 0o600)); err != nil || response.StatusCode != http.StatusOK {
		c.t.Fatalf("%s: %v", content, err)
	}
	return file
}

func (c *cluster) mustRecover(id, snapshot string) {
	c.t.Helper()
	if err := node.Recover(c.startOptions[id], "r1", snapshot); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) waitForKey(id, key string) {
	c.t.Helper()
	c.until(id+" has "+key, func() bool { _, has := c.nodes[id].Get(key); return has })
}

// startAlone starts a recovered node, and checks that it leads alone and takes a write.
func (c *cluster) startAlone(id string, burned ...string) protocol.GroupView {
	c.t.Helper()
	c.restart(id)
	c.put("after", "recovery")
	view := c.view(id)
	slices.Sort(view.Burned)
	if len(view.Membership.Members) != 1 || !view.Voter || !slices.Equal(view.Burned, burned) {
		c.t.Fatalf("%+v", view)
	}
	return view
}

func TestRecoverTwiceAfterLostMajority(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.put("before", "loss")
	c.waitForKey("b", "before")
	before := c.view("b")
	for _, id := range []string{"a", "c", "b"} {
		c.stop(id)
	}
	c.mustRecover("b", "")
	c.mustRecover("b", "")
	view := c.startAlone("b", "a", "c")
	c.waitForKey("b", "before")
	if revision := view.Membership.Revision; revision == "1" || revision == before.Membership.Revision {
		t.Errorf("the revision %s was used before", revision)
	}
	c.start("d")
	c.add("d")
	c.promote("d")
	c.waitForKey("d", "before")
}

func TestRecoverLearnerAndItsDownload(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.start("b")
	c.add("b")
	c.put("before", "loss")
	c.waitForKey("b", "before")
	c.stop("a")
	snapshot := c.download("b")
	c.stop("b")
	c.mustRecover("b", "")
	c.startAlone("b", "a")
	c.waitForKey("b", "before")

	// The snapshot replaces newer data.
	c.stop("b")
	c.mustRecover("b", snapshot)
	c.restart("b")
	c.put("after", "restore")
	c.waitForKey("b", "before")
	if applied := c.nodes["b"].Applied(); applied != 1 {
		t.Errorf("%d entries were applied after the snapshot", applied)
	}
}

func TestRecoverEmptyNodeFromSnapshot(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.put("before", "loss")
	snapshot, term := c.download("a"), c.view("a").Term
	c.stop("a")
	c.start("b")
	c.stop("b")
	if err := node.Recover(c.startOptions["b"], "r1", ""); !errors.Is(err, agent.ErrNoData) {
		t.Fatal(err)
	}
	c.mustRecover("b", snapshot)
	if view := c.startAlone("b", "a"); view.Term <= term {
		t.Errorf("the term went from %d to %d", term, view.Term)
	}
	c.waitForKey("b", "before")
}

func TestRecoverRefusalsChangeNothing(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.put("before", "loss")
	snapshot, revision := c.download("a"), c.view("a").Membership.Revision
	options := c.startOptions["a"]
	if err := node.Recover(options, "r1", ""); err == nil || !strings.Contains(err.Error(), "still running") {
		t.Fatal(err)
	}
	c.stop("a")
	other := options
	other.ClusterID = "c2"
	if err := node.Recover(other, "r1", snapshot); err == nil || !strings.Contains(err.Error(), `cluster "c1"`) {
		t.Fatal(err)
	}
	content, err := os.ReadFile(snapshot)
	if err := errors.Join(err, os.WriteFile(snapshot, bytes.Replace(content, []byte("loss"), []byte("less"), 1), 0o600)); err != nil {
		t.Fatal(err)
	}
	if err := node.Recover(options, "r1", snapshot); !errors.Is(err, protocol.ErrDamaged) {
		t.Fatal(err)
	}
	c.restart("a")
	if found := c.view(c.leader()).Membership.Revision; found != revision {
		t.Errorf("the revision went from %s to %s", revision, found)
	}
}
