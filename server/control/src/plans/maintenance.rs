//! Maintenance: answers "may I stop this now?", and reserves the answer. `verdicts` decides, `grant` reserves,
//! and `watch` waits for the turn and for the members' return.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use parking_lot::Mutex;
use quorate_audit_log::Draft;
use quorate_audit_report::RecordedJob;
use quorate_domain::{maintenance, maintenance::Sighting};
use quorate_model::{
    ClusterName, Maintenance, MaintenanceEnd, MaintenanceTarget, MemberId, Permission, Reservation,
    Verb,
    audit::{AuditAction, EntryKind, Outcome},
};
use serde_json::json;

use super::store::WorkTable;
use crate::{
    Changes, ControlError, Core, Monitor, Operator, Page, Result, approvals::Requester,
    base::detached, monitor::ClusterMonitor, plans::store::WorkRow,
};

mod grant;
mod hosts;
mod locks;
mod members;
mod preview;
mod request;
mod transfer;
mod verdicts;
mod watch;

pub(super) use grant::is_failed_transfer;
pub(super) use verdicts::{PREVIEW_TEST, finish_test};

/// Each failed move of leadership may cost an election, so a request is not repeated without end.
pub(super) const MAX_FAILED_TRANSFERS: u32 = 4;
pub(super) const SHORTEST_MS: u64 = 60_000;
/// For anything longer, change the membership.
pub(super) const LONGEST_MS: u64 = 7 * 24 * 3_600_000;

/// Maintenance of members, zones and hosts.
#[derive(Clone)]
pub struct Maintenances {
    core: Arc<Core>,
    monitor: Monitor,
    changes: Changes,
    table: WorkTable,
    /// By ID, so in the order of arrival. Reservations are published under this lock.
    open: Arc<Mutex<BTreeMap<String, OpenMaintenance>>>,
    restart_tests: Arc<hosts::RestartTests>,
}

/// A maintenance that has not ended.
struct OpenMaintenance {
    maintenance: Maintenance,
    /// It is being granted: its members count as stopped already.
    is_reserved: bool,
    queue_status: QueueStatus,
    failed_transfers: u32,
    /// Held by the task or the request that changes it.
    requester: Arc<tokio::sync::Mutex<Requester>>,
}

/// Whether a request that is not granted yet keeps its position in the queue.
#[derive(Clone, Copy, PartialEq, Eq)]
enum QueueStatus {
    Waiting,
    /// Its last attempt failed, so it must not keep younger requests waiting.
    Retrying,
}

impl Maintenances {
    pub(super) fn new(changes: &Changes, table: WorkTable) -> Self {
        Self {
            core: Arc::clone(&changes.core),
            monitor: changes.monitor.clone(),
            changes: changes.clone(),
            table,
            open: Arc::default(),
            restart_tests: Arc::default(),
        }
    }

    /// Shows only the members of clusters that `operator` may see.
    ///
    /// # Errors
    /// `NotFound` also if there is none; `Store`.
    pub async fn get(&self, operator: &Operator, id: &str) -> Result<Maintenance> {
        let found = self
            .find(id)
            .await?
            .and_then(|maintenance| self.shown(operator, maintenance));
        found.ok_or_else(|| ControlError::not_found("maintenance", id))
    }

    /// The maintenance that has not ended, oldest first.
    #[must_use]
    pub fn open(&self, operator: &Operator) -> Vec<Maintenance> {
        self.all_open()
            .into_iter()
            .filter_map(|maintenance| self.shown(operator, maintenance))
            .collect()
    }

    /// Newest first. A maintenance of several clusters is listed under the first.
    ///
    /// # Errors
    /// `NotFound` also for clusters `operator` may not see; `Store`.
    pub async fn list(
        &self,
        operator: &Operator,
        cluster: Option<&str>,
        after: Option<&str>,
        limit: u32,
    ) -> Result<Page<Maintenance>> {
        let page = self
            .table
            .page::<Maintenance>(&self.monitor, operator, cluster, after, limit);
        let Page { items, next } = page.await?;
        let items = items
            .into_iter()
            .map(|saved| self.current(&saved.id).unwrap_or(saved));
        let items = items
            .filter_map(|maintenance| self.shown(operator, maintenance))
            .collect();
        Ok(Page { items, next })
    }

    /// Ends a waiting request at once, and a granted one when its members are back. Can be repeated.
    ///
    /// # Errors
    /// `NotFound`, `NotAllowed`, `Invalid`, `WrongState` for a confirmation while its plan is open or a member is
    /// down, `AuditUnavailable`, `Store`.
    pub async fn end(
        &self,
        operator: &Operator,
        id: &str,
        how: MaintenanceEnd,
    ) -> Result<Maintenance> {
        self.get(operator, id).await?;
        let clusters = self
            .find(id)
            .await?
            .map(|maintenance| clusters_of(&maintenance))
            .unwrap_or_default();
        self.require_permission(operator, &clusters, how.force, AuditAction::MaintenanceEnd)
            .await?;
        let plan = self.current(id).and_then(|maintenance| maintenance.plan);
        let has_open_plan = |cluster: &&ClusterName| {
            let monitor = self.monitor.clusters.get(cluster);
            monitor
                .zip(plan.as_deref())
                .is_some_and(|(monitor, plan)| monitor.has_open_plan(plan))
        };
        request::validate_boot_id(how.boot_id.as_deref())?;
        if let Some(cluster) = clusters.iter().find(has_open_plan) {
            if how.confirm && !how.force {
                return Err(ControlError::WrongState {
                    what: "this maintenance is a step of a plan".to_owned(),
                    hint: "Confirm or skip the step of the plan, or cancel the plan first.",
                });
            }
            // It reports that the command of the step has returned, so it needs the right to run that step.
            self.monitor
                .require_permission(
                    operator,
                    Permission::Act(Verb::Transfer),
                    Some(cluster),
                    AuditAction::MaintenanceEnd,
                )
                .await?;
        }
        if let Some(open) = self.current(id).filter(|_| how.confirm && !how.force)
            && let Some(what) = self.contradiction(&open, Sighting::against_return).await
        {
            return Err(ControlError::contradicted(
                &what,
                "Nothing was confirmed. Repeat this once the member runs. If it will not return, replace it.",
            ));
        }
        let service = self.clone();
        let caller = operator.clone();
        let own_id = id.to_owned();
        let release = async move { service.release(Some(&caller), &own_id, how).await };
        detached("ending a maintenance", release).await?;
        self.get(operator, id).await
    }

    pub(super) async fn confirm_restart(&self, operator: &Operator, id: &str) -> Result<()> {
        self.release(Some(operator), id, MaintenanceEnd::CONFIRM)
            .await
    }

    /// A client is about to run the command of a plan's step. What has happened before proves nothing, unless it
    /// continues an earlier command.
    pub(super) async fn begin_command(
        &self,
        id: &str,
        is_continued: bool,
        boot_id: Option<String>,
    ) -> Result<()> {
        request::validate_boot_id(boot_id.as_deref())?;
        let ended = || ControlError::WrongState {
            what: "the maintenance of this step has ended".to_owned(),
            hint: "Do not stop the member. Read the plan again to see its state.",
        };
        let lock = self.lock_of(id).ok_or_else(ended)?;
        let requester = lock.lock().await;
        let mut open = self.current(id).ok_or_else(ended)?;
        if is_continued {
            // It must not end while the command may still stop the member.
            open.released_at = None;
            open.request.boot_id = open.request.boot_id.or(boot_id);
        } else {
            self.begin_proof(&mut open).await;
            open.request.boot_id = boot_id;
        }
        self.update(open, &requester, None).await
    }

    /// The plan has accepted the restart, so its maintenance may end.
    pub(super) async fn finish_step(&self, id: &str) -> Result<()> {
        let Some(lock) = self.lock_of(id) else {
            return Ok(());
        };
        let requester = lock.lock().await;
        let Some(mut open) = self.current(id) else {
            return Ok(());
        };
        open.released_at.get_or_insert(self.core.now());
        self.update(open, &requester, None).await
    }

    /// Without a caller, a plan releases it.
    pub(super) async fn release(
        &self,
        by: Option<&Operator>,
        id: &str,
        how: MaintenanceEnd,
    ) -> Result<()> {
        let Some(lock) = self.lock_of(id) else {
            return Ok(());
        };
        let requester = lock.lock().await;
        let Some(mut maintenance) = self.current(id) else {
            return Ok(());
        };
        if how.failed {
            let what = "The caller reports that its work has failed or was interrupted.";
            let mut entry = draft(by, AuditAction::MaintenanceWorkFailed, &maintenance, what);
            entry.outcome = Some(Outcome::Failed);
            return self.update(maintenance, &requester, Some(entry)).await;
        }
        let before = maintenance.clone();
        let now = self.core.now();
        maintenance::release(&mut maintenance, &how, now);
        let (action, what) = match (maintenance.is_granted(), how) {
            (false, _) => (
                AuditAction::MaintenanceEnded,
                "It was withdrawn before its turn.",
            ),
            (true, MaintenanceEnd { force: true, .. }) => {
                (AuditAction::MaintenanceEnded, "It was ended by force.")
            }
            _ if maintenance == before => return Ok(()),
            (true, MaintenanceEnd { confirm: true, .. }) => (
                AuditAction::MaintenanceReleased,
                "No restart is pending. It ends when the members are back.",
            ),
            (true, how) if how.restarted => (
                AuditAction::MaintenanceReleased,
                "The caller reports a restart. It ends when the members are back.",
            ),
            (true, _) if maintenance::is_reboot_reported(&maintenance) => (
                AuditAction::MaintenanceReleased,
                "The caller reports that the host has rebooted. It ends when the members are back.",
            ),
            (true, _) => (
                AuditAction::MaintenanceReleased,
                "It ends when the members are back.",
            ),
        };
        maintenance.waiting_for = None;
        if action == AuditAction::MaintenanceEnded {
            maintenance.ended_at = Some(now);
            maintenance.outcome = Some(what.to_owned());
            maintenance.waiting_for = None;
        }
        let entry = draft(by, action, &maintenance, what);
        self.update(maintenance, &requester, Some(entry)).await
    }

    /// The open maintenance of a step of a plan.
    pub(super) fn of_step(&self, holder: &str) -> Option<String> {
        let open = self.open.lock();
        let found = open
            .values()
            .map(|entry| &entry.maintenance)
            .filter(|maintenance| maintenance.plan.is_some())
            .find(|maintenance| {
                maintenance.request.holder.as_deref() == Some(holder) && maintenance.is_granted()
            });
        found.map(|maintenance| maintenance.id.clone())
    }

    /// Without a permission check.
    pub(super) async fn find(&self, id: &str) -> Result<Option<Maintenance>> {
        match self.current(id) {
            Some(open) => Ok(Some(open)),
            None => self.table.by_id(id).await,
        }
    }

    /// Reads the open maintenance. Its members count as stopped from now on.
    pub(crate) async fn load(&self) -> Result<()> {
        for (maintenance, requester) in self.table.open::<Maintenance>().await? {
            let entry = OpenMaintenance::new(maintenance.clone(), requester);
            self.open.lock().insert(maintenance.id.clone(), entry);
            self.show(maintenance);
        }
        Ok(())
    }

    /// Continues what [`Maintenances::load`] has read.
    pub(crate) fn continue_loaded(&self) {
        for maintenance in self.all_open() {
            self.core.loops.spawn(self.clone().watch(maintenance.id));
        }
    }

    async fn require_permission(
        &self,
        operator: &Operator,
        clusters: &[ClusterName],
        force: bool,
        action: AuditAction,
    ) -> Result<()> {
        let permission = if force {
            Permission::ForceMaintenance
        } else {
            Permission::Maintain
        };
        for cluster in clusters {
            if !self.monitor.sees(operator, cluster) {
                // The refusal must not name it.
                self.changes
                    .access
                    .not_allowed(operator, permission, action, None)
                    .await;
                return Err(hidden_cluster());
            }
            self.monitor
                .require_permission(operator, permission, Some(cluster), action)
                .await?;
        }
        Ok(())
    }

    fn shown(&self, operator: &Operator, mut maintenance: Maintenance) -> Option<Maintenance> {
        let all = maintenance.members.len();
        let target = shown_target(&maintenance);
        maintenance
            .members
            .retain(|member| self.monitor.sees(operator, &member.cluster));
        if maintenance.members.len() < all {
            // They may name members of the other clusters.
            maintenance.waiting_for = None;
            maintenance.warnings = Vec::new();
            maintenance.request.target = target;
        }
        maintenance.state = maintenance::state_at(&maintenance, self.core.now());
        (!maintenance.members.is_empty()).then_some(maintenance)
    }

    pub(crate) fn all_open(&self) -> Vec<Maintenance> {
        self.open
            .lock()
            .values()
            .map(|entry| entry.maintenance.clone())
            .collect()
    }

    fn current(&self, id: &str) -> Option<Maintenance> {
        self.open
            .lock()
            .get(id)
            .map(|entry| entry.maintenance.clone())
    }

    fn lock_of(&self, id: &str) -> Option<Arc<tokio::sync::Mutex<Requester>>> {
        self.open
            .lock()
            .get(id)
            .map(|entry| Arc::clone(&entry.requester))
    }

    /// Writes the audit entry, saves `maintenance`, and shows it. After an error, the old state applies.
    async fn update(
        &self,
        mut maintenance: Maintenance,
        requester: &Requester,
        draft: Option<Draft>,
    ) -> Result<()> {
        maintenance.state = maintenance::state_at(&maintenance, self.core.now());
        let mut clusters = clusters_of(&maintenance).into_iter();
        let cluster = clusters.next().unwrap_or_default();
        // The log of each cluster must be complete.
        for (other, draft) in clusters.zip(draft.iter().cycle()) {
            self.core
                .log
                .append(for_cluster(draft.clone(), &maintenance, &other))
                .await?;
        }
        let draft = draft.map(|draft| for_cluster(draft, &maintenance, &cluster));
        let row = WorkRow::Maintenance(&maintenance, &cluster);
        self.table
            .record_and_save(&self.core, draft, row, requester)
            .await?;
        self.show(maintenance);
        Ok(())
    }

    fn show(&self, maintenance: Maintenance) {
        if let Some(before) = self.current(&maintenance.id) {
            super::activity::record_maintenance(&self.monitor, &before, &maintenance);
        }
        self.edit(&maintenance.id.clone(), |entry| {
            entry.maintenance = maintenance
        });
    }

    /// Changes an entry, and gives its clusters their reservations. It is removed once it has ended.
    fn edit(&self, id: &str, edit: impl FnOnce(&mut OpenMaintenance)) {
        let mut open = self.open.lock();
        let Some(entry) = open.get_mut(id) else {
            return;
        };
        let mut clusters = clusters_of(&entry.maintenance);
        edit(entry);
        clusters.extend(clusters_of(&entry.maintenance));
        if entry.maintenance.ended_at.is_some() {
            open.remove(id);
        }
        for monitor in clusters
            .iter()
            .filter_map(|cluster| self.monitor.clusters.get(cluster))
        {
            show_reservations(&open, &monitor);
        }
        self.core.tick();
    }

    /// For a cluster that a reload has added.
    pub(crate) fn show_in(&self, monitor: &ClusterMonitor) {
        show_reservations(&self.open.lock(), monitor);
    }
}

fn show_reservations(open: &BTreeMap<String, OpenMaintenance>, monitor: &ClusterMonitor) {
    let reservations = open
        .values()
        .flat_map(|entry| entry.reservations(monitor.name()));
    monitor.set_maintenance(reservations.collect());
}

impl OpenMaintenance {
    fn new(maintenance: Maintenance, requester: Requester) -> Self {
        Self {
            maintenance,
            is_reserved: false,
            queue_status: QueueStatus::Waiting,
            failed_transfers: 0,
            requester: Arc::new(tokio::sync::Mutex::new(requester)),
        }
    }

    fn reservations<'a>(
        &'a self,
        cluster: &'a ClusterName,
    ) -> impl Iterator<Item = Reservation> + 'a {
        let maintenance = &self.maintenance;
        maintenance
            .members
            .iter()
            .filter(move |member| {
                (self.is_reserved || maintenance.is_granted())
                    && member.cluster == *cluster
                    && !member.is_removed
            })
            .map(|member| Reservation {
                id: maintenance.id.clone(),
                member: member.id.clone(),
                reason: maintenance.request.reason.clone(),
                by: maintenance.requested_by.name.clone(),
                until: maintenance.until,
            })
    }
}

fn hidden_cluster() -> ControlError {
    ControlError::NotAllowed {
        needs: "maintainer on all clusters of this host".to_owned(),
    }
}

/// By name, which is the order in which their locks are taken.
fn clusters_of(maintenance: &Maintenance) -> Vec<ClusterName> {
    let mut clusters: Vec<ClusterName> = maintenance
        .members
        .iter()
        .map(|member| member.cluster.clone())
        .collect();
    clusters.sort();
    clusters.dedup();
    clusters
}

/// An audit entry about `maintenance`: by `operator`, or by Quorate.
fn draft(
    operator: Option<&Operator>,
    action: AuditAction,
    maintenance: &Maintenance,
    what: &str,
) -> Draft {
    let text = format!("Maintenance of {}: {what}", maintenance.title);
    let mut draft = match operator {
        Some(operator) => Draft::by(operator, EntryKind::Console, action, text),
        None => Draft::console(action, text),
    };
    draft.outcome = Some(Outcome::Succeeded);
    draft.ticket.clone_from(&maintenance.request.ticket);
    draft
}

/// The entry for the log of one cluster, whose readers may not see the others. `seen` of `draft` has a part
/// for each cluster.
fn for_cluster(mut draft: Draft, about: &Maintenance, cluster: &ClusterName) -> Draft {
    let members: Vec<_> = about
        .members
        .iter()
        .filter(|member| member.cluster == *cluster)
        .collect();
    draft.cluster = Some(cluster.clone());
    if let [only] = members.as_slice() {
        draft.member = Some(only.id.clone());
    }
    draft.seen = draft
        .seen
        .get(cluster.as_str())
        .cloned()
        .unwrap_or_default();
    draft.sent = json!({
        "maintenance": about.id, "members": members, "expect": about.request.expect, "until": about.until,
        "plan": about.plan, "job": RecordedJob::of_maintenance(about, cluster),
    });
    draft
}

/// The target for people. One that reaches into other clusters is shown by its hosts, because their readers
/// may not see the cluster that it names.
fn shown_target(stop: &Maintenance) -> MaintenanceTarget {
    let named = stop.members.iter().filter(|member| !member.is_neighbor);
    match &stop.request.target {
        target
            if target.cluster().is_some()
                && stop.members.iter().any(|member| member.is_neighbor) =>
        {
            let hosts: BTreeSet<&str> = named.map(|member| member.host.as_str()).collect();
            MaintenanceTarget::Host {
                host: Vec::from_iter(hosts).join(", "),
            }
        }
        MaintenanceTarget::Members { cluster, .. } => MaintenanceTarget::Members {
            cluster: cluster.clone(),
            members: named.map(|member| member.label().to_owned()).collect(),
        },
        other => other.clone(),
    }
}

fn has_member(stop: &Maintenance, cluster: &ClusterName, id: &MemberId) -> bool {
    stop.members
        .iter()
        .any(|member| member.cluster == *cluster && member.id == *id)
}
