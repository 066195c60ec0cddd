//! The steps of a recovery. Until the cluster is adopted, they are judged by what each node reports at
//! its own address, because the polls still describe the lost cluster.

use super::{Executor, MAX_ATTEMPTS, Next};
use crate::rules::planning::plan::recovery::has_leader;
use crate::rules::preflight;
use crate::text;
use crate::types::{
    Action, FindingCode, Member, Mismatch, NodeProbe, NodeState, Plan, PlanStep, PlanStepState,
    Recovery, RecoveryMethod, RecoveryOperation, RecoveryStep as Step, Role, StopReason, Task,
    Unseal, WaitReason,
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

impl Plan {
    /// Quorate does not see when a person begins such a step, so it counts from when it is due.
    pub(crate) fn has_begun_to_rewrite(&self) -> bool {
        let mut steps = self.steps.iter();
        let first = steps.position(|it| matches!(step_of(it), Some(Step::Rewrite | Step::Load)));
        let has_begun = |it: &PlanStep| it.started_at.is_some() || it.state == PlanStepState::Done;
        first.is_some_and(|at| {
            self.steps.get(at).is_some_and(has_begun)
                || self.current().is_some_and(|(current, _)| current == at)
        })
    }
}

impl Executor<'_> {
    pub(super) fn recover(&self, recovery: &Recovery) -> Next {
        let Task::Recover { step, address } = &self.step.task else {
            return self
                .returned()
                .unwrap_or_else(|| self.repeatable(Action::Snapshot));
        };
        let is_recovered = self.compare(recovery) == Ok(());
        if recovery.was_lost && !self.plan.has_begun_to_rewrite() && has_leader(self.view) {
            // A person who has the runbook may be faster than the polls.
            if !is_recovered || recovery.method != RecoveryMethod::Survivor {
                return Next::Stop(StopReason::Healed);
            }
            if *step == Step::Stop {
                return Next::Finish(None);
            }
        }
        if let Some(returned) = self.returned() {
            return returned;
        }
        if let Some(adopt) = self.lost_adoption() {
            return adopt;
        }
        let probe = address.as_deref().and_then(|it| self.probe(it));
        let state = probe.map(|it| it.state).unwrap_or_default();
        let by_person = |is_done: bool| match is_done {
            true => Next::Finish(None),
            false => Next::Wait(WaitReason::Person),
        };
        match step {
            Step::Save => self.save(address.as_deref().unwrap_or_default()),
            Step::Fetch | Step::Retire | Step::Load => by_person(false),
            Step::Upload => by_person(self.evidence.has_upload),
            Step::Stop => by_person(state == NodeState::Stopped),
            // A proxy accepts connections also for a member that is stopped.
            Step::Rewrite | Step::Start => {
                by_person(state == NodeState::Empty || state.has_data(self.view.kind))
            }
            Step::Unseal => match (state, probe.and_then(|it| it.unseal)) {
                (NodeState::Running | NodeState::Denied, _) => Next::Finish(None),
                (NodeState::Sealed, unseal) if unseal != Some(Unseal::Automatic) => {
                    by_person(false)
                }
                _ => Next::Wait(WaitReason::Progress(Some(text::awaits_unseal(
                    self.step, state,
                )))),
            },
            Step::Restore => self.change(
                false,
                operation(RecoveryOperation::Restore {
                    snapshot: recovery.source.clone(),
                }),
            ),
            Step::AwaitLeader => self.await_leader(recovery),
            Step::Adopt => self.repeatable(operation(RecoveryOperation::Adopt {
                addresses: recovery
                    .members
                    .iter()
                    .filter_map(|it| it.api_address.clone())
                    .collect(),
                retired: recovery.retired.clone(),
            })),
            Step::KeepRole => self.with_leader(|| self.keep_role(recovery)),
            Step::Disarm => self.with_leader(|| {
                let is_clear = self.view.finding(FindingCode::BackendAlarm).is_none();
                self.change(is_clear, Action::Disarm)
            }),
            Step::Verify => self.repeatable(operation(RecoveryOperation::Verify)),
        }
    }

    fn probe(&self, address: &str) -> Option<&NodeProbe> {
        self.evidence.probes.iter().find(|it| it.address == address)
    }

    /// The step of a member that runs again after a person has confirmed that it stays off.
    fn returned(&self) -> Option<Next> {
        let has_returned = |it: &PlanStep| match &it.task {
            Task::Recover {
                step: Step::Retire,
                address: Some(address),
            } => {
                let runs = |probe: &NodeProbe| probe.state.has_data(self.view.kind);
                it.state == PlanStepState::Done && self.probe(address).is_some_and(runs)
            }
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
        let mut codes = [FindingCode::ClusterReplaced, FindingCode::DataWentBack].into_iter();
        let is_own = |it: &PlanStep| {
            step_of(it) == Some(Step::Adopt)
                && it.group == self.step.group
                && it.state == PlanStepState::Done
                && it.attempt < MAX_ATTEMPTS
        };
        let at = self.plan.steps.iter().position(is_own)?;
        codes
            .any(|it| self.view.finding(it).is_some())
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
        match self.change(false, action) {
            Next::Pause(_) if self.step.attempt < MAX_ATTEMPTS => Next::Again,
            other => other,
        }
    }

    fn with_leader(&self, decide: impl FnOnce() -> Next) -> Next {
        let doubt = preflight::check_state(self.view).into_iter().next();
        doubt.map_or_else(decide, |it| Next::Wait(WaitReason::Refused(it.text)))
    }

    fn keep_role(&self, recovery: &Recovery) -> Next {
        let planned = recovery.members.iter().find(|it| it.id == self.id());
        let Some((planned, member)) = planned.zip(self.member()) else {
            return Next::Finish(None);
        };
        let mut steps = self.plan.steps.iter();
        let adopted = steps.find(|it| step_of(it) == Some(Step::Adopt));
        let adopted_at = adopted.and_then(|it| it.ended_at).unwrap_or(self.now);
        let has_role =
            member.role == planned.role && member.wanted_role.is_none_or(|it| it == planned.role);
        match (has_role, planned.role) {
            (true, _) if self.now.since(adopted_at) < ROLE_MS => Next::Wait(WaitReason::Settling),
            (true, _) => Next::Finish(None),
            (false, Role::Learner) => self.change(false, Action::Demote { member: self.id() }),
            (false, _) => self.change(false, Action::Promote { member: self.id() }),
        }
    }

    fn await_leader(&self, recovery: &Recovery) -> Next {
        match self.compare(recovery) {
            Ok(()) => Next::Finish(None),
            Err(Mismatch::Denied) => Next::Wait(WaitReason::Credential),
            Err(pending @ (Mismatch::NotRunning(_) | Mismatch::NoLeader)) => {
                Next::Wait(WaitReason::Progress(Some(text::mismatch(&pending))))
            }
            Err(wrong) if self.has_held(MISMATCH_MS) => Next::Stop(StopReason::WrongResult(wrong)),
            Err(_) => Next::Wait(WaitReason::Settling),
        }
    }

    /// Compares what the planned members report with what the plan has fixed.
    fn compare(&self, recovery: &Recovery) -> Result<(), Mismatch> {
        let is_restored = recovery.method == RecoveryMethod::Restore;
        let mut nodes: Vec<(&Member, &NodeProbe)> = Vec::new();
        for member in &recovery.members {
            let probe = member.api_address.as_deref().and_then(|it| self.probe(it));
            match probe.map(|it| (it.state, it)) {
                Some((NodeState::Running, probe)) => nodes.push((member, probe)),
                Some((NodeState::Denied, _)) => return Err(Mismatch::Denied),
                // It may have been down before. The usual findings report it.
                _ if is_restored => {}
                _ => return Err(Mismatch::NotRunning(member.name.clone())),
            }
        }
        if self.view.groups.is_some() {
            return has_leader(self.view)
                .then_some(())
                .ok_or(Mismatch::NoLeader);
        }
        let leads = |it: &&(&Member, &NodeProbe)| it.1.id.is_some() && it.1.leader == it.1.id;
        let (_, leader) = nodes.iter().find(leads).ok_or(Mismatch::NoLeader)?;
        if leader.members.is_empty() {
            return Err(Mismatch::NoLeader);
        }
        compare_members(recovery, leader)?;
        let gets_new_id = self.view.kind.recovery_rules().gets_new_id;
        for (member, probe) in &nodes {
            let name = || member.name.clone();
            let ids = probe.cluster_id.as_ref().zip(recovery.cluster_id.as_ref());
            match ids.map(|(is, was)| is == was) {
                Some(true) if gets_new_id => return Err(Mismatch::SameClusterId(name())),
                Some(false) if !gets_new_id => return Err(Mismatch::OtherClusterId(name())),
                _ if gets_new_id && probe.cluster_id != leader.cluster_id => {
                    return Err(Mismatch::OtherClusterId(name()));
                }
                _ => {}
            }
            if probe.revision.is_some() && probe.revision < recovery.lowest_revision {
                return Err(Mismatch::LowRevision(name()));
            }
        }
        if leader.index.is_some() && leader.index < recovery.lowest_index {
            return Err(Mismatch::OlderData);
        }
        let follows = |it: &(&Member, &NodeProbe)| it.1.leader == leader.leader;
        nodes
            .iter()
            .all(follows)
            .then_some(())
            .ok_or(Mismatch::NoLeader)
    }
}

/// Roles are compared later, because an autopilot may still change them.
fn compare_members(recovery: &Recovery, leader: &NodeProbe) -> Result<(), Mismatch> {
    let is_listed = |planned: &Member| {
        let mut listed = leader.members.iter();
        planned.address.is_empty() || listed.any(|it| it.address == planned.address)
    };
    match leader.members.len() == recovery.members.len() && recovery.members.iter().all(is_listed) {
        true => Ok(()),
        false => Err(Mismatch::OtherMembers(leader.members.clone())),
    }
}

const fn operation(operation: RecoveryOperation) -> Action {
    Action::Recover { operation }
}
