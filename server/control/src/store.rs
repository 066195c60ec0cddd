//! The store: one SQLite file for everything except the audit log. All SQL of this crate is in
//! `store/`, where each subject has its own table type. A service holds only the tables it uses.
//!
//! One connection writes, a few read. Every commit is synced to disk (`synchronous = FULL`), and
//! only the owner can access the files.

use std::{
    fs::{File, OpenOptions},
    path::Path,
    sync::Arc,
};

use quorate_database::{Reserve, migrate, options, private_directory, private_file, readers};
use sqlx::{Connection as _, sqlite::SqlitePoolOptions};

use crate::{ControlError, Result};

pub(crate) mod accounts;
mod anchor;
mod break_glass;
pub(crate) mod changes;
pub(crate) mod clusters;
mod database;
mod events;
mod external_users;
pub(crate) mod links;
mod migrations;
mod notifications;
pub(crate) mod passkeys;
mod schedules;
pub(crate) mod sessions;
mod snapshots;
pub(crate) mod tokens;

pub(crate) use accounts::AccountTable;
pub(crate) use anchor::AnchorTable;
pub(crate) use break_glass::BreakGlassTable;
pub(crate) use changes::ChangeTable;
pub(crate) use clusters::ClusterTable;
use database::Database;
pub(crate) use events::EventTable;
pub(crate) use external_users::ExternalUserTable;
pub(crate) use links::LinkTable;
pub(crate) use notifications::NotificationTable;
pub(crate) use passkeys::PasskeyTable;
pub(crate) use schedules::ScheduleTable;
pub(crate) use sessions::SessionTable;
pub(crate) use snapshots::SnapshotTable;
pub(crate) use tokens::TokenTable;

const STORE_FILE: &str = "quorate.db";
const LOCK_FILE: &str = "quorate.lock";

/// All tables. They share the connections, so clones are cheap.
pub(crate) struct Store {
    pub(crate) accounts: AccountTable,
    pub(crate) anchor: AnchorTable,
    pub(crate) break_glass: BreakGlassTable,
    pub(crate) changes: ChangeTable,
    pub(crate) clusters: ClusterTable,
    pub(crate) events: EventTable,
    pub(crate) external_users: ExternalUserTable,
    pub(crate) links: LinkTable,
    pub(crate) notifications: NotificationTable,
    pub(crate) passkeys: PasskeyTable,
    pub(crate) schedules: ScheduleTable,
    pub(crate) sessions: SessionTable,
    pub(crate) snapshots: SnapshotTable,
    pub(crate) tokens: TokenTable,
    pub(crate) reserve: Arc<Reserve>,
    database: Database,
}

impl Store {
    /// Opens the store in `directory` (creates and migrates it if needed). Makes sure before each
    /// write that there is disk space, if necessary by releasing the reserve.
    pub(crate) async fn open(directory: &Path) -> Result<Self> {
        private_directory(directory).map_err(ControlError::file(directory))?;
        let reserve = Arc::new(Reserve::of(directory));
        let before_write = Arc::clone(&reserve);
        let file = directory.join(STORE_FILE);
        private_file(&file).map_err(ControlError::file(&file))?;
        let opening = "opening quorate.db";
        let write = SqlitePoolOptions::new()
            .max_connections(1)
            // A full disk can end a transaction without the connection noticing; such a connection
            // can never start another one.
            .before_acquire(move |connection, _| {
                before_write.release_if_full();
                let sound = !connection.is_in_transaction();
                Box::pin(async move { Ok(sound) })
            })
            .connect_with(options(&file))
            .await
            .map_err(ControlError::store(opening))?;
        let mut connection = write
            .acquire()
            .await
            .map_err(ControlError::store(opening))?;
        migrate(&mut connection, migrations::STORE)
            .await
            .map_err(ControlError::store("migrating quorate.db"))?;
        drop(connection);
        let read = readers(&file, |_| true).await;
        let read = read.map_err(ControlError::store(opening))?;
        Ok(Self::new(Database { write, read }, reserve))
    }

    fn new(database: Database, reserve: Arc<Reserve>) -> Self {
        Self {
            accounts: AccountTable(database.clone()),
            anchor: AnchorTable(database.clone()),
            break_glass: BreakGlassTable(database.clone()),
            changes: ChangeTable(database.clone()),
            clusters: ClusterTable(database.clone()),
            events: EventTable(database.clone(), Arc::clone(&reserve)),
            external_users: ExternalUserTable(database.clone()),
            links: LinkTable(database.clone()),
            notifications: NotificationTable(database.clone()),
            passkeys: PasskeyTable(database.clone()),
            schedules: ScheduleTable(database.clone()),
            sessions: SessionTable(database.clone()),
            snapshots: SnapshotTable(database.clone()),
            tokens: TokenTable(database.clone()),
            reserve,
            database,
        }
    }

    /// Checks that a row can be written durably.
    pub(crate) async fn probe(&self) -> Result<()> {
        let write = async {
            let mut connection = self.database.write.acquire().await?;
            quorate_database::probe(&mut connection).await
        };
        write
            .await
            .map_err(ControlError::store("writing a probe row"))
    }

    pub(crate) async fn close(&self) {
        self.database.read.close().await;
        self.database.write.close().await;
    }
}

/// Locks the directory while the server runs: two servers in one directory would apply changes
/// twice.
pub(crate) fn lock(directory: &Path) -> Result<File> {
    private_directory(directory).map_err(ControlError::file(directory))?;
    let path = directory.join(LOCK_FILE);
    private_file(&path).map_err(ControlError::file(&path))?;
    let file = OpenOptions::new()
        .write(true)
        .open(&path)
        .map_err(ControlError::file(&path))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(std::fs::TryLockError::WouldBlock) => Err(ControlError::AlreadyRunning {
            path: directory.display().to_string(),
        }),
        Err(std::fs::TryLockError::Error(source)) => Err(ControlError::file(&path)(source)),
    }
}
