//! Rejects control and bidirectional characters in texts that other users read later.

use quorate_model::AccessRole;
use quorate_test_console::console::{Running, json as body_of};
use serde_json::json;

#[tokio::test(flavor = "multi_thread")]
async fn rejects_bidi_and_control_characters_in_text() {
    let console = Running::start().await;
    let token = console.token(AccessRole::Admin).await;
    let change = |reason: &str, ticket: &str| {
        json!({
            "action": "promote", "member": "n4", "revision": "1", "reason": reason, "ticket": ticket,
        })
    };
    let changes = "/clusters/sim/changes";
    for (path, body, named) in [
        (changes, change("disk \u{202e}3n", "OPS-7"), "U+202E"),
        (changes, change("disk is broken", "OPS\u{200b}-7"), "U+200B"),
        (changes, change("one\u{2028}two", "OPS-7"), "U+2028"),
        (
            "/maintenance",
            json!({ "cluster": "sim", "members": ["n2"], "reason": "disk \u{2066}3n" }),
            "U+2066",
        ),
    ] {
        let call = console.call("POST", &format!("/api/v1{path}"));
        let answer = call.bearer_auth(&token).json(&body).send().await.unwrap();
        assert_eq!(answer.status(), 400, "{path} {named}");
        let problem = body_of(answer).await;
        let title = problem["title"].as_str().unwrap();
        assert!(title.contains(named), "{title}");
    }
    assert!(console.cluster.sent().is_empty());
    let actor = console.control.access.command_line_operator();
    let emergency = console
        .control
        .sign_in
        .break_glass_link(&actor, "away \u{202e}")
        .await;
    assert_eq!(emergency.unwrap_err().problem().status, 400);
    let erased = console
        .control
        .audit_administration
        .erase(&actor, None, Some("admin"), "asked \u{202e}")
        .await;
    assert_eq!(erased.unwrap_err().problem().status, 400);
}
