//! The page that prepares and starts a recovery, and the upload of its snapshot. `quorate_control`
//! checks the permissions.

use std::io;

use axum::{
    Form,
    extract::{Multipart, Path, Query, State},
    http::{HeaderMap, StatusCode},
    response::Response,
};
use futures::TryStreamExt as _;
use quorate_app::{
    base::segment,
    components::change_dialog::draft::non_empty,
    initial_data::InitialData,
    live::ShownPlan,
    pages::recovery::{RecoveryPage, RecoveryQuery, StartForm},
    words::{actions, recovery as words},
};
use quorate_control::{ControlError, Operator};
use quorate_model::{Plan, PlanRequest};

use crate::http::{
    auth::authentication::SignedIn,
    redirects::{action_failed, see_other},
    state::Console,
    static_pages::{failure, frame, html, problem_of},
};

pub async fn page(
    State(console): State<Console>,
    SignedIn(operator): SignedIn,
    Path(cluster): Path<String>,
    Query(query): Query<RecoveryQuery>,
    headers: HeaderMap,
) -> Response {
    let page = gather(&console, &operator, &cluster, query).await;
    respond(&console, &operator, &headers, &cluster, page).await
}

pub async fn start(
    State(console): State<Console>,
    SignedIn(operator): SignedIn,
    Path(cluster): Path<String>,
    Query(query): Query<RecoveryQuery>,
    headers: HeaderMap,
    Form(form): Form<StartForm>,
) -> Response {
    let problem = match submit(&console, &operator, &cluster, &query, &form).await {
        Ok(plan) => return see_other(&console, &format!("/plans/{}", segment(&plan.id))),
        Err(error @ ControlError::StepUpNeeded { ask: Some(_) }) => {
            return action_failed(&console, "/", &error);
        }
        Err(error) => problem_of(error),
    };
    // With a new preview: the cluster may have changed.
    let page = gather(&console, &operator, &cluster, query).await;
    let rejected = Some((form, problem));
    let page = page.map(|page| RecoveryPage { rejected, ..page });
    respond(&console, &operator, &headers, &cluster, page).await
}

async fn submit(
    console: &Console,
    operator: &Operator,
    cluster: &str,
    query: &RecoveryQuery,
    form: &StartForm,
) -> Result<Plan, ControlError> {
    if form.confirmation.trim() != cluster {
        return Err(ControlError::Invalid {
            what: words::WRONG_NAME.to_owned(),
            hint: actions::NOT_DONE.to_owned(),
        });
    }
    let request = PlanRequest {
        goal: query.goal(),
        group: query.group(),
        revision: None,
        digest: Some(form.digest.clone()),
        reason: form.reason.clone(),
        ticket: non_empty(&form.ticket),
    };
    console
        .control
        .plans
        .submit(operator, cluster, &request)
        .await
}

async fn gather(
    console: &Console,
    operator: &Operator,
    cluster: &str,
    query: RecoveryQuery,
) -> Result<RecoveryPage, ControlError> {
    let plans = &console.control.plans;
    let group = query.group();
    let options = plans
        .recovery_options(operator, cluster, group.as_deref())
        .await?;
    let preview = if options.is_supported {
        let goal = query.goal();
        let plan = plans
            .preview(operator, cluster, group.as_deref(), &goal)
            .await;
        Some(plan.map_err(problem_of).map(|plan| {
            let can_control = plans.allows(operator, &plan);
            ShownPlan::whole(plan, can_control)
        }))
    } else {
        None
    };
    let view = console.control.monitor.view_now(operator, cluster)?;
    let mut open = plans
        .open(operator)
        .into_iter()
        .filter(|plan| plan.state != quorate_model::PlanState::Proposed);
    Ok(RecoveryPage {
        cluster: cluster.to_owned(),
        query,
        options,
        observed_at: view.observed_at,
        preview,
        open: open.find(|plan| plan.cluster == view.name),
        rejected: None,
    })
}

async fn respond(
    console: &Console,
    operator: &Operator,
    headers: &HeaderMap,
    cluster: &str,
    page: Result<RecoveryPage, ControlError>,
) -> Response {
    let page = match page {
        Ok(page) => page,
        Err(error) => return failure(console, headers, &words::title(cluster), error, "/"),
    };
    let status = page.rejected.as_ref().map(|(_, problem)| problem.status);
    let status = status.and_then(|status| StatusCode::from_u16(status).ok());
    // A path without live content of its own gives only the navigation.
    let initial = InitialData::gather(
        &console.control,
        Some(operator),
        &console.base,
        &axum::http::Uri::from_static("/recovery"),
        headers,
    )
    .await;
    let frame = frame(console, headers);
    html(
        status.unwrap_or(StatusCode::OK),
        &frame,
        page.render(&frame, initial),
    )
}

/// Passes the file of the form on while it arrives: a snapshot may not fit into memory.
pub async fn upload(
    State(console): State<Console>,
    SignedIn(operator): SignedIn,
    Path(id): Path<String>,
    headers: HeaderMap,
    mut form: Multipart,
) -> Response {
    let page = format!("/plans/{}", segment(&id));
    match store(&console, &operator, &id, &mut form).await {
        Ok(()) => see_other(&console, &page),
        Err(error) => failure(&console, &headers, words::NOT_UPLOADED, error, &page),
    }
}

async fn store(
    console: &Console,
    operator: &Operator,
    plan: &str,
    form: &mut Multipart,
) -> Result<(), ControlError> {
    let plans = &console.control.plans;
    let recovery = plans.get(operator, plan).await?.recovery;
    let snapshot = recovery.map(|recovery| recovery.source).unwrap_or_default();
    let Ok(Some(file)) = form.next_field().await else {
        let (what, hint) = words::NO_FILE;
        return Err(ControlError::Invalid {
            what: what.to_owned(),
            hint: hint.to_owned(),
        });
    };
    let content = file.map_err(io::Error::other);
    plans.upload_snapshot(operator, &snapshot, content).await
}
