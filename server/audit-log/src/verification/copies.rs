//! Compares external copies with a stored log while they are read.

use std::collections::HashMap;

use quorate_audit_verify::{
    external_copies::{Copied, CopyError, ExternalCopies},
    tree::{BLOCK, Hash, leaf},
    trust::Trust,
    verify::LogVerifier,
};
use quorate_database::Connection;

use crate::{
    LogError,
    tables::{entries, removals},
};

/// Compares each entry at once, and hands each checkpoint to `walk`.
pub(super) async fn compare(
    connection: &mut Connection,
    mut copies: ExternalCopies<'_>,
    trust: &Trust,
    walk: &mut LogVerifier,
) -> Result<(), LogError> {
    let size = entries::size(&mut *connection).await?;
    let mut stored = StoredLeaves::default();
    let (mut matching, mut newest) = (0_u64, 0);
    while walk.report.wants_copies()
        && let Some(copied) = copies.next()
    {
        match copied.map_err(|error| unusable(&error))? {
            Copied::Checkpoint(signed) => walk.expect_copy(trust, &signed),
            Copied::Truncated => walk.report.truncated_copies += 1,
            Copied::Entry { seq, .. } if seq > size => newest = newest.max(seq),
            Copied::Entry { seq, leaf } => {
                if stored.get(connection, seq).await? == Some(leaf) {
                    matching += 1;
                } else {
                    let fault = format!("entry {seq} differs from its external copy");
                    walk.report.reject_copy(fault);
                }
            }
        }
    }
    if newest > size {
        walk.report.fault(format!(
            "the external copies reach entry {newest}, but the log ends at {size}: the newest {} are missing",
            newest - size
        ));
    }
    if matching > 0 {
        let note = format!("{matching} external copies of entries match");
        walk.report.note(note);
    }
    Ok(())
}

fn unusable(error: &CopyError) -> LogError {
    LogError::Invalid {
        what: error.to_string(),
        hint: "Give --checkpoint a copy as Quorate has written it, or a log of its syslog server."
            .to_owned(),
    }
}

/// The leaf hashes of one block, also of removed entries. A copy is mostly in order, so it needs one at a time.
#[derive(Default)]
struct StoredLeaves {
    block: Option<u64>,
    by_seq: HashMap<u64, Hash>,
}

impl StoredLeaves {
    async fn get(&mut self, connection: &mut Connection, seq: u64) -> sqlx::Result<Option<Hash>> {
        let block = seq.saturating_sub(1) / BLOCK;
        if self.block != Some(block) {
            let after = block * BLOCK;
            self.by_seq = match removals::leaves(&mut *connection, block).await? {
                Some(removed) => (after + 1..).zip(removed).collect(),
                None => {
                    let run = entries::run(connection, after, after + BLOCK, u32::MAX).await?;
                    run.iter().map(|(seq, bytes)| (*seq, leaf(bytes))).collect()
                }
            };
            self.block = Some(block);
        }
        Ok(self.by_seq.get(&seq).copied())
    }
}
