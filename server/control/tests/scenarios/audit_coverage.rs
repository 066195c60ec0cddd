//! The list of public use cases is read from the source, so a new one that is not listed here
//! fails. `audit_entries` tests the entries of the covered ones.

/// Read-only use cases and helpers: they write no entries.
const READ_ONLY: &[&str] = &[
    "now",
    "ready",
    "is_active",
    "lock_lost",
    "read_only",
    "monitor.fleet",
    "monitor.rows",
    "monitor.search",
    "monitor.add_viewer",
    "monitor.issues",
    "monitor.console_issues",
    "monitor.view",
    "monitor.view_now",
    "monitor.registration",
    "monitor.refresh",
    "monitor.ticks",
    "monitor.member_details",
    "monitor.events",
    "monitor.activity",
    "monitor.activity_overview",
    "changes.preview",
    "changes.preview_in",
    "monitor.groups",
    "monitor.group_view",
    "monitor.is_multi_group",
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
    "plans.check_refill",
    "audit_log.size",
    "audit_log.status",
    "audit_log.checkpoint",
    "audit_log.keys",
    "audit_administration.signing_keys",
    "audit_log.sign",
    "audit_log.start_copies",
    "audit_log.start_reports",
    "audit_log.start_retention",
    "audit_administration.holds",
    "audit_administration.preview_erasure",
    "audit_administration.suspicion",
    "backups.set_schedule",
    "notifications.set_receivers",
    "notifications.start_for_tests",
    "snapshots.list",
    "snapshots.newest_of_each_cluster",
    "snapshots.get",
    "snapshots.held",
    "snapshots.first_unscheduled",
    "snapshots.restore_tests",
    "snapshots.newest_restore_tests",
    "snapshots.take_inventory_for_tests",
    "snapshots.set_limits",
    "snapshots.repeat_copies_for_tests",
    "schedules.list",
    "schedules.make_due_for_tests",
    "accounts.list",
    "sign_in.needs_current_password",
    "sign_in.known_browser",
    "accounts.of_link",
    "access.operator",
    "accounts.tokens",
    "access.operator_by_token",
    "accounts.external_users",
    "access.proxy_operator",
    "access.provider_operator",
    "access.save_provider_sign_in",
    "access.current_operator",
    "access.require_not_suspended",
    "access.person",
    "access.reported_groups",
    "access.access_block",
    "sessions.insert",
    "sessions.update",
    "sessions.move_logins",
    "sessions.load",
    "sessions.is_valid",
    "sessions.delete",
    "sessions.rotate",
    "sessions.was_rotated",
    "sessions.was_just_rotated",
    "sessions.sign_out",
    "access.sessions",
    "access.command_line_operator",
    "maintenance.wait_for_host_tests",
    "offline",
    "step_up.set_rules",
    "step_up.acr_values",
    "step_up.open",
    "step_up.is_pending",
    "sign_in.start_login",
    "sign_in.poll_login",
    "step_up.passkey_challenge",
    "step_up.passkeys",
    "step_up.passkeys_possible",
    "step_up.passkey_begin",
    "step_up.passkey_creation_options",
    "sign_in.break_glass_operator",
    "sign_in.emergency",
    "audit_log.limit_size",
    "audit_log.append_benchmark_entry",
    "changes.set_timeout_for_tests",
];

/// Use cases with a case below.
const COVERED: &[&str] = &[
    "start",
    "start_with_copies",
    "stop",
    "reload",
    "reject_configuration",
    "changes.submit",
    "changes.approve",
    "changes.approve_with_proof",
    "changes.deny",
    "changes.cancel",
    "snapshots.file",
    "accounts.create",
    "accounts.create_link",
    "accounts.disable",
    "accounts.enable",
    "accounts.set_grants",
    "sign_in.set_password",
    "sign_in.by_password",
    "sign_in.by_link",
    "sign_in.break_glass_link",
    "sign_in.by_break_glass",
    "sign_in.signed_out",
    "sign_in.record_external",
    "access.session_renewed",
    "sign_in.record_provider_failure",
    "access.end_provider_sessions",
    "accounts.create_token",
    "accounts.revoke_token",
    "access.session_end",
    "access.record_refusal",
    "maintenance.start",
    "maintenance.end",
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
    "audit_log.entries",
    "audit_log.rows",
    "audit_log.search",
    "audit_log.entry",
    "audit_log.proof",
    "audit_log.export",
    "audit_log.export_in",
    "audit_administration.add_key",
    "audit_administration.retire_key",
    "audit_administration.renew_key",
    "audit_administration.erase",
    "audit_administration.erase_with_proof",
    "audit_log.remove_old",
    "audit_administration.add_hold",
    "audit_administration.release_hold",
    // Its refusals are those of the use cases that call it.
    "monitor.require_permission",
    // Tested with the program in `login`.
    "sign_in.find_login",
    "sign_in.approve_login",
    "sign_in.deny_login",
    "sign_in.end_login",
    // Tested over HTTP in `oidc::renewal`.
    "access.start_renewals",
    // Tested with the program in `backups`.
    "backups.create",
    // Tested over HTTP in `audit_log_replaced`.
    "audit_administration.acknowledge",
    "audit_administration.acknowledge_with_proof",
    // Tested in the step-up scenarios.
    "changes.submit_with_proof",
    // Tested in the snapshot scenarios.
    "snapshots.release",
    "snapshots.report_restore_test",
    "schedules.start",
    "schedules.set_paused",
    // Tested in the step-up scenarios.
    "step_up.by_password",
    "step_up.by_passkey",
    "step_up.by_sign_in",
    "step_up.failed",
    "step_up.prove",
    "step_up.passkey_add",
    "step_up.passkey_remove",
];

/// Every public function of [`quorate_control::Control`] and its services: its name, for example
/// `monitor.view`, and its signature. The services are read from the source, too.
pub fn use_cases() -> Vec<(String, String)> {
    let services = include_str!("../../src/lib.rs").split_once("pub struct Services {\n");
    let fields = services
        .unwrap()
        .1
        .split("\n}")
        .next()
        .unwrap()
        .lines()
        .filter_map(|line| line.strip_prefix("    pub ")?.split_once(": "));
    let mut types = vec![(String::new(), "Control")];
    types.extend(fields.map(|(field, name)| (format!("{field}."), name.trim_end_matches(','))));
    assert!(types.len() > 9, "{types:?}");
    let mut found = Vec::new();
    for text in sources(&std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("src")) {
        for (field, name) in &types {
            for block in text.split(&format!("\nimpl {name} {{")).skip(1) {
                let block = block.split("\n}\n").next().unwrap();
                for function in block.split("\n    pub ").skip(1) {
                    let function = function.strip_prefix("async ").unwrap_or(function);
                    let function = function.strip_prefix("fn ").expect("a function");
                    let head = function.split(" {\n").next().unwrap();
                    let name = head.split(['(', '<']).next().unwrap();
                    found.push((format!("{field}{name}"), head.to_owned()));
                }
            }
        }
    }
    found
}

/// The text of every source file of this crate.
pub fn sources(directory: &std::path::Path) -> Vec<String> {
    let mut texts = Vec::new();
    for file in std::fs::read_dir(directory).unwrap() {
        let path = file.unwrap().path();
        if path.is_dir() {
            texts.extend(sources(&path));
        } else {
            texts.push(std::fs::read_to_string(path).unwrap());
        }
    }
    texts
}

/// In Vault, users found that an unseal was not audited: vault#7355.
#[test]
fn lists_every_public_use_case() {
    let found: Vec<String> = use_cases().into_iter().map(|(name, _)| name).collect();
    assert!(found.len() > 40, "{found:?}");
    for name in &found {
        let listed = [READ_ONLY, COVERED].concat();
        assert_eq!(
            listed.iter().filter(|listed| *listed == name).count(),
            1,
            "`{name}` must be listed once: does it make entries?"
        );
    }
    for name in [READ_ONLY, COVERED].concat() {
        assert!(found.iter().any(|found| found == name), "`{name}` is gone");
    }
}
