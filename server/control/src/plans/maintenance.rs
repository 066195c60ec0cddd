//! Maintenance: answers "may I stop this now?", and reserves the answer. `grant` decides, `watch` waits
//! for the turn and for the members' return.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use quorate_audit_log::Draft;
use quorate_domain::maintenance;
use quorate_model::{
    ClusterName, Maintenance, MaintenanceEnd, Permission, Reservation, Verb,
    audit::{EntryKind, Outcome},
};
use serde_json::json;

use super::store::WorkTable;
use crate::{
    Changes, ControlError, Core, Monitor, Operator, Page, Result, approvals::Requester,
    base::detached, monitor::ClusterMonitor,
};

mod grant;
mod leadership;
mod members;
mod request;
mod watch;

pub(super) use grant::{PREVIEW_TEST, finish_test, is_failed_transfer};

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
    open: Arc<Mutex<BTreeMap<String, Entry>>>,
}

/// A maintenance that has not ended.
struct Entry {
    maintenance: Maintenance,
    /// It is being granted: its members count as stopped already.
    is_reserved: bool,
    /// Its last attempt failed, so it must not keep younger requests waiting.
    is_retrying: bool,
    failed_transfers: u32,
    /// Held by the task or the request that changes it.
    requester: Arc<tokio::sync::Mutex<Requester>>,
}

impl Maintenances {
    pub(super) fn new(changes: &Changes, table: WorkTable) -> Self {
        Self {
            core: Arc::clone(&changes.core),
            monitor: changes.monitor.clone(),
            changes: changes.clone(),
            table,
            open: Arc::default(),
        }
    }

    /// Shows only the members of clusters that `operator` may see.
    ///
    /// # Errors
    /// `NotFound` also if there is none; `Store`.
    pub async fn get(&self, operator: &Operator, id: &str) -> Result<Maintenance> {
        let found = self.find(id).await?.and_then(|it| self.shown(operator, it));
        found.ok_or_else(|| ControlError::not_found("maintenance", id))
    }

    /// The maintenance that has not ended, oldest first.
    #[must_use]
    pub fn open(&self, operator: &Operator) -> Vec<Maintenance> {
        let all = self.all_open().into_iter();
        all.filter_map(|it| self.shown(operator, it)).collect()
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
            .page::<Maintenance>(&self.monitor, operator, cluster, (after, limit));
        let Page { items, next } = page.await?;
        let items = items
            .into_iter()
            .map(|saved| self.current(&saved.id).unwrap_or(saved));
        let items = items.filter_map(|it| self.shown(operator, it)).collect();
        Ok(Page { items, next })
    }

    /// Ends a waiting request at once, and a granted one when its members are back. Can be repeated.
    ///
    /// # Errors
    /// `NotFound`, `NotAllowed`, `Invalid`, `WrongState` for a confirmation while its plan is open, `AuditUnavailable`, `Store`.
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
            .map(|it| clusters_of(&it))
            .unwrap_or_default();
        self.require_permission(operator, &clusters, how.force, "maintenance_end")
            .await?;
        let plan = self.current(id).and_then(|it| it.plan);
        let open_plan = |it: &ClusterName| {
            Some(
                self.monitor
                    .clusters
                    .get(it)?
                    .state
                    .read()
                    .work
                    .plan
                    .clone()?
                    .id,
            )
        };
        request::validate_boot_id(how.boot_id.as_deref())?;
        if let Some(cluster) = clusters
            .iter()
            .find(|cluster| plan.is_some() && plan == open_plan(cluster))
        {
            if how.confirm && !how.force {
                return Err(ControlError::WrongState {
                    what: "this maintenance is a step of a plan".to_owned(),
                    hint: "Confirm the step of the plan, or cancel the plan first.",
                });
            }
            // It reports that the command of the step has returned, so it needs the right to run that step.
            let needed = (Permission::Act(Verb::Transfer), Some(cluster));
            self.monitor
                .require_permission(operator, needed, "maintenance_end")
                .await?;
        }
        let (service, caller, own_id) = (self.clone(), operator.clone(), id.to_owned());
        let release = async move { service.release(Some(&caller), &own_id, how).await };
        detached("ending a maintenance", release).await?;
        self.get(operator, id).await
    }

    pub(super) async fn confirm_restart(&self, operator: &Operator, id: &str) -> Result<()> {
        self.release(Some(operator), id, MaintenanceEnd::CONFIRM)
            .await
    }

    /// A client is about to run the command of a plan's step. What has happened before proves nothing.
    pub(super) async fn begin_command(&self, id: &str) -> Result<()> {
        let ended = || ControlError::WrongState {
            what: "the maintenance of this step has ended".to_owned(),
            hint: "Do not stop the member. Read the plan again to see its state.",
        };
        let lock = self.lock_of(id).ok_or_else(ended)?;
        let requester = lock.lock().await;
        let mut open = self.current(id).ok_or_else(ended)?;
        self.begin_proof(&mut open).await;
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
        let Some(mut it) = self.current(id) else {
            return Ok(());
        };
        let (before, now) = (it.clone(), self.core.now());
        maintenance::release(&mut it, &how, now);
        let (action, what) = match (it.is_granted(), how) {
            (false, _) => ("maintenance_ended", "It was withdrawn before its turn."),
            (true, MaintenanceEnd { force: true, .. }) => {
                ("maintenance_ended", "It was ended by force.")
            }
            _ if it == before => return Ok(()),
            (true, MaintenanceEnd { confirm: true, .. }) => (
                "maintenance_released",
                "No restart is pending. It ends when the members are back.",
            ),
            (true, _) => ("maintenance_released", "It ends when the members are back."),
        };
        it.waiting_for = None;
        if action == "maintenance_ended" {
            (it.ended_at, it.outcome, it.waiting_for) = (Some(now), Some(what.to_owned()), None);
        }
        let entry = draft(by, action, &it, what);
        self.update(it, &requester, Some(entry)).await
    }

    /// The open maintenance of a step of a plan.
    pub(super) fn of_step(&self, holder: &str) -> Option<String> {
        let open = self.open.lock();
        let mut own = open
            .values()
            .map(|it| &it.maintenance)
            .filter(|it| it.plan.is_some());
        let found = own.find(|it| it.request.holder.as_deref() == Some(holder) && it.is_granted());
        found.map(|it| it.id.clone())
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
            let entry = Entry::new(maintenance.clone(), requester);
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
        action: &str,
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
                .require_permission(operator, (permission, Some(cluster)), action)
                .await?;
        }
        Ok(())
    }

    fn shown(&self, operator: &Operator, mut it: Maintenance) -> Option<Maintenance> {
        let (all, target) = (it.members.len(), members::shown_target(&it));
        it.members
            .retain(|member| self.monitor.sees(operator, &member.cluster));
        if it.members.len() < all {
            // They may name members of the other clusters.
            (it.waiting_for, it.warnings) = (None, Vec::new());
            it.request.target = target;
        }
        it.state = maintenance::state_at(&it, self.core.now());
        (!it.members.is_empty()).then_some(it)
    }

    pub(crate) fn all_open(&self) -> Vec<Maintenance> {
        self.open
            .lock()
            .values()
            .map(|it| it.maintenance.clone())
            .collect()
    }

    fn current(&self, id: &str) -> Option<Maintenance> {
        self.open.lock().get(id).map(|it| it.maintenance.clone())
    }

    fn lock_of(&self, id: &str) -> Option<Arc<tokio::sync::Mutex<Requester>>> {
        self.open.lock().get(id).map(|it| Arc::clone(&it.requester))
    }

    /// Writes the audit entry, saves `it`, and shows it. After an error, the old state applies.
    async fn update(
        &self,
        mut it: Maintenance,
        requester: &Requester,
        draft: Option<Draft>,
    ) -> Result<()> {
        it.state = maintenance::state_at(&it, self.core.now());
        let mut clusters = clusters_of(&it).into_iter();
        let cluster = clusters.next().unwrap_or_default();
        // The log of each cluster must be complete.
        for (other, draft) in clusters.zip(draft.iter().cycle()) {
            self.core
                .log
                .append(for_cluster(draft.clone(), &it, &other))
                .await?;
        }
        let draft = draft.map(|draft| for_cluster(draft, &it, &cluster));
        let row = (it.id.as_str(), &cluster, it.ended_at.is_none());
        self.table
            .record_and_save(&self.core, draft, row, (&it, requester))
            .await?;
        self.show(it);
        Ok(())
    }

    fn show(&self, it: Maintenance) {
        if let Some(before) = self.current(&it.id) {
            super::activity::record_maintenance(&self.monitor, &before, &it);
        }
        self.edit(&it.id.clone(), |entry| entry.maintenance = it);
    }

    /// Changes an entry, and gives its clusters their reservations. It is removed once it has ended.
    fn edit(&self, id: &str, edit: impl FnOnce(&mut Entry)) {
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
            .filter_map(|it| self.monitor.clusters.get(it))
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

fn show_reservations(open: &BTreeMap<String, Entry>, monitor: &ClusterMonitor) {
    let reservations = open.values().flat_map(|it| it.reservations(monitor.name()));
    monitor.set_maintenance(reservations.collect());
}

impl Entry {
    fn new(maintenance: Maintenance, requester: Requester) -> Self {
        Self {
            maintenance,
            is_reserved: false,
            is_retrying: false,
            failed_transfers: 0,
            requester: Arc::new(tokio::sync::Mutex::new(requester)),
        }
    }

    fn reservations<'a>(
        &'a self,
        cluster: &'a ClusterName,
    ) -> impl Iterator<Item = Reservation> + 'a {
        let it = &self.maintenance;
        let members = it.members.iter().filter(move |member| {
            (self.is_reserved || it.is_granted())
                && member.cluster == *cluster
                && !member.is_removed
        });
        members.map(|member| Reservation {
            id: it.id.clone(),
            member: member.id.clone(),
            reason: it.request.reason.clone(),
            by: it.requested_by.name.clone(),
            until: it.until,
        })
    }
}

fn hidden_cluster() -> ControlError {
    ControlError::NotAllowed {
        needs: "maintainer on all clusters of this host".to_owned(),
    }
}

/// By name, which is the order in which their locks are taken.
fn clusters_of(it: &Maintenance) -> Vec<ClusterName> {
    let mut clusters: Vec<ClusterName> = it.members.iter().map(|it| it.cluster.clone()).collect();
    clusters.sort();
    clusters.dedup();
    clusters
}

/// An audit entry about `it`: by `operator`, or by Quorate.
fn draft(operator: Option<&Operator>, action: &str, it: &Maintenance, what: &str) -> Draft {
    let text = format!("Maintenance of {}: {what}", it.title);
    let mut draft = match operator {
        Some(operator) => Draft::by(operator, EntryKind::Console, action, text),
        None => Draft::console(action, text),
    };
    draft.outcome = Some(Outcome::Succeeded);
    draft.ticket.clone_from(&it.request.ticket);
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
        "plan": about.plan,
    });
    draft
}
