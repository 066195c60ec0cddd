//! The registry of clusters, their polling, history and activity. Does not depend on changes.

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
pub(crate) mod hosts;
pub(crate) mod join_rules;
pub(crate) mod member_names;
pub(crate) mod problems;
mod registry;
pub(crate) mod states;
pub(crate) mod store;
pub(crate) mod viewers;
pub(crate) mod watch;
mod work;

use events::EventLog;
use problems::{FailingReceivers, KnownProblems, ReloadStatus};
use registry::Registry;
use store::ClusterTable;
pub(crate) use watch::{ClusterMonitor, POLL_WAIT};

/// The monitored clusters: status, activity and problems.
#[derive(Clone)]
pub struct Monitor {
    pub(crate) core: Arc<Core>,
    pub(crate) access: Access,
    /// The registry: all configured clusters.
    pub(crate) clusters: Arc<Registry>,
    pub(crate) host_addresses: Arc<hosts::HostAddresses>,
    pub(crate) events: Arc<EventLog>,
    pub(crate) states: Arc<states::StateLog>,
    pub(crate) cluster_table: ClusterTable,
    pub(crate) poll_slots: Arc<watch::PollSlots>,
    pub(crate) identities: Arc<watch::Identities>,
    /// Problems of Quorate itself.
    pub(crate) known_problems: Arc<KnownProblems>,
    /// Receivers of notifications that cannot be reached.
    pub(crate) failing_receivers: Arc<FailingReceivers>,
    /// Why the scheduled backup of Quorate fails.
    pub(crate) backup_failure: Arc<Mutex<Option<String>>>,
    pub(crate) reload_status: Arc<Mutex<ReloadStatus>>,
    /// Reserved disk space, in use while the disk is full.
    pub(crate) reserve: Arc<Reserve>,
}
