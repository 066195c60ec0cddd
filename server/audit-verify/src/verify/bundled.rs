//! Parses a bundle strictly, so that a change of any bit is detected.

use std::io::{self, BufReader, Read, Seek, SeekFrom};

use quorate_limits::{AUDIT_LINE_BYTES, BUNDLE_LIST_BYTES, FILE_BYTES};
use quorate_model::audit::Entry;
use sha2::{Digest as _, Sha256};

use super::{LogVerifier, TrustedInputs};
use crate::{
    archive::{self, ArchiveError, MemberRange},
    bundle::{self, MEMBERS, Subtree},
    checkpoint::Signed,
    external_copies::{Copied, CopyError, ExternalCopies},
    manifest::Manifest,
    note::{self, SignedNote, VerifierKey},
    personal::People,
    report::Report,
    tree::Hash,
    trust::Trust,
};

/// The members that grow with the log, and are read into memory.
const LISTS: [&str; 3] = [bundle::GAPS, bundle::BLOCKS, bundle::PEOPLE];

#[derive(Debug, thiserror::Error)]
pub enum VerifyError {
    #[error("cannot read the bundle: {0}")]
    Read(#[from] io::Error),
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    #[error("{0} in the bundle is not valid")]
    Member(&'static str),
    #[error(transparent)]
    Copy(#[from] CopyError),
    #[error("copies of entries can only be compared with a data directory")]
    CopiedEntry,
}

/// The positions of a bundle's members, in the order of [`MEMBERS`].
struct Members {
    ranges: Vec<MemberRange>,
}

impl Members {
    fn find<R: Read + Seek>(file: &mut R) -> Result<Self, VerifyError> {
        let ranges = archive::ranges(file, &MEMBERS)?;
        let members = Self { ranges };
        let mut size = 0;
        for name in LISTS {
            size += members.range_of(name)?.size;
        }
        if size > BUNDLE_LIST_BYTES.most {
            return Err(BUNDLE_LIST_BYTES.exceeded().into());
        }
        Ok(members)
    }

    fn range_of(&self, name: &'static str) -> Result<MemberRange, VerifyError> {
        let at = MEMBERS.iter().position(|member| *member == name);
        at.and_then(|at| self.ranges.get(at).copied())
            .ok_or(VerifyError::Member(name))
    }

    fn text<R: Read + Seek>(
        &self,
        file: &mut R,
        name: &'static str,
    ) -> Result<String, VerifyError> {
        text(file, self.range_of(name)?, name)
    }

    fn keys<R: Read + Seek>(&self, file: &mut R) -> Result<Vec<VerifierKey>, VerifyError> {
        let listed = self.text(file, bundle::KEYS)?;
        note::verifier_keys(&listed).map_err(|_| VerifyError::Member(bundle::KEYS))
    }

    fn people<R: Read + Seek>(&self, file: &mut R) -> Result<People, VerifyError> {
        let listed = self.text(file, bundle::PEOPLE)?;
        People::parse(&listed).ok_or(VerifyError::Member(bundle::PEOPLE))
    }
}

/// The public keys that a bundle names itself. They show that something is consistent with it, but not who wrote it.
///
/// # Errors
/// If the file is not a readable bundle.
pub fn own_keys<R: Read + Seek>(mut file: R) -> Result<Vec<VerifierKey>, VerifyError> {
    Members::find(&mut file)?.keys(&mut file)
}

/// Writes the entries of a bundle, opened with the keys in it and in `more`. It does not verify them;
/// [`bundle`] does.
///
/// # Errors
/// If the file is not a readable bundle, or writing to `out` fails.
pub fn read<R: Read + Seek, W: io::Write>(
    mut file: R,
    more: &People,
    mut out: W,
) -> Result<(), VerifyError> {
    let members = Members::find(&mut file)?;
    let people = members.people(&mut file)?;
    let range = members.range_of(bundle::RECORDS)?;
    file.seek(SeekFrom::Start(range.offset))?;
    let wrong = |_| VerifyError::Member(bundle::RECORDS);
    let mut lines = BufReader::new(file.take(range.size));
    while let Some(line) = AUDIT_LINE_BYTES.read_line(&mut lines)? {
        let mut entry: Entry = serde_json::from_slice(&line).map_err(wrong)?;
        people.open_with(more, &mut entry);
        serde_json::to_writer(&mut out, &entry).map_err(|error| VerifyError::Read(error.into()))?;
        out.write_all(b"\n")?;
    }
    Ok(())
}

/// Verifies a bundle.
///
/// # Errors
/// If the file is not a bundle at all, or a copy cannot be used. Every other problem is a fault in the report.
pub fn bundle<R: Read + Seek>(
    mut file: R,
    trusted: TrustedInputs<'_>,
) -> Result<Report, VerifyError> {
    let members = Members::find(&mut file)?;
    let mut small = |name: &'static str| members.text(&mut file, name);
    let notes = small(bundle::CHECKPOINTS)?;
    let (gaps, blocks) = (small(bundle::GAPS)?, small(bundle::BLOCKS)?);
    let signed_manifest = small(bundle::MANIFEST)?;
    let people = members.people(&mut file)?;
    let own = members.keys(&mut file)?;
    let notes = Signed::all(&notes).map_err(|_| VerifyError::Member(bundle::CHECKPOINTS))?;
    let newest = notes
        .last()
        .ok_or(VerifyError::Member(bundle::CHECKPOINTS))?;
    let manifest_note =
        SignedNote::parse(&signed_manifest).map_err(|_| VerifyError::Member(bundle::MANIFEST))?;
    let manifest = Manifest::of(&manifest_note).ok_or(VerifyError::Member(bundle::MANIFEST))?;

    let mut report = Report::new("bundle", &newest.checkpoint.origin);
    report.filter = Some(manifest.filter.clone()).filter(|filter| filter != "{}");
    let mut trust = Trust::establish(trusted.keys, &own, &notes, &mut report);
    // Nobody may add signature lines to a note unnoticed.
    if !manifest_note
        .named()
        .all(|key| own.iter().any(|own| own.key() == key))
        || manifest_note
            .signers(&own)
            .map_or(0, |signers| signers.len())
            != manifest_note.named().count()
    {
        report.fault("the manifest is signed with a key that is not in the bundle");
    }
    let checkpoint = &newest.checkpoint;
    if (&manifest.origin, manifest.size, manifest.root)
        != (&checkpoint.origin, checkpoint.size, checkpoint.root)
    {
        report.fault("the manifest does not match the checkpoint (log, size or root)");
    }
    digests(&mut file, &members, &manifest, &mut report)?;

    let mut walk = LogVerifier::new(report);
    walk.is_export = true;
    walk.with_people(people);
    walk.expect_blocks(
        blocks
            .lines()
            .map(Hash::parse)
            .collect::<Option<_>>()
            .ok_or(VerifyError::Member(bundle::BLOCKS))?,
    );
    for signed in &notes {
        walk.expect(&signed.checkpoint, "the bundle's checkpoint");
    }
    expect_copies(&mut walk, &trust, trusted.outside)?;
    records(
        &mut file,
        members.range_of(bundle::RECORDS)?,
        &gaps,
        &mut walk,
    )?;
    let mut report = walk.finish();
    trust.conclude(&notes, &mut report);
    trust.require_signature(&manifest_note, "the manifest", &mut report);
    if report.size != checkpoint.size {
        report.fault(format!(
            "the entries end at {}, but the checkpoint is at {}",
            report.size, checkpoint.size
        ));
    }
    if report.shown != manifest.entries {
        report.fault(format!(
            "the manifest lists {} records, but there are {}",
            manifest.entries, report.shown
        ));
    }
    Ok(report)
}

fn expect_copies(
    walk: &mut LogVerifier,
    trust: &Trust,
    mut copies: ExternalCopies<'_>,
) -> Result<(), VerifyError> {
    while walk.report.wants_copies()
        && let Some(copied) = copies.next()
    {
        match copied? {
            Copied::Checkpoint(signed) => walk.expect_copy(trust, &signed),
            Copied::Entry { .. } => return Err(VerifyError::CopiedEntry),
            Copied::Truncated => walk.report.truncated_copies += 1,
        }
    }
    Ok(())
}

fn text<R: Read + Seek>(
    file: &mut R,
    range: MemberRange,
    name: &'static str,
) -> Result<String, VerifyError> {
    let limit = if LISTS.contains(&name) {
        &BUNDLE_LIST_BYTES
    } else {
        &FILE_BYTES
    };
    file.seek(SeekFrom::Start(range.offset))?;
    match limit.read_text(file.by_ref().take(range.size)) {
        Ok(text) => Ok(text),
        Err(error) if error.kind() == io::ErrorKind::InvalidData => Err(VerifyError::Member(name)),
        Err(error) => Err(error.into()),
    }
}

/// Compares every file with its digest in the manifest.
fn digests<R: Read + Seek>(
    file: &mut R,
    found: &Members,
    manifest: &Manifest,
    report: &mut Report,
) -> Result<(), VerifyError> {
    let members = MEMBERS.iter().filter(|name| **name != bundle::MANIFEST);
    let named: Vec<&str> = manifest
        .files
        .iter()
        .map(|file| file.name.as_str())
        .collect();
    if !members.clone().eq(named.iter()) {
        report.fault("the manifest lists other files than there are");
        return Ok(());
    }
    for (listed, range) in manifest.files.iter().zip(&found.ranges) {
        let mut hasher = Sha256::new();
        file.seek(SeekFrom::Start(range.offset))?;
        let mut remaining = range.size;
        let mut buffer = vec![0; 256 * 1024];
        while remaining > 0 {
            let length = usize::try_from(remaining)
                .map_or(buffer.len(), |remaining| remaining.min(buffer.len()));
            let part = buffer.get_mut(..length).unwrap_or_default();
            file.read_exact(part)?;
            hasher.update(&*part);
            remaining -= u64::try_from(length).unwrap_or(remaining);
        }
        if listed.bytes != range.size || listed.sha256 != <[u8; 32]>::from(hasher.finalize()) {
            report.fault(format!(
                "{} is not the file that the manifest describes",
                listed.name
            ));
        }
    }
    Ok(())
}

/// Records and gaps in the order of the log.
fn records<R: Read + Seek>(
    file: &mut R,
    range: MemberRange,
    gaps: &str,
    walk: &mut LogVerifier,
) -> Result<(), VerifyError> {
    file.seek(SeekFrom::Start(range.offset))?;
    let mut lines = BufReader::with_capacity(256 * 1024, file.by_ref().take(range.size));
    let mut gaps = gaps.lines().map(gap).peekable();
    loop {
        while let Some(gap) = gaps.next_if(|gap| gap.is_none_or(|gap| begins(gap, walk.size()))) {
            let Subtree { level, index, hash } = gap.ok_or(VerifyError::Member(bundle::GAPS))?;
            walk.gap(level, index, hash);
        }
        let mut line = AUDIT_LINE_BYTES.read_line(&mut lines)?.unwrap_or_default();
        match line.pop() {
            None => break,
            Some(b'\n') => walk.entry(&line),
            Some(_) => return Err(VerifyError::Member(bundle::RECORDS)),
        }
    }
    match gaps.next() {
        None => Ok(()),
        Some(_) => Err(VerifyError::Member(bundle::GAPS)),
    }
}

fn begins(subtree: Subtree, at: u64) -> bool {
    1_u64
        .checked_shl(subtree.level)
        .and_then(|leaves| leaves.checked_mul(subtree.index))
        == Some(at)
}

fn gap(line: &str) -> Option<Subtree> {
    let (level, rest) = line.split_once(' ')?;
    let (index, hash) = rest.split_once(' ')?;
    let read = Subtree {
        level: level.parse().ok()?,
        index: index.parse().ok()?,
        hash: Hash::parse(hash)?,
    };
    (format!("{} {} {}", read.level, read.index, read.hash) == line).then_some(read)
}
