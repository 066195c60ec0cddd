//! The view of a cluster for readers: the JSON of REST, of the event stream and of the page.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{
    Capability, ChangeId, ClusterName, GroupsView, Issue, IssueCode, Kind, LagSource, Leader,
    LeaderStatus, Level, MemberId, MemberSetup, MemberState, OpenPlan, Participation,
    PictureMember, PolicyStatus, Quorum, Readiness, Reads, ReasonCode, Reservation, ResponseStatus,
    Revision, Role, SnapshotStatus, StoreSize, Term, Thresholds, Timestamp, Unseal, Verb, Verdict,
    Zone, ZoneRoundTrip, capability, is_at_host, is_same_host, normalize_host,
};

/// Whether an action on a member (or on the cluster) is allowed, and if not, why.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ActionVerdict {
    pub action: Verb,
    pub verdict: Level,
    pub reasons: Vec<ReasonCode>,
    /// The sentence of the worst reason; `None` when allowed.
    pub text: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Member))]
pub struct MemberView {
    pub id: MemberId,
    pub name: String,
    pub address: String,
    pub api_address: Option<String>,
    /// The name and the aliases of its machine in `[[hosts]]`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub host_names: Vec<String>,
    pub zone: Option<String>,
    pub role: Role,
    pub wanted_role: Option<Role>,
    pub state: MemberState,
    /// The status it reported, or why it did not answer, in words; `None` if in sync.
    pub state_text: Option<String>,
    /// The ID of its maintenance. It then counts as stopped in every check.
    pub maintenance: Option<String>,
    pub term: Option<Term>,
    pub last_index: Option<u64>,
    pub applied_index: Option<u64>,
    pub lag: Option<u64>,
    pub lag_source: Option<LagSource>,
    /// Age of the leader's last contact with it, as the leader reports it; if it does not, as the
    /// member itself does.
    pub last_contact_ms: Option<u64>,
    /// Age of its own last answer; `None` if it never answered.
    pub age_ms: Option<u64>,
    pub answering: bool,
    /// The agreed leader itself reports that it has lost contact with this member.
    pub is_lost: bool,
    /// The replicating members to which it cannot open a connection; `None` if that is unknown.
    pub cannot_reach: Option<Vec<MemberId>>,
    /// Its store has reached its quota, or the next requests exceed it.
    pub store_full: bool,
    pub store: Option<StoreSize>,
    /// How its API responds; `None` if it was not polled, or something else responds.
    pub response: Option<ResponseStatus>,
    /// What it waits for while it is sealed.
    pub unseal: Option<Unseal>,
    pub participation: Participation,
    pub readiness: Readiness,
    pub reads: Reads,
    pub names_leader: Option<MemberId>,
    pub claims_leadership: bool,
    pub instance: Option<String>,
    /// The version of its program, if it reports one.
    pub version: Option<String>,
    pub issues: Vec<String>,
    #[serde(deserialize_with = "crate::newer::all_known")]
    pub actions: Vec<ActionVerdict>,
    /// Lag over the last 15 minutes, oldest first.
    pub lag_history: Vec<u64>,
    /// Time since the last observed (re)start of the process.
    pub restarted_ms: Option<u64>,
    /// Client requests that it serves itself, without Quorate's own; `None` if unknown.
    pub requests_per_second: Option<u64>,
    /// The reads among them.
    pub reads_per_second: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ClusterView {
    pub name: ClusterName,
    pub kind: Kind,
    /// "OpenBao 2.7.2", "openraft 0.10.0-alpha.37"
    pub title: String,
    pub version: Option<String>,
    pub tags: Vec<String>,
    pub revision: Option<Revision>,
    pub observed_at: Option<Timestamp>,
    pub age_ms: Option<u64>,
    pub sentence: String,
    /// "bao-eu1-a has led for 3 d 4 h; the 4 voters that answer name it."
    pub leader_sentence: String,
    pub verdict: Verdict,
    pub leader: Leader,
    pub quorum: Quorum,
    pub members: Vec<MemberView>,
    /// Most urgent first.
    pub issues: Vec<Issue>,
    pub capabilities: Vec<Capability>,
    /// Actions on the cluster as a whole: add a learner, take a snapshot.
    pub actions: Vec<ActionVerdict>,
    pub worst_lag: Option<u64>,
    pub running_change: Option<ChangeId>,
    /// One entry for each member in maintenance.
    pub maintenance: Vec<Reservation>,
    pub plan: Option<OpenPlan>,
    /// `None` without `[clusters.policy]`.
    pub policy: Option<PolicyStatus>,
    /// The backend removes a member by itself that stays away this long, in milliseconds.
    pub removes_after_ms: Option<u64>,
    /// The older minor version that the cluster is prepared to go back to.
    pub downgrade_to: Option<String>,
    /// Known only after a stop was checked.
    #[serde(skip)]
    pub needs_unseal_keys: bool,
    /// Its seal may need a key service, and Quorate could not test that.
    #[serde(skip)]
    pub is_seal_untested: bool,
    #[serde(skip)]
    pub lock: crate::LockState,
    /// Of the members that report any. Complete only after a restart was checked.
    #[serde(skip)]
    pub setups: BTreeMap<MemberId, MemberSetup>,
    /// The backend's ID of the known history.
    #[serde(skip)]
    pub cluster_id: Option<String>,
    pub thresholds: Thresholds,
    pub read_only: bool,
    /// (moment, failures tolerated) for the last 24 h, oldest first. `None` begins a gap.
    pub tolerance_history: Vec<(Timestamp, Option<i64>)>,
    /// The zones of its members, by name.
    pub zones: Vec<Zone>,
    /// Between zones, where the backend reports them.
    #[serde(default)]
    pub zone_round_trips: Vec<ZoneRoundTrip>,
    /// The same in words; `None` without any.
    pub round_trip_text: Option<String>,
    /// When Quorate last took a snapshot.
    pub last_snapshot_at: Option<Timestamp>,
    pub snapshots: SnapshotStatus,
    /// The group that this view shows, in a program with many groups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// The groups of a program with many groups. Leader, quorum and members are then empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub groups: Option<GroupsView>,
}

/// A row in the cluster list.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ClusterSummary {
    pub name: ClusterName,
    pub kind: Kind,
    pub title: String,
    pub version: Option<String>,
    pub tags: Vec<String>,
    pub zones: Vec<String>,
    pub sentence: String,
    pub verdict: Verdict,
    pub leader: Leader,
    pub quorum: Quorum,
    pub worst_lag: Option<u64>,
    pub issues: Vec<Issue>,
    pub age_ms: Option<u64>,
    /// The members for the small ring.
    pub members: Vec<PictureMember>,
    pub lag_history: Vec<u64>,
    /// The running plan or the maintenance in a sentence: the cause of muted issues.
    #[serde(skip)]
    pub work: Option<String>,
    /// The ID of the policy's plan, while a person could start or approve it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proposal: Option<String>,
}

impl ClusterSummary {
    /// The display name of a member; the ID for one that is not in the list.
    #[must_use]
    pub fn name_of<'a>(&'a self, id: &'a MemberId) -> &'a str {
        let member = self.members.iter().find(|member| member.id == *id);
        member.map_or(id.as_str(), |member| member.name.as_str())
    }
}

impl PictureMember {
    /// A member as the ring draws it.
    #[must_use]
    pub fn of(member: &MemberView) -> Self {
        Self {
            id: member.id.clone(),
            name: member.label().to_owned(),
            role: member.role,
            state: member.state,
            zone: member.zone.clone(),
            changed: false,
            in_maintenance: member.maintenance.is_some(),
        }
    }
}

impl MemberView {
    /// Its name for people, never for commands.
    #[must_use]
    pub fn label(&self) -> &str {
        self.id
            .label(&self.name, self.host_names.first().unwrap_or(&self.address))
    }

    /// Whether it runs on this host or in this pod. DNS does not count: it must not choose whom to remove.
    fn is_on(&self, host: &str) -> bool {
        let mut addresses = self.address.split(',').chain(self.api_address.as_deref());
        addresses.any(|address| is_at_host(address, host))
            || self
                .host_names
                .iter()
                .any(|name| is_same_host(name, &normalize_host(host)))
    }

    /// The leader replicates to it at this moment. Stricter than `participation.counts`, which has
    /// a grace period for elections.
    #[must_use]
    pub fn takes_part(&self) -> bool {
        self.participation.counts && self.participation.reason.is_none()
    }

    /// A change may rely on it: it takes part, and nobody is about to stop it.
    #[must_use]
    pub fn is_available(&self) -> bool {
        self.takes_part() && self.maintenance.is_none()
    }

    /// Whether this is its Raft or its API address, without regard to case and a trailing slash.
    #[must_use]
    pub fn is_at(&self, address: &str) -> bool {
        let wanted = address.trim().trim_end_matches('/');
        let mut own = std::iter::once(&self.address).chain(&self.api_address);
        !wanted.is_empty()
            && own.any(|address| address.trim_end_matches('/').eq_ignore_ascii_case(wanted))
    }

    /// Has a vote in the configuration.
    #[must_use]
    pub fn votes(&self) -> bool {
        self.role.votes()
    }
}

impl ClusterView {
    /// The most urgent issue with this code.
    #[must_use]
    pub fn issue(&self, code: IssueCode) -> Option<&Issue> {
        self.issues.iter().find(|issue| issue.code == code)
    }

    #[must_use]
    pub fn issue_about(&self, code: IssueCode, member: &MemberId) -> Option<&Issue> {
        let mut issues = self.issues.iter();
        issues.find(|issue| issue.code == code && issue.member.as_ref() == Some(member))
    }

    #[must_use]
    pub fn member(&self, id: &MemberId) -> Option<&MemberView> {
        self.members.iter().find(|member| member.id == *id)
    }

    /// Whether snapshots stay in the cluster. Otherwise Quorate downloads them.
    #[must_use]
    pub fn keeps_snapshots(&self) -> bool {
        capability::keeps_snapshots(self.kind, &self.capabilities)
    }

    /// Whether the cluster cannot rely on this member, even while it replicates.
    #[must_use]
    pub fn is_unsafe(&self, id: &MemberId) -> bool {
        self.issues.iter().any(|issue| issue.makes_unsafe(id))
    }

    /// The members that match `text`: the one with this ID, or all with this name, or all on this host or pod.
    #[must_use]
    pub fn members_matching(&self, text: &str) -> Vec<&MemberView> {
        let find = |is_meant: fn(&MemberView, &str) -> bool| {
            let members = self.members.iter();
            members
                .filter(|member| is_meant(member, text))
                .collect::<Vec<_>>()
        };
        let matches = [
            find(|member, text| member.id.as_str() == text),
            find(|member, text| member.name == text),
            find(|member, text| member.label() == text || member.is_on(text)),
        ];
        matches
            .into_iter()
            .find(|members| !members.is_empty())
            .unwrap_or_default()
    }

    /// The display name of a member; the ID for one that is not in the list.
    #[must_use]
    pub fn name_of<'a>(&'a self, id: &'a MemberId) -> &'a str {
        self.member(id)
            .map_or(id.as_str(), |member| member.name.as_str())
    }

    /// Like [`Self::name_of`], for text that only people read.
    #[must_use]
    pub fn label_of<'a>(&'a self, id: &'a MemberId) -> &'a str {
        self.member(id).map_or(id.as_str(), MemberView::label)
    }

    /// Whether this member is the agreed leader.
    #[must_use]
    pub fn is_led_by(&self, id: &MemberId) -> bool {
        self.leader.status == LeaderStatus::Agreed && self.leader.member.as_ref() == Some(id)
    }

    /// Whether no member responded to the last poll, not even as sealed.
    #[must_use]
    pub fn is_silent(&self) -> bool {
        use ResponseStatus::{Refused, Timeout};
        if self.members.is_empty() {
            return self.issue(IssueCode::NobodyAnswers).is_some()
                && self.issue(IssueCode::MemberSealed).is_none();
        }
        self.members.iter().all(|member| {
            !member.answering
                && member.state != MemberState::NotStarted
                && matches!(member.response, None | Some(Refused | Timeout))
        })
    }

    /// Identifies what this view shows: the cluster's name, or `cluster/group` for one group of a
    /// program with many. A cluster's name contains no slash.
    #[must_use]
    pub fn place(&self) -> String {
        match &self.group {
            None => self.name.to_string(),
            Some(group) => format!("{}/{group}", self.name),
        }
    }

    /// Whether `place` identifies this view.
    #[must_use]
    pub fn is_of(&self, place: &str) -> bool {
        let (name, group) = match place.split_once('/') {
            Some((name, group)) => (name, Some(group)),
            None => (place, None),
        };
        self.name.as_str() == name && self.group.as_deref() == group
    }

    /// The display name of the program: the title without its version.
    #[must_use]
    pub fn backend(&self) -> &str {
        self.version
            .as_deref()
            .and_then(|version| self.title.strip_suffix(version))
            .map_or(self.title.as_str(), str::trim_end)
    }
}
