//! Rate limit of sign-ins.
//!
//! Wrong passwords are counted by origin, never by account alone: otherwise an attacker with many
//! addresses could lock the owner out. In memory only.

use std::{
    borrow::Borrow,
    collections::HashMap,
    hash::Hash,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use quorate_limits::{Limit, SIGN_IN_ADDRESSES, SIGN_IN_TRIES, SIGN_INS};
use quorate_model::Timestamp;

use crate::{ControlError, Result};

/// Wrong passwords are forgotten after this time without another one, in milliseconds.
const FORGET_AFTER_MS: u64 = 15 * 60_000;
/// The longest wait between two attempts, in milliseconds.
const LONGEST_WAIT_MS: u64 = 15 * 60_000;

#[derive(Clone, Copy, Default)]
struct Failures {
    count: u32,
    last: Timestamp,
}

impl Failures {
    /// Milliseconds left to wait: one second after the `free` attempts are used up, then doubling.
    fn wait(self, free: u64, now: Timestamp) -> u64 {
        let free = u32::try_from(free).unwrap_or(u32::MAX);
        if self.count < free || now.since(self.last) > FORGET_AFTER_MS {
            return 0;
        }
        let doublings = (self.count - free).min(20);
        let delay = (1_000_u64 << doublings).min(LONGEST_WAIT_MS);
        self.last.plus_ms(delay).since(now)
    }
}

#[derive(Default)]
struct Counters {
    /// One account from one origin: the usual guessing of passwords.
    pairs: HashMap<(String, String), Failures>,
    /// One origin with any account: guessing of names.
    origins: HashMap<String, Failures>,
}

/// Wrong passwords by origin: an address, a browser in which the account's owner signed in before,
/// or a session.
#[derive(Default)]
pub(crate) struct SignInThrottle {
    counters: Mutex<Counters>,
}

impl SignInThrottle {
    /// Counts one attempt. Returns the number of earlier failures from this origin, or the seconds
    /// to wait. An attempt counts as a failure until [`SignInThrottle::succeeded`], so that
    /// parallel attempts cannot bypass the limit.
    pub(crate) fn take(&self, account: &str, origin: &str, now: Timestamp) -> Result<u32, u64> {
        let pair = (account.to_owned(), origin.to_owned());
        let mut counters = self.counters.lock();
        let share = SIGN_IN_TRIES.share.map_or(u64::MAX, |share| share.most);
        let by_pair = wait(&counters.pairs, &pair, share, now);
        let wait = wait(&counters.origins, origin, SIGN_IN_TRIES.most, now).max(by_pair);
        if wait > 0 {
            SIGN_IN_TRIES.count_reached();
            return Err(wait.div_ceil(1_000));
        }
        count(&mut counters.pairs, pair, now);
        Ok(count(&mut counters.origins, origin.to_owned(), now))
    }

    /// The password was right: forgets the account's failures from this origin.
    pub(crate) fn succeeded(&self, account: &str, origin: &str) {
        let mut counters = self.counters.lock();
        take_back(&mut counters.origins, origin);
        counters
            .pairs
            .remove(&(account.to_owned(), origin.to_owned()));
    }

    /// The password was not checked, so the attempt does not count.
    pub(crate) fn unchecked(&self, account: &str, origin: &str) {
        let mut counters = self.counters.lock();
        take_back(&mut counters.origins, origin);
        take_back(
            &mut counters.pairs,
            &(account.to_owned(), origin.to_owned()),
        );
    }
}

fn wait<K, Q>(map: &HashMap<K, Failures>, key: &Q, free: u64, now: Timestamp) -> u64
where
    K: Hash + Eq + Borrow<Q>,
    Q: Hash + Eq + ?Sized,
{
    map.get(key).map_or(0, |failures| failures.wait(free, now))
}

/// Counts an attempt and returns how many there were before.
fn count<K: Hash + Eq>(map: &mut HashMap<K, Failures>, key: K, now: Timestamp) -> u32 {
    let most: &Limit = &SIGN_IN_ADDRESSES;
    if map.len() >= most.most_usize() {
        map.retain(|_, failures| now.since(failures.last) <= FORGET_AFTER_MS);
        if map.len() >= most.most_usize() {
            most.count_reached();
            evict_fewest_failures(map);
        }
    }
    let failures = map.entry(key).or_default();
    if now.since(failures.last) > FORGET_AFTER_MS {
        failures.count = 0;
    }
    let before = failures.count;
    failures.count = before.saturating_add(1);
    failures.last = now;
    before
}

/// Attempts with ever new names and addresses evict each other, not an entry that is slowed for
/// good reason.
fn evict_fewest_failures<K: Hash + Eq>(map: &mut HashMap<K, Failures>) {
    let mut all: Vec<(u32, Timestamp)> = map
        .values()
        .map(|counter| (counter.count, counter.last))
        .collect();
    all.sort_unstable();
    let Some(&median) = all.get(all.len() / 2) else {
        return;
    };
    map.retain(|_, failures| (failures.count, failures.last) > median);
}

/// Removes an attempt that was not a failure.
fn take_back<K, Q>(map: &mut HashMap<K, Failures>, key: &Q)
where
    K: Hash + Eq + Borrow<Q>,
    Q: Hash + Eq + ?Sized,
{
    if let Some(failures) = map.get_mut(key) {
        failures.count = failures.count.saturating_sub(1);
    }
}

/// The time to which [`SIGN_INS`] applies.
const COUNT_WINDOW: Duration = Duration::from_secs(600);

/// Limits how often one person can start a session. Each start is an audit entry that is written even
/// when the disk is full, so a loop of successful sign-ins must not be able to fill the disk.
#[derive(Default)]
pub(crate) struct SignInCount(Mutex<Window>);

#[derive(Default)]
struct Window {
    began: Option<Instant>,
    by_person: HashMap<String, u64>,
}

impl SignInCount {
    /// Counts a sign-in of `person`.
    ///
    /// # Errors
    /// `Throttled`, with the seconds until the next one is possible.
    pub(crate) fn admit(&self, person: &str, now: Instant) -> Result<()> {
        let mut window = self.0.lock();
        let began = *window.began.get_or_insert(now);
        let age = now.saturating_duration_since(began);
        if age >= COUNT_WINDOW {
            *window = Window {
                began: Some(now),
                by_person: HashMap::new(),
            };
        }
        let count = window.by_person.entry(person.to_owned()).or_default();
        if *count >= SIGN_INS.most {
            SIGN_INS.count_reached();
            let seconds = COUNT_WINDOW.saturating_sub(age).as_secs().max(1);
            return Err(ControlError::Throttled { seconds });
        }
        *count += 1;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Timestamp {
        Timestamp::from_unix_ms(1_000_000).plus_ms(seconds * 1_000)
    }

    #[test]
    fn delays_grow_with_each_failure_and_end() {
        let throttle = SignInThrottle::default();
        for before in 0..4 {
            assert_eq!(throttle.take("ada", "10.0.0.1", at(0)), Ok(before));
        }
        assert_eq!(throttle.take("ada", "10.0.0.1", at(0)), Err(1));
        assert!(throttle.take("ada", "10.0.0.1", at(1)).is_ok());
        assert_eq!(throttle.take("ada", "10.0.0.1", at(1)), Err(2));
        assert_eq!(throttle.take("ada", "10.0.0.1", at(2_000)), Ok(0));
    }

    #[test]
    fn success_forgets_failures_of_the_pair() {
        let throttle = SignInThrottle::default();
        for _ in 0..50 {
            assert_eq!(throttle.take("ada", "10.0.0.1", at(0)), Ok(0));
            throttle.succeeded("ada", "10.0.0.1");
        }
    }

    #[test]
    fn unchecked_password_does_not_count() {
        let throttle = SignInThrottle::default();
        for _ in 0..50 {
            assert_eq!(throttle.take("ada", "10.0.0.1", at(0)), Ok(0));
            throttle.unchecked("ada", "10.0.0.1");
        }
    }

    #[test]
    fn guessing_from_many_addresses_slows_no_other_address() {
        let throttle = SignInThrottle::default();
        for peer in 0..200 {
            while throttle
                .take("ada", &format!("10.9.0.{peer}"), at(1))
                .is_ok()
            {}
        }
        assert_eq!(throttle.take("ada", "10.0.0.1", at(1)), Ok(0));
    }

    #[test]
    fn slows_address_that_tries_many_names() {
        let throttle = SignInThrottle::default();
        for name in 0..15 {
            assert!(
                throttle
                    .take(&format!("n{name}"), "10.0.0.1", at(0))
                    .is_ok()
            );
        }
        assert!(throttle.take("another", "10.0.0.1", at(0)).is_err());
    }

    #[test]
    fn bounded_counters_evict_fewest_failures_first() {
        let most = SIGN_IN_ADDRESSES.most_usize();
        let throttle = SignInThrottle::default();
        while throttle.take("ada", "10.0.0.1", at(0)).is_ok() {}
        for number in 0..most * 3 {
            let address = format!("10.{}.{}.9", 1 + number / 250 % 250, number % 250);
            let _answer = throttle.take(&format!("n{number}"), &address, at(0));
        }
        assert!(throttle.take("ada", "10.0.0.1", at(0)).is_err());
        let counters = throttle.counters.lock();
        for kept in [counters.pairs.len(), counters.origins.len()] {
            assert!(kept <= most, "{kept}");
        }
    }

    #[test]
    fn limits_sign_ins_per_person_and_window() {
        let count = SignInCount::default();
        let now = Instant::now();
        let admitted = |person, now| count.admit(person, now).is_ok();
        for _ in 0..SIGN_INS.most {
            assert!(admitted("local\nada", now));
        }
        assert!(!admitted("local\nada", now));
        assert!(admitted("local\nbob", now));
        assert!(!admitted("local\nada", now + COUNT_WINDOW / 2));
        assert!(admitted("local\nada", now + COUNT_WINDOW));
    }
}
