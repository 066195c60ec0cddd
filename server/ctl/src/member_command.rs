//! The caller's own command, which restarts members. It runs on the caller's machine.

use std::{
    process::ExitStatus,
    time::{Duration, Instant},
};

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use quorate_api::endpoints::GetMaintenance;
use quorate_domain::text::Reported;
use quorate_model::Expect;
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::Command;
use tokio_util::sync::CancellationToken;

use crate::{error::CtlError, show::ReadArgs, wait::Waiter};

/// The exit code of `ssh` when it loses its connection, as it often does to a host that reboots.
const CONNECTION_LOST: i32 = 255;

/// The values of `MEMBER_NAME` and `MEMBER_HOST`.
pub struct MemberVariables<'a> {
    pub names: Vec<&'a str>,
    pub hosts: Vec<&'a str>,
}

/// Names and hosts come from the cluster. A command passes them to `ssh` or to a remote shell, so
/// they must not be readable as an option, a path or shell syntax.
fn is_harmless(value: &str) -> bool {
    value.is_empty() || !Reported::name(value).is_placeholder()
}

/// The distinct values, separated by spaces.
fn variable(values: &[&str]) -> Result<String, String> {
    let mut distinct = Vec::new();
    for &value in values {
        if !is_harmless(value) {
            return Err(format!(
                "the command did not run, because \"{value}\" is not safe to pass to a shell"
            ));
        }
        if !distinct.contains(&value) {
            distinct.push(value);
        }
    }
    Ok(distinct.join(" "))
}

/// Runs `command` to its end.
///
/// # Errors
/// Why the command did not start.
pub async fn run(
    mut command: Command,
    members: &MemberVariables<'_>,
    read: &ReadArgs,
    stop: &CancellationToken,
) -> Result<ExitStatus, String> {
    command
        .env("MEMBER_NAME", variable(&members.names)?)
        .env("MEMBER_HOST", variable(&members.hosts)?)
        .env_remove("QUORATE_TOKEN");
    if read.json {
        command.stdout(std::io::stderr());
    }
    let failed = |error: std::io::Error| format!("cannot run the command: {error}");
    let mut child = command.spawn().map_err(failed)?;
    if let Some(status) = stop.run_until_cancelled(child.wait()).await {
        return status.map_err(failed);
    }
    let id = child.id().and_then(|id| i32::try_from(id).ok());
    if let Some(pid) = id.and_then(Pid::from_raw) {
        // This fails only if it has just ended.
        let _ = kill_process(pid, Signal::TERM);
    }
    child.wait().await.map_err(failed)
}

/// The values of `--expect`.
pub fn expect_parser() -> impl TypedValueParser<Value = Expect> {
    let values = Expect::ALL.map(|expect| {
        PossibleValue::new(expect.as_str()).help(match expect {
            Expect::Reboot => {
                "The machine reboots. All members on it are reserved, and their restart is no proof"
            }
            Expect::Restart => "The members restart, and nothing is pending after that",
            Expect::Nothing => "No proof is needed",
        })
    });
    PossibleValuesParser::new(values).try_map(|text| Expect::parse(&text).ok_or("unknown value"))
}

/// Only this failure can be the result of the expected restart. After any other, the work may be half done.
pub fn is_connection_lost(status: ExitStatus) -> bool {
    status.code() == Some(CONNECTION_LOST)
}

/// Whether a command that has failed had the expected effect anyway, in the maintenance `id`.
pub async fn has_had_effect(
    waiter: &mut Waiter<'_>,
    id: &str,
    status: ExitStatus,
) -> Result<bool, CtlError> {
    let is_disconnected = is_connection_lost(status);
    let deadline = Instant::now() + Duration::from_secs(if is_disconnected { 300 } else { 5 });
    loop {
        let maintenance = waiter.get(&GetMaintenance { id: id.to_owned() }).await?;
        // A machine may take longer to boot.
        let is_booting = is_disconnected
            && maintenance
                .members
                .iter()
                .all(|member| member.has_reboot_begun);
        if is_booting || !maintenance.lacks_proof() {
            return Ok(true);
        }
        waiter.report(&format!(
            "waiting for the proof of a {}",
            maintenance.expect.as_str()
        ));
        if Instant::now() >= deadline || !waiter.pause().await {
            return Ok(false);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::variable;

    #[test]
    fn rejects_options_and_shell_syntax_in_names() {
        let joined = variable(&["db-1.example", "fd00::1", "db-1.example"]);
        assert_eq!(joined.as_deref(), Ok("db-1.example fd00::1"));
        for host in ["-oProxyCommand", "a;b", "../etc", "$(id)", "a b", "a\u{1b}"] {
            assert!(variable(&[host]).is_err(), "{host}");
        }
    }
}
