package agent

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"unpublished.invalid/quorate/agents/go/protocol"
)

const (
	// contactInterval is the pause between two checks of the other hosts.
	contactInterval = time.Second
	// contactTimeout limits each of the two calls of a check.
	contactTimeout = 2 * time.Second
	// contactWantedFor is how long a host is checked after the last view that listed it.
	contactWantedFor = 5 * time.Minute
)

// hostContact is the evidence about another host. All shards that this host leads share it.
type hostContact struct {
	wantedAt   time.Time
	answeredAt time.Time // start of the last successful check
	state      string
	source     string
	// hasFailedConnection is true from Dragonboat's report of a failure until the Raft port answers.
	hasFailedConnection bool
}

// contacts has an entry for each Raft address that a leader's view has listed recently.
type contacts struct {
	mu     sync.Mutex
	byRaft map[string]*hostContact
}

// activity reports the last checks of the other members, and keeps these checks running.
func (a *Agent) activity(members []protocol.Member) []protocol.Activity {
	own := a.self().RaftAddress
	a.contacts.mu.Lock()
	defer a.contacts.mu.Unlock()
	var lines []protocol.Activity
	for _, member := range members {
		if member.Address == own {
			continue
		}
		contact := a.contacts.byRaft[member.Address]
		if contact == nil {
			// A failure before this moment was not recorded, so the first check calls the Raft port too.
			contact = &hostContact{state: "unknown", source: "none", hasFailedConnection: true}
			a.contacts.byRaft[member.Address] = contact
		}
		contact.wantedAt = time.Now()
		line := protocol.Activity{Member: member.ID, State: contact.state, Source: contact.source}
		if !contact.answeredAt.IsZero() {
			line.LastActiveMS = protocol.Pointer(uint64(time.Since(contact.answeredAt).Milliseconds()))
		}
		lines = append(lines, line)
	}
	return lines
}

func (c *contacts) update(address string, change func(*hostContact)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if contact := c.byRaft[address]; contact != nil {
		change(contact)
	}
}

// wanted forgets the hosts that no view lists any longer, and returns copies of the others.
func (c *contacts) wanted() map[string]hostContact {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.byRaft, func(_ string, contact *hostContact) bool {
		return time.Since(contact.wantedAt) > contactWantedFor
	})
	copies := make(map[string]hostContact, len(c.byRaft))
	for address, contact := range c.byRaft {
		copies[address] = *contact
	}
	return copies
}

func (a *Agent) runContactChecks(ctx context.Context) {
	for ctx.Err() == nil {
		a.checkContacts(ctx)
		sleep(ctx, contactInterval)
	}
}

func (a *Agent) checkContacts(ctx context.Context) {
	var checking sync.WaitGroup
	for address, contact := range a.contacts.wanted() {
		checking.Go(func() {
			defer a.recoverPanic("checking " + address)
			a.checkContact(ctx, a.hosts.byAddress(address), contact.hasFailedConnection)
		})
	}
	checking.Wait()
}

// checkContact lets the Raft port decide, because the path between two agents can fail alone. It
// calls that port only in doubt: each connection costs the other host a buffer of 2 MB.
func (a *Agent) checkContact(ctx context.Context, host Host, hasFailedConnection bool) {
	began := time.Now()
	answers, source := a.agentAnswers(ctx, host), "agent"
	if !answers || hasFailedConnection {
		ctx, cancel := context.WithTimeout(ctx, contactTimeout)
		defer cancel()
		err := a.attached.Load().library.Ping(ctx, host.RaftAddress)
		if !errors.Is(err, errors.ErrUnsupported) {
			answers, source = err == nil, "raft-port"
		} else if host.AgentAddress == "" {
			return
		}
	}
	a.contacts.update(host.RaftAddress, func(contact *hostContact) {
		if !answers {
			contact.state = "silent"
			return
		}
		contact.state, contact.source, contact.answeredAt = "answers", source, began
		if source == "raft-port" {
			contact.hasFailedConnection = false
		}
	})
}

func (a *Agent) agentAnswers(ctx context.Context, host Host) bool {
	ctx, cancel := context.WithTimeout(ctx, contactTimeout)
	defer cancel()
	_, err := a.options.Peer.Identity(ctx, host.AgentAddress)
	var refusal *protocol.Refusal
	return err == nil || errors.As(err, &refusal)
}
