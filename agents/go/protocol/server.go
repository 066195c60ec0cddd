package protocol

import (
	"compress/gzip"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"
)

const (
	// bodyLimit is small: a change request holds only a few names.
	bodyLimit = 16 * 1024
	// moreLimit limits the bodies of a library's additional calls.
	moreLimit = 256 * 1024
	// viewLimit is how long View may take before the agent answers without it.
	viewLimit = 500 * time.Millisecond
	// maxViews is how many View calls may run at once.
	maxViews = 64
	// smallAnswer is the size below which compression is not worth it.
	smallAnswer = 2 * 1024
)

// Node is the adapter of a Raft library; the package comment lists the rules it must follow.
type Node interface {
	// Identity returns the identity, without the caller's rights.
	Identity() Identity
	// View returns this node's own view of a group, or false if the group does not run on this
	// node.
	View(ctx context.Context, group string) (GroupView, bool)
	// Refresh updates the table before it is read.
	Refresh(ctx context.Context)
	// Change runs one change, with all checks.
	Change(ctx context.Context, group string, request ChangeRequest) (Receipt, error)
}

// Options configure the agent.
type Options struct {
	// ReadTokens grant read access. ChangeTokens grant read and change access.
	ReadTokens   []Token
	ChangeTokens []Token
	// CertificateRights returns the rights of a certificate that TLS has already verified.
	CertificateRights func(*x509.Certificate) Rights
	// ChangeLimit is the time limit for a change; 10 s is the maximum and the default.
	ChangeLimit time.Duration
	// MaxStreams is the maximum number of concurrent event streams; the default is 32.
	MaxStreams int
	// KeepAlive is how often an idle stream sends a comment; the default is 5 s.
	KeepAlive time.Duration
	// OnPanic is called with the stack of each recovered panic. It may be nil.
	OnPanic func(what string)
	// RecoveryCommand is the program and its arguments that make this node the only voter while it is
	// stopped; PROTOCOL.md has the contract. Every reader sees it, so it must contain no secret.
	RecoveryCommand []string
	// Requests counts the client requests that the host serves. Without it, the node reports no traffic.
	Requests *RequestCounter
	// Zone is the failure domain of this node: at most 64 bytes, without control characters. It may be empty.
	Zone string
	// ExtraCalls are additional calls, which agents of the same library use among themselves.
	ExtraCalls []Call
}

// Call is a route below [Base] that is not part of the protocol.
type Call struct {
	// Method and Path, for example `dragonboat/replicas`; wildcards as in [http.ServeMux].
	Method, Path string
	// Needs is the right that a caller must have.
	Needs Rights
	// Serve returns the response, which is sent as JSON. Its context ends after the limit for
	// changes.
	Serve func(ctx context.Context, request *http.Request) (any, *Refusal)
}

const maxChangeTime = 10 * time.Second

// ErrNoCredentials means that no credential is configured.
var ErrNoCredentials = errors.New("no token and no certificate is let in: " +
	"give ReadTokens, ChangeTokens or CertificateRights")

// Clients refuse an identity with a longer recovery command.
const maxArguments, maxArgumentLength = 32, 512

// ErrRecoveryCommand means that clients could not show Options.RecoveryCommand.
var ErrRecoveryCommand = fmt.Errorf("RecoveryCommand may have %d arguments of %d printable bytes each",
	maxArguments, maxArgumentLength)

func isInvalidArgument(argument string) bool {
	return len(argument) > maxArgumentLength || strings.ContainsFunc(argument, func(r rune) bool { return !unicode.IsPrint(r) })
}

// Server serves the protocol for one node.
type Server struct {
	node    Node
	table   *GroupTable
	options Options
	streams chan struct{}
	// views limits how many View calls can hang at once if the adapter hangs.
	views chan struct{}
	ended chan struct{}
	end   sync.Once
	// isExporting is set during a download.
	isExporting atomic.Bool

	slots sync.Mutex
	// busy holds the groups with a running change or snapshot.
	busy map[slot]struct{}
}

type slot struct {
	group    string
	snapshot bool
}

// NewServer creates a server for a node and its table.
func NewServer(node Node, table *GroupTable, options Options) (*Server, error) {
	mayCome := options.CertificateRights != nil
	for _, tokens := range [][]Token{options.ReadTokens, options.ChangeTokens} {
		for _, token := range tokens {
			mayCome = mayCome || token.valid
		}
	}
	if !mayCome {
		return nil, ErrNoCredentials
	}
	if len(options.RecoveryCommand) > maxArguments || slices.ContainsFunc(options.RecoveryCommand, isInvalidArgument) {
		return nil, ErrRecoveryCommand
	}
	if options.ChangeLimit <= 0 || options.ChangeLimit > maxChangeTime {
		options.ChangeLimit = maxChangeTime
	}
	if options.MaxStreams <= 0 {
		options.MaxStreams = 32
	}
	if options.KeepAlive <= 0 {
		options.KeepAlive = 5 * time.Second
	}
	return &Server{
		node: node, table: table, options: options,
		streams: make(chan struct{}, options.MaxStreams),
		views:   make(chan struct{}, maxViews),
		ended:   make(chan struct{}), busy: map[slot]struct{}{},
	}, nil
}

// Close ends all event streams; later calls are still answered.
func (s *Server) Close() { s.end.Do(func() { close(s.ended) }) }

type rightsKey struct{}

// Handler serves everything below [Base].
func (s *Server) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+Base+"/identity", s.identity)
	mux.HandleFunc("GET "+Base+"/groups", s.groups)
	mux.HandleFunc("GET "+Base+"/groups/{group}", s.group)
	mux.HandleFunc("POST "+Base+"/groups/{group}/changes", s.change)
	mux.HandleFunc("POST "+Base+"/snapshot", s.download)
	mux.HandleFunc("GET "+Base+"/events", s.events)
	for _, call := range s.options.ExtraCalls {
		mux.HandleFunc(call.Method+" "+Base+"/"+call.Path, s.more(call))
	}
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		refusal(http.StatusNotFound, "unknown-path", "The agent has no such call.").write(w)
	})
	return http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		defer s.contain(w)
		rights := s.options.rightsOf(request)
		if rights == MayNothing {
			refused := notSignedIn()
			if request.URL.Path == Base+"/identity" {
				refused.node = s.publicIdentity()
			}
			refused.write(w)
			return
		}
		w.Header().Set("Cache-Control", "no-store")
		with := context.WithValue(request.Context(), rightsKey{}, rights)
		mux.ServeHTTP(w, request.WithContext(with))
	})
}

func (s *Server) more(call Call) http.HandlerFunc {
	return func(w http.ResponseWriter, request *http.Request) {
		if rightsIn(request) < call.Needs {
			notAllowed().write(w)
			return
		}
		ctx, cancel := context.WithTimeout(request.Context(), s.options.ChangeLimit)
		defer cancel()
		request.Body = http.MaxBytesReader(w, request.Body, moreLimit)
		value, refused := call.Serve(ctx, request)
		if refused != nil {
			refused.write(w)
			return
		}
		answer(w, request, value)
	}
}

// contain turns a panic into an error response, so that it never reaches the host.
func (s *Server) contain(w http.ResponseWriter) {
	if caught := recover(); caught != nil {
		s.failed(caught)
		AgentFault("The agent failed; what was asked for may or may not have happened.").write(w)
	}
}

func (s *Server) failed(caught any) {
	if s.options.OnPanic == nil {
		return
	}
	defer func() { _ = recover() }()
	s.options.OnPanic(fmt.Sprintf("%v\n%s", caught, debug.Stack()))
}

func rightsIn(request *http.Request) Rights {
	rights, _ := request.Context().Value(rightsKey{}).(Rights)
	return rights
}

func (s *Server) identity(w http.ResponseWriter, request *http.Request) {
	identity := s.node.Identity()
	identity.Protocol = Version
	identity.RecoveryCommand = s.options.RecoveryCommand
	identity.Rights = rightsIn(request).names()
	if identity.Capabilities == nil {
		identity.Capabilities = []Capability{}
	}
	answer(w, request, identity)
}

// publicIdentity reads only the table, so that a stranger cannot make the agent call Raft.
func (s *Server) publicIdentity() *publicIdentity {
	identity := s.node.Identity()
	return &publicIdentity{ClusterID: identity.ClusterID, Member: identity.Member, Outside: s.table.isOutside()}
}

func (s *Server) refresh() {
	_, _ = guarded(s, viewLimit, func(ctx context.Context) struct{} {
		s.node.Refresh(ctx)
		return struct{}{}
	})
}

func (s *Server) groups(w http.ResponseWriter, request *http.Request) {
	s.refresh()
	answer(w, request, s.table.Since(request.URL.Query().Get("since")))
}

type viewResult struct {
	view  GroupView
	known bool
}

// view calls the node with a time limit; a panic or a timeout becomes a refusal.
func (s *Server) view(group string) (*GroupView, *Refusal) {
	result, ok := guarded(s, 2*viewLimit, func(ctx context.Context) viewResult {
		view, known := s.node.View(ctx, group)
		return viewResult{view, known}
	})
	if !ok {
		return nil, AgentFault("The agent could not look at the group.")
	}
	if !result.known {
		return nil, UnknownGroup()
	}
	neverNull(&result.view)
	result.view.Requests = s.options.Requests.requests()
	result.view.Zone = s.options.Zone
	return &result.view, nil
}

func (s *Server) group(w http.ResponseWriter, request *http.Request) {
	view, refused := s.view(request.PathValue("group"))
	if refused != nil {
		refused.write(w)
		return
	}
	answer(w, request, view)
}

func (s *Server) change(w http.ResponseWriter, request *http.Request) {
	if rightsIn(request) < MayChange {
		notAllowed().write(w)
		return
	}
	group := request.PathValue("group")
	change, refused := readChange(request)
	if refused != nil {
		refused.write(w)
		return
	}
	receipt, refused := s.Change(group, change)
	if refused != nil {
		refused.write(w)
		return
	}
	answer(w, request, receipt)
}

// guarded runs work on its own goroutine with a time limit. It returns false if the work panicked
// or did not finish in time.
func guarded[T any](s *Server, limit time.Duration, work func(context.Context) T) (T, bool) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	var none T
	select {
	case s.views <- struct{}{}:
	case <-ctx.Done():
		return none, false
	}
	done := make(chan T, 1)
	go func() {
		defer func() { <-s.views }()
		defer func() {
			if caught := recover(); caught != nil {
				s.failed(caught)
				cancel()
			}
		}()
		done <- work(ctx)
	}()
	select {
	case value := <-done:
		return value, true
	case <-ctx.Done():
		return none, false
	}
}

// neverNull replaces nil lists and maps by empty ones, so that JSON never shows null for them.
func neverNull(view *GroupView) {
	if view.Progress == nil {
		view.Progress = map[string]Progress{}
	}
	if view.Burned == nil {
		view.Burned = []string{}
	}
	if view.Membership.Members == nil {
		view.Membership.Members = []Member{}
	}
	if view.Membership.Configs == nil {
		view.Membership.Configs = [][]string{}
	}
}

func answer(w http.ResponseWriter, request *http.Request, value any) {
	body, err := encode(value)
	if err != nil {
		AgentFault("The answer could not be written.").write(w)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Add("Vary", "Accept-Encoding")
	if len(body) < smallAnswer || !strings.Contains(request.Header.Get("Accept-Encoding"), "gzip") {
		_, _ = w.Write(body)
		return
	}
	w.Header().Set("Content-Encoding", "gzip")
	packed, ok := packers.Get().(*gzip.Writer)
	if !ok {
		return
	}
	defer packers.Put(packed)
	packed.Reset(w)
	_, _ = packed.Write(body)
	_ = packed.Close()
}

// packers are reused because each holds most of a megabyte.
var packers = sync.Pool{New: func() any { return gzip.NewWriter(io.Discard) }}
