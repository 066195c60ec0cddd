//! Compares externally copied entries with the log in a data directory. Read-only.

use std::path::Path;

use quorate_audit_verify::{external_copies::ExternalCopies, report::Report, tree::leaf};
use quorate_database::Connection;

use super::verification::connect;
use crate::{LogError, tables::entries};

/// Entries per read.
const RUN: u32 = 1_000;

/// Checks that the log contains every externally copied entry, byte for byte; differences become
/// faults of the report. Skips entries older than the first one still in the log.
///
/// # Errors
/// `File`, `Unavailable` or `Read` if the log cannot be read.
pub async fn verify_copied_entries(
    directory: &Path,
    gathered: &ExternalCopies,
    report: &mut Report,
) -> Result<(), LogError> {
    for seq in &gathered.differing {
        report.fault(format!("two external copies of entry {seq} differ"));
    }
    if gathered.cut > 0 {
        let cut = gathered.cut;
        report.note(format!("{cut} lines of the external copies are truncated"));
    }
    let (Some((first, _)), Some((last, _))) = (
        gathered.entries.first_key_value(),
        gathered.entries.last_key_value(),
    ) else {
        return Ok(());
    };
    let mut connection = connect(directory).await?;
    let compared = compare(&mut connection, gathered, (*first, *last), report).await;
    let _closed_anyway = connection.close().await;
    Ok(compared?)
}

async fn compare(
    connection: &mut Connection,
    gathered: &ExternalCopies,
    (first, last): (u64, u64),
    report: &mut Report,
) -> sqlx::Result<()> {
    let (mut after, mut same) = (first.saturating_sub(1), 0_u64);
    let begins = entries::run(&mut *connection, 0, u64::MAX >> 1, 1).await?;
    let begins = begins.first().map_or(1, |(seq, _)| *seq);
    loop {
        let run = entries::run(&mut *connection, after, last, RUN).await?;
        let Some((end, _)) = run.last() else {
            break;
        };
        after = *end;
        for (seq, bytes) in &run {
            match gathered.entries.get(seq) {
                Some(copied) if *copied == leaf(bytes) => same += 1,
                Some(_) => report.fault(format!("entry {seq} differs from its external copy")),
                None => {}
            }
        }
    }
    let missing = gathered.entries.range(after + 1..).count();
    if missing > 0 {
        report.fault(format!(
            "the external copies reach entry {last}, but the log ends at {after}: the newest {} are missing",
            last - after
        ));
    }
    let removed = gathered.entries.range(..begins).count();
    if removed > 0 {
        report.note(format!(
            "{removed} entries with external copies are no longer in this log"
        ));
    }
    report.note(format!("{same} entries match their external copies"));
    Ok(())
}
