//! Values come back as they were bound.

use quorate_database::{Document, SqlRow, query, query_as, query_scalar};
use quorate_test_base::stored::state_files;

use crate::fixture::{Fixture, assert_texts_sort_by_bytes, insert, refusal};

type Thing = (i64, Option<i64>, Option<String>, Option<Vec<u8>>);

#[tokio::test]
async fn extreme_empty_and_missing_values_stay_distinct() {
    let (_fixture, mut connection) = Fixture::migrated().await;
    let text = "'; -- ? $1 \\ 共识 🗳".to_owned();
    let things: Vec<Thing> = vec![
        // First, because PostgreSQL keeps the types of a statement's first values.
        (1, None, None, None),
        (2, Some(0), Some(String::new()), Some(Vec::new())),
        (3, Some(i64::MIN), Some(text), Some((0..=255).collect())),
        (i64::MAX, Some(i64::MAX), Some("7".to_owned()), None),
    ];
    for (id, number, name, bytes) in &things {
        let insert = query("INSERT INTO things VALUES (?, ?, ?, ?)").bind(id);
        let insert = insert.bind(number).bind(name).bind(bytes);
        insert.execute(&mut connection).await.unwrap();
    }
    let stored = query_as::<Thing>("SELECT * FROM things ORDER BY id").fetch_all(&mut connection);
    assert_eq!(stored.await.unwrap(), things);
}

#[tokio::test]
async fn booleans_and_counts_are_integers() {
    let (_fixture, mut connection) = Fixture::migrated().await;
    let insert = query("INSERT INTO things (id, number) VALUES (1, ?), (2, ?)");
    let changed = insert.bind(true).bind(false).execute(&mut connection);
    assert_eq!(changed.await.unwrap(), 2);
    let select = query_as::<(bool, bool, u64, i64, bool)>(
        "SELECT MAX(number), MIN(number), COUNT(*), 7, EXISTS (SELECT 1 FROM log) FROM things",
    );
    let row = select.fetch_one(&mut connection).await.unwrap();
    assert_eq!(row, (true, false, 2, 7, false));
}

#[tokio::test]
async fn nul_character_neither_fails_nor_ends_a_text() {
    let (_fixture, mut connection) = Fixture::migrated().await;
    insert(&mut connection, 1, "ada").await;
    insert(&mut connection, 2, "ada\0min").await;
    for (name, id) in [("ada", 1), ("ada\0min", 2)] {
        let found = query_scalar::<i64>("SELECT id FROM things WHERE name = ?").bind(name);
        assert_eq!(found.fetch_all(&mut connection).await.unwrap(), [id]);
    }
    let update = "UPDATE things SET name = ? WHERE id = 1 RETURNING name";
    let update = query_scalar::<String>(update).bind("ada\0min".to_owned().encode().unwrap());
    let stored = String::decode(update.fetch_one(&mut connection).await.unwrap()).unwrap();
    assert_eq!(stored, "ada\0min");
}

#[tokio::test]
async fn texts_sort_by_bytes() {
    let (_fixture, mut connection) = Fixture::migrated().await;
    assert_texts_sort_by_bytes(&mut connection).await;
}

#[tokio::test]
async fn wrong_type_names_the_column_and_not_the_value() {
    let (_fixture, mut connection) = Fixture::migrated().await;
    insert(&mut connection, 1, "hunter2").await;
    let row = query_as::<SqlRow>("SELECT * FROM things").fetch_one(&mut connection);
    let row = row.await.unwrap();
    let error = refusal(row.get::<i64>("name"));
    assert!(
        error.contains("name") && !error.contains("hunter2"),
        "{error}"
    );
    assert!(row.get::<i64>("number").is_err(), "NULL is not 0");
    assert!(row.get::<Option<i64>>("absent").is_err());
}

#[tokio::test]
async fn state_file_is_replaced_and_seen_by_another_process() {
    let fixture = Fixture::migrated().await.0;
    let directory = fixture.directory.path();
    let (first, second) = (state_files(directory).await, state_files(directory).await);
    assert_eq!(second.read("a.json").await.unwrap(), None);
    for content in [b"a long one".to_vec(), vec![0, 255], Vec::new()] {
        first.write("a.json", content.clone()).await.unwrap();
        assert_eq!(second.read("a.json").await.unwrap(), Some(content));
    }
    assert_eq!(second.read("b.json").await.unwrap(), None);
    // Another instance has another directory.
    let is_shared = quorate_test_base::postgres::is_selected();
    assert_eq!(directory.join("a.json").exists(), !is_shared);
}

impl Document<Fixture> for String {
    const NAME: &'static str = "note";
    const VERSION: u32 = 2;
}

#[test]
fn documents_need_a_known_version() {
    assert_eq!(
        "a".to_owned().encode().unwrap(),
        r#"{"version":2,"data":"a"}"#
    );
    assert_eq!(String::decode(r#"{"version":1,"data":"a"}"#).unwrap(), "a");
    for damaged in [r#""a""#, r#"{"data":"a"}"#, r#"{"version":2,"data":7}"#] {
        assert!(String::decode(damaged).is_err(), "{damaged}");
    }
    for newer in [r#"{"version":3,"data":"a"}"#, r#"{"version":3,"data":7}"#] {
        assert_eq!(
            String::decode(newer).unwrap_err().to_string(),
            "a newer version of Quorate saved this data (note, version 3). This one reads up to version 2"
        );
    }
}
