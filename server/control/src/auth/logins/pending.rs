//! Codes that wait for a person, and wrong guesses: in memory and bounded. Has no clock.

use std::collections::HashMap;

use quorate_limits::{LOGIN_CODES, LOGIN_TRIES};
use quorate_model::{Secret, Timestamp};

use super::{LOGIN_CODE_LIFE, LoginProgress, LoginRequest};
use crate::{ControlError, Result, base::refusals::network, milliseconds};

/// RFC 8628, section 6.1: no digits to confuse, and no vowels to form words. Eight of them have 34 bits.
const LETTERS: &[u8] = b"BCDFGHJKLMNPQRSTVWXZ";
/// The time to which [`LOGIN_TRIES`] applies.
const WINDOW_MS: u64 = 10 * 60_000;

#[derive(Default)]
pub(crate) struct PendingLogins {
    /// Oldest first.
    logins: Vec<PendingLogin>,
    /// By person.
    wrong_codes: HashMap<String, u64>,
    window_end_ms: u64,
}

struct PendingLogin {
    /// Digest of the device code.
    device: String,
    /// `None` once it is used.
    user_code: Option<String>,
    network: String,
    request: LoginRequest,
    progress: LoginProgress,
}

impl PendingLogins {
    /// Returns the user code. Never refuses, because strangers could then keep everybody out.
    pub(super) fn add(&mut self, device: String, request: LoginRequest) -> Secret {
        self.remove_expired(request.at);
        if self.logins.len() >= LOGIN_CODES.most_usize() {
            LOGIN_CODES.count_reached();
            self.evict();
        }
        let code = loop {
            let code = Secret::new(format!("{}-{}", four_letters(), four_letters()));
            if self.by_code(&code).is_err() {
                break code;
            }
        };
        self.logins.push(PendingLogin {
            device,
            user_code: Some(normalized(&code)),
            network: network(request.source.address()),
            request,
            progress: LoginProgress::Pending,
        });
        code
    }

    /// Counts a wrong code against `person`. Waits use `running_ms`, which a clock that is set does not change.
    pub(super) fn find(
        &mut self,
        code: &Secret,
        person: &str,
        now: Timestamp,
        running_ms: u64,
    ) -> Result<LoginRequest> {
        if running_ms >= self.window_end_ms {
            self.wrong_codes.clear();
            self.window_end_ms = running_ms + WINDOW_MS;
        }
        let allowed = if self.wrong_codes.values().sum::<u64>() < LOGIN_TRIES.most {
            LOGIN_TRIES.share.map_or(1, |share| share.most)
        } else {
            // The guesses of others must not keep out a person who types the right code.
            1
        };
        if self
            .wrong_codes
            .get(person)
            .is_some_and(|wrong| *wrong >= allowed)
        {
            LOGIN_TRIES.count_reached();
            let seconds = (self.window_end_ms - running_ms).div_ceil(1_000);
            return Err(ControlError::Throttled { seconds });
        }
        self.remove_expired(now);
        let found = self.by_code(code).map(|login| login.request.clone());
        if found.is_err() {
            *self.wrong_codes.entry(person.to_owned()).or_default() += 1;
        }
        found
    }

    /// Returns the device of the code, to the first caller only.
    pub(super) fn use_up(&mut self, code: &Secret) -> Result<String> {
        let login = self.by_code(code)?;
        login.user_code = None;
        Ok(login.device.clone())
    }

    pub(super) fn decide(&mut self, device: &str, progress: LoginProgress) {
        if let Some(login) = self.logins.iter_mut().find(|login| login.device == device) {
            login.progress = progress;
        }
    }

    pub(super) fn poll(&mut self, device: &str, now: Timestamp) -> LoginProgress {
        self.remove_expired(now);
        match self.logins.iter().position(|login| login.device == device) {
            None => LoginProgress::Expired,
            Some(index) if self.logins[index].progress == LoginProgress::Pending => {
                LoginProgress::Pending
            }
            Some(index) => self.logins.remove(index).progress,
        }
    }

    fn by_code(&mut self, code: &Secret) -> Result<&mut PendingLogin> {
        let code = Some(normalized(code));
        let found = self.logins.iter_mut().find(|login| login.user_code == code);
        found.ok_or_else(|| ControlError::not_found("login with this code", ""))
    }

    /// Also removes those from a time when the clock was ahead.
    fn remove_expired(&mut self, now: Timestamp) {
        let life = milliseconds(LOGIN_CODE_LIFE);
        self.logins
            .retain(|login| now.unix_ms().abs_diff(login.request.at.unix_ms()) < life);
    }

    /// Removes the oldest code of the network that has the most, so that a flood displaces itself.
    fn evict(&mut self) {
        let mut counts: HashMap<&str, usize> = HashMap::new();
        for login in &self.logins {
            *counts.entry(&login.network).or_default() += 1;
        }
        let most = counts.values().max();
        let oldest = self
            .logins
            .iter()
            .position(|login| counts.get(login.network.as_str()) == most);
        if let Some(index) = oldest {
            self.logins.remove(index);
        }
    }
}

fn four_letters() -> String {
    (0..4)
        .map(|_| char::from(LETTERS[rand::random_range(0..LETTERS.len())]))
        .collect()
}

/// People may type lower case, and spaces or no hyphen.
fn normalized(code: &Secret) -> String {
    let letters = code.reveal().chars().filter(char::is_ascii_alphanumeric);
    letters.map(|letter| letter.to_ascii_uppercase()).collect()
}

#[cfg(test)]
mod tests {
    use quorate_model::Source;

    use super::*;

    const START: Timestamp = Timestamp::from_unix_ms(1_000_000_000);

    /// The address is also the device.
    fn add(logins: &mut PendingLogins, address: &str) -> Secret {
        let source = Source {
            peer: Some(address.to_owned()),
            ..Source::default()
        };
        logins.add(address.to_owned(), LoginRequest { source, at: START })
    }

    #[test]
    fn code_expires_also_if_clock_was_ahead() {
        for late in [START.plus_ms(600_000), START.minus_ms(600_000)] {
            let mut logins = PendingLogins::default();
            let code = add(&mut logins, "10.0.0.1");
            assert!(logins.find(&code, "ada", START.plus_ms(599_999), 0).is_ok());
            assert!(logins.find(&code, "ada", late, 0).is_err());
            assert_eq!(logins.poll("10.0.0.1", late), LoginProgress::Expired);
        }
    }

    #[test]
    fn flood_is_bounded_and_displaces_only_itself() {
        let mut logins = PendingLogins::default();
        let before = add(&mut logins, "10.0.0.1");
        for host in 0..LOGIN_CODES.most + 10 {
            add(&mut logins, &format!("2001:db8::{host:x}"));
        }
        let during = add(&mut logins, "10.0.0.2");
        add(&mut logins, "2001:db8::1");
        assert_eq!(logins.logins.len(), LOGIN_CODES.most_usize());
        for code in [before, during] {
            assert!(logins.find(&code, "ada", START, 0).is_ok());
        }
    }

    #[test]
    fn guesses_are_limited_per_person_and_overall() {
        let mut logins = PendingLogins::default();
        let code = add(&mut logins, "10.0.0.1");
        let wrong = Secret::new("AAAA-AAAA");
        for person in 0..30 {
            let checked = (0..10)
                .map(|_| logins.find(&wrong, &person.to_string(), START, 0))
                .filter(|result| matches!(result, Err(ControlError::NotFound { .. })))
                .count();
            assert_eq!(checked, if person < 20 { 5 } else { 1 }, "{person}");
        }
        assert!(logins.find(&code, "0", START, 0).is_err());
        assert!(logins.find(&code, "ada", START, 0).is_ok());
        assert!(logins.find(&code, "0", START, WINDOW_MS).is_ok());
    }
}
