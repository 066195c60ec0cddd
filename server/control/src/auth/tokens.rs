//! API tokens: `qt_…`, shown once, stored as a digest, limited in time and in grants.

use std::time::Duration;

use quorate_audit_log::Draft;
use quorate_domain::permission::allows;
use quorate_model::{
    AccessRole, Actor, AuthMethod, ClusterSelector, Grant, Permission, Secret, Source,
    audit::AuditAction,
};
use uuid::Uuid;

use super::{
    access::KnownGrants, accounts::check_grants, data::check_name, logins, store::StoredToken,
};
use crate::{
    Access, Accounts, BREAK_GLASS, ControlError, Operator, Result, Token, milliseconds, secrets,
    wording,
};

const PREFIX: &str = "qt_";
const SHORTEST_LIFE: Duration = Duration::from_secs(60);
const LONGEST_LIFE: Duration = Duration::from_secs(366 * 24 * 60 * 60);
/// Precision of "last used" in milliseconds: not every read may cause a write.
const USE_NOTED_EVERY_MS: u64 = 60_000;

/// Only the audit log shows tokens that were revoked before these.
const LISTED_REVOKED: u32 = 100;

impl Accounts {
    /// All tokens for administrators, otherwise those that `operator` created; each with its effective
    /// grants. The most recently revoked ones follow the others.
    ///
    /// # Errors
    /// `Store`.
    pub async fn tokens(&self, operator: &Operator) -> Result<Vec<Token>> {
        let all = allows(&operator.grants, Permission::Administer, None);
        let creator = (!all).then(|| operator.key());
        let table = &self.token_table;
        let creator = creator.as_deref();
        let mut listed = table.active(creator).await?;
        listed.extend(table.revoked(creator, LISTED_REVOKED).await?);
        let mut shown = Vec::new();
        for stored in listed {
            shown.push(self.with_effective_grants(stored).await?);
        }
        Ok(shown)
    }

    /// A revoked token keeps the grants from its creation.
    async fn with_effective_grants(&self, stored: StoredToken) -> Result<Token> {
        if stored.token.revoked {
            return Ok(stored.token);
        }
        let current = self
            .access
            .effective_grants(&stored)
            .await?
            .unwrap_or_default();
        let mut token = stored.token;
        token.cut = current != token.grants;
        token.grants = current;
        Ok(token)
    }

    /// Creates a token; its secret (`qt_…`) is shown once. Nobody can assign more than they have.
    ///
    /// # Errors
    /// `NotAllowed`, `Invalid` (name, grants or life), `AuditUnavailable`.
    pub async fn create_token(
        &self,
        operator: &Operator,
        name: &str,
        grants: Vec<Grant>,
        life: Duration,
    ) -> Result<(Token, Secret)> {
        let current = self
            .access
            .current_grants(operator)
            .await?
            .unwrap_or_default();
        let may = |wanted| may_assign(&operator.grants, wanted) && may_assign(&current, wanted);
        let may = grants.iter().all(may);
        // Only administrators create tokens, even tokens without any permission.
        let administers = current.iter().any(|grant| grant.role == AccessRole::Admin);
        // A token would outlast the login that created it.
        if !(administers && may) || logins::login_of(operator).is_some() {
            let permission = Permission::Administer;
            return Err(self
                .access
                .not_allowed(operator, permission, AuditAction::TokenCreated, None)
                .await);
        }
        check_name(name)?;
        check_grants(&grants)?;
        check_life(life)?;
        let stored = self.token_table.by_id_or_name(name).await?;
        if stored.is_some_and(|stored| stored.token.name == name && !stored.token.revoked) {
            return Err(name_taken(name));
        }
        let now = self.core.now();
        let mut expires_at = now.plus_ms(milliseconds(life));
        let emergency = operator.emergency();
        if let Some(session) = &emergency
            && let Some(ends_at) = self.access.sessions.expires_at(session).await?
        {
            expires_at = expires_at.min(ends_at);
        }
        let token = Token {
            id: Uuid::now_v7().to_string(),
            name: name.to_owned(),
            grants,
            created_at: now,
            expires_at,
            last_used: None,
            revoked: false,
            cut: false,
        };
        let secret = secrets::fresh(PREFIX)?;
        let text = format!(
            "Token {name} was created until {}: {}.",
            token.expires_at.day(),
            wording::grants(&token.grants)
        );
        let hash = secrets::digest(secret.reveal());
        let added = StoredToken {
            token: token.clone(),
            creator: operator.key(),
            emergency,
        };
        let service = self.clone();
        self.core
            .recorded(
                Draft::access(operator, AuditAction::TokenCreated, text),
                async move {
                    if service.token_table.insert(&added, &hash).await? {
                        Ok(())
                    } else {
                        Err(name_taken(&added.token.name))
                    }
                },
            )
            .await?;
        Ok((token, secret))
    }

    /// # Errors
    /// `NotAllowed` for other users' tokens without the admin role, `NotFound`, `AuditUnavailable`.
    pub async fn revoke_token(&self, operator: &Operator, id_or_name: &str) -> Result<()> {
        let found = self.token_table.by_id_or_name(id_or_name).await?;
        let own = found
            .as_ref()
            .is_some_and(|stored| stored.creator == operator.key());
        if !own {
            self.access
                .require_admin(operator, AuditAction::TokenRevoked)
                .await?;
        }
        let stored = found.ok_or_else(|| ControlError::not_found("token", id_or_name))?;
        if stored.token.revoked {
            return Ok(());
        }
        let text = format!("Token {} was revoked.", stored.token.name);
        let mut draft = Draft::access(operator, AuditAction::TokenRevoked, text);
        draft.sent = serde_json::json!({ "token": stored.token.id });
        let service = self.clone();
        self.core
            .recorded(draft, async move {
                let now = service.core.now();
                service.token_table.revoke(&stored.token.id, now).await
            })
            .await
    }
}

impl Access {
    /// The operator for a bearer token, or `NotSignedIn`. It has only the grants that the token's
    /// creator could still assign.
    ///
    /// # Errors
    /// `NotSignedIn` (unknown, expired, revoked, creator's account disabled), `LoginEnded`,
    /// `RightsLapsed`, `Store`.
    pub async fn operator_by_token(&self, secret: &Secret, source: Source) -> Result<Operator> {
        // Other bearer values are never tokens of Quorate.
        if !secret.reveal().starts_with(PREFIX) || secret.reveal().len() > 128 {
            return Err(ControlError::NotSignedIn);
        }
        if secret.reveal().starts_with(logins::TOKEN_PREFIX) {
            return self.operator_by_login(secret, source).await;
        }
        let now = self.core.now();
        let hash = secrets::digest(secret.reveal());
        let found = self.token_table.by_hash(&hash).await?;
        let found = found.ok_or(ControlError::NotSignedIn)?;
        let Some(grants) = self.valid_grants(&found).await? else {
            let is_live = !found.token.revoked && found.token.expires_at > now;
            return Err(match self.known_grants(&found.creator).await? {
                KnownGrants::Lapsed(lapse) if is_live => lapse.error(),
                _ => ControlError::NotSignedIn,
            });
        };
        let token = found.token;
        if token
            .last_used
            .is_none_or(|last| now.since(last) > USE_NOTED_EVERY_MS)
        {
            // Reading must work even if the store cannot be written.
            if let Err(error) = self.token_table.set_last_used(&token.id, now).await {
                tracing::warn!(%error, "cannot update the last use of a token");
            }
        }
        Ok(Operator {
            actor: Actor {
                issuer: "local".to_owned(),
                subject: token.id,
                name: token.name,
                means: AuthMethod::Token,
            },
            grants,
            source,
            session: None,
        })
    }

    /// The current grants of the token with this id; `None` if it is no longer valid.
    pub(crate) async fn token_grants(&self, id: &str) -> Result<Option<Vec<Grant>>> {
        let stored = self.token_table.by_id_or_name(id).await?;
        match stored.filter(|stored| stored.token.id == id) {
            Some(stored) => self.valid_grants(&stored).await,
            None => Ok(None),
        }
    }

    async fn valid_grants(&self, stored: &StoredToken) -> Result<Option<Vec<Grant>>> {
        if stored.token.revoked || stored.token.expires_at <= self.core.now() {
            return Ok(None);
        }
        self.effective_grants(stored).await
    }

    /// A token's effective grants: those that its creator could still assign. `None` once the
    /// creator's account is disabled, an external creator has no rights, or the break-glass
    /// session that created it is over. If the creator's grants are unknown (Quorate's own
    /// machine), the token keeps its grants.
    pub(crate) async fn effective_grants(
        &self,
        stored: &StoredToken,
    ) -> Result<Option<Vec<Grant>>> {
        if stored.creator == BREAK_GLASS {
            let open = match &stored.emergency {
                Some(session) => self.sessions.is_valid(session).await?,
                None => false,
            };
            return Ok(open.then(|| stored.token.grants.clone()));
        }
        let grants = stored.token.grants.clone();
        let creator = stored.creator.as_str();
        Ok(match self.known_grants(creator).await? {
            KnownGrants::Revoked | KnownGrants::Lapsed(_) => None,
            KnownGrants::Grants(held) => Some(still_assignable(&held, grants)),
            // The groups of an external creator were lost: the token works again after they sign in.
            KnownGrants::Unknown if self.role_mapping.is_some() && creator.contains('\n') => None,
            KnownGrants::Unknown => Some(grants),
        })
    }
}

fn name_taken(name: &str) -> ControlError {
    ControlError::invalid(
        format!("a token named {name} already exists"),
        "Choose another name, or revoke that token first.",
    )
}

/// Administrators of all clusters may assign anything; administrators of some clusters only what
/// they have.
fn may_assign(own: &[Grant], wanted: &Grant) -> bool {
    if allows(own, Permission::Administer, None) {
        return true;
    }
    own.iter().any(|grant| grant.role == AccessRole::Admin) && is_covered(own, wanted)
}

/// The part of these grants that `maker` may still assign, cluster by cluster.
fn still_assignable(maker: &[Grant], mut grants: Vec<Grant>) -> Vec<Grant> {
    for grant in &mut grants {
        let role = grant.role;
        let tags = grant.selector.tags.clone();
        grant.selector.clusters.retain(|cluster| {
            let there = Grant {
                role,
                selector: ClusterSelector {
                    clusters: vec![cluster.clone()],
                    tags: tags.clone(),
                },
            };
            may_assign(maker, &there)
        });
    }
    grants.retain(|grant| !grant.selector.clusters.is_empty());
    grants
}

pub(super) fn is_covered(own: &[Grant], wanted: &Grant) -> bool {
    let tags = &wanted.selector.tags;
    // Cluster by cluster, because each can be covered by another grant.
    wanted.selector.clusters.iter().all(|cluster| {
        let there = ClusterSelector {
            clusters: vec![cluster.clone()],
            tags: tags.clone(),
        };
        own.iter().any(|grant| {
            let role = grant.role == wanted.role
                || grant.role == AccessRole::Admin && is_part_of_admin(wanted.role);
            role && grant.selector.includes(&there)
        })
    })
}

/// Roles whose permissions the admin role includes.
const fn is_part_of_admin(role: AccessRole) -> bool {
    matches!(
        role,
        AccessRole::Viewer | AccessRole::Operator | AccessRole::Auditor
    )
}

fn check_life(life: Duration) -> Result<()> {
    if (SHORTEST_LIFE..=LONGEST_LIFE).contains(&life) {
        return Ok(());
    }
    Err(ControlError::invalid(
        "a token is valid for at least 1 minute and at most 366 days",
        "Choose a time in this range. Create a new token when it ends.",
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn grant(role: AccessRole, cluster: &str, tags: &[&str]) -> Grant {
        Grant {
            role,
            selector: ClusterSelector {
                clusters: vec![cluster.to_owned()],
                tags: tags.iter().map(|tag| (*tag).to_owned()).collect(),
            },
        }
    }

    #[test]
    fn nobody_assigns_more_than_they_have() {
        let held = [
            grant(AccessRole::Admin, "blue", &[]),
            grant(AccessRole::Admin, "*", &["test"]),
        ];
        for (wanted, expected) in [
            (grant(AccessRole::Operator, "blue", &[]), true),
            (grant(AccessRole::Admin, "blue", &["prod"]), true),
            (grant(AccessRole::Approver, "blue", &[]), false),
            (grant(AccessRole::Viewer, "green", &[]), false),
            (grant(AccessRole::Viewer, "green", &["test"]), true),
            (grant(AccessRole::Viewer, "green", &["test", "prod"]), false),
            (grant(AccessRole::Viewer, "*", &[]), false),
        ] {
            assert_eq!(is_covered(&held, &wanted), expected, "{wanted:?}");
        }
    }

    #[test]
    fn token_keeps_only_grants_its_creator_could_assign() {
        let both = Grant {
            role: AccessRole::Operator,
            selector: ClusterSelector::new(&["blue", "green"], &[]),
        };
        let approver = grant(AccessRole::Approver, "*", &[]);
        let grants = || vec![both.clone(), approver.clone()];
        let root = [grant(AccessRole::Admin, "*", &[])];
        assert_eq!(still_assignable(&root, grants()), grants());
        let of_blue = [grant(AccessRole::Admin, "blue", &[])];
        let left = still_assignable(&of_blue, grants());
        assert_eq!(left, [grant(AccessRole::Operator, "blue", &[])]);
        for nothing in [
            vec![],
            vec![grant(AccessRole::Operator, "*", &[])],
            vec![grant(AccessRole::Approver, "*", &[])],
        ] {
            assert_eq!(still_assignable(&nothing, grants()), [], "{nothing:?}");
        }
        let may_approve = [grant(AccessRole::Admin, "blue", &[]), approver.clone()];
        assert!(still_assignable(&may_approve, grants()).contains(&approver));
    }
}
