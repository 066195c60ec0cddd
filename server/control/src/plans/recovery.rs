//! What a recovery needs in addition to other plans: its sources, probes of its nodes, the upload of a
//! snapshot, and a cluster without other work.

use std::{io, path::Path, time::Duration};

use futures::{Stream, future::join_all};
use quorate_audit_log::Draft;
use quorate_domain::{
    plan::{full_entry, new_warnings},
    recovery,
    recovery::RecoverySituation,
    text,
};
use quorate_model::{
    Check, ClusterView, Goal, Level, Maintenance, MaintenanceEnd, NodeProbe, Plan, PlanState,
    ReasonCode, RecoveryOptions, RecoveryStep, RestorableSnapshot, Task, Timestamp,
    audit::AuditAction,
};

use super::{Plans, draft};
use crate::{
    ClusterSetup, ControlError, Operator, Result,
    monitor::{ClusterMonitor, diagnosis::watch_without_server},
};

const PROBE_WITHIN: Duration = Duration::from_secs(2);
/// How many plans are searched for the previous recovery.
const RECENT_PLANS: u32 = 20;

/// Polls the cluster of `setup` for some seconds, and plans its recovery for a person who has no server.
/// Reads the saved state in `data_dir` if there is one. Changes nothing.
pub async fn recovery_without_server(
    setup: &ClusterSetup,
    data_dir: &Path,
    group: Option<&str>,
    goal: &Goal,
    snapshots: &[RestorableSnapshot],
) -> (RecoveryOptions, Result<Plan, Vec<Check>>) {
    let members = snapshots
        .first()
        .map(|snapshot| snapshot.origin.members.as_slice());
    let (program, of_group) =
        watch_without_server(setup, data_dir, group, members.unwrap_or_default()).await;
    let monitor = of_group.as_ref().unwrap_or(&program);
    let now = quorate_clock::now();
    let view = monitor.view(now);
    in_situation(&program, monitor, &view, now, snapshots, |situation| {
        let situation = RecoverySituation {
            has_server: false,
            ..*situation
        };
        let plan = match group.filter(|_| of_group.is_none()) {
            Some(_) => {
                let text = "This cluster has no groups. Leave out --group.".to_owned();
                Err(vec![Check::new(
                    Level::Refuse,
                    ReasonCode::InvalidGoal,
                    text,
                )])
            }
            None => recovery::plan(goal, &situation),
        };
        (recovery::options(&situation), plan)
    })
}

pub(crate) fn in_situation<T>(
    program: &ClusterMonitor,
    monitor: &ClusterMonitor,
    view: &ClusterView,
    now: Timestamp,
    snapshots: &[RestorableSnapshot],
    decide: impl FnOnce(&RecoverySituation<'_>) -> T,
) -> T {
    let state = monitor.state.read().clone();
    program.with_group_table(|group_table| {
        decide(&RecoverySituation {
            view,
            state: &state,
            group_table,
            snapshots,
            credential_created_at: monitor.client.credential_created_at(),
            ended_plans: &[],
            has_server: true,
            now,
        })
    })
}

/// Whether a recovery has warned that it ends this maintenance. The warnings of a plan that was stored with
/// version 1 have no subject, and were about each maintenance that `is_older` than the plan.
fn announces_end(checks: &[Check], maintenance: &str, is_older: bool) -> bool {
    checks.iter().any(|check| {
        check.code == ReasonCode::InMaintenance
            && check
                .subject
                .as_deref()
                .map_or(is_older, |id| id == maintenance)
    })
}

/// What the nodes of a recovery report now; empty for other plans.
pub(super) async fn probes(plan: &Plan, monitor: &ClusterMonitor) -> Vec<NodeProbe> {
    let Some(recovery) = &plan.recovery else {
        return Vec::new();
    };
    // Retired nodes must not get the credentials.
    let members = recovery.members.iter();
    let new_id = match &recovery.proof {
        quorate_model::RecoveryProof::ClusterId(id) => Some(id),
        _ => None,
    };
    let ids = [
        new_id,
        recovery.cluster_id.as_ref(),
        recovery.way_back.cluster_id.as_ref(),
    ];
    let admitted = quorate_driver_api::RecoveryNodes {
        addresses: members
            .filter_map(|member| member.api_address.clone())
            .collect(),
        cluster_ids: ids.into_iter().flatten().cloned().collect(),
    };
    monitor.client.admit(&admitted);
    let nodes = recovery.members.iter().chain(&recovery.retired);
    let addresses = nodes.filter_map(|node| node.api_address.as_deref());
    let probes = join_all(addresses.map(|address| monitor.client.probe(address, PROBE_WITHIN)));
    let addresses = admitted.addresses.iter();
    let logins = join_all(addresses.map(|address| monitor.client.log_in_at(address, PROBE_WITHIN)));
    tokio::join!(probes, logins).0
}

impl Plans {
    /// The sources of a recovery, best first, based on a fresh poll.
    ///
    /// # Errors
    /// `NotFound` also for clusters `operator` may not see; `Store`.
    pub async fn recovery_options(
        &self,
        operator: &Operator,
        cluster: &str,
        group: Option<&str>,
    ) -> Result<RecoveryOptions> {
        let monitor = self.monitor_of(operator, cluster, group).await?;
        let view = self.monitor.view_for_change(&monitor).await;
        self.with_situation(&monitor, &view, recovery::options)
            .await
    }

    /// Checks now that these hosts or addresses may join after the recovery `preview`.
    ///
    /// # Errors
    /// `AddressNotAllowed`.
    pub fn check_refill(&self, preview: &Plan, entries: &[String]) -> Result<()> {
        let monitor = self.monitor.clusters.get(&preview.cluster);
        let (Some(monitor), Some(recovery)) = (monitor, &preview.recovery) else {
            return Ok(());
        };
        let view = monitor.view(self.core.now());
        for entry in entries {
            let entry = full_entry(&view, &recovery.members, entry);
            let address = entry.rsplit('=').next().unwrap_or_default();
            let is_kept = recovery.members.iter().any(|member| {
                member.address == address || member.api_address.as_deref() == Some(address)
            });
            if !is_kept {
                monitor.may_join_at(address)?;
            }
        }
        Ok(())
    }

    async fn with_situation<T>(
        &self,
        monitor: &ClusterMonitor,
        view: &ClusterView,
        decide: impl FnOnce(&RecoverySituation<'_>) -> T,
    ) -> Result<T> {
        let snapshots = self.snapshots.restorable(monitor.name()).await?;
        let mut ended: Vec<Plan> = self.table.newest(monitor.name(), RECENT_PLANS).await?;
        ended.retain(|plan| plan.state.is_final());
        let program = self.monitor.clusters.get(monitor.name());
        let program = program.as_deref().unwrap_or(monitor);
        Ok(in_situation(
            program,
            monitor,
            view,
            self.core.now(),
            &snapshots,
            |situation| {
                decide(&RecoverySituation {
                    ended_plans: &ended,
                    ..*situation
                })
            },
        ))
    }

    pub(super) async fn propose_recovery(
        &self,
        monitor: &ClusterMonitor,
        view: &ClusterView,
        goal: &Goal,
    ) -> Result<Plan> {
        let mut plan = self
            .with_situation(monitor, view, |situation| recovery::plan(goal, situation))
            .await?
            .map_err(|checks| ControlError::Refused { checks })?;
        for warning in self.endings(&plan) {
            if !plan.checks.contains(&warning) {
                plan.checks.push(warning);
            }
        }
        if matches!(
            plan.goal,
            Goal::Recover { from: Some(_), .. } | Goal::Recover { undo: Some(_), .. }
        ) {
            return Ok(plan);
        }
        // Quorate sends its credential to these addresses.
        let is_known = |address: &str| view.members.iter().any(|member| member.is_at(address));
        let uses_api_address = view.kind.membership_rules().join.uses_api_address();
        // The goal may have bare hosts.
        let named = plan.recovery.iter().filter(|_| !goal.with().is_empty());
        for member in named.flat_map(|recovery| &recovery.members) {
            let address = member
                .api_address
                .as_deref()
                .filter(|_| uses_api_address)
                .unwrap_or(&member.address);
            if !is_known(address) {
                monitor.may_join_at(address)?;
            }
        }
        Ok(plan)
    }

    /// Why a recovery that has waited for approval would not be accepted now, and its new warnings. Its executor
    /// does not repeat these checks, because its own steps stop and seal members.
    pub(super) async fn new_objections(&self, requested: &Plan) -> Result<Vec<String>> {
        let Some(monitor) = self
            .monitor
            .monitor_of(&requested.cluster, requested.group.as_deref())
        else {
            return Ok(Vec::new());
        };
        let mut view = monitor.view(self.core.now());
        // That may be this plan. `blocking_plan` finds the others.
        view.plan = None;
        let planned = self
            .with_situation(&monitor, &view, |situation| {
                recovery::plan(&requested.goal, situation)
            })
            .await?;
        let was_lost = |plan: &Plan| {
            plan.recovery
                .as_ref()
                .is_some_and(|recovery| recovery.was_lost)
        };
        let has_healed = was_lost(requested) && planned.as_ref().is_ok_and(|plan| !was_lost(plan));
        let checks = match planned {
            Ok(plan) => plan.checks,
            Err(checks) => checks,
        };
        let warnings = new_warnings(&requested.checks, &checks);
        let mut refusals: Vec<String> = checks
            .into_iter()
            .filter(|check| check.level == Level::Refuse)
            .map(|check| check.text)
            .collect();
        if has_healed && refusals.is_empty() {
            refusals.push("The cluster has a leader again.".to_owned());
        }
        refusals.extend(warnings);
        Ok(refusals)
    }

    /// Warns of the work in progress that the recovery would end.
    fn endings(&self, recovery: &Plan) -> Vec<Check> {
        let mut warnings = Vec::new();
        for other in self.all_open() {
            if other.has_started() && other.recovery.is_none() && super::overlaps(&other, recovery)
            {
                let text = text::cancels_plan(&other.title);
                warnings
                    .push(Check::new(Level::Warn, ReasonCode::PlanRunning, text).about(&other.id));
            }
        }
        for maintenance in self.maintenance_ended_by(recovery) {
            if maintenance.is_granted() {
                let text = text::ends_maintenance(&maintenance.title, &maintenance.id);
                let warning = Check::new(Level::Warn, ReasonCode::InMaintenance, text);
                warnings.push(warning.about(&maintenance.id));
            }
        }
        warnings
    }

    /// The work that has begun since the recovery was requested. No approver has agreed to end it.
    pub(super) fn unannounced_endings(&self, recovery: &Plan) -> Vec<String> {
        new_warnings(&recovery.checks, &self.endings(recovery))
    }

    /// That of a host also protects other clusters, and that of a program its other groups, so these stay.
    fn maintenance_ended_by(&self, recovery: &Plan) -> Vec<Maintenance> {
        let mut open = self.maintenance.all_open();
        open.retain(|maintenance| {
            let members = &maintenance.members;
            recovery.group.is_none()
                && !members.is_empty()
                && members
                    .iter()
                    .all(|member| member.cluster == recovery.cluster)
        });
        open
    }

    /// Cancels the other plans of the cluster. Call it only when the recovery starts, after all approvals.
    pub(super) async fn clear_for_recovery(
        &self,
        recovery: &Plan,
        operator: &Operator,
    ) -> Result<()> {
        let others: Vec<_> = self.open.lock().values().cloned().collect();
        for run in others {
            let other = run.plan();
            if other.recovery.is_none() && super::overlaps(&other, recovery) {
                let requester = run.requester.lock().await;
                let entry = draft(
                    Some(operator),
                    AuditAction::PlanCancelled,
                    &other,
                    "cancelled for a recovery.",
                );
                let outcome = "A recovery has cancelled it.".to_owned();
                if self.is_open(&other.id) {
                    self.end(&run, &requester, PlanState::Cancelled, outcome, Some(entry))
                        .await?;
                }
            }
        }
        Ok(())
    }

    /// Ends the maintenance of the former cluster, which would wait for ever. Call it only after the adoption:
    /// until then the plan may end without an effect, and a granted member may still stop.
    pub(super) async fn end_former_maintenance(
        &self,
        recovery: &Plan,
        operator: &Operator,
    ) -> Result<()> {
        for maintenance in self.maintenance_ended_by(recovery) {
            // Nobody has agreed to end one that was granted during a pause.
            let is_older = maintenance.granted_at <= recovery.created_at;
            if !maintenance.is_granted()
                || announces_end(&recovery.checks, &maintenance.id, is_older)
            {
                self.maintenance
                    .release(Some(operator), &maintenance.id, MaintenanceEnd::FORCE)
                    .await?;
            }
        }
        Ok(())
    }

    /// Receives the decrypted content of the snapshot that a plan waits for.
    ///
    /// # Errors
    /// `NotFound`, `NotAllowed`, `WrongState` unless a plan waits for it, `Invalid` for other content,
    /// `AuditUnavailable`, `Store`.
    pub async fn upload_snapshot<B: AsRef<[u8]>>(
        &self,
        operator: &Operator,
        id: &str,
        content: impl Stream<Item = io::Result<B>> + Send + Unpin,
    ) -> Result<()> {
        let found = self.snapshots.snapshot_table.by_id(id).await?;
        let found = found.filter(|plan| self.monitor.sees(operator, &plan.cluster));
        let snapshot = found.ok_or_else(|| ControlError::not_found("snapshot", id))?;
        self.require_recover(operator, &snapshot.cluster).await?;
        let waits = |plan: &Plan| {
            let task = plan.current().map(|(_, step)| &step.task);
            matches!(
                task,
                Some(Task::Recover {
                    step: RecoveryStep::Upload,
                    ..
                })
            ) && plan.state.is_active()
                && plan
                    .recovery
                    .as_ref()
                    .is_some_and(|recovery| recovery.source == id)
        };
        let plan = self
            .open(operator)
            .into_iter()
            .find(waits)
            .ok_or(ControlError::WrongState {
                what: "no plan waits for this snapshot".to_owned(),
                hint: "Start the recovery from it first, and upload it when the plan asks for it.",
            })?;
        let entry = Draft {
            seen: serde_json::json!({"snapshot": id, "sha256": snapshot.sha256}),
            ..draft(
                Some(operator),
                AuditAction::SnapshotUploaded,
                &plan,
                "an upload of the decrypted snapshot begins.",
            )
        };
        self.core.log.append(entry).await?;
        let received = self.snapshots.receive_upload(&snapshot, content).await;
        // The plan may have ended meanwhile.
        self.remove_staged();
        received
    }

    pub(super) fn remove_staged(&self) {
        let open: Vec<Plan> = self.open.lock().values().map(|run| run.plan()).collect();
        let sources = open
            .into_iter()
            .filter_map(|plan| Some((plan.cluster, plan.recovery?.source)));
        self.snapshots.remove_staged(&sources.collect::<Vec<_>>());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn maintenance_is_announced_by_a_field_and_not_by_a_sentence() {
        let warning = |code| Check::new(Level::Warn, code, "About m-1 and m-2.".to_owned());
        let own = [warning(ReasonCode::InMaintenance).about("m-1")];
        assert!(announces_end(&own, "m-1", false));
        assert!(!announces_end(&own, "m-2", true));
        assert!(!announces_end(
            &[warning(ReasonCode::OpenIssue)],
            "m-1",
            true
        ));
        let without_subject = [warning(ReasonCode::InMaintenance)];
        assert!(announces_end(&without_subject, "m-1", true));
        assert!(!announces_end(&without_subject, "m-1", false));
    }
}
