//! One plan: whom it waits for, its steps with the current command, before → after, and what to do
//! if something goes wrong; for a recovery, its sources. Complete without scripts.

use leptos::prelude::*;
use leptos_router::hooks::{use_params_map, use_query_map};
use quorate_model::{Goal, Plan, PlanState};

use crate::{
    base::cluster_path,
    components::{
        change_dialog::{checks::checks, progress::notes},
        next_steps::next_steps,
        panel::{Panel, text_panel},
        plan_steps::{plan_effect, plan_steps},
        recovery_sources::recovery_sources,
        ring::{RingSize, ring, ring_members},
        states::{ErrorState, LoadingState},
        tags::Tone,
        timestamp::moment_utc,
    },
    live::{ShownPlan, parsed, use_live},
    pages::cluster::{action_button::plan_button, live_cluster::LiveCluster},
    reactive::{memo, reactive_view},
    words::{self as common, changes, plans as words},
};

mod forms;
#[cfg(all(test, feature = "ssr"))]
mod tests;

#[component]
pub fn PlanPage() -> impl IntoView {
    let live = use_live();
    let (parameters, query) = (use_params_map(), use_query_map());
    // The cluster changes more often than its plan.
    let json = memo(move || live.state.with(|state| state.plans.clone()));
    let shown = memo(move || {
        let id = parameters.with(|map| map.get("id")).unwrap_or_default();
        let plans = json.with(|json| parsed::<ShownPlan>(json));
        plans.into_iter().find(|it| it.plan.id == id)
    });
    let rejection = reactive_view(move || {
        let text = query
            .with(|query| query.get("problem"))
            .map(|code| words::problem(&code));
        text.map(|text| view! { <p class="notice tone-bad" role="alert">{text}</p> })
    });
    let content = reactive_view(move || match (shown.get(), live.problem.get()) {
        (Some(shown), _) => details(&shown),
        (None, Some(problem)) => view! { <ErrorState problem/> }.into_any(),
        (None, None) => view! { <LoadingState/> }.into_any(),
    });
    view! { {head(shown)} {rejection} {content} }
}

fn head(shown: Memo<Option<ShownPlan>>) -> AnyView {
    let state = use_live().state;
    // A program with many groups has no ring of its own.
    let drawn = memo(move || {
        state.with(|state| {
            let view = state
                .cluster
                .as_ref()
                .filter(|view| view.groups.is_none())?;
            Some((ring_members(view), view.quorum.clone(), Tone::of_view(view)))
        })
    });
    let picture = reactive_view(move || {
        drawn
            .get()
            .map(|(members, quorum, tone)| ring(&members, &quorum, tone, RingSize::Large))
    });
    let title = memo(move || {
        let title = shown.with(|it| it.as_ref().map(|it| it.plan.title.clone()));
        title.unwrap_or_else(|| common::PLAN.to_owned())
    });
    let sentence =
        memo(move || shown.with(|it| it.as_ref().map(words::sentence).unwrap_or_default()));
    let facts = memo(move || shown.with(|it| it.as_ref().map(words::facts).unwrap_or_default()));
    let controls = reactive_view(move || shown.with(|it| it.as_ref().and_then(forms::controls)));
    let is_recovery =
        memo(move || shown.with(|it| it.as_ref().is_some_and(|it| it.plan.recovery.is_some())));
    let print = reactive_view(move || is_recovery.get().then(print_button));
    view! {
        <header class="head cluster-head">
            {picture}
            <div class="head-words">
                <h1 class="head-title">{move || title.get()}</h1>
                <p class="head-sentence" aria-live="polite">
                    <strong>{move || sentence.get().0}</strong>
                    " "
                    {move || sentence.get().1}
                </p>
                <p class="head-facts">{move || facts.get()}</p>
            </div>
            {print}
            {controls}
        </header>
    }
    .into_any()
}

fn print_button() -> AnyView {
    let print = |_| {
        // The browser's own menu can still print.
        let _blocked = window().print();
    };
    view! { <button type="button" class="button needs-script" on:click=print>{words::PRINT}</button> }
        .into_any()
}

/// Everything below the head.
fn details(shown: &ShownPlan) -> AnyView {
    let plan = &shown.plan;
    let remains = (!plan.next_steps.is_empty()).then(|| remains(plan));
    let list = plan_steps(shown, forms::of_current_step(shown));
    let promise = (!plan.state.is_final()).then_some(words::CHECKED_AGAIN);
    let aside = view! { <span class="panel-aside">{promise}</span> }.into_any();
    let steps =
        view! { <Panel id="steps" title=changes::STEPS aside=aside>{list}</Panel> }.into_any();
    let warnings = (!plan.checks.is_empty())
        .then(|| text_panel("checks", words::WARNINGS, checks(&plan.checks)));
    let title = if plan.state.is_final() || plan.recovery.is_some() {
        common::actions::NOTES
    } else {
        words::IF_WRONG
    };
    let remarks =
        (!plan.notes.is_empty()).then(|| text_panel("notes", title, notes("", &plan.notes)));
    let effect = match &plan.recovery {
        Some(it) => recovery_sources(&it.sources, &it.source, &it.basis, |source| {
            source.name.clone().into_any()
        }),
        None => text_panel("before-after", changes::BEFORE_AND_AFTER, plan_effect(plan)),
    };
    view! {
        {remains}
        {forms::approval(shown)}
        <div class="columns plan-columns">
            <div>{steps} {warnings}</div>
            <div>{effect} {remarks} {request(plan)}</div>
        </div>
    }
    .into_any()
}

/// What to do after the end, with a button for each plan that can follow.
fn remains(plan: &Plan) -> AnyView {
    let place = place(plan);
    let cluster = LiveCluster::of(memo(move || place.clone()));
    let goals = plan.next_steps.iter().filter_map(|step| step.plan.clone());
    // If a recovery knows no machines for the way back to full size, the user enters them.
    let lacks_machines = plan.recovery.is_some()
        && plan.state == PlanState::Succeeded
        && goals.clone().next().is_none();
    let resize = lacks_machines.then(|| Goal::resize(plan.before.quorum.voters, Vec::new()));
    let buttons: Vec<AnyView> = goals
        .chain(resize)
        .enumerate()
        .map(|(at, goal)| plan_button(cluster, goal, format!("next-plan-{at}")))
        .collect();
    let buttons =
        (!buttons.is_empty()).then(|| view! { <div class="panel-buttons">{buttons}</div> });
    let steps = next_steps(&plan.next_steps, "issue-step");
    text_panel(
        "remains",
        changes::NEXT_STEPS,
        view! { {steps} {buttons} }.into_any(),
    )
}

fn place(plan: &Plan) -> String {
    match &plan.group {
        Some(group) => format!("{}/{group}", plan.cluster),
        None => plan.cluster.to_string(),
    }
}

fn request(plan: &Plan) -> AnyView {
    let place = place(plan);
    let href = cluster_path(&place);
    let id = plan.id.clone();
    let rows = [
        (
            changes::CLUSTER,
            Some(view! { <a href=href>{place}</a> }.into_any()),
        ),
        (changes::REASON, Some(plan.reason.clone().into_any())),
        (changes::REQUESTED, plan.created_at.map(moment_utc)),
        (changes::ENDED, plan.ended_at.map(moment_utc)),
        (words::PLAN_ID, Some(view! { <code>{id}</code> }.into_any())),
    ];
    let rows: Vec<AnyView> = rows
        .into_iter()
        .filter_map(|(term, value)| Some((term, value?)))
        .map(|(term, value)| view! { <div><dt>{term}</dt><dd>{value}</dd></div> }.into_any())
        .collect();
    view! { <Panel id="request" title=changes::REQUEST><dl class="facts">{rows}</dl></Panel> }
        .into_any()
}
