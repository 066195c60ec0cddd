//! The real program meets the data of an earlier or a later version, with SQLite. `failover::standby` has the
//! same for PostgreSQL.

mod installation;
mod released;

use std::{fs, os::unix::fs::PermissionsExt as _, path::Path};

use quorate_audit_verify::verify::TrustedInputs;
use quorate_control::verify_log;
use quorate_model::AccessRole;
use quorate_test_base::{
    process::Process,
    stored::Part,
    trial::{self, AUDIT_MIGRATION, ENDLESS_MIGRATION, STORE_MIGRATION, WAL_BYTES_IN_MIGRATION},
    wait,
};
use quorate_test_console::console::client;
use tokio::process::Command;

use crate::program::{ADMIN, Program, Site};

const QUORATE: &str = env!("CARGO_BIN_EXE_quorate");
const BACKUP: &str = "before-upgrade.tar.gz";

/// Data of this version, and a token in it.
async fn site_with_data() -> (Site, String) {
    let site = Site::new("");
    let token = site.account(ADMIN, AccessRole::Admin).await;
    (site, token)
}

/// The path of a program with these further migrations. It replaces the one before.
fn later_version(site: &Site, store: &str, audit_log: &str) -> String {
    let configuration = site.configuration();
    let program = trial::later_version(QUORATE, configuration.parent().unwrap(), store, audit_log);
    program.display().to_string()
}

async fn start(site: &Site, program: &str) -> Program {
    site.start(&format!("shift; set -- '{program}' \"$@\""))
        .await
}

/// Asserts the exit code, and that the output has all `parts`.
async fn expect(site: &Site, program: &str, line: &str, code: i32, parts: &[&str]) {
    let mut command = Command::new(program);
    command.args(line.split(' ')).arg("--config");
    command.arg(site.configuration()).kill_on_drop(true);
    let output = command.output().await.unwrap();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(code), "{line}: {printed}");
    for part in parts {
        assert!(printed.contains(part), "{line} lacks `{part}`: {printed}");
    }
}

async fn assert_accepts(server: &Program, token: &str) {
    let request = client().get(format!("{}/api/v1/issues", server.address));
    let response = request.bearer_auth(token).send().await.unwrap();
    assert_eq!(response.status(), 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn earlier_version_restores_the_backup_of_an_upgrade() {
    let (site, token) = site_with_data().await;
    let later = later_version(&site, STORE_MIGRATION, AUDIT_MIGRATION);
    let server = start(&site, &later).await;
    assert_accepts(&server, &token).await;
    drop(server);
    let backup = site.data().join(BACKUP);
    let mode = fs::metadata(&backup).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);

    let version = format!("({})", env!("CARGO_PKG_VERSION"));
    let words = ["a newer version", &version, "store, version", BACKUP];
    for line in ["serve", "token list"] {
        expect(&site, QUORATE, line, 1, &words).await;
    }
    let verify = format!("audit verify {}", site.data().display());
    expect(&site, QUORATE, &verify, 1, &words).await;
    let restore = format!("restore {}", backup.display());
    let log = site.log();
    assert!(log.contains(&format!("`quorate {restore}`")), "{log}");
    expect(&site, QUORATE, &restore, 0, &[]).await;
    let confirm = "audit acknowledge --reason downgrade";
    expect(&site, QUORATE, confirm, 0, &[]).await;
    assert_accepts(&site.start("").await, &token).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_convert_nothing_under_an_earlier_server() {
    let (site, token) = site_with_data().await;
    let later = later_version(&site, STORE_MIGRATION, AUDIT_MIGRATION);
    expect(&site, &later, "check", 0, &["backs it up and converts it"]).await;
    let server = site.start("").await;
    expect(
        &site,
        &later,
        "token list",
        1,
        &["only the server converts"],
    )
    .await;
    expect(&site, &later, "serve", 1, &["already uses"]).await;
    assert_accepts(&server, &token).await;
    expect(&site, QUORATE, "token list", 0, &[]).await;
    assert!(!site.data().join(BACKUP).exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_backup_prevents_the_conversion() {
    let (site, token) = site_with_data().await;
    let later = later_version(&site, STORE_MIGRATION, AUDIT_MIGRATION);
    fs::create_dir(site.data().join(BACKUP)).unwrap();
    let words = ["cannot back up", BACKUP, "Nothing was converted"];
    expect(&site, &later, "serve", 1, &words).await;
    assert_accepts(&site.start("").await, &token).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn check_names_the_key_that_prevents_the_backup() {
    let (site, token) = site_with_data().await;
    expect(&site, QUORATE, "audit checkpoint", 0, &[]).await;
    let later = later_version(&site, STORE_MIGRATION, AUDIT_MIGRATION);
    let file = site.data().join("audit.key");
    let key = fs::read(&file).unwrap();
    fs::write(&file, "").unwrap();
    expect(&site, &later, "check", 1, &["Copy audit.key from a backup"]).await;
    expect(&site, &later, "serve", 1, &["cannot back up"]).await;

    fs::write(&file, key).unwrap();
    expect(&site, &later, "check", 0, &[]).await;
    assert_accepts(&start(&site, &later).await, &token).await;
}

/// The content of a lost audit log, and what `check` calls it.
const LOST_LOGS: [(&str, &str); 2] = [("", "is missing"), ("no database", "is damaged")];

fn overwrite_audit_log(site: &Site, content: &str) {
    let _absent = fs::remove_file(site.data().join("quorate-audit.db-wal"));
    fs::write(site.data().join("quorate-audit.db"), content).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn advice_restores_a_lost_audit_log() {
    for (content, how) in LOST_LOGS {
        let (site, _token) = site_with_data().await;
        expect(&site, QUORATE, "audit checkpoint", 0, &[]).await;
        let backup = site.configuration().with_file_name("backup.tar.gz");
        let backup = backup.display();
        expect(&site, QUORATE, &format!("backup --out {backup}"), 0, &[]).await;
        overwrite_audit_log(&site, content);
        expect(&site, QUORATE, "check", 1, &[how, "`quorate restore FILE`"]).await;
        expect(&site, QUORATE, &format!("restore {backup}"), 0, &[]).await;
        let words = ["All access is suspended", "`quorate audit acknowledge`"];
        expect(&site, QUORATE, "check", 0, &words).await;
        expect(&site, QUORATE, "audit acknowledge --reason TEXT", 0, &[]).await;
        let only_readiness = ["warn  sim  readiness", "1 warning found"];
        expect(&site, QUORATE, "check", 0, &only_readiness).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn advice_replaces_a_lost_audit_log_without_backup() {
    let acknowledge = "audit acknowledge --reason TEXT";
    for (content, how) in LOST_LOGS {
        let (site, _token) = site_with_data().await;
        expect(&site, QUORATE, "audit checkpoint", 0, &[]).await;
        overwrite_audit_log(&site, content);
        expect(&site, QUORATE, "check", 1, &[how, acknowledge]).await;
        // The server listens at once, but is ready only after the acknowledgement.
        let (_server, ()) = tokio::join!(site.start(""), async {
            let listens = async || site.data().join("address").exists();
            wait::until("the server listens", wait::DEFAULT, listens).await;
            expect(&site, QUORATE, acknowledge, 0, &[]).await;
        });
        expect(&site, QUORATE, "audit checkpoint", 0, &["quorate-audit/"]).await;
        expect(&site, QUORATE, "check", 0, &[]).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn check_names_an_audit_log_that_cannot_be_opened() {
    let (site, _token) = site_with_data().await;
    let file = site.data().join("quorate-audit.db");
    fs::remove_file(&file).unwrap();
    fs::create_dir(&file).unwrap();
    let words = ["Cannot read the saved state", "quorate-audit.db"];
    expect(&site, QUORATE, "check", 0, &words).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn kill_during_a_migration_loses_nothing() {
    let (site, token) = site_with_data().await;
    let endless = later_version(&site, ENDLESS_MIGRATION, AUDIT_MIGRATION);
    let configuration = site.configuration();
    let mut process = Process::new(Path::new(&endless), configuration.with_file_name("killed"));
    process.start_with(|command| command.args(["serve", "--config"]).arg(&configuration));
    let write_ahead = site.data().join("quorate.db-wal");
    wait::until("the migration has written", wait::DEFAULT, async || {
        assert!(process.runs(), "{}", process.log());
        fs::metadata(&write_ahead).is_ok_and(|file| file.len() > WAL_BYTES_IN_MIGRATION)
    })
    .await;
    process.kill();

    assert_accepts(&site.start("").await, &token).await;
    let report = verify_log(&site.data(), TrustedInputs::default()).await;
    let report = report.unwrap();
    assert!(report.holds(), "{report}");
}

#[tokio::test(flavor = "multi_thread")]
async fn half_converted_data_does_not_replace_the_backup() {
    let (site, token) = site_with_data().await;
    let failing = later_version(&site, STORE_MIGRATION, "DELETE FROM absent;");
    expect(&site, &failing, "serve", 1, &["absent"]).await;
    expect(&site, QUORATE, "serve", 1, &["a newer version"]).await;
    let backup = fs::read(site.data().join(BACKUP)).unwrap();
    // The version that repairs the migration has another number.
    let rename = "UPDATE applied_migrations SET program = 'failing'";
    Part::Store.execute(&site.data(), rename).await;

    let later = later_version(&site, STORE_MIGRATION, AUDIT_MIGRATION);
    assert_accepts(&start(&site, &later).await, &token).await;
    assert!(fs::read(site.data().join(BACKUP)).unwrap() == backup);
}

#[tokio::test(flavor = "multi_thread")]
async fn second_try_backs_up_what_the_earlier_version_has_saved_since() {
    let (site, token) = site_with_data().await;
    let failing = later_version(&site, "DELETE FROM absent;", AUDIT_MIGRATION);
    expect(&site, &failing, "serve", 1, &["absent"]).await;
    let backup = fs::read(site.data().join(BACKUP)).unwrap();
    assert_accepts(&site.start("").await, &token).await;

    let later = later_version(&site, STORE_MIGRATION, AUDIT_MIGRATION);
    assert_accepts(&start(&site, &later).await, &token).await;
    assert!(fs::read(site.data().join(BACKUP)).unwrap() != backup);
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_a_development_build_is_named() {
    let (site, _token) = site_with_data().await;
    let edit = "UPDATE applied_migrations SET checksum = 'another'";
    Part::AuditLog.execute(&site.data(), edit).await;
    let words = ["a development build", "audit log", "empty data directory"];
    for line in ["serve", "check"] {
        expect(&site, QUORATE, line, 1, &words).await;
    }
}
