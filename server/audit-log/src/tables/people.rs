//! Keys that encrypt identities in the log, in the log's own file. Deleting a row makes everything
//! encrypted with its key unreadable for good.

use quorate_audit_verify::personal::{People, PersonKey, PersonalError};
use quorate_database::{
    Connection, Executor, FromRow, Query, QueryBuilder, SqlRow, TextList, postgres_tables_matching,
    query, query_as, query_scalar,
};
use quorate_model::Actor;
use sqlx::{AssertSqlSafe, SqlSafeStr};

use super::removals;

/// The text of a search counts as a name. PostgreSQL refuses index rows of more than 2,704 bytes.
const MAX_NAME_CHARS: usize = 512;

/// The names of this table in PostgreSQL after `Writer::start_new_log`. They need no quotes in a statement.
const TABLES_SET_ASIDE: &str = "^aside_[0-9]+_people$";

/// The owner of a key. A user whose name changes gets another key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PersonId {
    pub(crate) issuer: String,
    pub(crate) subject: String,
    pub(crate) name: String,
}

impl PersonId {
    pub(crate) fn of(actor: &Actor) -> Self {
        Self {
            issuer: actor.issuer.clone(),
            subject: actor.subject.clone(),
            name: actor.name.clone(),
        }
    }

    /// A person with only a known name: that of an account, or one entered at sign-in.
    pub(crate) fn named(name: &str) -> Self {
        Self {
            issuer: "none".to_owned(),
            subject: "unauthenticated".to_owned(),
            name: name.chars().take(MAX_NAME_CHARS).collect(),
        }
    }
}

/// Returns the person's key; creates it if there is none.
pub(crate) async fn key_of(
    connection: &mut Connection,
    person: &PersonId,
) -> sqlx::Result<PersonKey> {
    let found: Option<Vec<u8>> =
        query_scalar("SELECT key FROM people WHERE issuer = ? AND subject = ? AND name = ?")
            .bind(&person.issuer)
            .bind(&person.subject)
            .bind(&person.name)
            .fetch_optional(&mut *connection)
            .await?;
    if let Some(bytes) = found {
        return PersonKey::of_bytes(&bytes).map_err(unusable);
    }
    let key = PersonKey::fresh().map_err(unusable)?;
    query(
        "INSERT INTO people (number, id, issuer, subject, name, key)
         VALUES ((SELECT COALESCE(MAX(number), 0) + 1 FROM people), ?, ?, ?, ?, ?)",
    )
    .bind(key.id())
    .bind(&person.issuer)
    .bind(&person.subject)
    .bind(&person.name)
    .bind(key.bytes().as_slice())
    .execute(connection)
    .await?;
    Ok(key)
}

/// The names under which this person has acted, the newest first.
pub(crate) async fn names(
    read: impl Executor<'_>,
    issuer: &str,
    subject: &str,
) -> sqlx::Result<Vec<String>> {
    query_scalar("SELECT name FROM people WHERE issuer = ? AND subject = ? ORDER BY number DESC")
        .bind(issuer)
        .bind(subject)
        .fetch_all(read)
        .await
}

fn unusable(error: PersonalError) -> sqlx::Error {
    sqlx::Error::Decode(Box::new(error))
}

/// All existing keys.
pub(crate) async fn all(read: impl Executor<'_>) -> sqlx::Result<People> {
    let rows: Vec<Vec<u8>> = query_scalar("SELECT key FROM people")
        .fetch_all(read)
        .await?;
    gathered(&rows)
}

/// The existing keys among these IDs.
pub(crate) async fn some(read: impl Executor<'_>, ids: &[&str]) -> sqlx::Result<People> {
    if ids.is_empty() {
        return Ok(People::default());
    }
    let mut query = QueryBuilder::new("SELECT key FROM people WHERE id IN ");
    query.push_list(ids);
    gathered(&query.build_query_scalar().fetch_all(read).await?)
}

fn gathered(rows: &[Vec<u8>]) -> sqlx::Result<People> {
    let mut people = People::default();
    for bytes in rows {
        people.add(PersonKey::of_bytes(bytes).map_err(unusable)?);
    }
    Ok(people)
}

/// The person to erase. Either `subject` or `name` is set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ErasureTarget {
    /// A stable ID, for all issuers except `none`: many people share its IDs.
    pub(crate) subject: Option<String>,
    pub(crate) name: Option<String>,
    /// The subject's names in the log and in all its copies. Each of them may know only some.
    pub(crate) known_names: Vec<String>,
}

/// A key of the person to erase.
pub(crate) struct FoundKey {
    pub(crate) id: String,
    pub(crate) owner: PersonId,
}

impl FromRow for FoundKey {
    fn from_row(row: &SqlRow) -> sqlx::Result<Self> {
        Ok(Self {
            id: row.get("id")?,
            owner: PersonId {
                issuer: row.get("issuer")?,
                subject: row.get("subject")?,
                name: row.get("name")?,
            },
        })
    }
}

const FIND: &str = "SELECT id, issuer, subject, name FROM people
     WHERE name = ?1 OR (subject = ?2 AND issuer <> 'none') OR (issuer = 'none'
         AND (name = ?2 OR name IN (SELECT value FROM json_each(?3))
             OR name IN (SELECT name FROM people WHERE subject = ?2 AND issuer <> 'none')))
     ORDER BY number";

fn bind_target(statement: impl SqlSafeStr, target: &ErasureTarget) -> Query<FoundKey> {
    query_as(statement)
        .bind(&target.name)
        .bind(&target.subject)
        .bind(TextList(target.known_names.as_slice()))
}

/// A person's keys, in order of creation. For a subject: its keys under any name; and those of people known
/// only by a name, if that is one of the subject's names or the subject itself.
pub(crate) async fn find(
    read: impl Executor<'_>,
    target: &ErasureTarget,
) -> sqlx::Result<Vec<FoundKey>> {
    bind_target(FIND, target).fetch_all(read).await
}

/// Like [`find`], in the earlier logs that PostgreSQL keeps as evidence.
pub(crate) async fn find_set_aside(
    connection: &mut Connection,
    target: &ErasureTarget,
) -> sqlx::Result<Vec<FoundKey>> {
    let tables = postgres_tables_matching(connection, TABLES_SET_ASIDE).await?;
    let mut keys = Vec::new();
    for table in tables {
        let statement = format!("WITH people AS (SELECT * FROM {table}) {FIND}");
        let select = bind_target(AssertSqlSafe(statement), target);
        keys.extend(select.fetch_all(&mut *connection).await?);
    }
    Ok(keys)
}

pub(crate) fn ids(keys: &[FoundKey]) -> Vec<String> {
    keys.iter().map(|key| key.id.clone()).collect()
}

/// How many entries contain something encrypted with one of these keys. Reads the whole log.
pub(crate) async fn entries_under(read: impl Executor<'_>, ids: &[String]) -> sqlx::Result<u64> {
    let mut query = QueryBuilder::new("SELECT COUNT(*) FROM entries WHERE ");
    under(&mut query, ids);
    let count: i64 = query.build_query_scalar().fetch_one(read).await?;
    Ok(u64::try_from(count).unwrap_or_default())
}

/// The first of these entries that is on hold, if there is one. Reads all entries on hold.
pub(crate) async fn held_under(
    connection: &mut Connection,
    ids: &[String],
) -> sqlx::Result<Option<u64>> {
    if removals::holds(&mut *connection).await?.is_empty() {
        return Ok(None);
    }
    let mut query = QueryBuilder::new(
        "SELECT MIN(seq) FROM entries WHERE EXISTS
             (SELECT 1 FROM holds WHERE (\"from\" IS NULL OR time >= \"from\")
                  AND (\"to\" IS NULL OR time < \"to\")) AND ",
    );
    under(&mut query, ids);
    let first: Option<i64> = query.build_query_scalar().fetch_one(connection).await?;
    Ok(first.and_then(|seq| u64::try_from(seq).ok()))
}

/// The ID of a key occurs only in entries that contain something encrypted with it.
fn under(query: &mut QueryBuilder, ids: &[String]) {
    query.push("(FALSE");
    for id in ids {
        query.push(" OR instr(bytes, ");
        query.push_bind(id.clone().into_bytes());
        query.push(") > 0");
    }
    query.push(")");
}

/// Destroys keys.
pub(crate) async fn forget(connection: &mut Connection, ids: &[String]) -> sqlx::Result<()> {
    for id in ids {
        query("DELETE FROM people WHERE id = ?")
            .bind(id)
            .execute(&mut *connection)
            .await?;
    }
    Ok(())
}

/// Destroys keys that [`find_set_aside`] has found.
pub(crate) async fn forget_set_aside(
    connection: &mut Connection,
    ids: &[String],
) -> sqlx::Result<()> {
    let tables = postgres_tables_matching(connection, TABLES_SET_ASIDE).await?;
    for table in tables {
        let statement = format!("DELETE FROM {table} WHERE id IN (SELECT value FROM json_each(?))");
        let delete = query(AssertSqlSafe(statement)).bind(TextList(ids));
        delete.execute(&mut *connection).await?;
    }
    Ok(())
}
