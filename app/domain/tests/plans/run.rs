//! One execution of a plan on the model. It plays the server and the person at the machines, obeys the
//! executor blindly, and judges each effect by the model's own arithmetic.

use quorate_domain::{
    health,
    health::{ClusterState, Memory},
    plan,
    plan::{Next, StepChange, StepEvidence, Subject, Work},
    view,
};
use quorate_model::{
    Action, ChangeState, Check, ClusterHosts, ClusterView, Deployment, Goal, Kind, MemberId,
    OpenWork, Plan, PlanState, Registration, Task, Thresholds, Timestamp, Verb, WaitReason,
};

use crate::{
    cases::Case,
    cluster::{Cluster, NEW_VERSION, Process},
    faults::{Delivery, Fault},
    poll,
    reservation::Reserved,
};

/// Short after anything happened, so that grace periods are still running in the next poll.
const BUSY_POLL_MS: u64 = 500;
const IDLE_POLL_MS: u64 = 6_000;
/// After this many polls without an effect, the clock jumps to the end of the step's time limit.
const MAX_IDLE_POLLS: u32 = 6;
const MAX_POLLS_OF_STEP: u32 = 40;

/// The error is a violated invariant.
pub type Checked<T = ()> = Result<T, String>;
pub type Executor = fn(&Plan, &StepEvidence<'_>, Timestamp) -> Next;

#[derive(Clone)]
pub struct Run {
    pub cluster: Cluster,
    pub plan: Plan,
    pub executor: Executor,
    state: ClusterState,
    pub now: Timestamp,
    /// The change of the present attempt.
    change: Option<StepChange>,
    delivery: Option<Delivery>,
    sent: Vec<Action>,
    reserved: Option<Reserved>,
    /// The members whose restart a person has begun; the last one may still be down.
    restarted: Vec<usize>,
    /// The member that the outside actor restarts.
    returning: Option<usize>,
    pub last_decision: Option<Next>,
}

impl Run {
    /// Plans the goal, after Quorate has observed all members and then the failures.
    pub fn start(case: &Case) -> Result<Self, Vec<Check>> {
        let mut state = initial_state(&case.cluster);
        if case.is_systemd {
            let unit = case.cluster.kind.packaged_unit().unwrap().to_owned();
            state.registration.hosts.deployment = Deployment::Systemd { unit };
        }
        let mut healthy = case.cluster.clone();
        healthy
            .nodes
            .iter_mut()
            .for_each(|node| node.process = Process::Running);
        healthy.leader = Some(0);
        let first_poll = Timestamp::from_unix_ms(1_800_000_000_000);
        remember(&mut state, &healthy, first_poll);
        let now = first_poll.plus_ms(IDLE_POLL_MS);
        remember(&mut state, &case.cluster, now);
        let subject = Subject {
            view: &view::render(&state, now),
            registration: &state.registration,
            group_table: None,
            groups: &[],
        };
        let mut plan = plan::plan(&case.goal, &subject)?;
        (plan.id, plan.state) = ("plan".to_owned(), PlanState::Running);
        // The person configures the new machines as the preview says.
        let mut cluster = case.cluster.clone();
        for node in cluster.nodes.iter_mut().filter(|node| !node.is_member) {
            node.stays_learner = plan
                .checks
                .iter()
                .any(|check| check.text.contains("retry_join_as_non_voter"));
        }
        Ok(Self {
            cluster,
            plan,
            executor: plan::next,
            state,
            now,
            change: None,
            delivery: None,
            sent: Vec::new(),
            reserved: None,
            restarted: Vec::new(),
            returning: None,
            last_decision: None,
        })
    }

    pub fn inject(&mut self, fault: Fault) {
        fault.inject(&mut self.cluster);
        match fault {
            Fault::NextChange(delivery) => self.delivery = Some(delivery),
            Fault::OutsideRestart(node) => self.returning = Some(node),
            _ => {}
        }
    }

    /// What a poll shows now.
    pub fn view(&mut self) -> ClusterView {
        self.now = self.now.plus_ms(BUSY_POLL_MS);
        remember(&mut self.state, &self.cluster, self.now);
        view::render(&self.state, self.now)
    }

    pub fn evidence<'a>(&'a self, view: &'a ClusterView) -> StepEvidence<'a> {
        StepEvidence {
            view,
            registration: &self.state.registration,
            group_table: None,
            change: None,
            maintenance: None,
            is_listening: true,
            probes: &[],
            has_upload: false,
            not_allowed: &[],
        }
    }

    pub fn position(&self) -> Option<usize> {
        self.plan.current().map(|(position, _)| position)
    }

    /// Runs until the current step is done, or the plan has paused or ended.
    pub fn take_step(&mut self) -> Checked {
        let position = self.position();
        let mut idle_polls = 0;
        for _ in 0..MAX_POLLS_OF_STEP {
            self.now = self.now.plus_ms(BUSY_POLL_MS);
            let before = self.cluster.clone();
            let next = self.poll_and_obey()?;
            self.last_decision = Some(next.clone());
            if self.position() != position || !self.plan.state.is_active() {
                self.delivery = None;
                return Ok(());
            }
            let is_idle = matches!(next, Next::Wait(_)) && self.cluster == before;
            idle_polls = if is_idle { idle_polls + 1 } else { 0 };
            if idle_polls == MAX_IDLE_POLLS {
                self.exceed_time_limit();
            } else if is_idle {
                self.let_time_pass();
            }
        }
        Err("the step never ends".to_owned())
    }

    /// Members start and catch up only while the plan waits, so a missing wait shows.
    fn let_time_pass(&mut self) {
        self.now = self.now.plus_ms(IDLE_POLL_MS - BUSY_POLL_MS);
        if let Some(node) = self.restarted.last() {
            self.cluster.start(*node);
        }
        if let Some(node) = self.returning.take() {
            Fault::Returns(node).inject(&mut self.cluster);
        }
        self.cluster.replicate();
        self.cluster.hold_election();
    }

    fn exceed_time_limit(&mut self) {
        self.now = self.now.plus_ms(self.plan.current().unwrap().1.timeout_ms);
        if let Some(change) = self
            .change
            .as_mut()
            .filter(|change| !change.state.is_final())
        {
            change.state = ChangeState::Unknown;
        }
    }

    fn poll_and_obey(&mut self) -> Checked<Next> {
        self.state.work = OpenWork {
            maintenance: self
                .reserved
                .iter()
                .filter_map(Reserved::reservation)
                .collect(),
            plan: plan::summary(&self.plan),
            ..OpenWork::default()
        };
        remember(&mut self.state, &self.cluster, self.now);
        let view = view::render(&self.state, self.now);
        if let Some(reserved) = &mut self.reserved {
            reserved.update(&self.cluster, &view, &self.plan, self.now);
        }
        let is_listening = match self.plan.current().map(|(_, step)| &step.task) {
            Some(Task::StartNode { address }) => {
                self.cluster.nodes[self.cluster.at(address)].process != Process::Stopped
            }
            _ => false,
        };
        let evidence = StepEvidence {
            probes: &[],
            has_upload: false,
            not_allowed: &[],
            view: &view,
            registration: &self.state.registration,
            group_table: None,
            change: self.change.as_ref(),
            maintenance: self.reserved.as_ref().map(|reserved| &reserved.maintenance),
            is_listening,
        };
        let next = (self.executor)(&self.plan, &evidence, self.now);
        plan::advance(&mut self.plan, &next, &evidence, self.now);
        match &next {
            Next::Start(Work::Change(_)) if self.change.is_some() => {
                return Err("the step has started its change twice".to_owned());
            }
            Next::Start(Work::Change(action)) => self.change = Some(self.send(action)?),
            Next::Start(Work::Maintenance(member)) => self.reserve(member, &view)?,
            Next::Wait(WaitReason::Person) if self.is_systemd() => self.run_script(&view)?,
            Next::Wait(WaitReason::OldData) if self.is_systemd() => {
                return Err("no script ends this wait".to_owned());
            }
            Next::Wait(WaitReason::Person | WaitReason::OldData) => self.do_manual_step()?,
            Next::Wait(WaitReason::Unseal { address }) => self.unseal(address),
            Next::Again | Next::Finish(_) | Next::Reopen(_) => self.change = None,
            _ => {}
        }
        Ok(next)
    }

    fn reserve(&mut self, member: &MemberId, view: &ClusterView) -> Checked {
        match quorate_domain::maintenance::transfer(view, std::slice::from_ref(member)) {
            Some(transfer) => drop(self.send(&transfer)?),
            None => self.reserved = Some(Reserved::grant(&self.cluster, member, self.now)),
        }
        Ok(())
    }

    fn send(&mut self, action: &Action) -> Checked<StepChange> {
        let delivery = self.delivery.take();
        let is_unsent = delivery == Some(Delivery::NotSent);
        let has_found_data = self.cluster.kind == Kind::Openbao
            && matches!(action, Action::AddLearner { address, .. } if self.cluster.nodes[self.cluster.at(address)].is_removed);
        if !is_unsent && !has_found_data && action.verb() != Verb::Transfer {
            if self.sent.contains(action) {
                return Err(format!("{action:?} is sent twice"));
            }
            self.sent.push(action.clone());
        }
        let joining = match action {
            Action::AddLearner { address, .. } => {
                Some(self.cluster.nodes[self.cluster.at(address)].clone())
            }
            _ => None,
        };
        let is_sealed = joining
            .as_ref()
            .is_some_and(|node| node.process == Process::Sealed);
        let (state, text) = match delivery {
            _ if has_found_data => (ChangeState::Failed, "it has data"),
            Some(Delivery::NotSent | Delivery::Rejected) => (ChangeState::Failed, "rejected"),
            Some(Delivery::RequestLost) => (ChangeState::Unknown, "no response"),
            None if is_sealed => (ChangeState::Running, "waits for its keys"),
            Some(Delivery::ResponseLost) | None => match (self.apply(action)?, delivery) {
                (_, Some(_)) => (ChangeState::Unknown, "no response"),
                (Ok(()), None) => (ChangeState::Succeeded, "done"),
                (Err(reason), None) => (ChangeState::Failed, reason),
            },
        };
        Ok(StepChange {
            is_delayed: false,
            has_found_data,
            action: action.clone(),
            state,
            is_unsent,
            text: Some(text.to_owned()),
            new_member: joining
                .map(|node| node.id())
                .filter(|_| state == ChangeState::Succeeded),
        })
    }

    /// Returns the response of the backend.
    fn apply(&mut self, action: &Action) -> Checked<Result<(), &'static str>> {
        let before = self.cluster.clone();
        let response = self.cluster.apply(action);
        let during = match action {
            Action::Defragment { member } => before.tolerance_without(before.find(member)),
            _ => self.cluster.tolerance(),
        };
        self.judge(&before, during)
            .map_err(|error| format!("{action:?} {error}"))?;
        Ok(response)
    }

    fn stop(&mut self, node: usize) -> Checked {
        let before = self.cluster.clone();
        self.cluster.stop(node);
        let judged = self.judge(&before, before.tolerance_without(node));
        judged.map_err(|error| format!("stopping {} {error}", before.nodes[node].id()))
    }

    /// The invariants of every effect that the plan causes.
    fn judge(&mut self, before: &Cluster, tolerance: i64) -> Checked {
        self.cluster.hold_election();
        let version =
            |cluster: &Cluster| cluster.leader.map(|leader| cluster.nodes[leader].version);
        let versions = version(before).zip(version(&self.cluster));
        let violation = if tolerance < 0 && before.tolerance() >= 0 {
            "loses the majority"
        } else if tolerance < before.tolerance().min(self.plan.lowest_tolerance) {
            "leaves less tolerance than the preview showed"
        } else if versions.is_some_and(|(was, is)| is < was) {
            "moves leadership to an older version"
        } else {
            return Ok(());
        };
        Err(violation.to_owned())
    }

    fn is_systemd(&self) -> bool {
        matches!(
            self.state.registration.hosts.deployment,
            Deployment::Systemd { .. }
        )
    }

    /// Plays the runner: it carries out the task, and confirms the step if that is needed and accepted.
    fn run_script(&mut self, view: &ClusterView) -> Checked {
        let step = self.plan.current().unwrap().1.clone();
        let task = step.machine_task.filter(|task| task.job == self.plan.id);
        let task = task.ok_or("the step has no task of this plan")?;
        if step
            .command
            .is_none_or(|script| script.contains("REPLACE_WITH_"))
        {
            return Err("the step has no script that can run".to_owned());
        }
        if !task.is_check {
            self.do_manual_step()?;
        }
        let node = self
            .cluster
            .at(&format!("https://{}:7000", task.member.host));
        let evidence = StepEvidence {
            is_listening: self.cluster.nodes[node].process != Process::Stopped,
            ..self.evidence(view)
        };
        if step.needs_confirmation && plan::contradiction(&self.plan, &evidence, None).is_none() {
            let mut confirmed = self.plan.clone();
            plan::advance(&mut confirmed, &Next::Finish(None), &evidence, self.now);
            self.plan = confirmed;
        }
        Ok(())
    }

    fn do_manual_step(&mut self) -> Checked {
        let step = self.plan.current().unwrap().1.clone();
        let node = match &step.task {
            Task::StartNode { address }
            | Task::StartMember { address }
            | Task::Join { address } => self.cluster.at(address),
            _ => self.cluster.find(step.member_id.as_ref().unwrap()),
        };
        let asked = &self.cluster.nodes[node];
        let has_data = asked.is_member && !asked.is_catching_up && !asked.is_broken;
        match step.task {
            Task::StartNode { .. }
            | Task::StartMember { .. }
            | Task::Join { .. }
            | Task::StopNode
                if has_data =>
            {
                return Err("a person is asked to empty or retire a healthy member".to_owned());
            }
            Task::StartNode { .. } if self.is_systemd() => {
                self.cluster.stop(node);
                self.cluster.start_empty(node);
            }
            Task::StartNode { .. } if step.needs_confirmation => self.cluster.stop(node),
            Task::StartNode { .. } | Task::StartMember { .. } => self.cluster.start_empty(node),
            Task::Join { .. } if self.cluster.nodes[node].runs() => self.cluster.add(node),
            Task::StopNode => {
                self.stop(node)?;
                self.cluster.nodes[node].is_kept_off = true;
            }
            Task::Restart if !self.restarted.contains(&node) => self.restart(node)?,
            Task::Join { .. } | Task::Restart => {}
            other => return Err(format!("a person is asked to do {other:?}")),
        }
        Ok(())
    }

    fn restart(&mut self, node: usize) -> Checked {
        self.stop(node)?;
        self.restarted.push(node);
        if matches!(
            self.plan.goal,
            Goal::Restart {
                version: Some(_),
                ..
            }
        ) {
            self.cluster.nodes[node].version = NEW_VERSION;
        }
        // The hardest case for the proof: no poll observes the absence.
        if self.cluster.reports_start() {
            self.cluster.start(node);
        }
        Ok(())
    }

    /// A new node joins once it is unsealed.
    fn unseal(&mut self, address: &str) {
        let node = self.cluster.at(address);
        self.cluster.unseal(node);
        if let Some(change) = self
            .change
            .as_mut()
            .filter(|change| !change.state.is_final())
        {
            self.cluster.add(node);
            change.state = ChangeState::Succeeded;
        }
        self.cluster.hold_election();
    }
}

fn remember(state: &mut ClusterState, cluster: &Cluster, now: Timestamp) {
    let observation = poll::observe(cluster, now);
    let memory = std::mem::take(&mut state.memory);
    state.memory = health::remember(memory, &state.registration, &observation, &state.work, now);
    state.observation = Some(observation);
}

pub fn initial_state(cluster: &Cluster) -> ClusterState {
    ClusterState {
        registration: Registration {
            config_file: None,
            cluster_file: None,
            policy: None,
            name: "model".into(),
            kind: cluster.kind,
            tags: Vec::new(),
            zones: std::collections::BTreeMap::new(),
            thresholds: Thresholds::default(),
            read_only: false,
            ca_file: None,
            tls_server_name: None,
            hosts: ClusterHosts::default(),
        },
        observation: None,
        memory: Memory::default(),
        work: OpenWork::default(),
        running_change: None,
    }
}
