//! The audit log as a PDF for people: recoveries and other exceptions, scope and completeness, one row for each
//! job, changes to access, and how to check all that.
//!
//! The crate depends on entries and a signed checkpoint, but on no database, network or clock. The same
//! entries under the same checkpoint always produce the same bytes.

mod cover;
mod document;
mod exceptions;
mod job;
mod job_table;
mod jobs;
mod labels;
mod layout;
mod names;
mod ocsf;
mod recorded_job;
mod recorded_state;
mod report_data;
mod rows;
mod sheet;
mod summary;
mod tables;
mod typeface;
mod verification;
mod words;

pub use ocsf::event as ocsf_event;
use quorate_audit_verify::{
    checkpoint::{Checkpoint, Signed},
    note::VerifierKey,
};
use quorate_model::{Timestamp, audit::Filter};
pub use recorded_job::{RecordedJob, RecordedRecovery};
pub use report_data::{ReportCollector, ReportData};
pub use words::Language;

#[derive(Debug, thiserror::Error)]
pub enum ReportError {
    #[error("a font of the report cannot be read")]
    Font,
    #[error("writing the report")]
    Write(#[from] std::io::Error),
}

/// Facts about the report that are not in the entries.
pub struct ReportContext<'a> {
    pub language: Language,
    /// Who asked for the report; empty if unknown.
    pub made_by: &'a str,
    pub filter: &'a Filter,
    /// Number of entries at the start of the log that retention removed.
    pub removed: u64,
    pub signed: &'a Signed,
    pub signed_at: Timestamp,
    /// The checkpoint's note, verbatim.
    pub note: &'a str,
    /// Every public key that signed the log.
    pub keys: &'a [VerifierKey],
    pub bundle: &'a BundleFile,
    /// The name of the ZIP file, if the report and its bundle are in one.
    pub package: Option<&'a str>,
    pub copies: &'a [CheckpointCopy],
}

impl ReportContext<'_> {
    const fn checkpoint(&self) -> &Checkpoint {
        &self.signed.checkpoint
    }
}

/// The newest signed checkpoint that was stored at a destination outside Quorate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckpointCopy {
    /// The name of the destination.
    pub name: String,
    /// The number of entries that it covers.
    pub entries: u64,
    pub at: Timestamp,
}

/// The bundle that accompanies a report and contains the authoritative records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BundleFile {
    pub name: String,
    pub sha256: [u8; 32],
}

/// Creates the report as a PDF file.
///
/// # Errors
/// `Font` and `Write` only if this program itself is damaged, never because of the content of entries.
pub fn pdf(data: &ReportData, context: &ReportContext<'_>) -> Result<Vec<u8>, ReportError> {
    let mut layout = layout::Layout::new(words::Words(context.language))?;
    let rows = exceptions::rows(layout.words, data);
    let (first, rest) = rows.split_at(cover::fitting_rows(&mut layout, data, context, &rows));
    // The cover lists the chapters and what they omit, so it is laid out last and placed first.
    exceptions::write_rest(&mut layout, data, rest);
    job_table::write(&mut layout, data);
    tables::write(&mut layout, data);
    summary::write(&mut layout, data);
    verification::write(&mut layout, data, context);
    let body = layout.take();
    cover::write(&mut layout, data, context, first, rest.len());
    cover::contents(&mut layout, &body);
    layout.append(body);
    document::write(layout, context)
}

#[cfg(test)]
mod tests;
