//! `quorate audit verify` for files that Quorate has exported. It needs no server and no network.

use std::{
    ffi::OsStr,
    fmt::Display,
    fs::File,
    io::{Read, Seek as _},
    path::{Path, PathBuf},
};

use anyhow::Context as _;
use clap::Args;
use flate2::read::DeflateDecoder;
use quorate_audit_verify::{
    external_copies::{CopyFile, ExternalCopies},
    manifest::{Digesting, Manifest},
    note::{SignedNote, VerifierKey, verifier_keys},
    report::{PROVED, Report},
    tlog_proof::{self, TlogProof},
    verify::{self, TrustedInputs},
};
use quorate_limits::{FILE_BYTES, check_expansion};
use rawzip::{FileReader, RECOMMENDED_BUFFER_SIZE, ZipArchive, ZipArchiveEntryWayfinder};

use crate::{exit::Exit, output};

const NOTHING_TO_COMPARE: &str = "--checkpoint needs a bundle, a ZIP file or a data directory: a proof or a manifest has no log to compare it with";

#[derive(Debug, Args)]
pub struct VerifyAuditArgs {
    /// A bundle, a ZIP file with a report, a .tlog-proof, a .manifest, or a data directory
    pub what: PathBuf,
    /// Trusted public key, or a file with such keys; repeatable
    #[arg(long = "key", value_name = "FILE|KEY")]
    keys: Vec<String>,
    /// Check only that the content is consistent, not who has signed it
    #[arg(long, conflicts_with = "keys")]
    pub no_key: bool,
    /// External copies of the log: a file of checkpoints or entries, a log file of a syslog server, or
    /// a folder with objects; repeatable
    #[arg(long = "checkpoint", value_name = "FILE|FOLDER")]
    checkpoints: Vec<PathBuf>,
    /// For a proof: file with the entry [default: the proof's path with the extension .json]
    #[arg(long, value_name = "FILE")]
    entry: Option<PathBuf>,
}

impl VerifyAuditArgs {
    /// The server's program verifies a data directory itself.
    pub fn run(self) -> Exit {
        self.run_with(Vec::new())
    }

    /// Whether the user has neither given a key nor done without one.
    #[must_use]
    pub fn lacks_key(&self) -> bool {
        self.keys.is_empty() && !self.no_key
    }

    /// Like [`Self::run`], and also trusts the keys of the installation on this machine.
    pub fn run_with(self, installation_keys: Vec<VerifierKey>) -> Exit {
        if self.what.is_dir() {
            return output::misused(&format!(
                "{} is a directory. Name an exported file; to verify a data directory, run this command on the server",
                self.what.display()
            ));
        }
        self.check_file(installation_keys).unwrap_or_else(|error| {
            output::print_causes(&error);
            Exit::Failed
        })
    }

    /// Reads the keys of `--key`, and lists the files of `--checkpoint`.
    pub fn trusted(&self) -> anyhow::Result<(Vec<VerifierKey>, Vec<CopyFile>)> {
        let keys = public_keys(&self.keys)?;
        let mut copies = Vec::new();
        for path in &self.checkpoints {
            let before = copies.len();
            list_files(path, &mut copies)?;
            anyhow::ensure!(copies.len() > before, "{} has no files", path.display());
        }
        Ok((keys, copies))
    }

    fn check_file(&self, installation_keys: Vec<VerifierKey>) -> anyhow::Result<Exit> {
        let (mut keys, copies) = self.trusted()?;
        keys.extend(installation_keys);
        let known = TrustedInputs {
            keys: &keys,
            outside: ExternalCopies::of_files(copies, |path| File::open(path)),
        };
        let mut file = open(&self.what)?;
        if keys.is_empty() && !self.no_key {
            return Ok(refuse_without_key("nothing was verified"));
        }
        let mut beginning = [0; 64];
        let read = file.read(&mut beginning)?;
        let beginning = beginning.get(..read).unwrap_or_default();
        // The name comes first. Otherwise, a genuine file of another kind would be proved in place of a forged one.
        match self.what.extension().and_then(OsStr::to_str) {
            Some("manifest") => self.manifest(&keys),
            Some("tlog-proof") => self.proof(&keys),
            Some("zip") => verify_zip(&file, known),
            Some("tar") => Ok(bundle(file, known)),
            _ if tlog_proof::is_one(beginning) => self.proof(&keys),
            _ if is_zip(beginning) => verify_zip(&file, known),
            _ => Ok(bundle(file, known)),
        }
    }

    fn proof(&self, keys: &[VerifierKey]) -> anyhow::Result<Exit> {
        if keys.is_empty() {
            return Ok(output::misused(
                "to verify a proof, give the log's public key with --key",
            ));
        }
        if !self.checkpoints.is_empty() {
            return Ok(output::misused(NOTHING_TO_COMPARE));
        }
        let path = self.entry.clone().unwrap_or_else(|| entry_of(&self.what));
        let entry = quorate_limits::read_file(&path)
            .with_context(|| format!("cannot read {}", path.display()))?;
        // A line from records.jsonl may still have its newline.
        let entry = entry.strip_suffix(b"\n").unwrap_or(&entry);
        let checked = TlogProof::parse(&text(&self.what)?)
            .and_then(|proof| proof.check(entry, keys).map(|_| proof));
        let proof = match checked {
            Ok(proof) => proof,
            Err(error) => return Ok(not_proved(error)),
        };
        for key in proof.checkpoint.note.signers(keys).unwrap_or_default() {
            output::print(format!("signed by  {}", key.key()));
        }
        let checkpoint = &proof.checkpoint.checkpoint;
        output::print(format!(
            "proved     {} is entry {} of the {} in {}",
            path.display(),
            proof.index + 1,
            checkpoint.size,
            checkpoint.origin
        ));
        Ok(Exit::Done)
    }

    /// Verifies an export that is not a bundle with its manifest.
    fn manifest(&self, keys: &[VerifierKey]) -> anyhow::Result<Exit> {
        if keys.is_empty() {
            return Ok(output::misused(
                "to verify a manifest, give the log's public key with --key",
            ));
        }
        if !self.checkpoints.is_empty() {
            return Ok(output::misused(NOTHING_TO_COMPARE));
        }
        let export = self.what.with_extension("");
        let name = export.display().to_string();
        let note = text(&self.what)?;
        Ok(match check_export(&name, open(&export)?, &note, keys)? {
            Ok(finding) => passed(PROVED, &finding),
            Err(why) => not_proved(why),
        })
    }
}

fn bundle(file: File, known: TrustedInputs<'_>) -> Exit {
    match verify::bundle(file, known) {
        Ok(report) => print_report(&report),
        Err(error) => not_proved(error),
    }
}

/// The manifest in a note, if one of the keys has signed it.
fn signed_manifest(note: &str, keys: &[VerifierKey]) -> Option<Manifest> {
    let note = SignedNote::parse(note).ok()?;
    note.signers(keys).ok()?;
    Manifest::of(&note)
}

/// Whether the manifest names the digest of this content.
fn describes(manifest: &Manifest, mut content: impl Read) -> std::io::Result<bool> {
    let mut digest = Digesting::new(std::io::sink());
    std::io::copy(&mut content, &mut digest)?;
    let found = digest.take("");
    let mut files = manifest.files.iter();
    Ok(files.any(|file| (file.bytes, file.sha256) == (found.bytes, found.sha256)))
}

/// Compares an export with the note that names its digest. Returns what that shows, or why it fails.
fn check_export(
    name: &str,
    export: File,
    note: &str,
    keys: &[VerifierKey],
) -> std::io::Result<Result<String, String>> {
    let Some(manifest) = signed_manifest(note, keys) else {
        let why = "the manifest is not signed by any of the given keys";
        return Ok(Err(why.to_owned()));
    };
    if !describes(&manifest, export)? {
        let why = format!("{name} is not the file that the manifest describes");
        return Ok(Err(why));
    }
    let entries = match manifest.filter.as_str() {
        "{}" => format!("all {} entries", manifest.size),
        filter => format!(
            "{} of {} entries, filter {filter}",
            manifest.entries, manifest.size
        ),
    };
    Ok(Ok(format!(
        "{name} is the file that Quorate exported from {}: {entries}",
        manifest.origin
    )))
}

fn passed(verdict: &str, finding: &str) -> Exit {
    output::print(format!("{verdict} {finding}"));
    Exit::Done
}

/// Ends a command that cannot tell who has signed its input. `outcome` is a clause.
pub fn refuse_without_key(outcome: &str) -> Exit {
    output::print_failure(&format!(
        "{outcome}: without a trusted key, anybody may have signed it"
    ));
    output::print_error(
        "quorate: add --key FILE, with the output of `quorate audit key list` on the installation that wrote it. If that key is lost, and you trust the source, add --no-key",
    );
    Exit::NoTrustedKey
}

/// The file with the entry that belongs to a proof.
pub fn entry_of(proof: &Path) -> PathBuf {
    proof.with_added_extension("json")
}

fn text(path: &Path) -> anyhow::Result<String> {
    quorate_limits::read_text(path).with_context(|| format!("cannot read {}", path.display()))
}

fn open(path: &Path) -> anyhow::Result<File> {
    File::open(path).with_context(|| format!("cannot open {}", path.display()))
}

fn not_proved(why: impl Display) -> Exit {
    output::print_lines(format!("ERROR      {why}\nNOT PROVED"));
    Exit::Failed
}

/// Adds a file, or every file in a folder.
fn list_files(path: &Path, files: &mut Vec<CopyFile>) -> anyhow::Result<()> {
    if !path.is_dir() {
        files.push(CopyFile::at(path).with_context(|| format!("cannot use {}", path.display()))?);
        return Ok(());
    }
    let mut inside: Vec<PathBuf> = std::fs::read_dir(path)
        .and_then(|all| all.map(|entry| entry.map(|entry| entry.path())).collect())
        .with_context(|| format!("cannot read {}", path.display()))?;
    inside.sort();
    for path in inside {
        list_files(&path, files)?;
    }
    Ok(())
}

/// Prints the result of a verification, and returns its exit code.
pub fn print_report(report: &Report) -> Exit {
    output::print_lines(report.to_string());
    if report.is_complete() {
        Exit::Done
    } else {
        Exit::Failed
    }
}

/// Each argument is a public key, or a file of such keys.
pub fn public_keys(arguments: &[String]) -> anyhow::Result<Vec<VerifierKey>> {
    let mut keys = Vec::new();
    for key in arguments {
        match VerifierKey::parse(key.trim()) {
            Ok(key) => keys.push(key),
            Err(_) => {
                let some = verifier_keys(&text(Path::new(key))?);
                keys.extend(some.with_context(|| format!("{key} contains no public key"))?);
            }
        }
    }
    anyhow::ensure!(
        arguments.is_empty() || !keys.is_empty(),
        "the given files contain no public key"
    );
    Ok(keys)
}

const DAMAGED: &str = "cannot read the ZIP file";
/// In a ZIP file's end of central directory record, in bytes (PKWARE's APPNOTE.TXT, 4.3.16).
const COMMENT_LENGTH_OFFSET: u64 = 20;
/// An exported ZIP file has four.
const MAX_ZIP_MEMBERS: usize = 100;

/// Whether a file begins like a ZIP file.
fn is_zip(beginning: &[u8]) -> bool {
    beginning.starts_with(b"PK\x03\x04")
}

const CHANGED: &str = "the ZIP file was changed or repacked, or none of the given keys has signed it. Ask for the file as Quorate exported it, and for the keys of that time";

/// Whether the file ends with a comment, signed by one of the keys, that names the digest of all bytes before
/// its length. A signed note has no control characters, so it cannot hide a header of ZIP.
fn is_signed_zip(
    mut file: &File,
    archive: &ZipArchive<FileReader>,
    comment: &str,
    keys: &[VerifierKey],
) -> std::io::Result<bool> {
    let Some(manifest) = signed_manifest(comment, keys) else {
        return Ok(false);
    };
    file.rewind()?;
    let before = file.take(archive.eocd_offset() + COMMENT_LENGTH_OFFSET);
    Ok(archive.end_offset() == file.metadata()?.len() && describes(&manifest, before)?)
}

/// A note's signature lines are not signed. An added one can have any text, and `unzip` prints it.
fn name_same_keys(comment: &str, note: &str) -> bool {
    match (SignedNote::parse(comment), SignedNote::parse(note)) {
        (Ok(comment), Ok(note)) => comment.named().eq(note.named()),
        _ => false,
    }
}

/// Verifies that a ZIP file is the one that Quorate exported, then its bundle and its report. Without trusted
/// keys, those of the bundle must have signed all of it.
fn verify_zip(file: &File, known: TrustedInputs<'_>) -> anyhow::Result<Exit> {
    let mut buffer = vec![0; RECOMMENDED_BUFFER_SIZE];
    let archive = ZipArchive::from_file(file.try_clone()?, &mut buffer).context(DAMAGED)?;
    let comment = FILE_BYTES.read_text(archive.comment()).unwrap_or_default();
    let is_signed =
        |keys: &[VerifierKey]| is_signed_zip(file, &archive, &comment, keys).context(DAMAGED);
    let given_keys = known.keys;
    let has_keys = !given_keys.is_empty();
    if has_keys && !is_signed(given_keys)? {
        return Ok(not_proved(CHANGED));
    }
    let mut found = Vec::new();
    let mut entries = archive.entries(&mut buffer);
    while let Some(entry) = entries.next_entry().context(DAMAGED)? {
        let name = String::from_utf8_lossy(entry.file_path().as_ref()).into_owned();
        found.push((name, entry.wayfinder()));
        anyhow::ensure!(
            found.len() <= MAX_ZIP_MEMBERS,
            "the ZIP file has too many files"
        );
    }
    let compressed = file.metadata()?.len();
    let unpacked = |ending: &str| -> anyhow::Result<(String, File)> {
        let mut members = found
            .iter()
            .filter(|(name, _)| name.to_lowercase().ends_with(ending));
        let (Some((name, location)), None) = (members.next(), members.next()) else {
            anyhow::bail!("the ZIP file must have exactly one {ending} file");
        };
        let context = || format!("cannot unpack {name}");
        if !has_keys {
            check_expansion(compressed, location.uncompressed_size_hint()).with_context(context)?;
        }
        let file = unpack(&archive, *location).with_context(context)?;
        Ok((name.clone(), file))
    };
    let note = FILE_BYTES.read_text(unpacked(".pdf.manifest")?.1);
    let note = note.context("cannot read the manifest of the report")?;
    let (name, report) = unpacked(".pdf")?;
    let (_, mut records) = unpacked(".tar")?;
    let checked = verify::own_keys(&mut records)
        .and_then(|own_keys| Ok((own_keys, verify::bundle(records, known)?)));
    let (own_keys, proof) = match checked {
        Ok(checked) => checked,
        Err(error) => return Ok(not_proved(error)),
    };
    let keys = if has_keys { given_keys } else { &own_keys[..] };
    let is_unchanged = has_keys || is_signed(keys)?;
    if !is_unchanged || !name_same_keys(&comment, &note) {
        return Ok(not_proved(CHANGED));
    }
    let finding = match check_export(&name, report, &note, keys)? {
        Ok(finding) => finding,
        Err(why) => return Ok(not_proved(why)),
    };
    // Readers go by the last line, so nothing may follow a failure.
    Ok(match print_report(&proof) {
        Exit::Done => passed(proof.verdict(), &finding),
        failed => failed,
    })
}

/// Unpacks a file to a temporary one, which disappears when closed.
fn unpack(
    archive: &ZipArchive<FileReader>,
    location: ZipArchiveEntryWayfinder,
) -> anyhow::Result<File> {
    let entry = archive.get_entry(location)?;
    let content = DeflateDecoder::new(entry.reader());
    let mut file = tempfile::tempfile()?;
    // The reader fails as soon as there is more than the announced size.
    std::io::copy(&mut entry.verifying_reader(content), &mut file)?;
    file.rewind()?;
    Ok(file)
}
