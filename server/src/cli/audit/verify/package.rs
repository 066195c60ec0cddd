//! Verifies a ZIP file with a report: the bundle in it, and that the report is the one that Quorate signed.

use std::{
    fs::File,
    io::{Read as _, Seek as _},
};

use anyhow::Context as _;
use flate2::read::DeflateDecoder;
use quorate_audit_verify::verify::TrustedInputs;
use rawzip::{FileReader, RECOMMENDED_BUFFER_SIZE, ZipArchive, ZipArchiveEntryWayfinder};

use super::{bundle, signed_export};
use crate::cli::exit::Exit;

const DAMAGED: &str = "cannot read the ZIP file";

/// Whether a file begins like a ZIP file.
pub fn is_one(beginning: &[u8]) -> bool {
    beginning.starts_with(b"PK\x03\x04")
}

pub fn verify(file: File, known: TrustedInputs<'_>) -> anyhow::Result<Exit> {
    let mut buffer = vec![0; RECOMMENDED_BUFFER_SIZE];
    let archive = ZipArchive::from_file(file, &mut buffer).context(DAMAGED)?;
    let mut found = Vec::new();
    let mut entries = archive.entries(&mut buffer);
    while let Some(entry) = entries.next_entry().context(DAMAGED)? {
        let name = String::from_utf8_lossy(entry.file_path().as_ref()).into_owned();
        found.push((name, entry.wayfinder()));
    }
    let unpacked = |ending: &str| -> anyhow::Result<(String, File)> {
        let member = found.iter().find(|(name, _)| name.ends_with(ending));
        let (name, place) = member.with_context(|| format!("the ZIP file has no {ending} file"))?;
        let file = unpack(&archive, *place).with_context(|| format!("cannot unpack {name}"))?;
        Ok((name.clone(), file))
    };
    let (_, records) = unpacked(".tar")?;
    let whole = bundle(records, known);
    if known.keys.is_empty() {
        return Ok(whole);
    }
    let (name, report) = unpacked(".pdf")?;
    let (_, mut manifest) = unpacked(".pdf.manifest")?;
    let mut note = String::new();
    manifest.read_to_string(&mut note)?;
    let signed = signed_export(&name, report, &note, known.keys)?;
    Ok(match signed {
        Exit::Done => whole,
        other => other,
    })
}

/// Unpacks a file to a temporary one, which disappears when closed.
fn unpack(
    archive: &ZipArchive<FileReader>,
    place: ZipArchiveEntryWayfinder,
) -> anyhow::Result<File> {
    let entry = archive.get_entry(place)?;
    let content = DeflateDecoder::new(entry.reader());
    let mut file = tempfile::tempfile()?;
    std::io::copy(&mut entry.verifying_reader(content), &mut file)?;
    file.rewind()?;
    Ok(file)
}
