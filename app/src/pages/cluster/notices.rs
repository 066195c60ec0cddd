//! The only banner of the page, and one line for everything else that needs attention.

use leptos::prelude::*;
use quorate_domain::urgency::{self, Banner, Notices};
use quorate_model::{Action, ClusterView, Issue, MemberId, StepRecord, Verb};

use super::{
    action_button::{ActionButton, ButtonStyle, plan_button},
    inspector,
    live_cluster::LiveCluster,
    maintenance::open_maintenance,
};
use crate::{
    base::{change_path, plan_path},
    components::{next_steps::next_steps, tags::Tone, unbroken::whole_ports},
    live::{PageState, use_live},
    pages::lazy_pages::or_out_of_date,
    reactive::{keyed_list, memo, reactive_view},
    words::{cluster as words, plans},
};

pub fn notices(cluster: LiveCluster) -> AnyView {
    let state = use_live().state;
    let has_maintenance = memo(move || state.with(|state| !state.maintenance.is_empty()));
    let shown = memo(move || {
        let action = state.with(running_change).map(|change| change.action);
        let has_maintenance = has_maintenance.get();
        cluster.read(|view| urgency::notices(view, action.as_ref(), has_maintenance))
    });
    let is_banner =
        move |subject: Banner| memo(move || shown.with(|shown| shown.banner == Some(subject)));
    let is_work = is_banner(Banner::Work);
    let is_maintenance = is_banner(Banner::Maintenance);
    let maintenance = reactive_view(move || {
        has_maintenance.get().then(|| {
            Suspend::new(
                async move { or_out_of_date(open_maintenance(cluster, is_maintenance).await) },
            )
        })
    });
    let (urgent, others) = issues(cluster, shown);
    view! {
        <section class="issues" aria-label=words::ISSUES>
            {urgent}
            {running(cluster, is_work)}
            {maintenance}
            {others}
        </section>
    }
    .into_any()
}

/// The issue in the banner, if the banner has one, and the other issues.
fn issues(cluster: LiveCluster, shown: Memo<Notices>) -> (AnyView, AnyView) {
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
#[derive(Clone, Default, PartialEq)]
struct NextClick {
    verb: Option<Verb>,
    member: Option<MemberId>,
    name: Option<String>,
}

/// The first step that Quorate can make itself.
fn next_click(view: &ClusterView, issue: &Issue) -> NextClick {
    let change = issue
        .next_steps
        .iter()
        .find_map(|step| step.action.as_ref());
    let member = change.map_or(issue.member.as_ref(), Action::member);
    let name = member.map(|id| view.name_of(id).to_owned());
    NextClick {
        verb: change.map(Action::verb),
        member: member.cloned(),
        name,
    }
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
    let steps = move || {
        next.with(|next| {
            next.as_ref()
                .map(|(steps, _)| next_steps(steps, "issue-step"))
        })
    };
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
        let place = keys(shown).iter().position(|other| *other == key)?;
        shown.issues.get(place).map(select)
    })
}

fn next_button(cluster: LiveCluster, click: NextClick, id: &str) -> AnyView {
    let NextClick { verb, member, name } = click;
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

#[derive(Clone, PartialEq)]
struct Work {
    is_plan: bool,
    id: String,
    title: String,
    progress: String,
}

/// Reading a whole change would add several kilobytes to the first page.
#[derive(serde::Deserialize)]
struct RunningChange {
    pub action: Action,
    title: String,
    waiting_for: Option<String>,
    steps: Vec<StepRecord>,
}

/// `None` also until the document has the change.
fn running_change(state: &PageState) -> Option<RunningChange> {
    let id = state.cluster.as_ref()?.running_change.as_ref()?;
    state.change(&id.0)
}

/// As the banner, or as one line.
fn running(cluster: LiveCluster, is_banner: Memo<bool>) -> AnyView {
    let state = use_live().state;
    let current = memo(move || state.with(|state| cluster.read(|view| work(view, state))));
    reactive_view(move || {
        let class = if is_banner.get() {
            "banner running"
        } else {
            "issue running"
        };
        let work = current.get()?;
        let (label, href, open) = if work.is_plan {
            (plans::IS_OPEN, plan_path(&work.id), plans::OPEN)
        } else {
            (
                words::CHANGE_RUNS,
                change_path(&work.id),
                words::OPEN_CHANGE,
            )
        };
        let title = whole_ports(&work.title);
        let progress = whole_ports(&work.progress);
        Some(view! {
            <section class=class aria-label=label>
                <div class="issue-text"><p class="issue-title">{title}</p> <p>{progress}</p></div>
                <a class="button" href=href>{open}</a>
            </section>
        })
    })
}

fn work(view: &ClusterView, state: &PageState) -> Option<Work> {
    // While a plan is active, the running change is one of its steps.
    let plan = view.plan.as_ref();
    if let Some(plan) = plan.filter(|plan| plan.state.is_active() || view.running_change.is_none())
    {
        return Some(Work {
            is_plan: true,
            id: plan.id.clone(),
            title: plan.title.clone(),
            progress: plans::progress(plan),
        });
    }
    let id = view.running_change.as_ref()?;
    let change = running_change(state);
    let change = change.as_ref();
    Some(Work {
        is_plan: false,
        id: id.to_string(),
        title: change
            .map_or(words::CHANGE_RUNS, |change| change.title.as_str())
            .to_owned(),
        progress: change
            .map(|change| words::progress(&change.steps, change.waiting_for.as_deref()))
            .unwrap_or_default(),
    })
}
