//! When to renew the token, when to log in, and when a failure is worth an issue. No I/O and no clock.

use std::time::{Duration, Instant};

use quorate_model::Secret;

/// The pause while the cluster has no active node, and after the first error.
const SHORTEST_PAUSE: Duration = Duration::from_secs(1);
const LONGEST_PAUSE_AFTER_ERROR: Duration = Duration::from_secs(15);
const PAUSE_AFTER_REJECTION: Duration = Duration::from_secs(5);
const LONGEST_PAUSE: Duration = Duration::from_secs(60);
/// By default, five failures lock a role out, and the count ends 15 minutes after the last one. Two
/// attempts leave some for `quorate check` and for a corrected file.
const SECOND_ATTEMPT: Duration = Duration::from_secs(30);
const LOCKOUT_ENDS: Duration = Duration::from_secs(16 * 60);
/// With any credentials: the lockout counts by role.
const MOST_REJECTIONS: u32 = 4;
/// A token that the cluster rejects within this time after the login has ended early.
const EARLY: Duration = Duration::from_secs(60);
/// From this many in a row, the role is the reason, and more logins do not help.
const EARLY_ENDS: u32 = 3;

/// What a login or a renewal grants.
#[derive(Clone, Copy, Debug)]
pub(super) struct Lease {
    /// Zero if the token never expires.
    pub duration: Duration,
    pub is_renewable: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Need {
    Renewal,
    Login,
}

/// Why Quorate gets no new token. The texts end a sentence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Failure {
    /// A file with credentials cannot be read.
    Unreadable(String),
    /// The cluster does not accept the credentials.
    Rejected(String),
    /// The active node fails, or does not respond.
    Error(String),
    /// The cluster issues tokens and then rejects them.
    TokensEndEarly,
}

#[derive(Debug)]
struct HeldToken {
    secret: Secret,
    issued: Instant,
    /// The duration of its first lease.
    lifetime: Duration,
    expires: Option<Instant>,
    is_renewable: bool,
    is_rejected: bool,
}

#[derive(Debug, Default)]
pub(super) struct LoginState {
    token: Option<HeldToken>,
    /// The number of successful logins.
    logins: u64,
    early_ends: u32,
    unreadable: Option<String>,
    attempts: FailedAttempts,
}

/// The attempts since the last login.
#[derive(Debug, Default)]
struct FailedAttempts {
    last: Option<Failure>,
    errors: u32,
    rejections: u32,
    pause_ends: Option<Instant>,
    /// The digest of the credentials that caused the pause. Others need not wait.
    credentials: Option<[u8; 32]>,
    /// The rejections that count towards a lockout, and when the cluster forgets them.
    lockout: Option<(u32, Instant)>,
}

impl FailedAttempts {
    fn towards_lockout(&self, now: Instant) -> u32 {
        let counted = self.lockout.filter(|(_, ends)| now < *ends);
        counted.map_or(0, |(count, _)| count)
    }
}

impl LoginState {
    /// Also one that has ended: without a leader there is no better one, and a node may still accept it.
    pub fn token(&self) -> Option<Secret> {
        self.token.as_ref().map(|token| token.secret.clone())
    }

    pub const fn logins(&self) -> u64 {
        self.logins
    }

    pub fn expires(&self) -> Option<Instant> {
        self.token.as_ref()?.expires
    }

    pub fn has_valid_token(&self, now: Instant) -> bool {
        let is_valid =
            |token: &HeldToken| !token.is_rejected && token.expires.is_none_or(|at| now < at);
        self.token.as_ref().is_some_and(is_valid)
    }

    /// Acts when half of a lifetime is left, so that this half remains for an outage.
    pub fn need(&self, now: Instant) -> Option<Need> {
        let Some(token) = self.token.as_ref().filter(|_| self.has_valid_token(now)) else {
            return Some(Need::Login);
        };
        let left = token.expires?.saturating_duration_since(now);
        (left <= token.lifetime / 2).then_some(if token.is_renewable {
            Need::Renewal
        } else {
            Need::Login
        })
    }

    pub fn is_paused(&self, now: Instant) -> bool {
        self.attempts.pause_ends.is_some_and(|end| now < end)
    }

    pub fn may_log_in(&self, credentials: [u8; 32], now: Instant) -> bool {
        let failed = self.attempts.credentials;
        let is_due = !self.is_paused(now) || failed.is_some_and(|failed| failed != credentials);
        is_due && self.attempts.towards_lockout(now) < MOST_REJECTIONS
    }

    /// What an operator has to know. A single error is usual around an election.
    pub fn failure(&self, now: Instant) -> Option<Failure> {
        if let Some(why) = &self.unreadable {
            return Some(Failure::Unreadable(why.clone()));
        }
        let is_unproven = |token: &HeldToken| token.is_rejected || now < token.issued + EARLY;
        let ends_early =
            self.early_ends >= EARLY_ENDS && self.token.as_ref().is_some_and(is_unproven);
        let last = self.attempts.last.clone();
        last.filter(|_| self.attempts.rejections > 0 || self.attempts.errors > 1)
            .or(ends_early.then_some(Failure::TokensEndEarly))
    }

    /// `sent`: when the request was sent. The lease began no earlier.
    pub fn record_login(&mut self, secret: Secret, lease: Lease, sent: Instant) {
        if !self.token.as_ref().is_some_and(|token| token.is_rejected) {
            self.early_ends = 0;
        }
        self.token = Some(HeldToken {
            secret,
            issued: sent,
            lifetime: lease.duration,
            expires: (!lease.duration.is_zero()).then(|| sent + lease.duration),
            is_renewable: lease.is_renewable,
            is_rejected: false,
        });
        self.logins += 1;
        self.attempts = FailedAttempts::default();
    }

    /// A lease shorter than the first one means that the token has reached its maximum TTL.
    pub fn record_renewal(&mut self, lease: Lease, sent: Instant) {
        if let Some(token) = &mut self.token {
            token.expires = Some(sent + lease.duration);
            token.is_renewable = lease.is_renewable && lease.duration >= token.lifetime;
        }
    }

    /// A rate limit or a fault that may pass. Near the end of the token, a login is the better chance.
    pub fn record_renewal_error(&mut self, now: Instant) {
        let has_time =
            |token: &HeldToken| token.expires.is_none_or(|at| now + token.lifetime / 4 < at);
        if self.token.as_ref().is_some_and(has_time) {
            self.pause(now + SHORTEST_PAUSE, None)
        } else {
            self.record_refused_renewal()
        }
    }

    pub fn record_refused_renewal(&mut self) {
        if let Some(token) = &mut self.token {
            token.is_renewable = false;
        }
    }

    /// The cluster does not know the token any more.
    pub fn record_rejected_token(&mut self, now: Instant) {
        // Near its end, the server's rounding or clock may be the reason.
        let is_fresh = self.need(now).is_none();
        let Some(token) = &mut self.token else { return };
        token.is_rejected = true;
        self.early_ends = if is_fresh && now < token.issued + EARLY {
            self.early_ends.saturating_add(1)
        } else {
            0
        };
        if self.early_ends >= EARLY_ENDS {
            let pause = doubled(PAUSE_AFTER_REJECTION, self.early_ends - EARLY_ENDS + 1);
            self.pause(now + pause.min(LONGEST_PAUSE), None);
        }
    }

    /// `unreadable`: why the files could not be read just now.
    pub fn record_read(&mut self, unreadable: Option<String>) {
        self.unreadable = unreadable;
    }

    /// The request reached no active node, which says nothing about the credentials.
    pub fn record_unavailable(&mut self, now: Instant) {
        self.pause(now + SHORTEST_PAUSE, None);
    }

    pub fn record_error(&mut self, why: String, credentials: [u8; 32], now: Instant) {
        self.attempts.errors = self.attempts.errors.saturating_add(1);
        self.attempts.last = Some(Failure::Error(why));
        let pause = doubled(SHORTEST_PAUSE, self.attempts.errors);
        self.pause(
            now + pause.min(LONGEST_PAUSE_AFTER_ERROR),
            Some(credentials),
        );
    }

    pub fn record_rejection(
        &mut self,
        why: String,
        credentials: [u8; 32],
        has_lockout: bool,
        now: Instant,
    ) {
        let rejections = self.attempts.rejections.saturating_add(1);
        self.attempts.rejections = rejections;
        self.attempts.last = Some(Failure::Rejected(why));
        let count = self.attempts.towards_lockout(now) + 1;
        self.attempts.lockout = has_lockout.then(|| (count, now + LOCKOUT_ENDS));
        let pause = match has_lockout {
            true if rejections == 1 => SECOND_ATTEMPT,
            true => LOCKOUT_ENDS,
            false => doubled(PAUSE_AFTER_REJECTION, rejections).min(LONGEST_PAUSE),
        };
        self.pause(now + pause, Some(credentials));
    }

    /// For a cluster with other data. The token stays, because it may be part of that data.
    pub fn forget_failures(&mut self) {
        self.attempts = FailedAttempts::default();
        self.early_ends = 0;
    }

    fn pause(&mut self, until: Instant, credentials: Option<[u8; 32]>) {
        self.attempts.pause_ends = Some(until);
        self.attempts.credentials = credentials;
    }
}

/// `first` for the count 1, and twice as long for each further one.
fn doubled(first: Duration, count: u32) -> Duration {
    first.saturating_mul(2_u32.saturating_pow(count.saturating_sub(1)))
}

#[cfg(test)]
mod tests;
