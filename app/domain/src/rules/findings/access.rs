//! Problems of the access to members: an expired certificate, or a credential that they do not accept.
//!
//! Each cause is one finding, however many members it concerns. What else fails because of it is not
//! reported in addition, and is no evidence about the cluster.

use std::collections::BTreeMap;

use super::{finding, warning::expiry_severity};
use crate::rules::observe::status::ClusterStatus;
use crate::text;
use crate::types::{
    Answer, Finding, FindingCode, NodeReport, Note, ResponseStatus, Severity, Statement, Timestamp,
};

/// Why Quorate gets no status from a node, if the reason has a finding of its own.
pub(super) fn cause(status: &ClusterStatus<'_>, node: &NodeReport) -> Option<FindingCode> {
    let mut notes = status.observation.notes.iter();
    match &node.answer {
        Answer::Denied(_) if notes.any(|note| matches!(note, Note::CredentialEnded { .. })) => {
            Some(FindingCode::CredentialEnded)
        }
        Answer::Denied(_) => Some(FindingCode::MemberDenied),
        Answer::Answered => None,
        _ if node.response.status != Some(ResponseStatus::Tls) => None,
        _ => {
            let own = notes.filter_map(|note| match note {
                Note::ClientCertificateExpires { at } => Some(*at),
                _ => None,
            });
            let mut ends = node.response.certificate_expires.into_iter().chain(own);
            ends.any(|at| at <= status.now)
                .then_some(FindingCode::CertificateExpires)
        }
    }
}

/// The causes that explain why no node reports its status; empty if they do not explain it for each.
pub(super) fn causes_of_silence(status: &ClusterStatus<'_>) -> Vec<FindingCode> {
    let causes: Option<Vec<FindingCode>> = nodes(status).map(|node| cause(status, node)).collect();
    causes.unwrap_or_default()
}

/// Whether a certificate is worth a warning.
pub(super) fn is_certificate_ending(status: &ClusterStatus<'_>, at: Timestamp) -> bool {
    at <= status.now || at.since(status.now) < status.registration.thresholds.certificate_warn_ms
}

pub(super) fn access_findings(status: &ClusterStatus<'_>, found: &mut Vec<Finding>) {
    found.extend(certificates(status));
    denied(status, found);
}

fn certificates(status: &ClusterStatus<'_>) -> Option<Finding> {
    let ends = nodes(status).filter_map(|node| Some((node, node.response.certificate_expires?)));
    let (expiring, ends): (Vec<&NodeReport>, Vec<Timestamp>) = ends
        .filter(|(_, at)| is_certificate_ending(status, *at))
        .unzip();
    let first = ends.into_iter().min()?;
    let left_ms = first.since(status.now);
    Some(finding_about(
        status,
        FindingCode::CertificateExpires,
        &expiring,
        expiry_severity(first, status.now),
        |names| text::certificate_expires(names, left_ms),
    ))
}

/// Members that deny access for the same reason are one finding.
fn denied(status: &ClusterStatus<'_>, found: &mut Vec<Finding>) {
    let mut by_reason: BTreeMap<&str, Vec<&NodeReport>> = BTreeMap::new();
    for node in nodes(status) {
        if let Answer::Denied(why) = &node.answer
            && cause(status, node) == Some(FindingCode::MemberDenied)
        {
            by_reason.entry(why).or_default().push(node);
        }
    }
    let severity = match causes_of_silence(status).is_empty() {
        true => Severity::Warning,
        false => Severity::Critical,
    };
    found.extend(by_reason.into_iter().map(|(why, nodes)| {
        let describe = |names: &[&str]| text::members_denied(names, why);
        finding_about(
            status,
            FindingCode::MemberDenied,
            &nodes,
            severity,
            describe,
        )
    }));
}

/// The members. While the membership is unknown, the polled nodes stand for them.
pub(super) fn nodes<'s>(status: &'s ClusterStatus<'_>) -> impl Iterator<Item = &'s NodeReport> {
    let nodes = status.observation.nodes.iter();
    nodes.filter(|node| status.members.is_empty() || status.member(&node.id).is_some())
}

/// One finding about these nodes. `describe` receives their names.
pub(super) fn finding_about(
    status: &ClusterStatus<'_>,
    code: FindingCode,
    nodes: &[&NodeReport],
    severity: Severity,
    describe: impl FnOnce(&[&str]) -> Statement,
) -> Finding {
    let name = |node: &&'_ NodeReport| match status.member(&node.id) {
        Some(member) => member.member.name.clone(),
        None => node.asked.clone().unwrap_or_else(|| node.id.to_string()),
    };
    let names: Vec<String> = nodes.iter().map(name).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let only = match nodes {
        [only] => Some(&only.id),
        _ => None,
    };
    let subject = only.and_then(|id| status.member(id));
    let mut found = finding(status, code, subject, severity, describe(&names));
    found.member = only.cloned();
    found
}
