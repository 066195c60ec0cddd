//! Events of groups that nobody watches.
#![allow(clippy::unwrap_used, clippy::panic)]

use quorate_model::{EventKind, MemberId, Term};

use super::*;
use crate::{groups::PollCoverage, rules::observe::groups::GroupEvent};

const ALL: usize = usize::MAX;

/// All hosts report for this group who leads in which term, and how many members vote.
fn led(table: &mut GroupTable, group: &str, leader: &str, term: u64, second: i64) {
    let report_of = |host: &str| {
        let part = if host == leader {
            Part::Leader
        } else {
            Part::Follower
        };
        Line {
            term,
            ..line(part, Some(leader))
        }
    };
    for host in ["a", "b", "c"] {
        table.hear(host, "1", at(second), changed(group, report_of(host)));
    }
    table.settle(PollCoverage::Partial, at(second));
}

fn events(table: &mut GroupTable, second: i64) -> Vec<GroupEvent> {
    table.happened(ALL, |_| false, at(second))
}

fn agreed(group: &str, second: i64, member: &str, term: u64) -> GroupEvent {
    let member = MemberId::from(member);
    let term = Some(Term(term));
    let what = EventKind::LeaderAgreed { member, term };
    GroupEvent {
        group: Arc::from(group),
        at: at(second),
        kind: what,
    }
}

#[test]
fn election_creates_one_event_after_first_leader() {
    let mut table = table(3);
    assert!(events(&mut table, 1).is_empty(), "as they were found");
    led(&mut table, "g00001", "b", 4, 2);
    assert_eq!(events(&mut table, 2), [agreed("g00001", 2, "b", 4)]);
    assert!(events(&mut table, 3).is_empty(), "once");
    led(&mut table, "g00001", "b", 5, 4);
    let again = events(&mut table, 4);
    assert_eq!(again, [agreed("g00001", 4, "b", 5)], "a new term");
    led(&mut table, "g00007", "c", 9, 5);
    assert!(events(&mut table, 5).is_empty(), "found just now");
}

#[test]
fn leader_loss_needs_time_and_answering_hosts() {
    let mut table = table(1);
    let silent = || Answer::Silent("refused".to_owned());
    table.miss("a", "1", at(10), silent());
    table.settle(PollCoverage::Partial, at(10));
    assert_eq!(table.row("g00000").unwrap().class, Class::NoLeader);
    assert!(events(&mut table, 14).is_empty());
    // The answer was only late.
    table.hear("a", "1", at(14), News::default());
    table.settle(PollCoverage::Partial, at(14));
    table.miss("a", "1", at(20), silent());
    table.settle(PollCoverage::Partial, at(20));
    assert!(
        events(&mut table, 24).is_empty(),
        "counted from the new loss"
    );
    let member = MemberId::from("a");
    let lost = EventKind::LeaderLost { member };
    let expected = GroupEvent {
        group: Arc::from("g00000"),
        at: at(20),
        kind: lost,
    };
    assert_eq!(events(&mut table, 25), [expected]);
    assert!(events(&mut table, 99).is_empty(), "once");
    led(&mut table, "g00000", "b", 4, 100);
    assert_eq!(events(&mut table, 100), [agreed("g00000", 100, "b", 4)]);

    for host in ["a", "b", "c"] {
        table.miss(host, "1", at(110), silent());
    }
    table.settle(PollCoverage::Partial, at(110));
    assert_eq!(table.row("g00000").unwrap().class, Class::Unknown);
    assert!(events(&mut table, 200).is_empty(), "who leads is not known");
}

#[test]
fn membership_event_uses_leaders_count() {
    let mut table = table(2);
    let with = |line: Line, voters, learners| Line {
        voters,
        learners,
        ..line
    };
    let learns = changed("g00001", with(leads(), 3, 1));
    table.hear("a", "1", at(2), learns);
    table.settle(PollCoverage::Partial, at(2));
    table.hear("a", "1", at(3), changed("g00001", with(leads(), 4, 0)));
    // The others do not know of it yet.
    table.hear("b", "1", at(3), changed("g00001", follows()));
    table.settle(PollCoverage::Partial, at(3));
    let found = events(&mut table, 3);
    let [
        GroupEvent {
            group,
            kind: EventKind::MembershipChanged { text, .. },
            ..
        },
    ] = found.as_slice()
    else {
        panic!("{found:?}");
    };
    assert_eq!(group.as_ref(), "g00001");
    assert_eq!(text, "4 voters. Before: 3 voters.");
    table.hear("a", "1", at(4), changed("g00001", with(leads(), 1, 2)));
    table.settle(PollCoverage::Partial, at(4));
    let found = events(&mut table, 4);
    assert!(
        matches!(found.as_slice(), [GroupEvent { kind: EventKind::MembershipChanged { text, .. }, .. }]
            if text == "1 voter and 2 learners. Before: 4 voters."),
        "{found:?}"
    );
}

#[test]
fn event_limit_defers_the_rest() {
    let mut table = table(20);
    for group in 0..20 {
        led(&mut table, &format!("g{group:05}"), "b", 4, 2);
    }
    assert_eq!(table.happened(8, |_| false, at(2)).len(), 8);
    led(&mut table, "g00019", "c", 5, 3);
    let rest = events(&mut table, 3);
    assert_eq!(rest.len(), 12);
    assert_eq!(rest[11], agreed("g00019", 3, "c", 5));
}

#[test]
fn events_resume_where_other_poll_ended() {
    let mut table = table(2);
    led(&mut table, "g00000", "b", 4, 2);
    led(&mut table, "g00001", "b", 4, 2);
    let watched = table.happened(ALL, |group| group == "g00000", at(2));
    assert_eq!(watched, [agreed("g00001", 2, "b", 4)]);
    // The other poll has reported all events.
    let b = MemberId::from("b");
    let term = Some(Term(4));
    table.resume_events("g00000", Some((&b, term)), at(3));
    assert!(events(&mut table, 3).is_empty());
    // The other poll has missed the last event.
    led(&mut table, "g00000", "c", 5, 4);
    table.resume_events("g00000", Some((&b, term)), at(5));
    assert_eq!(events(&mut table, 6), [agreed("g00000", 6, "c", 5)]);
    table.resume_events("g00099", None, at(7));
    assert!(events(&mut table, 7).is_empty());
}

#[test]
fn no_second_event_for_members_reported_by_name() {
    let mut table = table(1);
    let count = |table: &mut GroupTable, voters, second: i64| {
        let line = Line { voters, ..leads() };
        table.hear("a", "1", at(second), changed("g00000", line));
        table.settle(PollCoverage::Partial, at(second));
    };
    count(&mut table, 4, 2);
    assert!(table.happened(ALL, |_| true, at(2)).is_empty());
    let row = table.row("g00000").unwrap();
    let leader = row.leader.clone().unwrap();
    let term = row.term.map(Term);
    table.resume_events("g00000", Some((&leader, term)), at(3));
    assert_eq!(events(&mut table, 4), []);
    // Later events are reported as before.
    count(&mut table, 3, 5);
    assert!(matches!(
        events(&mut table, 5)[..],
        [GroupEvent {
            kind: EventKind::MembershipChanged { .. },
            ..
        }]
    ));
}

#[test]
fn host_failure_creates_one_event_per_led_group() {
    let mut table = table(10_000);
    assert!(events(&mut table, 1).is_empty());
    // The host that leads all groups fails.
    table.miss("a", "1", at(2), Answer::Silent("refused".to_owned()));
    table.settle(PollCoverage::Partial, at(2));
    assert_eq!(events(&mut table, 60).len(), 10_000);
    assert!(events(&mut table, 60).is_empty());
}
