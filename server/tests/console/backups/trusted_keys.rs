//! Nothing is proved, installed or fetched by the key that it brings itself.

use std::{fs, process::Command};

use quorate::configuration::Configuration;
use quorate_test_base::stored::Part;
use quorate_test_console::object_storage::store_snapshot;

use super::Elsewhere;
use crate::program::Site;

const NO_TRUSTED_KEY: i32 = 9;
const SAVE_ALL: &str = "quorate audit export --out log.tar\n\
                        quorate backup --out file\n\
                        quorate audit key list > keys.txt";

/// Changes one byte of the report, and keeps all else.
const ALTER_REPORT: &str = r#"
import zipfile
with zipfile.ZipFile("report.zip") as old, zipfile.ZipFile("altered.zip", "w", zipfile.ZIP_DEFLATED) as new:
    new.comment = old.comment
    for name in old.namelist():
        content = old.read(name)
        new.writestr(name, content + b" " if name.endswith(".pdf") else content)
"#;

#[test]
fn backup_of_another_installation_needs_its_key_or_consent() {
    let elsewhere = Elsewhere::new();
    let [stranger, new, used] = [""; 3].map(Site::new);
    elsewhere.token(&stranger, "stranger");
    let back_up = "quorate backup --out file\nquorate audit key list > keys.txt";
    elsewhere.expect(0, &stranger, back_up);
    elsewhere.token(&used, "genuine");
    elsewhere.expect(0, &used, "quorate audit checkpoint");

    for site in [&new, &used] {
        let refusal = elsewhere.expect(NO_TRUSTED_KEY, site, "quorate restore file");
        assert!(refusal.contains("--no-key"), "{refusal}");
    }
    assert!(!new.data().exists());
    let tokens = elsewhere.expect(0, &used, "quorate token list");
    assert!(tokens.contains("genuine"), "{tokens}");

    let printed = elsewhere.expect(0, &new, "quorate restore file --no-key");
    assert!(!printed.contains("proved"), "{printed}");
    let printed = elsewhere.expect(0, &used, "quorate restore file --key keys.txt");
    assert!(printed.contains("proved"), "{printed}");
}

#[test]
fn export_is_proved_only_with_a_trusted_key() {
    let elsewhere = Elsewhere::new();
    let site = Site::new("");
    elsewhere.token(&site, "old");
    let export = "quorate audit export --out log.tar\n\
                  quorate audit export --format zip --out report.zip\n\
                  quorate audit key list > keys.txt";
    elsewhere.expect(0, &site, export);
    let mut python = Command::new("python3");
    python.current_dir(elsewhere.folder.path());
    let altered = python.args(["-c", ALTER_REPORT]).status();
    assert!(altered.unwrap().success());

    let auditor = Site::new("");
    for (machine, arguments, code, is_proved) in [
        (&auditor, "log.tar", NO_TRUSTED_KEY, false),
        (&auditor, "report.zip", NO_TRUSTED_KEY, false),
        (&auditor, "altered.zip", NO_TRUSTED_KEY, false),
        (&auditor, "log.tar --no-key", 0, false),
        (&auditor, "report.zip --no-key", 0, false),
        (&auditor, "altered.zip --no-key", 1, false),
        (&auditor, "altered.zip --key keys.txt", 1, false),
        (&auditor, "report.zip --key keys.txt", 0, true),
        (&site, "report.zip", 0, true),
    ] {
        let verify = format!("quorate audit verify {arguments}");
        let printed = elsewhere.expect(code, machine, &verify);
        assert_eq!(printed.contains("proved"), is_proved, "{verify}: {printed}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn key_that_is_only_in_the_database_is_not_trusted() {
    let elsewhere = Elsewhere::new();
    let [site, stranger] = [""; 2].map(Site::new);
    for site in [&site, &stranger] {
        elsewhere.token(site, "old");
        elsewhere.expect(0, site, "quorate audit checkpoint");
    }
    elsewhere.expect(0, &stranger, SAVE_ALL);
    let key = fs::read_to_string(elsewhere.path("keys.txt")).unwrap();
    let key = key.trim();
    let insert = format!("INSERT INTO keys (number, id, key) VALUES (99, 'added', '{key}')");
    Part::AuditLog.execute(&site.data(), &insert).await;

    elsewhere.expect(1, &site, "quorate audit verify log.tar");
    elsewhere.expect(NO_TRUSTED_KEY, &site, "quorate restore file");
}

#[test]
fn key_file_vouches_for_its_retired_keys() {
    let elsewhere = Elsewhere::new();
    let site = Site::new("");
    elsewhere.token(&site, "old");
    elsewhere.expect(0, &site, SAVE_ALL);
    let rotate = "quorate audit key add\n\
                  quorate audit key retire \"$(cat keys.txt)\"\n\
                  quorate audit key add\n\
                  quorate audit export --out new.tar";
    elsewhere.expect(0, &site, rotate);
    for command in [
        "audit verify log.tar",
        "audit verify new.tar",
        "restore file",
    ] {
        let printed = elsewhere.expect(0, &site, &format!("quorate {command}"));
        assert!(printed.contains("proved"), "{command}: {printed}");
    }
}

#[test]
fn backup_of_a_retired_key_needs_the_key_that_retire_prints() {
    let elsewhere = Elsewhere::new();
    let [site, new] = [""; 2].map(Site::new);
    elsewhere.token(&site, "old");
    elsewhere.expect(0, &site, SAVE_ALL);
    let old = fs::read_to_string(elsewhere.path("keys.txt")).unwrap();
    elsewhere.expect(0, &site, "quorate audit key add");
    let retire = format!("quorate audit key retire {old}");
    let printed = elsewhere.expect(0, &site, &retire);
    assert!(
        printed.contains(&old) && printed.contains("leaked"),
        "{printed}"
    );

    elsewhere.expect(0, &site, "quorate audit key list > new.txt");
    let refusal = elsewhere.expect(1, &new, "quorate restore file --key new.txt");
    assert!(refusal.contains("probably a retired key"), "{refusal}");
    elsewhere.expect(0, &site, "quorate audit key list >> keys.txt");
    elsewhere.expect(0, &new, "quorate restore file --key keys.txt");
}

#[test]
fn retire_accepts_the_hexadecimal_part_and_lists_the_ids() {
    let elsewhere = Elsewhere::new();
    let site = Site::new("");
    elsewhere.token(&site, "old");
    elsewhere.expect(0, &site, SAVE_ALL);
    let old = fs::read_to_string(elsewhere.path("keys.txt")).unwrap();
    let hex = old.split('+').nth(1).unwrap();
    elsewhere.expect(0, &site, "quorate audit key add");
    let refusal = elsewhere.expect(1, &site, "quorate audit key retire none");
    assert!(refusal.contains(hex), "{refusal}");
    elsewhere.expect(0, &site, &format!("quorate audit key retire {hex}"));
    let left = elsewhere.expect(0, &site, "quorate audit key list");
    assert!(!left.contains(hex), "{left}");
}

#[test]
fn data_directory_is_proved_only_by_its_signing_key() {
    let elsewhere = Elsewhere::new();
    let [site, stranger] = [""; 2].map(Site::new);
    for site in [&site, &stranger] {
        elsewhere.token(site, "old");
        elsewhere.expect(0, site, "quorate audit checkpoint");
    }
    let verify = format!("quorate audit verify {}", site.data().display());
    assert!(elsewhere.expect(0, &site, &verify).contains("proved"));
    let key = site.data().join("audit.key");
    fs::copy(stranger.data().join("audit.key"), &key).unwrap();
    assert!(elsewhere.expect(1, &site, &verify).contains("NOT PROVED"));
    fs::remove_file(key).unwrap();
    let printed = elsewhere.expect(NO_TRUSTED_KEY, &site, &verify);
    assert!(!printed.contains("proved"), "{printed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshot_of_another_installation_is_not_written_without_consent() {
    let elsewhere = Elsewhere::new();
    let site = Site::new(&elsewhere.storage());
    let configuration = Configuration::read(&site.configuration()).unwrap();
    let storage = configuration.storage[0].connect().unwrap();
    fs::write(elsewhere.path("original"), "a snapshot").unwrap();
    store_snapshot(&storage, "blue", "1", &elsewhere.path("original")).await;

    let assert_refused = || {
        for id in ["1", "latest"] {
            let fetch = format!("quorate snapshot fetch {id} --out out");
            let refusal = elsewhere.expect(NO_TRUSTED_KEY, &site, &fetch);
            assert!(refusal.contains("--no-key"), "{refusal}");
            assert!(!elsewhere.path("out").exists());
        }
    };
    assert_refused();
    // The new machine gets a key of its own.
    elsewhere.token(&site, "new");
    elsewhere.expect(0, &site, "quorate audit checkpoint");
    assert_refused();
    // The content is no snapshot of a backend, which is reported afterwards.
    elsewhere.expect(1, &site, "quorate snapshot fetch 1 --out out --no-key");
    assert_eq!(fs::read(elsewhere.path("out")).unwrap(), b"a snapshot");
}
