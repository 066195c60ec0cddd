//! What the entries of plans and maintenances record about their job. The services write it, and reports read it.

use quorate_model::{
    ClusterName, Goal, MaintainedMember, Maintenance, Plan, RebootProof, RecoveryMethod,
    RestartProof, audit::Entry,
};
use serde::{Deserialize, Serialize};

/// The field `job`: in `seen` of an intent, and otherwise in `sent`. It names no person, because an erasure would
/// not find the name. Signed entries have these fields, so never rename one.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RecordedJob {
    pub id: String,
    pub title: String,
    #[serde(default)]
    pub needs_approval: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recovery: Option<RecordedRecovery>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub maintenance: Option<RecordedMaintenance>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RecordedRecovery {
    pub method: RecoveryMethod,
    /// "bao-3", "Snapshot of 2026-03-01 00:04:00 UTC"
    pub source: String,
    /// The estimate that the requester and the approvers saw: "Loses at least 2 entries".
    pub loss: String,
    /// The ID of the recovery that it undoes.
    pub undoes: Option<String>,
    /// A step that replaces data is due or done.
    pub may_have_replaced_data: bool,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct RecordedMaintenance {
    /// The plan that it is a step of.
    pub plan: Option<String>,
    pub end: Option<MaintenanceEnding>,
    /// The members with a proof. A person's confirmation is none.
    pub rebooted: Vec<String>,
    pub restarted: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MaintenanceEnding {
    NotGranted,
    /// Its members are back, or were removed.
    Regular,
    Forced,
}

impl RecordedJob {
    #[must_use]
    pub fn of_plan(plan: &Plan) -> Self {
        Self {
            id: plan.id.clone(),
            title: plan.title.clone(),
            needs_approval: plan.approvals.is_some(),
            recovery: RecordedRecovery::of(plan),
            maintenance: None,
        }
    }

    /// For the log of `cluster`, whose readers may not see the members of other clusters.
    #[must_use]
    pub fn of_maintenance(maintenance: &Maintenance, cluster: &ClusterName) -> Self {
        let members = &maintenance.members;
        let end = if maintenance.granted_at.is_none() {
            MaintenanceEnding::NotGranted
        } else if maintenance.is_back || members.iter().all(|member| member.is_removed) {
            MaintenanceEnding::Regular
        } else {
            MaintenanceEnding::Forced
        };
        let mut recorded = RecordedMaintenance {
            plan: maintenance.plan.clone(),
            end: maintenance.ended_at.map(|_| end),
            ..RecordedMaintenance::default()
        };
        for member in members.iter().filter(|member| member.cluster == *cluster) {
            let MaintainedMember {
                reboot, restart, ..
            } = member;
            if reboot.is_some_and(|proof| proof != RebootProof::Confirmation) {
                recorded.rebooted.push(member.label().to_owned());
            } else if restart.is_some_and(|proof| proof != RestartProof::Confirmation) {
                recorded.restarted.push(member.label().to_owned());
            }
        }
        Self {
            id: maintenance.id.clone(),
            title: format!("Maintenance of {}", maintenance.title),
            needs_approval: false,
            recovery: None,
            maintenance: Some(recorded),
        }
    }

    pub(crate) fn read(entry: &Entry) -> Option<Self> {
        let job = entry.seen.get("job").or_else(|| entry.sent.get("job"))?;
        Self::deserialize(job).ok()
    }
}

impl RecordedRecovery {
    /// `None` for other plans.
    #[must_use]
    pub fn of(plan: &Plan) -> Option<Self> {
        let recovery = plan.recovery.as_ref()?;
        let source = recovery
            .sources
            .iter()
            .find(|source| source.id == recovery.source);
        Some(Self {
            method: recovery.method,
            source: source
                .map_or(&recovery.source, |source| &source.name)
                .clone(),
            loss: source
                .map_or("Loss unknown", |source| source.loss.as_str())
                .to_owned(),
            undoes: match &plan.goal {
                Goal::Recover { undo, .. } => undo.clone(),
                _ => None,
            },
            may_have_replaced_data: plan.may_have_replaced_data(),
        })
    }

    /// For the text of an entry.
    #[must_use]
    pub fn source_and_loss(&self) -> String {
        format!("Source: {}. {}", self.source, self.estimate())
    }

    /// A running cluster accepts writes until the restore, so the real loss may be greater.
    #[must_use]
    pub fn estimate(&self) -> String {
        format!("{} (estimated at the request).", self.loss)
    }
}
