package protocol

import (
	"encoding/json"
	"fmt"
	"net/http"
)

// Refusal is the reason why a request failed, or why its outcome is unknown.
type Refusal struct {
	Status int
	// Code is stable, in kebab-case.
	Code string
	Text string
	// Leader is the node to contact instead.
	Leader *LeaderHint
	// Revision is the current revision of the membership, if it matters for the refusal.
	Revision *string
	// node is set if the caller has no credential.
	node *publicIdentity
}

func (r *Refusal) Error() string { return r.Code + ": " + r.Text }

func refusal(status int, code, text string) *Refusal {
	return &Refusal{Status: status, Code: code, Text: text}
}

// Malformed: the request is invalid.
func Malformed(text string) *Refusal { return refusal(http.StatusBadRequest, "malformed", text) }

// UnknownGroup: no such group runs on this node.
func UnknownGroup() *Refusal {
	return refusal(http.StatusNotFound, "unknown-group", "No such group runs on this node.")
}

// RevisionMoved: the membership is not the expected one.
func RevisionMoved(now string) *Refusal {
	text := "The membership is another one than this change was decided on."
	moved := refusal(http.StatusConflict, "revision-moved", text)
	moved.Revision = &now
	return moved
}

// InProgress: another change is in progress.
func InProgress(text string) *Refusal {
	return refusal(http.StatusConflict, "change-in-progress", text)
}

// NotLeader points to the node that this node believes to be the leader.
func NotLeader(leader *LeaderHint) *Refusal {
	text := "This node does not lead and knows of no leader."
	if leader != nil {
		text = fmt.Sprintf("This node does not lead; %s does, as far as it knows.", leader.Member)
	}
	other := refusal(http.StatusMisdirectedRequest, "not-leader", text)
	other.Leader = leader
	return other
}

// Rule refuses a request by a safety rule; nothing was passed to Raft.
func Rule(code, text string) *Refusal {
	return refusal(http.StatusUnprocessableEntity, code, text)
}

// Rulef is Rule with a format.
func Rulef(code, format string, arguments ...any) *Refusal {
	return Rule(code, fmt.Sprintf(format, arguments...))
}

// NoQuorum: the leader has not heard from a majority.
func NoQuorum() *Refusal {
	text := "The leader has had no word from a majority within an election timeout."
	return refusal(http.StatusServiceUnavailable, "no-quorum", text)
}

// CoreStopped: this node's core is dead; nothing was tried.
func CoreStopped(fault string) *Refusal {
	text := fmt.Sprintf("This node's Raft core does not run: %s.", fault)
	return refusal(http.StatusInternalServerError, "core-stopped", text)
}

// AgentFault: the agent failed; it is unknown whether the change happened.
func AgentFault(text string) *Refusal {
	return refusal(http.StatusInternalServerError, "agent-fault", text)
}

// Unknown: the change was passed to Raft but its outcome was not observed.
func Unknown(text string) *Refusal { return refusal(http.StatusGatewayTimeout, "unknown", text) }

// OutcomeUnknown reports whether the change may or may not have happened.
func (r *Refusal) OutcomeUnknown() bool { return r.Code == "unknown" || r.Code == "agent-fault" }

// IsTemporary reports whether waiting can resolve the refusal within the agent's timeout.
func (r *Refusal) IsTemporary() bool {
	return r.Code == "not-heard" || r.Code == "not-level" || r.Code == "majority-at-risk"
}

// publicIdentity lets a caller decide whether this node may get its token.
type publicIdentity struct {
	ClusterID *string `json:"cluster_id"`
	Member    string  `json:"member"`
	Outside   bool    `json:"outside"`
}

// problem is a refusal on the wire.
type problem struct {
	Type     string      `json:"type"`
	Title    string      `json:"title"`
	Status   int         `json:"status"`
	Code     string      `json:"code"`
	Detail   string      `json:"detail"`
	Leader   *LeaderHint `json:"leader"`
	Revision *string     `json:"revision"`
}

func (r *Refusal) write(w http.ResponseWriter) {
	body, err := json.Marshal(struct {
		problem
		*publicIdentity
	}{problem{
		Type: "about:blank", Title: http.StatusText(r.Status), Status: r.Status,
		Code: r.Code, Detail: r.Text, Leader: r.Leader, Revision: r.Revision,
	}, r.node})
	if err != nil {
		body = []byte(`{"code":"agent-fault","detail":"The answer could not be written."}`)
	}
	if r.Status == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", "Bearer")
	}
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(r.Status)
	_, _ = w.Write(body)
}
