package integration

import (
	"bufio"
	"context"
	"errors"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"unpublished.invalid/quorate/agents/go/protocol"
)

// maxChangeTime is the maximum duration of a change, successful or not.
const maxChangeTime = 12 * time.Second

// slowPeer returns a client whose timeout is long enough for a change.
func slowPeer() *protocol.Peer {
	return &protocol.Peer{Token: token, HTTP: &http.Client{Timeout: maxChangeTime}}
}

// lossyProxy is a proxy to a host's agent that forwards every request and drops every response.
type lossyProxy struct {
	listener net.Listener
	// agent is the address of the host's agent.
	agent string
	// dropEarly closes the connection as soon as the request is forwarded; otherwise it closes when
	// the response arrives.
	dropEarly bool
	// forwarded is the number of requests that arrived.
	forwarded atomic.Int64
}

func (c *cluster) lossyProxy(n int, dropEarly bool) *lossyProxy {
	c.t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		c.t.Fatal(err)
	}
	w := &lossyProxy{listener: listener, agent: c.hosts[n].listen, dropEarly: dropEarly}
	go func() {
		for {
			caller, err := listener.Accept()
			if err != nil {
				return
			}
			go w.forward(caller)
		}
	}()
	return w
}

func (w *lossyProxy) origin() string { return "http://" + w.listener.Addr().String() }

func (w *lossyProxy) forward(caller net.Conn) {
	defer func() { _ = caller.Close() }()
	agent, err := net.Dial("tcp", w.agent)
	if err != nil {
		return
	}
	defer func() { _ = agent.Close() }()
	request, err := http.ReadRequest(bufio.NewReader(caller))
	if err != nil || request.Write(agent) != nil {
		return
	}
	w.forwarded.Add(1)
	if !w.dropEarly {
		_, _ = agent.Read(make([]byte, 1))
	}
}

// changeWithLostResponse sends a change through a lossyProxy until the change is made. It returns the
// last request.
func (c *cluster) changeWithLostResponse(dropEarly bool, request protocol.ChangeRequest, isDone func(*protocol.GroupView) bool) protocol.ChangeRequest {
	c.t.Helper()
	var last time.Time
	c.eventually("the change with the lost response is made", func() bool {
		leader := c.leader()
		view, err := c.view(leader, "default")
		switch {
		case err != nil || view.State != protocol.Leader:
			return false
		case isDone(view):
			return true
		case time.Since(last) > maxChangeTime:
			// Not requested yet, or refused: on a very busy machine leadership moved or no member
			// answered.
			request.ExpectedRevision = view.Membership.Revision
			c.sendWithLostResponse(leader, dropEarly, request)
			last = time.Now()
		}
		return false
	})
	return request
}

func (c *cluster) sendWithLostResponse(n int, dropEarly bool, request protocol.ChangeRequest) {
	c.t.Helper()
	w := c.lossyProxy(n, dropEarly)
	defer func() { _ = w.listener.Close() }()
	ctx, cancel := context.WithTimeout(context.Background(), maxChangeTime)
	defer cancel()
	_, err := slowPeer().Change(ctx, w.origin(), "default", request)
	var refused *protocol.Refusal
	if err == nil || errors.As(err, &refused) {
		c.t.Fatalf("received a response: %v", err)
	}
	if forwarded := w.forwarded.Load(); forwarded != 1 {
		c.t.Fatalf("%d requests arrived", forwarded)
	}
}

// repeatRequest sends a request that has already succeeded again, like a client that received no
// response: first with the old revision, then with the current one. Both must be refused.
func (c *cluster) repeatRequest(request protocol.ChangeRequest, already string) {
	c.t.Helper()
	before := c.configIndex()
	c.eventually("a request with the old membership is refused", func() bool {
		leader := c.leader()
		_, err := slowPeer().Change(context.Background(), c.hosts[leader].origin(), "default", request)
		var refused *protocol.Refusal
		if !errors.As(err, &refused) {
			c.t.Fatalf("%s once more: %v", request.Action, err)
		}
		view, err := c.view(leader, "default")
		return err == nil && refused.Code == "revision-moved" && refused.Revision != nil && *refused.Revision == view.Membership.Revision
	})
	c.mustRefuse(already, nil, refusalOf(c.onLeader(request.Action, request.Member, request.Address)))
	if after := c.configIndex(); after != before {
		c.t.Fatalf("the membership moved from %d to %d", before, after)
	}
}
