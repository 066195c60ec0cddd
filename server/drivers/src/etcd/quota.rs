//! The quota of each member's store. Before 3.6, etcd reports it only on its metrics page. That page is
//! long, so polls read it rarely.
//!
//! The same page shows whether the member's Raft has it as a learner. In versions from before May 2026,
//! `etcdctl member update` lists a learner as a voter without making it one (etcd issue 21694).

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use futures::future::join_all;
use quorate_model::MemberId;
use url::Url;

use super::{Etcd, probe::NodeResponse};

const METRIC: &str = "etcd_server_quota_backend_bytes ";
const LEARNER_LINE: &str = "etcd_server_is_learner 1";
const READ_EVERY: Duration = Duration::from_secs(60);

/// The quotas that were read from metrics.
#[derive(Default)]
pub(super) struct Quotas {
    members: BTreeMap<MemberId, Quota>,
}

struct Quota {
    url: Url,
    /// When it was last requested, successfully or not.
    requested: Option<Instant>,
    bytes: Option<u64>,
    /// By its status.
    is_listed_as_learner: bool,
    /// By its metrics, which were read since that last changed.
    is_learner: bool,
}

impl Quota {
    const fn unread(url: Url, is_listed_as_learner: bool) -> Self {
        Self {
            url,
            requested: None,
            bytes: None,
            is_listed_as_learner,
            is_learner: false,
        }
    }
}

impl Quotas {
    /// Keeps the members that answer and report no quota in their status.
    pub fn update_members(&mut self, own: &[&NodeResponse]) {
        for node in own.iter().filter(|node| node.answered()) {
            let status = node.reported.status.as_ref();
            let (Some(id), Some(status)) = (&node.confirmed_id, status) else {
                continue;
            };
            if status.quota_bytes != 0 {
                self.members.remove(id);
                continue;
            }
            let unread = || Quota::unread(node.url.clone(), status.is_learner);
            let quota = self.members.entry(id.clone()).or_insert_with(unread);
            if quota.is_listed_as_learner != status.is_learner {
                *quota = Quota {
                    bytes: quota.bytes,
                    ..unread()
                };
            }
            quota.url.clone_from(&node.url);
        }
        let is_known = |id: &MemberId| own.iter().any(|node| node.id() == Some(id));
        self.members.retain(|id, _| is_known(id));
    }

    pub fn bytes(&self, member: &MemberId) -> Option<u64> {
        self.members.get(member)?.bytes
    }

    pub fn is_learner(&self, member: &MemberId) -> bool {
        self.members
            .get(member)
            .is_some_and(|known| known.is_learner)
    }

    /// The members whose quota is to be read now. They are not due again for a minute.
    fn start_reading_due(&mut self, now: Instant) -> Vec<(MemberId, Url)> {
        let is_due = |quota: &Quota| {
            let requested = quota.requested;
            requested.is_none_or(|at| now.saturating_duration_since(at) >= READ_EVERY)
        };
        let due = self.members.iter_mut().filter(|(_, quota)| is_due(quota));
        due.map(|(id, quota)| {
            quota.requested = Some(now);
            (id.clone(), quota.url.clone())
        })
        .collect()
    }
}

impl Etcd {
    /// Reads the quotas that are due.
    pub(super) async fn refresh_quotas(&self, wait: Duration) {
        let due = {
            let mut state = self.cluster.state();
            state.memory.quotas.start_reading_due(Instant::now())
        };
        let read = due.into_iter().map(|(id, url)| async move {
            let page = self.read_metrics(&url, wait).await?;
            Some((
                id,
                parse(&page)?,
                page.lines().any(|line| line == LEARNER_LINE),
            ))
        });
        let found = join_all(read).await;
        let quotas = &mut self.cluster.state().memory.quotas;
        for (id, bytes, is_learner) in found.into_iter().flatten() {
            if let Some(quota) = quotas.members.get_mut(&id) {
                quota.bytes = Some(bytes);
                quota.is_learner = is_learner;
            }
        }
    }
}

/// The quota in bytes. Metrics are decimal numbers, large ones with an exponent.
fn parse(page: &str) -> Option<u64> {
    let mut lines = page.lines();
    let value = lines.find_map(|line| line.strip_prefix(METRIC))?;
    let value: f64 = value.trim().parse().ok()?;
    format!("{value:.0}").parse().ok()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn parses_quota_with_exponent() {
        let page =
            |value: &str| format!("# TYPE {METRIC}gauge\n{METRIC}{value}\netcd_server_version 1\n");
        assert_eq!(parse(&page("2.147483648e+09")), Some(2_147_483_648));
        assert_eq!(parse(&page("3e+06")), Some(3_000_000));
        for bad in ["", "-1", "NaN", "1e400"] {
            assert_eq!(parse(&page(bad)), None, "{bad}");
        }
        assert_eq!(parse(""), None);
    }

    #[test]
    fn reads_each_quota_once_a_minute() {
        let now = Instant::now();
        let mut quotas = Quotas::default();
        let quota = Quota::unread(Url::parse("http://a:2379").unwrap(), false);
        quotas.members.insert("a".into(), quota);
        assert_eq!(quotas.start_reading_due(now).len(), 1);
        let later = |seconds| now + Duration::from_secs(seconds);
        assert!(quotas.start_reading_due(later(59)).is_empty());
        assert_eq!(quotas.start_reading_due(later(60)).len(), 1);
    }
}
