//! Finds out whether the leader replicates to members now: each follower reports when it last heard
//! from its leader, and what it has stored. One whose disk is full still hears from its leader.

use std::time::{Duration, Instant};

use futures::future::join_all;
use quorate_domain::cluster::MemberId;
use url::Url;

use super::{Raftadmin, probe::stats};
use crate::{Driver as _, common::replication::committed};

/// With default settings there is a heartbeat every 100 ms.
const NEXT_TRY: Duration = Duration::from_millis(50);

impl Raftadmin {
    /// The members of `wanted` that heard from their leader after this call began, and have stored what
    /// it had committed then.
    pub(super) async fn confirm_replication(
        &self,
        wanted: &[MemberId],
        deadline: Duration,
    ) -> Vec<MemberId> {
        let began = Instant::now();
        let Some(index) = committed(&self.observe(self.status_timeout * 2).await) else {
            return Vec::new();
        };
        let mut open = self.addresses(wanted);
        let mut proven = Vec::new();
        while !open.is_empty() && began.elapsed() < deadline {
            tokio::time::sleep(NEXT_TRY).await;
            let checks = open
                .iter()
                .map(|(_, url)| self.replicates(url, began, index));
            let reached = join_all(checks).await;
            let mut reached = reached.into_iter();
            open.retain(|(id, _)| {
                let reached = reached.next() == Some(true);
                if reached {
                    proven.push(id.clone());
                }
                !reached
            });
        }
        proven
    }

    async fn replicates(&self, url: &Url, began: Instant, index: u64) -> bool {
        let passed = began.elapsed().as_millis();
        let stats = stats(&self.clients.reads, url, self.status_timeout).await;
        stats.is_ok_and(|stats| {
            let contact = stats.last_contact_ms;
            contact.is_some_and(|age| u128::from(age) < passed) && stats.last_index >= index
        })
    }

    fn addresses(&self, members: &[MemberId]) -> Vec<(MemberId, Url)> {
        let state = self.state();
        let Some(membership) = &state.membership else {
            return Vec::new();
        };
        let addresses = state.address_rule.of_members(membership);
        let with_url = |id: &MemberId| Some((id.clone(), addresses.get(id)?.url()?.clone()));
        members.iter().filter_map(with_url).collect()
    }
}
