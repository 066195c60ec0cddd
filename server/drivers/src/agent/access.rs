//! Which agents may get the token: the facts for the rule in `common/recipients.rs`.

use std::{
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use async_trait::async_trait;
use quorate_model::MemberId;
use serde::Deserialize;
use url::Url;

use super::{memory::ClusterMemory, multi_group::MultiGroup, probe::api_url};
use crate::{
    common::wire_text::optional_identifier,
    http::{Client, CredentialPolicy, NodeIdentity, RequestError},
};

/// The driver of a program shares it with those of its groups.
pub(super) struct AgentAccess {
    pub client: Client,
    pub memory: Arc<Mutex<ClusterMemory>>,
    pub multi_group: Arc<MultiGroup>,
}

/// The part of `identity` that a refusal has too. Agents of 0.1.0 send only the code.
#[derive(Deserialize)]
struct PublicIdentity {
    code: Option<String>,
    #[serde(default, deserialize_with = "optional_identifier")]
    cluster_id: Option<String>,
    #[serde(default, deserialize_with = "optional_identifier")]
    member: Option<String>,
    #[serde(default, rename = "outside")]
    is_outside: bool,
}

#[async_trait]
impl CredentialPolicy for AgentAccess {
    async fn read_identity(
        &self,
        url: &Url,
        _certificate: Option<&[u8]>,
        wait: Duration,
    ) -> Result<NodeIdentity, RequestError> {
        let call = self.client.get_identity(&api_url(url, "identity"));
        let reply = call.within(wait).send().await?;
        let public = match reply.json::<PublicIdentity>() {
            Ok(public) if public.code.as_deref() == Some("not-signed-in") => public,
            _ => reply.success()?.json()?,
        };
        Ok(NodeIdentity {
            is_active: public.member.is_some() && !public.is_outside,
            cluster_id: public.cluster_id,
            member: public.member.map(MemberId),
        })
    }

    fn allows(&self, url: &Url, identity: &NodeIdentity) -> bool {
        let has_many_groups = self.multi_group.has_many_groups();
        let memory = self.memory.lock().unwrap_or_else(PoisonError::into_inner);
        let known = memory.known_cluster();
        if has_many_groups {
            // Such a program has no membership. Each of its hosts may get a replica of any group.
            return known.is_own(identity.cluster_id.as_ref());
        }
        memory.recipients.allows(&known, url, identity)
    }
}
