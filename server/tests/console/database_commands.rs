//! `quorate database move`, and the commands of an installation with PostgreSQL.

use std::{fs, path::Path, process::Stdio};

use quorate_test_base::{ports, postgres::PostgresServer};
use serde_json::Value;
use tokio::process::Command;

use crate::ctl::exits_with;

struct Installation(tempfile::TempDir);

impl Installation {
    /// With SQLite.
    fn new() -> Self {
        let installation = Self(tempfile::tempdir().unwrap());
        installation.configure("");
        installation
    }

    fn path(&self, name: &str) -> std::path::PathBuf {
        self.0.path().join(name)
    }

    fn configure(&self, more: &str) {
        let data = self.path("data");
        let text = format!("[server]\nlisten = \"127.0.0.1:0\"\ndata_dir = {data:?}\n{more}");
        fs::write(self.path("quorate.toml"), text).unwrap();
    }

    fn use_database(&self, url_file: &Path) {
        self.configure(&format!("[database]\nurl_file = {url_file:?}\n"));
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
        command.args(line.split(' '));
        command.arg("--config").arg(self.path("quorate.toml"));
        command.stdin(Stdio::null()).kill_on_drop(true);
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    }

    async fn expect(&self, code: i32, line: &str, part: &str) {
        let printed = exits_with(code, self.command(line).spawn().unwrap()).await;
        assert!(printed.contains(part), "{line}: {printed}");
        assert!(!printed.contains("hunter2"), "{line}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn move_names_each_obstacle_and_then_works() {
    let site = Installation::new();
    let server = PostgresServer::shared();
    site.expect(0, "user add grace", "grace").await;
    site.expect(2, "database move", "no [database] table").await;

    let database = server.create_database();
    let url_file = site.path("url");
    let url = format!("postgres://nobody:hunter2@127.0.0.1:{}/x", server.port);
    fs::write(&url_file, url).unwrap();
    site.use_database(&url_file);
    site.expect(1, "database move --yes", "\"nobody\"").await;
    database.write_url(&url_file, server.port);
    site.expect(1, "user list", "quorate database move").await;
    site.expect(1, "check", "quorate database move").await;

    let server_lock = fs::File::create(site.path("data/quorate.lock")).unwrap();
    server_lock.lock().unwrap();
    site.expect(1, "database move --yes", "Stop it first").await;
    drop(server_lock);
    site.expect(2, "database move", "add --yes").await;
    site.expect(0, "database move --dry-run", "can start").await;

    let moved = site.command("database move --yes --json").output().await;
    let moved: Value = serde_json::from_slice(&moved.unwrap().stdout).unwrap();
    assert_eq!(moved["tables"]["accounts"], 1, "{moved}");
    site.expect(0, "user list", "grace").await;
    site.expect(0, "check", "fsync = off").await;
    site.expect(1, "database move --yes", "already uses").await;

    // As if it had been interrupted at its last step.
    let old = site.path("data/moved-to-postgresql");
    for file in ["quorate.db", "quorate-audit.db"] {
        fs::rename(old.join(file), site.path("data").join(file)).unwrap();
    }
    site.expect(0, "database move --yes", "audit.key").await;
    site.expect(0, "user list", "grace").await;

    let other = Installation::new();
    other.expect(0, "user add ada", "ada").await;
    other.use_database(&url_file);
    other
        .expect(1, "database move --yes", "already has tables")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_create_no_sqlite_while_postgresql_is_down() {
    let site = Installation::new();
    let url = format!("postgres://q:hunter2@127.0.0.1:{}/q", ports::reserve());
    fs::write(site.path("url"), url).unwrap();
    site.use_database(&site.path("url"));
    site.expect(1, "check", "cannot use PostgreSQL").await;
    for line in [
        "user list",
        "token list",
        "audit key list",
        "audit checkpoint",
    ] {
        site.expect(1, line, "`quorate check` tests the database")
            .await;
    }
    let files = fs::read_dir(site.path("data")).unwrap();
    let mut names: Vec<_> = files.map(|entry| entry.unwrap().file_name()).collect();
    names.sort();
    assert_eq!(names, ["postgresql"]);
}

#[test]
fn schedule_needs_a_storage_with_postgresql() {
    let text = "[[clusters]]\nname = \"sim\"\nkind = \"simulated\"\n\
        [[snapshots.schedules]]\nname = \"nightly\"\nclusters = [\"sim\"]\ncron = \"0 0 * * *\"\n";
    let parse = |text: &str| quorate::configuration::Configuration::parse(text, []).map(|_| ());
    parse(text).unwrap();
    let error = parse(&format!("{text}[database]\nurl_file = \"/run/url\"\n")).unwrap_err();
    assert!(error.messages[0].contains("has no storage"), "{error}");
}
