//! Grants a maintenance in all its clusters or in none.
//!
//! The members are reserved under the clusters' decision locks, so that no other request and no change
//! relies on them, and the lock in each cluster does the same for other Quorates. What takes long comes after that:
//! moving leadership, and the proof that the other voters replicate. Then everything is checked once more.

use std::{collections::BTreeMap, sync::Arc};

use futures::future::join_all;
use quorate_audit_log::Draft;
use quorate_domain::{maintenance, preflight, text};
use quorate_driver_api::{RestartTest, Writes};
use quorate_model::{
    ClusterName, Level, Maintenance, MaintenanceTarget, MemberId, ReasonCode, StopPreview,
    audit::AuditAction,
};
use serde_json::json;

use super::{
    Maintenances, clusters_of, draft, has_member,
    locks::is_writable,
    verdicts::{Proofs, block},
};
use crate::{
    ControlError, Operator, Result,
    approvals::Requester,
    changes::running::{CONFIRM_WITHIN, audited_state},
    monitor::{ClusterMonitor, POLL_WAIT, lock::LockClaim},
};

impl Maintenances {
    /// The caller holds the lock of `requester`. A maintenance that is granted already stays so after
    /// an error.
    pub(super) async fn grant(
        &self,
        maintenance: Maintenance,
        requester: &Requester,
        operator: &Operator,
    ) -> Result<()> {
        let id = maintenance.id.clone();
        let mut granted = self
            .reserve_and_grant(maintenance.clone(), requester, operator)
            .await;
        self.edit(&id, |entry| entry.is_reserved = false);
        if let Err(ControlError::Blocked { preview }) = &mut granted {
            self.request_transfers(&maintenance, operator, preview)
                .await;
        }
        granted
    }

    async fn reserve_and_grant(
        &self,
        mut maintenance: Maintenance,
        requester: &Requester,
        operator: &Operator,
    ) -> Result<()> {
        self.look_up(&maintenance.request).await;
        self.update_members(&mut maintenance)?;
        poll(&self.monitors_of(&maintenance)).await;
        self.update_members(&mut maintenance)?;
        let monitors = self.monitors_of(&maintenance);
        let force = maintenance.request.force;
        self.require_permission(
            operator,
            &clusters_of(&maintenance),
            force,
            AuditAction::MaintenanceStart,
        )
        .await?;
        self.require_writable(&maintenance, operator)?;
        join_all(
            monitors
                .iter()
                .map(|monitor| self.monitor.refresh_lock(monitor)),
        )
        .await;
        let require = |preview: StopPreview| {
            if preview.ready || force {
                Ok(preview)
            } else {
                Err(ControlError::Blocked {
                    preview: Box::new(preview),
                })
            }
        };
        // Before leadership moves, which a broken link makes harmful.
        if !force {
            require(self.judge_in_turn(&maintenance, operator))?;
            let test_of = |monitor: &ClusterMonitor| RestartTest::Grant {
                members: members_in(&maintenance, monitor),
            };
            require(self.test_and_judge(&maintenance, operator, test_of).await)?;
        }
        {
            let mut locks = Vec::new();
            for monitor in &monitors {
                locks.push(monitor.decision_lock.lock().await);
            }
            require(self.judge_in_turn(&maintenance, operator))?;
            self.edit(&maintenance.id, |entry| {
                entry.is_reserved = true;
                // Those of a granted maintenance have their evidence of a restart.
                if !entry.maintenance.is_granted() {
                    entry.maintenance.members.clear();
                }
                for member in &maintenance.members {
                    if !has_member(&entry.maintenance, &member.cluster, &member.id) {
                        entry.maintenance.members.push(member.clone());
                    }
                }
                entry.maintenance.title.clone_from(&maintenance.title);
            });
        }
        // The lock names this maintenance. After a kill, only its row tells the next process that the lock is its own.
        if let Some(reserved) = self
            .current(&maintenance.id)
            .filter(|open| !open.is_granted())
        {
            self.update(reserved, requester, None).await?;
        }
        let claim = |monitor| self.monitor.claim_lock(monitor, &maintenance.id);
        let claims: Vec<LockClaim> = monitors.iter().map(claim).collect();
        let held = join_all(claims.iter().map(LockClaim::hold)).await;
        if !force {
            self.require_locks(&maintenance, operator, held)?;
        }
        let moves = monitors
            .iter()
            .map(|monitor| self.move_leadership(monitor, &maintenance, operator));
        let failures: Vec<Option<String>> = join_all(moves).await;
        let proofs = self.prove(&monitors, &maintenance).await;
        self.begin_proof(&mut maintenance).await;
        poll(&monitors).await;
        let mut verdicts = self.verdicts(&maintenance, operator, Some(&proofs));
        for ((verdict, failure), monitor) in verdicts.iter_mut().zip(failures).zip(&monitors) {
            let leads_again = self.is_transfer_due(monitor, &maintenance, operator);
            let failure = failure.or(leads_again.then(|| "It was elected again.".to_owned()));
            if let Some(failure) = failure.filter(|_| verdict.ready) {
                block(
                    verdict,
                    ReasonCode::IsLeader,
                    text::leadership_did_not_move(&failure),
                );
            }
        }
        let preview = require(self.preview_of(&maintenance, verdicts))?;
        let held = join_all(claims.iter().map(LockClaim::hold_as_grant)).await;
        if !force {
            self.require_locks(&maintenance, operator, held)?;
        }
        self.record_grant(maintenance, requester, operator, &preview)
            .await
    }

    /// Whether a grant that was not used yet is still open, and still passes the checks.
    ///
    /// # Errors
    /// `NotFound`, `Store`.
    pub async fn still_holds(&self, operator: &Operator, id: &str) -> Result<bool> {
        self.get(operator, id).await?;
        let Some(open) = self.current(id).filter(Maintenance::is_granted) else {
            return Ok(false);
        };
        let monitors = self.monitors_of(&open);
        join_all(monitors.iter().map(|monitor| self.monitor.fresh(monitor))).await;
        let leads_again = monitors
            .iter()
            .any(|monitor| self.is_transfer_due(monitor, &open, operator));
        Ok(!leads_again && self.judge_in_turn(&open, operator).ready)
    }

    async fn record_grant(
        &self,
        mut maintenance: Maintenance,
        requester: &Requester,
        operator: &Operator,
        preview: &StopPreview,
    ) -> Result<()> {
        let clusters = clusters_of(&maintenance);
        let force = maintenance.request.force;
        // The checks have taken a while.
        self.require_permission(operator, &clusters, force, AuditAction::MaintenanceStart)
            .await?;
        // An instance that has regained its lock can write, but may not know the grant that it wrote last.
        self.core.log.require_active()?;
        let now = self.core.now();
        let until = now.plus_ms(maintenance.request.duration_ms);
        maintenance.granted_at.get_or_insert(now);
        maintenance.until = Some(until);
        // Kubernetes does not report the end of an eviction.
        let is_eviction = matches!(maintenance.request.target, MaintenanceTarget::Pod { .. });
        maintenance.released_at = is_eviction.then_some(now);
        maintenance.waiting_for = None;
        let checks = || preview.clusters.iter().flat_map(|verdict| &verdict.checks);
        let warnings = checks().filter(|check| check.level > Level::Allow);
        maintenance.warnings = warnings.map(|check| check.text.clone()).collect();
        let action = if force {
            AuditAction::MaintenanceForced
        } else {
            AuditAction::MaintenanceStarted
        };
        let what = format!(
            "The members may stop. It is due to end at {}.",
            until.in_words()
        );
        let monitors = self.monitors_of(&maintenance);
        let mut seen = BTreeMap::new();
        for monitor in &monitors {
            let checks = preview
                .clusters
                .iter()
                .filter(|verdict| verdict.cluster == *monitor.name())
                .flat_map(|verdict| &verdict.checks);
            let refusals = checks.clone().filter(|check| check.level == Level::Refuse);
            let overridden: Vec<_> = refusals
                .map(|check| preflight::brief_reason(check.code, check.subject.as_deref()))
                .collect();
            let codes: Vec<_> = checks
                .map(|check| json!({"code": check.code, "level": check.level}))
                .collect();
            let name = monitor.name().as_str();
            let state = audited_state(&monitor.view(now), &[]);
            seen.insert(
                name,
                json!({"clusters": {name: state}, "checks": codes, "overridden": overridden}),
            );
        }
        let entry = Draft {
            reason: Some(maintenance.request.reason.clone()),
            seen: json!(seen),
            ..draft(Some(operator), action, &maintenance, &what)
        };
        self.update(maintenance, requester, Some(entry)).await
    }

    pub(super) async fn prove(
        &self,
        monitors: &[Arc<ClusterMonitor>],
        maintenance: &Maintenance,
    ) -> Proofs {
        let proofs = monitors.iter().map(|monitor| {
            let writes = if is_writable(monitor, monitors) {
                Writes::Allowed
            } else {
                Writes::Forbidden
            };
            self.prove_in(monitor, maintenance, writes)
        });
        join_all(proofs).await.into_iter().flatten().collect()
    }

    async fn prove_in(
        &self,
        monitor: &ClusterMonitor,
        maintenance: &Maintenance,
        writes: Writes,
    ) -> Option<(ClusterName, Vec<MemberId>)> {
        let view = monitor.view(self.core.now());
        let members = members_in(maintenance, monitor);
        let voters = maintenance::required_voters(&view, &members);
        if voters.is_empty() || maintenance.request.force {
            return None;
        }
        let proven = monitor
            .client
            .confirm_replication(&voters, writes, CONFIRM_WITHIN)
            .await?;
        Some((monitor.name().clone(), proven))
    }

    pub(super) fn monitors_of(&self, maintenance: &Maintenance) -> Vec<Arc<ClusterMonitor>> {
        let clusters = clusters_of(maintenance);
        clusters
            .iter()
            .filter_map(|cluster| self.monitor.clusters.get(cluster))
            .collect()
    }
}

/// A poll that does not finish leaves an old state, which the checks refuse.
pub(super) async fn poll(monitors: &[Arc<ClusterMonitor>]) {
    join_all(monitors.iter().map(|monitor| monitor.poll(POLL_WAIT))).await;
}

pub(super) fn members_in(maintenance: &Maintenance, monitor: &ClusterMonitor) -> Vec<MemberId> {
    maintenance
        .members
        .iter()
        .filter(|member| member.cluster == *monitor.name())
        .map(|member| member.id.clone())
        .collect()
}

/// Whether the request got as far as moving leadership, which has failed.
pub(in crate::plans) fn is_failed_transfer(preview: &StopPreview) -> bool {
    preview
        .clusters
        .iter()
        .flat_map(|verdict| &verdict.checks)
        .any(|check| check.code == ReasonCode::IsLeader)
}
