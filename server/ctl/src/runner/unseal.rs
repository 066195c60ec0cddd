//! A sealed member. Its keys go from the terminal through ssh to its own prompt, and never through Quorate.

use std::io::{self, IsTerminal as _};

use quorate_deployments::{Target, script};
use quorate_model::MachineTask;
use rustix::termios::{OptionalActions, Termios, tcgetattr, tcsetattr};

use super::ssh::Ssh;
use crate::output;

/// Opens the member's prompt for one key. Returns false if it cannot, as without a terminal. Drop the future
/// to close the prompt, when somebody else was faster.
pub async fn unseal(ssh: &Ssh, target: &Target<'_>, task: &MachineTask) -> bool {
    let script = script(task, target);
    if !io::stdin().is_terminal() || script.has_placeholder() {
        return false;
    }
    let member = &task.member;
    let address = member.api_address.as_deref().unwrap_or("its own address");
    output::print_error(format!(
        "quorate: {} on {} is sealed. Enter an unseal key for {address}.",
        member.name, member.host
    ));
    let mut saved = SavedTerminal(tcgetattr(io::stdin()).ok());
    if let Err(error) = ssh.run_on_terminal(&member.host, script.body()).await {
        output::print_error(format!("quorate: {}: {error}", member.host));
    }
    saved.0 = None;
    true
}

/// What to print while somebody else must unseal the member.
pub fn request(task: &MachineTask) -> String {
    format!(
        "{} on {} is sealed; waiting until somebody has unsealed it",
        task.member.name, task.member.host
    )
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
