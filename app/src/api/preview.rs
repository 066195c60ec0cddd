//! The preview of a change.

use leptos::prelude::*;
use quorate_model::{Action, Preview};
use server_fn::codec::Json;

#[cfg(feature = "ssr")]
use super::Caller;
use super::Failure;

/// Before → after, checks, steps and the fingerprint of the cluster's state; changes nothing.
///
/// # Errors
/// If the caller lacks permission, or if the cluster or member is unknown.
#[server(name = PreviewChange, prefix = "/api/ui", endpoint = "preview", input = Json)]
pub async fn preview(cluster: String, action: Action) -> Result<Preview, Failure> {
    let Caller { control, operator } = Caller::from_context()?;
    let (cluster, group) = crate::live::split_group_name(&cluster);
    let preview = control
        .changes
        .preview_in(&operator, cluster, group, &action);
    Ok(preview.await?)
}
