//! Finds out whether the leader receives the acknowledgements of members.
//!
//! A member that cannot send still names its leader and applies its entries, but the leader cannot
//! count on it.

use std::time::{Duration, Instant};

use quorate_model::MemberId;
use url::Url;

use super::{Etcd, answers::Status};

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
