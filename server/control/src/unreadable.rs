//! Moves damaged JSON documents from the store to a file next to it. One such row would
//! fail every query that meets it, and an open change would keep its slot forever. A row that may have held
//! something back leaves a block in its place.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::OpenOptions,
    io::{self, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::Path,
};

use quorate_database::{
    Connection, Document, FromValue as _, IncompatibleData, Query, Value as Stored, query,
    query_as, query_scalar,
};
use quorate_model::{
    Change, Event, Grant, Installation, Maintenance, Membership, Plan, RestoreTest, UnreadableKind,
    UnreadableWork,
};
use serde::de::Error as _;
use serde_json::{Value, json};
use sqlx::AssertSqlSafe;

use crate::{
    ClusterSetup, ControlError, Database, Result, Snapshot,
    approvals::Requester,
    base::{data_files::UNREADABLE_FILE, database::read_only_connection},
    changes::{running::StepResponse, store::ApprovalRequest},
    monitor::{known_addresses::SavedAddresses, poll_summary::PollSummary},
    notify::ReceiverState,
    plans::{blocks, policies::SavedPolicy, store::check_plan},
    snapshots::ScheduleState,
};

const DOING: &str = "checking the saved rows";

struct Column {
    table: &'static str,
    name: &'static str,
    /// The SQL value that replaces an unreadable one; `None` deletes the row.
    replacement: Option<&'static str>,
    refuse_newer: fn(&[u8]) -> Result<(), IncompatibleData>,
    decode: fn(&str) -> serde_json::Result<()>,
}

const DELETE_ROW: Option<&str> = None;
const UNKNOWN: Option<&str> = Some("NULL");
const NO_ROLES: Option<&str> = Some(r#"'{"version":1,"data":[]}'"#);

const COLUMNS: &[Column] = &[
    column::<Vec<Grant>>("accounts", "grants", NO_ROLES),
    column::<Vec<Grant>>("tokens", "grants", NO_ROLES),
    column::<BTreeMap<String, Value>>("sessions", "data", DELETE_ROW),
    column::<Vec<String>>("external_users", "member_of", DELETE_ROW),
    column::<Change>("changes", "document", DELETE_ROW),
    column::<StepResponse>("changes", "response", UNKNOWN),
    column::<ApprovalRequest>("changes", "approval_request", UNKNOWN),
    column::<Event>("events", "document", DELETE_ROW),
    column::<Membership>("clusters", "membership", UNKNOWN),
    column::<PollSummary>("clusters", "summary", UNKNOWN),
    column::<SavedAddresses>("clusters", "addresses", UNKNOWN),
    column::<Vec<Installation>>("clusters", "installations", UNKNOWN),
    column::<Maintenance>("maintenance", "document", DELETE_ROW),
    column::<Requester>("maintenance", "requester", DELETE_ROW),
    Column {
        decode: check_plan,
        ..column::<Plan>("plans", "document", DELETE_ROW)
    },
    column::<Requester>("plans", "requester", DELETE_ROW),
    column::<ReceiverState>("notification_receivers", "state", DELETE_ROW),
    column::<Snapshot>("snapshots", "document", DELETE_ROW),
    column::<RestoreTest>("restore_tests", "document", DELETE_ROW),
    column::<SavedPolicy>("policies", "state", DELETE_ROW),
    column::<ScheduleState>("schedules", "state", DELETE_ROW),
];

const fn column<T: Document<Database>>(
    table: &'static str,
    name: &'static str,
    replacement: Option<&'static str>,
) -> Column {
    Column {
        table,
        name,
        replacement,
        refuse_newer: T::refuse_newer,
        decode: |text| T::decode(text).map(drop),
    }
}

/// The unreadable work that blocks one of `setups` now, or would after the next start. Only reads the store.
///
/// # Errors
/// If the store in `directory` cannot be read, or has data of a newer version.
pub async fn unreadable_work(
    setups: &[ClusterSetup],
    directory: &Path,
) -> Result<BTreeSet<UnreadableWork>> {
    let Some(mut connection) = read_only_connection(directory).await? else {
        return Ok(BTreeSet::new());
    };
    let read = async {
        // Otherwise the work of a newer version would count as damaged.
        damaged_values(&mut connection).await?;
        let mut found = unreadable_open_work(&mut connection).await?;
        found.extend(
            blocks::read(&mut connection)
                .await?
                .into_iter()
                .map(|(work, _)| work),
        );
        connection.close().await?;
        Ok(found)
    };
    let mut found = read.await.map_err(ControlError::store(DOING))?;
    found.retain(|work| {
        setups
            .iter()
            .map(|setup| &setup.registration)
            .any(|cluster| {
                work.concerns(&cluster.name)
                    && (work.kind != UnreadableKind::Policy || cluster.policy.is_some())
            })
    });
    Ok(found)
}

async fn unreadable_open_work(
    connection: &mut Connection,
) -> sqlx::Result<BTreeSet<UnreadableWork>> {
    let mut found = BTreeSet::new();
    for column in COLUMNS {
        let (kind, rows) = match column.table {
            "maintenance" => (
                UnreadableKind::Maintenance,
                "id, cluster FROM maintenance WHERE open = 1",
            ),
            "plans" => (
                UnreadableKind::Plan,
                "id, cluster FROM plans WHERE open = 1",
            ),
            "policies" => (UnreadableKind::Policy, "name, name FROM policies"),
            _ => continue,
        };
        let select = query_as(AssertSqlSafe(format!("SELECT {}, {rows}", column.name)));
        let rows: Vec<(Stored, String, String)> = select.fetch_all(&mut *connection).await?;
        for (value, id, cluster) in rows {
            if column.check(&value).is_err() {
                found.insert(UnreadableWork {
                    kind,
                    id,
                    cluster: cluster.into(),
                });
            }
        }
    }
    Ok(found)
}

/// Fails at a document of a newer version: it is not damaged, and that version still needs it.
async fn damaged_values(
    connection: &mut Connection,
) -> sqlx::Result<Vec<(&'static Column, Vec<Stored>)>> {
    let mut damaged = Vec::new();
    for column in COLUMNS {
        let values = column.unreadable(connection).await?;
        for value in &values {
            if let Stored::Text(Some(text)) = value {
                (column.refuse_newer)(text.as_bytes())?;
            }
        }
        if !values.is_empty() {
            damaged.push((column, values));
        }
    }
    Ok(damaged)
}

pub(crate) async fn set_aside(database: &Database, directory: &Path) -> Result<()> {
    let read = async {
        let mut connection = database.read.acquire().await?;
        let damaged = damaged_values(&mut connection).await?;
        Ok((damaged, unreadable_open_work(&mut connection).await?))
    };
    let (damaged, open_work) = read.await.map_err(ControlError::store(DOING))?;
    // The blocks come first, so that no crash can free anything.
    for work in open_work {
        blocks::save(database, &work, blocks::AuditStatus::Unrecorded).await?;
    }
    let file = directory.join(UNREADABLE_FILE);
    for (column, values) in damaged {
        let table = column.table;
        let rows = values.len();
        tracing::error!(table, rows, "moving unreadable rows to {UNREADABLE_FILE}");
        let saved = column.save(&file, &values);
        saved.map_err(ControlError::file(&file))?;
        column.remove(database, &values).await?;
    }
    Ok(())
}

impl Column {
    fn check(&self, value: &Stored) -> serde_json::Result<()> {
        match value {
            Stored::Text(Some(text)) => (self.decode)(text),
            _ => Err(serde_json::Error::custom("the value is not UTF-8 text")),
        }
    }

    async fn unreadable(&self, connection: &mut Connection) -> sqlx::Result<Vec<Stored>> {
        let table = self.table;
        let name = self.name;
        let select = format!("SELECT {name} FROM {table} WHERE {name} IS NOT NULL");
        let mut unreadable = Vec::new();
        let check = |value: Stored| {
            if self.check(&value).is_err() {
                unreadable.push(value);
            }
        };
        query_scalar(AssertSqlSafe(select))
            .for_each(connection, check)
            .await?;
        Ok(unreadable)
    }

    fn save(&self, file: &Path, values: &[Stored]) -> io::Result<()> {
        let mut options = OpenOptions::new();
        let mut file = options.create(true).append(true).mode(0o600).open(file)?;
        for value in values {
            let error = self.check(value).err().map(|error| error.to_string());
            let bytes = Vec::from_value(value).unwrap_or_default();
            let value = String::from_utf8_lossy(&bytes);
            let line =
                json!({ "table": self.table, "column": self.name, "error": error, "value": value });
            file.write_all(format!("{line}\n").as_bytes())?;
        }
        file.sync_all()
    }

    async fn remove(&self, database: &Database, values: &[Stored]) -> Result<()> {
        let table = self.table;
        let name = self.name;
        let change = match self.replacement {
            Some(value) => format!("UPDATE {table} SET {name} = {value}"),
            None => format!("DELETE FROM {table}"),
        };
        for some in values.chunks(256) {
            // A text that is not UTF-8 was read as bytes.
            let list = vec!["CAST(? AS TEXT)"; some.len()].join(", ");
            let change = query(AssertSqlSafe(format!("{change} WHERE {name} IN ({list})")));
            database
                .execute(DOING, some.iter().fold(change, Query::bind))
                .await?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    /// The columns with texts or bytes that are not JSON. One without a table may be in any.
    const PLAIN: &[&str] = &[
        "account",
        "cluster",
        "hash",
        "id",
        "kind",
        "made_by",
        "name",
        "person",
        "accounts.password",
        "applied_migrations.checksum",
        "applied_migrations.program",
        "break_glass.reason",
        "changes.state",
        "cluster_states.state",
        "events.at",
        "external_users.known_as",
        "idempotency.actor",
        "idempotency.change",
        "idempotency.digest",
        "notification_deliveries.accepted_at",
        "notification_deliveries.destination",
        "idempotency.key",
        "log_anchor.checkpoint",
        "passkeys.credential",
        "passkeys.key",
        "probe.filling",
        "refresh_tokens.encrypted",
        "refresh_tokens.sid",
        "sessions.peer",
        "sessions.user_agent",
        "snapshots.file",
        "tokens.creator",
        "tokens.emergency",
    ];

    #[tokio::test]
    async fn every_column_is_plain_or_a_document() {
        let directory = tempfile::tempdir().unwrap();
        let database = Database::open(directory.path(), None).await.unwrap();
        let columns = query_as::<(String, String)>(
            "SELECT t.name, c.name FROM sqlite_master AS t, pragma_table_info(t.name) AS c
             WHERE t.type = 'table' AND c.type IN ('TEXT', 'BLOB')",
        );
        let columns = database.rows(DOING, columns).await.unwrap();
        assert!(columns.len() > COLUMNS.len());
        for (table, name) in columns {
            let path = format!("{table}.{name}");
            let is_plain = PLAIN.contains(&name.as_str()) || PLAIN.contains(&path.as_str());
            let is_document = COLUMNS
                .iter()
                .any(|column| column.table == table && column.name == name);
            assert_ne!(is_plain, is_document, "list {path} in COLUMNS or in PLAIN");
        }
    }
}
