//! Compares the tables of the store and of the audit log with those of this program, before it uses either.

use std::path::Path;

use quorate_audit_log::{AUDIT_FILE, SCHEMA as AUDIT_SCHEMA};
use quorate_database::{Connection, Postgres, Schema, SchemaState, sqlite};

use super::{
    database::{CONNECTING, STORE_FILE, postgres_of},
    schema::SCHEMA,
};
use crate::{ControlError, Result};

/// In the data directory: the backup of SQLite from before the last conversion.
pub(crate) const UPGRADE_BACKUP: &str = "before-upgrade.tar.gz";
const READING: &str = "reading the version of the data";

/// Of data that this program can use, at least after a conversion.
pub struct DataVersion {
    store: SchemaState,
    audit_log: SchemaState,
}

impl DataVersion {
    /// Only reads the installation in `directory`.
    ///
    /// # Errors
    /// `IncompatibleData`, `Store`, `File`.
    pub async fn of(directory: &Path) -> Result<Self> {
        if let Some(postgres) = postgres_of(directory)? {
            return Self::of_postgres(&postgres).await;
        }
        Ok(Self {
            store: state_of_file(&SCHEMA, &directory.join(STORE_FILE)).await?,
            audit_log: state_of_file(&AUDIT_SCHEMA, &directory.join(AUDIT_FILE)).await?,
        })
    }

    /// # Errors
    /// `IncompatibleData`, `Store`.
    pub async fn of_postgres(postgres: &Postgres) -> Result<Self> {
        let connection = postgres.connect().await;
        let mut connection = connection.map_err(ControlError::store(CONNECTING))?;
        let version = Self::read(&mut connection).await;
        let _closed_anyway = connection.close().await;
        version
    }

    /// `connection` leads to PostgreSQL.
    pub(crate) async fn read(connection: &mut Connection) -> Result<Self> {
        let store = SCHEMA.state(connection).await;
        let store = store.map_err(ControlError::store(READING))?;
        let audit_log = AUDIT_SCHEMA.state(connection).await;
        let audit_log = audit_log.map_err(ControlError::store(READING))?;
        Ok(Self { store, audit_log })
    }

    /// Whether it is from an earlier version, and needs a conversion.
    #[must_use]
    pub const fn is_outdated(&self) -> bool {
        self.store.is_outdated() || self.audit_log.is_outdated()
    }

    /// Commands never convert: a server of the earlier version may still be using the data.
    pub(crate) fn require_current(&self) -> Result<()> {
        if self.is_outdated() {
            return Err(ControlError::invalid(
                "the data is from an earlier version of Quorate, and only the server converts it",
                "Start or restart the server with this version, then repeat the command. With PostgreSQL, it must become the active instance.",
            ));
        }
        Ok(())
    }
}

async fn state_of_file(schema: &Schema, file: &Path) -> Result<SchemaState> {
    if !file.try_exists().map_err(ControlError::file(file))? {
        return Ok(SchemaState::default());
    }
    let read = async {
        let mut connection = sqlite::connect(&sqlite::without_traces(file)).await?;
        let state = schema.state(&mut connection).await;
        let _closed_anyway = connection.close().await;
        state
    };
    match read.await {
        // The store and the audit log each have their own way to deal with that.
        Err(error) if sqlite::is_damage(&error) => Ok(SchemaState::default()),
        // SQLite does not say which file it cannot open.
        Err(error) if sqlite::result_code(&error).is_some() => {
            let source = std::io::Error::other(quorate_database::cause(&error));
            Err(ControlError::file(file)(source))
        }
        state => state.map_err(ControlError::store(READING)),
    }
}
