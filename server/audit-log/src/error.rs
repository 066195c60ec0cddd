//! Errors of the audit log, and the reasons why it rejects entries. While there is such a reason,
//! nothing is sent to a cluster; reading still works.

use std::path::Path;

use quorate_database::sqlite;

#[derive(Debug, thiserror::Error)]
pub enum LogError {
    #[error("no {what} named {name}")]
    NotFound { what: &'static str, name: String },
    #[error("{what}")]
    Invalid { what: String, hint: String },
    /// The entry is not durable: the caller must not go on.
    #[error("the audit log cannot be written, so nothing was done")]
    Unavailable {
        #[source]
        source: sqlx::Error,
    },
    /// Only the writer writes, and its errors are `Unavailable`: every other error of the database
    /// is one of reading.
    #[error("database error while reading the audit log")]
    Read {
        #[from]
        source: sqlx::Error,
    },
    #[error("cannot use {path}")]
    File {
        path: String,
        #[source]
        source: std::io::Error,
    },
    /// A bug in Quorate; the log has the details.
    #[error("Quorate failed while {doing}")]
    Internal { doing: &'static str },
}

impl LogError {
    pub(crate) fn unavailable(source: sqlx::Error) -> Self {
        Self::Unavailable { source }
    }

    pub(crate) fn file(path: &Path) -> impl FnOnce(std::io::Error) -> Self {
        let path = path.display().to_string();
        move |source| Self::File { path, source }
    }

    pub(crate) fn invalid(what: impl Into<String>, hint: impl Into<String>) -> Self {
        Self::Invalid {
            what: what.into(),
            hint: hint.into(),
        }
    }

    pub(crate) fn not_found(what: &'static str, name: &str) -> Self {
        Self::NotFound {
            what,
            name: name.to_owned(),
        }
    }
}

impl From<Trouble> for LogError {
    fn from(trouble: Trouble) -> Self {
        Self::unavailable(trouble.into())
    }
}

/// A problem of the log itself.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Trouble {
    #[error(
        "the log ends at entry {have}, but {signed} entries were signed: the newest are missing"
    )]
    Truncated { have: u64, signed: u64 },
    #[error("the first {size} entries differ from the signed ones: the log was changed")]
    Changed { size: u64 },
    #[error("the signing key audit.key is missing; restore the file from its copy")]
    KeyGone,
    #[error(
        "the log was signed with another key than the one in audit.key; restore the correct file"
    )]
    OtherKey,
    #[error("{path} cannot be used: {why}")]
    KeyFile { path: String, why: String },
    #[error("\"{0}\" is not a valid name for the log")]
    Origin(String),
    #[error("the log file was replaced or deleted while Quorate was running")]
    Replaced,
    #[error("the external copy ({name}) does not match the log: {why}")]
    CopyDiffers { name: String, why: String },
    /// A copy knows a later state than the log and `quorate.db`.
    #[error("the external copy ({name}) does not match the log: {why}")]
    Restored { name: String, why: String },
    #[error(
        "the signing key audit.key exists, but its log quorate-audit.db is missing (if this is a standby, add the table [database] and empty the data directory except for that key)"
    )]
    LogMissing,
    #[error(
        "the log contradicts its own signatures, so a new log must start. Stop Quorate, run this command again, and start Quorate"
    )]
    NeedsNewLog,
    #[error("the log file is damaged")]
    Damaged,
    #[error(
        "the database quorate.db is older than the log: it contains old accounts, tokens and changes"
    )]
    OlderStore,
    #[error(
        "the database lacks audit entries that were signed, up to entry {signed}: it was restored from an earlier state or replaced"
    )]
    OlderDatabase { signed: u64 },
    #[error("this instance has lost its lock in the database")]
    NotActive,
    /// Needs an acknowledgement by an administrator.
    #[error("{0}")]
    Latched(String),
    #[error(
        "the disk with Quorate's data is full: only sign-ins, emergency access and deletions are recorded"
    )]
    DiskFull,
}

impl Trouble {
    /// The `Trouble` inside an SQL error, if there is one.
    pub(super) fn of(error: &sqlx::Error) -> Option<&Self> {
        match error {
            sqlx::Error::Configuration(cause) => cause.downcast_ref(),
            _ => None,
        }
    }

    /// Whether this shows that `quorate.db` is from an earlier time, with the access of that time.
    pub(super) const fn is_restore(&self) -> bool {
        matches!(
            self,
            Self::OlderStore | Self::OlderDatabase { .. } | Self::Restored { .. }
        )
    }

    /// Where a sign of tampering was found; `None` for all other problems.
    pub(super) fn tampering_location(&self) -> Option<&str> {
        match self {
            Self::Truncated { .. }
            | Self::Changed { .. }
            | Self::Replaced
            | Self::Damaged
            | Self::LogMissing => Some("log"),
            Self::OlderStore => Some("quorate.db"),
            Self::OlderDatabase { .. } => Some("database"),
            Self::CopyDiffers { name, .. } | Self::Restored { name, .. } => Some(name),
            _ => None,
        }
    }
}

impl From<Trouble> for sqlx::Error {
    fn from(trouble: Trouble) -> Self {
        Self::Configuration(Box::new(trouble))
    }
}

/// SQLite's primary result codes that people can do something about.
const READ_ONLY: u32 = 8;
const INPUT_OUTPUT: u32 = 10;
const FULL: u32 = 13;

/// Whether the file is no longer a valid log.
pub(super) fn is_damage(error: &sqlx::Error) -> bool {
    sqlite::is_damage(error) || Trouble::of(error) == Some(&Trouble::Damaged)
}

/// Readable text for an error of the log.
#[must_use]
pub fn describe(error: &sqlx::Error) -> String {
    match error {
        sqlx::Error::Configuration(cause) => match Trouble::of(error) {
            Some(trouble) => sentence(&trouble.to_string()),
            None => sentence(&cause.to_string()),
        },
        sqlx::Error::Database(database) => match sqlite::result_code(error) {
            Some(FULL) => "The disk with the audit log is full.".to_owned(),
            Some(READ_ONLY) => "The audit log file is read-only.".to_owned(),
            Some(INPUT_OUTPUT) => "The disk with the audit log reports errors.".to_owned(),
            _ if is_damage(error) => "The audit log file is damaged.".to_owned(),
            _ => sentence(database.message()),
        },
        sqlx::Error::PoolTimedOut => {
            "The disk or the database with the audit log does not respond in time.".to_owned()
        }
        sqlx::Error::Io(error) => sentence(&error.to_string()),
        _ => "The audit log cannot be written.".to_owned(),
    }
}

fn sentence(text: &str) -> String {
    let mut rest = text.chars();
    let first: String = rest
        .next()
        .into_iter()
        .flat_map(char::to_uppercase)
        .collect();
    format!("{first}{}.", rest.as_str().trim_end_matches('.'))
}
