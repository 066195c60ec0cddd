//! The use cases: watch, preview, submit, record. Independent of HTTP and Leptos.
//!
//! [`Services`] has one service per subject, and each holds only the services that it needs. The
//! folders import in one direction, which `layers.rs` tests: `plans → snapshots → changes → approvals →
//! monitor → auth → base`. `audit` and `backups` use `monitor`, and `notify` also `approvals`.
//! Only the files next to this one use all of them, and those of `backups` that act on a whole installation.
//!
//! Authorization and audit happen here: the browser, the REST API and the command line call the
//! same functions, whose first parameter is always the caller.

use std::sync::Arc;

use quorate_model::Timestamp;

mod approvals;
mod audit;
mod auth;
mod backups;
mod base;
mod changes;
mod documents;
mod housekeeping;
#[cfg(test)]
mod layers;
mod lifecycle;
mod monitor;
mod notify;
mod plans;
mod readiness;
mod reload;
mod snapshots;
#[cfg(feature = "test-hooks")]
mod test_hooks;
mod unreadable;

pub use approvals::{ApprovalPolicy, Decision};
pub use audit::{
    AuditLog,
    administration::{AuditAdministration, Doubt},
};
pub use auth::{
    absent_owners::tokens_of_absent_owners,
    access::Access,
    accounts::Accounts,
    break_glass::{BREAK_GLASS, BREAK_GLASS_LIFE, BREAK_GLASS_SESSION_KEY, BreakGlassSession},
    data::{Account, BreakGlassSignIn, Session, SessionRecord, Token},
    everywhere,
    external_accounts::ExternalUser,
    external_rights::LONGEST_GROUPS_LIFE,
    external_users::{ProviderSignOut, ReportedUser, SIGNED_ON, TRUSTED_HEADER_ISSUER},
    logins::{LOGIN_CODE_LIFE, LOGIN_LIFE, LoginCodes, LoginProgress, LoginRequest},
    renewal::{IdentityProvider, RefreshToken, Renewal, RenewalAnswer, RenewedClaims},
    role_mapping::{GroupOrUser, RoleMapping},
    sessions::{SessionRotation, Sessions},
    sign_in::SignIn,
    step_up,
    step_up::StepUp,
};
pub use backups::{
    BackupTarget, Backups,
    database_move::{move_to_postgres, preview_move},
    instances::{
        ServerLock, Standby, check_audit_files, check_database_choice, check_signing_key,
        select_database,
    },
    require_installation, require_sqlite,
    restore::{Restore, RestoreOptions, RestoredBackup},
    schedule::BackupSchedule,
};
use base::{
    Core,
    current::Current,
    database::{Database, Json},
    milliseconds, secrets, wording,
};
pub use base::{
    data::{ChangeParameters, Page},
    data_version::DataVersion,
    database::is_running,
    error::{ControlError, Result},
};
pub use changes::Changes;
pub use lifecycle::Settings;
pub use monitor::{
    Monitor,
    clusters::ClusterSetup,
    diagnosis::{ClusterDiagnosis, Diagnoses, diagnose, saved_name_of},
    join_rules::{UnusualJoinRule, is_join_rule, suggested_join_rules, unusual_join_rules},
    member_details::MemberDetails,
    viewers::{Attention, Viewer},
    watch::PollIntervals,
};
pub use notify::{
    Notification, NotificationReceiver, Notifications, NotifiedIssue, ReceiverSettings,
    deliveries::save_receiver_test,
};
pub use plans::{
    Plans, blocks::Blocks, defragmentation::DefragmentSchedule, maintenance::Maintenances,
    policies::Policies, recovery::recovery_without_server,
};
pub use quorate_audit_log::{
    copies::{
        AuditSink, CopyDelivery, CopyKind, DeliveryContent, FileSink, NewestCopy, SinkSettings,
    },
    erasure::{ErasedPerson, Erasure, ErasurePreview},
    export::{Export, Format},
    holds::RetentionHold,
    pending_acknowledgement, people as audit_people,
    reports::{ReportFile, ReportPlan, ReportRecipient},
    retention::Retention,
    signing_keys::{
        current_in as current_signing_keys, generate as generate_signing_key,
        listed_in as listed_signing_keys, trusted_in as installation_keys,
    },
    verify_log,
};
pub use quorate_audit_report::Language;
pub use quorate_database::{Postgres, PostgresFacts, cause as database_cause};
pub use quorate_model::Operator;
pub use quorate_object_storage::{Recipients, StorageSettings};
pub use quorate_schedule::Schedule;
pub use readiness::{OfflineReadiness, ReadinessChecks, ReadinessSettings};
pub use reload::{Reload, Reloaded};
pub use snapshots::{
    DIRECTORY as SNAPSHOT_DIRECTORY, SnapshotLimits, SnapshotSchedule, Snapshots,
    data::{Snapshot, SnapshotCopy},
    schedules::Schedules,
};
pub use unreadable::unreadable_work;

/// Quorate's services. Cheap to clone.
#[derive(Clone)]
pub struct Control(Arc<Services>);

/// One service per subject. The first parameter of their use cases is always the caller.
pub struct Services {
    pub access: Access,
    pub accounts: Accounts,
    pub audit_administration: AuditAdministration,
    pub audit_log: AuditLog,
    pub backups: Backups,
    pub blocks: Blocks,
    pub changes: Changes,
    pub maintenance: Maintenances,
    pub monitor: Monitor,
    pub notifications: Notifications,
    pub plans: Plans,
    pub policies: Policies,
    pub readiness: ReadinessChecks,
    pub schedules: Schedules,
    pub sessions: Sessions,
    pub sign_in: SignIn,
    pub snapshots: Snapshots,
    pub step_up: StepUp,
    core: Arc<Core>,
    database: Database,
    read_only: bool,
    version: String,
}

impl std::ops::Deref for Control {
    type Target = Services;

    fn deref(&self) -> &Services {
        &self.0
    }
}

impl Control {
    /// Checks that sign-in can read its data, and that store and audit log can be written.
    ///
    /// # Errors
    /// `File`, `Store`, `StoreDamaged`, `AuditUnavailable`.
    pub async fn ready(&self) -> Result<()> {
        self.core.files.check(&self.database).await?;
        self.database.probe().await?;
        Ok(self.core.log.probe().await?)
    }

    #[must_use]
    pub fn read_only(&self) -> bool {
        self.read_only
    }

    /// The time of the machine. It goes back when the clock is set back.
    #[must_use]
    pub fn now(&self) -> Timestamp {
        self.core.now()
    }
}
