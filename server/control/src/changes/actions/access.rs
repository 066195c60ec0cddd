//! Checks the permission again after the wait for the cluster's lock, and audits a denial.

use quorate_audit_log::Draft;
use quorate_domain::permission::allows;
use quorate_model::{ClusterName, Permission};

use super::{
    ChangeRequest,
    request::{validate_action, validate_request},
};
use crate::{ControlError, Result, monitor::ClusterMonitor, wording};

impl ChangeRequest {
    /// Other requests ran first, and there is no limit on how long they take.
    pub(super) async fn check_access_again(&self, monitor: &ClusterMonitor) -> Result<()> {
        let verb = self.action.verb();
        let Some(grants) = self.changes.access.current_grants(&self.operator).await? else {
            let verb = verb.as_str();
            let text = format!("{verb} was not allowed: the user is no longer signed in.");
            self.changes
                .core
                .refused(self.refusal(Some(&self.cluster), text))
                .await;
            return Err(ControlError::NotSignedIn);
        };
        let permission = self.permission();
        if allows(&grants, permission, Some(monitor.scope().get())) {
            return Ok(());
        }
        Err(self.not_allowed(permission, Some(monitor.name())).await)
    }

    pub(super) async fn not_allowed(
        &self,
        permission: Permission,
        cluster: Option<&ClusterName>,
    ) -> ControlError {
        let needs = wording::roles(permission);
        let verb = self.action.verb().as_str();
        let text = wording::not_allowed(verb, cluster, &needs);
        self.changes.core.refused(self.refusal(cluster, text)).await;
        ControlError::NotAllowed { needs }
    }

    /// Includes the fields of the request, as far as they are valid.
    fn refusal(&self, cluster: Option<&ClusterName>, text: String) -> Draft {
        let mut draft = Draft::refusal(&self.operator, self.action.verb().as_str(), text);
        draft.cluster = cluster.cloned();
        draft.group.clone_from(&self.request.group);
        if validate_action(&self.action).is_ok() {
            draft.member = self.action.member().cloned();
        }
        if validate_request(&self.request).is_ok() {
            draft.reason = Some(self.request.reason.clone());
            draft.ticket.clone_from(&self.request.ticket);
        }
        draft
    }
}
