//! One plan: whom it waits for, its steps with the current command, before → after, and what to do
//! if something goes wrong; for a recovery, its sources. Complete without scripts.

use leptos::prelude::*;
use leptos_router::hooks::{use_params_map, use_query_map};
use quorate_domain::text::PLACEHOLDER;
use quorate_model::{Goal, Plan, PlanState, PlanStepState, RecoveryStep, Task};

use crate::{
    base::{cluster_path, plan_path, recovery_path},
    components::{
        ask_first::ask_first,
        change_dialog::{checks::checks, command::Command, progress::notes},
        next_steps::next_steps,
        panel::{Panel, text_panel},
        plan_steps::{plan_effect, plan_steps},
        recovery_sources::recovery_sources,
        ring::{RingSize, ring, ring_members},
        states::{ErrorState, LoadingState},
        tags::Tone,
        timestamp::moment_utc,
        unbroken::prose,
    },
    live::{ShownPlan, parsed, use_live},
    pages::{
        change::approval::{decision, facts},
        cluster::{
            action_button::{ButtonStyle, plan_button},
            live_cluster::LiveCluster,
        },
    },
    reactive::{memo, reactive_view},
    session::use_session,
    words::{self as common, approval::TITLE, changes, fleet, plans as words},
};

#[cfg(all(test, feature = "ssr"))]
mod tests;

#[component]
pub fn PlanPage() -> impl IntoView {
    let live = use_live();
    let parameters = use_params_map();
    let query = use_query_map();
    // The cluster changes more often than its plan.
    let json = memo(move || live.state.with(|state| state.plans.clone()));
    let shown = memo(move || {
        let id = parameters.with(|map| map.get("id")).unwrap_or_default();
        let plans = json.with(|json| parsed::<ShownPlan>(json));
        plans.into_iter().find(|shown| shown.plan.id == id)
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
        let title = shown.with(|shown| shown.as_ref().map(|shown| shown.plan.title.clone()));
        title.unwrap_or_else(|| common::PLAN.to_owned())
    });
    let sentence =
        memo(move || shown.with(|shown| shown.as_ref().map(words::sentence).unwrap_or_default()));
    let facts =
        memo(move || shown.with(|shown| shown.as_ref().map(words::facts).unwrap_or_default()));
    let controls = reactive_view(move || shown.with(|shown| shown.as_ref().and_then(controls)));
    let is_recovery = memo(move || {
        shown.with(|shown| {
            shown
                .as_ref()
                .is_some_and(|shown| shown.plan.recovery.is_some())
        })
    });
    let print = reactive_view(move || is_recovery.get().then(print_button));
    view! {
        <header class="head cluster-head">
            {picture}
            <div class="head-words">
                <h1 class="head-title">{move || title.get()}</h1>
                <p class="head-sentence" aria-live="polite">
                    <strong>{move || sentence.get().0}</strong>
                    " "
                    {reactive_view(move || prose(&sentence.get().1))}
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
    let list = plan_steps(shown, current_step_form(shown));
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
        Some(recovery) => recovery_sources(
            &recovery.sources,
            &recovery.source,
            &recovery.basis,
            words::WHEN_PLANNED,
            |source| source.name.clone().into_any(),
        ),
        None => text_panel("before-after", changes::BEFORE_AND_AFTER, plan_effect(plan)),
    };
    view! {
        {remains}
        {approval(shown)}
        <div class="columns plan-columns">
            <div>{run_command(shown)} {steps} {warnings}</div>
            <div>{effect} {remarks} {request(plan)}</div>
        </div>
    }
    .into_any()
}

/// The one command for all remaining work on machines. It refuses a script with a placeholder.
fn run_command(shown: &ShownPlan) -> Option<AnyView> {
    let plan = &shown.plan;
    let remaining = || {
        let steps = plan.steps.iter();
        steps.filter(|step| step.state != PlanStepState::Done && step.machine_task.is_some())
    };
    let mut scripts = remaining().filter_map(|step| step.command.as_deref());
    let can_run = shown.can_control
        && (plan.state.is_active() || plan.state == PlanState::Paused)
        && remaining().next().is_some()
        && !scripts.any(|script| script.contains(PLACEHOLDER));
    can_run.then(|| {
        let command = format!("quorate ctl plan resume {} --run", plan.id);
        let content = view! {
            <div class="plan-what">
                <Command command label=words::RUN_COMMAND/>
                <p class="hint">{words::RUN_HINT}</p>
            </div>
        };
        text_panel("run", words::RUN, content.into_any())
    })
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
        .map(|(at, goal)| {
            let appearance = if at == 0 {
                ButtonStyle::Primary
            } else {
                ButtonStyle::Plain
            };
            recovery_button(plan, &goal).unwrap_or_else(|| {
                plan_button(cluster, goal, appearance, format!("next-plan-{at}"))
            })
        })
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

/// A link to the preview of exactly this recovery; `None` for another goal.
fn recovery_button(ended: &Plan, goal: &Goal) -> Option<AnyView> {
    let Goal::Recover {
        from,
        from_snapshot,
        undo,
        with,
    } = goal
    else {
        return None;
    };
    let with = (!with.is_empty()).then(|| with.join(","));
    let query: Vec<(&str, String)> = [
        ("from", from),
        ("from_snapshot", from_snapshot),
        ("undo", undo),
        ("with", &with),
    ]
    .into_iter()
    .filter_map(|(name, value)| Some((name, value.clone()?)))
    .collect();
    let href = recovery_path(&place(ended), &query);
    let label = if from_snapshot.is_some() && *goal != ended.goal {
        words::RESTORE_FORMER
    } else {
        words::goal(goal)
    };
    Some(view! { <a class="button" href=href rel="external">{label}</a> }.into_any())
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

/// Start, pause or resume, and cancel. Once the plan has ended, work goes on at its cluster.
fn controls(shown: &ShownPlan) -> Option<AnyView> {
    let first = match shown.plan.state {
        PlanState::Running | PlanState::Waiting => Some(button("pause", words::PAUSE)),
        PlanState::Paused => Some(main_button("resume", words::RESUME)),
        PlanState::AwaitingApproval => None,
        PlanState::Proposed => Some(main_button("start", words::START_PROPOSED)),
        PlanState::Succeeded | PlanState::Stopped | PlanState::Cancelled | PlanState::Denied => {
            let href = cluster_path(shown.plan.cluster.as_str());
            return Some(view! { <a class="button" href=href>{fleet::OPEN}</a> }.into_any());
        }
    };
    if !shown.can_control {
        return Some(view! { <p class="why act-why">{words::WHY_ROLE}</p> }.into_any());
    }
    let cancel = if shown.plan.state == PlanState::Proposed {
        button("cancel", words::DISMISS)
    } else {
        let confirm = button("cancel", words::CANCEL);
        ask_first(words::CANCEL, words::CANCEL_EFFECT, confirm)
    };
    let buttons = view! { {first} {cancel} };
    Some(form(shown, "head-actions", buttons.into_any()))
}

/// For a current step that needs a file, or that a person can confirm or skip.
fn current_step_form(shown: &ShownPlan) -> Option<AnyView> {
    let (_, step) = shown.current().filter(|_| shown.can_control)?;
    let confirmation = match step.task {
        Task::Recover {
            step: RecoveryStep::Upload,
            ..
        } => return Some(upload(&shown.plan.id)),
        _ if step.needs_confirmation => Some(("button button-primary", words::CONFIRM_NEEDED)),
        Task::Restart | Task::StopNode => Some(("button", words::CONFIRM_OPTIONAL)),
        Task::Recover { step, .. } if step.can_be_confirmed() => {
            Some(("button", words::CONFIRM_OPTIONAL))
        }
        _ => None,
    };
    let confirm = confirmation.map(|(class, hint)| {
        view! {
            <button class=class type="submit" name="decision" value="confirm">{words::CONFIRM}</button>
            <span class="hint">{hint}</span>
        }
        .into_any()
    });
    let skip = step
        .can_be_skipped()
        .then(|| ask_first(words::SKIP, words::SKIP_EFFECT, button("skip", words::SKIP)));
    if confirm.is_none() && skip.is_none() {
        return None;
    }
    Some(form(
        shown,
        "plan-confirm",
        view! { {confirm} {skip} }.into_any(),
    ))
}

fn upload(plan: &str) -> AnyView {
    let action = format!("{}/snapshot", plan_path(plan));
    view! {
        <form class="plan-confirm" method="post" action=action enctype="multipart/form-data">
            <label class="field-label" for="snapshot">{words::SNAPSHOT_FILE}</label>
            <input id="snapshot" name="snapshot" type="file" required=true/>
            <button class="button button-primary" type="submit">{words::UPLOAD}</button>
        </form>
    }
    .into_any()
}

/// `None` for a plan without approvals.
fn approval(shown: &ShownPlan) -> Option<AnyView> {
    let plan = &shown.plan;
    let approvals = plan.approvals.as_ref()?;
    let is_waiting = plan.state == PlanState::AwaitingApproval;
    let decide = use_session().filter(|_| is_waiting).map(|session| {
        let by = plan.actor();
        let is_own = by.is_some_and(|by| by.subject == session.subject);
        let fields = decision(approvals, &plan.cluster, is_own, &session);
        fields.map_or_else(
            |why| why,
            |fields| form(shown, "stacked-form panel-body", fields),
        )
    });
    let given = facts(approvals, is_waiting);
    Some(view! { <Panel id="approval" title=TITLE>{given} {decide}</Panel> }.into_any())
}

fn main_button(value: &'static str, label: &'static str) -> AnyView {
    view! {
        <button class="button button-primary" type="submit" name="decision" value=value>{label}</button>
    }
    .into_any()
}

fn button(value: &'static str, label: &'static str) -> AnyView {
    view! { <button class="button" type="submit" name="decision" value=value>{label}</button> }
        .into_any()
}

/// With the digest and the step that the page shows: a decision is valid only for them.
fn form(shown: &ShownPlan, class: &'static str, fields: AnyView) -> AnyView {
    let action = format!("{}/decision", plan_path(&shown.plan.id));
    let digest = shown.plan.digest.clone();
    let step = shown
        .current()
        .map_or(shown.step_count, |(at, _)| at + 1)
        .to_string();
    view! {
        <form class=class method="post" action=action>
            <input type="hidden" name="digest" value=digest/>
            <input type="hidden" name="step" value=step/>
            {fields}
        </form>
    }
    .into_any()
}
