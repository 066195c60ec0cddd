//! The activity log: the newest events in memory for pages, all retained events in the store.
//!
//! Each group of a multi-group program has its own timeline, stored as `cluster/group`. That of
//! Quorate itself has an empty name.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{
        Weak,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use quorate_audit_log::Log;
use quorate_limits::ACTIVITY_EVENTS;
use quorate_model::{ActivityQuery, ClusterName, Event, EventContext, EventKind, Timestamp};
use tokio::sync::{mpsc, oneshot};

use super::{ClusterMonitor, split_group, store::EventTable};
use crate::{Page, Result};

mod groups;

/// Events per cluster in memory.
pub(super) const IN_MEMORY: usize = 200;
/// Retained events per group in the store: there may be thousands of groups.
const RETAINED_PER_GROUP: u32 = 500;
/// Retained events of all groups of one program in the store: about 4 MB.
const RETAINED_FOR_GROUPS: u32 = 20_000;
/// Group events are counted after this many new ones, and once after a start.
const PRUNE_GROUPS_EVERY: usize = 2_000;
/// Old events are removed once per this many new ones.
const PRUNE_EVERY: u64 = 256;
const QUEUE: usize = 1_024;
const MESSAGES_PER_TRANSACTION: usize = 64;
const MAX_PAGE_SIZE: u32 = 1_000;
/// How long a reader waits for queued events.
const READ_WAIT: Duration = Duration::from_secs(1);

/// A message to the task that writes events to the store.
pub(crate) enum StoreMessage {
    Add(Vec<Event>),
    /// Answered when all earlier events are in the store.
    Flush(oneshot::Sender<()>),
}

/// The queue of messages to that task.
pub(crate) type StoreQueue = mpsc::Receiver<StoreMessage>;

pub(crate) struct EventLog {
    pub(super) table: EventTable,
    recent: Mutex<RecentEvents>,
    to_store: mpsc::Sender<StoreMessage>,
    /// Events in the queue.
    waiting: AtomicU64,
    /// Events of this run that could not be stored.
    lost: AtomicU64,
}

struct RecentEvents {
    last_id: u64,
    /// Newest first.
    by_cluster: BTreeMap<ClusterName, VecDeque<Event>>,
    /// Events of groups whose timeline is being loaded from the store.
    opening: BTreeMap<ClusterName, VecDeque<Event>>,
}

impl RecentEvents {
    fn event(
        &mut self,
        cluster: &ClusterName,
        at: Timestamp,
        what: EventKind,
        context: EventContext,
    ) -> Event {
        self.last_id += 1;
        let event = Event {
            id: self.last_id,
            at,
            cluster: cluster.clone(),
            context,
            what,
        };
        if !is_group(cluster) {
            self.by_cluster.entry(cluster.clone()).or_default();
        }
        let open = self.by_cluster.get_mut(cluster);
        if let Some(list) = open.or_else(|| self.opening.get_mut(cluster)) {
            list.push_front(event.clone());
            list.truncate(IN_MEMORY);
        }
        event
    }
}

impl EventLog {
    /// Loads the log from the store, and returns the queue that [`write_queued`] writes to the store.
    pub(crate) async fn load(
        table: EventTable,
        clusters: impl Iterator<Item = &ClusterName>,
    ) -> Result<(Self, StoreQueue)> {
        let mut by_cluster = BTreeMap::new();
        let in_memory = u32::try_from(IN_MEMORY).unwrap_or(u32::MAX);
        for name in clusters {
            by_cluster.insert(name.clone(), table.newest(name, in_memory).await?.into());
        }
        let last_id = table.last_id().await?;
        let (to_store, waiting) = mpsc::channel(QUEUE);
        let recent = Mutex::new(RecentEvents {
            last_id,
            by_cluster,
            opening: BTreeMap::new(),
        });
        let log = Self {
            table,
            recent,
            to_store,
            waiting: AtomicU64::new(0),
            lost: AtomicU64::new(0),
        };
        Ok((log, waiting))
    }

    pub(crate) fn add(&self, cluster: &ClusterName, at: Timestamp, happened: Vec<EventKind>) {
        self.add_in_context(cluster, at, happened, |_| EventContext::default());
    }

    /// Adds an event that belongs to `plan`, if there is one.
    pub(crate) fn add_of_plan(
        &self,
        cluster: &ClusterName,
        at: Timestamp,
        what: EventKind,
        plan: Option<&str>,
    ) {
        self.add_in_context(cluster, at, vec![what], |_| EventContext {
            member_name: None,
            plan: plan.map(str::to_owned),
        });
    }

    /// Adds events to the timeline `key`, with the names and the running plan that `monitor` knows.
    pub(crate) fn add_observed(
        &self,
        monitor: &ClusterMonitor,
        key: &ClusterName,
        at: Timestamp,
        happened: Vec<EventKind>,
    ) {
        let membership = monitor.membership();
        let plan = monitor.state.read().work.plan.clone();
        let plan = plan
            .filter(|plan| plan.state.is_active())
            .map(|plan| plan.id);
        self.add_in_context(key, at, happened, |what| {
            let member = what.member().and_then(|id| membership.as_ref()?.member(id));
            EventContext {
                member_name: member.map(|member| member.label().to_owned()),
                plan: plan.clone().filter(|_| what.is_usual_in_plan()),
            }
        });
    }

    fn add_in_context(
        &self,
        cluster: &ClusterName,
        at: Timestamp,
        happened: Vec<EventKind>,
        context_of: impl Fn(&EventKind) -> EventContext,
    ) {
        if happened.is_empty() {
            return;
        }
        let mut recent = self.recent.lock();
        let events = happened.into_iter().map(|what| {
            let context = context_of(&what);
            recent.event(cluster, at, what, context)
        });
        let events = events.collect();
        drop(recent);
        self.enqueue(events);
    }

    /// Queues events for the store.
    fn enqueue(&self, events: Vec<Event>) {
        let count = event_count(&events);
        self.waiting.fetch_add(count, Ordering::Relaxed);
        if self.to_store.try_send(StoreMessage::Add(events)).is_err() {
            tracing::warn!("events are lost: the store is too slow");
            self.count_lost(count);
        }
    }

    fn count_written(&self, count: u64) {
        self.waiting.fetch_sub(count, Ordering::Relaxed);
    }

    fn count_lost(&self, count: u64) {
        self.waiting.fetch_sub(count, Ordering::Relaxed);
        self.lost.fetch_add(count, Ordering::Relaxed);
    }

    /// Waits until the queued events are stored, but not longer than `timeout`. Returns the number of
    /// events that are not stored: those still queued, and those lost since the start of Quorate.
    pub(crate) async fn flush(&self, timeout: Duration) -> u64 {
        let (reply, reported) = oneshot::channel();
        let settle = async {
            if self.to_store.send(StoreMessage::Flush(reply)).await.is_ok() {
                let _gone = reported.await;
            }
        };
        let _late = tokio::time::timeout(timeout, settle).await;
        self.waiting.load(Ordering::Relaxed) + self.lost.load(Ordering::Relaxed)
    }

    /// Adds events of a cluster, or of one group: those also go into the timeline of its program.
    pub(crate) fn add_for(
        &self,
        monitor: &ClusterMonitor,
        at: Timestamp,
        happened: Vec<EventKind>,
    ) {
        if monitor.group.is_some() {
            self.add_observed(monitor, &monitor.key(), at, happened.clone());
        }
        self.add_observed(monitor, monitor.name(), at, happened);
    }

    /// The newest events of these clusters, newest first. Reads the store only for long lists and
    /// for groups without a timeline in memory.
    pub(crate) async fn newest(&self, clusters: &[ClusterName], limit: u32) -> Result<Vec<Event>> {
        let limit = limit.clamp(1, MAX_PAGE_SIZE);
        let count = usize::try_from(limit).unwrap_or(usize::MAX);
        let mut events = self.in_memory(clusters, count);
        if events.is_none() {
            let mut stored = Vec::new();
            for name in clusters {
                stored.extend(self.table.newest(name, limit).await?);
            }
            events = Some(stored);
        }
        let mut events = events.unwrap_or_default();
        events.sort_by_key(|event| std::cmp::Reverse(event.id));
        events.truncate(count);
        Ok(events)
    }

    /// One page of the events of these timelines, newest first.
    pub(crate) async fn page(
        &self,
        keys: &[ClusterName],
        query: &ActivityQuery,
    ) -> Result<Page<Event>> {
        self.flush(READ_WAIT).await;
        let limit = query.limit.clamp(1, MAX_PAGE_SIZE);
        let items = self.table.matching(keys, query, limit + 1).await?;
        Ok(Page::of(items, limit, |event| event.id))
    }

    /// The newest `count` events of these clusters, if all of them are in memory.
    fn in_memory(&self, clusters: &[ClusterName], count: usize) -> Option<Vec<Event>> {
        let recent = self.recent.lock();
        let lists = clusters.iter().map(|name| recent.by_cluster.get(name));
        let lists: Option<Vec<_>> = lists.collect();
        let lists = lists.filter(|_| count <= IN_MEMORY)?;
        let newest = lists.into_iter().flat_map(|list| list.iter().take(count));
        let mut newest: Vec<&Event> = newest.collect();
        newest.sort_unstable_by_key(|event| std::cmp::Reverse(event.id));
        Some(newest.into_iter().take(count).cloned().collect())
    }
}

/// The timeline of a group is named `cluster/group`; names of clusters contain no slash.
pub(super) fn is_group(name: &ClusterName) -> bool {
    name.as_str().contains('/')
}

fn event_count(events: &[Event]) -> u64 {
    u64::try_from(events.len()).unwrap_or(u64::MAX)
}

/// Writes queued events to the store until the log is dropped.
pub(crate) async fn write_queued(log: Weak<EventLog>, audit_log: Log, mut waiting: StoreQueue) {
    let mut since = BTreeMap::new();
    let mut messages = Vec::new();
    // When many clusters fail, one transaction for each of their events would not keep up.
    while waiting
        .recv_many(&mut messages, MESSAGES_PER_TRANSACTION)
        .await
        > 0
    {
        let mut events = Vec::new();
        let mut flushes = Vec::new();
        for message in messages.drain(..) {
            match message {
                StoreMessage::Add(added) => events.extend(added),
                StoreMessage::Flush(reply) => flushes.push(reply),
            }
        }
        if !events.is_empty() {
            let Some(log) = log.upgrade() else {
                return;
            };
            write(&log, &audit_log, &events, &mut since).await;
        }
        for reply in flushes {
            let _gone = reply.send(());
        }
    }
}

async fn write(
    log: &EventLog,
    audit_log: &Log,
    events: &[Event],
    since: &mut BTreeMap<String, usize>,
) {
    let mut added = log.table.insert(events).await;
    if added.is_err() && log.table.0.wait_out_loss().await {
        added = log.table.insert(events).await;
    }
    if let Err(error) = added {
        log.count_lost(event_count(events));
        tracing::warn!(%error, "cannot store events");
        return;
    }
    log.count_written(event_count(events));
    if audit_log.deletion_permit().await.is_some()
        && let Err(error) = prune(&log.table, events, since).await
    {
        tracing::warn!(%error, "cannot remove old events");
    }
}

/// Removes old events now and then. `since` counts the events of each program's groups.
async fn prune(
    table: &EventTable,
    events: &[Event],
    since: &mut BTreeMap<String, usize>,
) -> Result<()> {
    // Two consecutive ids: a group's event is followed by a copy for its program, so a single
    // remainder could always hit the same one of the two.
    for event in events.iter().filter(|event| event.id % PRUNE_EVERY < 2) {
        let kept = if is_group(&event.cluster) {
            RETAINED_PER_GROUP
        } else {
            let share = ACTIVITY_EVENTS.share.map(|share| share.most);
            u32::try_from(share.unwrap_or(ACTIVITY_EVENTS.most)).unwrap_or(u32::MAX)
        };
        table.prune(&event.cluster, kept).await?;
    }
    let of_groups = events.iter().filter(|event| is_group(&event.cluster));
    for event in of_groups {
        let (program, _) = split_group(event.cluster.as_str());
        match since.get_mut(program) {
            Some(count) if *count < PRUNE_GROUPS_EVERY => *count += 1,
            _ => {
                since.insert(program.to_owned(), 0);
                table.prune_groups(program, RETAINED_FOR_GROUPS).await?;
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::path::Path;

    use quorate_model::audit::Entry;

    use super::*;
    use crate::{ApprovalPolicy, Control, Settings, base::database::Database};

    async fn console(directory: &Path) -> Control {
        let settings = Settings {
            data_dir: directory.to_owned(),
            read_only: false,
            clusters: Vec::new(),
            version: "0.0.0-test".to_owned(),
            session_idle: Duration::from_secs(60),
            session_absolute: Duration::from_secs(60),
            approvals: ApprovalPolicy::default(),
            storage: Vec::new(),
            schedules: Vec::new(),
            defragmentation: Vec::new(),
            role_mapping: None,
            resolver: None,
            configuration: None,
            lock: None,
        };
        Control::start(settings).await.unwrap()
    }

    /// Adds events in one go: nothing else runs between them.
    fn happen(control: &Control, count: usize) {
        let cluster = ClusterName::from("demo");
        for number in 0..count {
            let text = format!("Membership {number}.");
            let what = vec![EventKind::MembershipChanged {
                text,
                member_ids: Vec::new(),
            }];
            control.monitor.events.add(&cluster, control.now(), what);
        }
    }

    async fn stored(directory: &Path) -> u64 {
        let store = Database::open(directory, None).await.unwrap();
        let last = EventTable(store.clone()).last_id().await.unwrap();
        store.close().await;
        last
    }

    /// The newest entry, which is the stop.
    async fn stop_of(directory: &Path) -> Entry {
        let control = Control::offline(directory.to_owned()).await.unwrap();
        let machine = control.access.command_line_operator();
        let last = control.audit_log.size(&machine).await.unwrap();
        let (row, _) = control.audit_log.entry(&machine, last).await.unwrap();
        assert_eq!(row.entry.action, "stopped");
        row.entry
    }

    #[tokio::test]
    async fn events_before_stop_are_stored() {
        let directory = tempfile::tempdir().unwrap();
        let control = console(directory.path()).await;
        // The event of the start.
        control.monitor.events.flush(Duration::from_secs(120)).await;
        happen(&control, 300);
        // Some may already be stored.
        let waiting = control.monitor.events.flush(Duration::ZERO).await;
        assert!((1..=300).contains(&waiting), "{waiting}");
        let unsaved = control.monitor.events.flush(Duration::from_secs(120)).await;
        assert_eq!(unsaved, 0);
        happen(&control, 10);
        control.stop().await;
        let stop = stop_of(directory.path()).await;
        let reported = stop
            .seen
            .get("events_not_kept")
            .and_then(serde_json::Value::as_u64);
        // A machine that is too slow to store them before the stop reports their number instead.
        let kept = stored(directory.path()).await;
        assert!(kept + reported.unwrap_or(0) >= 311, "{kept} {reported:?}");
    }

    #[tokio::test]
    async fn stop_entry_counts_lost_events() {
        let directory = tempfile::tempdir().unwrap();
        let control = console(directory.path()).await;
        happen(&control, QUEUE + 7);
        control.stop().await;
        let stop = stop_of(directory.path()).await;
        let reported = stop.seen["events_not_kept"].as_u64().unwrap();
        assert!(reported >= 7, "{reported}");
        assert!(stop.text.contains("could not be saved"), "{}", stop.text);
    }
}
