//! The JSON documents that the log stores in addition to its entries. An entry is signed as it is, and has
//! its version in the field `schema`.

use std::collections::{BTreeMap, BTreeSet};

use quorate_model::Timestamp;

use crate::{
    Log,
    latch::Latch,
    reports::{outbox::DeliveryManifest, state::ReportState},
    tables::checkpoints::StoredCheckpoint,
};

quorate_database::documents! {
    owner = Log;
    acknowledged_evidence: BTreeSet<String> = 1;
    checked_time: Timestamp = 1;
    checkpoint: StoredCheckpoint = 1;
    latch: Latch = 1;
    report_delivery: DeliveryManifest = 1;
    report_states: BTreeMap<String, ReportState> = 1;
}

#[cfg(test)]
mod tests {
    use quorate_model::audit::{Entry, SCHEMA};
    use quorate_test_base::samples::assert_round_trip;

    #[test]
    fn entry_matches_its_samples() {
        assert_round_trip::<Entry>(env!("CARGO_MANIFEST_DIR"), "entry", SCHEMA.into());
    }
}
