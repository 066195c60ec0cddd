//! A year of hourly snapshots of 20 clusters: copies of the rows that one real snapshot left.

use std::path::Path;

use quorate_model::Timestamp;
use sqlx::{
    AssertSqlSafe, ConnectOptions as _, Connection as _,
    sqlite::{SqliteConnectOptions, SqliteSynchronous},
};

pub const CLUSTERS: u32 = 20;
pub const SNAPSHOTS: u32 = CLUSTERS * 24 * 365;
const INTERVAL_MS: u32 = 3_600_000 / CLUSTERS;
/// Snapshots in one transaction. It divides [`SNAPSHOTS`].
const BATCH: u32 = 2_400;

/// Each snapshot has a change and an event.
const STORE: [&str; 3] = [
    "INSERT INTO snapshots (id, cluster, document)
     SELECT new.id, new.cluster, json_set(real.document, '$.data.id', new.id, '$.data.change', new.id,
         '$.data.cluster', new.cluster, '$.data.at', new.at, '$.data.schedule', 'hourly', '$.data.copies',
         json_array(json_object('storage', 'backups', 'state', 'stored', 'encrypted', json('false'))))
     FROM new, (SELECT document FROM snapshots ORDER BY id DESC LIMIT 1) AS real",
    "INSERT INTO changes (id, cluster, final, slot, document, state, intent_seq)
     SELECT new.id, new.cluster, 1, 0, json_set(real.document, '$.data.id', new.id, '$.data.cluster', new.cluster),
         real.state, real.intent_seq
     FROM new, (SELECT document, state, intent_seq FROM changes ORDER BY id DESC LIMIT 1) AS real",
    "INSERT INTO events (cluster, kind, document, at)
     SELECT new.cluster, real.kind, json_set(real.document, '$.data.id', real.last + 1 + new.n - ?1,
         '$.data.cluster', new.cluster, '$.data.at', new.at), new.at
     FROM new, (SELECT kind, document, (SELECT MAX(id) FROM events) AS last FROM events
                ORDER BY id LIMIT 1) AS real
     ORDER BY new.n",
];

/// Each snapshot has an intent and an outcome.
const AUDIT_LOG: [&str; 1] = [
    "INSERT INTO entries (seq, bytes, time, kind, action, actor, actor_name, cluster, change,
         intent_seq, outcome)
     SELECT number, CAST(json_set(CAST(bytes AS TEXT), '$.seq', number, '$.time', at,
             '$.cluster', name, '$.change', id, '$.intent_seq', intent) AS BLOB),
         ms, kind, action, actor, actor_name, name, id, intent, outcome
     FROM (
         SELECT real.*, new.id, new.at, new.ms, new.cluster AS name,
             last + 2 * (new.n - ?1) + iif(kind = 'intent', 1, 2) AS number,
             iif(kind = 'intent', NULL, last + 2 * (new.n - ?1) + 1) AS intent
         FROM new, (SELECT MAX(seq) AS last FROM entries), entries AS real
         WHERE real.seq IN ((SELECT MIN(seq) FROM entries WHERE kind = 'intent'),
                            (SELECT MIN(seq) FROM entries WHERE kind = 'outcome'))
     ) ORDER BY number",
];

pub struct Year {
    pub end: Timestamp,
}

impl Year {
    /// The ID of a snapshot and its change. It sorts before the IDs of real ones.
    pub fn id(number: u32) -> String {
        format!("00000000-0000-7000-8000-{number:012}")
    }

    pub fn time(&self, number: u32) -> Timestamp {
        let age = u64::from(SNAPSHOTS - number) * u64::from(INTERVAL_MS);
        self.end.minus_ms(age)
    }

    pub async fn fill_store(&self, data_dir: &Path) {
        self.fill(&data_dir.join("quorate.db"), &STORE).await;
    }

    /// The entries are not in the hash tree, which lists do not read.
    pub async fn fill_audit_log(&self, data_dir: &Path) {
        self.fill(&data_dir.join("quorate-audit.db"), &AUDIT_LOG)
            .await;
    }

    async fn fill(&self, file: &Path, inserts: &[&str]) {
        let options = SqliteConnectOptions::new()
            .filename(file)
            .synchronous(SqliteSynchronous::Off);
        let mut connection = options.connect().await.unwrap();
        let new = format!(
            "WITH RECURSIVE numbers (n, ms) AS (
                 SELECT ?1, ?2 UNION ALL
                 SELECT n + 1, ms + {INTERVAL_MS} FROM numbers WHERE n + 1 < ?1 + {BATCH}
             ), new AS (
                 SELECT n, ms, printf('00000000-0000-7000-8000-%012d', n) AS id,
                     'cluster-' || (n % {CLUSTERS}) AS cluster,
                     strftime('%Y-%m-%dT%H:%M:%fZ', ms / 1000.0, 'unixepoch') AS at
                 FROM numbers
             )"
        );
        for insert in inserts {
            for first in (0..SNAPSHOTS / BATCH).map(|batch| batch * BATCH) {
                let insert = sqlx::query(AssertSqlSafe(format!("{new} {insert}")));
                let insert = insert.bind(first).bind(self.time(first).unix_ms());
                let done = insert.execute(&mut connection).await.unwrap();
                assert!(done.rows_affected() >= u64::from(BATCH));
            }
        }
        connection.close().await.unwrap();
    }
}
