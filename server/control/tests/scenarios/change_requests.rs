//! Requests for changes: which are accepted, refused and recognized as repeated.

use quorate_control::{ChangeParameters, ControlError};
use quorate_model::{
    AccessRole, Action, ChangeState, ClusterSelector, Grant, ReasonCode,
    audit::{EntryKind, Outcome},
};
use quorate_simulated::SimulatedCluster;

use crate::fixture::{
    CLUSTER, Fixture, assert_ended, demote, granted, person, promote, remove, settings, transfer,
};

#[tokio::test]
async fn new_learner_needs_allowed_address() {
    let fixture = Fixture::small().await;
    let address = fixture.cluster.spare("n9");
    let joined = fixture
        .done(&Action::AddLearner {
            address,
            member: Some("n9".into()),
        })
        .await;
    assert_ended(&joined, ChangeState::Succeeded, &["n9", "learner"]);

    let elsewhere = Action::AddLearner {
        address: "192.168.0.1:7000".to_owned(),
        member: None,
    };
    let error = fixture
        .control
        .changes
        .preview(&fixture.ada, CLUSTER, &elsewhere)
        .await
        .unwrap_err();
    assert!(
        matches!(error, ControlError::AddressNotAllowed { .. }),
        "{error}"
    );
    let view = fixture.settled().await;
    let request = ChangeParameters {
        revision: Some(view.revision.unwrap().0),
        reason: "more room".to_owned(),
        ..ChangeParameters::default()
    };
    let sent = fixture.cluster.sent().len();
    let error = fixture.submit(&elsewhere, &request).await.unwrap_err();
    assert_eq!(error.problem().code, "address-not-allowed");
    assert_eq!(fixture.cluster.sent().len(), sent);
    assert_eq!(
        fixture.story().await.last().unwrap().kind,
        EntryKind::Refusal
    );
}

#[tokio::test]
async fn rejects_leader_demotion_without_sending_it() {
    let fixture = Fixture::small().await;
    let error = fixture.ask(&fixture.ada, &demote("n1")).await.unwrap_err();
    let ControlError::Refused { checks } = &error else {
        panic!("{error}")
    };
    assert!(
        checks
            .iter()
            .any(|check| check.code == ReasonCode::IsLeader),
        "{checks:#?}"
    );
    assert!(fixture.cluster.sent().is_empty());
    let story = fixture.story().await;
    assert_eq!(story.len(), 1);
    assert_eq!(story[0].kind, EntryKind::Refusal);
    assert_eq!(story[0].outcome, Some(Outcome::Refused));
    assert!(!story[0].seen["checks"].as_array().unwrap().is_empty());
}

#[tokio::test]
async fn repeated_idempotency_key_returns_first_response() {
    let fixture = Fixture::small().await;
    let mut request = fixture.decided(&fixture.ada, &promote("n4")).await;
    request.idempotency_key = Some("once".to_owned());
    let submit = || fixture.submit(&ACTION_PROMOTE, &request);
    let first = submit().await.unwrap();
    let again = submit().await.unwrap();
    assert_eq!(first.id, again.id);
    fixture.ended(&first).await;
    assert_eq!(
        submit().await.unwrap().id,
        first.id,
        "also when the cluster has moved since"
    );
    assert_eq!(fixture.cluster.sent().len(), 1);

    let mut other = request.clone();
    other.reason = "something else".to_owned();
    let error = fixture.submit(&ACTION_PROMOTE, &other).await.unwrap_err();
    assert!(matches!(error, ControlError::KeyReused), "{error}");
    assert_eq!(fixture.story().await.len(), 2);
}

#[tokio::test]
async fn concurrent_requests_with_same_key_send_once() {
    let fixture = Fixture::small().await;
    let mut request = fixture.decided(&fixture.ada, &promote("n4")).await;
    request.idempotency_key = Some("once".to_owned());
    let submissions = (0..8).map(|_| fixture.submit(&ACTION_PROMOTE, &request));
    let answers = futures::future::join_all(submissions).await;
    let first = answers[0].as_ref().unwrap().id.clone();
    for answer in &answers {
        assert_eq!(answer.as_ref().unwrap().id, first);
    }
    fixture.ended(answers[0].as_ref().unwrap()).await;
    assert_eq!(fixture.cluster.sent().len(), 1);
}

static ACTION_PROMOTE: std::sync::LazyLock<Action> = std::sync::LazyLock::new(|| promote("n4"));

#[tokio::test]
async fn read_only_mode_rejects_changes() {
    let cluster = SimulatedCluster::healthy(3, 1);
    let directory = tempfile::tempdir().unwrap();
    let mut settings = settings(directory.path(), &cluster);
    settings.read_only = true;
    let control = quorate_control::Control::start(settings).await.unwrap();
    let fixture = Fixture {
        control,
        cluster,
        directory,
        ada: person("ada", AccessRole::Admin),
    };
    fixture.settled().await;
    let error = fixture.ask(&fixture.ada, &promote("n4")).await.unwrap_err();
    let ControlError::Refused { checks } = &error else {
        panic!("{error}")
    };
    assert!(
        checks
            .iter()
            .any(|check| check.code == ReasonCode::ReadOnly),
        "{checks:#?}"
    );
    assert!(fixture.cluster.sent().is_empty());
}

#[tokio::test]
async fn checks_permission_first_per_cluster_and_tag() {
    let fixture = Fixture::small().await;
    let on = |role, cluster: &str, tags: &[&str]| {
        let tags = tags.iter().map(|tag| (*tag).to_owned()).collect();
        granted(
            "bob",
            vec![Grant {
                role,
                selector: ClusterSelector {
                    clusters: vec![cluster.to_owned()],
                    tags,
                },
            }],
        )
    };
    let nonsense = ChangeParameters::default();
    for operator in [
        person("eve", AccessRole::Viewer),
        person("eve", AccessRole::Auditor),
        on(AccessRole::Operator, "green", &[]),
        on(AccessRole::Operator, "*", &["prod"]),
        granted("nobody", Vec::new()),
    ] {
        let error = fixture
            .control
            .changes
            .submit(&operator, CLUSTER, &promote("n4"), &nonsense)
            .await
            .unwrap_err();
        assert!(
            matches!(error, ControlError::NotAllowed { .. }),
            "{operator:?}: {error}"
        );
    }
    let operator = on(AccessRole::Operator, "*", &["test"]);
    let error = fixture
        .control
        .changes
        .submit(&operator, CLUSTER, &remove("n4"), &nonsense)
        .await
        .unwrap_err();
    assert!(matches!(error, ControlError::NotAllowed { .. }), "{error}");
    assert_eq!(fixture.story().await.len(), 6, "each refusal is a record");
    assert!(fixture.cluster.sent().is_empty());

    let action = remove("n4");
    let asked = fixture.decided(&fixture.ada, &action).await;
    fixture
        .control
        .changes
        .submit(&operator, CLUSTER, &action, &asked)
        .await
        .unwrap_err();
    let story = fixture.story().await;
    let recorded = |entry: &quorate_model::audit::Entry| {
        (
            entry.member.as_ref().map(ToString::to_string),
            entry.reason.clone(),
            entry.ticket.clone(),
        )
    };
    assert!(
        story.iter().map(recorded).any(|recorded| recorded
            == (
                Some("n4".to_owned()),
                Some(asked.reason.clone()),
                asked.ticket.clone()
            )),
        "{story:#?}"
    );

    let change = fixture.ask(&operator, &promote("n4")).await.unwrap();
    assert_ended(&fixture.ended(&change).await, ChangeState::Succeeded, &[]);
    for stranger in [
        on(AccessRole::Viewer, "green", &[]),
        granted("nobody", Vec::new()),
    ] {
        assert!(
            fixture
                .control
                .monitor
                .view_now(&stranger, CLUSTER)
                .is_err()
        );
        assert!(
            fixture
                .control
                .changes
                .get(&stranger, &change.id.0)
                .await
                .is_err()
        );
        assert_eq!(fixture.control.monitor.fleet(&stranger, None).count(), 0);
        let found = fixture.control.monitor.search(&stranger, 10, |_, _| 1);
        assert!(found.is_empty());
    }
}

#[tokio::test]
async fn malformed_requests_get_reason_and_no_audit_entry() {
    let fixture = Fixture::small().await;
    let good = fixture.decided(&fixture.ada, &promote("n4")).await;
    let with = |edit: fn(&mut ChangeParameters)| {
        let mut request = good.clone();
        edit(&mut request);
        request
    };
    for (request, words) in [
        (
            with(|request| request.reason = "  \n ".to_owned()),
            "reason is missing",
        ),
        (
            with(|request| request.reason = "…".to_owned()),
            "placeholder",
        ),
        (
            with(|request| request.reason = "x".repeat(501)),
            "501 characters",
        ),
        (
            with(|request| request.ticket = Some("x".repeat(65))),
            "65 characters",
        ),
        (
            with(|request| request.fingerprint = None),
            "revision and fingerprint are both missing",
        ),
        (
            with(|request| request.fingerprint = Some("q1.nonsense".to_owned())),
            "fingerprint",
        ),
        (
            with(|request| request.idempotency_key = Some("a b".to_owned())),
            "Idempotency-Key",
        ),
    ] {
        let submitted = fixture.submit(&promote("n4"), &request).await;
        let error = submitted.unwrap_err();
        assert_eq!(error.problem().status, 400, "{error}");
        assert!(error.to_string().contains(words), "{error}");
    }
    let other = fixture.submit(&transfer("n2"), &good).await.unwrap_err();
    assert_eq!(other.problem().status, 400, "{other}");
    assert!(other.to_string().contains("another change"), "{other}");
    for action in [promote(""), promote("a\nb"), promote(&"x".repeat(300))] {
        let submitted = fixture.submit(&action, &good).await;
        assert_eq!(submitted.unwrap_err().problem().status, 400);
    }
    let unknown = fixture
        .control
        .changes
        .submit(&fixture.ada, "green", &promote("n4"), &good)
        .await;
    assert_eq!(unknown.unwrap_err().problem().status, 404);
    assert!(fixture.story().await.is_empty());
    assert!(fixture.cluster.sent().is_empty());
}
