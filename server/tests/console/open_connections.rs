//! Idle connections from unauthenticated clients.

use std::{
    net::Ipv4Addr,
    time::{Duration, Instant},
};

use quorate_limits::OpenFiles;
use quorate_model::AccessRole;
use quorate_test_console::console::client;
use serde_json::json;
use tokio::{
    io::AsyncWriteExt as _,
    net::{TcpSocket, TcpStream},
};

use crate::program::{ADMIN, Program, Site};

/// Data of an idle client: nothing, half a request, and a request whose body never arrives.
const BEGINNINGS: [&str; 3] = [
    "",
    "GET / HTTP/1.1\r\nhost: here\r\n",
    "POST /sign-in HTTP/1.1\r\nhost: here\r\ncontent-length: 9\r\n\r\n",
];

/// Every second connection has its own source address, up to the 65,000 available.
async fn silent(program: &Program, number: usize) -> TcpStream {
    let [high, low] = u16::try_from(number).unwrap().to_be_bytes();
    let from = match number % 2 {
        0 => Ipv4Addr::LOCALHOST,
        _ => Ipv4Addr::new(127, 1, high, low),
    };
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind((from, 0).into()).unwrap();
    let address = program.address.strip_prefix("http://").unwrap();
    let mut stream = socket.connect(address.parse().unwrap()).await.unwrap();
    let beginning = BEGINNINGS[number % BEGINNINGS.len()];
    // A connection that was closed meanwhile accepts no data.
    let _ = stream.write_all(beginning.as_bytes()).await;
    stream
}

/// Returns how long a sign-in and a change take next to `count` idle connections.
async fn work_next_to_idle_connections(count: usize) -> Duration {
    // This raises the test's own limit, which is 1,024 after a usual login.
    let OpenFiles(allowed) = OpenFiles::allowed();
    let needed = u64::try_from(count).unwrap() + 100;
    assert!(
        allowed >= needed,
        "the hard limit of open files must be at least {needed}"
    );
    let site = Site::new("");
    let token = site.account(ADMIN, AccessRole::Admin).await;
    let program = site.start("ulimit -n 1024").await;
    let mut connections = Vec::new();
    for number in 0..count {
        connections.push(silent(&program, number).await);
    }
    let http = client();
    let began = Instant::now();
    program.sign_in(&http, ADMIN).await.unwrap();
    let signed_in = began.elapsed();
    let change = json!({ "action": "transfer", "member": "n2" });
    let answer = program.change(&http, &token, &change).await;
    assert_eq!(answer.status(), 202, "{}", answer.text().await.unwrap());
    let took = began.elapsed();
    eprintln!(
        "{} silent connections: signed in after {signed_in:?}, changed after {took:?}",
        connections.len()
    );
    // The remaining file descriptors are for databases, keys and members.
    assert!(program.open_files() < 700, "{}", program.open_files());
    assert!(
        !site.log().contains("Too many open files"),
        "{}",
        site.log()
    );
    took
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_connections_do_not_block_users() {
    work_next_to_idle_connections(1_100).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "soak"]
async fn soak_idle_connections_do_not_block_users() {
    let took = work_next_to_idle_connections(10_000).await;
    assert!(took.as_secs() < 4, "{took:?}");
}
