//! Verifies a snapshot file of etcd as `etcdctl snapshot save` writes it: the bytes of the store,
//! then their SHA-256. Also reads the index and the members from the store.

use std::io::{Read, Seek, SeekFrom};

use serde::Deserialize;
use sha2::{Digest, Sha256};

use super::{
    SnapshotError, Verified,
    bolt::{self, Store},
    hex,
};

/// The length of the digest at the end.
const DIGEST: u64 = 32;
/// The size of a store is a multiple of this.
const BLOCK: u64 = 512;

/// Whether `head` is the beginning of an etcd snapshot.
pub(super) fn is_beginning(head: &[u8]) -> bool {
    bolt::is_beginning(head)
}

/// Reads the whole file.
pub(super) fn verify(mut file: impl Read + Seek) -> Result<Verified, SnapshotError> {
    let bytes = file.seek(SeekFrom::End(0)).map_err(SnapshotError::Read)?;
    let length = bytes.checked_sub(DIGEST).ok_or(SnapshotError::NoDigest)?;
    if length == 0 || length % BLOCK != 0 {
        return Err(SnapshotError::NoDigest);
    }
    let sha256 = digest(&mut file, length)?;
    let damaged = |_| SnapshotError::Malformed("the store");
    let mut store = Store::open(file, length).map_err(damaged)?;
    let meta = store
        .bucket("meta")
        .map_err(damaged)?
        .ok_or(SnapshotError::Missing("the bucket `meta`"))?;
    let meta = store.pairs(&meta).map_err(damaged)?;
    let number = |name: &str| {
        let found = meta.iter().find(|(key, _)| key == name.as_bytes());
        found.and_then(|(_, value)| Some(u64::from_be_bytes(value.as_slice().try_into().ok()?)))
    };
    let members = match store.bucket("members").map_err(damaged)? {
        Some(bucket) => store.pairs(&bucket).map_err(damaged)?,
        None => Vec::new(),
    };
    // A key begins with its revision. Versions differ in whether a restore counts a later compaction.
    let revision_of = |bytes: &[u8]| bytes.first_chunk().copied().map(u64::from_be_bytes);
    let compactions = meta.iter().filter(|(key, _)| key.ends_with(b"CompactRev"));
    let compacted = compactions
        .filter_map(|(_, value)| revision_of(value))
        .max();
    let newest = store.last_key("key").and_then(|key| revision_of(&key));
    Ok(Verified {
        revision: newest.filter(|_| newest >= compacted),
        // etcd 3.4 writes this only with the first stored value.
        index: number("consistent_index"),
        // Exists since etcd 3.5.
        term: number("term"),
        members: members
            .iter()
            .map(|(key, value)| member(key, value))
            .collect(),
        configuration_index: None,
        bytes,
        sha256,
    })
}

/// Checks the digest at the end. Returns the digest of the whole file.
fn digest(file: &mut (impl Read + Seek), length: u64) -> Result<String, SnapshotError> {
    file.seek(SeekFrom::Start(0)).map_err(SnapshotError::Read)?;
    let mut store = Sha256::new();
    let mut whole = Sha256::new();
    let mut left = length;
    let mut piece = vec![0_u8; 64 * 1024];
    while left > 0 {
        let most = usize::try_from(left).unwrap_or(usize::MAX).min(piece.len());
        let buffer = piece.get_mut(..most).unwrap_or_default();
        file.read_exact(buffer).map_err(SnapshotError::Cut)?;
        store.update(&*buffer);
        whole.update(&*buffer);
        left = left.saturating_sub(u64::try_from(most).unwrap_or(u64::MAX));
    }
    let mut stored_digest = [0_u8; 32];
    file.read_exact(&mut stored_digest)
        .map_err(SnapshotError::Read)?;
    whole.update(stored_digest);
    if store.finalize().as_slice() == stored_digest.as_slice() {
        Ok(hex(&whole.finalize()))
    } else {
        Err(SnapshotError::Digest("the store".to_owned()))
    }
}

/// Name and whether the member votes. Members without a name are identified by ID.
fn member(key: &[u8], value: &[u8]) -> (String, bool) {
    #[derive(Default, Deserialize)]
    struct Row {
        #[serde(default)]
        name: String,
        #[serde(default, rename = "isLearner")]
        is_learner: bool,
    }
    let row: Row = serde_json::from_slice(value).unwrap_or_default();
    let id = String::from_utf8_lossy(key).into_owned();
    let name = if row.name.is_empty() { id } else { row.name };
    (name, !row.is_learner)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::{fs, path::Path};

    use super::*;
    use crate::snapshot;

    /// A leaf page with these entries: (flags, key, value).
    fn leaf(number: u64, entries: &[(u32, &[u8], Vec<u8>)]) -> Vec<u8> {
        let mut page = Vec::new();
        page.extend(number.to_le_bytes());
        page.extend(2_u16.to_le_bytes());
        page.extend(u16::try_from(entries.len()).unwrap().to_le_bytes());
        page.extend(0_u32.to_le_bytes());
        let mut data: Vec<u8> = Vec::new();
        for (at, (flags, key, value)) in entries.iter().enumerate() {
            let position = (entries.len() - at) * 16 + data.len();
            for number in [
                *flags,
                u32::try_from(position).unwrap(),
                u32::try_from(key.len()).unwrap(),
                u32::try_from(value.len()).unwrap(),
            ] {
                page.extend(number.to_le_bytes());
            }
            data.extend(*key);
            data.extend(value);
        }
        page.extend(data);
        page
    }

    fn meta(number: u64, transaction: u64) -> Vec<u8> {
        let mut page = Vec::new();
        page.extend(number.to_le_bytes());
        page.extend([4, 0, 0, 0, 0, 0, 0, 0]);
        for number in [0xED0C_DAED_u32, 2, 4096, 0] {
            page.extend(number.to_le_bytes());
        }
        for number in [2, 0, 3, 4, transaction, 0_u64] {
            page.extend(number.to_le_bytes());
        }
        page
    }

    /// A store with one inline bucket and one on its own page.
    fn whole() -> Vec<u8> {
        let index = leaf(
            0,
            &[(0, b"consistent_index", 507_u64.to_be_bytes().to_vec())],
        );
        let inline = [vec![0; 16], index].concat();
        let paged = [3_u64.to_le_bytes(), [0; 8]].concat();
        let root = leaf(2, &[(1, b"members", paged), (1, b"meta", inline)]);
        let members = leaf(
            3,
            &[
                (0, b"a1", br#"{"name":"m1"}"#.to_vec()),
                (0, b"b2", br#"{"isLearner":true}"#.to_vec()),
            ],
        );
        let mut bytes = Vec::new();
        for mut page in [meta(0, 8), meta(1, 7), root, members] {
            page.resize(4096, 0);
            bytes.extend(page);
        }
        let digest = Sha256::digest(&bytes);
        bytes.extend(digest);
        bytes
    }

    fn verified(dir: &Path, bytes: &[u8]) -> Result<Verified, SnapshotError> {
        let file = dir.join("a.snap");
        fs::write(&file, bytes).unwrap();
        snapshot::verify(&file)
    }

    #[test]
    fn reads_index_and_members_of_etcd_snapshot() {
        let dir = tempfile::tempdir().unwrap();
        let found = verified(dir.path(), &whole()).unwrap();
        assert_eq!((found.index, found.term), (Some(507), None));
        assert_eq!(
            found.members,
            [("m1".to_owned(), true), ("b2".to_owned(), false)]
        );
        assert_eq!(found.sha256, hex(&Sha256::digest(whole())));
    }

    #[test]
    fn detects_truncated_or_changed_etcd_snapshot() {
        let dir = tempfile::tempdir().unwrap();
        let whole = whole();
        for keep in [whole.len() - 1, whole.len() - 32, 4096, 4096 + 32, 100, 24] {
            assert!(verified(dir.path(), &whole[..keep]).is_err(), "{keep}");
        }
        for at in (0..whole.len()).step_by(97) {
            let mut bytes = whole.clone();
            bytes[at] ^= 0x10;
            assert!(verified(dir.path(), &bytes).is_err(), "{at}");
        }
    }

    #[test]
    fn never_panics_on_invalid_store() {
        let dir = tempfile::tempdir().unwrap();
        let whole = whole();
        let length = whole.len() - 32;
        for at in 0..4096 * 3 {
            // Makes positions, counts and page numbers invalid, while the digest is correct.
            let mut bytes = whole[..length].to_vec();
            if at % 4096 > 200 {
                continue;
            }
            bytes[at] = 0xFF;
            let digest = Sha256::digest(&bytes);
            bytes.extend(digest);
            let _ = verified(dir.path(), &bytes);
        }
    }
}
