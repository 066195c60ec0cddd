//! Sign-ins in progress: each is bound to the browser that started it, and valid for one response
//! and for a few minutes. Nonce and PKCE verifier stay on the server until they are needed.

use std::{
    collections::{HashMap, VecDeque},
    time::{Duration, Instant},
};

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use parking_lot::Mutex;
use sha2::{Digest as _, Sha256};
use subtle::ConstantTimeEq as _;

use super::OidcError;
use crate::identity::network;

/// Anonymous callers can start sign-ins; at this limit, the oldest one is dropped.
const MAX_ATTEMPTS: usize = 16_384;
/// The same limit per network: a client that starts more only drops its own. Generous, because a
/// whole company may share one address.
const MAX_PER_NETWORK: usize = MAX_ATTEMPTS / 16;
/// Random bytes in a state, nonce, verifier and cookie.
const RANDOM_BYTES: usize = 32;

/// The redirect to the provider.
#[derive(Clone)]
pub struct SignInRedirect {
    /// URL at the provider.
    pub location: String,
    pub state: String,
    /// The browser returns it as a cookie; see [`cookie_suffix`].
    pub browser: String,
}

/// The server's part of a sign-in in progress.
#[derive(Clone)]
pub struct SignInAttempt {
    pub nonce: String,
    pub verifier: String,
    /// The page to open after the sign-in.
    pub next: String,
    /// The step-up challenge, if a signed-in user signs in again to answer it.
    pub step_up: Option<String>,
    /// Whether it asks for the scope `offline_access`, although the configuration does not.
    pub adds_offline_access: bool,
    browser: [u8; 32],
    pub began: Instant,
}

impl SignInAttempt {
    /// The PKCE challenge (S256).
    pub fn challenge(&self) -> String {
        URL_SAFE_NO_PAD.encode(Sha256::digest(self.verifier.as_bytes()))
    }
}

pub struct Attempts {
    life: Duration,
    table: Mutex<AttemptTable>,
}

#[derive(Default)]
struct AttemptTable {
    by_state: HashMap<String, SignInAttempt>,
    /// States by age, with their networks. Completed ones stay in this list until they expire.
    order: VecDeque<QueuedAttempt>,
    /// How many entries of `order` each network has.
    shares: HashMap<String, usize>,
}

struct QueuedAttempt {
    at: Instant,
    state: String,
    from: String,
}

impl AttemptTable {
    fn drop_entry(&mut self, begin: &QueuedAttempt) {
        self.by_state.remove(&begin.state);
        if let Some(share) = self.shares.get_mut(&begin.from) {
            *share -= 1;
            if *share == 0 {
                self.shares.remove(&begin.from);
            }
        }
    }

    /// Drops the oldest one of a network.
    fn drop_oldest_of(&mut self, from: &str) {
        let oldest = self.order.iter().position(|begin| begin.from == from);
        if let Some(begin) = oldest.and_then(|at| self.order.remove(at)) {
            self.drop_entry(&begin);
        }
    }
}

impl std::fmt::Debug for Attempts {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Attempts")
    }
}

impl Attempts {
    pub fn new(life: Duration) -> Self {
        Self {
            life,
            table: Mutex::default(),
        }
    }

    pub fn begin(&self, next: &str) -> (SignInAttempt, SignInRedirect) {
        let browser = random_text();
        let attempt = SignInAttempt {
            nonce: random_text(),
            verifier: random_text(),
            next: next.to_owned(),
            step_up: None,
            adds_offline_access: true,
            browser: Sha256::digest(browser.as_bytes()).into(),
            began: Instant::now(),
        };
        let started = SignInRedirect {
            location: String::new(),
            state: random_text(),
            browser,
        };
        (attempt, started)
    }

    /// `address` is the client that started it.
    pub fn keep(&self, state: &str, attempt: SignInAttempt, address: &str) {
        let from = network(address);
        let mut table = self.table.lock();
        if table
            .shares
            .get(&from)
            .is_some_and(|share| *share >= MAX_PER_NETWORK)
        {
            table.drop_oldest_of(&from);
        }
        *table.shares.entry(from.clone()).or_default() += 1;
        table.order.push_back(QueuedAttempt {
            at: attempt.began,
            state: state.to_owned(),
            from,
        });
        table.by_state.insert(state.to_owned(), attempt);
        while let Some(oldest) = table.order.front()
            && (table.order.len() > MAX_ATTEMPTS || oldest.at.elapsed() >= self.life)
        {
            if let Some(begin) = table.order.pop_front() {
                table.drop_entry(&begin);
            }
        }
    }

    /// Removes and returns the attempt with this state.
    pub fn take(&self, state: &str, browser: Option<&str>) -> Result<SignInAttempt, OidcError> {
        let found = self.table.lock().by_state.remove(state);
        let attempt = found
            .filter(|attempt| attempt.began.elapsed() < self.life)
            .ok_or(OidcError::UnknownState)?;
        let browser = Sha256::digest(browser.unwrap_or_default().as_bytes());
        let same: bool = browser.as_slice().ct_eq(&attempt.browser).into();
        same.then_some(attempt).ok_or(OidcError::OtherBrowser)
    }
}

/// Parallel sign-ins in one browser have separate cookies, named by a hash of their state.
#[must_use]
pub fn cookie_suffix(state: &str) -> String {
    format!("{:.16x}", Sha256::digest(state))
}

fn random_text() -> String {
    URL_SAFE_NO_PAD.encode(rand::random::<[u8; RANDOM_BYTES]>())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn attempts(life: Duration) -> (Attempts, SignInRedirect) {
        let attempts = Attempts::new(life);
        let (attempt, started) = attempts.begin("/access");
        attempts.keep(&started.state, attempt, "10.0.0.1");
        (attempts, started)
    }

    #[test]
    fn sign_in_state_is_single_use_and_bound_to_browser() {
        let (attempts, started) = attempts(Duration::from_secs(600));
        let taken = attempts.take(&started.state, Some(&started.browser));
        assert_eq!(taken.map(|attempt| attempt.next), Ok("/access".to_owned()));
        let again = attempts.take(&started.state, Some(&started.browser));
        assert_eq!(again.map(|_| ()), Err(OidcError::UnknownState));
        for browser in [None, Some(""), Some("another")] {
            let (attempt, started) = attempts.begin("/");
            attempts.keep(&started.state, attempt, "10.0.0.1");
            let taken = attempts.take(&started.state, browser).map(|_| ());
            assert_eq!(taken, Err(OidcError::OtherBrowser));
            // The failed attempt has also used up the state for the right browser.
            let taken = attempts
                .take(&started.state, Some(&started.browser))
                .map(|_| ());
            assert_eq!(taken, Err(OidcError::UnknownState));
        }
    }

    #[test]
    fn sign_in_state_expires() {
        let (attempts, started) = attempts(Duration::ZERO);
        let taken = attempts.take(&started.state, Some(&started.browser));
        assert_eq!(taken.map(|_| ()), Err(OidcError::UnknownState));
    }

    #[test]
    fn number_of_sign_in_attempts_is_limited() {
        let (attempts, _) = attempts(Duration::from_secs(600));
        let (attempt, _) = attempts.begin("/");
        for number in 0..MAX_ATTEMPTS + 10 {
            let address = format!("10.0.{}.{}", number / 250 % 250, number % 250);
            attempts.keep(&number.to_string(), attempt.clone(), &address);
        }
        let table = attempts.table.lock();
        assert_eq!(
            (table.by_state.len(), table.order.len()),
            (MAX_ATTEMPTS, MAX_ATTEMPTS)
        );
        assert_eq!(table.shares.values().sum::<usize>(), MAX_ATTEMPTS);
    }

    #[test]
    fn network_over_limit_drops_only_its_own_attempts() {
        let (attempts, started) = attempts(Duration::from_secs(600));
        let (attempt, _) = attempts.begin("/");
        for number in 0..MAX_PER_NETWORK * 3 {
            let address = format!("2001:db8::{:x}", number % 1_000);
            attempts.keep(&number.to_string(), attempt.clone(), &address);
        }
        let count = attempts.table.lock().order.len();
        assert_eq!(
            count,
            MAX_PER_NETWORK + 1,
            "one network of the newer family is one"
        );
        let first = attempts.take("0", None).map(|_| ());
        assert_eq!(first, Err(OidcError::UnknownState));
        assert!(
            attempts
                .take(&started.state, Some(&started.browser))
                .is_ok()
        );
    }

    #[test]
    fn expired_sign_in_attempts_are_removed() {
        let attempts = Attempts::new(Duration::ZERO);
        let (attempt, _) = attempts.begin("/");
        for number in 0..100 {
            attempts.keep(&number.to_string(), attempt.clone(), &number.to_string());
        }
        let table = attempts.table.lock();
        let sizes = (table.by_state.len(), table.order.len(), table.shares.len());
        assert_eq!(sizes, (0, 0, 0));
    }

    /// The example of RFC 7636, appendix B.
    #[test]
    fn pkce_challenge_matches_rfc_example() {
        let (attempts, _) = attempts(Duration::from_secs(600));
        let (mut attempt, _) = attempts.begin("/");
        attempt.verifier = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk".to_owned();
        let challenge = "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM";
        assert_eq!(attempt.challenge(), challenge);
    }
}
