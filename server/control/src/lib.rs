//! The use cases: watch, preview, submit, record. Independent of HTTP and Leptos.
//!
//! [`Services`] has one service per subject. Each holds the services that it needs; none of them
//! depend on each other in a circle.
//!
//! Authorization and audit happen here: the browser, the REST API and the command line call the
//! same functions, whose first parameter is always the caller.

use std::sync::Arc;

use quorate_domain::{
    permission::{AccessRole, Grant},
    timestamp::Timestamp,
};

mod access;
mod accounts;
mod actions;
mod approvals;
mod audit_administration;
mod audit_log;
mod break_glass;
mod browsers;
mod change_cache;
mod changes;
mod clock;
mod cluster_client;
mod cluster_metrics;
mod clusters;
mod common;
mod data;
pub mod error;
mod events;
mod external_users;
mod groups;
mod housekeeping;
mod jobs;
mod join_rules;
mod lifecycle;
mod links;
mod notifications;
mod overrides;
mod passwords;
mod problems;
mod refusals;
mod restored;
mod role_mapping;
mod schedules;
mod secrets;
mod sessions;
mod settings;
mod sign_in;
mod sign_in_count;
mod snapshots;
pub mod step_up;
mod store;
#[cfg(feature = "test-hooks")]
mod test_hooks;
mod throttle;
mod tokens;
mod viewers;
mod watch;
mod wording;

pub use access::Access;
pub use accounts::Accounts;
pub use approvals::{ApprovalPolicy, Decision};
pub use audit_administration::AuditAdministration;
pub use audit_log::AuditLog;
pub use break_glass::{
    BREAK_GLASS, BREAK_GLASS_LIFE, BREAK_GLASS_SESSION_KEY, BreakGlassSession, BreakGlassSignIn,
};
pub use changes::Changes;
use common::Core;
pub use data::{
    Account, ChangeParameters, CopyState, Page, Session, SessionRecord, Snapshot, SnapshotCopy,
    Token,
};
pub use error::{ControlError, Result};
pub use external_users::{ProviderSignOut, SIGNED_ON};
pub use join_rules::{UnusualJoinRule, is_join_rule, unusual_join_rules};
pub use notifications::{
    Notification, NotificationReceiver, Notifications, NotifiedIssue, ReceiverSettings,
};
pub use quorate_audit_log::{
    copies::{AuditSink, CopyDelivery, CopyKind, DeliveryContent, FileSink, SinkSettings},
    erasure::{Erasure, ErasurePreview},
    export::{Export, Format},
    holds::Hold,
    people as audit_people,
    reports::{Keeping, ReportFile, ReportPlan, ReportRecipient},
    retention::Retention,
    verify_copied_entries, verify_log,
};
pub use quorate_audit_report::Language;
pub use quorate_domain::operator::Operator;
pub use quorate_object_storage::{Recipients, StorageSettings};
pub use quorate_schedule::Schedule;
pub use role_mapping::{GroupOrUser, RoleMapping};
pub use schedules::{Schedules, StartedRun};
pub use sessions::{RotationReason, SessionRotation, Sessions};
pub use settings::{ClusterSetup, Settings};
pub use sign_in::SignIn;
pub use snapshots::{SnapshotLimits, SnapshotSchedule, Snapshots};
pub use step_up::StepUp;
use store::Store;
pub use viewers::{Attention, Viewer};
pub use watch::{Monitor, PollIntervals};

/// Quorate's services. Cheap to clone.
#[derive(Clone)]
pub struct Control(Arc<Services>);

/// One service per subject. The first parameter of their use cases is always the caller.
pub struct Services {
    pub access: Access,
    pub accounts: Accounts,
    pub audit_administration: AuditAdministration,
    pub audit_log: AuditLog,
    pub changes: Changes,
    pub monitor: Monitor,
    pub notifications: Notifications,
    pub schedules: Schedules,
    pub sessions: Sessions,
    pub sign_in: SignIn,
    pub snapshots: Snapshots,
    pub step_up: StepUp,
    core: Arc<Core>,
    store: Store,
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
    /// Checks that store and audit log can be written.
    ///
    /// # Errors
    /// `Store`, `AuditUnavailable`.
    pub async fn ready(&self) -> Result<()> {
        self.store.probe().await?;
        Ok(self.core.log.probe().await?)
    }

    #[must_use]
    pub fn read_only(&self) -> bool {
        self.read_only
    }

    /// Never runs backwards: wall clock at start plus a monotonic clock.
    #[must_use]
    pub fn now(&self) -> Timestamp {
        self.core.now()
    }
}

/// Grants for these roles on all clusters.
#[must_use]
pub fn everywhere(roles: &[AccessRole]) -> Vec<Grant> {
    roles.iter().copied().map(Grant::everywhere).collect()
}
