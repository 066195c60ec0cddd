//! Plain forms for all decisions about a plan, which work without scripts. The server checks the
//! permission again.

use leptos::prelude::*;
use quorate_model::{PlanState, RecoveryStep, Task};

use crate::{
    base::{cluster_path, plan_path},
    components::{ask_first::ask_first, panel::Panel},
    live::ShownPlan,
    pages::change::approval::{decision, facts},
    session::use_session,
    words::{approval::TITLE, fleet, plans as words},
};

/// Start, pause or resume, and cancel. Once the plan has ended, work goes on at its cluster.
pub fn controls(shown: &ShownPlan) -> Option<AnyView> {
    let first = match shown.plan.state {
        PlanState::Running | PlanState::Waiting => Some(button("pause", words::PAUSE)),
        PlanState::Paused => Some(button("resume", words::RESUME)),
        PlanState::AwaitingApproval => None,
        PlanState::Proposed => Some(start_button()),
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

/// For a current step that needs a file, or that a person can confirm.
pub fn of_current_step(shown: &ShownPlan) -> Option<AnyView> {
    let (_, step) = shown.current().filter(|_| shown.can_control)?;
    let (class, hint) = match step.task {
        Task::Recover {
            step: RecoveryStep::Upload,
            ..
        } => return Some(upload(&shown.plan.id)),
        _ if step.needs_confirmation => ("button button-primary", words::CONFIRM_NEEDED),
        Task::Restart | Task::StopNode => ("button", words::CONFIRM_OPTIONAL),
        Task::Recover { step, .. } if step.can_be_confirmed() => {
            ("button", words::CONFIRM_OPTIONAL)
        }
        _ => return None,
    };
    let fields = view! {
        <button class=class type="submit" name="decision" value="confirm">{words::CONFIRM}</button>
        <span class="hint">{hint}</span>
    };
    Some(form(shown, "plan-confirm", fields.into_any()))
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
pub fn approval(shown: &ShownPlan) -> Option<AnyView> {
    let plan = &shown.plan;
    let approvals = plan.approvals.as_ref()?;
    let is_waiting = plan.state == PlanState::AwaitingApproval;
    let decide = use_session().filter(|_| is_waiting).map(|session| {
        let by = plan.actor();
        let is_own = by.is_some_and(|by| by.subject == session.subject);
        let fields = decision(approvals, &plan.cluster, is_own, &session);
        fields.map_or_else(|why| why, |it| form(shown, "stacked-form panel-body", it))
    });
    let given = facts(approvals, is_waiting);
    Some(view! { <Panel id="approval" title=TITLE>{given} {decide}</Panel> }.into_any())
}

fn start_button() -> AnyView {
    view! {
        <button class="button button-primary" type="submit" name="decision" value="start">{words::START_PROPOSED}</button>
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
