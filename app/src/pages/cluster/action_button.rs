//! Buttons that start a change. A disabled one stays focusable and shows the reason.

use leptos::prelude::*;
use quorate_domain::permission;
use quorate_model::{
    Action, ActionVerdict, ClusterView, Goal, IssueCode, Level, MemberId, Permission, ReasonCode,
    Verb,
};

use super::live_cluster::LiveCluster;
use crate::{
    components::{DialogSubject, DialogTarget, links::recovery_link},
    reactive::{memo, reactive_view},
    session::{UserSession, use_session},
    words::{cluster as words, plans},
};

/// Why a button is disabled: a short form for the button, and the full sentence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DisabledReason {
    pub brief: String,
    pub full: String,
    /// The user lacks a role; otherwise a rule refuses.
    pub is_about_role: bool,
}

/// Whether the user's roles and the rules allow it. The server checks both again.
#[must_use]
pub fn refusal(
    session: Option<&UserSession>,
    view: &ClusterView,
    verdict: &ActionVerdict,
) -> Option<DisabledReason> {
    let permission = Permission::Act(verdict.action);
    let grants = session
        .map(|session| session.grants.as_slice())
        .unwrap_or_default();
    if let Some(full) = permission::missing(grants, permission, Some((&view.name, &view.tags))) {
        return Some(DisabledReason {
            brief: words::needs(permission),
            full,
            is_about_role: true,
        });
    }
    if verdict.verdict != Level::Refuse {
        return None;
    }
    let is_locked = || {
        view.issues
            .iter()
            .any(|issue| issue.code == IssueCode::ReservedByOther)
    };
    let brief = match verdict.reasons.first() {
        Some(ReasonCode::InMaintenance) if is_locked() => words::LOCKED_BY_OTHER,
        Some(code) => words::reason(*code),
        None => "",
    }
    .to_owned();
    let full = verdict.text.clone().unwrap_or_else(|| brief.clone());
    Some(DisabledReason {
        brief,
        full,
        is_about_role: false,
    })
}

/// The action of a verb, on this member or on the whole cluster; `None` if only a plan can request it.
#[must_use]
pub fn action(verb: Verb, member: Option<&MemberId>, leads: bool) -> Option<Action> {
    let target = || member.cloned().unwrap_or_else(|| MemberId::from(""));
    Some(match verb {
        Verb::AddLearner => Action::AddLearner {
            address: String::new(),
            member: None,
        },
        Verb::Promote => Action::Promote { member: target() },
        Verb::Demote => Action::Demote { member: target() },
        Verb::Remove => Action::Remove { member: target() },
        Verb::Transfer if leads => Action::Transfer { member: None },
        Verb::Transfer => Action::Transfer {
            member: member.cloned(),
        },
        Verb::Snapshot => Action::Snapshot,
        Verb::Defragment => Action::Defragment { member: target() },
        Verb::CheckIntegrity => Action::CheckIntegrity,
        Verb::Compact => Action::Compact,
        Verb::Disarm => Action::Disarm,
        Verb::AcceptCluster => Action::AcceptCluster,
        Verb::Recover => return None,
    })
}

/// Opens the dialog with the cluster as shown at that moment.
pub fn open_dialog(cluster: LiveCluster, subject: DialogSubject) -> impl Fn() + Clone {
    let target = use_context::<DialogTarget>();
    move || {
        if let (Some(target), Some(view)) = (target, cluster.snapshot_view()) {
            target.set(Some((view, subject.clone())));
        }
    }
}

/// The appearance of a button.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ButtonStyle {
    Plain,
    Primary,
    /// In a row.
    Small,
}

impl ButtonStyle {
    const fn class(self) -> &'static str {
        match self {
            Self::Plain => "button",
            Self::Primary => "button button-primary",
            Self::Small => "button button-small",
        }
    }
}

/// A button for a maintenance or a plan. Everybody may preview them, so the dialog has the refusals.
pub fn dialog_button(
    cluster: LiveCluster,
    subject: DialogSubject,
    label: &'static str,
    appearance: ButtonStyle,
    id: String,
) -> AnyView {
    let press = open_dialog(cluster, subject);
    view! {
        <div class="act needs-script">
            <button type="button" id=id class=appearance.class() on:click=move |_| press()>{label}</button>
        </div>
    }
    .into_any()
}

/// The button of a next step with a plan. A recovery has a page instead of a dialog.
pub fn plan_button(
    cluster: LiveCluster,
    goal: Goal,
    appearance: ButtonStyle,
    id: String,
) -> AnyView {
    let label = plans::goal(&goal);
    if matches!(goal, Goal::Recover { .. }) {
        return recovery_link(&cluster.place(), appearance.class(), label);
    }
    dialog_button(cluster, DialogSubject::Plan(goal), label, appearance, id)
}

/// A button for `verb`; hidden if the cluster does not support it.
#[component]
pub fn ActionButton(
    cluster: LiveCluster,
    verb: Verb,
    #[prop(optional_no_strip)] member: Option<MemberId>,
    /// Its name, if the button is not in its row.
    #[prop(optional_no_strip)]
    name: Option<String>,
    #[prop(optional)] leads: bool,
    appearance: ButtonStyle,
    /// The page shows the reason of a refusal near the button. Otherwise the button has its short form.
    #[prop(optional)]
    is_explained: bool,
    /// Unique on the page.
    #[prop(into)]
    id: String,
) -> impl IntoView {
    let session = use_session();
    let Some(action) = action(verb, member.as_ref(), leads) else {
        return ().into_any();
    };
    let press = open_dialog(cluster, DialogSubject::Change(action));
    let label = words::member_verb(verb, leads || member.is_none()).to_owned();
    let label = name.map_or(label.clone(), |name| format!("{label} {name}"));
    let member_id = member.clone();
    let refused = memo(move || {
        let refused = |view: &ClusterView| {
            refusal(
                session.as_ref(),
                view,
                verdict(view, verb, member_id.as_ref())?,
            )
        };
        cluster.with_view(refused).flatten()
    });
    let why = format!("{id}-why");
    let described = why.clone();
    let text = move || match refused.get() {
        Some(refusal) if !is_explained => words::disabled(&label, &refusal.brief),
        _ => label.clone(),
    };
    let class = move || {
        if refused.with(Option::is_some) {
            if appearance == ButtonStyle::Small {
                "button button-small"
            } else {
                "button"
            }
        } else {
            appearance.class()
        }
    };
    view! {
        <div class="act needs-script">
            <button
                type="button"
                id=id
                class=move || class()
                aria-disabled=move || refused.with(Option::is_some).then_some("true")
                aria-describedby=move || refused.with(Option::is_some).then(|| described.clone())
                on:click=move |_| if refused.with_untracked(Option::is_none) { press() }
            >
                {move || text()}
            </button>
            {reactive_view(move || refused.get().map(|refusal| view! { <p hidden=true id=why.clone()>{refusal.full}</p> }))}
        </div>
    }
    .into_any()
}

/// Why buttons for the whole cluster are disabled. Buttons with the same reason share a sentence.
#[must_use]
pub fn refusals(session: Option<&UserSession>, view: &ClusterView, verbs: &[Verb]) -> String {
    let mut reasons: Vec<(String, String)> = Vec::new();
    for verb in verbs {
        let Some(refused) =
            verdict(view, *verb, None).and_then(|verdict| refusal(session, view, verdict))
        else {
            continue;
        };
        // The full sentence about a role names one action.
        let why = if refused.is_about_role {
            format!("{}.", refused.brief)
        } else {
            // What to do about it is the subject of the banner.
            words::first_sentence(&refused.full).0
        };
        let label = words::member_verb(*verb, true);
        match reasons.iter_mut().find(|(_, other)| *other == why) {
            Some((labels, _)) => *labels = format!("{labels}, {label}"),
            None => reasons.push((label.to_owned(), why)),
        }
    }
    let sentences = reasons
        .iter()
        .map(|(labels, why)| words::disabled(labels, why));
    sentences.collect::<Vec<String>>().join(" ")
}

/// The result of the rules for `verb` on this member, or on the cluster.
#[must_use]
pub fn verdict<'a>(
    view: &'a ClusterView,
    verb: Verb,
    member: Option<&MemberId>,
) -> Option<&'a ActionVerdict> {
    let actions = match member {
        None => &view.actions,
        Some(id) => &view.member(id)?.actions,
    };
    actions.iter().find(|verdict| verdict.action == verb)
}
