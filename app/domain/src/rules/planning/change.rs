//! Previews a change and prepares its step, the expected result, and the fingerprint of the state
//! that they are based on.

use quorate_model::{
    Action, ClusterView, Expectation, Picture, PictureMember, PreparedChange, Preview,
    RecoveryOperation, Revision, Step, StepText, capability,
};

pub use crate::text::command::with_reason;
use crate::{rules::preflight, text};

mod basis;
mod expectation;
mod picture;

pub use basis::PreviewBasis;
pub use expectation::{is_new_node_at, manual_step, met, progress};

/// Before → after with checks and steps; changes nothing.
#[must_use]
pub fn preview(view: &ClusterView, action: &Action) -> Preview {
    let checks = preflight::check(view, action);
    let basis = PreviewBasis::of(view, &checks).on(action);
    let may_choose = preflight::can_choose_leader(view);
    Preview {
        action: action.clone(),
        title: text::change_title(view, action),
        before: picture::before(view, action),
        after: picture::after(view, action),
        checks,
        steps: steps(view, action),
        notes: notes(view, action, may_choose),
        command: text::command::line(view, action),
        revision: basis.revision.clone(),
        fingerprint: basis.fingerprint(),
        age_ms: view.age_ms.unwrap_or(0),
        approvals: None,
    }
}

/// Notes on the action, including the backend's own note on its capability.
fn notes(view: &ClusterView, action: &Action, may_choose: bool) -> Vec<String> {
    let mut notes = text::notes(view, action, may_choose);
    let particular = capability::of(&view.capabilities, action.verb())
        .filter(|capability| capability.supported && capability.target)
        .and_then(|capability| capability.note.clone());
    notes.extend(particular.filter(|note| !notes.contains(note)));
    notes
}

fn steps(view: &ClusterView, action: &Action) -> Vec<StepText> {
    let step = |lead: &str, rest: String| StepText {
        lead: lead.to_owned(),
        rest,
    };
    vec![
        step(
            &text::step_prefix(view.backend(), action),
            text::request(view, action),
        ),
        step(
            text::WAIT,
            text::waiting(view, action, timeout_ms(view, action)),
        ),
        step(text::CHECK, text::final_check(view, action)),
    ]
}

/// How long to poll for the expected result, in milliseconds.
fn timeout_ms(view: &ClusterView, action: &Action) -> u64 {
    match action {
        Action::AddLearner { .. } if view.kind.membership_rules().joins_sealed => {
            view.thresholds.manual_step_timeout_ms
        }
        Action::AddLearner { .. } | Action::Promote { .. } | Action::Demote { .. } => 60_000,
        Action::Remove { .. } | Action::Disarm | Action::AcceptCluster => 30_000,
        Action::Transfer { .. } => 15_000,
        Action::Defragment { .. } | Action::CheckIntegrity | Action::Compact => 600_000,
        // Enough for 10 GB at 4 MB/s.
        Action::Snapshot
        | Action::Recover {
            operation: RecoveryOperation::Save { .. } | RecoveryOperation::Restore { .. },
        } => 3_600_000,
        Action::Recover { .. } => 60_000,
    }
}

/// The step of an action that preflight allows.
#[must_use]
pub fn prepare(view: &ClusterView, action: &Action) -> PreparedChange {
    let target = match action {
        Action::Snapshot => preflight::snapshot_source(view),
        _ => action.member().and_then(|id| view.member(id)),
    };
    PreparedChange {
        step: Step {
            action: action.clone(),
            revision: view
                .revision
                .clone()
                .unwrap_or_else(|| Revision(String::new())),
            leader: view.leader.member.clone(),
            address: target.map(|member| member.address.clone()),
        },
        expectation: expectation::of(view, action),
        timeout_ms: timeout_ms(view, action),
    }
}

#[cfg(test)]
mod tests;
