//! A page of the audit log, and one entry with everything recorded.

use leptos::prelude::*;
use quorate_model::{
    Timestamp,
    audit::{LogStatus, Row, SearchPosition},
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
    /// Where a search has paused before this page was full. There is no `next` then.
    pub paused: Option<SearchPosition>,
    /// The number of entries in the whole log.
    pub size: u64,
    /// The server's time when it read the log; "today" refers to this day.
    pub now: Timestamp,
    /// How far the log is signed and copied, and its issues.
    pub log_status: LogStatus,
    /// Cluster names to choose from.
    pub clusters: Vec<String>,
}

impl AuditRows {
    /// Adds the next step of a search. The search ends once the page is full.
    pub fn append(&mut self, older: Self) {
        self.rows.extend(older.rows);
        self.next = older.next;
        self.paused = older.paused;
        if self.rows.len() >= usize::from(ROWS)
            && let Some(paused) = self.paused.take()
        {
            self.next = Some(paused.before.to_string());
        }
    }
}

const ROWS: u16 = 50;

/// How many entries one request searches: about a twentieth of a year of hourly snapshots of 20 clusters.
#[cfg(feature = "ssr")]
const SEARCH_STEP: u64 = 20_000;

/// With `is_continued`, the result has no names of clusters, because the page has them already.
///
/// # Errors
/// If the caller may not read the log.
#[server(name = ReadAuditRows, prefix = "/api/ui", endpoint = "audit-rows", input = Json)]
pub async fn rows(
    query: AuditQuery,
    #[server(default)] is_continued: bool,
) -> Result<AuditRows, RequestFailure> {
    let Caller { control, operator } = Caller::from_context()?;
    let now = control.now();
    let (log, filter, limit) = (&control.audit_log, query.filter(now), u32::from(ROWS));
    let (page, paused) = if query.is_search() {
        let step = query.step.unwrap_or(SEARCH_STEP);
        log.search(&operator, &filter, query.before, step, limit)
            .await?
    } else {
        (
            log.rows(&operator, &filter, query.before, limit).await?,
            None,
        )
    };
    let clusters = if is_continued {
        Vec::new()
    } else {
        super::cluster_names(&control, &operator)
    };
    Ok(AuditRows {
        rows: page.items,
        next: page.next,
        paused,
        size: control.audit_log.size(&operator).await?,
        now,
        log_status: control.audit_log.status(&operator).await?,
        clusters,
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
