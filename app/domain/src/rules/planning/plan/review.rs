//! What a person has agreed to besides the steps of a plan: its warnings, and the state of the members that it
//! removes or demotes. Both are compared by fields, so a figure in a sentence may move.

use std::collections::BTreeSet;

use quorate_model::{
    Check, ClusterView, Goal, Level, MemberState, PictureMember, Plan, ReasonCode, Task,
};
use sha2::{Digest as _, Sha256};

use super::with_digest;
use crate::{rules::planning::change::TargetState, text};

/// Makes the digest of a complete preview depend on the state of its leaving members, and on the warnings among
/// `shown`. A policy's plan keeps its digest: its proposal stays open while warnings come and go.
#[must_use]
pub fn with_review(mut plan: Plan, shown: &[Check]) -> Plan {
    if matches!(plan.goal, Goal::Reshape { .. }) {
        return plan;
    }
    let shown: BTreeSet<_> = warnings(shown)
        .map(|check| (check.code, &check.subject))
        .collect();
    let states: BTreeSet<_> = leaving(&plan)
        .map(|member| (&member.id, works(member.state)))
        .collect();
    let bound = serde_json::to_vec(&(&plan.digest_basis, shown, states)).unwrap_or_default();
    plan.digest_basis = format!("{:x}", Sha256::digest(bound));
    with_digest(plan)
}

/// A sentence for each warning among `now` that `shown` lacks.
#[must_use]
pub fn new_warnings(shown: &[Check], now: &[Check]) -> Vec<String> {
    warnings(now)
        .filter(|warning| !warnings(shown).any(|earlier| warning.repeats(earlier)))
        .map(|warning| text::new_warning(&warning.text))
        .collect()
}

/// A sentence for each leaving member that has returned or failed since `plan` was made. The steps of a policy
/// check that themselves.
#[must_use]
pub fn moved_members(plan: &Plan, view: &ClusterView) -> Vec<String> {
    if matches!(plan.goal, Goal::Reshape { .. }) {
        return Vec::new();
    }
    let moved = leaving(plan).filter_map(|before| {
        let member = view.member(&before.id)?;
        let is_working = works(member.state);
        (is_working != works(before.state)).then(|| text::moved_leaver(member.label(), is_working))
    });
    moved.collect()
}

/// A pod in a crash loop is silent and sealed in turn. The state of the leaving members covers that warning.
fn warnings(checks: &[Check]) -> impl Iterator<Item = &Check> {
    checks
        .iter()
        .filter(|check| check.level == Level::Warn && check.code != ReasonCode::RemovesSilentMember)
}

fn leaving(plan: &Plan) -> impl Iterator<Item = &PictureMember> {
    plan.before.members.iter().filter(move |member| {
        plan.steps.iter().any(|step| {
            matches!(step.task, Task::Remove | Task::Demote)
                && step.member_id.as_ref() == Some(&member.id)
        })
    })
}

fn works(state: MemberState) -> bool {
    TargetState::of(state) == TargetState::Works
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{rules::planning::plan::proposed, test_cluster::TestCluster};

    fn warning(subject: &str, text: &str) -> [Check; 1] {
        [Check::new(Level::Warn, ReasonCode::OpenIssue, text.to_owned()).about(subject)]
    }

    #[test]
    fn digest_follows_the_subject_of_a_warning_and_not_its_figures() {
        let view = TestCluster::voters(3).view();
        let plan = proposed(&Goal::Defragment, &view, Vec::new());
        let digest = |shown: &[Check]| with_review(plan.clone(), shown).digest;
        let shown = warning("n2", "Since 3 s.");
        for (now, is_new) in [
            (warning("n2", "Since 4 s."), false),
            (warning("n3", "Since 3 s."), true),
        ] {
            assert_eq!(digest(&now) != digest(&shown), is_new);
            assert_eq!(new_warnings(&shown, &now).len(), usize::from(is_new));
        }
        assert_ne!(digest(&[]), digest(&shown));
        assert!(new_warnings(&shown, &[]).is_empty());
    }
}
