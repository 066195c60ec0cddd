//! Rows of the audit log, in a separate file.
//!
//! It is separate because its rules differ: it is append-only, grows without limit, is fsynced
//! entry by entry, and is verified offline without the rest. When it is full, Quorate must still be
//! able to read and to store sessions.

use quorate_database::{
    Connection, Executor, FromRow, Pool, QueryBuilder, SqlRow, Value, query_as, query_scalar,
};
use quorate_model::{
    Timestamp,
    audit::{Entry, EntryKind, Filter, Outcome, SearchPosition},
};

use super::{period, signed, unsigned};

/// Maximum rows per statement; larger batches take several. Powers of two, so that few statements
/// are prepared.
const MAX_ROWS: usize = 64;

/// Inserts entries with their exact bytes, in order of their numbers.
pub(crate) async fn insert(
    connection: &mut Connection,
    mut rows: &[(Entry, Vec<u8>)],
) -> sqlx::Result<()> {
    while !rows.is_empty() {
        let count = rows.len().min(MAX_ROWS);
        let (some, rest) = rows.split_at(count.checked_ilog2().map_or(1, |power| 1 << power));
        let mut query = QueryBuilder::new(
            "INSERT INTO entries (seq, bytes, time, kind, action, actor, actor_name, cluster,
                 change, intent_seq, outcome)",
        );
        query.push_rows(some.iter().map(|(entry, bytes)| columns(entry, bytes)));
        query.build().execute(&mut *connection).await?;
        rows = rest;
    }
    Ok(())
}

/// The row of an entry: its bytes, and the columns that filters use.
fn columns(entry: &Entry, bytes: &[u8]) -> [Value; 11] {
    let text = |text: Option<&str>| Value::Text(text.map(str::to_owned));
    [
        Value::Integer(Some(signed(entry.seq))),
        Value::Bytes(Some(bytes.to_vec())),
        Value::Integer(Some(entry.time.unix_ms())),
        text(Some(entry.kind.as_str())),
        text(Some(&entry.action)),
        text(Some(&entry.actor.subject)),
        text(Some(name_of(entry))),
        text(entry.cluster.as_ref().map(|name| name.as_str())),
        text(entry.change.as_ref().map(|id| id.0.as_str())),
        Value::Integer(entry.intent_seq.map(signed)),
        text(entry.outcome.map(Outcome::as_str)),
    ]
}

/// The indexed name of the actor; if it is encrypted, the ID of its key.
fn name_of(entry: &Entry) -> &str {
    let part = entry.sealed.first().filter(|_| entry.actor.name.is_empty());
    part.and_then(|part| part.split_once('.'))
        .map_or(entry.actor.name.as_str(), |(id, _)| id)
}

/// Number and exact bytes of the entries `after < seq <= upto`, oldest first.
pub(crate) async fn run(
    read: impl Executor<'_>,
    after: u64,
    upto: u64,
    limit: u32,
) -> sqlx::Result<Vec<(u64, Vec<u8>)>> {
    query_as("SELECT seq, bytes FROM entries WHERE seq > ? AND seq <= ? ORDER BY seq LIMIT ?")
        .bind(signed(after))
        .bind(signed(upto))
        .bind(limit)
        .fetch_all(read)
        .await
}

/// Like [`run`], each with whether it matches `filter`; with `only`, returns just those that do.
/// Kind and outcome are those of the whole row in the list: an outcome belongs to its intent.
pub(crate) async fn run_matched(
    read: &Pool,
    filter: &Filter,
    only: bool,
    after: u64,
    upto: u64,
    limit: u32,
) -> sqlx::Result<Vec<(u64, Vec<u8>, bool)>> {
    let mut query = QueryBuilder::new("SELECT seq, bytes, (TRUE");
    if !only {
        narrow(&mut query, filter);
        narrow_row(&mut query, filter, upto);
    }
    query
        .push(") FROM entries AS entry WHERE seq > ")
        .push_bind(signed(after))
        .push(" AND seq <= ")
        .push_bind(signed(upto));
    if only {
        narrow(&mut query, filter);
        narrow_row(&mut query, filter, upto);
    }
    query.push(" ORDER BY seq LIMIT ").push_bind(limit);
    // A comparison with NULL returns NULL, for example because the entry has no cluster. That is no
    // match.
    let rows: Vec<(u64, Vec<u8>, Option<bool>)> = query.build_query_as().fetch_all(read).await?;
    let rows = rows.into_iter();
    Ok(rows
        .map(|(seq, bytes, matched)| (seq, bytes, matched.unwrap_or(false)))
        .collect())
}

/// The indexed columns next to an entry's bytes, used by filters.
pub(crate) struct Indexed {
    pub(crate) seq: i64,
    pub(crate) bytes: Vec<u8>,
    time: i64,
    kind: String,
    action: String,
    actor: String,
    actor_name: String,
    cluster: Option<String>,
    change: Option<String>,
    intent_seq: Option<i64>,
    outcome: Option<String>,
}

impl FromRow for Indexed {
    fn from_row(row: &SqlRow) -> sqlx::Result<Self> {
        Ok(Self {
            seq: row.get("seq")?,
            bytes: row.get("bytes")?,
            time: row.get("time")?,
            kind: row.get("kind")?,
            action: row.get("action")?,
            actor: row.get("actor")?,
            actor_name: row.get("actor_name")?,
            cluster: row.get("cluster")?,
            change: row.get("change")?,
            intent_seq: row.get("intent_seq")?,
            outcome: row.get("outcome")?,
        })
    }
}

impl Indexed {
    /// Whether the columns match the bytes.
    pub(crate) fn agrees_with(&self, entry: &Entry) -> bool {
        self.seq == signed(entry.seq)
            && self.time == entry.time.unix_ms()
            && self.kind == entry.kind.as_str()
            && self.action == entry.action
            && self.actor == entry.actor.subject
            && self.actor_name == name_of(entry)
            && self.cluster.as_deref() == entry.cluster.as_ref().map(|name| name.as_str())
            && self.change.as_deref() == entry.change.as_ref().map(|id| id.0.as_str())
            && self.intent_seq == entry.intent_seq.map(signed)
            && self.outcome.as_deref() == entry.outcome.map(Outcome::as_str)
    }
}

/// Entries with all their columns, `seq > after`, oldest first.
pub(crate) async fn indexed(
    read: impl Executor<'_>,
    after: i64,
    limit: u32,
) -> sqlx::Result<Vec<Indexed>> {
    query_as(
        "SELECT seq, bytes, time, kind, action, actor, actor_name, cluster, change, intent_seq,
             outcome
         FROM entries WHERE seq > ? ORDER BY seq LIMIT ?",
    )
    .bind(after)
    .bind(limit)
    .fetch_all(read)
    .await
}

/// Exact bytes of entries with `seq > after`, oldest first.
pub(crate) async fn list(
    read: &Pool,
    filter: &Filter,
    after: u64,
    limit: u32,
) -> sqlx::Result<Vec<Vec<u8>>> {
    let mut query = QueryBuilder::new("SELECT bytes FROM entries AS entry");
    let (lower, upper) = period::bounds(read, filter).await?;
    narrow_list(&mut query, filter, lower.max(signed(after)), upper);
    if let Some(outcome) = filter.outcome {
        query
            .push(" AND entry.outcome = ")
            .push_bind(outcome.as_str());
    }
    query.push(" ORDER BY seq LIMIT ").push_bind(limit);
    query.build_query_scalar().fetch_all(read).await
}

/// Where a search pauses after the `step` entries before `before`; `None` if no older entry is in the
/// period of `filter`.
pub(crate) async fn end_of_step(
    read: &Pool,
    filter: &Filter,
    before: Option<u64>,
    step: u64,
) -> sqlx::Result<Option<SearchPosition>> {
    let (lower, upper) = period::bounds(read, filter).await?;
    // Retention removes the first entries.
    let first: u64 = query_scalar("SELECT COALESCE(MIN(seq), 1) FROM entries")
        .fetch_one(read)
        .await?;
    let first = first.max(unsigned(lower) + 1);
    let end = unsigned(upper).min(size(read).await? + 1);
    let oldest = before.map_or(end, |before| before.min(end));
    let oldest = oldest.saturating_sub(step.max(1));
    if oldest <= first {
        return Ok(None);
    }
    let time: Option<i64> =
        query_scalar("SELECT time FROM entries WHERE seq >= ? ORDER BY seq LIMIT 1")
            .bind(signed(oldest))
            .fetch_optional(read)
            .await?;
    Ok(time.map(|time| SearchPosition {
        before: oldest,
        day: Timestamp::from_unix_ms(time).day(),
        remaining: oldest - first,
    }))
}

/// Exact bytes of the rows `after < seq < before`, each with its newest outcome, newest first. Outcomes
/// have no row of their own unless the filter asks for them.
pub(crate) async fn rows(
    read: &Pool,
    filter: &Filter,
    after: u64,
    before: Option<u64>,
    limit: u32,
) -> sqlx::Result<Vec<(Vec<u8>, Option<Vec<u8>>)>> {
    let mut query = QueryBuilder::new(
        "SELECT bytes, (SELECT bytes FROM entries WHERE intent_seq = entry.seq ORDER BY seq DESC LIMIT 1)
         FROM entries AS entry",
    );
    let (lower, upper) = period::bounds(read, filter).await?;
    narrow_list(
        &mut query,
        filter,
        lower.max(signed(after)),
        upper.min(before.map_or(i64::MAX, signed)),
    );
    if !filter.kinds.contains(&EntryKind::Outcome) {
        query.push(" AND entry.intent_seq IS NULL");
    }
    if let Some(outcome) = filter.outcome {
        let newest = " AND COALESCE((SELECT outcome FROM entries
             WHERE intent_seq = entry.seq ORDER BY seq DESC LIMIT 1), entry.outcome) = ";
        query.push(newest).push_bind(outcome.as_str());
    }
    query
        .push(" ORDER BY entry.seq DESC LIMIT ")
        .push_bind(limit);
    query.build_query_as().fetch_all(read).await
}

/// Begins the conditions of a list of the entries `lower < seq < upper`.
fn narrow_list(query: &mut QueryBuilder, filter: &Filter, lower: i64, upper: i64) {
    query.push(" WHERE seq > ").push_bind(lower);
    query.push(" AND seq < ").push_bind(upper);
    narrow(query, filter);
    // An expression keeps the database from the index of kinds if a narrower one applies.
    let has_narrower_index = filter.cluster.is_some() || filter.change.is_some();
    let kind = if has_narrower_index {
        "entry.kind || ''"
    } else {
        "entry.kind"
    };
    narrow_kind(query, kind, filter);
}

/// Filters by kind and outcome of the whole row that an entry belongs to, based on the first `upto`
/// entries.
fn narrow_row(query: &mut QueryBuilder, filter: &Filter, upto: u64) {
    // A filter for outcomes means these entries themselves.
    let kind = if filter.kinds.contains(&EntryKind::Outcome) {
        "entry.kind"
    } else {
        "COALESCE((SELECT kind FROM entries WHERE seq = entry.intent_seq), entry.kind)"
    };
    narrow_kind(query, kind, filter);
    if let Some(outcome) = filter.outcome {
        let newest = " AND COALESCE((SELECT outcome FROM entries
             WHERE intent_seq = COALESCE(entry.intent_seq, entry.seq) AND seq <= ";
        query
            .push(newest)
            .push_bind(signed(upto))
            .push(" ORDER BY seq DESC LIMIT 1), entry.outcome) = ")
            .push_bind(outcome.as_str());
    }
}

fn narrow_kind(query: &mut QueryBuilder, kind: &'static str, filter: &Filter) {
    if filter.kinds.is_empty() {
        return;
    }
    let kinds = filter.kinds.iter().map(|kind| kind.as_str());
    query.push(" AND ").push(kind).push(" IN ").push_list(kinds);
}

fn narrow(query: &mut QueryBuilder, filter: &Filter) {
    // Without the `+`, SQLite may read the whole period by time, and then sort it.
    if let Some(from) = filter.from {
        query.push(" AND +entry.time >= ").push_bind(from.unix_ms());
    }
    if let Some(to) = filter.to {
        query.push(" AND +entry.time < ").push_bind(to.unix_ms());
    }
    if let Some(cluster) = &filter.cluster {
        query
            .push(" AND entry.cluster = ")
            .push_bind(cluster.clone());
    }
    if let Some(change) = &filter.change {
        query.push(" AND entry.change = ").push_bind(change.clone());
    }
    if let Some(actor) = &filter.actor {
        query.push(" AND (entry.actor = ").push_bind(actor.clone());
        query
            .push(" OR entry.actor_name = ")
            .push_bind(actor.clone())
            .push(" OR entry.actor_name IN (SELECT id FROM people WHERE name = ")
            .push_bind(actor.clone())
            .push(" OR subject = ")
            .push_bind(actor.clone())
            .push("))");
    }
    if let Some(text) = &filter.text {
        narrow_text(query, &text.to_ascii_lowercase());
    }
}

/// The recorded fields that a filter for text searches.
const TEXT_FIELDS: [&str; 5] = ["$.actor.name", "$.group", "$.member", "$.ticket", "$.text"];

fn narrow_text(query: &mut QueryBuilder, text: &str) {
    query
        .push(" AND (instr(lower(entry.cluster), ")
        .push_bind(text.to_owned())
        // Entries contain names only in encrypted form, and the ID of the key instead.
        .push(") > 0 OR entry.actor_name IN (SELECT id FROM people WHERE instr(lower(name), ")
        .push_bind(text.to_owned())
        .push(") > 0)");
    // Parsing is slow, and few entries have the text anywhere.
    let quoted = serde_json::Value::from(text).to_string();
    let escaped = quoted.get(1..quoted.len() - 1).unwrap_or_default();
    query
        .push(" OR CASE WHEN instr(lower(entry.bytes), ")
        .push_bind(escaped)
        .push(") > 0 THEN FALSE");
    for field in TEXT_FIELDS {
        query
            .push(" OR instr(lower(json_extract(entry.bytes, ")
            .push_bind(field)
            .push(")), ")
            .push_bind(text.to_owned())
            .push(") > 0");
    }
    query.push(" ELSE FALSE END)");
}

/// Exact bytes of one entry.
pub(crate) async fn one(read: &Pool, seq: u64) -> sqlx::Result<Option<Vec<u8>>> {
    query_scalar("SELECT bytes FROM entries WHERE seq = ?")
        .bind(signed(seq))
        .fetch_optional(read)
        .await
}

/// Exact bytes of the newest outcome of `seq`.
pub(crate) async fn answer(read: &Pool, seq: u64) -> sqlx::Result<Option<Vec<u8>>> {
    query_scalar("SELECT bytes FROM entries WHERE intent_seq = ? ORDER BY seq DESC LIMIT 1")
        .bind(signed(seq))
        .fetch_optional(read)
        .await
}

/// Number of entries, which is also the number of the newest one.
pub(crate) async fn size(read: impl Executor<'_>) -> sqlx::Result<u64> {
    query_scalar("SELECT COALESCE(MAX(seq), 0) FROM entries")
        .fetch_one(read)
        .await
}

/// The earliest time of all entries, if there is one.
pub(crate) async fn earliest_time(read: &Pool) -> sqlx::Result<Option<Timestamp>> {
    let time: Option<i64> = query_scalar("SELECT MIN(time) FROM entries")
        .fetch_one(read)
        .await?;
    Ok(time.map(Timestamp::from_unix_ms))
}

/// The number at the JSON pointer `field` in the newest startup or shutdown entry that has one.
pub(crate) async fn last_of_runs(read: &Pool, field: &str) -> sqlx::Result<Option<u64>> {
    let mut before = u64::MAX;
    while let Some((seq, bytes)) = last_run(read, before).await? {
        let entry = serde_json::from_slice::<serde_json::Value>(&bytes).unwrap_or_default();
        if let Some(number) = entry.pointer(field).and_then(|value| value.as_u64()) {
            return Ok(Some(number));
        }
        before = seq;
    }
    Ok(None)
}

/// Number and exact bytes of the newest startup or shutdown entry with `seq < before`.
pub(crate) async fn last_run(read: &Pool, before: u64) -> sqlx::Result<Option<(u64, Vec<u8>)>> {
    query_as(
        "SELECT seq, bytes FROM entries
         WHERE kind = 'console' AND action IN ('started', 'stopped') AND seq < ?
         ORDER BY seq DESC LIMIT 1",
    )
    .bind(signed(before))
    .fetch_optional(read)
    .await
}

/// Exact bytes of the newest startup entry.
pub(crate) async fn last_started(read: &Pool) -> sqlx::Result<Option<Vec<u8>>> {
    query_scalar(
        "SELECT bytes FROM entries WHERE kind = 'console' AND action = 'started'
         ORDER BY seq DESC LIMIT 1",
    )
    .fetch_optional(read)
    .await
}

/// Exact bytes of intents without an outcome, oldest first.
pub(crate) async fn open_intents(read: &Pool) -> sqlx::Result<Vec<Vec<u8>>> {
    query_scalar(
        "SELECT bytes FROM entries AS intent WHERE kind = 'intent' AND NOT EXISTS
             (SELECT 1 FROM entries WHERE intent_seq = intent.seq)
         ORDER BY seq",
    )
    .fetch_all(read)
    .await
}

/// The intent of a change, if one was ever recorded.
pub(crate) async fn intent_of(read: &Pool, change: &str) -> sqlx::Result<Option<u64>> {
    query_scalar("SELECT seq FROM entries WHERE change = ? AND kind || '' = 'intent'")
        .bind(change)
        .fetch_optional(read)
        .await
}

/// Parses an entry's bytes.
pub(crate) fn read_back(bytes: &[u8]) -> sqlx::Result<Entry> {
    serde_json::from_slice(bytes).map_err(|error| sqlx::Error::Decode(Box::new(error)))
}
