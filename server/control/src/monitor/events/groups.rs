//! Timelines of groups: in memory while someone views the group, always in the store.
//!
//! Hosts may report very many events at once. They are written in batches, and only a few batches
//! may be queued; callers that check [`EventLog::room`] first lose nothing.

use std::collections::VecDeque;

use quorate_model::{ClusterName, Event, EventContext, EventKind, Timestamp};

use super::{EventLog, IN_MEMORY};
use crate::{Result, monitor::poll_summary::LeaderAndTerm};

/// Events in one transaction.
const BATCH: usize = 256;
/// Queued events of groups that nobody views: about 1 MB.
const QUEUE_LIMIT: u64 = 4_096;
/// How long a timeline that is opened waits for queued events.
const FLUSH_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(5);

impl EventLog {
    /// How many events of groups that nobody views may be added now.
    pub(crate) fn room(&self) -> usize {
        let waiting = self.waiting.load(std::sync::atomic::Ordering::Relaxed);
        usize::try_from(QUEUE_LIMIT.saturating_sub(waiting)).unwrap_or(0)
    }

    /// Adds events of several timelines.
    pub(crate) fn add_all(
        &self,
        happened: impl Iterator<Item = (ClusterName, Timestamp, EventKind)>,
    ) {
        let mut recent = self.recent.lock();
        let mut events: Vec<Event> = happened
            .map(|(group, at, what)| recent.event(&group, at, what, EventContext::default()))
            .collect();
        drop(recent);
        while !events.is_empty() {
            let rest = events.split_off(events.len().min(BATCH));
            self.enqueue(std::mem::replace(&mut events, rest));
        }
    }

    /// Loads a group's timeline into memory for as long as someone views the group: the stored
    /// events, and those that arrive in the meantime.
    pub(crate) async fn open(&self, group: &ClusterName) -> Result<()> {
        self.begin(group);
        self.flush(FLUSH_TIMEOUT).await;
        let most = u32::try_from(IN_MEMORY).unwrap_or(u32::MAX);
        let known = self.table.newest(group, most).await;
        let mut recent = self.recent.lock();
        let arrived = recent.opening.remove(group).unwrap_or_default();
        let mut list = known?;
        list.extend(arrived);
        // An event after the removal of a cluster begins a timeline without the stored ones.
        list.extend(recent.by_cluster.remove(group).unwrap_or_default());
        list.sort_by_key(|event| std::cmp::Reverse(event.id));
        list.dedup_by_key(|event| event.id);
        list.truncate(IN_MEMORY);
        recent.by_cluster.insert(group.clone(), list.into());
        Ok(())
    }

    fn begin(&self, group: &ClusterName) {
        let mut recent = self.recent.lock();
        if !recent.by_cluster.contains_key(group) {
            recent.opening.insert(group.clone(), VecDeque::new());
        }
    }

    /// Drops the timeline of a group that nobody views any longer; the store has its events.
    pub(crate) fn close(&self, group: &ClusterName) {
        let mut recent = self.recent.lock();
        recent.by_cluster.remove(group);
    }

    /// The leader of the group according to its newest leader event, if the timeline is in memory
    /// and has one.
    pub(crate) fn last_leader(&self, group: &ClusterName) -> Option<LeaderAndTerm> {
        let recent = self.recent.lock();
        let list = recent.by_cluster.get(group)?;
        list.iter().find_map(|event| match &event.what {
            EventKind::LeaderAgreed { member, term } | EventKind::LeaderFound { member, term } => {
                Some(Some((member.clone(), *term)))
            }
            EventKind::LeaderLost { .. } => Some(None),
            _ => None,
        })
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use quorate_model::{MemberId, Term};

    use super::*;
    use crate::{
        base::database::Database,
        monitor::{
            events::{StoreMessage, StoreQueue},
            store::EventTable,
        },
    };

    async fn log() -> (tempfile::TempDir, EventTable, EventLog, StoreQueue) {
        let folder = quorate_test_base::stored::data_directory();
        let events = EventTable(Database::open(folder.path(), None).await.unwrap());
        let program = ClusterName::from("many");
        let (log, waiting) = EventLog::load(events.clone(), std::iter::once(&program))
            .await
            .unwrap();
        (folder, events, log, waiting)
    }

    fn agreed(group: usize) -> (ClusterName, Timestamp, EventKind) {
        let what = EventKind::LeaderAgreed {
            member: MemberId::from("host-1"),
            term: Some(Term(4)),
        };
        let name = ClusterName::from(format!("many/g{group:05}").as_str());
        (name, Timestamp::from_unix_ms(1), what)
    }

    /// Writes the queued events and returns the sizes of the batches.
    async fn write(log: &EventLog, waiting: &mut StoreQueue) -> Vec<usize> {
        let mut batches = Vec::new();
        while let Ok(order) = waiting.try_recv() {
            if let StoreMessage::Add(events) = order {
                log.table.insert(&events).await.unwrap();
                batches.push(events.len());
                log.count_written(u64::try_from(events.len()).unwrap());
            }
        }
        batches
    }

    #[tokio::test]
    async fn writes_group_events_in_batches_within_queue_limit() {
        let (_folder, stored, log, mut waiting) = log().await;
        let room = log.room();
        assert_eq!(room, 4_096);
        log.add_all((0..room).map(agreed));
        assert_eq!(log.room(), 0, "nothing more before some of it is written");
        let batches = write(&log, &mut waiting).await;
        assert_eq!(batches, [256; 16]);
        assert_eq!(log.room(), 4_096);
        let name = agreed(7).0;
        assert_eq!(stored.newest(&name, 9).await.unwrap().len(), 1);
    }

    #[tokio::test]
    async fn prunes_oldest_group_events_of_one_program_only() {
        let (_folder, stored, log, mut waiting) = log().await;
        log.add_all((0..500).map(agreed));
        let others = ["many", "many-more/g1", "man/g1", "many.b/g1"].map(ClusterName::from);
        let what = agreed(0).2;
        let other = |name: &ClusterName| (name.clone(), Timestamp::from_unix_ms(1), what.clone());
        log.add_all(others.iter().map(other));
        write(&log, &mut waiting).await;
        stored.prune_groups("many", 300).await.unwrap();
        let count = async |group: usize| stored.newest(&agreed(group).0, 9).await.unwrap().len();
        assert_eq!((count(199).await, count(200).await), (0, 1));
        assert_eq!((count(0).await, count(499).await), (0, 1));
        for name in &others {
            assert_eq!(stored.newest(name, 9).await.unwrap().len(), 1, "{name}");
        }
    }

    #[tokio::test]
    async fn event_after_removal_does_not_hide_earlier_ones() {
        let (_folder, _stored, log, mut waiting) = log().await;
        let name = ClusterName::from("many");
        let (_, at, what) = agreed(0);
        log.add(&name, at, vec![what.clone()]);
        log.close(&name);
        log.add(&name, at, vec![what]);
        write(&log, &mut waiting).await;
        // Nobody would answer a flush.
        drop(waiting);
        log.open(&name).await.unwrap();
        let events = log.newest(&[name], 9).await.unwrap();
        assert_eq!(
            events.iter().map(|event| event.id).collect::<Vec<_>>(),
            [2, 1]
        );
    }

    #[tokio::test]
    async fn opened_timeline_includes_queued_events() {
        let (_folder, stored, log, mut waiting) = log().await;
        let (name, _, _) = agreed(7);
        assert_eq!(log.last_leader(&name), None);
        log.add_all(std::iter::once(agreed(7)));
        let writing = async {
            // Like the task that writes events in production.
            while let Some(order) = waiting.recv().await {
                match order {
                    StoreMessage::Add(events) => stored.insert(&events).await.unwrap(),
                    StoreMessage::Flush(reply) => {
                        reply.send(()).unwrap();
                        return;
                    }
                }
            }
        };
        let opening = async {
            log.open(&name).await.unwrap();
        };
        tokio::join!(opening, writing);
        let led = Some(Some((MemberId::from("host-1"), Some(Term(4)))));
        assert_eq!(log.last_leader(&name), led);
        log.add_all(std::iter::once(agreed(7)));
        let names = std::slice::from_ref(&name);
        assert_eq!(log.newest(names, 9).await.unwrap().len(), 2);
        log.close(&name);
        assert_eq!(log.last_leader(&name), None);
    }
}
