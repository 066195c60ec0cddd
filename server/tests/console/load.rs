//! A viewer, and then 1,000 addresses without an account, send as many requests as they can. Meanwhile an
//! administrator signs in and changes a cluster.
//!
//! The limits are those of the release build, which `cargo xtask test` names in `QUORATE_TEST_PROGRAM`. The code of
//! the test build alone takes half of the memory limit.

use std::{
    net::Ipv4Addr,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use quorate_control::Control;
use quorate_model::{AccessRole, audit::Filter};
use reqwest::Client;
use serde_json::json;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpSocket,
    runtime::Runtime,
};

use crate::program::{ADMIN, Program, Site};

const SHORT: Duration = Duration::from_secs(5);
const LONG: Duration = Duration::from_secs(60);
/// A round lasts until the attackers got more than this many responses. On a busy machine, they start late.
const MIN_ANSWERS: u64 = 100;
const ADDRESSES: u32 = 1_000;
const MAX_MEMORY: u64 = 200 * 1024 * 1024;
const MAX_AUDIT: u64 = 1024 * 1024;
const WRONG: &str = "name=admin-1&password=wrong-wrong-wrong";

/// Requests without authentication: `METHOD PATH`, more headers and a body.
const ANONYMOUS: [(&str, &str, &str); 12] = [
    ("GET /readyz", "", ""),
    ("GET /metrics", "accept-encoding: br\r\n", ""),
    (
        "GET /sign-in",
        "accept: text/html\r\naccept-encoding: br\r\n",
        "",
    ),
    ("POST /sign-in", "sec-fetch-site: same-origin\r\n", WRONG),
    (
        "GET /clusters/sim",
        "accept: text/html\r\ncookie: quorate=AAAAAAAAAAAAAAAAAAAAAA\r\n",
        "",
    ),
    (
        "GET /api/v1/clusters",
        "authorization: Bearer qt_wrong\r\n",
        "",
    ),
    ("GET /sign-in/link/wrong", "", ""),
    ("GET /events?page=fleet", "", ""),
    (
        "POST /api/ui/submit",
        "sec-fetch-site: cross-site\r\n",
        "{}",
    ),
    ("POST /back-channel-logout", "", "logout_token=x"),
    ("GET /sign-in/oidc", "", ""),
    ("GET /nowhere", "accept-encoding: x-gzip\r\n", ""),
];

/// Requests with a viewer's token.
const VIEWER: [(&str, &str); 4] = [
    (
        "POST /api/v1/clusters/sim/changes",
        r#"{"action":"remove","member":"n2","revision":"1","reason":"x"}"#,
    ),
    ("GET /api/v1/audit", ""),
    ("GET /api/v1/clusters/sim", ""),
    ("POST /api/v1/audit/exports", r#"{"format":"jsonl"}"#),
];

/// A runtime with low-priority threads: real attackers have their own processors.
fn attackers() -> Runtime {
    tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .on_thread_start(|| {
            let _ = rustix::process::setpriority_process(None, 15);
        })
        .enable_all()
        .build()
        .unwrap()
}

/// Sends `requests` over one connection from `address` in a loop; counts the responses.
async fn send(console: String, address: Ipv4Addr, requests: Vec<u8>, answers: Arc<AtomicU64>) {
    loop {
        let attempt = async {
            let socket = TcpSocket::new_v4()?;
            socket.bind((address, 0).into())?;
            let mut stream = socket.connect(console.parse().unwrap()).await?;
            stream.write_all(&requests).await?;
            let mut response = Vec::new();
            stream.read_to_end(&mut response).await?;
            std::io::Result::Ok(response)
        };
        let Ok(response) = attempt.await else {
            tokio::time::sleep(Duration::from_millis(10)).await;
            continue;
        };
        let answered = response
            .windows(9)
            .filter(|part| *part == b"HTTP/1.1 ")
            .count();
        answers.fetch_add(answered.try_into().unwrap(), Ordering::Relaxed);
    }
}

fn request(line: &str, headers: &str, body: &str) -> String {
    let kind = if body.starts_with('{') {
        "application/json"
    } else {
        "application/x-www-form-urlencoded"
    };
    format!(
        "{line} HTTP/1.1\r\nhost: 127.0.0.1\r\n{headers}content-type: {kind}\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    )
}

/// All requests, the last of which closes the connection; each address starts with another one.
fn anonymous(first: u32) -> Vec<u8> {
    let mut all = ANONYMOUS;
    all.rotate_left(usize::try_from(first).unwrap() % ANONYMOUS.len());
    let mut text: String = all
        .iter()
        .map(|(line, headers, body)| request(line, headers, body))
        .collect();
    text += &request("GET /healthz", "connection: close\r\n", "");
    text.into_bytes()
}

fn viewer(token: &str) -> Vec<u8> {
    let headers = format!("authorization: Bearer {token}\r\n");
    let mut text: String = VIEWER
        .iter()
        .map(|(line, body)| request(line, &headers, body))
        .collect();
    text += &request("GET /healthz", "connection: close\r\n", "");
    text.into_bytes()
}

/// The slowest times and largest figures.
#[derive(Debug, Default)]
struct Worst {
    sign_in: Duration,
    change: Duration,
    memory_mb: u64,
    answers: u64,
    failures: Vec<String>,
}

/// Works as an administrator with `http`, whose browser is known: a new one may have to try again
/// while others guess passwords.
async fn administrate(
    program: &Program,
    http: &Client,
    token: &str,
    goes_on: impl Fn() -> bool,
) -> Worst {
    let mut worst = Worst::default();
    let mut leaders = ["n2", "n1"].into_iter().cycle();
    while goes_on() {
        let start = Instant::now();
        if let Err(why) = program.sign_in(http, ADMIN).await {
            worst.failures.push(format!("sign-in: {why}"));
        }
        worst.sign_in = worst.sign_in.max(start.elapsed());
        let start = Instant::now();
        let change = json!({ "action": "transfer", "member": leaders.next().unwrap() });
        let answer = program.change(http, token, &change).await;
        if answer.status() != 202 {
            let text = answer.text().await.unwrap_or_default();
            worst.failures.push(format!("change: {text}"));
        }
        worst.change = worst.change.max(start.elapsed());
        worst.memory_mb = worst.memory_mb.max(program.memory() / (1024 * 1024));
        tokio::time::sleep(Duration::from_secs(2)).await;
    }
    worst
}

/// Number and total size of all exported entries.
async fn audit_log(site: &Site) -> (u64, u64) {
    let control = Control::offline(site.data()).await.unwrap();
    let actor = control.access.command_line_operator();
    let mut last = 0;
    let mut bytes = 0;
    loop {
        let page = control
            .audit_log
            .entries(&actor, &Filter::default(), last, 1_000)
            .await
            .unwrap();
        for entry in &page.items {
            last = entry.seq;
            bytes += u64::try_from(serde_json::to_string(entry).unwrap().len()).unwrap();
        }
        if page.next.is_none() {
            return (last, bytes);
        }
    }
}

/// One round of `senders`, each with an address and its requests.
async fn round(
    name: &str,
    time: Duration,
    senders: impl Fn(&str) -> Vec<(Ipv4Addr, Vec<u8>)>,
) -> Worst {
    let site = Site::new("");
    let admin = site.account(ADMIN, AccessRole::Admin).await;
    let token = site.account("viewer-1", AccessRole::Viewer).await;
    let program = site.start("true").await;
    let http = program.known_browser(ADMIN).await;
    let before = audit_log(&site).await;
    let attackers = attackers();
    let answers = Arc::new(AtomicU64::new(0));
    let console = program.address.strip_prefix("http://").unwrap();
    for (address, requests) in senders(&token) {
        attackers.spawn(send(
            console.to_owned(),
            address,
            requests,
            Arc::clone(&answers),
        ));
    }
    let began = Instant::now();
    let goes_on = || {
        let is_attacked = answers.load(Ordering::Relaxed) > MIN_ANSWERS;
        began.elapsed() < if is_attacked { time } else { time + LONG }
    };
    let mut worst = administrate(&program, &http, &admin, goes_on).await;
    attackers.shutdown_background();
    worst.answers = answers.load(Ordering::Relaxed);
    drop(program);
    let after = audit_log(&site).await;
    let entries = after.0 - before.0;
    let bytes = after.1 - before.1;
    eprintln!("{name}: {worst:?}; {entries} audit entries, {bytes} bytes");
    assert_eq!(worst.failures, [""; 0]);
    assert!(worst.answers > MIN_ANSWERS, "nothing was attacked");
    assert!(worst.memory_mb < MAX_MEMORY / (1024 * 1024), "{worst:?}");
    assert!(bytes < MAX_AUDIT, "{bytes} bytes in {entries} entries");
    worst
}

/// Only the long rounds check durations, because other tests run next to the short ones.
fn assert_in_time(worst: &Worst) {
    let most = Duration::from_secs(2);
    assert!(worst.sign_in < most && worst.change < most, "{worst:?}");
}

async fn flood_as_viewer(time: Duration) -> Worst {
    let viewer = |token: &str| vec![(Ipv4Addr::new(127, 3, 0, 1), viewer(token)); 50];
    round("one viewer", time, viewer).await
}

async fn flood_anonymously(time: Duration) -> Worst {
    let strangers = |_: &str| {
        let network = u32::from(Ipv4Addr::new(127, 2, 0, 1));
        let addresses = (0..ADDRESSES).map(|number| Ipv4Addr::from(network + number));
        addresses.zip((0..).map(anonymous)).collect()
    };
    round("1,000 addresses", time, strangers).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "soak"]
async fn soak_admin_can_work_while_viewer_floods() {
    assert_in_time(&flood_as_viewer(LONG).await);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "soak"]
async fn soak_admin_can_work_while_anonymous_clients_flood() {
    assert_in_time(&flood_anonymously(LONG).await);
}

mod full {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn admin_can_work_while_viewer_floods() {
        flood_as_viewer(SHORT).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn admin_can_work_while_anonymous_clients_flood() {
        flood_anonymously(SHORT).await;
    }
}
