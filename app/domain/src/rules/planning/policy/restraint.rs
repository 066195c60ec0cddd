//! The waits that earlier plans cause. They follow from the saved plans, so a crash loses none.

use std::collections::BTreeSet;

use quorate_model::{
    ClusterView, Delay, MemberId, Plan, PlanState, Policy, PolicyPause, Purpose, Reshape, Timestamp,
};

use super::{is_chore, shape_of};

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
    /// Oldest first.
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
    is_withdrawn: bool,
    voters_before: Vec<MemberId>,
    /// `None` for the plan of a person.
    shape: Option<Reshape>,
}

impl PastPlan {
    /// `None` if the plan restrains nothing.
    #[must_use]
    pub fn of(plan: &Plan) -> Option<Self> {
        let shape = shape_of(plan);
        // A voter that fails again has waited for `replace_after` again.
        let is_own =
            shape.is_some_and(|shape| !plan.is_withdrawn || shape.purpose != Purpose::Replace);
        let counts = is_own || (plan.state == PlanState::Stopped && !is_chore(plan));
        Some(Self {
            id: plan.id.clone(),
            ended_at: plan.ended_at.filter(|_| counts)?,
            has_succeeded: plan.state == PlanState::Succeeded,
            is_withdrawn: plan.is_withdrawn,
            voters_before: plan.before.quorum.configs.concat(),
            shape: shape.cloned(),
        })
    }

    fn has(&self, purpose: Purpose) -> bool {
        !self.is_withdrawn
            && self
                .shape
                .as_ref()
                .is_some_and(|shape| shape.purpose == purpose)
    }

    fn delays(&self, next: &Reshape) -> bool {
        match (&self.shape, next.purpose) {
            (None, purpose) => purpose.is_repair(),
            // One node that cannot join must not keep out the others.
            (Some(last), Purpose::Join) => !self.has_succeeded && last == next,
            (Some(last), purpose) if self.is_withdrawn => last.purpose == purpose,
            (Some(last), purpose) if purpose.is_repair() => last.purpose.is_repair(),
            (Some(last), purpose) => !self.has_succeeded && last.purpose == purpose,
        }
    }

    fn wait(&self, policy: &Policy) -> Delay {
        let pause_ms = policy.pause_after_repair_ms;
        if self.is_withdrawn {
            Delay::Settling(self.ended_at.plus_ms(policy.replace_after_ms))
        } else if self.has_succeeded {
            Delay::AfterRepair(self.ended_at.plus_ms(pause_ms))
        } else {
            Delay::AfterStop(self.ended_at.plus_ms(pause_ms.max(RETRY_MS)))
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
            .retain(|past| past.ended_at >= oldest && past.id != plan.id);
        self.past.push(plan);
    }

    /// The plans whose waits have not passed.
    #[must_use]
    pub fn waiting(&self, policy: &Policy, now: Timestamp) -> Vec<String> {
        let waiting = self
            .past
            .iter()
            .filter(|plan| plan.wait(policy).until() > Some(now));
        waiting.map(|plan| plan.id.clone()).collect()
    }

    pub(super) fn delay(&self, policy: &Policy, next: &Reshape, now: Timestamp) -> Option<Delay> {
        let past = self
            .past
            .iter()
            .filter(|plan| !self.resumed.contains(&plan.id));
        let waits = past
            .filter(|plan| plan.delays(next))
            .map(|plan| plan.wait(policy));
        let moves = self
            .past
            .iter()
            .filter(|plan| plan.has(Purpose::Lead) && next.purpose == Purpose::Lead);
        let mut moves: Vec<Timestamp> = moves.map(|plan| plan.ended_at).collect();
        moves.sort();
        let limiting = moves.iter().nth_back(LEADER_MOVES_PER_HOUR - 1);
        let all = waits.chain(limiting.map(|at| Delay::Moved(at.plus_ms(HOUR_MS))));
        all.filter(|wait| wait.until() > Some(now))
            .max_by_key(Delay::until)
    }

    /// The number of voters before the last repair, if that has ended halfway and nobody has changed the
    /// other voters since.
    pub(super) fn voters_before_interruption(&self, view: &ClusterView) -> Option<u32> {
        let mut repairs = self.past.iter().rev().filter(|plan| !plan.is_withdrawn);
        let (last, shape) = repairs.find_map(|plan| {
            Some((
                plan,
                plan.shape
                    .as_ref()
                    .filter(|shape| shape.purpose.is_repair())?,
            ))
        })?;
        let changed = [shape.leaving(), shape.members(|change| &change.promote)].concat();
        let others = |voters: &[MemberId]| -> BTreeSet<MemberId> {
            voters
                .iter()
                .filter(|voter| !changed.contains(voter))
                .cloned()
                .collect()
        };
        let is_untouched = others(&last.voters_before) == others(&view.quorum.configs.concat());
        u32::try_from(last.voters_before.len())
            .ok()
            .filter(|_| !last.has_succeeded && is_untouched)
    }

    /// Whether traffic has changed this member's role, or was about to, in the last days.
    pub(super) fn has_swapped(&self, id: &MemberId, now: Timestamp) -> bool {
        let recent = self
            .past
            .iter()
            .filter(|plan| now.since(plan.ended_at) < REMEMBERED_MS);
        let swaps = recent.filter(|plan| plan.has(Purpose::Unload));
        let mut changes = swaps
            .flat_map(|plan| &plan.shape)
            .flat_map(|shape| shape.changes.values());
        changes.any(|change| change.promote.contains(id) || change.demote.contains(id))
    }
}
