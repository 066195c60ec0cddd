//! Proof that a leader replicates to members now.

use std::time::{Duration, Instant};

use futures::future::join_all;
use quorate_model::{MemberId, Observation, ResponseStatus};
use url::Url;

use crate::http::origin;

const NEXT_TRY: Duration = Duration::from_millis(50);

/// The `members` that have applied an entry after `index` by `until`. A member receives entries
/// only from its leader.
pub(crate) async fn applied_after<F: Future<Output = Option<u64>>>(
    index: u64,
    members: &[(MemberId, Url)],
    until: Instant,
    applied_at: impl Fn(Url) -> F,
) -> Vec<MemberId> {
    let has_applied = move |_, url| {
        let applied = applied_at(url);
        async move { applied.await > Some(index) }
    };
    wait_for_proof(members, until, has_applied).await
}

/// The `members` that have stored by `until` what the leader of `observation` had committed. Contact
/// with the leader is not enough: a member whose disk is full still answers heartbeats. An index that
/// is not reported proves nothing.
pub(crate) async fn storing<F: Future<Output = Option<u64>>>(
    observation: &Observation,
    members: &[MemberId],
    until: Instant,
    last_index_at: impl Fn(MemberId, Url) -> F,
) -> Vec<MemberId> {
    let Some(committed) = committed(observation) else {
        return Vec::new();
    };
    let members = polled_addresses(observation, members);
    let has_stored = move |id, url| {
        let stored = last_index_at(id, url);
        async move { stored.await >= Some(committed) }
    };
    wait_for_proof(&members, until, has_stored).await
}

/// Checks each member at least once, and again until it is proven or the time is up.
pub(crate) async fn wait_for_proof<F: Future<Output = bool>>(
    members: &[(MemberId, Url)],
    until: Instant,
    is_proven: impl Fn(MemberId, Url) -> F,
) -> Vec<MemberId> {
    let mut open = members.to_vec();
    let mut proven = Vec::new();
    loop {
        let mut checks = Vec::new();
        for (id, url) in &open {
            checks.push(is_proven(id.clone(), url.clone()));
        }
        let results = join_all(checks).await;
        for ((id, url), has_proof) in std::mem::take(&mut open).into_iter().zip(results) {
            if has_proof {
                proven.push(id)
            } else {
                open.push((id, url))
            }
        }
        if open.is_empty() || Instant::now() >= until {
            return proven;
        }
        tokio::time::sleep(NEXT_TRY).await;
    }
}

/// An index at or after the leader's commit index. A former leader that is cut off has a lower term.
fn committed(observation: &Observation) -> Option<u64> {
    let leader = observation
        .nodes
        .iter()
        .filter_map(|node| node.says.as_ref())
        .filter(|status| status.claims_leadership)
        .max_by_key(|status| status.term)?;
    leader.commit_index.or(leader.last_index)
}

/// Where these members were polled, unless another node responded there.
fn polled_addresses(observation: &Observation, members: &[MemberId]) -> Vec<(MemberId, Url)> {
    let nodes = observation.nodes.iter().filter(|node| {
        members.contains(&node.id) && node.response.status != Some(ResponseStatus::OtherNode)
    });
    nodes
        .filter_map(|node| Some((node.id.clone(), origin(node.asked.as_deref()?).ok()?)))
        .collect()
}
