//! Finds out which standbys forward requests to the leader: those of Vault, and of OpenBao with
//! `disable_standby_reads`.
//!
//! What such a standby returns is the leader's response and proves nothing about the standby itself.

use std::time::{Duration, Instant};

use futures::future::join_all;
use quorate_model::{Kind, MemberId};
use url::Url;

use super::Openbao;
use crate::common::{backend::State, recent::Recent};

/// How long a result holds. The setting changes only with a restart.
const RESULT_TTL: Duration = Duration::from_secs(60);
/// When to ask again if there was no result. A node reports its ID some seconds after its start.
const RETRY_AFTER: Duration = Duration::from_secs(10);

/// The result for each node, and when it was found.
#[derive(Debug, Default)]
pub(super) struct Forwarding(Recent<Url, (Instant, bool)>);

impl Forwarding {
    pub fn forwards(&self, url: &Url) -> bool {
        self.0.get(url).is_some_and(|(_, forwards)| *forwards)
    }

    fn is_due(&self, url: &Url) -> bool {
        let found = self.0.get(url);
        found.is_none_or(|(at, _)| at.elapsed() > RESULT_TTL)
    }

    fn set(&mut self, url: &Url, forwards: bool) {
        self.0.insert(url.clone(), (Instant::now(), forwards));
    }

    fn set_unknown(&mut self, url: &Url) {
        let earlier = RESULT_TTL.saturating_sub(RETRY_AFTER);
        let now = Instant::now();
        let at = now.checked_sub(earlier).unwrap_or(now);
        self.0.insert(url.clone(), (at, false));
    }

    /// A response shows that the node forwards requests. The earlier result stays, so that it is
    /// checked again after its time.
    pub fn detect(&mut self, url: &Url) {
        if !self.forwards(url) {
            self.set(url, true);
        }
    }

    /// A standby answered itself. Every standby forwards for a moment after it has led or started.
    pub fn forget(&mut self, url: &Url) {
        self.0.retain(|known, _| known != url);
    }
}

impl Openbao {
    /// Whether the node at `url` must answer itself. Until the membership is known, it has to
    /// forward the request.
    pub(super) fn forwards_requests(&self, url: &Url) -> bool {
        let state = self.cluster.state();
        let forwards = self.is_vault(&state) || state.memory.forwarding.forwards(url);
        forwards && state.membership.is_some() && !state.address_book.is_shared(url)
    }

    pub(super) fn is_vault(&self, state: &State<Self>) -> bool {
        let permissions = state.memory.permissions.as_ref();
        let kind = permissions.and_then(|permissions| permissions.kind);
        kind.unwrap_or(self.kind) == Kind::Vault
    }

    /// Asks members for the ID in their metrics, at most once a minute each. A standby that forwards
    /// requests returns that of the leader.
    pub(super) async fn refresh_forwarding(&self, wait: Duration) {
        let due: Vec<(MemberId, Url)> = {
            let state = self.cluster.state();
            if self.is_vault(&state) {
                return;
            }
            let members = state
                .membership
                .iter()
                .flat_map(|membership| &membership.members);
            let members = members.filter(|member| state.leader.as_ref() != Some(&member.id));
            let addresses =
                members.filter_map(|member| Some((member.id.clone(), state.url_of(&member.id)?)));
            let is_due =
                |url: &Url| state.answered.contains(url) && state.memory.forwarding.is_due(url);
            addresses.filter(|(_, url)| is_due(url)).collect()
        };
        let results = due.iter().map(|(id, url)| async move {
            let found = self.read_own_id(url, wait).await;
            let mut state = self.cluster.state();
            match found {
                Some(found) => state.memory.forwarding.set(url, found != *id),
                None => state.memory.forwarding.set_unknown(url),
            }
        });
        join_all(results).await;
    }

    /// Whether `id`, which was read at `url`, belongs to the node there. If that member has just
    /// answered elsewhere, the node at `url` forwarded the request to it.
    pub(super) fn is_own_id(&self, url: &Url, id: &MemberId) -> bool {
        let mut state = self.cluster.state();
        let elsewhere = state.url_of(id).filter(|known| known != url);
        let forwards = elsewhere.is_some_and(|known| state.answered.contains(&known));
        if forwards {
            state.memory.forwarding.detect(url);
        }
        !forwards
    }
}
