//! Judges the changes that findings advise, so that no button leads to a refusal.

use crate::rules::{observe::leader::CLAIM_HOLDS_MS, preflight};
use crate::text;
use crate::types::{Action, ClusterView, NextStep, Statement};

pub(super) fn check_next_steps(view: &mut ClusterView) {
    let checked: Vec<Vec<NextStep>> = view
        .findings
        .iter()
        .map(|finding| checked(view, finding.next_steps.clone()))
        .collect();
    for (finding, next_steps) in view.findings.iter_mut().zip(checked) {
        if finding.next_steps != next_steps {
            let statement = Statement::new("", next_steps);
            finding.hint = statement.hint();
            finding.next_steps = statement.next_steps;
        }
    }
}

/// Names the successor in transfers. If the first change would be refused, its step says why, and
/// neither it nor the later ones are offered.
fn checked(view: &ClusterView, mut steps: Vec<NextStep>) -> Vec<NextStep> {
    for step in &mut steps {
        if step.action == Some(Action::Transfer { member: None }) {
            step.action = Some(preflight::transfer_away(view));
        }
    }
    // A preview polls again, so an old poll says nothing about it.
    if view.age_ms.is_some_and(|age| age > CLAIM_HOLDS_MS) {
        return steps;
    }
    let Some(first) = steps.iter_mut().find(|step| step.action.is_some()) else {
        return steps;
    };
    let action = first.action.as_ref();
    // The running change is usually this very step.
    let refusal = action.and_then(|it| preflight::refusal_while_running(view, it));
    if let Some(refusal) = refusal {
        first.text = text::step_refused(&first.text, &refusal.text);
        for step in &mut steps {
            step.action = None;
        }
    }
    steps
}
