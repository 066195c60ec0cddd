//! Text for the panel of a member. It explains what the rules have decided, and decides nothing.

use quorate_domain::{lag::is_growing, text::member_state_label};
use quorate_model::{
    ClusterView, Evidence, Issue, IssueCode, MemberState, MemberView, Timestamp, figures::entries,
};

use super::figures::{ago, duration, number};
use crate::components::tags::Tone;

pub const CLOSE: &str = "Close";
pub const LAG: &str = "Lag";
pub const DISK_SYNC: &str = "Disk sync";
pub const CONTACT_AGE: &str = "Leader contact";
pub const STORE_SIZE: &str = "Database size";
pub const NO_DATA: &str = "no data";
pub const NO_CHARTS: &str = "It has reported no figures in the last 15 minutes.";
pub const NO_ACTIVITY: &str = "No recent activity.";
pub const NOT_LOADED: &str = "Cannot load the charts and the activity. Quorate tries again.";
pub const WHERE: &str = "Where it runs";
pub const HOST: &str = "Host";
pub const CERTIFICATE: &str = "Certificate";
pub const IDENTIFIERS: &str = "Addresses, ID and indexes";

#[must_use]
pub fn peak(value: &str) -> String {
    format!("peak {value}")
}

#[must_use]
pub fn chart(title: &str, span: &str, current: &str, peak: &str, missing_ms: u64) -> String {
    let known = format!("{title} in the last {span}: {current} now, {peak}.");
    match missing_ms {
        0 => known,
        _ => format!("{known} No data for {}.", duration(missing_ms)),
    }
}

#[must_use]
pub fn certificate(expires: Timestamp, now: Timestamp) -> String {
    if expires > now {
        format!("valid for {}", duration(expires.since(now)))
    } else {
        format!("expired {}", ago(now.since(expires)))
    }
}

/// Its state, and what matters most besides.
#[must_use]
pub fn sentence(view: &ClusterView, member: &MemberView) -> (String, String) {
    let state = match (member.state, member.lag, member.age_ms) {
        (MemberState::InStep, ..) if view.is_led_by(&member.id) => "Leads the cluster.".to_owned(),
        (MemberState::CatchingUp, Some(lag), _) if is_growing(&member.lag_history, Some(lag)) => {
            format!("Lag: {}, and growing.", entries(lag))
        }
        (MemberState::CatchingUp, Some(lag), _) => format!("Lag: {}.", entries(lag)),
        (MemberState::Unreachable, ..)
            if view
                .issue_about(IssueCode::MemberFault, &member.id)
                .is_some() =>
        {
            "Its Raft has stopped.".to_owned()
        }
        (MemberState::Unreachable, _, Some(age)) => format!("Unreachable for {}.", duration(age)),
        (MemberState::Unknown, ..) => "Its state is unknown.".to_owned(),
        (state, ..) => format!("{}.", member_state_label(state)),
    };
    let rest = match further_issues(view, member).next() {
        Some(issue) => issue.text.clone(),
        None if member.maintenance.is_some() => "It is in maintenance.".to_owned(),
        None => String::new(),
    };
    (state, rest)
}

/// Its issues without those that only repeat its state, most urgent first.
fn further_issues<'a>(
    view: &'a ClusterView,
    member: &'a MemberView,
) -> impl Iterator<Item = &'a Issue> {
    view.issues.iter().filter(|issue| {
        issue.member.as_ref() == Some(&member.id)
            && !matches!(
                issue.code,
                IssueCode::MemberUnreachable
                    | IssueCode::MemberSealed
                    | IssueCode::MemberStarting
                    | IssueCode::MemberFault
                    | IssueCode::MemberLagging
                    | IssueCode::MemberNotReplicating
                    | IssueCode::InMaintenance
            )
    })
}

#[must_use]
pub fn evidence_title(member: &MemberView) -> &'static str {
    match (member.votes(), member.participation.counts) {
        (true, true) => "Why it counts as a voter",
        (true, false) => "Why it does not count as a voter",
        (false, true) => "Why it counts as replicating",
        (false, false) => "Why it does not count as replicating",
    }
}

/// The symbol of a line of evidence, and its name.
#[must_use]
pub const fn mark(tone: Tone) -> (&'static str, &'static str) {
    match tone {
        Tone::Ok => ("✓", "Good"),
        Tone::Warn => ("!", "Warning"),
        Tone::Bad => ("×", "Problem"),
        Tone::Plain => ("–", "Note"),
    }
}

/// What Quorate sees, what the member reports, and what the leader reports.
#[must_use]
pub fn evidence(view: &ClusterView, member: &MemberView) -> Vec<(Tone, String)> {
    let mut lines = Vec::new();
    if member.answering {
        lines.push((Tone::Ok, "It responds to Quorate.".to_owned()));
    }
    lines.push(participation(view, member));
    if !view.is_led_by(&member.id) {
        lines.extend(contact(member));
        lines.extend(lag(view, member));
    }
    // The sentence has the first one.
    let issues = further_issues(view, member).skip(1);
    lines.extend(issues.map(|issue| (Tone::of_severity(issue.severity), issue.text.clone())));
    lines
}

fn participation(view: &ClusterView, member: &MemberView) -> (Tone, String) {
    let tone = Tone::of_member(member.state, member.maintenance.is_some());
    let (tone, text) = match (member.participation.evidence, &view.leader.member) {
        (Some(Evidence::Leads), _) => (
            Tone::Ok,
            "It claims leadership, and a majority confirms it.",
        ),
        (Some(Evidence::FollowsLeader | Evidence::LeaderContact), Some(leader)) => {
            return (
                Tone::Ok,
                format!("It follows the leader, {}.", view.label_of(leader)),
            );
        }
        (_, None) if member.answering => (Tone::Warn, "The cluster has no confirmed leader."),
        _ if member.participation.counts => (
            Tone::Warn,
            "It does not follow the leader at this moment, which an election can explain.",
        ),
        _ => match (member.state_text.as_deref(), member.state) {
            (Some(cause), _) => (tone, cause),
            (None, MemberState::Sealed) => (tone, "Its Raft does not run until it is unsealed."),
            (None, MemberState::NotStarted) => (tone, "It has not joined the cluster yet."),
            (None, _) => (tone, "Nothing shows yet that the leader replicates to it."),
        },
    };
    (tone, super::sentence(text))
}

fn contact(member: &MemberView) -> Option<(Tone, String)> {
    if member.is_lost {
        let tone = Tone::of_member(MemberState::Unreachable, member.maintenance.is_some());
        return Some((
            tone,
            "The leader reports that it has lost contact.".to_owned(),
        ));
    }
    let age = ago(member.last_contact_ms?);
    let tone = if member.takes_part() {
        Tone::Ok
    } else {
        Tone::Plain
    };
    Some((tone, format!("Its last contact with the leader was {age}.")))
}

fn lag(view: &ClusterView, member: &MemberView) -> Option<(Tone, String)> {
    if !member.takes_part() {
        let index = number(member.last_index.or(member.applied_index)?);
        return Some((Tone::Plain, format!("Its last known index is {index}.")));
    }
    let limit = entries(view.thresholds.lag_warn);
    member.lag.map(|_| match member.state {
        MemberState::CatchingUp => (
            Tone::Warn,
            format!("Its lag has exceeded the limit of {limit}."),
        ),
        _ => (Tone::Ok, format!("Its lag is within the limit of {limit}.")),
    })
}
