//! The shell of the machines. Its program `machine` stands for a service manager: `machine stop NAME`,
//! `machine start NAME` and `machine join OPTIONS` call the test, which owns the processes.

use std::{
    collections::{BTreeMap, VecDeque},
    env, fs,
    os::unix::fs::{PermissionsExt as _, symlink},
    pin::pin,
    process::Stdio,
    time::Duration,
};

use axum::Router;
use quorate_test_base::wait;
use tempfile::TempDir;
use tokio::{
    net::TcpListener,
    process::Command,
    sync::{mpsc, oneshot},
};

use super::{Machines, State};

const COMMAND_TIMEOUT: Duration = Duration::from_secs(150);

/// The arguments of `machine`, which exits when the sender is used.
type Call = (String, oneshot::Sender<()>);

pub struct Hooks<M> {
    pub machines: M,
    /// The spares that `machine join` starts, the next one first.
    pub joining: VecDeque<String>,
    /// The machines that were stopped, the oldest first.
    pub stopped: Vec<String>,
    /// Those of them that led the cluster at that moment.
    pub stopped_leaders: Vec<String>,
    /// Otherwise a stop does not wait for a leader, and `stopped_leaders` stays empty.
    pub expects_leader: bool,
    /// The variables of the shell.
    pub environment: BTreeMap<&'static str, String>,
    calls: mpsc::UnboundedReceiver<Call>,
    programs: TempDir,
}

impl<M: Machines> Hooks<M> {
    pub async fn start(machines: M) -> Self {
        let (sender, calls) = mpsc::unbounded_channel::<Call>();
        let router = Router::new().fallback(move |arguments: String| {
            let (done, is_done) = oneshot::channel();
            sender.send((arguments, done)).unwrap();
            async move { is_done.await.unwrap() }
        });
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(async move { axum::serve(listener, router).await });
        let call = format!("exec curl -sS --fail --noproxy '*' --data-raw \"$*\" {url}");
        let programs = tempfile::tempdir().unwrap();
        let mut setup = machines.setup();
        let quorate = env!("CARGO_BIN_EXE_quorate");
        setup.tools.push(("quorate", quorate.into()));
        for (name, program) in setup.tools {
            symlink(program, programs.path().join(name)).unwrap();
        }
        let scripts = [Some(("machine", call)), setup.program];
        for (name, script) in scripts.into_iter().flatten() {
            let file = programs.path().join(name);
            fs::write(&file, format!("#!/bin/sh\n{script}\n")).unwrap();
            fs::set_permissions(&file, fs::Permissions::from_mode(0o700)).unwrap();
        }
        Self {
            machines,
            joining: VecDeque::new(),
            stopped: Vec::new(),
            stopped_leaders: Vec::new(),
            expects_leader: true,
            environment: BTreeMap::new(),
            calls,
            programs,
        }
    }

    /// A command that restarts the machine `$MEMBER_NAME`, from any shell.
    pub fn restart_command(&self) -> String {
        let machine = self.programs.path().join("machine");
        let machine = machine.display();
        format!("{machine} stop \"$MEMBER_NAME\" && {machine} start \"$MEMBER_NAME\"")
    }

    /// Runs a script that must succeed.
    pub async fn run(&mut self, script: &str) {
        if let Err(output) = self.try_run(script).await {
            panic!("{script}: {output}");
        }
    }

    /// Runs a script, and returns its output: as an error if it fails.
    pub async fn try_run(&mut self, script: &str) -> Result<String, String> {
        let folder = self.programs.path();
        let path = format!("{}:{}", folder.display(), env::var("PATH").unwrap());
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", script]).current_dir(folder);
        shell.env_clear().env("PATH", path).env("HOME", folder);
        shell.envs(&self.environment).kill_on_drop(true);
        let run = tokio::time::timeout(COMMAND_TIMEOUT, shell.stdin(Stdio::null()).output());
        let Ok(output) = self.serve(run).await else {
            return Err("the command does not end".to_owned());
        };
        let output = output.unwrap();
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        if output.status.success() {
            Ok(text)
        } else {
            Err(format!("{}\n{text}", output.status))
        }
    }

    /// Carries out the calls of `machine` until `work` ends.
    pub async fn serve<T>(&mut self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        loop {
            let (arguments, done) = tokio::select! {
                result = &mut work => return result,
                Some(call) = self.calls.recv() => call,
            };
            self.call(&arguments).await;
            done.send(()).unwrap();
        }
    }

    pub async fn state(&self) -> State {
        wait::for_some("a leader", 60, async || self.machines.state().await).await
    }

    async fn call(&mut self, arguments: &str) {
        match arguments.split_once(' ').unwrap_or((arguments, "")) {
            ("stop", member) => {
                let name = &self.machines.machine_of(member);
                if self.expects_leader && self.state().await.leader == *name {
                    self.stopped_leaders.push(name.to_owned());
                }
                self.stopped.push(name.to_owned());
                self.machines.stop(name).await;
            }
            ("start", member) => {
                let name = self.machines.machine_of(member);
                self.machines.start(&name).await;
            }
            ("join", options) => {
                let name = self.joining.pop_front().expect("the plan has a spare");
                self.machines.join(&name, options).await;
            }
            _ => panic!("unknown command: machine {arguments}"),
        }
    }
}
