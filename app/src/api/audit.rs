//! A page of the audit log, and one entry with everything recorded.

use leptos::prelude::*;
use quorate_model::{
    Timestamp,
    audit::{LogStatus, Row},
};
use serde::{Deserialize, Serialize};
use server_fn::codec::Json;

#[cfg(feature = "ssr")]
use super::Caller;
use super::RequestFailure;
use crate::pages::audit::query::AuditQuery;

/// The content of the audit page.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AuditRows {
    pub rows: Vec<Row>,
    /// The cursor of the next, older page.
    pub next: Option<String>,
    /// The number of entries in the whole log.
    pub size: u64,
    /// The server's time when it read the log; "today" refers to this day.
    pub now: Timestamp,
    /// How far the log is signed and copied, and its issues.
    pub log_status: LogStatus,
    /// Cluster names to choose from.
    pub clusters: Vec<String>,
}

#[cfg(feature = "ssr")]
const ROWS: u32 = 50;

/// # Errors
/// If the caller may not read the log.
#[server(name = ReadAuditRows, prefix = "/api/ui", endpoint = "audit-rows", input = Json)]
pub async fn rows(query: AuditQuery) -> Result<AuditRows, RequestFailure> {
    let Caller { control, operator } = Caller::from_context()?;
    let now = control.now();
    let page = control
        .audit_log
        .rows(&operator, &query.filter(now), query.before, ROWS)
        .await?;
    Ok(AuditRows {
        rows: page.items,
        next: page.next,
        size: control.audit_log.size(&operator).await?,
        now,
        log_status: control.audit_log.status(&operator).await?,
        clusters: super::cluster_names(&control, &operator),
    })
}

/// An entry, its counterpart (intent or outcome), and the exact stored bytes as text.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AuditEntry {
    pub row: Row,
    pub stored: String,
}

/// # Errors
/// If the caller may not read the log, or if the entry does not exist.
#[server(name = ReadAuditEntry, prefix = "/api/ui", endpoint = "audit-entry", input = Json)]
pub async fn entry(seq: u64) -> Result<AuditEntry, RequestFailure> {
    let Caller { control, operator } = Caller::from_context()?;
    let (row, stored) = control.audit_log.entry(&operator, seq).await?;
    Ok(AuditEntry { row, stored })
}
