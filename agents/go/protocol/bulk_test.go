package protocol

import (
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

// manyGroups fills the table like a host of 10,000 groups with three members each.
func manyGroups(table *GroupTable) {
	for i := range uint64(10_000) {
		leader, state := fmt.Sprintf("n%d", i%3+1), Follower
		if i%3 == 0 {
			state = Leader
		}
		table.Put(GroupSummary{
			Group: fmt.Sprintf("shard-%05d", i), Member: "n1", State: state, Term: 2 + i%3,
			Leader: &leader, ClaimsLeadership: i%3 == 0, MembershipRevision: "3", Voters: 3,
			LastIndex: Pointer(1000 + i*7919%500), CommitIndex: Pointer(1000 + i*7919%500),
		})
	}
}

// BenchmarkBulkState fetches all 10,000 groups over HTTP, compressed, until the last byte; targets:
// 50 ms, 100 kB. Parsing is not measured: with Go's JSON library it takes longer than everything
// else, so it is done once.
func BenchmarkBulkState(b *testing.B) {
	node := &fakeNode{table: NewGroupTable()}
	manyGroups(node.table)
	server := serve(b, node, Options{})
	fetch(b, server.URL+Base+"/groups")
	var bytes int64
	for b.Loop() {
		counted := bulk(b, server.URL+Base+"/groups")
		if _, err := io.Copy(io.Discard, counted); err != nil {
			b.Fatal(err)
		}
		_ = counted.Close()
		bytes = counted.read
	}
	b.ReportMetric(float64(bytes), "compressed-B")
}

// BenchmarkDelta measures a delta of ten changes among 10,000 groups.
func BenchmarkDelta(b *testing.B) {
	node := &fakeNode{table: NewGroupTable()}
	manyGroups(node.table)
	server := serve(b, node, Options{})
	var bytes int64
	for b.Loop() {
		revision := node.table.Since("").Revision
		for i := range 10 {
			node.table.Put(GroupSummary{Group: fmt.Sprintf("shard-%05d", i), Term: uint64(b.N) + 10})
			node.table.Put(GroupSummary{Group: fmt.Sprintf("shard-%05d", i), Term: 1})
		}
		bytes = fetch(b, server.URL+Base+"/groups?since="+revision)
	}
	b.ReportMetric(float64(bytes), "compressed-B")
}

// fetch reads a JSON response and returns its size in bytes.
func fetch(b *testing.B, url string) int64 {
	counted := bulk(b, url)
	defer func() { _ = counted.Close() }()
	var body io.Reader = counted
	if counted.compressed {
		unpacked, err := gzip.NewReader(counted)
		if err != nil {
			b.Fatal(err)
		}
		body = unpacked
	}
	var response Groups
	if err := json.NewDecoder(body).Decode(&response); err != nil || len(response.Groups) == 0 {
		b.Fatal(err, len(response.Groups))
	}
	return counted.read
}

func bulk(b *testing.B, url string) *counter {
	request, err := http.NewRequest("GET", url, nil)
	if err != nil {
		b.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer look")
	request.Header.Set("Accept-Encoding", "gzip")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		b.Fatal(err)
	}
	return &counter{ReadCloser: response.Body, compressed: response.Header.Get("Content-Encoding") == "gzip"}
}

type counter struct {
	io.ReadCloser
	compressed bool
	read       int64
}

func (c *counter) Read(into []byte) (int, error) {
	read, err := c.ReadCloser.Read(into)
	c.read += int64(read)
	return read, err
}

func TestBulkStateMatchesEncodingJSON(t *testing.T) {
	table := NewGroupTable()
	table.Put(GroupSummary{})
	for n, name := range []string{"plain", "a \"quoted\" one\\", "<b>&amp;</b>", "größer", "line\u2028end", "tab\there", "broken\xff", "\x00\x7f"} {
		table.Put(GroupSummary{
			Member: name, MembershipRevision: name, Voters: n, Learners: -n, Fault: &name, Group: name, LastIndex: Pointer(^uint64(0)),
			CommitIndex: Pointer(uint64(n)), Term: ^uint64(0), State: State(name), Leader: &name, ClaimsLeadership: n%2 == 0,
		})
	}
	revision := table.Since("").Revision
	table.Remove("plain")
	table.Remove("größer")
	for _, groups := range []Groups{table.Since(""), table.Since(revision), table.Since(table.Since("").Revision)} {
		wanted, err := json.Marshal(groups)
		if err != nil {
			t.Fatal(err)
		}
		if written, _ := encode(groups); string(written) != string(wanted) {
			t.Fatalf("%s\nis not\n%s", written, wanted)
		}
	}
}

// BenchmarkBulkState measures the time.
func TestBulkStateOfTenThousandGroupsIsSmall(t *testing.T) {
	node := &fakeNode{table: NewGroupTable()}
	manyGroups(node.table)
	server, err := NewServer(node, node.table, Options{ReadTokens: []Token{NewToken("look")}})
	if err != nil {
		t.Fatal(err)
	}
	request := httptest.NewRequest("GET", Base+"/groups", nil)
	request.Header.Set("Authorization", "Bearer look")
	request.Header.Set("Accept-Encoding", "gzip")
	response := httptest.NewRecorder()
	server.Handler().ServeHTTP(response, request)
	if size := response.Body.Len(); response.Code != 200 || size > 100_000 {
		t.Fatal(response.Code, size)
	}
}
