//! The preview, the submission and the current state of a change.

use leptos::prelude::*;
use quorate_model::{Action, Change, Preview};
use serde::{Deserialize, Serialize};
use server_fn::codec::Json;

#[cfg(feature = "ssr")]
use super::Caller;
use super::RequestFailure;

/// # Errors
/// If the change does not exist or the caller may not see it.
#[server(name = ReadChange, prefix = "/api/ui", endpoint = "change", input = Json)]
pub async fn change(id: String) -> Result<Change, RequestFailure> {
    let Caller { control, operator } = Caller::from_context()?;
    Ok(control.changes.get(&operator, &id).await?)
}

/// Before → after, checks, steps and the fingerprint of the cluster's state; changes nothing.
///
/// # Errors
/// If the caller lacks permission, or if the cluster or member is unknown.
#[server(name = PreviewChange, prefix = "/api/ui", endpoint = "preview", input = Json)]
pub async fn preview(cluster: String, action: Action) -> Result<Preview, RequestFailure> {
    let Caller { control, operator } = Caller::from_context()?;
    let (cluster, group) = crate::live::split_group_name(&cluster);
    let preview = control
        .changes
        .preview_in(&operator, cluster, group, &action);
    Ok(preview.await?)
}

/// The request that the dialog sends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SubmitRequest {
    pub cluster: String,
    pub action: Action,
    /// From the preview that the operator saw.
    pub fingerprint: String,
    pub reason: String,
    pub ticket: Option<String>,
    /// A repetition after a lost response has the same key, and returns the first change.
    pub key: String,
}

/// Returns once the intent is recorded; the change continues in the background.
///
/// # Errors
/// 403 without permission, 409 `cluster-moved` with the differences, 422 `refused` with the checks,
/// 503 `audit-unavailable`. In each case nothing was changed.
#[server(name = SubmitChange, prefix = "/api/ui", endpoint = "submit", input = Json)]
pub async fn submit(change: SubmitRequest) -> Result<Change, RequestFailure> {
    let Caller { control, operator } = Caller::from_context()?;
    let (cluster, group) = crate::live::split_group_name(&change.cluster);
    let request = quorate_control::ChangeParameters {
        revision: None,
        fingerprint: Some(change.fingerprint),
        reason: change.reason,
        ticket: change.ticket,
        idempotency_key: Some(change.key),
        group: group.map(str::to_owned),
        storage: None,
    };
    let submitted = control
        .changes
        .submit(&operator, cluster, &change.action, &request)
        .await?;
    Ok(submitted)
}
