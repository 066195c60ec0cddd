//! The summary of a program with many groups: the sentence of its card, its verdict, its issues.

use quorate_model::{
    Action, Answer, Class, ClusterView, Issue, IssueCode, LeaderStatus, MemberId, NextStep,
    Severity, Statement, Timestamp, Verb, Verdict,
};

use super::{GroupTable, Host};
use crate::{
    rules::{issues::work, view::verdict_of},
    text,
};

/// A poll this old is no basis for statements about the current state, in milliseconds.
const STALE_AFTER_MS: u64 = 15_000;
/// How many groups an issue names.
const MAX_NAMED_GROUPS: usize = 3;

/// Adds the state of the groups to the view of their program, which so far contains only the
/// configuration and the program's identity.
pub fn with_groups(view: &mut ClusterView, table: &GroupTable, now: Timestamp) {
    view.groups = Some(table.view(now));
    view.leader_sentence = String::new();
    // Changes of members and leaders apply to one group.
    view.actions
        .retain(|offer| offer.action == Verb::AcceptCluster);
    if view.issue(IssueCode::ClusterReplaced).is_some() {
        // The last reports of the known hosts would only give advice for the wrong cluster.
        view.verdict = Verdict::Unknown;
        return;
    }
    let old = view.age_ms.filter(|age| *age > STALE_AFTER_MS);
    view.verdict = old.map_or_else(|| verdict(table), |_| Verdict::Unknown);
    view.sentence = old.map_or_else(|| sentence(table), text::poll_is_old);
    if view.verdict == Verdict::AtRisk {
        if table.count(Class::LeaderDisputed) > 0 {
            view.leader.status = LeaderStatus::Disputed;
        } else if table.count(Class::NoLeader) > 0 {
            view.leader.status = LeaderStatus::None;
        }
    }
    let has_snapshots = !view.keeps_snapshots();
    view.issues.retain(|issue| {
        matches!(
            issue.code,
            IssueCode::FormerVoterRunning | IssueCode::MemberFlapping
        ) || is_about_access(issue.code)
            || has_snapshots && issue.code.is_about_snapshots()
    });
    if view.verdict == Verdict::Ok && view.issues.iter().any(|issue| issue.code.affects_verdict()) {
        view.verdict = Verdict::AtRisk;
    }
    let (mut causes, mut others): (Vec<Issue>, Vec<Issue>) = std::mem::take(&mut view.issues)
        .into_iter()
        .partition(is_cause);
    causes.extend(issues(table, view, now));
    causes.append(&mut others);
    view.issues = causes;
    if has_snapshots {
        let snapshot = verdict_of(view, &Action::Snapshot);
        view.actions.push(snapshot);
    }
}

/// The worst verdict of any group; unknown only if that of every group is, as when only learners respond.
fn verdict(table: &GroupTable) -> Verdict {
    if !table.hosts().any(Host::answers) || table.count(Class::Unknown) == table.total() {
        return Verdict::Unknown;
    }
    let silent = table.missing_hosts().next().is_some();
    let minimum = if silent { Verdict::AtRisk } else { Verdict::Ok };
    let found = Class::ALL
        .into_iter()
        .filter(|class| table.count(*class) > 0);
    found.map(Class::verdict).fold(minimum, Verdict::max)
}

fn sentence(table: &GroupTable) -> String {
    let number = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
    let hosts = table.hosts().count();
    let answering = table.hosts().filter(|host| host.answers()).count();
    let issue_classes: Vec<(Class, u32)> = Class::ALL
        .into_iter()
        .filter(|class| *class != Class::Ok)
        .map(|class| (class, table.count(class)))
        .filter(|(_, number)| *number > 0)
        .collect();
    text::groups_sentence(
        table.total(),
        number(hosts),
        number(answering),
        &issue_classes,
    )
}

/// Issues that do not depend on the state of a group.
const fn is_about_access(code: IssueCode) -> bool {
    matches!(
        code,
        IssueCode::PlainHttp
            | IssueCode::MissingPermission
            | IssueCode::CredentialExpires
            | IssueCode::CredentialEnded
            | IssueCode::CredentialUnreadable
            | IssueCode::RateLimited
            | IssueCode::BackendError
            | IssueCode::CertificateExpires
            | IssueCode::ClockSkew
            | IssueCode::TwoClusters
            | IssueCode::RegisteredTwice
            | IssueCode::SourceFailed
            | IssueCode::SeedsOutdated
            | IssueCode::PlanPaused
            | IssueCode::WorkUnreadable
            | IssueCode::PolicyActs
            | IssueCode::PolicyWaits
            | IssueCode::PolicyConflict
    )
}

/// An issue that explains why hosts do not answer, or why they disagree.
fn is_cause(issue: &Issue) -> bool {
    let code = issue.code;
    issue.severity == Severity::Critical
        && matches!(
            code,
            IssueCode::CertificateExpires
                | IssueCode::CredentialEnded
                | IssueCode::FormerVoterRunning
        )
}

fn issues(table: &GroupTable, view: &ClusterView, now: Timestamp) -> Vec<Issue> {
    let mut found: Vec<Issue> = Class::ALL
        .into_iter()
        .filter_map(|class| class_issue(table, class, now))
        .collect();
    let silent = table.missing_hosts();
    found.extend(silent.map(|host| host_issue(host, now)));
    work::add_to_program(view, &mut found, |hosts| table.misses_only(hosts), now);
    found.sort_by_key(|issue| std::cmp::Reverse(issue.severity));
    found
}

fn class_issue(table: &GroupTable, class: Class, now: Timestamp) -> Option<Issue> {
    let (code, severity) = match class {
        Class::NoQuorum => (IssueCode::NoQuorum, Severity::Critical),
        Class::LeaderDisputed => (IssueCode::LeaderDisputed, Severity::Critical),
        Class::NoLeader => (IssueCode::NoLeader, Severity::Critical),
        Class::Unknown => (IssueCode::LeaderUnknown, Severity::Warning),
        Class::ReducedTolerance => (IssueCode::MemberUnconfirmed, Severity::Warning),
        Class::Fault => (IssueCode::MemberFault, Severity::Warning),
        Class::Lagging => (IssueCode::MemberLagging, Severity::Warning),
        Class::Ok => return None,
    };
    let number = table.count(class);
    let names: Vec<&str> = table.some(class).take(MAX_NAMED_GROUPS).collect();
    let mut steps = vec![NextStep::manual(text::groups_hint(class))];
    steps.extend(matches!(class, Class::NoQuorum | Class::Unknown).then(text::recover_if_gone));
    let statement = Statement::new(text::groups_issue(class, number, &names), steps);
    let since = table.since(class).unwrap_or(now);
    (number > 0).then(|| Issue::new(code, None, since, severity, statement))
}

fn host_issue(host: &Host, now: Timestamp) -> Issue {
    let (code, why) = match &host.answer {
        Answer::InvalidResponse(why) => (IssueCode::MemberMisread, Some(why.as_str())),
        Answer::Denied(why) => (IssueCode::MemberDenied, Some(why.as_str())),
        Answer::Silent(why) => (IssueCode::MemberUnreachable, Some(why.as_str())),
        _ => (IssueCode::MemberUnreachable, None),
    };
    let member = Some(MemberId::from(host.id.as_ref()));
    let since = host.silent_since.unwrap_or(now);
    let statement = Statement::new(
        text::host_silent(&host.id, why),
        vec![NextStep::manual(text::host_hint())],
    );
    Issue::new(code, member, since, Severity::Warning, statement)
}
