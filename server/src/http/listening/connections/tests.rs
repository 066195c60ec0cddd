#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::net::{IpAddr, Ipv4Addr};

use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex},
    time::timeout,
};

use super::*;

const HEAD_TIMEOUT: Duration = Duration::from_millis(300);
/// For a busy machine.
const LONG: Duration = Duration::from_secs(60);

/// Responds with the address of the client; at `/slowly` after a delay.
async fn respond(request: Request) -> Result<Response, Infallible> {
    if request.uri().path() == "/slowly" {
        tokio::time::sleep(HEAD_TIMEOUT * 4).await;
    }
    let peer = request.extensions().get::<ConnectInfo<Peer>>();
    let address = peer.map_or_else(String::new, |ConnectInfo(peer)| peer.address.clone());
    Ok(Response::new(Body::from(format!("{address} asks"))))
}

fn connected() -> (DuplexStream, CancellationToken) {
    let (near, far) = duplex(64 * 1024);
    let closing = CancellationToken::new();
    let peer = Peer::at(IpAddr::V4(Ipv4Addr::LOCALHOST));
    let app = tower::service_fn(respond);
    let usage = Usage::default();
    tokio::spawn(serve_connection(
        far,
        peer,
        app,
        usage,
        closing.clone(),
        HEAD_TIMEOUT,
    ));
    (near, closing)
}

/// Reads everything until the other end closes.
async fn rest(mut near: DuplexStream) -> String {
    let mut all = Vec::new();
    let read = timeout(LONG, near.read_to_end(&mut all)).await;
    read.expect("the connection stays open").unwrap();
    String::from_utf8(all).unwrap()
}

#[tokio::test]
async fn closes_silent_and_incomplete_connections() {
    for input in [
        "",
        "P",
        "GET / HTTP/1.1\r\nhost: here\r\n",
        "PRI * HTTP/2.0\r\n\r\n",
    ] {
        let (mut near, _closing) = connected();
        near.write_all(input.as_bytes()).await.unwrap();
        let response = rest(near).await;
        assert!(!response.contains("200 OK"), "{input:?}: {response}");
    }
}

#[tokio::test]
async fn slow_response_outlasts_head_timeout() {
    let (mut near, _closing) = connected();
    let ask = |path: &str| format!("GET {path} HTTP/1.1\r\nhost: here\r\n\r\n");
    near.write_all(ask("/slowly").as_bytes()).await.unwrap();
    near.write_all(ask("/").as_bytes()).await.unwrap();
    // The second request is the last one, so the connection is closed after it.
    let response = rest(near).await;
    assert_eq!(response.matches("127.0.0.1 asks").count(), 2, "{response}");
}

#[tokio::test]
async fn open_request_is_answered_during_shutdown() {
    let (mut near, closing) = connected();
    near.write_all(b"GET /slowly HTTP/1.1\r\nhost: here\r\n\r\n")
        .await
        .unwrap();
    tokio::time::sleep(HEAD_TIMEOUT).await;
    closing.cancel();
    let response = rest(near).await;
    assert!(response.ends_with("127.0.0.1 asks"), "{response}");
}
