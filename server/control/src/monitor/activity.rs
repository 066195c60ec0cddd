//! What happened, as a user may see it, and the record of when Quorate itself ran.

use std::{collections::BTreeSet, time::Duration};

use quorate_audit_log::DeletionPermit;
use quorate_domain::{activity, text};
use quorate_limits::{ACTIVITY_EVENTS, ACTIVITY_STATES};
use quorate_model::{
    ActivityItem, ActivityOverview, ActivityQuery, ClusterName, EventKind, LaneState, Timestamp,
};

use super::{
    issues::{is_same_issue, text_for_everybody},
    split_group,
    states::{Heartbeat, STATES, SaveWhen},
    watch::POLL_TIMEOUT,
};
use crate::{ControlError, Monitor, Operator, Page, Result, base::issue::ConsoleIssue};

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

    /// The sentence and the lanes of a period; without `to`, it ends now and begins no earlier than the
    /// first record. A group has the lane of its program.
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
        self.write_states(SaveWhen::Changed).await;
        let only = cluster.map(|name| split_group(name).0);
        let names = self.clusters_with_activity(operator, only).await?;
        let mut samples = self.states.between(&names, from, end).await?;
        // A cluster that was removed before the period has no lane.
        samples.retain(|_, lane| {
            lane.iter()
                .any(|sample| sample.state != LaneState::NotWatched)
        });
        for name in self.visible_names(operator) {
            if only.is_none_or(|only| only == name.as_str()) {
                samples.entry(name).or_default();
            }
        }
        let from = match to {
            None => activity::fitted_start(&samples, from, end),
            Some(_) => from,
        };
        Ok(activity::overview(&samples, from, end, to.is_none()))
    }

    fn visible_names(&self, operator: &Operator) -> Vec<ClusterName> {
        let clusters = self.visible_clusters(operator);
        clusters.map(|monitor| monitor.name().clone()).collect()
    }

    /// Also clusters that are no longer configured.
    async fn clusters_with_activity(
        &self,
        operator: &Operator,
        only: Option<&str>,
    ) -> Result<Vec<ClusterName>> {
        let mut names: BTreeSet<ClusterName> = STATES
            .clusters(&self.states.database, |name| self.sees(operator, name))
            .await?
            .into_iter()
            .collect();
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
        let now = self.core.now();
        let own = ClusterName::default();
        self.states.load(now).await?;
        let mut gap_ms = None;
        if let Some(heartbeat) = self.states.heartbeat().await? {
            let last_event = self.events.table.last().await?;
            let last_seen = last_event
                .map_or(heartbeat.at, |event| event.at.max(heartbeat.at))
                .min(now);
            self.states.close_all(last_seen);
            if !heartbeat.has_stopped {
                self.events.add(
                    &own,
                    last_seen,
                    vec![EventKind::Stopped { is_orderly: false }],
                );
            }
            gap_ms = Some(now.since(last_seen));
        }
        let version = version.to_owned();
        self.events
            .add(&own, now, vec![EventKind::Started { version, gap_ms }]);
        self.write_states(SaveWhen::Always).await;
        Ok(())
    }

    /// Follows the end of all polls.
    pub(crate) async fn record_stop(&self) {
        if !self.states.is_watching() {
            return;
        }
        let now = self.core.now();
        let stopped = EventKind::Stopped { is_orderly: true };
        self.events.add(&ClusterName::default(), now, vec![stopped]);
        let heartbeat = Heartbeat {
            at: now,
            has_stopped: true,
        };
        if let Err(error) = self.states.save(heartbeat, SaveWhen::Always).await {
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
                self.write_states(SaveWhen::Always).await;
            } else {
                self.write_states(SaveWhen::Changed).await;
            }
        }
    }

    /// What fails is written with the next attempt.
    async fn write_states(&self, when: SaveWhen) {
        let saved = self
            .states
            .save(Heartbeat::running(self.core.now()), when)
            .await;
        if let Err(error) = saved
            && when == SaveWhen::Always
        {
            tracing::warn!(%error, "cannot save the states of clusters");
        }
    }

    /// Records the issues of Quorate itself that have started or ended. Each has its start time.
    /// They belong to one run: the stop ends them, and the next run reports those that it finds.
    pub(super) fn record_own_issues(
        &self,
        before: &[(Timestamp, ConsoleIssue)],
        after: &[(Timestamp, ConsoleIssue)],
    ) {
        let now = self.core.now();
        let lacks = |all: &[(Timestamp, ConsoleIssue)], one: &ConsoleIssue| {
            all.iter().all(|(_, other)| !is_same_issue(other, one))
        };
        let ended = before
            .iter()
            .filter(|(_, issue)| lacks(after, issue))
            .map(|(since, issue)| EventKind::IssueCleared {
                code: issue.code,
                member: None,
                severity: issue.severity,
                is_planned: false,
                text: text_for_everybody(issue.code, &issue.text),
                lasted_ms: now.since(*since),
            });
        let started = after
            .iter()
            .filter(|(_, issue)| lacks(before, issue))
            .map(|(_, issue)| EventKind::IssueRaised {
                code: issue.code,
                member: None,
                severity: issue.severity,
                is_planned: false,
                text: text_for_everybody(issue.code, &issue.text),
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
