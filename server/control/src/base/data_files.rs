//! Notices when `quorate.db` or the lock file is deleted, replaced or damaged while Quorate runs, or
//! PostgreSQL is lost. The audit log watches its own file.

use std::{
    fs::{self, File},
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
};

use quorate_database::{Lease, LeaseState};
use quorate_domain::text;
use quorate_model::{IssueCode, Severity};

use super::database::{Database, LOCK_FILE, STORE_FILE};
use crate::{ControlError, Result, base::issue::ConsoleIssue};

/// Has the rows that were removed from the store because they were unreadable.
pub(crate) const UNREADABLE_FILE: &str = "unreadable-rows.jsonl";

/// What it has noticed stays until Quorate stops.
pub(crate) struct DataFiles {
    /// `None` with PostgreSQL.
    store: Option<WatchedFile>,
    lease: Option<Lease>,
    /// Held by the server, but not by commands that run next to it.
    lock: Option<(File, WatchedFile)>,
    is_damaged: AtomicBool,
    unreadable: PathBuf,
}

impl DataFiles {
    /// Call this once the store is open.
    pub(crate) fn watch(directory: &Path, database: &Database, lock: Option<File>) -> Result<Self> {
        let watch = |name: &str| WatchedFile::new(directory.join(name));
        Ok(Self {
            store: database
                .shared
                .is_none()
                .then(|| watch(STORE_FILE))
                .transpose()?,
            lease: database.lease().cloned(),
            lock: match lock {
                Some(file) => Some((file, watch(LOCK_FILE)?)),
                None => None,
            },
            is_damaged: AtomicBool::new(false),
            unreadable: directory.join(UNREADABLE_FILE),
        })
    }

    /// Checks that the store is still the opened file, and that sign-in can read its tables.
    pub(crate) async fn check(&self, database: &Database) -> Result<()> {
        let Some(store) = &self.store else {
            return Ok(());
        };
        if store.is_replaced() {
            let source = std::io::Error::other("the file was deleted or replaced");
            return Err(ControlError::file(&store.path)(source));
        }
        let checked = database.check_sign_in_tables().await;
        if matches!(checked, Err(ControlError::StoreDamaged { .. })) {
            self.is_damaged.store(true, Relaxed);
        }
        checked
    }

    pub(crate) fn issues(&self) -> Vec<ConsoleIssue> {
        let mut issues = Vec::new();
        let mut add = |code, severity, text: String, why: &str| {
            issues.push(ConsoleIssue {
                code,
                severity,
                text,
                why: why.to_owned(),
            });
        };
        let replaced = IssueCode::DataFileReplaced;
        let damaged = IssueCode::DataDamaged;
        if self.store.as_ref().is_some_and(WatchedFile::is_replaced) {
            let text = text::data_file_replaced(STORE_FILE);
            add(replaced, Severity::Critical, text, text::DATABASE_FIX);
        } else if self.is_damaged.load(Relaxed) {
            let text = text::DATABASE_DAMAGED.to_owned();
            add(damaged, Severity::Critical, text, text::DATABASE_FIX);
        }
        if self
            .lock
            .as_ref()
            .is_some_and(|(_, file)| file.is_replaced())
        {
            let text = text::data_file_replaced(LOCK_FILE);
            add(replaced, Severity::Critical, text, text::LOCK_FILE_FIX);
        }
        if let Some(LeaseState::Lost(cause)) = self.lease.as_ref().map(Lease::state) {
            let (text, why) = (
                text::DATABASE_DOWN.to_owned(),
                text::database_down_fix(&cause),
            );
            add(IssueCode::DatabaseDown, Severity::Critical, text, &why);
        }
        if self.unreadable.exists() {
            let text = text::ROWS_UNREADABLE.to_owned();
            let why = text::unreadable_rows_fix(UNREADABLE_FILE);
            add(damaged, Severity::Warning, text, &why);
        }
        issues
    }
}

struct WatchedFile {
    path: PathBuf,
    device_and_inode: (u64, u64),
    /// These files never shrink, unless an older copy is written into them.
    longest: AtomicU64,
    is_replaced: AtomicBool,
}

impl WatchedFile {
    fn new(path: PathBuf) -> Result<Self> {
        let found = fs::metadata(&path).map_err(ControlError::file(&path))?;
        Ok(Self {
            path,
            device_and_inode: (found.dev(), found.ino()),
            longest: AtomicU64::new(found.len()),
            is_replaced: AtomicBool::new(false),
        })
    }

    fn is_replaced(&self) -> bool {
        // Read first: another thread may see the file after it has grown.
        let longest = self.longest.load(Relaxed);
        let is_replaced = match fs::metadata(&self.path) {
            Ok(found) => {
                self.longest.fetch_max(found.len(), Relaxed);
                (found.dev(), found.ino()) != self.device_and_inode || found.len() < longest
            }
            Err(error) => error.kind() == std::io::ErrorKind::NotFound,
        };
        self.is_replaced.fetch_or(is_replaced, Relaxed) || is_replaced
    }
}
