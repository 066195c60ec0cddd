//! The file of a backup: a tar archive, compressed with gzip. Its first member is the manifest, a note that
//! the keys of the audit log have signed, with the size and SHA-256 of each other member.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, Read},
    os::unix::fs::OpenOptionsExt as _,
    path::Path,
};

use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use quorate_audit_log::{AUDIT_FILE, KEY_FILE, LATCH_FILE, STATE_FILES};
use quorate_audit_verify::note::{KeyId, NoteError, SignedNote, VerifierKey};
use quorate_limits::{BoundedArchive, FILE_BYTES};
use quorate_model::Timestamp;
use quorate_object_storage::Digest;
use serde::{Deserialize, Serialize};

use super::require_room;
use crate::{
    ControlError, Result,
    base::{database::STORE_FILE, secrets_key::SECRETS_KEY_FILE},
};

pub(crate) const DATABASES: [&str; 2] = [AUDIT_FILE, STORE_FILE];
/// The latch is first: a restore installs it before anything that grants access.
pub(crate) const SMALL_FILES: [&str; 4] = {
    let [checked_time, reports] = STATE_FILES;
    [LATCH_FILE, KEY_FILE, checked_time, reports]
};
const MANIFEST: &str = "MANIFEST";
/// Separates manifests from everything else that the same keys sign.
const CONTEXT: &str = "quorate backup manifest v";
const FORMAT: &str = "1\n";

#[derive(Serialize, Deserialize)]
pub(crate) struct BackupManifest {
    pub(crate) at: Timestamp,
    /// Of Quorate.
    pub(crate) version: String,
    pub(crate) files: BTreeMap<String, Digest>,
}

/// The names of all files that a backup may have.
pub(crate) fn file_names() -> impl Iterator<Item = &'static str> {
    SMALL_FILES
        .into_iter()
        .chain([SECRETS_KEY_FILE])
        .chain(DATABASES)
}

impl BackupManifest {
    pub(super) fn of(folder: &Path, at: Timestamp) -> io::Result<Self> {
        let mut files = BTreeMap::new();
        for name in file_names().filter(|name| folder.join(name).exists()) {
            files.insert(name.to_owned(), Digest::of_file(&folder.join(name))?);
        }
        let version = env!("CARGO_PKG_VERSION").to_owned();
        Ok(Self { at, version, files })
    }

    pub(super) fn text(&self) -> String {
        format!("{CONTEXT}{FORMAT}{}\n", serde_json::json!(self))
    }

    /// `None` if there are `keys`, and none of them has signed it.
    fn open(note: &str, keys: Option<&[VerifierKey]>) -> Result<Option<Self>> {
        let note = SignedNote::parse(note).map_err(|_| damaged("its manifest is unreadable"))?;
        match keys.map(|keys| note.signers(keys)) {
            None | Some(Ok(_)) => {}
            Some(Err(NoteError::NotSigned)) => return Ok(None),
            Some(Err(_)) => return Err(damaged("its manifest was changed after it was signed")),
        }
        let text = note.text().strip_prefix(CONTEXT);
        let text = text.ok_or_else(|| damaged("it has no manifest"))?;
        let text = text.strip_prefix(FORMAT).ok_or_else(too_new)?;
        let manifest: Self =
            serde_json::from_str(text).map_err(|_| damaged("its manifest is unreadable"))?;
        let is_known = |name: &String| file_names().any(|known| known == name.as_str());
        let mut required = DATABASES.into_iter().chain([KEY_FILE]);
        if !manifest.files.keys().all(is_known) {
            Err(damaged("its manifest lists an unknown file"))
        } else if !required.all(|name| manifest.files.contains_key(name)) {
            Err(damaged("it lacks a database or the signing key"))
        } else {
            Ok(Some(manifest))
        }
    }
}

/// Moves the files of `manifest` from `folder` into the new archive `target`. Returns its digest.
pub(super) fn pack(
    folder: &Path,
    manifest: &BackupManifest,
    note: &str,
    target: &Path,
) -> io::Result<Digest> {
    let compressed = GzEncoder::new(create_private(target)?, Compression::fast());
    let mut archive = tar::Builder::new(compressed);
    let mut append = |name: &str, bytes: u64, content: &mut dyn Read| {
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(tar::EntryType::Regular);
        header.set_size(bytes);
        header.set_mode(0o600);
        archive.append_data(&mut header, name, content)
    };
    let length = u64::try_from(note.len()).unwrap_or(0);
    append(MANIFEST, length, &mut note.as_bytes())?;
    for (name, digest) in &manifest.files {
        append(name, digest.bytes, &mut File::open(folder.join(name))?)?;
        fs::remove_file(folder.join(name))?;
    }
    archive.into_inner()?.finish()?;
    Digest::of_file(target)
}

/// Writes the files of an untrusted archive into `folder`. No path, mode or link of the archive is used.
/// If there are `keys`, and none of them has signed it, writes nothing and returns `None`.
pub(crate) fn unpack(
    source: impl Read,
    folder: &Path,
    keys: Option<&[VerifierKey]>,
) -> Result<Option<BackupManifest>> {
    // The error of a header quotes its bytes.
    let unreadable = |_: io::Error| damaged("it is truncated, damaged, or another kind of file");
    let mut archive = BoundedArchive::new(GzDecoder::new(source));
    let mut members = archive.files().map_err(unreadable)?;
    let first = members.next().ok_or_else(|| damaged("it is empty"))?;
    let note = first.and_then(|first| FILE_BYTES.read_text(first));
    let Some(manifest) = BackupManifest::open(&note.map_err(unreadable)?, keys)? else {
        return Ok(None);
    };
    let sizes = manifest.files.values().map(|digest| digest.bytes);
    require_room(folder, sizes.fold(0, u64::saturating_add))?;
    for (name, digest) in &manifest.files {
        let member = members.next().ok_or_else(|| damaged("a file is missing"))?;
        let mut member = member.map_err(unreadable)?;
        if member.name != *name || member.size != digest.bytes {
            return Err(damaged("its files differ from its manifest"));
        }
        let path = folder.join(name);
        let mut file = create_private(&path).map_err(ControlError::file(&path))?;
        match io::copy(&mut member, &mut file).and_then(|_| file.sync_all()) {
            Err(error) if error.raw_os_error().is_none() => return Err(unreadable(error)),
            written => written.map_err(ControlError::file(&path))?,
        }
        if Digest::of_file(&path).map_err(ControlError::file(&path))? != *digest {
            return Err(damaged(&format!("{name} is truncated or was changed")));
        }
    }
    match members.next().transpose().map_err(unreadable)? {
        Some(_) => Err(damaged("it has a file that its manifest does not list")),
        None => Ok(Some(manifest)),
    }
}

/// The keys that the manifest of an archive names as its signers. No signature is checked.
pub(super) fn named_signers(source: impl Read) -> Option<Vec<KeyId>> {
    let mut archive = BoundedArchive::new(GzDecoder::new(source));
    let mut members = archive.files().ok()?;
    let first = members.next()?.ok()?;
    let text = FILE_BYTES.read_text(first).ok()?;
    let note = SignedNote::parse(&text).ok()?;
    let signers = note.named().cloned().collect();
    Some(signers)
}

/// A new file that only its owner can access, open for writing and reading.
pub(crate) fn create_private(path: &Path) -> io::Result<File> {
    let mut options = File::options();
    options.read(true).write(true).create_new(true).mode(0o600);
    options.open(path)
}

pub(crate) fn damaged(why: &str) -> ControlError {
    ControlError::invalid(
        format!("the file is not a usable backup of Quorate: {why}"),
        "Nothing was restored. Copy the file again, or use another backup.",
    )
}

pub(crate) fn too_new() -> ControlError {
    ControlError::invalid(
        "a newer version of Quorate has created the backup",
        "Nothing was restored. Upgrade Quorate, then restore it.",
    )
}

#[cfg(test)]
mod tests;
