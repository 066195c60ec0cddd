//! Preview and submit: every change passes through here.
//!
//! Checks run in this order: permission, request format, changes of the cluster since the preview,
//! preflight rules, writable audit log. After that the intent is durable and the change runs.

use quorate_audit_report::RecordedJob;
use quorate_domain::change;
use quorate_model::{
    Action, Approvals, AuthMethod, Change, ChangeId, ClusterName, ClusterView, PartOf, Preview,
};

use super::running::snapshot_running;
use crate::{
    ChangeParameters, Changes, ControlError, Operator, Result,
    approvals::idempotency,
    auth::step_up::{ProofId, ProtectedAction},
    monitor::member_names,
};

mod change_request;
pub(crate) mod request;

use change_request::ChangeRequest;
use request::{trimmed, validate_action};

/// The plan or the maintenance that requests a change. The change needs no step-up of
/// its own, and may use the slot that its plan holds.
pub(crate) struct Mandate {
    pub(crate) part_of: PartOf,
    pub(crate) job: RecordedJob,
    pub(crate) approvals: Option<Approvals>,
    /// The change waits for approval like any other, if its action needs that.
    pub(crate) needs_own_approval: bool,
}

impl Changes {
    /// Like [`Changes::submit`], for a step of a plan or of a maintenance.
    pub(crate) async fn submit_part(
        &self,
        operator: &Operator,
        cluster: &ClusterName,
        action: &Action,
        request: ChangeParameters,
        mandate: Mandate,
    ) -> Result<Change> {
        let mut request = ChangeRequest::new(self, operator, cluster, action, request);
        request.mandate = Some(mandate);
        request.run().await
    }

    /// The change that a plan has requested with this idempotency key.
    pub(crate) async fn by_step_key(&self, key: &str) -> Result<Option<ChangeId>> {
        Ok(idempotency::change_of_step(&self.change_table.0, key)
            .await?
            .map(ChangeId))
    }

    /// Shows the state before and after, with checks and steps, based on a fresh poll. Changes
    /// nothing.
    ///
    /// # Errors
    /// `NotFound` (cluster or member), `Invalid`, `AddressNotAllowed`.
    pub async fn preview(
        &self,
        operator: &Operator,
        cluster: &str,
        action: &Action,
    ) -> Result<Preview> {
        self.preview_in(operator, cluster, None, action).await
    }

    /// Like [`Changes::preview`], for one group of a multi-group program.
    ///
    /// # Errors
    /// As there; also `Invalid` for a multi-group program if no group is named.
    pub async fn preview_in(
        &self,
        operator: &Operator,
        cluster: &str,
        group: Option<&str>,
        action: &Action,
    ) -> Result<Preview> {
        let monitor = self
            .monitor
            .target_of(operator, cluster, group, action)
            .await?;
        validate_action(action)?;
        let view = self.monitor.view_for_change(&monitor).await;
        let action = &member_names::with_member_id(&view, action.clone())?;
        check_member(&view, action)?;
        monitor.may_join(action)?;
        let mut preview = change::preview(&view, action);
        if let Some(check) = snapshot_running(&monitor, action) {
            preview.checks.insert(0, check);
        }
        let protected_action = ProtectedAction::Change {
            cluster: monitor.name().clone(),
            action: action.clone(),
            request: Box::default(),
        };
        if self.step_up.is_needed(operator, &protected_action) {
            preview.notes.push(proof_note(operator).to_owned());
        }
        if let Some(needed) = self
            .approvals
            .preview(operator, monitor.name(), &[action.verb()])
            .await?
        {
            change_request::add_approvals_to_preview(&mut preview, needed);
        }
        Ok(preview)
    }

    /// Checks the permission, polls and checks again, compares with the previewed state, records the
    /// intent, takes the slot and starts the change. Returns once the intent is durable; poll
    /// [`Changes::get`] for the outcome.
    ///
    /// # Errors
    /// In this order: `NotAllowed`; `Invalid`, `NotFound`, `KeyReused`; `Moved`; `Refused`,
    /// `AddressNotAllowed`; `AuditUnavailable`. Nothing is sent in any of these cases.
    pub async fn submit(
        &self,
        operator: &Operator,
        cluster: &str,
        action: &Action,
        request: &ChangeParameters,
    ) -> Result<Change> {
        let cluster = &ClusterName::from(cluster);
        let request = ChangeRequest::new(self, operator, cluster, action, trimmed(request));
        request.run().await
    }

    /// Like [`Changes::submit`], with a step-up proof for exactly this request. This call consumes
    /// the proof.
    ///
    /// # Errors
    /// Those of [`Changes::submit`]; `StepUpNeeded` with a new challenge if the proof is invalid.
    pub async fn submit_with_proof(
        &self,
        operator: &Operator,
        proof: ProofId,
        protected_action: &ProtectedAction,
    ) -> Result<Change> {
        let ProtectedAction::Change {
            cluster,
            action,
            request,
        } = protected_action
        else {
            return Err(ControlError::Internal {
                doing: "submitting something that is not a change",
            });
        };
        let mut request = ChangeRequest::new(self, operator, cluster, action, trimmed(request));
        request.proof = Some(proof);
        request.run().await
    }
}

/// The note of a preview whose change requires a step-up proof.
fn proof_note(operator: &Operator) -> &'static str {
    if operator.actor.means == AuthMethod::Token {
        "This change requires identity confirmation, which API tokens cannot give. Start it on Quorate's page."
    } else {
        "You must confirm your identity before this change starts."
    }
}

/// Checks that the action's member exists, unless no members are known.
fn check_member(view: &ClusterView, action: &Action) -> Result<()> {
    let Some(member) = action.member() else {
        return Ok(());
    };
    let is_new_member = matches!(action, Action::AddLearner { .. });
    if is_new_member
        || view.members.is_empty()
        || view.members.iter().any(|known| known.id == *member)
    {
        return Ok(());
    }
    Err(member_names::no_member(view, member))
}
