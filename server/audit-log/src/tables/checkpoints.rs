//! Data of the log's hash tree, in the log's own file: block hashes, signed checkpoints, the public
//! keys that signed them, and the progress of external copies.

use quorate_audit_verify::tree::Hash;
use quorate_database::{Connection, Executor, query, query_as, query_scalar};
use quorate_model::Timestamp;

use super::{signed, unsigned};

/// A stored checkpoint.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(crate) struct StoredCheckpoint {
    pub(crate) size: u64,
    pub(crate) time: Timestamp,
    /// The signed note, verbatim.
    pub(crate) note: String,
}

impl StoredCheckpoint {
    /// Whether this note covers the same entries, regardless of the keys that signed it.
    pub(crate) fn covers_same_entries(&self, note: &str) -> bool {
        self.note.lines().take(3).eq(note.lines().take(3))
    }
}

type CheckpointColumns = (i64, i64, String);

fn stored((size, time, note): CheckpointColumns) -> StoredCheckpoint {
    StoredCheckpoint {
        size: unsigned(size),
        time: Timestamp::from_unix_ms(time),
        note,
    }
}

/// Stores a checkpoint; keeps an existing one of the same size. `keys` names its signers.
pub(crate) async fn insert(
    connection: &mut Connection,
    checkpoint: &StoredCheckpoint,
    keys: &str,
) -> sqlx::Result<()> {
    query("INSERT INTO checkpoints (size, time, keys, note) VALUES (?, ?, ?, ?) ON CONFLICT DO NOTHING")
        .bind(signed(checkpoint.size))
        .bind(checkpoint.time.unix_ms())
        .bind(keys)
        .bind(&checkpoint.note)
        .execute(connection)
        .await
        .map(|_| ())
}

pub(crate) async fn newest(read: impl Executor<'_>) -> sqlx::Result<Option<StoredCheckpoint>> {
    query_as("SELECT size, time, note FROM checkpoints ORDER BY size DESC LIMIT 1")
        .fetch_optional(read)
        .await
        .map(|found| found.map(stored))
}

pub(crate) async fn of_size(
    read: impl Executor<'_>,
    size: u64,
) -> sqlx::Result<Option<StoredCheckpoint>> {
    query_as("SELECT size, time, note FROM checkpoints WHERE size = ?")
        .bind(signed(size))
        .fetch_optional(read)
        .await
        .map(|found| found.map(stored))
}

/// Checkpoints larger than `after`, smallest first.
pub(crate) async fn list(
    read: impl Executor<'_>,
    after: u64,
    limit: u32,
) -> sqlx::Result<Vec<StoredCheckpoint>> {
    query_as("SELECT size, time, note FROM checkpoints WHERE size > ? ORDER BY size LIMIT ?")
        .bind(signed(after))
        .bind(limit)
        .fetch_all(read)
        .await
        .map(|found| found.into_iter().map(stored).collect())
}

/// The last note of each set of keys that signed together, below `size`. Shows which key succeeded
/// which.
pub(crate) async fn successions(read: impl Executor<'_>, size: u64) -> sqlx::Result<Vec<String>> {
    query_scalar(
        "SELECT note FROM checkpoints WHERE size IN
             (SELECT MAX(size) FROM checkpoints WHERE size < ?1 GROUP BY keys)
         AND keys IS DISTINCT FROM (SELECT keys FROM checkpoints WHERE size = ?1)
         ORDER BY size",
    )
    .bind(signed(size))
    .fetch_all(read)
    .await
}

/// Adds a public key that signs this log.
pub(crate) async fn insert_key(
    connection: &mut Connection,
    id: &str,
    key: &str,
) -> sqlx::Result<()> {
    query(
        "INSERT INTO keys (number, id, key)
         VALUES ((SELECT COALESCE(MAX(number), 0) + 1 FROM keys), ?, ?) ON CONFLICT DO NOTHING",
    )
    .bind(id)
    .bind(key)
    .execute(connection)
    .await
    .map(|_| ())
}

/// Every public key that ever signed, as text.
pub(crate) async fn keys(read: impl Executor<'_>) -> sqlx::Result<Vec<String>> {
    query_scalar("SELECT key FROM keys ORDER BY number")
        .fetch_all(read)
        .await
}

pub(crate) async fn insert_blocks(
    connection: &mut Connection,
    first: u64,
    blocks: &[Hash],
) -> sqlx::Result<()> {
    for (number, hash) in (first..).zip(blocks) {
        let insert = query("INSERT INTO blocks (number, hash) VALUES (?, ?)");
        let insert = insert.bind(signed(number)).bind(hash.0.as_slice());
        insert.execute(&mut *connection).await?;
    }
    Ok(())
}

/// Hashes of the first `count` blocks.
pub(crate) async fn blocks(read: impl Executor<'_>, count: u64) -> sqlx::Result<Vec<Hash>> {
    let found: Vec<Vec<u8>> =
        query_scalar("SELECT hash FROM blocks WHERE number < ? ORDER BY number")
            .bind(signed(count))
            .fetch_all(read)
            .await?;
    let hashes: Option<Vec<Hash>> = found.iter().map(|bytes| Hash::of_bytes(bytes)).collect();
    hashes.ok_or_else(|| sqlx::Error::Decode("a block's hash is no hash".into()))
}

/// Saves how far an external copy reaches.
pub(crate) async fn copied(
    connection: &mut Connection,
    name: &str,
    size: u64,
    time: Timestamp,
) -> sqlx::Result<()> {
    query(
        "INSERT INTO copies (name, size, time) VALUES (?, ?, ?)
         ON CONFLICT (name) DO UPDATE SET size = excluded.size, time = excluded.time",
    )
    .bind(name)
    .bind(signed(size))
    .bind(time.unix_ms())
    .execute(connection)
    .await
    .map(|_| ())
}

/// Name, size and time of every external copy that was ever acknowledged.
pub(crate) async fn copies(read: impl Executor<'_>) -> sqlx::Result<Vec<(String, u64, Timestamp)>> {
    let rows: Vec<(String, i64, i64)> = query_as("SELECT name, size, time FROM copies")
        .fetch_all(read)
        .await?;
    let copy = |(name, size, time)| (name, unsigned(size), Timestamp::from_unix_ms(time));
    Ok(rows.into_iter().map(copy).collect())
}
