//! Two concurrent account changes, and a request that started before its session ended.

use quorate_model::AccessRole;
use quorate_test_console::console::{Running, cookie};
use serde_json::json;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};

use super::{call, entries};

#[tokio::test(flavor = "multi_thread")]
async fn mutual_admin_removal_leaves_one_admin() {
    let console = Running::start().await;
    let control = &console.control;
    let machine = control.access.command_line_operator();
    let names = ["admin-1", "admin-2"];
    let mut secrets = Vec::new();
    for name in names {
        secrets.push(console.account(name, AccessRole::Admin).await);
    }
    for round in 0..10 {
        let mut sessions = Vec::new();
        for secret in &secrets {
            sessions.push(cookie(&console.enter(secret).await));
        }
        let removes = async |by: usize, target: &str| {
            let viewer = json!([{ "role": "viewer", "clusters": ["*"] }]);
            let (function, body) = match round % 2 {
                0 => (
                    "account-disable",
                    json!({ "name": target, "disabled": true }),
                ),
                _ => (
                    "account-grants",
                    json!({ "name": target, "grants": viewer }),
                ),
            };
            call(&console, &sessions[by], function, &body)
                .await
                .status()
        };
        let answers = tokio::join!(removes(0, names[1]), removes(1, names[0]));
        let accounts = control.accounts.list(&machine).await.unwrap();
        let remaining = accounts
            .iter()
            .filter(|account| !account.disabled && account.grants[0].role == AccessRole::Admin);
        assert_eq!(remaining.count(), 1, "round {round}: {answers:?}");
        secrets.clear();
        for name in names {
            let admin = quorate_control::everywhere(&[AccessRole::Admin]);
            let back = control.accounts.enable(&machine, name);
            back.await.unwrap();
            let back = control.accounts.set_grants(&machine, name, admin);
            back.await.unwrap();
            let link = control
                .accounts
                .create_link(&machine, name, None)
                .await
                .unwrap();
            secrets.push(link.reveal().to_owned());
        }
    }
}

/// The session is checked before the body arrives. A client could hold back the body until its session has
/// ended.
#[tokio::test(flavor = "multi_thread")]
async fn delayed_request_is_rejected_after_session_ends() {
    let console = Running::start().await;
    let admin = console.session(AccessRole::Admin).await;
    let grants = json!([{ "role": "admin", "clusters": ["*"] }]);
    let body = json!({ "name": "operator-9", "grants": grants }).to_string();
    let host = console.origin.strip_prefix("http://").unwrap();
    let mut connection = TcpStream::connect(host).await.unwrap();
    let head = format!(
        "POST /api/ui/account-create HTTP/1.1\r\nhost: {host}\r\ncookie: {admin}\r\n\
         sec-fetch-site: same-origin\r\ncontent-type: application/json\r\n\
         content-length: {}\r\nexpect: 100-continue\r\nconnection: close\r\n\r\n",
        body.len()
    );
    connection.write_all(head.as_bytes()).await.unwrap();
    // Quorate requests the body after it has checked the session.
    let mut interim = [0_u8; 25];
    connection.read_exact(&mut interim).await.unwrap();
    assert_eq!(&interim, b"HTTP/1.1 100 Continue\r\n\r\n");
    let control = &console.control;
    let machine = control.access.command_line_operator();
    let session = control.access.sessions(&machine).await.unwrap().remove(0);
    control
        .access
        .session_end(&machine, &session.hash)
        .await
        .unwrap();
    connection.write_all(body.as_bytes()).await.unwrap();
    let mut answer = String::new();
    connection.read_to_string(&mut answer).await.unwrap();
    assert!(answer.starts_with("HTTP/1.1 403"), "{answer}");
    let accounts = control.accounts.list(&machine).await.unwrap();
    assert!(accounts.iter().all(|account| account.name != "operator-9"));
    assert_eq!(entries(control, "account_created").await.len(), 2);
}
