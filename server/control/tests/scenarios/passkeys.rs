//! Passkeys: creating, valid and invalid uses, removing.

use quorate_control::{
    ControlError, Operator,
    step_up::{Assertion, Attestation, Method},
};
use quorate_model::{AccessRole, Actor, AuthMethod, ChangeState, audit::Outcome};
use quorate_test_base::authenticator::{Authenticator, Said};

use crate::{
    fixture::{CLUSTER, Fixture, person},
    step_up::{
        HOST, ORIGIN, by_password, challenge_id, create_user, move_session, proofs, remove, rules,
    },
};

/// Adds a passkey on `device`, after a password if `proved`.
async fn add_passkey(
    fixture: &Fixture,
    operator: &Operator,
    name: &str,
    device: &mut Authenticator,
) -> Result<(), ControlError> {
    let control = &fixture.control;
    let id = match control.step_up.passkey_begin(operator, name, None).await {
        Ok(id) => id,
        Err(ControlError::StepUpNeeded { ask: Some(ask) }) => {
            let verified = by_password(fixture, operator, &ask).await;
            let (proof, protected_action) = control.step_up.prove(operator, verified).await?;
            assert_eq!(
                protected_action.summary(),
                format!("add the passkey {name}")
            );
            control
                .step_up
                .passkey_begin(operator, name, Some(&proof))
                .await?
        }
        Err(error) => return Err(error),
    };
    let offer = control
        .step_up
        .passkey_creation_options(operator, &id)
        .await?;
    assert_eq!((offer.site.as_str(), offer.name.as_str()), (HOST, name));
    makes(fixture, operator, &id, device).await
}

/// Creates the passkey started as `id` on `device`.
async fn makes(
    fixture: &Fixture,
    operator: &Operator,
    id: &str,
    device: &mut Authenticator,
) -> Result<(), ControlError> {
    let offer = fixture
        .control
        .step_up
        .passkey_creation_options(operator, id)
        .await?;
    let answer = device.makes(&offer.challenge, &Said::at(ORIGIN, HOST));
    let attestation = Attestation {
        client_data: answer.client_data,
        authenticator_data: answer.authenticator_data,
    };
    fixture
        .control
        .step_up
        .passkey_add(operator, id, &attestation)
        .await
}

/// What `device` signs for the challenge `ask`.
async fn signed(
    fixture: &Fixture,
    operator: &Operator,
    ask: &str,
    device: &mut Authenticator,
    said: &Said,
) -> Assertion {
    let challenge = fixture
        .control
        .step_up
        .passkey_challenge(operator, ask)
        .await
        .unwrap();
    let challenge = challenge.expect("a challenge");
    assert_eq!(challenge.site, HOST);
    let answer = device.signs(&challenge.challenge, said);
    Assertion {
        credential: device.credential.clone(),
        client_data: answer.client_data,
        authenticator_data: answer.authenticator_data,
        signature: answer.signature,
    }
}

/// Ada, and the device that has her only passkey.
async fn with_laptop_passkey() -> (Fixture, Operator, Authenticator) {
    let fixture = Fixture::small().await;
    fixture.control.step_up.set_rules(rules());
    let ada = create_user(&fixture.control, "ada", "s-1").await;
    let mut device = Authenticator::new(b"device-1");
    add_passkey(&fixture, &ada, "laptop", &mut device)
        .await
        .unwrap();
    (fixture, ada, device)
}

#[tokio::test]
async fn passkey_added_after_password_authorizes_removal() {
    let (fixture, ada, mut device) = with_laptop_passkey().await;
    let control = &fixture.control;
    let listed = control.step_up.passkeys(&ada).await.unwrap();
    assert_eq!((listed.len(), listed[0].name.as_str()), (1, "laptop"));
    assert!(listed[0].own && listed[0].last_used.is_none());

    let request = fixture.decided(&ada, &remove()).await;
    let ask = challenge_id(
        control
            .changes
            .submit(&ada, CLUSTER, &remove(), &request)
            .await,
    );
    let asked = control.step_up.open(&ada, &ask).await.unwrap();
    assert_eq!(asked.methods, [Method::Passkey, Method::Password]);
    let here = Said::at(ORIGIN, HOST);
    let assertion = signed(&fixture, &ada, &ask, &mut device, &here).await;
    let verified = control
        .step_up
        .by_passkey(&ada, &ask, &assertion)
        .await
        .unwrap();
    let (proof, protected_action) = control.step_up.prove(&ada, verified).await.unwrap();
    let change = control
        .changes
        .submit_with_proof(&ada, proof, &protected_action)
        .await
        .unwrap();
    assert_eq!(fixture.ended(&change).await.state, ChangeState::Succeeded);
    let recorded = proofs(&fixture).await.pop().unwrap();
    assert_eq!(recorded.seen["passkey"], "laptop");
    // Readers of the log can verify the signature again.
    for part in ["public_key", "nonce", "client_data", "signature"] {
        assert!(recorded.received[part].is_string(), "{part}");
    }
    assert!(
        control.step_up.passkeys(&ada).await.unwrap()[0]
            .last_used
            .is_some()
    );
}

#[tokio::test]
async fn invalid_passkey_use_is_rejected_and_audited() {
    let (fixture, ada, mut device) = with_laptop_passkey().await;
    let control = &fixture.control;
    let request = fixture.decided(&ada, &remove()).await;
    let here = Said::at(ORIGIN, HOST);
    let fresh = || async {
        let answer = control
            .changes
            .submit(&ada, CLUSTER, &remove(), &request)
            .await;
        challenge_id(answer)
    };
    let refused = |assertion: Assertion, ask: String, why: &'static str| {
        let fixture = &fixture;
        let ada = &ada;
        async move {
            let before = proofs(fixture).await.len();
            let answer = fixture
                .control
                .step_up
                .by_passkey(ada, &ask, &assertion)
                .await;
            assert!(
                matches!(answer, Err(ControlError::SignInFailed)),
                "{why}: {answer:?}"
            );
            let recorded = proofs(fixture).await;
            assert_eq!(recorded.len(), before + 1, "{why}");
            assert!(
                recorded[before].text.contains(why),
                "{}",
                recorded[before].text
            );
        }
    };

    // Another page, or no verified user.
    let ask = fresh().await;
    let evil = Said::at("https://evil.example", HOST);
    let assertion = signed(&fixture, &ada, &ask, &mut device, &evil).await;
    refused(assertion, ask, "at another address").await;
    let ask = fresh().await;
    let mut unverified = here.clone();
    unverified.verified = false;
    let assertion = signed(&fixture, &ada, &ask, &mut device, &unverified).await;
    refused(assertion, ask, "did not verify the user").await;
    // Signed for one challenge and used for another; and used twice.
    let first = fresh().await;
    let second = fresh().await;
    let assertion = signed(&fixture, &ada, &first, &mut device, &here).await;
    let _other = signed(&fixture, &ada, &second, &mut device, &here).await;
    refused(assertion.clone(), second, "for another action").await;
    let wrong = Assertion {
        signature: vec![1, 2, 3],
        ..assertion.clone()
    };
    refused(wrong, first.clone(), "signature of the passkey is wrong").await;
    refused(assertion, first, "an earlier request").await;
    // Somebody else's device.
    let ask = fresh().await;
    let mut strange = Authenticator::new(b"device-2");
    let assertion = signed(&fixture, &ada, &ask, &mut strange, &here).await;
    refused(assertion, ask, "does not belong to this user").await;
    // A copy of the device with an old counter.
    let ask = fresh().await;
    let assertion = signed(&fixture, &ada, &ask, &mut device, &here).await;
    control
        .step_up
        .by_passkey(&ada, &ask, &assertion)
        .await
        .unwrap();
    let ask = fresh().await;
    device.counter = 1;
    device.step = 0;
    let assertion = signed(&fixture, &ada, &ask, &mut device, &here).await;
    refused(assertion, ask, "counter went back").await;
    assert!(fixture.cluster.sent().is_empty());
}

#[tokio::test]
async fn administrators_can_remove_passkeys_of_others() {
    let (fixture, ada, mut device) = with_laptop_passkey().await;
    let control = &fixture.control;
    // Neither a device nor a name can be registered twice.
    let again = add_passkey(&fixture, &ada, "phone", &mut device).await;
    assert!(matches!(again, Err(ControlError::Invalid { .. })));
    let again = add_passkey(&fixture, &ada, "laptop", &mut Authenticator::new(b"d-3")).await;
    assert!(matches!(again, Err(ControlError::Invalid { .. })));
    let id = control.step_up.passkeys(&ada).await.unwrap()[0].id.clone();

    let vera = person("vera", AccessRole::Viewer);
    assert!(control.step_up.passkeys(&vera).await.unwrap().is_empty());
    let refused = control.step_up.passkey_remove(&vera, &id).await;
    assert!(matches!(refused, Err(ControlError::NotAllowed { .. })));
    let root = person("root", AccessRole::Admin);
    assert!(!control.step_up.passkeys(&root).await.unwrap()[0].own);
    control.step_up.passkey_remove(&root, &id).await.unwrap();
    assert!(control.step_up.passkeys(&ada).await.unwrap().is_empty());
    let gone = control.step_up.passkey_remove(&root, &id).await;
    assert!(matches!(gone, Err(ControlError::NotFound { .. })));
}

/// Behind an authenticating proxy the user has no method yet, so the first passkey needs no proof.
/// The next one is proved by the first.
#[tokio::test]
async fn first_passkey_behind_proxy_authorizes_next_one() {
    let fixture = Fixture::small().await;
    let control = &fixture.control;
    control.step_up.set_rules(rules());
    let mut anna = person("anna", AccessRole::Admin);
    anna.actor = Actor {
        issuer: "trusted-header".to_owned(),
        subject: "anna".to_owned(),
        name: "Anna".to_owned(),
        means: AuthMethod::TrustedHeader,
    };
    let anna = move_session(control, &anna, "s-1").await;
    let request = fixture.decided(&anna, &remove()).await;
    let ask = challenge_id(
        control
            .changes
            .submit(&anna, CLUSTER, &remove(), &request)
            .await,
    );
    let asked = control.step_up.open(&anna, &ask).await.unwrap();
    assert!(asked.methods.is_empty());
    let mut device = Authenticator::new(b"device-1");
    // Started before there was one, and not proved: it cannot create a second.
    let early = control
        .step_up
        .passkey_begin(&anna, "tablet", None)
        .await
        .unwrap();
    add_passkey(&fixture, &anna, "laptop", &mut device)
        .await
        .unwrap();
    let made = makes(&fixture, &anna, &early, &mut Authenticator::new(b"d-2")).await;
    assert!(matches!(made, Err(ControlError::Invalid { .. })));
    // Nor can a stolen session remove the first one to register another.
    let own = control.step_up.passkeys(&anna).await.unwrap().remove(0);
    assert_eq!(own.name, "laptop");
    let stays = control.step_up.passkey_remove(&anna, &own.id).await;
    assert!(matches!(stays, Err(ControlError::Invalid { .. })));
    let asked = control.step_up.open(&anna, &ask).await.unwrap();
    assert_eq!(asked.methods, [Method::Passkey]);
    let second = control.step_up.passkey_begin(&anna, "phone", None).await;
    let ask = challenge_id(second);
    // The open challenge itself does not allow creating one.
    assert!(
        control
            .step_up
            .passkey_creation_options(&anna, &ask)
            .await
            .is_err()
    );
    let here = Said::at(ORIGIN, HOST);
    let assertion = signed(&fixture, &anna, &ask, &mut device, &here).await;
    let verified = control
        .step_up
        .by_passkey(&anna, &ask, &assertion)
        .await
        .unwrap();
    let (proof, _) = control.step_up.prove(&anna, verified).await.unwrap();
    let id = control
        .step_up
        .passkey_begin(&anna, "phone", Some(&proof))
        .await;
    let mut phone = Authenticator::new(b"device-2");
    makes(&fixture, &anna, &id.unwrap(), &mut phone)
        .await
        .unwrap();
    // With two passkeys one can be removed, and the other stays.
    control
        .step_up
        .passkey_remove(&anna, &own.id)
        .await
        .unwrap();
    let left = control.step_up.passkeys(&anna).await.unwrap().remove(0);
    assert_eq!(left.name, "phone");
    let stays = control.step_up.passkey_remove(&anna, &left.id).await;
    assert!(matches!(stays, Err(ControlError::Invalid { .. })));
    let root = person("root", AccessRole::Admin);
    control
        .step_up
        .passkey_remove(&root, &left.id)
        .await
        .unwrap();
}

/// A proof is valid for a minute, which is long enough to remove a stolen device's passkey.
#[tokio::test]
async fn removing_passkey_invalidates_its_proofs() {
    let (fixture, ada, mut device) = with_laptop_passkey().await;
    let control = &fixture.control;
    let request = fixture.decided(&ada, &remove()).await;
    let fresh = || async {
        let answer = control
            .changes
            .submit(&ada, CLUSTER, &remove(), &request)
            .await;
        challenge_id(answer)
    };
    let here = Said::at(ORIGIN, HOST);
    let ask = fresh().await;
    let assertion = signed(&fixture, &ada, &ask, &mut device, &here).await;
    let verified = control.step_up.by_passkey(&ada, &ask, &assertion).await;
    let proved = control.step_up.prove(&ada, verified.unwrap()).await;
    let (proof, protected_action) = proved.unwrap();
    // Signed before the removal, and answered only after it.
    let late = fresh().await;
    let assertion = signed(&fixture, &ada, &late, &mut device, &here).await;

    let id = control.step_up.passkeys(&ada).await.unwrap()[0].id.clone();
    let root = person("root", AccessRole::Admin);
    control.step_up.passkey_remove(&root, &id).await.unwrap();
    let stale = control
        .changes
        .submit_with_proof(&ada, proof, &protected_action)
        .await;
    let ask = challenge_id(stale);
    let recorded = proofs(&fixture).await.pop().unwrap();
    assert_eq!(recorded.outcome, Some(Outcome::Failed));
    assert!(recorded.text.contains("removed"), "{}", recorded.text);
    assert_eq!(recorded.member.unwrap().as_str(), "n4");
    let answer = control.step_up.by_passkey(&ada, &late, &assertion).await;
    assert!(matches!(answer, Err(ControlError::Invalid { .. })));
    let asked = control.step_up.open(&ada, &ask).await.unwrap();
    assert_eq!(asked.methods, [Method::Password]);
    assert!(fixture.cluster.sent().is_empty());
}
