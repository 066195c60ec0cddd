//! Clusters, their groups, their issues and their activity.

use std::collections::BTreeMap;

use quorate_model::{
    ActionVerdict, ActivityKind, Capability, ChangeId, Class, ClusterName, ClusterSummary,
    ClusterView, HostView, Issue, Kind, Leader, MemberId, MemberView, OpenPlan, PlanState,
    PolicyStatus, Quorum, Reservation, Revision, SnapshotStatus, Thresholds, Timestamp, Verdict,
    Zone, ZoneRoundTrip,
};
use serde::{Deserialize, Serialize, de::IntoDeserializer as _};
use utoipa::{
    IntoParams, ToSchema,
    openapi::{ObjectBuilder, Type},
};

use crate::input::{PageSize, paged, position};

#[derive(Clone, Debug, Default, Serialize, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ListClustersQuery {
    /// The field `next` of the previous page.
    pub after: Option<String>,
    #[param(inline)]
    pub limit: PageSize,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ListGroupsQuery {
    /// Only groups of this class.
    pub class: Option<Class>,
    /// Only groups whose name or leader contains this text, in upper or lower case.
    pub q: Option<String>,
    /// The field `next` of the previous page.
    pub after: Option<String>,
    #[param(inline)]
    pub limit: PageSize,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ListActivityQuery {
    /// Only this cluster and Quorate itself. `cluster/group` selects one group.
    pub cluster: Option<String>,
    /// The start of the period.
    pub from: Option<Timestamp>,
    /// The end of the period.
    pub to: Option<Timestamp>,
    #[param(schema_with = ActivityKinds::schema)]
    pub kind: Option<ActivityKinds>,
    /// The field `next` of the previous page.
    #[serde(deserialize_with = "position")]
    #[param(value_type = Option<String>, pattern = "^[0-9]{1,19}$")]
    pub after: Option<u64>,
    #[param(inline)]
    pub limit: PageSize,
}

paged!(ListClustersQuery, ListGroupsQuery, ListActivityQuery);

/// In a query, they are separated by commas.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct ActivityKinds(pub Vec<ActivityKind>);

impl ActivityKinds {
    fn schema() -> ObjectBuilder {
        let kind = String::from(Self(ActivityKind::ALL.to_vec())).replace(',', "|");
        ObjectBuilder::new()
            .schema_type(Type::String)
            .description(Some("Only these kinds, separated by commas."))
            .pattern(Some(format!("^({kind})(,({kind}))*$")))
    }
}

impl TryFrom<String> for ActivityKinds {
    type Error = serde::de::value::Error;

    fn try_from(names: String) -> Result<Self, Self::Error> {
        names
            .split(',')
            .map(|name| ActivityKind::deserialize(name.into_deserializer()))
            .collect::<Result<_, _>>()
            .map(Self)
    }
}

impl From<ActivityKinds> for String {
    fn from(kinds: ActivityKinds) -> Self {
        let names: Vec<&str> = kinds.0.iter().map(|kind| kind.as_str()).collect();
        names.join(",")
    }
}

/// A cluster in the list.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ClusterItem {
    pub name: ClusterName,
    pub kind: Kind,
    pub version: Option<String>,
    pub tags: Vec<String>,
    pub sentence: String,
    pub verdict: Verdict,
    /// `None` for a program with many groups, like `quorum`.
    pub leader: Option<Leader>,
    /// The display name of `leader.member`.
    pub leader_name: Option<String>,
    pub quorum: Option<Quorum>,
    /// In log entries.
    pub worst_lag: Option<u64>,
    /// Most urgent first.
    pub issues: Vec<Issue>,
    pub age_ms: Option<u64>,
}

impl ClusterItem {
    pub fn new(cluster: ClusterSummary, is_multi_group: bool) -> Self {
        let leader = cluster.leader.member.as_ref().filter(|_| !is_multi_group);
        Self {
            leader_name: leader.map(|id| cluster.name_of(id).to_owned()),
            name: cluster.name,
            kind: cluster.kind,
            version: cluster.version,
            tags: cluster.tags,
            sentence: cluster.sentence,
            verdict: cluster.verdict,
            leader: (!is_multi_group).then_some(cluster.leader),
            quorum: (!is_multi_group).then_some(cluster.quorum),
            worst_lag: cluster.worst_lag,
            issues: cluster.issues,
            age_ms: cluster.age_ms,
        }
    }
}

/// The state of a cluster or of one group. A program with many groups has `groups`, `hosts` and
/// `classes` in place of a leader, a quorum and members.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = Cluster)]
pub struct ClusterResponse {
    pub name: ClusterName,
    pub kind: Kind,
    /// "OpenBao 2.7.2"
    pub title: String,
    pub version: Option<String>,
    pub tags: Vec<String>,
    /// Identifies the membership. A change names the revision that it is based on.
    pub revision: Option<Revision>,
    pub observed_at: Option<Timestamp>,
    pub age_ms: Option<u64>,
    pub sentence: String,
    pub leader_sentence: Option<String>,
    pub verdict: Verdict,
    pub leader: Option<Leader>,
    pub quorum: Option<Quorum>,
    pub members: Option<Vec<MemberView>>,
    /// Most urgent first.
    pub issues: Vec<Issue>,
    #[serde(deserialize_with = "quorate_model::newer::all_known")]
    pub capabilities: Vec<Capability>,
    /// Actions on the cluster as a whole: add a learner, take a snapshot.
    #[serde(deserialize_with = "quorate_model::newer::all_known")]
    pub actions: Vec<ActionVerdict>,
    /// In log entries.
    pub worst_lag: Option<u64>,
    pub running_change: Option<ChangeId>,
    /// One entry for each member in maintenance.
    pub maintenance: Vec<Reservation>,
    pub plan: Option<OpenPlanResponse>,
    /// `None` without `[clusters.policy]`.
    pub policy: Option<PolicyStatus>,
    /// The backend removes a member by itself that stays away this long.
    pub removes_after_ms: Option<u64>,
    /// The older minor version that the cluster is prepared to go back to.
    pub downgrade_to: Option<String>,
    pub thresholds: Thresholds,
    pub read_only: bool,
    /// Pairs of a time and the tolerated failures, for the last 24 h, oldest first. `None` begins a gap.
    pub tolerance_history: Vec<(Timestamp, Option<i64>)>,
    pub zones: Vec<Zone>,
    /// Where the backend reports them.
    pub zone_round_trips: Vec<ZoneRoundTrip>,
    /// `zone_round_trips` as a sentence.
    pub round_trip_text: Option<String>,
    /// When Quorate last took a snapshot.
    pub last_snapshot_at: Option<Timestamp>,
    pub snapshots: SnapshotStatus,
    /// The name of the group, if this is the state of one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// The number of groups.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub groups: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hosts: Option<Vec<HostView>>,
    /// The number of groups in each class.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub classes: Option<BTreeMap<Class, u32>>,
}

impl ClusterResponse {
    /// Empty for a program with many groups.
    pub fn members(&self) -> &[MemberView] {
        self.members.as_deref().unwrap_or_default()
    }

    pub fn leader_id(&self) -> Option<&MemberId> {
        self.leader.as_ref()?.member.as_ref()
    }

    /// The name of a member, as on the page.
    pub fn label_of<'a>(&'a self, id: &'a MemberId) -> &'a str {
        self.members()
            .iter()
            .find(|member| member.id == *id)
            .map_or(id.as_str(), MemberView::label)
    }
}

impl From<ClusterView> for ClusterResponse {
    fn from(view: ClusterView) -> Self {
        let is_single = view.groups.is_none();
        let groups = view.groups.as_ref().map(|groups| groups.total);
        let (hosts, classes) = view
            .groups
            .map(|groups| (groups.hosts, groups.classes))
            .unzip();
        Self {
            name: view.name,
            kind: view.kind,
            title: view.title,
            version: view.version,
            tags: view.tags,
            revision: view.revision.filter(|_| is_single),
            observed_at: view.observed_at,
            age_ms: view.age_ms,
            sentence: view.sentence,
            leader_sentence: is_single.then_some(view.leader_sentence),
            verdict: view.verdict,
            leader: is_single.then_some(view.leader),
            quorum: is_single.then_some(view.quorum),
            members: is_single.then_some(view.members),
            issues: view.issues,
            capabilities: view.capabilities,
            actions: view.actions,
            worst_lag: view.worst_lag,
            running_change: view.running_change,
            maintenance: view.maintenance,
            plan: view.plan.map(OpenPlanResponse::from),
            policy: view.policy,
            removes_after_ms: view.removes_after_ms,
            downgrade_to: view.downgrade_to,
            thresholds: view.thresholds,
            read_only: view.read_only,
            tolerance_history: view.tolerance_history,
            zones: view.zones,
            zone_round_trips: view.zone_round_trips,
            round_trip_text: view.round_trip_text,
            last_snapshot_at: view.last_snapshot_at,
            snapshots: view.snapshots,
            group: view.group,
            groups,
            hosts,
            classes,
        }
    }
}

/// The plan of a cluster that has not ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = OpenPlan)]
pub struct OpenPlanResponse {
    pub id: String,
    pub title: String,
    pub state: PlanState,
    pub waiting_for: Option<String>,
    /// The position of the current step, from 1.
    pub step: u32,
    pub steps: u32,
    /// The members that it removes.
    pub leaving: Vec<MemberId>,
    pub is_recovery: bool,
    /// False while it awaits its first approval. Until then, it holds nothing back.
    pub has_started: bool,
}

impl From<OpenPlan> for OpenPlanResponse {
    fn from(plan: OpenPlan) -> Self {
        Self {
            id: plan.id,
            title: plan.title,
            state: plan.state,
            waiting_for: plan.waiting_for,
            step: plan.step,
            steps: plan.steps,
            leaving: plan.leaving,
            is_recovery: plan.is_recovery,
            has_started: plan.has_started,
        }
    }
}

/// An issue in the list of all issues.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct IssueItem {
    /// `None` for an issue of a host or of Quorate itself.
    pub cluster: Option<ClusterName>,
    #[serde(flatten)]
    pub issue: Issue,
}
