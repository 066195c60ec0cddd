//! Disabling an account, revoking a role or changing a password takes effect at once on sessions,
//! tokens, approvals, requests and proofs.

use std::time::Duration;

use quorate_control::{
    Control, ControlError, Decision, Operator, everywhere,
    step_up::{ProofId, ProtectedAction},
};
use quorate_model::{
    AccessRole, AuthMethod, Change, ChangeState, Secret,
    audit::{EntryKind, Outcome},
};

use crate::{
    approvals::{fixture, rule},
    fixture::{CLUSTER, Fixture, assert_ended, person, promote, session_of, source},
    step_up::{PASSWORD, challenge_id, proofs, remove, rules},
};

const LIFE: Duration = Duration::from_secs(3_600);

/// A user with an account, a password and the session `NAME-1`.
async fn create_user(fixture: &Fixture, name: &str, roles: &[AccessRole]) -> Operator {
    let control = &fixture.control;
    let peer = source("10.0.0.1");
    let machine = control.access.command_line_operator();
    let made = control.accounts.create(&machine, name, everywhere(roles));
    let (account, link) = made.await.unwrap();
    control.sign_in.by_link(link, &peer).await.unwrap();
    sign_in_as(control, &account.id, &format!("{name}-1")).await;
    let operator = again(control, &account.id, &format!("{name}-1")).await;
    let operator = operator.unwrap();
    let password = Secret::new(PASSWORD);
    control
        .sign_in
        .set_password(&operator, None, password)
        .await
        .unwrap();
    operator
}

async fn sign_in_as(control: &Control, account: &str, session: &str) {
    let record = session_of(control, account);
    control.sessions.insert(session, record).await.unwrap();
}

/// Two approvers, Bob and Dana, who are administrators, and a token created by each.
struct Staff {
    fixture: Fixture,
    bob: Operator,
    bobs: Secret,
    /// Used to approve.
    danas: Secret,
}

impl Staff {
    async fn create_user() -> Self {
        let fixture = fixture(rule(2)).await;
        fixture.control.step_up.set_rules(rules());
        let bob = create_user(&fixture, "bob", &[AccessRole::Admin]).await;
        let dana = create_user(&fixture, "dana", &[AccessRole::Admin, AccessRole::Approver]).await;
        Self {
            bobs: token(&fixture, &bob, "bobs", &[AccessRole::Admin]).await,
            danas: token(&fixture, &dana, "danas", &[AccessRole::Approver]).await,
            fixture,
            bob,
        }
    }
}

/// The operator of this session's next request.
async fn again(control: &Control, account: &str, session: &str) -> Option<Operator> {
    let peer = source("10.0.0.1");
    control
        .access
        .operator(account, AuthMethod::Password, session, peer)
        .await
        .unwrap()
}

/// A token with these roles, created by `operator`.
async fn token(fixture: &Fixture, operator: &Operator, name: &str, roles: &[AccessRole]) -> Secret {
    let grants = everywhere(roles);
    let made = fixture
        .control
        .accounts
        .create_token(operator, name, grants, LIFE)
        .await;
    made.unwrap().1
}

async fn holder(fixture: &Fixture, token: &Secret) -> Result<Operator, ControlError> {
    let peer = source("10.0.0.2");
    fixture.control.access.operator_by_token(token, peer).await
}

/// The challenge for requesting a removal.
async fn question(fixture: &Fixture, operator: &Operator) -> String {
    let request = fixture.decided(operator, &remove()).await;
    let asked = fixture
        .control
        .changes
        .submit(operator, CLUSTER, &remove(), &request)
        .await;
    challenge_id(asked)
}

/// A proof for a removal, by password.
async fn proof(fixture: &Fixture, operator: &Operator) -> (ProofId, ProtectedAction) {
    let control = &fixture.control;
    let ask = question(fixture, operator).await;
    let password = Secret::new(PASSWORD);
    let verified = control.step_up.by_password(operator, &ask, password).await;
    control
        .step_up
        .prove(operator, verified.unwrap())
        .await
        .unwrap()
}

async fn approve_as(
    fixture: &Fixture,
    operator: &Operator,
    change: &Change,
) -> Result<Change, ControlError> {
    let word = Decision {
        reason: "looked at it".to_owned(),
        digest: None,
    };
    fixture
        .control
        .changes
        .approve(operator, &change.id.0, &word)
        .await
}

/// People whose approval counts.
fn given(change: &Change) -> Vec<&str> {
    let given = change
        .approvals
        .iter()
        .flat_map(|approvals| &approvals.given);
    given.map(|given| given.by.name.as_str()).collect()
}

/// Two people approve the change of a requester who has lost the permission: it ends without being
/// sent.
async fn is_void(fixture: &Fixture, change: &Change) {
    let erin = person("erin", AccessRole::Approver);
    let finn = person("finn", AccessRole::Approver);
    approve_as(fixture, &erin, change).await.unwrap();
    let last = approve_as(fixture, &finn, change).await.unwrap();
    let why = "The requester no longer has permission";
    assert_ended(&last, ChangeState::Cancelled, &["Void", why]);
}

#[tokio::test]
async fn disabling_account_revokes_everything_it_has() {
    let Staff {
        fixture,
        bob,
        bobs,
        danas,
    } = Staff::create_user().await;
    let control = &fixture.control;
    let approver = holder(&fixture, &danas).await.unwrap();
    let asked = fixture.ask(&fixture.ada, &promote("n4")).await.unwrap();
    let by_token = approve_as(&fixture, &approver, &asked).await.unwrap();
    assert_eq!(given(&by_token), ["danas"]);
    let own = fixture.ask(&bob, &promote("n4")).await.unwrap();
    let ask = question(&fixture, &bob).await;
    let (proof, protected_action) = proof(&fixture, &bob).await;

    let machine = control.access.command_line_operator();
    // One administrator must remain.
    control
        .accounts
        .create(&machine, "root", everywhere(&[AccessRole::Admin]))
        .await
        .unwrap();
    for name in ["bob", "dana"] {
        control.accounts.disable(&machine, name).await.unwrap();
    }
    assert!(!control.sessions.is_valid("bob-1").await.unwrap());
    assert!(again(control, &bob.actor.subject, "bob-1").await.is_none());
    for token in [&bobs, &danas] {
        let answer = holder(&fixture, token).await;
        assert!(matches!(answer, Err(ControlError::NotSignedIn)));
    }
    // A proof from just before the change is no longer accepted.
    let password = Secret::new(PASSWORD);
    let late = control.step_up.by_password(&bob, &ask, password).await;
    assert!(matches!(late, Err(ControlError::NotSignedIn)), "{late:?}");
    let late = control
        .changes
        .submit_with_proof(&bob, proof, &protected_action)
        .await;
    assert!(matches!(late, Err(ControlError::NotSignedIn)), "{late:?}");
    let late = approve_as(&fixture, &approver, &own).await;
    assert!(matches!(late, Err(ControlError::NotAllowed { .. })));
    let one = approve_as(&fixture, &person("erin", AccessRole::Approver), &asked).await;
    assert_eq!(
        given(&one.unwrap()),
        ["erin"],
        "dana's token's is taken out"
    );
    is_void(&fixture, &own).await;
    assert!(fixture.cluster.sent().is_empty());

    // A re-enabled user signs in again; long-lived items work again.
    control.accounts.enable(&machine, "bob").await.unwrap();
    assert!(!control.sessions.is_valid("bob-1").await.unwrap());
    let back = holder(&fixture, &bobs).await.unwrap();
    assert_eq!(back.grants, everywhere(&[AccessRole::Admin]));
}

#[tokio::test]
async fn revoked_role_no_longer_works_anywhere() {
    let Staff {
        fixture,
        bob,
        bobs,
        danas,
    } = Staff::create_user().await;
    let control = &fixture.control;
    let asked = fixture.ask(&fixture.ada, &promote("n4")).await.unwrap();
    let approver = holder(&fixture, &danas).await.unwrap();
    approve_as(&fixture, &approver, &asked).await.unwrap();
    let own = fixture.ask(&bob, &promote("n4")).await.unwrap();
    let (proof, protected_action) = proof(&fixture, &bob).await;

    let machine = control.access.command_line_operator();
    // One administrator must remain.
    control
        .accounts
        .create(&machine, "root", everywhere(&[AccessRole::Admin]))
        .await
        .unwrap();
    for name in ["bob", "dana"] {
        control
            .accounts
            .set_grants(&machine, name, everywhere(&[AccessRole::Viewer]))
            .await
            .unwrap();
    }
    // The session continues with the remaining roles, under the same ID.
    let now = again(control, &bob.actor.subject, "bob-1").await.unwrap();
    assert_eq!(now.grants, everywhere(&[AccessRole::Viewer]));
    // Tokens cannot have more permissions than their creator, and lose them together.
    assert_eq!(holder(&fixture, &bobs).await.unwrap().grants, []);
    assert_eq!(holder(&fixture, &danas).await.unwrap().grants, []);
    let late = approve_as(&fixture, &approver, &own).await;
    assert!(matches!(late, Err(ControlError::NotAllowed { .. })));
    let one = approve_as(&fixture, &person("erin", AccessRole::Approver), &asked).await;
    assert_eq!(
        given(&one.unwrap()),
        ["erin"],
        "dana's token's is taken out"
    );
    let late = control
        .changes
        .submit_with_proof(&now, proof, &protected_action)
        .await;
    assert!(matches!(late, Err(ControlError::NotAllowed { .. })));
    let last = fixture.entries().await.pop().unwrap();
    assert_eq!(
        (last.kind, last.action.as_str(), last.actor.name.as_str()),
        (EntryKind::Refusal, "remove", "bob")
    );
    is_void(&fixture, &own).await;
    assert!(fixture.cluster.sent().is_empty());

    control
        .accounts
        .set_grants(&machine, "bob", everywhere(&[AccessRole::Admin]))
        .await
        .unwrap();
    let back = holder(&fixture, &bobs).await.unwrap();
    assert_eq!(back.grants, everywhere(&[AccessRole::Admin]));
}

#[tokio::test]
async fn password_change_ends_other_sessions_links_and_proofs() {
    let fixture = fixture(rule(2)).await;
    let control = &fixture.control;
    control.step_up.set_rules(rules());
    let bob = create_user(&fixture, "bob", &[AccessRole::Admin, AccessRole::Approver]).await;
    sign_in_as(control, &bob.actor.subject, "bob-2").await;
    let bobs = token(&fixture, &bob, "bobs", &[AccessRole::Admin]).await;
    let machine = control.access.command_line_operator();
    let link = control
        .accounts
        .create_link(&machine, "bob", None)
        .await
        .unwrap();
    let asked = fixture.ask(&fixture.ada, &promote("n4")).await.unwrap();
    approve_as(&fixture, &bob, &asked).await.unwrap();
    let own = fixture.ask(&bob, &promote("n4")).await.unwrap();
    let ask = question(&fixture, &bob).await;
    let (proof, protected_action) = proof(&fixture, &bob).await;

    let new = || Secret::new("ferry marble onion");
    let old = || Secret::new(PASSWORD);
    control
        .sign_in
        .set_password(&bob, Some(old()), new())
        .await
        .unwrap();
    assert!(control.sessions.is_valid("bob-1").await.unwrap());
    assert!(!control.sessions.is_valid("bob-2").await.unwrap());
    let peer = source("10.0.0.1");
    let by_link = control.sign_in.by_link(link, &peer).await;
    assert!(matches!(by_link, Err(ControlError::SignInFailed)));
    let stale = control
        .changes
        .submit_with_proof(&bob, proof, &protected_action)
        .await;
    challenge_id(stale);
    let recorded = proofs(&fixture).await.pop().unwrap();
    assert_eq!(recorded.outcome, Some(Outcome::Failed));
    assert!(
        recorded.text.contains("changed or removed since"),
        "{}",
        recorded.text
    );
    // The challenge is still open, and accepts the current password.
    let answer = control.step_up.by_password(&bob, &ask, old()).await;
    assert!(matches!(answer, Err(ControlError::SignInFailed)));
    let answer = control.step_up.by_password(&bob, &ask, new()).await;
    let verified = answer.unwrap();
    control.step_up.prove(&bob, verified).await.unwrap();
    assert!(fixture.cluster.sent().is_empty());

    // It is still the same person: tokens, approvals and requests stay.
    assert!(holder(&fixture, &bobs).await.is_ok());
    let erin = person("erin", AccessRole::Approver);
    let last = approve_as(&fixture, &erin, &asked).await.unwrap();
    assert_eq!(given(&last), ["bob", "erin"]);
    let waits = control.changes.get(&bob, &own.id.0).await.unwrap();
    assert!(!waits.state.is_final() || waits.outcome.unwrap().contains("Void"));
    let ended = fixture.ended(&asked).await;
    assert_ended(&ended, ChangeState::Succeeded, &[]);
}
