//! Emergency access (break-glass): a one-time link, created on Quorate's own machine with an
//! audited reason and valid on one local socket only. It grants the admin role on all clusters for
//! an hour, and all other users see a notice.

use std::time::{Duration, Instant};

use quorate_audit_log::{Draft, escape};
use quorate_model::{AccessRole, Actor, AuthMethod, Secret, Source, audit::AuditAction};
use serde::{Deserialize, Serialize};

use super::{data::BreakGlassSignIn, sign_in::access_entry};
use crate::{ControlError, Operator, Result, SignIn, secrets};

/// The account key of break-glass sessions, and the subject of their identity.
pub const BREAK_GLASS: &str = "break-glass";
/// Lifetime of a break-glass session, in seconds.
pub const BREAK_GLASS_LIFE: u64 = 60 * 60;
/// Links are meant to be used immediately.
const LINK_LIFE_MS: u64 = 15 * 60_000;
/// How long pages show the notice afterwards.
const SHOWN_FOR_MS: u64 = 7 * 24 * 60 * 60_000;
/// Pages ask twice a second; the store is queried less often.
const CACHED_FOR: Duration = Duration::from_secs(1);
const MAX_REASON: usize = 500;

/// Session key of [`BreakGlassSession`].
pub const BREAK_GLASS_SESSION_KEY: &str = "entered";

/// A break-glass sign-in, stored in its session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BreakGlassSession {
    /// The system user who created the link.
    pub by: String,
    /// When the session expires, in seconds since 1970.
    pub until: u64,
}

impl SignIn {
    /// Creates a one-time link secret, for an operator on Quorate's own machine.
    ///
    /// # Errors
    /// `NotAllowed` for everyone else, `Invalid` without a readable reason, `AuditUnavailable`.
    pub async fn break_glass_link(&self, operator: &Operator, reason: &str) -> Result<Secret> {
        if operator.actor.means != AuthMethod::CommandLine {
            return Err(ControlError::NotAllowed {
                needs: "access to the machine that runs Quorate".to_owned(),
            });
        }
        let reason = reason.trim().to_owned();
        if reason.is_empty() {
            return Err(ControlError::invalid(
                "a reason is missing",
                "Add one, for example --reason \"identity provider is down\".",
            ));
        }
        escape::readable("reason", &reason, MAX_REASON)?;
        let secret = secrets::fresh("")?;
        let hash = secrets::digest(secret.reveal());
        let expires_at = self.core.now().plus_ms(LINK_LIFE_MS);
        let by = operator.actor.name.clone();
        let text = format!("Emergency access: {by} created a one-time link for the local socket.");
        let mut draft = Draft::access(operator, AuditAction::BreakGlassLink, text);
        draft.reason = Some(reason.clone());
        let service = self.clone();
        self.core
            .recorded(draft, async move {
                let table = &service.break_glass_table;
                table.insert(&hash, &reason, &by, expires_at).await
            })
            .await?;
        Ok(secret)
    }

    /// Signs in with a link at the local socket and uses the link up.
    ///
    /// # Errors
    /// `SignInFailed` (used up, expired, never made), `AuditUnavailable`.
    pub async fn by_break_glass(
        &self,
        secret: &Secret,
        source: &Source,
    ) -> Result<BreakGlassSession> {
        let hash = secrets::digest(secret.reveal());
        let now = self.core.now();
        let Some((by, reason)) = self.break_glass_table.use_up(&hash, now).await? else {
            let text = "Emergency sign-in failed: the link is unknown, expired or already used.";
            self.record_failure(AuditAction::BreakGlassSignIn, "not signed in", text, source)
                .await;
            return Err(ControlError::SignInFailed);
        };
        let text = format!(
            "Emergency access: {by} signed in through the local socket as admin of all clusters."
        );
        let mut draft = access_entry(AuditAction::BreakGlassSignIn, actor(&by), source, text);
        draft.reason = Some(reason);
        self.core.log.append(draft).await?;
        tracing::warn!(by, "break-glass sign-in through the local socket");
        metrics::counter!("quorate_break_glass_total").increment(1);
        let now = u64::try_from(now.unix_ms() / 1_000).unwrap_or(0);
        Ok(BreakGlassSession {
            by,
            until: now.saturating_add(BREAK_GLASS_LIFE),
        })
    }

    /// The operator of a break-glass session; `None` once it has expired.
    #[must_use]
    pub fn break_glass_operator(
        &self,
        entered: &BreakGlassSession,
        session: &str,
        source: Source,
    ) -> Option<Operator> {
        let now = u64::try_from(self.core.now().unix_ms() / 1_000).unwrap_or(u64::MAX);
        (now < entered.until).then(|| Operator {
            actor: actor(&entered.by),
            grants: crate::everywhere(&[AccessRole::Admin]),
            source,
            session: Some(session.to_owned()),
        })
    }

    /// The newest break-glass sign-in that pages must show; `None` if there is none or the store
    /// cannot be read.
    pub async fn emergency(&self) -> Option<BreakGlassSignIn> {
        if let Some(cached) = self.cached_emergency() {
            return cached;
        }
        let found = self.newest_emergency().await;
        let found = found.unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read whether break-glass was used");
            None
        });
        let mut cached = self.emergency.lock();
        *cached = Some((Instant::now(), found.clone()));
        found
    }

    fn cached_emergency(&self) -> Option<Option<BreakGlassSignIn>> {
        let cached = self.emergency.lock();
        cached
            .as_ref()
            .filter(|(at, _)| at.elapsed() < CACHED_FOR)
            .map(|(_, found)| found.clone())
    }

    async fn newest_emergency(&self) -> Result<Option<BreakGlassSignIn>> {
        let since = self.core.now().minus_ms(SHOWN_FOR_MS);
        let Some(link) = self.break_glass_table.newest_sign_in(since).await? else {
            return Ok(None);
        };
        let open = self.access.sessions.has_open(BREAK_GLASS).await?;
        Ok(Some(BreakGlassSignIn {
            by: link.by,
            reason: link.reason,
            at: link.at,
            open,
        }))
    }
}

fn actor(by: &str) -> Actor {
    Actor {
        issuer: "local".to_owned(),
        subject: BREAK_GLASS.to_owned(),
        name: format!("break-glass: {by}"),
        means: AuthMethod::BreakGlass,
    }
}
