//! One audit entry with everything recorded.

use leptos::prelude::*;
use quorate_model::audit::Row;
use serde::{Deserialize, Serialize};
use server_fn::codec::Json;

#[cfg(feature = "ssr")]
use super::Caller;
use super::Failure;

/// An entry, its counterpart (intent or outcome), and the exact stored bytes as text.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AuditEntry {
    pub row: Row,
    pub stored: String,
}

/// # Errors
/// If the caller may not read the log, or if the entry does not exist.
#[server(name = ReadAuditEntry, prefix = "/api/ui", endpoint = "audit-entry", input = Json)]
pub async fn entry(seq: u64) -> Result<AuditEntry, Failure> {
    let Caller { control, operator } = Caller::from_context()?;
    let (row, stored) = control.audit_log.entry(&operator, seq).await?;
    Ok(AuditEntry { row, stored })
}
