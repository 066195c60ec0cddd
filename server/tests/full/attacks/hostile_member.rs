//! A member that responds with far more than it seems to.

use axum::{
    Router,
    body::Bytes,
    http::{HeaderMap, Method, StatusCode, Uri},
};
use quorate_test_base::process;
use quorate_test_console::program::Program;
use serde_json::json;
use tokio::net::TcpListener;

use super::servers::{has_succeeded, read, start_openbao, submit};

/// A stand-in for the API of `node`, which passes on everything but its snapshot. Returns its address.
async fn with_snapshot(node: String, snapshot: Vec<u8>) -> String {
    let respond = async move |method: Method, uri: Uri, headers: HeaderMap, body: Bytes| {
        if uri.path() == "/v1/sys/storage/raft/snapshot" {
            return (StatusCode::OK, HeaderMap::new(), Bytes::from(snapshot));
        }
        let request =
            quorate_test_console::console::client().request(method, format!("{node}{uri}"));
        let Ok(response) = request.headers(headers).body(body).send().await else {
            return (StatusCode::BAD_GATEWAY, HeaderMap::new(), Bytes::new());
        };
        let (status, headers) = (response.status(), response.headers().clone());
        (status, headers, response.bytes().await.unwrap())
    };
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(listener, Router::new().fallback(respond)).await });
    address
}

fn peak_kilobytes(program: &Program) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", program.pid())).unwrap();
    let (_, rest) = status.split_once("VmHWM:").unwrap();
    rest.split_whitespace().next().unwrap().parse().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshot_with_a_huge_name_fails_and_takes_little_memory() {
    let folder = tempfile::tempdir().unwrap();
    let mut python = process::command("/usr/bin/python3");
    python.args(["-c", include_str!("../../console/hostile_files/create.py")]);
    python.current_dir(folder.path());
    process::succeed(python).await;
    let snapshot = std::fs::read(folder.path().join("long-name.gz")).unwrap();

    let mut cluster = start_openbao(1).await;
    let front = with_snapshot(cluster.nodes[0].api.clone(), snapshot).await;
    cluster.advertise(&front).await;
    let entry = format!(
        "[[clusters]]\nname = \"real\"\nkind = \"openbao\"\nseeds = [{front:?}]\ntoken_file = \"DIR/token\"\n"
    );
    let program = Program::start(&entry, &[("token", &cluster.operator)]).await;
    let has_leader = |view: &serde_json::Value| view["leader"]["status"] == "agreed";
    let view = program.wait_for_view("real", "a leader", has_leader).await;

    let before = peak_kilobytes(&program);
    let change = submit(&program, json!({ "action": "snapshot" }), &view).await;
    let change = change.unwrap();
    assert!(!has_succeeded(&program, Some(change.clone())).await);
    let grown = peak_kilobytes(&program) - before;
    assert!(grown < 100_000, "{grown} kB");
    let ended = read(&program, &format!("/changes/{change}")).await;
    let outcome = ended["outcome"].as_str().unwrap();
    assert!(outcome.contains("too large"), "{outcome}");
    assert!(!outcome.contains("seal"), "{outcome}");
}
