//! Measures durable intents on SQLite and on PostgreSQL, and prints a table. `cargo xtask bench audit-rate`
//! runs it. `TMPDIR` selects the disk.
#![allow(clippy::print_stdout, clippy::unwrap_used)]

use std::{
    fs::File,
    os::unix::fs::FileExt as _,
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use quorate_audit_log::{AUDIT_FILE, Draft, Log, Signing, reading};
use quorate_clock::Clock;
use quorate_database::{
    Lease, Pool, Postgres, Reserve, SharedDatabase, private_directory, query_as, query_scalar,
    sqlite,
};
use quorate_model::{
    Actor, AuthMethod, Source,
    audit::{AuditAction, EntryKind},
};
use quorate_test_base::postgres::PostgresServer;
use tokio_util::sync::CancellationToken;

/// The fixture turns these off for tests.
const POSTGRESQL_DEFAULTS: &str = "fsync = on
shared_buffers = 128MB
autovacuum = on
jit = on";
const RUN_FOR: Duration = Duration::from_secs(5);
const MANY_WRITERS: u32 = 64;
/// Between the intents of a writer that finds the log idle.
const PAUSE: Duration = Duration::from_millis(10);
/// A session publishes its statistics with its next statement, at the latest the renewal of the lease.
const STATISTICS_DELAY: Duration = Duration::from_secs(3);

/// The time of each write of one run.
struct Run {
    sorted: Vec<Duration>,
    elapsed: Duration,
}

impl Run {
    fn since(began: Instant, mut times: Vec<Duration>) -> Self {
        let elapsed = began.elapsed();
        times.sort_unstable();
        Self {
            sorted: times,
            elapsed,
        }
    }

    fn count(&self) -> u32 {
        u32::try_from(self.sorted.len()).unwrap()
    }

    fn print(&self, name: &str) {
        let rate = f64::from(self.count()) / self.elapsed.as_secs_f64();
        let [median, p99] = [50, 99].map(|percent| {
            let time = self.sorted[self.sorted.len() * percent / 100];
            time.as_secs_f64() * 1e3
        });
        println!("| {name} | {rate:.0} | {median:.1} / {p99:.1} ms |");
    }
}

/// The intent of a person, whose identity the log encrypts.
fn draft(writer: u32) -> Draft {
    let actor = Actor {
        issuer: "local".to_owned(),
        subject: format!("01930f2a-7c1e-7d3a-9f00-{writer:012}"),
        name: format!("operator-{writer}"),
        means: AuthMethod::Password,
    };
    let source = Source {
        peer: Some(format!("10.0.{writer}.7")),
        user_agent: Some("Mozilla/5.0 (X11; Linux x86_64)".to_owned()),
        request_id: Some("01930f2a-7c1e-7d3a-9f00-5f2c9d0e1b7a".to_owned()),
        session: Some("5f2c9d0e1b7a4c33".to_owned()),
        ..Source::default()
    };
    let text = "Promote node-4 to voter.";
    let mut draft = Draft::new(EntryKind::Intent, AuditAction::Promote, actor, source, text);
    draft.cluster = Some("vault-eu".into());
    draft.reason = Some("A voter for the third region. ".repeat(8));
    draft
}

/// Each writer waits until its intent is durable, and then for `pause`.
async fn write(log: &Log, writers: u32, pause: Option<Duration>) -> Run {
    let (before, began) = (reading::size(log).await.unwrap(), Instant::now());
    let tasks = (0..writers).map(|writer| {
        let (log, draft) = (log.clone(), draft(writer));
        tokio::spawn(async move {
            let mut times = Vec::new();
            while began.elapsed() < RUN_FOR {
                let asked = Instant::now();
                log.begin(draft.clone()).await.unwrap();
                times.push(asked.elapsed());
                if let Some(pause) = pause {
                    tokio::time::sleep(pause).await;
                }
            }
            times
        })
    });
    let times = futures::future::try_join_all(tasks).await.unwrap();
    let run = Run::since(began, times.concat());
    let stored = reading::size(log).await.unwrap() - before;
    assert_eq!(stored, u64::from(run.count()), "stored entries");
    run
}

/// Opens the log as a server does.
async fn open(directory: &Path, database: Option<SharedDatabase>) -> Log {
    private_directory(directory).unwrap();
    let (clock, reserve) = (Arc::new(Clock::new()), Arc::new(Reserve::of(directory)));
    let stopping = CancellationToken::new();
    let log = Log::open(
        directory,
        database,
        clock,
        reserve,
        stopping,
        Signing::EverySecond,
    );
    log.await.unwrap()
}

/// Prints the rows of one database. Returns the number of intents that had a commit of their own.
async fn measure(name: &str, log: &Log) -> u32 {
    let idle = write(log, 1, Some(PAUSE)).await;
    idle.print(&format!("{name}, 1 writer with pauses"));
    let one = write(log, 1, None).await;
    one.print(&format!("{name}, 1 writer"));
    let many = write(log, MANY_WRITERS, None).await;
    many.print(&format!("{name}, {MANY_WRITERS} writers"));
    idle.count() + one.count()
}

/// No database commits faster than this.
fn measure_disk(folder: &Path) {
    let file = File::create(folder.join("page")).unwrap();
    let (began, mut times) = (Instant::now(), Vec::new());
    while began.elapsed() < RUN_FOR {
        let asked = Instant::now();
        file.write_all_at(&[b'x'; 4096], 0).unwrap();
        file.sync_data().unwrap();
        times.push(asked.elapsed());
    }
    Run::since(began, times).print("the disk alone: write 4 KiB and sync");
}

async fn require_full_sync(directory: &Path) {
    const FULL: i64 = 2;
    let options = sqlite::options(&directory.join(AUDIT_FILE));
    let mut connection = sqlite::connect(&options).await.unwrap();
    let level = query_scalar::<i64>("PRAGMA synchronous");
    let level = level.fetch_one(&mut connection).await.unwrap();
    assert_eq!(level, FULL, "SQLite must sync every commit");
    connection.close().await.unwrap();
}

/// The version of PostgreSQL, and how often it has synced its write-ahead log. With `fsync = off`, it never does.
async fn version_and_syncs(read: &Pool) -> (String, u64) {
    tokio::time::sleep(STATISTICS_DELAY).await;
    let row = query_as("SELECT current_setting('server_version'), wal_sync FROM pg_stat_wal");
    row.fetch_one(read).await.unwrap()
}

async fn measure_postgres(directory: &Path, postgres: &Postgres) {
    let connection = postgres.connect().await.unwrap();
    let lease = Lease::try_acquire(postgres, connection).await.unwrap().ok();
    assert!(lease.is_some(), "another instance uses this database");
    let database = SharedDatabase::open(postgres, lease).await.unwrap();
    let log = open(directory, Some(database.clone())).await;
    let (_, before) = version_and_syncs(&database.read).await;
    let commits = measure("PostgreSQL", &log).await;
    let (version, after) = version_and_syncs(&database.read).await;
    let syncs = after - before;
    println!("\nPostgreSQL {version} synced {syncs} times. Single writers had {commits} commits.");
    assert!(
        syncs >= u64::from(commits),
        "PostgreSQL must sync every commit"
    );
}

#[tokio::main]
async fn main() {
    let server = PostgresServer::new();
    server.stop("fast");
    server.configure(POSTGRESQL_DEFAULTS);
    server.start();
    let (temporary, database) = (tempfile::tempdir().unwrap(), server.create_database());
    let folder = temporary.path();
    println!("| durable audit entries | a second | wait for one: median / p99 |");
    println!("| --- | --- | --- |");
    measure_disk(folder);
    let directory = folder.join("sqlite");
    let log = open(&directory, None).await;
    require_full_sync(&directory).await;
    measure("SQLite", &log).await;
    measure_postgres(
        &folder.join("postgresql"),
        &Postgres::new(&database.url_file),
    )
    .await;
}
