//! Judges the changes that issues advise, so that no button leads to a refusal.

use quorate_model::{
    Action, Check, ClusterView, Hazard, Issue, Level, NextStep, ReasonCode, Statement,
};

use crate::{
    rules::{observe::leader::CLAIM_HOLDS_MS, preflight},
    text,
};

pub(super) fn check_next_steps(view: &mut ClusterView) {
    let checked: Vec<Vec<NextStep>> = view
        .issues
        .iter()
        .map(|issue| checked(view, issue))
        .collect();
    for (issue, next_steps) in view.issues.iter_mut().zip(checked) {
        if issue.next_steps != next_steps {
            let statement = Statement::new("", next_steps);
            issue.hint = statement.hint();
            issue.next_steps = statement.next_steps;
        }
    }
}

/// Names the successor in transfers. If a change lacks voters, the steps that bring them back come
/// first. If a change would still be refused, its step says why, and neither it nor the later ones are
/// offered.
fn checked(view: &ClusterView, issue: &Issue) -> Vec<NextStep> {
    let mut steps = issue.next_steps.clone();
    for step in &mut steps {
        if step.action == Some(Action::Transfer { member: None }) {
            step.action = Some(preflight::transfer_away(view));
        }
    }
    // A preview polls again, so an old poll says nothing about it.
    if view.age_ms.is_some_and(|age| age > CLAIM_HOLDS_MS) {
        return steps;
    }
    let mut refused = first_refused(view, &steps);
    let lacks_voters =
        matches!(&refused, Some((_, it)) if it.code == ReasonCode::QuorumWouldBeLost);
    if lacks_voters && !is_about_missing_voter(view, issue) {
        steps = [bring_back_or_remove_voters(view), steps].concat();
        refused = first_refused(view, &steps);
    }
    if let Some((refused_at, refusal)) = refused {
        for (at, step) in steps.iter_mut().enumerate().skip(refused_at) {
            if at == refused_at {
                step.text = text::step_refused(&step.text, &refusal.text);
            }
            (step.action, step.plan) = (None, None);
        }
    }
    steps
}

/// The position of the first change with a refusal that the changes before it do not lift.
fn first_refused(view: &ClusterView, steps: &[NextStep]) -> Option<(usize, Check)> {
    let mut earlier = Vec::new();
    for (at, step) in steps.iter().enumerate() {
        let Some(action) = &step.action else { continue };
        let mut checks = preflight::check(view, action).into_iter();
        let refusal =
            checks.find(|it| it.level == Level::Refuse && !is_lifted(view, it.code, &earlier));
        if let Some(refusal) = refusal {
            return Some((at, refusal));
        }
        earlier.push(action);
    }
    None
}

/// Whether a refusal ends with the `earlier` changes.
fn is_lifted(view: &ClusterView, code: ReasonCode, earlier: &[&Action]) -> bool {
    let mut changes = earlier.iter();
    match code {
        // The running change is usually one of these steps.
        ReasonCode::ChangeRunning | ReasonCode::PlanRunning => true,
        ReasonCode::IsLeader => changes.any(|it| matches!(it, Action::Transfer { .. })),
        // These depend on who is a member. The poll after the removal judges them again.
        ReasonCode::QuorumWouldBeLost | ReasonCode::DataDiffers | ReasonCode::ViewsDiffer => {
            changes.any(|it| matches!(it, Action::Remove { .. }))
        }
        ReasonCode::StoreFull => view.members.iter().filter(|it| it.store_full).all(|full| {
            let mut changes = earlier.iter();
            changes.any(|it| matches!(it, Action::Defragment { member } | Action::Remove { member } if *member == full.id))
        }),
        _ => false,
    }
}

fn is_about_missing_voter(view: &ClusterView, issue: &Issue) -> bool {
    let member = issue.member.as_ref().and_then(|id| view.member(id));
    issue.code.hazard() == Some(Hazard::Unavailable)
        && member.is_some_and(|it| it.votes() && !it.takes_part())
}

/// The advice for each missing voter, up to its removal. Its replacement can wait.
fn bring_back_or_remove_voters(view: &ClusterView) -> Vec<NextStep> {
    let issues = view.issues.iter();
    let missing = issues.filter(|it| is_about_missing_voter(view, it));
    let parts = missing.filter_map(|issue| {
        let mut parts = issue.next_steps.split_inclusive(|it| it.action.is_some());
        parts.next()
    });
    parts.flatten().cloned().collect()
}
