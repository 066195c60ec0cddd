//! Signing in by one-time link and by password, and setting a password.

use quorate_control::{BREAK_GLASS, Control, ControlError, SessionRecord, everywhere};
use quorate_model::{
    AccessRole, AuthMethod, Secret, Source,
    audit::{EntryKind, Filter, Outcome},
};
use quorate_test_base::wait;

use crate::{
    account_fixture::{AccountFixture, PASSWORD},
    fixture::{WAIT_LIMIT, source},
};

#[tokio::test]
async fn first_account_signs_in_with_single_use_link() {
    let fixture = AccountFixture::open().await;
    let (account, link) = fixture
        .control
        .accounts
        .create(&fixture.machine(), "ada", everywhere(&[AccessRole::Admin]))
        .await
        .unwrap();
    assert!(!account.has_password);
    assert!(link.reveal().len() >= 43, "256 bits");
    let signed_in = fixture
        .control
        .sign_in
        .by_link(link.clone(), &source("10.0.0.1"))
        .await
        .unwrap();
    assert_eq!(signed_in.id, account.id);
    let entry = fixture.last_entry().await;
    assert_eq!(
        (entry.action.as_str(), entry.actor.means),
        ("sign_in", AuthMethod::SignInLink)
    );
    let again = fixture
        .control
        .sign_in
        .by_link(link, &source("10.0.0.1"))
        .await;
    assert!(matches!(again, Err(ControlError::SignInFailed)));
    assert_eq!(fixture.last_entry().await.outcome, Some(Outcome::Failed));
}

#[tokio::test]
async fn sign_in_link_allows_password_reset() {
    let fixture = AccountFixture::open().await;
    let ada = fixture.create_account("ada", AccessRole::Admin).await;
    let control = &fixture.control;
    let new = || Secret::new("lantern orchid gravel");
    let refused = control.sign_in.set_password(&ada, None, new()).await;
    assert!(matches!(refused, Err(ControlError::SignInFailed)));
    let peer = source("10.0.0.1");
    let by_link = control
        .access
        .operator(
            &ada.actor.subject,
            AuthMethod::SignInLink,
            "ada-1",
            peer.clone(),
        )
        .await
        .unwrap()
        .unwrap();
    assert_eq!(by_link.actor.means, AuthMethod::SignInLink);
    // A link that was already used to set a password cannot set another one.
    let stale = control.sign_in.set_password(&by_link, None, new()).await;
    assert!(matches!(stale, Err(ControlError::SignInFailed)));
    let link = control
        .accounts
        .create_link(&fixture.machine(), "ada", None)
        .await;
    control.sign_in.by_link(link.unwrap(), &peer).await.unwrap();
    assert!(
        !control
            .sign_in
            .needs_current_password(&by_link)
            .await
            .unwrap()
    );
    control
        .sign_in
        .set_password(&by_link, None, new())
        .await
        .unwrap();
    assert_eq!(
        fixture.last_entry().await.actor.means,
        AuthMethod::SignInLink
    );
    control
        .sign_in
        .by_password("ada", new(), None, &peer)
        .await
        .unwrap();
}

#[tokio::test]
async fn concurrent_uses_of_link_sign_in_once() {
    let fixture = AccountFixture::open().await;
    let (_, link) = fixture
        .control
        .accounts
        .create(&fixture.machine(), "ada", everywhere(&[AccessRole::Admin]))
        .await
        .unwrap();
    let tries = (0..8).map(|number| {
        let control = fixture.control.clone();
        let link = link.clone();
        async move {
            control
                .sign_in
                .by_link(link, &source(&format!("10.0.0.{number}")))
                .await
        }
    });
    let answers = futures::future::join_all(tries).await;
    assert_eq!(answers.iter().filter(|answer| answer.is_ok()).count(), 1);
}

#[tokio::test]
async fn new_link_replaces_old_one() {
    let fixture = AccountFixture::open().await;
    fixture.create_account("ada", AccessRole::Admin).await;
    let old = fixture.create_link("ada").await.unwrap();
    let new = fixture.create_link("ada").await.unwrap();
    assert!(
        fixture
            .control
            .sign_in
            .by_link(old, &source("10.0.0.1"))
            .await
            .is_err()
    );
    assert!(
        fixture
            .control
            .sign_in
            .by_link(new, &source("10.0.0.1"))
            .await
            .is_ok()
    );
}

#[tokio::test]
async fn wrong_password_and_unknown_name_get_same_response() {
    let fixture = AccountFixture::open().await;
    fixture.create_account("ada", AccessRole::Admin).await;
    let peer = source("10.0.0.2");
    let account = fixture.sign_in("ada", PASSWORD, &peer).await.unwrap();
    assert!(account.last_sign_in.is_some() && account.has_password);
    let wrong = fixture.sign_in("ada", "wrong", &peer).await.unwrap_err();
    let unknown = fixture.sign_in("zoe", PASSWORD, &peer).await.unwrap_err();
    assert_eq!(wrong.to_string(), unknown.to_string());
    assert_eq!(wrong.problem(), unknown.problem());
    let entry = fixture.last_entry().await;
    assert_eq!(
        (entry.kind, entry.outcome),
        (EntryKind::Access, Some(Outcome::Failed))
    );
}

/// Guesses until the throttle lasts 3 seconds. A shorter one could end before the caller's next attempt.
async fn guess_until_throttled(control: &Control, name: &str, peer: &Source) {
    wait::until("the address is throttled", WAIT_LIMIT, async || {
        let guess = Secret::new("guess");
        let result = control.sign_in.by_password(name, guess, None, peer).await;
        matches!(
            result.unwrap_err(),
            ControlError::Throttled { seconds: 3.. }
        )
    })
    .await;
}

#[tokio::test]
async fn password_guessing_is_throttled_and_audited() {
    let fixture = AccountFixture::open().await;
    fixture.create_account("ada", AccessRole::Admin).await;
    let peer = source("10.66.0.1");
    guess_until_throttled(&fixture.control, "ada", &peer).await;
    let right = fixture.sign_in("ada", PASSWORD, &peer).await;
    assert!(
        matches!(right, Err(ControlError::Throttled { .. })),
        "also for the right one"
    );
    let home = fixture.sign_in("ada", PASSWORD, &source("10.0.0.1")).await;
    assert!(home.is_ok(), "the owner elsewhere is not locked out");

    let log = &fixture.control.audit_log;
    let mut entries = log
        .entries(&fixture.machine(), &Filter::default(), 0, 1_000)
        .await
        .unwrap()
        .items;
    entries.retain(|entry| entry.source.address() == "10.66.0.1");
    for entry in &entries {
        assert_eq!(
            (entry.action.as_str(), entry.outcome),
            ("sign_in", Some(Outcome::Failed))
        );
    }
    let count = |why: &str| {
        let text = format!("Sign-in as ada failed: {why}.");
        entries.iter().filter(|entry| entry.text == text).count()
    };
    assert!(count("wrong name or password") >= 4);
    assert!(count("too many attempts") >= 1);
    let recorded = serde_json::to_string(&entries).unwrap();
    assert!(!recorded.contains("guess") && !recorded.contains(PASSWORD));
}

#[tokio::test]
async fn invitation_ends_when_its_creator_is_no_administrator() {
    let fixture = AccountFixture::open().await;
    let accounts = &fixture.control.accounts;
    let root = fixture.create_account("root", AccessRole::Admin).await;
    let ada = fixture.create_account("ada", AccessRole::Admin).await;
    let admin = || everywhere(&[AccessRole::Admin]);
    let (_, by_ada) = accounts.create(&ada, "bob", admin()).await.unwrap();
    let (_, by_root) = accounts.create(&root, "eve", admin()).await.unwrap();
    for (role, works) in [(AccessRole::Admin, true), (AccessRole::Operator, false)] {
        let grants = everywhere(&[role, AccessRole::Auditor]);
        accounts.set_grants(&root, "ada", grants).await.unwrap();
        assert_eq!(accounts.of_link(&by_ada).await.unwrap().is_some(), works);
        assert!(accounts.of_link(&by_root).await.unwrap().is_some());
    }
}

#[tokio::test]
async fn invitation_ends_with_either_account() {
    let fixture = AccountFixture::open().await;
    let accounts = &fixture.control.accounts;
    fixture.create_account("root", AccessRole::Admin).await;
    let ada = fixture.create_account("ada", AccessRole::Admin).await;
    for (invited, disabled) in [("bob", "bob"), ("eve", "ada")] {
        let grants = everywhere(&[AccessRole::Viewer]);
        let (_, link) = accounts.create(&ada, invited, grants).await.unwrap();
        assert!(accounts.of_link(&link).await.unwrap().is_some());
        accounts
            .disable(&fixture.machine(), disabled)
            .await
            .unwrap();
        accounts.enable(&fixture.machine(), disabled).await.unwrap();
        assert!(accounts.of_link(&link).await.unwrap().is_none());
    }
}

#[tokio::test]
async fn known_browser_is_recognized_after_restart() {
    let fixture = AccountFixture::open().await;
    let ada = fixture.create_account("ada", AccessRole::Admin).await;
    let known = fixture
        .control
        .sign_in
        .known_browser(&ada.actor.subject)
        .await;
    let known = known.unwrap().expect("a cookie");
    let directory = fixture.directory.path().to_owned();
    let control = Control::offline(directory).await.unwrap();
    let peer = source("10.66.0.1");
    let tries = async |password: &str, browser: Option<&str>| {
        let password = Secret::new(password);
        control
            .sign_in
            .by_password("ada", password, browser, &peer)
            .await
    };
    guess_until_throttled(&control, "ada", &peer).await;
    let unknown = tries(PASSWORD, None).await;
    assert!(matches!(unknown, Err(ControlError::Throttled { .. })));
    assert!(tries(PASSWORD, Some(&known)).await.is_ok());
}

#[tokio::test]
async fn password_typed_as_name_is_not_stored() {
    let fixture = AccountFixture::open().await;
    let typed = "Kelp Violin Tundra 7!";
    let _refused = fixture.sign_in(typed, "x", &source("10.0.0.1")).await;
    let entry = serde_json::to_string(&fixture.last_entry().await).unwrap();
    assert!(!entry.contains("Violin"), "{entry}");
}

#[tokio::test]
async fn password_change_needs_current_one_and_ends_other_sessions() {
    let fixture = AccountFixture::open().await;
    let ada = fixture.create_account("ada", AccessRole::Admin).await;
    fixture.session(&ada.actor.subject, "ada-2").await;
    let new = || Secret::new("ferry marble onion");
    let without = fixture
        .control
        .sign_in
        .set_password(&ada, None, new())
        .await;
    assert!(matches!(without, Err(ControlError::SignInFailed)));
    let wrong = fixture
        .control
        .sign_in
        .set_password(&ada, Some(Secret::new("no")), new())
        .await;
    assert!(matches!(wrong, Err(ControlError::SignInFailed)));
    let weak = fixture
        .control
        .sign_in
        .set_password(&ada, Some(Secret::new(PASSWORD)), Secret::new("short"))
        .await;
    assert_eq!(weak.unwrap_err().problem().status, 400);
    assert!(fixture.control.sessions.is_valid("ada-2").await.unwrap());

    fixture
        .control
        .sign_in
        .set_password(&ada, Some(Secret::new(PASSWORD)), new())
        .await
        .unwrap();
    assert!(
        fixture.control.sessions.is_valid("ada-1").await.unwrap(),
        "one's own goes on"
    );
    assert!(!fixture.control.sessions.is_valid("ada-2").await.unwrap());
    assert!(
        fixture
            .control
            .sign_in
            .by_password("ada", new(), None, &source("10.0.0.1"))
            .await
            .is_ok()
    );
}

#[tokio::test]
async fn invitation_outlasts_emergency_access() {
    let fixture = AccountFixture::open().await;
    let (accounts, sign_in) = (&fixture.control.accounts, &fixture.control.sign_in);
    let (machine, local) = (fixture.machine(), source("127.0.0.1"));
    let link = sign_in
        .break_glass_link(&machine, "the provider is down")
        .await
        .unwrap();
    let entered = sign_in.by_break_glass(&link, &local).await.unwrap();
    let record = SessionRecord {
        account: Some(BREAK_GLASS.to_owned()),
        data: Default::default(),
        expires_at: fixture.control.now().plus_ms(3_600_000),
        peer: None,
        user_agent: None,
    };
    let sessions = &fixture.control.sessions;
    sessions.insert("emergency", record).await.unwrap();
    let root = sign_in
        .break_glass_operator(&entered, "emergency", local)
        .unwrap();
    let grants = everywhere(&[AccessRole::Admin]);
    let (_, invitation) = accounts.create(&root, "ada", grants).await.unwrap();
    sessions.delete("emergency").await.unwrap();
    assert!(accounts.of_link(&invitation).await.unwrap().is_some());
}
