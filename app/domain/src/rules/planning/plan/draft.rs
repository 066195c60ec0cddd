//! A plan while it is made: its steps so far, and the cluster as they would leave it.

use quorate_model::{
    Action, Check, ClusterView, Level, MachineTask, MemberId, PeerAddress, PlanStep, PlanStepKind,
    Quorum, ReasonCode, Registration, Task,
};

use super::tasks;
use crate::{
    rules::{
        planning::{
            maintenance,
            project::{Edit, project},
        },
        preflight,
        preflight::projected_quorum,
    },
    text,
};

/// How long a change may wait for its checks to pass, in milliseconds.
const CHANGE_TIMEOUT_MS: u64 = 600_000;

pub(super) type Planned<T = ()> = Result<T, Vec<Check>>;

pub(super) struct Draft<'a> {
    pub origin: &'a ClusterView,
    pub registration: &'a Registration,
    pub view: ClusterView,
    pub steps: Vec<PlanStep>,
    pub warnings: Vec<Check>,
    pub lowest: i64,
}

/// The member of a step.
#[derive(Clone, Debug, Default)]
pub(super) struct Who {
    pub name: String,
    pub id: Option<MemberId>,
    pub address: String,
}

impl<'a> Draft<'a> {
    pub(super) fn new(origin: &'a ClusterView, registration: &'a Registration) -> Self {
        let mut view = origin.clone();
        // The steps wait for that to pass.
        view.members
            .iter_mut()
            .for_each(|member| member.restarted_ms = None);
        Self {
            origin,
            registration,
            view,
            steps: Vec::new(),
            warnings: Vec::new(),
            lowest: origin.quorum.tolerates.unwrap_or(i64::MAX),
        }
    }

    pub(super) fn who(&self, id: &MemberId) -> Who {
        let member = self.view.member(id);
        Who {
            name: self.view.name_of(id).to_owned(),
            id: Some(id.clone()),
            address: member
                .map(|member| member.address.clone())
                .unwrap_or_default(),
        }
    }

    pub(super) fn push(&mut self, task: Task, who: &Who, version: Option<&str>) {
        let is_about_member = !matches!(task, Task::Snapshot | Task::LeadIn { .. });
        let timeout_ms = match task.kind() {
            PlanStepKind::Change => CHANGE_TIMEOUT_MS,
            _ => self.view.thresholds.manual_step_timeout_ms,
        };
        let mut step = PlanStep {
            group: self.view.group.clone(),
            member: is_about_member.then(|| who.name.clone()),
            member_id: who.id.clone(),
            host: is_about_member.then(|| PeerAddress::host_of(&who.address).to_owned()),
            ..PlanStep::new(task, timeout_ms)
        };
        let label = match &who.id {
            _ if who.name == who.address => PeerAddress::place_of(&who.address),
            Some(id) => id.label(&who.name, &who.address),
            None => who.name.as_str(),
        };
        let set = self.registration.stateful_set();
        let pod = set.and_then(|set| set.pod_of(&who.address));
        (step.text, step.detail) = text::step_text(
            &step,
            pod.as_deref().unwrap_or(label),
            &self.view,
            self.registration,
            version,
        );
        self.steps.push(step);
    }

    /// Gives the last step its work on a machine.
    pub(super) fn assign(&mut self, task: MachineTask) {
        if let Some(step) = self.steps.last_mut() {
            step.needs_confirmation |= tasks::is_built_in(self.registration)
                && matches!(
                    step.task,
                    Task::Check | Task::StartNode { .. } | Task::StopNode
                );
            tasks::assign(step, task, self.origin, self.registration);
        }
    }

    /// Requires that the checks of a single change pass in the present state of the draft.
    pub(super) fn require(&mut self, action: &Action) -> Planned {
        let checks = preflight::check(&self.view, action);
        self.accept(checks, &projected_quorum::during(&self.view, action))
    }

    /// Fails with the refusals, or keeps the warnings and the tolerance.
    pub(super) fn accept(&mut self, mut checks: Vec<Check>, quorum: &Quorum) -> Planned {
        if preflight::worst(&checks) == Level::Refuse {
            checks.retain(|check| check.level == Level::Refuse);
            return Err(checks);
        }
        // These are about a state that the next step ends. The lowest tolerance covers them.
        let is_passing = |code| {
            matches!(
                code,
                ReasonCode::ToleranceFalls
                    | ReasonCode::NoTolerance
                    | ReasonCode::EvenVoters
                    | ReasonCode::NoSpare
                    | ReasonCode::LastVoterOfZone
                    | ReasonCode::ZoneBecomesCritical
                    | ReasonCode::LagGrowing
                    | ReasonCode::TargetChosenByBackend
            )
        };
        checks.retain(|check| check.is_remark() && !is_passing(check.code));
        self.warnings.append(&mut checks);
        self.lowest = self.lowest.min(quorum.tolerates.unwrap_or(i64::MAX));
        Ok(())
    }

    pub(super) fn apply(&mut self, edit: &Edit<'_>) {
        project(&mut self.view, edit);
    }

    /// Adds the step that moves leadership, if the member leads and the backend can do it.
    pub(super) fn move_leadership(&mut self, id: &MemberId) -> Planned {
        let Some(action) = maintenance::transfer(&self.view, std::slice::from_ref(id)) else {
            return Ok(());
        };
        self.require(&action)?;
        self.push(Task::MoveLeadership, &self.who(id), None);
        self.lead_elsewhere(id, action.member());
        Ok(())
    }

    /// Without a `successor`, the backend chooses one.
    pub(super) fn lead_elsewhere(&mut self, from: &MemberId, successor: Option<&MemberId>) {
        let mut others = self.view.members.iter().filter(|member| member.id != *from);
        let any = others.find(|member| member.votes() && member.is_available());
        if let Some(successor) = successor.or(any.map(|member| &member.id)).cloned() {
            self.apply(&Edit::Lead(&successor));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_cluster::TestCluster;

    #[test]
    fn member_without_name_is_shown_by_host() {
        const ID: &str = "92eb067c17223c8f";
        let cluster = TestCluster::voters(3).learner(ID).member(ID, |member| {
            member.address = "http://10.0.0.4:2380".to_owned()
        });
        let registration = cluster.registration();
        let view = cluster.view();
        let mut draft = Draft::new(&view, &registration);
        let who = draft.who(&ID.into());
        draft.push(Task::Promote, &who, None);
        let step = &draft.steps[0];
        assert_eq!(step.text, "Promote 10.0.0.4 to voter");
        // Commands get this one.
        assert_eq!(step.member.as_deref(), Some(ID));
        let address = "https://db-15.example:2380".to_owned();
        let new = Who {
            name: address.clone(),
            id: None,
            address,
        };
        draft.push(Task::Promote, &new, None);
        assert_eq!(draft.steps[1].text, "Promote db-15.example to voter");
    }
}
