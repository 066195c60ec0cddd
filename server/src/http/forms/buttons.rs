//! The buttons of changes, plans, maintenance, policies and snapshot schedules. Their redirects
//! contain errors as codes, never as text; a refused confirmation gets a page with its reason.

use axum::{
    Form,
    extract::{Extension, Path, State, rejection::FormRejection},
    http::{HeaderMap, StatusCode},
    response::Response,
};
use quorate_app::{
    base::segment,
    live::split_group_name,
    session::Visitor,
    words::{
        cluster::POLICY_NOT_CHANGED,
        maintenance::NOT_ENDED,
        plans::{NOT_SKIPPED, NOT_STARTED},
        recovery::NOT_CONFIRMED,
        snapshots as words,
    },
};
use quorate_control::{ControlError, Decision};
use quorate_model::{MaintenanceEnd, StartedRun};
use serde::Deserialize;

use crate::http::{
    guards::problems::HttpError,
    redirects::{action_failed, back_with_error, see_other},
    state::Console,
    static_pages::failure,
};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlanForm {
    decision: PlanButton,
    /// Digest of the plan as the page showed it.
    digest: String,
    /// The number of the step that the page showed as current, from 1.
    step: usize,
    #[serde(default)]
    reason: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum PlanButton {
    Pause,
    Resume,
    Cancel,
    Confirm,
    Skip,
    /// Confirms the proposal of a policy.
    Start,
    Approve,
    Deny,
}

pub async fn decide_plan(
    State(console): State<Console>,
    Extension(Visitor(visitor)): Extension<Visitor>,
    Path(id): Path<String>,
    headers: HeaderMap,
    form: Result<Form<PlanForm>, FormRejection>,
) -> Result<Response, HttpError> {
    let operator = visitor.ok_or_else(HttpError::not_signed_in)?;
    let page = format!("/plans/{}", segment(&id));
    let Ok(Form(form)) = form else {
        return Ok(back_with_error(&console, &page, "malformed", ""));
    };
    let plans = &console.control.plans;
    let decision = Decision {
        reason: form.reason,
        digest: Some(form.digest),
    };
    let decided = match form.decision {
        PlanButton::Pause => plans.pause(&operator, &id, &decision).await,
        PlanButton::Resume => plans.resume(&operator, &id, &decision).await,
        PlanButton::Cancel => plans.cancel(&operator, &id, &decision).await,
        PlanButton::Confirm | PlanButton::Start => {
            plans
                .confirm(&operator, &id, Some(form.step), &decision)
                .await
        }
        PlanButton::Skip => plans.skip(&operator, &id, Some(form.step), &decision).await,
        PlanButton::Approve => plans.approve(&operator, &id, &decision).await,
        PlanButton::Deny => plans.deny(&operator, &id, &decision).await,
    };
    let title = match form.decision {
        PlanButton::Confirm => Some(NOT_CONFIRMED),
        PlanButton::Skip => Some(NOT_SKIPPED),
        PlanButton::Start => Some(NOT_STARTED),
        _ => None,
    };
    Ok(match (decided, title) {
        (Ok(_), _) => see_other(&console, &page),
        (
            Err(error @ (ControlError::WrongState { .. } | ControlError::Refused { .. })),
            Some(title),
        ) => failure(&console, &headers, title, error, &page),
        (Err(error), _) => action_failed(&console, &page, &error),
    })
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EndForm {
    how: EndButton,
    /// The page of the form: a cluster, or `cluster/group`.
    #[serde(default)]
    cluster: String,
    /// Or a host.
    #[serde(default)]
    host: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum EndButton {
    End,
    Confirm,
    Force,
}

pub async fn end_maintenance(
    State(console): State<Console>,
    Extension(Visitor(visitor)): Extension<Visitor>,
    Path(id): Path<String>,
    headers: HeaderMap,
    form: Result<Form<EndForm>, FormRejection>,
) -> Result<Response, HttpError> {
    let operator = visitor.ok_or_else(HttpError::not_signed_in)?;
    let Ok(Form(form)) = form else {
        return Ok(back_with_error(&console, "/changes", "malformed", ""));
    };
    let page = match split_group_name(&form.cluster) {
        ("", _) => format!("/hosts/{}", segment(&form.host)),
        (cluster, None) => format!("/clusters/{}", segment(cluster)),
        (cluster, Some(group)) => {
            format!("/clusters/{}/groups/{}", segment(cluster), segment(group))
        }
    };
    let end = MaintenanceEnd {
        confirm: form.how == EndButton::Confirm,
        force: form.how == EndButton::Force,
        ..MaintenanceEnd::default()
    };
    let ended = console.control.maintenance.end(&operator, &id, end).await;
    Ok(match ended {
        Ok(_) => see_other(&console, &page),
        Err(error @ ControlError::WrongState { .. }) => {
            failure(&console, &headers, NOT_ENDED, error, &page)
        }
        Err(error) => action_failed(&console, &page, &error),
    })
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PolicyForm {
    decision: PolicyButton,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
enum PolicyButton {
    Pause,
    Resume,
}

pub async fn control_policy(
    State(console): State<Console>,
    Extension(Visitor(visitor)): Extension<Visitor>,
    Path(name): Path<String>,
    headers: HeaderMap,
    form: Result<Form<PolicyForm>, FormRejection>,
) -> Result<Response, HttpError> {
    let operator = visitor.ok_or_else(HttpError::not_signed_in)?;
    let page = format!("/clusters/{}", segment(&name));
    let Ok(Form(form)) = form else {
        return Ok(back_with_error(&console, &page, "malformed", ""));
    };
    let policies = &console.control.policies;
    let cluster = Some(name.as_str());
    let decision = Decision {
        reason: String::new(),
        digest: None,
    };
    let decided = match form.decision {
        PolicyButton::Pause => policies.pause(&operator, cluster, &decision).await,
        PolicyButton::Resume => policies.resume(&operator, cluster, &decision).await,
    };
    Ok(match decided {
        Ok(_) => see_other(&console, &page),
        Err(error @ ControlError::StepUpNeeded { ask: Some(_) }) => {
            action_failed(&console, &page, &error)
        }
        Err(error) => failure(&console, &headers, POLICY_NOT_CHANGED, error, &page),
    })
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ScheduleForm {
    action: ScheduleButton,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum ScheduleButton {
    Run,
    Pause,
    Resume,
}

pub async fn control_schedule(
    State(console): State<Console>,
    Extension(Visitor(visitor)): Extension<Visitor>,
    Path(name): Path<String>,
    Form(form): Form<ScheduleForm>,
) -> Result<Response, HttpError> {
    let operator = visitor.ok_or_else(HttpError::not_signed_in)?;
    let schedules = &console.control.schedules;
    match form.action {
        ScheduleButton::Run => {
            let runs = schedules.start(&operator, &name, words::RUN_REASON);
            check_started(&runs.await?)?;
        }
        ScheduleButton::Pause => schedules.set_paused(&operator, &name, true, "").await?,
        ScheduleButton::Resume => schedules.set_paused(&operator, &name, false, "").await?,
    }
    Ok(see_other(&console, "/snapshots"))
}

/// Reports the snapshots that were not started.
fn check_started(runs: &[StartedRun]) -> Result<(), HttpError> {
    let failed = runs
        .iter()
        .filter_map(|run| Some(format!("{}: {}", run.cluster, run.error.as_ref()?)));
    let failed: Vec<String> = failed.collect();
    if failed.is_empty() {
        return Ok(());
    }
    Err(HttpError::new(
        StatusCode::CONFLICT,
        "snapshot-not-started",
        words::not_started(&failed),
        words::NOT_STARTED_HINT,
    ))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ApprovalForm {
    decision: ApprovalButton,
    /// Digest of the change as the page showed it.
    digest: String,
    #[serde(default)]
    reason: String,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
enum ApprovalButton {
    Approve,
    Deny,
    Cancel,
}

pub async fn decide_change(
    State(console): State<Console>,
    Extension(Visitor(visitor)): Extension<Visitor>,
    Path(id): Path<String>,
    form: Result<Form<ApprovalForm>, FormRejection>,
) -> Result<Response, HttpError> {
    let operator = visitor.ok_or_else(HttpError::not_signed_in)?;
    let page = format!("/changes/{}", segment(&id));
    let Ok(Form(form)) = form else {
        return Ok(back_with_error(&console, &page, "malformed", ""));
    };
    let decision = Decision {
        reason: form.reason,
        digest: Some(form.digest),
    };
    let changes = &console.control.changes;
    let decided = match form.decision {
        ApprovalButton::Approve => changes.approve(&operator, &id, &decision).await,
        ApprovalButton::Deny => changes.deny(&operator, &id, &decision).await,
        ApprovalButton::Cancel => changes.cancel(&operator, &id, &decision).await,
    };
    Ok(match decided {
        Ok(_) => see_other(&console, &page),
        Err(error) => action_failed(&console, &page, &error),
    })
}
