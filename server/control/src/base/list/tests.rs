//! Counts the steps of SQLite's virtual machine, which do not depend on the speed of the machine.
#![allow(clippy::unwrap_used)]

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use quorate_database::query;

use super::*;
use crate::{
    changes::store::{ChangeTable, ENDED},
    snapshots::store::SNAPSHOTS,
};

/// Rows of each table, of 20 clusters in turns. Only the oldest one belongs to the cluster `quiet`.
const ROWS: u32 = 20_000;

struct Store {
    database: Database,
    steps: Arc<AtomicU64>,
    _directory: tempfile::TempDir,
}

impl Store {
    async fn filled() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let mut database = Database::open(directory.path(), None).await.unwrap();
        // One connection for everything, so that one handler counts all steps.
        database.read = database.write.clone();
        let snapshots = query(
            "WITH RECURSIVE numbers (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n < ?)
             INSERT INTO snapshots (id, cluster, document)
             SELECT printf('%05d', n), iif(n = 1, 'quiet', 'busy-' || (n % 20)), json_object('n', n)
             FROM numbers",
        );
        database
            .execute("filling", snapshots.bind(ROWS))
            .await
            .unwrap();
        let changes = query(
            "INSERT INTO changes (id, cluster, final, slot, document)
             SELECT id, cluster, 1, 0, document FROM snapshots",
        );
        database.execute("filling", changes).await.unwrap();
        let steps = Arc::new(AtomicU64::new(0));
        {
            let steps = Arc::clone(&steps);
            let mut connection = database.read.acquire().await.unwrap();
            let mut handle = connection.as_sqlite().unwrap().lock_handle().await.unwrap();
            handle.set_progress_handler(1, move || {
                steps.fetch_add(1, Ordering::Relaxed);
                true
            });
        }
        Self {
            database,
            steps,
            _directory: directory,
        }
    }

    /// Reading a row takes at least one step, so fewer steps than rows rule out a scan.
    #[track_caller]
    fn assert_no_scan(&self) {
        let steps = self.steps.swap(0, Ordering::Relaxed);
        assert!((1..u64::from(ROWS / 2)).contains(&steps), "{steps}");
    }
}

fn documents(numbers: &[u32]) -> Vec<(String,)> {
    let document = |number| (format!("{{\"n\":{number}}}"),);
    numbers.iter().map(document).collect()
}

#[tokio::test]
async fn no_page_reads_the_whole_table() {
    let store = Store::filled().await;
    let database = &store.database;
    let cases = [
        ("", None, &[20_000, 19_999, 19_998][..], Some("19998")),
        ("", Some("10000"), &[9_999, 9_998, 9_997][..], Some("09997")),
        ("", Some("00004"), &[3, 2, 1][..], None),
        (
            "busy-7",
            Some("10000"),
            &[9_987, 9_967, 9_947][..],
            Some("09947"),
        ),
        ("quiet", None, &[1][..], None),
        ("other", None, &[][..], None),
    ];
    for list in [&SNAPSHOTS, &ENDED] {
        for (prefix, after, numbers, next) in cases {
            let is_visible = |name: &ClusterName| name.as_str().starts_with(prefix);
            let clusters = list.clusters(database, is_visible).await.unwrap();
            let page: Page<(String,)> = list.page(database, &clusters, after, 3).await.unwrap();
            assert_eq!(page.items, documents(numbers), "{prefix} {after:?}");
            assert_eq!(page.next.as_deref(), next);
            store.assert_no_scan();
        }
    }
}

#[tokio::test]
async fn resuming_changes_does_not_read_ended_ones() {
    let store = Store::filled().await;
    let table = ChangeTable(store.database.clone());
    assert!(table.open().await.unwrap().is_empty());
    assert!(table.unknown().await.unwrap().is_empty());
    store.assert_no_scan();
}
