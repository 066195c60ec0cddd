//! Sessions: stored by the SHA-256 of their ids, with an idle and an absolute timeout. Can be
//! listed, ended, and rotated to a new id.

use std::{sync::Arc, time::Duration};

use quorate_audit_log::{DeletionPermit, Draft};
use quorate_domain::permission::allows;
use quorate_model::{Permission, Timestamp};
use quorate_schedule::was_clock_wrong;
use tokio::time::Instant;

use super::{
    external_users::display_key,
    store::{SessionTable, StoredSession},
};
use crate::{Access, ControlError, Core, Operator, Result, Session, SessionRecord, milliseconds};

mod rotation;

pub(crate) use rotation::Rotations;
pub use rotation::SessionRotation;

/// Precision of "last seen" in milliseconds: not every read may cause a write.
const USE_NOTED_EVERY_MS: u64 = 30_000;

/// The stored sessions. [`Access`] decides who may see and end them.
#[derive(Clone)]
pub struct Sessions {
    pub(crate) core: Arc<Core>,
    pub(crate) table: SessionTable,
    pub(crate) rotations: Arc<Rotations>,
    /// Idle and absolute lifetime of a session.
    pub(crate) idle: Duration,
    pub(crate) absolute: Duration,
}

impl Sessions {
    /// Inserts a session record; `hash` is SHA-256 of the id.
    ///
    /// # Errors
    /// `Invalid` if there is such a session, `Store`.
    pub async fn insert(&self, hash: &str, record: SessionRecord) -> Result<()> {
        if self.table.insert(hash, &record, self.core.now()).await? {
            return Ok(());
        }
        Err(ControlError::invalid(
            "this session already exists",
            "Use another ID.",
        ))
    }

    /// Only updates, so that an ended session never comes back. False if there is none. The record
    /// cannot extend the session's expiry.
    ///
    /// # Errors
    /// `Store`.
    pub async fn update(&self, hash: &str, record: SessionRecord) -> Result<bool> {
        Ok(self.is_valid(hash).await? && self.table.update(hash, &record, self.core.now()).await?)
    }

    /// `None` if the session has ended, was idle too long or has reached its absolute timeout.
    /// Counts as a use.
    ///
    /// # Errors
    /// `Store`.
    pub async fn load(&self, hash: &str) -> Result<Option<SessionRecord>> {
        let now = self.core.now();
        let Some(stored) = self.table.by_hash(hash).await? else {
            return Ok(None);
        };
        // Its row stays for housekeeping: the clock may be wrong.
        if !self.is_open(&stored, now) {
            return Ok(None);
        }
        let interval = USE_NOTED_EVERY_MS.min(milliseconds(self.idle) / 4);
        if now.since(stored.last_seen) > interval {
            // Reading must work even if the store cannot be written.
            if let Err(error) = self.table.set_last_seen(hash, now).await {
                tracing::warn!(%error, "cannot update the last use of a session");
            }
        }
        let mut record = stored.record;
        record.expires_at = record.expires_at.min(self.absolute_end(stored.created_at));
        Ok(Some(record))
    }

    /// Whether the session is still valid; does not count as a use.
    ///
    /// # Errors
    /// `Store`.
    pub async fn is_valid(&self, hash: &str) -> Result<bool> {
        let now = self.core.now();
        let found = self.table.by_hash(hash).await?;
        Ok(found.is_some_and(|stored| self.is_open(&stored, now)))
    }

    /// Ends this id so that the session can continue under a new one. Returns the session's record
    /// to one caller only: `None` if it has ended or another caller was first.
    ///
    /// # Errors
    /// `Store`.
    pub async fn rotate(&self, hash: &str) -> Result<Option<SessionRotation>> {
        let rotating = Arc::clone(&self.rotations.rotating).read_owned().await;
        let Some(record) = self.load(hash).await? else {
            return Ok(None);
        };
        // Before the deletion, because a stream that finds the session ended asks whether it got a
        // new id.
        self.rotations.add(hash, Instant::now());
        let ours = self.table.delete(hash).await?;
        self.core.tick();
        Ok(ours.then(|| SessionRotation {
            record,
            former: hash.to_owned(),
            rotations: Arc::clone(&self.rotations),
            _between: rotating,
        }))
    }

    /// Whether the session is still valid, under this id or a newer one.
    pub(crate) async fn is_valid_or_rotated(&self, hash: &str) -> Result<bool> {
        if self.is_valid(hash).await? {
            return Ok(true);
        }
        // A session between two ids is stored under neither.
        drop(self.rotations.pause().await);
        match self.rotations.newest(hash) {
            Some(now) => self.is_valid(&now).await,
            None => Ok(false),
        }
    }

    /// Whether an ended session id was recently replaced by another one.
    #[must_use]
    pub fn was_rotated(&self, hash: &str) -> bool {
        self.rotations.contains(hash)
    }

    /// The same for the few seconds in which the browser may not have the new id yet.
    ///
    /// # Errors
    /// `Store`.
    pub async fn was_just_rotated(&self, hash: &str) -> Result<bool> {
        let is_recent = self.rotations.is_recent(hash, Instant::now());
        // A session that is about to get a new id still has its former one.
        Ok(is_recent && !self.is_valid(hash).await?)
    }

    /// Ends a session at sign-out. False if there is none under this id: it has ended or got a new
    /// id.
    ///
    /// # Errors
    /// `Store`.
    pub async fn sign_out(&self, hash: &str) -> Result<bool> {
        let _settled = self.rotations.pause().await;
        self.table.delete(hash).await
    }

    /// # Errors
    /// `Store`.
    pub async fn delete(&self, hash: &str) -> Result<()> {
        self.table.delete(hash).await.map(|_| ())
    }

    /// When the session expires regardless of its use; `None` if there is none.
    pub(crate) async fn expires_at(&self, hash: &str) -> Result<Option<Timestamp>> {
        let found = self.table.by_hash(hash).await?;
        Ok(found.map(|stored| {
            let absolute = self.absolute_end(stored.created_at);
            absolute.min(stored.record.expires_at)
        }))
    }

    /// Whether this account has a valid session.
    pub(crate) async fn has_open(&self, account: &str) -> Result<bool> {
        let now = self.core.now();
        let stored = self.table.list(Some(account)).await?;
        Ok(stored.iter().any(|stored| self.is_open(stored, now)))
    }

    /// Removes expired sessions.
    pub(crate) async fn delete_expired(&self, permit: &DeletionPermit) -> Result<()> {
        let now = permit.now();
        let idle = now.minus_ms(milliseconds(self.idle));
        let absolute = now.minus_ms(milliseconds(self.absolute));
        self.table.delete_expired(now, idle, absolute).await
    }

    /// A session that began while the clock was ahead would outlast its lifetime.
    fn is_open(&self, stored: &StoredSession, now: Timestamp) -> bool {
        self.ends_at(stored) > now && !was_clock_wrong(stored.created_at, now)
    }

    fn ends_at(&self, stored: &StoredSession) -> Timestamp {
        let idle = stored.last_seen.plus_ms(milliseconds(self.idle));
        idle.min(self.absolute_end(stored.created_at))
            .min(stored.record.expires_at)
    }

    fn absolute_end(&self, created_at: Timestamp) -> Timestamp {
        created_at.plus_ms(milliseconds(self.absolute))
    }
}

impl Access {
    /// Records that the session of `operator` got a new id to replace `before`.
    ///
    /// # Errors
    /// `AuditUnavailable`.
    pub async fn session_renewed(&self, operator: &Operator, before: &str) -> Result<()> {
        let short = |hash: &str| hash.chars().take(16).collect::<String>();
        let (name, now) = (
            &operator.actor.name,
            operator.session.as_deref().unwrap_or_default(),
        );
        let (before, now) = (short(before), short(now));
        let text =
            format!("The roles of {name} have changed. Their session {before} continues as {now}.");
        let draft = Draft::access(operator, "session_renewed", text);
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
        let live = stored
            .into_iter()
            .filter(|stored| self.sessions.is_open(stored, now));
        Ok(live
            .map(|stored| {
                let account = stored.record.account.as_deref().unwrap_or_default();
                Session {
                    account: names.of(account),
                    created_at: stored.created_at,
                    last_seen: stored.last_seen,
                    expires_at: self.sessions.ends_at(&stored),
                    current: operator.session.as_deref() == Some(stored.hash.as_str()),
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
            self.require_admin(operator, "session_ended").await?;
        }
        let short: String = hash.chars().take(16).collect();
        let Some(account) = account else {
            return Err(ControlError::not_found("session", &short));
        };
        let name = self.account_table.by_id(&account).await?;
        let name = name.map_or_else(|| display_key(&account), |stored| stored.account.name);
        let text = format!("Session {short} of {name} was ended.");
        let (service, hash) = (self.clone(), hash.to_owned());
        let draft = Draft::access(operator, "session_ended", text).naming(&name);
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
