//! Finds where the entries of a period are, so that a list does not read the rest of the log.

use quorate_database::{Pool, query_as};
use quorate_model::audit::Filter;

/// Numbers with `lower < seq < upper` for every entry in the period of `filter`.
///
/// Times need not rise with the numbers: the clock may have been set back. So this looks up the
/// first and the last entry of each day of the period, in the index `entries_by_day`.
pub(super) async fn bounds(read: &Pool, filter: &Filter) -> sqlx::Result<(i64, i64)> {
    if filter.from.is_none() && filter.to.is_none() {
        return Ok((0, i64::MAX));
    }
    query_as(
        "WITH RECURSIVE days (day) AS (
             SELECT MIN(time / 86400000) FROM entries WHERE time / 86400000 >= ?1 / 86400000
             UNION ALL
             SELECT (SELECT MIN(time / 86400000) FROM entries WHERE time / 86400000 > day)
             FROM days WHERE day < ?2 / 86400000
         ) SELECT
             COALESCE(MIN((SELECT MIN(seq) FROM entries WHERE time / 86400000 = day)) - 1, 0),
             COALESCE(MAX((SELECT MAX(seq) FROM entries WHERE time / 86400000 = day)) + 1, 0)
         FROM days WHERE day <= ?2 / 86400000",
    )
    .bind(filter.from.map_or(i64::MIN, |from| from.unix_ms()))
    .bind(filter.to.map_or(i64::MAX, |to| to.unix_ms()))
    .fetch_one(read)
    .await
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    };

    use quorate_database::{Reserve, query, sqlite};
    use quorate_model::{Timestamp, audit::EntryKind};

    use super::*;
    use crate::tables::{SCHEMA, entries};

    const ENTRIES: u32 = 20_000;
    const DAY_MS: i64 = 86_400_000;

    /// 200 entries a day for 100 days; the clock of entry 1,000 showed day 50. Only entry 7 is a
    /// refusal, and only entry 9 is about the cluster `quiet`.
    async fn log(directory: &std::path::Path) -> Pool {
        let reserve = Arc::new(Reserve::of(directory));
        let pool = sqlite::writer(&directory.join("log"), reserve)
            .await
            .unwrap();
        SCHEMA
            .migrate(&mut pool.acquire().await.unwrap())
            .await
            .unwrap();
        let fill = query(
            "WITH RECURSIVE numbers (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n < ?)
             INSERT INTO entries (seq, bytes, time, kind, action, actor, actor_name, cluster)
             SELECT n, CAST(CAST(n AS TEXT) AS BLOB), iif(n = 1000, 10000, n) * 432000,
                 iif(n = 7, 'refusal', 'intent'), '', '', '', iif(n = 9, 'quiet', 'busy')
             FROM numbers",
        );
        fill.bind(ENTRIES).execute(&pool).await.unwrap();
        pool
    }

    fn day(number: i64) -> Filter {
        Filter {
            from: Some(Timestamp::from_unix_ms(number * DAY_MS)),
            to: Some(Timestamp::from_unix_ms((number + 1) * DAY_MS)),
            ..Filter::default()
        }
    }

    #[tokio::test]
    async fn period_includes_entries_of_a_wrong_clock() {
        let directory = tempfile::tempdir().unwrap();
        let found = entries::list(&log(directory.path()).await, &day(50), 0, 1_000)
            .await
            .unwrap();
        assert_eq!(found.len(), 201);
        assert_eq!(found[..2], [b"1000".to_vec(), b"10000".to_vec()]);
    }

    #[tokio::test]
    async fn search_steps_stay_inside_the_period() {
        let directory = tempfile::tempdir().unwrap();
        let log = log(directory.path()).await;
        // Entries 6,000 to 6,199. Steps cover all of the day on which the period ends.
        let mut filter = day(30);
        filter.to = filter.to.map(|midnight| midnight.minus_ms(1));
        let first = entries::end_of_step(&log, &filter, None, 150).await;
        let first = first.unwrap().unwrap();
        assert_eq!((first.before, first.remaining), (6_050, 50));
        assert_eq!(first.day, "1970-01-31");
        let second = entries::end_of_step(&log, &filter, Some(first.before), 50).await;
        assert_eq!(second.unwrap(), None);
    }

    #[tokio::test]
    async fn filtered_lists_do_not_read_the_whole_log() {
        let directory = tempfile::tempdir().unwrap();
        let (log, steps) = (log(directory.path()).await, Arc::new(AtomicU64::new(0)));
        {
            let steps = Arc::clone(&steps);
            let mut connection = log.acquire().await.unwrap();
            let mut handle = connection.as_sqlite().unwrap().lock_handle().await.unwrap();
            handle.set_progress_handler(1, move || {
                steps.fetch_add(1, Ordering::Relaxed);
                true
            });
        }
        let kinds = |kinds: &[EntryKind]| Filter {
            kinds: kinds.to_vec(),
            ..Filter::default()
        };
        let quiet = Filter {
            cluster: Some("quiet".to_owned()),
            ..kinds(&[EntryKind::Intent])
        };
        for (filter, expected) in [
            (Filter::default(), 10),
            (day(30), 10),
            (day(500), 0),
            (kinds(&[EntryKind::Refusal]), 1),
            (kinds(&[EntryKind::Refusal, EntryKind::Intent]), 10),
            (quiet, 1),
        ] {
            let oldest = entries::list(&log, &filter, 0, 10).await.unwrap();
            let newest = entries::rows(&log, &filter, 0, None, 10).await.unwrap();
            assert_eq!((oldest.len(), newest.len()), (expected, expected));
            // Reading an entry takes several steps.
            let steps = steps.swap(0, Ordering::Relaxed);
            assert!(
                (1..u64::from(ENTRIES)).contains(&steps),
                "{steps}: {filter:?}"
            );
        }
    }
}
