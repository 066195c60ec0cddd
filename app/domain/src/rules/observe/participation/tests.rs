//! When a voter counts, through elections, restarts and moves.
#![allow(clippy::expect_used)]

use quorate_model::{
    Action, ClusterView, IssueCode, MemberState, SelfReport, Severity, Term, Verdict,
};

use crate::test_cluster::TestCluster;

fn found(view: &ClusterView) -> Vec<(IssueCode, Severity)> {
    let issues = view.issues.iter();
    issues.map(|issue| (issue.code, issue.severity)).collect()
}

#[test]
fn voter_that_stops_following_is_not_counted_after_one_second() {
    let cluster = TestCluster::voters(3)
        .poll()
        .later(500)
        .names("n3", None)
        .poll();
    let young = cluster.clone().later(900).view();
    assert_eq!(
        found(&young),
        [(IssueCode::MemberNotReplicating, Severity::Info)]
    );
    assert_eq!(young.quorum.tolerates, Some(1));
    let old = cluster.later(1_000).view();
    assert_eq!(
        found(&old),
        [(IssueCode::MemberNotReplicating, Severity::Critical)]
    );
    let n3 = old.member(&"n3".into()).expect("listed");
    assert_eq!(n3.state, MemberState::NotReplicating);
    let quorum = (old.quorum.answering, old.quorum.participating);
    assert_eq!(quorum, (3, 2));
    assert_eq!(
        old.sentence,
        "Tolerates no more failures. 2 of 3 voters are replicating."
    );
    assert_eq!(old.verdict, Verdict::AtRisk);
    assert_eq!(
        old.issues[0].text,
        "n3 runs but does not replicate: the leader cannot reach it at 10.0.0.1:n3."
    );
}

#[test]
fn follower_that_the_leader_has_not_heard_from_is_not_counted() {
    let cluster = TestCluster::voters(3).openbao().contact("n3", 40_000);
    let view = cluster.poll().later(1_000).view();
    assert_eq!(view.quorum.tolerates, Some(0));
    assert_eq!(
        view.issues[0].text,
        "n3 runs but does not replicate: the leader has not heard from it."
    );
}

#[test]
fn voter_that_never_followed_is_not_counted_at_all() {
    let first = TestCluster::voters(3).names("n3", None).view();
    assert_eq!(first.quorum.tolerates, Some(0));
    let stopped = TestCluster::voters(3).poll().later(500).silent("n3").poll();
    let mut back = stopped.later(500);
    back.nodes = TestCluster::voters(3).later(1_000).nodes;
    let back = back.names("n3", None).poll().view();
    assert_eq!(back.quorum.tolerates, Some(0), "right after a restart");
}

#[test]
fn voter_that_did_not_follow_stays_uncounted_without_a_leader() {
    let cluster = TestCluster::voters(3).names("n3", None).poll().later(5_000);
    let view = cluster.silent("n1").names("n2", None).view();
    assert_eq!(view.quorum.participating, 1);
    assert_eq!(view.verdict, Verdict::NoQuorum);
    let healthy = TestCluster::voters(3).poll().later(5_000).silent("n1");
    let view = healthy.names("n2", None).names("n3", None).view();
    assert_eq!(view.quorum.tolerates, Some(0), "an election explains it");
}

#[test]
fn no_voter_counts_when_no_election_succeeds() {
    let cluster = TestCluster::voters(3).poll().silent("n1").names("n2", None);
    let cluster = cluster.names("n3", None);
    let electing = cluster.clone().later(4_000).view();
    assert_eq!(electing.quorum.tolerates, Some(0));
    assert_eq!(electing.sentence, "No leader. 2 of 3 voters respond.");
    let stuck = cluster.later(4_000).poll().later(1_500).view();
    assert_eq!(stuck.quorum.participating, 0);
    assert_eq!(stuck.verdict, Verdict::NoQuorum);
    let codes: Vec<IssueCode> = stuck.issues.iter().map(|issue| issue.code).collect();
    assert!(
        !codes.contains(&IssueCode::MemberNotReplicating),
        "{codes:?}"
    );
}

#[test]
fn former_leader_does_not_count_after_an_election_that_lowered_the_tolerance() {
    for polls in 7..=20 {
        let old = TestCluster::voters(3).openbao().poll();
        let mut electing = old.says("n1", |says| says.claims_leadership = false);
        for member in ["n1", "n2", "n3"] {
            electing = electing.names(member, None);
        }
        for _ in 0..polls {
            electing = electing.later(500).poll();
        }
        assert!(electing.clone().view().quorum.tolerates <= Some(0));
        let elected = electing.later(500).claims("n2", 5).names("n3", Some("n2"));
        let elected = elected.says("n3", |says| says.term = Some(Term(5)));
        assert_eq!(elected.view().quorum.tolerates, Some(0), "{polls} polls");
    }
}

#[test]
fn moved_voter_is_explained_by_both_addresses() {
    let moved = |says: &mut SelfReport| {
        says.raft_address = Some("10.0.7.9:8201".to_owned());
        says.names_leader = None;
    };
    let view = TestCluster::voters(3).says("n3", moved).view();
    let issue = view.issues.first().expect("one");
    assert_eq!(
        issue.text,
        "n3 runs but does not replicate: it runs at 10.0.7.9:8201, but the cluster expects it at 10.0.0.1:n3."
    );
    let remove = Action::Remove {
        member: "n3".into(),
    };
    assert_eq!(issue.next_steps[0].action, Some(remove));
}

#[test]
fn stalled_voter_does_not_count_again_when_it_loses_its_leader() {
    let cluster = TestCluster::voters(3).poll().later(500);
    let cluster = cluster
        .indexes("n1", 9_000, 9_000)
        .indexes("n2", 9_000, 9_000);
    let stalled = cluster.poll().later(3_500).poll().later(500);
    assert_eq!(stalled.clone().view().quorum.tolerates, Some(0));
    // The poll does not show what it has stored.
    let lost = stalled.applied_only("n3", 1).names("n3", None);
    assert_eq!(lost.view().quorum.tolerates, Some(0));
}

#[test]
fn stalled_voter_counts_again_only_with_evidence() {
    let cluster = TestCluster::voters(3).poll().later(500);
    let cluster = cluster
        .indexes("n1", 9_000, 9_000)
        .indexes("n2", 9_000, 9_000);
    let stalled = cluster.poll().later(3_500).poll().later(500);
    let unknown = stalled.applied_only("n3", 1).poll();
    assert_eq!(unknown.clone().view().quorum.tolerates, Some(0));
    let recovered = unknown.later(500).indexes("n3", 9_000, 9_000).poll();
    assert_eq!(recovered.view().quorum.tolerates, Some(1));
}

#[test]
fn voter_that_stores_no_new_entries_does_not_count() {
    let cluster = TestCluster::voters(3).poll().later(500);
    let behind = cluster
        .indexes("n1", 130, 130)
        .indexes("n2", 130, 130)
        .poll();
    let soon = behind.clone().later(2_000).poll().view();
    assert_eq!(soon.quorum.tolerates, Some(1));
    let later = behind.clone().later(3_500).poll().view();
    assert_eq!(later.quorum.tolerates, Some(0));
    assert_eq!(
        later.issues[0].text,
        "n3 runs but does not replicate: it does not confirm new entries."
    );
    let catching_up = behind.later(3_500).indexes("n3", 110, 110).poll().view();
    assert_eq!(catching_up.quorum.tolerates, Some(1));
}

#[test]
fn time_limits_follow_the_election_timeout() {
    let patient = TestCluster::voters(3)
        .says("n2", |says| says.election_timeout_ms = Some(5_000))
        .poll();
    let electing = patient
        .clone()
        .silent("n1")
        .later(4_000)
        .poll()
        .later(4_000)
        .poll();
    assert!(electing.clone().view().quorum.holds());
    assert!(!electing.later(5_000).view().quorum.holds());

    let behind = patient
        .indexes("n1", 9_000, 9_000)
        .indexes("n2", 9_000, 9_000)
        .poll()
        .later(4_000)
        .poll();
    assert_eq!(behind.clone().view().quorum.participating, 3);
    assert_eq!(behind.later(1_500).view().quorum.participating, 2);
}
