//! The only connection that writes to the log, and checks that its file has not been replaced.

use std::{
    os::unix::fs::DirBuilderExt as _,
    path::{Path, PathBuf},
};

use quorate_database::{Connection, query_scalar, sqlite};
use sqlx::sqlite::SqliteConnectOptions;

use super::{Signing, Writer};
use crate::{
    EVIDENCE_PREFIX, LogError,
    error::{Trouble, is_damage},
    shared::Shared,
    tables,
    wal_checkpoint::file_identity,
};

/// State of the log's files while a connection is open.
#[derive(Default)]
pub(crate) struct LogFiles {
    /// The write-ahead log (WAL), once something was written to it.
    file: Option<(u64, u64)>,
    /// Size of the log's own file.
    length: u64,
}

impl Writer {
    pub(super) async fn probe(&mut self) -> sqlx::Result<()> {
        let probed = match self.connected().await {
            Ok(mut connection) => {
                let probed = self.probe_on(&mut connection).await;
                self.put_back(connection, probed.is_ok()).await;
                probed
            }
            Err(error) => Err(error),
        };
        self.shared.set_last_result(probed.as_ref().err());
        probed
    }

    /// Has the log signed if its size is not that of this process's newest checkpoint. Signing reads
    /// the entries of other processes, reports missing ones, and starts the copies.
    pub(super) async fn follow(&mut self) -> sqlx::Result<()> {
        let size = self.size_on_disk().await;
        let size = size.inspect_err(|error| self.shared.set_last_result(Some(error)))?;
        let signed = self
            .shared
            .newest
            .borrow()
            .as_ref()
            .map_or(0, |checkpoint| checkpoint.size);
        if size != signed && self.sign_at.is_none() && self.shared.latch().is_none() {
            self.sign_at = Some(tokio::time::Instant::now());
            self.grown.send_replace(size);
        }
        Ok(())
    }

    async fn size_on_disk(&mut self) -> sqlx::Result<u64> {
        let mut connection = self.connected().await?;
        let size = tables::entries::size(&mut connection).await;
        self.put_back(connection, size.is_ok()).await;
        size
    }

    /// Checks that the log matches its signature and accepts a row.
    async fn probe_on(&mut self, connection: &mut Connection) -> sqlx::Result<()> {
        let mut transaction = connection.begin().await?;
        let tree = self.tree(&mut transaction).await?;
        transaction.commit().await?;
        self.tree = Some(tree);
        quorate_database::probe(connection).await
    }

    pub(super) async fn connected(&mut self) -> sqlx::Result<Connection> {
        self.reserve.release_if_full();
        if let Some(database) = &self.database {
            return database.write.acquire().await;
        }
        if !self.is_same_file() {
            if self.signing == Signing::AtOnce {
                return Err(Trouble::Replaced.into());
            }
            self.shared.report_tampering(&Trouble::Replaced, None);
            self.reopen().await?;
        }
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => {
                let options = options(&self.file, self.signing).create_if_missing(false);
                sqlite::connect(&options).await?
            }
        };
        // Drop the page cache: another log may have been written into the file.
        connection.script("PRAGMA shrink_memory").await?;
        if let Some(pages) = self.pages {
            let pragma = format!("PRAGMA max_page_count = {pages}");
            connection.script(&pragma).await?;
        }
        Ok(connection)
    }

    /// Detects a deleted or replaced log file or WAL. SQLite would continue to write to the old file, and
    /// the entries would be lost. The log's own file never shrinks.
    fn is_same_file(&mut self) -> bool {
        let found = file_identity(&self.file);
        let length = std::fs::metadata(&self.file).map_or(0, |metadata| metadata.len());
        let wal = file_identity(&sibling(&self.file, "-wal"));
        let same = found.is_some()
            && found == self.shared.file()
            && length >= self.log_files.length
            && self.log_files.file.is_none_or(|known| wal == Some(known));
        if same {
            self.log_files.length = length;
        }
        same
    }

    /// Remembers the current WAL after a commit to it.
    pub(super) fn remember_wal(&mut self) {
        let wal = file_identity(&sibling(&self.file, "-wal"));
        if self.log_files.file != wal {
            // While the writer had no connection, somebody may have deleted the WAL that the others have open.
            self.shared.reopen_others();
        }
        self.log_files.file = wal;
    }

    /// Continues in the current file, or in a new one if that is not a log. Keeps the files of the
    /// previous log as evidence.
    pub(super) async fn reopen(&mut self) -> sqlx::Result<()> {
        self.close().await;
        let replaced = file_identity(&self.file) != self.shared.file();
        if replaced && self.open_without(&["-wal", "-shm"]).await.is_ok() {
            return Ok(());
        }
        self.start_new_log().await
    }

    /// Keeps the whole log as evidence and starts a new one.
    pub(super) async fn start_new_log(&mut self) -> sqlx::Result<()> {
        self.close().await;
        if let Some(database) = &self.database {
            let prefix = format!("aside_{}_", self.clock.now().unix_ms());
            let mut connection = database.write.acquire().await?;
            return tables::SCHEMA.set_aside(&mut connection, &prefix).await;
        }
        self.open_without(&["", "-wal", "-shm"]).await
    }

    async fn close(&mut self) {
        self.tree = None;
        self.identity_keys.forget();
        self.log_files = LogFiles::default();
        if let Some(connection) = self.connection.take() {
            let _closed_anyway = connection.close().await;
        }
    }

    async fn open_without(&mut self, endings: &[&str]) -> sqlx::Result<()> {
        keep_as_evidence(&self.file, endings)?;
        self.connection = Some(open_log(&self.file, self.signing).await?);
        self.shared.set_file(file_identity(&self.file));
        Ok(())
    }

    pub(super) async fn put_back(&mut self, mut connection: Connection, sound: bool) {
        connection.end_abandoned().await;
        if sound {
            // The store writes through the same connection to PostgreSQL.
            self.connection = self.database.is_none().then_some(connection);
        } else {
            self.tree = None;
            self.identity_keys.forget();
            self.log_files = LogFiles::default();
            let _closed_anyway = connection.close().await;
        }
    }
}

/// Opens the log in this file; creates and migrates it.
async fn open_log(file: &Path, signing: Signing) -> sqlx::Result<Connection> {
    quorate_database::private_file(file)
        .map_err(LogError::file(file))
        .map_err(|error| sqlx::Error::Configuration(Box::new(error)))?;
    let mut connection = sqlite::connect(&options(file, signing)).await?;
    tables::SCHEMA.migrate(&mut connection).await?;
    Ok(connection)
}

/// Opens the log at startup. If the file is not a log, the server keeps it as evidence and starts a
/// new one.
pub(crate) async fn open_first(
    file: &Path,
    signing: Signing,
    shared: &Shared,
) -> sqlx::Result<Connection> {
    // A WAL left by a crash. If the log was replaced since, SQLite would mix both files.
    let has_wal = std::fs::metadata(sibling(file, "-wal")).is_ok_and(|metadata| metadata.len() > 0);
    let opened = match open_log(file, signing).await {
        Ok(log) if has_wal && signing == Signing::EverySecond => check_integrity(log).await,
        opened => opened,
    };
    match opened {
        Err(error) if signing == Signing::EverySecond && is_damage(&error) => {
            shared.report_tampering(&Trouble::Damaged, None);
            keep_as_evidence(file, &["", "-wal", "-shm"])?;
            open_log(file, signing).await
        }
        opened => opened,
    }
}

/// Checks the integrity of the file.
///
/// # Errors
/// `Trouble::Damaged` if its pages do not belong together.
async fn check_integrity(mut log: Connection) -> sqlx::Result<Connection> {
    let found = query_scalar::<String>("PRAGMA quick_check(1)")
        .fetch_one(&mut log)
        .await?;
    if found == "ok" {
        return Ok(log);
    }
    tracing::error!(%found, "the audit log's file is damaged");
    let _closed_anyway = log.close().await;
    Err(Trouble::Damaged.into())
}

/// Options of the writer's connection. In the server, commits never stop to checkpoint the WAL.
fn options(file: &Path, signing: Signing) -> SqliteConnectOptions {
    // Overwrites deleted data: identity keys and removed entries.
    let options = sqlite::options(file).pragma("secure_delete", "ON");
    match signing {
        Signing::EverySecond => options.pragma("wal_autocheckpoint", "0"),
        Signing::AtOnce => options,
    }
}

fn sibling(file: &Path, ending: &str) -> PathBuf {
    let mut name = file.as_os_str().to_owned();
    name.push(ending);
    PathBuf::from(name)
}

/// Moves the log's existing files to a new folder named by the time.
fn keep_as_evidence(file: &Path, endings: &[&str]) -> std::io::Result<()> {
    let directory = file.parent().unwrap_or(Path::new("."));
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
    let now = now.map_or(0, |since| since.as_millis());
    let folder = directory.join(format!("{EVIDENCE_PREFIX}{now}"));
    for ending in endings {
        let from = sibling(file, ending);
        if let (true, Some(name)) = (from.exists(), from.file_name()) {
            std::fs::DirBuilder::new()
                .recursive(true)
                .mode(0o700)
                .create(&folder)?;
            std::fs::rename(&from, folder.join(name))?;
        }
    }
    Ok(())
}
