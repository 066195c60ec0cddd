//! Sentences about the loss of zones.

/// `zones` is not empty.
pub(crate) fn zones_become_critical(zones: &[&str]) -> String {
    let zones = zones.join(" or ");
    format!("The cluster would no longer survive the loss of zone {zones}.")
}

/// `zones` is not empty.
pub(crate) fn survives_zone_loss(zones: &[&str]) -> String {
    let zones = zones.join(" or ");
    format!("The cluster would then survive the loss of zone {zones}.")
}
