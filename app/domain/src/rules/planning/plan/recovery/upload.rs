//! Whether a listener waits long enough for the upload of a snapshot.

use quorate_model::{RestorableSnapshot, is_at_host};

use super::RecoverySituation;
use crate::text;

/// `http_read_timeout` of OpenBao and Vault, unless an inspection has found another.
const DEFAULT_READ_TIMEOUT_MS: u64 = 30_000;
/// The slowest upload that a restore must survive: 1 MB per second.
const BYTES_PER_MS: u64 = 1_000;

/// A snapshot that may not arrive before the listener gives up.
pub(crate) struct SlowUpload {
    pub(crate) risk: String,
    pub(crate) remedy: String,
}

/// Any member may lead or be rebuilt, so the shortest timeout counts.
pub(crate) fn slow_upload(
    situation: &RecoverySituation<'_>,
    snapshot: &RestorableSnapshot,
) -> Option<SlowUpload> {
    let view = situation.view;
    if !view.kind.recovery_procedure().restores_by_api() {
        return None;
    }
    let installations = situation.state.registration.hosts.installations.iter();
    // The inspection of a former member stays, and cannot be renewed.
    let timeout_ms = installations
        .filter(|own| {
            let mut members = view.members.iter();
            view.members.is_empty() || members.any(|member| is_at_host(&member.address, &own.host))
        })
        .map(|own| own.read_timeout_ms.unwrap_or(DEFAULT_READ_TIMEOUT_MS))
        .min()
        .unwrap_or(DEFAULT_READ_TIMEOUT_MS);
    let needed_ms = snapshot.size_bytes / BYTES_PER_MS;
    (needed_ms > timeout_ms).then(|| SlowUpload {
        risk: text::upload_may_be_cut(snapshot.size_bytes, timeout_ms),
        // With room for growth.
        remedy: text::raise_read_timeout(needed_ms.saturating_mul(2).div_ceil(3_600_000)),
    })
}
