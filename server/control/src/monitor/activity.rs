//! What happened, as a user may see it, and the record of when Quorate itself ran.

use std::{collections::BTreeSet, time::Duration};

use quorate_audit_log::{DeletionPermit, LogIssue, MAX_PAGE_SIZE};
use quorate_domain::{activity, text};
use quorate_limits::{ACTIVITY_EVENTS, ACTIVITY_STATES};
use quorate_model::{
    ActivityItem, ActivityOverview, ActivityQuery, ClusterName, Event, EventKind, LaneState,
    Timestamp,
};

use super::{
    groups::split_group,
    problems::{is_same_issue, text_for_everybody},
    states::STATES,
    watch::POLL_TIMEOUT,
};
use crate::{ControlError, Monitor, Operator, Page, Result};

/// How often new states are written, all in one transaction.
const SAVE_EVERY: Duration = Duration::from_secs(1);
/// After a crash, the gap begins at most this long before it.
const HEARTBEAT_MS: u64 = 10_000;

impl Monitor {
    /// The events of the visible clusters and of Quorate itself, newest first. For a group that nobody
    /// views, these are what its hosts report in bulk: elections, lasting losses of the leader, and the
    /// number of members.
    ///
    /// # Errors
    /// `NotFound` also for clusters `operator` may not see, and for unknown groups; `Store`.
    pub async fn activity(
        &self,
        operator: &Operator,
        query: &ActivityQuery,
    ) -> Result<Page<ActivityItem>> {
        let timelines = match query.cluster.as_deref().map(split_group) {
            Some((cluster, Some(group))) => {
                vec![self.group_timeline(operator, cluster, group).await?]
            }
            _ => {
                let only = query.cluster.as_deref();
                let mut names = self.clusters_with_activity(operator, only).await?;
                names.push(ClusterName::default());
                names
            }
        };
        let page = self.events.page(&timelines, query).await?;
        Ok(page.map(|event| text::activity_item(&event)))
    }

    /// The events of one cluster or group as data: after the event `after`, between two times (both included),
    /// oldest first.
    ///
    /// # Errors
    /// As [`Monitor::activity`].
    pub async fn history(
        &self,
        operator: &Operator,
        (cluster, group): (&str, Option<&str>),
        between: (Option<Timestamp>, Option<Timestamp>),
        after: u64,
        limit: u32,
    ) -> Result<Page<Event>> {
        let key = match group {
            Some(group) => self.group_timeline(operator, cluster, group).await?,
            None => self.visible(operator, cluster)?.key(),
        };
        let limit = limit.clamp(1, MAX_PAGE_SIZE);
        let items = self.events.table.between(&key, between, after, limit + 1);
        Ok(Page::of(items.await?, limit, |event| event.id))
    }

    /// The sentence and the lanes of a period; without `to`, it ends now. A group has the lane of its
    /// program.
    ///
    /// # Errors
    /// `NotFound` also for clusters `operator` may not see; `Store`.
    pub async fn activity_overview(
        &self,
        operator: &Operator,
        cluster: Option<&str>,
        from: Timestamp,
        to: Option<Timestamp>,
    ) -> Result<ActivityOverview> {
        let now = self.core.now();
        let end = to.map_or(now, |to| to.min(now));
        let from = from.min(end);
        self.write_states(false).await;
        let only = cluster.map(|name| split_group(name).0);
        let names = self.clusters_with_activity(operator, only).await?;
        let mut samples = self.states.between(&names, from, end).await?;
        // A cluster that was removed before the period has no lane.
        samples.retain(|_, it| it.iter().any(|it| it.state != LaneState::NotWatched));
        for name in self.visible_names(operator) {
            if only.is_none_or(|only| only == name.as_str()) {
                samples.entry(name).or_default();
            }
        }
        Ok(activity::overview(&samples, (from, end), to.is_none()))
    }

    fn visible_names(&self, operator: &Operator) -> Vec<ClusterName> {
        let clusters = self.visible_clusters(operator);
        clusters.map(|it| it.name().clone()).collect()
    }

    /// Also clusters that are no longer configured.
    async fn clusters_with_activity(
        &self,
        operator: &Operator,
        only: Option<&str>,
    ) -> Result<Vec<ClusterName>> {
        let saved = STATES.clusters(&self.states.database, |name| self.sees(operator, name));
        let mut names: BTreeSet<ClusterName> = saved.await?.into_iter().collect();
        names.extend(self.visible_names(operator));
        match only {
            None => Ok(names.into_iter().collect()),
            Some(name) => match names.take(&ClusterName::from(name)) {
                Some(found) => Ok(vec![found]),
                None => Err(ControlError::not_found("cluster", name)),
            },
        }
    }

    /// The timeline of a group that a host has reported, or that has events.
    async fn group_timeline(
        &self,
        operator: &Operator,
        cluster: &str,
        group: &str,
    ) -> Result<ClusterName> {
        let program = self.visible(operator, cluster)?;
        if program.age(self.core.now()).is_none() {
            program.mark_viewed();
            program.refresh(POLL_TIMEOUT).await;
        }
        let key = ClusterName(format!("{cluster}/{group}"));
        let keys = std::slice::from_ref(&key);
        if !self.knows_group(&program, group)? && self.events.newest(keys, 1).await?.is_empty() {
            return Err(ControlError::not_found("group", group));
        }
        Ok(key)
    }

    /// Records the start, and the end of the previous run if that has crashed. Precedes all polls.
    pub(crate) async fn record_start(&self, version: &str) -> Result<()> {
        let (now, own) = (self.core.now(), ClusterName::default());
        self.states.load(now).await?;
        let mut gap_ms = None;
        if let Some((heartbeat, is_orderly)) = self.states.heartbeat().await? {
            let last_event = self.events.table.last().await?;
            let last_seen = last_event
                .map_or(heartbeat, |it| it.at.max(heartbeat))
                .min(now);
            self.states.close_all(last_seen);
            if !is_orderly {
                self.events
                    .add(&own, last_seen, vec![EventKind::Stopped { is_orderly }]);
            }
            gap_ms = Some(now.since(last_seen));
        }
        let version = version.to_owned();
        self.events
            .add(&own, now, vec![EventKind::Started { version, gap_ms }]);
        self.write_states(true).await;
        Ok(())
    }

    /// Follows the end of all polls.
    pub(crate) async fn record_stop(&self) {
        if !self.states.is_watching() {
            return;
        }
        let (now, stopped) = (self.core.now(), EventKind::Stopped { is_orderly: true });
        self.events.add(&ClusterName::default(), now, vec![stopped]);
        if let Err(error) = self.states.save((now, true), true).await {
            tracing::warn!(%error, "cannot save the time of the stop");
        }
    }

    /// Saves new states and the heartbeat until Quorate stops.
    pub(crate) async fn save_states(self) {
        let mut last_heartbeat = self.core.now();
        loop {
            if !self.core.wait_unless_stopping(SAVE_EVERY).await {
                return;
            }
            let now = self.core.now();
            let is_due = now < last_heartbeat || now.since(last_heartbeat) >= HEARTBEAT_MS;
            if is_due {
                last_heartbeat = now;
            }
            self.write_states(is_due).await;
        }
    }

    /// What fails is written with the next attempt.
    async fn write_states(&self, is_due: bool) {
        let saved = self.states.save((self.core.now(), false), is_due).await;
        if let Err(error) = saved
            && is_due
        {
            tracing::warn!(%error, "cannot save the states of clusters");
        }
    }

    /// Records the issues of Quorate itself that have started or ended. Each has its start time.
    /// They belong to one run: the stop ends them, and the next run reports those that it finds.
    pub(super) fn record_own_issues(
        &self,
        before: &[(Timestamp, LogIssue)],
        after: &[(Timestamp, LogIssue)],
    ) {
        let now = self.core.now();
        let lacks = |all: &[(Timestamp, LogIssue)], one: &LogIssue| {
            all.iter().all(|(_, it)| !is_same_issue(it, one))
        };
        let ended = before.iter().filter(|(_, it)| lacks(after, it));
        let ended = ended.map(|(since, it)| EventKind::IssueCleared {
            code: it.code,
            member: None,
            severity: it.severity,
            is_planned: false,
            text: text_for_everybody(it.code, &it.text),
            lasted_ms: now.since(*since),
        });
        let started = after.iter().filter(|(_, it)| lacks(before, it));
        let started = started.map(|(_, it)| EventKind::IssueRaised {
            code: it.code,
            member: None,
            severity: it.severity,
            is_planned: false,
            text: text_for_everybody(it.code, &it.text),
        });
        self.events
            .add(&ClusterName::default(), now, ended.chain(started).collect());
    }

    pub(crate) async fn delete_old_activity(&self, permit: &DeletionPermit) -> Result<()> {
        self.events
            .table
            .delete_old(permit, ACTIVITY_EVENTS.most)
            .await?;
        self.states.delete_old(permit, ACTIVITY_STATES.most).await
    }
}

#[cfg(test)]
mod tests;
