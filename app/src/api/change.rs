//! The current state of one change.

use leptos::prelude::*;
use quorate_model::Change;
use server_fn::codec::Json;

#[cfg(feature = "ssr")]
use super::Caller;
use super::Failure;

/// # Errors
/// If the change does not exist or the caller may not see it.
#[server(name = ReadChange, prefix = "/api/ui", endpoint = "change", input = Json)]
pub async fn change(id: String) -> Result<Change, Failure> {
    let Caller { control, operator } = Caller::from_context()?;
    Ok(control.changes.get(&operator, &id).await?)
}
