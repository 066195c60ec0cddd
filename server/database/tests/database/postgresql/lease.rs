//! The lock of the active instance.

use std::{
    cell::Cell,
    pin::pin,
    time::{Duration, Instant},
};

use futures::{
    FutureExt as _,
    future::{join, join_all},
};
use quorate_database::{Lease, LeaseState, Postgres, SharedDatabase, query};
use quorate_test_base::{postgres::PostgresServer, wait};
use tokio::{sync::oneshot, time::timeout};

use super::start;
use crate::fixture::{SCHEMA, insert, names};

/// How long a successor waits for an instance that did not stop in order.
const TAKEOVER_WAIT: Duration = Duration::from_secs(5);
const TIMEOUT: Duration = Duration::from_secs(30);

async fn try_acquire(postgres: &Postgres) -> Option<Lease> {
    let connection = postgres.connect().await.unwrap();
    let acquired = Lease::try_acquire(postgres, connection).await;
    acquired.unwrap().ok()
}

async fn active(postgres: &Postgres) -> (Lease, SharedDatabase) {
    let lease = try_acquire(postgres).await.unwrap();
    let shared = SharedDatabase::open(postgres, Some(lease.clone())).await;
    (lease, shared.unwrap())
}

async fn can_write(shared: &SharedDatabase) -> bool {
    let delete = query("DELETE FROM state_files").execute(&shared.write);
    delete.await.is_ok()
}

/// Ends the session that has the lock, and allows no new ones until [`let_in`].
fn shut_out(server: &PostgresServer) {
    server.sql("postgres", "ALTER ROLE quorate NOLOGIN");
    let end = "SELECT pg_terminate_backend(pid, 10000) FROM pg_locks WHERE locktype = 'advisory'";
    assert_eq!(server.sql("postgres", end), "t");
}

fn let_in(server: &PostgresServer) {
    server.sql("postgres", "ALTER ROLE quorate LOGIN");
}

#[tokio::test]
async fn second_instance_is_refused_until_the_release_and_then_does_not_wait() {
    let (_server, _database, postgres) = start();
    let (first, shared) = active(&postgres).await;
    assert!(try_acquire(&postgres).await.is_none());
    assert!(shared.is_active() && can_write(&shared).await);

    first.release().await;
    assert_eq!(first.state(), LeaseState::Released);
    assert!(!shared.is_active() && !can_write(&shared).await);
    let began = Instant::now();
    assert!(try_acquire(&postgres).await.unwrap().is_valid());
    assert!(began.elapsed() < TAKEOVER_WAIT);
}

#[tokio::test]
async fn dropped_transaction_keeps_the_lock_and_saves_nothing() {
    let (_server, _database, postgres) = start();
    let (lease, shared) = active(&postgres).await;
    let mut other = postgres.connect().await.unwrap();
    SCHEMA.migrate(&mut other).await.unwrap();
    let mut transaction = shared.write.begin().await.unwrap();
    insert(&mut transaction, 1, "dropped").await;
    drop(transaction);
    assert!(can_write(&shared).await);
    lease.renew().await.unwrap();
    assert!(names(&mut other).await.is_empty());
}

#[tokio::test]
async fn lost_lock_is_regained_but_the_lease_stays_invalid() {
    let (server, _database, postgres) = start();
    let (lease, shared) = active(&postgres).await;
    shut_out(&server);
    assert!(!can_write(&shared).await, "also before it has noticed");
    let is_lost = |state: &LeaseState| matches!(state, LeaseState::Lost(_));
    wait::for_value("the loss", 30, || async { lease.state() }, is_lost).await;
    assert!(!lease.is_valid());

    let_in(&server);
    timeout(TIMEOUT, lease.ended()).await.unwrap();
    assert_eq!(lease.state(), LeaseState::Regained);
    assert!(can_write(&shared).await, "it may save what it has");
    assert!(!lease.is_valid());
}

#[tokio::test]
async fn successor_waits_until_the_lost_lease_has_ended() {
    let (server, _database, postgres) = start();
    let (first, shared) = active(&postgres).await;
    let standby = postgres.connect().await.unwrap();
    shut_out(&server);
    let began = Instant::now();
    let second = Lease::try_acquire(&postgres, standby).await.unwrap();
    let second = second.ok().unwrap();
    assert!(began.elapsed() >= TAKEOVER_WAIT);
    assert!(second.is_valid(), "it was renewed meanwhile");
    assert!(!first.is_valid());

    let_in(&server);
    timeout(TIMEOUT, first.ended()).await.unwrap();
    assert_eq!(first.state(), LeaseState::Superseded);
    assert!(!can_write(&shared).await);
}

#[tokio::test]
async fn renewal_after_the_last_attempt_restarts_the_wait() {
    let (server, _database, postgres) = start();
    let (first, _shared) = active(&postgres).await;
    let standby = postgres.connect().await.unwrap();
    let refused = Lease::try_acquire(&postgres, standby).await.unwrap();
    let standby = refused.err().unwrap();
    tokio::time::sleep(Duration::from_secs(2)).await;
    let renewed_at = Instant::now();
    first.renew().await.unwrap();
    shut_out(&server);
    let second = Lease::try_acquire(&postgres, standby).await.unwrap();
    assert!(second.is_ok() && renewed_at.elapsed() >= TAKEOVER_WAIT);
}

#[tokio::test]
async fn work_does_not_continue_after_the_process_was_frozen() {
    let (_server, _database, postgres) = start();
    let lease = try_acquire(&postgres).await.unwrap();
    assert_eq!(lease.while_valid(async { 7 }).await, Some(7));
    let (connected, connecting) = oneshot::channel();
    let mut work = pin!(lease.while_valid(connecting));
    assert!(work.as_mut().now_or_never().is_none());
    // This blocks the only thread, and so the renewals, for as long as a lease is valid.
    std::thread::sleep(Duration::from_secs(4));
    connected.send(()).unwrap();
    assert_eq!(lease.state(), LeaseState::Held, "it has noticed nothing");
    assert!(work.await.is_none());
}

#[tokio::test]
async fn renewal_does_not_wait_for_all_writers() {
    let (_server, _database, postgres) = start();
    let (lease, shared) = active(&postgres).await;
    let written = Cell::new(0);
    let write = || async {
        let mut connection = shared.write.acquire().await.unwrap();
        connection.script("SELECT pg_sleep(0.05)").await.unwrap();
        written.set(written.get() + 1);
    };
    let renewal = async {
        lease.renew().await.unwrap();
        written.get()
    };
    let (_, before) = join(join_all((0..10).map(|_| write())), renewal).await;
    assert!(before <= 2, "it waited for {before} writers");
}

#[tokio::test]
async fn late_error_of_a_cancelled_statement_keeps_the_lock() {
    let (_server, _database, postgres) = start();
    let (lease, shared) = active(&postgres).await;
    let mut transaction = shared.write.begin().await.unwrap();
    let failing = transaction.script("SELECT pg_sleep(0.5); SELECT 1 / 0");
    assert!(timeout(Duration::from_millis(50), failing).await.is_err());
    drop(transaction);
    lease.renew().await.unwrap();
}
