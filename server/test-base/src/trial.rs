//! Later versions of the program, for tests of upgrades. `server/database/src/schema/trial.rs` explains how
//! they work.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use crate::postgres::output;

/// Works on both databases, like the next one.
pub const STORE_MIGRATION: &str =
    "ALTER TABLE plans ADD COLUMN trial INTEGER NOT NULL DEFAULT 0; UPDATE plans SET trial = 1;";
pub const AUDIT_MIGRATION: &str = "CREATE INDEX entries_by_trial ON entries (action);";

/// For the store in SQLite. It deletes all open work, writes enough to get that to the disk, and never ends.
pub const ENDLESS_MIGRATION: &str = "DELETE FROM plans; DELETE FROM maintenance; DELETE FROM tokens; \
    CREATE TABLE trial (filling BLOB) STRICT; INSERT INTO trial VALUES (zeroblob(32000000)); \
    WITH RECURSIVE endless (n) AS (SELECT 1 UNION ALL SELECT n FROM endless) SELECT COUNT(*) FROM endless;";
/// Only [`ENDLESS_MIGRATION`] makes `quorate.db-wal` larger than this.
pub const WAL_BYTES_IN_MIGRATION: u64 = 16_000_000;

/// What to append to the program's file, to give each of its schemas one more migration.
pub fn appendix(store: &str, audit_log: &str) -> String {
    format!("\ntrial migration of store: {store}\ntrial migration of audit log: {audit_log}\n")
}

/// Replaces the file `quorate` in `folder` with a later version of `program`.
pub fn later_version(program: &str, folder: &Path, store: &str, audit_log: &str) -> PathBuf {
    let copy = folder.join("quorate");
    // A file that this process had open for writing might still be open in a child, and could not be run.
    let script = r#"cp --remove-destination "$0" "$1" && printf %s "$2" >>"$1""#;
    output(
        Command::new("sh")
            .args(["-c", script, program])
            .arg(&copy)
            .arg(appendix(store, audit_log)),
    );
    copy
}
