//! A plan as pages receive it: a plan for many groups has thousands of steps, and a page gets only
//! those around the current one.

use quorate_model::{Plan, PlanStep};
use serde::{Deserialize, Serialize};

/// The most steps on a page.
const MOST_STEPS: usize = 100;
/// How many of them come before the current one, if some are left out.
const EARLIER_STEPS: usize = 5;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShownPlan {
    /// With the steps from `first_step` on, and without its membership.
    pub plan: Plan,
    /// A position in the whole plan, from 0.
    pub first_step: usize,
    pub step_count: usize,
    /// The user has the permissions for all its steps.
    pub can_control: bool,
}

impl ShownPlan {
    #[must_use]
    pub fn new(plan: Plan, can_control: bool) -> Self {
        Self::with_steps(plan, can_control, EARLIER_STEPS, MOST_STEPS)
    }

    /// For a list: only the current step.
    #[must_use]
    pub fn row(plan: Plan) -> Self {
        Self::with_steps(plan, false, 0, 1)
    }

    /// For a runbook: all steps.
    #[must_use]
    pub fn whole(plan: Plan, can_control: bool) -> Self {
        Self::with_steps(plan, can_control, 0, usize::MAX)
    }

    fn with_steps(mut plan: Plan, can_control: bool, earlier: usize, most: usize) -> Self {
        let step_count = plan.steps.len();
        let current = plan.current().map_or(step_count, |(at, _)| at);
        let first_step = current
            .saturating_sub(earlier)
            .min(step_count.saturating_sub(most));
        plan.steps.drain(..first_step);
        plan.steps.truncate(most);
        plan.membership.clear();
        Self {
            plan,
            first_step,
            step_count,
            can_control,
        }
    }

    /// The first step that is not done, with its position in the whole plan, from 0.
    #[must_use]
    pub fn current(&self) -> Option<(usize, &PlanStep)> {
        let (at, step) = self.plan.current()?;
        Some((self.first_step + at, step))
    }
}
