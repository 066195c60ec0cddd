//! Downloads: exports of the audit log, which are unnamed temporary files and take disk space until
//! the client has them, and snapshots. `control` checks the permission, writes the audit entry, and
//! is asked again every few seconds.

use std::io;

use axum::{
    extract::{Extension, Path, Query, State, rejection::QueryRejection},
    http::{HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use quorate_app::{base::segment, session::Visitor};
use quorate_control::{Operator, step_up::ProofId};
use quorate_model::{ClusterName, Permission, audit::AuditAction};
use serde::Deserialize;

use crate::http::{
    download_slots::{DownloadSlot, PermissionCheck},
    guards::problems::HttpError,
    redirects::see_other,
    state::Console,
};

#[derive(Deserialize)]
pub struct ProofQuery {
    proof: Option<ProofId>,
}

/// Downloads a snapshot for the page, by session, or leads to the step-up challenge that it needs.
pub async fn by_session(
    State(console): State<Console>,
    Extension(Visitor(visitor)): Extension<Visitor>,
    Path(id): Path<String>,
    query: Result<Query<ProofQuery>, QueryRejection>,
) -> Result<Response, HttpError> {
    let operator = visitor.ok_or_else(HttpError::not_signed_in)?;
    let proof = query.ok().and_then(|Query(query)| query.proof);
    let response = content(&console, &operator, &id, proof.as_ref()).await;
    if let Err(HttpError(problem)) = &response
        && let Some(challenge) = &problem.step_up
    {
        return Ok(see_other(
            &console,
            &format!("/step-up/{}", segment(challenge)),
        ));
    }
    response
}

/// The content of a snapshot as an attachment.
pub async fn content(
    console: &Console,
    operator: &Operator,
    id: &str,
    proof: Option<&ProofId>,
) -> Result<Response, HttpError> {
    let slot = take_slot(console, operator).await?;
    let (path, cluster) = console.control.snapshots.file(operator, id, proof).await?;
    let opened = async {
        let file = tokio::fs::File::open(&path).await?;
        let length = file.metadata().await?.len();
        io::Result::Ok((file, length))
    };
    let (file, length) = opened.await.map_err(|error| snapshot_missing(&error))?;
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let check_permission = check_permission(
        console,
        operator,
        Permission::DownloadSnapshot,
        Some(cluster),
        AuditAction::SnapshotDownloaded,
    );
    // The file exists anyway, so it takes no additional disk space.
    let body = slot.body(file, 0, check_permission)?;
    let name = plain_file_name(&name);
    let mut response = attachment(body, "application/octet-stream", &name);
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_LENGTH, HeaderValue::from(length));
    Ok(response)
}

/// A response that browsers save as the file `name`, which must need no quoting.
pub fn attachment(body: impl IntoResponse, media_type: &'static str, name: &str) -> Response {
    let mut response = body.into_response();
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(media_type));
    let disposition = format!("attachment; filename=\"{name}\"");
    if let Ok(disposition) = HeaderValue::from_str(&disposition) {
        headers.insert(header::CONTENT_DISPOSITION, disposition);
    }
    response
}

/// Takes a slot that counts towards the share of the person behind `operator`.
///
/// # Errors
/// `too-many-downloads`, or if the store cannot be read.
pub async fn take_slot(console: &Console, operator: &Operator) -> Result<DownloadSlot, HttpError> {
    let person = console.control.access.person(&operator.actor).await?;
    console.downloads.take_slot(&person)
}

/// Asks `control` whether `operator` still has the permission, with `cluster: None` everywhere.
pub fn check_permission(
    console: &Console,
    operator: &Operator,
    permission: Permission,
    cluster: Option<ClusterName>,
    action: AuditAction,
) -> PermissionCheck {
    let control = console.control.clone();
    let operator = operator.clone();
    Box::new(move || {
        let control = control.clone();
        let operator = operator.clone();
        let cluster = cluster.clone();
        Box::pin(async move {
            // A running download keeps its session alive.
            if let Some(session) = &operator.session {
                let _ended_is_found_below = control.sessions.load(session).await;
            }
            let monitor = &control.monitor;
            let allowed = monitor
                .require_permission(&operator, permission, cluster.as_ref(), action)
                .await;
            allowed.is_ok()
        })
    })
}

fn snapshot_missing(error: &std::io::Error) -> HttpError {
    tracing::error!("cannot read a snapshot: {error}");
    HttpError::new(
        StatusCode::NOT_FOUND,
        "snapshot-gone",
        "The file of this snapshot no longer exists.",
        "Take a new snapshot.",
    )
}

/// A file name that needs no quoting.
fn plain_file_name(name: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    name.replace(|c| !is_plain(c), "-")
}
