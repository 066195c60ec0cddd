//! The waits that earlier plans cause. They follow from the saved plans, so a crash loses none.

use super::shape_of;
use crate::types::{
    Delay, MemberId, Plan, PlanState, Policy, PolicyPause, Purpose, Reshape, Timestamp,
};

/// A member swaps its role because of traffic at most once in this time, in milliseconds: longer than
/// the daily and weekly cycles of load. No older plan matters, unless `pause_after_repair` is longer.
pub const REMEMBERED_MS: u64 = 8 * 24 * HOUR_MS;
const HOUR_MS: u64 = 3_600_000;
/// Each move of leadership interrupts writes.
const LEADER_MOVES_PER_HOUR: usize = 3;
/// The shortest wait after a plan that did not succeed, in milliseconds.
const RETRY_MS: u64 = 60_000;

#[derive(Clone, Debug, Default)]
pub struct Restraint {
    pub pause: Option<PolicyPause>,
    pub past: Vec<PastPlan>,
    /// The IDs of the plans whose waits somebody has ended.
    pub resumed: Vec<String>,
}

/// A plan that has ended, as far as it restrains the policy.
#[derive(Clone, Debug)]
pub struct PastPlan {
    pub id: String,
    pub ended_at: Timestamp,
    has_succeeded: bool,
    /// `None` for the plan of a person.
    shape: Option<Reshape>,
}

impl PastPlan {
    /// `None` if the plan restrains nothing.
    #[must_use]
    pub fn of(plan: &Plan) -> Option<Self> {
        let shape = shape_of(plan);
        let counts = plan.state == PlanState::Stopped || shape.is_some() && !plan.is_withdrawn;
        Some(Self {
            id: plan.id.clone(),
            ended_at: plan.ended_at.filter(|_| counts)?,
            has_succeeded: plan.state == PlanState::Succeeded,
            shape: shape.cloned(),
        })
    }

    fn has(&self, purpose: Purpose) -> bool {
        self.shape.as_ref().is_some_and(|it| it.purpose == purpose)
    }

    fn delays(&self, next: &Reshape) -> bool {
        match (&self.shape, next.purpose) {
            (None, purpose) => purpose.is_repair(),
            (Some(last), purpose) if purpose.is_repair() => last.purpose.is_repair(),
            (Some(_), _) if self.has_succeeded => false,
            // One node that cannot join must not keep out the others.
            (Some(last), Purpose::Join) => last == next,
            (Some(last), purpose) => last.purpose == purpose,
        }
    }

    fn wait(&self, policy: &Policy) -> Delay {
        let pause_ms = policy.pause_after_repair_ms;
        match self.has_succeeded {
            true => Delay::AfterRepair(self.ended_at.plus_ms(pause_ms)),
            false => Delay::AfterStop(self.ended_at.plus_ms(pause_ms.max(RETRY_MS))),
        }
    }
}

impl Restraint {
    /// Adds a plan that has ended, and drops those that no longer matter.
    pub fn add(&mut self, plan: &Plan, policy: &Policy) {
        let Some(plan) = PastPlan::of(plan) else {
            return;
        };
        let oldest = plan
            .ended_at
            .minus_ms(REMEMBERED_MS.max(policy.pause_after_repair_ms));
        self.past
            .retain(|it| it.ended_at >= oldest && it.id != plan.id);
        self.past.push(plan);
    }

    /// The plans whose waits have not passed.
    #[must_use]
    pub fn waiting(&self, policy: &Policy, now: Timestamp) -> Vec<String> {
        let waiting = self
            .past
            .iter()
            .filter(|it| it.wait(policy).until() > Some(now));
        waiting.map(|it| it.id.clone()).collect()
    }

    pub(super) fn delay(&self, policy: &Policy, next: &Reshape, now: Timestamp) -> Option<Delay> {
        let past = self.past.iter().filter(|it| !self.resumed.contains(&it.id));
        let waits = past.filter(|it| it.delays(next)).map(|it| it.wait(policy));
        let moves = self
            .past
            .iter()
            .filter(|it| it.has(Purpose::Lead) && next.purpose == Purpose::Lead);
        let mut moves: Vec<Timestamp> = moves.map(|it| it.ended_at).collect();
        moves.sort();
        let limiting = moves.iter().nth_back(LEADER_MOVES_PER_HOUR - 1);
        let all = waits.chain(limiting.map(|at| Delay::Moved(at.plus_ms(HOUR_MS))));
        all.filter(|it| it.until() > Some(now))
            .max_by_key(Delay::until)
    }

    /// Whether traffic has changed this member's role, or was about to, in the last days.
    pub(super) fn has_swapped(&self, id: &MemberId, now: Timestamp) -> bool {
        let recent = self
            .past
            .iter()
            .filter(|it| now.since(it.ended_at) < REMEMBERED_MS);
        let swaps = recent.filter(|it| it.has(Purpose::Unload));
        let mut changes = swaps
            .flat_map(|it| &it.shape)
            .flat_map(|it| it.changes.values());
        changes.any(|it| it.promote.contains(id) || it.demote.contains(id))
    }
}
