#![allow(clippy::unwrap_used)]

use super::*;

const FIRST: [u8; 32] = [1; 32];
const SECOND: [u8; 32] = [2; 32];

fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

fn lease(duration: u64) -> Lease {
    Lease {
        duration: seconds(duration),
        is_renewable: true,
    }
}

fn logged_in(lease: Lease) -> (LoginState, Instant) {
    let mut state = LoginState::default();
    let now = Instant::now();
    assert_eq!(state.need(now), Some(Need::Login));
    state.record_login(Secret::new("token"), lease, now);
    (state, now)
}

#[test]
fn acts_at_half_of_the_lifetime() {
    for (lease, after, expected) in [
        (lease(60), 29, None),
        (lease(60), 30, Some(Need::Renewal)),
        (lease(60), 60, Some(Need::Login)),
        // A batch token.
        (
            Lease {
                is_renewable: false,
                ..lease(60)
            },
            29,
            None,
        ),
        (
            Lease {
                is_renewable: false,
                ..lease(60)
            },
            30,
            Some(Need::Login),
        ),
        (
            Lease {
                is_renewable: false,
                ..lease(0)
            },
            1_000_000,
            None,
        ),
    ] {
        let (state, start) = logged_in(lease);
        let need = state.need(start + seconds(after));
        assert_eq!(need, expected, "{lease:?} after {after} s");
    }
}

#[test]
fn logs_in_before_the_maximum_ttl() {
    let (mut state, start) = logged_in(lease(60));
    state.record_renewal(lease(60), start + seconds(30));
    assert_eq!(state.need(start + seconds(59)), None);
    assert_eq!(state.need(start + seconds(60)), Some(Need::Renewal));
    state.record_renewal(lease(40), start + seconds(60));
    assert_eq!(state.need(start + seconds(69)), None);
    assert_eq!(state.need(start + seconds(70)), Some(Need::Login));
    assert!(state.has_valid_token(start + seconds(99)));
}

#[test]
fn logs_in_after_a_refused_renewal() {
    let (mut state, start) = logged_in(lease(60));
    state.record_refused_renewal();
    assert_eq!(state.need(start + seconds(30)), Some(Need::Login));
}

#[test]
fn renewal_is_repeated_after_an_error_while_time_is_left() {
    let (mut state, start) = logged_in(lease(60));
    state.record_renewal_error(start + seconds(30));
    assert!(state.is_paused(start + seconds(30)));
    assert_eq!(state.need(start + seconds(31)), Some(Need::Renewal));
    let late = start + seconds(45);
    state.record_renewal_error(late);
    assert_eq!(state.need(late), Some(Need::Login));
    assert!(state.may_log_in(FIRST, late));
}

#[test]
fn outage_keeps_the_token_and_is_no_failure() {
    let (mut state, start) = logged_in(lease(60));
    for second in 30..600 {
        let now = start + seconds(second);
        assert!(state.may_log_in(FIRST, now));
        state.record_unavailable(now);
        assert!(!state.may_log_in(FIRST, now));
        assert_eq!(state.failure(now), None);
    }
    assert_eq!(state.token().unwrap().reveal(), "token");
}

/// The seconds of one day at which Quorate sends credentials that the cluster rejects.
fn rejected_attempts(has_lockout: bool) -> Vec<u64> {
    let mut state = LoginState::default();
    let start = Instant::now();
    let mut attempts = Vec::new();
    for second in 0..86_400 {
        let now = start + seconds(second);
        if state.may_log_in(FIRST, now) {
            state.record_rejection("wrong".to_owned(), FIRST, has_lockout, now);
            attempts.push(second);
        }
    }
    attempts
}

#[test]
fn wrong_secret_id_never_causes_a_lockout() {
    let attempts = rejected_attempts(true);
    assert_eq!(attempts[..3], [0, 30, 990]);
    assert!(
        attempts[1..]
            .windows(2)
            .all(|pair| pair[1] - pair[0] > 15 * 60)
    );
}

#[test]
fn changing_secret_ids_never_cause_a_lockout() {
    let mut state = LoginState::default();
    let start = Instant::now();
    let mut attempts = Vec::new();
    for minute in 0..24_u8 {
        let now = start + seconds(60 * u64::from(minute));
        if state.may_log_in([minute; 32], now) {
            state.record_rejection("wrong".to_owned(), [minute; 32], true, now);
            attempts.push(minute);
        }
    }
    assert_eq!(attempts, [0, 1, 2, 3, 19, 20, 21, 22]);
}

#[test]
fn other_methods_try_again_each_minute() {
    assert_eq!(rejected_attempts(false)[..7], [0, 5, 15, 35, 75, 135, 195]);
}

#[test]
fn changed_credentials_need_not_wait() {
    let mut state = LoginState::default();
    let now = Instant::now();
    state.record_rejection("wrong".to_owned(), FIRST, true, now);
    assert_eq!(state.failure(now), Some(Failure::Rejected("wrong".into())));
    assert!(!state.may_log_in(FIRST, now));
    assert!(state.may_log_in(SECOND, now));
    state.record_login(Secret::new("token"), lease(60), now);
    assert_eq!(state.failure(now), None);
}

#[test]
fn only_a_repeated_error_is_a_failure() {
    let mut state = LoginState::default();
    let now = Instant::now();
    state.record_error("late".to_owned(), FIRST, now);
    assert_eq!(state.failure(now), None);
    state.record_error("late".to_owned(), FIRST, now);
    assert_eq!(state.failure(now), Some(Failure::Error("late".into())));
}

#[test]
fn tokens_that_end_early_slow_logins_down() {
    let (mut state, now) = logged_in(lease(3_600));
    for _ in 0..2 {
        state.record_rejected_token(now);
        assert_eq!(state.need(now), Some(Need::Login));
        assert!(state.may_log_in(FIRST, now));
        assert_eq!(state.failure(now), None);
        state.record_login(Secret::new("next"), lease(3_600), now);
    }
    state.record_rejected_token(now);
    assert!(!state.may_log_in(SECOND, now));
    assert_eq!(state.failure(now), Some(Failure::TokensEndEarly));
    state.record_login(Secret::new("lasts"), lease(3_600), now);
    assert_eq!(state.failure(now + EARLY), None);
}
