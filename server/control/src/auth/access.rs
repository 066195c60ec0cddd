//! Reads the current permissions of a user from their source: the session, the account, the token and
//! its creator, or the role mapping of external users.
//!
//! An [`Operator`] has the permissions from the start of the request. Code that waits before it acts,
//! for example for a cluster, must check the current permissions here.

use std::sync::Arc;

use quorate_audit_log::{Draft, nobody};
use quorate_domain::permission::allows;
use quorate_model::{
    AccessRole, Actor, AuthMethod, Change, ClusterName, Grant, Permission, Source,
    audit::{EntryKind, Outcome},
};

use super::{
    Scope,
    store::{AccountTable, ExternalUserTable, TokenTable},
};
use crate::{ControlError, Core, Operator, Result, RoleMapping, Sessions, wording};

/// Creator of tokens that were made on Quorate's own machine. Their owners are unknown, so each
/// counts as a separate person.
const MACHINE: &str = "command-line";

/// What is known about the grants of an account or an external user.
pub(crate) enum KnownGrants {
    /// Disabled or denied: has no permissions at all.
    Revoked,
    Grants(Vec<Grant>),
    /// Only the identity provider knows.
    Unknown,
}

/// Who the caller is and what they may do: sessions, tokens and permissions.
#[derive(Clone)]
pub struct Access {
    pub(crate) core: Arc<Core>,
    /// Roles of users without a local account; `None` if everyone has one.
    pub(crate) role_mapping: Option<Arc<RoleMapping>>,
    pub(crate) sessions: Sessions,
    pub(crate) account_table: AccountTable,
    pub(crate) external_user_table: ExternalUserTable,
    pub(crate) token_table: TokenTable,
}

impl Access {
    /// The current grants of `operator`; `None` once their session, account or token has ended.
    pub(crate) async fn current_grants(&self, operator: &Operator) -> Result<Option<Vec<Grant>>> {
        if !matches!(
            operator.actor.means,
            AuthMethod::CommandLine | AuthMethod::Console
        ) {
            self.require_not_suspended().await?;
        }
        if let Some(session) = &operator.session
            && !self.sessions.is_valid_or_rotated(session).await?
        {
            return Ok(None);
        }
        let known = match operator.actor.means {
            AuthMethod::Token => return self.token_grants(&operator.actor.subject).await,
            // Break-glass permissions depend on the session alone.
            AuthMethod::BreakGlass if operator.session.is_none() => KnownGrants::Revoked,
            AuthMethod::BreakGlass
            | AuthMethod::CommandLine
            | AuthMethod::Console
            | AuthMethod::Policy
            | AuthMethod::Nobody => KnownGrants::Unknown,
            _ => self.known_grants(&operator.key()).await?,
        };
        Ok(match known {
            KnownGrants::Revoked => None,
            KnownGrants::Grants(grants) => Some(grants),
            KnownGrants::Unknown => Some(operator.grants.clone()),
        })
    }

    /// The grants of the user with this key ([`Operator::key`]), signed in or not.
    pub(crate) async fn known_grants(&self, key: &str) -> Result<KnownGrants> {
        let Some((subject, _issuer)) = key.split_once('\n') else {
            return Ok(match self.account_table.by_id(key).await? {
                Some(stored) if stored.account.disabled => KnownGrants::Revoked,
                Some(stored) => KnownGrants::Grants(stored.account.grants),
                None => KnownGrants::Unknown,
            });
        };
        let Some(mapping) = &self.role_mapping else {
            return Ok(KnownGrants::Unknown);
        };
        let groups = self.external_user_table.groups(key).await?;
        let known = groups.as_deref().unwrap_or_default();
        Ok(match groups {
            _ if mapping.is_denied(subject, known) => KnownGrants::Revoked,
            Some(_) => KnownGrants::Grants(mapping.grants(subject, known)),
            None => KnownGrants::Unknown,
        })
    }

    /// The groups that the sign-on proxy or provider reported for `operator`; empty for local
    /// accounts.
    ///
    /// # Errors
    /// `Store`.
    pub async fn reported_groups(&self, operator: &Operator) -> Result<Vec<String>> {
        let groups = self.external_user_table.groups(&operator.key()).await?;
        Ok(groups.unwrap_or_default())
    }

    /// `operator` with their current grants, for operations that take longer than a request.
    ///
    /// # Errors
    /// `NotSignedIn` once their session, account or token has ended; `Store`.
    pub async fn current_operator(&self, operator: &Operator) -> Result<Operator> {
        let grants = self.current_grants(operator).await?;
        Ok(Operator {
            grants: grants.ok_or(ControlError::NotSignedIn)?,
            ..operator.clone()
        })
    }

    /// Whether `operator` had this permission when the request started and still has it. Both are
    /// required, because a proxy may grant less to one device of a user than to another.
    pub(crate) async fn has_permission(
        &self,
        operator: &Operator,
        permission: Permission,
        scope: Option<Scope<'_>>,
    ) -> Result<bool> {
        if !allows(&operator.grants, permission, scope) {
            return Ok(false);
        }
        let now = self.current_grants(operator).await?;
        Ok(now.is_some_and(|grants| allows(&grants, permission, scope)))
    }

    /// Requires that `operator` has this permission on the cluster, or on all clusters if `scope` is
    /// `None`. A denial is audited.
    pub(crate) async fn require_permission(
        &self,
        operator: &Operator,
        (permission, scope): (Permission, Option<Scope<'_>>),
        action: &str,
    ) -> Result<()> {
        let cluster = scope.map(|(name, _)| name);
        if self.has_permission(operator, permission, scope).await? {
            return Ok(());
        }
        Err(self
            .not_allowed(operator, permission, action, cluster)
            .await)
    }

    /// Audits that `operator` lacks `permission` for `action`, and returns `NotAllowed`.
    pub(crate) async fn not_allowed(
        &self,
        operator: &Operator,
        permission: Permission,
        action: &str,
        cluster: Option<&ClusterName>,
    ) -> ControlError {
        let needs = wording::roles(permission);
        let text = wording::not_allowed(action, cluster, &needs);
        let mut draft = Draft::refusal(operator, action, text);
        draft.cluster = cluster.cloned();
        self.core.refused(draft).await;
        ControlError::NotAllowed { needs }
    }

    /// Whether `actor` may currently approve on this cluster, as far as Quorate knows.
    pub(crate) async fn may_still_approve(
        &self,
        actor: &Actor,
        cluster: Scope<'_>,
    ) -> Result<bool> {
        let approver = Operator {
            actor: actor.clone(),
            grants: vec![Grant::everywhere(AccessRole::Approver)],
            source: Source::default(),
            session: None,
        };
        self.has_permission(&approver, Permission::Approve, Some(cluster))
            .await
    }

    /// The reason if the requester or an approver of a change has lost the permission for it; otherwise
    /// `None`.
    pub(crate) async fn lost_permission(
        &self,
        operator: &Operator,
        change: &Change,
        cluster: Scope<'_>,
    ) -> Result<Option<&'static str>> {
        let permission = Permission::of_change(&change.action, change.part_of.as_ref());
        if !self
            .has_permission(operator, permission, Some(cluster))
            .await?
        {
            return Ok(Some("the requester no longer has permission for it"));
        }
        let Some(approvals) = &change.approvals else {
            return Ok(None);
        };
        for approval in &approvals.given {
            if !self.may_still_approve(&approval.by, cluster).await? {
                return Ok(Some("an approver no longer has permission to approve it"));
            }
        }
        Ok(None)
    }

    /// Records a refused request that never reached a use case (forged origin, no sign-in…).
    ///
    /// # Errors
    /// `AuditUnavailable`.
    pub async fn record_refusal(&self, action: &str, text: &str, source: &Source) -> Result<()> {
        let by = nobody("not signed in");
        let mut draft = Draft::new(EntryKind::Refusal, action, by, source.clone(), text);
        draft.outcome = Some(Outcome::Refused);
        self.core.refusal_recorded(draft).await
    }

    /// A unique text per person. A token belongs to its creator.
    ///
    /// # Errors
    /// `Store`.
    pub async fn person(&self, actor: &Actor) -> Result<String> {
        let own = format!("{}\n{}", actor.issuer, actor.key());
        if actor.means != AuthMethod::Token {
            return Ok(own);
        }
        let stored = self.token_table.by_id_or_name(&actor.subject).await?;
        let creator = stored
            .filter(|stored| stored.token.id == actor.subject)
            .map(|stored| stored.creator)
            .filter(|creator| creator != MACHINE);
        Ok(match creator {
            // An external user is stored as two lines (issuer and subject), a local account ID as
            // one.
            Some(creator) => match creator.split_once('\n') {
                Some((_, issuer)) => format!("{issuer}\n{creator}"),
                None => local_person(&creator),
            },
            None => own,
        })
    }
}

/// The person behind a local account.
pub(crate) fn local_person(account: &str) -> String {
    format!("local\n{account}")
}
