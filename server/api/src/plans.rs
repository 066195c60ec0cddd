//! Plans: their request, and their progress without the bookkeeping of the executor.

use quorate_model::{
    Actor, Approvals, ChangeId, Check, ClusterName, Expect, Goal, MachineTask, Member, MemberId,
    Needed, NextStep, Picture, Plan, PlanRequest, PlanState, PlanStep, PlanStepKind, PlanStepState,
    Recovery, RecoveryMethod, RecoveryProof, RecoverySource, Task, TaskPart, TaskResult, Timestamp,
};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::{
    content::Extensible,
    input::{HasDryRun, MalformedRequest, PageSize, paged, refuse_unused, whole_number},
};

#[derive(Clone, Debug, Default, Serialize, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ListPlansQuery {
    /// Only those of this cluster.
    pub cluster: Option<String>,
    /// Only those that have not ended: all on one page, oldest first.
    pub open: bool,
    /// The field `next` of the previous page.
    pub after: Option<String>,
    #[param(inline)]
    pub limit: PageSize,
}

paged!(ListPlansQuery);

/// The goals that a caller can request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema, strum::Display)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum GoalName {
    Replace,
    Resize,
    Evacuate,
    Restart,
    Defragment,
    Recover,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SubmitPlanRequest {
    pub goal: GoalName,
    /// For `replace`: the member that leaves.
    pub member: Option<String>,
    /// For `replace`, `resize`, `evacuate` and `recover`. Each entry is the address of a new member,
    /// `NAME=ADDRESS`, or a member that has joined already.
    pub with: Option<Vec<String>>,
    /// For `resize`: the number of voters afterwards.
    #[serde(default, deserialize_with = "whole_number")]
    #[schema(format = Int64, maximum = 4294967295u32)]
    pub voters: Option<u32>,
    /// For `resize`: the members that leave. By default, broken voters leave first, then the oldest versions.
    pub remove: Option<Vec<String>>,
    /// For `evacuate`.
    pub zone: Option<String>,
    /// For `restart`: with a version, it is an upgrade.
    pub version: Option<String>,
    /// For `restart`: what happens to each member in its turn. Default: `restart`.
    pub expect: Option<Expect>,
    /// For `recover`: the surviving member. Without a source, the best one is used.
    pub from: Option<String>,
    /// For `recover`, in place of `from`: the ID of a snapshot, or `latest`.
    pub from_snapshot: Option<String>,
    /// For `recover`, in place of a source: the ID of the latest recovery. The cluster returns to the data
    /// from before it. `with` then names members that were down at that time, and are back.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub undo: Option<String>,
    /// For a dry run of `recover`: the hosts or addresses that a later plan will add. The dry run fails
    /// unless `join_allowed` allows them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refill: Option<Vec<String>>,
    /// The group, in a program with many groups. Without it, the plan is about its hosts.
    pub group: Option<String>,
    /// The membership that the caller saw. This or `digest` is required, except in a dry run.
    pub revision: Option<String>,
    /// The digest of the dry run: only these steps may run.
    pub digest: Option<String>,
    /// Required, except in a dry run. At most 500 characters.
    pub reason: Option<String>,
    pub ticket: Option<String>,
    /// Return the steps, and start nothing.
    #[serde(default)]
    pub dry_run: bool,
}

impl SubmitPlanRequest {
    /// With no other field set.
    pub const fn new(goal: GoalName) -> Self {
        Self {
            goal,
            member: None,
            with: None,
            voters: None,
            remove: None,
            zone: None,
            version: None,
            expect: None,
            from: None,
            from_snapshot: None,
            undo: None,
            refill: None,
            group: None,
            revision: None,
            digest: None,
            reason: None,
            ticket: None,
            dry_run: false,
        }
    }

    fn take_goal(&mut self) -> Result<Goal, MalformedRequest> {
        let needs = |field: &str| {
            let title = format!("The goal `{}` needs `{field}`.", self.goal);
            MalformedRequest::new(title, "Add it to the request.")
        };
        let sources = [&self.from, &self.from_snapshot, &self.undo]
            .into_iter()
            .flatten()
            .count();
        Ok(match self.goal {
            GoalName::Replace => Goal::Replace {
                member: self.member.take().ok_or_else(|| needs("member"))?,
                with: self.with.take().unwrap_or_default(),
            },
            GoalName::Resize => Goal::Resize {
                voters: self.voters.take().ok_or_else(|| needs("voters"))?,
                remove: self.remove.take().unwrap_or_default(),
                with: self.with.take().unwrap_or_default(),
            },
            GoalName::Evacuate => Goal::Evacuate {
                zone: self.zone.take().ok_or_else(|| needs("zone"))?,
                with: self.with.take().unwrap_or_default(),
            },
            GoalName::Restart => Goal::Restart {
                version: self.version.take(),
                expect: self.expect.take().unwrap_or(Expect::Restart),
            },
            GoalName::Defragment => Goal::Defragment,
            GoalName::Recover if sources > 1 => {
                return Err(MalformedRequest::new(
                    "A recovery has only one source.",
                    "Send only one of `from`, `from_snapshot` and `undo`.",
                ));
            }
            GoalName::Recover => Goal::Recover {
                from: self.from.take(),
                from_snapshot: self.from_snapshot.take(),
                undo: self.undo.take(),
                with: self.with.take().unwrap_or_default(),
            },
        })
    }
}

impl HasDryRun for SubmitPlanRequest {
    fn as_dry_run(&self) -> Self {
        Self {
            dry_run: true,
            ..self.clone()
        }
    }
}

impl TryFrom<SubmitPlanRequest> for PlanRequest {
    type Error = MalformedRequest;

    fn try_from(mut request: SubmitPlanRequest) -> Result<Self, MalformedRequest> {
        let goal = request.take_goal()?;
        let has_refill = request.refill.is_some();
        refuse_unused(
            format_args!("The goal `{}`", request.goal),
            &[
                ("member", request.member.is_some()),
                ("with", request.with.is_some()),
                ("voters", request.voters.is_some()),
                ("remove", request.remove.is_some()),
                ("zone", request.zone.is_some()),
                ("version", request.version.is_some()),
                ("expect", request.expect.is_some()),
                ("from", request.from.is_some()),
                ("from_snapshot", request.from_snapshot.is_some()),
                ("undo", request.undo.is_some()),
                ("refill", has_refill && request.goal != GoalName::Recover),
            ],
        )?;
        refuse_unused(
            "A request without `dry_run`",
            &[("refill", has_refill && !request.dry_run)],
        )?;
        Ok(Self {
            goal,
            group: request.group,
            revision: request.revision,
            digest: request.digest,
            reason: request.reason.unwrap_or_default(),
            ticket: request.ticket,
        })
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ConfirmPlanRequest {
    /// The number of the step, from 1. The request is refused if the plan is at another step.
    #[serde(default, deserialize_with = "whole_number")]
    #[schema(format = Int64)]
    pub step: Option<usize>,
    /// Saved in the audit log.
    #[schema(max_length = 500)]
    pub reason: Option<String>,
    /// The digest of the plan, as you read it.
    pub digest: Option<String>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ClaimPlanRequest {
    /// The number of the step, from 1. The request is refused if the plan is at another step.
    #[serde(default, deserialize_with = "whole_number")]
    #[schema(format = Int64)]
    pub step: Option<usize>,
    /// Succeed also if the step is claimed, and keep the proof of its restart. Only for a command that is safe to
    /// run twice, even at the same time.
    pub take_over: Option<bool>,
    /// The boot ID of the host before its reboot. A claim that is taken over keeps its first one.
    #[schema(pattern = "^[0-9A-Za-z-]{1,64}$")]
    pub boot_id: Option<String>,
    /// Saved in the audit log.
    #[schema(max_length = 500)]
    pub reason: Option<String>,
    /// The digest of the plan, as you read it.
    pub digest: Option<String>,
}

/// It has no output of the task, which may contain secrets.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ReportTaskRequest {
    /// The number of a manual step that has begun, from 1.
    #[serde(deserialize_with = "step_number")]
    #[schema(format = Int64)]
    pub step: usize,
    /// By default, the report is about the step's own task.
    pub part: Option<TaskPart>,
    pub result: TaskResult,
}

fn step_number<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<usize, D::Error> {
    whole_number(deserializer)?.ok_or_else(|| serde::de::Error::missing_field("step"))
}

/// A whole job, as a fixed list of changes, waits and manual tasks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Plan)]
pub struct PlanResponse {
    /// Empty in a dry run.
    pub id: String,
    pub cluster: ClusterName,
    pub group: Option<String>,
    #[serde(flatten)]
    #[schema(value_type = Goal)]
    pub goal: Extensible<Goal>,
    /// "Replace etcd-2"
    pub title: String,
    pub state: PlanState,
    /// A full sentence; `None` while nothing delays it.
    pub waiting_for: Option<String>,
    /// How it ended.
    pub outcome: Option<String>,
    /// How to go on or back, after it has stopped or was cancelled. After a recovery: the plan back to
    /// full size.
    pub next_steps: Vec<NextStep>,
    /// Which steps there are never changes.
    pub steps: Vec<PlanStepResponse>,
    /// SHA-256 of the cluster, its members and the steps, in hex. Approvals are bound to it.
    pub digest: String,
    /// The digest of all but the tasks on machines. With it, `quorate ctl` verifies that `digest` covers those.
    pub digest_basis: Option<String>,
    /// The warnings of all steps. The dry run of a recovery can contain a refusal: it is then a runbook,
    /// and cannot be started now.
    pub checks: Vec<Check>,
    /// What to do if something goes wrong, and what remains to be done afterwards. A plan that ends early keeps
    /// only those about what it has done.
    pub notes: Vec<String>,
    pub before: Picture,
    pub after: Picture,
    /// The fewest failures that the cluster tolerates on the way.
    pub lowest_tolerance: i64,
    /// The equivalent command line, with a placeholder for the reason.
    pub command: String,
    /// `None` in a dry run, like `created_at`.
    pub requested_by: Option<Actor>,
    /// Who has resumed it last. The remaining steps run on behalf of this caller.
    pub resumed_by: Option<Actor>,
    pub reason: String,
    pub ticket: Option<String>,
    pub created_at: Option<Timestamp>,
    pub ended_at: Option<Timestamp>,
    /// In a dry run: the approvals that it will need.
    pub needs_approval: Option<Needed>,
    pub approvals: Option<Approvals>,
    pub recovery: Option<RecoveryResponse>,
    /// Its policy has cancelled it, because it was no longer needed.
    pub is_withdrawn: bool,
}

impl PlanResponse {
    /// For a restart: what happens to each member in its turn.
    pub fn expected(&self) -> Option<Expect> {
        match self.goal.known()? {
            Goal::Restart { expect, .. } => Some(*expect),
            _ => None,
        }
    }

    /// The name of its goal, if this build does not know it.
    pub fn unknown_goal(&self) -> Option<&str> {
        match &self.goal {
            Extensible::Known(_) => None,
            Extensible::Unknown(fields) => fields.get("goal")?.as_str(),
        }
    }

    /// The first step that is not done, with its position from 0.
    pub fn current(&self) -> Option<(usize, &PlanStepResponse)> {
        self.steps
            .iter()
            .enumerate()
            .find(|(_, step)| step.state != PlanStepState::Done)
    }
}

impl From<Plan> for PlanResponse {
    fn from(plan: Plan) -> Self {
        Self {
            id: plan.id,
            cluster: plan.cluster,
            group: plan.group,
            goal: Extensible::Known(plan.goal),
            title: plan.title,
            state: plan.state,
            waiting_for: plan.waiting_for,
            outcome: plan.outcome,
            next_steps: plan.next_steps,
            steps: plan.steps.into_iter().map(PlanStepResponse::from).collect(),
            digest: plan.digest,
            digest_basis: Some(plan.digest_basis),
            checks: plan.checks,
            notes: plan.notes,
            before: plan.before,
            after: plan.after,
            lowest_tolerance: plan.lowest_tolerance,
            command: plan.command,
            requested_by: plan.requested_by,
            resumed_by: plan.resumed_by,
            reason: plan.reason,
            ticket: plan.ticket,
            created_at: plan.created_at,
            ended_at: plan.ended_at,
            needs_approval: plan.needs_approval,
            approvals: plan.approvals,
            recovery: plan
                .recovery
                .map(|recovery| RecoveryResponse::from(*recovery)),
            is_withdrawn: plan.is_withdrawn,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = PlanStep)]
pub struct PlanStepResponse {
    pub kind: PlanStepKind,
    pub state: PlanStepState,
    /// Later versions add tasks. Do not claim or confirm a step whose task you do not know.
    #[schema(value_type = Task)]
    pub task: Extensible<Task>,
    /// "Start etcd on 10.0.3.14"
    pub text: String,
    /// Full sentences; may be empty.
    pub detail: String,
    pub group: Option<String>,
    /// The name of the member, or the address of a new one.
    pub member: Option<String>,
    /// Its ID, once it has one.
    pub member_id: Option<MemberId>,
    /// The machine for `command`. In a recovery, `None` is the machine where Quorate is installed.
    pub host: Option<String>,
    /// A POSIX shell script. Run it only while the step is current and the plan is `waiting`.
    pub command: Option<String>,
    /// What `command` does on a member's machine, for a client that builds the script itself. Its host and its
    /// kind of action never change. A step that is not manual has one only while it waits for an unseal. Later
    /// versions add actions.
    #[serde(default, deserialize_with = "quorate_model::newer::if_known")]
    pub machine_task: Option<MachineTask>,
    /// Quorate cannot observe the end of this step, so a person must confirm it.
    pub needs_confirmation: bool,
    /// A client runs the command of this step, so no other may. Resuming the plan frees it.
    pub claimed: bool,
    /// Present if a person has skipped the step. Its state is then `done`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub skipped: Option<bool>,
    /// The plan stops if the step takes longer.
    pub timeout_ms: u64,
    pub started_at: Option<Timestamp>,
    pub ended_at: Option<Timestamp>,
    pub change: Option<ChangeId>,
    /// The ID of its maintenance.
    pub maintenance: Option<String>,
}

impl PlanStepResponse {
    /// The name of its task, if this build does not know it.
    pub fn unknown_task(&self) -> Option<String> {
        let Extensible::Unknown(fields) = &self.task else {
            return None;
        };
        // All steps of a recovery have the same `task`.
        let names: Vec<&str> = ["task", "step"]
            .into_iter()
            .filter_map(|tag| fields.get(tag)?.as_str())
            .collect();
        Some(names.join(" "))
    }
}

impl From<PlanStep> for PlanStepResponse {
    fn from(step: PlanStep) -> Self {
        Self {
            kind: step.kind,
            state: step.state,
            task: Extensible::Known(step.task),
            text: step.text,
            detail: step.detail,
            group: step.group,
            member: step.member,
            member_id: step.member_id,
            host: step.host,
            command: step.command,
            machine_task: step.machine_task,
            needs_confirmation: step.needs_confirmation,
            claimed: step.claimed,
            skipped: step.is_skipped.then_some(true),
            timeout_ms: step.timeout_ms,
            started_at: step.started_at,
            ended_at: step.ended_at,
            change: step.change,
            maintenance: step.maintenance,
        }
    }
}

/// The part of a plan that only a recovery has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Recovery)]
pub struct RecoveryResponse {
    /// `survivor`: a member becomes the only voter. `rebuild`: the members are stopped, and the cluster is
    /// built from a snapshot. `restore`: the running cluster takes the snapshot. `undo`: the members return to
    /// their former data.
    pub method: RecoveryMethod,
    /// Best first.
    pub sources: Vec<RecoverySource>,
    /// The ID of the chosen source.
    pub source: String,
    /// What the losses are measured against.
    pub basis: String,
    /// The members afterwards.
    pub members: Vec<Member>,
    /// The members that must stay off.
    pub retired: Vec<Member>,
    /// The ID that the data belongs to.
    pub cluster_id: Option<String>,
    /// The result must have at least this index.
    pub lowest_index: Option<u64>,
    /// The result must have at least this revision.
    pub lowest_revision: Option<u64>,
    pub proof: RecoveryProof,
}

impl From<Recovery> for RecoveryResponse {
    fn from(recovery: Recovery) -> Self {
        Self {
            method: recovery.method,
            sources: recovery.sources,
            source: recovery.source,
            basis: recovery.basis,
            members: recovery.members,
            retired: recovery.retired,
            cluster_id: recovery.cluster_id,
            lowest_index: recovery.lowest_index,
            lowest_revision: recovery.lowest_revision,
            proof: recovery.proof,
        }
    }
}
