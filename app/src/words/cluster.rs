//! Text for the cluster page.

pub use quorate_domain::text::first_sentence;
use quorate_domain::{permission::roles_with, text::member_state_label};
use quorate_model::{
    ClusterView, LeaderStatus, MemberState, MemberView, Permission, ReasonCode, StepRecord,
    StepState, Verb,
};

use super::figures::{count, duration, number};

pub const TOPOLOGY: &str = "Topology";
pub const BY_ROLE: &str = "Roles";
pub const BY_ZONE: &str = "Zones";
pub const TABLE_ONLY: &str = "Off";
pub const NO_ZONE: &str = "No zone";
pub const LAYOUT: &str = "Layout of the topology";

pub const MEMBERS: &str = "Members";
pub const MEMBER: &str = "Member";
pub const ROLE: &str = "Role";
pub const STATE: &str = "State";
pub const ZONE: &str = "Zone";
pub const LAG: &str = "Lag";
/// The time that the chart of a lag shows.
pub const LAG_SPAN: &str = "15 min";
pub const LAST_SEEN: &str = "Last seen";
pub const VERSION: &str = "Version";
pub const ACTIONS: &str = "Actions";
pub const ACTIONS_NEED_SCRIPTS: &str =
    "To change the cluster, enable JavaScript or use the command quorate ctl.";

pub const TOLERANCE: &str = "Failures tolerated";
pub const NOW: &str = "now";
pub const NOT_POLLED: &str = "Not polled yet.";
pub const ISSUES: &str = "Issues";
pub const OPEN_CHANGE: &str = "Open change";
pub const CHANGE_RUNS: &str = "A change is running.";
pub const REQUESTS: &str = "Requests/s";

pub const REPLACE: &str = "Replace…";
pub const HOW_TO_UNSEAL: &str = "How to unseal";
pub const HOW_TO_START: &str = "How to start the members";
pub const WHAT_TO_DO: &str = "What to do";

pub const POLICY: &str = "Policy";
pub const PROPOSAL: &str = "The policy proposes a plan.";
pub const PROPOSAL_WAITS: &str = "Nothing changes until a person starts it.";
pub const REVIEW_PLAN: &str = "Review plan";
pub const SHOW_PLAN: &str = "Show plan";
pub const POLICY_NOT_CHANGED: &str = "The policy was not changed";

// The four figures.
pub const LEADER: &str = "Leader";
pub const HIGHEST_LAG: &str = "Highest lag";
pub const LAST_SNAPSHOT: &str = "Last snapshot";
pub const ZONES: &str = "Zones";
pub const MAJORITY: &str = "Majority";
pub const NONE: &str = "None";
pub const NOT_KNOWN: &str = "Unknown";
pub const NO_OTHERS: &str = "no other members";
pub const NO_SNAPSHOT: &str = "Quorate has no good snapshot";
pub const ANY_ZONE_MAY_FAIL: &str = "tolerates the loss of any one";
pub const ZONE_LOSS: &str = "a loss would stop the cluster";
pub const PROMOTIONS_HELP: &str = "promote learners to tolerate a loss";
pub const NEEDED: &str = "voters needed for writes";

/// "for 3 d 4 h · term 41"
#[must_use]
pub fn leads(for_ms: Option<u64>, term: Option<u64>) -> String {
    let since = for_ms.map(|age| format!("for {}", duration(age)));
    let term = term.map(|term| format!("term {term}"));
    let parts: Vec<String> = since.into_iter().chain(term).collect();
    parts.join(" · ")
}

#[must_use]
pub fn warns_above(limit: u64) -> String {
    format!("warning above {}", number(limit))
}

/// "eu-1 is critical"
#[must_use]
pub fn critical(zones: &[String]) -> String {
    /// What fits into one line of a figure.
    const LONGEST: usize = 24;
    let verb = if zones.len() == 1 { "is" } else { "are each" };
    match zones.join(", ") {
        names if names.len() <= LONGEST => format!("{names} {verb} critical"),
        _ => format!("{} {verb} critical", zones.len()),
    }
}

/// "3 of 5"
#[must_use]
pub fn of(part: u32, all: u32) -> String {
    format!("{part} of {all}")
}

/// The time that a chart shows: "24 h", or less.
#[must_use]
pub fn span(milliseconds: u64) -> String {
    match milliseconds {
        86_400_000.. => "24 h".to_owned(),
        less => duration(less),
    }
}

pub const ID: &str = "ID";
pub const ADDRESS: &str = "Address";
pub const API_ADDRESS: &str = "API address";
pub const INSTANCE: &str = "Instance";
pub const WANTED_ROLE: &str = "Next role";
pub const TERM: &str = "Term";
pub const LAST_INDEX: &str = "Last index";
pub const APPLIED: &str = "Applied index";
pub const NAMES_LEADER: &str = "Reported leader";
pub const CLAIMS: &str = "claims to be the leader";
pub const READINESS: &str = "Readiness";
pub const READS: &str = "Can serve";
pub const RESTARTED: &str = "Restarted";
pub const NOBODY: &str = "none";
pub const UNKNOWN: &str = "unknown";

pub const NO_MEMBERS: &str = "Members unknown. No node has reported the membership yet.";

/// "OpenBao 2.7.2 · 5 voters, 2 learners in 3 zones"
#[must_use]
pub fn facts(view: &ClusterView) -> String {
    if let Some(groups) = &view.groups {
        let groups = count(u64::from(groups.total), "group", "groups");
        return format!("{} · {groups}", view.title);
    }
    let learners = view.members.iter().filter(|member| !member.votes()).count();
    let mut who = count(u64::from(view.quorum.voters), "voter", "voters");
    if learners > 0 {
        let learners = u64::try_from(learners).unwrap_or_default();
        who = format!("{who}, {}", count(learners, "learner", "learners"));
    }
    match view.zones.len() {
        0 | 1 => format!("{} · {who}", view.title),
        zones => format!("{} · {who} in {zones} zones", view.title),
    }
}

/// Below the name of a zone. Empty without a quorum, and for the members without a zone.
#[must_use]
pub fn zone_loss(view: &ClusterView, name: Option<&str>) -> String {
    let text = match view
        .zones
        .iter()
        .find(|zone| Some(zone.name.as_str()) == name)
    {
        Some(zone) if zone.survives_loss => "Loss tolerated",
        Some(zone) if zone.survives_loss_after_promotions => "Tolerated after promotions",
        Some(_) if view.quorum.holds() => "Critical",
        _ => "",
    };
    text.to_owned()
}

/// Empty if the backend reports none.
#[must_use]
pub fn round_trips(view: &ClusterView) -> String {
    let times = view.round_trip_text.as_ref();
    times.map_or_else(String::new, |times| format!("Round-trip time: {times}"))
}

/// "updated 14:02:52 UTC"
#[must_use]
pub fn updated_at(clock: &str) -> String {
    format!("updated {clock} UTC")
}

/// The state of a member on its card, with its lag or the time without a response.
#[must_use]
pub fn card_state(member: &MemberView, leads: bool, age_ms: Option<u64>) -> String {
    match (member.state, member.lag, age_ms) {
        _ if member.maintenance.is_some() => super::IN_MAINTENANCE.to_owned(),
        (MemberState::InStep, ..) if leads => match member.applied_index {
            Some(index) => format!("Index {}", number(index)),
            None => member_state_label(member.state).to_owned(),
        },
        (MemberState::CatchingUp, Some(lag), _) => format!("Lag {}", number(lag)),
        (MemberState::Unreachable, _, Some(age)) => format!("No response for {}", duration(age)),
        (state, ..) => member_state_label(state).to_owned(),
    }
}

/// The label of a disabled button: "Promote: lag too high".
#[must_use]
pub fn disabled(label: &str, why: &str) -> String {
    format!("{label}: {why}")
}

/// The label of a button that needs a missing role.
#[must_use]
pub fn needs(permission: Permission) -> String {
    let role = roles_with(permission).first().map(|role| role.as_str());
    format!("needs {}", role.unwrap_or_default())
}

/// The label of an action on one member.
#[must_use]
pub const fn member_verb(verb: Verb, leads: bool) -> &'static str {
    match (verb, leads) {
        (Verb::Transfer, false) => "Make leader",
        _ => super::verb(verb),
    }
}

/// For a button that the grant of another Quorate disables.
pub const LOCKED_BY_OTHER: &str = "locked";

/// A reason in two or three words, for a button.
#[must_use]
pub const fn reason(code: ReasonCode) -> &'static str {
    match code {
        ReasonCode::ReadOnly => "read-only",
        ReasonCode::NotSupported => "not supported",
        ReasonCode::NotPolledYet => "not polled yet",
        ReasonCode::PollTooOld => "status too old",
        ReasonCode::NoAgreedLeader => "no leader",
        ReasonCode::NoQuorum => "no quorum",
        ReasonCode::ChangeRunning => "change running",
        ReasonCode::PlanRunning => "plan running",
        ReasonCode::InMaintenance => "maintenance",
        ReasonCode::JointConfiguration => "joint configuration",
        ReasonCode::ViewsDiffer => "members disagree",
        ReasonCode::MemberUnknown => "not a member",
        ReasonCode::MemberUnconfirmed => "not confirmed",
        ReasonCode::AlreadyMember => "already a member",
        ReasonCode::AlreadyVoter => "already a voter",
        ReasonCode::AlreadyLearner => "already a learner",
        ReasonCode::IsLeader => "is the leader",
        ReasonCode::LastVoter => "last voter",
        ReasonCode::QuorumWouldBeLost => "would lose quorum",
        ReasonCode::MemberNotSeen | ReasonCode::TargetNotSeen => "no response",
        ReasonCode::TooFarBehind | ReasonCode::TargetLagging => "lag too high",
        ReasonCode::LagUnknown => "lag unknown",
        ReasonCode::RoleChangePending => "change pending",
        ReasonCode::TargetIsLeader => "already the leader",
        ReasonCode::TargetNotVoter => "not a voter",
        ReasonCode::TargetNotNamed => "no target",
        ReasonCode::TargetCannotBeChosen => "target not selectable",
        ReasonCode::TargetJustRestarted => "just restarted",
        ReasonCode::NoOtherVoter => "no other voter",
        ReasonCode::IdNotGiven => "ID missing",
        _ => "refused",
    }
}

/// The position of a running change: "step 2 of 3: wait until …".
#[must_use]
pub fn progress(steps: &[StepRecord], waiting_for: Option<&str>) -> String {
    let mut open = steps.iter().enumerate();
    let Some((at, step)) =
        open.find(|(_, step)| matches!(step.state, StepState::Running | StepState::Pending))
    else {
        return String::new();
    };
    let doing = waiting_for.map_or_else(|| format!("{} {}", step.lead, step.rest), str::to_owned);
    format!("Step {} of {}: {doing}", at + 1, steps.len())
}

/// The text in place of the leader's name.
#[must_use]
pub const fn no_leader(status: LeaderStatus) -> &'static str {
    match status {
        LeaderStatus::Disputed => "Disputed",
        LeaderStatus::None => NONE,
        LeaderStatus::Agreed | LeaderStatus::Unknown => NOT_KNOWN,
    }
}

/// On the axis of the chart of tolerated failures.
#[must_use]
pub fn level(tolerates: i64) -> String {
    match tolerates {
        0.. => tolerates.to_string(),
        _ => "✕".to_owned(),
    }
}

/// "2 failures", "1 failure", "no quorum"
#[must_use]
pub fn failures(tolerates: i64) -> String {
    match u64::try_from(tolerates) {
        Ok(failures) => count(failures, "failure", "failures"),
        Err(_) => "no quorum".to_owned(),
    }
}

/// The chart in words.
#[must_use]
pub fn tolerance_label(least: i64, most: i64, now: i64) -> String {
    format!(
        "Failures tolerated: {} now, at least {}, at most {} in the time shown.",
        failures(now),
        failures(least),
        failures(most)
    )
}

/// On a card while the leader is disputed: the leader that this member reports.
#[must_use]
pub fn names(leader: &str) -> String {
    format!("reports {leader}")
}

/// The label of a row's menu.
#[must_use]
pub fn more_for(name: &str) -> String {
    format!("More actions for {name}")
}

/// The label of a link to a member's details.
#[must_use]
pub fn details_of(name: &str) -> String {
    format!("Show {name}")
}
