//! Compares the log with its own hashes at runtime. If an entry was changed, nothing is signed
//! until an administrator acknowledges it.

use quorate_audit_verify::tree::{BLOCK, Frontier};

use super::Log;
use crate::{
    error::Trouble,
    tables::{acknowledgements, checkpoints, removals},
};

/// Evidence ID of the block whose last entry is `end`.
pub(super) fn changed_block(end: u64) -> String {
    format!("changed block up to entry {end}")
}

impl Log {
    /// Reads every complete block once and compares its hash. The block hashes themselves are
    /// compared with the signed checkpoint when the log is opened.
    ///
    /// # Errors
    /// An error of the database.
    pub async fn check(&self) -> sqlx::Result<()> {
        let blocks = checkpoints::blocks(&self.read, u64::MAX >> 1).await?;
        let acknowledged = acknowledgements::all(&self.read).await?;
        for (number, stored_hash) in (0..).zip(blocks) {
            let (start, end) = (number * BLOCK, (number + 1) * BLOCK);
            let mut frontier = Frontier::default();
            for leaf in removals::leaves_of(&self.read, start, end).await? {
                frontier.append(leaf);
            }
            let evidence = changed_block(end);
            let changed = frontier.size() != BLOCK || frontier.root() != stored_hash;
            if changed
                && !acknowledged
                    .iter()
                    .any(|acknowledgement| acknowledgement.covers(&evidence))
            {
                let trouble = Trouble::Changed { size: end };
                self.shared.report_tampering(&trouble, Some(evidence));
                return Ok(());
            }
            tokio::task::yield_now().await;
        }
        self.shared.set_checked();
        Ok(())
    }
}
