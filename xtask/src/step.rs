//! Prints each step before it runs.

use std::{
    ffi::OsStr,
    process::{Command, Stdio},
    sync::OnceLock,
    time::Instant,
};

use anyhow::{Context as _, bail};

/// Prints one line with the seconds since the start.
pub fn log(text: &str) {
    static START: OnceLock<Instant> = OnceLock::new();
    let elapsed = START.get_or_init(Instant::now).elapsed().as_secs();
    eprintln!("[{:>2}:{:02}] {text}", elapsed / 60, elapsed % 60);
}

/// Prints `text`, then runs the command and shows its output.
///
/// # Errors
/// If it cannot be started or does not exit with 0.
pub fn run(text: &str, command: &mut Command) -> anyhow::Result<()> {
    log(text);
    run_quietly(command)
}

/// Like [`run`], without a text.
///
/// # Errors
/// If it cannot be started or does not exit with 0.
pub fn run_quietly(command: &mut Command) -> anyhow::Result<()> {
    let name = command.get_program().to_string_lossy().into_owned();
    // The command may print to stdout, which is reserved for our results.
    let status = command
        .stdout(std::io::stderr())
        .status()
        .with_context(|| format!("could not start {name}"))?;
    if !status.success() {
        bail!("{name} ended with {status}");
    }
    Ok(())
}

/// Runs the command and returns its stdout. Its stderr is shown.
///
/// # Errors
/// If it cannot be started or does not exit with 0.
pub fn read(command: &mut Command) -> anyhow::Result<String> {
    let name = command.get_program().to_string_lossy().into_owned();
    let output = command.stderr(Stdio::inherit()).output();
    let output = output.with_context(|| format!("could not start {name}"))?;
    if !output.status.success() {
        bail!("{name} ended with {}", output.status);
    }
    Ok(String::from_utf8(output.stdout)?)
}

/// The processor time of all finished child processes, in seconds. 0 on systems other than Linux.
pub fn processor_seconds() -> u64 {
    const TICKS_PER_SECOND: u64 = 100;
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    let (_, fields) = stat.rsplit_once(") ").unwrap_or_default();
    let ticks = fields.split(' ').skip(13).take(2);
    let ticks: u64 = ticks.filter_map(|ticks| ticks.parse::<u64>().ok()).sum();
    ticks / TICKS_PER_SECOND
}

/// Whether the command can be started and exits with 0; hides its output.
pub fn succeeds(program: impl AsRef<OsStr>, arguments: &[&str]) -> bool {
    Command::new(program)
        .args(arguments)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .status()
        .is_ok_and(|status| status.success())
}

/// The command's trimmed output, if it exits with 0.
pub fn output_of(program: impl AsRef<OsStr>, arguments: &[&str]) -> Option<String> {
    let output = Command::new(program)
        .args(arguments)
        .stdin(Stdio::null())
        .stderr(Stdio::null())
        .output()
        .ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim().to_owned())
}
