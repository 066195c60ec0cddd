//! Recognizes OpenBao and Vault by the two pages that need no token.

use quorate_model::Kind;
use serde::Deserialize;
use url::Url;

use super::answers::{Health, SealStatus};
use crate::{
    common::wire_text::{SENTENCE, one_line, optional_identifier},
    http::Client,
    recognition::{Miss, NodeObstacle, RecognizedBackend, WAIT, at_path},
};

/// The start of the name that both programs generate if none is configured.
const GENERATED_NAME: &str = "vault-cluster-";

#[derive(Deserialize)]
struct ClusterName {
    #[serde(default, deserialize_with = "optional_identifier")]
    cluster_name: Option<String>,
}

pub(crate) async fn recognize(client: &Client, url: &Url) -> Result<RecognizedBackend, Miss> {
    let get = |path: &str| client.get(&at_path(url, path)).within(WAIT);
    // The status is a code for load balancers, so only the body counts.
    let reply = get("/v1/sys/health").expecting_429().send().await?;
    let health: Health = reply.json().map_err(|_| Miss::of_reply(&reply))?;
    let seal: Option<SealStatus> = get("/v1/sys/seal-status").json().await.ok();
    let named = reply.json::<ClusterName>().ok();
    let name = named.and_then(|status| status.cluster_name);
    Ok(RecognizedBackend {
        cluster_name: name.filter(|name| !name.starts_with(GENERATED_NAME)),
        obstacle: obstacle(&health, seal.as_ref()),
        ..RecognizedBackend::new(kind(&health), health.version.clone(), true)
    })
}

/// OpenBao began with version 2, and Vault has reported `enterprise` since before its version 2.
fn kind(health: &Health) -> Kind {
    let version = health.version.as_deref().unwrap_or_default();
    if health.enterprise.is_some() || version.starts_with("1.") {
        Kind::Vault
    } else {
        Kind::Openbao
    }
}

fn obstacle(health: &Health, seal: Option<&SealStatus>) -> Option<NodeObstacle> {
    let storage = seal.and_then(|seal| seal.storage_type.as_deref());
    if let Some(storage) = storage.filter(|storage| !["raft", ""].contains(storage)) {
        return Some(NodeObstacle::OtherStorage(one_line(storage, SENTENCE)));
    }
    if !health.initialized {
        return Some(NodeObstacle::NotInitialized);
    }
    let migrates = seal.is_some_and(|seal| seal.migration);
    health.sealed.then_some(NodeObstacle::Sealed {
        has_keys: migrates || !seal.is_some_and(SealStatus::is_automatic),
        migrates,
    })
}
