//! Issues that warn before something fails. Each is about one cause, whether it concerns one
//! member or all.

use std::collections::BTreeMap;

use quorate_model::{Issue, IssueCode, NodeReport, Note, PeerAddress, Severity, Timestamp};

use super::{
    access::{issue_about, nodes},
    advice,
    complaint::{differing_members, minority, with_damaged},
    issue,
};
use crate::{
    rules::observe::{
        status::{ClusterStatus, MemberStatus},
        trends::UNSTABLE_WITHIN_MS,
    },
    text,
    text::listed,
};

/// A store this full, in percent of its quota, may reject writes within minutes.
const STORE_CRITICAL_PERCENT: u64 = 95;

pub(super) fn warnings(status: &ClusterStatus<'_>, found: &mut Vec<Issue>) {
    found.extend(store_size(status));
    clocks(status, found);
    found.extend(differing_data(status));
    found.extend(versions(status));
    found.extend(unstable_leadership(status));
    found.extend(local_addresses(status));
    for (id, at) in &status.memory.trends.automatic_removals {
        let statement = text::removed_automatically(id.as_str(), *at);
        let mut removed = issue(
            status,
            IssueCode::RemovedAutomatically,
            None,
            Severity::Warning,
            statement,
        );
        removed.member = Some(id.clone());
        removed.since = *at;
        found.push(removed);
    }
}

/// All members store the same data, so only the fullest store is reported.
fn store_size(status: &ClusterStatus<'_>) -> Option<Issue> {
    if has_alarm(status, "NOSPACE") {
        return None;
    }
    let stores = status.members.iter();
    let stores = stores.filter_map(|member| Some((member, member.says()?.store?.percent()?)));
    let (fullest, percent) = stores.max_by_key(|(_, percent)| *percent)?;
    if percent < status.registration.thresholds.store_warn_percent {
        return None;
    }
    let severity = match percent {
        STORE_CRITICAL_PERCENT.. => Severity::Critical,
        _ => Severity::Warning,
    };
    let statement =
        text::store_nearly_full(fullest.member.label(), percent, advice::free_space(status));
    Some(issue(
        status,
        IssueCode::StoreNearlyFull,
        None,
        severity,
        statement,
    ))
}

/// Whether an alarm already reports the same cause.
fn has_alarm(status: &ClusterStatus<'_>, name: &str) -> bool {
    status
        .observation
        .notes
        .iter()
        .any(|note| matches!(note, Note::Alarm { alarm, .. } if alarm == name))
}

/// Compares each clock with the median. If the median itself is off, Quorate's clock is wrong.
fn clocks(status: &ClusterStatus<'_>, found: &mut Vec<Issue>) {
    let limit = status.registration.thresholds.clock_warn_ms;
    let offsets: Vec<(&NodeReport, i64)> = nodes(status)
        .filter_map(|node| Some((node, node.response.clock_offset_ms?)))
        .collect();
    let mut sorted: Vec<i64> = offsets.iter().map(|(_, offset)| *offset).collect();
    sorted.sort_unstable();
    let Some(median) = sorted.get(sorted.len() / 2).copied() else {
        return;
    };
    // With two members, only Quorate's own clock shows which one is wrong.
    let reference = if sorted.len() < 3 { 0 } else { median };
    if reference.unsigned_abs() > limit {
        let statement = text::own_clock_skew(reference);
        found.push(issue(
            status,
            IssueCode::ClockSkew,
            None,
            Severity::Warning,
            statement,
        ));
    }
    for (node, offset) in offsets {
        let difference = offset.saturating_sub(reference);
        if difference.unsigned_abs() > limit {
            found.push(issue_about(
                status,
                IssueCode::ClockSkew,
                &[node],
                Severity::Warning,
                |names| text::clock_skew(&listed(names), difference),
            ));
        }
    }
}

fn differing_data(status: &ClusterStatus<'_>) -> Option<Issue> {
    let differing = differing_members(status);
    if differing.is_empty() || has_alarm(status, "CORRUPT") {
        return None;
    }
    let subject = differing.first().copied().filter(|_| differing.len() == 1);
    let damaged = minority(status, &differing);
    let names = names(differing.iter().copied());
    let statement = text::data_differs(&names, advice::replace_damaged(status, damaged));
    let code = IssueCode::DataDiffers;
    let found = issue(status, code, subject, Severity::Critical, statement);
    Some(with_damaged(found, damaged))
}

fn versions(status: &ClusterStatus<'_>) -> Option<Issue> {
    let since = status.memory.trends.versions_differ_since?;
    if status.now.since(since) < status.registration.thresholds.versions_warn_ms {
        return None;
    }
    let mut versions: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for member in &status.members {
        if let Some(version) = member.says().and_then(|says| says.version.clone()) {
            let names = versions.entry(version).or_default();
            names.push(member.member.label());
        }
    }
    let versions: Vec<(String, Vec<&str>)> = versions.into_iter().collect();
    Some(issue(
        status,
        IssueCode::VersionsDiffer,
        None,
        Severity::Info,
        text::versions_differ(&versions),
    ))
}

fn unstable_leadership(status: &ClusterStatus<'_>) -> Option<Issue> {
    let recent = |at: &&Timestamp| status.now.since(**at) < UNSTABLE_WITHIN_MS;
    let changes = status.memory.trends.leader_changes.iter();
    let changes: Vec<&Timestamp> = changes.filter(recent).collect();
    let count = u64::try_from(changes.len()).unwrap_or(u64::MAX);
    if count < status.registration.thresholds.leader_changes_warn.max(1) {
        return None;
    }
    let first = changes.first()?;
    let within_ms = status.now.since(**first);
    Some(issue(
        status,
        IssueCode::LeadershipUnstable,
        None,
        Severity::Warning,
        text::leadership_unstable(changes.len(), within_ms),
    ))
}

/// A cluster whose members all run on one machine may use loopback addresses.
fn local_addresses(status: &ClusterStatus<'_>) -> Vec<Issue> {
    let is_local = |address: &str| {
        address
            .split(',')
            .all(|url| PeerAddress::of(url).is_local())
    };
    let addresses = || {
        status
            .members
            .iter()
            .map(|member| member.member.address.as_str())
    };
    if addresses().all(is_local) {
        return Vec::new();
    }
    let members = status.members.iter();
    let local = members.filter(|member| is_local(&member.member.address));
    local
        .map(|member| {
            issue(
                status,
                IssueCode::LocalRaftAddress,
                Some(member),
                Severity::Warning,
                text::local_raft_address(
                    member.member.label(),
                    &member.member.address,
                    advice::correct_raft_address(status, member),
                ),
            )
        })
        .collect()
}

fn names<'a>(members: impl Iterator<Item = &'a MemberStatus<'a>>) -> Vec<&'a str> {
    members.map(|member| member.member.label()).collect()
}

#[cfg(test)]
mod tests;
