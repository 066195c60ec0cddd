//! The audit log: entries, checkpoints, keys, proofs and exports.

use quorate_api::{
    ExportFormat, ReportLanguage,
    endpoints::{
        AcknowledgeAudit, ExportAudit, GetAuditCheckpoint, GetAuditKeys, GetAuditProof,
        GetAuditStatus, ListAuditEntries,
    },
};
use quorate_control::{Doubt, Format, Language};
use quorate_model::audit::Filter;

use super::call::{RestCall, RestResult, json, page, raw};
use crate::http::{audit_files, guards::problems::HttpError};

pub(super) async fn list(call: RestCall<ListAuditEntries>) -> RestResult<ListAuditEntries> {
    let query = call.query;
    let filter = Filter {
        from: query.from,
        to: query.to,
        cluster: query.cluster,
        actor: query.actor,
        change: query.change,
        text: query.text,
        ..Filter::default()
    };
    let entries = call.console.control.audit_log.entries(
        &call.operator,
        &filter,
        query.after.unwrap_or(0),
        query.limit.get(),
    );
    Ok(page(entries.await?))
}

pub(super) async fn checkpoint(
    call: RestCall<GetAuditCheckpoint>,
) -> RestResult<GetAuditCheckpoint> {
    let audit_log = &call.console.control.audit_log;
    let note = audit_log.checkpoint(&call.operator).await?;
    note.map(raw).ok_or_else(HttpError::not_found)
}

pub(super) async fn keys(call: RestCall<GetAuditKeys>) -> RestResult<GetAuditKeys> {
    let keys = call.console.control.audit_log.keys(&call.operator).await?;
    let lines: String = keys.iter().map(|key| format!("{key}\n")).collect();
    Ok(raw(lines))
}

pub(super) async fn status(call: RestCall<GetAuditStatus>) -> RestResult<GetAuditStatus> {
    let audit_log = &call.console.control.audit_log;
    Ok(json(audit_log.status(&call.operator).await?))
}

pub(super) async fn proof(call: RestCall<GetAuditProof>) -> RestResult<GetAuditProof> {
    let audit_log = &call.console.control.audit_log;
    let (proof, _) = audit_log.proof(&call.operator, call.path.seq).await?;
    Ok(raw(audit_files::proof_of(call.path.seq, proof)))
}

pub(super) async fn acknowledge(
    mut call: RestCall<AcknowledgeAudit>,
) -> RestResult<AcknowledgeAudit> {
    let body = call.body().await?;
    let doubt = if body.clock { Doubt::Clock } else { Doubt::Log };
    let administration = &call.console.control.audit_administration;
    let entry = administration.acknowledge(&call.operator, doubt, &body.reason);
    Ok(json(entry.await?))
}

pub(super) async fn export(mut call: RestCall<ExportAudit>) -> RestResult<ExportAudit> {
    let body = call.body().await?;
    let format = match body.format.unwrap_or(ExportFormat::Bundle) {
        ExportFormat::Bundle => Format::Bundle,
        ExportFormat::Jsonl => Format::Jsonl,
        ExportFormat::Csv => Format::Csv,
        ExportFormat::Pdf => Format::Pdf,
        ExportFormat::Zip => Format::Zip,
        ExportFormat::Ocsf => Format::Ocsf,
    };
    let language = match body.language.unwrap_or(ReportLanguage::En) {
        ReportLanguage::En => Language::English,
        ReportLanguage::Zh => Language::Chinese,
    };
    let filter = Filter {
        from: body.from,
        to: body.to,
        cluster: body.cluster,
        actor: body.actor,
        outcome: body.outcome,
        change: body.change,
        text: body.text,
        kinds: body.kind.into_iter().collect(),
    };
    let file = audit_files::export(
        &call.console,
        &call.operator,
        language,
        format,
        &filter,
        body.size,
    );
    Ok(raw(file.await?))
}
