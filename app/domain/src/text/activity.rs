//! Events and periods in words.

use quorate_model::{
    ActivityItem, ActivityTone as Tone, ChangeState, ClusterView, Event, EventCause, EventKind,
    IssueCode, LaneState, MemberId, PlanState, Severity,
};

use super::{duration, listed, number};

const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;

/// The tone, the title and the parts of the detail line.
type Words = (Tone, String, Vec<String>);

#[must_use]
pub fn activity_item(event: &Event) -> ActivityItem {
    let (mut tone, title, mut details) = words(event);
    if event.what.is_planned_issue() {
        tone = Tone::Planned;
        details.insert(0, "Planned".to_owned());
    }
    let details = details.iter().map(|detail| clause(detail));
    let details: Vec<&str> = details.filter(|detail| !detail.is_empty()).collect();
    ActivityItem {
        id: event.id,
        at: event.at,
        cluster: Some(event.cluster.clone()).filter(|cluster| !cluster.as_str().is_empty()),
        kind: event.what.activity_kind(),
        tone,
        title,
        detail: details.join(" · "),
        change: match &event.what {
            EventKind::Change { id, .. } => Some(id.clone()),
            _ => None,
        },
        plan: event.context.plan.clone(),
    }
}

fn words(event: &Event) -> Words {
    let cluster = match event.cluster.as_str() {
        "" => "Quorate",
        name => name,
    };
    let member_name = event.context.member_name.as_deref();
    let name = |id: &MemberId| member_name.map_or_else(|| id.to_string(), str::to_owned);
    match &event.what {
        EventKind::LeaderAgreed { member, term } => (
            Tone::Neutral,
            format!("{} became leader of {cluster}", name(member)),
            term.iter().map(|term| format!("Term {term}")).collect(),
        ),
        EventKind::LeaderFound { member, term } => (
            Tone::Neutral,
            format!("Quorate found {} as leader of {cluster}", name(member)),
            term.iter().map(|term| format!("Term {term}")).collect(),
        ),
        EventKind::LeaderLost { member } => (
            Tone::Warning,
            format!("{cluster} lost its leader {}", name(member)),
            Vec::new(),
        ),
        EventKind::QuorumLost { text } => (
            Tone::Critical,
            format!("{cluster} lost its quorum"),
            vec![text.clone()],
        ),
        EventKind::QuorumRegained { lasted_ms } => (
            Tone::Ok,
            format!("{cluster} has its quorum again"),
            vec![format!("No quorum for {}", duration(*lasted_ms))],
        ),
        EventKind::IssueRaised {
            code: IssueCode::MaintenanceOverdue,
            member: Some(member),
            ..
        } => (
            Tone::Warning,
            format!(
                "The maintenance of {} in {cluster} is overdue",
                name(member)
            ),
            Vec::new(),
        ),
        EventKind::IssueRaised { severity, text, .. } => {
            let tone = match severity {
                Severity::Info => Tone::Neutral,
                Severity::Warning => Tone::Warning,
                Severity::Critical => Tone::Critical,
            };
            statement(tone, cluster, text)
        }
        EventKind::IssueCleared {
            code,
            text,
            lasted_ms,
            ..
        } => issue_ended(cluster, *code, member_name, text, *lasted_ms),
        EventKind::MembershipChanged { text, .. } | EventKind::Policy { text } => {
            statement(Tone::Neutral, cluster, text)
        }
        EventKind::Change {
            state,
            title,
            outcome,
            cause,
            ..
        } => change(*state, title, outcome.as_deref(), cause),
        EventKind::Plan {
            title,
            state,
            was_paused,
            outcome,
            cause,
            lasted_ms,
            ..
        } => {
            let (tone, what) = plan_state(*state, *was_paused, *lasted_ms);
            // Also after a success: only the outcome names the steps that were skipped.
            let details = outcome.iter().cloned().chain(cause_parts(cause)).collect();
            let title = title
                .strip_suffix(&format!(" in {cluster}"))
                .unwrap_or(title.as_str());
            (tone, format!("Plan “{title}” of {cluster} {what}"), details)
        }
        EventKind::MaintenanceStarted {
            members,
            expected_ms,
            cause,
        } => {
            let expected = format!("Expected to take {}", duration(*expected_ms));
            (
                Tone::Planned,
                format!("Maintenance of {} in {cluster} started", listed(members)),
                std::iter::once(expected)
                    .chain(cause_parts(cause))
                    .collect(),
            )
        }
        EventKind::MaintenanceEnded {
            members,
            lasted_ms,
            outcome,
        } => {
            let members = listed(members);
            let lasted = duration(*lasted_ms);
            (
                Tone::Planned,
                format!("Maintenance of {members} in {cluster} ended after {lasted}"),
                outcome.iter().cloned().collect(),
            )
        }
        EventKind::Notified {
            receiver,
            started,
            more,
            ended,
        } => (
            Tone::Neutral,
            format!("{receiver} was notified about {cluster}"),
            notified(started, *more, *ended),
        ),
        EventKind::Started { version, gap_ms } => {
            let gap = gap_ms.map(|gap| format!("Nothing was watched for {}", duration(gap)));
            let details = gap.into_iter().chain([format!("Version {version}")]);
            (
                Tone::Neutral,
                "Quorate started".to_owned(),
                details.collect(),
            )
        }
        EventKind::Stopped { is_orderly: true } => {
            (Tone::Neutral, "Quorate stopped".to_owned(), Vec::new())
        }
        EventKind::Stopped { is_orderly: false } => (
            Tone::Warning,
            "Quorate stopped unexpectedly".to_owned(),
            vec!["It was last known to run at this time".to_owned()],
        ),
    }
}

fn clause(text: &str) -> &str {
    text.trim().trim_end_matches('.')
}

/// The first sentence without its full stop, and the rest.
fn split(text: &str) -> (&str, &str) {
    let (first, rest) = text.split_once(". ").unwrap_or((text, ""));
    (clause(first), rest)
}

fn statement(tone: Tone, cluster: &str, text: &str) -> Words {
    let (first, rest) = split(text);
    (tone, format!("{cluster}: {first}"), vec![rest.to_owned()])
}

fn cause_parts(cause: &EventCause) -> Vec<String> {
    let ticket = cause.ticket.clone().unwrap_or_default();
    vec![cause.actor.clone(), cause.reason.clone(), ticket]
}

/// Other issues may end because a worse one replaces them, so their end claims nothing.
fn issue_ended(
    cluster: &str,
    code: IssueCode,
    member_name: Option<&str>,
    text: &str,
    lasted_ms: u64,
) -> Words {
    let lasted = duration(lasted_ms);
    let (title, detail) = match (code, member_name) {
        (IssueCode::MemberUnreachable, Some(name)) => (
            format!("{name} in {cluster} responds again"),
            format!("Unreachable for {lasted}"),
        ),
        (IssueCode::NobodyAnswers, _) => (
            format!("{cluster} responds again"),
            format!("Unreachable for {lasted}"),
        ),
        (IssueCode::ToleranceNone, _) => (
            format!("{cluster} tolerates a failure again"),
            format!("No failure tolerated for {lasted}"),
        ),
        (IssueCode::MaintenanceOverdue, _) => (
            format!("A maintenance in {cluster} is no longer overdue"),
            format!("Overdue for {lasted}"),
        ),
        _ => (
            format!("No longer reported in {cluster}: “{}”", split(text).0),
            format!("Lasted {lasted}"),
        ),
    };
    (Tone::Ok, title, vec![detail])
}

fn change(state: ChangeState, title: &str, outcome: Option<&str>, cause: &EventCause) -> Words {
    let (tone, what) = match state {
        ChangeState::AwaitingApproval => (Tone::Neutral, "waits for approval"),
        ChangeState::Queued => (Tone::Neutral, "is about to start"),
        ChangeState::Running => (Tone::Neutral, "started"),
        ChangeState::Succeeded => (Tone::Ok, "succeeded"),
        ChangeState::Failed => (Tone::Critical, "failed"),
        ChangeState::Unknown => (Tone::Warning, "has an unknown result"),
        ChangeState::Cancelled => (Tone::Neutral, "was cancelled"),
        ChangeState::Denied => (Tone::Warning, "was denied"),
        ChangeState::Expired => (Tone::Neutral, "expired"),
    };
    let mut details = cause_parts(cause);
    let title = match in_past_tense(title).filter(|_| state == ChangeState::Succeeded) {
        Some(done) => {
            details.retain(|detail| *detail != cause.actor);
            format!("{} {done}", cause.actor)
        }
        None => format!("“{title}” {what}"),
    };
    let outcome = outcome.map(str::to_owned);
    (tone, title, outcome.into_iter().chain(details).collect())
}

/// "promoted n5 to voter" for "Promote n5 to voter".
fn in_past_tense(title: &str) -> Option<String> {
    const VERBS: [(&str, &str); 11] = [
        ("Add", "added"),
        ("Promote", "promoted"),
        ("Demote", "demoted"),
        ("Remove", "removed"),
        ("Transfer", "transferred"),
        ("Take", "took"),
        ("Defragment", "defragmented"),
        ("Check", "checked"),
        ("Compact", "compacted"),
        ("Disarm", "disarmed"),
        ("Accept", "accepted"),
    ];
    let (first, rest) = title.split_once(' ')?;
    let (_, past) = VERBS.iter().find(|(verb, _)| *verb == first)?;
    Some(format!("{past} {rest}"))
}

fn plan_state(state: PlanState, was_paused: bool, lasted_ms: u64) -> (Tone, String) {
    let (tone, what) = match state {
        PlanState::Proposed => (Tone::Neutral, "was proposed"),
        PlanState::AwaitingApproval => (Tone::Neutral, "waits for approval"),
        PlanState::Running | PlanState::Waiting if was_paused => (Tone::Planned, "was resumed"),
        PlanState::Running | PlanState::Waiting => (Tone::Planned, "started"),
        PlanState::Paused => (Tone::Warning, "was paused"),
        PlanState::Stopped => (Tone::Critical, "stopped"),
        PlanState::Denied => (Tone::Neutral, "was denied"),
        PlanState::Cancelled => (Tone::Neutral, "was cancelled"),
        PlanState::Succeeded => {
            return (
                Tone::Planned,
                format!("finished in {}", duration(lasted_ms)),
            );
        }
    };
    (tone, what.to_owned())
}

fn notified(started: &[String], more: u64, ended: u64) -> Vec<String> {
    let mut parts: Vec<String> = started
        .iter()
        .map(|text| split(text).0.to_owned())
        .collect();
    if more > 0 {
        parts.push(format!("{more} more"));
    }
    match ended {
        0 => {}
        1 => parts.push("1 issue ended".to_owned()),
        _ => parts.push(format!("{ended} issues ended")),
    }
    parts
}

/// Why a cluster has no quorum, as far as one line can say.
#[must_use]
pub fn quorum_loss(view: &ClusterView) -> String {
    let silent = view
        .members
        .iter()
        .filter(|member| member.votes() && !member.answering);
    let names: Vec<&str> = silent.map(|member| member.label()).collect();
    match names.as_slice() {
        [] => view.sentence.clone(),
        [only] => format!("{only} is unavailable"),
        several => format!("{} are unavailable", listed(several)),
    }
}

#[must_use]
pub const fn lane_state(state: LaneState) -> &'static str {
    match state {
        LaneState::NotWatched => "Not watched",
        LaneState::Healthy => "Healthy",
        LaneState::Maintenance => "Maintenance",
        LaneState::NoFailureTolerated => "No failure tolerated",
        LaneState::Unreachable => "Unreachable",
        LaneState::NoQuorum => "No quorum",
    }
}

pub(crate) fn merged_lane(count: usize, are_others: bool) -> String {
    let other = if are_others { " other" } else { "" };
    format!("{count}{other} clusters")
}

/// `last_ms`: the length of a period that ends now.
pub(crate) fn activity_period(last_ms: Option<u64>) -> String {
    // The caller has read the clock a moment earlier.
    let rounded = last_ms.map(|ms| ms.saturating_add(30_000) / 60_000 * 60_000);
    match rounded {
        None | Some(0) => "in this period".to_owned(),
        Some(HOUR_MS) => "in the last hour".to_owned(),
        Some(ms) if ms > DAY_MS && ms.is_multiple_of(DAY_MS) => {
            format!("in the last {} days", ms / DAY_MS)
        }
        Some(ms) if ms.is_multiple_of(HOUR_MS) => format!("in the last {} hours", ms / HOUR_MS),
        Some(ms) => format!("in the last {}", duration(ms)),
    }
}

/// The sentence about a period, in two parts. `count` clusters were in the `worst` state, one of them
/// for `longest_ms`; no cluster was watched for `gap_ms`.
pub(crate) fn period_sentence(
    worst: LaneState,
    count: usize,
    longest_ms: u64,
    gap_ms: u64,
    period: &str,
) -> (String, String) {
    let (one, several) = match worst {
        LaneState::NoQuorum => ("lost its quorum", "lost their quorum"),
        LaneState::Unreachable => ("was unreachable", "were unreachable"),
        LaneState::NoFailureTolerated => ("tolerated no failure", "tolerated no failure"),
        LaneState::NotWatched => {
            return (format!("No cluster was watched {period}."), String::new());
        }
        LaneState::Healthy | LaneState::Maintenance => {
            let gap = match gap_ms {
                0 => String::new(),
                _ => format!("Quorate did not watch for {}.", duration(gap_ms)),
            };
            return (format!("No cluster lost its quorum {period}."), gap);
        }
    };
    let longest = duration(longest_ms);
    if count == 1 {
        return (
            format!("One cluster {one} {period},"),
            format!("for {longest}."),
        );
    }
    let mut count = number(u64::try_from(count).unwrap_or(u64::MAX));
    if let Some(first) = count.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    (
        format!("{count} clusters {several} {period},"),
        format!("for up to {longest}."),
    )
}
