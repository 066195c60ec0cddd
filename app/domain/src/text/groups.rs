//! Texts for programs with many groups.

use quorate_model::Class;

/// "200 groups on 3 hosts. All groups have a leader and all their voters.", or the number of groups per
/// issue. `wrong` lists the classes that occur, the most urgent first.
#[must_use]
pub fn groups_sentence(total: u32, hosts: u32, answering: u32, wrong: &[(Class, u32)]) -> String {
    if answering == 0 {
        return match hosts {
            0 | 1 => "No host responds. The state of its groups is unknown.".to_owned(),
            hosts => {
                format!("None of {hosts} hosts responds. The state of their groups is unknown.")
            }
        };
    }
    let groups = counted(total, "group");
    let place = if answering == hosts {
        format!("{groups} on {}", counted(hosts, "host"))
    } else {
        let verb = if answering == 1 {
            "responds"
        } else {
            "respond"
        };
        format!("{groups}; {answering} of {} {verb}", counted(hosts, "host"))
    };
    if wrong.is_empty() {
        return format!("{place}. All groups have a leader and all their voters.");
    }
    let wrong: Vec<String> = wrong
        .iter()
        .map(|(class, number)| format!("{number} {}", group_class(*class)))
        .collect();
    format!("{place}: {}.", wrong.join(", "))
}

/// The description of a class, after a number.
#[must_use]
pub const fn group_class(class: Class) -> &'static str {
    match class {
        Class::NoQuorum => "without quorum",
        Class::LeaderDisputed => "with a disputed leader",
        Class::NoLeader => "without a leader",
        Class::Unknown => "in an unknown state",
        Class::ReducedTolerance => "with reduced tolerance",
        Class::Fault => "with a stopped replica",
        Class::Lagging => "lagging",
        Class::Ok => "healthy",
    }
}

/// "3 groups without a leader: group-2, group-7, group-9."
#[must_use]
pub fn groups_issue(class: Class, number: u32, names: &[&str]) -> String {
    let groups = counted(number, "group");
    let more = if u32::try_from(names.len()).is_ok_and(|named| named < number) {
        ", …"
    } else {
        ""
    };
    format!(
        "{groups} {}: {}{more}.",
        group_class(class),
        names.join(", ")
    )
}

/// What to do about groups of a class.
#[must_use]
pub const fn groups_hint(class: Class) -> &'static str {
    match class {
        Class::NoQuorum => {
            "Start the hosts of these groups until each group has a majority of its voters."
        }
        Class::LeaderDisputed | Class::Fault | Class::Lagging => {
            "Open one of these groups. Its page shows the next steps."
        }
        Class::NoLeader => "Check that the hosts of these groups can reach each other.",
        Class::Unknown => {
            "Start the hosts that do not respond, or restore the network connection to them."
        }
        Class::ReducedTolerance => {
            "Restore the missing replicas before you make any other change. The page of each group shows how."
        }
        Class::Ok => "",
    }
}

/// A host whose current state is unknown.
#[must_use]
pub fn host_silent(host: &str, why: Option<&str>) -> String {
    let why = why.unwrap_or("it has not been polled yet");
    format!("{host} does not report its groups: {why}.")
}

/// What to do about it.
#[must_use]
pub const fn host_hint() -> &'static str {
    "Start the host, or restore the network connection to it."
}

/// "4 voters. Before: 3 voters and 1 learner.": for a group whose members are not known by
/// name. Each pair is (voters, learners).
#[must_use]
pub fn group_members(now: &str, before: &str) -> String {
    format!("{now}. Before: {before}.")
}

pub(crate) fn member_counts(voters: u32, learners: u32) -> String {
    let voters = counted(voters, "voter");
    if learners == 0 {
        return voters;
    }
    format!("{voters} and {}", counted(learners, "learner"))
}

fn counted(number: u32, what: &str) -> String {
    let end = if number == 1 { "" } else { "s" };
    format!("{number} {what}{end}")
}
