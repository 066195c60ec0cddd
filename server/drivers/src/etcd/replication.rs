//! Finds out whether the leader replicates to members now. Listing the alarms goes through the Raft
//! log, so every member that the leader reaches applies an entry, including learners.
//!
//! The leader must also receive the acknowledgements: a member that cannot send still names its leader and
//! applies its entries.
//!
//! Without an entry, a voter proves both directions with a linearizable read, for which it asks the leader.
//! Learners refuse such reads.

use std::time::{Duration, Instant};

use prost::Message;
use quorate_driver_api::Writes;
use quorate_model::{MemberId, Note, Observation};
use url::Url;

use super::{
    Etcd,
    answers::Status,
    api::{ALARM, AlarmRequest, ApiError, RANGE, RangeRequest, call},
    late_status::{Polled, SLOW_CALL},
};
use crate::common::replication::{applied_after, wait_for_proof};

impl Etcd {
    /// If most voters do not respond to Quorate, asks one that does for a linearizable read. That succeeds
    /// only after a majority has confirmed the leader.
    pub(super) async fn confirm_quorum(
        &self,
        observation: &Observation,
        wait: Duration,
    ) -> Option<Note> {
        let voters: Vec<_> = observation.membership.as_ref()?.voters().collect();
        let mut answering = observation
            .nodes
            .iter()
            .filter(|node| node.answered() && voters.iter().any(|voter| voter.id == node.id));
        if answering.clone().count() * 2 > voters.len() {
            return None;
        }
        let node = answering.find(|node| {
            node.says
                .as_ref()
                .is_some_and(|says| says.names_leader.is_some())
        })?;
        let url = self.cluster.state().url_of(&node.id)?;
        let is_confirmed = self.read_linearizably(&url, wait).await.is_ok();
        is_confirmed.then(|| Note::QuorumConfirmed {
            member: node.id.clone(),
        })
    }

    async fn read_linearizably(&self, url: &Url, wait: Duration) -> Result<(), ApiError> {
        let read = RangeRequest {
            key: vec![0],
            is_serializable: false,
            is_count_only: true,
        };
        let token = self.session.token();
        let read = call(url, RANGE, read.encode_to_vec(), token.as_ref(), wait);
        self.api.read_separately(read).await.map(drop)
    }

    /// A member that has restarted may not know the token, which polls do not always notice. A sign-in is
    /// a write, so it follows only a refusal.
    async fn proves_by_read(&self, url: &Url, wait: Duration) -> bool {
        let read = self.read_linearizably(url, wait).await;
        if read.as_ref().is_err_and(ApiError::needs_token) && self.session.is_due(true) {
            self.renew_token(url).await;
        }
        read.is_ok()
    }

    /// The members of `wanted` to which the leader replicated after this call began.
    pub(super) async fn confirm_replicated(
        &self,
        wanted: &[MemberId],
        writes: Writes,
        deadline: Duration,
    ) -> Vec<MemberId> {
        let until = Instant::now() + deadline;
        let leader = self.cluster.state().leader_url();
        let Some(leader) = leader else {
            return Vec::new();
        };
        let wait = self.cluster.status_timeout;
        let members = self.cluster.state().addresses(wanted);
        // Only a store that responds proves anything, however slow it is.
        let patience = || {
            let left = until.saturating_duration_since(Instant::now());
            left.min(SLOW_CALL / 2).max(wait)
        };
        if writes == Writes::Forbidden {
            let reads = |_, url: Url| async move { self.proves_by_read(&url, patience()).await };
            return wait_for_proof(&members, until, reads).await;
        }
        // etcd 3.4 reports its status without reading the token, so polls do not notice one that hangs.
        self.renew_token(&leader).await;
        let Ok(Polled { status: before, .. }) = self.read_status_or_raft(&leader, wait).await
        else {
            return Vec::new();
        };
        let token = self.session.token();
        let list = AlarmRequest::default().encode_to_vec();
        let list = call(&leader, ALARM, list, token.as_ref(), deadline);
        if self.api.read(list).await.is_err() {
            return Vec::new();
        }
        let applied_at = |url: Url| async move {
            let status = self.read_status(&url, patience()).await.ok()?;
            Some(status.applied_index)
        };
        let applied = applied_after(before.commit_index, &members, until, applied_at).await;
        // A member that cannot send applies entries, but does not help to commit them.
        self.acknowledged_after(before.commit_index, &leader, applied, until)
            .await
    }
}

const NEXT_TRY: Duration = Duration::from_millis(50);

impl Etcd {
    /// The members of `wanted` that have acknowledged an entry after `index` by `until`. All of them
    /// if the leader does not offer this evidence.
    pub(super) async fn acknowledged_after(
        &self,
        index: u64,
        leader: &Url,
        wanted: Vec<MemberId>,
        until: Instant,
    ) -> Vec<MemberId> {
        loop {
            let progress = self.read_progress(leader, self.cluster.status_timeout);
            let mut confirmed = Vec::new();
            if let Some(details) = progress.await {
                let is_leader = details.status.as_ref().is_some_and(Status::is_leader);
                if is_leader && details.http_error.is_some() {
                    return wanted;
                }
                let matched = &details.matched;
                let is_newer = |id: &&MemberId| matched.get(*id).is_some_and(|at| *at > index);
                confirmed.extend(wanted.iter().filter(is_newer).cloned());
            }
            if confirmed.len() == wanted.len() || Instant::now() >= until {
                return confirmed;
            }
            tokio::time::sleep(NEXT_TRY).await;
        }
    }
}
