//! Moves JSON documents that cannot be read from the store to a file next to it. One such row would
//! fail every query that meets it, and an open change would keep its slot forever.

use std::{
    collections::BTreeMap,
    fs::OpenOptions,
    io::{self, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::Path,
};

use quorate_database::{FromValue as _, Query, Value as Stored, query, query_scalar};
use quorate_domain::{
    cluster::Membership, event::Event, job::Change, maintenance::Maintenance, permission::Grant,
    plan::Plan, snapshots::RestoreTest,
};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use sqlx::AssertSqlSafe;

use crate::{
    ControlError, Database, Result, Snapshot,
    approvals::Requester,
    base::data_files::UNREADABLE_FILE,
    changes::{jobs::StepResponse, pending::ApprovalRequest},
    monitor::watch::{PollSummary, SavedAddresses},
    notify::ReceiverState,
    plans::{policies::SavedPolicy, store::is_intact_plan},
    snapshots::ScheduleState,
};

const DOING: &str = "checking the saved rows";

struct Column {
    table: &'static str,
    name: &'static str,
    /// The SQL value that replaces an unreadable one; `None` deletes the row.
    replacement: Option<&'static str>,
    is_readable: fn(&str) -> bool,
}

const DELETE_ROW: Option<&str> = None;
const UNKNOWN: Option<&str> = Some("NULL");
const NO_ROLES: Option<&str> = Some("'[]'");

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
    column::<Maintenance>("maintenance", "document", DELETE_ROW),
    column::<Requester>("maintenance", "requester", DELETE_ROW),
    Column {
        is_readable: is_intact_plan,
        ..column::<Plan>("plans", "document", DELETE_ROW)
    },
    column::<Requester>("plans", "requester", DELETE_ROW),
    column::<ReceiverState>("notification_receivers", "state", DELETE_ROW),
    column::<Snapshot>("snapshots", "document", DELETE_ROW),
    column::<RestoreTest>("restore_tests", "document", DELETE_ROW),
    column::<SavedPolicy>("policies", "state", DELETE_ROW),
    column::<ScheduleState>("schedules", "state", DELETE_ROW),
];

const fn column<T: DeserializeOwned>(
    table: &'static str,
    name: &'static str,
    replacement: Option<&'static str>,
) -> Column {
    Column {
        table,
        name,
        replacement,
        is_readable: is_readable::<T>,
    }
}

fn is_readable<T: DeserializeOwned>(text: &str) -> bool {
    serde_json::from_str::<T>(text).is_ok()
}

pub(crate) async fn set_aside(database: &Database, directory: &Path) -> Result<()> {
    let file = directory.join(UNREADABLE_FILE);
    for column in COLUMNS {
        let values = column.unreadable(database).await;
        let values = values.map_err(ControlError::store(DOING))?;
        if values.is_empty() {
            continue;
        }
        let (table, rows) = (column.table, values.len());
        tracing::error!(table, rows, "moving unreadable rows to {UNREADABLE_FILE}");
        let saved = column.save(&file, &values);
        saved.map_err(ControlError::file(&file))?;
        column.remove(database, &values).await?;
    }
    Ok(())
}

impl Column {
    async fn unreadable(&self, database: &Database) -> sqlx::Result<Vec<Stored>> {
        let (table, name) = (self.table, self.name);
        let select = format!("SELECT {name} FROM {table} WHERE {name} IS NOT NULL");
        let mut unreadable = Vec::new();
        let check = |value: Stored| {
            if !matches!(&value, Stored::Text(Some(text)) if (self.is_readable)(text)) {
                unreadable.push(value);
            }
        };
        query_scalar(AssertSqlSafe(select))
            .for_each(&database.read, check)
            .await?;
        Ok(unreadable)
    }

    fn save(&self, file: &Path, values: &[Stored]) -> io::Result<()> {
        let mut options = OpenOptions::new();
        let mut file = options.create(true).append(true).mode(0o600).open(file)?;
        for value in values {
            let bytes = Vec::from_value(value).unwrap_or_default();
            let value = String::from_utf8_lossy(&bytes);
            let line = json!({ "table": self.table, "column": self.name, "value": value });
            file.write_all(format!("{line}\n").as_bytes())?;
        }
        file.sync_all()
    }

    async fn remove(&self, database: &Database, values: &[Stored]) -> Result<()> {
        let (table, name) = (self.table, self.name);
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
