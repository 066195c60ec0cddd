//! Recognizes an agent by its identity, or by the way it asks for a credential.

use quorate_model::Kind;
use serde_json::Value;
use url::Url;

use super::{answers::Identity, probe::api_url};
use crate::{
    http::Client,
    recognition::{Miss, RecognizedBackend, WAIT},
};

pub(crate) async fn recognize(client: &Client, url: &Url) -> Result<RecognizedBackend, Miss> {
    let call = client.get(&api_url(url, "identity")).within(WAIT);
    let reply = call.send().await?;
    let body: Value = reply.json().unwrap_or_default();
    // A proxy may answer 401 too, but without these codes.
    let needs_credential = match (reply.status, body["code"].as_str()) {
        (200, _) if reply.json::<Identity>().is_ok() => false,
        (401, Some("not-signed-in")) | (403, Some("not-allowed")) => true,
        _ => return Err(Miss::of_reply(&reply)),
    };
    Ok(RecognizedBackend::new(Kind::Agent, None, needs_credential))
}
