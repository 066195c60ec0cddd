//! A network namespace for a test, where members have addresses that are not loopback although
//! everything runs on this machine.

use std::{
    path::Path,
    process::{Command, Stdio},
};

use quorate_test_base::{process::Process, wait};

/// The address of a member. All of 10.99.0.0/16 is on this machine.
pub const MEMBER: &str = "10.99.0.1";

/// The address of another member.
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

/// A network namespace with its own loopback device. Only for a test that runs [`in_own_network`].
pub struct Machine {
    /// Its address on the bridge that connects all machines and the test.
    pub host: String,
    /// Keeps the namespace alive.
    holder: Process,
}

impl Machine {
    /// Creates the machine with this number, from 1 to 253.
    pub async fn create(number: u8) -> Self {
        let mut holder = Process::new(Path::new("unshare"), "/dev/null".into());
        holder.start_with(|command| command.env("PATH", path()).args(["--net", "sleep", "1000"]));
        let pid = holder.pid().unwrap();
        let namespace = |process: &str| std::fs::read_link(format!("/proc/{process}/ns/net")).ok();
        let has_own = async || namespace(&pid.to_string()) != namespace("self");
        wait::for_value("the namespace", 60, || has_own(), |exists| *exists).await;
        let host = format!("10.98.0.{number}");
        let script = format!(
            "set -e
            if ! ip link show machines; then
                ip link add machines type bridge
                ip addr add 10.98.0.254/24 dev machines
                ip link set machines up
            fi
            ip link add port{number} type veth peer name eth0 netns {pid}
            ip link set port{number} master machines up
            nsenter --net --target {pid} sh -ec \\
                'ip link set lo up; ip addr add {host}/24 dev eth0; ip link set eth0 up'"
        );
        let output = Command::new("sh").args(["-c", &script]).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        Self { host, holder }
    }

    /// Starts a shell command on this machine.
    pub fn start(&self, command: &str, log: &Path) -> Process {
        let target = format!("--target={}", self.holder.pid().unwrap());
        let mut process = Process::new(Path::new("nsenter"), log.to_owned());
        let arguments = ["--net", &target, "sh", "-c", command];
        process.start_with(|command| command.env("PATH", path()).args(arguments));
        process
    }
}

fn path() -> std::ffi::OsString {
    std::env::var_os("PATH").unwrap_or_default()
}
