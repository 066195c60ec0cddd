//! Tables as numbered migrations, written once for both databases.

use crate::{Connection, NewerData, dialect, query, query_scalar, signed};

/// The table of [`crate::probe`].
const PROBE: &str = "CREATE TABLE probe (filling BLOB) STRICT;";

/// Only PostgreSQL has them.
const COMMON_TABLES: &str = "
    CREATE TABLE schema_versions (name TEXT PRIMARY KEY, version INTEGER NOT NULL) STRICT;
    CREATE TABLE state_files (name TEXT PRIMARY KEY, content BLOB NOT NULL) STRICT;
    CREATE TABLE active_instance (
        term INTEGER PRIMARY KEY, renewals INTEGER NOT NULL, has_stopped INTEGER NOT NULL
    ) STRICT;";

/// The tables of one crate.
pub struct Schema {
    /// Distinguishes the schemas that share a PostgreSQL database.
    pub name: &'static str,
    /// In order. Never edit a released one.
    pub migrations: &'static [Migration],
}

pub struct Migration {
    /// SQL for SQLite, with `STRICT` tables and the types `INTEGER`, `TEXT` and `BLOB`.
    pub tables: &'static str,
    pub guards: &'static [Guard],
}

/// A trigger that refuses a change.
pub struct Guard {
    pub name: &'static str,
    /// `INSERT`, `UPDATE` or `DELETE`.
    pub event: &'static str,
    pub table: &'static str,
    /// The condition on `OLD` or `NEW` under which it refuses.
    pub when: &'static str,
    pub message: &'static str,
}

impl Guard {
    fn for_postgres(&self) -> String {
        let Self {
            name,
            event,
            table,
            when,
            message,
        } = self;
        let each_row = format!(
            "CREATE OR REPLACE FUNCTION {name}() RETURNS trigger LANGUAGE plpgsql AS $body$ BEGIN
                 IF {when} THEN RAISE EXCEPTION '{message}'; END IF;
                 RETURN COALESCE(NEW, OLD);
             END $body$;
             CREATE TRIGGER {name} BEFORE {event} ON {table} FOR EACH ROW EXECUTE FUNCTION {name}();"
        );
        match *event {
            "DELETE" => format!(
                "{each_row} CREATE TRIGGER {name}_at_once BEFORE TRUNCATE ON {table}
                     EXECUTE FUNCTION refuse_truncate('{message}');"
            ),
            _ => each_row,
        }
    }

    fn for_sqlite(&self) -> String {
        let Self {
            name,
            event,
            table,
            when,
            message,
        } = self;
        format!(
            "CREATE TRIGGER {name} BEFORE {event} ON {table} WHEN {when}
             BEGIN SELECT RAISE(ABORT, '{message}'); END;"
        )
    }
}

impl Schema {
    /// Migrates the database to the current version in one transaction.
    ///
    /// # Errors
    /// [`NewerData`], or an error of the database.
    pub async fn migrate(&self, connection: &mut Connection) -> sqlx::Result<()> {
        let mut transaction = connection.begin().await?;
        self.migrate_in(&mut transaction).await?;
        transaction.commit().await
    }

    pub(crate) async fn migrate_in(&self, transaction: &mut Connection) -> sqlx::Result<()> {
        let is_postgres = transaction.is_postgres();
        if is_postgres {
            create_common_tables(transaction).await?;
        }
        let missing = self.missing_migrations(transaction).await?;
        if missing.len() == self.migrations.len() && !is_postgres {
            transaction.script(PROBE).await?;
        }
        for migration in missing {
            let guards = migration.guards.iter();
            let script = if is_postgres {
                dialect::tables(migration.tables)
                    + &String::from_iter(guards.map(Guard::for_postgres))
            } else {
                migration.tables.to_owned() + &String::from_iter(guards.map(Guard::for_sqlite))
            };
            transaction.script(&script).await?;
        }
        match missing {
            [] => Ok(()),
            _ => self.set_version(transaction, self.migrations.len()).await,
        }
    }

    /// Only reads the database.
    ///
    /// # Errors
    /// [`NewerData`], or an error of the database.
    pub async fn missing_migrations(
        &self,
        connection: &mut Connection,
    ) -> sqlx::Result<&[Migration]> {
        let done = self.version(connection).await?;
        let known = self.migrations.len().try_into().unwrap_or(u64::MAX);
        NewerData::refuse(self.name, done, known)?;
        let done = usize::try_from(done).unwrap_or(usize::MAX);
        Ok(self.migrations.get(done..).unwrap_or_default())
    }

    /// The number of migrations that the database has.
    ///
    /// # Errors
    /// An error of the database.
    pub async fn version(&self, connection: &mut Connection) -> sqlx::Result<u64> {
        let version = if !connection.is_postgres() {
            query_scalar("PRAGMA user_version")
        } else if has_common_tables(connection).await? {
            query_scalar("SELECT version FROM schema_versions WHERE name = ?").bind(self.name)
        } else {
            return Ok(0);
        };
        Ok(version.fetch_optional(connection).await?.unwrap_or(0))
    }

    async fn set_version(&self, connection: &mut Connection, version: usize) -> sqlx::Result<()> {
        if !connection.is_postgres() {
            let pragma = format!("PRAGMA user_version = {version}");
            return connection.script(&pragma).await;
        }
        let upsert = query(
            "INSERT INTO schema_versions (name, version) VALUES (?, ?)
             ON CONFLICT (name) DO UPDATE SET version = excluded.version",
        );
        let version = signed(version.try_into().unwrap_or(u64::MAX));
        let upsert = upsert.bind(self.name).bind(version);
        upsert.execute(connection).await.map(|_| ())
    }

    /// In order of their creation, so a table comes after those that it references.
    pub(crate) fn tables(&self) -> Vec<&'static str> {
        let scripts = self.migrations.iter().map(|migration| migration.tables);
        let starts = scripts.flat_map(|script| script.split("CREATE TABLE ").skip(1));
        starts.filter_map(|start| start.split(' ').next()).collect()
    }

    /// Keeps the rows of PostgreSQL's tables in others whose names start with `prefix`, and starts again
    /// with empty ones.
    ///
    /// # Errors
    /// An error of the database.
    pub async fn set_aside(&self, connection: &mut Connection, prefix: &str) -> sqlx::Result<()> {
        let mut transaction = connection.begin().await?;
        for table in self.tables().into_iter().rev() {
            let keep = format!("CREATE TABLE {prefix}{table} AS TABLE {table}; DROP TABLE {table}");
            transaction.script(&keep).await?;
        }
        self.set_version(&mut transaction, 0).await?;
        self.migrate_in(&mut transaction).await?;
        transaction.commit().await
    }
}

pub(crate) async fn has_common_tables(connection: &mut Connection) -> sqlx::Result<bool> {
    // `to_regclass` may miss a table that was created while this transaction waited for its lock.
    let exists = query_scalar(
        "SELECT EXISTS (SELECT 1 FROM pg_tables
             WHERE tablename = 'schema_versions' AND schemaname = ANY (current_schemas(FALSE)))",
    );
    exists.fetch_one(connection).await
}

/// Creates what all schemas need in PostgreSQL. Call it in a transaction.
pub(crate) async fn create_common_tables(connection: &mut Connection) -> sqlx::Result<()> {
    if has_common_tables(connection).await? {
        return Ok(());
    }
    let script = dialect::tables(COMMON_TABLES) + &dialect::tables(PROBE) + dialect::FUNCTIONS;
    connection.script(&script).await
}
