//! Verifies the snapshot of a program with an agent: a tar archive with one part for each host
//! that sent groups. `agents/PROTOCOL.md` describes the format.

use std::io::{self, BufReader, Read};

use quorate_limits::BoundedArchive;
use quorate_model::Role;
use serde::{Deserialize, de::DeserializeOwned};
use sha2::{Digest, Sha256};

use super::{
    DigestReader, MAX_QUOTED, META, SUMS, SnapshotError, Verified, ZeroCounter, hex, read_small,
};
use crate::common::wire_text::{identifier, one_line};

const FOLDER: &str = "quorate-snapshot/";
const FORMAT: u32 = 1;
/// The size of a tar archive is a multiple of this.
const BLOCK: u64 = 512;
const GROUP: &str = "group.json";
/// An agent that fails after it has sent its status ends with this entry.
const ERROR: &str = "error.txt";

#[derive(Deserialize)]
struct PartMeta {
    format: u32,
    parts: u64,
}

#[derive(Deserialize)]
struct GroupMeta {
    index: u64,
    term: u64,
    members: Vec<GroupMember>,
}

#[derive(Deserialize)]
struct GroupMember {
    #[serde(deserialize_with = "identifier")]
    id: String,
    role: Role,
}

/// What has been read of an archive.
#[derive(Default)]
struct Content {
    /// How many parts the archive must have; `None` before its first entry.
    parts: Option<u64>,
    complete_parts: u64,
    /// The digest of the lines that the checksum list of the current part must have.
    sums: Sha256,
    groups: u64,
    last_group: Option<GroupMeta>,
}

/// Whether `head` is the beginning of an agent's snapshot.
pub(super) fn is_beginning(head: &[u8]) -> bool {
    head.starts_with(FOLDER.as_bytes())
}

/// Reads the whole file. With several groups, it has no index, term and members of its own.
pub(super) fn verify(file: impl Read) -> Result<Verified, SnapshotError> {
    let mut reader = ZeroCounter {
        inner: DigestReader::new(BufReader::new(file)),
        tail_zeros: 0,
    };
    let mut content = Content::default();
    {
        let mut archive = BoundedArchive::new(&mut reader);
        for entry in archive.files().map_err(SnapshotError::of_unpacking)? {
            let mut entry = entry.map_err(SnapshotError::of_unpacking)?;
            let path = entry.name.clone();
            content.take(&path, &mut entry)?;
        }
    }
    io::copy(&mut reader, &mut io::sink()).map_err(SnapshotError::Read)?;
    if content.parts != Some(content.complete_parts) {
        return Err(SnapshotError::Missing(SUMS));
    }
    if reader.tail_zeros < 1024 || reader.inner.bytes % BLOCK != 0 {
        return Err(SnapshotError::NoEnd);
    }
    let group = content.last_group.ok_or(SnapshotError::Missing(GROUP))?;
    let only = (content.groups == 1).then_some(group);
    let members = only.iter().flat_map(|group| &group.members);
    Ok(Verified {
        revision: None,
        index: only.as_ref().map(|group| group.index),
        term: only.as_ref().map(|group| group.term),
        configuration_index: None,
        members: members
            .map(|member| (member.id.clone(), member.role != Role::Learner))
            .collect(),
        bytes: reader.inner.bytes,
        sha256: hex(&reader.inner.digest.finalize()),
    })
}

impl Content {
    fn take(&mut self, path: &str, entry: &mut impl Read) -> Result<(), SnapshotError> {
        let folder = format!("{FOLDER}{}/", self.complete_parts + 1);
        let name = path.strip_prefix(&folder);
        let name = name.filter(|_| self.parts != Some(self.complete_parts));
        let name = name.ok_or_else(|| SnapshotError::OutOfOrder(one_line(path, MAX_QUOTED)))?;
        let mut entry = DigestReader::new(entry);
        if name == ERROR {
            let text = String::from_utf8_lossy(&read_small(&mut entry)?).into_owned();
            return Err(SnapshotError::Export(one_line(&text, MAX_QUOTED)));
        } else if name == META {
            let meta: PartMeta = parse(&mut entry, META)?;
            if meta.format != FORMAT {
                return Err(SnapshotError::Malformed(META));
            }
            self.parts = Some(meta.parts);
        } else if name.rsplit('/').next() == Some(GROUP) {
            self.last_group = Some(parse(&mut entry, GROUP)?);
            self.groups += 1;
        }
        io::copy(&mut entry, &mut io::sink()).map_err(SnapshotError::Cut)?;
        let digest = hex(&entry.digest.finalize());
        if name != SUMS {
            self.sums.update(format!("{digest}  {name}\n"));
            return Ok(());
        }
        self.complete_parts += 1;
        if hex(&std::mem::take(&mut self.sums).finalize()) == digest {
            Ok(())
        } else {
            Err(SnapshotError::Digest(format!("a file in {folder}")))
        }
    }
}

fn parse<T: DeserializeOwned>(
    entry: &mut impl Read,
    name: &'static str,
) -> Result<T, SnapshotError> {
    serde_json::from_slice(&read_small(entry)?).map_err(|_| SnapshotError::Malformed(name))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    /// A real download of the example for hashicorp/raft, with one voter and one learner.
    const RECORDED: &[u8] = include_bytes!("../../tests/recorded/agent-snapshot.tar");

    fn verified(bytes: &[u8]) -> Result<Verified, SnapshotError> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), bytes).unwrap();
        crate::snapshot::verify(file.path())
    }

    #[test]
    fn reads_index_term_and_members_of_agent_snapshot() {
        let found = verified(RECORDED).unwrap();
        assert_eq!((found.index, found.term), (Some(4), Some(2)));
        let members = [("a".to_owned(), true), ("b".to_owned(), false)];
        assert_eq!(found.members, members);
        assert_eq!(found.sha256, hex(&Sha256::digest(RECORDED)));
    }

    #[test]
    fn rejects_cut_or_changed_agent_snapshot() {
        for length in (0..RECORDED.len()).step_by(256) {
            assert!(verified(&RECORDED[..length]).is_err(), "{length} bytes");
        }
        let at = RECORDED
            .windows(5)
            .position(|window| window == b"hello")
            .unwrap();
        let mut changed = RECORDED.to_vec();
        changed[at] ^= 1;
        assert!(matches!(verified(&changed), Err(SnapshotError::Digest(_))));
    }

    #[test]
    fn reports_why_agent_stopped_export() {
        let mut archive = tar::Builder::new(Vec::new());
        let mut header = tar::Header::new_gnu();
        header.set_size(9);
        let path = format!("{FOLDER}1/{ERROR}");
        let added = archive.append_data(&mut header, path, &b"disk full"[..]);
        added.unwrap();
        let error = verified(&archive.into_inner().unwrap()).unwrap_err();
        assert!(error.to_string().ends_with("disk full"), "{error}");
    }
}
