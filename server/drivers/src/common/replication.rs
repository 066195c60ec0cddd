//! Proof that a leader replicates to members now.

use std::time::{Duration, Instant};

use futures::future::join_all;
use quorate_domain::{
    cluster::MemberId,
    observation::{Observation, SelfReport},
};
use url::Url;

const NEXT_TRY: Duration = Duration::from_millis(50);

/// The `members` that have applied an entry after `index` by `until`. A member receives entries
/// only from its leader.
pub(crate) async fn applied_after<F: Future<Output = Option<u64>>>(
    index: u64,
    members: &[(MemberId, Url)],
    until: Instant,
    applied_at: impl Fn(Url) -> F,
) -> Vec<MemberId> {
    let mut proven: Vec<MemberId> = Vec::new();
    while proven.len() < members.len() && Instant::now() < until {
        let missing = members.iter().filter(|(id, _)| !proven.contains(id));
        let (missing, urls): (Vec<_>, Vec<_>) = missing.cloned().unzip();
        let applied = join_all(urls.into_iter().map(&applied_at)).await;
        let newer = missing.into_iter().zip(applied);
        let newer = newer.filter(|(_, applied)| *applied > Some(index));
        proven.extend(newer.map(|(id, _)| id));
        tokio::time::sleep(NEXT_TRY).await;
    }
    proven
}

/// The report of the leader. A former leader that is cut off has a lower term.
#[must_use]
pub fn leader_report(observation: &Observation) -> Option<&SelfReport> {
    let reports = observation.nodes.iter();
    reports
        .filter_map(|node| node.says.as_ref())
        .filter(|status| status.claims_leadership)
        .max_by_key(|status| status.term)
}

/// The index that the leader has committed, as it reports itself.
#[must_use]
pub fn committed(observation: &Observation) -> Option<u64> {
    leader_report(observation)?.commit_index
}

/// The members that have stored all entries up to `index`, or that do not report what they store.
#[must_use]
pub fn storing(observation: &Observation, index: u64) -> Vec<MemberId> {
    let storing = observation.nodes.iter().filter(|node| {
        let last = node.says.as_ref().and_then(|status| status.last_index);
        node.answered() && last.is_none_or(|last| last >= index)
    });
    storing.map(|node| node.id.clone()).collect()
}

/// Members that follow the only node that claims leadership. This proves only that they have heard
/// from it within the time after which they give up a leader.
#[must_use]
pub fn following(observation: &Observation) -> Vec<MemberId> {
    let leads = |id: &MemberId| {
        observation.nodes.iter().any(|node| {
            let status = node.says.as_ref();
            node.id == *id && status.is_some_and(|status| status.claims_leadership)
        })
    };
    let follows = observation.nodes.iter().filter(|node| {
        let status = node.says.as_ref();
        let named = status.and_then(|status| status.names_leader.as_ref());
        node.answered() && named.is_some_and(leads)
    });
    follows.map(|node| node.id.clone()).collect()
}
