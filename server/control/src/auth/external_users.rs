//! Users identified by a sign-on proxy or an OpenID provider. They have no local account: their
//! identity comes with each request or from the sign-in.

use std::time::Instant;

use quorate_audit_log::Draft;
use quorate_model::{Actor, AuthMethod, Source, audit::AuditAction};

use super::{access::display_key, sign_in::access_entry};
use crate::{Access, Operator, Result, SessionRecord, SignIn};

/// Session key of the provider's claims at sign-in; `sid` is the id of the session at the provider.
pub const SIGNED_ON: &str = "signed_on";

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
    /// The operator for a user whom the proxy identified in this request, or the provider at
    /// sign-in, with the grants that the configuration maps to these groups.
    #[must_use]
    pub fn external_operator(
        &self,
        actor: Actor,
        groups: &[String],
        source: Source,
        session: Option<String>,
    ) -> Operator {
        let mapping = self.role_mapping.as_ref();
        let grants = mapping.map(|mapping| mapping.grants(&actor.subject, groups));
        Operator {
            actor,
            grants: grants.unwrap_or_default(),
            source,
            session,
        }
    }

    /// Stores the groups of `operator`. They decide what this user's tokens, approvals and pending
    /// changes are allowed to do while the user is signed out.
    pub async fn save_groups(&self, operator: &Operator, groups: &[String]) {
        let person = operator.key();
        let now = self.core.now();
        // Reading must work even if the store cannot be written.
        if let Err(error) = self
            .external_user_table
            .set_groups(&person, groups, now)
            .await
        {
            tracing::warn!(%error, "cannot store the groups of a signed-in user");
        }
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
