//! Programs that run many Raft groups: what each host reports about each group, the class of each
//! group, and a summary over all hosts.
//!
//! Reports count members and do not name them: the voters of a group are read only when somebody
//! opens that group. A class therefore depends on the number of voters, on who reports, and on the
//! leaders they name. A claim to lead counts by the same rule as everywhere: a majority of the
//! voters names it in its term.

use quorate_model::{Class, GroupRow, MemberId};

use crate::rules::observe::quorum::majority;

mod order;
mod summary;
mod table;

pub use summary::with_groups;
pub use table::{GroupEvent, GroupTable, Host, News, PollCoverage};

/// The current role of a replica in its group, as its host reports it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    Leader,
    /// Follower or candidate.
    Follower,
    Learner,
    Witness,
    /// It does not run, or is not a member.
    Absent,
}

impl Part {
    #[must_use]
    pub const fn votes(self) -> bool {
        matches!(self, Self::Leader | Self::Follower | Self::Witness)
    }
}

/// One host's report about one group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    pub part: Part,
    pub term: u64,
    /// The host that it names as leader.
    pub leader: Option<std::sync::Arc<str>>,
    pub claims: bool,
    /// It reports that it cannot continue.
    pub faulty: bool,
    pub voters: u32,
    pub learners: u32,
    /// The last index of its own log.
    pub last_index: Option<u64>,
}

/// A report with the host that sent it.
#[derive(Clone, Copy, Debug)]
pub struct HostReport<'a> {
    pub host: &'a str,
    /// The host answered in the newest poll; otherwise the report is cached.
    pub answers: bool,
    pub line: &'a Line,
}

/// The class and the leader of a group, by the reports about it. `lag` is the result of earlier
/// readings; from `lag_warn` entries on it is an issue.
#[must_use]
pub fn assess_group(
    group: &str,
    reports: &[HostReport<'_>],
    lag: Option<u64>,
    lag_warn: u64,
) -> GroupRow {
    let membership = newest(reports);
    let alive: Vec<&HostReport<'_>> = reports
        .iter()
        .filter(|report| report.answers && report.line.part.votes() && !report.line.faulty)
        .collect();
    let voters = membership
        .map(|line| line.voters)
        .filter(|voters| *voters > 0);
    let answering = count(alive.len()).min(voters.unwrap_or(u32::MAX));
    let (leading, leader) = find_leader(&alive, voters.unwrap_or(0));
    let class = match voters {
        None => Class::Unknown,
        Some(voters) if answering < majority(voters) => {
            class_without_majority(reports, voters, answering)
        }
        Some(_) if leading != Class::Ok => leading,
        Some(voters) if answering < voters => Class::ReducedTolerance,
        Some(_)
            if reports
                .iter()
                .any(|report| report.answers && report.line.faulty) =>
        {
            Class::Fault
        }
        Some(_) if lag.is_some_and(|lag| lag >= lag_warn) => Class::Lagging,
        Some(_) => Class::Ok,
    };
    let is_judged = class > Class::Unknown;
    GroupRow {
        group: group.to_owned(),
        class,
        leader: leader.filter(|_| is_judged).map(MemberId::from),
        term: alive.iter().map(|report| report.line.term).max(),
        voters,
        answering,
        learners: membership.map(|line| line.learners),
        lag: lag.filter(|_| is_judged),
        age_ms: None,
    }
}

/// The report whose number of voters is used: the one with the highest term, a leader's before
/// others. Reports of hosts that answer take precedence over cached ones.
fn newest<'a>(reports: &[HostReport<'a>]) -> Option<&'a Line> {
    let rank = |report: &&HostReport<'a>| (report.answers, report.line.term, report.line.claims);
    let with_voters = reports.iter().filter(|report| report.line.voters > 0);
    with_voters.max_by_key(rank).map(|report| report.line)
}

/// Fewer than a majority report. A voter is missing only if its host was polled and did not answer,
/// or reported that it cannot continue. A host that was never polled makes the state unknown.
fn class_without_majority(reports: &[HostReport<'_>], voters: u32, answering: u32) -> Class {
    let polled = count(
        reports
            .iter()
            .filter(|report| report.line.part != Part::Learner)
            .count(),
    );
    let never_polled = voters.saturating_sub(polled);
    if answering == 0 || answering + never_polled >= majority(voters) {
        Class::Unknown
    } else {
        Class::NoQuorum
    }
}

/// `Ok` with the leader, or the class that describes the issue.
fn find_leader<'a>(alive: &[&HostReport<'a>], voters: u32) -> (Class, Option<&'a str>) {
    let highest_term = alive.iter().map(|report| report.line.term).max();
    let newest: Vec<_> = alive
        .iter()
        .filter(|report| Some(report.line.term) == highest_term)
        .collect();
    let mut claims = newest.iter().filter(|report| report.line.claims);
    let first = claims.next();
    let second = claims.next();
    let names = |host: &str| {
        let naming_hosts = newest.iter().filter(|report| {
            let named = report.line.leader.as_deref();
            report.host == host || named == Some(host)
        });
        count(naming_hosts.count())
    };
    match (first, second) {
        (Some(_), Some(_)) => (Class::LeaderDisputed, None),
        (Some(claim), None) if names(claim.host) >= majority(voters) => {
            (Class::Ok, Some(claim.host))
        }
        (Some(claim), None) => {
            let other = newest.iter().any(|report| {
                let named = report.line.leader.as_deref();
                named.is_some_and(|named| named != claim.host)
            });
            let class = if other {
                Class::LeaderDisputed
            } else {
                Class::NoLeader
            };
            (class, None)
        }
        (None, _) => (Class::NoLeader, None),
    }
}

fn count(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests;
