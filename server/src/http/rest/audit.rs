//! The audit log: entries (oldest first), checkpoints, keys, proofs and exports.

use axum::{
    Json,
    extract::{Extension, Path, Request, State},
    http::header,
    response::{IntoResponse, Response},
};
use quorate_control::{Doubt, Format, Language, Operator};
use quorate_model::audit::{EntryKind, Filter, Outcome};

use super::{
    body::Fields,
    page::{self, Query},
};
use crate::http::{audit_files, guards::problems::HttpError, state::Console};

pub async fn list(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    request: Request,
) -> Result<Response, HttpError> {
    let query = Query::of(
        &request,
        &[
            "from", "to", "cluster", "actor", "change", "text", "after", "limit",
        ],
    )?;
    let filter = Filter {
        from: query.time("from")?,
        to: query.time("to")?,
        cluster: query.text("cluster").map(str::to_owned),
        actor: query.text("actor").map(str::to_owned),
        change: query.text("change").map(str::to_owned),
        text: query.text("text").map(str::to_owned),
        ..Filter::default()
    };
    let after = query.number("after")?.unwrap_or(0);
    Ok(page::page(
        console
            .control
            .audit_log
            .entries(&operator, &filter, after, query.limit()?)
            .await?,
    ))
}

/// The newest signed checkpoint, verbatim.
pub async fn checkpoint(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    request: Request,
) -> Result<Response, HttpError> {
    Query::of(&request, &[])?;
    let note = console.control.audit_log.checkpoint(&operator).await?;
    note.map(text).ok_or_else(HttpError::not_found)
}

/// All public keys that have signed the log, one per line.
pub async fn keys(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    request: Request,
) -> Result<Response, HttpError> {
    Query::of(&request, &[])?;
    let keys = console.control.audit_log.keys(&operator).await?;
    Ok(text(keys.iter().map(|key| format!("{key}\n")).collect()))
}

fn text(text: String) -> Response {
    ([(header::CONTENT_TYPE, "text/plain; charset=utf-8")], text).into_response()
}

/// How far the log is signed and copied, and its problems.
pub async fn status(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    request: Request,
) -> Result<Response, HttpError> {
    Query::of(&request, &[])?;
    Ok(Json(console.control.audit_log.status(&operator).await?).into_response())
}

pub async fn proof(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Path(seq): Path<String>,
) -> Result<Response, HttpError> {
    let seq = audit_files::number(&seq)?;
    let (proof, _) = console.control.audit_log.proof(&operator, seq).await?;
    Ok(audit_files::proof_of(seq, proof))
}

/// Acknowledges that the log was truncated, changed or replaced, so that it is signed again, or
/// confirms the clock.
pub async fn acknowledge(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    request: Request,
) -> Result<Response, HttpError> {
    let mut fields = Fields::of(request).await?;
    let reason = fields.text("reason")?.unwrap_or_default();
    let doubt = if fields.flag("clock")? {
        Doubt::Clock
    } else {
        Doubt::Log
    };
    fields.end(&["reason", "clock"])?;
    let entry = console
        .control
        .audit_administration
        .acknowledge(&operator, doubt, &reason)
        .await?;
    Ok(Json(entry).into_response())
}

const FIELDS: &[&str] = &[
    "format", "language", "from", "to", "cluster", "actor", "kind", "outcome", "change", "text",
    "size",
];

pub async fn export(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    request: Request,
) -> Result<Response, HttpError> {
    let mut fields = Fields::of(request).await?;
    let format = parsed(&mut fields, "format", Format::parse, audit_files::FORMATS)?;
    let language = parsed(&mut fields, "language", Language::parse, "Use en or zh.")?;
    let kinds = "Use intent, outcome, refusal, access or console.";
    let outcomes = "Use succeeded, failed, refused or unknown.";
    let filter = Filter {
        from: fields.time("from")?,
        to: fields.time("to")?,
        cluster: fields.text("cluster")?,
        actor: fields.text("actor")?,
        kinds: parsed(&mut fields, "kind", EntryKind::parse, kinds)?
            .into_iter()
            .collect(),
        outcome: parsed(&mut fields, "outcome", Outcome::parse, outcomes)?,
        change: fields.text("change")?,
        text: fields.text("text")?,
    };
    let size = fields.number("size")?;
    fields.end(FIELDS)?;
    let form = (
        language.unwrap_or_default(),
        format.unwrap_or(Format::Bundle),
    );
    audit_files::export(&console, &operator, form, &filter, size).await
}

/// A field with one of a few values; `hint` names them.
fn parsed<T>(
    fields: &mut Fields,
    name: &str,
    parse: fn(&str) -> Option<T>,
    hint: &str,
) -> Result<Option<T>, HttpError> {
    let Some(text) = fields.text(name)? else {
        return Ok(None);
    };
    let unknown = || HttpError::malformed(format!("`{name}` is not valid."), hint);
    parse(&text).map(Some).ok_or_else(unknown)
}
