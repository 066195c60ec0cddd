#![allow(clippy::unwrap_used)]

use quorate_audit_verify::note::SigningKey;
use tar::EntryType;

use super::*;

const CONTENT: &[u8] = b"content";
const NAMES: [&str; 3] = [KEY_FILE, AUDIT_FILE, STORE_FILE];

fn key(seed: u8) -> SigningKey {
    SigningKey::of_seed("log", [seed; 32]).unwrap()
}

fn text_of(names: &[&str]) -> String {
    let file = |name: &&str| ((*name).to_owned(), Digest::of(CONTENT));
    let manifest = BackupManifest {
        at: Timestamp::default(),
        version: "1".to_owned(),
        files: names.iter().map(file).collect(),
    };
    manifest.text()
}

type Member = (&'static str, EntryType, &'static [u8]);

fn regular() -> Vec<Member> {
    NAMES.map(|name| (name, EntryType::Regular, CONTENT)).into()
}

fn archive(text: &str, members: &[Member]) -> Vec<u8> {
    let note = SignedNote::sign(text, &[key(1)]).unwrap();
    let mut all = vec![(MANIFEST, EntryType::Regular, note.as_bytes())];
    all.extend(members.iter().copied());
    let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
    for (name, kind, content) in all {
        let mut header = tar::Header::new_gnu();
        // `set_path` refuses hostile names.
        header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
        header.set_entry_type(kind);
        header.set_size(content.len().try_into().unwrap());
        header.set_cksum();
        archive.append(&header, content).unwrap();
    }
    archive.into_inner().unwrap().finish().unwrap()
}

/// The error, or an empty text. Nothing may appear next to the folder.
fn refusal(bytes: &[u8], keys: Option<&[VerifierKey]>) -> String {
    let outside = tempfile::tempdir().unwrap();
    let folder = outside.path().join("work");
    fs::create_dir(&folder).unwrap();
    let unpacked = unpack(bytes, &folder, keys);
    assert_eq!(fs::read_dir(outside.path()).unwrap().count(), 1);
    match unpacked {
        Ok(Some(_)) => String::new(),
        Ok(None) => format!("unknown key, {} files", folder.read_dir().unwrap().count()),
        Err(error) => error.to_string(),
    }
}

#[test]
fn backup_needs_signature_of_a_given_key() {
    let bytes = archive(&text_of(&NAMES), &regular());
    assert_eq!(refusal(&bytes, None), "");
    let keys = [key(1).public().clone(), key(2).public().clone()];
    assert_eq!(refusal(&bytes, Some(&keys[..1])), "");
    for others in [&keys[1..], &keys[..0]] {
        assert_eq!(refusal(&bytes, Some(others)), "unknown key, 0 files");
    }
}

#[test]
fn backup_with_hostile_members_is_refused() {
    let hostile: [(Member, &str); 5] = [
        (("../audit.key", EntryType::Regular, CONTENT), "differ"),
        (("/audit.key", EntryType::Regular, CONTENT), "differ"),
        ((KEY_FILE, EntryType::Symlink, CONTENT), "another kind"),
        ((KEY_FILE, EntryType::Regular, b"more content"), "differ"),
        ((KEY_FILE, EntryType::Regular, b"changed"), "was changed"),
    ];
    for (member, expected) in hostile {
        let mut members = regular();
        members[0] = member;
        let found = refusal(&archive(&text_of(&NAMES), &members), None);
        assert!(found.contains(expected), "{member:?}: {found}");
    }
    let members = [regular(), regular()].concat();
    assert!(refusal(&archive(&text_of(&NAMES), &members), None).contains("does not list"));
}

#[test]
fn backup_with_unusable_manifest_is_refused() {
    for (text, expected) in [
        (text_of(&["../audit.key"]), "unknown file"),
        (text_of(&DATABASES), "lacks"),
        (text_of(&NAMES).replace(" v1\n", " v2\n"), "newer version"),
        ("quorate snapshot manifest v1\n".to_owned(), "no manifest"),
    ] {
        let found = refusal(&archive(&text, &regular()), None);
        assert!(found.contains(expected), "{text}: {found}");
    }
}

#[test]
fn truncated_backup_is_refused() {
    let bytes = archive(&text_of(&NAMES), &regular());
    for length in [0, 5, bytes.len() / 4, bytes.len() / 2] {
        assert!(refusal(&bytes[..length], None).contains("not a usable backup"));
    }
}
