//! Nothing is saved without a commit, and one process writes at a time.

use std::{pin::pin, time::Duration};

use quorate_database::{Connection, query, query_scalar};
use tokio::time::timeout;

use crate::fixture::{Fixture, insert, names};

/// Long enough for a statement that does not have to wait.
const MOMENT: Duration = Duration::from_millis(300);

#[tokio::test]
async fn only_a_committed_transaction_is_saved() {
    let (fixture, mut connection) = Fixture::migrated().await;
    let mut transaction = connection.begin().await.unwrap();
    insert(&mut transaction, 1, "dropped").await;
    drop(transaction);
    let mut transaction = connection.begin().await.unwrap();
    insert(&mut transaction, 2, "rolled back").await;
    transaction.rollback().await.unwrap();
    let mut transaction = connection.begin().await.unwrap();
    insert(&mut transaction, 3, "committed").await;
    let mut other = fixture.connect().await;
    assert!(names(&mut other).await.is_empty());
    transaction.commit().await.unwrap();
    assert_eq!(names(&mut other).await, ["committed"]);
}

#[tokio::test]
async fn dropped_transaction_of_a_pool_blocks_nobody() {
    let (fixture, mut other) = Fixture::migrated().await;
    let pool = fixture.writer().await;
    let mut transaction = pool.begin().await.unwrap();
    insert(&mut transaction, 1, "dropped").await;
    drop(transaction);
    let mut transaction = other.begin().await.unwrap();
    insert(&mut transaction, 1, "other").await;
    transaction.commit().await.unwrap();

    let insert = |id: i64| query("INSERT INTO things (id, name) VALUES (?, 'pool')").bind(id);
    let duplicate = insert(1).execute(&pool).await.unwrap_err();
    assert!(duplicate.as_database_error().unwrap().is_unique_violation());
    insert(2).execute(&pool).await.unwrap();
    assert_eq!(names(&mut other).await, ["other", "pool"]);
}

#[tokio::test]
async fn cancelled_begin_leaves_no_transaction_open() {
    let (fixture, mut first) = Fixture::migrated().await;
    let mut second = fixture.connect().await;
    let transaction = first.begin().await.unwrap();
    assert!(timeout(MOMENT, second.begin()).await.is_err(), "it waits");
    // Now the database begins the transaction that nobody wants any more.
    transaction.commit().await.unwrap();
    insert(&mut second, 1, "saved").await;
    let mut transaction = first.begin().await.unwrap();
    assert_eq!(names(&mut transaction).await, ["saved"]);
}

#[tokio::test]
async fn concurrent_transactions_lose_no_update() {
    async fn count(connection: &mut Connection) {
        for _ in 0..10 {
            let mut transaction = connection.begin().await.unwrap();
            let last = query_scalar::<i64>("SELECT COALESCE(MAX(id), 0) FROM things");
            let last = last.fetch_one(&mut *transaction).await.unwrap();
            insert(&mut transaction, last + 1, "next").await;
            transaction.commit().await.unwrap();
        }
    }
    let (fixture, mut first) = Fixture::migrated().await;
    let mut second = fixture.connect().await;
    tokio::join!(count(&mut first), count(&mut second));
    assert_eq!(names(&mut first).await.len(), 20);
}

#[tokio::test]
async fn statement_of_a_pool_waits_for_the_transaction_of_another_process() {
    let (fixture, mut other) = Fixture::migrated().await;
    let pool = fixture.writer().await;
    let mut transaction = other.begin().await.unwrap();
    let mut delete = pin!(query("DELETE FROM things").execute(&pool));
    assert!(timeout(MOMENT, &mut delete).await.is_err(), "it waits");
    insert(&mut transaction, 1, "before it").await;
    transaction.commit().await.unwrap();
    assert_eq!(delete.await.unwrap(), 1);
}

#[tokio::test]
async fn reader_sees_one_state_and_blocks_no_writer() {
    let (fixture, mut reader) = Fixture::migrated().await;
    let mut reading = reader.begin_reading().await.unwrap();
    assert!(names(&mut reading).await.is_empty());
    let pool = fixture.writer().await;
    let mut writing = pool.begin().await.unwrap();
    insert(&mut writing, 1, "later").await;
    writing.commit().await.unwrap();
    assert!(names(&mut reading).await.is_empty());
    drop(reading);
    assert_eq!(names(&mut reader).await, ["later"]);
}
