package protocol

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"mime"
	"net/http"
	"time"
)

// Change runs one change to its end, even if the caller disconnects.
func (s *Server) Change(group string, change ChangeRequest) (Receipt, *Refusal) {
	slot := slot{group, change.Action == Snapshot}
	if !s.take(slot) {
		return Receipt{}, InProgress("Another change runs in this group.")
	}
	type ending struct {
		receipt Receipt
		err     error
	}
	limit := s.options.ChangeLimit
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	ended := make(chan ending, 1)
	go func() {
		end := ending{err: AgentFault("The agent failed while the change was running.")}
		defer func() {
			if caught := recover(); caught != nil {
				s.failed(caught)
			}
			cancel()
			// The caller may send its next change as soon as it has the response.
			s.leave(slot)
			ended <- end
		}()
		end.receipt, end.err = s.node.Change(ctx, group, change)
	}()
	select {
	case end := <-ended:
		return end.receipt, asRefusal(end.err)
	case <-time.After(limit + viewLimit):
		return Receipt{}, Unknown("The end of the change was not seen in time.")
	}
}

func asRefusal(err error) *Refusal {
	if err == nil {
		return nil
	}
	var refused *Refusal
	if errors.As(err, &refused) {
		return refused
	}
	return AgentFault(err.Error())
}

func (s *Server) take(slot slot) bool {
	s.slots.Lock()
	defer s.slots.Unlock()
	if _, taken := s.busy[slot]; taken {
		return false
	}
	s.busy[slot] = struct{}{}
	return true
}

func (s *Server) leave(slot slot) {
	s.slots.Lock()
	defer s.slots.Unlock()
	delete(s.busy, slot)
}

func readChange(request *http.Request) (ChangeRequest, *Refusal) {
	var change ChangeRequest
	kind, _, err := mime.ParseMediaType(request.Header.Get("Content-Type"))
	if err != nil || kind != "application/json" {
		return change, Malformed("The body has to be application/json.")
	}
	body, err := io.ReadAll(io.LimitReader(request.Body, bodyLimit+1))
	if err != nil || len(body) > bodyLimit {
		return change, Malformed("The body could not be read, or is too large.")
	}
	if err := json.Unmarshal(body, &change); err != nil {
		return change, Malformed("The body is not understood: " + err.Error())
	}
	return change, wellFormed(change)
}

func wellFormed(change ChangeRequest) *Refusal {
	for _, known := range Actions {
		if change.Action != known {
			continue
		}
		switch {
		case known == Snapshot:
			return nil
		case change.ExpectedRevision == "":
			return Malformed("`expected_revision` is needed for this action.")
		case known == AddLearner && change.Address == "":
			return Malformed("`address` is needed: the address of the new member.")
		case known != AddLearner && change.Member == "":
			return Malformed("`member` is needed for this action.")
		default:
			return nil
		}
	}
	return Malformed("Unknown action.")
}
