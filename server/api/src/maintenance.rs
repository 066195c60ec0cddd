//! Maintenance: the reserved answer to "may I stop this now?".

use quorate_model::{
    Actor, ClusterName, Expect, MaintainedMember, Maintenance, MaintenanceEnd, MaintenanceRequest,
    MaintenanceState, MaintenanceTarget, MemberId, Presence, RebootProof, RestartProof, Timestamp,
};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::input::{HasDryRun, MalformedRequest, PageSize, paged, whole_number};

#[derive(Clone, Debug, Default, Serialize, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ListMaintenanceQuery {
    /// Only those of this cluster.
    pub cluster: Option<String>,
    /// Only those that have not ended: all on one page, oldest first.
    pub open: bool,
    /// Like `open`, but only those that this token has requested.
    pub own: bool,
    /// The field `next` of the previous page.
    pub after: Option<String>,
    #[param(inline)]
    pub limit: PageSize,
}

paged!(ListMaintenanceQuery);

/// The target is `cluster` and `members`, or `cluster` and `zone`, or only `host`. A request with the same
/// caller, target, reason and holder as an open maintenance repeats it: it is checked again and keeps its ID.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct StartMaintenanceRequest {
    pub cluster: Option<String>,
    /// By name, ID, host or pod. In a program with many groups: its hosts.
    pub members: Option<Vec<String>>,
    pub zone: Option<String>,
    /// The members of all clusters on this machine.
    pub host: Option<String>,
    /// The expected duration, from 1 minute to 7 days. Default: 30 minutes.
    #[serde(default, deserialize_with = "whole_number")]
    pub duration_ms: Option<u64>,
    /// Required, except in a dry run. At most 500 characters.
    pub reason: Option<String>,
    pub ticket: Option<String>,
    /// Distinguishes callers that share a token.
    pub holder: Option<String>,
    /// Queue the request if the members may not stop now. The response then has the state `waiting`: poll
    /// until it is `active`.
    #[serde(default)]
    pub wait: bool,
    /// With `wait`: when to give up. Default: 1 hour.
    #[serde(default, deserialize_with = "whole_number")]
    pub wait_timeout_ms: Option<u64>,
    /// Grant it whatever the checks report. For administrators.
    #[serde(default)]
    pub force: bool,
    /// It ends only with the proof of this. A reboot reserves all members on the machine. Default: `nothing`.
    pub expect: Option<Expect>,
    /// For a reboot: the boot ID of the host before it.
    pub boot_id: Option<String>,
    /// Only ask, and reserve nothing.
    #[serde(default)]
    pub dry_run: bool,
}

impl StartMaintenanceRequest {
    pub const DEFAULT_DURATION_MS: u64 = 30 * 60_000;
    const DEFAULT_WAIT_MS: u64 = 60 * 60_000;
}

impl HasDryRun for StartMaintenanceRequest {
    fn as_dry_run(&self) -> Self {
        Self {
            dry_run: true,
            ..self.clone()
        }
    }
}

impl TryFrom<StartMaintenanceRequest> for MaintenanceRequest {
    type Error = MalformedRequest;

    fn try_from(request: StartMaintenanceRequest) -> Result<Self, MalformedRequest> {
        let cluster = request.cluster.map(ClusterName);
        let target = match (cluster, request.members, request.zone, request.host) {
            (Some(cluster), Some(members), None, None) => {
                MaintenanceTarget::Members { cluster, members }
            }
            (Some(cluster), None, Some(zone), None) => MaintenanceTarget::Zone { cluster, zone },
            (None, None, None, Some(host)) => MaintenanceTarget::Host { host },
            _ => {
                return Err(MalformedRequest::new(
                    "The request must name exactly one target.",
                    "Give `cluster` and `members`, or `cluster` and `zone`, or only `host`.",
                ));
            }
        };
        let wait_ms = request
            .wait_timeout_ms
            .unwrap_or(StartMaintenanceRequest::DEFAULT_WAIT_MS);
        Ok(Self {
            target,
            duration_ms: request
                .duration_ms
                .unwrap_or(StartMaintenanceRequest::DEFAULT_DURATION_MS),
            reason: request.reason.unwrap_or_default(),
            ticket: request.ticket,
            holder: request.holder,
            wait_ms: request.wait.then_some(wait_ms),
            force: request.force,
            expect: request.expect.unwrap_or(Expect::Nothing),
            boot_id: request.boot_id,
        })
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct EndMaintenanceRequest {
    /// No restart is pending. This takes the place of a proof, and is refused while a member is down.
    #[serde(default)]
    pub confirm: bool,
    /// End it at once, even if the members are not back. For administrators.
    #[serde(default)]
    pub force: bool,
    /// The caller has seen a new process of each member. In a plan, that proves the restart of those that report
    /// no start time, and no reboot.
    #[serde(default)]
    pub restarted: bool,
    /// The boot ID of the host now. It proves the reboot if it differs from that of the request.
    #[schema(pattern = "^[0-9A-Za-z-]{1,64}$")]
    pub boot_id: Option<String>,
    /// Only record in the audit log that the work has failed. The members stay reserved, and the other fields
    /// have no effect.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed: Option<bool>,
}

impl From<EndMaintenanceRequest> for MaintenanceEnd {
    fn from(request: EndMaintenanceRequest) -> Self {
        Self {
            confirm: request.confirm,
            force: request.force,
            restarted: request.restarted,
            boot_id: request.boot_id,
            failed: request.failed.unwrap_or(false),
        }
    }
}

/// The right to stop members, and the proof that they are back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Maintenance)]
pub struct MaintenanceResponse {
    pub id: String,
    pub state: MaintenanceState,
    /// "host db-14", "etcd-2 in k8s-prod"
    pub title: String,
    pub target: MaintenanceTarget,
    /// The expected duration.
    pub duration_ms: u64,
    pub reason: String,
    pub ticket: Option<String>,
    pub holder: Option<String>,
    /// How long it may wait for its turn.
    pub wait_ms: Option<u64>,
    pub force: bool,
    pub expect: Expect,
    /// The boot ID that the caller gave at the start.
    pub boot_id: Option<String>,
    pub members: Vec<MaintainedMemberResponse>,
    pub requested_by: Actor,
    /// The ID of the plan that it is a step of.
    pub plan: Option<String>,
    pub created_at: Timestamp,
    /// `None` while it waits, and if it ended without its turn.
    pub granted_at: Option<Timestamp>,
    /// When it becomes overdue; `None` until it is granted.
    pub until: Option<Timestamp>,
    /// When the caller ended it.
    pub released_at: Option<Timestamp>,
    /// The boot ID that the caller gave at the end.
    pub end_boot_id: Option<String>,
    pub ended_at: Option<Timestamp>,
    /// It has ended because its members were back, and not by force or by their removal.
    pub is_back: bool,
    /// Why it is not granted or not ended yet.
    pub waiting_for: Option<String>,
    /// How it ended.
    pub outcome: Option<String>,
    /// The warnings when it was granted.
    pub warnings: Vec<String>,
}

impl MaintenanceResponse {
    /// Whether the expected restart or reboot of a member is still unproven.
    pub fn lacks_proof(&self) -> bool {
        self.members
            .iter()
            .filter(|member| !member.is_removed)
            .any(|member| match self.expect {
                Expect::Nothing => false,
                Expect::Restart => member.restart.is_none(),
                Expect::Reboot => member.reboot.is_none(),
            })
    }
}

impl From<Maintenance> for MaintenanceResponse {
    fn from(maintenance: Maintenance) -> Self {
        let request = maintenance.request;
        Self {
            id: maintenance.id,
            state: maintenance.state,
            title: maintenance.title,
            target: request.target,
            duration_ms: request.duration_ms,
            reason: request.reason,
            ticket: request.ticket,
            holder: request.holder,
            wait_ms: request.wait_ms,
            force: request.force,
            expect: request.expect,
            boot_id: request.boot_id,
            members: maintenance.members.into_iter().map(Into::into).collect(),
            requested_by: maintenance.requested_by,
            plan: maintenance.plan,
            created_at: maintenance.created_at,
            granted_at: maintenance.granted_at,
            until: maintenance.until,
            released_at: maintenance.released_at,
            end_boot_id: maintenance.end_boot_id,
            ended_at: maintenance.ended_at,
            is_back: maintenance.is_back,
            waiting_for: maintenance.waiting_for,
            outcome: maintenance.outcome,
            warnings: maintenance.warnings,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = MaintainedMember)]
pub struct MaintainedMemberResponse {
    pub cluster: ClusterName,
    pub id: MemberId,
    pub name: String,
    /// The host of its address.
    pub host: String,
    /// It was not named, and stops because its machine reboots.
    pub is_neighbor: bool,
    pub presence: Presence,
    /// The proof of its restart.
    pub restart: Option<RestartProof>,
    /// The proof that its machine has rebooted.
    pub reboot: Option<RebootProof>,
    /// Quorate has seen its machine go down since the caller ended the maintenance.
    pub has_reboot_begun: bool,
    /// It is no longer a member.
    pub is_removed: bool,
}

impl From<MaintainedMember> for MaintainedMemberResponse {
    fn from(member: MaintainedMember) -> Self {
        Self {
            cluster: member.cluster,
            id: member.id,
            name: member.name,
            host: member.host,
            is_neighbor: member.is_neighbor,
            presence: member.presence,
            restart: member.restart,
            reboot: member.reboot,
            has_reboot_begun: member.reboot_progress.outage.is_some(),
            is_removed: member.is_removed,
        }
    }
}
