//! Renewal of a person's rights at the provider. Its ID tokens last a few seconds here, so that Quorate
//! renews about once a second.

use std::time::Duration;

use quorate_model::{AccessRole, ClusterSelector, Verb};
use quorate_test_base::{stored::Part, wait};
use quorate_test_console::console::{Running, json as body_of};
use serde_json::{Value, json};

use super::{
    OidcSetup, configured, identity, location, parameter,
    provider::{Provider, now},
    session_of,
};
use crate::login::{log_in, read_status};

const ADMINS: &str = r#"
    [[identity.grants]]
    group = "admins"
    role = "admin"
    clusters = ["*"]
"#;
const DAY_MS: u64 = 24 * 3_600_000;

/// The identity settings of these tests, with more keys of `[identity]`.
fn with_admins(provider: &Provider, keys: &str) -> quorate::identity::Identity {
    let (_folder, text) = super::configured(provider, keys);
    let configuration = quorate::configuration::Configuration::parse(&(text + ADMINS), []);
    configuration.unwrap().identity.identity().unwrap()
}

impl OidcSetup {
    /// Anna is an administrator, and a promotion needs an approval.
    async fn renewing() -> Self {
        let provider = Provider::start().await;
        let identity = with_admins(&provider, "");
        let console = Running::with(move |settings| {
            settings.identity = identity;
            settings.approvals.rules = vec![quorate_domain::approval::Rule {
                selector: ClusterSelector::all(),
                actions: vec![Verb::Promote],
                approvals: 1,
                expires_after_ms: 3_600_000,
                execute_within_ms: 3_600_000,
            }];
        })
        .await;
        let setup = Self { console, provider };
        setup.set_groups(&["admins"]);
        setup
    }

    fn set_groups(&self, groups: &'static [&'static str]) {
        self.provider.lies().claims = Some(Box::new(move |claims| {
            claims["exp"] = (now() + 2).into();
            claims["groups"] = groups.into();
        }));
    }

    async fn call(&self, session: &str, name: &str, body: Value) -> Value {
        let call = self.console.post(&format!("/api/ui/{name}")).json(&body);
        let response = call.header("cookie", session).send().await.unwrap();
        assert_eq!(response.status(), 200, "{name}");
        body_of(response).await
    }

    async fn api_token(&self, session: &str) -> String {
        let grants = json!([{ "role": "admin", "clusters": ["*"] }]);
        let body = json!({ "name": "annas", "grants": grants, "days": 366 });
        let token = self.call(session, "token-create", body).await;
        token.as_str().unwrap().to_owned()
    }

    async fn read_cluster(&self, token: &str) -> reqwest::Response {
        let request = self.console.get("/api/v1/clusters/sim").bearer_auth(token);
        request.send().await.unwrap()
    }

    async fn until_status(&self, token: &str, status: u16) {
        let what = format!("the token gets the status {status}");
        let has_status = async || self.read_cluster(token).await.status() == status;
        wait::until(&what, wait::DEFAULT, has_status).await;
    }

    /// Waits until one more renewal has begun and ended.
    async fn until_renewal(&self) {
        let before = self.provider.renewals();
        let has_more = async || self.provider.renewals() >= before + 2;
        wait::until("two renewals", wait::DEFAULT, has_more).await;
    }

    async fn execute(&self, statement: &str) {
        let data = self.console.data.path().join("data");
        Part::Store.execute(&data, statement).await;
    }

    /// The last visit was this long ago.
    async fn age_visit(&self, ms: u64) {
        self.execute(&format!(
            "UPDATE external_users SET seen_at = seen_at - {ms}"
        ))
        .await;
    }

    async fn restart(self, between: impl FnOnce(&std::path::Path), keys: &str) -> Self {
        let Self { console, provider } = self;
        let parts = console.stopped().await;
        between(&parts.data.path().join("data"));
        let identity = with_admins(&provider, keys);
        let console = Running::on(parts, move |settings| settings.identity = identity).await;
        Self { console, provider }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn session_outlasts_its_id_token() {
    let setup = OidcSetup::renewing().await;
    let session = setup.session().await;
    // The ID token lasts 2 s, and clocks may differ by 5 s.
    tokio::time::sleep(Duration::from_secs(8)).await;
    assert!(setup.is_signed_in(&session).await);
    // Each refresh token works once.
    assert!(setup.provider.renewals() >= 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn refusal_ends_all_rights_until_the_next_sign_in() {
    let setup = OidcSetup::renewing().await;
    let console = &setup.console;
    let session = setup.session().await;
    let token = setup.api_token(&session).await;
    let login = log_in(&console.address, &session).await;
    let promote = json!({ "action": "promote", "member": "n4" });
    let body = json!({ "cluster": "sim", "action": promote });
    let preview = setup.call(&session, "preview", body).await;
    let body = json!({ "change": {
        "cluster": "sim", "action": promote, "fingerprint": preview["fingerprint"],
        "reason": "capacity", "ticket": null, "key": "k",
    } });
    let change = setup.call(&session, "submit", body).await;
    assert_eq!(change["state"], "awaiting_approval");

    setup.provider.revoke("s-1");
    setup.until_status(&token, 401).await;
    let problem = body_of(setup.read_cluster(&token).await).await.to_string();
    assert!(problem.contains("sign in to Quorate"), "{problem}");
    assert!(!setup.is_signed_in(&session).await);
    assert_eq!(read_status(&console.address, &login).await, 401);
    wait::until("the audit entry", wait::DEFAULT, async || {
        let entries = setup.log("session_ended").await;
        let mut texts = entries.iter().map(|entry| &entry.text);
        texts.any(|text| text.contains("no longer confirms anna@example.com"))
    })
    .await;

    let approver = console.token(AccessRole::Approver).await;
    let path = format!("/api/v1/changes/{}", change["id"].as_str().unwrap());
    let approve = console.call("POST", &format!("{path}/approve"));
    let approve = approve.json(&json!({ "reason": "looked at it" }));
    approve.bearer_auth(&approver).send().await.unwrap();
    wait::until("the change's end", wait::DEFAULT, async || {
        let read = console.get(&path).bearer_auth(&approver);
        body_of(read.send().await.unwrap()).await["ended_at"].is_string()
    })
    .await;
    assert!(console.cluster.sent().is_empty());

    setup.session().await;
    assert_eq!(setup.read_cluster(&token).await.status(), 200);
    assert!(!setup.is_signed_in(&session).await);
    assert_eq!(read_status(&console.address, &login).await, 401);
}

#[tokio::test(flavor = "multi_thread")]
async fn sign_out_of_one_device_at_the_provider_keeps_the_others() {
    let setup = OidcSetup::renewing().await;
    let first = setup.session().await;
    let token = setup.api_token(&first).await;
    setup.provider.set_sid("s-2");
    let second = setup.session().await;
    setup.provider.revoke("s-2");
    wait::until("the audit entry", wait::DEFAULT, async || {
        !setup.log("session_ended").await.is_empty()
    })
    .await;
    assert!(!setup.is_signed_in(&second).await && setup.is_signed_in(&first).await);
    assert_eq!(setup.read_cluster(&token).await.status(), 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn changed_groups_apply_without_a_visit() {
    let setup = OidcSetup::renewing().await;
    let session = setup.session().await;
    let token = setup.api_token(&session).await;
    setup.set_groups(&["others"]);
    setup.until_status(&token, 404).await;
    let page = setup.console.get("/clusters/sim");
    let page = page.header("cookie", &session).send().await.unwrap();
    assert_eq!(page.status(), 404);
    setup.set_groups(&["admins"]);
    setup.until_status(&token, 200).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn renewal_without_id_token_reads_groups_from_userinfo() {
    let setup = OidcSetup::renewing().await;
    setup.provider.lies().omits_renewed_id_token = true;
    setup.provider.lies().userinfo = Some(json!({ "sub": "4711", "groups": ["admins"] }));
    let token = setup.api_token(&setup.session().await).await;
    // Providers leave the claim out for a person without groups.
    setup.provider.lies().userinfo = Some(json!({ "sub": "4711" }));
    setup.until_status(&token, 404).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn renewal_keeps_groups_that_only_the_first_id_token_has() {
    let setup = OidcSetup::renewing().await;
    setup.provider.lies().omits_renewed_id_token = true;
    setup.provider.lies().userinfo = Some(json!({ "sub": "4711" }));
    let token = setup.api_token(&setup.session().await).await;
    setup.until_renewal().await;
    assert_eq!(setup.read_cluster(&token).await.status(), 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn failing_provider_is_tolerated_for_an_hour_and_ends_nothing() {
    let setup = OidcSetup::renewing().await;
    let session = setup.session().await;
    let token = setup.api_token(&session).await;
    let login = log_in(&setup.console.address, &session).await;
    // The first is about Quorate's own secret, and the second may be from a failing database.
    for failure in [(401, "invalid_client"), (500, "invalid_grant")] {
        setup.provider.lies().renewal_error = Some(failure);
        setup.until_renewal().await;
        assert_eq!(setup.read_cluster(&token).await.status(), 200);
        assert!(setup.is_signed_in(&session).await);
    }

    setup.age_visit(DAY_MS).await;
    let an_hour_earlier = "UPDATE refresh_tokens SET unanswered_since = unanswered_since - 3600000";
    setup.execute(an_hour_earlier).await;
    let refused = setup.read_cluster(&token).await;
    assert_eq!(refused.status(), 401);
    let problem = body_of(refused).await.to_string();
    assert!(problem.contains("for an hour"), "{problem}");
    assert_eq!(read_status(&setup.console.address, &login).await, 401);
    assert!(!setup.is_signed_in(&session).await);

    setup.provider.lies().renewal_error = None;
    setup.execute("UPDATE refresh_tokens SET due_at = 0").await;
    setup.until_status(&token, 200).await;
    assert_eq!(read_status(&setup.console.address, &login).await, 200);
    assert!(setup.is_signed_in(&session).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn renewal_keeps_the_token_of_an_absent_person_across_a_restart() {
    let setup = OidcSetup::renewing().await;
    let token = setup.api_token(&setup.session().await).await;
    setup.execute("DELETE FROM sessions").await;
    setup.age_visit(100 * DAY_MS).await;
    let setup = setup.restart(|_| {}, "").await;
    setup.until_renewal().await;
    assert_eq!(setup.read_cluster(&token).await.status(), 200);
    setup.provider.revoke("s-1");
    setup.until_status(&token, 401).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_secrets_key_ends_nothing_and_the_next_sign_in_renews_again() {
    let setup = OidcSetup::renewing().await;
    let token = setup.api_token(&setup.session().await).await;
    let lose_key = |data: &std::path::Path| std::fs::remove_file(data.join("secrets.key")).unwrap();
    let setup = setup.restart(lose_key, "").await;
    let before = setup.provider.renewals();
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert_eq!(setup.provider.renewals(), before);
    assert_eq!(setup.read_cluster(&token).await.status(), 200);
    setup.session().await;
    setup.until_renewal().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn groups_expire_without_refresh_token() {
    let setup = OidcSetup::renewing().await;
    setup.provider.lies().omits_refresh_token = true;
    setup.provider.lies().claims = Some(Box::new(|claims| claims["groups"] = json!(["admins"])));
    let token = setup.api_token(&setup.session().await).await;
    setup.age_visit(8 * DAY_MS).await;
    assert_eq!(setup.read_cluster(&token).await.status(), 401);
    setup.session().await;
    assert_eq!(setup.read_cluster(&token).await.status(), 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn denied_users_match_email_address_and_user_name() {
    let mut setup = OidcSetup::renewing().await;
    setup.provider.lies().userinfo = Some(json!({ "sub": "4711", "preferred_username": "a.berg" }));
    let token = setup.api_token(&setup.session().await).await;
    for (denied, status) in [
        ("Anna@Example.com", 401),
        ("A.Berg", 401),
        ("anna@example.org", 200),
    ] {
        let keys = format!("denied_users = [{denied:?}]");
        setup = setup.restart(|_| {}, &keys).await;
        let response = setup.read_cluster(&token).await;
        assert_eq!(response.status(), status, "{denied}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn asks_for_offline_access_and_signs_in_without_it_if_refused() {
    let provider = Provider::start().await;
    provider.lies().discovery = Some(json!({ "scopes_supported": ["openid", "offline_access"] }));
    provider.lies().refuses_offline_access = true;
    let identity = identity(&provider, "");
    let console = Running::with(move |settings| settings.identity = identity).await;
    let setup = OidcSetup { console, provider };
    let (away, browser) = setup.begin("/access").await;
    let scopes = parameter(&away, "scope");
    assert_eq!(scopes, "openid profile email offline_access");
    let back = setup.callback_url(&away).await;
    let again = setup.follow_callback(&back, &browser).await;
    let away = location(&again);
    assert_eq!(parameter(&away, "scope"), "openid profile email");
    let browser = quorate_test_console::console::cookie(&again);
    let back = setup.callback_url(&away).await;
    let done = setup.follow_callback(&back, &browser).await;
    assert_eq!(location(&done), "/access");
    assert!(setup.is_signed_in(&session_of(&done).unwrap()).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn check_warns_only_of_provider_that_rules_out_refresh_tokens() {
    let provider = Provider::start().await;
    let (folder, text) = configured(&provider, "");
    let [data, file] = ["data", "quorate.toml"].map(|name| folder.path().join(name));
    std::fs::write(&file, format!("[server]\ndata_dir = {data:?}\n{text}")).unwrap();
    for (document, is_warned) in [
        (json!({}), false),
        (
            json!({ "grant_types_supported": ["authorization_code"] }),
            true,
        ),
        (
            json!({ "grant_types_supported": ["authorization_code", "refresh_token"] }),
            false,
        ),
        (
            json!({ "grant_types_supported": ["authorization_code"], "scopes_supported": ["offline_access"] }),
            false,
        ),
    ] {
        provider.lies().discovery = Some(document);
        let mut check = tokio::process::Command::new(env!("CARGO_BIN_EXE_quorate"));
        check.args(["check", "--config"]).arg(&file);
        let output = check.output().await.unwrap();
        assert!(output.status.success(), "{output:?}");
        let printed = String::from_utf8(output.stdout).unwrap();
        let has_warning = printed.contains("offers no refresh tokens");
        assert_eq!(has_warning, is_warned, "{printed}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn check_names_the_token_of_an_absent_person_without_a_refresh_token() {
    let setup = OidcSetup::renewing().await;
    let session = setup.session().await;
    setup.api_token(&session).await;
    setup.age_visit(2 * DAY_MS).await;
    let OidcSetup { console, provider } = setup;
    let parts = console.stopped().await;
    let data = parts.data.path().join("data");
    let (folder, text) = configured(&provider, "");
    let file = folder.path().join("quorate.toml");
    std::fs::write(&file, format!("[server]\ndata_dir = {data:?}\n{text}")).unwrap();
    let check = async || {
        let mut command = tokio::process::Command::new(env!("CARGO_BIN_EXE_quorate"));
        let output = command.args(["check", "--config"]).arg(&file).output();
        String::from_utf8(output.await.unwrap().stdout).unwrap()
    };
    assert!(!check().await.contains("annas"));

    let before_migration = "DROP TABLE refresh_tokens;
        DELETE FROM applied_migrations WHERE name = 'store' AND number > 1";
    for statements in ["DELETE FROM refresh_tokens", before_migration] {
        Part::Store.execute(&data, statements).await;
        let printed = check().await;
        for expected in ["token annas works only until", "signs in"] {
            assert!(printed.contains(expected), "{statements}: {printed}");
        }
    }
}
