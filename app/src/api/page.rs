//! The live document for client-side navigation.

use leptos::prelude::*;
use server_fn::codec::Json;

#[cfg(feature = "ssr")]
use super::Caller;
use super::RequestFailure;
use crate::live::{PageState, Topic};

/// The current document; the event stream continues from there.
///
/// # Errors
/// If the caller is not signed in, or if the cluster or change does not exist or is not visible to
/// them.
#[server(name = LoadPage, prefix = "/api/ui", endpoint = "page", input = Json)]
pub async fn load(topic: Topic) -> Result<PageState, RequestFailure> {
    let Caller { control, operator } = Caller::from_context()?;
    Ok(crate::live::initial_state(&control, &operator, &topic).await?)
}
