//! The accidents that OpenZiti allows, reproduced on the stand-in. The numbers in test names are
//! those of the list of accidents.

use std::time::Duration;

use quorate_domain::change::preview;
use quorate_driver_api::Applied;
use quorate_model::{IssueCode, Level, MemberState, Note, ReasonCode, Role};
use quorate_test_support::{
    contract::{
        actions::{demote, promote, remove, transfer},
        checks::{report, role},
    },
    openziti::{self, OneTimeFault, Shape},
};

use super::fixture::{Fixture, add, allowed, refused_by, view_of};

#[tokio::test]
async fn accident_35_repairs_interrupted_role_change() {
    let fixture = Fixture::start(Shape::default()).await;
    // The preview warns about it.
    let view = fixture.view().await;
    let dialog = preview(&view, &promote("n4"));
    let warned = dialog
        .checks
        .iter()
        .find(|check| check.code == ReasonCode::RemovedThenAdded)
        .unwrap();
    assert_eq!(warned.level, Level::Warn);
    assert!(warned.text.contains("removes n4"), "{}", warned.text);
    assert!(
        dialog.steps[0]
            .rest
            .contains("to remove n4 and add it again")
    );
    // The change stops after the removal: it is neither done nor refused.
    fixture
        .cluster
        .inject_fault("n1", OneTimeFault::StopsHalfWay);
    let outcome = fixture.apply(promote("n4")).await;
    assert!(matches!(outcome, Applied::Unknown { .. }), "{outcome:?}");
    assert_eq!(fixture.cluster.votes("n4"), None);
    // The next poll finds it.
    let outside = |note: &Note| {
        matches!(note, Note::LeftOutside { member, address }
            if member.as_str() == "n4" && *address == fixture.cluster.address("n4"))
    };
    let observation = fixture
        .observe_until("it is reported outside the membership", |observation| {
            observation.notes.iter().any(outside)
        })
        .await;
    assert_eq!(role(&observation, "n4"), None);
    let view = view_of(observation);
    let issue = view
        .issues
        .iter()
        .find(|issue| issue.code == IssueCode::LeftOutside)
        .unwrap();
    assert!(
        issue
            .hint
            .as_ref()
            .unwrap()
            .contains(&fixture.cluster.address("n4"))
    );
    // Adding the member again repairs it.
    let repair = add(fixture.cluster.address("n4"));
    assert!(allowed(&fixture.checks(&repair).await));
    let repaired = fixture.apply(repair).await;
    assert!(matches!(repaired, Applied::Accepted(_)), "{repaired:?}");
    let observation = fixture
        .observe_until("it is a learner again", |observation| {
            role(observation, "n4") == Some(Role::Learner)
        })
        .await;
    assert!(
        !observation.notes.iter().any(outside),
        "{:?}",
        observation.notes
    );
}

#[tokio::test]
async fn accident_35_finds_interrupted_demotion() {
    let fixture = Fixture::start(Shape::of_2_1()).await;
    fixture
        .cluster
        .inject_fault("n1", OneTimeFault::StopsHalfWay);
    let outcome = fixture.apply(demote("n3")).await;
    assert!(matches!(outcome, Applied::Unknown { .. }), "{outcome:?}");
    assert_eq!(fixture.cluster.votes("n3"), None);
    fixture
        .observe_until("it is reported outside the membership", |observation| {
            let reported = |note: &Note| matches!(note, Note::LeftOutside { .. });
            observation.notes.iter().any(reported) && role(observation, "n3").is_none()
        })
        .await;
}

#[tokio::test]
async fn accident_35_rejects_demotion_that_loses_quorum() {
    let mut fixture = Fixture::start(Shape::default()).await;
    fixture.cluster.kill("n3").await;
    let checks = fixture.checks(&demote("n2")).await;
    assert!(
        refused_by(&checks, ReasonCode::QuorumWouldBeLost),
        "{checks:?}"
    );
    // A silent member cannot be added again.
    let checks = fixture.checks(&demote("n3")).await;
    assert!(refused_by(&checks, ReasonCode::MemberNotSeen), "{checks:?}");
}

#[tokio::test]
async fn accident_36_sends_changes_to_leader_only() {
    let fixture = Fixture::start(Shape::default()).await;
    let new_member = fixture.cluster.address("n5");
    // A follower reports an error although the change succeeds.
    let forwarded = add_through_follower(&fixture, &new_member).await;
    assert_eq!(forwarded, 400);
    assert_eq!(fixture.cluster.votes("n5"), Some(false));
    fixture.apply(remove("n5")).await;
    fixture.cluster.simulation.state().node_mut("n1").slow = Duration::ZERO;

    let view = fixture.view().await;
    let outcome = fixture.apply(transfer("n2")).await;
    assert!(matches!(outcome, Applied::Accepted(_)), "{outcome:?}");
    // A step for the old leader is not sent to it, because it would forward the step.
    let step = quorate_domain::change::prepare(&view, &remove("n4")).step;
    let place = quorate_driver_api::SnapshotTarget::new("/nonexistent/x".into());
    let Applied::Refused { code, .. } = fixture.driver.apply(&step, &place).await else {
        panic!("it was sent")
    };
    assert_eq!(code, "leader-moved");
    assert_eq!(fixture.cluster.votes("n4"), Some(false));
    for follower in ["n2", "n3", "n4"] {
        let at = |path: &str| fixture.cluster.calls(follower, path);
        assert_eq!((at("remove-member"), at("transfer-leadership")), (0, 0));
    }
}

/// Adds a member through a follower, without Quorate, while the new member is hard to reach.
/// Returns the status of the response.
async fn add_through_follower(fixture: &Fixture, new_member: &str) -> u16 {
    fixture.cluster.freeze("n5");
    let root = reqwest::Certificate::from_pem(fixture.cluster.authority.pem().as_bytes()).unwrap();
    let http = quorate_test_support::http_client()
        .tls_certs_only([root])
        .no_proxy()
        .build()
        .unwrap();
    let url = fixture.cluster.url("n3");
    let openziti::UserPassword { username, password } = openziti::ADMINISTRATOR;
    let session: serde_json::Value = http
        .post(format!(
            "{url}/edge/management/v1/authenticate?method=password"
        ))
        .json(&serde_json::json!({ "username": username, "password": password }))
        .send()
        .await
        .unwrap()
        .json()
        .await
        .unwrap();
    let answer = http
        .post(format!("{url}/fabric/v1/cluster/add-member"))
        .header("zt-session", session["data"]["token"].as_str().unwrap())
        .json(&serde_json::json!({ "address": new_member, "isVoter": false }))
        .send()
        .await
        .unwrap();
    let status = answer.status().as_u16();
    fixture.cluster.thaw("n5");
    let id = "n5";
    fixture
        .cluster
        .until("it was done all the same", |state| {
            state.config.iter().any(|server| server.id == id)
        })
        .await;
    status
}

#[tokio::test]
async fn accident_37_rejects_promotion_of_unconfirmed_member() {
    let fixture = Fixture::start(Shape::of_2_1()).await;
    {
        let mut state = fixture.cluster.simulation.state();
        let n5 = state.node_mut("n5");
        n5.connected_to = ["n1", "n2", "n3", "n4"].map(str::to_owned).into();
        // Its API address is unknown, and it answers forwarded requests late.
        n5.has_api_addresses = false;
        n5.slow = Duration::from_secs(5);
    }
    let view = fixture.view().await;
    let n5 = view.member(&"n5".into()).unwrap();
    assert_eq!(
        (n5.role, n5.state),
        (Role::Learner, MemberState::Unconfirmed)
    );
    assert!(
        view.issues
            .iter()
            .any(|issue| issue.code == IssueCode::MemberUnconfirmed)
    );
    let checks = fixture.checks(&promote("n5")).await;
    assert!(
        refused_by(&checks, ReasonCode::MemberUnconfirmed),
        "{checks:?}"
    );
    // When it reports that it is not a member, it disappears.
    fixture.cluster.simulation.state().node_mut("n5").slow = Duration::ZERO;
    fixture
        .observe_until("it is no member", |observation| {
            role(observation, "n5").is_none()
        })
        .await;
    let checks = fixture.checks(&promote("n5")).await;
    assert!(refused_by(&checks, ReasonCode::MemberUnknown), "{checks:?}");
    assert_eq!(fixture.cluster.votes("n5"), None);
}

#[tokio::test]
async fn accident_37_event_confirms_member() {
    let fixture = Fixture::start(Shape::of_2_1()).await;
    let mut pushes = fixture.driver.pushes().unwrap();
    // The first push means that at least one member accepted the subscription.
    tokio::time::timeout(Duration::from_secs(10), pushes.changed())
        .await
        .expect("a subscription")
        .unwrap();
    {
        let mut state = fixture.cluster.simulation.state();
        let n5 = state.node_mut("n5");
        n5.has_api_addresses = false;
        n5.slow = Duration::from_secs(5);
    }
    // It is added without Quorate, and all members are connected to it.
    let address = fixture.cluster.address("n5");
    fixture
        .cluster
        .simulation
        .add_peer("n1", &address, false)
        .await
        .unwrap();
    let in_doubt = |note: &Note| matches!(note, Note::MaybeNoMember { .. });
    let observation = fixture
        .observe_until("n5 is a member beyond doubt", |observation| {
            role(observation, "n5") == Some(Role::Learner)
                && !observation.notes.iter().any(in_doubt)
        })
        .await;
    assert!(!report(&observation, "n5").answered());
}

#[tokio::test]
async fn accident_37_ignores_stranger_connected_to_leader_only() {
    let fixture = Fixture::start(Shape::default()).await;
    let connected_to = ["n1".to_owned()].into();
    fixture
        .cluster
        .simulation
        .state()
        .node_mut("n5")
        .connected_to = connected_to;
    let observation = fixture.poll().await;
    assert_eq!(role(&observation, "n5"), None);
    assert_eq!(observation.nodes.len(), 4, "{observation:#?}");
    let before = observation.membership.unwrap().revision;
    fixture
        .cluster
        .simulation
        .state()
        .node_mut("n5")
        .connected_to
        .clear();
    assert_eq!(fixture.poll().await.membership.unwrap().revision, before);
}

#[tokio::test]
async fn accident_37_reports_removed_member_still_connected() {
    let fixture = Fixture::start(Shape::of_2_1()).await;
    let removed = fixture.apply(remove("n4")).await;
    assert!(matches!(removed, Applied::Accepted(_)), "{removed:?}");
    let observation = fixture.poll().await;
    assert_eq!(role(&observation, "n4"), None, "{observation:#?}");
    let reported = |note: &Note| matches!(note, Note::RemovedStillRunning { member, .. } if member.as_str() == "n4");
    assert!(
        observation.notes.iter().any(reported),
        "{:?}",
        observation.notes
    );
}

#[tokio::test]
async fn accident_39_poll_resolves_unknown_outcome() {
    let fixture = Fixture::start(Shape::dropping_nonmembers_soon()).await;
    for trap in [
        OneTimeFault::TimesOutAfterwards,
        OneTimeFault::BreaksAfterwards,
    ] {
        let before = fixture.cluster.calls("n1", "add-member");
        fixture.cluster.inject_fault("n1", trap);
        let outcome = fixture.apply(add(fixture.cluster.address("n5"))).await;
        assert!(
            matches!(outcome, Applied::Unknown { .. }),
            "{trap:?}: {outcome:?}"
        );
        let sent = fixture.cluster.calls("n1", "add-member") - before;
        assert!(sent <= 1, "it was sent {sent} times");
        fixture
            .observe_until("it was done", |observation| {
                role(observation, "n5") == Some(Role::Learner)
            })
            .await;
        fixture.apply(remove("n5")).await;
        fixture
            .observe_until("it is gone", |observation| {
                role(observation, "n5").is_none()
            })
            .await;
        fixture
            .cluster
            .until("n5 has been let go", |state| {
                state.connected_nonmembers("n1").is_empty()
            })
            .await;
    }
}

#[tokio::test]
async fn never_adds_a_controller_with_the_id_of_a_member() {
    let mut fixture = Fixture::start(Shape::default()).await;
    for member in ["n2", "n4"] {
        let clone = fixture.cluster.open_control_port(member).await;
        let outcome = fixture.apply(add(clone)).await;
        let Applied::Refused { code, text, .. } = outcome else {
            panic!("{outcome:?}")
        };
        assert_eq!(code, "already-member");
        assert!(text.contains(&format!("has the ID {member}")), "{text}");
    }
    assert_eq!(fixture.cluster.calls("n1", "add-member"), 0);
}

#[tokio::test]
async fn never_adds_a_controller_whose_id_is_unknown() {
    let fixture = Fixture::start(Shape::default()).await;
    let closed = format!("tls:127.0.0.1:{}", quorate_test_base::ports::reserve());
    let outcome = fixture.apply(add(closed)).await;
    let Applied::Refused { code, .. } = outcome else {
        panic!("{outcome:?}")
    };
    assert_eq!(code, "newcomer-unreachable");
    assert_eq!(fixture.cluster.calls("n1", "add-member"), 0);
}

#[tokio::test]
async fn never_sends_removal_of_unknown_id() {
    let fixture = Fixture::start(Shape::default()).await;
    let outcome = fixture.apply(remove("nobody")).await;
    let Applied::Refused { code, .. } = outcome else {
        panic!("{outcome:?}")
    };
    assert_eq!(code, "member-unknown");
    assert_eq!(fixture.cluster.calls("n1", "remove-member"), 0);
}

#[tokio::test]
async fn rejects_demoting_or_removing_leader() {
    let fixture = Fixture::start(Shape::default()).await;
    for action in [demote("n1"), remove("n1")] {
        let checks = fixture.checks(&action).await;
        assert!(refused_by(&checks, ReasonCode::IsLeader), "{checks:?}");
    }
}
