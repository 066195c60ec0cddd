//! Starts a rolling defragmentation on a schedule, if enough space is unused.
//!
//! Nothing is saved: a run that was missed is not made up for, because it would fall into busy hours.

use std::{collections::BTreeMap, time::Duration};

use quorate_model::{ClusterName, Goal, PlanRequest, StoreSize};
use quorate_schedule::{Schedule, ScheduleFailure, ScheduleProgress};

use super::Plans;
use crate::snapshots::schedules::schedule_operator;

const CHECK_EVERY: Duration = Duration::from_secs(5);
/// A refused run is tried again until this long after its time, in milliseconds.
const START_WITHIN_MS: u64 = 10 * 60_000;

/// When the members of one cluster are defragmented.
#[derive(Clone, Debug)]
pub struct DefragmentSchedule {
    pub cluster: ClusterName,
    pub timing: Schedule,
    /// The store of some voter must reach both limits.
    pub min_unused_percent: u64,
    pub min_unused_bytes: u64,
}

impl DefragmentSchedule {
    fn is_worthwhile(&self, store: &StoreSize) -> bool {
        let unused = store.bytes.saturating_sub(store.bytes_in_use);
        let percent = unused.saturating_mul(100).checked_div(store.bytes);
        unused >= self.min_unused_bytes
            && percent.is_some_and(|percent| percent >= self.min_unused_percent)
    }
}

/// Runs all schedules until Quorate stops.
pub(crate) async fn run(plans: Plans) {
    let core = &plans.core;
    let mut known: BTreeMap<ClusterName, (Schedule, ScheduleProgress)> = BTreeMap::new();
    loop {
        let schedules = plans.defragmentation.get();
        // A new time of day must not count as missed.
        known.retain(|cluster, (timing, _)| {
            schedules
                .iter()
                .any(|schedule| schedule.cluster == *cluster && schedule.timing == *timing)
        });
        for schedule in schedules.iter().filter(|_| !core.stopping.is_cancelled()) {
            let new = || (schedule.timing.clone(), ScheduleProgress::new(core.now()));
            let (_, progress) = known.entry(schedule.cluster.clone()).or_insert_with(new);
            run_if_due(&plans, schedule, progress).await;
        }
        if !core.wait_unless_stopping(CHECK_EVERY).await {
            return;
        }
    }
}

async fn run_if_due(plans: &Plans, schedule: &DefragmentSchedule, progress: &mut ScheduleProgress) {
    let cluster = &schedule.cluster;
    let now = plans.core.now();
    let Some(planned) = schedule.timing.due(cluster.as_str(), progress, now) else {
        return;
    };
    if now.since(planned) > START_WITHIN_MS {
        tracing::warn!(%cluster, "skipping a scheduled defragmentation that could not start in time");
    } else if let Err(error) = submit_if_worthwhile(plans, schedule).await {
        tracing::warn!(error, %cluster, "cannot start a scheduled defragmentation");
        let before = progress
            .failed
            .as_ref()
            .map_or(0, |failure| failure.attempts);
        progress.failed = Some(ScheduleFailure {
            at: now,
            attempts: before.saturating_add(1),
            error,
        });
        return;
    }
    progress.done_up_to = planned;
    progress.failed = None;
}

/// The error is a text for people.
async fn submit_if_worthwhile(plans: &Plans, schedule: &DefragmentSchedule) -> Result<(), String> {
    let operator = schedule_operator("defragmentation");
    let cluster = schedule.cluster.as_str();
    let view = plans.monitor.view(&operator, cluster).await;
    let view = view.map_err(|error| error.problem().title)?;
    if let Some(open) = &view.plan {
        return Err(format!("the plan \"{}\" is still open", open.title));
    }
    let stores: Vec<StoreSize> = view
        .members
        .iter()
        .filter(|member| member.role.votes())
        .filter_map(|member| member.store)
        .collect();
    if stores.is_empty() {
        return Err("no voter reports the size of its store".to_owned());
    }
    if !stores.iter().any(|store| schedule.is_worthwhile(store)) {
        tracing::info!(cluster, "too little space is unused for a defragmentation");
        return Ok(());
    }
    let request = PlanRequest {
        goal: Goal::Defragment,
        group: None,
        revision: view.revision.map(|revision| revision.0),
        digest: None,
        reason: format!(
            "At least {} % of a store is unused",
            schedule.min_unused_percent
        ),
        ticket: None,
    };
    let submitted = plans.submit(&operator, cluster, &request).await;
    submitted.map(drop).map_err(|error| error.problem().title)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn store_must_reach_both_limits() {
        let schedule = DefragmentSchedule {
            cluster: "a".into(),
            timing: Schedule::new("0 3 * * *", "UTC", 0).unwrap(),
            min_unused_percent: 45,
            min_unused_bytes: 100,
        };
        for (bytes, bytes_in_use, expected) in [
            (1_000, 550, true),
            (1_000, 551, false),
            (200, 100, true),
            (199, 100, false),
            (100, 200, false),
            (0, 0, false),
        ] {
            let store = StoreSize {
                bytes,
                bytes_in_use,
                quota_bytes: 0,
            };
            assert_eq!(schedule.is_worthwhile(&store), expected, "{store:?}");
        }
    }
}
