//! Collects the errors of a configuration, so that all of them are reported at once.

use std::{collections::BTreeMap, fmt::Display, ops::RangeInclusive, time::Duration};

use quorate_clock::TimeSpan;

use super::ConfigurationError;

/// Precedes the key of the other block at the end of an error.
pub const ALSO_IN: &str = ", also in ";

#[derive(Default)]
pub struct KeyErrors(Vec<String>);

impl KeyErrors {
    /// Adds one line: the key, and what it should be.
    pub fn add(&mut self, key: impl Display, message: impl Display) {
        self.0.push(format!("{key}: {message}"));
    }

    /// Reports each block of the list `key` that has the name of an earlier one.
    pub fn check_unique<'a>(&mut self, key: &str, names: impl Iterator<Item = &'a str>) {
        let mut firsts = BTreeMap::new();
        for (index, name) in names.enumerate().filter(|(_, name)| !name.is_empty()) {
            let first = *firsts.entry(name).or_insert(index);
            if first != index {
                let message = format!("\"{name}\" is listed twice{ALSO_IN}{key}[{first}]");
                self.add(format_args!("{key}[{index}].name"), message);
            }
        }
    }

    pub fn check_range(&mut self, key: impl Display, value: u64, allowed: RangeInclusive<u64>) {
        if !allowed.contains(&value) {
            let (min, max) = allowed.into_inner();
            self.add(key, format!("expected {min} to {max}, found {value}"));
        }
    }

    pub fn check_span(
        &mut self,
        key: impl Display,
        span: TimeSpan,
        allowed_ms: RangeInclusive<u64>,
    ) {
        if !allowed_ms.contains(&span.ms) {
            let [min, max] = [*allowed_ms.start(), *allowed_ms.end()].map(|ms| TimeSpan { ms });
            self.add(key, format!("expected {min} to {max}, found {span}"));
        }
    }

    /// The configured time, which must be in the allowed range of milliseconds.
    pub fn duration(
        &mut self,
        key: &str,
        configured: Option<TimeSpan>,
        allowed_ms: RangeInclusive<u64>,
        default: Duration,
    ) -> Duration {
        let Some(span) = configured else {
            return default;
        };
        self.check_span(key, span, allowed_ms);
        span.duration()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn into_error(self) -> ConfigurationError {
        ConfigurationError { messages: self.0 }
    }
}
