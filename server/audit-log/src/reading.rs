//! Reading entries: decrypted, and paired with their outcomes.

use quorate_database::Pool;
use quorate_model::{
    ChangeId,
    audit::{Entry, Filter, Row, SearchPosition},
};

use super::{Log, sealing};
use crate::{
    LogError,
    tables::{entries, people},
};

/// Interval after which continued reading by the same reader is recorded again.
const READ_RECORD_INTERVAL_MS: u64 = 15 * 60 * 1_000;

/// Entries with `seq > after`, oldest first.
///
/// # Errors
/// `Read`.
pub async fn entries(
    log: &Log,
    filter: &Filter,
    after: u64,
    limit: u32,
) -> Result<Vec<Entry>, LogError> {
    let rows = entries::list(&log.read, filter, after, limit).await?;
    Ok(sealing::decrypt(&log.read, &rows).await?)
}

/// The names under which a person has acted, the newest first. Empty after an erasure.
///
/// # Errors
/// `Read`.
pub async fn names_of(log: &Log, issuer: &str, subject: &str) -> Result<Vec<String>, LogError> {
    Ok(people::names(&log.read, issuer, subject).await?)
}

/// Rows with `seq < before`, newest first. A row is an intent with its outcome.
///
/// # Errors
/// `Read`.
pub async fn rows(
    log: &Log,
    filter: &Filter,
    before: Option<u64>,
    limit: u32,
) -> Result<Vec<Row>, LogError> {
    let rows = entries::rows(&log.read, filter, 0, before, limit).await?;
    Ok(paired(&log.read, rows).await?)
}

/// Like [`rows`], but reads at most `step` entries. Also returns where it has paused, unless these
/// were the last ones.
///
/// # Errors
/// `Read`.
pub async fn search(
    log: &Log,
    filter: &Filter,
    before: Option<u64>,
    step: u64,
    limit: u32,
) -> Result<(Vec<Row>, Option<SearchPosition>), LogError> {
    let paused = entries::end_of_step(&log.read, filter, before, step).await?;
    let after = paused.as_ref().map_or(0, |paused| paused.before - 1);
    let rows = entries::rows(&log.read, filter, after, before, limit).await?;
    Ok((paired(&log.read, rows).await?, paused))
}

/// One entry as it is stored, with encrypted identities, and its exact bytes.
///
/// # Errors
/// `Read`.
pub async fn stored(log: &Log, seq: u64) -> Result<Option<(Entry, Vec<u8>)>, LogError> {
    let found = entries::one(&log.read, seq).await?;
    found
        .map(|bytes| Ok((entries::read_back(&bytes)?, bytes)))
        .transpose()
}

/// The row of a stored entry. For an outcome, the row's entry is its intent.
///
/// # Errors
/// `Read`.
pub async fn row_of(log: &Log, entry: &Entry, bytes: Vec<u8>) -> Result<Option<Row>, LogError> {
    let intent = match entry.intent_seq {
        Some(intent) => entries::one(&log.read, intent).await?,
        None => None,
    };
    let pair = match intent {
        Some(intent) => (intent, Some(bytes)),
        None => (bytes, entries::answer(&log.read, entry.seq).await?),
    };
    Ok(paired(&log.read, vec![pair]).await?.pop())
}

/// Intents without an outcome, oldest first.
///
/// # Errors
/// `Read`.
pub async fn open_intents(log: &Log) -> Result<Vec<Entry>, LogError> {
    let rows = entries::open_intents(&log.read).await?;
    Ok(sealing::decrypt(&log.read, &rows).await?)
}

/// The newest outcome of an intent.
///
/// # Errors
/// `Read`.
pub async fn outcome_of(log: &Log, intent: u64) -> Result<Option<Entry>, LogError> {
    match entries::answer(&log.read, intent).await? {
        Some(bytes) => Ok(Some(sealing::decrypt_one(&log.read, bytes).await?)),
        None => Ok(None),
    }
}

/// The number of the change's intent, if one was recorded.
///
/// # Errors
/// `Read`.
pub async fn intent_of(log: &Log, change: &ChangeId) -> Result<Option<u64>, LogError> {
    Ok(entries::intent_of(&log.read, &change.0).await?)
}

/// Number of entries in the log.
///
/// # Errors
/// `Read`.
pub async fn size(log: &Log) -> Result<u64, LogError> {
    Ok(entries::size(&log.read).await?)
}

/// Whether to record that `reader` reads the log: at most four times an hour.
#[must_use]
pub fn is_new_reader(log: &Log, reader: String) -> bool {
    log.shared
        .is_new_reader(reader, log.now(), READ_RECORD_INTERVAL_MS)
}

/// Parses and decrypts rows.
async fn paired(read: &Pool, pairs: Vec<(Vec<u8>, Option<Vec<u8>>)>) -> sqlx::Result<Vec<Row>> {
    let (firsts, answers): (Vec<_>, Vec<_>) = pairs.into_iter().unzip();
    let answered: Vec<bool> = answers.iter().map(Option::is_some).collect();
    let answers: Vec<Vec<u8>> = answers.into_iter().flatten().collect();
    let firsts = sealing::decrypt(read, &firsts).await?;
    let mut answers = sealing::decrypt(read, &answers).await?.into_iter();
    let row = |(entry, answered): (Entry, bool)| Row {
        entry,
        outcome: answered.then(|| answers.next()).flatten(),
    };
    Ok(firsts.into_iter().zip(answered).map(row).collect())
}
