//! Maps entries to events of the Open Cybersecurity Schema Framework (OCSF), version 1.3.0: Account Change
//! (3001), Authentication (3002) and API Activity (6003). The mapping is for other systems. The entry remains
//! the authoritative record, and its exact bytes are included as `raw_data`.

use quorate_model::{
    AuthMethod,
    audit::{AuditAction, Entry, EntryKind, Outcome},
};
use serde_json::{Map, Value, json};

/// The schema version named in events.
pub const VERSION: &str = "1.3.0";

/// An event class with its activity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct EventClass {
    uid: u32,
    activity: u32,
    activity_name: &'static str,
}

const ACCOUNT_CHANGE: u32 = 3001;
const AUTHENTICATION: u32 = 3002;
const API_ACTIVITY: u32 = 6003;
const OTHER_ACTIVITY: (u32, &str) = (99, "Other");

/// The event for an entry, given the log's name and the entry's exact bytes.
#[must_use]
pub fn event(entry: &Entry, log: &str, bytes: &[u8]) -> Value {
    let class = class_of(entry);
    let (category, category_name, class_name) = match class.uid {
        ACCOUNT_CHANGE => (3, "Identity & Access Management", "Account Change"),
        AUTHENTICATION => (3, "Identity & Access Management", "Authentication"),
        _ => (6, "Application Activity", "API Activity"),
    };
    let (status, status_name) = status(entry);
    let (severity, severity_name) = severity(entry);
    let mut event = json!({
        "activity_id": class.activity,
        "activity_name": class.activity_name,
        "category_uid": category,
        "category_name": category_name,
        "class_uid": class.uid,
        "class_name": class_name,
        "type_uid": class.uid * 100 + class.activity,
        "type_name": format!("{class_name}: {}", class.activity_name),
        "severity_id": severity,
        "severity": severity_name,
        "time": entry.time.unix_ms(),
        "timezone_offset": 0,
        "status_id": status,
        "status": status_name,
        "message": entry.text,
        "metadata": {
            "version": VERSION,
            "product": {"name": "Quorate", "vendor_name": "Quorate", "lang": "en"},
            "uid": format!("{log}/{}", entry.seq),
            "sequence": entry.seq,
            "log_name": log,
            "event_code": entry.action,
            "original_time": entry.time.to_string(),
        },
        "actor": actor(entry),
        "src_endpoint": source(entry),
        "raw_data": String::from_utf8_lossy(bytes),
        "unmapped": unmapped(entry),
    });
    for (name, value) in own(class, entry) {
        event[name] = value;
    }
    if let Some(took) = entry.took_ms {
        event["duration"] = json!(took);
    }
    if let Some(schema) = entry.schema {
        event["metadata"]["log_version"] = json!(schema.to_string());
    }
    if let Some(version) = &entry.writer {
        event["metadata"]["product"]["version"] = json!(version);
    }
    if let Some(change) = &entry.change {
        event["metadata"]["correlation_uid"] = json!(change);
    }
    event
}

/// Fields specific to this event class.
fn own(class: EventClass, entry: &Entry) -> Map<String, Value> {
    let mut own = Map::new();
    let mut add = |name: &str, value: Value| own.insert(name.to_owned(), value);
    if let Some(agent) = &entry.source.user_agent {
        add("http_request", json!({ "user_agent": agent }));
    }
    let service = json!({ "name": "quorate" });
    match class.uid {
        AUTHENTICATION => {
            add("user", user(entry));
            add("service", service);
            add("auth_protocol_id", json!(99));
            add("auth_protocol", json!(enum_name(&entry.actor.means)));
            add(
                "is_remote",
                json!(entry.actor.means != AuthMethod::CommandLine),
            );
            if let Some(session) = &entry.source.session {
                add("session", json!({ "uid": session }));
            }
        }
        ACCOUNT_CHANGE => {
            add("user", json!({ "name": account(entry) }));
        }
        _ => {
            let mut api = json!({ "operation": entry.action, "service": service });
            if let Some(id) = &entry.source.request_id {
                api["request"] = json!({ "uid": id });
            }
            add("api", api);
            let cluster = entry.cluster.iter().map(|name| ("cluster", &name.0));
            let member = entry.member.iter().map(|id| ("member", &id.0));
            let group = entry.group.iter().map(|name| ("group", name));
            let resources: Vec<Value> = cluster
                .chain(group)
                .chain(member)
                .map(|(kind, name)| json!({ "type": kind, "name": name, "uid": name }))
                .collect();
            if !resources.is_empty() {
                add("resources", resources.into());
            }
        }
    }
    own
}

fn class_of(entry: &Entry) -> EventClass {
    let authentication = |activity, activity_name| EventClass {
        uid: AUTHENTICATION,
        activity,
        activity_name,
    };
    let action = entry.known_action();
    match action {
        Some(AuditAction::SignIn | AuditAction::BreakGlassSignIn) => {
            return authentication(1, "Logon");
        }
        Some(AuditAction::SignOut | AuditAction::SessionEnded) => {
            return authentication(2, "Logoff");
        }
        _ => {}
    }
    // This class requires the affected account.
    if account(entry).is_some()
        && let Some((activity, activity_name)) = action.and_then(of_account)
    {
        return EventClass {
            uid: ACCOUNT_CHANGE,
            activity,
            activity_name,
        };
    }
    let (activity, activity_name) = action.map_or(OTHER_ACTIVITY, of_api);
    EventClass {
        uid: API_ACTIVITY,
        activity,
        activity_name,
    }
}

fn of_account(action: AuditAction) -> Option<(u32, &'static str)> {
    Some(match action {
        AuditAction::AccountCreated => (1, "Create"),
        AuditAction::AccountEnabled => (2, "Enable"),
        AuditAction::PasswordSet => (3, "Password Change"),
        AuditAction::LinkCreated => (4, "Password Reset"),
        AuditAction::AccountDisabled => (5, "Disable"),
        AuditAction::AccountGrants => (7, "Attach Policy"),
        _ => return None,
    })
}

fn of_api(action: AuditAction) -> (u32, &'static str) {
    match action {
        AuditAction::AddLearner
        | AuditAction::Snapshot
        | AuditAction::AccountCreated
        | AuditAction::LinkCreated
        | AuditAction::PasskeyAdded
        | AuditAction::TokenCreated
        | AuditAction::AuditHoldAdded
        | AuditAction::AuditKeyAdded
        | AuditAction::BackupCreated => (1, "Create"),
        AuditAction::CheckIntegrity
        | AuditAction::SnapshotDownloaded
        | AuditAction::AuditRead
        | AuditAction::AuditExported => (2, "Read"),
        AuditAction::Promote
        | AuditAction::Demote
        | AuditAction::Transfer
        | AuditAction::Defragment
        | AuditAction::Compact
        | AuditAction::Disarm
        | AuditAction::AcceptCluster
        | AuditAction::Recover
        | AuditAction::SessionRenewed
        | AuditAction::IdentityChanged
        | AuditAction::AccountGrants
        | AuditAction::PasswordSet
        | AuditAction::RoleMappingChanged
        | AuditAction::AuditKeyRenewed
        | AuditAction::ClockSet => (3, "Update"),
        AuditAction::Remove
        | AuditAction::SnapshotRemoved
        | AuditAction::PasskeyRemoved
        | AuditAction::AuditPersonErased
        | AuditAction::AuditEntriesRemoved
        | AuditAction::AuditHoldReleased
        | AuditAction::BackupDeleted
        | AuditAction::TokenRevoked
        | AuditAction::AuditKeyRetired => (4, "Delete"),
        AuditAction::ApprovalRequested
        | AuditAction::Approve
        | AuditAction::Approved
        | AuditAction::Deny
        | AuditAction::Denied
        | AuditAction::ApprovalExpired
        | AuditAction::ApprovalLapsed
        | AuditAction::ApprovalVoid
        | AuditAction::Cancel
        | AuditAction::ChangeCancelled
        | AuditAction::ChangeWaitCancelled
        | AuditAction::Plan
        | AuditAction::PlanRequested
        | AuditAction::PlanProposed
        | AuditAction::PlanApproved
        | AuditAction::PlanDenied
        | AuditAction::PlanStepClaimed
        | AuditAction::PlanTaskReported
        | AuditAction::PlanStepDone
        | AuditAction::PlanStepReopened
        | AuditAction::PlanStepSkipped
        | AuditAction::PlanConfirmed
        | AuditAction::PlanPaused
        | AuditAction::PlanResumed
        | AuditAction::PlanCancelled
        | AuditAction::PlanWithdrawn
        | AuditAction::PlanEnded
        | AuditAction::PolicyPaused
        | AuditAction::PolicyResumed
        | AuditAction::WorkUnreadable
        | AuditAction::ClusterUnblocked
        | AuditAction::InstallationsSaved
        | AuditAction::MaintenanceStart
        | AuditAction::MaintenanceRequested
        | AuditAction::MaintenanceStarted
        | AuditAction::MaintenanceForced
        | AuditAction::MaintenanceEnd
        | AuditAction::MaintenanceWorkFailed
        | AuditAction::MaintenanceReleased
        | AuditAction::MaintenanceEnded
        | AuditAction::SnapshotStored
        | AuditAction::SnapshotUploaded
        | AuditAction::SnapshotsFound
        | AuditAction::SnapshotsLost
        | AuditAction::SnapshotsReleased
        | AuditAction::RestoreTest
        | AuditAction::SchedulePaused
        | AuditAction::ScheduleResumed
        | AuditAction::SignIn
        | AuditAction::SignOut
        | AuditAction::SessionEnded
        | AuditAction::IdentityRefused
        | AuditAction::StepUp
        | AuditAction::BreakGlassLink
        | AuditAction::BreakGlassSignIn
        | AuditAction::BreakGlassRefused
        | AuditAction::CrossSite
        | AuditAction::RefusalsSummarized
        | AuditAction::ListAccounts
        | AuditAction::AccountEnabled
        | AuditAction::AccountDisabled
        | AuditAction::ReadAudit
        | AuditAction::AuditAcknowledged
        | AuditAction::AuditRemovalFailed
        | AuditAction::AuditHoldList
        | AuditAction::AuditKeyList
        | AuditAction::AuditCopyFailed
        | AuditAction::AuditCopyRestored
        | AuditAction::AuditCopyBehind
        | AuditAction::AuditCopyCaughtUp
        | AuditAction::AuditReportMade
        | AuditAction::AuditReportFailed
        | AuditAction::AuditReportRestored
        | AuditAction::AuditReportDelivered
        | AuditAction::AuditReportSetAside
        | AuditAction::AuditReportGivenUp
        | AuditAction::AuditDeliveryFailed
        | AuditAction::AuditDeliveryRestored
        | AuditAction::Started
        | AuditAction::Stopped
        | AuditAction::ConfigurationReloaded
        | AuditAction::StoreOlder
        | AuditAction::DatabaseMoved
        | AuditAction::BackupStarted
        | AuditAction::BackupRestored => OTHER_ACTIVITY,
    }
}

/// The account that an entry is about, if recorded.
fn account(entry: &Entry) -> Option<&str> {
    entry.sent.get("account").and_then(Value::as_str)
}

fn user(entry: &Entry) -> Value {
    let actor = &entry.actor;
    json!({ "name": actor.name, "uid": actor.subject, "domain": actor.issuer })
}

fn actor(entry: &Entry) -> Value {
    let mut actor = json!({ "user": user(entry) });
    if let Some(session) = &entry.source.session {
        actor["session"] = json!({ "uid": session, "issuer": entry.actor.issuer });
    }
    actor
}

fn source(entry: &Entry) -> Value {
    let peer = entry.source.address();
    match peer.parse::<std::net::IpAddr>() {
        Ok(address) => json!({ "ip": address.to_string() }),
        Err(_) if peer.is_empty() => json!({ "name": enum_name(&entry.actor.means) }),
        Err(_) => json!({ "name": peer }),
    }
}

const fn status(entry: &Entry) -> (u32, &'static str) {
    match (entry.outcome, entry.kind) {
        (Some(Outcome::Succeeded), _) => (1, "Success"),
        (Some(Outcome::Failed | Outcome::Refused), _) => (2, "Failure"),
        (Some(Outcome::Unknown), _) => (0, "Unknown"),
        (None, EntryKind::Intent) => (99, "Intent"),
        (None, _) => (99, "Noted"),
    }
}

fn severity(entry: &Entry) -> (u32, &'static str) {
    let emergency = matches!(entry.actor.means, AuthMethod::BreakGlass)
        || matches!(
            entry.known_action(),
            Some(
                AuditAction::BreakGlassLink
                    | AuditAction::BreakGlassSignIn
                    | AuditAction::BreakGlassRefused
            )
        );
    match (entry.outcome, entry.kind) {
        _ if emergency => (4, "High"),
        (Some(Outcome::Unknown), _) => (4, "High"),
        (Some(Outcome::Failed), EntryKind::Outcome) => (4, "High"),
        (Some(Outcome::Failed | Outcome::Refused), _) => (3, "Medium"),
        _ => (1, "Informational"),
    }
}

/// Fields without a place in the schema; only those that the entry has.
fn unmapped(entry: &Entry) -> Value {
    let list = |list: Value| Some(list).filter(|list| *list != json!([]));
    let fields = [
        ("kind", Some(json!(entry.kind))),
        ("means", Some(json!(entry.actor.means))),
        (
            "assurance",
            entry.source.assurance.map(|assurance| json!(assurance)),
        ),
        ("origin", entry.origin.map(|origin| json!(origin))),
        ("grants", list(json!(entry.grants))),
        ("approvals", list(json!(entry.approvals))),
        ("step_up", entry.seen.get("step_up").cloned()),
        ("running_ms", entry.running_ms.map(Value::from)),
        ("clock_synced", entry.clock_synced.map(Value::from)),
        ("reason", entry.reason.clone().map(Value::from)),
        ("ticket", entry.ticket.clone().map(Value::from)),
        (
            "mapping_version",
            entry.mapping_version.clone().map(Value::from),
        ),
        ("severity", entry.severity.clone().map(Value::from)),
        ("category", entry.category.clone().map(Value::from)),
        ("id", entry.id.clone().map(Value::from)),
        ("intent_seq", entry.intent_seq.map(Value::from)),
        ("outcome", entry.outcome.map(|outcome| json!(outcome))),
    ];
    let present = |(name, value): (&str, Option<Value>)| Some((name.to_owned(), value?));
    fields.into_iter().filter_map(present).collect()
}

/// The serialized name of an enum value.
fn enum_name(value: &impl serde::Serialize) -> String {
    match serde_json::to_value(value) {
        Ok(Value::String(enum_name)) => enum_name,
        _ => String::new(),
    }
}
