//! Moves the write-ahead log (WAL) into the log's file, in a separate task next to the writer.
//!
//! Entries are durable in the WAL alone. Moving them means writing several megabytes and two more
//! fsyncs, and no intent should wait for that. The writer does it itself only if this task falls
//! far behind.

use std::{
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use quorate_database::{Connection, Reserve, query_as, query_scalar, sqlite};
use tokio::{sync::watch, time::Instant};

use super::{AUDIT_FILE, shared::Shared};

/// Interval; everything written in between is moved together.
const EVERY: Duration = Duration::from_secs(1);
/// How often to repeat immediately for entries that arrived during the move, so that the WAL can
/// restart from its beginning.
const MAX_REPEATS: u32 = 3;

/// How long truncating the WAL waits for other connections at a time.
const TRUNCATE_WAIT: Duration = Duration::from_millis(100);

/// Pages in the WAL, and how many of them are already in the log's file.
pub(super) struct WalProgress {
    pub(super) written: i64,
    moved: i64,
}

/// Moves as much of the WAL as possible without blocking readers and writers.
pub(super) async fn move_wal(connection: &mut Connection) -> sqlx::Result<WalProgress> {
    let began = Instant::now();
    let (_busy, written, moved): (i64, i64, i64) = query_as("PRAGMA wal_checkpoint(PASSIVE)")
        .fetch_one(connection)
        .await?;
    metrics::histogram!("quorate_audit_wal_checkpoint_seconds")
        .record(began.elapsed().as_secs_f64());
    Ok(WalProgress { written, moved })
}

/// Moves everything and truncates the WAL, so that deleted data is no longer in it. Returns whether
/// that succeeded. Waits briefly for readers and other checkpoints, and blocks writers during that.
pub(super) async fn truncate_wal(connection: &mut Connection) -> sqlx::Result<bool> {
    waiting_for(connection, TRUNCATE_WAIT).await?;
    let cut = query_scalar::<i64>("PRAGMA wal_checkpoint(TRUNCATE)")
        .fetch_one(&mut *connection)
        .await;
    waiting_for(connection, quorate_database::BUSY_TIMEOUT).await?;
    Ok(cut? == 0)
}

/// Clear the flag first, so that keys destroyed in the meantime set it again.
async fn truncate_dirty_wal(connection: &mut Connection, shared: &Shared) -> sqlx::Result<()> {
    if !shared.clear_wal_dirty() {
        return Ok(());
    }
    let cut = truncate_wal(connection).await;
    if !matches!(cut, Ok(true)) {
        shared.mark_wal_dirty();
    }
    cut.map(|_| ())
}

async fn waiting_for(connection: &mut Connection, timeout: Duration) -> sqlx::Result<()> {
    let pragma = format!("PRAGMA busy_timeout = {}", timeout.as_millis());
    connection.script(&pragma).await
}

/// Moves everything into the log's file at the end of a run, so that a copy of that file alone is
/// complete.
pub(crate) async fn finish(directory: &Path) -> sqlx::Result<()> {
    let options = sqlite::options(&directory.join(AUDIT_FILE)).create_if_missing(false);
    let mut connection = sqlite::connect(&options).await?;
    truncate_wal(&mut connection).await?;
    connection.close().await
}

/// Runs until the writer ends.
pub(super) async fn run(file: PathBuf, mut grown: watch::Receiver<u64>, shared: Arc<Shared>) {
    let mut connection: Option<Connection> = None;
    let mut opened = Instant::now();
    while has_work(&mut grown, &shared).await {
        tokio::time::sleep(EVERY).await;
        if !shared.is_current(opened.elapsed()) {
            (connection, opened) = (None, Instant::now());
        }
        // If the file was replaced, the writer reports it.
        if file_identity(&file) != shared.file() {
            continue;
        }
        match round(connection.take(), &file, &shared).await {
            Ok(sound) => connection = Some(sound),
            Err(error) => {
                tracing::warn!(%error, "cannot checkpoint the audit log's WAL");
            }
        }
    }
    if let Some(connection) = connection {
        let _closed_anyway = connection.close().await;
    }
}

/// Waits until there is something to move or to truncate; `false` once the writer has ended.
async fn has_work(grown: &mut watch::Receiver<u64>, shared: &Shared) -> bool {
    if shared.is_wal_dirty() {
        grown.has_changed().is_ok()
    } else {
        grown.changed().await.is_ok()
    }
}

async fn round(
    connection: Option<Connection>,
    file: &Path,
    shared: &Shared,
) -> sqlx::Result<Connection> {
    let mut connection = match connection {
        Some(connection) => connection,
        None => {
            let options = sqlite::options(file).create_if_missing(false);
            sqlite::connect(&options).await?
        }
    };
    for _ in 0..MAX_REPEATS {
        let progress = move_wal(&mut connection).await?;
        shared.set_wal_pages(progress.written);
        if progress.moved >= progress.written {
            break;
        }
    }
    let truncated = truncate_dirty_wal(&mut connection, shared).await;
    Reserve::hold_for(file);
    truncated?;
    Ok(connection)
}

/// Distinguishes a file from another one with the same name.
pub(crate) fn file_identity(file: &Path) -> Option<(u64, u64)> {
    let found = std::fs::metadata(file).ok()?;
    Some((found.dev(), found.ino()))
}
