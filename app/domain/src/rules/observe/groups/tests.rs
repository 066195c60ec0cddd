#![allow(clippy::unwrap_used)]

use std::sync::Arc;

use quorate_model::{Answer, LeaderStatus, Level, Timestamp, Verb, Verdict};

use super::*;

mod classes;
mod events;
mod list;

fn at(second: i64) -> Timestamp {
    Timestamp::from_unix_ms(second * 1_000)
}

fn line(part: Part, leader: Option<&str>) -> Line {
    Line {
        part,
        term: 3,
        leader: leader.map(Arc::from),
        claims: part == Part::Leader,
        faulty: false,
        voters: 3,
        learners: 0,
        last_index: Some(100),
    }
}

fn leads() -> Line {
    line(Part::Leader, Some("a"))
}

fn follows() -> Line {
    line(Part::Follower, Some("a"))
}

fn all(groups: usize, part: impl Fn(usize) -> Line) -> News {
    News {
        complete: true,
        lines: (0..groups).map(|n| (format!("g{n:05}"), part(n))).collect(),
        gone: Vec::new(),
    }
}

/// Hosts a, b and c; a leads all groups.
fn fleet(groups: usize) -> GroupTable {
    let mut fleet = GroupTable::new(1_000);
    fleet.hear("a", "10.0.0.1:1", at(1), all(groups, |_| leads()));
    for host in ["b", "c"] {
        fleet.hear(host, "10.0.0.2:1", at(1), all(groups, |_| follows()));
    }
    fleet.settle(true, at(1));
    fleet
}

fn changed(name: &str, line: Line) -> News {
    News {
        lines: vec![(name.to_owned(), line)],
        ..News::default()
    }
}

#[test]
fn program_is_unknown_if_only_learners_respond() {
    let mut fleet = fleet(3);
    fleet.hear(
        "d",
        "10.0.0.4:1",
        at(1),
        all(3, |_| line(Part::Learner, None)),
    );
    for host in ["a", "b", "c"] {
        fleet.miss(host, "1", at(2), Answer::Silent("refused".to_owned()));
    }
    fleet.settle(false, at(2));
    let mut view = crate::test_cluster::TestCluster::voters(3).view();
    with_groups(&mut view, &fleet, at(2));
    assert_eq!(view.verdict, Verdict::Unknown);
}

#[test]
fn counts_follow_changed_reports() {
    let mut fleet = fleet(200);
    assert_eq!((fleet.total(), fleet.count(Class::Ok)), (200, 200));
    let lost = Line {
        part: Part::Follower,
        leader: None,
        claims: false,
        ..leads()
    };
    fleet.hear("a", "10.0.0.1:1", at(2), changed("g00007", lost));
    fleet.settle(false, at(2));
    assert_eq!(fleet.count(Class::NoLeader), 1);
    assert_eq!(fleet.since(Class::NoLeader), Some(at(2)));
    assert_eq!(fleet.view(at(2)).hosts[0].leads, Some(199));
    assert_eq!(fleet.row("g00007").unwrap().class, Class::NoLeader);
    let gone = |name: &str| News {
        gone: vec![name.to_owned()],
        ..News::default()
    };
    for host in ["a", "b", "c"] {
        fleet.hear(host, "10.0.0.1:1", at(3), gone("g00007"));
    }
    fleet.settle(false, at(3));
    assert_eq!((fleet.total(), fleet.count(Class::Ok)), (199, 199));
    assert_eq!(fleet.since(Class::NoLeader), None);
    assert!(fleet.row("g00007").is_none());
    // A host that reports all its groups no longer runs those it does not list.
    fleet.hear("c", "10.0.0.2:1", at(4), all(100, |_| follows()));
    fleet.settle(false, at(4));
    assert_eq!(fleet.count(Class::ReducedTolerance), 100);
}

#[test]
fn silent_host_reduces_tolerance_of_its_groups() {
    let mut fleet = fleet(50);
    fleet.miss(
        "c",
        "10.0.0.2:1",
        at(2),
        Answer::Silent("refused".to_owned()),
    );
    fleet.settle(false, at(2));
    assert_eq!(fleet.count(Class::ReducedTolerance), 50);
    let view = fleet.view(at(4));
    let host = &view.hosts[2];
    assert_eq!((host.state, host.groups), (HostState::Unreachable, 50));
    assert_eq!(
        (host.leads, host.votes, host.age_ms),
        (None, None, Some(3_000))
    );
    fleet.miss(
        "b",
        "10.0.0.2:1",
        at(3),
        Answer::Silent("refused".to_owned()),
    );
    fleet.settle(false, at(3));
    assert_eq!(fleet.count(Class::NoQuorum), 50);
    fleet.hear("b", "10.0.0.2:1", at(4), News::default());
    fleet.hear("c", "10.0.0.2:1", at(4), News::default());
    fleet.settle(false, at(4));
    assert_eq!(fleet.count(Class::Ok), 50);
}

#[test]
fn replica_lag_uses_previous_reading() {
    let mut fleet = fleet(2);
    let reading = |fleet: &mut GroupTable, second, leader: u64, behind: u64| {
        let with = |line: Line, last| Line {
            last_index: Some(last),
            ..line
        };
        fleet.hear("a", "1", at(second), all(2, |_| with(leads(), leader)));
        fleet.hear("b", "1", at(second), all(2, |_| with(follows(), leader)));
        let of = |n| if n == 0 { behind } else { leader };
        fleet.hear("c", "1", at(second), all(2, |n| with(follows(), of(n))));
        fleet.settle(true, at(second));
    };
    // Polled a moment before the leader of a busy group: no entry is known to be missing.
    reading(&mut fleet, 30, 9_000, 6_000);
    assert_eq!(fleet.row("g00000").unwrap().lag, Some(0));
    reading(&mut fleet, 60, 12_000, 6_000);
    let row = fleet.row("g00000").unwrap();
    assert_eq!((row.class, row.lag), (Class::Lagging, Some(3_000)));
    assert_eq!(fleet.row("g00001").unwrap().class, Class::Ok);
    reading(&mut fleet, 90, 15_000, 15_000);
    assert_eq!(fleet.count(Class::Ok), 2);
}

#[test]
fn finds_named_hosts_that_were_never_polled() {
    let mut fleet = GroupTable::new(1_000);
    fleet.hear("b", "1", at(1), all(3, |_| follows()));
    fleet.settle(true, at(1));
    let strangers = fleet.strangers(4);
    assert_eq!(strangers, [(Arc::from("b"), Arc::from("g00000"))]);
    assert_eq!(fleet.sample("b", 2).len(), 2);
    fleet.hear("a", "1", at(2), all(3, |_| leads()));
    fleet.settle(true, at(2));
    assert!(fleet.strangers(4).is_empty());
}

#[test]
fn group_with_member_on_unknown_host_is_taken_once() {
    let mut fleet = fleet(3);
    assert!(fleet.take_incomplete(4).is_empty());
    let grown = |line: Line| Line {
        learners: 1,
        ..line
    };
    fleet.hear("a", "1", at(2), changed("g00001", grown(leads())));
    fleet.settle(false, at(2));
    let expected = [(Arc::from("a"), Arc::from("g00001"))];
    assert_eq!(fleet.take_incomplete(4), expected);
    assert!(fleet.take_incomplete(4).is_empty());
    // The new host answers, and its replica is promoted.
    let four = |line: Line| Line { voters: 4, ..line };
    for (host, line) in [
        ("a", leads()),
        ("b", follows()),
        ("c", follows()),
        ("d", follows()),
    ] {
        fleet.hear(host, "1", at(3), changed("g00001", four(line)));
    }
    fleet.settle(false, at(3));
    assert!(fleet.take_incomplete(4).is_empty());
    let row = fleet.row("g00001").unwrap();
    assert_eq!(
        (row.class, row.answering, row.voters),
        (Class::Ok, 4, Some(4))
    );
}

#[test]
fn quiet_group_has_no_lag_at_first_reading() {
    let mut fleet = GroupTable::new(1_000);
    let with = |line: Line, last| Line {
        last_index: Some(last),
        ..line
    };
    fleet.hear("a", "1", at(1), all(1, |_| with(leads(), 5)));
    fleet.hear("b", "1", at(1), all(1, |_| with(follows(), 5)));
    fleet.settle(true, at(1));
    assert_eq!(fleet.row("g00000").unwrap().lag, Some(0));
}

#[test]
fn host_without_groups_is_not_missing() {
    let mut fleet = fleet(3);
    let three = |line: Line| {
        move |_: usize| Line {
            voters: 2,
            ..line.clone()
        }
    };
    let silent = || Answer::Silent("refused".to_owned());
    fleet.miss("c", "1", at(10), silent());
    fleet.settle(true, at(100));
    assert_eq!(fleet.hosts().count(), 3, "its groups miss it");
    fleet.hear("a", "1", at(101), all(3, three(leads())));
    fleet.hear("b", "1", at(101), all(3, three(follows())));
    fleet.miss("c", "1", at(101), silent());
    fleet.settle(true, at(102));
    assert_eq!(fleet.hosts().count(), 2);
    assert_eq!(fleet.count(Class::Ok), 3);
    fleet.hear("c", "1", at(103), all(1, |_| follows()));
    fleet.settle(false, at(103));
    assert_eq!(fleet.hosts().count(), 3, "it is back");
}

#[test]
fn host_name_replaces_its_address() {
    let mut fleet = GroupTable::new(1_000);
    fleet.miss("10.0.0.1:1", "10.0.0.1:1", at(1), Answer::NotAsked);
    fleet.rename("10.0.0.1:1", "a");
    fleet.hear("a", "10.0.0.1:1", at(2), all(1, |_| leads()));
    fleet.settle(true, at(2));
    let names: Vec<&str> = fleet.hosts().map(|host| host.id.as_ref()).collect();
    assert_eq!(names, ["a"]);
}

#[test]
fn program_with_download_offers_snapshot_without_leader() {
    let mut view = crate::test_cluster::TestCluster::voters(3).view();
    view.leader.status = LeaderStatus::None;
    for capability in &mut view.capabilities {
        capability.adds_download = true;
    }
    with_groups(&mut view, &fleet(2), at(10));
    let offered = view.actions.iter().map(|it| (it.action, it.verdict));
    assert_eq!(
        offered.collect::<Vec<_>>(),
        [(Verb::Snapshot, Level::Allow)]
    );
}

#[test]
fn card_counts_groups_and_problems() {
    let say = |fleet: &GroupTable| {
        let mut view = crate::test_cluster::TestCluster::voters(3).view();
        with_groups(&mut view, fleet, at(10));
        view
    };
    let mut fleet = fleet(200);
    let view = say(&fleet);
    assert_eq!(
        view.sentence,
        "200 groups on 3 hosts. All groups have a leader and all their voters."
    );
    assert_eq!(view.verdict, Verdict::Ok);
    assert!(view.actions.is_empty() && view.issues.is_empty());
    assert_eq!(view.groups.unwrap().classes[&Class::Ok], 200);
    fleet.miss(
        "c",
        "1",
        at(9),
        Answer::Silent("no answer in time".to_owned()),
    );
    fleet.settle(false, at(9));
    let view = say(&fleet);
    assert_eq!(
        view.sentence,
        "200 groups; 2 of 3 hosts respond: 200 with reduced tolerance."
    );
    assert_eq!(view.verdict, Verdict::AtRisk);
    assert_eq!(view.issues.len(), 2);
    fleet.miss(
        "b",
        "1",
        at(9),
        Answer::Silent("no answer in time".to_owned()),
    );
    fleet.settle(false, at(9));
    assert_eq!(say(&fleet).verdict, Verdict::NoQuorum);
    fleet.miss(
        "a",
        "1",
        at(9),
        Answer::Silent("no answer in time".to_owned()),
    );
    fleet.settle(false, at(9));
    let view = say(&fleet);
    assert_eq!(view.verdict, Verdict::Unknown);
    assert_eq!(
        view.sentence,
        "None of 3 hosts responds. The state of their groups is unknown."
    );
}
