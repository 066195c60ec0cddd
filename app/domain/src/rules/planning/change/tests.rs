//! Previews, prepared changes, fingerprints, and what counts as done.
#![allow(clippy::expect_used)]

use quorate_model::{Answer, MemberId, ReasonCode, Role, Term, Verdict};

use super::*;
use crate::test_cluster::TestCluster;

fn promote() -> Action {
    Action::Promote {
        member: "n5".into(),
    }
}

fn roomy() -> TestCluster {
    TestCluster::voters(4).learner("n5").learner("n6")
}

fn texts(preview: &Preview) -> Vec<String> {
    preview
        .steps
        .iter()
        .map(|step| format!("{} {}", step.lead, step.rest))
        .collect()
}

#[test]
fn preview_has_before_after_and_steps() {
    let view = roomy().openbao().view_after(400);
    let preview = preview(&view, &promote());
    assert_eq!(preview.title, "Promote n5 to voter in vault-eu");
    assert_eq!(
        preview.command,
        "quorate ctl promote vault-eu n5 --reason '…'"
    );
    assert_eq!(preview.age_ms, 400);
    assert_eq!(
        (preview.before.quorum.voters, preview.after.quorum.voters),
        (4, 5)
    );
    assert_eq!(
        (
            preview.before.quorum.majority,
            preview.after.quorum.majority
        ),
        (3, 3)
    );
    assert_eq!(preview.after.quorum.tolerates, Some(2));
    assert_eq!(
        texts(&preview),
        [
            "Ask OpenBao to clear the non-voter flag of n5",
            "Wait until it is a voter in the Raft configuration, at most 60 s",
            "Check that the majority and the leader are as expected",
        ]
    );
    let changed: Vec<&str> = preview
        .after
        .members
        .iter()
        .filter(|member| member.changed)
        .map(|member| member.id.as_str())
        .collect();
    assert_eq!(changed, ["n5"]);
}

#[test]
fn preview_shows_result_of_each_action() {
    let view = roomy().view();
    let after = |action: &Action| {
        let after = preview(&view, action).after;
        let roles: Vec<String> = after
            .members
            .iter()
            .map(|m| format!("{} {:?}", m.id, m.role))
            .collect();
        (
            roles.join(", "),
            after.leader.map(|id| id.0),
            after.quorum.voters,
        )
    };
    let leader = Some("n1".to_owned());
    let all = "n1 Voter, n2 Voter, n3 Voter, n4 Voter, n5 Learner, n6 Learner".to_owned();
    let add = Action::AddLearner {
        address: "http://n7".to_owned(),
        member: Some("n7".into()),
    };
    let table = [
        (add, (format!("{all}, n7 Learner"), leader.clone(), 4)),
        (
            promote(),
            (all.replace("n5 Learner", "n5 Voter"), leader.clone(), 5),
        ),
        (
            Action::Demote {
                member: "n2".into(),
            },
            (all.replace("n2 Voter", "n2 Learner"), leader.clone(), 3),
        ),
        (
            Action::Remove {
                member: "n2".into(),
            },
            (all.replace("n2 Voter, ", ""), leader.clone(), 3),
        ),
        (
            Action::Transfer {
                member: Some("n3".into()),
            },
            (all.clone(), Some("n3".to_owned()), 4),
        ),
        (Action::Transfer { member: None }, (all.clone(), None, 4)),
        (Action::Snapshot, (all, leader, 4)),
    ];
    for (action, expected) in table {
        assert_eq!(after(&action), expected, "{action:?}");
    }
}

#[test]
fn notes_list_manual_steps_and_backend_choices() {
    let remove = preview(
        &roomy().view(),
        &Action::Remove {
            member: "n5".into(),
        },
    );
    assert!(
        remove
            .notes
            .join(" ")
            .contains("stop the process of n5 and delete its data")
    );
    let away = preview(
        &TestCluster::voters(3).openbao().view(),
        &Action::Transfer { member: None },
    );
    assert_eq!(away.notes, ["OpenBao chooses the next leader itself."]);
    assert_eq!(
        texts(&away).get(1).map(String::as_str),
        Some("Wait until a majority confirms another leader, at most 15 s")
    );
}

#[test]
fn step_uses_configured_addresses_only() {
    let view = roomy().view();
    let prepared = prepare(
        &view,
        &Action::Transfer {
            member: Some("n2".into()),
        },
    );
    assert_eq!(prepared.step.address.as_deref(), Some("10.0.0.1:n2"));
    assert_eq!(prepared.step.leader, Some("n1".into()));
    assert_eq!(Some(&prepared.step.revision), view.revision.as_ref());
    assert_eq!(prepared.timeout_ms, 15_000);
    assert_eq!(
        prepared.expectation,
        Expectation::LeaderMoved {
            from: Some("n1".into()),
            to: Some("n2".into())
        }
    );
}

#[test]
fn fingerprint_is_url_safe_and_reversible() {
    let view = TestCluster::voters(3).learner("n5").view();
    let basis = PreviewBasis::of(&view, &promote(), &preflight::check(&view, &promote()));
    assert!(basis.reasons.contains(&ReasonCode::EvenVoters));
    let text = basis.fingerprint();
    assert!(text.starts_with("q1."));
    assert!(
        text.chars()
            .all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c)),
        "{text}"
    );
    assert_eq!(PreviewBasis::parse(&text), Some(basis));
    for forged in ["", "q1.", "q1.e30", "q1.!!!", "q2.e30", "a91f03"] {
        assert_eq!(PreviewBasis::parse(forged), None, "{forged}");
    }
}

#[test]
fn fingerprint_contains_the_previewed_change() {
    let view = TestCluster::voters(3).learner("n5").view();
    let made_for = |action: &Action| {
        PreviewBasis::parse(&preview(&view, action).fingerprint).and_then(|basis| basis.action)
    };
    let transfer = Action::Transfer {
        member: Some("n2".into()),
    };
    for action in [promote(), transfer, Action::Snapshot] {
        assert_eq!(made_for(&action), Some(action));
    }
}

#[test]
fn only_relevant_differences_count() {
    let basis_before = PreviewBasis {
        action: Some(promote()),
        revision: "a".into(),
        leader: Some("n1".into()),
        term: Some(Term(4)),
        verdict: Verdict::AtRisk,
        reasons: vec![ReasonCode::EvenVoters],
        subjects: BTreeSet::new(),
        target: Some(TargetState::Down),
    };
    let but = |change: fn(&mut PreviewBasis)| {
        let mut now = basis_before.clone();
        change(&mut now);
        basis_before.moved(&now).len()
    };
    assert_eq!(but(|_| {}), 0);
    assert_eq!(
        but(|now| now.term = Some(Term(5))),
        0,
        "the same leader, elected again"
    );
    assert_eq!(
        but(|now| now.verdict = Verdict::Ok),
        0,
        "it has become better"
    );
    assert_eq!(but(|now| now.reasons.clear()), 0, "a warning is gone");
    assert_eq!(but(|now| now.revision = "b".into()), 1);
    assert_eq!(but(|now| now.leader = None), 1);
    assert_eq!(but(|now| now.leader = Some("n2".into())), 1);
    assert_eq!(but(|now| now.verdict = Verdict::NoQuorum), 1);
    assert_eq!(but(|now| now.reasons.push(ReasonCode::NoTolerance)), 1);
    assert_eq!(but(|now| now.target = Some(TargetState::Works)), 1);
}

#[test]
fn warning_is_new_by_its_subject_and_not_by_its_figures() {
    let view = roomy().view();
    let basis = |subjects: &[&str], text: &str| {
        let warning = Check::new(Level::Warn, ReasonCode::OpenIssue, text.to_owned());
        let checks = subjects
            .iter()
            .map(|subject| warning.clone().about(subject));
        PreviewBasis::of(&view, &promote(), &checks.collect::<Vec<_>>())
    };
    let shown = basis(&["n2", "n3"], "Since 3 s.");
    assert!(shown.moved(&basis(&["n3"], "Since 4 s.")).is_empty());
    assert_eq!(shown.moved(&basis(&["n3", "n4"], "Since 3 s.")).len(), 1);
}

#[test]
fn change_succeeds_when_configuration_shows_it() {
    let becomes = |id: &str, role| Expectation::MemberHasRole {
        member: Some(id.into()),
        address: None,
        role,
    };
    let moved = |to: Option<&str>| Expectation::LeaderMoved {
        from: Some("n9".into()),
        to: to.map(MemberId::from),
    };
    let stayed = Expectation::LeaderMoved {
        from: Some("n1".into()),
        to: None,
    };
    let gone = |id: &str| Expectation::MemberGone { member: id.into() };
    let table = [
        (becomes("n4", Role::Voter), roomy(), None),
        (
            becomes("n5", Role::Voter),
            roomy(),
            Some("n5 is still a learner."),
        ),
        (
            becomes("n7", Role::Learner),
            roomy(),
            Some("n7 is not in the Raft configuration yet."),
        ),
        (
            becomes("n4", Role::Voter),
            roomy().joint(&["n1 n2 n3", "n1 n2 n3 n4"]),
            Some("The change of voters is not complete yet."),
        ),
        (
            gone("n4"),
            roomy(),
            Some("n4 is still in the Raft configuration."),
        ),
        (gone("n9"), roomy(), None),
        (moved(None), roomy(), None),
        (moved(Some("n1")), roomy(), None),
        (
            moved(Some("n2")),
            roomy(),
            Some("n1 was elected instead of n2."),
        ),
        (stayed, roomy(), Some("n1 is still the leader.")),
        (
            moved(None),
            roomy().claims("n2", 4),
            Some("No confirmed leader, so the membership may be out of date."),
        ),
        (Expectation::Receipt, roomy().silent("n1"), None),
    ];
    for (expectation, cluster, waits) in table {
        let found = met(&expectation, &cluster.view());
        assert_eq!(found.err().as_deref(), waits, "{expectation:?}");
    }
}

#[test]
fn pending_role_change_reports_visible_reason() {
    let becomes = Expectation::MemberHasRole {
        member: Some("n5".into()),
        address: None,
        role: Role::Voter,
    };
    let pending = || roomy().openbao().with_pending_role("n5", Role::Voter);
    let table = [
        (
            pending(),
            "OpenBao has accepted the change but not applied it yet.",
        ),
        (
            pending().answer("n5", Answer::Sealed),
            "OpenBao has accepted the change but not applied it yet: n5 is sealed.",
        ),
    ];
    for (cluster, waits) in table {
        assert_eq!(met(&becomes, &cluster.view()).err().as_deref(), Some(waits));
    }
}

#[test]
fn defragmentation_ends_when_member_answers() {
    let action = Action::Defragment {
        member: "n2".into(),
    };
    let prepared = prepare(&roomy().view(), &action);
    assert!(!prepared.expectation.is_observable());
    assert_eq!(met(&prepared.expectation, &roomy().view()), Ok(()));
    let waits = met(&prepared.expectation, &roomy().silent("n2").view());
    assert_eq!(waits.err().as_deref(), Some("n2 does not respond yet."));
    let text = serde_json::to_string(&prepared).expect("written");
    assert_eq!(
        serde_json::from_str::<PreparedChange>(&text).ok(),
        Some(prepared)
    );
}

#[test]
fn only_sealed_joins_wait_for_people() {
    let add = Action::AddLearner {
        address: "https://n9.example:8200".to_owned(),
        member: None,
    };
    let timeout_ms = |cluster: TestCluster| prepare(&cluster.view(), &add).timeout_ms;
    assert_eq!(timeout_ms(TestCluster::voters(3).openbao()), 3_600_000);
    assert_eq!(timeout_ms(TestCluster::voters(3)), 60_000);
}

#[test]
fn unreached_new_member_has_joined_without_success() {
    let add = |member: Option<&str>| Action::AddLearner {
        address: "https://n9.example:8200".to_owned(),
        member: member.map(MemberId::from),
    };
    let before = TestCluster::voters(3).openbao().view();
    let mut joined = TestCluster::voters(3).learner("n4").openbao().view();
    for member in joined.members.iter_mut().filter(|member| !member.votes()) {
        (member.api_address, member.answering, member.lag) = (None, false, None);
    }
    for action in [add(None), add(Some("n4"))] {
        let expectation = prepare(&before, &action).expectation;
        let picture = preview(&before, &action).before;
        let waits = |view| progress(&expectation, &picture, view).expect_err("not done");
        // This text may become the outcome, which must not ask for anything.
        assert!(waits(&before).ends_with("is not in the Raft configuration yet."));
        let registration = TestCluster::voters(3).registration();
        let step = |view| manual_step(&prepare(&before, &action), &picture, view, &registration);
        assert!(step(&before).is_some_and(|text| text.contains("Unseal it now")));
        assert_eq!(step(&joined), None);
        let text = waits(&joined);
        let expected = "n4 has joined, and waits for the leader to reach it at";
        assert!(!text.contains("port"), "{text}");
        assert!(text.starts_with(expected), "{text}");
    }
}

#[test]
fn unsealing_is_asked_only_while_checks_pass() {
    let add = Action::AddLearner {
        address: "https://n9:8200".to_owned(),
        member: None,
    };
    let openbao = |voters| TestCluster::voters(voters).openbao().running();
    let step = |view: ClusterView| {
        let before = preview(&view, &add).before;
        let mut registration = TestCluster::voters(3).registration();
        registration.ca_file = Some("/ca.pem".to_owned());
        manual_step(&prepare(&view, &add), &before, &view, &registration)
    };
    let command = "seal: bao operator unseal -address=https://n9:8200 -ca-cert=/ca.pem";
    for view in [openbao(3).view(), openbao(5).silent("n5").view()] {
        let text = step(view).expect("a step");
        assert!(text.ends_with(command), "{text}");
    }
    for (view, why) in [
        (openbao(3).silent("n3").view(), "Start n3 again"),
        (openbao(3).answer("n3", Answer::Sealed).view(), "Unseal n3"),
        (openbao(3).silent("n1").view(), "stop waiting"),
        (openbao(3).view_after(60_000), "stop waiting"),
    ] {
        let text = step(view).expect("a step");
        assert!(text.starts_with("Do not unseal https://n9:8200"), "{text}");
        assert!(text.contains(why), "{text}");
    }
    assert_eq!(step(TestCluster::voters(3).running().view()), None);
}
