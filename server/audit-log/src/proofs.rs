//! Signed checkpoints, and inclusion proofs for single entries.

use std::collections::BTreeMap;

use quorate_audit_verify::{
    proof::{self, Subtrees},
    tlog_proof,
    tree::{BLOCK, BLOCK_LEVEL, Hash, node},
};
use quorate_database::Pool;

use super::Log;
use crate::{
    LogError,
    error::Trouble,
    tables::{checkpoints, entries, removals},
};

/// The part of the tree that a proof needs: all blocks, and the leaves of some.
pub(super) struct PartialTree {
    blocks: Vec<Hash>,
    /// By block number.
    leaves: BTreeMap<u64, Vec<Hash>>,
}

impl PartialTree {
    /// Loads the tree of `size` entries, with the leaves of the block that contains `index`.
    pub(super) async fn around(read: &Pool, index: u64, size: u64) -> sqlx::Result<Self> {
        let blocks = checkpoints::blocks(read, size / BLOCK).await?;
        let mut leaves = BTreeMap::new();
        for block in [index / BLOCK, size / BLOCK] {
            let (start, end) = (block * BLOCK, ((block + 1) * BLOCK).min(size));
            leaves.insert(block, removals::leaves_of(read, start, end).await?);
        }
        Ok(Self { blocks, leaves })
    }
}

impl Subtrees for PartialTree {
    fn subtree(&self, level: u32, index: u64) -> Option<Hash> {
        if level > BLOCK_LEVEL {
            let left = self.subtree(level - 1, index * 2)?;
            return Some(node(left, self.subtree(level - 1, index * 2 + 1)?));
        }
        if level == BLOCK_LEVEL {
            return self.blocks.get(usize::try_from(index).ok()?).copied();
        }
        let inside = BLOCK >> level;
        let leaves = self.leaves.get(&(index / inside))?;
        leaves.as_slice().subtree(level, index % inside)
    }
}

/// The newest signed checkpoint, as a note; `None` before the first.
///
/// # Errors
/// `Read`.
pub async fn newest(log: &Log) -> Result<Option<String>, LogError> {
    let newest = checkpoints::newest(&log.read).await?;
    Ok(newest.map(|stored| stored.note))
}

/// Every public key that has signed the log, as text.
///
/// # Errors
/// `Read`.
pub async fn keys(log: &Log) -> Result<Vec<String>, LogError> {
    Ok(checkpoints::keys(&log.read).await?)
}

/// An inclusion proof for entry `seq`, and the entry's exact bytes. Signs a new checkpoint if the
/// newest one does not cover the entry yet.
///
/// # Errors
/// `NotFound`, `Unavailable`, `Read`.
pub async fn of_entry(log: &Log, seq: u64) -> Result<(String, Vec<u8>), LogError> {
    let read = &log.read;
    let mut newest = checkpoints::newest(read).await?;
    if newest.as_ref().is_none_or(|stored| stored.size < seq) {
        newest = log.checkpoint().await?;
    }
    let stored = newest.filter(|stored| stored.size >= seq);
    let missing = || LogError::not_found("audit entry", &seq.to_string());
    let stored = stored.ok_or_else(missing)?;
    let index = seq.checked_sub(1).ok_or_else(missing)?;
    let bytes = entries::one(read, seq).await?;
    let part = PartialTree::around(read, index, stored.size).await?;
    let path = proof::inclusion(&part, index, stored.size)
        .ok_or(Trouble::Changed { size: stored.size })?;
    let text = tlog_proof::write(index, &path, &stored.note);
    Ok((text, bytes.ok_or_else(missing)?))
}
