//! Tests against real receivers: rsyslog with TLS, an HTTPS server from Python's standard library, and moto's
//! object storage.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod certificates;
mod program;
mod storage;
mod syslog;
mod webhook;

use quorate_audit_log::copies::{CopyDelivery, DeliveryContent};
use quorate_model::Timestamp;

/// Generous, for slow and busy machines.
const TIMEOUT_SECONDS: u64 = 90;

/// A checkpoint with only the fields that receivers use.
fn checkpoint(size: u64, note: &str) -> CopyDelivery {
    CopyDelivery {
        log: "quorate-audit/test".to_owned(),
        size,
        content: DeliveryContent::Checkpoint {
            note: note.to_owned(),
            time: Timestamp::parse("2026-11-21T14:00:00.000Z").unwrap(),
        },
    }
}
