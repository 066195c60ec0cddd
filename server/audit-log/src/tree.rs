//! The writer's hash tree: the right edge in memory, block hashes in the file.
//!
//! When the tree is loaded, it is compared with the newest checkpoint first. A log that contradicts
//! its signature is neither written nor signed.

use quorate_audit_verify::{
    checkpoint::{Checkpoint, Signed},
    note::{NoteError, SigningKey, VerifierKey},
    tree::{BLOCK, BLOCK_LEVEL, Frontier, Hash, leaf},
};
use quorate_database::{Connection, query_scalar};
use quorate_model::Timestamp;

use super::keys::KeyFile;
use crate::{
    error::Trouble,
    tables::{
        checkpoints::{self, StoredCheckpoint},
        entries,
    },
};

/// Entries per read.
const RUN: u32 = 1_024;

/// The tree over all entries in the file and in the current transaction.
#[derive(Clone)]
pub(super) struct Tree {
    frontier: Frontier,
    /// Number of blocks whose hashes are in the file.
    stored: u64,
    /// Hashes of blocks that are not in the file yet.
    new_blocks: Vec<Hash>,
    pub(super) origin: String,
    /// Number of entries that the newest checkpoint covers.
    pub(super) signed: u64,
}

impl Tree {
    /// Loads the tree from the newest checkpoint; creates the first key of a new log.
    pub(super) async fn load(connection: &mut Connection, file: &KeyFile) -> sqlx::Result<Self> {
        let keys = file.read()?;
        let newest = checkpoints::newest(&mut *connection).await?;
        let Some(newest) = newest else {
            let keys = if keys.is_empty() {
                file.create()?
            } else {
                keys
            };
            return Self::at(connection, 0, origin_of(&keys)?).await;
        };
        let known_keys = checkpoints::keys(&mut *connection).await?;
        let signed = signed_by(&newest, &keys, &known_keys)?;
        let size = signed.checkpoint.size;
        let have = entries::size(&mut *connection).await?;
        if have < size {
            return Err(Trouble::Truncated { have, signed: size }.into());
        }
        let tree = Self::at(connection, size, signed.checkpoint.origin).await?;
        if tree.frontier.size() != size || tree.frontier.root() != signed.checkpoint.root {
            return Err(Trouble::Changed { size }.into());
        }
        Ok(tree)
    }

    /// The tree of the first `size` entries, from stored blocks as far as possible.
    async fn at(connection: &mut Connection, size: u64, origin: String) -> sqlx::Result<Self> {
        let blocks = checkpoints::blocks(&mut *connection, size / BLOCK).await?;
        let mut frontier = Frontier::default();
        for block in &blocks {
            frontier
                .append_subtree(BLOCK_LEVEL, *block)
                .map_err(|_| Trouble::Changed { size })?;
        }
        let mut tree = Self {
            stored: frontier.size() / BLOCK,
            frontier,
            new_blocks: Vec::new(),
            origin,
            signed: size,
        };
        tree.read_up_to(connection, size).await?;
        Ok(tree)
    }

    pub(super) const fn size(&self) -> u64 {
        self.frontier.size()
    }

    /// Adds the entries that another process has written in the meantime.
    pub(super) async fn catch_up(&mut self, connection: &mut Connection) -> sqlx::Result<()> {
        let have = entries::size(&mut *connection).await?;
        if have < self.size() {
            let signed = self.size();
            return Err(Trouble::Truncated { have, signed }.into());
        }
        if have > self.size() {
            self.read_up_to(connection, have).await?;
            let newest = checkpoints::newest(&mut *connection).await?;
            self.signed = newest.map_or(self.signed, |newest| self.signed.max(newest.size));
            self.forget_stored(connection).await?;
        }
        Ok(())
    }

    async fn read_up_to(&mut self, connection: &mut Connection, size: u64) -> sqlx::Result<()> {
        while self.size() < size {
            let run = entries::run(&mut *connection, self.size(), size, RUN).await?;
            if run.is_empty() {
                break;
            }
            for (_, bytes) in run {
                self.add(&bytes);
            }
        }
        Ok(())
    }

    /// Drops blocks that the other process has stored too.
    async fn forget_stored(&mut self, connection: &mut Connection) -> sqlx::Result<()> {
        let stored: i64 = query_scalar("SELECT COUNT(*) FROM blocks")
            .fetch_one(connection)
            .await?;
        while self.stored < u64::try_from(stored).unwrap_or(0) && !self.new_blocks.is_empty() {
            self.new_blocks.remove(0);
            self.stored += 1;
        }
        Ok(())
    }

    /// Appends an entry's exact bytes.
    pub(super) fn add(&mut self, bytes: &[u8]) {
        self.new_blocks.extend(self.frontier.append(leaf(bytes)));
    }

    /// Stores hashes of newly completed blocks.
    pub(super) async fn store_blocks(&mut self, connection: &mut Connection) -> sqlx::Result<()> {
        checkpoints::insert_blocks(connection, self.stored, &self.new_blocks).await?;
        self.stored += u64::try_from(self.new_blocks.len()).unwrap_or(0);
        self.new_blocks.clear();
        Ok(())
    }

    /// Signs the current tree with every key of the file and stores the checkpoint.
    pub(super) async fn sign(
        &mut self,
        connection: &mut Connection,
        file: &KeyFile,
        time: Timestamp,
    ) -> sqlx::Result<StoredCheckpoint> {
        let keys = file.read()?;
        if keys.is_empty() {
            return Err(Trouble::KeyGone.into());
        }
        if origin_of(&keys)? != self.origin {
            return Err(Trouble::OtherKey.into());
        }
        let checkpoint = Checkpoint {
            origin: self.origin.clone(),
            size: self.size(),
            root: self.frontier.root(),
        };
        let stored = StoredCheckpoint {
            size: checkpoint.size,
            time,
            note: checkpoint.sign(&keys).map_err(|_| Trouble::OtherKey)?,
        };
        let ids: Vec<String> = keys
            .iter()
            .map(|key| key.public().key().to_string())
            .collect();
        for (key, id) in keys.iter().zip(&ids) {
            checkpoints::insert_key(connection, id, &key.public().to_string()).await?;
        }
        checkpoints::insert(connection, &stored, &ids.join(" ")).await?;
        self.signed = stored.size;
        Ok(stored)
    }
}

fn origin_of(keys: &[SigningKey]) -> Result<String, Trouble> {
    let mut names = keys.iter().map(|key| key.public().key().name.as_str());
    let first = names.next().ok_or(Trouble::KeyGone)?;
    if names.all(|name| name == first) {
        Ok(first.to_owned())
    } else {
        Err(Trouble::Origin(first.to_owned()))
    }
}

/// Verifies that one of the file's keys signed the stored checkpoint, or that the key is a recorded
/// replacement of one that did.
pub(super) fn signed_by(
    stored: &StoredCheckpoint,
    keys: &[SigningKey],
    known_keys: &[String],
) -> Result<Signed, Trouble> {
    if keys.is_empty() {
        return Err(Trouble::KeyGone);
    }
    let signed = Signed::parse(&stored.note).map_err(|_| Trouble::Changed { size: stored.size })?;
    let public: Vec<VerifierKey> = keys.iter().map(|key| key.public().clone()).collect();
    match signed.note.signers(&public) {
        Ok(_) if signed.checkpoint.size == stored.size => Ok(signed),
        Err(NoteError::NotSigned)
            if public
                .iter()
                .all(|key| known_keys.contains(&key.to_string())) =>
        {
            Ok(signed)
        }
        _ => Err(Trouble::OtherKey),
    }
}
