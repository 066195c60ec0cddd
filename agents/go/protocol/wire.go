package protocol

// Version is the protocol version.
const Version = 1

// Base is the path prefix of all calls.
const Base = "/quorate/agent/v1"

// DefaultGroup is the group name in a program that has only one group.
const DefaultGroup = "default"

// Action is a change that clients can request.
type Action string

// The actions of version 1.
const (
	AddLearner Action = "add_learner"
	Promote    Action = "promote"
	Demote     Action = "demote"
	Remove     Action = "remove"
	Transfer   Action = "transfer"
	Snapshot   Action = "snapshot"
)

// Actions are all actions, in the order in which they are listed.
var Actions = [...]Action{AddLearner, Promote, Demote, Remove, Transfer, Snapshot}

// State is the current state of a node in its group.
type State string

// The states of version 1.
const (
	Leader    State = "leader"
	Follower  State = "follower"
	Candidate State = "candidate"
	Learner   State = "learner"
	Witness   State = "witness"
	// Outside means running, but not yet a member of a cluster.
	Outside State = "outside"
	// Stopped means that the Raft core does not run although the process answers.
	Stopped State = "stopped"
)

// Role is a member's role in the membership.
type Role string

// The roles of version 1.
const (
	RoleVoter   Role = "voter"
	RoleLearner Role = "learner"
	RoleWitness Role = "witness"
)

// Votes reports whether the role counts for majorities.
func (r Role) Votes() bool { return r != RoleLearner }

// Identity describes the agent and what it can do.
type Identity struct {
	Protocol       int     `json:"protocol"`
	Implementation string  `json:"implementation"`
	LibraryVersion string  `json:"library_version"`
	AgentVersion   string  `json:"agent_version"`
	Program        string  `json:"program"`
	ClusterID      *string `json:"cluster_id"`
	Member         string  `json:"member"`
	// Instance changes when the node's process or data is replaced.
	Instance string `json:"instance"`
	// RaftAddress is this node's Raft address, as a membership would contain it.
	RaftAddress *string `json:"raft_address,omitempty"`
	// RecoveryCommand is that of the server's options.
	RecoveryCommand []string `json:"recovery_command,omitempty"`
	// Recoveries are those of [RecordedRecoveries].
	Recoveries []string `json:"recoveries,omitempty"`
	// Rights are those of the caller; the server fills them in.
	Rights       []string     `json:"rights"`
	Capabilities []Capability `json:"capabilities"`
}

// Capability reports whether an action is supported, with a note on its particularities.
type Capability struct {
	Action    Action  `json:"action"`
	Supported bool    `json:"supported"`
	Target    bool    `json:"target"`
	Note      *string `json:"note"`
	// Download is for [Snapshot]: the node is an [Exporter].
	Download bool `json:"download,omitempty"`
}

// LogPosition is a position in the log.
type LogPosition struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

// GroupView is a node's own view of one group. A nil pointer means unknown.
type GroupView struct {
	Group    string  `json:"group"`
	Member   string  `json:"member"`
	Instance string  `json:"instance"`
	State    State   `json:"state"`
	Term     uint64  `json:"term"`
	Leader   *string `json:"leader"`
	// ClaimsLeadership is true if the node believes that it leads, its core answers calls, and a
	// majority has followed it at least once.
	ClaimsLeadership    bool    `json:"claims_leadership"`
	QuorumEvidenceMS    *uint64 `json:"quorum_evidence_ms"`
	ElectionTimeoutMS   uint64  `json:"election_timeout_ms"`
	HeartbeatIntervalMS uint64  `json:"heartbeat_interval_ms"`
	LastIndex           *uint64 `json:"last_index"`
	CommitIndex         *uint64 `json:"commit_index"`
	AppliedIndex        *uint64 `json:"applied_index"`
	// FirstIndex is the oldest entry still in the log, if the library reports it.
	FirstIndex *uint64 `json:"first_index,omitempty"`
	// ReadIndex is a commit index that a majority confirmed after this view was requested.
	ReadIndex  *uint64             `json:"read_index,omitempty"`
	Snapshot   *LogPosition        `json:"snapshot"`
	Voter      bool                `json:"voter"`
	Membership Membership          `json:"membership"`
	Progress   map[string]Progress `json:"progress"`
	Fault      *string             `json:"fault"`
	Burned     []string            `json:"burned"`
	// Readiness is the startup progress of this node, if the agent tracks it.
	Readiness *Readiness `json:"readiness,omitempty"`
	// Activity is the last sign of life of every other member, with its source.
	Activity []Activity `json:"activity,omitempty"`
	// Requests are those of the server's options; the server fills them in.
	Requests *Requests `json:"requests,omitempty"`
	// Zone is that of the server's options; the server fills it in.
	Zone string `json:"zone,omitempty"`
}

// Membership is the configuration as this node knows it.
type Membership struct {
	// Revision is the compare-and-set token.
	Revision string `json:"revision"`
	// RevisionSource is "index" for the library's own compare-and-set, "hash" for a hash of the
	// members that the agent compares before it acts.
	RevisionSource string     `json:"revision_source,omitempty"`
	Committed      bool       `json:"committed"`
	Members        []Member   `json:"members"`
	Configs        [][]string `json:"configs"`
}

// Member is one member of a group.
type Member struct {
	ID           string  `json:"id"`
	Name         string  `json:"name"`
	Address      string  `json:"address"`
	AgentAddress *string `json:"agent_address"`
	Role         Role    `json:"role"`
	// Replica is the library's own number of this member, where members are hosts of many groups.
	Replica uint64 `json:"replica,omitempty"`
}

// Progress is the leader's knowledge about another member.
type Progress struct {
	MatchedIndex  *uint64 `json:"matched_index"`
	LastContactMS *uint64 `json:"last_contact_ms"`
	// Asked means that the member itself answered a direct request for the current change.
	// LastContactMS is then the age of that request, however long the answer took.
	Asked bool `json:"-"`
	// RoundTripMicros is the smoothed time from request to acknowledgement.
	RoundTripMicros *uint64 `json:"round_trip_us,omitempty"`
	// ReceivingSnapshot means that a snapshot is being transferred; the indexes do not move until
	// it has arrived.
	ReceivingSnapshot bool `json:"receiving_snapshot,omitempty"`
}

// Activity is the last sign of life of another member and its source.
type Activity struct {
	Member string `json:"member"`
	State  string `json:"state"`
	Source string `json:"source"`
	// LastActiveMS is the age of that sign; nil if there was none.
	LastActiveMS *uint64 `json:"last_active_ms"`
}

// Readiness is the startup progress of a node.
type Readiness struct {
	Phase  string `json:"phase"`
	Detail string `json:"detail"`
	// TargetIndex must be applied before the node is ready; TargetSource is where that index comes
	// from.
	TargetIndex  *uint64 `json:"target_index"`
	TargetSource string  `json:"target_source,omitempty"`
	SinceMS      uint64  `json:"since_ms"`
}

// Groups is the bulk state: everything, or what changed since a revision.
type Groups struct {
	Revision string         `json:"revision"`
	Complete bool           `json:"complete"`
	Groups   []GroupSummary `json:"groups"`
	Gone     []string       `json:"gone"`
}

// GroupSummary is a group's line in the bulk state. Fields that seldom differ between groups come
// first, and fields that differ together are adjacent: thousands of lines then compress to half the
// size.
type GroupSummary struct {
	Member             string  `json:"member"`
	MembershipRevision string  `json:"membership_revision"`
	Voters             int     `json:"voters"`
	Learners           int     `json:"learners"`
	Fault              *string `json:"fault"`
	Group              string  `json:"group"`
	LastIndex          *uint64 `json:"last_index"`
	CommitIndex        *uint64 `json:"commit_index"`
	Term               uint64  `json:"term"`
	State              State   `json:"state"`
	Leader             *string `json:"leader"`
	ClaimsLeadership   bool    `json:"claims_leadership"`
}

// ChangeRequest is a requested change.
type ChangeRequest struct {
	Action Action `json:"action"`
	Member string `json:"member"`
	// Address is for AddLearner: the address of the new member.
	Address string `json:"address"`
	// ExpectedRevision is required for all actions except Snapshot.
	ExpectedRevision string `json:"expected_revision"`
}

// Outcome is how a change ended.
type Outcome string

const (
	// Done means that the requested change was made.
	Done Outcome = "done"
	// Other means that leadership moved, but to another member than requested.
	Other Outcome = "other"
)

// Receipt is the result of a completed change.
type Receipt struct {
	Action   Action       `json:"action"`
	Member   *string      `json:"member"`
	Outcome  Outcome      `json:"outcome"`
	Revision string       `json:"revision"`
	Leader   *string      `json:"leader"`
	Term     uint64       `json:"term"`
	Snapshot *LogPosition `json:"snapshot"`
	// Note is for people, for example remaining steps.
	Note string `json:"note,omitempty"`
}

// LeaderHint is the leader's address, for clients that contacted another node.
type LeaderHint struct {
	Member       string  `json:"member"`
	AgentAddress *string `json:"agent_address"`
}

// Notice is an event that a library observed and that does not change a group by itself: a
// heartbeat that failed or recovered, a peer that was added. It only lets clients refresh earlier;
// it proves nothing.
type Notice struct {
	Group  string `json:"group"`
	Kind   string `json:"kind"`
	Member string `json:"member,omitempty"`
	Detail string `json:"detail,omitempty"`
}

// Summary returns the group's line in the bulk state.
func Summary(view *GroupView) GroupSummary {
	summary := GroupSummary{
		Group: view.Group, Member: view.Member, State: view.State, Term: view.Term,
		Leader: view.Leader, ClaimsLeadership: view.ClaimsLeadership,
		MembershipRevision: view.Membership.Revision,
		LastIndex:          view.LastIndex, CommitIndex: view.CommitIndex, Fault: view.Fault,
	}
	for _, member := range view.Membership.Members {
		switch member.Role {
		case RoleVoter:
			summary.Voters++
		case RoleLearner:
			summary.Learners++
		}
	}
	return summary
}

// Hint returns the address of the leader named in a view; nil if there is none.
func Hint(view *GroupView) *LeaderHint {
	if view.Leader == nil {
		return nil
	}
	hint := &LeaderHint{Member: *view.Leader}
	for _, member := range view.Membership.Members {
		if member.ID == *view.Leader {
			hint.AgentAddress = member.AgentAddress
		}
	}
	return hint
}

// Pointer returns a pointer to a known value.
func Pointer[T any](value T) *T { return &value }
