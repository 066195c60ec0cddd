//! Rows of entries that acknowledge suspected tampering, in the log's own file.

use std::collections::BTreeSet;

use quorate_database::{Connection, Document as _, Executor, query, query_as};
use quorate_model::{Timestamp, audit::AuditAction};
use sha2::{Digest as _, Sha256};

use super::{entries, signed, unsigned};

/// The field of an acknowledging entry with the digest of its row's evidence.
pub(crate) const EVIDENCE: &str = "evidence";

/// See [`EVIDENCE`].
pub(crate) fn evidence_digest(evidence: &BTreeSet<String>) -> sqlx::Result<String> {
    encode(evidence).map(|text| sha256(&text))
}

fn encode(evidence: &BTreeSet<String>) -> sqlx::Result<String> {
    evidence
        .encode()
        .map_err(|error| sqlx::Error::Encode(error.into()))
}

fn sha256(text: &str) -> String {
    format!("{:x}", Sha256::digest(text))
}

/// One acknowledgement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Acknowledgement {
    pub(crate) entry: u64,
    /// When tampering was first suspected.
    pub(crate) since: Timestamp,
    /// Number of signed entries that still existed then.
    pub(crate) found: u64,
    /// The checkpoints and blocks that the log contradicted.
    pub(crate) evidence: BTreeSet<String>,
    /// Whether entries are missing.
    pub(crate) incomplete: bool,
}

impl Acknowledgement {
    /// Whether the acknowledgement includes this evidence; checkpoints match regardless of the keys
    /// that signed them.
    pub(crate) fn covers(&self, evidence: &str) -> bool {
        let said = |text: &str| text.lines().take(3).map(str::to_owned).collect::<Vec<_>>();
        self.evidence
            .iter()
            .any(|known| said(known) == said(evidence))
    }
}

pub(crate) async fn insert(connection: &mut Connection, row: &Acknowledgement) -> sqlx::Result<()> {
    query(
        "INSERT INTO acknowledgements (entry, since, found, evidence, incomplete)
         VALUES (?, ?, ?, ?, ?)",
    )
    .bind(signed(row.entry))
    .bind(row.since.unix_ms())
    .bind(signed(row.found))
    .bind(encode(&row.evidence)?)
    .bind(row.incomplete)
    .execute(connection)
    .await
    .map(|_| ())
}

type AcknowledgementColumns = (i64, i64, i64, String, bool, Option<Vec<u8>>, bool);

/// All recorded acknowledgements, newest first. A row without its entry is ignored, because an attacker who
/// replaces the log could add one. If retention has removed the entry, the row is enough.
pub(crate) async fn all(read: impl Executor<'_>) -> sqlx::Result<Vec<Acknowledgement>> {
    let rows: Vec<AcknowledgementColumns> = query_as(
        "SELECT a.entry, a.since, a.found, a.evidence, a.incomplete, e.bytes,
                a.entry <= (SELECT COALESCE(MAX(upto), 0) FROM removals)
         FROM acknowledgements a LEFT JOIN entries e ON e.seq = a.entry ORDER BY a.entry DESC",
    )
    .fetch_all(read)
    .await?;
    let is_on_record = |row: &AcknowledgementColumns| match &row.5 {
        Some(bytes) => entries::read_back(bytes).is_ok_and(|entry| {
            let digest = entry.sent.get(EVIDENCE).and_then(|value| value.as_str());
            entry.has_action(AuditAction::AuditAcknowledged) && digest == Some(&sha256(&row.3))
        }),
        None => row.6,
    };
    let row = |(entry, since, found, evidence, incomplete, ..): AcknowledgementColumns| {
        Ok(Acknowledgement {
            entry: unsigned(entry),
            since: Timestamp::from_unix_ms(since),
            found: unsigned(found),
            evidence: BTreeSet::<String>::decode(&evidence)
                .map_err(|error| sqlx::Error::Decode(error.into()))?,
            incomplete,
        })
    };
    rows.into_iter().filter(is_on_record).map(row).collect()
}

/// Limits the progress of external copies to the end of the log that continues.
pub(crate) async fn limit_copy_progress(
    connection: &mut Connection,
    found: u64,
) -> sqlx::Result<()> {
    query("UPDATE copies SET size = ?1 WHERE size > ?1")
        .bind(signed(found))
        .execute(connection)
        .await
        .map(|_| ())
}
