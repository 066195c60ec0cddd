use quorate_model::{Kind, Note, STABLE_MS, is_at_host};

use super::*;
use crate::test_cluster::{FIRST_POLL, TestCluster};

fn judge(cluster: TestCluster, members: &str) -> StopVerdict {
    judge_stop(cluster, members, Stop::default())
}

fn judge_unit(cluster: TestCluster, members: &str) -> StopVerdict {
    let unit = Stop {
        is_one_unit: true,
        ..Stop::default()
    };
    judge_stop(cluster, members, unit)
}

fn judge_stop(cluster: TestCluster, members: &str, stop: Stop<'_>) -> StopVerdict {
    let members: Vec<MemberId> = members.split(' ').map(MemberId::from).collect();
    let stop = Stop {
        members: &members,
        may_transfer: true,
        ..stop
    };
    check(&cluster.view(), None, &stop)
}

#[test]
fn stop_needs_a_reliable_majority_without_it() {
    use ReasonCode::{InMaintenance, NoQuorum, QuorumWouldBeLost, TooFewVoters};
    let voters = TestCluster::voters;
    let lagging = voters(3)
        .indexes("n1", 9_000, 9_000)
        .indexes("n2", 9_000, 9_000);
    let table = [
        (voters(3), "n2", None),
        (voters(3), "n1", None),
        (voters(1), "n1", Some(TooFewVoters)),
        (voters(2), "n2", Some(TooFewVoters)),
        (voters(2).learner("n3"), "n3", None),
        (voters(3).silent("n3"), "n2", Some(QuorumWouldBeLost)),
        (voters(3).silent("n3"), "n3", None),
        (voters(5).silent("n3"), "n2", None),
        (voters(5), "n2 n3", Some(TooFewVoters)),
        (lagging, "n2", Some(QuorumWouldBeLost)),
        (voters(5).in_maintenance("n3"), "n2", Some(InMaintenance)),
        (voters(5).in_maintenance("n3"), "n3", Some(InMaintenance)),
        (voters(5).in_maintenance("n3").silent("n2"), "n2", None),
        (
            voters(3).in_maintenance("n3").silent("n2"),
            "n2",
            Some(QuorumWouldBeLost),
        ),
        (voters(3).silent("n2").silent("n3"), "n3", Some(NoQuorum)),
    ];
    for (row, (cluster, members, expected)) in table.into_iter().enumerate() {
        let verdict = judge(cluster, members);
        let refusals: Vec<_> = verdict
            .checks_of(Level::Refuse)
            .map(|check| check.code)
            .collect();
        assert_eq!(verdict.ready, expected.is_none(), "row {row}: {verdict:?}");
        assert!(
            expected.is_none_or(|code| refusals.contains(&code)),
            "row {row}: {refusals:?}"
        );
    }
}

#[test]
fn zone_stops_as_one_if_majority_remains() {
    assert!(judge_unit(TestCluster::voters(5), "n2 n3").ready);
    let majority = judge_unit(TestCluster::voters(5), "n2 n3 n4");
    assert!(majority.is_final && majority.text.contains("--force"));
}

#[test]
fn unproven_voter_does_not_count() {
    let view = TestCluster::voters(3).view();
    let stop = Stop {
        members: &["n2".into()],
        proven: Some(&[]),
        ..Stop::default()
    };
    assert_eq!(required_voters(&view, stop.members), ["n3".into()]);
    assert_eq!(check(&view, None, &stop).blocking, ["n3".into()]);
}

#[test]
fn newer_leader_may_not_stop_before_older_voters() {
    let version = |cluster: TestCluster, id, version: &str| {
        cluster.says(id, |report| report.version = Some(version.to_owned()))
    };
    let cluster = version(TestCluster::voters(3).openbao(), "n1", "2.7.0");
    let cluster = version(version(cluster, "n2", "2.7.0"), "n3", "2.6.1");
    assert_eq!(judge(cluster, "n1").checks[0].code, ReasonCode::TargetOlder);
}

#[test]
fn break_or_gap_restarts_the_ten_seconds() {
    let stable_at = |observations: &[(u64, bool)]| {
        let mut stability = Stability::default();
        let first = observations.iter().find(|(at, holds)| {
            stability.update(*holds, STABLE_MS, FIRST_POLL.plus_ms(at * 1_000))
        });
        first.map(|(at, _)| *at)
    };
    assert_eq!(stable_at(&[(0, true), (5, true), (10, true)]), Some(10));
    assert_eq!(
        stable_at(&[(0, true), (5, false), (10, true), (15, true)]),
        None
    );
    assert_eq!(
        stable_at(&[(0, true), (60, true), (65, true), (70, true)]),
        Some(70)
    );
}

#[test]
fn host_matches_short_and_full_names() {
    for (address, host, expected) in [
        ("https://db-14.example:8201", "DB-14", true),
        ("db-14:2380", "db-14.example", true),
        ("db-14.example:2380", "db-1", false),
        ("http://10.0.0.1:2380", "10.0.0", false),
        ("http://[::1]:2380", "::1", true),
        ("tls:ctrl-1:6262", "ctrl-1", true),
    ] {
        assert_eq!(is_at_host(address, host), expected, "{address} {host}");
    }
}

#[test]
fn only_ready_or_overtaken_requests_go_first() {
    let queued = |clusters: &[&str], is_next| Queued {
        clusters: clusters.iter().copied().map(Into::into).collect(),
        is_next,
    };
    let b = ["b".into()];
    assert!(!must_yield(&[queued(&["a", "b"], false)], &b));
    assert!(must_yield(&[queued(&["a", "b"], true)], &b));
    assert!(!must_yield(
        &[queued(&["a"], true), queued(&["a", "b"], true)],
        &b
    ));
}

#[test]
fn other_product_is_remembered_without_its_report() {
    let mixed = TestCluster::voters(5)
        .says("n1", |says| says.product = Some(Kind::Vault))
        .says("n3", |says| says.product = Some(Kind::Openbao));
    let late = mixed.poll().says("n3", |says| says.product = None);
    assert_eq!(late.clone().view().quorum.tolerates, Some(0));
    assert!(judge(late.clone(), "n1").text.contains("runs OpenBao"));
    assert!(judge(late, "n3").ready);
}

#[test]
fn force_option_refuses_also_without_replication() {
    let cut_off = TestCluster::voters(3)
        .names("n3", None)
        .poll()
        .later(60_000);
    let cluster = cut_off.note(Note::ForcesNewCluster {
        member: "n3".into(),
    });
    assert!(judge(cluster, "n3").text.contains("--force-new-cluster"));
}

#[test]
fn expired_certificate_of_dead_member_refuses_nothing() {
    let cluster = TestCluster::voters(3).learner("n4");
    let cluster = cluster.response("n4", |response| {
        response.peer_certificate_expires = Some(FIRST_POLL)
    });
    assert!(!judge(cluster.clone(), "n2").ready);
    assert!(judge(cluster.silent("n4"), "n2").ready);
}
