//! One plan: whom it waits for, its steps with the current command, before → after, and what to do
//! if something goes wrong. Complete without scripts.

use leptos::prelude::*;
use leptos_router::hooks::{use_params_map, use_query_map};
use quorate_domain::plan::Plan;

use crate::{
    base::cluster_path,
    components::{
        change_dialog::{checks::checks, progress::notes},
        next_steps::next_steps,
        panel::{Panel, text_panel},
        plan_steps::{plan_effect, plan_steps},
        ring::{RingSize, ring, ring_members},
        states::{ErrorState, LoadingState},
        timestamp::moment_utc,
    },
    live::{ShownPlan, parsed, use_live},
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
            Some((ring_members(view), view.quorum.clone()))
        })
    });
    let picture = reactive_view(move || {
        drawn
            .get()
            .map(|(members, quorum)| ring(&members, &quorum, RingSize::Large))
    });
    let title = memo(move || {
        let title = shown.with(|it| it.as_ref().map(|it| it.plan.title.clone()));
        title.unwrap_or_else(|| common::PLAN.to_owned())
    });
    let sentence =
        memo(move || shown.with(|it| it.as_ref().map(words::sentence).unwrap_or_default()));
    let facts = memo(move || shown.with(|it| it.as_ref().map(words::facts).unwrap_or_default()));
    let controls = reactive_view(move || shown.with(|it| it.as_ref().and_then(forms::controls)));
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
            {controls}
        </header>
    }
    .into_any()
}

/// Everything below the head.
fn details(shown: &ShownPlan) -> AnyView {
    let plan = &shown.plan;
    let remains = (!plan.next_steps.is_empty()).then(|| {
        let steps = next_steps(&plan.next_steps, "issue-step");
        text_panel("remains", changes::NEXT_STEPS, steps.into_any())
    });
    let list = plan_steps(shown, forms::confirmation(shown));
    let promise = (!plan.state.is_final()).then_some(words::CHECKED_AGAIN);
    let aside = view! { <span class="panel-aside">{promise}</span> }.into_any();
    let steps =
        view! { <Panel id="steps" title=changes::STEPS aside=aside>{list}</Panel> }.into_any();
    let warnings = (!plan.checks.is_empty())
        .then(|| text_panel("checks", words::WARNINGS, checks(&plan.checks)));
    let title = if plan.state.is_final() {
        common::actions::NOTES
    } else {
        words::IF_WRONG
    };
    let remarks =
        (!plan.notes.is_empty()).then(|| text_panel("notes", title, notes("", &plan.notes)));
    let effect = text_panel("before-after", changes::BEFORE_AND_AFTER, plan_effect(plan));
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

fn request(plan: &Plan) -> AnyView {
    let place = match &plan.group {
        Some(group) => format!("{}/{group}", plan.cluster),
        None => plan.cluster.to_string(),
    };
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
