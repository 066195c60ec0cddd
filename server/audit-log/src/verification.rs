//! Offline verification of the log in a data directory. Read-only.

use std::path::Path;

use quorate_audit_verify::{
    checkpoint::Signed,
    note::verifier_keys,
    personal::People,
    report::Report,
    tree::BLOCK,
    trust::Trust,
    verify::{LogVerifier, TrustedInputs},
};
use quorate_database::{Connection, Postgres, sqlite};

use super::AUDIT_FILE;
use crate::{
    LogError,
    error::Trouble,
    tables::{checkpoints, entries, people, removals},
};

mod copies;

/// Rows per read.
const RUN: u32 = 1_000;

/// Verifies the log in `directory`: compares the entries with every stored checkpoint, with their
/// index columns, and with the external copies.
///
/// # Errors
/// `Unavailable`, `Read` if it cannot be read at all, `Invalid` for a copy; everything else is in the report.
pub async fn verify_log(directory: &Path, known: TrustedInputs<'_>) -> Result<Report, LogError> {
    let mut connection = connect(directory).await?;
    // One transaction, so that concurrent writes are not read half.
    let mut reading_all = connection.begin_reading().await?;
    let report = verify_connected_log(&mut reading_all, known).await;
    drop(reading_all);
    let _closed_anyway = connection.close().await;
    report
}

/// The identity keys in the log in `directory`.
///
/// # Errors
/// `Unavailable`, `File`, `Read`.
pub async fn people(directory: &Path) -> Result<People, LogError> {
    let mut connection = connect(directory).await?;
    let people = people::all(&mut connection).await;
    let _closed_anyway = connection.close().await;
    Ok(people?)
}

/// A connection that reads the log in `directory`.
///
/// # Errors
/// `File`, `Unavailable`.
pub(super) async fn connect(directory: &Path) -> Result<Connection, LogError> {
    if let Some(postgres) = Postgres::of(directory)? {
        return Ok(postgres.connect().await?);
    }
    let file = directory.join(AUDIT_FILE);
    std::fs::metadata(&file).map_err(LogError::file(&file))?;
    let connection = sqlite::connect(&sqlite::read_only(&file)).await;
    connection.map_err(LogError::unavailable)
}

/// Like [`verify_log`], for a database that nobody writes to meanwhile.
///
/// # Errors
/// Those of [`verify_log`].
pub async fn verify_connected_log(
    connection: &mut Connection,
    known: TrustedInputs<'_>,
) -> Result<Report, LogError> {
    let newest = checkpoints::newest(&mut *connection).await?;
    let damaged = |size| move |_| LogError::from(Trouble::Changed { size });
    let own = checkpoints::keys(&mut *connection).await?;
    let own = verifier_keys(&own.join("\n")).map_err(damaged(0))?;
    let mut notes = Vec::new();
    if let Some(newest) = &newest {
        let earlier = checkpoints::successions(&mut *connection, newest.size).await?;
        for note in earlier.iter().chain([&newest.note]) {
            notes.push(Signed::parse(note).map_err(damaged(newest.size))?);
        }
    }
    let origin = notes
        .last()
        .map_or("", |signed| signed.checkpoint.origin.as_str());
    let mut report = Report::new("database", origin);
    if notes.is_empty() {
        report.fault("this log was never signed");
    }
    let mut trust = Trust::establish(known.keys, &own, &notes, &mut report);
    let mut walk = LogVerifier::new(report);
    let signed = expect_stored(connection, &mut walk).await?;
    copies::compare(connection, known.outside, &trust, &mut walk).await?;
    walk.expect_blocks(checkpoints::blocks(&mut *connection, u64::MAX).await?);
    walk.with_people(people::all(&mut *connection).await?);
    let removed = walk_removed(connection, &mut walk).await?;
    walk_entries(connection, &mut walk).await?;
    let mut report = walk.finish();
    trust.conclude(&notes, &mut report);
    if removed > 0 && report.removed.is_none() {
        report.fault(format!(
            "entries 1 to {removed} are missing, and no entry records their deletion"
        ));
    }
    report.unsigned = report.size.saturating_sub(signed);
    Ok(report)
}

/// Adds the root of every stored checkpoint to the check; returns the largest size.
async fn expect_stored(connection: &mut Connection, walk: &mut LogVerifier) -> sqlx::Result<u64> {
    let mut after = 0;
    loop {
        let some = checkpoints::list(&mut *connection, after, RUN).await?;
        let Some(last) = some.last() else {
            return Ok(after);
        };
        after = last.size;
        for stored in &some {
            match Signed::parse(&stored.note) {
                Ok(signed) if signed.checkpoint.size == stored.size => {
                    walk.expect(&signed.checkpoint, "the stored checkpoint");
                }
                _ => walk
                    .report
                    .fault(format!("the stored checkpoint {} is damaged", stored.size)),
            }
        }
    }
}

/// Adds the hashes of removed entries; returns their number.
async fn walk_removed(connection: &mut Connection, walk: &mut LogVerifier) -> sqlx::Result<u64> {
    for block in 0..removals::blocks(&mut *connection).await? {
        let leaves = removals::leaves(&mut *connection, block).await?;
        // Otherwise later hashes would move up, and copies would be compared with others than the signed ones.
        let Some(leaves) = leaves.filter(|leaves| u64::try_from(leaves.len()) == Ok(BLOCK)) else {
            let first = block * BLOCK + 1;
            walk.report.fault(format!(
                "the hashes of the deleted entries from {first} on are incomplete"
            ));
            break;
        };
        for (index, leaf) in (walk.size()..).zip(leaves) {
            walk.gap(0, index, leaf);
        }
    }
    Ok(walk.size())
}

async fn walk_entries(connection: &mut Connection, walk: &mut LogVerifier) -> sqlx::Result<()> {
    let mut after = i64::MIN;
    loop {
        let run = entries::indexed(&mut *connection, after, RUN).await?;
        let Some(last) = run.last() else {
            return Ok(());
        };
        after = last.seq;
        for row in &run {
            walk.entry(&row.bytes);
            let agrees = entries::read_back(&row.bytes).is_ok_and(|entry| row.agrees_with(&entry));
            if !agrees {
                walk.report.fault(format!(
                    "the index of entry {} does not match its record",
                    row.seq
                ));
            }
        }
    }
}
