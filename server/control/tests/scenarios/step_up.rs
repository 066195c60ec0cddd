//! Step-up: dangerous actions need a proof of identity. Each proof is valid for one action only,
//! and is audited.

use std::time::Duration;

use quorate_control::{
    Control, ControlError, Decision, Operator, everywhere,
    step_up::{FreshSignIn, Method, PassedChallenge, ProtectedAction, RelyingParty, StepUpRules},
};
use quorate_domain::approval::Rule;
use quorate_model::{
    AccessRole, Action, AuthMethod, ChangeState, ClusterSelector, Secret, Verb,
    audit::{Entry, EntryKind, Outcome},
};
use quorate_simulated::SimulatedCluster;
use quorate_test_base::wait;

use crate::fixture::{CLUSTER, Fixture, WAIT_LIMIT, person, promote, session_of, settings, source};

pub const PASSWORD: &str = "kelp violin tundra";
pub const ORIGIN: &str = "https://raft.example";
pub const HOST: &str = "raft.example";

pub fn rules() -> StepUpRules {
    StepUpRules {
        verbs: vec![Verb::Remove, Verb::Demote],
        site: Some(RelyingParty {
            origin: ORIGIN.to_owned(),
            id: HOST.to_owned(),
        }),
        ..StepUpRules::default()
    }
}

pub fn remove() -> Action {
    Action::Remove {
        member: "n4".into(),
    }
}

/// The ID of the challenge in an error.
pub fn challenge_id<T: std::fmt::Debug>(answer: Result<T, ControlError>) -> String {
    match answer {
        Err(ControlError::StepUpNeeded { ask: Some(ask) }) => ask,
        other => panic!("{other:?}"),
    }
}

/// A user with an account, a password and a session of this name.
pub async fn create_user(control: &Control, name: &str, session: &str) -> Operator {
    let machine = control.access.command_line_operator();
    let (account, link) = control
        .accounts
        .create(&machine, name, everywhere(&[AccessRole::Admin]))
        .await
        .unwrap();
    let peer = source("10.0.0.1");
    control.sign_in.by_link(link, &peer).await.unwrap();
    let operator = sign_in_as(control, &account.id, session).await;
    let password = Secret::new(PASSWORD);
    control
        .sign_in
        .set_password(&operator, None, password)
        .await
        .unwrap();
    operator
}

async fn sign_in_as(control: &Control, account: &str, session: &str) -> Operator {
    let record = session_of(control, account);
    control.sessions.insert(session, record).await.unwrap();
    let peer = source("10.0.0.1");
    control
        .access
        .operator(account, AuthMethod::Password, session, peer)
        .await
        .unwrap()
        .unwrap()
}

/// Moves the user to a session with this ID, as after a step-up; creates it if needed.
pub async fn move_session(control: &Control, operator: &Operator, session: &str) -> Operator {
    let _there = control
        .sessions
        .insert(session, session_of(control, &operator.key()))
        .await;
    Operator {
        session: Some(session.to_owned()),
        ..operator.clone()
    }
}

pub async fn by_password(fixture: &Fixture, operator: &Operator, ask: &str) -> PassedChallenge {
    fixture
        .control
        .step_up
        .by_password(operator, ask, Secret::new(PASSWORD))
        .await
        .unwrap()
}

/// Audit entries about proofs.
pub async fn proofs(fixture: &Fixture) -> Vec<Entry> {
    let mut entries = fixture.entries().await;
    entries.retain(|entry| entry.action == "step_up");
    entries
}

#[tokio::test]
async fn removal_requires_password_and_audits_proof() {
    let fixture = Fixture::small().await;
    fixture.control.step_up.set_rules(rules());
    let ada = create_user(&fixture.control, "ada", "s-1").await;
    let preview = fixture
        .control
        .changes
        .preview(&ada, CLUSTER, &remove())
        .await
        .unwrap();
    assert!(
        preview
            .notes
            .iter()
            .any(|note| note.contains("confirm your identity")),
        "{:?}",
        preview.notes
    );
    let request = fixture.decided(&ada, &remove()).await;
    let control = &fixture.control;
    let ask = challenge_id(
        control
            .changes
            .submit(&ada, CLUSTER, &remove(), &request)
            .await,
    );
    assert!(fixture.cluster.sent().is_empty());
    let asked = control.step_up.open(&ada, &ask).await.unwrap();
    assert_eq!(asked.methods, [Method::Password]);
    assert_eq!(asked.protected_action.summary(), "remove n4 in blue");

    let wrong = control
        .step_up
        .by_password(&ada, &ask, Secret::new("not the password"))
        .await;
    assert!(matches!(wrong, Err(ControlError::SignInFailed)));
    let verified = by_password(&fixture, &ada, &ask).await;
    let after = move_session(control, &ada, "s-2").await;
    let (proof, protected_action) = control.step_up.prove(&after, verified).await.unwrap();
    let change = control
        .changes
        .submit_with_proof(&after, proof.clone(), &protected_action)
        .await
        .unwrap();
    assert_eq!(fixture.ended(&change).await.state, ChangeState::Succeeded);

    let recorded = proofs(&fixture).await;
    let outcomes: Vec<_> = recorded.iter().map(|entry| entry.outcome).collect();
    assert_eq!(outcomes, [Some(Outcome::Failed), Some(Outcome::Succeeded)]);
    assert_eq!(recorded[0].member.as_ref().unwrap().as_str(), "n4");
    let intent = fixture.story().await;
    let intent = intent
        .iter()
        .find(|entry| entry.kind == EntryKind::Intent)
        .unwrap();
    assert_eq!(intent.seen["step_up"], recorded[1].seen);
    assert_eq!(intent.seen["step_up"]["method"], "password");

    // The same proof cannot be used again for the same request.
    let again = control
        .changes
        .submit_with_proof(&after, proof, &protected_action)
        .await;
    assert!(again.is_err(), "{again:?}");
    // The challenge does not accept another answer either.
    let over = control.step_up.open(&ada, &ask).await;
    assert!(matches!(over, Err(ControlError::NotFound { .. })));
}

#[tokio::test]
async fn proof_is_bound_to_session_user_and_action() {
    let fixture = Fixture::small().await;
    fixture.control.step_up.set_rules(rules());
    let control = &fixture.control;
    let ada = create_user(control, "ada", "s-1").await;
    let eve = create_user(control, "eve", "s-9").await;
    let request = fixture.decided(&ada, &remove()).await;
    let asked = || async {
        let answer = control
            .changes
            .submit(&ada, CLUSTER, &remove(), &request)
            .await;
        challenge_id(answer)
    };
    // Another session or another user cannot see the challenge.
    let ask = asked().await;
    for other in [&move_session(control, &ada, "s-2").await, &eve] {
        let password = Secret::new(PASSWORD);
        let answer = control.step_up.by_password(other, &ask, password).await;
        assert!(matches!(answer, Err(ControlError::NotFound { .. })));
    }
    // Proved by one user, claimed by another.
    let verified = by_password(&fixture, &ada, &ask).await;
    let taken = control.step_up.prove(&eve, verified).await;
    assert!(matches!(taken, Err(ControlError::NotSignedIn)));

    for (operator, changes_action, why) in [
        (
            move_session(control, &ada, "s-3").await,
            false,
            "another session",
        ),
        (eve.clone(), false, "another user"),
        (
            move_session(control, &ada, "s-2").await,
            true,
            "another action",
        ),
    ] {
        let verified = by_password(&fixture, &ada, &asked().await).await;
        let after = move_session(control, &ada, "s-2").await;
        let (proof, mut protected_action) = control.step_up.prove(&after, verified).await.unwrap();
        if changes_action && let ProtectedAction::Change { request, .. } = &mut protected_action {
            request.reason = "something else".to_owned();
        }
        let answer = control
            .changes
            .submit_with_proof(&operator, proof, &protected_action)
            .await;
        challenge_id(answer);
        let last = proofs(&fixture).await.pop().unwrap();
        assert_eq!(last.outcome, Some(Outcome::Failed));
        assert!(last.text.contains(why), "{why}: {}", last.text);
    }
    assert!(fixture.cluster.sent().is_empty());
}

#[tokio::test]
async fn step_up_without_session_refers_to_page() {
    let fixture = Fixture::small().await;
    let control = &fixture.control;
    control.step_up.set_rules(rules());
    let request = fixture.decided(&fixture.ada, &remove()).await;
    let machine = control.access.command_line_operator();
    let hour = Duration::from_secs(3_600);
    let made =
        control
            .accounts
            .create_token(&machine, "robot", everywhere(&[AccessRole::Admin]), hour);
    let (_, secret) = made.await.unwrap();
    let token = control
        .access
        .operator_by_token(&secret, source("10.0.0.2"))
        .await
        .unwrap();
    for operator in [&token, &fixture.ada] {
        let answer = control
            .changes
            .submit(operator, CLUSTER, &remove(), &request)
            .await;
        let error = answer.unwrap_err();
        assert!(matches!(error, ControlError::StepUpNeeded { ask: None }));
        let problem = error.problem();
        assert_eq!(
            (problem.status, problem.code.as_str()),
            (403, "step-up-needed")
        );
        assert!(problem.hint.contains("page"), "{}", problem.hint);
        let last = fixture.entries().await.pop().unwrap();
        assert_eq!(
            (last.kind, last.action.as_str()),
            (EntryKind::Refusal, "remove")
        );
    }
    assert!(fixture.cluster.sent().is_empty());
    // Unlisted actions need no proof, and tokens can be exempt.
    fixture.ask(&token, &promote("n4")).await.unwrap();
    fixture.settled().await;
    control.step_up.set_rules(StepUpRules {
        tokens: true,
        ..rules()
    });
    wait::for_some("the removal is taken", WAIT_LIMIT, async || {
        fixture.ask(&token, &remove()).await.ok()
    })
    .await;
}

#[tokio::test]
async fn repeated_wrong_passwords_end_challenge() {
    let fixture = Fixture::small().await;
    let control = &fixture.control;
    control.step_up.set_rules(rules());
    let ada = create_user(control, "ada", "s-1").await;
    let request = fixture.decided(&ada, &remove()).await;
    let ask = challenge_id(
        control
            .changes
            .submit(&ada, CLUSTER, &remove(), &request)
            .await,
    );
    let mut ended = None;
    for number in 0..8 {
        let guess = Secret::new(format!("guess number {number}"));
        match control.step_up.by_password(&ada, &ask, guess).await {
            Err(ControlError::SignInFailed) => {}
            Err(other) => {
                ended = Some(other);
                break;
            }
            Ok(_) => panic!("a guess was right"),
        }
    }
    let ended = ended.expect("an end");
    assert!(
        matches!(
            ended,
            ControlError::Throttled { .. } | ControlError::NotFound { .. }
        ),
        "{ended:?}"
    );
    let recorded = proofs(&fixture).await;
    assert!(recorded.len() >= 4);
    assert!(
        recorded
            .iter()
            .all(|entry| entry.outcome == Some(Outcome::Failed))
    );
    let text = serde_json::to_string(&fixture.entries().await).unwrap();
    assert!(!text.contains("guess number"));
}

#[tokio::test]
async fn only_recent_sign_in_counts_as_proof() {
    let fixture = Fixture::small().await;
    let control = &fixture.control;
    control.step_up.set_rules(rules());
    let mut anna = person("anna", AccessRole::Admin);
    anna.actor.means = AuthMethod::Oidc;
    let anna = move_session(control, &anna, "s-1").await;
    let request = fixture.decided(&anna, &remove()).await;
    let ask = challenge_id(
        control
            .changes
            .submit(&anna, CLUSTER, &remove(), &request)
            .await,
    );
    let now = u64::try_from(control.now().unix_ms() / 1_000).unwrap();
    let said = |auth_time: Option<u64>| FreshSignIn {
        auth_time,
        acr: Some("phr".to_owned()),
        asked_at: now,
        leeway: 30,
    };
    for stale in [None, Some(now - 3_600), Some(now - 60)] {
        let answer = control.step_up.by_sign_in(&anna, &ask, said(stale)).await;
        assert!(matches!(answer, Err(ControlError::SignInFailed)));
    }
    let verified = control
        .step_up
        .by_sign_in(&anna, &ask, said(Some(now)))
        .await
        .unwrap();
    let after = move_session(control, &anna, "s-2").await;
    let (proof, protected_action) = control.step_up.prove(&after, verified).await.unwrap();
    control
        .changes
        .submit_with_proof(&after, proof, &protected_action)
        .await
        .unwrap();
    let recorded = proofs(&fixture).await.pop().unwrap();
    assert_eq!(recorded.seen["auth_time"], now);
    assert_eq!(recorded.seen["acr"], "phr");
}

#[tokio::test]
async fn approval_requires_step_up_as_well() {
    let directory = tempfile::tempdir().unwrap();
    let cluster = SimulatedCluster::healthy(3, 1);
    cluster.status_timeout(Duration::from_millis(1_000));
    let mut settings = settings(directory.path(), &cluster);
    settings.approvals.rules = vec![Rule {
        selector: ClusterSelector::new(&["*"], &["test"]),
        actions: vec![Verb::Promote],
        approvals: 1,
        expires_after_ms: 3_600_000,
        execute_within_ms: 3_600_000,
    }];
    let fixture = Fixture {
        control: Control::start(settings).await.unwrap(),
        cluster,
        directory,
        ada: person("ada", AccessRole::Admin),
    };
    fixture.settled().await;
    let control = &fixture.control;
    control.step_up.set_rules(StepUpRules {
        approvals: true,
        ..StepUpRules::default()
    });
    let change = fixture.ask(&fixture.ada, &promote("n4")).await.unwrap();
    assert_eq!(change.state, ChangeState::AwaitingApproval);
    let mut dana = person("dana", AccessRole::Approver);
    dana.actor.means = AuthMethod::Oidc;
    let dana = move_session(control, &dana, "s-1").await;
    let word = Decision {
        reason: "looked at it".to_owned(),
        digest: None,
    };
    let ask = challenge_id(control.changes.approve(&dana, &change.id.0, &word).await);
    let asked = control.step_up.open(&dana, &ask).await.unwrap();
    assert_eq!(asked.methods, [Method::SignIn]);
    let said = FreshSignIn {
        auth_time: u64::try_from(control.now().unix_ms() / 1_000).ok(),
        acr: None,
        asked_at: 0,
        leeway: 30,
    };
    let verified = control.step_up.by_sign_in(&dana, &ask, said).await.unwrap();
    let after = move_session(control, &dana, "s-2").await;
    let (proof, protected_action) = control.step_up.prove(&after, verified).await.unwrap();
    let approved = control
        .changes
        .approve_with_proof(&after, proof, &protected_action)
        .await
        .unwrap();
    assert_eq!(fixture.ended(&approved).await.state, ChangeState::Succeeded);
    let recorded = proofs(&fixture).await.pop().unwrap();
    let entries = fixture.entries().await;
    let word = entries.iter().find(|entry| entry.action == "approved");
    assert_eq!(word.unwrap().seen["step_up"], recorded.seen);
    assert_eq!(recorded.change.as_ref(), Some(&change.id));
}
