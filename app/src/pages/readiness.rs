//! What would work if a member, a zone or everything were lost now, and the step that completes each missing line.

use leptos::prelude::*;
use leptos_router::hooks::use_params_map;
use quorate_model::{Goal, Installation, NextStep, ReadinessItem};

use super::cluster::{head::cluster_ring, live_cluster::LiveCluster};
use crate::{
    api::{self, readiness::ReadinessOverview},
    base::readiness_path,
    components::{
        DialogSubject,
        change_button::change_button,
        change_dialog::command::Command,
        links::recovery_link,
        page_head::PageHead,
        panel::Panel,
        states::{ErrorState, LoadingState},
        unbroken::{prose, unbroken},
    },
    live::use_live,
    reactive::memo,
    words::{plans, readiness as words, verb},
};

#[cfg(all(test, feature = "ssr"))]
mod tests;

#[component]
pub fn ReadinessPage() -> impl IntoView {
    let params = use_params_map();
    let name = memo(move || params.with(|params| params.get("name").unwrap_or_default()));
    let title = memo(move || words::title(&name.get()));
    let cluster = LiveCluster::of(name);
    let state = use_live().state;
    // A check asks the cluster, so it is repeated only when its result has probably changed.
    let checked = Resource::new(
        move || {
            let name = name.get();
            let score = state.with(|state| state.readiness_of(&name));
            let evidence = cluster.read(|view| {
                (
                    view.quorum.tolerates,
                    view.zones.len(),
                    view.last_snapshot_at,
                )
            });
            (name, score, evidence)
        },
        |(name, ..)| api::readiness::check(name),
    );
    view! {
        <Transition fallback=move || view! { <PageHead title/> <LoadingState/> }>
            {move || checked.get().map(|result| match result {
                Ok(overview) => content(&overview, cluster_ring(cluster)),
                Err(failure) => view! { <PageHead title/> <ErrorState problem=failure.0/> }.into_any(),
            })}
        </Transition>
    }
}

fn content(overview: &ReadinessOverview, ring: AnyView) -> AnyView {
    let name = overview.cluster.as_str();
    let readiness = &overview.readiness;
    let lines: Vec<AnyView> = readiness
        .items
        .iter()
        .map(|item| line(overview, item))
        .collect();
    let installations = overview.installations.as_deref();
    let installation = installations.map(|all| {
        installation_panel(
            "installation".to_owned(),
            words::INSTALLATION.to_owned(),
            name,
            all,
        )
    });
    view! {
        <header class="head cluster-head">
            {ring}
            <div class="head-words">
                <h1 class="head-title">{words::title(name)}</h1>
                <p class="head-sentence" aria-live="polite"><strong>{readiness.sentence.clone()}</strong></p>
                <p class="head-facts">{words::facts(readiness)}</p>
            </div>
            <div class="head-actions">
                <a class="button" href=readiness_path(name) rel="external">{words::CHECK_AGAIN}</a>
                {recovery_link(name, "button", words::PRINT_RUNBOOK)}
            </div>
        </header>
        <div class="readiness">
            <Panel id="readiness" title=words::IF_IT_HAPPENED><ul>{lines}</ul></Panel>
            {installation}
        </div>
    }
    .into_any()
}

fn line(overview: &ReadinessOverview, item: &ReadinessItem) -> AnyView {
    let (mark, meaning) = words::state(item.state);
    let title = item.code.title();
    let earlier = overview.readiness.items.iter();
    let mut earlier = earlier.take_while(|other| other.code != item.code);
    let same = earlier.find(|other| other.next_steps == item.next_steps);
    let (advice, step) = match (item.next_steps.first(), same) {
        (None, _) => (None, None),
        (Some(_), Some(other)) => (Some(words::same_step(other.code.title())), None),
        (Some(step), None) => (Some(step.text.clone()), Some(step)),
    };
    let advice = advice.map(|advice| view! { <p>{prose(&advice)}</p> });
    let command = step.and_then(|step| command(step, title));
    let button = step.and_then(|step| button(overview, step));
    view! {
        <li class="readiness-line" data-state=item.state.as_str()>
            <span class="readiness-mark" role="img" aria-label=meaning title=meaning>{mark}</span>
            <h3>{title}</h3>
            <div class="readiness-text"><p>{prose(&item.text)}</p> {advice} {command} {button}</div>
        </li>
    }
    .into_any()
}

/// For a step that Quorate can make itself.
fn button(overview: &ReadinessOverview, step: &NextStep) -> Option<AnyView> {
    let cluster = &overview.cluster;
    let (text, subject) = match (&step.plan, &step.action) {
        (Some(goal @ Goal::Recover { .. }), _) => {
            return Some(recovery_link(
                cluster.as_str(),
                "button button-small",
                plans::goal(goal),
            ));
        }
        (Some(goal), _) => (plans::goal(goal), DialogSubject::Plan(goal.clone())),
        (None, Some(action)) => (verb(action.verb()), DialogSubject::Change(action.clone())),
        (None, None) => return None,
    };
    Some(change_button(
        cluster,
        &overview.tags,
        subject,
        text,
        text.to_owned(),
    ))
}

/// A long one is closed at first, so that all seven lines fit on a screen.
fn command(step: &NextStep, label: &'static str) -> Option<AnyView> {
    const MOST_LINES: usize = 3;
    let command = step.command.clone()?;
    let is_long = command.lines().count() > MOST_LINES;
    let shown = view! { <Command command label/> }.into_any();
    Some(if is_long {
        view! { <details><summary>{words::SHOW_FIX}</summary>{shown}</details> }.into_any()
    } else {
        shown
    })
}

/// Also on the page of a host.
pub fn installation_panel(
    id: String,
    title: String,
    cluster: &str,
    all: &[Installation],
) -> AnyView {
    let now = use_live().now;
    let oldest = all.iter().filter_map(|found| found.saved_at).min();
    let age = oldest.map(|at| {
        view! { <span class="panel-aside">{move || words::inspected(now.get().since(at))}</span> }
    });
    let aside = age.into_any();
    let facts = if all.is_empty() {
        view! { <p>{words::NOT_INSPECTED}</p> }.into_any()
    } else {
        let rows = words::installation_facts(all).into_iter();
        let rows = rows
            .map(|(label, value)| view! { <div><dt>{label}</dt><dd>{unbroken(&value)}</dd></div> });
        view! { <dl class="facts">{rows.collect_view()}</dl> }.into_any()
    };
    let command = words::inspect_command(cluster);
    view! {
        <Panel id title aside>
            <div class="panel-body">{facts} <Command command label=words::INSPECT_COMMAND/></div>
        </Panel>
    }
    .into_any()
}
