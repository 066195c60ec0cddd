#![allow(clippy::unwrap_used)]

use std::sync::Arc;

use quorate_model::{Answer, HostState, LeaderStatus, Level, Timestamp, Verb, Verdict};

use super::*;
use crate::groups::PollCoverage;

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
fn table(groups: usize) -> GroupTable {
    let mut table = GroupTable::new(1_000);
    table.hear("a", "10.0.0.1:1", at(1), all(groups, |_| leads()));
    for host in ["b", "c"] {
        table.hear(host, "10.0.0.2:1", at(1), all(groups, |_| follows()));
    }
    table.settle(PollCoverage::Full, at(1));
    table
}

fn changed(name: &str, line: Line) -> News {
    News {
        lines: vec![(name.to_owned(), line)],
        ..News::default()
    }
}

#[test]
fn program_is_unknown_if_only_learners_respond() {
    let mut table = table(3);
    table.hear(
        "d",
        "10.0.0.4:1",
        at(1),
        all(3, |_| line(Part::Learner, None)),
    );
    for host in ["a", "b", "c"] {
        table.miss(host, "1", at(2), Answer::Silent("refused".to_owned()));
    }
    table.settle(PollCoverage::Partial, at(2));
    let mut view = crate::test_cluster::TestCluster::voters(3).view();
    with_groups(&mut view, &table, at(2));
    assert_eq!(view.verdict, Verdict::Unknown);
}

#[test]
fn counts_follow_changed_reports() {
    let mut table = table(200);
    assert_eq!((table.total(), table.count(Class::Ok)), (200, 200));
    let lost = Line {
        part: Part::Follower,
        leader: None,
        claims: false,
        ..leads()
    };
    table.hear("a", "10.0.0.1:1", at(2), changed("g00007", lost));
    table.settle(PollCoverage::Partial, at(2));
    assert_eq!(table.count(Class::NoLeader), 1);
    assert_eq!(table.since(Class::NoLeader), Some(at(2)));
    assert_eq!(table.view(at(2)).hosts[0].leads, Some(199));
    assert_eq!(table.row("g00007").unwrap().class, Class::NoLeader);
    let gone = |name: &str| News {
        gone: vec![name.to_owned()],
        ..News::default()
    };
    for host in ["a", "b", "c"] {
        table.hear(host, "10.0.0.1:1", at(3), gone("g00007"));
    }
    table.settle(PollCoverage::Partial, at(3));
    assert_eq!((table.total(), table.count(Class::Ok)), (199, 199));
    assert_eq!(table.since(Class::NoLeader), None);
    assert!(table.row("g00007").is_none());
    // A host that reports all its groups no longer runs those it does not list.
    table.hear("c", "10.0.0.2:1", at(4), all(100, |_| follows()));
    table.settle(PollCoverage::Partial, at(4));
    assert_eq!(table.count(Class::ReducedTolerance), 100);
}

#[test]
fn silent_host_reduces_tolerance_of_its_groups() {
    let mut table = table(50);
    table.miss(
        "c",
        "10.0.0.2:1",
        at(2),
        Answer::Silent("refused".to_owned()),
    );
    table.settle(PollCoverage::Partial, at(2));
    assert_eq!(table.count(Class::ReducedTolerance), 50);
    let view = table.view(at(4));
    let host = &view.hosts[2];
    assert_eq!((host.state, host.groups), (HostState::Unreachable, 50));
    assert_eq!(
        (host.leads, host.votes, host.age_ms),
        (None, None, Some(3_000))
    );
    table.miss(
        "b",
        "10.0.0.2:1",
        at(3),
        Answer::Silent("refused".to_owned()),
    );
    table.settle(PollCoverage::Partial, at(3));
    assert_eq!(table.count(Class::NoQuorum), 50);
    table.hear("b", "10.0.0.2:1", at(4), News::default());
    table.hear("c", "10.0.0.2:1", at(4), News::default());
    table.settle(PollCoverage::Partial, at(4));
    assert_eq!(table.count(Class::Ok), 50);
}

#[test]
fn replica_lag_uses_previous_reading() {
    let mut table = table(2);
    let reading = |table: &mut GroupTable, second, leader: u64, behind: u64| {
        let with = |line: Line, last| Line {
            last_index: Some(last),
            ..line
        };
        table.hear("a", "1", at(second), all(2, |_| with(leads(), leader)));
        table.hear("b", "1", at(second), all(2, |_| with(follows(), leader)));
        let of = |n| if n == 0 { behind } else { leader };
        table.hear("c", "1", at(second), all(2, |n| with(follows(), of(n))));
        table.settle(PollCoverage::Full, at(second));
    };
    // Polled a moment before the leader of a busy group: no entry is known to be missing.
    reading(&mut table, 30, 9_000, 6_000);
    assert_eq!(table.row("g00000").unwrap().lag, Some(0));
    reading(&mut table, 60, 12_000, 6_000);
    let row = table.row("g00000").unwrap();
    assert_eq!((row.class, row.lag), (Class::Lagging, Some(3_000)));
    assert_eq!(table.row("g00001").unwrap().class, Class::Ok);
    reading(&mut table, 90, 15_000, 15_000);
    assert_eq!(table.count(Class::Ok), 2);
}

#[test]
fn finds_named_hosts_that_were_never_polled() {
    let mut table = GroupTable::new(1_000);
    table.hear("b", "1", at(1), all(3, |_| follows()));
    table.settle(PollCoverage::Full, at(1));
    let strangers = table.strangers(4);
    assert_eq!(strangers, [(Arc::from("b"), Arc::from("g00000"))]);
    assert_eq!(table.sample("b", 2).len(), 2);
    table.hear("a", "1", at(2), all(3, |_| leads()));
    table.settle(PollCoverage::Full, at(2));
    assert!(table.strangers(4).is_empty());
}

#[test]
fn group_with_member_on_unknown_host_is_taken_once() {
    let mut table = table(3);
    assert!(table.take_incomplete(4).is_empty());
    let grown = |line: Line| Line {
        learners: 1,
        ..line
    };
    table.hear("a", "1", at(2), changed("g00001", grown(leads())));
    table.settle(PollCoverage::Partial, at(2));
    let expected = [(Arc::from("a"), Arc::from("g00001"))];
    assert_eq!(table.take_incomplete(4), expected);
    assert!(table.take_incomplete(4).is_empty());
    // The new host answers, and its replica is promoted.
    let four = |line: Line| Line { voters: 4, ..line };
    for (host, line) in [
        ("a", leads()),
        ("b", follows()),
        ("c", follows()),
        ("d", follows()),
    ] {
        table.hear(host, "1", at(3), changed("g00001", four(line)));
    }
    table.settle(PollCoverage::Partial, at(3));
    assert!(table.take_incomplete(4).is_empty());
    let row = table.row("g00001").unwrap();
    assert_eq!(
        (row.class, row.answering, row.voters),
        (Class::Ok, 4, Some(4))
    );
}

#[test]
fn quiet_group_has_no_lag_at_first_reading() {
    let mut table = GroupTable::new(1_000);
    let with = |line: Line, last| Line {
        last_index: Some(last),
        ..line
    };
    table.hear("a", "1", at(1), all(1, |_| with(leads(), 5)));
    table.hear("b", "1", at(1), all(1, |_| with(follows(), 5)));
    table.settle(PollCoverage::Full, at(1));
    assert_eq!(table.row("g00000").unwrap().lag, Some(0));
}

#[test]
fn host_without_groups_is_not_missing() {
    let mut table = table(3);
    let three = |line: Line| {
        move |_: usize| Line {
            voters: 2,
            ..line.clone()
        }
    };
    let silent = || Answer::Silent("refused".to_owned());
    table.miss("c", "1", at(10), silent());
    table.settle(PollCoverage::Full, at(100));
    assert_eq!(table.hosts().count(), 3, "its groups miss it");
    table.hear("a", "1", at(101), all(3, three(leads())));
    table.hear("b", "1", at(101), all(3, three(follows())));
    table.miss("c", "1", at(101), silent());
    table.settle(PollCoverage::Full, at(102));
    assert_eq!(table.hosts().count(), 2);
    assert_eq!(table.count(Class::Ok), 3);
    table.hear("c", "1", at(103), all(1, |_| follows()));
    table.settle(PollCoverage::Partial, at(103));
    assert_eq!(table.hosts().count(), 3, "it is back");
}

#[test]
fn host_name_replaces_its_address() {
    let mut table = GroupTable::new(1_000);
    table.miss("10.0.0.1:1", "10.0.0.1:1", at(1), Answer::NotAsked);
    table.rename("10.0.0.1:1", "a");
    table.hear("a", "10.0.0.1:1", at(2), all(1, |_| leads()));
    table.settle(PollCoverage::Full, at(2));
    let names: Vec<&str> = table.hosts().map(|host| host.id.as_ref()).collect();
    assert_eq!(names, ["a"]);
}

#[test]
fn program_with_download_offers_snapshot_without_leader() {
    let mut view = crate::test_cluster::TestCluster::voters(3).view();
    view.leader.status = LeaderStatus::None;
    for capability in &mut view.capabilities {
        capability.adds_download = true;
    }
    with_groups(&mut view, &table(2), at(10));
    let offered = view
        .actions
        .iter()
        .map(|offer| (offer.action, offer.verdict));
    assert_eq!(
        offered.collect::<Vec<_>>(),
        [(Verb::Snapshot, Level::Allow)]
    );
}

#[test]
fn card_counts_groups_and_issues() {
    let say = |table: &GroupTable| {
        let mut view = crate::test_cluster::TestCluster::voters(3).view();
        with_groups(&mut view, table, at(10));
        view
    };
    let mut table = table(200);
    let view = say(&table);
    assert_eq!(
        view.sentence,
        "200 groups on 3 hosts. All groups have a leader and all their voters."
    );
    assert_eq!(view.verdict, Verdict::Ok);
    assert!(view.actions.is_empty() && view.issues.is_empty());
    assert_eq!(view.groups.unwrap().classes[&Class::Ok], 200);
    table.miss(
        "c",
        "1",
        at(9),
        Answer::Silent("no answer in time".to_owned()),
    );
    table.settle(PollCoverage::Partial, at(9));
    let view = say(&table);
    assert_eq!(
        view.sentence,
        "200 groups; 2 of 3 hosts respond: 200 with reduced tolerance."
    );
    assert_eq!(view.verdict, Verdict::AtRisk);
    assert_eq!(view.issues.len(), 2);
    table.miss(
        "b",
        "1",
        at(9),
        Answer::Silent("no answer in time".to_owned()),
    );
    table.settle(PollCoverage::Partial, at(9));
    assert_eq!(say(&table).verdict, Verdict::NoQuorum);
    table.miss(
        "a",
        "1",
        at(9),
        Answer::Silent("no answer in time".to_owned()),
    );
    table.settle(PollCoverage::Partial, at(9));
    let view = say(&table);
    assert_eq!(view.verdict, Verdict::Unknown);
    assert_eq!(
        view.sentence,
        "None of 3 hosts responds. The state of their groups is unknown."
    );
}

#[test]
fn former_voter_has_data_until_it_rejoins() {
    let alone = |line: Line| Line { voters: 1, ..line };
    let refused = Line {
        faulty: true,
        ..line(Part::Absent, None)
    };
    for (replica, expected) in [
        (line(Part::Follower, None), Some(true)),
        (line(Part::Leader, Some("b")), Some(true)),
        (refused.clone(), Some(true)),
        (
            Line {
                voters: 0,
                ..refused
            },
            None,
        ),
        (alone(line(Part::Learner, Some("a"))), Some(false)),
    ] {
        let mut groups = GroupTable::new(1_000);
        groups.hear("a", "a:1", at(1), all(2, |_| alone(leads())));
        groups.hear("b", "b:1", at(1), all(2, |_| replica.clone()));
        let note = expected.map(|has_data| quorate_model::Note::FormerVoter {
            address: "b:1".to_owned(),
            has_data: Some(has_data),
        });
        assert_eq!(
            groups.former_voter_notes(&["b:1"], |_| true).pop(),
            note,
            "{replica:?}"
        );
        assert_eq!(
            groups.has_old_replica("g00001", "b:1", &["b:1"]),
            expected == Some(true)
        );
        // Replicas of other groups neither raise the issue nor end the watch.
        assert!(
            groups
                .former_voter_notes(&["b:1"], |group| group == "other")
                .is_empty()
        );
        groups.miss("b", "b:1", at(2), Answer::NotAsked);
        assert!(groups.former_voter_notes(&["b:1"], |_| true).is_empty());
    }
}

#[test]
fn host_that_keeps_restarting_holds_back_the_stop_of_another() {
    use crate::{
        maintenance::{Stop, check},
        test_cluster::{FIRST_POLL, TestCluster},
        view::render,
    };

    let mut table = GroupTable::new(1_000);
    let parts = [Part::Leader, Part::Follower, Part::Follower];
    for (host, part) in ["n1", "n2", "n3"].into_iter().zip(parts) {
        table.hear(host, host, FIRST_POLL, all(2, |_| line(part, Some("n1"))));
    }
    table.settle(PollCoverage::Full, FIRST_POLL);
    let judge = |cluster: TestCluster, host: &str| {
        let mut view = render(&cluster.without_membership(), FIRST_POLL);
        with_groups(&mut view, &table, FIRST_POLL);
        let members = [MemberId::from(host)];
        let stop = Stop {
            members: &members,
            ..Stop::default()
        };
        check(&view, Some(&table), &stop)
    };
    assert!(judge(TestCluster::voters(3), "n2").ready);
    let flapping = || TestCluster::voters(3).flapping("n3");
    assert_eq!(
        judge(flapping(), "n2").text,
        "n3 keeps restarting: 3 times in ten minutes. During the stop, every write would need n3."
    );
    assert!(judge(flapping(), "n3").ready);
}
