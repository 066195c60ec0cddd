//! Quorate's sessions at the controllers, created once and renewed early.
//!
//! A legacy session is valid only at the controller that created it; an OIDC token is valid at
//! every member. A refused sign-in is not repeated for a while, because repeated failures would
//! lock the identity.

use std::{
    collections::BTreeMap,
    future::Future,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use futures::{
    FutureExt,
    future::{BoxFuture, Shared},
};
use quorate_limits::MEMBERS;
use url::Url;

use super::{
    sign_in,
    sign_in::{Credentials, Session, SessionKind, SignInError, WHOLE_SIGN_IN, sign_in},
};
use crate::http::{Client, RequestError};

/// How long a refusal is remembered.
const REFUSED_FOR: Duration = Duration::from_secs(60);
/// How long a network error is remembered.
const FAILED_FOR: Duration = Duration::from_secs(2);

type Attempt = Shared<BoxFuture<'static, Result<Session, SignInError>>>;

/// A sign-in, running or completed, and the renewal of its session.
struct SessionEntry {
    attempt: Attempt,
    begun: Instant,
    renewal: Option<(Attempt, Instant)>,
}

/// All sessions for one cluster.
#[derive(Clone)]
pub(super) struct Sessions {
    client: Client,
    credentials: Credentials,
    cache: Arc<Mutex<SessionCache>>,
}

#[derive(Default)]
struct SessionCache {
    entries: BTreeMap<Url, SessionEntry>,
    /// Controllers that refuse tokens of other members, and since when. Remembered for
    /// [`REFUSED_FOR`].
    refusing_shared: BTreeMap<Url, Instant>,
    /// Controllers where a new session did not help.
    still_refused: BTreeMap<Url, Instant>,
}

impl Sessions {
    pub fn new(client: Client, credentials: Credentials) -> Self {
        Self {
            client,
            credentials,
            cache: Arc::default(),
        }
    }

    pub const fn credentials(&self) -> &Credentials {
        &self.credentials
    }

    /// A session for `url`. The sign-in continues even if the caller stops waiting.
    ///
    /// # Errors
    /// Why there is no session.
    pub async fn session(&self, url: &Url) -> Result<Session, SignInError> {
        let attempt = self.attempt(url);
        attempt.await
    }

    fn attempt(&self, url: &Url) -> Attempt {
        let mut cache = self.cache();
        let refusing_shared = cache
            .refusing_shared
            .get(url)
            .is_some_and(|since| since.elapsed() < REFUSED_FOR);
        if let Some(entry) = cache.entries.get_mut(url) {
            entry.settle(&self.client);
            if entry.is_usable() {
                return entry.attempt.clone();
            }
        }
        if !refusing_shared && let Some(shared) = cache.shared(&self.client) {
            return shared;
        }
        let attempt = start(sign_in(
            self.client.clone(),
            self.credentials.clone(),
            url.clone(),
        ));
        cache.forget_old();
        let entry = SessionEntry {
            attempt: attempt.clone(),
            begun: Instant::now(),
            renewal: None,
        };
        cache.entries.insert(url.clone(), entry);
        attempt
    }

    /// Records that `url` refused `session`. Returns whether signing in again may help.
    pub fn reject(&self, url: &Url, session: &Session) -> bool {
        let mut cache = self.cache();
        let still_refused = cache
            .still_refused
            .get(url)
            .is_some_and(|since| since.elapsed() < REFUSED_FOR);
        if still_refused {
            return false;
        }
        if session.issuer == *url {
            let has_token = |entry: &mut SessionEntry| matches!(entry.attempt.peek(), Some(Ok(present)) if present.token == session.token);
            if cache.entries.get_mut(url).is_some_and(has_token) {
                cache.entries.remove(url);
            }
        } else {
            cache.refusing_shared.insert(url.clone(), Instant::now());
        }
        true
    }

    /// Records that `url` refused a new session too, so the identity lacks permission.
    pub fn record_missing_permission(&self, url: &Url) {
        self.cache()
            .still_refused
            .insert(url.clone(), Instant::now());
    }

    pub fn record_accepted(&self, url: &Url) {
        self.cache().still_refused.remove(url);
    }

    /// Forgets all refusals, for a manual check after the configuration was changed.
    pub fn forget_refusals(&self) {
        let mut cache = self.cache();
        cache.refusing_shared.clear();
        cache.still_refused.clear();
        cache
            .entries
            .retain(|_, entry| matches!(entry.attempt.peek(), None | Some(Ok(_))));
    }

    fn cache(&self) -> MutexGuard<'_, SessionCache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl SessionCache {
    /// Removes entries of addresses that are no longer used.
    fn forget_old(&mut self) {
        let is_recent = |since: &Instant| since.elapsed() < REFUSED_FOR;
        self.refusing_shared.retain(|_, since| is_recent(since));
        self.still_refused.retain(|_, since| is_recent(since));
        while self.entries.len() >= 2 * MEMBERS.most_usize() {
            let oldest = self.entries.iter().min_by_key(|(_, entry)| entry.begun);
            let Some(url) = oldest.map(|(url, _)| url.clone()) else {
                return;
            };
            self.entries.remove(&url);
        }
    }

    /// A token that every member accepts.
    fn shared(&mut self, client: &Client) -> Option<Attempt> {
        self.entries.values_mut().find_map(|entry| {
            entry.settle(client);
            let good =
                matches!(entry.attempt.peek(), Some(Ok(session)) if session.kind == SessionKind::Oidc);
            (good && entry.is_usable()).then(|| entry.attempt.clone())
        })
    }
}

impl SessionEntry {
    /// Uses a completed renewal, and starts one that is due.
    fn settle(&mut self, client: &Client) {
        if let Some((renewal, begun)) = &self.renewal {
            match renewal.peek() {
                Some(Ok(_)) => {
                    self.attempt = renewal.clone();
                    self.renewal = None;
                }
                Some(Err(_)) if begun.elapsed() > FAILED_FOR => self.renewal = None,
                _ => {}
            }
        }
        let Some(Ok(session)) = self.attempt.peek() else {
            return;
        };
        if self.renewal.is_none()
            && session.is_due()
            && let Some(refresh) = session.refresh.clone()
        {
            let renewing =
                sign_in::renew_with_oidc(client.clone(), session.issuer.clone(), refresh);
            self.renewal = Some((start(renewing), Instant::now()));
        }
    }

    /// Whether the sign-in is running, has a valid session, or failed so recently that trying again
    /// is useless.
    fn is_usable(&self) -> bool {
        match self.attempt.peek() {
            None => true,
            Some(Ok(session)) => !session.has_ended(),
            Some(Err(why)) => {
                let valid_for = if why.is_lasting() {
                    REFUSED_FOR
                } else {
                    FAILED_FOR
                };
                self.begun.elapsed() < valid_for
            }
        }
    }
}

/// Runs in its own task: the end of a poll must not abort a sign-in that is nearly complete.
fn start(signing: impl Future<Output = Result<Session, SignInError>> + Send + 'static) -> Attempt {
    let bounded = tokio::time::timeout(WHOLE_SIGN_IN, signing);
    let whole = bounded.map(|outcome| {
        outcome.unwrap_or(Err(SignInError::Http(RequestError::TimedOut(
            WHOLE_SIGN_IN,
        ))))
    });
    let attempt = whole.boxed().shared();
    // Drives the sign-in to its end even if nobody waits for it.
    tokio::spawn(attempt.clone().map(drop));
    attempt
}
