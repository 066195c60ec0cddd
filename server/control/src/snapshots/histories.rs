//! Which history of its cluster a snapshot belongs to, and the release of earlier ones.

use quorate_audit_log::{Draft, escape};
use quorate_domain::snapshots::continued_history;
use quorate_driver_api::SnapshotReceipt;
use quorate_model::{
    HeldSnapshots, MemberId, Observation, Permission, SnapshotOrigin, audit::AuditAction,
};
use serde_json::json;

use crate::{ControlError, Operator, Result, Snapshot, Snapshots, changes::running::RunningChange};

/// In characters.
const MAX_REASON: usize = 500;

/// Of the snapshot that was taken last. `snapshots`: of one cluster, newest first.
fn last_origin(snapshots: &[Snapshot]) -> Option<&SnapshotOrigin> {
    let origins = snapshots
        .iter()
        .rev()
        .filter_map(|snapshot| snapshot.origin.as_ref());
    origins.max_by_key(|origin| origin.sequence)
}

/// That of the member that has made the snapshot, or else of any other.
fn recovery_command(
    observation: Option<&Observation>,
    receipt: &SnapshotReceipt,
) -> Option<(MemberId, Vec<String>)> {
    let nodes = observation
        .iter()
        .flat_map(|observation| &observation.nodes);
    let commands = nodes.filter_map(|node| Some((&node.id, &node.says.as_ref()?.recovery_command)));
    let published = commands.filter(|(_, command)| !command.is_empty());
    let (id, command) = published.min_by_key(|(id, _)| Some(&id.0) != receipt.member.as_ref())?;
    Some((id.clone(), command.clone()))
}

impl Snapshots {
    /// The origin of a new snapshot, and whether it ends a history with earlier ones.
    pub(super) async fn origin(
        &self,
        running: &RunningChange,
        receipt: &SnapshotReceipt,
    ) -> Result<(SnapshotOrigin, bool)> {
        let members = quorate_domain::recovery::members(&running.monitor.view(running.now()));
        let mut origin = {
            let state = running.monitor.state.read();
            let mut nodes = state
                .observation
                .iter()
                .flat_map(|observation| &observation.nodes);
            let node = nodes.find(|node| Some(&node.id.0) == receipt.member.as_ref());
            let version = node.and_then(|node| node.says.as_ref()?.version.clone());
            let common = state
                .observation
                .as_ref()
                .and_then(|observation| observation.version.clone());
            SnapshotOrigin {
                kind: Some(running.monitor.registration().kind),
                cluster_id: state.memory.lineage.cluster_id.clone(),
                history: running.id.0.clone(),
                sequence: u64::try_from(running.now().unix_ms()).unwrap_or(0),
                history_changed_at: state.memory.lineage.changed_at(),
                version: version.or(common),
                seal: receipt.seal.clone(),
                seal_threshold: receipt.seal_threshold,
                revision: receipt.revision,
                members,
                recovery_command: recovery_command(state.observation.as_ref(), receipt),
            }
        };
        let earlier = self
            .snapshot_table
            .of_cluster(running.monitor.name())
            .await?;
        let Some(previous) = last_origin(&earlier) else {
            return Ok((origin, false));
        };
        origin.sequence = origin.sequence.max(previous.sequence.saturating_add(1));
        // The index of a snapshot that a restart has interrupted is unknown.
        let known = earlier
            .iter()
            .filter_map(|snapshot| snapshot.origin.as_ref().zip(snapshot.index));
        let known = known.filter(|(origin, _)| origin.history == previous.history);
        let index = known
            .max_by_key(|(origin, _)| origin.sequence)
            .map(|(_, index)| index);
        let continued = continued_history(previous, index, &origin, receipt.index);
        if let Some(history) = continued {
            history.clone_into(&mut origin.history);
        }
        Ok((origin, continued.is_none()))
    }

    /// The held snapshots of the clusters that `operator` may see.
    #[must_use]
    pub fn held(&self, operator: &Operator) -> Vec<HeldSnapshots> {
        let summaries = self.summaries.lock();
        let visible = self.monitor.visible_clusters(operator);
        let visible = visible.filter_map(|monitor| summaries.get(monitor.name()));
        visible.flat_map(|summary| summary.held.clone()).collect()
    }

    /// Lets snapshots of the present history displace those of an earlier one.
    ///
    /// # Errors
    /// `NotAllowed`, `NotFound` unless snapshots of this history are held, `Invalid` for a bad reason,
    /// `AuditUnavailable`, `Store`.
    pub async fn release(
        &self,
        operator: &Operator,
        cluster: &str,
        history: &str,
        reason: &str,
    ) -> Result<HeldSnapshots> {
        let monitor = self.monitor.visible(operator, cluster)?;
        let permitted = self.monitor.require_permission(
            operator,
            Permission::ReleaseSnapshots,
            Some(monitor.name()),
            AuditAction::SnapshotsReleased,
        );
        permitted.await?;
        let held = held_snapshots(&self.snapshot_table.of_cluster(monitor.name()).await?);
        let held = held.into_iter().find(|held| held.history == history);
        let held = held.ok_or_else(|| ControlError::not_found("earlier history", history))?;
        let reason = reason.trim();
        if reason.is_empty() {
            let hint = "Give a short reason for the release.";
            return Err(ControlError::invalid("a reason is missing", hint));
        }
        escape::readable("reason", reason, MAX_REASON)?;
        let text =
            format!("Released the snapshots of an earlier history of {cluster} for deletion.");
        let mut draft = Draft::access(operator, AuditAction::SnapshotsReleased, text);
        draft.cluster = Some(monitor.name().clone());
        draft.reason = Some(reason.to_owned());
        draft.sent = json!({ "history": history, "snapshots": held.count });
        let table = self.snapshot_table.clone();
        let name = monitor.name().clone();
        let history = history.to_owned();
        let act = async move { table.release(&name, &history).await };
        self.core.recorded(draft, act).await?;
        self.update_status(&monitor).await?;
        Ok(held)
    }
}

/// `snapshots`: of one cluster, newest first.
pub(super) fn held_snapshots(snapshots: &[Snapshot]) -> Vec<HeldSnapshots> {
    let present = last_origin(snapshots).map(|origin| origin.history.as_str());
    let mut all: Vec<HeldSnapshots> = Vec::new();
    for snapshot in snapshots
        .iter()
        .filter(|snapshot| snapshot.exists() && !snapshot.released)
    {
        let Some(history) = snapshot
            .history()
            .filter(|history| Some(*history) != present)
        else {
            continue;
        };
        match all.iter_mut().find(|held| held.history == history) {
            Some(held) => held.count += 1,
            None => all.push(HeldSnapshots {
                cluster: snapshot.cluster.clone(),
                history: history.to_owned(),
                count: 1,
                newest: snapshot.id.clone(),
                newest_at: snapshot.at,
            }),
        }
    }
    all
}
