//! Grants a maintenance in all its clusters or in none.
//!
//! The members are reserved under the clusters' decision locks, so that no other request and no change
//! relies on them. What takes long comes after that: moving leadership, and the proof that the other
//! voters replicate. Then everything is checked once more.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::future::join_all;
use quorate_audit_log::Draft;
use quorate_domain::{
    maintenance,
    maintenance::{Queued, Stop},
    text,
};
use quorate_drivers::RestartTest;
use quorate_model::{
    Action, Check, ClusterName, Level, Maintenance, MaintenanceTarget, MemberId, ReasonCode,
    StopPreview, StopVerdict, Verb,
};
use serde_json::json;

use super::{
    Maintenances, clusters_of, draft,
    members::{has_member, shown_target},
};
use crate::{
    ControlError, Operator, Result,
    approvals::Requester,
    auth::step_up::ProtectedAction,
    changes::jobs::{CONFIRM_WITHIN, audited_state},
    monitor::{ClusterMonitor, POLL_WAIT},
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
        it: Maintenance,
        requester: &Requester,
        operator: &Operator,
    ) -> Result<()> {
        let id = it.id.clone();
        let granted = self.reserve_and_grant(it, requester, operator).await;
        self.edit(&id, |entry| entry.is_reserved = false);
        granted
    }

    async fn reserve_and_grant(
        &self,
        mut it: Maintenance,
        requester: &Requester,
        operator: &Operator,
    ) -> Result<()> {
        self.look_up(&it.request).await;
        self.update_members(&mut it)?;
        poll(&self.monitors_of(&it)).await;
        self.update_members(&mut it)?;
        let (monitors, force) = (self.monitors_of(&it), it.request.force);
        self.require_permission(operator, &clusters_of(&it), force, "maintenance_start")
            .await?;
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
            require(self.judge_in_turn(&it, operator))?;
            let test_of = |monitor: &ClusterMonitor| RestartTest::Grant {
                members: members_in(&it, monitor),
            };
            require(self.test_and_judge(&it, operator, test_of).await)?;
        }
        {
            let mut locks = Vec::new();
            for monitor in &monitors {
                locks.push(monitor.decision_lock.lock().await);
            }
            require(self.judge_in_turn(&it, operator))?;
            self.edit(&it.id, |entry| {
                entry.is_reserved = true;
                // Those of a granted maintenance have their evidence of a restart.
                if !entry.maintenance.is_granted() {
                    entry.maintenance.members.clear();
                }
                for member in &it.members {
                    if !has_member(&entry.maintenance, &member.cluster, &member.id) {
                        entry.maintenance.members.push(member.clone());
                    }
                }
                entry.maintenance.title.clone_from(&it.title);
            });
        }
        let moves = monitors
            .iter()
            .map(|monitor| self.move_leadership(monitor, &it, operator));
        let failures: Vec<Option<String>> = join_all(moves).await;
        let proofs = join_all(monitors.iter().map(|monitor| self.prove(monitor, &it))).await;
        let proofs: Proofs = proofs.into_iter().flatten().collect();
        self.begin_proof(&mut it).await;
        poll(&monitors).await;
        let mut verdicts = self.verdicts(&it, operator, Some(&proofs));
        for ((verdict, failure), monitor) in verdicts.iter_mut().zip(failures).zip(&monitors) {
            let leads_again = self.is_transfer_due(monitor, &it, operator);
            let failure = failure.or(leads_again.then(|| "It was elected again.".to_owned()));
            if let Some(failure) = failure.filter(|_| verdict.ready) {
                block(
                    verdict,
                    ReasonCode::IsLeader,
                    text::leadership_did_not_move(&failure),
                );
            }
        }
        let preview = require(self.preview_of(&it, verdicts))?;
        self.record_grant(it, requester, operator, &preview).await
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

    fn is_transfer_due(
        &self,
        monitor: &ClusterMonitor,
        stop: &Maintenance,
        operator: &Operator,
    ) -> bool {
        let view = monitor.view(self.core.now());
        maintenance::transfer(&view, &members_in(stop, monitor)).is_some()
            && self.may_transfer(monitor, stop, operator)
    }

    async fn record_grant(
        &self,
        mut it: Maintenance,
        requester: &Requester,
        operator: &Operator,
        preview: &StopPreview,
    ) -> Result<()> {
        let (clusters, force) = (clusters_of(&it), it.request.force);
        // The checks have taken a while.
        self.require_permission(operator, &clusters, force, "maintenance_start")
            .await?;
        // An instance that has regained its lock can write, but may not know the grant that it wrote last.
        self.core.log.require_active()?;
        let now = self.core.now();
        let until = now.plus_ms(it.request.duration_ms);
        it.granted_at.get_or_insert(now);
        (it.until, it.released_at, it.waiting_for) = (Some(until), None, None);
        let checks = || preview.clusters.iter().flat_map(|it| &it.checks);
        let warnings = checks().filter(|it| it.level > Level::Allow);
        it.warnings = warnings.map(|it| it.text.clone()).collect();
        let action = if force {
            "maintenance_forced"
        } else {
            "maintenance_started"
        };
        let what = format!(
            "The members may stop. It is due to end at {}.",
            until.in_words()
        );
        let monitors = self.monitors_of(&it);
        let mut seen = BTreeMap::new();
        for monitor in &monitors {
            let verdicts = preview
                .clusters
                .iter()
                .filter(|verdict| verdict.cluster == *monitor.name());
            let checks = verdicts.flat_map(|verdict| &verdict.checks);
            let codes: Vec<_> = checks
                .map(|check| json!({"code": check.code, "level": check.level}))
                .collect();
            let (name, state) = (
                monitor.name().as_str(),
                audited_state(&monitor.view(now), &[]),
            );
            seen.insert(name, json!({"clusters": {name: state}, "checks": codes}));
        }
        let entry = Draft {
            reason: Some(it.request.reason.clone()),
            seen: json!(seen),
            ..draft(Some(operator), action, &it, &what)
        };
        self.update(it, requester, Some(entry)).await
    }

    async fn prove(
        &self,
        monitor: &ClusterMonitor,
        it: &Maintenance,
    ) -> Option<(ClusterName, Vec<MemberId>)> {
        let (view, members) = (monitor.view(self.core.now()), members_in(it, monitor));
        let voters = maintenance::required_voters(&view, &members);
        if voters.is_empty() || it.request.force {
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
        it: &Maintenance,
        operator: &Operator,
    ) -> StopPreview {
        let mut verdicts = self.verdicts(it, operator, None);
        let has_turn = it.is_granted() || it.plan.is_some() || verdicts.iter().any(|it| !it.ready);
        if !has_turn && maintenance::must_yield(&self.older(it, operator), &clusters_of(it)) {
            for verdict in &mut verdicts {
                block(verdict, ReasonCode::EarlierRequest, text::earlier_request());
            }
        }
        self.preview_of(it, verdicts)
    }

    fn older(&self, it: &Maintenance, operator: &Operator) -> Vec<Queued> {
        let waiting: Vec<Maintenance> = {
            let open = self.open.lock();
            let older = open.range(..it.id.clone()).map(|(_, entry)| entry);
            let older = older.filter(|it| !it.is_retrying && !it.is_reserved);
            let older = older.map(|it| &it.maintenance);
            older
                .filter(|it| !it.is_granted() && it.request.wait_ms.is_some())
                .cloned()
                .collect()
        };
        let (open, now) = (self.all_open(), self.core.now());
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
        it: &Maintenance,
        operator: &Operator,
        proofs: Option<&Proofs>,
    ) -> Vec<StopVerdict> {
        let verdict = |monitor: &Arc<ClusterMonitor>| {
            let view = monitor.with_work_of_groups(monitor.view(self.core.now()));
            let stop = Stop {
                members: &members_in(it, monitor),
                is_one_unit: !matches!(&it.request.target, MaintenanceTarget::Members { members, .. } if members.len() > 1),
                maintenance: Some(&it.id),
                plan: it.plan.as_deref(),
                may_transfer: self.may_transfer(monitor, it, operator),
                proven: proofs
                    .and_then(|it| it.get(monitor.name()))
                    .map(Vec::as_slice),
                duration_ms: it.request.duration_ms,
            };
            monitor.with_fleet(|fleet| maintenance::check(&view, fleet, &stop))
        };
        self.monitors_of(it).iter().map(verdict).collect()
    }

    fn preview_of(&self, it: &Maintenance, mut verdicts: Vec<StopVerdict>) -> StopPreview {
        // Until the grant, these are only the warnings about the host.
        if let Some(verdict) = verdicts.first_mut() {
            let mut warnings = it.warnings.clone();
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
        let monitors = self.monitors_of(it);
        let ages = monitors.iter().filter_map(|it| it.age(self.core.now()));
        let mut preview = maintenance::preview(&it.request, verdicts, ages.max().unwrap_or(0));
        let stops_machine = it.request.target.stops_machines(it.request.expect);
        preview.sentence = if preview.ready && stops_machine && !it.warnings.is_empty() {
            text::stop_is_partly_checked()
        } else {
            let blocked = preview.clusters.iter().filter(|verdict| !verdict.ready);
            text::stop_sentence(&shown_target(it), blocked.count())
        };
        preview.title.clone_from(&it.title);
        preview
    }

    /// A maintenance must not get around the approval or the step-up of a transfer. A plan has both, for its
    /// own cluster.
    pub(super) fn may_transfer(
        &self,
        monitor: &ClusterMonitor,
        it: &Maintenance,
        operator: &Operator,
    ) -> bool {
        let transfer = ProtectedAction::Change {
            cluster: monitor.name().clone(),
            action: Action::Transfer { member: None },
            request: Box::default(),
        };
        let is_guarded = self
            .changes
            .approvals
            .requirement(monitor.name(), &[Verb::Transfer])
            .is_some()
            || self.changes.step_up.is_needed(operator, &transfer);
        (it.plan.is_some() && it.request.target.cluster() == Some(monitor.name())) || !is_guarded
    }

    pub(super) fn monitors_of(&self, it: &Maintenance) -> Vec<Arc<ClusterMonitor>> {
        let clusters = clusters_of(it);
        clusters
            .iter()
            .filter_map(|it| self.monitor.clusters.get(it))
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
    join_all(monitors.iter().map(|it| it.poll(POLL_WAIT))).await;
}

pub(super) fn members_in(it: &Maintenance, monitor: &ClusterMonitor) -> Vec<MemberId> {
    let members = it.members.iter().filter(|it| it.cluster == *monitor.name());
    members.map(|it| it.id.clone()).collect()
}

/// Whether the request got as far as moving leadership, which has failed.
pub(in crate::plans) fn is_failed_transfer(preview: &StopPreview) -> bool {
    let mut checks = preview.clusters.iter().flat_map(|it| &it.checks);
    checks.any(|it| it.code == ReasonCode::IsLeader)
}

fn block(verdict: &mut StopVerdict, code: ReasonCode, text: String) {
    (verdict.ready, verdict.text) = (false, text.clone());
    verdict
        .checks
        .insert(0, Check::new(Level::Refuse, code, text));
}
