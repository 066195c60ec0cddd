//! Whether the members of a maintenance may stop now, for each of its clusters. Reserves nothing.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::future::join_all;
use quorate_domain::{
    maintenance,
    maintenance::{Queued, Stop},
    text::{self, Assurance},
};
use quorate_driver_api::RestartTest;
use quorate_model::{
    Check, ClusterName, Level, Maintenance, MaintenanceTarget, MemberId, ReasonCode, StopPreview,
    StopVerdict, Timestamp,
};

use super::{
    Maintenances, QueueStatus, clusters_of, grant::members_in, locks::is_writable, shown_target,
};
use crate::{Operator, monitor::ClusterMonitor};

const TEST_WITHIN: Duration = Duration::from_secs(20);
/// Any viewer can ask for previews, and a test may download a snapshot.
pub(in crate::plans) const PREVIEW_TEST: RestartTest = RestartTest::Preview {
    max_age: Duration::from_secs(10),
};

/// The voters of each cluster to which its leader has just replicated.
pub(super) type Proofs = BTreeMap<ClusterName, Vec<MemberId>>;

impl Maintenances {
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
        let verdicts = self.verdicts(maintenance, operator, None);
        self.preview_of(maintenance, self.in_turn(maintenance, operator, verdicts))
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
        self.preview_of(maintenance, self.in_turn(maintenance, operator, verdicts))
    }

    /// Blocks `verdicts` if an older request goes first.
    pub(super) fn in_turn(
        &self,
        maintenance: &Maintenance,
        operator: &Operator,
        mut verdicts: Vec<StopVerdict>,
    ) -> Vec<StopVerdict> {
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
        verdicts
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

    pub(super) fn verdicts(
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

    pub(super) fn preview_of(
        &self,
        maintenance: &Maintenance,
        verdicts: Vec<StopVerdict>,
    ) -> StopPreview {
        self.preview_with(maintenance, verdicts, Assurance::Polled)
    }

    /// `if_read_only`: what the answer is worth if no maintenance can follow it.
    pub(super) fn preview_with(
        &self,
        maintenance: &Maintenance,
        mut verdicts: Vec<StopVerdict>,
        if_read_only: Assurance,
    ) -> StopPreview {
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
        let request = &maintenance.request;
        let blocked = verdicts.iter().filter(|verdict| !verdict.ready).count();
        let stops_machine = request.target.stops_machines(request.expect);
        let can_reserve = monitors
            .iter()
            .all(|monitor| is_writable(monitor, &monitors));
        let assurance = if can_reserve {
            Assurance::Reservable
        } else {
            if_read_only
        };
        let sentence = if blocked == 0 && stops_machine && !maintenance.warnings.is_empty() {
            text::stop_is_partly_checked(assurance)
        } else {
            text::stop_sentence(&shown_target(maintenance), blocked, assurance)
        };
        StopPreview {
            title: maintenance.title.clone(),
            ready: blocked == 0,
            is_read_only: !can_reserve,
            sentence,
            clusters: verdicts,
            age_ms: ages.max().unwrap_or(0),
            command: text::maintenance_command(&request.target, request.expect, assurance),
        }
    }
}

/// Returns whether the test has ended, and the cluster's view has its result.
pub(in crate::plans) async fn finish_test(monitor: &ClusterMonitor, test: RestartTest) -> bool {
    match tokio::time::timeout(TEST_WITHIN, monitor.client.test_restart(test)).await {
        Ok(has_news) => !has_news || monitor.poll(TEST_WITHIN).await,
        Err(_late) => false,
    }
}

pub(super) fn block(verdict: &mut StopVerdict, code: ReasonCode, text: String) {
    block_by(verdict, Check::new(Level::Refuse, code, text));
}

pub(super) fn block_by(verdict: &mut StopVerdict, refusal: Check) {
    verdict.ready = false;
    verdict.text.clone_from(&refusal.text);
    verdict.checks.insert(0, refusal);
}
