//! A request for maintenance: finds its members, and grants it, queues it or refuses it.

use std::sync::Arc;

use quorate_audit_log::Draft;
use quorate_domain::text;
use quorate_limits::OPEN_MAINTENANCE;
use quorate_model::{
    Expect, Maintenance, MaintenanceRequest, MaintenanceState, MaintenanceTarget, StopPreview,
};

use super::{
    Entry, LONGEST_MS, Maintenances, SHORTEST_MS, clusters_of, draft, for_cluster, hidden_cluster,
};
use crate::{
    ControlError, Operator, Result,
    approvals::Requester,
    base::{detached, new_id},
    changes::actions::request,
};

/// The action of audit entries about refused requests.
const REFUSAL: &str = "maintenance_start";

impl Maintenances {
    /// Whether `target` may stop now, based on a fresh poll. Reserves nothing.
    ///
    /// # Errors
    /// `NotFound` if it has no members; `Invalid`; `NotAllowed` if it has members in a cluster that
    /// `operator` may not see.
    pub async fn preview(
        &self,
        operator: &Operator,
        target: &MaintenanceTarget,
        expect: Expect,
    ) -> Result<StopPreview> {
        let mut it = self.new_maintenance(operator, question(target.clone(), expect));
        self.find_members(operator, &mut it).await?;
        if !self.sees_all(operator, &it) {
            return Err(hidden_cluster());
        }
        let monitors = self.monitors_of(&it);
        futures::future::join_all(monitors.iter().map(|it| self.monitor.view_for_change(it))).await;
        Ok(self
            .test_and_judge(&it, operator, |_| super::PREVIEW_TEST)
            .await)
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
            self.require_permission(operator, &[cluster], request.force, REFUSAL)
                .await?;
        }
        validate(&mut request)?;
        let mut it = Maintenance {
            plan,
            ..self.new_maintenance(operator, request)
        };
        self.find_members(operator, &mut it).await?;
        // The names of one host may lead to several machines, of which only one reboots.
        let has_several = it.request.target.cluster().is_some()
            && it.members.iter().any(|member| member.machine > 0);
        if it.request.boot_id.is_some() && (it.request.expect != Expect::Reboot || has_several) {
            return Err(ControlError::invalid(
                "a boot ID proves only the reboot of one host",
                "Name one host and expect a reboot, or leave out the boot ID.",
            ));
        }
        self.require_permission(operator, &clusters_of(&it), it.request.force, REFUSAL)
            .await?;
        let (service, caller) = (self.clone(), operator.clone());
        let id = detached("starting a maintenance", async move {
            let admitted = service.admit(&it, &caller).await;
            if let Err(ControlError::Blocked { preview }) = &admitted {
                service.record_refusal(&caller, &it, preview).await;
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
        let leases = clusters.iter().map(|it| {
            let lease = self.monitor.clusters.lease(it)?;
            lease.ok_or_else(|| ControlError::not_found("cluster", it.as_str()))
        });
        let _leases = leases.collect::<Result<Vec<_>>>()?;
        loop {
            let (id, lock) = self.enter(new, &caller)?;
            let requester = lock.lock().await;
            // The earlier request may have ended meanwhile.
            let Some(mut it) = self.current(&id) else {
                continue;
            };
            let is_first = id == new.id;
            let earlier = std::mem::replace(&mut it.request, new.request.clone());
            // An extension must not weaken the proof: the reboot may be under way.
            it.request.expect = it.request.expect.max(earlier.expect);
            if it.request.boot_id.is_none()
                && it.members.iter().all(|member| member.restart.is_none())
            {
                it.request.boot_id = earlier.boot_id;
            }
            let admitted = match it.request.wait_ms {
                Some(_) if !it.is_granted() && !it.request.force => {
                    self.queue(it, &requester, is_first).await
                }
                _ => self.grant(it, &requester, operator).await,
            };
            match (&admitted, is_first) {
                (Ok(()), true) => drop(self.core.loops.spawn(self.clone().watch(id.clone()))),
                (Err(_), true) => {
                    self.edit(&id, |it| it.maintenance.ended_at = Some(self.core.now()))
                }
                (_, false) => {}
            }
            return admitted.map(|()| id);
        }
    }

    fn enter(
        &self,
        new: &Maintenance,
        caller: &Requester,
    ) -> Result<(String, Arc<tokio::sync::Mutex<Requester>>)> {
        let mut open = self.open.lock();
        let is_own = |it: &&Entry| it.maintenance.requested_by == new.requested_by;
        let is_repeated = |it: &&Entry| {
            let (earlier, request) = (&it.maintenance.request, &new.request);
            (&earlier.target, &earlier.reason, &earlier.holder)
                == (&request.target, &request.reason, &request.holder)
                && it.maintenance.plan == new.plan
        };
        if let Some(earlier) = open.values().filter(is_own).find(is_repeated) {
            return Ok((
                earlier.maintenance.id.clone(),
                Arc::clone(&earlier.requester),
            ));
        }
        let (limit, own) = (&OPEN_MAINTENANCE, open.values().filter(is_own).count());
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
        let entry = Entry::new(new.clone(), caller.clone());
        let lock = Arc::clone(&entry.requester);
        open.insert(new.id.clone(), entry);
        Ok((new.id.clone(), lock))
    }

    async fn queue(
        &self,
        mut it: Maintenance,
        requester: &Requester,
        is_first: bool,
    ) -> Result<()> {
        let operator = requester.operator();
        let monitors = self.monitors_of(&it);
        futures::future::join_all(monitors.iter().map(|it| self.monitor.fresh(it))).await;
        let preview = self.judge_in_turn(&it, &operator);
        if preview.clusters.iter().any(|it| it.is_final) {
            return Err(ControlError::Blocked {
                preview: Box::new(preview),
            });
        }
        it.waiting_for = super::watch::blocker(&preview);
        let entry = Draft {
            reason: Some(it.request.reason.clone()),
            ..draft(
                Some(&operator),
                "maintenance_requested",
                &it,
                "It waits for its turn.",
            )
        };
        self.update(it, requester, is_first.then_some(entry)).await
    }

    /// The texts of checks are left out: they may name other people, which an erasure would not find.
    async fn record_refusal(&self, operator: &Operator, it: &Maintenance, preview: &StopPreview) {
        for verdict in preview.clusters.iter().filter(|verdict| !verdict.ready) {
            let cause = verdict.checks.first().map(|check| text::reason(check.code));
            let text = format!(
                "Maintenance of {} was refused: {}.",
                it.title,
                cause.unwrap_or_default()
            );
            let about = for_cluster(draft(Some(operator), REFUSAL, it, ""), it, &verdict.cluster);
            let mut refusal = Draft::refusal(operator, REFUSAL, text);
            (refusal.cluster, refusal.member, refusal.ticket) =
                (about.cluster, about.member, about.ticket);
            refusal.reason = Some(it.request.reason.clone());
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
        .map_or(Ok(()), request::validate_name)?;
    if !(SHORTEST_MS..=LONGEST_MS).contains(&request.duration_ms)
        || request.wait_ms > Some(LONGEST_MS)
    {
        return Err(ControlError::invalid(
            "a maintenance lasts from 1 minute to 7 days, and waits at most 7 days",
            "Choose times in this range. Repeat the request to extend a maintenance.",
        ));
    }
    Ok(())
}
