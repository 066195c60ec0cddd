//! Reads the current permissions of a user from their source: the session, the account, the token and
//! its creator, or the role mapping of external users.
//!
//! An [`Operator`] has the permissions from the start of the request. Code that waits before it acts,
//! for example for a cluster, must check the current permissions here.

use std::sync::Arc;

use quorate_audit_log::{Draft, nobody};
use quorate_domain::permission::allows;
use quorate_model::{
    AccessBlock, AccessRole, Actor, AuthMethod, Change, ClusterName, Grant, Permission, Source,
    audit::{AuditAction, EntryKind, Outcome},
};

use super::{
    Scope,
    external_rights::Lapse,
    logins::is_login,
    store::{AccountTable, ExternalUserTable, RefreshTokenTable, TokenTable},
};
use crate::{ControlError, Core, Operator, Result, RoleMapping, Session, Sessions, wording};

/// Creator of tokens that were made on Quorate's own machine. Their owners are unknown, so each
/// counts as a separate person.
const MACHINE: &str = "command-line";

/// What is known about the grants of an account or an external user.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum KnownGrants {
    /// Disabled or denied: has no permissions at all.
    Revoked,
    /// Has none until the sign-on proxy or the provider reports them again.
    Lapsed(Lapse),
    Grants(Vec<Grant>),
    /// Only the identity provider knows.
    Unknown,
}

impl KnownGrants {
    /// Empty unless they are known.
    pub(super) fn into_grants(self) -> Vec<Grant> {
        match self {
            Self::Grants(grants) => grants,
            Self::Revoked | Self::Lapsed(_) | Self::Unknown => Vec::new(),
        }
    }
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
    pub(crate) refresh_token_table: RefreshTokenTable,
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
            KnownGrants::Revoked | KnownGrants::Lapsed(_) => None,
            KnownGrants::Grants(grants) => Some(grants),
            KnownGrants::Unknown => Some(operator.grants.clone()),
        })
    }

    /// The grants of the user with this key ([`Operator::key`]), signed in or not.
    pub(crate) async fn known_grants(&self, key: &str) -> Result<KnownGrants> {
        if key.contains('\n') {
            let facts = self.user_facts(key).await?;
            return Ok(facts.map_or(KnownGrants::Unknown, |facts| self.rights(&facts)));
        }
        Ok(match self.account_table.by_id(key).await? {
            Some(stored) if stored.account.disabled => KnownGrants::Revoked,
            Some(stored) => KnownGrants::Grants(stored.account.grants),
            None => KnownGrants::Unknown,
        })
    }

    /// The groups that the sign-on proxy or provider reported for `operator`; empty for local
    /// accounts.
    ///
    /// # Errors
    /// `Store`.
    pub async fn reported_groups(&self, operator: &Operator) -> Result<Vec<String>> {
        let user = self.external_user_table.by_key(&operator.key()).await?;
        Ok(user.map(|user| user.groups).unwrap_or_default())
    }

    /// Whether `operator` is an external user who is disabled or denied.
    ///
    /// # Errors
    /// `Store`.
    pub async fn access_block(&self, operator: &Operator) -> Result<Option<AccessBlock>> {
        let facts = self.user_facts(&operator.key()).await?;
        Ok(facts.and_then(|facts| facts.block(self.role_mapping.as_deref())))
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
        permission: Permission,
        scope: Option<Scope<'_>>,
        action: AuditAction,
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
        action: AuditAction,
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
    pub async fn record_refusal(
        &self,
        action: AuditAction,
        text: &str,
        source: &Source,
    ) -> Result<()> {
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

impl Access {
    /// Records that the session of `operator` got a new id to replace `before`.
    ///
    /// # Errors
    /// `AuditUnavailable`.
    pub async fn session_renewed(&self, operator: &Operator, before: &str) -> Result<()> {
        let short = |hash: &str| hash.chars().take(16).collect::<String>();
        let name = &operator.actor.name;
        let now = operator.session.as_deref().unwrap_or_default();
        let before = short(before);
        let now = short(now);
        let text =
            format!("The roles of {name} have changed. Their session {before} continues as {now}.");
        let draft = Draft::access(operator, AuditAction::SessionRenewed, text);
        self.core.log.append(draft).await?;
        Ok(())
    }

    /// The user's own sessions; all sessions for administrators.
    ///
    /// # Errors
    /// `Store`.
    pub async fn sessions(&self, operator: &Operator) -> Result<Vec<Session>> {
        let now = self.core.now();
        let all = allows(&operator.grants, Permission::Administer, None);
        let own = operator.key();
        let account = if all { None } else { Some(own.as_str()) };
        let names = self.display_names().await?;
        let stored = self.sessions.table.list(account).await?;
        Ok(stored
            .into_iter()
            .filter(|stored| self.sessions.is_open(stored, now))
            .map(|stored| {
                let account = stored.record.account.as_deref().unwrap_or_default();
                Session {
                    account: names.of(account),
                    created_at: stored.created_at,
                    last_seen: stored.last_seen,
                    expires_at: self.sessions.ends_at(&stored),
                    current: operator.session.as_deref() == Some(stored.hash.as_str()),
                    is_login: is_login(&stored.hash),
                    hash: stored.hash,
                    peer: stored.record.peer,
                    user_agent: stored.record.user_agent,
                }
            })
            .collect())
    }

    /// Ends one of the user's own sessions; administrators can end any.
    ///
    /// # Errors
    /// `NotAllowed`, `NotFound`, `AuditUnavailable`.
    pub async fn session_end(&self, operator: &Operator, hash: &str) -> Result<()> {
        let found = self.sessions.table.by_hash(hash).await?;
        let account = found
            .as_ref()
            .and_then(|stored| stored.record.account.clone());
        if account.as_deref() != Some(operator.key().as_str()) {
            self.require_admin(operator, AuditAction::SessionEnded)
                .await?;
        }
        let short: String = hash.chars().take(16).collect();
        let Some(account) = account else {
            return Err(ControlError::not_found("session", &short));
        };
        let name = self.account_table.by_id(&account).await?;
        let name = name.map_or_else(|| display_key(&account), |stored| stored.account.name);
        let text = format!("A session of {name} was ended.");
        let service = self.clone();
        let hash = hash.to_owned();
        let mut draft = Draft::access(operator, AuditAction::SessionEnded, text).naming(&name);
        draft.sent = serde_json::json!({ "session": short });
        self.core
            .recorded(draft, async move {
                let _settled = service.sessions.rotations.pause().await;
                if service.sessions.table.delete(&hash).await? {
                    Ok(())
                } else {
                    // It got a new id or ended in the meantime.
                    Err(ControlError::not_found("session", &short))
                }
            })
            .await
    }
}

/// A key in readable form.
pub(crate) fn display_key(key: &str) -> String {
    match key.split_once('\n') {
        Some((subject, issuer)) => format!("{subject} ({issuer})"),
        None => key.to_owned(),
    }
}
