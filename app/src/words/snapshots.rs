//! Text for the page with the snapshots of all clusters.

use quorate_domain::text::{duration, grouped};
use quorate_model::{KeepRule, RestoreLevel, RestoreTest, ScheduleStatus};

/// The snapshots of a schedule that a user could not start, each with its reason.
#[must_use]
pub fn not_started(failed: &[String]) -> String {
    format!("Some snapshots were not started. {}", failed.join(" "))
}

/// How many clusters have a snapshot, and which have none.
#[must_use]
pub fn sentence(clusters: usize, missing: &[&str]) -> (String, String) {
    let with = clusters.saturating_sub(missing.len());
    let statement = match (with, clusters) {
        (0, 1) => "The cluster has no snapshot yet.".to_owned(),
        (0, _) => "No cluster has a snapshot yet.".to_owned(),
        (1, 1) => "The cluster has a snapshot.".to_owned(),
        (2, 2) => "Both clusters have a snapshot.".to_owned(),
        (with, all) if with == all => format!("All {all} clusters have a snapshot."),
        (1, all) => format!("1 of {all} clusters has a snapshot."),
        (with, all) => format!("{with} of {all} clusters have a snapshot."),
    };
    let rest = if missing.is_empty() || with == 0 {
        String::new()
    } else {
        named("Missing", missing)
    };
    (statement, rest)
}

/// `Late: a, b, c and 2 more.`
fn named(label: &str, names: &[&str]) -> String {
    match names {
        [one, two, three, _, ..] => {
            let more = names.len().saturating_sub(3);
            format!("{label}: {one}, {two}, {three} and {more} more.")
        }
        few => format!("{label}: {}.", few.join(", ")),
    }
}

/// `restorable`: the clusters whose snapshots have no issue, and whose newest restore test passed.
#[must_use]
pub fn restorable(restorable: usize, clusters: usize) -> String {
    match (restorable, clusters) {
        (0, _) => "No restore is proved to work.".to_owned(),
        (1, 1) => "The cluster can be restored.".to_owned(),
        (some, all) => format!("{some} of {all} clusters can be restored."),
    }
}

/// What a restore test has done and proved. `best`: the most that a test of this backend can prove.
#[must_use]
pub fn restore_test_facts(test: &RestoreTest, best: Option<RestoreLevel>) -> Vec<(String, String)> {
    let proved = |level| {
        if test.level >= Some(level) {
            "yes".to_owned()
        } else {
            "not proved".to_owned()
        }
    };
    let has_keys = best.max(test.level) == Some(RestoreLevel::Decrypts);
    let started = test.program.as_ref().map(|program| {
        if test.is_isolated {
            format!("{program}, isolated")
        } else {
            format!("{program}, not isolated")
        }
    });
    let keys = test.keys.map(|count| format!("{} keys", grouped(count)));
    let revision = test
        .revision
        .map(|revision| format!("revision {}", grouped(revision)));
    let found: Vec<String> = keys.into_iter().chain(revision).collect();
    let facts = [
        ("Tested", Some(test.at.in_words())),
        ("Snapshot", test.snapshot_at.map(|at| at.in_words())),
        ("Started", started),
        ("Loads", Some(proved(RestoreLevel::Loads))),
        ("Decrypts", has_keys.then(|| proved(RestoreLevel::Decrypts))),
        ("Found", (!found.is_empty()).then(|| found.join(", "))),
        ("Took", Some(duration(test.duration_ms))),
        ("Result", Some(test.text.clone())),
    ];
    facts
        .into_iter()
        .filter_map(|(label, value)| Some((label.to_owned(), value?)))
        .collect()
}

pub const RESTORE_TEST: &str = "Restore test";
pub const LATEST_RESTORE_TEST: &str = "Latest restore test";
pub const NEVER_TESTED: &str = "Never tested";
pub const NOT_TESTED: &str = "Not tested";
pub const OVERDUE: &str = "Overdue";
pub const PASSED: &str = "Passed";
pub const WITHOUT_KEYS: &str = "Passed without keys";
pub const TEST_FAILED: &str = "Test failed";
pub const TEST_OVERDUE: &str = "Test overdue";
pub const ADD_SCHEDULE: &str = "Add a schedule";
pub const KEEPS_LOCALLY: &str = "the newest, as set in [snapshots]";
pub const SAFETY_COPY: &str = "Safety copy";
pub const RECOVER: &str = "Recover a cluster";
pub const RECOVER_THIS: &str = "Recover this cluster";
pub const RESTORE: &str = "Restore";
#[must_use]
pub fn restore_of(cluster: &str, at: &str) -> String {
    format!("Restore this snapshot of {cluster} from {at}")
}

pub const FIRST: &str =
    "Take the first snapshot with the button “Take now”, or on the command line:";
pub const COMMAND: &str = "quorate ctl snapshot CLUSTER --reason 'first snapshot'";

/// What is wrong with the snapshots of which clusters.
#[must_use]
pub fn issues(clusters_by_label: &[(&str, Vec<&str>)]) -> String {
    let sentences = clusters_by_label
        .iter()
        .filter(|(_, names)| !names.is_empty())
        .map(|(label, names)| named(label, names));
    sentences.collect::<Vec<_>>().join(" ")
}

pub const LATE: &str = "Late";
pub const FAILED: &str = "Failed";
/// Also for a storage that cannot be listed.
pub const UNAVAILABLE: &str = "Copy unavailable";
/// These two are next to the places that still have the snapshot.
pub const FILE_LOST: &str = "Local file lost";
pub const OTHER_COPY_UNAVAILABLE: &str = "Other copy unavailable";
pub const ALL_COPIES_LOST: &str = "All copies lost";
pub const NONE_LEFT: &str = "None left";
pub const NO_SNAPSHOT_LEFT: &str = "No usable snapshot is left.";
pub const NEEDS_KEY: &str = "Needs a key";
pub const SIGNED: &str = "Signed, not read";
pub const HELD: &str = "Earlier history";
pub const FOREIGN: &str = "Unknown key";
pub const SMALL: &str = "Suspiciously small";
pub const TREND: &str = "Trend, last 14";
pub const NEXT: &str = "Next (UTC)";
/// Next to a time that contains "UTC".
pub const NEXT_RUN: &str = "Next";
pub const ACTIVE: &str = "Active";
pub const PAUSED: &str = "Paused";
pub const PAUSE: &str = "Pause";
pub const RUN_NOW: &str = "Run now";
/// In the audit log; the button has no field for another reason.
pub const RUN_REASON: &str = "“Run now” on the Snapshots page";
pub const NOT_STARTED_HINT: &str =
    "Fix the cause and run the schedule again. The other snapshots are being taken.";
pub const RESUME: &str = "Resume";
pub const RUNS: &str = "Runs";
pub const CLUSTERS: &str = "Clusters";
pub const KEEPS: &str = "Keeps";
pub const EVERYTHING: &str = "everything";
pub const NEXT_RUN_DELETES: &str = "Next run deletes";
pub const LAST_ERROR: &str = "Newest run failed";
pub const SNAPSHOTS: &str = "Snapshots";
pub const ALL: &str = "All clusters";

/// `00:00, 06:00, 12:00, 18:00 UTC, up to 10 min later`
#[must_use]
pub fn runs(schedule: &ScheduleStatus) -> String {
    let cron = &schedule.cron;
    let time_zone = &schedule.time_zone;
    let when = match times_of_day(cron) {
        Some(times) => format!("{times} {time_zone}"),
        None => format!("{cron} ({time_zone})"),
    };
    match schedule.jitter_ms {
        0 => when,
        jitter => format!("{when}, up to {} later", duration(jitter)),
    }
}

/// The times of a schedule that runs a few times every day.
fn times_of_day(cron: &str) -> Option<String> {
    let fields: Vec<&str> = cron.split_whitespace().collect();
    let [minute, hours, "*", "*", "*"] = fields[..] else {
        return None;
    };
    let minute: u8 = minute.parse().ok()?;
    let hours: Vec<u8> = match hours.strip_prefix("*/") {
        Some(step) => (0..24)
            .step_by(step.parse().ok().filter(|step| *step > 0)?)
            .collect(),
        None => hours
            .split(',')
            .map(|hour| hour.parse().ok())
            .collect::<Option<_>>()?,
    };
    let times = hours.iter().map(|hour| format!("{hour:02}:{minute:02}"));
    (hours.len() <= 6).then(|| times.collect::<Vec<_>>().join(", "))
}

/// `last 4, 7 daily, 4 weekly, 12 monthly`
#[must_use]
pub fn keeps(rule: Option<KeepRule>) -> String {
    let Some(rule) = rule else {
        return EVERYTHING.to_owned();
    };
    let parts = [
        (rule.last, format!("last {}", rule.last)),
        (rule.daily, format!("{} daily", rule.daily)),
        (rule.weekly, format!("{} weekly", rule.weekly)),
        (rule.monthly, format!("{} monthly", rule.monthly)),
    ];
    let parts = parts.into_iter().filter(|(count, _)| *count > 0);
    parts.map(|(_, text)| text).collect::<Vec<_>>().join(", ")
}

/// `backups, encrypted`
#[must_use]
pub fn storages(names: &[String], encrypted: bool) -> String {
    match (names, encrypted) {
        ([], _) => ON_THIS_SERVER.to_owned(),
        (names, true) => format!("{}, encrypted", names.join(", ")),
        (names, false) => names.join(", "),
    }
}

/// Where a snapshot is: its storages, or else the server.
#[must_use]
pub fn places(is_file: bool, stored_in: &[String]) -> String {
    match (is_file, stored_in) {
        (false, []) => "Nowhere".to_owned(),
        (true, []) => ON_THIS_SERVER.to_owned(),
        (_, names) => names.join(", "),
    }
}

#[must_use]
pub fn old_snapshots(count: usize) -> String {
    match count {
        1 => "1 old snapshot".to_owned(),
        count => format!("{count} old snapshots"),
    }
}

pub const NEWEST: &str = "Newest snapshots";
pub const OLDER: &str = "Older snapshots";
pub const NEXT_PAGE: &str = "Show older";
pub const CLUSTER: &str = "Cluster";
pub const TAKEN: &str = "Taken (UTC)";
/// Next to an age.
pub const TAKEN_AGO: &str = "Taken";
pub const SIZE: &str = "Size";
pub const STORED_IN: &str = "Stored in";
pub const CHECK: &str = "Check";
pub const FILE: &str = "File";
pub const ACTIONS: &str = "Actions";
pub const NEVER: &str = "Never";
pub const ON_THIS_SERVER: &str = "Quorate server";
pub const IN_THE_CLUSTER: &str = "The cluster";
pub const VERIFIED: &str = "Verified";
/// The backend keeps the file itself, so Quorate cannot read it.
pub const NOT_VERIFIED: &str = "Not verified";
pub const DOWNLOAD: &str = "Download";
#[must_use]
pub fn download_of(cluster: &str, at: &str) -> String {
    format!("Download the snapshot of {cluster} from {at}")
}
pub const TAKE_NOW: &str = "Take now";

pub use quorate_domain::text::size;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn schedule_is_described_in_words() {
        let schedule = ScheduleStatus {
            name: "every-6h".to_owned(),
            cron: "0 */6 * * *".to_owned(),
            time_zone: "UTC".to_owned(),
            jitter_ms: 600_000,
            tags: Vec::new(),
            clusters: Vec::new(),
            storage: Vec::new(),
            encrypted: true,
            keep: None,
            alert_after_ms: None,
            restore_test_within_ms: None,
            paused: false,
            next: None,
        };
        let times = "00:00, 06:00, 12:00, 18:00 UTC, up to 10 min later";
        assert_eq!(runs(&schedule), times);
        assert_eq!(times_of_day("30 2 * * *").as_deref(), Some("02:30"));
        for other in ["0 * * * *", "0 */0 * * *", "*/5 2 * * *", "0 2 1 * *"] {
            assert_eq!(times_of_day(other), None, "{other}");
        }
        let rule = KeepRule {
            last: 4,
            daily: 7,
            ..KeepRule::default()
        };
        assert_eq!(keeps(Some(rule)), "last 4, 7 daily");
        assert_eq!(keeps(None), EVERYTHING);
        assert_eq!(
            storages(&["backups".to_owned()], true),
            "backups, encrypted"
        );
        assert_eq!(
            issues(&[(LATE, vec!["a"]), (FAILED, vec![]), (SMALL, vec!["b", "c"])]),
            "Late: a. Suspiciously small: b, c."
        );
    }

    #[test]
    fn sentence_names_clusters_without_snapshot() {
        let text = |clusters, missing: &[&str]| {
            let (statement, rest) = sentence(clusters, missing);
            format!("{statement} {rest}").trim_end().to_owned()
        };
        assert_eq!(text(3, &[]), "All 3 clusters have a snapshot.");
        assert_eq!(
            text(3, &["a", "b"]),
            "1 of 3 clusters has a snapshot. Missing: a, b."
        );
        assert_eq!(text(2, &["a", "b"]), "No cluster has a snapshot yet.");
        let many = ["a", "b", "c", "d", "e"];
        assert!(text(9, &many).ends_with("Missing: a, b, c and 2 more."));
    }
}
