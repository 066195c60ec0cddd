//! A request for maintenance: finds its members, and grants it, queues it or refuses it.

use std::sync::Arc;

use quorate_audit_log::Draft;
use quorate_domain::{
    cluster::MemberId,
    maintenance::{
        self, MaintainedMember, Maintenance, MaintenanceRequest, MaintenanceState,
        MaintenanceTarget, StopPreview,
    },
    text,
};
use quorate_limits::OPEN_MAINTENANCE;

use super::{Entry, LONGEST_MS, Maintenances, SHORTEST_MS, clusters_of, draft, hidden_cluster};
use crate::{
    ControlError, Operator, Result,
    approvals::Requester,
    base::{detached, new_id},
    changes::actions::request,
    monitor::{ClusterMonitor, member_names},
};

/// The action of audit entries about refused requests.
const REFUSAL: &str = "maintenance_start";
const MAX_MEMBERS: usize = 64;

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
    ) -> Result<StopPreview> {
        let request = MaintenanceRequest {
            target: target.clone(),
            duration_ms: 0,
            reason: String::new(),
            ticket: None,
            holder: None,
            wait_ms: None,
            force: false,
            needs_restart: false,
        };
        let it = self.describe(operator, request, None).await?;
        if !clusters_of(&it)
            .iter()
            .all(|it| self.monitor.sees(operator, it))
        {
            return Err(hidden_cluster());
        }
        let monitors = self.monitors_of(&it);
        futures::future::join_all(monitors.iter().map(|it| self.monitor.view_for_change(it))).await;
        Ok(self
            .test_and_judge(&it, operator, super::grant::PREVIEW_TEST_HOLDS)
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
        if let MaintenanceTarget::Members { cluster, .. }
        | MaintenanceTarget::Zone { cluster, .. } = &request.target
        {
            let cluster = self
                .monitor
                .visible(operator, cluster.as_str())?
                .name()
                .clone();
            self.require_permission(operator, &[cluster], request.force, REFUSAL)
                .await?;
        }
        validate(&mut request)?;
        let it = self.describe(operator, request, plan).await?;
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
            it.request = new.request.clone();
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
        let blocked = preview.clusters.iter().filter(|it| !it.ready);
        let mut causes: Vec<&str> = blocked
            .filter_map(|it| Some(text::reason(it.checks.first()?.code)))
            .collect();
        causes.dedup();
        let text = format!(
            "Maintenance of {} was refused: {}.",
            it.title,
            text::listed(&causes)
        );
        let about = draft(Some(operator), REFUSAL, it, "");
        let mut refusal = Draft::refusal(operator, REFUSAL, text);
        (refusal.cluster, refusal.member, refusal.ticket) =
            (about.cluster, about.member, about.ticket);
        refusal.reason = Some(it.request.reason.clone());
        self.core.refused(refusal).await;
    }

    /// The maintenance that `request` asks for, with its members.
    async fn describe(
        &self,
        operator: &Operator,
        request: MaintenanceRequest,
        plan: Option<String>,
    ) -> Result<Maintenance> {
        let members = self.find_members(operator, &request.target).await?;
        let title = match &request.target {
            MaintenanceTarget::Members { cluster, .. } => {
                text::maintenance_title(&MaintenanceTarget::Members {
                    cluster: cluster.clone(),
                    members: members.iter().map(|it| it.name.clone()).collect(),
                })
            }
            other => text::maintenance_title(other),
        };
        Ok(Maintenance {
            id: new_id(),
            state: MaintenanceState::Waiting,
            title,
            request,
            members,
            requested_by: operator.actor.clone(),
            plan,
            created_at: self.core.now(),
            granted_at: None,
            until: None,
            released_at: None,
            ended_at: None,
            waiting_for: None,
            outcome: None,
            warnings: Vec::new(),
        })
    }

    async fn find_members(
        &self,
        operator: &Operator,
        target: &MaintenanceTarget,
    ) -> Result<Vec<MaintainedMember>> {
        let (what, names, cluster) = match target {
            MaintenanceTarget::Members { cluster, members } => {
                ("member", members.clone(), Some(cluster))
            }
            MaintenanceTarget::Zone { cluster, zone } => {
                ("zone", vec![zone.clone()], Some(cluster))
            }
            MaintenanceTarget::Host { host } => ("host", vec![host.clone()], None),
            MaintenanceTarget::Pod { namespace, name } => {
                ("pod", vec![name.clone(), namespace.clone()], None)
            }
        };
        if !(1..=MAX_MEMBERS).contains(&names.len()) {
            return Err(ControlError::invalid(
                format!("a maintenance has 1 to {MAX_MEMBERS} members"),
                "Name the members, a zone or a host.",
            ));
        }
        names.iter().try_for_each(|it| request::validate_name(it))?;
        let name = names.first().cloned().unwrap_or_default();
        let members = match cluster {
            Some(cluster) => {
                let monitor = self.monitor.visible(operator, cluster.as_str())?;
                self.members_in(&monitor, target).await?
            }
            None => self.members_everywhere(target, &name).await?,
        };
        match members.is_empty() {
            true => Err(ControlError::not_found(what, &name)),
            false => Ok(members),
        }
    }

    /// An unknown name is an error: a typing mistake must never get the answer "you may stop it".
    async fn members_in(
        &self,
        monitor: &ClusterMonitor,
        target: &MaintenanceTarget,
    ) -> Result<Vec<MaintainedMember>> {
        let view = self.monitor.fresh(monitor).await;
        let members = maintenance::members_of(target, &view, &monitor.registration());
        if let MaintenanceTarget::Members { members: names, .. } = target {
            for name in names {
                let id = member_names::member_id(&view, MemberId::from(name.as_str()))?;
                if members.iter().all(|it| it.id != id) {
                    return Err(member_names::no_member(&view, &id));
                }
            }
        }
        Ok(members)
    }

    /// Also in clusters that the caller may not see: they need the host just as much.
    async fn members_everywhere(
        &self,
        target: &MaintenanceTarget,
        host: &str,
    ) -> Result<Vec<MaintainedMember>> {
        let monitors = || self.monitor.clusters.values();
        let unpolled = monitors().filter(|it| it.age(self.core.now()).is_none());
        futures::future::join_all(unpolled.map(async |it| self.monitor.fresh(&it).await)).await;
        let mut members = Vec::new();
        for monitor in monitors() {
            let view = monitor.overview(self.core.now());
            let is_unknown =
                view.members.is_empty() && view.groups.iter().all(|it| it.hosts.is_empty());
            if is_unknown
                && monitor
                    .client
                    .seeds()
                    .iter()
                    .any(|it| maintenance::is_at_host(it, host))
            {
                return Err(ControlError::WrongState {
                    what: format!("a cluster has a seed on {host}, and its members are unknown"),
                    hint: "Resolve the issue of that cluster first, or name the members in each other cluster.",
                });
            }
            members.extend(maintenance::members_of(
                target,
                &view,
                &monitor.registration(),
            ));
        }
        Ok(members)
    }
}

fn validate(request: &mut MaintenanceRequest) -> Result<()> {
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
