//! What is wrong and what to do: the most urgent issue with its next step, the others below it as
//! one line each.

use leptos::prelude::*;
use quorate_domain::urgency::{Banner, Notices};
use quorate_model::{Action, ClusterView, Issue, MemberId, Verb};

use super::{
    action_button::{ActionButton, ButtonStyle, plan_button},
    inspector,
    live_cluster::LiveCluster,
};
use crate::{
    components::{next_steps::next_steps, tags::Tone, unbroken::whole_ports},
    reactive::{keyed_list, memo, reactive_view},
    words::cluster as words,
};

/// The issue in the banner, if the banner has one, and the other issues.
pub fn issues(cluster: LiveCluster, shown: Memo<Notices>) -> (AnyView, AnyView) {
    let all = memo(move || shown.with(keys));
    let list = move |is_urgent: bool| {
        let part = move || {
            let mut keys = all.get();
            keys.retain(|key| key.starts_with(URGENT) == is_urgent);
            keys
        };
        keyed_list(part, move |key| issue(cluster, shown, key))
    };
    (list(true), list(false))
}

/// Begins the key of the issue that is shown in full.
const URGENT: char = '!';

/// A unique key for each issue. Texts change every second, for example with the duration of a
/// silence. The keys do not, so an open issue stays open and a focused button keeps the focus.
fn keys(shown: &Notices) -> Vec<String> {
    let mut keys = Vec::with_capacity(shown.issues.len());
    for issue in &shown.issues {
        let member = issue.member.as_ref().map_or("", |id| id.as_str());
        let mut key = format!("{} {member}", issue.code.as_str());
        if keys.is_empty() && shown.banner == Some(Banner::Issue) {
            key.insert(0, URGENT);
        }
        while keys.contains(&key) {
            key.push('+');
        }
        keys.push(key);
    }
    keys
}

/// What the button of an issue does: a change, or else the details of a member.
type NextClick = (Option<Verb>, Option<MemberId>, Option<String>);

/// The first step that Quorate can make itself.
fn next_click(view: &ClusterView, issue: &Issue) -> NextClick {
    let change = issue.next_steps.iter().find_map(|it| it.action.as_ref());
    let member = change.map_or(issue.member.as_ref(), Action::member);
    let name = member.map(|id| view.name_of(id).to_owned());
    (change.map(Action::verb), member.cloned(), name)
}

fn issue(cluster: LiveCluster, shown: Memo<Notices>, key: String) -> AnyView {
    let is_urgent = key.starts_with(URGENT);
    let button = format!("fix-{}", key.replace(' ', "-"));
    let key = StoredValue::new(key);
    let text = move |part: fn(&Issue) -> String| {
        memo(move || with_issue(shown, key, part).unwrap_or_default())
    };
    let title = text(|issue| words::first_sentence(&issue.text).0);
    let details = text(|issue| words::first_sentence(&issue.text).1);
    let tone = text(|issue| Tone::of_severity(issue.severity).class().to_owned());
    let next = memo(move || {
        with_issue(shown, key, |issue| {
            let click = cluster.read(|view| next_click(view, issue));
            (issue.next_steps.clone(), click)
        })
    });
    let steps = move || next.with(|it| it.as_ref().map(|it| next_steps(&it.0, "issue-step")));
    let advice = view! { <p>{reactive_view(move || whole_ports(&details.get()))}</p> {reactive_view(steps)} };
    let button = reactive_view(move || {
        let (steps, click) = next.get()?;
        let mut buttons = Vec::new();
        for goal in steps.into_iter().filter_map(|step| step.plan) {
            let id = format!("{button}-plan-{}", buttons.len());
            buttons.push(plan_button(cluster, goal, id));
        }
        buttons.push(next_button(cluster, click, &button));
        Some(buttons)
    });
    if is_urgent {
        view! {
            <div class=move || format!("banner {}", tone.get())>
                <div class="issue-text"><p class="issue-title">{move || title.get()}</p> {advice}</div>
                {button}
            </div>
        }
        .into_any()
    } else {
        view! {
            <details class=move || format!("issue {}", tone.get())>
                <summary class="issue-title">{move || title.get()}</summary>
                <div class="issue-text">{advice}</div>
                {button}
            </details>
        }
        .into_any()
    }
}

fn with_issue<T>(
    shown: Memo<Notices>,
    key: StoredValue<String>,
    select: impl FnOnce(&Issue) -> T,
) -> Option<T> {
    let key = key.try_get_value()?;
    shown.with(|shown| {
        let place = keys(shown).iter().position(|it| *it == key)?;
        shown.issues.get(place).map(select)
    })
}

fn next_button(cluster: LiveCluster, (verb, member, name): NextClick, id: &str) -> AnyView {
    if let Some(verb) = verb {
        let appearance = ButtonStyle::Plain;
        return view! { <ActionButton cluster verb member name appearance id/> }.into_any();
    }
    let details = member.zip(name).map(|(member, name)| {
        view! {
            <a class="button" href=inspector::address(member.as_str()) data-noscroll="true">
                {words::details_of(&name)}
            </a>
        }
    });
    details.into_any()
}
