//! Moves an installation from SQLite to PostgreSQL.
//!
//! The installation keeps using SQLite until the copy is complete and verified. Only then does its data
//! directory point to PostgreSQL, so a pointer next to `quorate.db` means that just the last step is left.

use std::{
    fs::File,
    path::{Path, PathBuf},
};

use quorate_audit_log::{AUDIT_FILE, Draft, STATE_FILES, verify_connected_log, verify_log};
use quorate_audit_verify::{report::Report, verify::TrustedInputs};
use quorate_database::{Postgres, SharedDatabase, StateFiles, cause, private_directory, sqlite};
use quorate_domain::text::Platform;
use quorate_model::audit::AuditAction;

use crate::{
    Control, ControlError, Result,
    backups::own_copies::MOVED_FOLDER,
    base::{
        data_version::DataVersion,
        database::{self, STORE_FILE},
        schema::SCHEMA,
    },
};

const MOVING: &str = "moving to PostgreSQL";
const START_OVER: &str =
    "The files of SQLite are unchanged. Drop the database, create it again, and repeat the move.";

/// Checks that the installation in `directory` can move now, and verifies its audit log. Moves nothing.
///
/// # Errors
/// `Invalid`, `Store`, `File`.
pub async fn preview_move(directory: &Path, postgres: &Postgres) -> Result<Report> {
    let _lock = prepare(directory, postgres).await?;
    Ok(verify_log(directory, TrustedInputs::default()).await?)
}

/// Copies the store, the audit log and its state files from `directory` into an empty database, and makes that
/// the database of the installation. Calls `report` with each table and the number of its rows. Returns the
/// folder that keeps the files of SQLite.
///
/// # Errors
/// `Invalid`, `Store`, `File`.
pub async fn move_to_postgres(
    directory: &Path,
    postgres: &Postgres,
    report: impl FnMut(&str, u64) + Send,
) -> Result<PathBuf> {
    let _lock = prepare(directory, postgres).await?;
    if !Postgres::pointer(directory).exists() {
        let before = verify_log(directory, TrustedInputs::default()).await?;
        copy(directory, postgres, report).await.map_err(|error| {
            ControlError::invalid(format!("the move failed: {}", cause(&error)), START_OVER)
        })?;
        let mut target = postgres
            .connect()
            .await
            .map_err(ControlError::store(MOVING))?;
        let after = verify_connected_log(&mut target, TrustedInputs::default()).await?;
        let _closed_anyway = target.close().await;
        if after.to_string() != before.to_string() {
            let what = "the audit log in PostgreSQL differs from the original";
            return Err(ControlError::invalid(what, START_OVER));
        }
    }
    let folder = directory.join(MOVED_FOLDER);
    switch(directory, postgres, &folder).map_err(ControlError::file(&folder))?;
    record(directory).await.map_err(|error| {
        ControlError::invalid(
            format!("the move is complete, but has no entry in the audit log: {error}"),
            "Do not repeat the move. Run `quorate check`, and start Quorate.",
        )
    })?;
    Ok(folder)
}

/// Returns the lock of the data directory.
async fn prepare(directory: &Path, postgres: &Postgres) -> Result<File> {
    let shown = directory.display();
    let is_copied = Postgres::pointer(directory).exists();
    if !directory.join(STORE_FILE).exists() {
        let what = if is_copied {
            format!("the installation in {shown} already uses PostgreSQL")
        } else {
            format!("{shown} has no {STORE_FILE}")
        };
        let hint = "There is nothing to move. Start Quorate.";
        return Err(ControlError::invalid(what, hint));
    }
    let lock = database::lock(directory).map_err(|error| match error {
        ControlError::AlreadyRunning { .. } => ControlError::invalid(
            format!("Quorate is running in {shown}"),
            format!("Stop it first: {}", Platform::current().stop()),
        ),
        other => other,
    })?;
    if !is_copied {
        DataVersion::of(directory).await?.require_current()?;
    }
    let facts = postgres.inspect().await.map_err(|error| {
        ControlError::invalid(
            format!("cannot use PostgreSQL: {}", cause(&error)),
            "Nothing was moved. Check the server, and the URL in `database.url_file`.",
        )
    })?;
    let has_moved_before = directory.join(MOVED_FOLDER).join(STORE_FILE).exists();
    match (is_copied, facts.has_tables) {
        (false, true) => Err(ControlError::invalid(
            "the database already has tables of Quorate",
            "Nothing was moved. Use an empty database, and start no instance on it before the move. If the tables are from an interrupted move, drop the database and create it again.",
        )),
        (false, false) if !facts.can_create_tables => Err(ControlError::invalid(
            "the user in the URL may not create tables",
            "Nothing was moved. Make that user the owner of the database.",
        )),
        (false, false) => Ok(lock),
        (true, true) if !has_moved_before => Ok(lock),
        (true, _) => Err(ControlError::invalid(
            format!("{shown} has {STORE_FILE}, but is marked as an installation with PostgreSQL"),
            format!(
                "If {STORE_FILE} has the current data, delete the file {}, and move to an empty database. Otherwise, move the files of SQLite away.",
                Postgres::pointer(directory).display()
            ),
        )),
    }
}

async fn copy(
    directory: &Path,
    postgres: &Postgres,
    report: impl FnMut(&str, u64) + Send,
) -> sqlx::Result<()> {
    let mut sources = Vec::new();
    for (schema, file) in [
        (&SCHEMA, STORE_FILE),
        (&quorate_audit_log::SCHEMA, AUDIT_FILE),
    ] {
        let options = sqlite::options(&directory.join(file)).create_if_missing(false);
        sources.push((schema, sqlite::connect(&options).await?));
    }
    quorate_database::import(&mut sources, &mut postgres.connect().await?, report).await?;
    for (_, source) in sources {
        source.close().await?;
    }
    let shared = SharedDatabase::open(postgres, None).await?;
    let from = StateFiles::new(directory, None);
    let to = StateFiles::new(directory, Some(shared));
    for name in STATE_FILES {
        if let Some(content) = from.read(name).await? {
            to.write(name, content).await?;
        }
    }
    Ok(())
}

fn switch(directory: &Path, postgres: &Postgres, folder: &Path) -> std::io::Result<()> {
    postgres.attach(directory)?;
    private_directory(folder)?;
    let mut names = Vec::from(STATE_FILES.map(str::to_owned));
    // `quorate.db` comes last: while it is there, the move can be repeated.
    for file in [AUDIT_FILE, STORE_FILE] {
        names.extend(["-wal", "-shm", ""].map(|ending| format!("{file}{ending}")));
    }
    for name in names.iter().filter(|name| directory.join(name).exists()) {
        std::fs::rename(directory.join(name), folder.join(name))?;
    }
    File::open(directory)?.sync_all()
}

async fn record(directory: &Path) -> Result<()> {
    let control = Control::offline(directory.to_owned()).await?;
    let operator = control.access.command_line_operator();
    let text = "Moved all data and the audit log from SQLite to PostgreSQL.";
    let draft = Draft::access(&operator, AuditAction::DatabaseMoved, text);
    control.core.log.append(draft).await?;
    Ok(())
}
