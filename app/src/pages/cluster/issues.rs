//! What is wrong and what to do: the most urgent issue with its next step, the others below it as
//! one line each.

use leptos::prelude::*;
use quorate_domain::{
    action::{Action, Verb},
    cluster::MemberId,
    health::{Finding, FindingCode, Severity},
    plan::Goal,
    view::ClusterView,
};

use super::{
    action_button::{ActionButton, ButtonStyle, plan_button},
    inspector,
    live_cluster::LiveCluster,
};
use crate::{
    components::{next_steps::next_steps, tags::Tone},
    reactive::{keyed_list, memo, reactive_view},
    words::cluster as words,
};

#[component]
pub fn Issues(cluster: LiveCluster) -> impl IntoView {
    let keys = memo(move || cluster.read(keys));
    reactive_view(move || {
        (!keys.with(Vec::is_empty)).then(|| {
            view! {
                <section class="issues" aria-label=words::ISSUES>
                    {keyed_list(move || keys.get(), move |key| issue(cluster, key))}
                </section>
            }
        })
    })
}

/// Begins the key of the issue that is shown in full.
const URGENT: char = '!';

/// The findings that no banner of a plan, a maintenance or a policy replaces. Critical ones stay,
/// unless a running recovery repairs or causes them.
fn shown(view: &ClusterView) -> impl Iterator<Item = &Finding> {
    let plan = view.plan.as_ref().filter(|plan| plan.state.is_active());
    let is_recovering = plan.is_some_and(|plan| plan.is_recovery);
    view.findings.iter().filter(move |finding| {
        let mut goals = finding.next_steps.iter().map(|step| &step.plan);
        let offers_recovery = goals.any(|goal| matches!(goal, Some(Goal::Recover { .. })));
        if is_recovering && (finding.muted || offers_recovery) {
            return false;
        }
        let member = plan.zip(finding.member.as_ref());
        let is_repaired = member.is_some_and(|(plan, id)| plan.leaving.contains(id));
        let has_banner = matches!(
            finding.code,
            FindingCode::InMaintenance
                | FindingCode::PlanPaused
                | FindingCode::PolicyActs
                | FindingCode::PolicyWaits
        );
        finding.severity == Severity::Critical || !(is_repaired || has_banner)
    })
}

/// A unique key for each finding. Texts change every second, for example with the duration of a
/// silence. The keys do not, so an open issue stays open and a focused button keeps the focus.
fn keys(view: &ClusterView) -> Vec<String> {
    let mut keys = Vec::with_capacity(view.findings.len());
    // One banner at a time: below that of a plan, a warning has one line.
    let calm = match &view.plan {
        Some(_) => Severity::Warning,
        None => Severity::Info,
    };
    for finding in shown(view) {
        let member = finding.member.as_ref().map_or("", |id| id.as_str());
        let mut key = format!("{} {member}", finding.code.as_str());
        if keys.is_empty() && finding.severity > calm {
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
fn next_click(view: &ClusterView, finding: &Finding) -> NextClick {
    let change = finding.next_steps.iter().find_map(|it| it.action.as_ref());
    let member = change.map_or(finding.member.as_ref(), Action::member);
    let name = member.map(|id| view.name_of(id).to_owned());
    (change.map(Action::verb), member.cloned(), name)
}

fn issue(cluster: LiveCluster, key: String) -> AnyView {
    let is_urgent = key.starts_with(URGENT);
    let button = format!("fix-{}", key.replace(' ', "-"));
    let key = StoredValue::new(key);
    let text = move |part: fn(&Finding) -> String| {
        memo(move || with_finding(cluster, key, |_, finding| part(finding)).unwrap_or_default())
    };
    let title = text(|finding| words::first_sentence(&finding.text).0);
    let details = text(|finding| words::first_sentence(&finding.text).1);
    let tone = text(|finding| Tone::of_severity(finding.severity).class().to_owned());
    let next = memo(move || {
        with_finding(cluster, key, |view, finding| {
            (finding.next_steps.clone(), next_click(view, finding))
        })
    });
    let steps = move || next.with(|it| it.as_ref().map(|it| next_steps(&it.0, "issue-step")));
    let advice = view! { <p>{move || details.get()}</p> {reactive_view(steps)} };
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

fn with_finding<T>(
    cluster: LiveCluster,
    key: StoredValue<String>,
    select: impl FnOnce(&ClusterView, &Finding) -> T,
) -> Option<T> {
    let key = key.try_get_value()?;
    cluster
        .with_view(|view| {
            let place = keys(view).iter().position(|it| *it == key)?;
            Some(select(view, shown(view).nth(place)?))
        })
        .flatten()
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
