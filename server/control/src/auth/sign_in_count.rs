//! Limits how often one person can start a session. Each start is an audit entry that is written even
//! when the disk is full, so a loop of successful sign-ins must not be able to fill the disk.

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use quorate_limits::SIGN_INS;

use crate::{ControlError, Result};

/// The time to which [`SIGN_INS`] applies.
const WINDOW: Duration = Duration::from_secs(600);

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
        if age >= WINDOW {
            *window = Window {
                began: Some(now),
                by_person: HashMap::new(),
            };
        }
        let count = window.by_person.entry(person.to_owned()).or_default();
        if *count >= SIGN_INS.most {
            SIGN_INS.count_reached();
            let seconds = WINDOW.saturating_sub(age).as_secs().max(1);
            return Err(ControlError::Throttled { seconds });
        }
        *count += 1;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_sign_ins_per_person_and_window() {
        let (count, now) = (SignInCount::default(), Instant::now());
        let admitted = |person, now| count.admit(person, now).is_ok();
        for _ in 0..SIGN_INS.most {
            assert!(admitted("local\nada", now));
        }
        assert!(!admitted("local\nada", now));
        assert!(admitted("local\nbob", now));
        assert!(!admitted("local\nada", now + WINDOW / 2));
        assert!(admitted("local\nada", now + WINDOW));
    }
}
