//! Issues of the access to members: an expired certificate, a credential that they do not accept, a
//! rate limit, or responses that Quorate cannot read.
//!
//! Each cause is one issue, however many members it concerns. What else fails because of it is not
//! reported in addition, and is no evidence about the cluster.

use std::collections::BTreeMap;

use quorate_model::{
    Answer, Hazard, Issue, IssueCode, NodeReport, Note, ResponseDetails, ResponseStatus, Severity,
    Statement, Timestamp,
};

use super::{advice::endpoint, issue};
use crate::{rules::observe::status::ClusterStatus, text};

/// Why Quorate gets no status from a node, if the reason has an issue of its own.
pub(super) fn cause(status: &ClusterStatus<'_>, node: &NodeReport) -> Option<IssueCode> {
    let mut notes = status.observation.notes.iter();
    match &node.answer {
        Answer::Denied(_) => {
            let explained = notes.find_map(|note| match note {
                Note::CredentialEnded { .. } => Some(IssueCode::CredentialEnded),
                Note::LoginFailed {
                    token_expires: None,
                    ..
                } => Some(IssueCode::LoginFailed),
                _ => None,
            });
            explained.or(Some(IssueCode::MemberDenied))
        }
        Answer::Answered => None,
        _ if node.is_rate_limited() => Some(IssueCode::RateLimited),
        _ if node.response.status != Some(ResponseStatus::Tls) => None,
        _ => {
            let own = notes.filter_map(|note| match note {
                Note::ClientCertificateExpires { at } => Some(*at),
                _ => None,
            });
            let mut ends = node.response.certificate_expires.into_iter().chain(own);
            ends.any(|at| at <= status.now)
                .then_some(IssueCode::CertificateExpires)
        }
    }
}

/// The causes that explain why no node reports its status; empty if they do not explain it for each.
pub(super) fn causes_of_silence(status: &ClusterStatus<'_>) -> Vec<IssueCode> {
    let causes: Option<Vec<IssueCode>> = nodes(status).map(|node| cause(status, node)).collect();
    causes.unwrap_or_default()
}

/// Whether a certificate is worth a warning.
pub(super) fn is_certificate_ending(status: &ClusterStatus<'_>, at: Timestamp) -> bool {
    at <= status.now || at.since(status.now) < status.registration.thresholds.certificate_warn_ms
}

pub(super) fn access_issues(status: &ClusterStatus<'_>, found: &mut Vec<Issue>) {
    let api = |response: &ResponseDetails| response.certificate_expires;
    found.extend(certificates(status, api, text::certificate_expires));
    // One certificate on both ports is one cause.
    let peer = |response: &ResponseDetails| {
        response
            .peer_certificate_expires
            .filter(|at| Some(*at) != api(response))
    };
    found.extend(certificates(status, peer, text::peer_certificate_expires));
    // Open connections outlive a certificate, but whichever member restarts needs new ones.
    let running = nodes(status).filter(|node| node.answered());
    let mut peer_ends = running.filter_map(|node| node.response.peer_certificate_expires);
    let is_expiry = |issue: &&mut Issue| issue.code == IssueCode::CertificateExpires;
    if peer_ends.any(|at| at <= status.now)
        && let Some(expired) = found.iter_mut().rfind(is_expiry)
    {
        *expired = expired
            .clone()
            .with_hazard(Some(Hazard::CannotRestart), Vec::new());
    }
    found.extend(rate_limit(status));
    denied(status, found);
    invalid_responses(status, found);
}

fn certificates(
    status: &ClusterStatus<'_>,
    end_of: impl Fn(&ResponseDetails) -> Option<Timestamp>,
    describe: fn(&[&str], u64) -> Statement,
) -> Option<Issue> {
    let ends = nodes(status).filter_map(|node| Some((node, end_of(&node.response)?)));
    let (expiring, ends): (Vec<&NodeReport>, Vec<Timestamp>) = ends
        .filter(|(_, at)| is_certificate_ending(status, *at))
        .unzip();
    let first = ends.into_iter().min()?;
    let left_ms = first.since(status.now);
    Some(issue_about(
        status,
        IssueCode::CertificateExpires,
        &expiring,
        expiry_severity(first, status.now),
        |names| describe(names, left_ms),
    ))
}

/// The issue names no member, so that it stays the same while the limit hits one after the other.
fn rate_limit(status: &ClusterStatus<'_>) -> Option<Issue> {
    let limited = status
        .observation
        .nodes
        .iter()
        .find(|node| node.response.was_rate_limited || node.is_rate_limited())?;
    let texts = text::of_backend(status.observation.kind);
    let command = endpoint(status, limited).and_then(|node| texts.rate_limit_command(node));
    Some(issue(
        status,
        IssueCode::RateLimited,
        None,
        Severity::Warning,
        text::rate_limited(command),
    ))
}

/// Members and other addresses with the same invalid response are one issue.
fn invalid_responses(status: &ClusterStatus<'_>, found: &mut Vec<Issue>) {
    let notes = &status.observation.notes;
    let is_explained = |node: &NodeReport| {
        let is_quoted = |note: &Note| matches!(note, Note::BackendError { member: Some(id), .. } if *id == node.id);
        cause(status, node).is_some() || notes.iter().any(is_quoted)
    };
    let mut by_reason: BTreeMap<&str, (Vec<&NodeReport>, Vec<&str>)> = BTreeMap::new();
    for node in nodes(status).filter(|node| !is_explained(node)) {
        if let Answer::InvalidResponse(why) = &node.answer {
            by_reason.entry(why).or_default().0.push(node);
        }
    }
    for note in notes {
        let Note::InvalidResponse { address, why } = note else {
            continue;
        };
        let is_reported = nodes(status).any(|node| {
            matches!(&node.answer, Answer::InvalidResponse(other) if other == why)
                && (node.asked.as_ref() == Some(address) || is_explained(node))
        });
        if !is_reported {
            by_reason.entry(why).or_default().1.push(address);
        }
    }
    for (why, (nodes, addresses)) in by_reason {
        found.push(issue_about(
            status,
            IssueCode::MemberMisread,
            &nodes,
            Severity::Warning,
            |names| {
                let mut sources: Vec<&str> = names.to_vec();
                sources.extend(addresses.iter().copied());
                text::invalid_response(&sources, why)
            },
        ));
    }
}

/// Members that deny access for the same reason are one issue.
fn denied(status: &ClusterStatus<'_>, found: &mut Vec<Issue>) {
    let mut by_reason: BTreeMap<&str, Vec<&NodeReport>> = BTreeMap::new();
    for node in nodes(status) {
        if let Answer::Denied(why) = &node.answer
            && cause(status, node) == Some(IssueCode::MemberDenied)
        {
            by_reason.entry(why).or_default().push(node);
        }
    }
    let severity = if causes_of_silence(status).is_empty() {
        Severity::Warning
    } else {
        Severity::Critical
    };
    found.extend(by_reason.into_iter().map(|(why, nodes)| {
        let describe = |names: &[&str]| text::members_denied(names, why);
        issue_about(status, IssueCode::MemberDenied, &nodes, severity, describe)
    }));
}

/// The members. While the membership is unknown, the polled nodes stand for them.
pub(super) fn nodes<'s>(status: &'s ClusterStatus<'_>) -> impl Iterator<Item = &'s NodeReport> {
    let nodes = status.observation.nodes.iter();
    nodes.filter(|node| status.members.is_empty() || status.member(&node.id).is_some())
}

/// One issue about these nodes. `describe` receives their names.
pub(super) fn issue_about(
    status: &ClusterStatus<'_>,
    code: IssueCode,
    nodes: &[&NodeReport],
    severity: Severity,
    describe: impl FnOnce(&[&str]) -> Statement,
) -> Issue {
    let name = |node: &&'_ NodeReport| match status.member(&node.id) {
        Some(member) => member.member.label().to_owned(),
        None => node.asked.clone().unwrap_or_else(|| node.id.to_string()),
    };
    let names: Vec<String> = nodes.iter().map(name).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let only = match nodes {
        [only] => Some(&only.id),
        _ => None,
    };
    let subject = only.and_then(|id| status.member(id));
    let mut found = issue(status, code, subject, severity, describe(&names));
    found.member = only.cloned();
    let members = nodes.iter().map(|node| node.id.clone()).collect();
    found.with_hazard(code.hazard(), members)
}

/// The severity of something that expires at `at`.
pub(super) fn expiry_severity(at: Timestamp, now: Timestamp) -> Severity {
    const DAY_MS: u64 = 24 * 3_600_000;
    match at.since(now) {
        left if left <= DAY_MS => Severity::Critical,
        left if left <= 7 * DAY_MS => Severity::Warning,
        _ => Severity::Info,
    }
}
