//! Errors of the use cases, and their translation to the public problem format.

use quorate_audit_log::LogError;
use quorate_database::IncompatibleData;
use quorate_domain::{
    preflight,
    text::{CHECK_DATABASE, CONFIRM_RESTORE},
};
use quorate_model::{ChangeState, Check, Level, Problem, StopPreview};

use super::data_version::UPGRADE_BACKUP;

/// The result of a use case.
pub type Result<T, E = ControlError> = std::result::Result<T, E>;

#[derive(Debug, thiserror::Error)]
pub enum ControlError {
    #[error("not signed in")]
    NotSignedIn,
    #[error("your login has expired or was ended")]
    LoginEnded,
    /// The proxy or the provider has to report the person behind a token again.
    #[error("{what}")]
    RightsLapsed {
        what: &'static str,
        hint: &'static str,
    },
    #[error("access is suspended, because Quorate's data was restored from an earlier state")]
    Suspended,
    #[error("the name or password is wrong")]
    SignInFailed,
    #[error("too many attempts; try again in {seconds} s")]
    Throttled { seconds: u64 },
    /// `limit` groups are monitored, and all of them are in use.
    #[error("too many groups of this program are open; the limit is {limit}")]
    TooManyWatched { limit: usize },
    /// `needs` lists the roles of which one is required.
    #[error("not allowed: needs {needs}")]
    NotAllowed { needs: String },
    /// `ask` is the challenge for the caller; `None` if the caller cannot answer one.
    #[error("this action requires you to confirm your identity")]
    StepUpNeeded { ask: Option<String> },
    #[error("no {what}{}", named(name))]
    NotFound {
        what: &'static str,
        /// Empty for things without a name.
        name: String,
        /// The existing names, if the caller may see them.
        candidates: Vec<String>,
    },
    #[error("{what}")]
    Invalid { what: String, hint: String },
    #[error("the cluster has changed since the preview")]
    Moved { moved: Vec<String> },
    #[error("refused by a rule")]
    Refused { checks: Vec<Check> },
    #[error("{}", preview.sentence)]
    Blocked { preview: Box<StopPreview> },
    #[error("{what}")]
    WrongState { what: String, hint: &'static str },
    /// The snapshot is listed, but the server has no file to hand out.
    #[error("{what}")]
    NoSnapshotFile { what: String, hint: &'static str },
    #[error("new members are not allowed at {address}")]
    AddressNotAllowed { address: String, hint: String },
    #[error("this change is not waiting for approval: it is {}", crate::wording::change_state(*state))]
    NotWaiting { state: ChangeState },
    #[error("you made this request, so another user must approve it")]
    OwnRequest,
    #[error("you have already approved this request")]
    AlreadyApproved,
    /// The caller is the same person as somebody who must be a different one.
    #[error("{what}")]
    AnotherPersonNeeded { what: String, hint: &'static str },
    #[error("this Idempotency-Key was used for another request")]
    KeyReused,
    #[error("the audit log cannot be written, so nothing was done")]
    AuditUnavailable {
        #[source]
        source: sqlx::Error,
    },
    #[error("database error while {doing}")]
    Store {
        doing: &'static str,
        #[source]
        source: sqlx::Error,
    },
    /// `found` is the report of SQLite.
    #[error(
        "quorate.db is damaged ({found}). {}",
        quorate_domain::text::DATABASE_FIX
    )]
    StoreDamaged { found: String },
    #[error(transparent)]
    IncompatibleData(IncompatibleData),
    #[error("cannot use {path}")]
    File {
        path: String,
        #[source]
        source: std::io::Error,
    },
    #[error("another Quorate process already uses {path}")]
    AlreadyRunning { path: String },
    /// A bug in Quorate; the log has the details.
    #[error("Quorate failed while {doing}")]
    Internal { doing: &'static str },
}

impl ControlError {
    /// The problem as REST, pages and command line show it. `request_id` is set later.
    ///
    /// Internal causes (SQL, paths) are left out: they go to the log.
    #[must_use]
    pub fn problem(&self) -> Problem {
        let (status, code, hint) = self.parts();
        let mut problem = Problem::new(status, code, self.title(), hint);
        match self {
            Self::Moved { moved } => problem.moved.clone_from(moved),
            Self::Refused { checks } => problem.checks.clone_from(checks),
            Self::Blocked { preview } => {
                problem.blocking = preview
                    .clusters
                    .iter()
                    .filter(|cluster| !cluster.ready)
                    .cloned()
                    .collect();
                let refusals = problem
                    .blocking
                    .iter()
                    .flat_map(|cluster| cluster.checks_of(Level::Refuse));
                problem.checks = refusals.cloned().collect();
            }
            Self::StepUpNeeded { ask } => problem.step_up.clone_from(ask),
            _ => {}
        }
        problem
    }

    /// The title as a full sentence.
    pub(crate) fn sentence(&self) -> String {
        match self {
            Self::Refused { .. } => self.title(),
            Self::Blocked { .. } => {
                let refusal = self.problem().checks.into_iter().next();
                refusal.map_or_else(|| self.title(), |check| check.text)
            }
            _ => format!("It was not started: {}.", self.title()),
        }
    }

    /// The text of the audit entry about a request that this error refuses.
    pub(crate) fn audit_text(&self) -> String {
        match self {
            Self::Refused { .. } => format!("Refused: {}", self.title()),
            other => format!("Refused: {other}."),
        }
    }

    fn title(&self) -> String {
        match self {
            Self::Refused { checks } => checks
                .iter()
                .find(|check| check.level == Level::Refuse)
                .map_or_else(|| self.to_string(), |check| check.text.clone()),
            Self::StoreDamaged { .. } => "the database of Quorate is damaged".to_owned(),
            Self::File { .. } => "a file of Quorate cannot be used".to_owned(),
            Self::AlreadyRunning { .. } => {
                "another Quorate process uses this data directory or database".to_owned()
            }
            _ => self.to_string(),
        }
    }

    fn parts(&self) -> (u16, &'static str, String) {
        match self {
            Self::NotSignedIn => (
                401,
                "not-signed-in",
                "Sign in, or send a valid API token.".to_owned(),
            ),
            Self::LoginEnded => (401, "login-ended", "Run `quorate login`. Your plans and maintenance stay open.".to_owned()),
            Self::RightsLapsed { hint, .. } => (401, "rights-lapsed", (*hint).to_owned()),
            Self::Suspended => (
                401,
                "access-suspended",
                format!("An administrator must confirm the restore. {CONFIRM_RESTORE}"),
            ),
            Self::SignInFailed => (
                401,
                "sign-in-failed",
                "Check your name and password. An administrator can create a one-time link.".to_owned(),
            ),
            Self::Throttled { seconds } => (
                429,
                "throttled",
                format!("Wait {seconds} s, then try again."),
            ),
            Self::TooManyWatched { .. } => (
                429,
                "too-many-watched",
                "Close the pages and streams of groups that you do not need, then try again. The \
                 list of groups shows all groups at once."
                    .to_owned(),
            ),
            Self::NotAllowed { needs } => (
                403,
                "not-allowed",
                if needs.contains(" on ") { format!("Ask an administrator for the role {needs}.") } else { format!("Ask an administrator for the role {needs} on this cluster.") },
            ),
            Self::StepUpNeeded { ask } => (
                403,
                "step-up-needed",
                match ask {
                    Some(_) => "Nothing was sent. Confirm your identity on Quorate's page.",
                    None => {
                        "Nothing was sent. Start the action on Quorate's page, or allow API tokens without confirmation with `tokens` in `identity.step_up`."
                    }
                }
                .to_owned(),
            ),
            Self::NotFound {
                what,
                name,
                candidates,
            } => (
                404,
                "not-found",
                match candidates.as_slice() {
                    [] if name.is_empty() => "It may have expired or been used. Start again.".to_owned(),
                    [] => format!("Check the name. The {what} may have been removed, or you may not see it."),
                    some => format!("Use one of these: {}.", some.join(", ")),
                },
            ),
            Self::Invalid { hint, .. } => (400, "invalid", hint.clone()),
            Self::Moved { .. } => (
                409,
                "cluster-moved",
                "Check the current state of the cluster, then preview the change again.".to_owned(),
            ),
            Self::Refused { checks } => (422, "refused", refusal_hint(checks).to_owned()),
            Self::Blocked { preview } => (
                422,
                "maintenance-blocked",
                if preview.clusters.iter().any(|cluster| cluster.is_final) { "Nothing was reserved, and waiting does not help." } else { "Nothing was reserved. Try again later, or wait for your turn with --wait." }
                .to_owned(),
            ),
            Self::WrongState { hint, .. } => (409, "wrong-state", (*hint).to_owned()),
            Self::NoSnapshotFile { hint, .. } => (404, "snapshot-gone", (*hint).to_owned()),
            Self::AddressNotAllowed { hint, .. } => (422, "address-not-allowed", hint.clone()),
            Self::NotWaiting { .. } => (
                409,
                "change-not-waiting",
                "Nothing was done. Read the change again to see its result.".to_owned(),
            ),
            Self::OwnRequest => (
                403,
                "own-change",
                "Nothing was done. Ask another user with the role approver on this cluster.".to_owned(),
            ),
            Self::AlreadyApproved => (
                409,
                "already-approved",
                "Ask another user with the role approver on this cluster.".to_owned(),
            ),
            Self::AnotherPersonNeeded { hint, .. } => {
                (403, "another-person-needed", (*hint).to_owned())
            }
            Self::KeyReused => (
                422,
                "idempotency-key-reused",
                "Use a new Idempotency-Key for every change and plan.".to_owned(),
            ),
            Self::AuditUnavailable { source } => (
                503,
                "audit-unavailable",
                format!(
                    "{} Nothing was sent. Changes are disabled until the log can be written.",
                    quorate_audit_log::describe(source)
                ),
            ),
            Self::Store { .. } | Self::StoreDamaged { .. } => (
                503,
                "store-unavailable",
                format!("{CHECK_DATABASE} Quorate's log has the cause."),
            ),
            Self::IncompatibleData(IncompatibleData::OtherSchema { .. }) => (
                503,
                "store-unavailable",
                "Quorate converts only the data of released versions. Use the build that created it, or start with an empty data directory and database.".to_owned(),
            ),
            Self::IncompatibleData(_) => (
                503,
                "store-unavailable",
                format!("Install the newer version again. To stay with this one, restore the backup from before the upgrade. With SQLite, that is {UPGRADE_BACKUP} in the data directory."),
            ),
            Self::File { .. } => (
                500,
                "file-unavailable",
                "Check disk and permissions of the data directory; the log has the cause."
                    .to_owned(),
            ),
            Self::AlreadyRunning { .. } => (
                503,
                "already-running",
                "Stop the other process first, or use another data directory and database.".to_owned(),
            ),
            Self::Internal { .. } => (
                500,
                "internal",
                "This is a bug in Quorate. Search Quorate's log for the request ID to find the cause."
                    .to_owned(),
            ),
        }
    }

    /// Wraps an error of the store while `doing`, for `map_err`.
    pub(crate) fn store(doing: &'static str) -> impl FnOnce(sqlx::Error) -> Self {
        move |source| {
            if let Some(incompatible) = IncompatibleData::of(&source) {
                Self::IncompatibleData(incompatible.clone())
            } else if quorate_database::sqlite::is_damage(&source) {
                Self::StoreDamaged {
                    found: source.to_string(),
                }
            } else {
                Self::Store { doing, source }
            }
        }
    }

    pub(crate) fn file(path: &std::path::Path) -> impl FnOnce(std::io::Error) -> Self {
        let path = path.display().to_string();
        move |source| Self::File { path, source }
    }

    pub(crate) fn invalid(what: impl Into<String>, hint: impl Into<String>) -> Self {
        Self::Invalid {
            what: what.into(),
            hint: hint.into(),
        }
    }

    /// Refuses a confirmation. `evidence` often begins with the name of a member. The full stop makes it a
    /// sentence, whose first letter pages leave as it is.
    pub(crate) fn contradicted(evidence: &str, hint: &'static str) -> Self {
        Self::WrongState {
            what: format!("{}.", crate::wording::clause(evidence)),
            hint,
        }
    }

    pub(crate) fn not_found(what: &'static str, name: &str) -> Self {
        Self::NotFound {
            what,
            name: name.chars().take(256).collect(),
            candidates: Vec::new(),
        }
    }
}

fn refusal_hint(checks: &[Check]) -> &'static str {
    let is_lock =
        |check: &Check| preflight::is_locked_by_other(check.code, check.subject.as_deref());
    if checks.iter().any(is_lock) {
        "Nothing was sent. Wait until the other Quorate has ended its maintenance or change, then preview again."
    } else {
        "Nothing was sent. Fix what the checks report, then preview again."
    }
}

fn named(name: &str) -> String {
    match name {
        "" => String::new(),
        name => format!(" named {name}"),
    }
}

impl From<LogError> for ControlError {
    fn from(error: LogError) -> Self {
        if let LogError::Unavailable { source } | LogError::Read { source } = &error
            && let Some(incompatible) = IncompatibleData::of(source)
        {
            return Self::IncompatibleData(incompatible.clone());
        }
        match error {
            LogError::NotFound { what, name } => Self::not_found(what, &name),
            LogError::Invalid { what, hint } => Self::Invalid { what, hint },
            LogError::Unavailable { source } => Self::AuditUnavailable { source },
            LogError::Read { source } => Self::Store {
                doing: "reading the audit log",
                source,
            },
            LogError::File { path, source } => Self::File { path, source },
            LogError::Internal { doing } => Self::Internal { doing },
        }
    }
}
