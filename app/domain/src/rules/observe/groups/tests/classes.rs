//! The class and the leader of one group, from the reports of its hosts.

use super::*;

/// A host, whether it answers, and its report.
type HostAnswer = (&'static str, bool, Line);

fn judged(reports: &[HostAnswer]) -> GroupRow {
    let reports: Vec<HostReport<'_>> = reports
        .iter()
        .map(|(host, answers, line)| HostReport {
            host,
            answers: *answers,
            line,
        })
        .collect();
    assess_group("g", &reports, None, 1_000)
}

#[test]
fn group_class_follows_from_host_reports() {
    let lost = Line {
        leader: None,
        ..follows()
    };
    let table: Vec<(&str, Vec<HostAnswer>, Class, Option<&str>)> = vec![
        (
            "all follow",
            vec![
                ("a", true, leads()),
                ("b", true, follows()),
                ("c", true, follows()),
            ],
            Class::Ok,
            Some("a"),
        ),
        (
            "one host is away",
            vec![
                ("a", true, leads()),
                ("b", true, follows()),
                ("c", false, follows()),
            ],
            Class::ReducedTolerance,
            Some("a"),
        ),
        (
            "a voter nobody has asked yet",
            vec![("a", true, leads()), ("b", true, follows())],
            Class::ReducedTolerance,
            Some("a"),
        ),
        (
            "two hosts are away: what the last one believes is no proof",
            vec![
                ("a", true, leads()),
                ("b", false, follows()),
                ("c", false, follows()),
            ],
            Class::NoQuorum,
            None,
        ),
        (
            "two were never asked",
            vec![("a", true, leads())],
            Class::Unknown,
            None,
        ),
        (
            "nobody answers",
            vec![("a", false, leads()), ("b", false, follows())],
            Class::Unknown,
            None,
        ),
        (
            "the leader is away and is still named",
            vec![
                ("a", false, leads()),
                ("b", true, follows()),
                ("c", true, follows()),
            ],
            Class::NoLeader,
            None,
        ),
        (
            "nobody names anybody",
            vec![
                ("a", true, lost.clone()),
                ("b", true, lost.clone()),
                ("c", true, lost),
            ],
            Class::NoLeader,
            None,
        ),
        (
            "two claim in the same term",
            vec![
                ("a", true, leads()),
                ("b", true, line(Part::Leader, Some("b"))),
                ("c", true, follows()),
            ],
            Class::LeaderDisputed,
            None,
        ),
        (
            "a claim that was passed by a later term counts no more",
            vec![
                ("a", true, leads()),
                (
                    "b",
                    true,
                    Line {
                        term: 4,
                        ..line(Part::Leader, Some("b"))
                    },
                ),
                (
                    "c",
                    true,
                    Line {
                        term: 4,
                        ..line(Part::Follower, Some("b"))
                    },
                ),
            ],
            Class::Ok,
            Some("b"),
        ),
        (
            "a learner's word never counts",
            vec![
                ("a", true, leads()),
                ("b", false, follows()),
                ("c", false, follows()),
                ("d", true, line(Part::Learner, Some("a"))),
            ],
            Class::NoQuorum,
            None,
        ),
        (
            "a replica that cannot go on is no voter that answers",
            vec![
                ("a", true, leads()),
                ("b", true, follows()),
                (
                    "c",
                    true,
                    Line {
                        faulty: true,
                        ..follows()
                    },
                ),
            ],
            Class::ReducedTolerance,
            Some("a"),
        ),
        (
            "a learner that cannot go on",
            vec![
                ("a", true, leads()),
                ("b", true, follows()),
                ("c", true, follows()),
                (
                    "d",
                    true,
                    Line {
                        faulty: true,
                        ..line(Part::Learner, Some("a"))
                    },
                ),
            ],
            Class::Fault,
            Some("a"),
        ),
    ];
    for (name, reports, class, leader) in table {
        let row = judged(&reports);
        assert_eq!(row.class, class, "{name}");
        let found = row.leader.as_ref().map(MemberId::as_str);
        assert_eq!(found, leader, "{name}");
    }
}
