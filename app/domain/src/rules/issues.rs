//! The closed list of issues, derived from a cluster's status. `text` has the sentence for each
//! code; `health` keeps the history between polls.

use std::collections::BTreeMap;

use quorate_model::{
    Answer, Hazard, Issue, IssueCode, LeaderStatus, MemberId, NextStep, NodeReport, Note, Quorum,
    ResponseStatus, Severity, Statement, Timestamp, Verdict,
};

use crate::{
    rules::observe::{
        leader, links,
        status::{ClusterStatus, MemberStatus},
    },
    text,
};

mod absence;
mod access;
mod advice;
mod complaint;
mod latent;
mod lineage;
mod member;
mod note;
mod pods;
pub(crate) mod policy;
mod retired;
mod snapshot;
mod warning;
pub(crate) mod work;

/// All issues, most urgent first.
pub(crate) fn issues(status: &ClusterStatus<'_>) -> Vec<Issue> {
    let mut found = Vec::new();
    if !is_unpolled(status) {
        cluster_issues(status, &mut found);
        for member in &status.members {
            member::member_issues(status, member, &mut found);
        }
    }
    if status.observation.membership.is_none() {
        member::unlisted_node_issues(status, &mut found);
    }
    for note in &status.observation.notes {
        note::note_issues(status, note, &mut found);
    }
    complaint::complaint_issues(status, &mut found);
    access::access_issues(status, &mut found);
    warning::warnings(status, &mut found);
    latent::latent_issues(status, &mut found);
    snapshot::snapshot_issues(status, &mut found);
    snapshot::restore_test_issues(status, &mut found);
    remove_symptoms_of_lost_quorum(&mut found);
    lineage::lineage_issues(status, &mut found);
    work::work_issues(status, &mut found);
    policy::policy_issues(status, &mut found);
    let nodes = status.observation.nodes.iter();
    let causes: Vec<IssueCode> = nodes
        .filter_map(|node| access::cause(status, node))
        .collect();
    let is_symptom = |issue: &Issue| !causes.contains(&issue.code);
    let place = |issue: &Issue| {
        status
            .members
            .iter()
            .position(|member| Some(&member.member.id) == issue.member.as_ref())
    };
    found.sort_by(|a, b| {
        b.severity
            .cmp(&a.severity)
            .then(is_symptom(a).cmp(&is_symptom(b)))
            .then(a.code.cmp(&b.code))
            .then_with(|| place(a).cmp(&place(b)))
            .then(a.member.cmp(&b.member))
    });
    found
}

/// A poll that asked no member is no evidence about them.
pub(crate) fn is_unpolled(status: &ClusterStatus<'_>) -> bool {
    status.observation.notes.iter().any(|note| {
        matches!(
            note,
            Note::CredentialUnreadable {
                has_earlier: false,
                ..
            }
        )
    })
}

/// When each current issue began, by [`issue_key`].
pub(crate) fn start_times(found: Vec<Issue>) -> BTreeMap<String, Timestamp> {
    found
        .into_iter()
        .map(|issue| {
            (
                issue_key(&issue.code, issue.member.as_ref().map(|id| id.as_str())),
                issue.since,
            )
        })
        .collect()
}

/// The issue `no-quorum` already names the sealed voters, and has the steps to unseal them. Without a
/// leader, the membership can neither be read from it nor be changed.
fn remove_symptoms_of_lost_quorum(found: &mut Vec<Issue>) {
    let has = |code| found.iter().any(|issue| issue.code == code);
    let lacks_quorum = has(IssueCode::NoQuorum);
    let lacks_leader = has(IssueCode::NoLeader);
    found.retain(|issue| match issue.code {
        IssueCode::MemberSealed => !lacks_quorum,
        IssueCode::MembershipRemembered | IssueCode::EvenVoters => !lacks_quorum && !lacks_leader,
        _ => true,
    });
}

/// The quorum, with a tolerance that relies neither on members that issues declare unsafe nor on
/// those in maintenance, and that also holds if the leader is among those that fail.
pub(crate) fn safe_quorum(status: &ClusterStatus<'_>, found: &[Issue]) -> Quorum {
    let is_unsafe = |id: &MemberId| found.iter().any(|issue| issue.makes_unsafe(id));
    let counts = |id: &MemberId| {
        status
            .member(id)
            .is_some_and(|member| member.participation.counts && member.maintenance.is_none())
    };
    let mut quorum = status.quorum.clone();
    let mut broken = links::of_status(status);
    broken.retain(|link| {
        !status
            .leader
            .member
            .as_ref()
            .is_some_and(|id| link.touches(id))
    });
    let safe = links::connected_quorum(&quorum.configs, &broken, |id| counts(id) && !is_unsafe(id));
    // An unsafe leader spreads its issue, and a doubt about all members leaves none that is safe.
    let mut restrictions = found.iter().flat_map(|issue| &issue.restriction);
    let concerns_all = restrictions
        .any(|restriction| restriction.hazard.makes_unsafe() && restriction.members.is_empty())
        || status.leader.member.as_ref().is_some_and(is_unsafe);
    let is_election_unsafe = found
        .iter()
        .any(|issue| issue.code == IssueCode::ProductsDiffer);
    let most = if concerns_all || is_election_unsafe {
        Some(0)
    } else {
        safe.tolerates.map(|failures| failures.max(0))
    };
    quorum.tolerates = quorum.tolerates.min(most);
    quorum
}

/// Answers "may it lose another node?". Only issues that affect the cluster itself count.
pub(crate) fn verdict(status: &ClusterStatus<'_>, issues: &[Issue]) -> Verdict {
    let quorum = &status.quorum;
    if quorum.answering == 0
        && !status.has_sealed_voter()
        && status
            .members
            .iter()
            .all(|member| !votes_and_answers(member))
    {
        return Verdict::Unknown;
    }
    if !quorum.holds() || status.is_hidden_by_rate_limit() {
        return if status.may_hold_quorum() {
            Verdict::Unknown
        } else {
            Verdict::NoQuorum
        };
    }
    let all_take_part = status
        .members
        .iter()
        .filter(|m| m.member.role.votes())
        .all(|member| member.participation.counts && member.maintenance.is_none());
    // Muting stops the alarm, not the risk.
    let is_planned_risk = |issue: &Issue| {
        issue.muted
            && (issue.code == IssueCode::ToleranceNone
                || issue.code.hazard() == Some(Hazard::NoLeader))
    };
    let has_issue = issues
        .iter()
        .any(|f| f.code.affects_verdict() && f.severity >= Severity::Warning || is_planned_risk(f));
    if all_take_part && !has_issue {
        Verdict::Ok
    } else {
        Verdict::AtRisk
    }
}

fn votes_and_answers(member: &MemberStatus<'_>) -> bool {
    member.member.role.votes() && member.answering
}

const fn is_change(step: &NextStep) -> bool {
    step.action.is_some() || step.plan.is_some()
}

fn issue_key(code: &IssueCode, member: Option<&str>) -> String {
    match member {
        Some(member) => format!("{}:{member}", code.as_str()),
        None => code.as_str().to_owned(),
    }
}

/// An issue about a member, or about the cluster if `member` is `None`.
fn issue(
    status: &ClusterStatus<'_>,
    code: IssueCode,
    subject: Option<&MemberStatus<'_>>,
    severity: Severity,
    statement: Statement,
) -> Issue {
    let member = subject.map(|subject| subject.member.id.clone());
    let known_since = status
        .memory
        .issue_since
        .get(&issue_key(&code, member.as_ref().map(|id| id.as_str())));
    let since = known_since.copied().unwrap_or(status.observation.taken_at);
    Issue::new(code, member, since, severity, statement)
}

fn cluster_issues(status: &ClusterStatus<'_>, found: &mut Vec<Issue>) {
    let mut add = |code, severity, statement| {
        found.push(issue(status, code, None, severity, statement));
    };
    if status.memory.has_other_name {
        let statement = text::registered_twice();
        add(IssueCode::RegisteredTwice, Severity::Warning, statement);
    }
    if !access::causes_of_silence(status).is_empty() || status.is_hidden_by_rate_limit() {
        return;
    }
    if status.observation.membership_remembered && !leader_withholds_membership(status) {
        // Members that do not report are the cause, and have issues of their own.
        let is_explained = status.away_voters().next().is_some();
        add(
            IssueCode::MembershipRemembered,
            if is_explained {
                Severity::Info
            } else {
                Severity::Warning
            },
            text::membership_remembered(status.memory.membership_reported_at),
        );
    }
    if status.is_stale() {
        return;
    }
    let quorum = &status.quorum;
    let nodes = status.observation.nodes.iter();
    let mut running = nodes.filter(|node| node.answered()).peekable();
    if status.members.is_empty() && running.peek().is_some() {
        // A leader that rejects the request for the membership has an issue of its own.
        if running.all(|node| member::rejects_all(node).is_none()) {
            add(
                IssueCode::NoLeader,
                Severity::Critical,
                text::membership_unreported(),
            );
        }
        return;
    }
    if quorum.answering == 0 && !status.has_sealed_voter() {
        let is_sealed = |node: &NodeReport| node.answer == Answer::Sealed;
        if !status.may_hold_quorum() && !status.observation.nodes.iter().any(is_sealed) {
            // A learner that responds shows that Quorate's own connection works.
            let next_steps = if status.members.iter().any(|member| member.answering) {
                absence::repair(status)
            } else if status.members.is_empty() {
                // Nothing shows that a cluster is broken which Quorate has never reached.
                advice::reach_members(status)
            } else {
                [advice::reach_members(status), vec![text::recover_if_gone()]].concat()
            };
            add(
                IssueCode::NobodyAnswers,
                Severity::Critical,
                text::nobody_answers(wrong_seed(status), next_steps),
            );
        }
        return;
    }
    // Where enough voters run, the missing leader is the cause and has its own issue.
    let leaderless = quorum.answering >= quorum.majority && status.leader.member.is_none();
    let is_complete = status.away_voters().next().is_none();
    if !quorum.holds() && !leaderless {
        if !status.may_hold_quorum() {
            add(
                IssueCode::NoQuorum,
                Severity::Critical,
                text::no_quorum(quorum, &absence::causes(status), absence::repair(status)),
            );
        }
    } else if quorum.tolerates == Some(0) && is_complete && !status.lacks_leader() {
        add(
            IssueCode::ToleranceNone,
            Severity::Warning,
            text::tolerance_none(advice::restore_tolerance(status)),
        );
    }
    if quorum.is_joint() {
        add(
            IssueCode::JointConfiguration,
            Severity::Warning,
            text::joint_configuration(),
        );
    } else if quorum.voters > 0 && quorum.voters.is_multiple_of(2) {
        add(
            IssueCode::EvenVoters,
            Severity::Info,
            text::even_voters(quorum.voters),
        );
    }
    match status.leader.status {
        LeaderStatus::Disputed => {
            add(
                IssueCode::LeaderDisputed,
                Severity::Critical,
                text::leader_disputed(&named_leaders(status)),
            );
        }
        LeaderStatus::None => {
            let statement = match only_named_leader(status) {
                Some(named) => text::leader_unconfirmed(&named, advice::find_leader(status)),
                None => text::no_leader(advice::find_leader(status)),
            };
            add(IssueCode::NoLeader, Severity::Critical, statement);
        }
        // An old poll only has to be repeated, and a missing quorum is reported already.
        LeaderStatus::Unknown if quorum.holds() && status.age_ms() <= leader::CLAIM_HOLDS_MS => {
            add(
                IssueCode::LeaderUnknown,
                Severity::Warning,
                text::leader_unknown(),
            );
        }
        LeaderStatus::Unknown | LeaderStatus::Agreed => {}
    }
}

/// A seed that leads to no member, and why. Only until the members are known.
fn wrong_seed<'a>(status: &ClusterStatus<'a>) -> Option<(&'a str, &'a str)> {
    if !status.members.is_empty() {
        return None;
    }
    status
        .observation
        .nodes
        .iter()
        .find_map(|node| match &node.answer {
            Answer::InvalidResponse(why) => Some((node.asked.as_deref()?, why.as_str())),
            _ => None,
        })
}

/// Whether the agreed leader rejected the request for the membership, which has an issue of its
/// own, or was not asked itself.
fn leader_withholds_membership(status: &ClusterStatus<'_>) -> bool {
    let leader = status.leader.member.as_ref();
    let report = leader.and_then(|id| status.member(id)?.report);
    let response = report.and_then(|report| report.response.status);
    matches!(
        response,
        Some(
            ResponseStatus::Unauthorized
                | ResponseStatus::CredentialEnded
                | ResponseStatus::NotServing
                | ResponseStatus::OtherNode
        )
    )
}

/// The only member that any voter names as leader, and why that does not confirm it.
fn only_named_leader<'n>(status: &'n ClusterStatus<'_>) -> Option<text::Named<'n>> {
    let mut votes = status.leader.votes.iter();
    let (named, by) = votes.next().filter(|_| votes.len() == 0)?;
    let answering = usize::try_from(status.quorum.answering).unwrap_or(usize::MAX);
    Some(text::Named {
        name: status.name(named),
        by: by.iter().map(|id| status.name(id).to_owned()).collect(),
        by_all: by.len() >= answering,
        claim_problem: leader::claim_doubt(status.observation, named, status.now),
    })
}

/// Each member named as leader, with the members that name it, by display name.
pub(crate) fn named_leaders(status: &ClusterStatus<'_>) -> Vec<(String, Vec<String>)> {
    status
        .leader
        .votes
        .iter()
        .map(|(named, by)| {
            let by = by.iter().map(|id| status.name(id).to_owned()).collect();
            (status.name(named).to_owned(), by)
        })
        .collect()
}
