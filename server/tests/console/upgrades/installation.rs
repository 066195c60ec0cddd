//! A data directory with its database, and both as text files.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use quorate_audit_verify::note::SigningKey;
use quorate_control::{Control, Postgres, select_database};
use quorate_database::{private_directory, query_as, query_scalar, replace_file, sqlite};
use quorate_test_base::{
    postgres::{self, PostgresServer, TestDatabase},
    stored::Part,
};
use sqlx::AssertSqlSafe;
use tempfile::TempDir;

const SQLITE_FILES: [(Part, &str); 2] = [
    (Part::Store, "quorate.db"),
    (Part::AuditLog, "quorate-audit.db"),
];
const POSTGRES_DUMP: &str = "database.sql";

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum DatabaseKind {
    Sqlite,
    Postgres,
}

impl DatabaseKind {
    /// The folder of its files in the data of a release.
    pub const fn folder(self) -> &'static str {
        match self {
            Self::Sqlite => "sqlite",
            Self::Postgres => "postgresql",
        }
    }
}

/// Anybody can derive it, so the data of a release needs no file with a private key.
pub fn signing_key() -> SigningKey {
    SigningKey::of_seed("quorate-audit/released-data", [0; 32]).unwrap()
}

pub struct Installation {
    folder: TempDir,
    /// `None` with SQLite.
    database: Option<TestDatabase>,
}

impl Installation {
    /// With the tables of this version, and without rows.
    pub async fn new(kind: DatabaseKind) -> Self {
        let installation = Self::without_tables(kind);
        Control::offline(installation.data()).await.unwrap();
        installation.write_key();
        installation
    }

    /// From the files that [`Installation::dump`] has returned.
    pub async fn load(kind: DatabaseKind, dump: &Path) -> Self {
        let installation = Self::without_tables(kind);
        let data = installation.data();
        let read = |name: &str| fs::read_to_string(dump.join(name)).unwrap();
        if kind == DatabaseKind::Postgres {
            Part::Store.execute(&data, &read(POSTGRES_DUMP)).await;
        } else {
            for (_, name) in SQLITE_FILES {
                let options = sqlite::options(&data.join(name));
                let mut connection = sqlite::connect(&options).await.unwrap();
                let statements = read(&format!("{name}.sql"));
                connection.script(&statements).await.unwrap();
                connection.close().await.unwrap();
            }
        }
        for (name, text) in state_files(dump) {
            replace_file(&data.join(name), text.as_bytes()).unwrap();
        }
        installation.write_key();
        installation
    }

    fn without_tables(kind: DatabaseKind) -> Self {
        let installation = Self {
            folder: tempfile::tempdir().unwrap(),
            database: (kind == DatabaseKind::Postgres)
                .then(|| PostgresServer::shared().create_database()),
        };
        private_directory(&installation.data()).unwrap();
        if let Some(database) = &installation.database {
            let postgres = Postgres::new(&database.url_file);
            select_database(&installation.data(), Some(&postgres)).unwrap();
        }
        installation
    }

    fn write_key(&self) {
        let line = format!("{}\n", signing_key().reveal());
        replace_file(&self.data().join("audit.key"), line.as_bytes()).unwrap();
    }

    pub fn data(&self) -> PathBuf {
        self.folder.path().join("data")
    }

    /// The name and the text of each file.
    pub async fn dump(&self) -> BTreeMap<String, String> {
        let mut files = state_files(&self.data());
        if let Some(database) = &self.database {
            files.insert(POSTGRES_DUMP.to_owned(), pg_dump(database, "--inserts"));
        } else {
            for (part, name) in SQLITE_FILES {
                files.insert(format!("{name}.sql"), dump_sqlite(part, &self.data()).await);
            }
        }
        files
    }

    /// The statements that define all tables, indexes, triggers and functions, each in one line.
    pub async fn definitions(&self) -> Vec<String> {
        let mut text = String::new();
        if let Some(database) = &self.database {
            text = pg_dump(database, "--schema-only");
        } else {
            for (part, _) in SQLITE_FILES {
                let mut connection = part.connect(&self.data()).await;
                let all = query_scalar::<String>(
                    "SELECT sql || ';' FROM sqlite_master WHERE name NOT LIKE 'sqlite%' ORDER BY name",
                );
                text.push_str(&all.fetch_all(&mut connection).await.unwrap().concat());
            }
        }
        let in_one_line = |statement: &str| Vec::from_iter(statement.split_whitespace()).join(" ");
        text.split(';').map(in_one_line).collect()
    }

    /// The checksum and the name of each migration.
    pub async fn migrations(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for (part, _) in SQLITE_FILES {
            let mut connection = part.connect(&self.data()).await;
            let all = query_scalar::<String>(
                "SELECT checksum || '  migration ' || number || ' of the ' || name
                 FROM applied_migrations ORDER BY number",
            );
            lines.extend(all.fetch_all(&mut connection).await.unwrap());
        }
        lines
    }
}

fn state_files(folder: &Path) -> BTreeMap<String, String> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(folder).unwrap() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        if name.ends_with(".json") {
            let text = fs::read_to_string(folder.join(&name)).unwrap();
            files.insert(name, text);
        }
    }
    files
}

fn pg_dump(database: &TestDatabase, option: &str) -> String {
    let mut command = PostgresServer::shared().client("pg_dump");
    command.args([
        "--no-owner",
        "--no-privileges",
        option,
        database.name.as_str(),
    ]);
    let dump = postgres::output(&mut command);
    // Only psql reads them, and they have a random word.
    let is_for_psql =
        |line: &str| line.starts_with("\\restrict ") || line.starts_with("\\unrestrict ");
    let lines: Vec<&str> = dump.lines().filter(|line| !is_for_psql(line)).collect();
    format!("{}\n", lines.join("\n"))
}

/// Like `.dump` of the program `sqlite3`, which the tests would otherwise need.
async fn dump_sqlite(part: Part, directory: &Path) -> String {
    let mut connection = part.connect(directory).await;
    // The triggers come last, because they may refuse rows.
    let objects = query_as::<(String, String, String)>(
        "SELECT type, name, sql FROM sqlite_master WHERE name NOT LIKE 'sqlite%'
         ORDER BY type <> 'table', rowid",
    );
    let objects = objects.fetch_all(&mut connection).await.unwrap();
    let mut statements = Vec::new();
    for (kind, name, definition) in objects {
        statements.push(definition);
        if kind == "table" {
            let values = query_scalar::<String>(
                r#"SELECT group_concat('quote("' || name || '")', ' || '', '' || ') FROM pragma_table_info(?)"#,
            );
            let values = values.bind(name.as_str()).fetch_one(&mut connection);
            let values = values.await.unwrap();
            let select =
                format!("SELECT 'INSERT INTO {name} VALUES (' || {values} || ')' FROM {name}");
            let inserts = query_scalar::<String>(AssertSqlSafe(select));
            statements.extend(inserts.fetch_all(&mut connection).await.unwrap());
        }
    }
    format!("BEGIN;\n{};\nCOMMIT;\n", statements.join(";\n"))
}
