//! Notifies receivers such as a chat or an alerting system of issues that start and end.
//!
//! One loop per receiver, so a slow one delays no other. What each receiver knows is in the store:
//! a restart repeats nothing.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures::future::BoxFuture;
use parking_lot::Mutex;
use quorate_domain::{host_outage::members_of, text};
use quorate_model::{
    ClusterName, ClusterSelector, ClusterSummary, EventKind, Issue, Severity, Timestamp,
    remote::DeliveryFailure,
};
use serde::{Deserialize, Serialize};
use tokio::{sync::watch, time::Instant};

use crate::{Core, Monitor, Result, approvals::ApprovalService};

pub(crate) mod deliveries;
mod hosts;
mod receiver_state;
mod rejected;
mod relevant;
pub(crate) mod store;

use hosts::{CurrentHosts, ReportedHosts};
pub(crate) use receiver_state::ReceiverState;
use rejected::RejectedReports;
use store::NotificationTable;

/// How often issues are compared with what the receivers know.
const CHECK_EVERY: Duration = Duration::from_secs(1);
/// After a start, some issues take this long to be found again. Until then, no reported one counts as ended.
const STARTUP: Duration = Duration::from_secs(60);
/// First pause after a failed delivery; it doubles up to the maximum.
const RETRY_FIRST: Duration = Duration::from_secs(2);
const RETRY_MAX: Duration = Duration::from_secs(60);
/// The pause after a notification grows with its issues, so that an outage of many clusters is a few messages.
const PAUSE_PER_ISSUE: Duration = Duration::from_millis(200);
const PAUSE_MAX: Duration = Duration::from_secs(20);
/// How long a stop waits for a delivery in progress. It is repeated after the next start.
const STOP_WAIT: Duration = Duration::from_secs(2);

/// A notification is sent 3 to 4 seconds after its issue has ended.
const ENDINGS_WAIT: Duration = Duration::from_secs(5);

/// An issue that a notification reports.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NotifiedIssue {
    /// The same in all notifications from its start to its end.
    pub id: String,
    /// `None` for issues of a host or of Quorate itself.
    pub cluster: Option<ClusterName>,
    #[serde(flatten)]
    pub issue: Issue,
    /// `None` while it exists.
    pub ended_at: Option<Timestamp>,
    /// False also for an issue that ended because its cluster is no longer monitored.
    #[serde(rename = "resolved")]
    pub is_resolved: bool,
}

/// One message to a receiver.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notification {
    pub sent_at: Timestamp,
    /// The issues that started, became more severe or ended. Empty if only `open` or `missed` is of interest.
    pub issues: Vec<NotifiedIssue>,
    /// Those of `issues` that became more severe, with the severity that the receiver knows.
    pub superseded: Vec<NotifiedIssue>,
    /// Changes that were over before the receiver could be reached.
    pub missed: u32,
    /// The issues that the receiver knows and that still exist.
    pub open: Vec<NotifiedIssue>,
}

/// What a receiver is notified of.
#[derive(Clone, Debug)]
pub struct ReceiverSettings {
    /// Unique, without confidential data.
    pub name: String,
    /// This severity and more severe ones.
    pub severity: Severity,
    /// The clusters that it may see. Everyone sees the issues of Quorate itself.
    pub selector: ClusterSelector,
    /// How often open issues are sent again, for receivers that otherwise consider them ended.
    pub repeat_every: Option<Duration>,
}

/// A receiver of notifications.
pub trait NotificationReceiver: Send + Sync {
    fn settings(&self) -> &ReceiverSettings;

    /// Where its messages go. It may contain a secret.
    fn destination(&self) -> &str;

    /// How many of these issues, from the first on, one notification can carry. The others follow.
    fn capacity_for(&self, issues: &[NotifiedIssue]) -> usize {
        issues.len()
    }

    /// Returns `Ok` once the receiver has accepted the notification, within a time limit of its own.
    fn send<'a>(
        &'a self,
        notification: &'a Notification,
    ) -> BoxFuture<'a, Result<(), DeliveryFailure>>;
}

/// Hands the loop of a receiver its present settings.
type ReceiverSlot = watch::Sender<Arc<dyn NotificationReceiver>>;

/// Delivers notifications.
#[derive(Clone)]
pub struct Notifications {
    core: Arc<Core>,
    monitor: Monitor,
    approvals: ApprovalService,
    table: NotificationTable,
    /// By name. Removing one ends its loop.
    receivers: Arc<Mutex<BTreeMap<String, ReceiverSlot>>>,
    issues: watch::Sender<Arc<CurrentIssues>>,
    /// From then on, an issue that is missing has ended.
    pub(crate) complete_at: Arc<Mutex<Instant>>,
}

/// All issues at one moment. `is_complete`: those that are missing have ended.
#[derive(Default)]
struct CurrentIssues {
    of_clusters: Vec<Arc<ClusterSummary>>,
    requests_for_approval: Vec<(ClusterName, Issue)>,
    /// The clusters whose recovery has started.
    recovering: Vec<ClusterName>,
    of_quorate: Vec<Issue>,
    hosts: CurrentHosts,
    is_complete: bool,
}

impl Notifications {
    pub(crate) fn new(
        monitor: &Monitor,
        approvals: &ApprovalService,
        table: NotificationTable,
    ) -> Self {
        Self {
            core: Arc::clone(&monitor.core),
            monitor: monitor.clone(),
            approvals: approvals.clone(),
            table,
            receivers: Arc::default(),
            issues: watch::Sender::default(),
            complete_at: Arc::new(Mutex::new(Instant::now() + STARTUP)),
        }
    }

    /// Notifies these receivers from now on, each independently. One with a known name continues where it was.
    pub async fn set_receivers(&self, receivers: Vec<Arc<dyn NotificationReceiver>>) {
        let names: Vec<&str> = receivers
            .iter()
            .map(|receiver| &*receiver.settings().name)
            .collect();
        self.receivers
            .lock()
            .retain(|name, _| names.contains(&&**name));
        if let Err(error) = self.table.keep_only(&names).await {
            tracing::warn!(%error, "cannot delete the state of former receivers");
        }
        for receiver in receivers {
            let name = receiver.settings().name.clone();
            if let Some(known) = self.receivers.lock().get(&name) {
                known.send_replace(receiver);
                continue;
            }
            let state = self.table.state(&name).await.unwrap_or_else(|error| {
                tracing::error!(%error, receiver = name, "open issues are reported again");
                None
            });
            let (sender, configured) = watch::channel(Arc::clone(&receiver));
            self.receivers.lock().insert(name, sender);
            let delivery = Delivery {
                service: self.clone(),
                receiver,
                state: state.unwrap_or_default(),
                hosts: ReportedHosts::default(),
                rejected: RejectedReports::default(),
                failed_attempts: 0,
                next_attempt: Instant::now(),
                next_retry: Instant::now(),
                last_sent: None,
            };
            self.core.loops.spawn(delivery.run(configured));
        }
    }

    /// Waits until the receivers know of the issues that have just ended.
    pub(crate) async fn wait_for_endings(&self) {
        if !self.receivers.lock().is_empty() {
            tokio::time::sleep(ENDINGS_WAIT).await;
        }
    }

    /// A cluster starts again without issues, which have not ended because of that.
    pub(crate) fn expect_issues_again(&self) {
        *self.complete_at.lock() = Instant::now() + STARTUP;
    }

    /// Updates the issues until Quorate stops. Reads them like a list of clusters does, which does not
    /// cause more frequent polls.
    pub(crate) async fn watch_issues(self) {
        let mut pause = CHECK_EVERY;
        while self.core.wait_unless_stopping(pause).await {
            if self.issues.receiver_count() == 0 {
                continue;
            }
            let began = Instant::now();
            let now = self.core.now();
            let clusters = self.monitor.clusters.values();
            let recovering = self.monitor.clusters.values();
            let recovering = recovering
                .filter(|cluster| cluster.recoveries().iter().any(|plan| plan.has_started));
            let undecided = self
                .monitor
                .unpolled_neighbors()
                .into_iter()
                .map(|(member, _)| member)
                .collect();
            let current = CurrentIssues {
                requests_for_approval: self.approvals.notifications(),
                recovering: recovering.map(|monitor| monitor.name().clone()).collect(),
                of_clusters: clusters.map(|cluster| cluster.row(now)).collect(),
                hosts: CurrentHosts {
                    outages: self.monitor.all_host_outages(),
                    undecided,
                },
                of_quorate: self.monitor.own_issues_without_causes(),
                is_complete: Instant::now() >= *self.complete_at.lock(),
            };
            self.issues.send_replace(Arc::new(current));
            pause = Core::pause_after(began.elapsed(), CHECK_EVERY);
        }
    }
}

/// The loop of one receiver.
struct Delivery {
    service: Notifications,
    receiver: Arc<dyn NotificationReceiver>,
    state: ReceiverState,
    hosts: ReportedHosts,
    rejected: RejectedReports,
    /// Since the last success.
    failed_attempts: u32,
    next_attempt: Instant,
    /// What the receiver has rejected waits until then.
    next_retry: Instant,
    last_sent: Option<Instant>,
}

impl Delivery {
    async fn run(mut self, mut configured: watch::Receiver<Arc<dyn NotificationReceiver>>) {
        let name = self.receiver.settings().name.clone();
        let mut issues = self.service.issues.subscribe();
        let mut saved = self.state.durable();
        let mut next_round = Instant::now();
        loop {
            let round = async {
                tokio::time::sleep_until(next_round).await;
                issues.changed().await
            };
            tokio::select! {
                biased;
                // The database may just have come back.
                () = self.service.core.stopping.cancelled() => return self.save(&mut saved).await,
                changed = configured.changed() => {
                    if changed.is_err() {
                        self.service.monitor.failing_receivers.0.lock().remove(&name);
                        return;
                    }
                    self.receiver = Arc::clone(&configured.borrow_and_update());
                    // The reload may have corrected its address.
                    self.next_attempt = Instant::now();
                    self.next_retry = Instant::now();
                    self.rejected = RejectedReports::default();
                    continue;
                }
                _ = round => {}
            }
            let began = Instant::now();
            let current = Arc::clone(&issues.borrow_and_update());
            let now = self.service.core.now();
            let selector = &self.receiver.settings().selector;
            let monitored: BTreeSet<&ClusterName> = current
                .of_clusters
                .iter()
                .filter(|cluster| selector.covers(&cluster.name, &cluster.tags))
                .map(|cluster| &cluster.name)
                .collect();
            let is_monitored = |name: &ClusterName| monitored.contains(name);
            self.state.end_unmonitored(is_monitored, now);
            let severity = self.receiver.settings().severity;
            let open = self.state.open();
            let visible = self.visible(&current, &open);
            let visible = self
                .hosts
                .merge(visible, &current.hosts, &open, is_monitored, now);
            self.state
                .update(&visible, severity, current.is_complete, now);
            next_round = began + Core::pause_after(began.elapsed(), CHECK_EVERY * 9 / 10);
            if Instant::now() >= self.next_attempt
                && let Some(notification) = self.due(now)
            {
                self.deliver(notification).await;
            }
            if self.service.core.is_active() {
                self.save(&mut saved).await;
            }
        }
    }

    /// Saves the state if it differs from `saved`.
    async fn save(&self, saved: &mut ReceiverState) {
        let name = &self.receiver.settings().name;
        let durable = self.state.durable();
        if durable == *saved {
            return;
        }
        match self.service.table.save(name, &durable).await {
            Ok(()) => *saved = durable,
            // Notifications go on, for example about the full disk.
            Err(error) => {
                tracing::warn!(%error, receiver = name, "a restart may repeat notifications");
            }
        }
    }

    /// The issues that the receiver may see, without those about itself.
    fn visible(
        &self,
        current: &CurrentIssues,
        open: &[NotifiedIssue],
    ) -> Vec<receiver_state::Located> {
        let settings = self.receiver.settings();
        let own_failure = text::notification_fails(&settings.name);
        let clusters = current.of_clusters.iter();
        let mut known: BTreeMap<Option<&ClusterName>, Vec<&Issue>> = BTreeMap::new();
        for notified in open {
            let of_cluster = known.entry(notified.cluster.as_ref()).or_default();
            of_cluster.push(&notified.issue);
        }
        let clusters =
            clusters.filter(|cluster| settings.selector.covers(&cluster.name, &cluster.tags));
        let of_clusters = clusters.flat_map(|cluster| {
            let known = known
                .get(&Some(&cluster.name))
                .map_or(&[][..], Vec::as_slice);
            let is_recovering = current.recovering.contains(&cluster.name);
            let issues = relevant::issues(&cluster.issues, cluster.verdict, is_recovering, known);
            let issues = issues.into_iter();
            let requests = current
                .requests_for_approval
                .iter()
                .filter(|(name, _)| *name == cluster.name);
            issues
                .map(|issue| (Some(cluster.name.clone()), issue))
                .chain(requests.map(|(name, issue)| (Some(name.clone()), issue.clone())))
        });
        let of_quorate = current.of_quorate.iter().cloned();
        let of_quorate = of_quorate.filter(|issue| issue.text != own_failure);
        of_clusters
            .chain(of_quorate.map(|issue| (None, issue)))
            .collect()
    }

    fn due(&mut self, now: Timestamp) -> Option<Notification> {
        let open = self.state.open();
        let repeat_every = self.receiver.settings().repeat_every;
        let is_repeat_due = repeat_every.is_some_and(|every| {
            let last_sent = self.last_sent;
            !open.is_empty() && last_sent.is_none_or(|last_sent| last_sent.elapsed() >= every)
        });
        let (due, missed) = self.state.due(now).unwrap_or_default();
        // Open alerts must not expire because each repetition goes with a rejected issue.
        let is_retry_due = !is_repeat_due && Instant::now() >= self.next_retry;
        let mut issues = self.rejected.select(due, is_retry_due);
        let capacity = self.receiver.capacity_for(&issues);
        issues.truncate(capacity.max(1));
        let is_due = !issues.is_empty() || is_repeat_due || (missed > 0 && is_retry_due);
        if !is_due {
            return None;
        }
        Some(Notification {
            sent_at: now,
            superseded: self.state.superseded_by(&issues),
            issues,
            missed,
            open,
        })
    }

    async fn deliver(&mut self, notification: Notification) {
        let core = &self.service.core;
        let stopped = async {
            core.stopping.cancelled().await;
            tokio::time::sleep(STOP_WAIT).await;
        };
        let result = tokio::select! {
            result = self.receiver.send(&notification) => result,
            () = stopped => return,
        };
        let name = &self.receiver.settings().name;
        let result_label = if result.is_ok() {
            "delivered"
        } else {
            "failed"
        };
        metrics::counter!(
            "quorate_notifications_total", "receiver" => name.clone(), "result" => result_label
        )
        .increment(1);
        if result.is_ok() {
            record_delivery(&self.service.monitor, name, &notification.issues);
        }
        if result.is_ok() || self.failed_attempts > 0 {
            self.service
                .save_delivery(&*self.receiver, result.is_ok())
                .await;
        }
        let mut failing = self.service.monitor.failing_receivers.0.lock();
        match result {
            Ok(()) => {
                self.state.accepted(&notification.issues);
                if self.rejected.is_empty() {
                    failing.remove(name);
                } else {
                    // A rejected issue that ends undelivered counts as missed.
                    self.state.failed();
                }
                self.failed_attempts = 0;
                self.last_sent = Some(Instant::now());
                let count = u32::try_from(notification.issues.len()).unwrap_or(u32::MAX);
                self.next_attempt =
                    Instant::now() + PAUSE_PER_ISSUE.saturating_mul(count).min(PAUSE_MAX);
                self.next_retry = self.next_attempt;
            }
            Err(failure) => {
                let error = failure.reason;
                if self.failed_attempts == 0 {
                    tracing::warn!(receiver = name, error, "cannot deliver a notification");
                } else {
                    // Not after the first failure, because the first retry usually succeeds.
                    failing.insert(name.clone(), error);
                }
                self.state.failed();
                let pause = RETRY_FIRST.saturating_mul(1 << self.failed_attempts.min(8));
                self.next_retry = Instant::now() + pause.min(RETRY_MAX);
                if failure.is_rejection {
                    self.rejected.add(&notification.issues);
                    self.next_attempt = Instant::now() + RETRY_FIRST;
                    if notification.issues.is_empty() {
                        // A rejected repetition waits for the next one.
                        self.last_sent = Some(Instant::now());
                    }
                } else {
                    // It gets one summary when it is back.
                    self.rejected = RejectedReports::default();
                    self.next_attempt = self.next_retry;
                }
                self.failed_attempts = self.failed_attempts.saturating_add(1);
            }
        }
    }
}

/// Issues that an event names; the others are counted.
const NAMED: usize = 3;

/// One event for each cluster, because a reader may not see the others.
fn record_delivery(monitor: &Monitor, receiver: &str, issues: &[NotifiedIssue]) {
    let mut by_cluster: BTreeMap<ClusterName, (Vec<String>, u64, u64)> = BTreeMap::new();
    for issue in issues {
        let mut texts: Vec<_> = members_of(&issue.issue)
            .iter()
            .map(|member| {
                (
                    member.cluster.clone(),
                    text::hosts::outage_of_member(&member.name),
                )
            })
            .collect();
        if texts.is_empty() {
            texts.push((
                issue.cluster.clone().unwrap_or_default(),
                issue.issue.text.clone(),
            ));
        }
        for (cluster, text) in texts {
            let (started, more, ended) = by_cluster.entry(cluster).or_default();
            match issue.ended_at {
                Some(_) => *ended += 1,
                None if started.len() < NAMED => started.push(text),
                None => *more += 1,
            }
        }
    }
    let now = monitor.core.now();
    let events = by_cluster
        .into_iter()
        .map(|(cluster, (started, more, ended))| {
            let receiver = receiver.to_owned();
            (
                cluster,
                now,
                EventKind::Notified {
                    receiver,
                    started,
                    more,
                    ended,
                },
            )
        });
    monitor.events.add_all(events);
}
