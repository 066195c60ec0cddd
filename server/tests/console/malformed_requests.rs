//! Requests that no browser sends.

use std::time::Duration;

use quorate_model::AccessRole;
use quorate_test_console::console::{Running, json};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};

/// The complete response to `sent` until the connection closes.
async fn answer(console: &Running, sent: &str) -> String {
    let address = console.origin.strip_prefix("http://").unwrap();
    let mut stream = TcpStream::connect(address).await.unwrap();
    // The server may close the connection before everything is sent.
    let _ = stream.write_all(sent.as_bytes()).await;
    let mut answer = Vec::new();
    let read = stream.read_to_end(&mut answer);
    let _reset = tokio::time::timeout(Duration::from_secs(60), read)
        .await
        .unwrap();
    String::from_utf8_lossy(&answer).into_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn refuses_head_that_is_too_long() {
    let console = Running::start().await;
    let most = quorate_limits::REQUEST_HEAD.most_usize();
    let head = |length: usize| {
        let long = "x".repeat(length);
        format!("GET /healthz HTTP/1.1\r\nhost: a\r\nx-long: {long}\r\nconnection: close\r\n\r\n")
    };
    let served = answer(&console, &head(most - 200)).await;
    assert!(served.starts_with("HTTP/1.1 200 "), "{served}");
    let refused = answer(&console, &head(most + 1)).await;
    assert!(refused.starts_with("HTTP/1.1 431 "), "{refused}");
}

/// If two servers disagree about where a request ends, one client can inject another client's request
/// (request smuggling).
#[tokio::test(flavor = "multi_thread")]
async fn refuses_requests_of_unclear_length() {
    let console = Running::start().await;
    for headers in [
        "content-length: 5\r\ncontent-length: 6",
        "content-length: +5",
        "content-length: 5, 6",
        "content-length : 5",
        "transfer-encoding: chunked, identity",
        "transfer-encoding: xchunked",
        "transfer-encoding: chunked\r\ntransfer-encoding: identity",
    ] {
        let hidden = "GET /metrics HTTP/1.1\r\nhost: a\r\n\r\n";
        let sent =
            format!("POST /sign-in HTTP/1.1\r\nhost: a\r\n{headers}\r\n\r\n0\r\n\r\n{hidden}");
        let answer = answer(&console, &sent).await;
        assert!(answer.starts_with("HTTP/1.1 400 "), "{headers}: {answer}");
        assert_eq!(
            answer.matches("HTTP/1.1 ").count(),
            1,
            "{headers}: {answer}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn refuses_deeply_nested_json() {
    let console = Running::start().await;
    let token = console.token(AccessRole::Admin).await;
    let deep = format!("{{\"action\":{}", "[".repeat(60_000));
    let closed = format!(
        "{{\"action\":{}1{}}}",
        "[".repeat(30_000),
        "]".repeat(30_000)
    );
    for body in [deep, closed] {
        let request = console
            .call("POST", "/api/v1/clusters/sim/preview")
            .bearer_auth(&token)
            .header("content-type", "application/json");
        let answer = request.body(body).send().await.unwrap();
        assert_eq!(answer.status(), 400);
        assert_eq!(json(answer).await["code"], "malformed");
    }
    assert_eq!(console.get("/healthz").send().await.unwrap().status(), 200);
}

/// Quorate polls the members about once a second, however many requests it receives.
#[tokio::test(flavor = "multi_thread")]
async fn viewer_requests_do_not_multiply_cluster_polls() {
    let console = Running::start().await;
    let cookie = console.session(AccessRole::Viewer).await;
    let token = console.token(AccessRole::Viewer).await;
    let before = console.cluster.poll_count();
    let began = std::time::Instant::now();
    for _ in 0..5 {
        let asking = (0..40).map(|number| {
            let request = match number % 2 {
                0 => console.get("/clusters/sim").header("cookie", &cookie),
                _ => console.get("/api/v1/clusters/sim").bearer_auth(&token),
            };
            async { request.send().await.unwrap().status() }
        });
        let answers = futures::future::join_all(asking).await;
        assert!(answers.iter().all(|status| *status == 200), "{answers:?}");
    }
    let polls = console.cluster.poll_count() - before;
    let most = 3 + 2 * began.elapsed().as_secs();
    assert!(polls <= most, "{polls} polls in {:?}", began.elapsed());
}
