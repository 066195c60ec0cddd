//! `[clusters.login]` on OpenBao and Vault. `recovery::openbao::login` has the guided restore.

mod site;

use std::{
    fs,
    time::{Duration, Instant},
};

use quorate_test_base::wait;
use quorate_test_console::program::Program;
use serde_json::Value;
use site::{CLUSTER, Site};

use crate::advice::issue;

/// Each token is renewed, reaches its maximum TTL, and is replaced after about 10 s.
const SHORT_TTLS: &str = "token_ttl=6s token_max_ttl=12s";
const THREE_LIFETIMES: Duration = Duration::from_secs(3 * 12);
const LONG_TTL: &str = "token_ttl=1h";
const NEW_SECRET_ID: &str =
    "bao write -force -field=secret_id auth/approle/role/quorate/secret-id > vault-eu.secret-id";

fn is_healthy(view: &Value) -> bool {
    view["verdict"] == "ok" && view["quorum"]["tolerates"] == 1 && !blames_access(view)
}

fn blames_access(view: &Value) -> bool {
    let codes = [
        "login-failed",
        "credential-ended",
        "credential-expires",
        "member-denied",
        "missing-permission",
    ];
    codes.iter().any(|code| issue(view, code, None).is_some())
}

async fn start(program: &'static str, heading: &str, role: &str) -> (Site, Program) {
    let mut site = Site::start(program).await;
    site.set_up(heading, role).await;
    let quorate = site.start_quorate(heading).await;
    quorate.wait_for_view(CLUSTER, "healthy", is_healthy).await;
    (site, quorate)
}

/// Waits for a view that meets the condition. None on the way may have an issue about the access.
async fn watch_until(quorate: &Program, what: &str, holds: impl Fn(&Value) -> bool) {
    let checked = |view: &Value| {
        assert!(!blames_access(view), "{view:#}");
        holds(view)
    };
    quorate.wait_for_view(CLUSTER, what, checked).await;
}

async fn assert_change_works(site: &Site, quorate: &Program) {
    quorate.wait_for_view(CLUSTER, "healthy", is_healthy).await;
    let before = site.cluster.leader().await.unwrap();
    let transfer = ["transfer", CLUSTER, "--reason", "a test", "--yes", "--wait"];
    let (code, output) = quorate.ctl(&transfer).await;
    assert_eq!(code, 0, "{output}");
    assert_ne!(site.cluster.leader().await.unwrap(), before);
}

/// Returns the number of logins.
async fn watch_three_lifetimes(site: &Site, quorate: &Program) -> usize {
    let began = Instant::now();
    watch_until(quorate, "three lifetimes", |view| {
        // This issue would show a poll without a valid token.
        assert!(!view["issues"].to_string().contains("needs a new token"));
        began.elapsed() > THREE_LIFETIMES
    })
    .await;
    let count = quorate.logins();
    let (code, lines) = quorate.check().await;
    assert!(
        code == 0 && lines.contains("login: Quorate logs in"),
        "{lines}"
    );
    assert_change_works(site, quorate).await;
    count
}

async fn lasts_three_lifetimes(program: &'static str, heading: &str) {
    let (site, quorate) = start(program, heading, SHORT_TTLS).await;
    let count = watch_three_lifetimes(&site, &quorate).await;
    // Without renewals, there would be ten.
    assert!((4..=7).contains(&count), "{count} logins");
}

macro_rules! on_both_programs {
    ($($name:ident: $test:path $(, $heading:literal)?;)*) => {$(
        mod $name {
            use super::*;

            #[tokio::test(flavor = "multi_thread")]
            async fn on_openbao() {
                $test("bao" $(, $heading)?).await;
            }

            #[tokio::test(flavor = "multi_thread")]
            async fn on_vault() {
                $test("vault" $(, $heading)?).await;
            }
        }
    )*};
}

on_both_programs! {
    approle_lasts_three_lifetimes: lasts_three_lifetimes, "AppRole";
    kubernetes_lasts_three_lifetimes: lasts_three_lifetimes, "Kubernetes";
    jwt_lasts_three_lifetimes: lasts_three_lifetimes, "JWT";
    certificate_lasts_three_lifetimes: lasts_three_lifetimes, "Certificate";
    revoked_token_is_replaced: revoke_token;
    token_that_a_restore_removes_is_replaced: restore_older_snapshot;
    token_that_ends_without_quorum_masks_nothing: outlast_token_without_quorum;
}

async fn assert_second_login(site: &Site, quorate: &Program) {
    watch_until(quorate, "a second login", |_| quorate.logins() > 1).await;
    watch_until(quorate, "healthy", is_healthy).await;
    assert_change_works(site, quorate).await;
    assert_eq!(quorate.logins(), 2);
}

async fn revoke_token(program: &'static str) {
    let (site, quorate) = start(program, "AppRole", LONG_TTL).await;
    site.run("bao lease revoke -sync -prefix auth/approle/login")
        .await;
    assert_second_login(&site, &quorate).await;
}

async fn restore_older_snapshot(program: &'static str) {
    let mut site = Site::start(program).await;
    site.set_up("AppRole", LONG_TTL).await;
    let snapshot = site.cluster.save_snapshot().await;
    let quorate = site.start_quorate("AppRole").await;
    quorate.wait_for_view(CLUSTER, "healthy", is_healthy).await;
    site.cluster.restore_snapshot(snapshot).await;
    assert_second_login(&site, &quorate).await;
}

async fn outlast_token_without_quorum(program: &'static str) {
    let (mut site, quorate) = start(program, "AppRole", SHORT_TTLS).await;
    for id in ["n1", "n2"] {
        site.cluster.node_mut(id).kill();
    }
    let began = Instant::now();
    watch_until(&quorate, "no quorum after the token's end", |view| {
        began.elapsed() > Duration::from_secs(15) && issue(view, "no-quorum", None).is_some()
    })
    .await;
    let before = quorate.logins();
    for id in ["n1", "n2"] {
        site.cluster.start_unsealed(id).await;
    }
    let has_recovered = |view: &Value| quorate.logins() > before && is_healthy(view);
    quorate
        .wait_for_view(CLUSTER, "recovered", has_recovered)
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn batch_tokens_are_replaced_before_they_end() {
    let (site, quorate) = start("bao", "AppRole", "token_type=batch token_ttl=12s").await;
    let count = watch_three_lifetimes(&site, &quorate).await;
    assert!((5..=10).contains(&count), "{count} logins");
}

/// Waits for the failed login whose next step has these words.
async fn wait_for_failure(quorate: &Program, words: &str) -> Value {
    let has_step = |view: &Value| {
        let found = issue(view, "login-failed", None);
        found.is_some_and(|issue| issue["next_steps"].to_string().contains(words))
    };
    quorate.wait_for_view(CLUSTER, words, has_step).await
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_secret_id_is_an_issue_until_it_is_replaced() {
    let mut site = Site::start("vault").await;
    site.set_up("AppRole", LONG_TTL).await;
    fs::write(site.path("vault-eu.secret-id"), "a-wrong-secret").unwrap();
    let quorate = site.start_quorate("AppRole").await;
    let view = wait_for_failure(&quorate, "Write a new secret ID").await;
    assert_eq!(view["issues"][0]["code"], "login-failed", "{view:#}");
    assert_eq!(view["issues"][0]["severity"], "critical");
    let (code, lines) = quorate.check().await;
    assert!(code == 1 && lines.contains("login-failed"), "{lines}");
    // After the last quick attempt, the role must not be locked out.
    wait::for_some("two attempts", 90, async || {
        (quorate.log().matches("cannot log in").count() >= 2).then_some(())
    })
    .await;
    site.run(NEW_SECRET_ID).await;
    quorate.wait_for_view(CLUSTER, "healthy", is_healthy).await;
    assert!(!quorate.log().contains("a-wrong-secret"));
}

#[tokio::test(flavor = "multi_thread")]
async fn tokens_with_limited_uses_are_an_issue_until_the_role_is_corrected() {
    let mut site = Site::start("bao").await;
    site.set_up("AppRole", "token_ttl=1h token_num_uses=2")
        .await;
    let quorate = site.start_quorate("AppRole").await;
    wait_for_failure(&quorate, "token_num_uses=0").await;
    site.run("bao write auth/approle/role/quorate token_num_uses=0")
        .await;
    quorate.wait_for_view(CLUSTER, "healthy", is_healthy).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn pod_token_for_another_cluster_is_rejected() {
    let mut site = Site::start("bao").await;
    site.set_up("Kubernetes", site::DOCUMENTED_TTLS).await;
    site.run(
        "log_in() { bao write auth/kubernetes/login role=quorate jwt=@$1 2>&1 >/dev/null; }
         log_in pod-token
         for option in --audience=quorate-test ''; do
           kubectl create token quorate --namespace=quorate $option > stolen
           { log_in stolen || true; } | grep 'invalid audience'
         done",
    )
    .await;
}
