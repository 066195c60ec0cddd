//! Holds back each request with a credential until the other end of its connection has shown who it is.
//!
//! A connection leads to one process for as long as it lasts. So an identity counts for the connections that were open
//! when it was read, and a program that takes over the address must show its own.

use std::{
    sync::{OnceLock, Weak},
    time::{Duration, Instant},
};

use async_trait::async_trait;
use parking_lot::Mutex;
use quorate_model::MemberId;
use url::Url;

use super::{RequestError, address_of, connection::Peer};
use crate::common::recent::Recent;

/// An identity of this age is refused without a new connection, which a poll would otherwise open for nothing.
const JUST_READ: Duration = Duration::from_millis(500);

/// What a node shows about itself to a caller without a credential. `None`: it does not show that.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeIdentity {
    pub cluster_id: Option<String>,
    pub member: Option<MemberId>,
    /// As far as it shows, it takes part in its cluster now. A removed node may still have the cluster's ID.
    pub is_active: bool,
}

/// What a driver knows about its cluster.
#[async_trait]
pub(crate) trait CredentialPolicy: Send + Sync {
    /// Asks the node at `url` who it is, on new connections and without a credential. `certificate` is the one that it
    /// has shown, in DER.
    async fn read_identity(
        &self,
        url: &Url,
        certificate: Option<&[u8]>,
        wait: Duration,
    ) -> Result<NodeIdentity, RequestError>;

    /// The answer of [`Recipients::allows`](crate::common::recipients::Recipients::allows).
    fn allows(&self, url: &Url, identity: &NodeIdentity) -> bool;
}

/// The gate of all connections to one cluster.
#[derive(Default)]
pub(super) struct Gate {
    /// Not set for a catalog of services, which has one configured address and no members.
    policy: OnceLock<Weak<dyn CredentialPolicy>>,
    /// The last identity at each origin, and when it arrived.
    identities: Mutex<Recent<String, (NodeIdentity, Instant)>>,
}

impl std::fmt::Debug for Gate {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Gate")
    }
}

impl Gate {
    pub fn set_policy(&self, policy: Weak<dyn CredentialPolicy>) {
        self.policy.get_or_init(|| policy);
    }

    /// `None` after a response that contradicts the last identity, and shows no other.
    pub fn record(&self, url: &Url, identity: Option<NodeIdentity>) {
        let (origin, mut identities) = (address_of(url), self.identities.lock());
        match identity {
            Some(identity) => identities.insert(origin, (identity, Instant::now())),
            None => identities.retain(|known, _| *known != origin),
        }
    }

    /// Fails if the node at `url` has just shown that it may not get the credential.
    pub fn check_recent(&self, url: &Url) -> Result<(), RequestError> {
        match self.last_identity(url) {
            Some((identity, read_at)) if read_at.elapsed() < JUST_READ => {
                self.decide(url, identity)
            }
            _ => Ok(()),
        }
    }

    /// Whether `peer` may get the credential. No error means that anything was sent.
    pub async fn admit(&self, url: &Url, peer: &Peer, wait: Duration) -> Result<(), RequestError> {
        let Some(policy) = self.policy.get() else {
            return Ok(());
        };
        if let Some((identity, read_at)) = self.last_identity(url)
            && read_at >= peer.connected_at
        {
            return self.decide(url, identity);
        }
        let policy = policy.upgrade().ok_or_else(driver_gone)?;
        let origin = origin_of(url);
        let read = policy.read_identity(&origin, peer.certificate.as_deref(), wait);
        let identity = read.await;
        self.record(url, identity.clone().ok());
        self.decide(
            url,
            identity.map_err(|why| RequestError::Unidentified(why.into()))?,
        )
    }

    fn last_identity(&self, url: &Url) -> Option<(NodeIdentity, Instant)> {
        self.identities.lock().get(&address_of(url)).cloned()
    }

    fn decide(&self, url: &Url, identity: NodeIdentity) -> Result<(), RequestError> {
        let Some(policy) = self.policy.get() else {
            return Ok(());
        };
        let policy = policy.upgrade().ok_or_else(driver_gone)?;
        if policy.allows(&origin_of(url), &identity) {
            Ok(())
        } else {
            Err(RequestError::Withheld(identity.into()))
        }
    }
}

fn origin_of(url: &Url) -> Url {
    let mut origin = url.clone();
    origin.set_path("/");
    origin.set_query(None);
    origin
}

/// For a task in the background that outlives its driver.
fn driver_gone() -> RequestError {
    RequestError::Request("the settings of the cluster have changed".to_owned())
}
