//! Somebody who can write to the storage replaces a snapshot and its manifest.

use std::{fs, path::PathBuf};

use quorate::configuration::Configuration;
use quorate_audit_verify::note::{SignedNote, SigningKey};
use quorate_object_storage::{Digest, SnapshotName};
use quorate_test_console::object_storage::new_identity;
use serde_json::{Value, json};

use super::{CLUSTER, Machine, OTHER_CLUSTER, PLAIN_TEXT, fetch, run, scheduled_storage};

const FORGED: &[u8] = b"the data of the attacker";
const UNCHECKED: &str = "warning: the origin is unchecked";

#[derive(Clone, Copy, Debug)]
enum Forgery {
    EditedManifest,
    OtherKey,
    NoSignatures,
    OtherCluster,
}

fn public_key(machine: &Machine) -> String {
    run(&mut machine.command(&["audit", "key", "list"]))
}

/// The configuration of a machine that has only the storage.
fn recovery_configuration(machine: &Machine) -> PathBuf {
    let data = machine.path("no-data");
    let storage = machine.path("backups");
    let text = format!(
        "[server]\ndata_dir = {data:?}\n[[storage]]\nname = \"backups\"\nurl = \"file://{}\"\n",
        storage.display()
    );
    let file = machine.path("recovery.toml");
    fs::write(&file, text).unwrap();
    file
}

/// Replaces a snapshot with a plain one. The attacker's key has the name of the genuine key.
async fn replace_and_sign(machine: &Machine, id: &str) {
    let configuration = Configuration::read(&machine.site.configuration()).unwrap();
    let storage = configuration.storage[0].connect().unwrap();
    let name = SnapshotName {
        id: id.to_owned(),
        cluster: CLUSTER.to_owned(),
    };
    let mut manifest = storage.snapshot(&name, &[]).await.unwrap().manifest;
    (manifest.content, manifest.encrypted) = (Digest::of(FORGED), None);
    let file = machine.path("forged");
    let genuine = public_key(machine);
    fs::write(&file, FORGED).unwrap();
    let key = SigningKey::of_seed(genuine.split('+').next().unwrap(), [7; 32]).unwrap();
    let sign = |text: &str| SignedNote::sign(text, &[key]).map_err(|error| error.to_string());
    storage.save_snapshot(&file, &manifest, sign).await.unwrap();
}

/// `other_id`: a genuine snapshot of the other cluster.
async fn forge(machine: &Machine, forgery: Forgery, id: &str, other_id: &str) {
    let (object, manifest) = (machine.object(id, "snap"), machine.object(id, "json"));
    match forgery {
        Forgery::EditedManifest => {
            let genuine = fs::read(&object).unwrap();
            let forged = genuine.to_ascii_uppercase();
            let text = fs::read_to_string(&manifest).unwrap();
            let text = text.replace(&Digest::of(&genuine).sha256, &Digest::of(&forged).sha256);
            fs::write(manifest, text).unwrap();
            fs::write(object, forged).unwrap();
        }
        Forgery::OtherKey => replace_and_sign(machine, id).await,
        Forgery::NoSignatures => {
            replace_and_sign(machine, id).await;
            let text = fs::read_to_string(&manifest).unwrap();
            let mut document: Value = serde_json::from_str(&text).unwrap();
            document["signatures"] = json!([]);
            fs::write(manifest, document.to_string()).unwrap();
        }
        Forgery::OtherCluster => {
            for ending in ["snap", "json"] {
                let source = format!("backups/snapshots/{OTHER_CLUSTER}/{other_id}.{ending}");
                fs::copy(machine.path(&source), machine.object(id, ending)).unwrap();
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn forged_snapshots_are_refused_and_listed() {
    let machine = Machine::new();
    let both = format!("[{CLUSTER:?}, {OTHER_CLUSTER:?}]");
    let storage = scheduled_storage("backups", "").replace(&format!("[{CLUSTER:?}]"), &both);
    let server = machine.start(&storage).await;
    let admin = &server.console.admin;
    let other_id = server.take_as(admin, OTHER_CLUSTER, Some("backups")).await;
    let genuine_id = server.take().await;
    let mut forged = Vec::new();
    for (forgery, problem, label) in [
        (Forgery::EditedManifest, "after it was signed", "DAMAGED"),
        (Forgery::OtherKey, "by a trusted key", "UNKNOWN KEY"),
        (Forgery::NoSignatures, "or not signed", "DAMAGED"),
        (Forgery::OtherCluster, "of another snapshot", "DAMAGED"),
    ] {
        let id = server.take().await;
        forge(&machine, forgery, &id, &other_id).await;
        forged.push((id, forgery, problem, label));
    }
    server.take_inventory().await;
    let expected = ["stored", "damaged", "damaged", "damaged", "damaged"];
    assert_eq!(server.states().await, expected);
    server.stop().await;

    let key = public_key(&machine);
    let genuine = machine.object(&genuine_id, "snap");
    for (configuration, keys) in [
        // The data directory has the genuine files.
        (machine.site.configuration(), vec!["--storage", "backups"]),
        (recovery_configuration(&machine), vec!["--key", &key]),
    ] {
        for (id, forgery, problem, _) in &forged {
            let (file, printed) = fetch(&configuration, &[&[id.as_str()][..], &keys].concat());
            assert_eq!(file, None, "{forgery:?}");
            assert!(printed.contains(problem), "{forgery:?}: {printed}");
        }
        let (file, printed) = fetch(&configuration, &[&["latest"][..], &keys].concat());
        assert_eq!(file, None, "{printed}");
        assert!(printed.contains("by a trusted key: 4."), "{printed}");
        assert!(printed.contains(&format!("name {genuine_id}")), "{printed}");
        let named = [&[genuine_id.as_str()][..], &keys].concat();
        let (file, printed) = fetch(&configuration, &named);
        assert_eq!(file, Some(fs::read(&genuine).unwrap()), "{printed}");
        assert!(printed.starts_with(&genuine_id), "{printed}");
        assert!(printed.contains("signature valid"), "{printed}");
        assert!(!printed.contains(UNCHECKED), "{printed}");
    }

    let table = run(&mut machine.command(&["snapshot", "list", CLUSTER]));
    let row = |id: &str| table.lines().find(|row| row.contains(id)).unwrap();
    let list = run(&mut machine.command(&["snapshot", "list", CLUSTER, "--json"]));
    let list: Value = serde_json::from_str(&list).unwrap();
    let items = list["items"].as_array().unwrap();
    let item = |id: &str| items.iter().find(|item| item["id"] == id).unwrap();
    assert!(row(&genuine_id).contains("valid"), "{table}");
    assert_eq!(item(&genuine_id)["signature"], "valid");
    for (id, forgery, problem, label) in &forged {
        assert!(row(id).contains(label), "{forgery:?}: {table}");
        let item = item(id);
        let is_shown = match forgery {
            Forgery::OtherKey => item["signature"] == "unknown_key",
            _ => item["signature"].is_null() && item["error"].to_string().contains(problem),
        };
        assert!(is_shown, "{forgery:?}: {item}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn fetch_without_keys_needs_consent_and_refuses_plain_replacement() {
    let machine = Machine::new();
    let identity = machine.path("identity");
    let encrypt_to = format!("encrypt_to = [{:?}]", new_identity(&identity));
    let text = scheduled_storage("backups", &encrypt_to);
    let server = machine.start(&text).await;
    let id = server.take().await;
    server.stop().await;
    let configuration = recovery_configuration(&machine);
    let decrypting = [
        id.as_str(),
        "--no-key",
        "--identity",
        identity.to_str().unwrap(),
    ];
    let (file, printed) = fetch(&configuration, &decrypting);
    assert!(
        file.is_some_and(|content| content.starts_with(PLAIN_TEXT)),
        "{printed}"
    );

    replace_and_sign(&machine, &id).await;
    let (file, printed) = fetch(&configuration, &decrypting);
    assert_eq!(file, None);
    assert!(printed.contains("is not encrypted"), "{printed}");
    assert_eq!(fetch(&configuration, &[&id]).0, None);
    // Without any key, only the warning is left.
    let (file, printed) = fetch(&configuration, &[&id, "--no-key"]);
    assert_eq!(file.as_deref(), Some(FORGED));
    assert!(printed.contains(UNCHECKED), "{printed}");
    assert!(!printed.contains("signature valid"), "{printed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshot_of_retired_key_stays_valid() {
    let machine = Machine::new();
    let text = scheduled_storage("backups", "");
    let server = machine.start(&text).await;
    let id = server.take().await;
    server.stop().await;
    let retired = public_key(&machine);
    let added = run(&mut machine.command(&["audit", "key", "add"]));
    run(&mut machine.command(&["audit", "key", "retire", &retired]));
    assert_eq!(public_key(&machine), added);

    let configuration = machine.site.configuration();
    let (file, printed) = fetch(&configuration, &[&id]);
    assert!(file.is_some(), "{printed}");
    assert!(printed.contains("signature valid"), "{printed}");
    assert_eq!(fetch(&configuration, &[&id, "--key", &added]).0, None);
    // The server checks the signature again after an object was written.
    let manifest = machine.object(&id, "json");
    fs::write(&manifest, fs::read(&manifest).unwrap()).unwrap();
    let server = machine.start(&text).await;
    assert_eq!(server.states().await, ["stored"]);
    server.stop().await;
}
