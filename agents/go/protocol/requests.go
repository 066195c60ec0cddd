package protocol

import "sync/atomic"

// Requests are the client requests that this process has served since it started.
type Requests struct {
	// Total includes the reads.
	Total uint64 `json:"total"`
	Reads uint64 `json:"reads"`
}

// RequestCounter counts what this node itself serves: no Raft messages, no calls of the agent, and no
// requests that it redirects. The zero value is ready for concurrent use.
type RequestCounter struct{ reads, writes atomic.Uint64 }

// CountRead counts one read.
func (c *RequestCounter) CountRead() { c.reads.Add(1) }

// CountWrite counts one write.
func (c *RequestCounter) CountWrite() { c.writes.Add(1) }

func (c *RequestCounter) requests() *Requests {
	if c == nil {
		return nil
	}
	reads := c.reads.Load()
	return &Requests{Total: reads + c.writes.Load(), Reads: reads}
}
