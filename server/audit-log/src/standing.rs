//! Status of the log: how far it is signed, and how far its external copies reach.

use quorate_model::{Timestamp, audit::LogStatus};

use super::Log;
use crate::{
    LogError,
    tables::{acknowledgements, entries, removals},
};

impl Log {
    /// Reads the current status.
    ///
    /// # Errors
    /// `Read`.
    pub async fn status(&self, now: Timestamp) -> Result<LogStatus, LogError> {
        let newest = self.shared.newest.borrow().clone();
        let signed = newest
            .as_ref()
            .and_then(|stored| quorate_audit_verify::checkpoint::Signed::parse(&stored.note).ok());
        let size = signed.as_ref().map_or(0, |it| it.checkpoint.size);
        let keys = signed
            .iter()
            .flat_map(|it| it.note.named().map(ToString::to_string))
            .collect();
        let gone = removals::blocks(&self.read).await?;
        let acknowledged = acknowledgements::all(&self.read).await?;
        Ok(LogStatus {
            entries: entries::size(&self.read).await?,
            removed: gone * quorate_audit_verify::tree::BLOCK,
            log: signed.map(|it| it.checkpoint.origin),
            signed: size,
            signed_at: newest.map(|stored| stored.time),
            checked_at: self.shared.checked_at(),
            keys,
            copies: self.shared.copies(size, now),
            reports: self.reports.lock().clone(),
            deliveries: self.deliveries.lock().values().cloned().collect(),
            trouble: self.shared.unavailable_reason(),
            to_acknowledge: self.shared.latch().is_some(),
            incomplete_before: acknowledged
                .iter()
                .find(|it| it.incomplete)
                .map(|it| it.entry),
        })
    }
}
