//! Integers as JSON Schema defines them: `5.0` is one too.

use std::str::FromStr;

/// `None` if `number` has a fraction, or does not fit into `T`.
#[must_use]
pub fn as_integer<T: FromStr>(number: f64) -> Option<T> {
    // The sum turns -0 into 0.
    (number + 0.0).to_string().parse().ok()
}
