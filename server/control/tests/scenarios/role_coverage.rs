//! The access table of all use cases that need a role, apart from changes. Each refusal is audited. A new
//! use case without a line here fails.

use std::time::Duration;

use quorate_control::{
    BackupTarget, Control, ControlError, Format, Language, Operator, everywhere,
};
use quorate_domain::permission::roles_with;
use quorate_model::{
    AccessRole, Permission,
    audit::{EntryKind, Filter},
};

use crate::{
    audit_coverage::{sources, use_cases},
    fixture::{CLUSTER, Fixture, person},
};

/// Use cases that need a permission.
const PERMISSIONS: &[(&str, Permission)] = &[
    ("accounts.list", Permission::Administer),
    ("accounts.external_users", Permission::Administer),
    ("accounts.create", Permission::Administer),
    ("accounts.create_link", Permission::Administer),
    ("accounts.disable", Permission::Administer),
    ("accounts.enable", Permission::Administer),
    ("accounts.set_grants", Permission::Administer),
    ("accounts.create_token", Permission::Administer),
    ("accounts.revoke_token", Permission::Administer),
    ("access.session_end", Permission::Administer),
    ("step_up.passkey_remove", Permission::Administer),
    ("audit_administration.erase", Permission::Administer),
    (
        "audit_administration.preview_erasure",
        Permission::Administer,
    ),
    ("audit_administration.holds", Permission::Administer),
    ("audit_administration.add_hold", Permission::Administer),
    ("audit_administration.release_hold", Permission::Administer),
    ("audit_administration.suspicion", Permission::Administer),
    ("audit_administration.acknowledge", Permission::Administer),
    ("audit_administration.signing_keys", Permission::Administer),
    ("audit_administration.add_key", Permission::Administer),
    ("audit_administration.retire_key", Permission::Administer),
    ("audit_administration.renew_key", Permission::Administer),
    ("backups.create", Permission::Administer),
    ("audit_log.entries", Permission::ReadAudit),
    ("audit_log.rows", Permission::ReadAudit),
    ("audit_log.search", Permission::ReadAudit),
    ("audit_log.entry", Permission::ReadAudit),
    ("audit_log.size", Permission::ReadAudit),
    ("audit_log.status", Permission::ReadAudit),
    ("audit_log.checkpoint", Permission::ReadAudit),
    ("audit_log.sign", Permission::ReadAudit),
    ("audit_log.keys", Permission::ReadAudit),
    ("audit_log.proof", Permission::ReadAudit),
    ("audit_log.export", Permission::ReadAudit),
    ("audit_log.export_in", Permission::ReadAudit),
    ("maintenance.start", Permission::Maintain),
    ("snapshots.file", Permission::DownloadSnapshot),
    ("snapshots.release", Permission::ReleaseSnapshots),
    (
        "snapshots.report_restore_test",
        Permission::ReportRestoreTest,
    ),
];

/// Use cases that need no permission of their own, grouped by reason.
const WITHOUT_PERMISSION: [(&str, &[&str]); 6] = [
    (
        "reads the permissions of the caller",
        &["access.current_operator", "monitor.require_permission"],
    ),
    (
        "depends on the action; checked by other tests",
        &[
            "changes.submit",
            "changes.submit_with_proof",
            "changes.approve",
            "changes.approve_with_proof",
            "audit_administration.erase_with_proof",
            "audit_administration.acknowledge_with_proof",
            "changes.deny",
            "changes.cancel",
            "schedules.start",
            "schedules.set_paused",
            "blocks.unblock",
            "monitor.save_installations",
            "plans.submit",
            "plans.submit_with_key",
            "plans.submit_with_proof",
            "plans.approve",
            "plans.approve_with_proof",
            "plans.deny",
            "plans.pause",
            "plans.resume",
            "plans.resume_with_proof",
            "plans.cancel",
            "plans.confirm",
            "plans.skip",
            "plans.claim",
            "plans.report",
            "policies.pause",
            "policies.resume",
            "plans.upload_snapshot",
            "maintenance.end",
        ],
    ),
    (
        "returns only clusters that the caller may view",
        &[
            "monitor.fleet",
            "monitor.rows",
            "monitor.search",
            "monitor.add_viewer",
            "monitor.view",
            "monitor.view_now",
            "monitor.registration",
            "monitor.refresh",
            "monitor.ticks",
            "monitor.member_details",
            "monitor.events",
            "monitor.activity",
            "monitor.activity_overview",
            "monitor.groups",
            "monitor.group_view",
            "changes.preview",
            "changes.preview_in",
            "changes.get",
            "changes.list",
            "changes.running",
            "maintenance.preview",
            "maintenance.dry_run",
            "maintenance.resolve",
            "maintenance.hosts",
            "maintenance.host",
            "maintenance.host_list",
            "monitor.host_outages",
            "maintenance.get",
            "maintenance.still_holds",
            "maintenance.open",
            "maintenance.list",
            "plans.preview",
            "plans.get",
            "plans.open",
            "plans.list",
            "plans.allows",
            "policies.list",
            "policies.get",
            "plans.recovery_options",
            "readiness.of_cluster",
            "readiness.score",
            "snapshots.list",
            "snapshots.newest_of_each_cluster",
            "snapshots.get",
            "snapshots.held",
            "snapshots.first_unscheduled",
            "snapshots.restore_tests",
            "snapshots.newest_restore_tests",
            "schedules.list",
            "monitor.issues",
            "monitor.console_issues",
        ],
    ),
    (
        "returns data of other users only to administrators",
        &["access.sessions", "accounts.tokens", "step_up.passkeys"],
    ),
    (
        "concerns only the caller",
        &[
            "sign_in.set_password",
            "sign_in.needs_current_password",
            "sign_in.signed_out",
            "sign_in.record_external",
            "access.reported_groups",
            "access.access_block",
            "access.session_renewed",
            "step_up.passkey_begin",
            "step_up.passkey_creation_options",
            "step_up.passkey_add",
            "step_up.open",
            "step_up.is_pending",
            "sign_in.find_login",
            "sign_in.approve_login",
            "sign_in.deny_login",
            "sign_in.end_login",
            "step_up.passkey_challenge",
            "step_up.by_password",
            "step_up.by_passkey",
            "step_up.by_sign_in",
            "step_up.failed",
            "step_up.prove",
        ],
    ),
    (
        "works only on the machine of Quorate, for every role",
        &["sign_in.break_glass_link"],
    ),
];

/// Calls one guarded use case with items that do not exist: allowed callers get an error about
/// that, or do no harm.
async fn attempt(control: &Control, operator: &Operator, name: &str) -> Result<(), ControlError> {
    let all = Filter::default();
    let viewer = everywhere(&[AccessRole::Viewer]);
    let hour = Duration::from_secs(3_600);
    match name {
        "accounts.list" => control.accounts.list(operator).await.map(drop),
        "accounts.external_users" => control.accounts.external_users(operator).await.map(drop),
        "accounts.create" => control
            .accounts
            .create(operator, "A", viewer)
            .await
            .map(drop),
        "accounts.create_link" => control
            .accounts
            .create_link(operator, "none", None)
            .await
            .map(drop),
        "backups.create" => {
            let discard = |_: std::fs::File| -> std::io::Result<()> { Ok(()) };
            let target = BackupTarget::File(std::path::Path::new("none"), &discard);
            control
                .backups
                .create(operator, target, None)
                .await
                .map(drop)
        }
        "accounts.disable" => control.accounts.disable(operator, "none").await,
        "accounts.enable" => control.accounts.enable(operator, "none").await,
        "accounts.set_grants" => control.accounts.set_grants(operator, "none", viewer).await,
        "accounts.create_token" => control
            .accounts
            .create_token(operator, "A", viewer, hour)
            .await
            .map(drop),
        "accounts.revoke_token" => control.accounts.revoke_token(operator, "none").await,
        "access.session_end" => control.access.session_end(operator, "none").await,
        "step_up.passkey_remove" => control.step_up.passkey_remove(operator, "none").await,
        "audit_administration.erase" => control
            .audit_administration
            .erase(operator, None, Some("none"), "on request")
            .await
            .map(drop),
        "audit_administration.preview_erasure" => control
            .audit_administration
            .preview_erasure(operator, None, Some("none"))
            .await
            .map(drop),
        "audit_administration.suspicion" => control
            .audit_administration
            .suspicion(operator, quorate_control::Doubt::Log)
            .await
            .map(drop),
        "audit_administration.acknowledge" => control
            .audit_administration
            .acknowledge(operator, quorate_control::Doubt::Log, "a backup")
            .await
            .map(drop),
        "audit_administration.holds" => {
            control.audit_administration.holds(operator).await.map(drop)
        }
        "audit_administration.add_hold" => control
            .audit_administration
            .add_hold(operator, None, None, "case 12")
            .await
            .map(drop),
        "audit_administration.release_hold" => {
            control
                .audit_administration
                .release_hold(operator, "none", "closed")
                .await
        }
        "audit_administration.signing_keys" => control
            .audit_administration
            .signing_keys(operator)
            .await
            .map(drop),
        "audit_administration.add_key" => control
            .audit_administration
            .add_key(operator)
            .await
            .map(drop),
        "audit_administration.retire_key" => control
            .audit_administration
            .retire_key(operator, "none")
            .await
            .map(drop),
        "audit_administration.renew_key" => control
            .audit_administration
            .renew_key(operator)
            .await
            .map(drop),
        "audit_log.entries" => control
            .audit_log
            .entries(operator, &all, 0, 1)
            .await
            .map(drop),
        "audit_log.rows" => control
            .audit_log
            .rows(operator, &all, None, 1)
            .await
            .map(drop),
        "audit_log.search" => control
            .audit_log
            .search(operator, &all, None, 1, 1)
            .await
            .map(drop),
        "audit_log.entry" => control.audit_log.entry(operator, 1).await.map(drop),
        "audit_log.size" => control.audit_log.size(operator).await.map(drop),
        "audit_log.status" => control.audit_log.status(operator).await.map(drop),
        "audit_log.checkpoint" => control.audit_log.checkpoint(operator).await.map(drop),
        "audit_log.sign" => control.audit_log.sign(operator).await.map(drop),
        "audit_log.keys" => control.audit_log.keys(operator).await.map(drop),
        "audit_log.proof" => control.audit_log.proof(operator, 1).await.map(drop),
        "audit_log.export" => control
            .audit_log
            .export(operator, Format::Csv, &all, None)
            .await
            .map(drop),
        "audit_log.export_in" => control
            .audit_log
            .export_in(operator, Language::Chinese, Format::Csv, &all, None)
            .await
            .map(drop),
        "snapshots.release" => control
            .snapshots
            .release(operator, CLUSTER, "none", "rebuilt")
            .await
            .map(drop),
        "snapshots.report_restore_test" => control
            .snapshots
            .report_restore_test(operator, CLUSTER, crate::restore_tests::passed("none"))
            .await
            .map(drop),
        "maintenance.start" => {
            let request = crate::maintenance::request("none");
            control
                .maintenance
                .start(operator, &request)
                .await
                .map(drop)
        }
        "snapshots.file" => control
            .snapshots
            .file(operator, "none", None)
            .await
            .map(drop),
        other => panic!("`{other}` is not tried"),
    }
}

#[tokio::test]
async fn every_use_case_checks_role_and_audits_refusals() {
    let fixture = Fixture::small().await;
    for role in AccessRole::ALL {
        let operator = person(role.as_str(), role);
        for (name, permission) in PERMISSIONS.iter().copied() {
            let before = fixture.entries().await.len();
            let answer = attempt(&fixture.control, &operator, name).await;
            let refused = matches!(answer, Err(ControlError::NotAllowed { .. }));
            let may = roles_with(permission).contains(&role);
            assert_eq!(refused, !may, "{role:?} {name}: {answer:?}");
            if refused {
                let new = fixture.entries().await.split_off(before);
                let by: Vec<_> = new
                    .iter()
                    .map(|entry| (entry.kind, entry.actor.name.as_str()))
                    .collect();
                let expected = [(EntryKind::Refusal, operator.actor.name.as_str())];
                assert_eq!(by, expected, "{role:?} {name}");
            }
        }
    }
}

/// Names of all public functions with a caller (`operator: &Operator`), whatever type they belong to.
fn functions_with_operator() -> Vec<String> {
    let mut names = Vec::new();
    for text in sources(&std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("src")) {
        for (at, _) in text.match_indices("    pub ") {
            let rest = &text[at + "    pub ".len()..];
            let rest = rest.strip_prefix("async ").unwrap_or(rest);
            let Some(rest) = rest.strip_prefix("fn ") else {
                continue;
            };
            let head = rest.split(" {\n").next().unwrap();
            if head.contains("operator: &Operator") {
                names.push(head.split(['(', '<']).next().unwrap().to_owned());
            }
        }
    }
    names.sort();
    names
}

#[test]
fn every_use_case_declares_required_role() {
    let mut listed: Vec<&str> = PERMISSIONS.iter().map(|(name, _)| *name).collect();
    listed.extend(WITHOUT_PERMISSION.iter().flat_map(|(_, names)| *names));
    listed.sort_unstable();
    let mut found: Vec<String> = use_cases()
        .into_iter()
        .filter(|(_, head)| head.contains("operator: &Operator"))
        .map(|(name, _)| name)
        .collect();
    found.sort();
    assert_eq!(found, listed);
    // No other type has functions with a caller.
    let name = |path: &String| path.rsplit('.').next().unwrap().to_owned();
    let mut functions: Vec<String> = found.iter().map(name).collect();
    functions.sort();
    assert_eq!(functions_with_operator(), functions);
}
