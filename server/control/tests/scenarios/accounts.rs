//! Accounts: who manages them, and what happens when they are disabled.

use std::time::Duration;

use quorate_control::{ControlError, everywhere};
use quorate_model::{AccessRole, AuthMethod};
use quorate_test_base::stored::Part;

use crate::{
    account_fixture::{AccountFixture, PASSWORD},
    fixture::{person, source},
};

#[tokio::test]
async fn disabled_account_loses_sessions_for_good() {
    let fixture = AccountFixture::open().await;
    fixture.create_account("ada", AccessRole::Admin).await;
    let bob = fixture.create_account("bob", AccessRole::Operator).await;
    let record = fixture
        .control
        .sessions
        .load("bob-1")
        .await
        .unwrap()
        .unwrap();
    fixture
        .control
        .accounts
        .disable(&fixture.machine(), "bob")
        .await
        .unwrap();
    assert!(
        fixture
            .control
            .sessions
            .load("bob-1")
            .await
            .unwrap()
            .is_none()
    );
    assert!(
        !fixture
            .control
            .sessions
            .update("bob-1", record)
            .await
            .unwrap()
    );
    assert!(
        fixture
            .control
            .sessions
            .load("bob-1")
            .await
            .unwrap()
            .is_none()
    );
    let again = fixture
        .control
        .access
        .operator(
            &bob.actor.subject,
            AuthMethod::Password,
            "bob-1",
            source("10.0.0.1"),
        )
        .await;
    assert!(again.unwrap().is_none());
    let signed = fixture.sign_in("bob", PASSWORD, &source("10.0.0.1")).await;
    assert!(matches!(signed, Err(ControlError::SignInFailed)));
    assert!(fixture.create_link("bob").await.is_err());

    fixture
        .control
        .accounts
        .enable(&fixture.machine(), "bob")
        .await
        .unwrap();
    assert!(
        fixture
            .sign_in("bob", PASSWORD, &source("10.0.0.1"))
            .await
            .is_ok()
    );
}

#[tokio::test]
async fn last_administrator_cannot_be_removed() {
    let fixture = AccountFixture::open().await;
    let ada = fixture.create_account("ada", AccessRole::Admin).await;
    fixture.create_account("bob", AccessRole::Operator).await;
    let viewer = || everywhere(&[AccessRole::Viewer]);
    assert!(fixture.control.accounts.disable(&ada, "ada").await.is_err());
    assert!(
        fixture
            .control
            .accounts
            .set_grants(&ada, "ada", viewer())
            .await
            .is_err()
    );
    fixture
        .control
        .accounts
        .set_grants(&ada, "bob", everywhere(&[AccessRole::Admin]))
        .await
        .unwrap();
    fixture
        .control
        .accounts
        .set_grants(&ada, "ada", viewer())
        .await
        .unwrap();
    let now = fixture
        .control
        .access
        .operator(
            &ada.actor.subject,
            AuthMethod::Password,
            "ada-1",
            source("10.0.0.1"),
        )
        .await;
    assert_eq!(
        now.unwrap().unwrap().grants,
        viewer(),
        "grants hold at once"
    );
    assert!(
        fixture
            .control
            .accounts
            .disable(&fixture.machine(), "bob")
            .await
            .is_err()
    );
}

#[tokio::test]
async fn managing_accounts_and_tokens_requires_administrator() {
    let fixture = AccountFixture::open().await;
    fixture.create_account("ada", AccessRole::Admin).await;
    for role in [
        AccessRole::Viewer,
        AccessRole::Operator,
        AccessRole::Approver,
        AccessRole::Auditor,
    ] {
        let operator = person("eve", role);
        let grants = || everywhere(&[AccessRole::Viewer]);
        let life = Duration::from_secs(3_600);
        let control = &fixture.control;
        let answers = [
            control.accounts.list(&operator).await.map(|_| ()),
            control
                .accounts
                .create(&operator, "mallory", grants())
                .await
                .map(|_| ()),
            control
                .accounts
                .create_link(&operator, "ada", None)
                .await
                .map(|_| ()),
            control.accounts.disable(&operator, "ada").await,
            control
                .accounts
                .set_grants(&operator, "ada", grants())
                .await,
            control
                .accounts
                .create_token(&operator, "ci", grants(), life)
                .await
                .map(|_| ()),
            control.accounts.revoke_token(&operator, "ci").await,
            control.access.session_end(&operator, "ada-1").await,
        ];
        for answer in answers {
            assert!(
                matches!(answer, Err(ControlError::NotAllowed { .. })),
                "{role:?} {answer:?}"
            );
        }
    }
}

#[tokio::test]
async fn rejects_invalid_names() {
    let fixture = AccountFixture::open().await;
    let long = "x".repeat(65);
    for name in [
        "",
        "Ada",
        "a b",
        "ada@example",
        "../etc",
        "ä",
        long.as_str(),
    ] {
        let grants = everywhere(&[AccessRole::Viewer]);
        let created = fixture
            .control
            .accounts
            .create(&fixture.machine(), name, grants)
            .await;
        assert!(
            matches!(created, Err(ControlError::Invalid { .. })),
            "{name}"
        );
    }
    fixture
        .control
        .accounts
        .create(&fixture.machine(), "ada", Vec::new())
        .await
        .unwrap();
    assert!(
        fixture
            .control
            .accounts
            .create(&fixture.machine(), "ada", Vec::new())
            .await
            .is_err()
    );
}

#[tokio::test]
async fn secrets_are_never_written_to_files() {
    let fixture = AccountFixture::open().await;
    fixture.create_account("ada", AccessRole::Admin).await;
    let link = fixture.create_link("ada").await.unwrap();
    let grants = everywhere(&[AccessRole::Viewer]);
    let life = Duration::from_secs(3_600);
    let (_, token) = fixture
        .control
        .accounts
        .create_token(&fixture.machine(), "ci", grants, life)
        .await
        .unwrap();
    let _refused = fixture
        .sign_in("ada", "wrong pass phrase", &source(""))
        .await;
    let secrets = [link.reveal(), token.reveal(), PASSWORD, "wrong pass phrase"];
    for part in [Part::Store, Part::AuditLog] {
        for secret in secrets {
            assert!(!part.contains(fixture.directory.path(), secret).await);
        }
    }
    for file in std::fs::read_dir(fixture.directory.path()).unwrap() {
        let path = file.unwrap().path();
        let Ok(bytes) = std::fs::read(&path) else {
            continue;
        };
        let text = String::from_utf8_lossy(&bytes);
        for secret in secrets {
            assert!(!text.contains(secret), "{secret} in {path:?}");
        }
    }
}
