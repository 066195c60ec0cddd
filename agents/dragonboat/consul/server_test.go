package consul

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// managementToken has all rights on the test's own server.
const managementToken = "5b7f0e1c-2d3a-4b8e-9f60-7a1c2d3e4f50"

// testStore is a key/value store for a test, with a token for the keys below `quorate/dragonboat/`.
type testStore struct {
	address, token string
	put            func(key, value string)
	clear          func()
}

// startConsul runs a real Consul server with ACLs until the test ends.
func startConsul(t *testing.T) testStore {
	t.Helper()
	dir := t.TempDir()
	ports := freePorts(t, 3)
	configuration := fmt.Sprintf(`{"server": true, "bootstrap_expect": 1, "node_name": "consul-1",
		"data_dir": %q, "bind_addr": "127.0.0.1", "client_addr": "127.0.0.1", "disable_update_check": true,
		"performance": {"raft_multiplier": 1},
		"ports": {"http": %d, "server": %d, "serf_lan": %d, "https": -1, "dns": -1, "grpc": -1, "serf_wan": -1},
		"acl": {"enabled": true, "default_policy": "deny", "tokens": {"master": %q, "agent": %q}}}`,
		filepath.Join(dir, "data"), ports[0], ports[1], ports[2], managementToken, managementToken)
	file := filepath.Join(dir, "consul.json")
	if err := os.WriteFile(file, []byte(configuration), 0o600); err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	agent := exec.Command(consulProgram(t), "agent", "-config-file="+file)
	agent.Stdout, agent.Stderr = &log, &log
	if err := agent.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = agent.Process.Kill()
		_ = agent.Wait()
		if t.Failed() {
			t.Log(log.String())
		}
	})
	address := fmt.Sprintf("http://127.0.0.1:%d", ports[0])
	call := func(method, path, body string) (int, string) {
		request, err := http.NewRequest(method, address+"/v1/"+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("X-Consul-Token", managementToken)
		answer, err := http.DefaultClient.Do(request)
		if err != nil {
			return 0, err.Error()
		}
		defer answer.Body.Close()
		text, _ := io.ReadAll(answer.Body)
		return answer.StatusCode, strings.TrimSpace(string(text))
	}
	must := func(method, path, body string) string {
		status, text := call(method, path, body)
		if status != http.StatusOK {
			t.Fatalf("%s %s: %d %s", method, path, status, text)
		}
		return text
	}
	for end := time.Now().Add(2 * time.Minute); ; time.Sleep(100 * time.Millisecond) {
		if status, text := call(http.MethodPut, "kv/started", "yes"); status == http.StatusOK && text == "true" {
			break
		} else if time.Now().After(end) {
			t.Fatalf("Consul has no leader: %d %s", status, text)
		}
	}
	must(http.MethodPut, "acl/policy", `{"Name": "registry", "Rules": "key_prefix \"quorate/dragonboat/\" { policy = \"write\" }"}`)
	var created struct{ SecretID string }
	if err := json.Unmarshal([]byte(must(http.MethodPut, "acl/token", `{"Policies": [{"Name": "registry"}]}`)), &created); err != nil {
		t.Fatal(err)
	}
	return testStore{
		address: address,
		token:   created.SecretID,
		put:     func(key, value string) { must(http.MethodPut, "kv/"+key, value) },
		clear:   func() { must(http.MethodDelete, "kv/quorate/dragonboat/?recurse=true", "") },
	}
}

// consulProgram returns the path of the program that `cargo xtask tools --full` installs.
func consulProgram(t *testing.T) string {
	t.Helper()
	target := cmp.Or(os.Getenv("CARGO_TARGET_DIR"), "target")
	if !filepath.IsAbs(target) {
		target = filepath.Join("../../..", target)
	}
	path := filepath.Join(target, "tools", "consul")
	if _, err := os.Stat(path); err != nil {
		t.Fatalf("Consul is missing (%v); run `cargo xtask tools --full`", err)
	}
	return path
}

// freePorts returns unused ports.
func freePorts(t *testing.T, count int) []int {
	t.Helper()
	var ports []int
	for range count {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer listener.Close()
		ports = append(ports, listener.Addr().(*net.TCPAddr).Port)
	}
	return ports
}
