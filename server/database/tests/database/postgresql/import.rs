//! From SQLite to PostgreSQL.

use std::path::Path;

use quorate_database::{Connection, import, query_as, sqlite};

use super::start;
use crate::fixture::{SCHEMA, refusal};

type Thing = (i64, Option<i64>, Option<String>, Option<Vec<u8>>);

/// More rows than one statement copies, and a log without its first row.
async fn source(file: &Path) -> Connection {
    let mut source = sqlite::connect(&sqlite::options(file)).await.unwrap();
    SCHEMA.migrate(&mut source).await.unwrap();
    let fill = "
        WITH RECURSIVE numbers (n) AS (SELECT -5 UNION ALL SELECT n + 1 FROM numbers WHERE n < 594)
        INSERT INTO things SELECT n, iif(n % 2, n, NULL), iif(n % 3, 'ä' || n, NULL),
            iif(n % 5, randomblob(9), NULL) FROM numbers;
        INSERT INTO log VALUES (1), (2), (3);
        DELETE FROM log WHERE seq = 1";
    source.script(fill).await.unwrap();
    source
}

async fn things(connection: &mut Connection) -> Vec<Thing> {
    let all = query_as("SELECT * FROM things ORDER BY id").fetch_all(connection);
    all.await.unwrap()
}

#[tokio::test]
async fn copies_every_row_once_and_keeps_the_guards() {
    let (_server, _database, postgres) = start();
    let folder = tempfile::tempdir().unwrap();
    let mut sources = [(&SCHEMA, source(&folder.path().join("a.db")).await)];
    let mut target = postgres.connect().await.unwrap();
    let mut reported = Vec::new();
    let report = |table: &str, rows: u64| reported.push(format!("{table} {rows}"));
    import(&mut sources, &mut target, report).await.unwrap();
    assert_eq!(reported, ["things 600", "log 2"]);
    assert_eq!(
        refusal(target.script("DELETE FROM log").await),
        "no removals"
    );
    target.script("INSERT INTO log VALUES (4)").await.unwrap();

    let error = refusal(import(&mut sources, &mut target, |_, _| {}).await);
    assert!(error.contains("Use an empty database"), "{error}");
    assert_eq!(things(&mut target).await, things(&mut sources[0].1).await);
}

#[tokio::test]
async fn failed_import_leaves_the_database_empty() {
    let (server, database, postgres) = start();
    let folder = tempfile::tempdir().unwrap();
    let mut damaged = source(&folder.path().join("a.db")).await;
    damaged.script("DROP TABLE log").await.unwrap();
    let mut target = postgres.connect().await.unwrap();
    let mut sources = [(&SCHEMA, damaged)];
    let error = refusal(import(&mut sources, &mut target, |_, _| {}).await);
    assert!(error.contains("no such table"), "{error}");
    assert_eq!(SCHEMA.version(&mut target).await.unwrap(), 0);
    let tables = "SELECT COUNT(*) FROM pg_tables WHERE schemaname = 'public'";
    assert_eq!(server.sql(&database.name, tables), "0");
}
