//! A small schema in the database of this run of the tests.

use std::{path::PathBuf, sync::Arc};

use quorate_database::{
    Connection, Guard, Migration, Pool, Postgres, Reserve, Schema, query, query_scalar, sqlite,
};
use quorate_test_base::stored::{data_directory, shared_database};
use tempfile::TempDir;

pub const SCHEMA: Schema = Schema {
    name: "test",
    migrations: &[FIRST],
};

pub const FIRST: Migration = Migration {
    tables: "
        CREATE TABLE things (id INTEGER PRIMARY KEY, number INTEGER, name TEXT, bytes BLOB) STRICT;
        CREATE INDEX things_by_name ON things (name);
        CREATE TABLE log (seq INTEGER PRIMARY KEY) STRICT;",
    guards: &[
        Guard {
            name: "log_has_no_gaps",
            event: "INSERT",
            table: "log",
            when: "NEW.seq <> (SELECT COALESCE(MAX(seq), 0) + 1 FROM log)",
            message: "no gaps",
        },
        Guard {
            name: "log_never_changes",
            event: "UPDATE",
            table: "log",
            when: "TRUE",
            message: "no changes",
        },
        Guard {
            name: "log_keeps_all_but_the_first",
            event: "DELETE",
            table: "log",
            when: "OLD.seq > 1",
            message: "no removals",
        },
    ],
};

pub struct Fixture {
    pub directory: TempDir,
}

impl Fixture {
    pub fn empty() -> Self {
        let directory = data_directory();
        Self { directory }
    }

    /// With the tables of [`SCHEMA`].
    pub async fn migrated() -> (Self, Connection) {
        let fixture = Self::empty();
        let mut connection = fixture.connect().await;
        SCHEMA.migrate(&mut connection).await.unwrap();
        (fixture, connection)
    }

    fn file(&self) -> PathBuf {
        self.directory.path().join("test.db")
    }

    /// Like that of another process.
    pub async fn connect(&self) -> Connection {
        let connection = match Postgres::of(self.directory.path()).unwrap() {
            Some(postgres) => postgres.connect().await,
            None => sqlite::connect(&sqlite::options(&self.file())).await,
        };
        connection.unwrap()
    }

    pub async fn writer(&self) -> Pool {
        let reserve = Arc::new(Reserve::of(self.directory.path()));
        match shared_database(self.directory.path()).await {
            Some(shared) => shared.write,
            None => sqlite::writer(&self.file(), reserve).await.unwrap(),
        }
    }
}

pub async fn insert(connection: &mut Connection, id: i64, name: &str) {
    let insert = query("INSERT INTO things (id, name) VALUES (?, ?)");
    let changed = insert.bind(id).bind(name).execute(connection).await;
    assert_eq!(changed.unwrap(), 1);
}

pub async fn names(connection: &mut Connection) -> Vec<String> {
    let names = query_scalar("SELECT name FROM things ORDER BY name");
    names.fetch_all(connection).await.unwrap()
}

/// The cause of an expected error.
#[track_caller]
pub fn refusal<T>(result: sqlx::Result<T>) -> String {
    match result {
        Ok(_) => panic!("it was not refused"),
        Err(error) => quorate_database::cause(&error),
    }
}

/// Most locales would sort them in another order.
pub async fn assert_texts_sort_by_bytes(connection: &mut Connection) {
    let sorted = ["B", "Z", "a", "a-z", "a/b", "a0", "b", "ä"];
    for (id, name) in (1..).zip(sorted.into_iter().rev()) {
        insert(connection, id, name).await;
    }
    assert_eq!(names(connection).await, sorted);
    let range = "SELECT name FROM things WHERE name > ?1 || '/' AND name < ?1 || '0'";
    let found = query_scalar::<String>(range)
        .bind("a")
        .fetch_all(connection);
    assert_eq!(found.await.unwrap(), ["a/b"]);
}
