//! The audit log as files: exports and proofs, for pages and REST. `control` checks the permission
//! and writes the audit entry.

use axum::{
    body::Bytes,
    extract::{Extension, Path, State},
    http::{HeaderName, HeaderValue, header},
    response::Response,
};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use quorate_app::{pages::audit::query::AuditQuery, session::Visitor};
use quorate_control::{Format, Language, Operator};
use quorate_model::{
    ClusterName, Permission,
    audit::{AuditAction, Filter},
};

use crate::http::{downloads, guards::problems::HttpError, state::Console};

/// The signed list of an export's contents and digests, as base64 of the note.
const MANIFEST: HeaderName = HeaderName::from_static("quorate-audit-manifest");

/// The hint for an unknown format.
pub const FORMATS: &str = "Use zip, bundle, jsonl, csv, pdf or ocsf.";

/// Exports from the page's form, which contains the filter of its list and a format.
pub async fn export_by_form(
    State(console): State<Console>,
    Extension(Visitor(visitor)): Extension<Visitor>,
    body: Bytes,
) -> Result<Response, HttpError> {
    let operator = visitor.ok_or_else(HttpError::not_signed_in)?;
    let fields: Vec<(String, String)> = url::form_urlencoded::parse(&body).into_owned().collect();
    let field = |name: &str| {
        let found = fields.iter().find(|(field, _)| field == name);
        found.map(|(_, value)| value.clone())
    };
    let filter = AuditQuery::read(field).filter(console.control.now());
    let format = field("format").and_then(|format| Format::parse(&format));
    let format = format.ok_or_else(|| HttpError::malformed("`format` is not valid.", FORMATS))?;
    let language = field("language").and_then(|code| Language::parse(&code));
    // Empty in the form: up to now.
    let size = field("size").filter(|size| !size.trim().is_empty());
    let size = size.map(|size| number(size.trim())).transpose()?;
    let language = language.unwrap_or_default();
    export(&console, &operator, language, format, &filter, size).await
}

/// The proof of one entry, from the entry's page.
pub async fn proof_by_session(
    State(console): State<Console>,
    Extension(Visitor(visitor)): Extension<Visitor>,
    Path(seq): Path<String>,
) -> Result<Response, HttpError> {
    let operator = visitor.ok_or_else(HttpError::not_signed_in)?;
    let seq = number(&seq)?;
    let (proof, _) = console.control.audit_log.proof(&operator, seq).await?;
    Ok(proof_of(seq, proof))
}

/// # Errors
/// 404: anything but a number matches no entry.
pub fn number(seq: &str) -> Result<u64, HttpError> {
    seq.parse().map_err(|_| HttpError::not_found())
}

/// Exports the entries that match `filter`, up to the checkpoint of `size` entries, and streams the
/// file from the disk while `operator` may read this part of the log.
///
/// # Errors
/// `too-many-downloads` if there is no room for another download, and those of `control`.
pub async fn export(
    console: &Console,
    operator: &Operator,
    language: Language,
    format: Format,
    filter: &Filter,
    size: Option<u64>,
) -> Result<Response, HttpError> {
    let slot = downloads::take_slot(console, operator).await?;
    let cluster = filter.cluster.as_deref().map(ClusterName::from);
    let check_permission = downloads::check_permission(
        console,
        operator,
        Permission::ReadAudit,
        cluster,
        AuditAction::AuditExported,
    );
    let audit_log = &console.control.audit_log;
    let export = audit_log
        .export_in(operator, language, format, filter, size)
        .await?;
    let file = tokio::fs::File::from_std(export.content);
    let body = slot.body(file, export.bytes, check_permission)?;
    let mut response = downloads::attachment(body, format.media(), &export.name);
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_LENGTH, HeaderValue::from(export.bytes));
    if let Ok(manifest) = HeaderValue::from_str(&STANDARD.encode(export.manifest)) {
        headers.insert(MANIFEST, manifest);
    }
    Ok(response)
}

/// A proof as a file.
pub fn proof_of(seq: u64, proof: String) -> Response {
    let name = format!("quorate-audit-entry-{seq}.tlog-proof");
    downloads::attachment(proof, "text/plain; charset=utf-8", &name)
}
