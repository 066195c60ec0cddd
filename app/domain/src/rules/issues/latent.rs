//! Faults that do no harm while everything runs, and stop the cluster at the next election, restart or
//! recovery.

use quorate_model::{
    Hazard, Issue, IssueCode, JoinObstacle, Kind, MemberId, NextStep, PeerAddress, Severity,
};

use super::issue;
use crate::{
    rules::observe::{
        links,
        links::BrokenLink,
        status::{ClusterStatus, MemberStatus},
    },
    text,
};

/// How long the others may still dial the former address of a name, in milliseconds. The DNS of
/// Kubernetes caches the address of a pod for 30 s.
const DNS_CACHE_MS: u64 = 40_000;

pub(super) fn latent_issues(status: &ClusterStatus<'_>, found: &mut Vec<Issue>) {
    broken_links(status, found);
    found.extend(mixed_products(status));
    if status.memory.trends.has_v2_data {
        let (code, statement) = (IssueCode::V2Store, text::v2_store_has_data());
        found.push(issue(status, code, None, Severity::Warning, statement));
    }
}

fn broken_links(status: &ClusterStatus<'_>, found: &mut Vec<Issue>) {
    let all = links::of_status(status);
    if all.is_empty() {
        return;
    }
    let mut unexplained = all.clone();
    for member in status
        .members
        .iter()
        .filter(|member| is_unreachable(status, member, &all))
    {
        unexplained.retain(|link| *link.to != member.member.id);
        found.push(unreachable_address(status, member));
    }
    if unexplained.is_empty() {
        return;
    }
    let mut ends: Vec<MemberId> = unexplained
        .iter()
        .flat_map(|link| [link.from, link.to])
        .cloned()
        .collect();
    ends.sort();
    ends.dedup();
    let named: Vec<[&str; 2]> = unexplained
        .iter()
        .map(|link| [status.name(link.from), status.name(link.to)])
        .collect();
    let statement = text::links_down(&named);
    let down = issue(
        status,
        IssueCode::LinkDown,
        None,
        Severity::Warning,
        statement,
    );
    found.push(after_dns_cache(
        status,
        down.with_hazard(Some(Hazard::BrokenLink), ends),
    ));
}

/// Whether all members that report their links fail to reach `member`.
fn is_unreachable(
    status: &ClusterStatus<'_>,
    member: &MemberStatus<'_>,
    broken: &[BrokenLink<'_>],
) -> bool {
    let id = &member.member.id;
    let others = status.members.iter().filter(|other| other.member.id != *id);
    let mut reports = others.filter_map(|other| links::unreached(status, other));
    broken.iter().any(|link| link.to == id) && reports.all(|targets| targets.contains(&id))
}

fn unreachable_address(status: &ClusterStatus<'_>, subject: &MemberStatus<'_>) -> Issue {
    let member = subject.member;
    let update = NextStep {
        command: super::advice::leader_endpoint(status).and_then(|leader| {
            text::of_backend(status.observation.kind).raft_address_command(leader, &member.id)
        }),
        ..NextStep::manual(text::update_raft_address(member.label()))
    };
    let mut statement = text::raft_address_unreachable(member.label(), &member.address, update);
    if let Some(JoinObstacle::WrongCertificate(names)) =
        crate::rules::issues::member::noted_join_obstacle(status, subject)
    {
        let cause = text::wrong_peer_certificate(member.label(), &member.address, names);
        statement.text = format!("{} {}", statement.text, cause.text);
        statement.next_steps.splice(..0, cause.next_steps);
    }
    let code = IssueCode::RaftAddressUnreachable;
    after_dns_cache(
        status,
        issue(status, code, Some(subject), Severity::Warning, statement),
    )
}

/// Nobody is notified of a new pod whose name the others still resolve to the old address.
fn after_dns_cache(status: &ClusterStatus<'_>, mut issue: Issue) -> Issue {
    let affected = issue
        .restriction
        .iter()
        .flat_map(|restriction| &restriction.members);
    let mut affected = affected.filter_map(|id| status.member(id));
    let has_name = affected.any(|subject| PeerAddress::of(&subject.member.address).has_dns_name());
    if has_name && status.now.since(issue.since) < DNS_CACHE_MS {
        issue.severity = Severity::Info;
    }
    issue
}

/// The members that differ from the leader are the affected ones: its entries harm nobody so far.
fn mixed_products(status: &ClusterStatus<'_>) -> Option<Issue> {
    let product = |member: &MemberStatus<'_>| -> Option<Kind> {
        status.memory.products.get(&member.member.id).copied()
    };
    let leading = product(status.member(status.leader.member.as_ref()?)?)?;
    let mut products = status.members.iter().filter_map(product);
    let other = products.find(|kind| *kind != leading)?;
    let differing = status
        .members
        .iter()
        .filter(|member| product(member) == Some(other));
    let (names, ids): (Vec<&str>, Vec<MemberId>) = differing
        .map(|subject| (subject.member.label(), subject.member.id.clone()))
        .unzip();
    let statement = text::products_differ(&names, other, leading);
    let found = issue(
        status,
        IssueCode::ProductsDiffer,
        None,
        Severity::Critical,
        statement,
    );
    Some(found.with_hazard(Some(Hazard::OtherProduct), ids))
}
