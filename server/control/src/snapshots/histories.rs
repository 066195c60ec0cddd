//! Which history of its cluster a snapshot belongs to, and the release of earlier ones.

use quorate_audit_log::{Draft, escape};
use quorate_domain::snapshots::continued_history;
use quorate_drivers::SnapshotReceipt;
use quorate_model::{ClusterName, MemberId, Observation, Permission, SnapshotOrigin, Timestamp};
use serde::Serialize;
use serde_json::json;

use crate::{ControlError, Operator, Result, Snapshot, Snapshots, changes::jobs::Job};

const RELEASED: &str = "snapshots_released";
/// In characters.
const MAX_REASON: usize = 500;

/// The snapshots of an earlier history, which stay until an administrator releases them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct HeldSnapshots {
    pub cluster: ClusterName,
    pub history: String,
    pub count: u64,
    /// The ID and the time of the newest one.
    pub newest: String,
    pub newest_at: Timestamp,
}

impl HeldSnapshots {
    /// `snapshots`: of one cluster, newest first.
    pub(super) fn of(snapshots: &[Snapshot]) -> Vec<Self> {
        let present = last_origin(snapshots).map(|origin| origin.history.as_str());
        let mut all: Vec<Self> = Vec::new();
        for snapshot in snapshots.iter().filter(|it| it.exists() && !it.released) {
            let Some(history) = snapshot.history().filter(|it| Some(*it) != present) else {
                continue;
            };
            match all.iter_mut().find(|held| held.history == history) {
                Some(held) => held.count += 1,
                None => all.push(Self {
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
}

/// Of the snapshot that was taken last. `snapshots`: of one cluster, newest first.
fn last_origin(snapshots: &[Snapshot]) -> Option<&SnapshotOrigin> {
    let origins = snapshots.iter().rev().filter_map(|it| it.origin.as_ref());
    origins.max_by_key(|origin| origin.sequence)
}

/// That of the member that has made the snapshot, or else of any other.
fn recovery_command(
    observation: Option<&Observation>,
    receipt: &SnapshotReceipt,
) -> Option<(MemberId, Vec<String>)> {
    let nodes = observation.iter().flat_map(|it| &it.nodes);
    let commands = nodes.filter_map(|it| Some((&it.id, &it.says.as_ref()?.recovery_command)));
    let published = commands.filter(|(_, command)| !command.is_empty());
    let (id, command) = published.min_by_key(|(id, _)| Some(&id.0) != receipt.member.as_ref())?;
    Some((id.clone(), command.clone()))
}

impl Snapshots {
    /// The origin of a new snapshot, and whether it ends a history with earlier ones.
    pub(super) async fn origin(
        &self,
        job: &Job,
        receipt: &SnapshotReceipt,
    ) -> Result<(SnapshotOrigin, bool)> {
        let members = quorate_domain::recovery::members(&job.monitor.view(job.now()));
        let mut origin = {
            let state = job.monitor.state.read();
            let mut nodes = state.observation.iter().flat_map(|it| &it.nodes);
            let node = nodes.find(|node| Some(&node.id.0) == receipt.member.as_ref());
            let version = node.and_then(|node| node.says.as_ref()?.version.clone());
            let common = state.observation.as_ref().and_then(|it| it.version.clone());
            SnapshotOrigin {
                kind: Some(job.monitor.registration().kind),
                cluster_id: state.memory.history.cluster_id.clone(),
                history: job.id.0.clone(),
                sequence: u64::try_from(job.now().unix_ms()).unwrap_or(0),
                history_changed_at: state.memory.history.changed_at(),
                version: version.or(common),
                seal: receipt.seal.clone(),
                seal_threshold: receipt.seal_threshold,
                revision: receipt.revision,
                members,
                recovery_command: recovery_command(state.observation.as_ref(), receipt),
            }
        };
        let earlier = self.snapshot_table.of_cluster(job.monitor.name()).await?;
        let Some(previous) = last_origin(&earlier) else {
            return Ok((origin, false));
        };
        origin.sequence = origin.sequence.max(previous.sequence.saturating_add(1));
        // The index of a snapshot that a restart has interrupted is unknown.
        let known = earlier
            .iter()
            .filter_map(|it| it.origin.as_ref().zip(it.index));
        let known = known.filter(|(it, _)| it.history == previous.history);
        let index = known
            .max_by_key(|(it, _)| it.sequence)
            .map(|(_, index)| index);
        let continued = continued_history((previous, index), (&origin, receipt.index));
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
        (cluster, history): (&str, &str),
        reason: &str,
    ) -> Result<HeldSnapshots> {
        let monitor = self.monitor.visible(operator, cluster)?;
        let needed = (Permission::ReleaseSnapshots, Some(monitor.name()));
        let permitted = self.monitor.require_permission(operator, needed, RELEASED);
        permitted.await?;
        let held = HeldSnapshots::of(&self.snapshot_table.of_cluster(monitor.name()).await?);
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
        let mut draft = Draft::access(operator, RELEASED, text);
        draft.cluster = Some(monitor.name().clone());
        draft.reason = Some(reason.to_owned());
        draft.sent = json!({ "history": history, "snapshots": held.count });
        let (table, name) = (self.snapshot_table.clone(), monitor.name().clone());
        let history = history.to_owned();
        let act = async move { table.release(&name, &history).await };
        self.core.recorded(draft, act).await?;
        self.update_status(&monitor).await?;
        Ok(held)
    }
}
