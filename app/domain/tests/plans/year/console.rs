//! Plays Quorate for one cluster, obeys its policy and its executor blindly, and judges each effect.

use std::collections::{BTreeMap, VecDeque};

use quorate_domain::{
    health,
    health::ClusterState,
    plan,
    plan::{Next, StepChange, StepEvidence, Work},
    policy,
    policy::{Order, PolicySituation, Restraint, Watch},
    view,
};
use quorate_model::{
    Action, ChangeState, ClusterView, MemberId, Plan, PlanState, Policy, PolicyMode, PolicyStatus,
    Purpose, Reservation, Task, Timestamp,
};
use rand::{Rng as _, rngs::StdRng};

use super::{
    DAY, HOUR, MINUTE, SECOND, START, Tally,
    site::{Site, ZONES},
};
use crate::run::{Checked, initial_state};

const POLL_MS: u64 = 5 * SECOND;
/// While the policy only waits for a time.
const SLOW_POLL_MS: u64 = 55 * SECOND;
/// Enough for a failed plan, a repair and a spread, each with its pause.
const CALM_MS: u64 = 6 * HOUR;
/// How long a person needs to resume a paused plan.
const RESPONSE_MS: u64 = HOUR;

pub struct Console {
    pub site: Site,
    pub next_poll: Timestamp,
    policy: Policy,
    state: ClusterState,
    watch: Watch,
    restraint: Restraint,
    plan: Option<Plan>,
    change: Option<StepChange>,
    /// When anything last happened.
    active_at: Timestamp,
    repaired_at: Option<Timestamp>,
    swapped_at: BTreeMap<MemberId, Timestamp>,
    log: VecDeque<String>,
}

impl Console {
    pub fn new(site: Site, seed: u64) -> Self {
        let policy = Policy {
            voters: Some(site.voters),
            spread: true,
            remove_after_ms: Some(2 * HOUR),
            join_discovered: true,
            leader_zones: vec![ZONES[0].to_owned()],
            unload_voters: true,
            replace_after_ms: [10 * MINUTE, MINUTE][usize::from(seed % 2 == 1)],
            ..Policy::new(PolicyMode::Automatic)
        };
        Self {
            state: initial_state(&site.cluster),
            site,
            next_poll: START,
            policy,
            watch: Watch::default(),
            restraint: Restraint::default(),
            plan: None,
            change: None,
            active_at: START,
            repaired_at: None,
            swapped_at: BTreeMap::new(),
            log: VecDeque::new(),
        }
    }

    pub fn wake(&mut self, now: Timestamp) {
        (self.next_poll, self.active_at) = (self.next_poll.min(now), now);
    }

    pub fn is_repairing(&self) -> bool {
        self.plan.as_ref().is_some_and(policy::is_repairing)
    }

    /// The same, judged by the steps.
    pub fn changes_voters(&self) -> bool {
        let plan = self.plan.iter().filter(|plan| plan.state.is_active());
        let mut steps = plan.flat_map(|plan| &plan.steps);
        steps.any(|step| matches!(step.task, Task::Promote | Task::Demote))
    }

    pub fn describe(&self) -> String {
        let nodes = self.site.cluster.nodes.iter().zip(&self.site.machines);
        let nodes = nodes.map(|(node, machine)| format!("{node:?} {machine:?}"));
        self.log
            .iter()
            .cloned()
            .chain(nodes)
            .collect::<Vec<_>>()
            .join("\n")
    }

    fn note(&mut self, text: &str) {
        if !self.log.back().is_some_and(|line| line.ends_with(text)) {
            self.log
                .push_back(format!("{} {text}", self.next_poll.in_words()));
            self.log.drain(..self.log.len().saturating_sub(25));
        }
    }

    pub fn poll(
        &mut self,
        other_repairs: usize,
        random: &mut StdRng,
        tally: &mut Tally,
    ) -> Checked {
        let now = self.next_poll;
        tally.polls += 1;
        self.site.proceed(now);
        let view = self.view(now);
        self.watch.observe(std::slice::from_ref(&view), now);
        let situation = PolicySituation {
            policy: &self.policy,
            registration: &self.state.registration,
            cluster: &view,
            group_table: None,
            views: std::slice::from_ref(&view),
            watch: &self.watch,
            restraint: &self.restraint,
            new_nodes: &self.site.new_nodes(),
            own_plan: self.plan.as_ref(),
            other_repairs,
        };
        let decision = policy::decide(&situation, now);
        self.note(&decision.status.sentence);
        let is_limited = decision.status.sentence.contains("other clusters");
        tally.waits_for_limit += u64::from(is_limited);
        match decision.order {
            Some(Order::Submit(plan)) => self.start(*plan, now)?,
            Some(Order::Withdraw(plan)) => {
                require(
                    plan.state == PlanState::Paused,
                    "a running plan is withdrawn",
                )?;
                (self.plan, self.change, self.active_at) = (None, None, now);
            }
            None => self.go_on(&view, random, tally)?,
        }
        if is_limited
            || self
                .plan
                .as_ref()
                .is_some_and(|plan| plan.state.is_active())
        {
            self.active_at = now;
        }
        self.schedule(&decision.status, tally)
    }

    fn view(&mut self, now: Timestamp) -> ClusterView {
        let site = &self.site;
        let state = &mut self.state;
        state.work.plan = self.plan.as_ref().and_then(plan::summary);
        // A running plan keeps a maintenance waiting.
        let is_free = !state.work.maintenance.is_empty() || self.plan.is_none();
        let reserved = site.maintenance.filter(|_| is_free).map(|at| Reservation {
            id: "maintenance".to_owned(),
            member: site.cluster.nodes[at].id(),
            until: Some(now.plus_ms(HOUR)),
            reason: String::new(),
            by: String::new(),
        });
        state.work.maintenance = reserved.into_iter().collect();
        let observation = site.observe(now);
        let memory = std::mem::take(&mut state.memory);
        state.memory =
            health::remember(memory, &state.registration, &observation, &state.work, now);
        state.observation = Some(observation);
        let mut view = view::render(state, now);
        for member in &mut view.members {
            let reads = if site.load == Some(site.cluster.find(&member.id)) {
                500
            } else {
                2
            };
            (member.reads_per_second, member.requests_per_second) = (Some(reads), Some(reads));
        }
        view
    }

    fn start(&mut self, plan: Plan, now: Timestamp) -> Checked {
        let shape = policy::shape_of(&plan).unwrap();
        require(self.plan.is_none(), "a second plan starts")?;
        require(
            self.state.work.maintenance.is_empty(),
            "a plan starts during a maintenance",
        )?;
        let has_paused = self
            .repaired_at
            .is_none_or(|at| now.since(at) >= self.policy.pause_after_repair_ms);
        require(
            has_paused || !shape.purpose.is_repair(),
            "a repair follows another without a pause",
        )?;
        for id in shape.leaving() {
            let at = self.site.cluster.find(id);
            let down_ms = self.site.machines[at]
                .down_since
                .map(|since| now.since(since));
            match shape.purpose {
                Purpose::Replace => require(
                    down_ms >= Some(self.policy.replace_after_ms),
                    "a voter is replaced too early",
                )?,
                Purpose::CleanUp => require(
                    down_ms >= self.policy.remove_after_ms,
                    "a learner is removed too early",
                )?,
                _ => require(
                    self.site.cluster.leader != Some(at),
                    "the leader is demoted",
                )?,
            }
        }
        let swapped = [shape.leaving(), shape.members(|change| &change.promote)].concat();
        for id in swapped
            .into_iter()
            .filter(|_| shape.purpose == Purpose::Unload)
        {
            let earlier = self.swapped_at.insert(id.clone(), now);
            require(
                earlier.is_none_or(|at| now.since(at) > 7 * DAY),
                "traffic swaps a role back",
            )?;
        }
        self.plan = Some(Plan {
            id: now.in_words(),
            state: PlanState::Running,
            ..plan
        });
        Ok(())
    }

    fn go_on(&mut self, view: &ClusterView, random: &mut StdRng, tally: &mut Tally) -> Checked {
        let now = self.next_poll;
        let Some(mut plan) = self.plan.take() else {
            return Ok(());
        };
        if plan.state == PlanState::Paused && now.since(self.active_at) >= RESPONSE_MS {
            plan::resume(&mut plan, true);
            self.change = None;
        }
        if plan.state.is_active() {
            let evidence = StepEvidence {
                view,
                registration: &self.state.registration,
                group_table: None,
                change: self.change.as_ref(),
                maintenance: None,
                is_listening: false,
                probes: &[],
                has_upload: false,
                not_allowed: &[],
            };
            let next = plan::next(&plan, &evidence, now);
            plan::advance(&mut plan, &next, &evidence, now);
            match &next {
                Next::Start(Work::Change(action)) => {
                    tally.changes += 1;
                    self.change = Some(self.send(action, random)?);
                }
                Next::Wait(_) | Next::Pause(_) => {}
                _ => self.change = None,
            }
        }
        let purpose = policy::shape_of(&plan).unwrap().purpose;
        if plan.state.is_final() {
            self.note(plan.outcome.as_deref().unwrap());
            *tally
                .plans
                .entry(format!("{purpose:?} {:?}", plan.state))
                .or_default() += 1;
            self.restraint.add(&plan, &self.policy);
            self.active_at = now;
            self.repaired_at = purpose.is_repair().then_some(now).or(self.repaired_at);
        } else {
            self.plan = Some(plan);
        }
        Ok(())
    }

    /// One request in twenty is not sent, is rejected, or gets no response.
    fn send(&mut self, action: &Action, random: &mut StdRng) -> Checked<StepChange> {
        self.note(&format!("{action:?}"));
        let cluster = &mut self.site.cluster;
        let luck = random.random_range(0..80);
        let before = cluster.clone();
        let response = if luck < 3 {
            Err("lost")
        } else {
            cluster.apply(action)
        };
        require(
            cluster.tolerance() >= 0 || before.tolerance() < 0,
            "a change loses the majority",
        )?;
        if let Action::Remove { member } = action {
            require(
                !before.nodes[before.find(member)].runs(),
                "a member that works is removed",
            )?;
        }
        // OpenBao chooses any voter.
        let successors = before.successors();
        if response.is_ok() && *action == (Action::Transfer { member: None }) {
            cluster.elect(successors[random.random_range(0..successors.len())]);
        }
        Ok(StepChange {
            action: action.clone(),
            state: match (luck, response) {
                (2 | 3, _) => ChangeState::Unknown,
                (_, Ok(())) => ChangeState::Succeeded,
                (_, Err(_)) => ChangeState::Failed,
            },
            is_unsent: luck == 0,
            is_delayed: false,
            has_found_data: false,
            text: response.err().map(str::to_owned),
            new_member: None,
        })
    }

    /// Skips the polls that would show nothing new, and checks the shape of a calm cluster.
    fn schedule(&mut self, status: &PolicyStatus, tally: &mut Tally) -> Checked {
        let now = self.next_poll;
        let site = &mut self.site;
        let calm_at = site.calm_since.plus_ms(CALM_MS);
        let is_observable =
            site.machines.iter().all(|machine| !machine.is_hidden) && site.cluster.leader.is_some();
        let is_due = now >= calm_at && is_observable && site.maintenance.is_none();
        if is_due && self.plan.is_none() {
            tally.shapes_checked += 1;
            site.check_shape()?;
            if site.add_learner_manually() {
                (site.calm_since, self.active_at) = (now, now);
            }
        }
        let is_timed = status.until.is_some()
            || self.plan.is_some()
            || site
                .machines
                .iter()
                .any(|machine| machine.down_since.is_some());
        self.next_poll = match now.since(self.active_at) {
            quiet_ms if quiet_ms < 40 * SECOND => now.plus_ms(POLL_MS),
            _ if now < calm_at && is_timed || status.until.is_some() => now.plus_ms(SLOW_POLL_MS),
            _ if now < calm_at => calm_at,
            _ => now.plus_ms(if self.plan.is_some() { HOUR } else { 30 * DAY }),
        };
        Ok(())
    }
}

fn require(holds: bool, otherwise: &str) -> Checked {
    holds.then_some(()).ok_or_else(|| otherwise.to_owned())
}
