//! Migrations and guards.

use quorate_database::{Migration, Schema, probe, query_scalar};

use crate::fixture::{FIRST, Fixture, SCHEMA, insert, names, refusal};

const fn migration(tables: &'static str) -> Migration {
    let guards = &[];
    Migration { tables, guards }
}

const NEWER: Schema = Schema {
    migrations: &[FIRST, migration("UPDATE things SET name = name || '+';")],
    ..SCHEMA
};

const BROKEN: Schema = Schema {
    migrations: &[FIRST, migration("DELETE FROM things; DELETE FROM absent;")],
    ..SCHEMA
};

#[tokio::test]
async fn each_migration_runs_once_and_an_older_program_is_refused() {
    let (_fixture, mut connection) = Fixture::migrated().await;
    insert(&mut connection, 1, "a").await;
    for _ in 0..2 {
        NEWER.migrate(&mut connection).await.unwrap();
    }
    assert_eq!(names(&mut connection).await, ["a+"]);
    let error = refusal(SCHEMA.migrate(&mut connection).await);
    assert!(error.contains("a newer version of Quorate"), "{error}");
    assert_eq!(SCHEMA.version(&mut connection).await.unwrap(), 2);
}

#[tokio::test]
async fn edited_migration_is_refused() {
    const EDITED: Schema = Schema {
        migrations: &[Migration {
            guards: &[],
            ..FIRST
        }],
        ..SCHEMA
    };
    let (_fixture, mut connection) = Fixture::migrated().await;
    let error = refusal(EDITED.migrate(&mut connection).await);
    assert!(error.contains("a development build"), "{error}");
}

#[tokio::test]
async fn tables_without_a_record_are_refused() {
    let (_fixture, mut connection) = Fixture::migrated().await;
    let forget = connection.script("DROP TABLE applied_migrations");
    forget.await.unwrap();
    let error = refusal(SCHEMA.migrate(&mut connection).await);
    assert!(error.contains("a development build"), "{error}");
}

#[tokio::test]
async fn failed_migration_changes_nothing() {
    let (_fixture, mut connection) = Fixture::migrated().await;
    insert(&mut connection, 1, "a").await;
    assert!(refusal(BROKEN.migrate(&mut connection).await).contains("absent"));
    assert_eq!(names(&mut connection).await, ["a"]);
    assert_eq!(SCHEMA.version(&mut connection).await.unwrap(), 1);
}

#[tokio::test]
async fn two_processes_migrate_an_empty_database_at_once() {
    let fixture = Fixture::empty();
    let (mut first, mut second) = (fixture.connect().await, fixture.connect().await);
    assert_eq!(NEWER.version(&mut second).await.unwrap(), 0);
    tokio::try_join!(NEWER.migrate(&mut first), NEWER.migrate(&mut second)).unwrap();
    assert_eq!(NEWER.version(&mut second).await.unwrap(), 2);
    probe(&mut first).await.unwrap();
}

#[tokio::test]
async fn guards_refuse_only_what_their_condition_names() {
    let (_fixture, mut connection) = Fixture::migrated().await;
    let fill = "INSERT INTO log VALUES (1); INSERT INTO log VALUES (2), (3)";
    connection.script(fill).await.unwrap();
    let mut attacks = vec![
        ("INSERT INTO log VALUES (5)", "no gaps"),
        ("UPDATE log SET seq = 4 WHERE seq = 3", "no changes"),
        ("DELETE FROM log", "no removals"),
    ];
    // SQLite has no such statement.
    if quorate_test_base::postgres::is_selected() {
        attacks.push(("TRUNCATE log", "no removals"));
    }
    for (attack, message) in attacks {
        assert_eq!(refusal(connection.script(attack).await), message);
    }
    let allowed = connection.script("DELETE FROM log WHERE seq = 1");
    allowed.await.unwrap();
    let left = query_scalar::<i64>("SELECT seq FROM log ORDER BY seq").fetch_all(&mut connection);
    assert_eq!(left.await.unwrap(), [2, 3]);
}
