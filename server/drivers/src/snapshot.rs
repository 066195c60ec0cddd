//! Verifies that a snapshot file is complete and undamaged, by reading it to its end and checking
//! each part and digest. This file handles OpenBao and Vault, where a streaming reader alone does
//! not notice a truncated file; `snapshot/etcd.rs` handles etcd, and
//! `snapshot/agent.rs` programs with an agent.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, BufReader, Read, Seek, SeekFrom},
    path::Path,
};

use flate2::bufread::GzDecoder;
use quorate_limits::{BoundedArchive, SNAPSHOT_PART_BYTES, SNAPSHOT_UNPACKED, check_expansion};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::common::wire_text::one_line;

mod agent;
mod bolt;
mod etcd;
mod part_file;

pub(crate) use part_file::{PartFile, SnapshotFailure, failed_snapshot, next_chunk};

/// What a verified snapshot contains.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Verified {
    /// If the snapshot contains it.
    pub index: Option<u64>,
    /// If the snapshot contains it.
    pub term: Option<u64>,
    /// The revision of its keys, if a restore is certain to begin there.
    #[serde(skip)]
    pub revision: Option<u64>,
    /// The index of the membership in the snapshot, if it contains that.
    pub configuration_index: Option<u64>,
    /// The members in the snapshot: (id, votes).
    pub members: Vec<(String, bool)>,
    /// The size of the whole file.
    pub bytes: u64,
    pub sha256: String,
}

/// Why a file is not a complete snapshot.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    #[error("the file cannot be read")]
    Read(#[source] io::Error),
    #[error("this is not a snapshot of OpenBao, Vault, etcd or an agent")]
    NotGzip,
    #[error("the file is truncated or damaged: it cannot be unpacked completely")]
    Cut(#[source] io::Error),
    #[error("the file is truncated: the checksum at its end is missing")]
    NoDigest,
    #[error("the file is truncated: the end of the archive is missing")]
    NoEnd,
    #[error("{0} is missing: the file is truncated or not a snapshot")]
    Missing(&'static str),
    #[error("{0} is empty")]
    Empty(&'static str),
    #[error("{0} is in the wrong place")]
    OutOfOrder(String),
    #[error("{0} is not valid")]
    Malformed(&'static str),
    #[error("the checksum of {0} is wrong: the file is damaged")]
    Digest(String),
    #[error("there is additional data after the end of the snapshot")]
    Trailing,
    #[error("the unpacked snapshot is too large")]
    TooLarge(#[source] io::Error),
    #[error("the agent stopped the snapshot: {0}")]
    Export(String),
}

impl SnapshotError {
    fn of_unpacking(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::FileTooLarge => Self::TooLarge(error),
            _ => Self::Cut(error),
        }
    }
}

const META: &str = "meta.json";
const STATE: &str = "state.bin";
const SUMS: &str = "SHA256SUMS";
const SEALED: &str = "SHA256SUMS.sealed";
const ORDER: [&str; 4] = [META, STATE, SUMS, SEALED];
/// The characters of a name or a text from a snapshot that an error shows.
const MAX_QUOTED: usize = 300;

/// Reads `file` to its end and checks everything that is possible without the cluster's seal.
/// Blocks the thread. Needs only a few megabytes of memory.
///
/// # Errors
/// The first problem found.
pub fn verify(file: &Path) -> Result<Verified, SnapshotError> {
    verify_seekable(File::open(file).map_err(SnapshotError::Read)?)
}

/// Like [`verify`], for an open file or bytes in memory.
///
/// # Errors
/// The first problem found.
pub fn verify_seekable(mut file: impl Read + Seek) -> Result<Verified, SnapshotError> {
    let head = SNAPSHOT_PART_BYTES.read((&mut file).take(64));
    let head = head.map_err(SnapshotError::Read)?;
    file.seek(SeekFrom::Start(0)).map_err(SnapshotError::Read)?;
    if etcd::is_beginning(&head) {
        return etcd::verify(file);
    }
    if agent::is_beginning(&head) {
        return agent::verify(file);
    }
    verify_reader(file)
}

/// Verifies a snapshot of OpenBao or Vault.
fn verify_reader(file: impl Read) -> Result<Verified, SnapshotError> {
    let gzip = GzDecoder::new(BufReader::new(DigestReader::new(file)));
    if gzip.header().is_none() {
        return Err(SnapshotError::NotGzip);
    }
    let mut unpacked = Unpacked { gzip, bytes: 0 };
    let parts = unpack(&mut unpacked)?;
    let mut whole = unpacked.gzip.into_inner();
    let mut after = [0_u8; 1];
    if whole.read(&mut after).map_err(SnapshotError::Read)? != 0 {
        return Err(SnapshotError::Trailing);
    }
    let file = whole.into_inner();
    let meta = parts.meta()?;
    Ok(Verified {
        revision: None,
        index: Some(meta.index),
        term: Some(meta.term),
        configuration_index: Some(meta.configuration_index),
        members: meta.members(),
        bytes: file.bytes,
        sha256: hex(&file.digest.finalize()),
    })
}

/// The content of the archive.
#[derive(Default)]
struct ArchiveParts {
    names: Vec<String>,
    digests: BTreeMap<String, String>,
    small: BTreeMap<String, Vec<u8>>,
    state_size: u64,
}

/// Reads the archive and then the rest of the gzip stream, because its trailer contains the length
/// and checksum of everything.
fn unpack(gzip: &mut impl Read) -> Result<ArchiveParts, SnapshotError> {
    let mut reader = ZeroCounter {
        inner: gzip,
        tail_zeros: 0,
    };
    let mut parts = ArchiveParts::default();
    {
        let mut archive = BoundedArchive::new(&mut reader);
        for part in archive.files().map_err(SnapshotError::of_unpacking)? {
            let mut part = part.map_err(SnapshotError::of_unpacking)?;
            parts.take(part.name.clone(), &mut part)?;
        }
    }
    io::copy(&mut reader, &mut io::sink()).map_err(SnapshotError::of_unpacking)?;
    // An archive ends with two blocks of zeros. A streaming reader accepts an archive without them.
    if reader.tail_zeros < 1024 {
        return Err(SnapshotError::NoEnd);
    }
    parts.check()?;
    Ok(parts)
}

impl ArchiveParts {
    fn take(&mut self, name: String, content: &mut impl Read) -> Result<(), SnapshotError> {
        if ORDER
            .get(self.names.len())
            .is_none_or(|expected| *expected != name)
        {
            return Err(SnapshotError::OutOfOrder(one_line(&name, MAX_QUOTED)));
        }
        let mut content = DigestReader::new(content);
        if name == STATE {
            io::copy(&mut content, &mut io::sink()).map_err(SnapshotError::of_unpacking)?;
            self.state_size = content.bytes;
        } else {
            self.small.insert(name.clone(), read_small(&mut content)?);
        }
        let digest = hex(&content.digest.finalize());
        self.digests.insert(name.clone(), digest);
        self.names.push(name);
        Ok(())
    }

    fn check(&self) -> Result<(), SnapshotError> {
        if let Some(missing) = ORDER.get(self.names.len()) {
            return Err(SnapshotError::Missing(missing));
        }
        if self.small.get(SEALED).is_none_or(Vec::is_empty) {
            return Err(SnapshotError::Empty(SEALED));
        }
        let sums = self.small.get(SUMS).map_or(&[][..], Vec::as_slice);
        let sums = std::str::from_utf8(sums).map_err(|_| SnapshotError::Malformed(SUMS))?;
        let listed: BTreeMap<&str, &str> = sums
            .lines()
            .filter_map(|line| line.split_once(char::is_whitespace))
            .map(|(digest, name)| (name.trim(), digest))
            .collect();
        for name in [META, STATE] {
            let listed = listed.get(name).ok_or(SnapshotError::Malformed(SUMS))?;
            if self
                .digests
                .get(name)
                .is_none_or(|found| !found.eq_ignore_ascii_case(listed))
            {
                return Err(SnapshotError::Digest(name.to_owned()));
            }
        }
        Ok(())
    }

    fn meta(&self) -> Result<Meta, SnapshotError> {
        let text = self.small.get(META).map_or(&[][..], Vec::as_slice);
        let meta: Meta =
            serde_json::from_slice(text).map_err(|_| SnapshotError::Malformed(META))?;
        if meta.size == self.state_size {
            Ok(meta)
        } else {
            Err(SnapshotError::Malformed(META))
        }
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Meta {
    index: u64,
    term: u64,
    #[serde(default)]
    configuration_index: u64,
    #[serde(default)]
    configuration: SnapshotConfiguration,
    size: u64,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct SnapshotConfiguration {
    #[serde(default)]
    servers: Vec<SnapshotServer>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct SnapshotServer {
    /// 0 for a voter, 1 for a non-voter.
    suffrage: u8,
    #[serde(rename = "ID")]
    id: String,
}

impl Meta {
    fn members(&self) -> Vec<(String, bool)> {
        let servers = &self.configuration.servers;
        servers
            .iter()
            .map(|server| (server.id.clone(), server.suffrage == 0))
            .collect()
    }
}

fn read_small(part: &mut impl Read) -> Result<Vec<u8>, SnapshotError> {
    let content = SNAPSHOT_PART_BYTES.read(part);
    content.map_err(SnapshotError::of_unpacking)
}

/// The content of a gzip stream. Fails as soon as it is too much: a few megabytes can hold gigabytes of zeros.
struct Unpacked<R> {
    gzip: GzDecoder<BufReader<DigestReader<R>>>,
    bytes: u64,
}

impl<R: Read> Read for Unpacked<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.gzip.read(buffer)?;
        self.bytes += u64::try_from(length).unwrap_or(0);
        check_expansion(self.gzip.get_ref().get_ref().bytes, self.bytes)?;
        if self.bytes > SNAPSHOT_UNPACKED.most {
            return Err(SNAPSHOT_UNPACKED.exceeded());
        }
        Ok(length)
    }
}

/// Computes the size and digest of the data it reads.
struct DigestReader<R> {
    inner: R,
    digest: Sha256,
    bytes: u64,
}

impl<R> DigestReader<R> {
    fn new(inner: R) -> Self {
        Self {
            inner,
            digest: Sha256::new(),
            bytes: 0,
        }
    }
}

impl<R: Read> Read for DigestReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.inner.read(buffer)?;
        self.digest.update(buffer.get(..length).unwrap_or_default());
        self.bytes += u64::try_from(length).unwrap_or(0);
        Ok(length)
    }
}

/// Counts the zeros at the end of the data it reads.
struct ZeroCounter<R> {
    inner: R,
    tail_zeros: usize,
}

impl<R: Read> Read for ZeroCounter<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.inner.read(buffer)?;
        let read = buffer.get(..length).unwrap_or_default();
        let zeros = read.iter().rev().take_while(|byte| **byte == 0).count();
        self.tail_zeros = if zeros == length {
            self.tail_zeros + zeros
        } else {
            zeros
        };
        Ok(length)
    }
}

fn hex(digest: &[u8]) -> String {
    digest.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests;
