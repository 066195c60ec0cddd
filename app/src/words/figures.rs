//! Formats numbers, durations and ages; the same on server and browser, without locales.

pub use quorate_domain::text::grouped as number;

/// Two units at most: `0.4 s`, `41 s`, `6 min`, `3 h 12 min`, `3 d 4 h`. Never less than `0.1 s`.
#[must_use]
pub fn duration(milliseconds: u64) -> String {
    let milliseconds = milliseconds.max(100);
    let seconds = milliseconds / 1_000;
    let minutes = seconds / 60;
    let hours = seconds / 3_600;
    let days = seconds / 86_400;
    match (days, hours, minutes) {
        (0, 0, 0) if seconds < 10 => format!("{seconds}.{} s", milliseconds % 1_000 / 100),
        (0, 0, 0) => format!("{seconds} s"),
        (0, 0, _) => format!("{minutes} min"),
        (0, _, _) => two(hours, "h", minutes % 60, "min"),
        (_, _, _) => two(days, "d", hours % 24, "h"),
    }
}

fn two(large: u64, large_unit: &str, small: u64, small_unit: &str) -> String {
    match small {
        0 => format!("{large} {large_unit}"),
        _ => format!("{large} {large_unit} {small} {small_unit}"),
    }
}

/// Splits a recorded name from its unit: `age_ms` is an age, in milliseconds.
#[must_use]
pub fn unit(name: &str) -> Option<(&str, &'static str)> {
    let ends = |end| name.strip_suffix(end);
    ends("_ms")
        .map(|name| (name, "ms"))
        .or_else(|| ends("_mb").map(|name| (name, "MB")))
}

/// `0.4 s ago`
#[must_use]
pub fn ago(milliseconds: u64) -> String {
    format!("{} ago", duration(milliseconds))
}

/// For a table: `now` below three seconds, else `41 s ago`.
#[must_use]
pub fn seen(milliseconds: u64) -> String {
    if milliseconds < 3_000 {
        "now".to_owned()
    } else {
        ago(milliseconds)
    }
}

/// The same for a member. One that does not answer is never shown as `now`, however short its
/// silence.
#[must_use]
pub fn answered(milliseconds: Option<u64>, answering: bool) -> String {
    match milliseconds {
        Some(age) if answering => seen(age),
        Some(age) => ago(age),
        None => "never".to_owned(),
    }
}

/// `1 learner`, `2 learners`.
#[must_use]
pub fn count(number: u64, one: &str, many: &str) -> String {
    format!(
        "{} {}",
        self::number(number),
        if number == 1 { one } else { many }
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_numbers_are_grouped() {
        let cases = [
            (0, "0"),
            (999, "999"),
            (1_000, "1,000"),
            (1_284_903, "1,284,903"),
        ];
        for (value, written) in cases {
            assert_eq!(number(value), written);
        }
    }

    #[test]
    fn durations_have_at_most_two_units() {
        let cases = [
            (0, "0.1 s"),
            (99, "0.1 s"),
            (412, "0.4 s"),
            (41_000, "41 s"),
            (360_000, "6 min"),
            (11_520_000, "3 h 12 min"),
            (7_200_000, "2 h"),
            (273_600_000, "3 d 4 h"),
        ];
        for (milliseconds, written) in cases {
            assert_eq!(duration(milliseconds), written);
        }
    }

    #[test]
    fn never_answered_member_is_shown_as_never_seen() {
        assert_eq!(answered(None, false), "never");
        assert_eq!(answered(Some(900), false), "0.9 s ago");
        assert_eq!(answered(Some(900), true), "now");
    }

    #[test]
    fn recent_answer_is_shown_as_now() {
        assert_eq!(seen(2_999), "now");
        assert_eq!(seen(3_000), "3.0 s ago");
    }
}
