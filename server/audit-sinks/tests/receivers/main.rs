//! Tests against real receivers: rsyslog with TLS, an HTTPS server from Python's standard library, and moto's
//! object storage.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod certificates;
mod program;
mod storage;
mod syslog;
mod webhook;

use std::{future::Future, time::Duration};

use quorate_audit_log::copies::{CopyDelivery, DeliveryContent};
use quorate_domain::timestamp::Timestamp;

/// Generous, for slow and busy machines.
const TIMEOUT: Duration = Duration::from_secs(90);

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

/// Retries until there is a result.
async fn until<T, F: Future<Output = Option<T>>>(what: &str, ask: impl Fn() -> F) -> T {
    let asking = async {
        loop {
            if let Some(answer) = ask().await {
                return answer;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    match tokio::time::timeout(TIMEOUT, asking).await {
        Ok(answer) => answer,
        Err(_late) => panic!("waited too long until {what}"),
    }
}
