//! Formats lengths in drawings. A hundredth of a pixel is enough, and keeps the HTML short.

/// `86`, `27.5`, `-0.25`. Values beyond a million and invalid ones are written as 0.
#[must_use]
pub fn decimal(value: f64) -> String {
    let rounded = (value * 100.0).round() / 100.0;
    if (0.01..1e6).contains(&rounded.abs()) {
        rounded.to_string()
    } else {
        "0".to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lengths_are_written_without_trailing_zeros() {
        let cases = [
            (0.0, "0"),
            (86.0, "86"),
            (27.5, "27.5"),
            (33.333_333, "33.33"),
            (0.056, "0.06"),
            (99.999, "100"),
            (-0.25, "-0.25"),
            (-0.001, "0"),
            (1_287.004, "1287"),
        ];
        for (value, written) in cases {
            assert_eq!(decimal(value), written);
        }
    }

    #[test]
    fn invalid_lengths_are_written_as_zero() {
        for value in [f64::NAN, f64::INFINITY, 1e12] {
            assert_eq!(decimal(value), "0");
        }
    }
}
