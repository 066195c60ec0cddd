//! A sealed member. Its keys go from the terminal through ssh to its own prompt, and never through Quorate.

use std::{
    io::{self, IsTerminal as _},
    time::Duration,
};

use quorate_deployments::{Target, script};
use quorate_model::MachineTask;
use rustix::termios::{OptionalActions, Termios, tcgetattr, tcsetattr};

use super::shell::Shell;
use crate::output;

const RETRY_AFTER: Duration = Duration::from_secs(2);
/// Time for Quorate to see a member that has all its keys.
const NOTICED_WITHIN: Duration = Duration::from_secs(20);

/// Opens the member's prompt again and again. Returns only if it cannot, as without a terminal. Drop the future
/// when the member is unsealed: that closes the prompt, if somebody else was faster.
pub async fn prompt(shell: &Shell, target: &Target<'_>, task: &MachineTask) {
    let script = script(task, target);
    if !io::stdin().is_terminal() || script.has_placeholder() {
        return;
    }
    let member = &task.member;
    let address = member.api_address.as_deref().unwrap_or("its own address");
    loop {
        output::print_error(format!(
            "quorate: {} is sealed. Enter an unseal key for {address}.",
            subject(task)
        ));
        let mut saved = SavedTerminal(tcgetattr(io::stdin()).ok());
        let result = shell.run_on_terminal(&member.host, script.body()).await;
        saved.0 = None;
        if let Err(error) = &result {
            output::print_error(format!("quorate: {}: {error}", member.host));
        }
        // Only the script for an inspected service asks for all keys.
        let has_all_keys = result.is_ok() && target.is_inspected;
        tokio::time::sleep(if has_all_keys {
            NOTICED_WITHIN
        } else {
            RETRY_AFTER
        })
        .await;
    }
}

/// What to print while somebody else must unseal the member.
pub fn request(task: &MachineTask) -> String {
    format!(
        "{} is sealed; waiting until somebody has unsealed it",
        subject(task)
    )
}

fn subject(task: &MachineTask) -> String {
    match task.identity {
        Some(_) => task.member.host.clone(),
        None => format!("{} on {}", task.member.name, task.member.host),
    }
}

/// An `ssh` that is killed leaves the terminal raw.
struct SavedTerminal(Option<Termios>);

impl Drop for SavedTerminal {
    fn drop(&mut self) {
        if let Some(settings) = &self.0 {
            let _ = tcsetattr(io::stdin(), OptionalActions::Flush, settings);
            output::print_error("");
            output::print_error("quorate: the prompt is closed; enter no further key");
        }
    }
}
