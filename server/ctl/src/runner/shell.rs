//! Runs scripts on hosts with the user's own `ssh`, and those for pods here, with their `kubectl`. It
//! knows nothing about plans.

use std::{
    collections::BTreeMap,
    io::{self, IsTerminal as _, Write as _},
    pin::pin,
    process::{ExitStatus, Stdio},
};

use parking_lot::Mutex;
use quorate_model::{Deployment, Secret};
use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _},
    process::Command,
};

use crate::{error::CtlError, exit::Exit, output};

/// Without them, a host that loses its power would hold the runner for hours.
const KEEP_ALIVE: [&str; 2] = ["-oServerAliveInterval=5", "-oServerAliveCountMax=4"];
/// Only if the user has set none: a slow host would seem to be gone.
const CONNECT_TIMEOUT: &str = "-oConnectTimeout=10";
/// They connect without a login or a prompt. The log goes to stdout, and that of a jump host stays on stderr.
const PROBE: [&str; 7] = [
    "-T",
    "-v",
    "-E",
    "/dev/stdout",
    "-oControlPath=none",
    "-oBatchMode=yes",
    "-oPreferredAuthentications=none",
];
/// ssh logs this when it has read the first line of an sshd. Its exit code is the same for all failures.
const GREETED: &str = "Remote protocol version";
/// Lines that show how far a command has come: `ssh` and `sudo` have no exit codes for that.
const CONNECTED: &str = "quorate-connected";
const STARTED: &str = "quorate-started";
const MAX_OUTPUT_BYTES: u64 = 8 << 20;
const PASSWORD_ATTEMPTS: usize = 3;

/// What a script has printed. It is untrusted, and stays on the client.
#[derive(Clone, Debug, Default)]
pub struct ScriptOutput {
    pub stdout: String,
    pub stderr: String,
}

impl ScriptOutput {
    /// Prints it to stderr, marked so that it cannot pass for the client's own words.
    pub fn print(&self, host: &str) {
        for line in self.stdout.lines().chain(self.stderr.lines()) {
            output::print_error(format!("  {host} | {line}"));
        }
    }

    fn last_error(&self) -> String {
        let last = self.stderr.trim_end().lines().next_back();
        last.unwrap_or("no message").to_owned()
    }
}

/// Why a script has not succeeded.
#[derive(Debug, thiserror::Error)]
pub enum ShellError {
    /// The host name is not plain, or this machine cannot start `ssh`.
    #[error("{0}")]
    NotStarted(String),
    /// The host may run nevertheless: see [`Shell::has_sshd`].
    #[error("ssh cannot connect ({0})")]
    Unreachable(String),
    #[error("ssh has lost its connection, and the script may still run")]
    ConnectionLost,
    #[error(
        "sudo has refused ({0}). Use an account with sudo, and a terminal if it needs a password"
    )]
    NoSudo(String),
    #[error("the script has failed")]
    Failed { output: ScriptOutput },
}

impl ShellError {
    /// Whether another attempt may reach the host.
    pub const fn is_disconnected(&self) -> bool {
        matches!(self, Self::Unreachable(_) | Self::ConnectionLost)
    }

    /// Prints the output of a failed script, and returns the error that ends the command.
    pub fn report(self, host: &str) -> CtlError {
        let exit = match &self {
            Self::ConnectionLost => Exit::OutcomeUnknown,
            _ => Exit::Failed,
        };
        if let Self::Failed { output } = &self {
            output.print(host);
        }
        CtlError::Ended(exit, format!("{host}: {self}"))
    }
}

/// The user's `ssh`, or the command line in `QUORATE_SSH`. Likewise `kubectl` and `QUORATE_KUBECTL`.
pub struct Shell {
    command_line: String,
    /// Only with kubectl. It is read once, because another terminal may switch it.
    context: Option<String>,
    /// For sudo. A host gets only the one that was typed for it.
    passwords: Mutex<BTreeMap<String, Secret>>,
}

impl Shell {
    pub fn ssh() -> Self {
        Self::new("QUORATE_SSH", "exec ssh")
    }

    fn new(variable: &str, default: &str) -> Self {
        let own = std::env::var(variable).ok();
        let own = own.filter(|line| !line.trim().is_empty());
        Self {
            command_line: own.unwrap_or_else(|| default.to_owned()),
            context: None,
            passwords: Mutex::default(),
        }
    }

    /// For a StatefulSet, it prints the context.
    pub async fn of(deployment: &Deployment) -> Self {
        if deployment.stateful_set().is_none() {
            return Self::ssh();
        }
        let mut shell = Self {
            context: Some(String::new()),
            ..Self::new("QUORATE_KUBECTL", "exec kubectl")
        };
        // In a pod, kubectl works without one. Any other failure shows at the next call.
        let current = "kubectl config view --minify --output 'jsonpath={.current-context} {.clusters[0].cluster.server}'";
        let printed = shell.run("", current).await.unwrap_or_default().stdout;
        match printed.rsplit_once(' ') {
            Some((context, server)) => {
                output::print_error(format!("Context of kubectl: {context} ({server})"));
                shell.context = Some(context.to_owned());
            }
            None => output::print_error("Context of kubectl: none"),
        }
        shell
    }

    /// Runs `body`, on a host as root. On a terminal, it asks once for each host whose sudo needs a password.
    pub async fn run(&self, host: &str, body: &str) -> Result<ScriptOutput, ShellError> {
        let body = format!("echo {STARTED}; exec </dev/null\n{body}");
        let mut asked = 0;
        loop {
            let password = self.passwords.lock().get(host).cloned();
            let (sudo, input) = match password {
                Some(password) => ("-S -p ''", format!("{}\n", password.reveal())),
                None => ("-n", String::new()),
            };
            match self
                .capture(host, &as_root(sudo), &body, input.as_bytes())
                .await
            {
                Err(ShellError::NoSudo(cause))
                    if asked < PASSWORD_ATTEMPTS && io::stdin().is_terminal() =>
                {
                    let password = output::progress::above(|| ask_password(host));
                    let password = password.map_err(|_| ShellError::NoSudo(cause))?;
                    self.passwords.lock().insert(host.to_owned(), password);
                    asked += 1;
                }
                other => return other,
            }
        }
    }

    /// Runs `body` as root, and gives it the terminal. What the user types does not pass through Quorate.
    pub async fn run_on_terminal(&self, host: &str, body: &str) -> Result<(), ShellError> {
        let mut command = self.command(host, "-t", &as_root(""), body).await?;
        let status = command.stdout(io::stderr()).status().await;
        match status.map_err(not_started)? {
            status if status.success() => Ok(()),
            status if is_disconnected(status) => Err(ShellError::ConnectionLost),
            _ => Err(ShellError::Failed {
                output: ScriptOutput::default(),
            }),
        }
    }

    /// Runs `body` as the user of ssh, with `input` on its stdin. The script must notice incomplete input.
    pub async fn send(
        &self,
        host: &str,
        body: &str,
        input: impl AsyncRead,
    ) -> Result<ScriptOutput, ShellError> {
        self.capture(host, ":", &format!("echo {STARTED}\n{body}"), input)
            .await
    }

    /// Whether an sshd answers on `host`, even if it refuses the login or has an unknown key.
    pub async fn has_sshd(&self, host: &str) -> bool {
        if self.context.is_some() {
            return false;
        }
        match self.connecting(host, &PROBE, ":").await {
            Ok(command) => stdout_of(command).await.contains(GREETED),
            Err(_) => false,
        }
    }

    async fn capture(
        &self,
        host: &str,
        prelude: &str,
        body: &str,
        input: impl AsyncRead,
    ) -> Result<ScriptOutput, ShellError> {
        let mut child = self
            .command(host, "-T", &format!("echo {CONNECTED}; {prelude}"), body)
            .await?
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .map_err(not_started)?;
        let stdin = child.stdin.take();
        let write = async {
            if let Some(mut stdin) = stdin {
                // A script that fails early closes its input, and its exit code says so.
                let _ = tokio::io::copy(&mut pin!(input), &mut stdin).await;
            }
        };
        let ((), stdout, stderr) =
            tokio::join!(write, read(child.stdout.take()), read(child.stderr.take()));
        let status = child.wait().await.map_err(not_started)?;
        result_of(status, &stdout, stderr)
    }

    /// `prelude` may change `"$@"`, which runs the body.
    async fn command(
        &self,
        host: &str,
        terminal: &str,
        prelude: &str,
        body: &str,
    ) -> Result<Command, ShellError> {
        if let Some(context) = &self.context {
            let kubectl = format!(
                "unset -f kubectl; {} --context={} \"$@\"",
                self.command_line,
                word(context)
            );
            // With a terminal, kubectl replaces the shell, so that it ends when the prompt is closed.
            let script = match terminal {
                "-t" => format!("kubectl() {{ {kubectl}; }}\n{body}"),
                // The exit code of a killed container is no lost connection.
                _ => format!("echo {CONNECTED}; kubectl() ({kubectl})\n(\n{body}\n)\n[ $? = 0 ]"),
            };
            let mut command = local_shell(&script);
            command.env("HELM_KUBECONTEXT", context);
            return Ok(command);
        }
        // Only ssh itself may exit with 255.
        let outer = word(&format!("{prelude}; \"$@\" || exit 1"));
        let remote = format!("sh -c {outer} sh sh -c {}", word(body));
        self.connecting(host, &[terminal], &remote).await
    }

    /// The ssh that runs `remote`, with time limits.
    async fn connecting(
        &self,
        host: &str,
        options: &[&str],
        remote: &str,
    ) -> Result<Command, ShellError> {
        let settings = stdout_of(self.ssh_command(host, &["-G"], ":")?).await;
        let has_timeout = settings
            .lines()
            .filter_map(|line| line.strip_prefix("connecttimeout "))
            .any(|seconds| seconds != "none");
        let mut options = options.to_vec();
        options.extend(KEEP_ALIVE);
        if !has_timeout {
            options.push(CONNECT_TIMEOUT);
        }
        self.ssh_command(host, &options, remote)
    }

    fn ssh_command(
        &self,
        host: &str,
        options: &[&str],
        remote: &str,
    ) -> Result<Command, ShellError> {
        if !is_host(host) {
            return Err(ShellError::NotStarted(
                "this is not the name or the address of a host".to_owned(),
            ));
        }
        let mut command = local_shell(&format!("{} \"$@\"", self.command_line));
        command
            .arg("ssh")
            .args(options)
            .args(["--", host.trim_matches(['[', ']']), remote]);
        Ok(command)
    }
}

fn local_shell(script: &str) -> Command {
    let mut command = Command::new("sh");
    command
        .args(["-c", script])
        .env_remove("QUORATE_TOKEN")
        .kill_on_drop(true);
    command
}

/// Empty if `command` cannot start.
async fn stdout_of(mut command: Command) -> String {
    command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::null());
    let Ok(mut child) = command.spawn() else {
        return String::new();
    };
    let printed = read(child.stdout.take()).await;
    let _ = child.wait().await;
    printed
}

/// Whether ssh can read `text` only as a host: not as an option, a user or a URL.
pub fn is_host(text: &str) -> bool {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "._-".contains(letter);
    let is_name =
        text.starts_with(|first: char| first.is_ascii_alphanumeric()) && text.chars().all(is_plain);
    is_name
        || text
            .trim_matches(['[', ']'])
            .parse::<std::net::Ipv6Addr>()
            .is_ok()
}

fn as_root(sudo_options: &str) -> String {
    format!(r#"[ "$(id -u)" = 0 ] || set -- sudo {sudo_options} "$@""#)
}

/// One word for the login shell. Backslashes stay outside of the quotes, where fish reads them like sh.
fn word(text: &str) -> String {
    let mut quoted = String::from('\'');
    for letter in text.chars() {
        match letter {
            '\'' | '\\' => quoted.extend(['\'', '\\', letter, '\'']),
            _ => quoted.push(letter),
        }
    }
    quoted + "'"
}

fn not_started(cause: impl std::fmt::Display) -> ShellError {
    ShellError::NotStarted(format!(
        "cannot run ssh ({cause}). Check PATH and QUORATE_SSH"
    ))
}

/// A shell reports an `ssh` that a signal has ended with a code above 128.
fn is_disconnected(status: ExitStatus) -> bool {
    status.code().is_none_or(|code| code > 128)
}

fn result_of(status: ExitStatus, stdout: &str, stderr: String) -> Result<ScriptOutput, ShellError> {
    // Before the mark is what the login shell prints.
    let own = stdout
        .split_once(&format!("{STARTED}\n"))
        .map(|(_, own)| own);
    let output = ScriptOutput {
        stdout: own.unwrap_or_default().to_owned(),
        stderr,
    };
    match (stdout.contains(CONNECTED), own) {
        (false, _) if is_disconnected(status) => Err(ShellError::Unreachable(output.last_error())),
        (false, _) => Err(not_started(output.last_error())),
        _ if is_disconnected(status) => Err(ShellError::ConnectionLost),
        (true, None) => Err(ShellError::NoSudo(output.last_error())),
        _ if status.success() => Ok(output),
        _ => Err(ShellError::Failed { output }),
    }
}

async fn read(pipe: Option<impl AsyncRead + Unpin>) -> String {
    let mut kept = Vec::new();
    if let Some(mut pipe) = pipe {
        let _ = (&mut pipe)
            .take(MAX_OUTPUT_BYTES)
            .read_to_end(&mut kept)
            .await;
        let _ = tokio::io::copy(&mut pipe, &mut tokio::io::sink()).await;
    }
    String::from_utf8_lossy(&kept).into_owned()
}

fn ask_password(host: &str) -> io::Result<Secret> {
    let terminal = io::stdin();
    let before = tcgetattr(&terminal)?;
    let mut silent = before.clone();
    silent.local_modes.remove(LocalModes::ECHO);
    silent.local_modes.insert(LocalModes::ECHONL);
    tcsetattr(&terminal, OptionalActions::Flush, &silent)?;
    let mut line = String::new();
    let read = write!(io::stderr(), "[sudo] password on {host}: ")
        .and_then(|()| terminal.read_line(&mut line));
    tcsetattr(&terminal, OptionalActions::Now, &before)?;
    match read? {
        0 => Err(io::ErrorKind::UnexpectedEof.into()),
        _ => Ok(Secret::new(line.trim_end_matches('\n'))),
    }
}

#[cfg(test)]
mod tests {
    use super::{Shell, ShellError, is_host};

    /// Like sshd, it gives its last argument to a shell.
    const LOCAL: &str = r#"f() { for last; do :; done; echo Welcome; sh -c "$last"; }; f"#;

    async fn send(command_line: &str, body: &str) -> Result<String, ShellError> {
        let shell = Shell {
            command_line: command_line.to_owned(),
            ..Shell::ssh()
        };
        Ok(shell.send("h1", body, &b"input"[..]).await?.stdout)
    }

    #[test]
    fn options_users_and_urls_are_no_hosts() {
        for host in ["db-1.example", "10.0.0.1", "fd00::1", "[::1]"] {
            assert!(is_host(host), "{host}");
        }
        for host in [
            "",
            "-oProxyCommand=id",
            "-v",
            "[-v]",
            "root@h1",
            "ssh://h1",
            "h1:22",
            "a b",
            "%h",
            "h\n",
        ] {
            assert!(!is_host(host), "{host}");
        }
    }

    #[tokio::test]
    async fn script_and_input_arrive_unchanged() {
        let printed = send(LOCAL, r#"printf %s '\\ $x "'; cat"#).await;
        assert_eq!(printed.unwrap_or_default(), r#"\\ $x "input"#);
    }

    #[tokio::test]
    async fn timeout_of_the_user_stays() {
        for (configured, has_ours) in [("none", true), ("60", false)] {
            let ssh = format!(
                r#"f() {{ [ "$1" != -G ] || exec echo connecttimeout {configured}; printf 'quorate-connected\nquorate-started\n%s' "$*"; }}; f"#
            );
            let arguments = send(&ssh, ":").await.unwrap_or_default();
            assert!(arguments.contains("-oServerAliveInterval"), "{arguments}");
            assert_eq!(arguments.contains("-oConnectTimeout"), has_ours);
        }
    }

    #[tokio::test]
    async fn failures_of_script_and_connection_differ() {
        assert!(matches!(
            send(LOCAL, "exit 255").await,
            Err(ShellError::Failed { .. })
        ));
        assert!(matches!(
            send("exit 255;", ":").await,
            Err(ShellError::Unreachable(_))
        ));
        assert!(matches!(
            send(LOCAL, "kill -9 $PPID").await,
            Err(ShellError::ConnectionLost)
        ));
        // An exit code alone is no success, and a missing ssh is no dead host.
        for program in ["true", "/missing/ssh"] {
            assert!(matches!(
                send(program, ":").await,
                Err(ShellError::NotStarted(_))
            ));
        }
    }
}
