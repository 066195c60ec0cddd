//! Asks the OpenID provider every few minutes whether its users are still there, and in which groups. This module
//! keeps their refresh tokens and saves the answers; `external_rights` decides what they mean.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use futures::future::join_all;
use quorate_audit_log::console;
use quorate_model::{Secret, Source, audit::AuditAction};
use serde_json::Value;

use super::{
    external_rights::groups_life_ms,
    sign_in::access_entry,
    store::{StoredRefreshToken, StoredSession, StoredUser},
};
use crate::{
    Access, ProviderSignOut, Result, SIGNED_ON,
    base::{new_id, secrets_key::SecretsKey},
    milliseconds,
};

const LONGEST_INTERVAL_MS: u64 = 2 * 60_000;
const SHORTEST_INTERVAL_MS: u64 = 1_000;
const LONGEST_RETRY_MS: u64 = 60_000;
const CHECK_EVERY: Duration = Duration::from_secs(1);
const PAUSE_AFTER_ERROR: Duration = Duration::from_secs(15);
/// How many requests the provider gets at once.
const MAX_REQUESTS: u32 = 16;
/// How long a stop waits for responses. The provider may have replaced a token that it has received.
const STOP_WAIT: Duration = Duration::from_secs(2);

/// The refresh token of a sign-in.
#[derive(Clone, Debug)]
pub struct RefreshToken {
    pub secret: Secret,
    /// The session at the provider, if it names one.
    pub sid: Option<String>,
    /// How long the claims of the sign-in are valid.
    pub life: Duration,
    /// Whether the ID token had groups and the userinfo endpoint had none. A renewal without an ID token then says
    /// nothing about groups.
    pub groups_need_id_token: bool,
}

/// What the provider reports about a user now.
#[derive(Debug, Default)]
pub struct RenewedClaims {
    pub names: Vec<String>,
    /// `None` if the response does not tell.
    pub groups: Option<Vec<String>>,
    /// How long they are valid, if the response tells.
    pub life: Option<Duration>,
}

#[derive(Debug)]
pub enum RenewalAnswer {
    Confirmed(RenewedClaims),
    /// With the provider's error code.
    Refused(&'static str),
    /// Neither of them, with the cause.
    Missing(String),
}

#[derive(Debug)]
pub struct Renewal {
    /// Replaces the token that was sent, also if the rest of the response is unusable.
    pub next_token: Option<Secret>,
    pub answer: RenewalAnswer,
}

/// An OpenID provider.
#[async_trait]
pub trait IdentityProvider: Send + Sync {
    fn issuer(&self) -> &str;

    /// Redeems a refresh token of `subject`. The last parameter is [`RefreshToken::groups_need_id_token`].
    async fn renew(&self, subject: &str, token: &Secret, groups_need_id_token: bool) -> Renewal;
}

/// Binds an encrypted token to its user, and so to its issuer.
fn context(person: &str) -> String {
    format!("refresh token\n{person}")
}

/// Short-lived claims are renewed after half of their life.
fn interval_ms(life: Option<Duration>) -> u64 {
    let half = life.map_or(u64::MAX, |life| milliseconds(life) / 2);
    half.clamp(SHORTEST_INTERVAL_MS, LONGEST_INTERVAL_MS)
}

impl Access {
    /// Renews the rights of the provider's users until Quorate stops.
    pub fn start_renewals(&self, provider: Arc<dyn IdentityProvider>) {
        let access = self.clone();
        self.core.loops.spawn(Renewer { access, provider }.run());
    }

    pub(super) async fn save_refresh_token(&self, person: &str, token: RefreshToken) -> Result<()> {
        let now = self.core.now();
        let key = SecretsKey::of(&self.core.data_dir)?;
        let stored = StoredRefreshToken {
            id: new_id(),
            person: person.to_owned(),
            encrypted: key.encrypt(&context(person), &token.secret)?,
            sid: token.sid.unwrap_or_default(),
            groups_need_id_token: token.groups_need_id_token,
            created_at: now,
            confirmed_at: now,
            due_at: now.plus_ms(interval_ms(Some(token.life))),
            unanswered_since: None,
        };
        self.refresh_token_table.insert(&stored).await
    }
}

struct Renewer {
    access: Access,
    provider: Arc<dyn IdentityProvider>,
}

impl Renewer {
    async fn run(self) {
        let core = &self.access.core;
        loop {
            let stopped = async {
                core.stopping.cancelled().await;
                tokio::time::sleep(STOP_WAIT).await;
            };
            let renewed = tokio::select! {
                renewed = self.renew_due() => renewed,
                () = stopped => return,
            };
            let pause = match renewed {
                Ok(()) => CHECK_EVERY,
                Err(error) => {
                    tracing::warn!(%error, "cannot renew the rights of users");
                    PAUSE_AFTER_ERROR
                }
            };
            if !core.wait_unless_stopping(pause).await {
                return;
            }
        }
    }

    async fn renew_due(&self) -> Result<()> {
        let core = &self.access.core;
        // A token works once, so a former instance or a restored copy would use up that of the real one.
        if !core.is_active() || core.log.has_unconfirmed_restore().await {
            return Ok(());
        }
        let now = core.now();
        let latest = now.plus_ms(2 * LONGEST_INTERVAL_MS);
        let table = &self.access.refresh_token_table;
        let mut renewals = Vec::new();
        for token in table.due(now, latest, MAX_REQUESTS).await? {
            renewals.push(self.renew(token));
        }
        join_all(renewals).await.into_iter().collect()
    }

    async fn renew(&self, mut token: StoredRefreshToken) -> Result<()> {
        let access = &self.access;
        let table = &access.refresh_token_table;
        let Some(facts) = access.user_facts(&token.person).await? else {
            return table.delete(&token.id).await;
        };
        let newest = facts.refresh_tokens.first();
        let is_newest = newest.is_some_and(|newest| newest.id == token.id);
        let user = facts.user;
        if !self.is_needed(&user, &token, is_newest).await? {
            return table.delete(&token.id).await;
        }
        // Saved before the request: without a working store, the next token would be lost.
        let now = access.core.now();
        let since = token.unanswered_since.map_or(now, |since| since.min(now));
        let retry_ms = now
            .since(since)
            .clamp(SHORTEST_INTERVAL_MS, LONGEST_RETRY_MS);
        token.unanswered_since = Some(since);
        token.due_at = now.plus_ms(retry_ms);
        if !table.update(&token).await? {
            return Ok(());
        }
        let key = SecretsKey::of(&access.core.data_dir)?;
        let Some(secret) = key.decrypt(&context(&token.person), &token.encrypted) else {
            tracing::warn!(
                "cannot renew the rights of a user, because their refresh token needs another secrets.key. Copy that file into the data directory, or let the user sign in again"
            );
            return Ok(());
        };
        let (subject, _) = user.subject_and_issuer();
        let renewal = self
            .provider
            .renew(subject, &secret, token.groups_need_id_token)
            .await;
        if let Some(next) = &renewal.next_token {
            token.encrypted = key.encrypt(&context(&token.person), next)?;
            table.update(&token).await?;
        }
        match renewal.answer {
            RenewalAnswer::Confirmed(claims) => self.confirm(user, token, is_newest, claims).await,
            RenewalAnswer::Refused(code) => self.refuse(&user, &token, code).await,
            RenewalAnswer::Missing(cause) => {
                tracing::warn!("cannot renew the rights of a user: {cause}");
                Ok(())
            }
        }
    }

    /// A token serves the sessions that began with it. The newest one also serves the user's API tokens, and their
    /// approvals and plans for as long as groups last without a visit.
    async fn is_needed(
        &self,
        user: &StoredUser,
        token: &StoredRefreshToken,
        is_newest: bool,
    ) -> Result<bool> {
        let access = &self.access;
        let now = access.core.now();
        // Another provider must never receive it.
        if user.subject_and_issuer().1 != self.provider.issuer() {
            return Ok(false);
        }
        if is_newest && now.since(user.seen_at) < groups_life_ms(access.role_mapping.as_deref()) {
            return Ok(true);
        }
        let person = Some(user.key.as_str());
        for session in access.sessions.table.list(person).await? {
            if access.sessions.is_open(&session, now) && sid_of(&session) == token.sid {
                return Ok(true);
            }
        }
        let created = access.token_table.active(person).await?;
        Ok(is_newest && created.iter().any(|stored| stored.token.expires_at > now))
    }

    async fn confirm(
        &self,
        mut user: StoredUser,
        mut token: StoredRefreshToken,
        is_newest: bool,
        claims: RenewedClaims,
    ) -> Result<()> {
        let access = &self.access;
        let now = access.core.now();
        // A provider may repeat the claims of a token's own sign-in, so those of an older token do not count.
        if is_newest {
            let before = user.clone();
            user.add_names(&claims.names);
            if let Some(groups) = &claims.groups {
                user.set_groups(groups);
                token.confirmed_at = now;
            }
            if user != before {
                access.external_user_table.save_claims(&user).await?;
                access.core.tick();
            }
        }
        token.unanswered_since = None;
        token.due_at = now.plus_ms(interval_ms(claims.life));
        access.refresh_token_table.update(&token).await.map(drop)
    }

    async fn refuse(
        &self,
        user: &StoredUser,
        token: &StoredRefreshToken,
        code: &str,
    ) -> Result<()> {
        let access = &self.access;
        let Some(others) = access.refresh_token_table.refuse(token).await? else {
            return Ok(());
        };
        let (subject, issuer) = user.subject_and_issuer();
        let sign_out = ProviderSignOut {
            issuer: issuer.to_owned(),
            subject: Some(subject.to_owned()),
            sid: (others > 0).then(|| token.sid.clone()),
        };
        let ended = access.end_sessions_of(&sign_out).await?;
        let name = user.name();
        let text = match others {
            0 => format!(
                "The OpenID provider no longer confirms {name} ({code}). They have no rights until they sign in again. Sessions ended: {ended}."
            ),
            _ => format!(
                "The OpenID provider has ended one of the sign-ins of {name} ({code}). Sessions ended: {ended}."
            ),
        };
        let source = Source::default();
        let draft = access_entry(AuditAction::SessionEnded, console(), &source, text);
        access.core.log.append(draft.naming(name)).await?;
        Ok(())
    }
}

/// Empty if the provider names no sessions.
fn sid_of(session: &StoredSession) -> &str {
    let claims = session.record.data.get(SIGNED_ON);
    let sid = claims.and_then(|claims| claims.get("sid"));
    sid.and_then(Value::as_str).unwrap_or_default()
}
