//! The registry of clusters, their polling, history and activity. Does not depend on changes.

use std::{collections::BTreeMap, sync::Arc};

use quorate_database::Reserve;
use quorate_domain::cluster::ClusterName;

use crate::{Access, Core};

mod cluster_client;
mod cluster_metrics;
pub(crate) mod clusters;
pub(crate) mod diagnosis;
pub(crate) mod events;
mod groups;
pub(crate) mod join_rules;
pub(crate) mod member_names;
pub(crate) mod problems;
pub(crate) mod store;
pub(crate) mod viewers;
pub(crate) mod watch;
mod work;

use events::EventLog;
use problems::{FailingReceivers, KnownProblems};
use store::ClusterTable;
pub(crate) use watch::{ClusterMonitor, POLL_WAIT};

/// The monitored clusters: status, activity and problems.
#[derive(Clone)]
pub struct Monitor {
    pub(crate) core: Arc<Core>,
    pub(crate) access: Access,
    /// The registry: all configured clusters.
    pub(crate) clusters: Arc<BTreeMap<ClusterName, Arc<ClusterMonitor>>>,
    pub(crate) events: Arc<EventLog>,
    pub(crate) cluster_table: ClusterTable,
    pub(crate) poll_slots: Arc<watch::PollSlots>,
    pub(crate) identities: Arc<watch::Identities>,
    /// Problems of Quorate itself.
    pub(crate) known_problems: Arc<KnownProblems>,
    /// Receivers of notifications that cannot be reached.
    pub(crate) failing_receivers: Arc<FailingReceivers>,
    /// Reserved disk space, in use while the disk is full.
    pub(crate) reserve: Arc<Reserve>,
}
