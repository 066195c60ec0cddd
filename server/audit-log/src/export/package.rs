//! The ZIP file with a report, the bundle that proves it, and the commands to verify both.

use std::io::{self, Read, Write};

use flate2::{Compression, write::DeflateEncoder};
use quorate_model::Timestamp;
use rawzip::{CompressionMethod, ZipArchiveWriter, time::UtcDateTime};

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
