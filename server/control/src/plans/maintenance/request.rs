//! A request for maintenance: finds its members, and grants it, queues it or refuses it.

use std::sync::Arc;

use quorate_audit_log::Draft;
use quorate_domain::preflight;
use quorate_limits::OPEN_MAINTENANCE;
use quorate_model::{
    Expect, Maintenance, MaintenanceRequest, MaintenanceState, MaintenanceTarget, StopPreview,
    audit::AuditAction,
};

use super::{
    LONGEST_MS, Maintenances, OpenMaintenance, SHORTEST_MS, clusters_of, draft, for_cluster,
    hidden_cluster,
};
use crate::{
    ControlError, Operator, Result,
    approvals::Requester,
    base::{detached, new_id},
    changes::actions::request,
};

impl Maintenances {
    /// The maintenance that `target` would get, with its members. Judges and reserves nothing.
    ///
    /// # Errors
    /// Like [`Maintenances::preview`].
    pub async fn resolve(
        &self,
        operator: &Operator,
        target: &MaintenanceTarget,
        expect: Expect,
    ) -> Result<Maintenance> {
        let mut maintenance = self.new_maintenance(operator, question(target.clone(), expect));
        self.find_members(operator, &mut maintenance).await?;
        if !self.sees_all(operator, &maintenance) {
            return Err(hidden_cluster());
        }
        Ok(maintenance)
    }

    /// Grants a maintenance. With `wait_ms`, one that cannot be granted at once is queued.
    ///
    /// # Errors
    /// `NotFound`, `Invalid`, `NotAllowed`; `Blocked` with the reasons; `AuditUnavailable`, `Store`.
    pub async fn start(
        &self,
        operator: &Operator,
        request: &MaintenanceRequest,
    ) -> Result<Maintenance> {
        self.start_for(operator, request.clone(), None).await
    }

    pub(in crate::plans) async fn start_for(
        &self,
        operator: &Operator,
        mut request: MaintenanceRequest,
        plan: Option<String>,
    ) -> Result<Maintenance> {
        if let Some(cluster) = request.target.cluster() {
            let cluster = self
                .monitor
                .visible(operator, cluster.as_str())?
                .name()
                .clone();
            self.require_permission(
                operator,
                &[cluster],
                request.force,
                AuditAction::MaintenanceStart,
            )
            .await?;
        }
        validate(&mut request)?;
        let mut maintenance = Maintenance {
            plan,
            ..self.new_maintenance(operator, request)
        };
        self.find_members(operator, &mut maintenance).await?;
        // The names of one host may lead to several machines, of which only one reboots.
        let has_several = maintenance.request.target.cluster().is_some()
            && maintenance.members.iter().any(|member| member.machine > 0);
        if maintenance.request.boot_id.is_some()
            && (maintenance.request.expect != Expect::Reboot || has_several)
        {
            return Err(ControlError::invalid(
                "a boot ID proves only the reboot of one host",
                "Name one host and expect a reboot, or leave out the boot ID.",
            ));
        }
        self.require_permission(
            operator,
            &clusters_of(&maintenance),
            maintenance.request.force,
            AuditAction::MaintenanceStart,
        )
        .await?;
        let service = self.clone();
        let caller = operator.clone();
        let id = detached("starting a maintenance", async move {
            let admitted = service.admit(&maintenance, &caller).await;
            if let Err(ControlError::Blocked { preview }) = &admitted {
                service.record_refusal(&caller, &maintenance, preview).await;
            }
            admitted
        })
        .await?;
        self.get(operator, &id).await
    }

    /// Returns the ID, which is that of an earlier request if `new` repeats it.
    async fn admit(&self, new: &Maintenance, operator: &Operator) -> Result<String> {
        let caller = Requester::of(&self.changes.access, operator).await?;
        let clusters = clusters_of(new);
        let leases = clusters.iter().map(|cluster| {
            let lease = self.monitor.clusters.lease(cluster)?;
            lease.ok_or_else(|| ControlError::not_found("cluster", cluster.as_str()))
        });
        let _leases = leases.collect::<Result<Vec<_>>>()?;
        loop {
            let (id, lock) = self.enter(new, &caller)?;
            let requester = lock.lock().await;
            // The earlier request may have ended meanwhile.
            let Some(mut maintenance) = self.current(&id) else {
                continue;
            };
            let is_first = id == new.id;
            let earlier = std::mem::replace(&mut maintenance.request, new.request.clone());
            // An extension must not weaken the proof: the reboot may be under way.
            maintenance.request.expect = maintenance.request.expect.max(earlier.expect);
            if maintenance.request.boot_id.is_none()
                && maintenance
                    .members
                    .iter()
                    .all(|member| member.restart.is_none())
            {
                maintenance.request.boot_id = earlier.boot_id;
            }
            let admitted = match maintenance.request.wait_ms {
                Some(_) if !maintenance.is_granted() && !maintenance.request.force => {
                    self.queue(maintenance, &requester, is_first).await
                }
                _ => self.grant(maintenance, &requester, operator).await,
            };
            match (&admitted, is_first) {
                (Ok(()), true) => drop(self.core.loops.spawn(self.clone().watch(id.clone()))),
                (Err(_), true) => self.discard(&id).await,
                (_, false) => {}
            }
            return admitted.map(|()| id);
        }
    }

    /// A refused request is only in the audit log. A row that stays ends at the next start.
    async fn discard(&self, id: &str) {
        self.edit(id, |entry| {
            entry.maintenance.ended_at = Some(self.core.now())
        });
        if let Err(error) = self.table.delete_maintenance(id).await {
            tracing::warn!(%error, maintenance = id, "cannot delete a refused request");
        }
    }

    fn enter(
        &self,
        new: &Maintenance,
        caller: &Requester,
    ) -> Result<(String, Arc<tokio::sync::Mutex<Requester>>)> {
        let mut open = self.open.lock();
        let is_own = |entry: &&OpenMaintenance| entry.maintenance.requested_by == new.requested_by;
        let is_repeated = |entry: &&OpenMaintenance| {
            let earlier = &entry.maintenance.request;
            let request = &new.request;
            (&earlier.target, &earlier.reason, &earlier.holder)
                == (&request.target, &request.reason, &request.holder)
                && entry.maintenance.plan == new.plan
        };
        if let Some(earlier) = open.values().filter(is_own).find(is_repeated) {
            return Ok((
                earlier.maintenance.id.clone(),
                Arc::clone(&earlier.requester),
            ));
        }
        let limit = &OPEN_MAINTENANCE;
        let own = open.values().filter(is_own).count();
        let has_share = limit
            .share
            .is_none_or(|share| u64::try_from(own).is_ok_and(|own| own < share.most));
        if !has_share || open.len() >= limit.most_usize() {
            limit.count_reached();
            return Err(ControlError::invalid(
                "too many requests for maintenance are open",
                "End some of them, or wait until they have ended.",
            ));
        }
        let entry = OpenMaintenance::new(new.clone(), caller.clone());
        let lock = Arc::clone(&entry.requester);
        open.insert(new.id.clone(), entry);
        Ok((new.id.clone(), lock))
    }

    async fn queue(
        &self,
        mut maintenance: Maintenance,
        requester: &Requester,
        is_first: bool,
    ) -> Result<()> {
        let operator = requester.operator();
        self.require_writable(&maintenance, &operator)?;
        let monitors = self.monitors_of(&maintenance);
        futures::future::join_all(monitors.iter().map(|monitor| self.monitor.fresh(monitor))).await;
        let preview = self.judge_in_turn(&maintenance, &operator);
        if preview.clusters.iter().any(|verdict| verdict.is_final) {
            return Err(ControlError::Blocked {
                preview: Box::new(preview),
            });
        }
        maintenance.waiting_for = super::watch::blocker(&preview);
        let entry = Draft {
            reason: Some(maintenance.request.reason.clone()),
            ..draft(
                Some(&operator),
                AuditAction::MaintenanceRequested,
                &maintenance,
                "It waits for its turn.",
            )
        };
        self.update(maintenance, requester, is_first.then_some(entry))
            .await
    }

    /// The texts of checks are left out: they may name other people, which an erasure would not find.
    async fn record_refusal(
        &self,
        operator: &Operator,
        maintenance: &Maintenance,
        preview: &StopPreview,
    ) {
        for verdict in preview.clusters.iter().filter(|verdict| !verdict.ready) {
            let cause = verdict
                .checks
                .first()
                .map(|check| preflight::brief_reason(check.code, check.subject.as_deref()));
            let text = format!(
                "Maintenance of {} was refused: {}.",
                maintenance.title,
                cause.unwrap_or_default()
            );
            let about = for_cluster(
                draft(
                    Some(operator),
                    AuditAction::MaintenanceStart,
                    maintenance,
                    "",
                ),
                maintenance,
                &verdict.cluster,
            );
            let mut refusal = Draft::refusal(operator, AuditAction::MaintenanceStart, text);
            refusal.cluster = about.cluster;
            refusal.member = about.member;
            refusal.ticket = about.ticket;
            refusal.reason = Some(maintenance.request.reason.clone());
            self.core.refused(refusal).await;
        }
    }

    /// Without its members and its title yet.
    pub(super) fn new_maintenance(
        &self,
        operator: &Operator,
        request: MaintenanceRequest,
    ) -> Maintenance {
        Maintenance {
            id: new_id(),
            state: MaintenanceState::Waiting,
            title: String::new(),
            request,
            members: Vec::new(),
            requested_by: operator.actor.clone(),
            plan: None,
            created_at: self.core.now(),
            granted_at: None,
            until: None,
            released_at: None,
            end_boot_id: None,
            ended_at: None,
            is_back: false,
            waiting_for: None,
            outcome: None,
            warnings: Vec::new(),
        }
    }
}

/// A request that is only judged.
pub(super) const fn question(target: MaintenanceTarget, expect: Expect) -> MaintenanceRequest {
    MaintenanceRequest {
        target,
        duration_ms: 0,
        reason: String::new(),
        ticket: None,
        holder: None,
        wait_ms: None,
        force: false,
        expect,
        boot_id: None,
    }
}

/// The empty output or the message of a failed `ssh` would differ from every boot ID.
pub(super) fn validate_boot_id(id: Option<&str>) -> Result<()> {
    let is_valid = |id: &str| {
        (1..=64).contains(&id.len())
            && id
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
    };
    if id.is_none_or(is_valid) {
        return Ok(());
    }
    Err(ControlError::invalid(
        "this is not a boot ID",
        "Give the content of /proc/sys/kernel/random/boot_id on the host.",
    ))
}

fn validate(request: &mut MaintenanceRequest) -> Result<()> {
    validate_boot_id(request.boot_id.as_deref())?;
    request::validate_reason(&mut request.reason, &mut request.ticket)?;
    request
        .holder
        .as_deref()
        .map_or(Ok(()), request::validate_name)
        .map_err(|_| {
            ControlError::invalid(
                "the holder is not valid",
                "Use a short name without control characters.",
            )
        })?;
    if !(SHORTEST_MS..=LONGEST_MS).contains(&request.duration_ms)
        || request.wait_ms > Some(LONGEST_MS)
    {
        return Err(ControlError::invalid(
            "a maintenance lasts from 1 minute to 7 days, and waits at most 7 days",
            "Choose a duration and a wait timeout in this range. Repeat the request to extend a maintenance.",
        ));
    }
    Ok(())
}
