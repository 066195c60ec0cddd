#![allow(clippy::unwrap_used)]

use std::{fs, path::PathBuf};

use age::secrecy::ExposeSecret as _;
use quorate_audit_verify::note::{SignedNote, SigningKey};
use quorate_model::{ClusterSelector, SnapshotOrigin, Timestamp};
use tempfile::TempDir;
use url::Url;

use super::*;
use crate::{Recipients, StorageSettings};

/// A local storage, and a file with a snapshot.
struct Fixture {
    folder: TempDir,
    storage: Storage,
    content: Vec<u8>,
}

impl Fixture {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("storage")).unwrap();
        let url = Url::from_directory_path(folder.path().join("storage")).unwrap();
        let settings = StorageSettings {
            name: "local".to_owned(),
            url,
            selector: ClusterSelector::all(),
            endpoint: None,
            region: None,
            access_key_file: None,
            secret_key_file: None,
            ca_file: None,
        };
        let content: Vec<u8> = (0..5_000_u32).flat_map(u32::to_be_bytes).collect();
        fs::write(folder.path().join("a.snap"), &content).unwrap();
        Self {
            storage: settings.connect().unwrap(),
            folder,
            content,
        }
    }

    fn file(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn manifest(&self) -> SnapshotManifest {
        SnapshotManifest {
            id: "1".to_owned(),
            cluster: "blue".to_owned(),
            origin: SnapshotOrigin::default(),
            schedule: None,
            at: Timestamp::default(),
            index: Some(7),
            term: None,
            content: Digest::of(&self.content),
            encrypted: None,
        }
    }

    async fn save(&self) -> Result<(), StorageError> {
        self.storage
            .save_snapshot(&self.file("a.snap"), &self.manifest(), sign)
            .await
    }

    async fn read(&self, id: &str) -> Result<StoredSnapshot, StorageError> {
        self.storage
            .snapshot(&name(id), &[key(1).public().clone()])
            .await
    }

    async fn ids(&self) -> Vec<String> {
        let listed = self.storage.snapshots(None).await.unwrap();
        listed.into_keys().map(|name| name.id).collect()
    }
}

fn name(id: &str) -> SnapshotName {
    SnapshotName {
        id: id.to_owned(),
        cluster: "blue".to_owned(),
    }
}

fn key(seed: u8) -> SigningKey {
    SigningKey::of_seed("test", [seed; 32]).unwrap()
}

fn sign(text: &str) -> Result<String, String> {
    SignedNote::sign(text, &[key(1)]).map_err(|error| error.to_string())
}

#[tokio::test]
async fn encrypted_snapshot_returns_only_with_identity() {
    let fixture = Fixture::new();
    let identity = x25519_identity(&fixture.file("identity"));
    let recipients = Recipients::parse(vec![identity]).unwrap().unwrap();
    let (mut manifest, source, file) = (
        fixture.manifest(),
        fixture.file("a.snap"),
        fixture.file("a.snap.age"),
    );
    let other = recipients
        .encrypt(&source, &Digest::of(b"other"), &file)
        .await;
    assert!(matches!(other, Err(StorageError::Changed(_))) && !file.exists());
    let encrypted = recipients.encrypt(&source, &manifest.content, &file).await;
    manifest.encrypted = Some(encrypted.unwrap());
    fixture
        .storage
        .save_snapshot(&file, &manifest, sign)
        .await
        .unwrap();
    let object = fixture.file("storage/snapshots/blue/1.snap.age");
    let stored = fs::read(&object).unwrap();
    assert!(stored.starts_with(b"age-encryption.org/v1"));

    let read = fixture.read("1").await.unwrap();
    assert_eq!(read.manifest, manifest);
    let (plain, raw) = (fixture.file("plain"), fixture.file("raw"));
    let identities = fixture.file("identity");
    let fetch = fixture
        .storage
        .fetch_snapshot(&read, Some(&identities), &plain);
    fetch.await.unwrap();
    assert_eq!(fs::read(&plain).unwrap(), fixture.content);
    let fetch = fixture.storage.fetch_snapshot(&read, None, &raw);
    fetch.await.unwrap();
    assert_eq!(fs::read(&raw).unwrap(), stored);

    x25519_identity(&fixture.file("other"));
    let (other, out) = (fixture.file("other"), fixture.file("out"));
    let fetch = fixture.storage.fetch_snapshot(&read, Some(&other), &out);
    assert!(matches!(
        fetch.await.unwrap_err(),
        StorageError::Encryption(_)
    ));
    assert!(!out.exists());
}

#[test]
fn no_changed_manifest_has_a_valid_signature() {
    let (manifest, keys) = (Fixture::new().manifest(), [key(1).public().clone()]);
    let document = manifest.signed(sign).unwrap();
    let signature = |keys: &[VerifierKey]| SnapshotManifest::open(&document, keys).unwrap().1;
    assert_eq!(signature(&keys), Signature::Valid);
    assert_eq!(signature(&[key(2).public().clone()]), Signature::UnknownKey);
    assert_eq!(signature(&[]), Signature::Unchecked);
    for (place, bit) in (0..document.len()).flat_map(|place| (0..8).map(move |bit| (place, bit))) {
        let mut changed = document.clone();
        changed[place] ^= 1 << bit;
        if let Ok((read, Signature::Valid)) = SnapshotManifest::open(&changed, &keys) {
            assert_eq!(read, manifest, "byte {place}, bit {bit}");
        }
    }
}

/// Writes a new identity to `file`, and returns its public key.
#[expect(deprecated, reason = "most users of age have X25519 keys")]
fn x25519_identity(file: &Path) -> String {
    let identity = age::x25519::Identity::generate();
    fs::write(file, identity.to_string().expose_secret()).unwrap();
    identity.to_public().to_string()
}

#[tokio::test]
async fn every_changed_snapshot_is_found() {
    let fixture = Fixture::new();
    fixture.save().await.unwrap();
    let manifest = fixture.read("1").await.unwrap();
    let object = fixture.file("storage/snapshots/blue/1.snap");
    let (whole, out) = (&fixture.content, fixture.file("out"));
    // Spreads over the file without a random number generator.
    let mut place = 1_usize;
    for round in 0..1_000_usize {
        place = (place * 48_271) % 2_147_483_647;
        let at = place % whole.len();
        let mut changed = whole.clone();
        match round % 4 {
            0 => changed[at] ^= 1 << (place % 8),
            1 => changed.truncate(at),
            2 => changed.insert(at, 0),
            _ => changed.rotate_left(4 * (1 + at % 4_999)),
        }
        fs::write(&object, changed).unwrap();
        let fetched = fixture.storage.fetch_snapshot(&manifest, None, &out).await;
        assert!(
            matches!(fetched, Err(StorageError::Changed(_))),
            "round {round}: {fetched:?}"
        );
    }
    assert!(!out.exists());
}

#[tokio::test]
async fn changed_file_is_not_stored() {
    let fixture = Fixture::new();
    fs::write(fixture.file("a.snap"), "another snapshot").unwrap();
    let saved = fixture.save().await;
    assert!(matches!(saved, Err(StorageError::Changed(_))), "{saved:?}");
    assert!(fixture.ids().await.is_empty());
    let left = fs::read_dir(fixture.file("storage/snapshots/blue"));
    assert_eq!(left.map_or(0, Iterator::count), 0);
}

#[tokio::test]
async fn snapshot_without_manifest_is_not_listed() {
    let fixture = Fixture::new();
    fixture.save().await.unwrap();
    let folder = fixture.file("storage/snapshots/blue");
    fs::write(folder.join("2.snap"), "interrupted").unwrap();
    assert_eq!(fixture.ids().await, ["1"]);
    fixture.storage.delete_snapshot(&name("1")).await.unwrap();
    assert!(fixture.ids().await.is_empty());
    assert!(!folder.join("1.snap").exists());

    // Killed while the folder received the file.
    fs::write(folder.join("1.snap#1"), "interrupted").unwrap();
    fixture.save().await.unwrap();
    assert!(!folder.join("1.snap#1").exists());
    assert_eq!(fixture.ids().await, ["1"]);
}

#[tokio::test]
async fn manifest_of_another_snapshot_is_rejected() {
    let fixture = Fixture::new();
    fixture.save().await.unwrap();
    let folder = fixture.file("storage/snapshots/blue");
    fs::copy(folder.join("1.json"), folder.join("2.json")).unwrap();
    fs::write(folder.join("3.json"), vec![b' '; 2 * 1024 * 1024]).unwrap();
    assert_eq!(fixture.ids().await, ["1", "2", "3"]);
    fixture.read("1").await.unwrap();
    for damaged in ["2", "3"] {
        let read = fixture.read(damaged).await;
        assert!(matches!(read, Err(StorageError::Changed(_))), "{read:?}");
    }
}

#[tokio::test]
async fn object_that_grows_after_its_check_is_not_downloaded() {
    let fixture = Fixture::new();
    fixture.save().await.unwrap();
    let stored = fixture.read("1").await.unwrap();
    let object = fixture.file("storage/snapshots/blue/1.snap");
    fs::write(object, fixture.content.repeat(2)).unwrap();
    let (out, received) = (fixture.file("out"), std::cell::Cell::new(0));
    let fetched = fixture
        .storage
        .fetch_snapshot_with_progress(&stored, None, &out, |bytes| received.set(bytes))
        .await;
    assert!(
        matches!(fetched, Err(StorageError::Changed(_))),
        "{fetched:?}"
    );
    assert_eq!(received.get(), 0);
}

#[tokio::test]
async fn nothing_is_encrypted_to_the_published_example_key() {
    let fixture = Fixture::new();
    let example = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p".to_owned();
    let recipients = Recipients::parse(vec![example]).unwrap().unwrap();
    let (source, target) = (fixture.file("a.snap"), fixture.file("a.snap.age"));
    let content = Digest::of(&fixture.content);
    let encrypted = recipients.encrypt(&source, &content, &target).await;
    let error = encrypted.unwrap_err().to_string();
    assert!(error.contains("published example"), "{error}");
    assert!(!target.exists());
}

#[test]
fn rejects_keys_that_are_no_recipients() {
    let error = Recipients::parse(vec!["AGE-SECRET-KEY-1".to_owned()]).unwrap_err();
    assert!(error.contains("expected a public key"), "{error}");
    assert_eq!(Recipients::parse(Vec::new()), Ok(None));
}
