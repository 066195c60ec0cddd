//! Writes an export on a separate thread while entries arrive. It uses unnamed files, so that the
//! digests are known before the first byte leaves Quorate.

use std::{
    fs::{File, OpenOptions},
    io::{self, BufWriter, Read, Seek as _, SeekFrom, Write},
    os::unix::fs::OpenOptionsExt as _,
    path::Path,
};

use flate2::{Compression, write::DeflateEncoder};
use quorate_audit_report::{CheckpointCopy, Language, ReportCollector, ReportContext, ReportError};
use quorate_audit_verify::{
    bundle::{Bundle, BundleError, BundleTrailer},
    checkpoint::Signed,
    manifest::{self, Digesting, Manifest},
    note::{NoteError, SigningKey, VerifierKey},
    personal::People,
    table,
    tree::Hash,
};
use quorate_model::{
    Timestamp,
    audit::{Entry, Filter},
};
use rawzip::{CompressionMethod, ZipArchiveWriter, time::UtcDateTime};
use tokio::sync::mpsc;

use super::{Export, ExportOptions, Format};
use crate::{LogError, error::Trouble};

/// Number, exact bytes, and whether the entry matches the filter.
type Run = Vec<(u64, Vec<u8>, bool)>;

/// Separator after each entry.
const LINE_END: &[u8] = b"\n";

/// Everything the writing thread needs.
pub(super) struct ExportPlan {
    pub(super) options: ExportOptions,
    /// The file name without extension.
    pub(super) stem: String,
    pub(super) filter: Filter,
    /// The filter as JSON on one line.
    pub(super) conditions: String,
    pub(super) signed: Signed,
    pub(super) signed_at: Timestamp,
    /// Signed checkpoints that are stored outside Quorate.
    pub(super) copies: Vec<CheckpointCopy>,
    pub(super) note: String,
    pub(super) earlier: Vec<String>,
    pub(super) own: Vec<VerifierKey>,
    pub(super) keys: Vec<SigningKey>,
    /// The existing identity keys.
    pub(super) people: People,
    /// Leaf hashes of the removed entries.
    pub(super) removed: Vec<Hash>,
}

impl ExportPlan {
    pub(super) fn write(
        self,
        directory: &Path,
        runs: mpsc::Receiver<Run>,
    ) -> Result<Export, LogError> {
        let written = match self.options.format {
            Format::Bundle => self.bundle(directory, runs, |_, _| Ok(())),
            Format::Pdf => self.report(directory, runs),
            Format::Zip => self.package(directory, runs),
            Format::Jsonl | Format::Csv | Format::Ocsf => self.lines(directory, runs),
        };
        written.map_err(|error| match error {
            BundleError::Write(error) => LogError::file(directory)(error),
            BundleError::Sign(_) => Trouble::KeyGone.into(),
            BundleError::Inconsistent => Trouble::Changed {
                size: self.signed.checkpoint.size,
            }
            .into(),
        })
    }

    fn bundle(
        &self,
        directory: &Path,
        mut runs: mpsc::Receiver<Run>,
        mut on_entry: impl FnMut(&[u8], bool) -> Result<(), serde_json::Error>,
    ) -> Result<Export, BundleError> {
        let out = BufWriter::with_capacity(256 * 1024, nameless(directory)?);
        let earlier = self
            .earlier
            .iter()
            .filter_map(|note| Signed::parse(note).ok());
        let cuts = earlier.map(|signed| signed.checkpoint.size).collect();
        let mut bundle = Bundle::begin(out, nameless(directory)?)?.with_cuts(cuts);
        for leaf in &self.removed {
            bundle.removed(*leaf);
        }
        while let Some(run) = runs.blocking_recv() {
            for (_, bytes, shown) in run {
                bundle.entry(&bytes, shown)?;
                on_entry(&bytes, shown).map_err(|error| BundleError::Write(error.into()))?;
            }
        }
        let (out, manifest) = bundle.finish(&BundleTrailer {
            checkpoint: &self.signed.checkpoint,
            note: &self.note,
            earlier: &self.earlier,
            keys: &self.own,
            people: &self.people,
            filter: &self.conditions,
            signing: &self.keys,
        })?;
        let mut content = out
            .into_inner()
            .map_err(std::io::IntoInnerError::into_error)?;
        let whole = digested(&mut content, &self.name(Format::Bundle))?;
        self.export(content, &whole, &manifest)
    }

    /// Writes the bundle, and a report about its content.
    fn report(&self, directory: &Path, runs: mpsc::Receiver<Run>) -> Result<Export, BundleError> {
        let mut collector = ReportCollector::new(self.people.clone(), &self.filter);
        let bundle = self.bundle(directory, runs, |bytes, shown| {
            collector.entry(bytes, shown)
        })?;
        let data = collector.finish();
        let package = (self.options.format == Format::Zip).then(|| self.name(Format::Zip));
        let context = ReportContext {
            language: self.options.language,
            made_by: &self.options.made_by,
            filter: &self.filter,
            removed: u64::try_from(self.removed.len()).unwrap_or(u64::MAX),
            signed: &self.signed,
            signed_at: self.signed_at,
            note: &self.note,
            keys: &self.own,
            bundle: &quorate_audit_report::BundleFile {
                name: bundle.name.clone(),
                sha256: bundle.sha256,
            },
            package: package.as_deref(),
            copies: &self.copies,
        };
        let report = quorate_audit_report::pdf(&data, &context).map_err(|error| match error {
            ReportError::Write(error) => BundleError::Write(error),
            ReportError::Font => BundleError::Write(std::io::Error::other(error)),
        })?;
        let mut out = Digesting::new(nameless(directory)?);
        out.write_all(&report)?;
        let file = out.take(&self.name(Format::Pdf));
        let manifest = self.manifest(data.shown, file.clone());
        let mut export = self.export(out.into_inner(), &file, &manifest)?;
        export.bundle = Some(Box::new(bundle));
        Ok(export)
    }

    /// Writes a report and its bundle into one file. Both end at the same checkpoint, so the report names
    /// the bundle that is next to it.
    fn package(&self, directory: &Path, runs: mpsc::Receiver<Run>) -> Result<Export, BundleError> {
        let mut report = self.report(directory, runs)?;
        let out = BufWriter::with_capacity(256 * 1024, nameless(directory)?);
        let mut package = Package::new(out, self.signed_at);
        if let Some(mut bundle) = report.bundle.take() {
            package.add(README, readme(&report.name, &bundle.name).as_bytes())?;
            package.add(&report.name, &mut report.content)?;
            package.add(&bundle.name, &mut bundle.content)?;
        }
        let signed_digest = format!("{}.manifest", report.name);
        package.add(&signed_digest, report.manifest.as_bytes())?;
        let content = package.finish()?.into_inner();
        let mut content = content.map_err(std::io::IntoInnerError::into_error)?;
        let name = self.name(Format::Zip);
        add_comment(&mut content, &name, |before| {
            self.manifest(report.entries, before).sign(&self.keys)
        })?;
        let file = digested(&mut content, &name)?;
        let manifest = self.manifest(report.entries, file.clone());
        self.export(content, &file, &manifest)
    }

    fn lines(
        &self,
        directory: &Path,
        mut runs: mpsc::Receiver<Run>,
    ) -> Result<Export, BundleError> {
        let file = BufWriter::with_capacity(256 * 1024, nameless(directory)?);
        let mut out = Digesting::new(file);
        let mut entries = 0;
        if self.options.format == Format::Csv {
            out.write_all(table::HEADER.as_bytes())?;
        }
        while let Some(run) = runs.blocking_recv() {
            for (_, bytes, _) in run {
                entries += 1;
                self.line(&mut out, &bytes)?;
            }
        }
        let file = out.take(&self.name(self.options.format));
        let manifest = self.manifest(entries, file.clone());
        let content = out.into_inner().into_inner();
        let content = content.map_err(std::io::IntoInnerError::into_error)?;
        self.export(content, &file, &manifest)
    }

    fn line(&self, out: &mut impl std::io::Write, bytes: &[u8]) -> Result<(), BundleError> {
        let entry = || -> Result<Entry, BundleError> {
            let read = serde_json::from_slice(bytes);
            let mut entry: Entry = read.map_err(|error| BundleError::Write(error.into()))?;
            self.people.open(&mut entry);
            Ok(entry)
        };
        match self.options.format {
            Format::Csv => out.write_all(table::row(&entry()?).as_bytes())?,
            Format::Ocsf => {
                let log = &self.signed.checkpoint.origin;
                let event = quorate_audit_report::ocsf_event(&entry()?, log, bytes);
                out.write_all(event.to_string().as_bytes())?;
                out.write_all(LINE_END)?;
            }
            _ => {
                out.write_all(bytes)?;
                out.write_all(LINE_END)?;
            }
        }
        Ok(())
    }

    fn name(&self, format: Format) -> String {
        let language = match (format, self.options.language) {
            (Format::Pdf | Format::Zip, Language::Chinese) => ".zh",
            _ => "",
        };
        format!("{}{language}.{}", self.stem, format.extension())
    }

    fn manifest(&self, entries: u64, file: manifest::File) -> Manifest {
        let checkpoint = &self.signed.checkpoint;
        Manifest {
            origin: checkpoint.origin.clone(),
            filter: self.conditions.clone(),
            size: checkpoint.size,
            root: checkpoint.root,
            entries,
            files: vec![file],
        }
    }

    fn export(
        &self,
        mut content: File,
        file: &manifest::File,
        manifest: &Manifest,
    ) -> Result<Export, BundleError> {
        content.seek(SeekFrom::Start(0))?;
        Ok(Export {
            name: file.name.clone(),
            content,
            bytes: file.bytes,
            sha256: file.sha256,
            entries: manifest.entries,
            size: manifest.size,
            manifest: manifest.sign(&self.keys)?,
            checkpoint: self.note.clone(),
            bundle: None,
        })
    }
}

/// Reads the whole file for its size and digest.
fn digested(content: &mut File, name: &str) -> std::io::Result<manifest::File> {
    content.seek(SeekFrom::Start(0))?;
    let mut hasher = Digesting::new(std::io::sink());
    std::io::copy(content, &mut hasher)?;
    Ok(hasher.take(name))
}

/// Gives a finished ZIP file a comment that signs all bytes before its length. Programs differ in what they
/// unpack from a forged ZIP file, so signatures of the files in it would not be enough.
fn add_comment(
    zip: &mut File,
    name: &str,
    sign: impl FnOnce(manifest::File) -> Result<String, NoteError>,
) -> Result<(), BundleError> {
    // Without a comment, the file ends with the length 0.
    let length_at = zip.seek(SeekFrom::End(-2))?;
    zip.set_len(length_at)?;
    let comment = sign(digested(zip, name)?)?;
    let length = u16::try_from(comment.len()).map_err(io::Error::other)?;
    zip.write_all(&length.to_le_bytes())?;
    Ok(zip.write_all(comment.as_bytes())?)
}

/// A file without a name that only Quorate's user can read; it disappears when closed.
fn nameless(directory: &Path) -> std::io::Result<File> {
    let path = directory.join(format!("export-{}.part", uuid::Uuid::now_v7()));
    let file = OpenOptions::new()
        .read(true)
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(&path)?;
    std::fs::remove_file(&path)?;
    Ok(file)
}

pub(super) const README: &str = "README.txt";

/// Instructions for someone who opens the file.
pub(super) fn readme(report: &str, bundle: &str) -> String {
    format!(
        include_str!("package_readme.txt"),
        report = report,
        bundle = bundle
    )
}

pub(super) struct Package<W> {
    archive: ZipArchiveWriter<W>,
    /// The time of all files in it, so that the same content always has the same bytes.
    time: UtcDateTime,
}

impl<W: Write> Package<W> {
    pub(super) fn new(out: W, time: Timestamp) -> Self {
        Self {
            archive: ZipArchiveWriter::new(out),
            time: UtcDateTime::from_unix(time.unix_ms() / 1000),
        }
    }

    pub(super) fn add(&mut self, name: &str, mut content: impl Read) -> io::Result<()> {
        let file = self.archive.new_file(name);
        let file = file.compression_method(CompressionMethod::DEFLATE);
        let file = file.last_modified(self.time).unix_permissions(0o644);
        let (mut entry, config) = file.start().map_err(io::Error::other)?;
        let mut writer = config.wrap(DeflateEncoder::new(&mut entry, Compression::new(6)));
        io::copy(&mut content, &mut writer)?;
        let (encoder, descriptor) = writer.finish().map_err(io::Error::other)?;
        encoder.finish()?;
        entry.finish(descriptor).map_err(io::Error::other)?;
        Ok(())
    }

    pub(super) fn finish(self) -> io::Result<W> {
        self.archive.finish().map_err(io::Error::other)
    }
}
