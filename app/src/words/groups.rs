//! Text for the list of groups.

use quorate_model::{Class, HostState};

pub const GROUPS: &str = "Groups";
pub const GROUP: &str = "Group";
pub const HOSTS: &str = "Hosts";
pub const HOST: &str = "Host";
pub const STATE: &str = "State";
pub const LEADS: &str = "Leader of";
pub const VOTES: &str = "Voter in";
pub const LEARNS: &str = "Learner in";
pub const REPORTED_GROUPS: &str = "Groups";
pub const ADDRESS: &str = "Address";
pub const CLASS: &str = "State";
pub const LEADER: &str = "Leader";
pub const TERM: &str = "Term";
pub const VOTERS: &str = "Voters";
pub const LAG: &str = "Lag";
pub const ALL: &str = "All";
pub const FIND: &str = "Name or leader";
pub const SHOW: &str = "Search";
pub const MORE: &str = "Next page";
pub const FIRST: &str = "First page";
pub const NONE: &str = "No matching groups";
pub const NONE_HINT: &str = "Change or clear the filter.";
pub const BY_CLASS: &str = "Groups by state";
pub const PAGES: &str = "Pages of the list";
pub const OPEN: &str = "All groups";
pub const UPDATED_AT: &str = "Updated (UTC)";
pub const WHERE: &str = "Program of this group";
pub const UNKNOWN: &str = "unknown";

/// A class in one or two words.
#[must_use]
pub const fn class(class: Class) -> &'static str {
    match class {
        Class::NoQuorum => "No quorum",
        Class::LeaderDisputed => "Leader disputed",
        Class::NoLeader => "No leader",
        Class::Unknown => "Unknown",
        Class::ReducedTolerance => "Reduced tolerance",
        Class::Fault => "Fault",
        Class::Lagging => "Lagging",
        Class::Ok => "OK",
    }
}

#[must_use]
pub const fn host(state: HostState) -> &'static str {
    match state {
        HostState::Answering => "Responding",
        HostState::Unreachable => "Unreachable",
        HostState::InvalidResponse => "Unexpected response",
        HostState::Denied => "Access denied",
    }
}
