//! The steps of a recovery. Until the cluster is adopted, they are judged by what each node reports at
//! its own address, because the polls still describe the lost cluster.

use quorate_model::{
    Action, IssueCode, Mismatch, NodeState, PlanStep, PlanStepState, Recovery, RecoveryMethod,
    RecoveryOperation, RecoveryStep as Step, Role, StopReason, Task, Unseal, WaitReason,
};

use super::{Executor, MAX_ATTEMPTS, Next};
use crate::{
    rules::{
        planning::plan::recovery::{has_leader, proof::Nodes},
        preflight,
    },
    text,
};

/// How long a wrong result must last, in milliseconds. A node reports old values just after its start.
const MISMATCH_MS: u64 = 10_000;
/// How long a role must be right, in milliseconds. An autopilot acts up to 10 s after a restore.
const ROLE_MS: u64 = 15_000;

fn step_of(step: &PlanStep) -> Option<Step> {
    match step.task {
        Task::Recover { step, .. } => Some(step),
        _ => None,
    }
}

impl Executor<'_> {
    pub(super) fn recover(&self, recovery: &Recovery) -> Next {
        let nodes = Nodes::new(self.plan, recovery, self.evidence);
        if recovery.method == RecoveryMethod::Undo
            && let Some(next) = self.undo(recovery, &nodes)
        {
            return next;
        }
        if recovery.was_lost && !self.plan.has_begun_to_rewrite() {
            // A person who has the runbook, or a restart in place, may be faster than the polls.
            let is_recovered =
                recovery.method == RecoveryMethod::Survivor && nodes.compare() == Ok(());
            if !is_recovered && has_leader(self.view) {
                return Next::Stop(StopReason::Healed);
            }
            if is_recovered && step_of(self.step) == Some(Step::Stop) {
                return Next::Finish(None);
            }
        }
        if nodes.has_former_members() {
            return self.without_result(Mismatch::FormerMembers);
        }
        if let Some(returned) = self.returned(&nodes) {
            return returned;
        }
        let Task::Recover { step, address } = &self.step.task else {
            return self.repeatable(Action::Snapshot);
        };
        // The proof must still hold when the cluster is adopted, which may be after a pause.
        let adopts =
            *step == Step::Adopt && self.evidence.change.is_none() && self.view.groups.is_none();
        if (adopts || *step == Step::AwaitLeader)
            && let Err(mismatch) = nodes.compare()
        {
            let joined = nodes.restarted_empty();
            if mismatch == Mismatch::NoLeader
                && recovery.method == RecoveryMethod::Rebuild
                && !joined.is_empty()
            {
                let advice = text::no_leader_after_early_join(&joined);
                return Next::Wait(WaitReason::Progress(Some(advice)));
            }
            return self.without_result(mismatch);
        }
        if let Some(adopt) = self.lost_adoption() {
            return adopt;
        }
        let probe = address.as_deref().and_then(|address| nodes.at(address));
        let state = probe.map(|probe| probe.state).unwrap_or_default();
        let by_person = |is_done: bool| {
            if is_done {
                Next::Finish(None)
            } else {
                Next::Wait(WaitReason::Person)
            }
        };
        match step {
            Step::Save => self.save(address.as_deref().unwrap_or_default()),
            Step::Fetch | Step::Check | Step::Load | Step::SwitchBack => by_person(false),
            Step::Retire => by_person(
                address
                    .as_deref()
                    .is_some_and(|address| nodes.has_joined(address)),
            ),
            Step::Stop | Step::Empty if self.step.needs_confirmation => by_person(false),
            Step::Empty => by_person(state == NodeState::Empty),
            Step::Reach => by_person(self.evidence.is_listening),
            Step::Upload => by_person(self.evidence.has_upload),
            Step::Stop => by_person(state == NodeState::Stopped),
            // The member has run before, too.
            Step::Rewrite if self.step.needs_confirmation => by_person(nodes.compare() == Ok(())),
            // A proxy accepts connections also for a member that is stopped.
            Step::Rewrite | Step::Start => {
                by_person(state == NodeState::Empty || state.has_data(self.view.kind))
            }
            Step::Unseal => match (state, probe.and_then(|probe| probe.unseal)) {
                (NodeState::Running | NodeState::Denied, _) => Next::Finish(None),
                (NodeState::Sealed, unseal) if unseal != Some(Unseal::Automatic) => {
                    by_person(false)
                }
                _ => Next::Wait(WaitReason::Progress(Some(text::awaits_unseal(
                    self.step, state,
                )))),
            },
            Step::Restore => self.change(operation(RecoveryOperation::Restore {
                snapshot: recovery.source.clone(),
            })),
            Step::AwaitLeader => Next::Finish(None),
            Step::Adopt => self.repeatable(operation(RecoveryOperation::Adopt {
                addresses: recovery
                    .members
                    .iter()
                    .filter_map(|member| member.api_address.clone())
                    .collect(),
                emptied: recovery
                    .retired
                    .iter()
                    .filter(|member| nodes.is_cleared(member))
                    .filter_map(|member| member.api_address.clone())
                    .collect(),
                retired: recovery
                    .retired
                    .iter()
                    .filter(|member| !nodes.is_cleared(member))
                    .cloned()
                    .collect(),
            })),
            Step::KeepRole => self.with_leader(|| self.keep_role(recovery)),
            Step::Disarm => self.with_leader(|| {
                let is_clear = self.view.issue(IssueCode::BackendAlarm).is_none();
                self.change_unless(is_clear, Action::Disarm)
            }),
            Step::Verify => self.repeatable(operation(RecoveryOperation::Verify)),
        }
    }

    /// The step of a member that runs again after a person has confirmed that it stays off.
    fn returned(&self, nodes: &Nodes<'_>) -> Option<Next> {
        let has_returned = |other: &PlanStep| match &other.task {
            Task::Recover {
                step: Step::Retire,
                address: Some(address),
            } => other.state == PlanStepState::Done && nodes.has_returned(address),
            _ => false,
        };
        self.plan
            .steps
            .iter()
            .position(has_returned)
            .map(Next::Reopen)
    }

    /// Quorate may have stopped before it had saved the new history.
    fn lost_adoption(&self) -> Option<Next> {
        let mut codes = [IssueCode::ClusterReplaced, IssueCode::DataWentBack].into_iter();
        let is_own = |other: &PlanStep| {
            step_of(other) == Some(Step::Adopt)
                && other.group == self.step.group
                && other.state == PlanStepState::Done
                && other.attempt < MAX_ATTEMPTS
        };
        let at = self.plan.steps.iter().position(is_own)?;
        codes
            .any(|code| self.view.issue(code).is_some())
            .then_some(Next::Reopen(at))
    }

    /// The data is also copied on its machine, so a survivor that serves no snapshot holds up nothing.
    fn save(&self, address: &str) -> Next {
        let save = operation(RecoveryOperation::Save {
            member: self.id(),
            address: address.to_owned(),
        });
        match self.repeatable(save) {
            Next::Stop(_) | Next::Pause(_) => Next::Finish(None),
            other => other,
        }
    }

    /// A change that does no harm if it is made twice.
    fn repeatable(&self, action: Action) -> Next {
        match self.change(action) {
            Next::Pause(_) if self.step.attempt < MAX_ATTEMPTS => Next::Again,
            other => other,
        }
    }

    fn with_leader(&self, decide: impl FnOnce() -> Next) -> Next {
        let doubt = preflight::check_state(self.view).into_iter().next();
        doubt.map_or_else(decide, |doubt| Next::Wait(WaitReason::Refused(doubt.text)))
    }

    fn keep_role(&self, recovery: &Recovery) -> Next {
        let planned = recovery
            .members
            .iter()
            .find(|member| member.id == self.id());
        let Some((planned, member)) = planned.zip(self.member()) else {
            return Next::Finish(None);
        };
        let adopted = self
            .plan
            .steps
            .iter()
            .find(|step| step_of(step) == Some(Step::Adopt));
        let adopted_at = adopted.and_then(|step| step.ended_at).unwrap_or(self.now);
        let has_role = member.role == planned.role
            && member.wanted_role.is_none_or(|role| role == planned.role);
        match (has_role, planned.role) {
            (true, _) if self.now.since(adopted_at) < ROLE_MS => Next::Wait(WaitReason::Settling),
            (true, _) => Next::Finish(None),
            (false, Role::Learner) => self.change(Action::Demote { member: self.id() }),
            (false, _) => self.change(Action::Promote { member: self.id() }),
        }
    }

    pub(super) fn without_result(&self, mismatch: Mismatch) -> Next {
        match mismatch {
            Mismatch::Denied => Next::Wait(WaitReason::Credential),
            Mismatch::NotRunning(_) | Mismatch::NoLeader => {
                Next::Wait(WaitReason::Progress(Some(text::mismatch(&mismatch))))
            }
            _ if self.has_held(MISMATCH_MS) => Next::Stop(StopReason::WrongResult(mismatch)),
            _ => Next::Wait(WaitReason::Settling),
        }
    }
}

const fn operation(operation: RecoveryOperation) -> Action {
    Action::Recover { operation }
}
