//! What the store knows about the audit log: the newest checkpoint, and a counter of starts and
//! stops. The log has the same counter, so an older store next to a newer log is detected.

use std::sync::Arc;

use quorate_database::{query, query_as, query_scalar, signed, unsigned};

use super::database::Database;
use crate::{ControlError, Core, Result};

/// State of the log at the last write.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Anchor {
    /// A signed note.
    pub(crate) checkpoint: Option<String>,
    pub(crate) generation: u64,
}

#[derive(Clone)]
pub(crate) struct AnchorTable(pub(crate) Database);

impl AnchorTable {
    pub(crate) async fn read(&self) -> Result<Anchor> {
        let (checkpoint, generation): (Option<String>, i64) =
            query_as("SELECT checkpoint, generation FROM log_anchor")
                .fetch_one(&self.0.read)
                .await
                .map_err(ControlError::store(
                    "reading the last known state of the audit log",
                ))?;
        Ok(Anchor {
            checkpoint,
            generation: unsigned(generation),
        })
    }

    pub(crate) async fn set_checkpoint(&self, note: &str) -> Result<()> {
        let update = query("UPDATE log_anchor SET checkpoint = ?").bind(note);
        self.0.execute("saving the newest checkpoint", update).await
    }

    /// Increments the counter at a start or stop; the audit entry has to contain the new number.
    pub(crate) async fn next_generation(&self) -> Result<u64> {
        query_scalar::<i64>(
            "UPDATE log_anchor SET generation = generation + 1 RETURNING generation",
        )
        .fetch_one(&self.0.write)
        .await
        .map(unsigned)
        .map_err(ControlError::store("counting starts and stops"))
    }

    /// Call this if the store is older than the log: invalidates all sessions and links of that
    /// time, and updates the counter.
    pub(crate) async fn catch_up(&self, generation: u64) -> Result<()> {
        self.end_sessions_and_links().await?;
        let update = query("UPDATE log_anchor SET generation = ?").bind(signed(generation));
        self.0.execute("counting starts and stops", update).await
    }

    /// Nobody can know which sessions and links of a restored store had ended since.
    pub(crate) async fn end_sessions_and_links(&self) -> Result<()> {
        for statement in [
            "DELETE FROM sessions",
            "DELETE FROM links WHERE used_at IS NULL",
            "DELETE FROM break_glass WHERE used_at IS NULL",
        ] {
            let delete = query(statement);
            self.0.execute("ending old sessions", delete).await?;
        }
        Ok(())
    }
}

impl Core {
    /// Counts the start or end of a run; `None` if the store cannot be written.
    pub(crate) async fn next_generation(&self) -> Option<u64> {
        let counted = self.anchor.next_generation().await;
        counted
            .inspect_err(|error| tracing::error!(%error, "cannot count a start or stop"))
            .ok()
    }

    /// Saves the newest checkpoint in the store, if possible.
    pub(crate) async fn save_checkpoint(&self) {
        let Some(note) = self.log.trusted_checkpoint() else {
            return;
        };
        if let Err(error) = self.anchor.set_checkpoint(&note).await {
            tracing::warn!(%error, "cannot save the newest checkpoint in the store");
        }
    }
}

/// Runs until Quorate stops.
pub(crate) async fn save_checkpoints(core: Arc<Core>) {
    let mut signatures = core.log.signatures();
    loop {
        tokio::select! {
            () = core.stopping.cancelled() => return,
            signed = signatures.next() => if !signed { return },
        }
        core.save_checkpoint().await;
    }
}
