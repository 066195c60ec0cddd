//! Grants a maintenance in all its clusters or in none.
//!
//! The members are reserved under the clusters' decision locks, so that no other request and no change
//! relies on them, and the lock in each cluster does the same for other Quorates. What takes long comes after that: moving leadership, and the proof that the other
//! voters replicate. Then everything is checked once more.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::future::join_all;
use quorate_audit_log::Draft;
use quorate_domain::{
    maintenance,
    maintenance::{Queued, Stop},
    text,
};
use quorate_driver_api::RestartTest;
use quorate_model::{
    Check, ClusterName, Level, Maintenance, MaintenanceTarget, MemberId, ReasonCode, StopPreview,
    StopVerdict, Timestamp, audit::AuditAction,
};
use serde_json::json;

use super::{Maintenances, QueueStatus, clusters_of, draft, has_member, shown_target};
use crate::{
    ControlError, Operator, Result,
    approvals::Requester,
    changes::running::{CONFIRM_WITHIN, audited_state},
    monitor::{ClusterMonitor, POLL_WAIT, lock::LockClaim},
};

const TEST_WITHIN: Duration = Duration::from_secs(20);
/// Any viewer can ask for previews, and a test may download a snapshot.
pub(in crate::plans) const PREVIEW_TEST: RestartTest = RestartTest::Preview {
    max_age: Duration::from_secs(10),
};

/// The voters of each cluster to which its leader has just replicated.
type Proofs = BTreeMap<ClusterName, Vec<MemberId>>;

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
        let proofs = join_all(
            monitors
                .iter()
                .map(|monitor| self.prove(monitor, &maintenance)),
        )
        .await;
        let proofs: Proofs = proofs.into_iter().flatten().collect();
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

    /// `held`: the result for each cluster.
    fn require_locks(
        &self,
        maintenance: &Maintenance,
        operator: &Operator,
        held: Vec<Result<bool, Check>>,
    ) -> Result<()> {
        self.require_no_refusal(maintenance, operator, held.into_iter().map(Result::err))
    }

    /// A grant that is not written into the cluster does not hold back another Quorate. A second name for a cluster
    /// has the lock of the first.
    pub(super) fn require_writable(
        &self,
        maintenance: &Maintenance,
        operator: &Operator,
    ) -> Result<()> {
        let monitors = self.monitors_of(maintenance);
        let is_writable = |monitor: &ClusterMonitor| !monitor.registration().read_only;
        let refusals = monitors.iter().map(|monitor| {
            let id = monitor.client.cluster_id();
            let is_same = |other: &&Arc<ClusterMonitor>| {
                Arc::ptr_eq(other, monitor) || id.is_some() && other.client.cluster_id() == id
            };
            let can_lock = monitors
                .iter()
                .filter(is_same)
                .any(|name| is_writable(name));
            let text = text::read_only_grants_nothing();
            (!can_lock).then(|| Check::new(Level::Refuse, ReasonCode::ReadOnly, text))
        });
        self.require_no_refusal(maintenance, operator, refusals)
    }

    fn require_no_refusal(
        &self,
        maintenance: &Maintenance,
        operator: &Operator,
        refusals: impl Iterator<Item = Option<Check>>,
    ) -> Result<()> {
        let refusals: Vec<Option<Check>> = refusals.collect();
        if refusals.iter().all(Option::is_none) {
            return Ok(());
        }
        let mut verdicts = self.verdicts(maintenance, operator, None);
        for (verdict, refusal) in verdicts.iter_mut().zip(refusals) {
            if let Some(refusal) = refusal {
                verdict.checks.retain(|check| *check != refusal);
                verdict.is_final |= refusal.code == ReasonCode::ReadOnly;
                block(verdict, refusal.code, refusal.text);
            }
        }
        let preview = Box::new(self.preview_of(maintenance, verdicts));
        Err(ControlError::Blocked { preview })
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
            let overridden: Vec<_> = refusals.map(|check| text::reason(check.code)).collect();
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

    async fn prove(
        &self,
        monitor: &ClusterMonitor,
        maintenance: &Maintenance,
    ) -> Option<(ClusterName, Vec<MemberId>)> {
        let view = monitor.view(self.core.now());
        let members = members_in(maintenance, monitor);
        let voters = maintenance::required_voters(&view, &members);
        if voters.is_empty() || maintenance.request.force {
            return None;
        }
        let proven = monitor
            .client
            .confirm_replication(&voters, CONFIRM_WITHIN)
            .await?;
        Some((monitor.name().clone(), proven))
    }

    /// The answer after the tests of the drivers.
    pub(super) async fn test_and_judge(
        &self,
        request: &Maintenance,
        operator: &Operator,
        test_of: impl Fn(&ClusterMonitor) -> RestartTest + Send + Sync,
    ) -> StopPreview {
        let monitors = self.monitors_of(request);
        let tests = monitors
            .iter()
            .map(|monitor| finish_test(monitor, test_of(monitor)));
        let have_ended = join_all(tests).await;
        let mut verdicts = self.judge_in_turn(request, operator).clusters;
        for (verdict, has_ended) in verdicts.iter_mut().zip(have_ended) {
            if verdict.ready && !has_ended {
                block(verdict, ReasonCode::StillTesting, text::still_testing());
            }
        }
        self.preview_of(request, verdicts)
    }

    /// The answer by the last polls, with regard to older requests.
    pub(in crate::plans) fn judge_in_turn(
        &self,
        maintenance: &Maintenance,
        operator: &Operator,
    ) -> StopPreview {
        self.in_turn(
            maintenance,
            operator,
            self.verdicts(maintenance, operator, None),
        )
    }

    /// For lists, whose clusters are polled less often than a grant demands.
    pub(super) fn judge_by_last_polls(
        &self,
        maintenance: &Maintenance,
        operator: &Operator,
    ) -> StopPreview {
        let now = self.core.now();
        let verdicts = self.verdicts_at(maintenance, operator, None, |monitor| {
            monitor.current_poll_at(now).unwrap_or(now)
        });
        self.in_turn(maintenance, operator, verdicts)
    }

    fn in_turn(
        &self,
        maintenance: &Maintenance,
        operator: &Operator,
        mut verdicts: Vec<StopVerdict>,
    ) -> StopPreview {
        let has_turn = maintenance.is_granted()
            || maintenance.plan.is_some()
            || verdicts.iter().any(|verdict| !verdict.ready);
        if !has_turn
            && maintenance::must_yield(
                &self.older(maintenance, operator),
                &clusters_of(maintenance),
            )
        {
            for verdict in &mut verdicts {
                block(verdict, ReasonCode::EarlierRequest, text::earlier_request());
            }
        }
        self.preview_of(maintenance, verdicts)
    }

    fn older(&self, maintenance: &Maintenance, operator: &Operator) -> Vec<Queued> {
        let waiting: Vec<Maintenance> = {
            let open = self.open.lock();
            let older = open.range(..maintenance.id.clone()).map(|(_, entry)| entry);
            let older = older
                .filter(|entry| entry.queue_status == QueueStatus::Waiting && !entry.is_reserved)
                .map(|entry| &entry.maintenance);
            older
                .filter(|other| !other.is_granted() && other.request.wait_ms.is_some())
                .cloned()
                .collect()
        };
        let open = self.all_open();
        let now = self.core.now();
        let queued = |other: &Maintenance| Queued {
            clusters: clusters_of(other),
            is_next: maintenance::is_overtaken(
                other,
                &self.verdicts(other, operator, None),
                &open,
                now,
            ),
        };
        waiting.iter().map(queued).collect()
    }

    fn verdicts(
        &self,
        maintenance: &Maintenance,
        operator: &Operator,
        proofs: Option<&Proofs>,
    ) -> Vec<StopVerdict> {
        self.verdicts_at(maintenance, operator, proofs, |_| self.core.now())
    }

    fn verdicts_at(
        &self,
        maintenance: &Maintenance,
        operator: &Operator,
        proofs: Option<&Proofs>,
        time_of: impl Fn(&ClusterMonitor) -> Timestamp,
    ) -> Vec<StopVerdict> {
        let verdict = |monitor: &Arc<ClusterMonitor>| {
            let view = monitor.with_work_of_groups(monitor.view(time_of(monitor)));
            let stop = Stop {
                members: &members_in(maintenance, monitor),
                is_one_unit: !matches!(&maintenance.request.target, MaintenanceTarget::Members { members, .. } if members.len() > 1),
                maintenance: Some(&maintenance.id),
                plan: maintenance.plan.as_deref(),
                may_transfer: self.may_transfer(monitor, maintenance, operator),
                proven: proofs
                    .and_then(|proofs| proofs.get(monitor.name()))
                    .map(Vec::as_slice),
                duration_ms: maintenance.request.duration_ms,
            };
            monitor.with_group_table(|group_table| maintenance::check(&view, group_table, &stop))
        };
        self.monitors_of(maintenance).iter().map(verdict).collect()
    }

    fn preview_of(&self, maintenance: &Maintenance, mut verdicts: Vec<StopVerdict>) -> StopPreview {
        // Until the grant, these are only the warnings about the host.
        if let Some(verdict) = verdicts.first_mut() {
            let mut warnings = maintenance.warnings.clone();
            warnings.retain(|text| verdict.checks.iter().all(|check| check.text != *text));
            verdict.checks.extend(
                warnings
                    .into_iter()
                    .map(|text| Check::new(Level::Warn, ReasonCode::SharedHost, text)),
            );
            verdict
                .checks
                .sort_by_key(|check| std::cmp::Reverse(check.level));
        }
        let monitors = self.monitors_of(maintenance);
        let ages = monitors
            .iter()
            .filter_map(|monitor| monitor.age(self.core.now()));
        let mut preview =
            maintenance::preview(&maintenance.request, verdicts, ages.max().unwrap_or(0));
        let stops_machine = maintenance
            .request
            .target
            .stops_machines(maintenance.request.expect);
        preview.sentence = if preview.ready && stops_machine && !maintenance.warnings.is_empty() {
            text::stop_is_partly_checked()
        } else {
            let blocked = preview.clusters.iter().filter(|verdict| !verdict.ready);
            text::stop_sentence(&shown_target(maintenance), blocked.count())
        };
        preview.title.clone_from(&maintenance.title);
        preview
    }

    pub(super) fn monitors_of(&self, maintenance: &Maintenance) -> Vec<Arc<ClusterMonitor>> {
        let clusters = clusters_of(maintenance);
        clusters
            .iter()
            .filter_map(|cluster| self.monitor.clusters.get(cluster))
            .collect()
    }
}

/// Returns whether the test has ended, and the cluster's view has its result.
pub(in crate::plans) async fn finish_test(monitor: &ClusterMonitor, test: RestartTest) -> bool {
    match tokio::time::timeout(TEST_WITHIN, monitor.client.test_restart(test)).await {
        Ok(has_news) => !has_news || monitor.poll(TEST_WITHIN).await,
        Err(_late) => false,
    }
}

/// A poll that does not finish leaves an old state, which the checks refuse.
async fn poll(monitors: &[Arc<ClusterMonitor>]) {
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

fn block(verdict: &mut StopVerdict, code: ReasonCode, text: String) {
    verdict.ready = false;
    verdict.text = text.clone();
    verdict
        .checks
        .insert(0, Check::new(Level::Refuse, code, text));
}
