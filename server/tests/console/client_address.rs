//! Client addresses behind proxies: the audit entry has the client's address next to the proxy's, and
//! guessing is slowed per client. Cloudflare and others append to a list that the client may have started, so
//! only the rightmost addresses count.

use quorate::{configuration::Configuration, identity::TrustedProxies};
use quorate_model::{
    Source,
    audit::{Entry, Filter},
};
use quorate_test_console::console::{Form as _, Running};

async fn behind_a_proxy() -> Running {
    let proxies = TrustedProxies::parse(&["127.0.0.1".to_owned()]).unwrap();
    Running::with(move |settings| settings.trusted_proxies = Some(proxies)).await
}

/// Tries to sign in. Returns the redirect target; empty when slowed.
async fn guess(console: &Running, name: &str, forwarded: &str) -> String {
    let form = [("name", name), ("password", "not the one of anybody")];
    let request = console
        .post("/sign-in")
        .header("x-forwarded-for", forwarded);
    let answer = request.form(&form).send().await.unwrap();
    if answer.status() == 429 {
        let wait = answer.headers()["retry-after"].to_str().unwrap();
        assert!(wait.parse::<u64>().unwrap() > 0, "{wait}");
        return String::new();
    }
    assert_eq!(answer.status(), 303);
    answer.headers()["location"].to_str().unwrap().to_owned()
}

async fn sign_ins(console: &Running) -> Vec<Entry> {
    let actor = console.control.access.command_line_operator();
    let page = console
        .control
        .audit_log
        .entries(&actor, &Filter::default(), 0, 1_000)
        .await;
    let entries = page.unwrap().items.into_iter();
    entries.filter(|entry| entry.action == "sign_in").collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn audit_entry_has_proxy_and_client_address() {
    let console = behind_a_proxy().await;
    guess(&console, "ada", "1.1.1.1, 203.0.113.9:4711").await;
    guess(&console, "ada", "not an address").await;
    let found: Vec<_> = sign_ins(&console).await;
    let addresses: Vec<_> = found
        .iter()
        .map(|entry| (entry.source.peer.as_deref(), entry.source.client.as_deref()))
        .collect();
    let proxy = Some("127.0.0.1");
    let client = Some("203.0.113.9");
    assert!(addresses.contains(&(proxy, client)), "{addresses:?}");
    assert!(addresses.contains(&(proxy, None)), "{addresses:?}");
    assert_eq!(addresses.len(), 2);
    console.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn ignores_client_address_from_untrusted_source() {
    let console = Running::start().await;
    guess(&console, "ada", "203.0.113.9").await;
    let found = sign_ins(&console).await;
    assert_eq!(found.len(), 1);
    assert_eq!(found[0].source.client, None);
    console.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn guessing_client_behind_proxy_does_not_slow_others() {
    let console = behind_a_proxy().await;
    let mut refused = false;
    // The delay doubles with each attempt, so a later attempt comes too early even if one takes long.
    for forged in 1..15 {
        let list = format!("1.1.1.{forged}, 203.0.113.9");
        let to = guess(&console, "ada", &list).await;
        refused = to.is_empty();
        if refused {
            break;
        }
    }
    assert!(refused, "guessing is never slowed");
    let to = guess(&console, "bob", "198.51.100.7").await;
    assert!(to.contains("problem=sign-in-failed"), "{to}");
    console.stop().await;
}

#[test]
fn rejects_trusted_proxy_range_that_covers_everyone() {
    let of = |list: &str| {
        let text = format!("[server]\ntrusted_proxies = {list}\n");
        Configuration::parse(&text, []).map(|configuration| configuration.trusted_proxies)
    };
    assert_eq!(Configuration::parse("", []).unwrap().trusted_proxies, None);
    assert_eq!(of("[]").unwrap(), None);
    assert!(
        of("[\"10.1.0.0/16\", \"2001:db8::1\", \"unix\"]")
            .unwrap()
            .is_some()
    );
    for list in [
        "[\"0.0.0.0/0\"]",
        "[\"::/0\"]",
        "[\"*\"]",
        "[\"proxy.example\"]",
    ] {
        let error = of(list).unwrap_err();
        let is_expected = error.messages[0].starts_with("server.trusted_proxies: ");
        assert!(is_expected, "{list}: {error}");
    }
}

#[test]
fn entry_without_client_address_keeps_its_format() {
    let old = r#"{"peer":"10.0.0.1","user_agent":null,"request_id":"r","session":null}"#;
    let source: Source = serde_json::from_str(old).unwrap();
    assert_eq!(serde_json::to_string(&source).unwrap(), old);
}
