//! The meaning of each metric, for `/metrics` and `docs/reference/metrics.md`. A test compares the names
//! with those that the code records.

use MetricType::{Counter, Gauge, Summary};

#[derive(Clone, Copy, Debug)]
pub enum MetricType {
    Counter,
    Gauge,
    Summary,
}

#[rustfmt::skip]
pub const METRICS: &[(&str, MetricType, &str)] = &[
    ("quorate_cluster_verdict", Gauge, "0 healthy, 1 at risk, 2 no quorum, 3 unknown."),
    ("quorate_cluster_risk_planned", Gauge, "1 if only a maintenance or a plan puts it at risk."),
    ("quorate_cluster_failures_tolerated", Gauge, "How many more voters may fail; NaN if unknown."),
    ("quorate_cluster_voters_participating", Gauge, "Voters to which the leader replicates."),
    ("quorate_cluster_members", Gauge, "Members by state."),
    ("quorate_cluster_members_in_maintenance", Gauge, "Members in maintenance."),
    ("quorate_cluster_plans_open", Gauge, "1 if a plan is open."),
    ("quorate_cluster_issues", Gauge, "Open issues."),
    ("quorate_cluster_issues_by_severity", Gauge, "Open issues by severity."),
    ("quorate_cluster_policy", Gauge, "1 for the state of the policy; absent without a policy."),
    ("quorate_cluster_readiness", Gauge, "For each `code` of readiness: 1 ready, 0 missing, NaN unknown or not applicable."),
    ("quorate_cluster_zones", Gauge, "Zones with members."),
    ("quorate_cluster_zones_critical", Gauge, "Zones whose loss would cost the quorum."),
    ("quorate_zone_survives_loss", Gauge, "1 if the voters outside this zone are a majority; NaN once it is empty. Up to 16 zones."),
    ("quorate_cluster_restore_test_failed", Gauge, "1 if the newest restore test failed."),
    ("quorate_cluster_restore_test_overdue", Gauge, "1 if a restore test is overdue."),
    ("quorate_cluster_restore_test_level", Gauge, "What the last passed test proved: 0 there is none, 1 loads, 2 decrypts."),
    ("quorate_cluster_restore_test_passed_timestamp_seconds", Gauge, "When the last test passed; NaN if there is none."),
    ("quorate_polls_total", Counter, "Polls."),
    ("quorate_poll_seconds", Gauge, "Duration of the last poll."),
    ("quorate_backend_requests_total", Counter, "Requests to members by kind: pulse, details or change."),
    ("quorate_changes_started_total", Counter, "Started changes."),
    ("quorate_changes_ended_total", Counter, "Ended changes by state."),
    ("quorate_approvals_requested_total", Counter, "Changes and plans that asked for approval."),
    ("quorate_notifications_total", Counter, "Notifications by receiver and result."),
    ("quorate_active", Gauge, "1 on the active instance."),
    ("quorate_can_be_active", Gauge, "1 on the active instance, and on a standby that could take over."),
    ("quorate_own_issues", Gauge, "Open issues of Quorate itself, by severity."),
    ("quorate_requests_total", Counter, "HTTP requests by status."),
    ("quorate_request_seconds", Summary, "Duration of an HTTP request."),
    ("quorate_limit", Gauge, "Each limit, by name."),
    ("quorate_limit_reached_total", Counter, "How often each limit was reached."),
    ("quorate_sign_in_failures_total", Counter, "Failed sign-ins."),
    ("quorate_step_up_failures_total", Counter, "Failed proofs of identity."),
    ("quorate_break_glass_total", Counter, "Emergency sign-ins."),
    ("quorate_identity_refusals_total", Counter, "Refused external identities."),
    ("quorate_identity_keys_failures_total", Counter, "Failures to read the keys of the identity provider."),
    ("quorate_audit_entries_total", Counter, "Written audit entries."),
    ("quorate_audit_errors_total", Counter, "Audit entries that could not be written."),
    ("quorate_audit_suppressed_total", Counter, "Refusals that are only counted in a summary entry."),
    ("quorate_audit_append_seconds", Summary, "Duration of a write to the audit log, by phase."),
    ("quorate_audit_sign_seconds", Summary, "Duration of signing the audit log."),
    ("quorate_audit_wal_checkpoint_seconds", Summary, "Duration of a checkpoint of the write-ahead log."),
    ("quorate_audit_copy_alarm", Gauge, "1 if this copy lags for longer than alarm_after."),
    ("quorate_audit_copy_lag_entries", Gauge, "Entries that this copy lacks."),
    ("quorate_audit_copy_lag_seconds", Gauge, "How long this copy has lagged."),
    ("quorate_audit_copy_failures_total", Counter, "Failed deliveries to this copy."),
    ("quorate_audit_reports_waiting", Gauge, "Reports that wait for delivery, by recipient."),
];

pub(super) fn describe_all() {
    for &(name, metric_type, meaning) in METRICS {
        match metric_type {
            Counter => metrics::describe_counter!(name, meaning),
            Gauge => metrics::describe_gauge!(name, meaning),
            Summary => metrics::describe_histogram!(name, meaning),
        }
    }
}
