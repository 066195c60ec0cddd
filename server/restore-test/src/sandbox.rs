//! Runs one program at a time in a private folder. With bubblewrap, the program has no network, and no files of
//! this machine except itself and the system's libraries. It is reached by a Unix socket in the folder.

use std::{
    env,
    fs::{self, File},
    io::{self, Read as _, Seek as _, SeekFrom, Write as _},
    os::unix::{fs::FileTypeExt as _, net::UnixDatagram},
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use quorate_limits::FILE_BYTES;
use quorate_model::RestoreFailure;
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::{
    io::AsyncWriteExt as _,
    process::{Child, Command},
    time::{Instant, sleep},
};

use super::RestoreError;

/// The name of the snapshot in the program's working directory.
pub(super) const SNAPSHOT: &str = "snapshot";
/// Where an isolated program finds its key. The file is only in memory.
pub(super) const KEY_FILE: &str = "/.restore-test/key";
/// These two are where no audit device has its file.
const PROGRAM: &str = "/.restore-test/program";
const WORK: &str = "/.restore-test/work";
const SYSLOG: &str = "syslog.sock";
const LIBRARIES: [&str; 4] = ["/usr/lib", "/usr/lib64", "/lib", "/lib64"];

/// For each step, in addition to a second for each megabyte.
const TIMEOUT: Duration = Duration::from_secs(120);
const STOP_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How much of a line of the program's output is quoted, in characters.
const QUOTED: usize = 300;

pub struct Sandbox {
    /// The working directory of the program, and all that it shares with this process. The program may put a
    /// link at any name in it, so this process follows none.
    work: PathBuf,
    /// The name of the program's socket.
    socket: Option<&'static str>,
    /// The output of the last program.
    log: PathBuf,
    /// The path of `bwrap`, or why there is no isolation.
    isolation: Result<PathBuf, String>,
    timeout: Duration,
    child: Option<Child>,
    /// An audit device for syslog cannot be set up unless something listens at `/dev/log`.
    _syslog: UnixDatagram,
}

impl Sandbox {
    /// `folder` is empty, absolute and private. The caller deletes it after [`Self::stop`].
    ///
    /// # Errors
    /// If nothing can be created in it, or its path is too long for a socket.
    pub fn new(folder: &Path) -> io::Result<Self> {
        let work = folder.join("work");
        fs::create_dir(&work)?;
        let bwrap = find(Path::new("bwrap"));
        Ok(Self {
            _syslog: UnixDatagram::bind(work.join(SYSLOG))?,
            work,
            socket: None,
            log: folder.join("log"),
            isolation: bwrap.ok_or_else(|| "bubblewrap (bwrap) is not installed".to_owned()),
            timeout: TIMEOUT,
            child: None,
        })
    }

    /// Where the caller puts the snapshot.
    #[must_use]
    pub fn snapshot_file(&self) -> PathBuf {
        self.file(SNAPSHOT)
    }

    pub(super) fn create_folder(&self, name: &str) -> io::Result<()> {
        fs::create_dir_all(self.file(name))
    }

    /// Replaces whatever has this name.
    pub(super) fn write(&self, name: &str, content: &str) -> io::Result<()> {
        let _may_be_missing = fs::remove_file(self.file(name));
        File::create_new(self.file(name))?.write_all(content.as_bytes())
    }

    fn file(&self, name: &str) -> PathBuf {
        self.work.join(name)
    }

    pub(super) fn allow_time_for(&mut self, bytes: u64) {
        self.timeout = TIMEOUT + Duration::from_micros(bytes);
    }

    pub(super) fn why_not_isolated(&self) -> Option<&str> {
        self.isolation.as_ref().err().map(String::as_str)
    }

    /// The first run, which returns the program's output. It gives up the isolation if the program runs only
    /// without it.
    pub(super) async fn try_out(
        &mut self,
        program: &Path,
        argument: &str,
    ) -> Result<String, RestoreError> {
        let first = self.run(program, &[argument]).await;
        if first.is_ok() || self.isolation.is_err() {
            return first;
        }
        let problem = self.last_problem();
        self.isolation = Err(format!("it does not run in bubblewrap ({problem})"));
        self.run(program, &[argument]).await
    }

    /// Runs a program that must succeed, and returns its output.
    pub(super) async fn run(
        &mut self,
        program: &Path,
        arguments: &[&str],
    ) -> Result<String, RestoreError> {
        self.start(program, arguments, None).await?;
        let ended = match &mut self.child {
            Some(child) => tokio::time::timeout(self.timeout, child.wait()).await.ok(),
            None => None,
        };
        let how = match ended.transpose()? {
            Some(status) if status.success() => return Ok(self.output()),
            Some(_) => "failed",
            None => "did not end in time",
        };
        Err(RestoreError::not_loaded(format!(
            "{} {how}: {}.",
            program.display(),
            self.last_problem()
        )))
    }

    /// Stops the previous program, and starts this one without the environment of this process.
    pub(super) async fn start(
        &mut self,
        program: &Path,
        arguments: &[&str],
        key: Option<&[u8]>,
    ) -> Result<(), RestoreError> {
        self.stop().await;
        let name = program.display();
        let program = find(program).ok_or_else(|| {
            RestoreError::not_loaded(format!("Cannot find the program {name}. Install it."))
        })?;
        let (mut command, work) = match &self.isolation {
            Ok(bwrap) => (self.isolated(bwrap, &program, key), Path::new(WORK)),
            Err(why) if key.is_some() => return Err(not_isolated(why)),
            Err(_) => (Command::new(&program), self.work.as_path()),
        };
        let log = File::create(&self.log)?;
        // Every process of the program inherits the lock, so it is free again when the last one has ended.
        log.lock()?;
        command.args(arguments).current_dir(&self.work);
        command.env_clear().env("HOME", work).env("TMPDIR", work);
        command.stdout(log.try_clone()?).stderr(log);
        command.stdin(Stdio::piped()).process_group(0);
        let child = command.kill_on_drop(true).spawn();
        let child = child
            .map_err(|error| RestoreError::not_loaded(format!("Cannot start {name}: {error}.")))?;
        if let Some((mut input, key)) = self.child.insert(child).stdin.take().zip(key) {
            // This fails only if the program has ended, and its output has the reason.
            let _ = input.write_all(key).await;
        }
        Ok(())
    }

    /// The root directory is empty, private and writable, so each audit device can create its file there.
    fn isolated(&self, bwrap: &Path, program: &Path, key: Option<&[u8]>) -> Command {
        let mut command = Command::new(bwrap);
        command.args(["--unshare-all", "--unshare-user", "--die-with-parent"]);
        // An audit device creates missing folders with the mode of its file, 0600, and could not enter them. The
        // capability applies only to the user's own files.
        command.args(["--cap-drop", "ALL", "--cap-add", "CAP_DAC_OVERRIDE"]);
        for folder in LIBRARIES {
            command.args(["--ro-bind-try", folder, folder]);
        }
        // Without the rest of /dev and /proc, an audit path such as /dev/stdout is an ordinary file too.
        for device in ["/dev/null", "/dev/urandom"] {
            command.args(["--dev-bind", device, device]);
        }
        command.args(["--symlink", &format!("{WORK}/{SYSLOG}"), "/dev/log"]);
        command.arg("--bind").arg(&self.work).arg(WORK);
        // A mount point cannot be replaced.
        command
            .arg("--ro-bind")
            .arg(self.snapshot_file())
            .arg(Path::new(WORK).join(SNAPSHOT));
        command.arg("--ro-bind").arg(program).arg(PROGRAM);
        if key.is_some() {
            command.args(["--file", "0", KEY_FILE]);
        }
        command.args(["--chdir", WORK, "--", PROGRAM]);
        command
    }

    /// Kills the program, and returns when none of its processes can write to the folder any more.
    pub async fn stop(&mut self) {
        let Some(mut child) = self.child.take() else {
            return;
        };
        let id = child.id().and_then(|id| i32::try_from(id).ok());
        if let Some(group) = id.and_then(Pid::from_raw) {
            let _may_have_ended = kill_process_group(group, Signal::KILL);
        }
        let _ = child.wait().await;
        let end = Instant::now() + STOP_TIMEOUT;
        let is_locked = || File::open(&self.log).is_ok_and(|log| log.try_lock().is_err());
        while is_locked() && Instant::now() < end {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Gives the program's socket a second name that the program cannot change, unless it is a link to another one.
    fn pin_socket(&self, name: &str) -> io::Result<()> {
        let unchecked = self.work.with_file_name("unchecked");
        let _may_be_missing = fs::remove_file(&unchecked);
        fs::hard_link(self.file(name), &unchecked)?;
        if fs::symlink_metadata(&unchecked)?.file_type().is_socket() {
            fs::rename(unchecked, self.work.with_file_name(name))?;
        }
        Ok(())
    }

    /// A client of the socket `name` in the working directory. It connects once [`Self::wait_for`] has found that.
    pub(super) fn client(&mut self, name: &'static str) -> Result<reqwest::Client, RestoreError> {
        self.socket = Some(name);
        let builder = quorate_net::client_builder(&quorate_net::TlsSettings::default())
            .map_err(io::Error::other)?
            .unix_socket(self.work.with_file_name(name))
            .no_proxy()
            .pool_max_idle_per_host(0)
            .timeout(self.timeout);
        Ok(builder.build().map_err(io::Error::other)?)
    }

    /// Polls while the program runs. `what` completes the sentence "The program did not …".
    pub(super) async fn wait_for<T>(
        &mut self,
        what: &str,
        poll: impl AsyncFn(&Self) -> Option<T>,
    ) -> Result<T, RestoreError> {
        let end = Instant::now() + self.timeout;
        loop {
            // Before the poll, so that the poll sees all that the program wrote.
            let status = self.child.as_mut().map(Child::try_wait).transpose()?;
            let has_ended = status.flatten().is_some();
            if let Some(name) = self.socket {
                let _may_not_listen_yet = self.pin_socket(name);
            }
            if let Some(found) = poll(self).await {
                return Ok(found);
            }
            if has_ended || Instant::now() > end {
                let limit = if has_ended {
                    "before it ended".to_owned()
                } else {
                    format!("within {} s", self.timeout.as_secs())
                };
                return Err(RestoreError::not_loaded(format!(
                    "The program did not {what} {limit}: {}. Use the program and version that the cluster runs.",
                    self.last_problem()
                )));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// The end of what the program has printed.
    pub(super) fn output(&self) -> String {
        let read = || -> io::Result<Vec<u8>> {
            let mut log = File::open(&self.log)?;
            let start = log.metadata()?.len().saturating_sub(FILE_BYTES.most);
            log.seek(SeekFrom::Start(start))?;
            FILE_BYTES.read(log.take(FILE_BYTES.most))
        };
        String::from_utf8_lossy(&read().unwrap_or_default()).into_owned()
    }

    /// The last line of the output that names an error, or else the last one.
    pub(super) fn last_problem(&self) -> String {
        let output = self.output();
        let lines = || output.lines().rev().filter(|line| !line.trim().is_empty());
        let is_problem = |line: &&str| {
            let line = line.to_lowercase();
            ["error", "panic"].iter().any(|word| line.contains(word))
        };
        let line = lines().find(is_problem).or_else(|| lines().next());
        let line = line.unwrap_or("it printed nothing").trim();
        line.chars().take(QUOTED).collect()
    }
}

pub(super) fn not_isolated(why: &str) -> RestoreError {
    RestoreError::new(
        RestoreFailure::NotIsolated,
        format!(
            "The snapshot loads, but the copy got no keys: it cannot be isolated, because {why}. A decrypted copy \
             would revoke real leases and write to real audit devices. Install bubblewrap and allow user \
             namespaces, or test without keys."
        ),
    )
}

/// The absolute path of a program. A name alone is searched on the `PATH`.
fn find(program: &Path) -> Option<PathBuf> {
    if program.components().count() > 1 {
        return program.canonicalize().ok();
    }
    let folders = env::var_os("PATH")?;
    let mut files = env::split_paths(&folders).map(|folder| folder.join(program));
    files.find(|file| file.is_file())?.canonicalize().ok()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::os::unix::{
        fs::symlink,
        net::{UnixListener, UnixStream},
    };

    use super::*;

    #[test]
    fn links_of_the_program_are_not_followed() {
        let folder = tempfile::tempdir().unwrap();
        let sandbox = Sandbox::new(folder.path()).unwrap();
        let [file, service, pinned] =
            ["file", "service", "api"].map(|name| folder.path().join(name));
        fs::write(&file, "kept").unwrap();
        symlink(&file, sandbox.file("node.hcl")).unwrap();
        sandbox.write("node.hcl", "new").unwrap();
        assert_eq!(fs::read_to_string(file).unwrap(), "kept");

        let _foreign = UnixListener::bind(&service).unwrap();
        symlink(service, sandbox.file("api")).unwrap();
        sandbox.pin_socket("api").unwrap();
        assert!(UnixStream::connect(&pinned).is_err());
        fs::remove_file(sandbox.file("api")).unwrap();
        let _own = UnixListener::bind(sandbox.file("api")).unwrap();
        sandbox.pin_socket("api").unwrap();
        UnixStream::connect(pinned).unwrap();
    }

    /// Only the full tier installs bubblewrap.
    mod full {
        mod needs_namespaces {
            use super::super::*;

            #[tokio::test]
            async fn program_cannot_replace_the_snapshot_with_a_link() {
                let folder = tempfile::tempdir().unwrap();
                let mut sandbox = Sandbox::new(folder.path()).unwrap();
                fs::write(sandbox.snapshot_file(), "kept").unwrap();
                for (name, succeeds) in [("other", true), (SNAPSHOT, false)] {
                    let result = sandbox
                        .run(Path::new("ln"), &["-sf", "/etc/passwd", name])
                        .await;
                    assert_eq!(result.is_ok(), succeeds, "{}", sandbox.output());
                }
                assert_eq!(fs::read_to_string(sandbox.snapshot_file()).unwrap(), "kept");
            }
        }
    }
}
