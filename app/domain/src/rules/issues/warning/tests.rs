#![allow(clippy::expect_used)]

use quorate_model::{Answer, ClusterView, ResponseStatus, StoreSize, Term, Verdict};

use super::*;
use crate::test_cluster::{FIRST_POLL, TestCluster};

const HOUR_MS: u64 = 3_600_000;

const DAY_MS: u64 = 24 * 3_600_000;

fn texts(view: &ClusterView) -> Vec<(IssueCode, Severity, &str)> {
    let issues = view.issues.iter();
    issues
        .map(|issue| (issue.code, issue.severity, issue.text.as_str()))
        .collect()
}

fn only(cluster: TestCluster) -> Option<(IssueCode, Severity, String)> {
    let view = cluster.view();
    assert!(view.issues.len() < 2, "{:?}", view.issues);
    let issue = view.issues.into_iter().next()?;
    Some((issue.code, issue.severity, issue.text))
}

fn with_certificate(cluster: TestCluster, id: &str, lifetime_ms: u64) -> TestCluster {
    cluster.response(id, |response| {
        response.certificate_expires = Some(FIRST_POLL.plus_ms(lifetime_ms));
    })
}

#[test]
fn certificates_warn_earlier_the_longer_they_last() {
    let table = [
        (31 * DAY_MS, None),
        (
            30 * DAY_MS - 1,
            Some((Severity::Info, "expires in 29 days.")),
        ),
        (7 * DAY_MS, Some((Severity::Warning, "expires in 7 days."))),
        (DAY_MS, Some((Severity::Critical, "expires in 1 d."))),
        (
            0,
            Some((Severity::Critical, "has expired. New connections fail.")),
        ),
    ];
    for (lifetime, expected) in table {
        let found = only(with_certificate(TestCluster::voters(3), "n2", lifetime));
        let found = found.as_ref().map(|(_, severity, text)| (*severity, text));
        let expected = expected
            .map(|(severity, text)| (severity, format!("The TLS certificate of n2 {text}")));
        assert_eq!(
            found,
            expected.as_ref().map(|(severity, text)| (*severity, text))
        );
    }
}

#[test]
fn certificates_of_all_members_are_one_issue() {
    let cluster = ["n1", "n2", "n3"]
        .into_iter()
        .fold(TestCluster::voters(3), |cluster, id| {
            with_certificate(cluster, id, 2 * HOUR_MS)
        });
    let (_, _, text) = only(cluster).expect("one");
    assert_eq!(text, "The TLS certificates of n1, n2 and n3 expire in 2 h.");
}

/// New connections to `id` fail because its certificate has expired.
fn with_expired_certificate(cluster: TestCluster, id: &str) -> TestCluster {
    let why = "its certificate is not trusted: it has expired";
    let address = format!("https://{id}");
    let mut cluster = with_certificate(cluster, id, 0);
    let node = cluster.nodes.get_mut(&id.into()).expect("staged");
    node.asked = Some(address.clone());
    cluster
        .answer(id, Answer::InvalidResponse(why.to_owned()))
        .response(id, |response| response.status = Some(ResponseStatus::Tls))
        .note(Note::InvalidResponse {
            address,
            why: why.to_owned(),
        })
}

#[test]
fn expired_certificate_is_reported_without_its_symptoms() {
    let one = with_expired_certificate(TestCluster::voters(3), "n2").view();
    let codes: Vec<IssueCode> = one.issues.iter().map(|issue| issue.code).collect();
    assert_eq!(codes[0], IssueCode::CertificateExpires);
    assert!(!codes.contains(&IssueCode::MemberMisread), "{codes:?}");

    let members = ["n1", "n2", "n3"].into_iter();
    let all = members.fold(TestCluster::voters(3), with_expired_certificate);
    let (code, _, text) = only(all).expect("found");
    assert_eq!(code, IssueCode::CertificateExpires);
    assert!(text.contains("n1, n2 and n3"), "{text}");
}

#[test]
fn peer_certificate_is_named_unless_it_is_the_same() {
    let with_peer = |cluster: TestCluster| {
        cluster.response("n2", |response| {
            response.peer_certificate_expires = Some(FIRST_POLL.plus_ms(2 * HOUR_MS));
        })
    };
    let (_, _, text) = only(with_peer(TestCluster::voters(3))).expect("one");
    assert_eq!(
        text,
        "The TLS certificate on the peer port of n2 expires in 2 h."
    );
    let both = with_peer(with_certificate(TestCluster::voters(3), "n2", 2 * HOUR_MS));
    let (_, _, text) = only(both).expect("one");
    assert_eq!(text, "The TLS certificate of n2 expires in 2 h.");
}

fn with_invalid_response(cluster: TestCluster, id: &str) -> TestCluster {
    let (address, why) = (format!("https://{id}"), "because".to_owned());
    let mut cluster = cluster.answer(id, Answer::InvalidResponse(why.clone()));
    cluster.nodes.get_mut(&id.into()).expect("staged").asked = Some(address.clone());
    cluster.note(Note::InvalidResponse { address, why })
}

#[test]
fn equal_invalid_responses_are_one_issue() {
    let members = ["n2", "n3"].into_iter();
    let cluster = members.fold(TestCluster::voters(7), with_invalid_response);
    let (_, _, text) = only(cluster).expect("one");
    assert_eq!(text, "Unexpected response from n2 and n3: because.");
}

#[test]
fn rate_limit_on_the_leader_is_no_outage() {
    let cluster = with_invalid_response(TestCluster::voters(3), "n1").response("n1", |response| {
        response.status = Some(ResponseStatus::RateLimited);
    });
    assert_eq!(cluster.clone().view().verdict, Verdict::Unknown);
    assert_eq!(only(cluster).expect("one").0, IssueCode::RateLimited);
}

#[test]
fn client_certificate_warns_by_the_same_threshold() {
    let client = |left| {
        let at = FIRST_POLL.plus_ms(left);
        only(TestCluster::voters(3).note(Note::ClientCertificateExpires { at }))
    };
    assert_eq!(client(31 * DAY_MS), None);
    let (code, severity, _) = client(2 * DAY_MS).expect("found");
    assert_eq!(
        (code, severity),
        (IssueCode::CertificateExpires, Severity::Warning)
    );
}

#[test]
fn fullest_store_is_reported_near_its_quota() {
    let store = |bytes| {
        TestCluster::voters(3).says("n2", |says| {
            says.store = Some(StoreSize {
                bytes,
                bytes_in_use: bytes,
                quota_bytes: 1_000,
            });
        })
    };
    assert_eq!(only(store(799)), None);
    let (code, severity, _) = only(store(800)).expect("found");
    assert_eq!(
        (code, severity),
        (IssueCode::StoreNearlyFull, Severity::Warning)
    );
    assert_eq!(
        only(store(950)).map(|found| found.1),
        Some(Severity::Critical)
    );
    // The alarm is the same cause.
    let full = store(999).note(Note::Alarm {
        member: Some("n2".into()),
        alarm: "NOSPACE".to_owned(),
    });
    assert_eq!(
        only(full).map(|found| found.0),
        Some(IssueCode::BackendAlarm)
    );
}

#[test]
fn clock_skew_names_the_wrong_clock() {
    let clocks = |offsets: [i64; 3]| {
        let members = ["n1", "n2", "n3"].into_iter().zip(offsets);
        only(
            members.fold(TestCluster::voters(3), |cluster, (id, offset)| {
                cluster.response(id, |response| response.clock_offset_ms = Some(offset))
            }),
        )
        .map(|found| found.2)
    };
    assert_eq!(clocks([0, 900, -900]), None);
    assert_eq!(
        clocks([0, 40_000, -300]).as_deref(),
        Some("The clock of n2 is 40 s ahead.")
    );
    assert_eq!(
        clocks([-60_000, -60_100, -59_800]).as_deref(),
        Some("Quorate's clock is 1 min ahead of the members' clocks.")
    );
}

#[test]
fn different_data_needs_three_comparisons() {
    let data = |cluster: TestCluster, revision| {
        ["n1", "n2", "n3"].into_iter().fold(cluster, |cluster, id| {
            cluster.says(id, |says| {
                says.data_revision = Some(if id == "n3" { revision } else { 7 });
            })
        })
    };
    let twice = data(TestCluster::voters(3), 6).poll().later(1_000).poll();
    assert!(
        twice
            .memory
            .trends
            .differing_data
            .contains_key(&"n3".into())
    );
    let thrice = twice.clone().later(1_000);
    let (code, severity, text) = only(thrice).expect("found");
    assert_eq!(
        (code, severity),
        (IssueCode::DataDiffers, Severity::Critical)
    );
    assert!(text.starts_with("The data of n3 differs"), "{text}");
    assert_eq!(only(data(twice.later(1_000), 7)), None);
}

#[test]
fn upgrade_may_take_a_day() {
    let mixed = TestCluster::voters(3)
        .says("n1", |says| says.version = Some("3.6.14".to_owned()))
        .says("n2", |says| says.version = Some("3.6.14".to_owned()))
        .says("n3", |says| says.version = Some("3.5.9".to_owned()))
        .poll();
    assert_eq!(only(mixed.clone().later(DAY_MS - 1)), None);
    let (_, severity, text) = only(mixed.later(DAY_MS)).expect("found");
    assert_eq!(severity, Severity::Info);
    assert_eq!(
        text,
        "Members run different versions: n3 runs 3.5.9; n1 and n2 run 3.6.14."
    );
}

#[test]
fn frequent_elections_are_unstable_leadership() {
    let mut cluster = TestCluster::voters(3).poll();
    for term in 5..12 {
        cluster = cluster.later(8_000);
        for id in ["n1", "n2", "n3"] {
            cluster = cluster.says(id, |says| says.term = Some(Term(term)));
        }
        cluster = cluster.poll();
    }
    let view = cluster.clone().view();
    assert_eq!(
        texts(&view),
        [(
            IssueCode::LeadershipUnstable,
            Severity::Warning,
            "Leadership is unstable: 7 leader changes in 1 minute."
        )]
    );
    assert_eq!(view.verdict, Verdict::AtRisk);
    assert_eq!(only(cluster.later(UNSTABLE_WITHIN_MS)), None);
}

#[test]
fn automatic_removal_is_reported_before_and_after() {
    let at = FIRST_POLL.plus_ms(40_000);
    let mut cluster = TestCluster::voters(5).poll().silent("n5");
    cluster.notes = vec![Note::RemovalScheduled {
        member: "n5".into(),
        at,
    }];
    let view = cluster.clone().view();
    assert!(
        texts(&view).iter().any(
            |found| found.2 == "Autopilot will remove n5 in 40 s, because it does not respond."
        ),
        "{:?}",
        view.issues
    );
    let mut removed = cluster.poll().later(41_000);
    removed.notes.clear();
    removed.members.retain(|member| member.id.as_str() != "n5");
    removed.nodes.remove(&"n5".into());
    let view = removed.view();
    let found = view.issues.iter();
    let mut found = found.filter(|issue| issue.code == IssueCode::RemovedAutomatically);
    assert!(found.next().is_some(), "{:?}", view.issues);
}

#[test]
fn loopback_address_among_others_is_reported() {
    let local = |member: &mut quorate_model::Member| member.address = "127.0.0.1:8201".to_owned();
    let one = TestCluster::voters(3).member("n2", local);
    assert_eq!(
        only(one).map(|found| found.0),
        Some(IssueCode::LocalRaftAddress)
    );
    let all = ["n1", "n2", "n3"].into_iter();
    let all = all.fold(TestCluster::voters(3), |cluster, id| {
        cluster.member(id, local)
    });
    assert_eq!(only(all), None);
}

#[test]
fn leader_that_rejects_all_requests_is_bad() {
    let cluster = TestCluster::voters(3).response("n1", |response| {
        response.status = Some(quorate_model::ResponseStatus::NotServing);
        response.restriction = Some("its audit device is full".to_owned());
    });
    let (code, severity, text) = only(cluster).expect("found");
    assert_eq!(
        (code, severity),
        (IssueCode::MemberNotServing, Severity::Critical)
    );
    assert!(
        text.starts_with("n1 is the leader and rejects all requests: its audit device is full.")
    );
}
