//! Durations as people write them in the configuration and on the command line.

use std::{fmt, str::FromStr, time::Duration};

use serde::Deserialize;

const DAY_MS: u64 = 24 * 3_600_000;
const AMBIGUOUS_UNIT: &str =
    "the unit \"M\" is ambiguous; write \"m\" for minutes, or days for months, like \"30d\"";

/// A duration in whole milliseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct TimeSpan {
    pub ms: u64,
}

impl TimeSpan {
    /// Describes the format in error messages.
    pub const EXPECTED: &str = "a duration with a unit, like \"500ms\", \"30s\", \"8h\" or \"30d\"";

    #[must_use]
    pub const fn duration(self) -> Duration {
        Duration::from_millis(self.ms)
    }

    /// Rounded up, so that nothing is kept for less than the configured time.
    #[must_use]
    pub const fn days(self) -> u64 {
        self.ms.div_ceil(DAY_MS)
    }
}

impl FromStr for TimeSpan {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        // humantime reads "5M" as five months, which is easy to mistake for five minutes.
        let mut units = text.split(|character: char| !character.is_alphabetic());
        if units.any(|unit| unit == "M") {
            return Err(AMBIGUOUS_UNIT.to_owned());
        }
        let duration = humantime::parse_duration(text).ok();
        let ms = duration.and_then(|duration| u64::try_from(duration.as_millis()).ok());
        ms.map(|ms| Self { ms })
            .ok_or_else(|| format!("expected {}", Self::EXPECTED))
    }
}

impl TryFrom<String> for TimeSpan {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

/// In the largest unit that gives a whole number.
impl fmt::Display for TimeSpan {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let units = [(DAY_MS, "d"), (3_600_000, "h"), (60_000, "m"), (1_000, "s")];
        let (size, unit) = units
            .into_iter()
            .find(|(size, _)| self.ms >= *size && self.ms.is_multiple_of(*size))
            .unwrap_or((1, "ms"));
        write!(formatter, "{}{unit}", self.ms / size)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_and_prints_each_unit() {
        for (text, ms) in [
            ("0ms", 0),
            ("1500ms", 1_500),
            ("30s", 30_000),
            ("30m", 1_800_000),
            ("8h", 28_800_000),
            ("90d", 7_776_000_000),
        ] {
            assert_eq!(text.parse(), Ok(TimeSpan { ms }));
            assert_eq!(TimeSpan { ms }.to_string(), text);
        }
    }

    #[test]
    fn rejects_unit_that_means_months_or_minutes() {
        for text in ["5M", "5 M", "1h5M", "5M30s"] {
            let expected = Err(AMBIGUOUS_UNIT.to_owned());
            assert_eq!(text.parse::<TimeSpan>(), expected, "{text}");
        }
    }

    #[test]
    fn rejects_missing_unit_negative_and_huge_values() {
        for wrong in [
            "",
            "d",
            "90",
            "-1d",
            "1x",
            "999999999999d",
            "99999999999999999999d",
        ] {
            assert!(wrong.parse::<TimeSpan>().is_err(), "{wrong}");
        }
    }
}
