//! Holds: while a hold is on a period, its entries are neither removed nor made unreadable.

use quorate_model::{
    Operator, Timestamp,
    audit::{AuditAction, Entry},
};
use serde_json::json;

use super::{
    Draft, Log,
    writer::{HoldChange, Order},
};
pub use crate::tables::removals::RetentionHold;
use crate::{LogError, escape, tables::removals};

/// The current holds.
///
/// # Errors
/// `Read`.
pub async fn list(log: &Log) -> Result<Vec<RetentionHold>, LogError> {
    Ok(removals::holds(&log.read).await?)
}

/// Adds a hold on the entries of this period.
///
/// # Errors
/// `Invalid` without a reason or if the end is before the start, `Unavailable`.
pub async fn add(
    log: &Log,
    operator: &Operator,
    from: Option<Timestamp>,
    to: Option<Timestamp>,
    reason: &str,
) -> Result<RetentionHold, LogError> {
    let reason = reason.trim();
    if reason.is_empty() {
        return Err(LogError::invalid(
            "a reason is missing",
            "Say why these entries must be kept.",
        ));
    }
    escape::readable("reason", reason, escape::MAX_TEXT)?;
    if from.zip(to).is_some_and(|(from, to)| to <= from) {
        return Err(LogError::invalid(
            "the hold ends before it starts",
            "Give an end after the start, or no end.",
        ));
    }
    let hold = RetentionHold {
        id: uuid::Uuid::now_v7().to_string(),
        from,
        to,
        reason: reason.to_owned(),
        since: log.now(),
    };
    let text = "Added a hold: the entries are exempt from retention.";
    let mut draft = Draft::access(operator, AuditAction::AuditHoldAdded, text);
    draft.sent = json!({ "hold": hold.id, "from": from, "to": to });
    draft.reason = Some(hold.reason.clone());
    change(log, HoldChange::Add(hold.clone()), draft).await?;
    Ok(hold)
}

/// Releases a hold.
///
/// # Errors
/// `NotFound`, `Invalid` for an unreadable reason, `Unavailable`.
pub async fn release(
    log: &Log,
    operator: &Operator,
    id: &str,
    reason: &str,
) -> Result<(), LogError> {
    let holds = removals::holds(&log.read).await?;
    if !holds.iter().any(|hold| hold.id == id) {
        return Err(LogError::not_found("hold", id));
    }
    escape::readable("reason", reason.trim(), escape::MAX_TEXT)?;
    let text = "Released a hold on entries.";
    let mut draft = Draft::access(operator, AuditAction::AuditHoldReleased, text);
    draft.sent = json!({ "hold": id });
    draft.reason = Some(reason.trim().to_owned()).filter(|reason| !reason.is_empty());
    let release = HoldChange::Release(id.to_owned());
    change(log, release, draft).await.map(|_| ())
}

async fn change(log: &Log, change: HoldChange, draft: Draft) -> Result<Entry, LogError> {
    let draft = Box::new(draft);
    let change = |reply| Order::Hold {
        change,
        draft,
        reply,
    };
    log.order(change).await
}
