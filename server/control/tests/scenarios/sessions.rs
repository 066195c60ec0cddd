//! Sessions: expiry, listing, and signing out.

use std::{collections::BTreeMap, path::PathBuf, time::Duration};

use quorate_control::{Control, ControlError, ProviderSignOut, SIGNED_ON, SessionRecord, Settings};
use quorate_model::AccessRole;
use quorate_test_base::wait;

use crate::{
    account_fixture::AccountFixture,
    fixture::{WAIT_LIMIT, session_of, source},
};

#[tokio::test]
async fn sessions_expire_when_idle_and_at_maximum_age() {
    for (idle, absolute) in [(400, 60_000), (60_000, 400)] {
        let directory = tempfile::tempdir().unwrap();
        let control = console(directory.path().to_owned(), idle, absolute).await;
        let record = SessionRecord {
            account: Some("account-ada".to_owned()),
            data: BTreeMap::from([("seen".to_owned(), serde_json::json!(1))]),
            expires_at: control.now().plus_ms(3_600_000),
            peer: None,
            user_agent: None,
        };
        let began = std::time::Instant::now();
        control.sessions.insert("s1", record.clone()).await.unwrap();
        let again = control.sessions.insert("s1", record.clone()).await;
        let loaded = control.sessions.load("s1").await.unwrap();
        // On a very slow machine the session has expired already.
        if began.elapsed() < Duration::from_millis(400) {
            assert!(again.is_err(), "never taken over");
            assert_eq!(loaded.unwrap().data, record.data);
        }
        wait::for_some("it is over", WAIT_LIMIT, async || {
            (!control.sessions.is_valid("s1").await.unwrap()).then_some(())
        })
        .await;
        assert!(control.sessions.load("s1").await.unwrap().is_none());
        assert!(!control.sessions.update("s1", record).await.unwrap());
        control.stop().await;
    }
}

async fn console(data_dir: PathBuf, idle_ms: u64, absolute_ms: u64) -> Control {
    Control::start(Settings {
        data_dir,
        read_only: false,
        clusters: Vec::new(),
        version: "0.0.0-test".to_owned(),
        session_idle: Duration::from_millis(idle_ms),
        session_absolute: Duration::from_millis(absolute_ms),
        approvals: quorate_control::ApprovalPolicy::default(),
        storage: Vec::new(),
        schedules: Vec::new(),
        defragmentation: Vec::new(),
        role_mapping: None,
        resolver: None,
        configuration: None,
        lock: None,
    })
    .await
    .unwrap()
}

#[tokio::test]
async fn saving_session_again_does_not_extend_it() {
    let directory = tempfile::tempdir().unwrap();
    let hour = 3_600_000;
    let control = console(directory.path().to_owned(), 8 * hour, 8 * hour).await;
    let ending = |hours: u64| SessionRecord {
        expires_at: control.now().plus_ms(hours * hour),
        ..session_of(&control, "account-ada")
    };
    let first = ending(2);
    let ends = first.expires_at;
    control.sessions.insert("s1", first).await.unwrap();
    let left = async || {
        control
            .sessions
            .load("s1")
            .await
            .unwrap()
            .unwrap()
            .expires_at
    };
    assert!(control.sessions.update("s1", ending(7)).await.unwrap());
    assert_eq!(left().await, ends);
    let sooner = ending(1);
    let ends = sooner.expires_at;
    assert!(control.sessions.update("s1", sooner).await.unwrap());
    assert_eq!(left().await, ends);
    control.stop().await;
}

#[tokio::test]
async fn sign_out_ends_current_session_after_id_rotation() {
    let fixture = AccountFixture::open().await;
    let control = &fixture.control;
    let record = session_of(control, "anna");
    control.sessions.insert("old", record).await.unwrap();
    assert!(!control.sessions.was_just_rotated("old").await.unwrap());
    let moving = control.sessions.rotate("old").await.unwrap().unwrap();
    let mut leaving = std::pin::pin!(control.sessions.sign_out("old"));
    // The sign-out must wait until the new ID is stored, because it cannot find it before.
    assert!(futures::poll!(leaving.as_mut()).is_pending());
    let same = moving.record.clone();
    control.sessions.insert("new", same).await.unwrap();
    drop(moving);
    assert!(!leaving.await.unwrap());
    assert!(!control.sessions.was_just_rotated("new").await.unwrap());
    assert!(control.sessions.sign_out("new").await.unwrap());
    assert!(!control.sessions.sign_out("new").await.unwrap());
}

#[tokio::test]
async fn users_manage_own_sessions_and_administrators_all() {
    let fixture = AccountFixture::open().await;
    let ada = fixture.create_account("ada", AccessRole::Admin).await;
    let bob = fixture.create_account("bob", AccessRole::Viewer).await;
    let bobs = fixture.control.access.sessions(&bob).await.unwrap();
    assert_eq!(bobs.len(), 1);
    assert!(bobs[0].current && bobs[0].account == "bob");
    assert_eq!(
        fixture.control.access.sessions(&ada).await.unwrap().len(),
        2
    );
    assert!(
        fixture
            .control
            .access
            .session_end(&bob, "ada-1")
            .await
            .is_err()
    );
    fixture
        .control
        .access
        .session_end(&bob, "bob-1")
        .await
        .unwrap();
    assert_eq!(
        fixture.control.access.sessions(&ada).await.unwrap().len(),
        1
    );
    let unknown = fixture.control.access.session_end(&ada, "no such").await;
    assert!(matches!(unknown, Err(ControlError::NotFound { .. })));
}

#[tokio::test]
async fn sign_out_during_id_rotation_ends_session() {
    let fixture = AccountFixture::open().await;
    let control = &fixture.control;
    let record = SessionRecord {
        data: BTreeMap::from([(SIGNED_ON.to_owned(), serde_json::json!({ "sid": "s1" }))]),
        ..session_of(control, "anna\nhttps://id")
    };
    control.sessions.insert("old", record).await.unwrap();
    let moving = control.sessions.rotate("old").await.unwrap().unwrap();
    assert!(control.sessions.rotate("old").await.unwrap().is_none());
    let departure = ProviderSignOut {
        issuer: "https://id".to_owned(),
        subject: Some("anna".to_owned()),
        sid: None,
    };
    let peer = source("10.0.0.9");
    let mut leaving = std::pin::pin!(control.access.end_provider_sessions(&departure, &peer));
    // Either the sign-out waits, or it has checked already; only in the first case it finds the new
    // ID.
    assert!(futures::poll!(leaving.as_mut()).is_pending());
    let same = moving.record.clone();
    control.sessions.insert("new", same).await.unwrap();
    drop(moving);
    assert_eq!(leaving.await.unwrap(), 1);
    assert!(!control.sessions.is_valid("new").await.unwrap());
}
