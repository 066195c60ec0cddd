//! `quorate backup`, `quorate restore` and the table `[backup]`.

mod erasure;
mod trusted_keys;
mod under_load;

use std::{
    fs,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    process::Command,
};

use quorate::configuration::Configuration;
use quorate_model::{AccessRole, PolicyMode};
use quorate_object_storage::BackupName;
use quorate_test_base::wait;
use quorate_test_console::{
    console::{ConsoleParts, Running, client, json as body_of},
    object_storage::new_identity,
};
use serde_json::{Value, json};
use sqlx::{Connection as _, SqliteConnection};

use crate::{
    audit_log_replaced::{acknowledge_on_server, assert_suspended},
    ctl::Ctl,
    plans::{newest, until_state, with_admin},
    policies::with_policy,
    program::{Program, Site},
};

const OUT: &str = "quorate-backup.tar.gz";

/// Runs a script in `folder`, where `quorate` gets the `option` with `path`. Returns the exit code and all output.
fn shell(folder: &Path, option: &str, path: &Path, script: &str) -> (i32, String) {
    let script = format!(
        "umask 000\nsudo() {{ \"$@\"; }}\nsystemctl() {{ :; }}\n\
         quorate() {{ \"$PROGRAM\" \"$@\" {option} \"$TARGET\"; }}\n{script}"
    );
    let mut shell = Command::new("sh");
    shell.args(["-ec", &script]).current_dir(folder);
    shell.env("PROGRAM", env!("CARGO_BIN_EXE_quorate"));
    let output = shell.env("TARGET", path).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.code().unwrap(), text)
}

/// The first block of commands below a heading of the documentation.
fn documented(heading: &str) -> &'static str {
    let page = concat!(
        include_str!("../../../../docs/guides/back-up-quorate.md"),
        include_str!("../../../../docs/guides/restore-quorate.md")
    );
    let (_, section) = page.split_once(&format!("## {heading}\n")).unwrap();
    let (_, commands) = section.split_once("```sh\n").unwrap();
    commands.split_once("```").unwrap().0
}

/// What outlives a machine: the folder of the administrator, and the storage in it.
struct Elsewhere {
    folder: tempfile::TempDir,
    recipient: String,
}

impl Elsewhere {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("storage")).unwrap();
        let recipient = new_identity(&folder.path().join("backup.key"));
        Self { folder, recipient }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn storage(&self) -> String {
        let url = format!("file://{}", self.path("storage").display());
        format!("[[storage]]\nname = \"backups\"\nurl = {url:?}\n")
    }

    /// The planned time is the start of each year.
    fn scheduled_site(&self) -> Site {
        Site::new(&format!(
            "{}[backup]\nstorage = \"backups\"\ncron = \"0 0 1 1 *\"\nkeep = 2\nencrypt_to = [{:?}]",
            self.storage(),
            self.recipient
        ))
    }

    #[track_caller]
    fn expect(&self, code: i32, site: &Site, script: &str) -> String {
        let configuration = site.configuration();
        let (found, text) = shell(self.folder.path(), "--config", &configuration, script);
        assert_eq!(found, code, "{script}: {text}");
        text
    }

    fn token(&self, site: &Site, name: &str) -> String {
        let create = format!("quorate token create {name} --role admin 2>/dev/null");
        let printed = self.expect(0, site, &create);
        printed.lines().last().unwrap().to_owned()
    }

    fn stored(&self) -> Vec<PathBuf> {
        let files = fs::read_dir(self.path("storage/backups")).unwrap();
        let mut files: Vec<_> = files.map(|entry| entry.unwrap().path()).collect();
        files.sort();
        files
    }
}

async fn items(program: &Program, token: &str, path: &str) -> Vec<Value> {
    let request = client().get(format!("{}/api/v1/{path}", program.address));
    let page = body_of(request.bearer_auth(token).send().await.unwrap()).await;
    page["items"].as_array().unwrap().clone()
}

async fn has_entry(program: &Program, token: &str, action: &str) -> bool {
    let entries = items(program, token, "audit?limit=200").await;
    entries.iter().any(|entry| entry["action"] == action)
}

#[test]
fn documented_backup_is_private() {
    let elsewhere = Elsewhere::new();
    let site = Site::new("");
    let back_up = documented("Back up to a file");
    assert!(
        elsewhere
            .expect(1, &site, back_up)
            .contains("nothing to back up")
    );
    elsewhere.token(&site, "old");
    elsewhere.expect(0, &site, back_up);
    let file = elsewhere.path(OUT);
    let content = fs::read(elsewhere.path(OUT)).unwrap();
    assert_eq!(fs::metadata(&file).unwrap().mode() & 0o777, 0o600);
    assert!(
        elsewhere
            .expect(1, &site, back_up)
            .contains("exists already")
    );
    assert!(fs::read(&file).unwrap() == content);
    assert_eq!(
        fs::read_dir(site.data().join("backup-work"))
            .unwrap()
            .count(),
        0
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn three_documented_commands_replace_lost_machine() {
    let elsewhere = Elsewhere::new();
    let lost = elsewhere.scheduled_site();
    let running = lost.start("").await;
    let token = elsewhere.token(&lost, "old");
    elsewhere.expect(0, &lost, documented("Back up on a schedule"));
    drop((running, lost));
    assert!(
        fs::read(&elsewhere.stored()[0])
            .unwrap()
            .starts_with(b"age-encryption.org")
    );

    let site = elsewhere.scheduled_site();
    let commands = documented("Restore after the machine is lost");
    let commands: Vec<&str> = commands.lines().collect();
    assert_eq!(commands[1..2], ["sudo systemctl start quorate"]);
    assert_eq!(commands.len(), 3);
    let printed = elsewhere.expect(0, &site, commands[0]);
    assert!(
        printed.contains("proved ") && !printed.contains("warning"),
        "{printed}"
    );
    // The server is not ready before the acknowledgement.
    let acknowledge = async {
        let address = site.data().join("address");
        wait::until("the server has started", wait::DEFAULT, async || {
            address.exists()
        })
        .await;
        elsewhere.expect(0, &site, commands[2]);
    };
    let (program, ()) = tokio::join!(biased; site.start(""), acknowledge);
    assert!(has_entry(&program, &token, "backup_restored").await);
    let http = client();
    let action = json!({ "action": "snapshot" });
    assert_eq!(program.change(&http, &token, &action).await.status(), 202);
    for (path, mode) in site.modes() {
        assert_eq!(mode & 0o077, 0, "{path:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_an_encrypted_backup_has_the_secrets_key() {
    let elsewhere = Elsewhere::new();
    let site = Site::new("");
    drop(site.start("").await);
    let key_of = |site: &Site| fs::read(site.data().join("secrets.key")).ok();
    let key = key_of(&site);
    assert!(key.is_some());
    let back_up = format!(
        "quorate backup --out plain\nquorate backup --out secret --encrypt-to {}\n\
         quorate audit key list > keys.txt",
        elsewhere.recipient
    );
    elsewhere.expect(0, &site, &back_up);
    let new = Site::new("");
    for (arguments, has_key) in [
        ("plain", false),
        ("secret --identity backup.key", true),
        // The key of the installation stays.
        ("plain", true),
    ] {
        let restore = format!("quorate restore {arguments} --key keys.txt");
        elsewhere.expect(0, &new, &restore);
        assert_eq!(key_of(&new).is_some(), has_key, "{arguments}");
    }
    assert!(key_of(&new) == key);
}

#[tokio::test(flavor = "multi_thread")]
async fn refused_restore_leaves_installation_alone() {
    let elsewhere = Elsewhere::new();
    let site = Site::new(&elsewhere.storage());
    let other = Site::new("");
    let program = site.start("").await;
    let key = &elsewhere.recipient;
    let back_up = format!(
        "quorate backup --out plain\nquorate backup --out secret --encrypt-to {key}\n\
         head -c 3000 plain > cut\nhead -c 3000 secret > cut-secret"
    );
    elsewhere.expect(0, &site, &back_up);
    let token = elsewhere.token(&site, "later");
    let refusal = elsewhere.expect(1, &site, "quorate restore plain");
    assert!(refusal.contains("Stop Quorate first"), "{refusal}");
    drop(program);

    new_identity(&elsewhere.path("wrong.key"));
    elsewhere.token(&other, "other");
    elsewhere.expect(0, &other, "quorate audit key list > other.txt");
    for (command, expected) in [
        ("restore cut", "not a usable backup"),
        ("restore backup.key", "not a usable backup"),
        ("restore secret", "--identity"),
        ("restore secret --identity wrong.key", "cannot decrypt"),
        ("restore cut-secret --identity backup.key", "truncated"),
        ("restore plain --identity backup.key", "not encrypted"),
        ("restore plain --key other.txt", "none of the given keys"),
        ("restore latest --storage backups", "has no backups"),
        ("backup --storage backups", "--allow-unencrypted"),
    ] {
        let refusal = elsewhere.expect(1, &site, &format!("quorate {command}"));
        assert!(refusal.contains(expected), "{command}: {refusal}");
    }
    assert!(has_entry(&site.start("").await, &token, "backup_created").await);
}

async fn execute(file: &Path, sql: &'static str) {
    let url = format!("sqlite://{}", file.display());
    let mut connection = SqliteConnection::connect(&url).await.unwrap();
    sqlx::raw_sql(sql).execute(&mut connection).await.unwrap();
    connection.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_with_faulty_log_needs_consent() {
    let elsewhere = Elsewhere::new();
    let site = Site::new("");
    let new = Site::new("");
    elsewhere.token(&site, "old");
    let change = "DROP TRIGGER entries_never_change; UPDATE entries SET cluster = 'other'";
    execute(&site.data().join("quorate-audit.db"), change).await;
    let back_up = "quorate backup --out file\nquorate audit key list > keys.txt";
    elsewhere.expect(0, &site, back_up);
    let restore = "quorate restore file --key keys.txt";
    let refusal = elsewhere.expect(1, &new, restore);
    assert!(refusal.contains("fails its verification"), "{refusal}");
    assert!(!new.data().join("quorate.db").exists());
    elsewhere.expect(0, &new, &format!("{restore} --accept-log-faults"));
}

#[tokio::test(flavor = "multi_thread")]
async fn advised_restore_replaces_damaged_database() {
    let elsewhere = Elsewhere::new();
    let site = Site::new("");
    let token = elsewhere.token(&site, "old");
    elsewhere.expect(0, &site, documented("Back up to a file"));
    let damage = "not a database ".repeat(1_000);
    for ending in ["-wal", "-shm"] {
        let _may_be_missing = fs::remove_file(site.data().join(format!("quorate.db{ending}")));
    }
    fs::write(site.data().join("quorate.db"), &damage).unwrap();
    let advice = elsewhere.expect(1, &site, "quorate token list");
    let command = advice.split('`').nth(1).unwrap().replace("FILE", OUT);
    let commands = documented("Restore from a file");
    assert!(commands.contains(&command), "{advice}");
    elsewhere.expect(0, &site, commands);
    elsewhere.expect(0, &site, "quorate audit acknowledge --reason damaged");
    assert!(has_entry(&site.start("").await, &token, "backup_restored").await);
    let mut paths = site.modes().into_iter().map(|(path, _)| path);
    assert!(
        paths
            .any(|path| path.ends_with("quorate.db")
                && fs::read(&path).unwrap() == damage.as_bytes())
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_ends_sessions_and_pauses_plans_and_policies() {
    let configure = with_policy(PolicyMode::Propose);
    let (console, ctl) = with_admin(Running::with(&configure).await).await;
    let session = console.session(AccessRole::Viewer).await;
    ctl.expect(0, "replace sim n3 --with n5=10.0.0.5:7000 --reason x --yes")
        .await;
    until_state(&ctl, "waiting").await;
    let new = tempfile::tempdir().unwrap();
    for (folder, script) in [
        (console.data.path(), "quorate backup --out file"),
        (console.data.path(), "quorate audit key list > keys.txt"),
        (new.path(), "quorate restore file --key keys.txt"),
    ] {
        let (code, text) = shell(new.path(), "--data", &folder.join("data"), script);
        assert_eq!(code, 0, "{text}");
    }
    let ConsoleParts { cluster, .. } = console.stopped().await;
    let console = Running::on(ConsoleParts { data: new, cluster }, &configure).await;
    assert_suspended(&console, &ctl.token).await;
    acknowledge_on_server(&console, &["--reason", "a test"]);
    let page = console.get("/").header("cookie", &session).send();
    assert_eq!(page.await.unwrap().status(), 303);
    let mut restored = Ctl::at(&console.address);
    restored.token.clone_from(&ctl.token);
    assert_eq!(newest(&restored).await["state"], "paused");
    assert_eq!(restored.json("policy show sim").await["state"], "paused");
}

#[tokio::test(flavor = "multi_thread")]
async fn failing_backup_is_an_issue_until_fixed() {
    let elsewhere = Elsewhere::new();
    let site = elsewhere.scheduled_site();
    let token = elsewhere.token(&site, "admin");
    elsewhere.expect(0, &site, &"quorate backup --storage backups\n".repeat(2));
    let before = elsewhere.stored();
    // Somebody who can write to the storage gives the older backup a later time.
    let mut name = BackupName::parse(before[1].file_name().unwrap().to_str().unwrap()).unwrap();
    name.at = name.at.plus_ms(1);
    let renamed = before[1].with_file_name(name.to_string());
    fs::copy(&before[0], &renamed).unwrap();
    let restore = "quorate restore latest --storage backups --identity backup.key";
    assert!(elsewhere.expect(1, &site, restore).contains("another time"));
    fs::rename(elsewhere.path("storage"), elsewhere.path("unmounted")).unwrap();
    // Quorate was stopped at the last planned time.
    let past = "2020-06-01T00:00:00.000Z";
    let progress = json!({ "since": past, "done_up_to": past, "failed": null });
    fs::write(
        site.data().join("backup-schedule.json"),
        json!({ "version": 1, "data": progress }).to_string(),
    )
    .unwrap();
    let program = site.start("").await;
    let issue = async || {
        let issues = items(&program, &token, "issues").await;
        issues
            .into_iter()
            .find(|issue| issue["code"] == "backup-fails")
    };
    wait::until("the issue appears", wait::DEFAULT, async || {
        issue().await.is_some()
    })
    .await;
    let found = issue().await.unwrap();
    let advice = found["hint"].as_str().unwrap();
    assert!(advice.contains("does not exist"), "{advice}");

    fs::rename(elsewhere.path("unmounted"), elsewhere.path("storage")).unwrap();
    elsewhere.expect(0, &site, advice.split('`').nth(1).unwrap());
    wait::until("the issue ends", wait::DEFAULT, async || {
        issue().await.is_none()
    })
    .await;
    let after = elsewhere.stored();
    assert_eq!(
        (after.len(), &after[0], &after[1]),
        (3, &before[1], &renamed)
    );
    assert!(has_entry(&program, &token, "backup_deleted").await);
}

#[test]
fn backup_table_is_checked() {
    let storage = "[[storage]]\nname = \"b\"\nurl = \"s3://b\"\n";
    let table = "[backup]\nstorage = \"b\"\ncron = \"0 3 * * *\"\n";
    let plain = format!("{storage}{table}allow_unencrypted = true\n");
    assert!(Configuration::parse(&plain, []).unwrap().backup.is_some());
    for (text, expected) in [
        (format!("{storage}{table}"), "backup.encrypt_to: missing"),
        (table.to_owned(), "backup.storage"),
        (format!("{plain}keep = 0"), "backup.keep"),
        (plain.replace("0 3", "3"), "backup.cron"),
        (format!("{plain}[database]\nurl_file = \"/url\""), "pg_dump"),
    ] {
        let error = Configuration::parse(&text, []).unwrap_err().to_string();
        assert!(error.contains(expected), "{text}: {error}");
    }
}

#[test]
fn backup_commands_refer_to_pg_dump_with_postgresql() {
    let elsewhere = Elsewhere::new();
    let site = Site::new("[database]\nurl_file = \"/url\"");
    for command in ["quorate backup --out file", "quorate restore file"] {
        assert!(elsewhere.expect(1, &site, command).contains("pg_dump"));
    }
    assert!(!site.data().exists());
}

mod needs_root {
    use std::os::unix::fs::{PermissionsExt as _, chown};

    use super::*;

    const OWNER: u32 = 4242;

    #[test]
    fn backup_belongs_to_root_and_restore_to_owner() {
        let elsewhere = Elsewhere::new();
        let site = Site::new("");
        let mode = fs::Permissions::from_mode;
        fs::set_permissions(elsewhere.folder.path(), mode(0o700)).unwrap();
        fs::set_permissions(site.data().parent().unwrap(), mode(0o755)).unwrap();
        fs::create_dir(site.data()).unwrap();
        chown(site.data(), Some(OWNER), Some(OWNER)).expect("Only root can give files away.");
        elsewhere.token(&site, "old");
        let script = format!(
            "quorate backup --out file --encrypt-to {}\nquorate audit key list > keys.txt\n\
             quorate restore file --identity backup.key --key keys.txt",
            elsewhere.recipient
        );
        elsewhere.expect(0, &site, &script);
        assert_eq!(fs::metadata(elsewhere.path("file")).unwrap().uid(), 0);
        for (path, _) in site.modes() {
            assert_eq!(fs::metadata(&path).unwrap().uid(), OWNER, "{path:?}");
        }
    }
}
