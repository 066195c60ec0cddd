//! The registry of clusters, their polling, lineage and activity. Does not depend on changes.

use std::sync::Arc;

use parking_lot::Mutex;
use quorate_database::Reserve;

use crate::{Access, Core};

pub(crate) mod activity;
mod cluster_client;
mod cluster_metrics;
pub(crate) mod clusters;
pub(crate) mod diagnosis;
pub(crate) mod events;
mod groups;
pub(crate) mod host_outages;
pub(crate) mod hosts;
mod installations;
pub(crate) mod issues;
pub(crate) mod join_rules;
pub(crate) mod known_addresses;
pub(crate) mod lock;
pub(crate) mod member_details;
pub(crate) mod member_names;
pub(crate) mod poll_summary;
pub(crate) mod states;
pub(crate) mod store;
pub(crate) mod viewers;
pub(crate) mod watch;
mod work;

use clusters::Registry;
use events::EventLog;
use issues::{FailingReceivers, KnownIssues, ReloadStatus};
use store::ClusterTable;
pub(crate) use watch::{ClusterMonitor, POLL_WAIT};

/// The monitored clusters: status, activity and issues.
#[derive(Clone)]
pub struct Monitor {
    pub(crate) core: Arc<Core>,
    pub(crate) access: Access,
    /// The registry: all configured clusters.
    pub(crate) clusters: Arc<Registry>,
    pub(crate) host_addresses: Arc<hosts::HostAddresses>,
    pub(crate) away_members: Arc<host_outages::AwayMembers>,
    pub(crate) events: Arc<EventLog>,
    pub(crate) states: Arc<states::StateLog>,
    pub(crate) cluster_table: ClusterTable,
    pub(crate) poll_pace: Arc<watch::PollPace>,
    pub(crate) lock_holder: Arc<lock::LockHolder>,
    pub(crate) identities: Arc<watch::Identities>,
    /// Issues of Quorate itself.
    pub(crate) known_issues: Arc<KnownIssues>,
    /// Receivers of notifications that cannot be reached.
    pub(crate) failing_receivers: Arc<FailingReceivers>,
    /// Why the scheduled backup of Quorate fails.
    pub(crate) backup_failure: Arc<Mutex<Option<String>>>,
    pub(crate) reload_status: Arc<Mutex<ReloadStatus>>,
    /// Reserved disk space, in use while the disk is full.
    pub(crate) reserve: Arc<Reserve>,
}

/// Splits `cluster/group`; names of clusters contain no slash.
pub(crate) fn split_group(name: &str) -> (&str, Option<&str>) {
    match name.split_once('/') {
        Some((cluster, group)) => (cluster, Some(group)),
        None => (name, None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn splits_cluster_and_group() {
        assert_eq!(split_group("many"), ("many", None));
        assert_eq!(split_group("many/a/b"), ("many", Some("a/b")));
    }
}
