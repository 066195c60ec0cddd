//! Reads and changes the state of an installation behind Quorate's back, in whichever database it is.

use std::{fs, path::Path};

use quorate_database::{
    Connection, Postgres, SharedDatabase, StateFiles, query_as, query_scalar, sqlite,
};
use sqlx::AssertSqlSafe;
use tempfile::TempDir;

use crate::postgres;

const AUDIT_TABLES: [&str; 10] = [
    "acknowledgements",
    "blocks",
    "checkpoints",
    "copies",
    "entries",
    "holds",
    "keys",
    "leaves",
    "people",
    "removals",
];

/// SQLite has a file for each.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Part {
    Store,
    AuditLog,
}

impl Part {
    fn file(self) -> &'static str {
        match self {
            Self::Store => "quorate.db",
            Self::AuditLog => "quorate-audit.db",
        }
    }

    fn of(table: &str) -> Self {
        if AUDIT_TABLES.contains(&table) {
            Self::AuditLog
        } else {
            Self::Store
        }
    }

    pub async fn connect(self, directory: &Path) -> Connection {
        let connection = match Postgres::of(directory).unwrap() {
            Some(postgres) => postgres.connect().await,
            None => {
                let options = sqlite::options(&directory.join(self.file()));
                sqlite::connect(&options.create_if_missing(false)).await
            }
        };
        connection.unwrap()
    }

    /// Panics if a statement fails.
    pub async fn execute(self, directory: &Path, statements: &str) {
        let mut connection = self.connect(directory).await;
        connection.script(statements).await.unwrap();
        connection.close().await.unwrap();
    }

    /// Whether `word` is in SQLite's files, or in a row in PostgreSQL.
    pub async fn contains(self, directory: &Path, word: &str) -> bool {
        let mut contents: Vec<Vec<u8>> = Vec::new();
        if is_postgres(directory) {
            let mut connection = self.connect(directory).await;
            let columns = query_as::<(String, String)>(
                "SELECT table_name::TEXT, column_name::TEXT FROM information_schema.columns
                 WHERE table_schema = 'public' AND data_type IN ('text', 'bytea')",
            );
            let columns = columns.fetch_all(&mut connection).await.unwrap();
            for (table, column) in columns.iter().filter(|column| Self::of(&column.0) == self) {
                let select = format!(r#"SELECT "{column}" FROM {table}"#);
                let values = query_scalar::<Option<Vec<u8>>>(AssertSqlSafe(select));
                let values = values.fetch_all(&mut connection).await.unwrap();
                contents.extend(values.into_iter().flatten());
            }
        } else {
            let files =
                ["", "-wal"].map(|suffix| directory.join(format!("{}{suffix}", self.file())));
            contents.extend(files.iter().filter_map(|file| fs::read(file).ok()));
        }
        assert!(!contents.is_empty(), "nothing is stored");
        let has_word = |bytes: &Vec<u8>| {
            bytes
                .windows(word.len())
                .any(|window| window == word.as_bytes())
        };
        contents.iter().any(has_word)
    }
}

/// An empty data directory with the database of this run of the tests.
pub fn data_directory() -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    postgres::attach_if_selected(directory.path());
    directory
}

fn is_postgres(directory: &Path) -> bool {
    Postgres::pointer(directory).exists()
}

/// The connections of a command; `None` with SQLite.
pub async fn shared_database(directory: &Path) -> Option<SharedDatabase> {
    let postgres = Postgres::of(directory).unwrap()?;
    Some(SharedDatabase::open(&postgres, None).await.unwrap())
}

pub async fn state_files(directory: &Path) -> StateFiles {
    StateFiles::new(directory, shared_database(directory).await)
}

/// Changes the audit log like an attacker who controls the machine and the database: its triggers are
/// dropped first, and so is the checkpoint that the instance keeps for itself.
pub async fn attack(directory: &Path, statements: &str) {
    let drops = if is_postgres(directory) {
        "SELECT 'DROP TRIGGER ' || tgname::TEXT || ' ON ' || tgrelid::regclass::TEXT
             FROM pg_trigger WHERE NOT tgisinternal"
    } else {
        "SELECT 'DROP TRIGGER ' || name FROM sqlite_master WHERE type = 'trigger'"
    };
    let mut connection = Part::AuditLog.connect(directory).await;
    let drops = query_scalar::<String>(drops).fetch_all(&mut connection);
    for statement in drops.await.unwrap() {
        connection.script(&statement).await.unwrap();
    }
    connection.script(statements).await.unwrap();
    connection.close().await.unwrap();
    let _only_with_postgres = fs::remove_file(directory.join("audit-checkpoint.json"));
}

/// Makes every `INSERT`, `UPDATE` or `DELETE` of a row in `table` fail as on a full disk, until [`accept`].
pub async fn refuse(directory: &Path, event: &str, table: &str) {
    const MESSAGE: &str = "database or disk is full";
    let trigger = format!("CREATE TRIGGER refusal BEFORE {event} ON {table} FOR EACH ROW");
    let create = if is_postgres(directory) {
        format!(
            "CREATE FUNCTION refusal() RETURNS trigger LANGUAGE plpgsql
                 AS $$ BEGIN RAISE EXCEPTION '{MESSAGE}'; END $$;
             {trigger} EXECUTE FUNCTION refusal()"
        )
    } else {
        format!("{trigger} BEGIN SELECT RAISE(ABORT, '{MESSAGE}'); END")
    };
    Part::of(table).execute(directory, &create).await;
}

pub async fn accept(directory: &Path, table: &str) {
    let statement = if is_postgres(directory) {
        "DROP FUNCTION refusal CASCADE"
    } else {
        "DROP TRIGGER refusal"
    };
    Part::of(table).execute(directory, statement).await;
}

/// SQL for these bytes.
pub fn literal(bytes: &[u8]) -> String {
    let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    if postgres::is_selected() {
        format!("decode('{hex}', 'hex')")
    } else {
        format!("x'{hex}'")
    }
}

/// SQL that replaces a text in the audit entry `seq`.
pub fn edit_entry(seq: u64, from: &str, to: &str) -> String {
    let edited = if postgres::is_selected() {
        format!("convert_to(replace(convert_from(bytes, 'UTF8'), '{from}', '{to}'), 'UTF8')")
    } else {
        format!("CAST(replace(bytes, '{from}', '{to}') AS BLOB)")
    };
    format!("UPDATE entries SET bytes = {edited} WHERE seq = {seq}")
}
