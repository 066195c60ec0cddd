//! Programs with many groups: the list of groups, and each group as a cluster of its own. A group
//! has its own monitor only while someone views it; otherwise its hosts report on it in bulk.

use std::{
    sync::{Arc, PoisonError, RwLock},
    time::Duration,
};

use quorate_audit_log::MAX_PAGE_SIZE;
use quorate_domain::groups::GroupTable;
use quorate_model::{Action, Class, ClusterName, ClusterView, GroupRow, Timestamp, capability};

use super::{
    ClusterMonitor, POLL_WAIT,
    cluster_client::ClusterClient,
    split_group,
    watch::{self, GroupMonitors, MAX_POLL_AGE_MS, NeededBy, POLL_TIMEOUT},
};
use crate::{ControlError, Monitor, Operator, Page, Result};

/// How often a group's monitor checks whether anyone still views the group.
const USE_CHECK_INTERVAL: Duration = Duration::from_secs(5);

impl Monitor {
    /// Whether a cluster is a multi-group program, as far as known.
    #[must_use]
    pub fn is_multi_group(&self, cluster: &ClusterName) -> bool {
        let monitor = self.clusters.get(cluster);
        monitor.is_some_and(|monitor| monitor.client.groups().is_some())
    }

    /// One page of a program's groups by name, starting after the group `after`: those of `class`
    /// whose name or leader contains `q`.
    ///
    /// # Errors
    /// `NotFound` for clusters that `operator` may not see, and for single-group clusters.
    pub async fn groups(
        &self,
        operator: &Operator,
        cluster: &str,
        class: Option<Class>,
        q: Option<&str>,
        after: Option<&str>,
        limit: u32,
    ) -> Result<Page<GroupRow>> {
        let monitor = self.visible(operator, cluster)?;
        monitor.mark_viewed();
        if monitor
            .age(self.core.now())
            .is_none_or(|age| age > MAX_POLL_AGE_MS)
        {
            monitor.refresh(POLL_TIMEOUT).await;
        }
        let groups = group_table(&monitor)?;
        let groups = groups.read().unwrap_or_else(PoisonError::into_inner);
        let page_size = usize::try_from(limit.clamp(1, MAX_PAGE_SIZE)).unwrap_or(usize::MAX);
        let (items, next) = groups.page(class, q, after, page_size, self.core.now());
        Ok(Page { items, next })
    }

    /// The current view of one group, as a cluster of its own; polls first if the last poll is
    /// older than a second.
    ///
    /// # Errors
    /// `NotFound` for clusters that `operator` may not see, for single-group clusters, and for groups
    /// that no host has reported; `TooManyWatched`.
    pub async fn group_view(
        &self,
        operator: &Operator,
        cluster: &str,
        group: &str,
    ) -> Result<ClusterView> {
        let monitor = self.group(operator, cluster, group).await?;
        Ok(self.fresh(&monitor).await)
    }

    async fn group(
        &self,
        operator: &Operator,
        cluster: &str,
        group: &str,
    ) -> Result<Arc<ClusterMonitor>> {
        let program = self.visible(operator, cluster)?;
        program.mark_viewed();
        if program.age(self.core.now()).is_none() {
            program.refresh(POLL_TIMEOUT).await;
        }
        if !self.knows_group(&program, group)? {
            return Err(ControlError::not_found("group", group));
        }
        self.monitor_group(&program, group, NeededBy::User)
    }

    /// Whether a host has reported this group.
    ///
    /// # Errors
    /// `NotFound` for a single-group cluster.
    pub(crate) fn knows_group(&self, program: &ClusterMonitor, group: &str) -> Result<bool> {
        let groups = group_table(program)?;
        let groups = groups.read().unwrap_or_else(PoisonError::into_inner);
        Ok(groups.row(group).is_some())
    }

    /// The target of a change: the cluster, or one group of a multi-group program.
    ///
    /// # Errors
    /// `NotFound`; `Invalid` if the program runs many groups and none is named.
    pub(crate) async fn changeable(
        &self,
        operator: &Operator,
        cluster: &str,
        group: Option<&str>,
    ) -> Result<Arc<ClusterMonitor>> {
        if let Some(group) = group {
            return self.group(operator, cluster, group).await;
        }
        let monitor = self.visible(operator, cluster)?;
        // A replaced program is accepted as a whole, and refuses everything else.
        if monitor.client.groups().is_some() && !monitor.is_replaced() {
            return Err(ControlError::invalid(
                "this program runs many groups, and `group` is missing",
                "Send the name of the group to change as `group`.",
            ));
        }
        Ok(monitor)
    }

    /// Like [`Monitor::changeable`], but a program with many groups may take a snapshot or be
    /// recovered as a whole.
    pub(crate) async fn target_of(
        &self,
        operator: &Operator,
        cluster: &str,
        group: Option<&str>,
        action: &Action,
    ) -> Result<Arc<ClusterMonitor>> {
        let program = self.visible(operator, cluster)?;
        let is_of_whole = match action {
            Action::Snapshot => !program.keeps_snapshots(),
            Action::Recover { .. } => true,
            _ => false,
        };
        if group.is_none() && is_of_whole {
            return Ok(program);
        }
        self.changeable(operator, cluster, group).await
    }

    /// The current view; polls first if the last poll is older than a second.
    pub(crate) async fn fresh(&self, monitor: &ClusterMonitor) -> ClusterView {
        monitor.mark_viewed();
        let view = monitor.view(self.core.now());
        if view.age_ms.is_some_and(|age| age <= MAX_POLL_AGE_MS) {
            return view;
        }
        monitor.refresh(POLL_TIMEOUT).await;
        monitor.view(self.core.now())
    }

    /// The view for a decision about a change: like [`Monitor::fresh`], and nothing in it is from an
    /// earlier poll.
    pub(crate) async fn view_for_change(&self, monitor: &ClusterMonitor) -> ClusterView {
        monitor.mark_viewed();
        self.refresh_lock(monitor).await;
        if !monitor.is_recently_complete() {
            monitor.poll(POLL_WAIT).await;
        }
        monitor.view(self.core.now())
    }

    /// For Quorate's own use, whether or not anyone views it: the monitor of a cluster, or of a
    /// group, even if no host has reported that group yet.
    pub(crate) fn monitor_of(
        &self,
        cluster: &ClusterName,
        group: Option<&str>,
    ) -> Option<Arc<ClusterMonitor>> {
        let program = self.clusters.get(cluster)?;
        match group {
            None => Some(program),
            Some(group) => self.monitor_group(&program, group, NeededBy::System).ok(),
        }
    }

    /// The monitor of a cluster, or of one group (`cluster/group`), for a client that follows it.
    ///
    /// # Errors
    /// `NotFound` also for clusters `operator` may not see; `TooManyWatched`.
    pub(crate) fn followed(&self, operator: &Operator, name: &str) -> Result<Arc<ClusterMonitor>> {
        let (cluster, group) = split_group(name);
        let program = self.visible(operator, cluster)?;
        match group {
            None => Ok(program),
            Some(group) => self.monitor_group(&program, group, NeededBy::User),
        }
    }

    fn monitor_group(
        &self,
        program: &Arc<ClusterMonitor>,
        group: &str,
        needed_by: NeededBy,
    ) -> Result<Arc<ClusterMonitor>> {
        let now = self.core.now();
        let on_evict = |group: &str, monitor: &ClusterMonitor| {
            GroupMonitors::hand_back(program, group, monitor, now)
        };
        program.groups.monitor(group, needed_by, on_evict, || {
            let driver = program.client.group(group)?;
            let monitor = Arc::new(ClusterMonitor::of_group(
                program,
                group,
                ClusterClient::new(driver),
            ));
            let run = run(self.clone(), Arc::clone(program), Arc::clone(&monitor));
            self.core.loops.spawn(run);
            Some(monitor)
        })
    }

    /// Passes the former voters of a recovered group to its program, which is polled even while nobody views
    /// the group.
    pub(crate) fn pass_former_voters_to_program(&self, monitor: &ClusterMonitor) {
        let recovery = monitor.state.read().memory.lineage.recovery.clone();
        if let Some(group) = &monitor.group
            && let Some(recovery) = recovery
            && let Some(program) = self.clusters.get(monitor.name())
        {
            program
                .state
                .write()
                .memory
                .lineage
                .add_recovered_group(group, &recovery);
            program.save_lineage();
        }
    }

    /// A group that was not monitored during a recovery of its program does not know its former voters. It
    /// takes over those that run with an old replica of it, and are not among its members.
    pub(crate) fn take_former_voters_from_program(&self, monitor: &ClusterMonitor) {
        let Some(group) = &monitor.group else {
            return;
        };
        let Some(program) = self.clusters.get(monitor.name()) else {
            return;
        };
        let lineage = program.state.read().memory.lineage.clone();
        if let Some(recovery) = &lineage.recovery
            && recovery.covers(group)
            && let Some(membership) = monitor.membership()
            && let Some(table) = program.client.groups()
        {
            let addresses = lineage.former_addresses();
            let mut voters = recovery.former_voters.clone();
            let table = table.read().unwrap_or_else(PoisonError::into_inner);
            voters.retain(|voter| {
                membership.member(&voter.id).is_none()
                    && voter
                        .api_address
                        .as_deref()
                        .is_some_and(|address| table.has_old_replica(group, address, &addresses))
            });
            drop(table);
            monitor
                .state
                .write()
                .memory
                .lineage
                .add_former_voters(&voters, recovery.at);
        }
    }
}

/// Monitors one group until nobody views it any longer. Its timeline continues from the state that
/// was saved when the group was last monitored.
async fn run(service: Monitor, program: Arc<ClusterMonitor>, monitor: Arc<ClusterMonitor>) {
    let key = monitor.key();
    let group = monitor.group.as_deref().unwrap_or_default();
    let opened = async {
        monitor.load_saved_state(&service.cluster_table).await?;
        service.events.open(&key).await
    };
    if let Err(error) = opened.await {
        tracing::warn!(group = %key, %error, "cannot read the saved state of a group");
    }
    if let Some(leader) = service.events.last_leader(&key) {
        monitor.set_last_leader(leader);
    }
    let unwanted = async {
        loop {
            tokio::select! {
                () = monitor.evicted.cancelled() => return,
                () = tokio::time::sleep(USE_CHECK_INTERVAL) => {}
            }
            share_host_addresses(&program, &monitor);
            let on_evict = |group: &str, monitor: &ClusterMonitor| {
                GroupMonitors::hand_back(&program, group, monitor, service.core.now());
            };
            if program.groups.remove_unused(group, &monitor, on_evict) {
                return;
            }
        }
    };
    watch::run_until(&service, &monitor, unwanted).await;
    if !program.groups.has(group) {
        service.events.close(&key);
    }
}

/// A group may be monitored before the program's hosts are found: this adds their addresses later.
fn share_host_addresses(program: &ClusterMonitor, monitor: &ClusterMonitor) {
    let Some(groups) = program.client.groups() else {
        return;
    };
    let groups = groups.read().unwrap_or_else(PoisonError::into_inner);
    let addresses: Vec<url::Url> = groups
        .hosts()
        .filter(|host| host.answers())
        .filter_map(|host| host.address.parse().ok())
        .collect();
    monitor.fall_back_to(addresses);
}

fn group_table(monitor: &ClusterMonitor) -> Result<Arc<RwLock<GroupTable>>> {
    monitor
        .client
        .groups()
        .ok_or_else(|| ControlError::not_found("program with groups", monitor.name().as_str()))
}

impl ClusterMonitor {
    /// Whether snapshots stay in the cluster. Those of a single group of many always do.
    pub(crate) fn keeps_snapshots(&self) -> bool {
        let state = self.state.read();
        let reported = state
            .observation
            .as_ref()
            .map(|poll| poll.capabilities.as_slice());
        capability::keeps_snapshots(self.registration().kind, reported.unwrap_or_default())
    }

    /// Adds what the groups contribute to a program's view.
    pub(crate) fn with_groups(&self, mut view: ClusterView, now: Timestamp) -> ClusterView {
        view.group.clone_from(&self.group);
        if let Some(groups) = self.client.groups() {
            let groups = groups.read().unwrap_or_else(PoisonError::into_inner);
            quorate_domain::groups::with_groups(&mut view, &groups, now);
            if let Some(policy) = &self.registration().policy {
                quorate_domain::policy::add_conflict_of_program(&mut view, policy);
            }
        }
        view
    }
}
