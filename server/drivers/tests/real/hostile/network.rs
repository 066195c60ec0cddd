//! A network namespace for the test, where members have addresses that are not loopback although
//! everything runs on this machine.

use std::{
    io::Read,
    net::{IpAddr, TcpListener},
    process::{Command, Stdio},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    thread,
};

/// The address of the hostile member. All of 10.99.0.0/16 is on this machine.
pub const MEMBER: &str = "10.99.0.1";

/// A member that reports its address correctly.
pub const OTHER: &str = "10.99.0.2";

/// The metadata services of cloud providers.
pub const METADATA: [&str; 3] = ["169.254.169.254", "100.100.100.200", "fd00:ec2::254"];

/// Set in the process inside the namespace.
const INSIDE: &str = "QUORATE_TEST_INSIDE_NETWORK";

/// Starts the test `name` of `module` again in its own network namespace, and runs `test` there.
pub async fn in_own_network(module: &str, name: &str, test: impl Future<Output = ()>) {
    if std::env::var_os(INSIDE).is_some() {
        test.await;
    } else {
        let (_program, module) = module.split_once("::").unwrap();
        restart_in_own_network(&format!("{module}::{name}"));
    }
}

fn restart_in_own_network(name: &str) {
    let mut setup = format!("set -e; ip link set lo up; ip addr add {MEMBER}/16 dev lo; ");
    for address in METADATA {
        let length = if address.contains(':') {
            "128 nodad"
        } else {
            "32"
        };
        setup += &format!("ip addr add {address}/{length} dev lo; ");
    }
    setup += r#"exec "$0" "$@""#;
    let program = std::env::current_exe().unwrap();
    let unshared = |namespaces: &[&str]| {
        let mut command = Command::new("unshare");
        command.args(namespaces).args(["--", "sh", "-c"]);
        command
    };
    let is_allowed = |namespaces: &[&str]| {
        let mut command = unshared(namespaces);
        let tried = command
            .arg("ip link set lo up")
            .stderr(Stdio::null())
            .status();
        tried.is_ok_and(|status| status.success())
    };
    let ways: [&[&str]; 2] = [&["--net"], &["--net", "--user", "--map-root-user"]];
    let way = ways.into_iter().find(|way| is_allowed(way));
    let way = way.expect("this test needs `ip`, and `unshare` with a network namespace");
    let mut command = unshared(way);
    command.arg(setup).arg(program);
    command
        .args(["--exact", name, "--nocapture"])
        .env(INSIDE, "1");
    let output = command.stderr(Stdio::inherit()).output().unwrap();
    let summary = String::from_utf8_lossy(&output.stdout);
    // A name that matches no test also exits with success.
    assert!(
        output.status.success() && summary.contains(" 1 passed;"),
        "{name} failed in its own network: {summary}"
    );
}

/// Counts the connections to one port of an address.
pub struct Listener {
    pub address: String,
    connections: Arc<AtomicUsize>,
}

impl Listener {
    pub fn start(address: &str, port: u16) -> Self {
        let address: IpAddr = address.parse().unwrap();
        let listener = TcpListener::bind((address, port)).unwrap();
        let connections = Arc::<AtomicUsize>::default();
        let count = Arc::clone(&connections);
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                count.fetch_add(1, Ordering::SeqCst);
                // Reads everything and never responds.
                thread::spawn(move || {
                    let mut stream = stream;
                    let _ = stream.read_to_end(&mut Vec::new());
                });
            }
        });
        Self {
            address: format!("{address} port {port}"),
            connections,
        }
    }

    pub fn connections(&self) -> usize {
        self.connections.load(Ordering::SeqCst)
    }
}

/// The peak memory of this process in MB.
pub fn peak_memory() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let kilobytes = line.unwrap().trim().split(' ').next().unwrap();
    kilobytes.parse::<u64>().unwrap() / 1024
}
