package main

import (
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// shared serves Raft and gRPC on one port. The first byte distinguishes them: Raft requests start
// with a small number, gRPC requests with a letter or, with TLS, with 22.
type shared struct {
	net.Listener
	raft, others chan net.Conn
	// raftOnly is set if gRPC has its own port.
	raftOnly atomic.Bool
	ended    chan struct{}
	end      sync.Once
}

const lastOfRaft = 15

func share(address string) (*shared, error) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	s := &shared{Listener: listener, raft: make(chan net.Conn), others: make(chan net.Conn), ended: make(chan struct{})}
	go s.accept()
	return s, nil
}

func (s *shared) accept() {
	for {
		connection, err := s.Listener.Accept()
		if err != nil {
			_ = s.Close()
			return
		}
		go s.dispatch(connection)
	}
}

func (s *shared) dispatch(connection net.Conn) {
	first := make([]byte, 1)
	if _, err := connection.Read(first); err != nil {
		_ = connection.Close()
		return
	}
	to := s.others
	if first[0] <= lastOfRaft || s.raftOnly.Load() {
		to = s.raft
	}
	select {
	case to <- &peekedConn{Conn: connection, first: first}:
	case <-s.ended:
		_ = connection.Close()
	}
}

func (s *shared) Close() error {
	s.end.Do(func() { close(s.ended) })
	return s.Listener.Close()
}

func (s *shared) forRaft() raft.StreamLayer { return &sharedListener{shared: s, come: s.raft} }
func (s *shared) forOthers() net.Listener   { return &sharedListener{shared: s, come: s.others} }

// peekedConn is a connection whose first byte was already read.
type peekedConn struct {
	net.Conn
	first []byte
}

func (b *peekedConn) Read(into []byte) (int, error) {
	if len(b.first) > 0 && len(into) > 0 {
		count := copy(into, b.first)
		b.first = b.first[count:]
		return count, nil
	}
	return b.Conn.Read(into)
}

// sharedListener accepts the connections of one of the two protocols.
type sharedListener struct {
	shared *shared
	come   chan net.Conn
}

func (p *sharedListener) Accept() (net.Conn, error) {
	select {
	case connection := <-p.come:
		return connection, nil
	case <-p.shared.ended:
		return nil, net.ErrClosed
	}
}

func (p *sharedListener) Close() error   { return p.shared.Close() }
func (p *sharedListener) Addr() net.Addr { return p.shared.Addr() }

func (p *sharedListener) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", string(address), timeout)
}
