//! The state of a cluster as its members show it to a client, and what makes one state worse than another.

use std::time::Duration;

use futures::future::join_all;
use quorate_test_base::wait;
use tokio::time::{sleep, timeout};

use super::{AccidentSubject, probe::Probe};

/// A cluster without an acknowledged write for this long rejects writes.
const RECENT: Duration = Duration::from_secs(5);
/// A working member stores a write within this time.
const REPLICATION: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub struct Reality {
    /// The members that store new writes; none if the cluster rejects writes.
    pub working: Vec<usize>,
    /// The newest acknowledged writes. Without a quorum they may exist only on disks.
    keys: Vec<String>,
}

impl Reality {
    pub async fn measure<S: AccidentSubject>(subject: &S, probe: &Probe) -> Self {
        let keys = probe.newest_keys(RECENT);
        let working = if probe.has_written_within(RECENT) {
            members_with_any(subject, probe, &keys).await
        } else {
            Vec::new()
        };
        Self { working, keys }
    }

    /// How the cluster is worse than in this state, if it does not recover by itself.
    pub async fn harm<S: AccidentSubject>(&self, subject: &S, probe: &Probe) -> Option<String> {
        let limit = wait::within(subject.times().recovery).every_ms(500);
        let check = async || self.harm_now(subject, probe).await.map_or(Ok(()), Err);
        wait::try_for_ok("the recovery", limit, check).await.err()
    }

    async fn harm_now<S: AccidentSubject>(&self, subject: &S, probe: &Probe) -> Option<String> {
        let before = &self.working;
        let now = Self::measure(subject, probe).await.working;
        if now.is_empty() {
            return (!before.is_empty()).then(|| "writes fail now".to_owned());
        }
        if now.len() < before.len() {
            return Some(format!("the members {before:?} worked, now only {now:?}"));
        }
        for key in &self.keys {
            let members = members_with_any(subject, probe, std::slice::from_ref(key)).await;
            if members.is_empty() {
                return Some(format!("no member has the acknowledged write {key}"));
            }
        }
        None
    }
}

async fn members_with_any<S: AccidentSubject>(
    subject: &S,
    probe: &Probe,
    keys: &[String],
) -> Vec<usize> {
    let acknowledged = probe.acknowledged();
    let waits = (0..3).map(|member| async move {
        let stored = wait_for_any(subject, member, keys, acknowledged);
        timeout(REPLICATION, stored).await.ok().map(|()| member)
    });
    join_all(waits).await.into_iter().flatten().collect()
}

async fn wait_for_any<S: AccidentSubject>(
    subject: &S,
    member: usize,
    keys: &[String],
    acknowledged: u64,
) {
    loop {
        for key in keys {
            if subject.has_write(member, key, acknowledged).await {
                return;
            }
        }
        sleep(Duration::from_millis(100)).await;
    }
}
