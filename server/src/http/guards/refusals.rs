//! Audit entries of requests that are refused before any use case runs.

use quorate_control::Control;
use quorate_model::{Source, audit::AuditAction};

/// Records the refusal under `action`. `control` limits the number of audit entries.
pub async fn record(control: &Control, action: AuditAction, text: &str, source: &Source) {
    if let Err(error) = control.access.record_refusal(action, text, source).await {
        tracing::error!("cannot record a refusal: {error}");
    }
}

/// Records that a user was rejected whose identity a proxy asserted.
pub async fn record_identity(control: &Control, text: &str, source: &Source) {
    metrics::counter!("quorate_identity_refusals_total").increment(1);
    record(control, AuditAction::IdentityRefused, text, source).await;
}
