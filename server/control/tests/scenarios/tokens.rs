//! API tokens: permissions, revocation, and which permissions a user can delegate.

use std::time::Duration;

use quorate_control::{ControlError, everywhere};
use quorate_model::{AccessRole, AuthMethod, ClusterSelector, Grant, Secret};

use crate::{
    account_fixture::AccountFixture,
    fixture::{granted, source},
};

#[tokio::test]
async fn tokens_keep_grants_until_revoked() {
    let fixture = AccountFixture::open().await;
    let grants = vec![Grant {
        role: AccessRole::Operator,
        selector: ClusterSelector::new(&["blue"], &[]),
    }];
    let life = Duration::from_secs(3_600);
    let (token, secret) = fixture
        .control
        .accounts
        .create_token(&fixture.machine(), "ci", grants.clone(), life)
        .await
        .unwrap();
    assert!(secret.reveal().starts_with("qt_"));
    let operator = fixture
        .control
        .access
        .operator_by_token(&secret, source("10.0.0.7"))
        .await
        .unwrap();
    assert_eq!(
        (operator.grants, operator.actor.means),
        (grants.clone(), AuthMethod::Token)
    );
    assert!(
        fixture
            .control
            .accounts
            .tokens(&fixture.machine())
            .await
            .unwrap()[0]
            .last_used
            .is_some()
    );
    let again = fixture
        .control
        .accounts
        .create_token(&fixture.machine(), "ci", grants.clone(), life)
        .await;
    assert!(matches!(again, Err(ControlError::Invalid { .. })));

    for other in [
        "qt_",
        "qt_wrong",
        "",
        secret.reveal().trim_start_matches("qt_"),
    ] {
        let answer = fixture
            .control
            .access
            .operator_by_token(&Secret::new(other), source(""))
            .await;
        assert!(matches!(answer, Err(ControlError::NotSignedIn)), "{other}");
    }
    fixture
        .control
        .accounts
        .revoke_token(&fixture.machine(), "ci")
        .await
        .unwrap();
    let revoked = fixture
        .control
        .access
        .operator_by_token(&secret, source(""))
        .await;
    assert!(matches!(revoked, Err(ControlError::NotSignedIn)));
    assert!(
        fixture
            .control
            .accounts
            .tokens(&fixture.machine())
            .await
            .unwrap()[0]
            .revoked
    );
    assert_eq!(
        fixture
            .control
            .accounts
            .tokens(&fixture.machine())
            .await
            .unwrap()[0]
            .id,
        token.id
    );
    fixture
        .control
        .accounts
        .create_token(&fixture.machine(), "ci", grants, life)
        .await
        .unwrap();
}

#[tokio::test]
async fn cluster_administrator_grants_only_own_cluster() {
    let fixture = AccountFixture::open().await;
    let on = |role, cluster: &str| {
        vec![Grant {
            role,
            selector: ClusterSelector::new(&[cluster], &[]),
        }]
    };
    let bob = granted("bob", on(AccessRole::Admin, "blue"));
    let life = Duration::from_secs(3_600);
    let control = &fixture.control;
    assert!(
        control
            .accounts
            .create_token(&bob, "own", on(AccessRole::Operator, "blue"), life)
            .await
            .is_ok()
    );
    for wanted in [
        on(AccessRole::Viewer, "*"),
        on(AccessRole::Viewer, "green"),
        on(AccessRole::Approver, "blue"),
    ] {
        let created = control
            .accounts
            .create_token(&bob, "more", wanted, life)
            .await;
        assert!(matches!(created, Err(ControlError::NotAllowed { .. })));
    }
    assert_eq!(control.accounts.tokens(&bob).await.unwrap().len(), 1);
}

#[tokio::test]
async fn token_list_shows_effective_grants() {
    let fixture = AccountFixture::open().await;
    let control = &fixture.control;
    let machine = fixture.machine();
    // A second administrator, because the last one cannot be disabled.
    fixture.create_account("root", AccessRole::Admin).await;
    let ada = fixture.create_account("ada", AccessRole::Admin).await;
    let life = Duration::from_secs(3_600);
    let given = everywhere(&[AccessRole::Operator]);
    control
        .accounts
        .create_token(&ada, "adas", given.clone(), life)
        .await
        .unwrap();
    control
        .accounts
        .create_token(&machine, "own", given.clone(), life)
        .await
        .unwrap();
    let of = |name: &'static str| {
        let machine = &machine;
        async move {
            let all = control.accounts.tokens(machine).await.unwrap();
            let found = all.into_iter().find(|token| token.name == name).unwrap();
            (found.grants, found.cut)
        }
    };
    for (disabled, expected) in [(true, (Vec::new(), true)), (false, (given.clone(), false))] {
        if disabled {
            control.accounts.disable(&machine, "ada").await.unwrap();
        } else {
            control.accounts.enable(&machine, "ada").await.unwrap();
        }
        assert_eq!(of("adas").await, expected);
        assert_eq!(
            of("own").await,
            (given.clone(), false),
            "it does not depend on an account"
        );
    }
    control
        .accounts
        .revoke_token(&machine, "adas")
        .await
        .unwrap();
    control.accounts.disable(&machine, "ada").await.unwrap();
    assert_eq!(
        of("adas").await,
        (given, false),
        "a revoked token keeps its grants"
    );
}
