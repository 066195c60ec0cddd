//! Which actions a view offers, and why the others are not available.

use quorate_model::{
    Action, ActionVerdict, ClusterView, Issue, IssueCode, Level, MemberView, Verb, capability,
};

use crate::rules::preflight;

/// Adds the allowed actions for each member and for the whole cluster.
pub(super) fn add_actions(view: &mut ClusterView) {
    let rows: Vec<Vec<ActionVerdict>> = view
        .members
        .iter()
        .map(|member| row_actions(view, member))
        .collect();
    view.actions = vec![
        verdict_of(
            view,
            &Action::AddLearner {
                address: String::new(),
                member: None,
            },
        ),
        verdict_of(view, &Action::Snapshot),
        transfer_away(view),
    ];
    if capability::of(&view.capabilities, Verb::CheckIntegrity).is_some() {
        let check = verdict_of(view, &Action::CheckIntegrity);
        view.actions.push(check);
    }
    if capability::of(&view.capabilities, Verb::Compact).is_some() {
        let compact = verdict_of(view, &Action::Compact);
        view.actions.push(compact);
    }
    if view.issue(IssueCode::BackendAlarm).is_some() {
        let disarm = verdict_of(view, &Action::Disarm);
        view.actions.push(disarm);
    }
    if view.issues.iter().any(Issue::awaits_acceptance) {
        let accept = verdict_of(view, &Action::AcceptCluster);
        view.actions.push(accept);
    }
    for (member, actions) in view.members.iter_mut().zip(rows) {
        member.actions = actions;
    }
}

/// The verbs that apply to a row. A refused one stays, with its reason.
fn row_actions(view: &ClusterView, member: &MemberView) -> Vec<ActionVerdict> {
    let id = || member.id.clone();
    let promote = || verdict_of(view, &Action::Promote { member: id() });
    let demote = || verdict_of(view, &Action::Demote { member: id() });
    let remove = || verdict_of(view, &Action::Remove { member: id() });
    let mut row = Vec::new();
    if view.is_led_by(&member.id) {
        row.push(transfer_away(view));
    } else if member.votes() && preflight::can_choose_leader(view) {
        row.push(verdict_of(view, &Action::Transfer { member: Some(id()) }));
    }
    // The opposite action cancels a pending role change.
    if !member.votes() || member.wanted_role.is_some() {
        row.push(promote());
    }
    if member.votes() || member.wanted_role.is_some() {
        row.push(demote());
    }
    row.push(remove());
    if capability::of(&view.capabilities, Verb::Defragment).is_some() {
        row.push(verdict_of(view, &Action::Defragment { member: id() }));
    }
    row
}

/// Whether leadership can be moved at all.
fn transfer_away(view: &ClusterView) -> ActionVerdict {
    verdict_of(view, &preflight::transfer_away(view))
}

pub(crate) fn verdict_of(view: &ClusterView, action: &Action) -> ActionVerdict {
    let checks = preflight::check(view, action);
    let against = || checks.iter().filter(|check| check.level > Level::Allow);
    ActionVerdict {
        action: action.verb(),
        verdict: preflight::worst(&checks),
        reasons: against().map(|check| check.code).collect(),
        text: against().next().map(|check| check.text.clone()),
    }
}
