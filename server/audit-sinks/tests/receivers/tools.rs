//! Downloads the real receivers: rsyslog from Debian, and the Python package
//! `moto` with pinned versions and hashes. Both are downloaded on first use into `target/tools`. Without its
//! receiver a test fails and names what is missing.

use std::{
    fs,
    io::{BufRead as _, BufReader},
    path::PathBuf,
    process::{Child, Command, Stdio},
};

use crate::debian::{self, run, settle, tools};

const RSYSLOG: [&str; 5] = [
    "rsyslog",
    "rsyslog-gnutls",
    "libestr0",
    "libfastjson4",
    "liblognorm5",
];
const STORAGE: &str = include_str!("storage.txt");

/// A process that ends with the test.
pub struct Program(pub Child);

impl Drop for Program {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Program {
    /// Starts the program and returns the first line of its output.
    pub fn start(command: &mut Command) -> (Self, String) {
        let child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut program = Self(child);
        let out = program.0.stdout.take().unwrap();
        let mut line = String::new();
        BufReader::new(out).read_line(&mut line).unwrap();
        assert!(!line.is_empty(), "{command:?} ended before it listened");
        (program, line.trim().to_owned())
    }

    /// Asks the process to exit and waits for it.
    pub fn end(mut self) {
        let pid = self.0.id().to_string();
        let status = Command::new("kill").args(["-TERM", &pid]).status().unwrap();
        assert!(status.success());
        self.0.wait().unwrap();
    }
}

/// The folder with the unpacked rsyslog.
pub fn rsyslog() -> PathBuf {
    debian::unpacked(&RSYSLOG, "usr/sbin/rsyslogd")
}

/// The folder with the Python packages of the object storage.
pub fn storage() -> PathBuf {
    let home = tools().join("moto-5.2.5");
    if home.join("moto").is_dir() {
        return home;
    }
    let fetched = tempfile::tempdir_in(tools()).unwrap();
    let requirements = fetched.path().join("wanted.txt");
    fs::write(&requirements, STORAGE).unwrap();
    let folder = fetched.path().join("packages");
    let mut command = Command::new("python3");
    command
        .args(["-m", "pip", "install", "--quiet", "--no-deps"])
        .args(["--require-hashes", "--only-binary=:all:"])
        .args(["--disable-pip-version-check", "--target"])
        .arg(&folder)
        .arg("--requirement")
        .arg(&requirements);
    eprintln!("fetching moto by pip (24 MB, once)");
    run(&mut command);
    settle(&folder, &home)
}
