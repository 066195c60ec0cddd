//! The order of waiting requests: oldest first, and a blocked one holds up nobody.
//!
//! That alone would starve a host whose clusters are never free at the same moment. So a request that
//! waits only for younger ones keeps its clusters free.

use std::collections::BTreeSet;

use quorate_model::{ClusterName, Level, Maintenance, ReasonCode, StopVerdict, Timestamp};

/// A maintenance that lasts longer is not worth keeping other clusters free, in milliseconds.
const SHORT_MS: u64 = 3_600_000;

/// A waiting request.
#[derive(Clone, Debug)]
pub struct Queued {
    pub clusters: Vec<ClusterName>,
    /// It is ready, or was overtaken.
    pub is_next: bool,
}

/// Whether a request for `clusters` must let one of the `older` ones go first, which are in the order
/// of their arrival.
#[must_use]
pub fn must_yield(older: &[Queued], clusters: &[ClusterName]) -> bool {
    let mut taken = BTreeSet::new();
    for request in older.iter().filter(|it| it.is_next) {
        if !request.clusters.iter().any(|it| taken.contains(it)) {
            taken.extend(&request.clusters);
        }
    }
    clusters.iter().any(|it| taken.contains(it))
}

/// Whether only other requests for maintenance block the stop.
#[must_use]
pub fn is_queueing(verdict: &StopVerdict) -> bool {
    let mut refusals = verdict.checks_of(Level::Refuse).map(|it| it.code);
    // The running change moves leadership for the other maintenance.
    matches!(
        refusals.next(),
        Some(ReasonCode::InMaintenance | ReasonCode::EarlierRequest)
    ) && refusals.all(|it| it == ReasonCode::ChangeRunning)
}

/// Whether nothing blocks `request` but short maintenance that began after it had arrived. `open`
/// has all maintenance that has not ended.
#[must_use]
pub fn is_overtaken(
    request: &Maintenance,
    verdicts: &[StopVerdict],
    open: &[Maintenance],
    now: Timestamp,
) -> bool {
    verdicts.iter().filter(|it| !it.ready).all(|verdict| {
        let mut granted = open.iter().filter(|other| {
            other.is_granted() && other.members.iter().any(|it| it.cluster == verdict.cluster)
        });
        is_queueing(verdict)
            && granted.all(|other| {
                let ends_soon = |until: Timestamp| until > now && until.since(now) <= SHORT_MS;
                other.granted_at > Some(request.created_at) && other.until.is_some_and(ends_soon)
            })
    })
}
