//! Runs, pauses and resumes snapshot schedules from the page, without scripts.

use axum::{
    Form,
    extract::{Extension, Path, State},
    http::StatusCode,
    response::Response,
};
use quorate_app::{session::Visitor, words::snapshots as words};
use quorate_control::StartedRun;
use serde::Deserialize;

use crate::http::{guards::problems::HttpError, redirects::see_other, state::Console};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ScheduleForm {
    action: ScheduleAction,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum ScheduleAction {
    Run,
    Pause,
    Resume,
}

pub async fn by_form(
    State(console): State<Console>,
    Extension(Visitor(visitor)): Extension<Visitor>,
    Path(name): Path<String>,
    Form(form): Form<ScheduleForm>,
) -> Result<Response, HttpError> {
    let operator = visitor.ok_or_else(HttpError::not_signed_in)?;
    let schedules = &console.control.schedules;
    match form.action {
        ScheduleAction::Run => {
            let runs = schedules.start(&operator, &name, words::RUN_REASON);
            check_started(&runs.await?)?;
        }
        ScheduleAction::Pause => schedules.set_paused(&operator, &name, true, "").await?,
        ScheduleAction::Resume => schedules.set_paused(&operator, &name, false, "").await?,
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
