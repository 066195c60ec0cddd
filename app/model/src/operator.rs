//! The caller of a use case: who they are and what they may do.

use super::{Actor, AuthMethod, Grant, Source};

/// The caller and their permissions. Created only by sign-ins, tokens and sessions, or by commands
/// on Quorate's own machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operator {
    pub actor: Actor,
    pub grants: Vec<Grant>,
    pub source: Source,
    /// Hash of the session id, if the request belongs to a session.
    pub session: Option<String>,
}

impl Operator {
    /// The request's source, with the first 16 characters of the session hash.
    #[must_use]
    pub fn source(&self) -> Source {
        let mut source = self.source.clone();
        if let Some(session) = &self.session {
            source.session = Some(session.chars().take(16).collect());
        }
        source
    }

    /// The session hash of a break-glass operator: tokens and changes they create end with that
    /// session.
    #[must_use]
    pub fn emergency(&self) -> Option<String> {
        match self.actor.means {
            AuthMethod::BreakGlass => self.session.clone(),
            _ => None,
        }
    }

    /// See [`Actor::key`].
    #[must_use]
    pub fn key(&self) -> String {
        self.actor.key()
    }
}

impl Actor {
    /// The key of this user's sessions and tokens in the store. It cannot collide with the id of a
    /// local account or with another issuer's subject, because names contain no line breaks.
    #[must_use]
    pub fn key(&self) -> String {
        match self.means {
            AuthMethod::TrustedHeader | AuthMethod::JwtHeader | AuthMethod::Oidc => {
                format!("{}\n{}", self.subject, self.issuer)
            }
            _ => self.subject.clone(),
        }
    }
}
