//! Users identified by a sign-on proxy or an OpenID provider. They have no local account: their
//! identity comes with each request or from the sign-in.

use std::time::Instant;

use quorate_audit_log::{Draft, reading};
use quorate_model::{Actor, AuthMethod, Source, audit::AuditAction};

use super::{
    access::{KnownGrants, display_key},
    external_rights::UserFacts,
    sign_in::access_entry,
    store::StoredUser,
};
use crate::{Access, Operator, RefreshToken, Result, SessionRecord, SignIn};

/// Session key of the provider's claims at sign-in; `sid` is the id of the session at the provider.
pub const SIGNED_ON: &str = "signed_on";

/// The issuer of all users behind a proxy that writes plain headers, because it does not name one.
pub const TRUSTED_HEADER_ISSUER: &str = "trusted-header";

/// Precision of the last visit in milliseconds, so that not every request causes a write.
const SEEN_PRECISION_MS: u64 = 5 * 60_000;

/// A user as the proxy reports them with a request, or the provider at a sign-in.
#[derive(Clone, Debug)]
pub struct ReportedUser {
    pub actor: Actor,
    /// Email addresses and names, starting with the displayed one.
    pub names: Vec<String>,
    pub groups: Vec<String>,
}

/// A sign-out reported by an identity provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProviderSignOut {
    pub issuer: String,
    /// `None`: the user of the session with this `sid`.
    pub subject: Option<String>,
    /// The session at the provider that ended; `None`: all sessions of this user.
    pub sid: Option<String>,
}

impl ProviderSignOut {
    /// Whether this ends `session`. A session without a provider `sid` ends if the user matches.
    pub(crate) fn ends(&self, session: &SessionRecord) -> bool {
        let account = session.account.as_deref().unwrap_or_default();
        let Some((subject, issuer)) = account.split_once('\n') else {
            return false;
        };
        let Some(claims) = session.data.get(SIGNED_ON) else {
            return false;
        };
        let own = claims.get("sid").and_then(serde_json::Value::as_str);
        self.is_of(issuer, subject, own)
    }

    /// Whether this is about the given user, and about their session at the provider (`own`) if
    /// both name one.
    #[must_use]
    pub fn is_of(&self, issuer: &str, subject: &str, own: Option<&str>) -> bool {
        let same_person = self.subject.as_deref().map(|ended| ended == subject);
        let same_session = match (self.sid.as_deref(), own) {
            (None, _) => true,
            (Some(_), None) => same_person == Some(true),
            (Some(ended), Some(own)) => ended == own,
        };
        issuer == self.issuer && same_person.unwrap_or(true) && same_session
    }

    fn actor(&self) -> Actor {
        let subject = self.subject.clone().unwrap_or_default();
        Actor {
            issuer: self.issuer.clone(),
            name: match &self.subject {
                Some(subject) => subject.clone(),
                None => "an unknown user".to_owned(),
            },
            subject,
            means: AuthMethod::Oidc,
        }
    }
}

impl Access {
    /// The operator for a user whom the proxy identified in this request.
    ///
    /// # Errors
    /// `Store` if it cannot be read, because the user may be disabled.
    pub async fn proxy_operator(&self, reported: ReportedUser, source: Source) -> Result<Operator> {
        let (user, is_news) = self.visiting(&reported).await?;
        // Reading must work even if the store cannot be written.
        if is_news && let Err(error) = self.external_user_table.save(&user).await {
            tracing::warn!(%error, "cannot store the groups of a signed-in user");
        }
        self.operator_of(reported.actor, user, source).await
    }

    /// Saves what the provider reported at a sign-in, and returns the operator for it.
    ///
    /// # Errors
    /// `Store`, and `File` if `secrets.key` cannot be used.
    pub async fn save_provider_sign_in(
        &self,
        reported: ReportedUser,
        refresh_token: Option<RefreshToken>,
        source: Source,
    ) -> Result<Operator> {
        let (user, _) = self.visiting(&reported).await?;
        self.external_user_table.save(&user).await?;
        if let Some(token) = refresh_token {
            self.save_refresh_token(&user.key, token).await?;
        }
        self.operator_of(reported.actor, user, source).await
    }

    /// The operator of a session that began at the provider; `None` if the user has to sign in again. Only
    /// renewals let a session outlast its ID token.
    ///
    /// # Errors
    /// `Store`.
    pub async fn provider_operator(
        &self,
        actor: Actor,
        has_valid_id_token: bool,
        hash: &str,
        source: Source,
    ) -> Result<Option<Operator>> {
        let facts = self.user_facts(&actor.key()).await?;
        let facts = facts.filter(|facts| has_valid_id_token || !facts.refresh_tokens.is_empty());
        Ok(match facts.map(|facts| self.rights(&facts)) {
            None | Some(KnownGrants::Lapsed(_)) => None,
            Some(rights) => Some(Operator {
                actor,
                grants: rights.into_grants(),
                source,
                session: Some(hash.to_owned()),
            }),
        })
    }

    /// The user with what is reported now, and whether the store lacks some of that.
    async fn visiting(&self, reported: &ReportedUser) -> Result<(StoredUser, bool)> {
        let key = reported.actor.key();
        let now = self.core.now();
        let before = self.external_user_table.by_key(&key).await?;
        let before = before.unwrap_or_default();
        let mut user = StoredUser {
            key,
            is_refused: false,
            ..before.clone()
        };
        user.add_names(&reported.names);
        user.set_groups(&reported.groups);
        let is_news =
            user != before || before.seen_at > now || now.since(before.seen_at) > SEEN_PRECISION_MS;
        user.seen_at = now;
        Ok((user, is_news))
    }

    async fn operator_of(
        &self,
        actor: Actor,
        user: StoredUser,
        source: Source,
    ) -> Result<Operator> {
        let facts = self.facts_of(user).await?;
        Ok(Operator {
            actor,
            grants: self.rights(&facts).into_grants(),
            source,
            session: None,
        })
    }

    pub(super) fn rights(&self, facts: &UserFacts) -> KnownGrants {
        facts.rights(self.role_mapping.as_deref(), self.core.now())
    }

    /// `None` for a user who never signed in.
    pub(super) async fn user_facts(&self, key: &str) -> Result<Option<UserFacts>> {
        match self.external_user_table.by_key(key).await? {
            Some(user) => self.facts_of(user).await.map(Some),
            None => Ok(None),
        }
    }

    pub(super) async fn facts_of(&self, user: StoredUser) -> Result<UserFacts> {
        let is_disabled = self.external_user_table.is_disabled(&user.key).await?;
        let refresh_tokens = self.refresh_token_table.of_person(&user.key).await?;
        Ok(UserFacts {
            user,
            is_disabled,
            refresh_tokens,
        })
    }

    /// The data of 0.1.0 has names only in the audit log, and a person who has left never reports them again.
    pub(crate) async fn copy_names_from_log(&self) -> Result<()> {
        for mut user in self.external_user_table.list().await? {
            if !user.names.is_empty() {
                continue;
            }
            let (subject, issuer) = user.subject_and_issuer();
            let names = reading::names_of(&self.core.log, issuer, subject).await?;
            user.add_names(&names);
            if !user.names.is_empty() {
                self.external_user_table.save_claims(&user).await?;
            }
        }
        Ok(())
    }

    /// Returns how many sessions and logins have ended.
    pub(super) async fn end_sessions_of(&self, sign_out: &ProviderSignOut) -> Result<usize> {
        let settled = self.sessions.rotations.pause().await;
        let sessions = self.sessions.table.list(None).await?;
        let mut ended = 0_usize;
        for session in sessions {
            if sign_out.ends(&session.record) && self.sessions.table.delete(&session.hash).await? {
                ended += 1;
            }
        }
        drop(settled);
        // Makes open streams check their session now.
        self.core.tick();
        Ok(ended)
    }

    /// Ends the sessions of a user who signed out at their provider; returns how many.
    ///
    /// # Errors
    /// `Store`; `AuditUnavailable` if the sessions have ended but that could not be recorded.
    pub async fn end_provider_sessions(
        &self,
        sign_out: &ProviderSignOut,
        source: &Source,
    ) -> Result<usize> {
        let ended = self.end_sessions_of(sign_out).await?;
        let actor = sign_out.actor();
        let name = &actor.name;
        let text = format!("{name} signed out at the OpenID provider. Sessions ended: {ended}.");
        let draft = access_entry(AuditAction::SignOut, actor.clone(), source, text);
        self.core.log.append(draft).await?;
        Ok(ended)
    }
}

impl SignIn {
    /// Records the start of a session; `before` is the user it belonged to until now.
    ///
    /// # Errors
    /// `AuditUnavailable`: then no session may start.
    pub async fn record_external(&self, operator: &Operator, before: Option<&str>) -> Result<()> {
        self.sign_ins.admit(&operator.key(), Instant::now())?;
        let name = &operator.actor.name;
        let by = match operator.actor.means {
            AuthMethod::TrustedHeader => "the proxy's headers (unsigned identity)",
            AuthMethod::Oidc => "OpenID Connect",
            _ => "the proxy's signed assertion",
        };
        let draft = match before {
            None => Draft::access(
                operator,
                AuditAction::SignIn,
                format!("{name} signed in by {by}."),
            ),
            Some(before) => {
                let before = display_key(before);
                let text = format!(
                    "The session of {before} ended, because {name} used it to sign in by {by}."
                );
                Draft::access(operator, AuditAction::IdentityChanged, text).naming(&before)
            }
        };
        self.core.log.append(draft).await?;
        Ok(())
    }

    /// Records a failed sign-in (`sign_in`) or sign-out (`sign_out`) through a provider.
    /// Rate-limited.
    pub async fn record_provider_failure(&self, action: AuditAction, why: &str, source: &Source) {
        let what = if action == AuditAction::SignIn {
            "Sign-in by OpenID Connect"
        } else {
            "Sign-out by the OpenID provider"
        };
        let text = format!("{what} failed: {why}.");
        self.record_failure(action, "not signed in", text, source)
            .await;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    fn session(account: &str, sid: Option<&str>) -> SessionRecord {
        let claims = serde_json::json!({ "sid": sid });
        SessionRecord {
            account: Some(account.to_owned()),
            data: BTreeMap::from([(SIGNED_ON.to_owned(), claims)]),
            expires_at: quorate_model::Timestamp::default(),
            peer: None,
            user_agent: None,
        }
    }

    #[test]
    fn provider_sign_out_ends_only_matching_sessions() {
        let ended = |subject: Option<&str>, sid: Option<&str>| ProviderSignOut {
            issuer: "https://id".to_owned(),
            subject: subject.map(str::to_owned),
            sid: sid.map(str::to_owned),
        };
        let annas = session("anna\nhttps://id", Some("s1"));
        for (sign_out, ends) in [
            (ended(Some("anna"), None), true),
            (ended(Some("anna"), Some("s1")), true),
            (ended(None, Some("s1")), true),
            (ended(Some("anna"), Some("s2")), false),
            (ended(Some("bob"), None), false),
            (ended(Some("bob"), Some("s1")), false),
            (ended(None, Some("s2")), false),
        ] {
            assert_eq!(sign_out.ends(&annas), ends, "{sign_out:?}");
        }
        let without_sid = session("anna\nhttps://id", None);
        assert!(ended(Some("anna"), Some("s1")).ends(&without_sid));
        assert!(!ended(None, Some("s1")).ends(&without_sid));
        for account in ["anna\nhttps://other", "anna"] {
            assert!(!ended(Some("anna"), None).ends(&session(account, Some("s1"))));
        }
        let mut local = annas;
        local.data.clear();
        assert!(!ended(Some("anna"), None).ends(&local));
    }
}
