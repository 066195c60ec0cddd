//! Tables as numbered migrations, written once for both databases.

use sha2::{Digest as _, Sha256};

use crate::{
    Connection, IncompatibleData, PROGRAM_VERSION, dialect, query, query_as, query_scalar, signed,
};

#[cfg(feature = "test-hooks")]
mod trial;

/// No migration changes them: every version reads `applied_migrations` to find out whether it may use the data.
const COMMON_TABLES: &str = "
    CREATE TABLE applied_migrations (
        name TEXT NOT NULL,
        number INTEGER NOT NULL,
        checksum TEXT NOT NULL,
        program TEXT NOT NULL,
        PRIMARY KEY (name, number)
    ) STRICT;
    CREATE TABLE probe (filling BLOB) STRICT;";

const POSTGRES_TABLES: &str = "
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

/// How far a database is from the schema of this program.
#[derive(Default)]
pub struct SchemaState {
    pub has_tables: bool,
    /// How many migrations it lacks.
    pub missing: usize,
}

impl SchemaState {
    /// Whether it has the tables of an earlier version.
    #[must_use]
    pub const fn is_outdated(&self) -> bool {
        self.has_tables && self.missing > 0
    }
}

#[derive(Clone, Copy)]
pub struct Migration {
    /// SQL for SQLite, with `STRICT` tables and the types `INTEGER`, `TEXT` and `BLOB`.
    pub tables: &'static str,
    pub guards: &'static [Guard],
}

impl Migration {
    /// Ignores the layout of the SQL. Databases store it, so its formula must never change.
    fn checksum(&self) -> String {
        let mut texts = vec![self.tables];
        for guard in self.guards {
            texts.extend([
                guard.name,
                guard.event,
                guard.table,
                guard.when,
                guard.message,
            ]);
        }
        let words: Vec<&str> = texts.into_iter().flat_map(str::split_whitespace).collect();
        format!("{:x}", Sha256::digest(words.join(" ")))
    }

    fn for_postgres(&self) -> String {
        let guards = self.guards.iter().map(Guard::for_postgres);
        dialect::tables(self.tables) + &String::from_iter(guards)
    }

    fn for_sqlite(&self) -> String {
        let guards = self.guards.iter().map(Guard::for_sqlite);
        self.tables.to_owned() + &String::from_iter(guards)
    }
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
    fn known_migrations(&self) -> Vec<Migration> {
        let known = self.migrations.iter().copied();
        #[cfg(feature = "test-hooks")]
        let known = known.chain(trial::migration(self.name));
        known.collect()
    }

    /// Migrates the database to the current version in one transaction.
    ///
    /// # Errors
    /// [`IncompatibleData`], or an error of the database.
    pub async fn migrate(&self, connection: &mut Connection) -> sqlx::Result<()> {
        let mut transaction = connection.begin().await?;
        self.migrate_in(&mut transaction).await?;
        transaction.commit().await
    }

    /// Like [`Schema::migrate`], in a transaction of the caller.
    ///
    /// # Errors
    /// [`IncompatibleData`], or an error of the database.
    pub async fn migrate_in(&self, transaction: &mut Connection) -> sqlx::Result<()> {
        let missing = self.state(transaction).await?.missing;
        create_common_tables(transaction).await?;
        let known = self.known_migrations();
        let applied = known.len().saturating_sub(missing);
        for (number, migration) in (1_u64..).zip(known).skip(applied) {
            let script = if transaction.is_postgres() {
                migration.for_postgres()
            } else {
                migration.for_sqlite()
            };
            transaction.script(&script).await?;
            let record = query(
                "INSERT INTO applied_migrations (name, number, checksum, program) VALUES (?, ?, ?, ?)",
            );
            let record = record.bind(self.name).bind(signed(number));
            let record = record.bind(migration.checksum()).bind(PROGRAM_VERSION);
            record.execute(&mut *transaction).await?;
        }
        Ok(())
    }

    /// Only reads the database.
    ///
    /// # Errors
    /// [`IncompatibleData`], or an error of the database.
    pub async fn state(&self, connection: &mut Connection) -> sqlx::Result<SchemaState> {
        let applied = self.applied_migrations(connection).await?;
        let known = self.known_migrations();
        let newest_known = u64::try_from(known.len()).unwrap_or(u64::MAX);
        if let Some((found, _, program)) = applied.last()
            && *found > newest_known
        {
            let newer = IncompatibleData::NewerSchema {
                name: self.name,
                found: *found,
                known: newest_known,
                program: program.clone(),
            };
            return Err(newer.into());
        }
        for ((_, checksum, _), migration) in applied.iter().zip(&known) {
            if *checksum != migration.checksum() {
                return Err(IncompatibleData::OtherSchema { name: self.name }.into());
            }
        }
        Ok(SchemaState {
            missing: known.len().saturating_sub(applied.len()),
            has_tables: !applied.is_empty(),
        })
    }

    /// The number of the last migration that the database has.
    ///
    /// # Errors
    /// An error of the database.
    pub async fn version(&self, connection: &mut Connection) -> sqlx::Result<u64> {
        let applied = self.applied_migrations(connection).await?;
        Ok(applied.last().map_or(0, |(number, _, _)| *number))
    }

    /// The number and the checksum of each, and the version of Quorate that applied it.
    async fn applied_migrations(
        &self,
        connection: &mut Connection,
    ) -> sqlx::Result<Vec<(u64, String, String)>> {
        // In this order, because another process may create both tables in between.
        let has_probe = has_table(connection, "probe").await?;
        if has_common_tables(connection).await? {
            let select = query_as(
                "SELECT number, checksum, program FROM applied_migrations WHERE name = ? ORDER BY number",
            );
            select.bind(self.name).fetch_all(connection).await
        } else if has_probe {
            // Builds before the first release did not record their migrations.
            Err(IncompatibleData::OtherSchema { name: self.name }.into())
        } else {
            Ok(Vec::new())
        }
    }

    /// In order of their creation, so a table comes after those that it references.
    pub(crate) fn tables(&self) -> Vec<&'static str> {
        let known = self.known_migrations();
        let scripts = known.into_iter().map(|migration| migration.tables);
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
        let forget = query("DELETE FROM applied_migrations WHERE name = ?").bind(self.name);
        forget.execute(&mut *transaction).await?;
        self.migrate_in(&mut transaction).await?;
        transaction.commit().await
    }
}

async fn has_table(connection: &mut Connection, name: &str) -> sqlx::Result<bool> {
    let exists = query_scalar(if connection.is_postgres() {
        // `to_regclass` may miss a table that was created while this transaction waited for its lock.
        "SELECT EXISTS (SELECT 1 FROM pg_tables
             WHERE tablename::TEXT = ? AND schemaname = ANY (current_schemas(FALSE)))"
    } else {
        "SELECT EXISTS (SELECT 1 FROM sqlite_master WHERE type = 'table' AND name = ?)"
    });
    exists.bind(name).fetch_one(connection).await
}

/// The names of PostgreSQL's tables that match a regular expression, such as those of [`Schema::set_aside`].
/// Empty with SQLite, which sets whole files aside.
///
/// # Errors
/// An error of the database.
pub async fn postgres_tables_matching(
    connection: &mut Connection,
    pattern: &str,
) -> sqlx::Result<Vec<String>> {
    if !connection.is_postgres() {
        return Ok(Vec::new());
    }
    let names = query_scalar(
        "SELECT tablename::TEXT FROM pg_tables
         WHERE tablename::TEXT ~ ? AND schemaname = ANY (current_schemas(FALSE))",
    );
    names.bind(pattern).fetch_all(connection).await
}

pub(crate) async fn has_common_tables(connection: &mut Connection) -> sqlx::Result<bool> {
    has_table(connection, "applied_migrations").await
}

/// Creates what all schemas need. Call it in a transaction.
pub(crate) async fn create_common_tables(connection: &mut Connection) -> sqlx::Result<()> {
    if has_common_tables(connection).await? {
        return Ok(());
    }
    let script = if connection.is_postgres() {
        dialect::tables(COMMON_TABLES) + &dialect::tables(POSTGRES_TABLES) + dialect::FUNCTIONS
    } else {
        COMMON_TABLES.to_owned()
    };
    connection.script(&script).await
}
