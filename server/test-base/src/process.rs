//! Starts, freezes and kills one process of any program.

use std::{
    ffi::OsStr,
    fs::{self, File},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    sync::mpsc,
    thread,
    time::Duration,
};

use rustix::process::{Pid, Signal, kill_process};

use crate::wait;

/// A command whose process the kernel kills when the test ends, even if the test is killed. Start it
/// with [`spawn`].
pub fn command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new("setpriv");
    command.args(["--pdeathsig", "KILL", "--"]).arg(program);
    command
}

/// Starts a [`command`] from a thread that never ends: the kernel kills the process when the thread
/// that started it ends, and tokio ends idle threads.
pub fn spawn(mut command: Command) -> Child {
    let (started, child) = mpsc::channel();
    thread::spawn(move || {
        started.send(command.spawn()).unwrap();
        drop(command);
        loop {
            thread::park();
        }
    });
    let child = child.recv().unwrap();
    child.expect("cannot run `setpriv`: install util-linux")
}

/// Runs a command to its end. Returns whether it succeeded, and its output.
pub async fn run(command: Command) -> (bool, String) {
    let mut command = tokio::process::Command::from(command);
    let output = command.stdin(Stdio::null()).kill_on_drop(true).output();
    let output = output.await.unwrap();
    let text = [output.stdout, output.stderr].concat();
    let text = String::from_utf8_lossy(&text).into_owned();
    (output.status.success(), text)
}

/// Runs a command that must succeed. Returns its output.
pub async fn succeed(command: Command) -> String {
    let (has_succeeded, output) = run(command).await;
    assert!(has_succeeded, "{output}");
    output
}

pub struct Process {
    program: PathBuf,
    log: PathBuf,
    child: Option<Child>,
}

impl Process {
    pub fn new(program: &Path, log: PathBuf) -> Self {
        Self {
            program: program.to_owned(),
            log,
            child: None,
        }
    }

    /// Starts the program with an empty environment.
    pub fn start(&mut self, arguments: &[String]) {
        self.start_with(|command| command.args(arguments));
    }

    /// Like `start`, for callers that also set variables or a working directory.
    pub fn start_with(&mut self, configure: impl FnOnce(&mut Command) -> &mut Command) {
        let log = File::options()
            .create(true)
            .append(true)
            .open(&self.log)
            .unwrap();
        let mut command = command(&self.program);
        command
            .env_clear()
            .stdin(Stdio::null())
            .stdout(log.try_clone().unwrap())
            .stderr(log);
        configure(&mut command);
        self.child = Some(spawn(command));
    }

    #[must_use]
    pub fn pid(&self) -> Option<u32> {
        self.child.as_ref().map(Child::id)
    }

    /// Whether the process runs and has not exited by itself.
    pub fn runs(&mut self) -> bool {
        let ended = |child: &mut Child| child.try_wait().unwrap().is_some();
        if self.child.as_mut().is_some_and(ended) {
            self.child = None;
        }
        self.child.is_some()
    }

    /// Stops the process: it accepts connections and never responds. Returns when all its threads
    /// are stopped.
    pub fn freeze(&self) {
        self.signal(Signal::STOP);
        let what = format!("{} freezes", self.log.display());
        let limit = wait::seconds(5).every(Duration::from_micros(10));
        wait::blocking_until(&what, limit, || self.is_stopped());
    }

    /// Whether the process is started, has not exited and is not frozen.
    pub fn can_respond(&self) -> bool {
        let Some(pid) = self.pid() else { return false };
        let text = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        text.rsplit_once(") ")
            .is_some_and(|(_, state)| !state.starts_with(['T', 'Z']))
    }

    fn is_stopped(&self) -> bool {
        let Some(pid) = self.pid() else { return true };
        let threads = fs::read_dir(format!("/proc/{pid}/task"));
        threads.into_iter().flatten().flatten().all(|thread| {
            let text = fs::read_to_string(thread.path().join("stat")).unwrap_or_default();
            text.rsplit_once(") ")
                .is_none_or(|(_, rest)| rest.starts_with('T'))
        })
    }

    pub fn thaw(&self) {
        self.signal(Signal::CONT);
    }

    pub fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            let _ = child.kill();
            let _ = child.wait();
        }
    }

    /// Sends SIGTERM, and SIGKILL after 10 s.
    pub async fn stop(&mut self) {
        self.thaw();
        self.signal(Signal::TERM);
        let has_exited = async || (!self.runs()).then_some(()).ok_or(());
        let _ = wait::try_for_ok("it exits", wait::seconds(10).every_ms(20), has_exited).await;
        self.kill();
    }

    #[must_use]
    pub fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap_or_default()
    }

    pub fn signal(&self, signal: Signal) {
        if let Some(pid) = self.pid().and_then(|pid| i32::try_from(pid).ok()) {
            let _ = kill_process(Pid::from_raw(pid).unwrap(), signal);
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}
