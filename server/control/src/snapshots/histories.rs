//! Which history of its cluster a snapshot belongs to, and the release of earlier ones.

use quorate_audit_log::{Draft, escape};
use quorate_domain::{
    permission::Permission,
    snapshots::{SnapshotOrigin, continued_history},
};
use quorate_drivers::SnapshotReceipt;
use serde_json::json;

use crate::{ControlError, Operator, Result, Snapshot, Snapshots, changes::jobs::Job};

const RELEASED: &str = "snapshots_released";
/// In characters.
const MAX_REASON: usize = 500;

impl Snapshots {
    /// The origin of a new snapshot, and whether it ends a history with earlier ones.
    pub(super) async fn origin(
        &self,
        job: &Job,
        receipt: &SnapshotReceipt,
    ) -> Result<(SnapshotOrigin, bool)> {
        let mut origin = {
            let state = job.monitor.state.read();
            let mut nodes = state.observation.iter().flat_map(|it| &it.nodes);
            let node = nodes.find(|node| Some(&node.id.0) == receipt.member.as_ref());
            let version = node.and_then(|node| node.report()?.version.clone());
            let common = state.observation.as_ref().and_then(|it| it.version.clone());
            SnapshotOrigin {
                kind: Some(job.monitor.registration.kind),
                cluster_id: state.memory.history.cluster_id.clone(),
                history: job.id.0.clone(),
                history_changed_at: state.memory.history.changed_at(),
                version: version.or(common),
                seal: receipt.seal.clone(),
            }
        };
        let earlier = self.reliable(job.monitor.name()).await?;
        let mut earlier = earlier.iter();
        let Some(previous) = earlier.find_map(|it| Some((it.origin.as_ref()?, it.index))) else {
            return Ok((origin, false));
        };
        let continued = continued_history(previous, (&origin, receipt.index));
        if let Some(history) = continued {
            history.clone_into(&mut origin.history);
        }
        Ok((origin, continued.is_none()))
    }

    /// Lets snapshots of the present history displace those of an earlier one. Returns how many of those
    /// exist. With `reason: None`, it only checks.
    ///
    /// # Errors
    /// `NotAllowed`, `NotFound`, `Invalid` for the present history and for a bad reason, `AuditUnavailable`,
    /// `Store`.
    pub async fn release(
        &self,
        operator: &Operator,
        (cluster, history): (&str, &str),
        reason: Option<&str>,
    ) -> Result<usize> {
        let monitor = self.monitor.visible(operator, cluster)?;
        let needed = (Permission::ReleaseSnapshots, Some(monitor.name()));
        let permitted = self.monitor.require_permission(operator, needed, RELEASED);
        permitted.await?;
        let snapshots = self.reliable(monitor.name()).await?;
        if snapshots.iter().find_map(Snapshot::history) == Some(history) {
            return Err(ControlError::invalid(
                "this is the present history of the cluster",
                "Only earlier histories are held. The rules of retention apply to this one already.",
            ));
        }
        let held = snapshots.iter().filter(|it| it.history() == Some(history));
        let count = held.filter(|snapshot| snapshot.exists()).count();
        if count == 0 {
            return Err(ControlError::not_found("history", history));
        }
        let Some(reason) = reason.map(str::trim) else {
            return Ok(count);
        };
        if reason.is_empty() {
            let hint = "Give a short reason for the release.";
            return Err(ControlError::invalid("a reason is missing", hint));
        }
        escape::readable("reason", reason, MAX_REASON)?;
        let text = format!("Released the snapshots of an earlier history of {cluster} for deletion.");
        let mut draft = Draft::access(operator, RELEASED, text);
        draft.cluster = Some(monitor.name().clone());
        draft.reason = Some(reason.to_owned());
        draft.sent = json!({ "history": history, "snapshots": count });
        let (table, name) = (self.snapshot_table.clone(), monitor.name().clone());
        let history = history.to_owned();
        let act = async move { table.release(&name, &history).await };
        self.core.recorded(draft, act).await?;
        self.update_status(monitor).await?;
        Ok(count)
    }
}
