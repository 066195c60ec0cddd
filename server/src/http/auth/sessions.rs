//! Sessions in Quorate's own store: ids are hashed, and saving only updates, so that an ended
//! session never comes back. `quorate_control` decides how long a session is valid.

use std::collections::{BTreeMap, HashMap};

use async_trait::async_trait;
use quorate_control::{Control, ControlError, SessionRecord};
use quorate_model::{AuthMethod, Grant, Source, Timestamp};
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use time::OffsetDateTime;
use tower_sessions::{
    Expiry, Session, SessionManagerLayer, SessionStore,
    cookie::SameSite,
    session::{Id, Record},
    session_store::{self, Error},
};

use crate::http::{guards::problems::HttpError, state::Console};

/// Session keys that the store keeps in columns of their own.
pub const ACCOUNT: &str = "account";
/// How the session started; this decides what its user may do without a password.
pub const MEANS: &str = "means";
/// The claims of an OpenID provider at sign-in.
pub const SIGNED_ON: &str = quorate_control::SIGNED_ON;
/// Fingerprint of the user's roles when the session got its id; see [`roles`].
pub const ROLES: &str = "roles";
pub const PEER: &str = "peer";
pub const USER_AGENT: &str = "user_agent";

/// Default absolute timeout of a session.
pub const ABSOLUTE: std::time::Duration = std::time::Duration::from_secs(8 * 60 * 60);
/// Default idle timeout of a session.
pub const IDLE: std::time::Duration = std::time::Duration::from_secs(15 * 60);

/// SHA-256 of a session id: enough to end the session, useless to use it.
#[must_use]
pub fn hash(id: Id) -> String {
    format!("{:x}", Sha256::digest(id.0.to_be_bytes()))
}

/// The part of a session hash that logs and audit entries may contain.
#[must_use]
pub fn short(hash: &str) -> Option<String> {
    hash.get(..16).map(str::to_owned)
}

/// A fingerprint of grants: different grants have a different one.
#[must_use]
pub fn roles(grants: &[Grant]) -> String {
    let mut all: Vec<String> = grants.iter().map(|grant| format!("{grant:?}")).collect();
    all.sort();
    format!("{:.16x}", Sha256::digest(all.join("\n")))
}

impl From<tower_sessions::session::Error> for HttpError {
    fn from(error: tower_sessions::session::Error) -> Self {
        tracing::error!("cannot use the session store: {error}");
        Self::internal()
    }
}

/// Starts a session with a new id and ends the previous one.
///
/// # Errors
/// If the store cannot be used.
pub async fn start(
    session: &Session,
    account: &str,
    source: &Source,
    means: AuthMethod,
) -> Result<(), HttpError> {
    session.flush().await?;
    // Flushing alone would store the new session under the old id again.
    session.cycle_id().await?;
    session.insert(ACCOUNT, account).await?;
    session.insert(MEANS, means).await?;
    if !source.address().is_empty() {
        session.insert(PEER, source.address()).await?;
    }
    if let Some(user_agent) = &source.user_agent {
        session.insert(USER_AGENT, user_agent).await?;
    }
    Ok(())
}

/// Stores the fingerprint of the user's roles: when the roles change, the session gets a new id.
///
/// # Errors
/// If the store cannot be used.
pub async fn save_roles(session: &Session, grants: &[Grant]) -> Result<(), HttpError> {
    Ok(session.insert(ROLES, roles(grants)).await?)
}

/// Ends the session at this time, in seconds since 1970.
pub fn expire_at(session: &Session, end: u64) {
    let end = i64::try_from(end).ok();
    let end = end.and_then(|end| OffsetDateTime::from_unix_timestamp(end).ok());
    session.set_expiry(end.map(Expiry::AtDateTime));
}

/// Gives the session a new id and adds `more` to it; the expiry stays the same. Returns the SHA-256
/// of the new id. The old id becomes useless. `None` if the session has ended, or another request
/// was first.
///
/// # Errors
/// If the store cannot be used.
pub async fn rotate(
    console: &Console,
    session: &Session,
    before: &str,
    more: Vec<(&str, Value)>,
) -> Result<Option<String>, HttpError> {
    let Some(rotation) = console.control.sessions.rotate(before).await? else {
        return Ok(None);
    };
    session.cycle_id().await?;
    for (key, value) in more {
        session.insert_value(key, value).await?;
    }
    let end = to_moment(rotation.record.expires_at);
    session.set_expiry(Some(Expiry::AtDateTime(end)));
    // Saving creates the new id.
    session.save().await?;
    let now = session.id().map(hash);
    // Until here, code that ends sessions waits: it would miss this one.
    if let Some(now) = &now {
        rotation.complete(now);
    }
    Ok(now)
}

/// The layer that reads and writes the session cookie.
pub fn layer(
    control: &Control,
    name: &'static str,
    secure: bool,
    life: std::time::Duration,
) -> SessionManagerLayer<Store> {
    let life = time::Duration::try_from(life).unwrap_or(time::Duration::HOUR);
    SessionManagerLayer::new(Store(control.clone()))
        .with_name(name)
        .with_secure(secure)
        .with_http_only(true)
        .with_same_site(SameSite::Lax)
        .with_path("/")
        .with_expiry(Expiry::OnInactivity(life))
}

#[derive(Clone)]
pub struct Store(Control);

impl std::fmt::Debug for Store {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Store")
    }
}

#[async_trait]
impl SessionStore for Store {
    async fn create(&self, record: &mut Record) -> session_store::Result<()> {
        let hash = hash(record.id);
        let stored = to_stored(record);
        let inserted = self.0.sessions.insert(&hash, stored).await;
        inserted.map_err(failed)
    }

    async fn save(&self, record: &Record) -> session_store::Result<()> {
        let hash = hash(record.id);
        let stored = to_stored(record);
        let updated = self.0.sessions.update(&hash, stored).await;
        if updated.map_err(failed)? {
            Ok(())
        } else {
            Err(Error::Backend("the session has ended".to_owned()))
        }
    }

    async fn load(&self, id: &Id) -> session_store::Result<Option<Record>> {
        let stored = self.0.sessions.load(&hash(*id)).await;
        Ok(stored.map_err(failed)?.map(|stored| to_record(*id, stored)))
    }

    async fn delete(&self, id: &Id) -> session_store::Result<()> {
        let deleted = self.0.sessions.delete(&hash(*id)).await;
        deleted.map_err(failed)
    }
}

fn failed(error: ControlError) -> Error {
    Error::Backend(error.to_string())
}

fn to_stored(record: &Record) -> SessionRecord {
    let mut data: BTreeMap<String, Value> = record
        .data
        .iter()
        .map(|(key, value)| (key.clone(), value.clone()))
        .collect();
    let mut text = |key: &str| match data.remove(key) {
        Some(Value::String(text)) => Some(text),
        _ => None,
    };
    SessionRecord {
        account: text(ACCOUNT),
        peer: text(PEER),
        user_agent: text(USER_AGENT),
        data,
        expires_at: to_timestamp(record.expiry_date),
    }
}

fn to_record(id: Id, stored: SessionRecord) -> Record {
    let mut data: HashMap<String, Value> = stored.data.into_iter().collect();
    let texts = [
        (ACCOUNT, stored.account),
        (PEER, stored.peer),
        (USER_AGENT, stored.user_agent),
    ];
    for (key, text) in texts {
        if let Some(text) = text {
            data.insert(key.to_owned(), Value::String(text));
        }
    }
    Record {
        id,
        data,
        expiry_date: to_moment(stored.expires_at),
    }
}

fn to_timestamp(moment: OffsetDateTime) -> Timestamp {
    let milliseconds = moment.unix_timestamp_nanos() / 1_000_000;
    Timestamp::from_unix_ms(i64::try_from(milliseconds).unwrap_or(i64::MAX))
}

fn to_moment(timestamp: Timestamp) -> OffsetDateTime {
    OffsetDateTime::from_unix_timestamp_nanos(i128::from(timestamp.unix_ms()) * 1_000_000)
        .unwrap_or(OffsetDateTime::UNIX_EPOCH)
}
