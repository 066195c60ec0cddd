//! Finds out whether the leader replicates to members now: each follower reports when it last heard
//! from its leader, and what it has stored.

use std::time::{Duration, Instant};

use quorate_model::MemberId;
use url::Url;

use super::{Raftadmin, probe::stats};
use crate::{Driver as _, common::replication::storing};

impl Raftadmin {
    /// The members of `wanted` that heard from their leader after this call began, and have stored what
    /// it had committed then.
    pub(super) async fn confirm_replication(
        &self,
        wanted: &[MemberId],
        deadline: Duration,
    ) -> Vec<MemberId> {
        let began = Instant::now();
        let observation = self.observe(self.status_timeout * 2).await;
        let last_index_at = move |_, url| self.last_index_after_contact(url, began);
        storing(&observation, wanted, began + deadline, last_index_at).await
    }

    /// `None` unless the node at `url` has heard from its leader after `began`.
    async fn last_index_after_contact(&self, url: Url, began: Instant) -> Option<u64> {
        let passed = began.elapsed().as_millis();
        let stats = stats(&self.clients.reads, &url, self.status_timeout).await;
        let stats = stats.ok()?;
        (u128::from(stats.last_contact_ms?) < passed).then_some(stats.last_index)
    }
}
