//! Round-trip times between zones.

use quorate_model::ZoneRoundTrip;

/// `eu1–eu2 1.2 ms, eu1–us1 84 ms`; `None` without any.
#[must_use]
pub fn round_trips(pairs: &[ZoneRoundTrip]) -> Option<String> {
    let texts = pairs.iter().map(|pair| {
        let [from, to] = &pair.zones;
        let tenths = (pair.round_trip_us.saturating_add(50) / 100).max(1);
        if tenths < 100 {
            format!("{from}–{to} {}.{} ms", tenths / 10, tenths % 10)
        } else {
            format!("{from}–{to} {} ms", (tenths + 5) / 10)
        }
    });
    (!pairs.is_empty()).then(|| texts.collect::<Vec<_>>().join(", "))
}
