//! Credentials created in a break-glass session, after the session ended.

use quorate_model::AccessRole;
use quorate_test_console::console::Form as _;
use serde_json::json;

use super::break_glass::{BreakGlassSetup, TUNNEL};

#[tokio::test(flavor = "multi_thread")]
async fn emergency_token_is_revoked_with_its_session() {
    let setup = BreakGlassSetup::start().await;
    let control = &setup.console.control;
    let machine = control.access.command_line_operator();
    for by_administrator in [false, true] {
        let session = setup.sign_in().await;
        let call = async |path: &str, body: serde_json::Value| {
            let call = setup.post(path).header("cookie", &session);
            let call = call.header("origin", TUNNEL).json(&body);
            let answer = call.send().await.unwrap();
            assert_eq!(answer.status(), 200, "{path}");
            answer
        };
        let grants = json!([{ "role": "admin", "clusters": ["*"] }]);
        let name = format!("emergency-{by_administrator}");
        let body = json!({ "name": name, "grants": grants, "days": 366 });
        let made = call("/api/ui/token-create", body).await;
        let token: String = made.json().await.unwrap();
        let lists = async || {
            let list = setup.console.get("/api/v1/clusters").bearer_auth(&token);
            list.send().await.unwrap().status().as_u16()
        };
        assert_eq!(lists().await, 200, "for as long as the emergency lasts");
        let tokens = control.accounts.tokens(&machine).await.unwrap();
        let listed = tokens.iter().find(|token| token.name == name).unwrap();
        let hour = control.now().plus_ms(60 * 60_000);
        assert!(listed.expires_at <= hour, "{:?}", listed.expires_at);

        // An emergency operator creates accounts that would outlive the session.
        let body = json!({ "name": format!("{name}-account"), "grants": grants });
        call("/api/ui/account-create", body).await;
        if by_administrator {
            let sessions = control.access.sessions(&machine).await.unwrap();
            let found = sessions
                .iter()
                .find(|session| session.account == "break-glass");
            let end = control.access.session_end(&machine, &found.unwrap().hash);
            end.await.unwrap();
        } else {
            let out = setup.post("/sign-out").header("cookie", &session);
            let out = out.header("origin", TUNNEL).form(&[]).send().await.unwrap();
            assert_eq!(out.status(), 303);
        }
        assert_eq!(
            lists().await,
            401,
            "by an administrator: {by_administrator}"
        );
        // The next emergency session does not revive it.
        setup.sign_in().await;
        assert_eq!(lists().await, 401);
    }
    let accounts = control.accounts.list(&machine).await.unwrap();
    let made = accounts
        .iter()
        .filter(|account| account.grants[0].role == AccessRole::Admin);
    assert_eq!(made.count(), 2);
}
