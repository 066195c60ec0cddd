//! The hosts of `lab/hosts.sh`. All calls block, and all commands run as the user `admin`.
//! Only [`Lab::ctl`] asks Quorate: everything else comes from the clusters themselves.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use quorate_test_base::{process, tools, wait};
use serde::Deserialize;
use serde_json::Value;
use tempfile::NamedTempFile;

/// The members of a new lab.
pub const FIRST_HOSTS: [&str; 3] = ["h1", "h2", "h3"];

/// A host is silent for longer during its reboot, so clients pause for longer if that costs the quorum.
pub const OUTAGE: Duration = Duration::from_secs(7);

const COMMAND_LIMIT: wait::Limit = wait::seconds(600);
const HEALTH_TIMEOUT: Duration = Duration::from_secs(120);

/// It is removed when it is dropped, or when the test is killed. A test has one at a time.
pub struct Lab {
    name: String,
}

impl Lab {
    /// Installs these rows of `lab/installations.sh` on [`FIRST_HOSTS`], and connects them to Quorate on `ops`.
    pub fn start(rows: &[&str]) -> Self {
        let xtask = Path::new(env!("CARGO_BIN_EXE_quorate")).with_file_name("xtask");
        let packaged = Command::new(xtask).args(["lab", "package"]).status();
        assert!(packaged.expect("run `cargo xtask` once").success());
        let name = format!("test-{}", std::process::id());
        let lab = Self { name };
        lab.control("up", rows);
        lab
    }

    /// The Debian package that a lab installs.
    pub fn package() -> PathBuf {
        let target = Path::new(env!("CARGO_BIN_EXE_quorate")).ancestors().nth(2);
        target.unwrap().join("lab/quorate.deb")
    }

    fn script(&self) -> Command {
        let mut command = process::command(tools::root().join("lab/hosts.sh"));
        command
            .env("LAB", &self.name)
            .env("LAB_OWNER", std::process::id().to_string())
            .stdin(Stdio::null());
        command
    }

    #[track_caller]
    fn control(&self, action: &str, arguments: &[&str]) {
        let status = self.script().arg(action).args(arguments).status().unwrap();
        assert!(status.success(), "hosts.sh {action} {arguments:?}");
    }

    /// Boots a fresh host with packages, certificates and settings. It replaces a host of that name.
    pub fn new_host(&self, host: &str) {
        self.control("new", &[host]);
    }

    /// Cuts the power.
    pub fn power_off(&self, host: &str) {
        self.control("off", &[host]);
    }

    /// Returns when ssh works.
    pub fn power_on(&self, host: &str) {
        self.control("on", &[host]);
    }

    /// Reboots all hosts that are on, except `ops`, at once. Returns when each has a new boot ID.
    pub fn reboot_all(&self) {
        self.control("reboot", &[]);
    }

    /// From now on, the host's members run on for this long after a shutdown has begun.
    pub fn slow_shutdown(&self, host: &str, seconds: u32) {
        self.control("slow", &[&seconds.to_string(), host]);
    }

    /// Starts a line of shell, without a terminal.
    pub fn spawn(&self, host: &str, line: &str) -> Running<'_> {
        let [stdout, stderr] = [(); 2].map(|()| NamedTempFile::new().unwrap());
        let mut command = self.script();
        command
            // sshd gives the shell a process group of its own.
            .args(["ssh", host, &format!("echo $$; {line}")])
            .stdout(stdout.reopen().unwrap())
            .stderr(stderr.reopen().unwrap());
        Running {
            lab: self,
            host: host.to_owned(),
            line: line.to_owned(),
            ssh: process::spawn(command),
            stdout,
            stderr,
        }
    }

    /// Runs a line of shell to its end.
    pub fn run(&self, host: &str, line: &str) -> Ended {
        self.spawn(host, line).wait()
    }

    /// Runs `quorate ctl` on `ops`. The shell splits the arguments.
    pub fn ctl(&self, arguments: &str) -> Ended {
        self.run("ops", &format!("quorate ctl {arguments}"))
    }

    /// Copies a file to the home folder on `ops`.
    pub fn upload(&self, file: &Path, name: &str) {
        let mut copy = self.script();
        copy.args(["ssh", "ops", &format!("cat >{name}")]);
        assert!(
            copy.stdin(fs::File::open(file).unwrap())
                .status()
                .unwrap()
                .success()
        );
    }

    /// Runs a command on a terminal of `ops`, where a person enters unseal keys and the file `password`.
    pub fn on_terminal(&self, command: &str) -> Ended {
        self.upload(
            &tools::root().join("server/tests/full/hosts/terminal.py"),
            "terminal.py",
        );
        self.run("ops", &format!("python3 terminal.py {command}"))
    }

    /// Adds the schedule `yearly`, with these further lines of TOML.
    pub fn add_schedule(&self, settings: &str) {
        let configure = format!(
            r#"echo '
[[snapshots.schedules]]
name = "yearly"
cron = "0 3 1 7 *"
storage = ["backups"]
keep = {{ last = 4 }}
{settings}' | sudo tee -a /etc/quorate/quorate.toml && sudo quorate reload"#
        );
        self.run("ops", &configure).success();
    }

    fn client(&self, arguments: &str) -> Running<'_> {
        self.spawn("ops", &format!("lab-client {arguments}"))
    }

    /// A person who unseals each sealed member within seconds, until the result is dropped.
    pub fn keep_unsealing(&self) -> Running<'_> {
        self.client("keep-unsealing")
    }

    /// Writes through the first host that accepts it.
    pub fn put(&self, cluster: &str, key: &str, value: &str) {
        let put = self.client(&format!("put {cluster} '{key}' '{value}'"));
        put.wait().success();
    }

    /// Reads through the first host that has a quorum.
    pub fn get(&self, cluster: &str, key: &str) -> Option<String> {
        let get = self.client(&format!("get {cluster} '{key}'"));
        serde_json::from_str(&get.wait().success()).unwrap()
    }

    /// Starts a client that writes four keys a second. Returns after its first write.
    pub fn start_writer(&self, cluster: &str) -> Writer<'_> {
        let mut client = self.client(&format!("write {cluster}"));
        client.wait_for("written-");
        Writer { client }
    }

    /// The body of each request to the webhook so far.
    pub fn notifications(&self) -> Vec<Value> {
        let log = self.run("ops", "cat notifications").success();
        log.lines().map(|line| line.parse().unwrap()).collect()
    }

    /// Waits until exactly these hosts are the members, all with a vote, one cluster ID, one leader and
    /// all `keys`.
    #[track_caller]
    pub fn assert_healthy(&self, cluster: &str, hosts: &[&str], keys: &[String]) {
        let end = Instant::now() + HEALTH_TIMEOUT;
        while let Err(problem) = self.check_health(cluster, hosts, keys) {
            assert!(Instant::now() < end, "{cluster} is not healthy: {problem}");
            thread::sleep(Duration::from_secs(1));
        }
    }

    fn check_health(&self, cluster: &str, hosts: &[&str], keys: &[String]) -> Result<(), String> {
        let status = self
            .client(&format!("status {cluster} {}", hosts.join(" ")))
            .wait();
        let reports: Vec<Report> =
            serde_json::from_str(&status.stdout).map_err(|_| status.stderr)?;
        let mut voters: Vec<_> = hosts
            .iter()
            .map(|host| ((*host).to_owned(), true))
            .collect();
        voters.sort();
        let leaders: Vec<_> = reports.iter().filter(|report| report.is_leader).collect();
        let [leader] = leaders[..] else {
            return Err(format!("{} leaders", leaders.len()));
        };
        for (host, report) in hosts.iter().zip(&reports) {
            if report.members != voters {
                return Err(format!("{host} has the members {:?}", report.members));
            }
            if report.cluster_id != leader.cluster_id {
                return Err(format!("{host} has another cluster ID than the leader"));
            }
            if report.leader != leader.leader {
                return Err(format!("{host} follows `{}`", report.leader));
            }
            if let Some(key) = keys.iter().find(|key| !report.keys.contains(key)) {
                return Err(format!("{host} has lost the key {key}"));
            }
        }
        Ok(())
    }
}

impl Drop for Lab {
    fn drop(&mut self) {
        if thread::panicking() {
            let _ = self.script().arg("logs").status();
            let _ = self.script().arg("down").status();
        } else {
            self.control("down", &[]);
        }
    }
}

/// What one member reports.
#[derive(Deserialize)]
struct Report {
    cluster_id: String,
    leader: String,
    is_leader: bool,
    /// The host of each member, sorted, and whether it has a vote.
    members: Vec<(String, bool)>,
    keys: Vec<String>,
}

/// A command on a host. Dropping it kills it.
#[must_use]
pub struct Running<'a> {
    lab: &'a Lab,
    host: String,
    line: String,
    ssh: Child,
    /// Its first line is the process group on the host.
    stdout: NamedTempFile,
    stderr: NamedTempFile,
}

impl Running<'_> {
    fn stdout(&self) -> String {
        let text = read(&self.stdout);
        text.split_once('\n').unwrap_or_default().1.to_owned()
    }

    /// Its stdout so far, followed by its stderr.
    pub fn output(&self) -> String {
        self.stdout() + &read(&self.stderr)
    }

    /// Whether it has ended, or its connection has.
    pub fn has_ended(&mut self) -> bool {
        self.ssh.try_wait().unwrap().is_some()
    }

    /// Waits until it has printed this text.
    #[track_caller]
    pub fn wait_for(&mut self, text: &str) {
        wait::blocking_until(text, COMMAND_LIMIT, || {
            self.has_ended() || self.output().contains(text)
        });
        assert!(self.output().contains(text), "it ended without `{text}`");
    }

    /// Waits until it ends.
    pub fn wait(mut self) -> Ended {
        wait::blocking_until(&self.line.clone(), COMMAND_LIMIT, || self.has_ended());
        Ended {
            code: self.ssh.wait().unwrap().code(),
            stdout: self.stdout(),
            stderr: read(&self.stderr),
        }
    }

    /// Sends SIGKILL to its process group on the host, and waits for its end.
    pub fn kill(&mut self) {
        wait::blocking_until("the command starts", wait::DEFAULT, || {
            self.has_ended() || read(&self.stdout).contains('\n')
        });
        if !self.has_ended() {
            let kill = format!(
                "sudo kill -KILL -- -{}",
                read(&self.stdout).lines().next().unwrap()
            );
            // That fails if the command has just ended.
            let _ = self.lab.run(&self.host, &kill);
            wait::blocking_until("the killed command ends", wait::DEFAULT, || {
                self.has_ended()
            });
        }
    }
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        if thread::panicking() {
            let output = self.output();
            let lines: Vec<&str> = output.lines().collect();
            let last = lines[lines.len().saturating_sub(60)..].join("\n");
            eprintln!("{}$ {}\n{last}", self.host, self.line);
        } else {
            self.kill();
        }
    }
}

fn read(file: &NamedTempFile) -> String {
    String::from_utf8_lossy(&fs::read(file).unwrap()).into_owned()
}

/// The result of a command.
#[derive(Debug)]
#[must_use]
pub struct Ended {
    /// 255 if it was killed, or ssh failed.
    pub code: Option<i32>,
    pub stdout: String,
    pub stderr: String,
}

impl Ended {
    /// Asserts that it succeeded, and returns its stdout.
    #[track_caller]
    pub fn success(self) -> String {
        assert_eq!(self.code, Some(0), "{}{}", self.stdout, self.stderr);
        self.stdout
    }
}

/// A client that writes new keys.
pub struct Writer<'a> {
    client: Running<'a>,
}

/// What a cluster has acknowledged to a [`Writer`].
pub struct Written {
    pub keys: Vec<String>,
    /// Between two acknowledgements.
    pub longest_gap: Duration,
}

impl Writer<'_> {
    /// Waits for one more write first, so that an outage at the end counts too.
    pub fn stop(mut self) -> Written {
        let before = self.client.stdout().len();
        wait::blocking_until("a last write", wait::within(HEALTH_TIMEOUT), || {
            self.client.stdout().len() > before
        });
        self.client.kill();
        let parse = |line: &str| {
            let (key, seconds) = line.split_once(' ').unwrap();
            (
                key.to_owned(),
                Duration::from_secs_f64(seconds.parse().unwrap()),
            )
        };
        let (keys, times): (Vec<_>, Vec<_>) = self.client.stdout().lines().map(parse).unzip();
        let longest_gap = times
            .windows(2)
            .map(|pair| pair[1] - pair[0])
            .max()
            .unwrap();
        Written { keys, longest_gap }
    }
}
