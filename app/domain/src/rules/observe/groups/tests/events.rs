//! Events of groups that nobody watches.
#![allow(clippy::unwrap_used, clippy::panic)]

use quorate_model::{EventKind, MemberId, Term};

use super::*;
use crate::rules::observe::groups::GroupEvent;

const ALL: usize = usize::MAX;

/// All hosts report for this group who leads in which term, and how many members vote.
fn led(fleet: &mut GroupTable, group: &str, leader: &str, term: u64, second: i64) {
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
        fleet.hear(host, "1", at(second), changed(group, report_of(host)));
    }
    fleet.settle(false, at(second));
}

fn events(fleet: &mut GroupTable, second: i64) -> Vec<GroupEvent> {
    fleet.happened(ALL, |_| false, at(second))
}

fn agreed(group: &str, second: i64, member: &str, term: u64) -> GroupEvent {
    let (member, term) = (MemberId::from(member), Some(Term(term)));
    let what = EventKind::LeaderAgreed { member, term };
    (Arc::from(group), at(second), what)
}

#[test]
fn election_creates_one_event_after_first_leader() {
    let mut fleet = fleet(3);
    assert!(events(&mut fleet, 1).is_empty(), "as they were found");
    led(&mut fleet, "g00001", "b", 4, 2);
    assert_eq!(events(&mut fleet, 2), [agreed("g00001", 2, "b", 4)]);
    assert!(events(&mut fleet, 3).is_empty(), "once");
    led(&mut fleet, "g00001", "b", 5, 4);
    let again = events(&mut fleet, 4);
    assert_eq!(again, [agreed("g00001", 4, "b", 5)], "a new term");
    led(&mut fleet, "g00007", "c", 9, 5);
    assert!(events(&mut fleet, 5).is_empty(), "found just now");
}

#[test]
fn leader_loss_needs_time_and_answering_hosts() {
    let mut fleet = fleet(1);
    let silent = || Answer::Silent("refused".to_owned());
    fleet.miss("a", "1", at(10), silent());
    fleet.settle(false, at(10));
    assert_eq!(fleet.row("g00000").unwrap().class, Class::NoLeader);
    assert!(events(&mut fleet, 14).is_empty());
    // The answer was only late.
    fleet.hear("a", "1", at(14), News::default());
    fleet.settle(false, at(14));
    fleet.miss("a", "1", at(20), silent());
    fleet.settle(false, at(20));
    assert!(
        events(&mut fleet, 24).is_empty(),
        "counted from the new loss"
    );
    let member = MemberId::from("a");
    let lost = EventKind::LeaderLost { member };
    let expected: GroupEvent = (Arc::from("g00000"), at(20), lost);
    assert_eq!(events(&mut fleet, 25), [expected]);
    assert!(events(&mut fleet, 99).is_empty(), "once");
    led(&mut fleet, "g00000", "b", 4, 100);
    assert_eq!(events(&mut fleet, 100), [agreed("g00000", 100, "b", 4)]);

    for host in ["a", "b", "c"] {
        fleet.miss(host, "1", at(110), silent());
    }
    fleet.settle(false, at(110));
    assert_eq!(fleet.row("g00000").unwrap().class, Class::Unknown);
    assert!(events(&mut fleet, 200).is_empty(), "who leads is not known");
}

#[test]
fn membership_event_uses_leaders_count() {
    let mut fleet = fleet(2);
    let with = |line: Line, voters, learners| Line {
        voters,
        learners,
        ..line
    };
    let learns = changed("g00001", with(leads(), 3, 1));
    fleet.hear("a", "1", at(2), learns);
    fleet.settle(false, at(2));
    fleet.hear("a", "1", at(3), changed("g00001", with(leads(), 4, 0)));
    // The others do not know of it yet.
    fleet.hear("b", "1", at(3), changed("g00001", follows()));
    fleet.settle(false, at(3));
    let found = events(&mut fleet, 3);
    let [(group, _, EventKind::MembershipChanged { text })] = found.as_slice() else {
        panic!("{found:?}");
    };
    assert_eq!(group.as_ref(), "g00001");
    assert_eq!(text, "4 voters. Before: 3 voters.");
    fleet.hear("a", "1", at(4), changed("g00001", with(leads(), 1, 2)));
    fleet.settle(false, at(4));
    let found = events(&mut fleet, 4);
    assert!(
        matches!(found.as_slice(), [(_, _, EventKind::MembershipChanged { text })]
            if text == "1 voter and 2 learners. Before: 4 voters."),
        "{found:?}"
    );
}

#[test]
fn event_limit_defers_the_rest() {
    let mut fleet = fleet(20);
    for group in 0..20 {
        led(&mut fleet, &format!("g{group:05}"), "b", 4, 2);
    }
    assert_eq!(fleet.happened(8, |_| false, at(2)).len(), 8);
    led(&mut fleet, "g00019", "c", 5, 3);
    let rest = events(&mut fleet, 3);
    assert_eq!(rest.len(), 12);
    assert_eq!(rest[11], agreed("g00019", 3, "c", 5));
}

#[test]
fn events_resume_where_other_poll_ended() {
    let mut fleet = fleet(2);
    led(&mut fleet, "g00000", "b", 4, 2);
    led(&mut fleet, "g00001", "b", 4, 2);
    let watched = fleet.happened(ALL, |group| group == "g00000", at(2));
    assert_eq!(watched, [agreed("g00001", 2, "b", 4)]);
    // The other poll has reported all events.
    let (b, term) = (MemberId::from("b"), Some(Term(4)));
    fleet.resume_events("g00000", Some((&b, term)), at(3));
    assert!(events(&mut fleet, 3).is_empty());
    // The other poll has missed the last event.
    led(&mut fleet, "g00000", "c", 5, 4);
    fleet.resume_events("g00000", Some((&b, term)), at(5));
    assert_eq!(events(&mut fleet, 6), [agreed("g00000", 6, "c", 5)]);
    fleet.resume_events("g00099", None, at(7));
    assert!(events(&mut fleet, 7).is_empty());
}

#[test]
fn no_second_event_for_members_reported_by_name() {
    let mut fleet = fleet(1);
    let count = |fleet: &mut GroupTable, voters, second: i64| {
        let line = Line { voters, ..leads() };
        fleet.hear("a", "1", at(second), changed("g00000", line));
        fleet.settle(false, at(second));
    };
    count(&mut fleet, 4, 2);
    assert!(fleet.happened(ALL, |_| true, at(2)).is_empty());
    let row = fleet.row("g00000").unwrap();
    let (leader, term) = (row.leader.clone().unwrap(), row.term.map(Term));
    fleet.resume_events("g00000", Some((&leader, term)), at(3));
    assert_eq!(events(&mut fleet, 4), []);
    // Later events are reported as before.
    count(&mut fleet, 3, 5);
    assert!(matches!(
        events(&mut fleet, 5)[..],
        [(_, _, EventKind::MembershipChanged { .. })]
    ));
}

#[test]
fn host_failure_creates_one_event_per_led_group() {
    let mut fleet = fleet(10_000);
    assert!(events(&mut fleet, 1).is_empty());
    // The host that leads all groups fails.
    fleet.miss("a", "1", at(2), Answer::Silent("refused".to_owned()));
    fleet.settle(false, at(2));
    assert_eq!(events(&mut fleet, 60).len(), 10_000);
    assert!(events(&mut fleet, 60).is_empty());
}
