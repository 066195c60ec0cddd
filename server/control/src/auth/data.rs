//! Accounts, tokens and sessions, as use cases return them.

use std::collections::BTreeMap;

use quorate_model::{Grant, Timestamp};
use serde::{Deserialize, Serialize};

use crate::{ControlError, Result};

/// A local account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    pub id: String,
    pub name: String,
    pub grants: Vec<Grant>,
    pub disabled: bool,
    pub has_password: bool,
    pub created_at: Timestamp,
    pub last_sign_in: Option<Timestamp>,
}

impl Account {
    /// Whether its one-time link is an invitation, which lasts for days. Any other link takes over an
    /// account that is in use.
    #[must_use]
    pub const fn is_invited(&self) -> bool {
        self.last_sign_in.is_none() && !self.has_password
    }
}

/// An API token, without its secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    pub id: String,
    pub name: String,
    /// The grants at creation; in the list of tokens, the effective ones.
    pub grants: Vec<Grant>,
    pub created_at: Timestamp,
    pub expires_at: Timestamp,
    pub last_used: Option<Timestamp>,
    pub revoked: bool,
    /// Whether `grants` are fewer than at creation, because the creator has lost grants since.
    pub cut: bool,
}

/// A session in the list of sessions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Session {
    /// SHA-256 of the session id: enough to end the session, useless to use it.
    pub hash: String,
    pub account: String,
    pub created_at: Timestamp,
    pub last_seen: Timestamp,
    pub expires_at: Timestamp,
    pub peer: Option<String>,
    pub user_agent: Option<String>,
    pub current: bool,
    /// Whether it belongs to `quorate login`.
    pub is_login: bool,
}

/// A stored session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionRecord {
    /// `None` before sign-in.
    pub account: Option<String>,
    pub data: BTreeMap<String, serde_json::Value>,
    pub expires_at: Timestamp,
    pub peer: Option<String>,
    pub user_agent: Option<String>,
}

pub(crate) const NAME_LONGEST: usize = 64;

/// Names of accounts and tokens: `a-z`, `0-9`, `.`, `_` and `-`, at most 64 of them.
pub(crate) fn check_name(name: &str) -> Result<()> {
    let plain = |byte: u8| {
        byte.is_ascii_lowercase() || byte.is_ascii_digit() || matches!(byte, b'.' | b'_' | b'-')
    };
    if (1..=NAME_LONGEST).contains(&name.len()) && name.bytes().all(plain) {
        return Ok(());
    }
    Err(ControlError::invalid(
        "names may contain only a to z, 0 to 9, dot, underscore and hyphen, at most 64 characters",
        "Choose another name.",
    ))
}

/// The most recent break-glass sign-in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BreakGlassSignIn {
    pub by: String,
    pub reason: String,
    pub at: Timestamp,
    /// Whether a break-glass session is still open.
    pub open: bool,
}
