//! Finds out whether the leader replicates to members now, by writing entries.
//!
//! With default settings, a follower notices the loss of its leader only after up to three heartbeat
//! timeouts, 15 s, and so does the leader. So their earlier reports do not prove enough. A write that
//! a follower forwards to the leader and then applies proves both directions within milliseconds.
//! Without a write, the proof waits until they would have noticed.

use std::{
    slice,
    time::{Duration, Instant},
};

use futures::future::join_all;
use quorate_driver_api::{Writes, following};
use quorate_model::MemberId;
use serde_json::json;
use url::Url;

use super::{
    Openbao,
    answers::SysLeader,
    replies::{TOKEN, api_url},
};
use crate::{
    common::{polling, replication::applied_after},
    http::{Call, RequestError},
};

/// The result of a write to the cubbyhole.
pub(super) enum WriteResult {
    Written,
    /// The token may not write, or has no cubbyhole.
    Denied,
    Failed,
}

impl WriteResult {
    pub(super) async fn of(write: Call) -> Self {
        match write.send().await.and_then(|reply| reply.success()) {
            Ok(_) => Self::Written,
            // Batch tokens get the status 400.
            Err(RequestError::Denied { .. } | RequestError::Status { status: 400, .. }) => {
                Self::Denied
            }
            Err(_) => Self::Failed,
        }
    }
}

/// Whether the leader and a member reach each other.
#[derive(PartialEq, Eq)]
enum Proof {
    Given,
    Missing,
    /// Given if the member still follows the leader.
    IfFollowing,
}

/// A follower that still has its leader after this time has received data from it in the meantime,
/// and the leader has heard from the follower, if `performance_multiplier` has the default value or a
/// smaller one. It is that long because a node triples its timeouts for up to 30 s after its start.
const LEADER_LOST_AFTER: Duration = Duration::from_secs(30);
/// Includes the time in which a majority writes to slow disks.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);
const NEXT_TRY: Duration = Duration::from_millis(250);

impl Openbao {
    /// The members of `wanted` to which the leader replicated after this call began, and which reached
    /// the leader.
    pub(super) async fn confirm_replicated(
        &self,
        wanted: &[MemberId],
        writes: Writes,
        deadline: Duration,
    ) -> Vec<MemberId> {
        if writes == Writes::Forbidden {
            tokio::time::sleep(LEADER_LOST_AFTER).await;
            let mut followers = self.followers().await;
            followers.retain(|id| wanted.contains(id));
            return followers;
        }
        let began = Instant::now();
        let leader = self.cluster.state().leader_url();
        let Some(leader) = leader else {
            return Vec::new();
        };
        // Entries up to this index may have been replicated before the call.
        let status = self.leader_status(&leader).await;
        let Some(before) = status.and_then(|status| status.raft_committed_index) else {
            return Vec::new();
        };
        let members = self.cluster.state().addresses(wanted);
        let proofs = members.iter();
        let proofs = proofs.map(|member| self.prove(member, before, began, deadline));
        let proofs = join_all(proofs).await;
        let followers = if proofs.contains(&Proof::IfFollowing) {
            self.followers().await
        } else {
            Vec::new()
        };
        let proven = members.into_iter().zip(proofs);
        let proven = proven.filter(|((id, _), proof)| match proof {
            Proof::Given => true,
            Proof::Missing => false,
            Proof::IfFollowing => followers.contains(id),
        });
        proven.map(|((id, _), _)| id).collect()
    }

    async fn followers(&self) -> Vec<MemberId> {
        following(&polling::poll(self, self.cluster.status_timeout * 2).await)
    }

    /// `before`: the index that the leader had committed when the proof `began`.
    async fn prove(
        &self,
        member: &(MemberId, Url),
        before: u64,
        began: Instant,
        deadline: Duration,
    ) -> Proof {
        let (_, url) = member;
        let until = began + deadline;
        match self.write_through(url, until).await {
            WriteResult::Written => {}
            WriteResult::Failed => return Proof::Missing,
            WriteResult::Denied => {
                // Entries of other clients prove nothing about what the member can send.
                let is_noticed = began + LEADER_LOST_AFTER;
                tokio::time::sleep_until(is_noticed.into()).await;
                // Standbys that forward requests read the last leader from their store.
                if !self.forwards_requests(url) {
                    return Proof::IfFollowing;
                }
            }
        }
        let applied_at =
            |url: Url| async move { self.leader_status(&url).await?.raft_applied_index };
        let applied = applied_after(before, slice::from_ref(member), until, applied_at).await;
        if applied.is_empty() {
            Proof::Missing
        } else {
            Proof::Given
        }
    }

    /// Writes to the token's own cubbyhole, which no other token can read. The member forwards this to
    /// its leader, unless it leads itself. Tries again until `until`, because a member needs some time
    /// to connect to a new leader.
    async fn write_through(&self, member: &Url, until: Instant) -> WriteResult {
        let body = json!({ "purpose": "confirm replication before a change" });
        let url = api_url(member, "cubbyhole/quorate");
        while Instant::now() < until {
            let left = until.saturating_duration_since(Instant::now());
            let call = self.client.post(&url, &body);
            let call = call.within(WRITE_TIMEOUT.min(left));
            let call = call.secret_header(TOKEN, self.token.current().as_ref());
            match WriteResult::of(call).await {
                WriteResult::Failed => tokio::time::sleep(NEXT_TRY).await,
                result => return result,
            }
        }
        WriteResult::Failed
    }

    async fn leader_status(&self, url: &Url) -> Option<SysLeader> {
        let node = self.node(url, self.cluster.status_timeout);
        node.sys_leader().await.ok()
    }
}
