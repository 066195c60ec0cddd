//! A real PostgreSQL server on loopback, and installations that use it.

use std::{
    env,
    fs::{self, OpenOptions},
    io::Write as _,
    os::unix::{fs::OpenOptionsExt as _, process::CommandExt as _},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    sync::OnceLock,
};

use crate::{ports, tools};

/// With the value `postgresql`, the fixtures of Quorate use PostgreSQL instead of SQLite.
pub const DATABASE_VARIABLE: &str = "QUORATE_TEST_DATABASE";
/// PostgreSQL refuses to run as root.
const NOBODY: u32 = 65_534;
/// It owns its databases, and has no other rights.
const OWNER: &str = "quorate";
/// No test cuts the power.
const SETTINGS: &str = "listen_addresses = '127.0.0.1'
unix_socket_directories = ''
fsync = off
shared_buffers = 16MB
autovacuum = off
jit = off
";

/// Whether this run of the tests is the one on PostgreSQL.
pub fn is_selected() -> bool {
    env::var(DATABASE_VARIABLE).is_ok_and(|database| database == "postgresql")
}

/// In the run on PostgreSQL, gives the data directory a database of its own unless it has one.
pub fn attach_if_selected(directory: &Path) {
    if is_selected() && !quorate_database::Postgres::pointer(directory).exists() {
        quorate_database::private_directory(directory).unwrap();
        let url_file = PostgresServer::shared().create_database().url_file;
        let postgres = quorate_database::Postgres::new(&url_file);
        postgres.attach(directory).unwrap();
    }
}

/// It ends with the process of the test.
pub struct PostgresServer {
    folder: PathBuf,
    pub port: u16,
    /// Stops the server and removes its folder when its input ends.
    guard: Child,
}

pub struct TestDatabase {
    pub name: String,
    pub url_file: PathBuf,
}

impl PostgresServer {
    /// One for the whole process.
    pub fn shared() -> &'static Self {
        static SERVER: OnceLock<PostgresServer> = OnceLock::new();
        SERVER.get_or_init(Self::new)
    }

    #[expect(clippy::new_without_default, reason = "it starts a program")]
    pub fn new() -> Self {
        let server = Self::unstarted();
        server.initialize();
        server.start();
        server.sql("postgres", &format!("CREATE ROLE {OWNER} LOGIN"));
        server
    }

    /// Without data.
    fn unstarted() -> Self {
        let folder = tempfile::Builder::new()
            .prefix("quorate-postgres-")
            .tempdir();
        let folder = folder.unwrap().keep();
        if is_root() {
            std::os::unix::fs::chown(&folder, Some(NOBODY), Some(NOBODY)).unwrap();
        }
        let script = r#"read -r _; "$0" stop --pgdata "$1/data" --mode immediate; rm -rf "$1""#;
        let mut guard = as_owner(Path::new("/bin/sh"));
        guard
            .args(["-c", script])
            .arg(program("pg_ctl"))
            .arg(&folder);
        guard
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        Self {
            guard: guard.process_group(0).spawn().unwrap(),
            port: ports::reserve(),
            folder,
        }
    }

    fn data(&self) -> PathBuf {
        self.folder.join("data")
    }

    /// Copies the result of an earlier `initdb` if there is one, which is ten times as fast.
    fn initialize(&self) {
        let version = output(Command::new(program("postgres")).arg("--version"));
        let version: String = version.chars().filter(char::is_ascii_digit).collect();
        let template = tools::path("").join(format!("postgres-template-{version}"));
        if template.exists() {
            output(Command::new("cp").arg("-a").arg(template).arg(self.data()));
            return;
        }
        let options = [
            "--no-sync",
            "--auth=trust",
            "--username=postgres",
            "--encoding=UTF8",
            "--locale=C.UTF-8",
        ];
        output(as_owner(&program("initdb")).args(options).arg(self.data()));
        self.configure(SETTINGS);
        let part = tempfile::tempdir_in(tools::path("")).unwrap();
        output(
            Command::new("cp")
                .arg("-a")
                .arg(self.data())
                .arg(part.path()),
        );
        let _another_test_was_first = fs::rename(part.path().join("data"), template);
    }

    /// Adds lines to its configuration, for the next start.
    pub fn configure(&self, lines: &str) {
        let file = OpenOptions::new()
            .append(true)
            .open(self.data().join("postgresql.conf"));
        writeln!(file.unwrap(), "{lines}").unwrap();
    }

    /// Writes a private file into its data directory, for example `pg_hba.conf` or `server.key`.
    pub fn write_file(&self, name: &str, content: &str) {
        let file = self.data().join(name);
        quorate_database::replace_file(&file, content.as_bytes()).unwrap();
        if is_root() {
            std::os::unix::fs::chown(&file, Some(NOBODY), Some(NOBODY)).unwrap();
        }
    }

    pub fn start(&self) {
        let log = self.folder.join("log");
        let port = format!("-p {}", self.port);
        output(
            self.pg_ctl("start")
                .arg("--log")
                .arg(log)
                .args(["-o", &port]),
        );
    }

    /// `mode` is `fast`, or `immediate` for a crash.
    pub fn stop(&self, mode: &str) {
        output(self.pg_ctl("stop").args(["--mode", mode]));
    }

    fn pg_ctl(&self, action: &str) -> Command {
        let mut command = as_owner(&program("pg_ctl"));
        command
            .args([action, "--wait", "--pgdata"])
            .arg(self.data());
        command
    }

    /// A running replica of this server.
    #[must_use]
    pub fn replica(&self) -> Self {
        let replica = Self::unstarted();
        let options = [
            "--write-recovery-conf",
            "--checkpoint=fast",
            "--no-sync",
            "--pgdata",
        ];
        output(
            self.client("pg_basebackup")
                .args(options)
                .arg(replica.data()),
        );
        replica.start();
        replica
    }

    pub fn promote(&self) {
        output(&mut self.pg_ctl("promote"));
    }

    /// A client program of PostgreSQL that connects to this server as its administrator.
    pub fn client(&self, name: &str) -> Command {
        let mut command = as_owner(&program(name));
        command.args([
            "--host=127.0.0.1",
            "--username=postgres",
            &format!("--port={}", self.port),
        ]);
        command
    }

    /// Runs SQL as the administrator, and returns the rows as lines.
    pub fn sql(&self, database: &str, sql: &str) -> String {
        let options = [
            "--no-psqlrc",
            "--tuples-only",
            "--no-align",
            "--quiet",
            "--set=ON_ERROR_STOP=1",
        ];
        output(
            self.client("psql")
                .args(options)
                .args(["--command", sql, database]),
        )
    }

    pub fn create_database(&self) -> TestDatabase {
        let name = format!("quorate_{:08x}", rand::random::<u32>());
        self.sql("postgres", &format!("CREATE DATABASE {name} OWNER {OWNER}"));
        let database = TestDatabase {
            url_file: self.folder.join(format!("{name}.url")),
            name,
        };
        database.write_url(&database.url_file, self.port);
        database
    }

    pub fn log(&self) -> String {
        fs::read_to_string(self.folder.join("log")).unwrap_or_default()
    }
}

impl TestDatabase {
    /// Writes its URL with another port, for example that of a relay.
    pub fn write_url(&self, file: &Path, port: u16) {
        let mut options = OpenOptions::new();
        let file = options
            .create(true)
            .write(true)
            .truncate(true)
            .mode(0o600)
            .open(file);
        writeln!(
            file.unwrap(),
            "postgres://{OWNER}@127.0.0.1:{port}/{}",
            self.name
        )
        .unwrap();
    }
}

impl Drop for PostgresServer {
    fn drop(&mut self) {
        // Waiting closes its input.
        let _ = self.guard.wait();
    }
}

/// Debian has the programs of the server in a folder for each version, and not on the `PATH`.
fn program(name: &str) -> PathBuf {
    let versions = fs::read_dir("/usr/lib/postgresql")
        .into_iter()
        .flatten()
        .flatten();
    let folders = versions.map(|version| version.path().join("bin"));
    let newest = folders
        .filter(|folder| folder.join("initdb").exists())
        .max();
    let on_path =
        || env::split_paths(&env::var_os("PATH")?).find(|folder| folder.join("initdb").exists());
    let folder = newest.or_else(on_path);
    folder
        .expect("PostgreSQL is not installed: run `cargo xtask tools`")
        .join(name)
}

fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

fn as_owner(program: &Path) -> Command {
    let mut command = Command::new(program);
    command.current_dir("/").stdin(Stdio::null());
    if is_root() {
        command.uid(NOBODY).gid(NOBODY).env("HOME", "/nonexistent");
    }
    command
}

/// Panics if the command fails.
pub fn output(command: &mut Command) -> String {
    let output = command.output().unwrap();
    let [printed, errors] =
        [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    assert!(output.status.success(), "{command:?}: {printed}{errors}");
    printed.trim_end().to_owned()
}
