//! Retention data: the leaf hashes of removed entries, with a block of 256 in each row; the
//! declared removals; and the holds.

use quorate_audit_verify::tree::{BLOCK, Hash, leaf};
use quorate_database::{Connection, Executor, Pool, query, query_as, query_scalar};
use quorate_model::Timestamp;

use super::{entries, signed};

/// The last entry that was declared removed, 0 if none was.
pub(crate) async fn upto(read: impl Executor<'_>) -> sqlx::Result<u64> {
    query_scalar("SELECT COALESCE(MAX(upto), 0) FROM removals")
        .fetch_one(read)
        .await
}

/// Records that `entry` declares all entries up to `upto` removed.
pub(crate) async fn declare(
    connection: &mut Connection,
    upto: u64,
    entry: u64,
) -> sqlx::Result<()> {
    query("INSERT INTO removals (upto, entry) VALUES (?, ?)")
        .bind(signed(upto))
        .bind(signed(entry))
        .execute(connection)
        .await
        .map(|_| ())
}

/// Number of blocks whose entries are removed.
pub(crate) async fn blocks(read: impl Executor<'_>) -> sqlx::Result<u64> {
    query_scalar("SELECT COALESCE(MAX(block) + 1, 0) FROM leaves")
        .fetch_one(read)
        .await
}

/// The leaf hashes of a removed block.
pub(crate) async fn leaves(read: impl Executor<'_>, block: u64) -> sqlx::Result<Option<Vec<Hash>>> {
    let found: Option<Vec<u8>> = query_scalar("SELECT hashes FROM leaves WHERE block = ?")
        .bind(signed(block))
        .fetch_optional(read)
        .await?;
    let hashes = found.map(|bytes| bytes.chunks(32).map(Hash::of_bytes).collect());
    let damaged = || sqlx::Error::Decode("the hashes of removed entries are none".into());
    hashes
        .map(|hashes: Option<Vec<Hash>>| hashes.ok_or_else(damaged))
        .transpose()
}

/// The leaf hashes of the entries `after < seq <= upto`, which belong to one block.
pub(crate) async fn leaves_of(read: &Pool, after: u64, upto: u64) -> sqlx::Result<Vec<Hash>> {
    let count = usize::try_from(upto.saturating_sub(after)).unwrap_or(usize::MAX);
    if let Some(mut all) = leaves(read, after / BLOCK).await? {
        all.truncate(count);
        return Ok(all);
    }
    let run = entries::run(read, after, upto, u32::MAX).await?;
    Ok(run.iter().map(|(_, bytes)| leaf(bytes)).collect())
}

/// Replaces a block's entries with their leaf hashes.
pub(crate) async fn remove(
    connection: &mut Connection,
    block: u64,
    leaves: &[Hash],
) -> sqlx::Result<()> {
    let hashes: Vec<u8> = leaves.iter().flat_map(|leaf| leaf.0).collect();
    query("INSERT INTO leaves (block, hashes) VALUES (?, ?)")
        .bind(signed(block))
        .bind(hashes)
        .execute(&mut *connection)
        .await?;
    query("DELETE FROM entries WHERE seq > ? AND seq <= ?")
        .bind(signed(block * BLOCK))
        .bind(signed((block + 1) * BLOCK))
        .execute(connection)
        .await
        .map(|_| ())
}

/// A hold: protects the entries of a period from removal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RetentionHold {
    pub id: String,
    /// Start of the period; `None`: from the first entry.
    pub from: Option<Timestamp>,
    /// End of the period (exclusive); `None`: all future entries.
    pub to: Option<Timestamp>,
    pub reason: String,
    pub since: Timestamp,
}

type HoldColumns = (String, Option<i64>, Option<i64>, String, i64);

pub(crate) async fn holds(read: impl Executor<'_>) -> sqlx::Result<Vec<RetentionHold>> {
    let rows: Vec<HoldColumns> =
        query_as("SELECT id, \"from\", \"to\", reason, since FROM holds ORDER BY number")
            .fetch_all(read)
            .await?;
    let hold = |(id, from, to, reason, since): HoldColumns| RetentionHold {
        id,
        from: from.map(Timestamp::from_unix_ms),
        to: to.map(Timestamp::from_unix_ms),
        reason,
        since: Timestamp::from_unix_ms(since),
    };
    Ok(rows.into_iter().map(hold).collect())
}

pub(crate) async fn hold(connection: &mut Connection, hold: &RetentionHold) -> sqlx::Result<()> {
    query(
        "INSERT INTO holds (number, id, \"from\", \"to\", reason, since)
         VALUES ((SELECT COALESCE(MAX(number), 0) + 1 FROM holds), ?, ?, ?, ?, ?)",
    )
    .bind(&hold.id)
    .bind(hold.from.map(Timestamp::unix_ms))
    .bind(hold.to.map(Timestamp::unix_ms))
    .bind(&hold.reason)
    .bind(hold.since.unix_ms())
    .execute(connection)
    .await
    .map(|_| ())
}

pub(crate) async fn release(connection: &mut Connection, id: &str) -> sqlx::Result<()> {
    query("DELETE FROM holds WHERE id = ?")
        .bind(id)
        .execute(connection)
        .await
        .map(|_| ())
}

/// The first entry in this period, if there is one.
pub(crate) async fn first_between(
    read: impl Executor<'_>,
    from: Option<Timestamp>,
    to: Option<Timestamp>,
) -> sqlx::Result<Option<u64>> {
    query_scalar("SELECT MIN(seq) FROM entries WHERE time >= ? AND time < ?")
        .bind(from.map_or(i64::MIN, Timestamp::unix_ms))
        .bind(to.map_or(i64::MAX, Timestamp::unix_ms))
        .fetch_one(read)
        .await
}

/// The first of the entries `after < seq <= upto` that is on hold, if there is one.
pub(crate) async fn held(
    connection: &mut Connection,
    after: u64,
    upto: u64,
) -> sqlx::Result<Option<u64>> {
    if holds(&mut *connection).await?.is_empty() {
        return Ok(None);
    }
    query_scalar(
        "SELECT MIN(seq) FROM entries WHERE seq > ?1 AND seq <= ?2 AND EXISTS
             (SELECT 1 FROM holds WHERE (\"from\" IS NULL OR time >= \"from\")
                  AND (\"to\" IS NULL OR time < \"to\"))",
    )
    .bind(signed(after))
    .bind(signed(upto))
    .fetch_one(connection)
    .await
}

/// The first intent without an outcome, if there is one.
pub(crate) async fn first_open(read: impl Executor<'_>) -> sqlx::Result<Option<u64>> {
    query_scalar(
        "SELECT MIN(seq) FROM entries AS intent WHERE kind = 'intent' AND NOT EXISTS
             (SELECT 1 FROM entries WHERE intent_seq = intent.seq)",
    )
    .fetch_one(read)
    .await
}

/// The first of the entries up to `upto` whose outcome comes after `upto`, if there is one.
pub(crate) async fn first_with_later_outcome(
    read: impl Executor<'_>,
    upto: u64,
) -> sqlx::Result<Option<u64>> {
    query_scalar("SELECT MIN(intent_seq) FROM entries WHERE intent_seq <= ?1 AND seq > ?1")
        .bind(signed(upto))
        .fetch_one(read)
        .await
}

/// The smallest stored checkpoint that covers at least `size` entries.
pub(crate) async fn checkpoint_over(
    read: impl Executor<'_>,
    size: u64,
) -> sqlx::Result<Option<u64>> {
    query_scalar("SELECT MIN(size) FROM checkpoints WHERE size >= ?")
        .bind(signed(size))
        .fetch_one(read)
        .await
}
