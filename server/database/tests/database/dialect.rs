//! What statements may use beyond the standard.

use quorate_database::{QueryBuilder, TextList, Value, query, query_as, query_scalar};
use quorate_test_base::postgres;

use crate::fixture::{Fixture, insert};

#[tokio::test]
async fn placeholders_count_or_have_numbers() {
    let (_fixture, mut connection) = Fixture::migrated().await;
    let numbered = query_as::<(String, i64, String)>("SELECT ?2, ?1, ?2");
    let row = numbered.bind(7_i64).bind("b").fetch_one(&mut connection);
    assert_eq!(row.await.unwrap(), ("b".to_owned(), 7, "b".to_owned()));

    let mut insert = QueryBuilder::new("INSERT INTO things (id, number)");
    insert.push_rows((1..=12).map(|id| [id, id * 10].map(|number| Value::Integer(Some(number)))));
    assert_eq!(insert.build().execute(&mut connection).await.unwrap(), 12);
    let mut select = QueryBuilder::new("SELECT number FROM things WHERE id IN ");
    select
        .push_list([2_i64, 11, 12])
        .push(" ORDER BY id LIMIT ");
    select.push_bind(2_u32);
    let found = select
        .build_query_scalar::<i64>()
        .fetch_all(&mut connection);
    assert_eq!(found.await.unwrap(), [20, 110]);
}

#[tokio::test]
async fn json_each_lists_texts_next_to_an_index_hint() {
    let (_fixture, mut connection) = Fixture::migrated().await;
    for (id, name) in (1..).zip(["a", "b\"", "c"]) {
        insert(&mut connection, id, name).await;
    }
    for (names, ids) in [(vec!["b\"", "c", "d"], vec![2, 3]), (vec![], vec![])] {
        let select = query_scalar::<i64>(
            "SELECT id FROM things INDEXED BY things_by_name
             WHERE name IN (SELECT value FROM json_each(?)) ORDER BY id",
        );
        let found = select.bind(TextList(&names)).fetch_all(&mut connection);
        assert_eq!(found.await.unwrap(), ids);
    }
}

#[tokio::test]
async fn instr_finds_texts_and_bytes_and_lower_changes_only_ascii() {
    let (_fixture, mut connection) = Fixture::migrated().await;
    let select = query_as::<(i64, i64, i64, String)>(
        "SELECT instr(?1, 'b%'), instr(?1, 'b_'), instr(?2, ?3), lower(?1)",
    );
    let select = select.bind("ÄAb%").bind(vec![0_u8, 255, 7]);
    let row = select.bind(vec![255_u8, 7]).fetch_one(&mut connection);
    assert_eq!(row.await.unwrap(), (3, 0, 2, "Äab%".to_owned()));
}

#[tokio::test]
async fn json_extract_reads_bytes_also_next_to_a_nul_character() {
    let (_fixture, mut connection) = Fixture::migrated().await;
    let document = br#"{"text":"a\u0000b","path":"c:\\u0000","actor":{"name":"ada"}}"#;
    let insert = query("INSERT INTO things (id, bytes) VALUES (1, ?)").bind(document.to_vec());
    insert.execute(&mut connection).await.unwrap();
    let select = query_as::<(String, Option<String>)>(
        "SELECT json_extract(bytes, '$.actor.name'), json_extract(bytes, '$.absent') FROM things",
    );
    let row = select.fetch_one(&mut connection).await.unwrap();
    assert_eq!(row, ("ada".to_owned(), None));
}

#[tokio::test]
async fn preparing_finds_mistakes_and_runs_nothing() {
    let (_fixture, mut connection) = Fixture::migrated().await;
    connection
        .prepare("INSERT INTO things (id) VALUES (1)")
        .await
        .unwrap();
    insert(&mut connection, 1, "a").await;
    assert!(
        connection
            .prepare("SELECT absent FROM things")
            .await
            .is_err()
    );
    for only_sqlite in [
        "INSERT OR REPLACE INTO things (id) VALUES (?)",
        "SELECT id FROM things WHERE ?",
        "SELECT SUM(number) FROM things",
    ] {
        let is_refused = connection.prepare(only_sqlite).await.is_err();
        assert_eq!(is_refused, postgres::is_selected(), "{only_sqlite}");
    }
}
