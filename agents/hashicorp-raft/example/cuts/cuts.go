// Package cuts is a transport for tests that isolates a node from others.
package cuts

import (
	"errors"
	"io"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

var errCut = errors.New("the connection is cut")

// Transport can block its connections to some peers, open pipelines included. To separate two
// nodes, block both directions.
type Transport struct {
	*raft.NetworkTransport
	mutex sync.Mutex
	to    map[raft.ServerID]bool
	// noEntries are the peers that receive heartbeats, but no entries.
	noEntries []raft.ServerID
}

// Set blocks the connections to exactly these peers.
func (c *Transport) Set(peers []raft.ServerID) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.to = map[raft.ServerID]bool{}
	for _, peer := range peers {
		c.to[peer] = true
	}
}

// DropEntries blocks the entries for exactly these peers, like a network that loses large packets.
func (c *Transport) DropEntries(peers []raft.ServerID) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.noEntries = peers
}

func (c *Transport) checkAppend(id raft.ServerID, request *raft.AppendEntriesRequest) error {
	c.mutex.Lock()
	isDropped := len(request.Entries) > 0 && slices.Contains(c.noEntries, id)
	c.mutex.Unlock()
	if isDropped {
		return errCut
	}
	return c.check(id)
}

func (c *Transport) check(id raft.ServerID) error {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.to[id] {
		return errCut
	}
	return nil
}

func (c *Transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) error {
	if err := c.checkAppend(id, request); err != nil {
		return err
	}
	return c.NetworkTransport.AppendEntries(id, target, request, response)
}

func (c *Transport) RequestVote(id raft.ServerID, target raft.ServerAddress, request *raft.RequestVoteRequest, response *raft.RequestVoteResponse) error {
	if err := c.check(id); err != nil {
		return err
	}
	return c.NetworkTransport.RequestVote(id, target, request, response)
}

func (c *Transport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, request *raft.RequestPreVoteRequest, response *raft.RequestPreVoteResponse) error {
	if err := c.check(id); err != nil {
		return err
	}
	return c.NetworkTransport.RequestPreVote(id, target, request, response)
}

func (c *Transport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, request *raft.InstallSnapshotRequest, response *raft.InstallSnapshotResponse, data io.Reader) error {
	if err := c.check(id); err != nil {
		return err
	}
	return c.NetworkTransport.InstallSnapshot(id, target, request, response, data)
}

func (c *Transport) TimeoutNow(id raft.ServerID, target raft.ServerAddress, request *raft.TimeoutNowRequest, response *raft.TimeoutNowResponse) error {
	if err := c.check(id); err != nil {
		return err
	}
	return c.NetworkTransport.TimeoutNow(id, target, request, response)
}

func (c *Transport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	if err := c.check(id); err != nil {
		return nil, err
	}
	pipeline, err := c.NetworkTransport.AppendEntriesPipeline(id, target)
	if err != nil {
		return nil, err
	}
	return &cutPipeline{pipeline, c, id}, nil
}

type cutPipeline struct {
	raft.AppendPipeline
	cuts *Transport
	id   raft.ServerID
}

func (p *cutPipeline) AppendEntries(request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if err := p.cuts.checkAppend(p.id, request); err != nil {
		return nil, err
	}
	return p.AppendPipeline.AppendEntries(request, response)
}
