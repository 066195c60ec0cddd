//! `quorate ctl maintenance run`: a maintenance around the caller's command.

use clap::Args;
use quorate_model::Expect;
use serde_json::json;
use tokio::process::Command;

use super::{
    StartArgs,
    end::{await_end, not_ended},
    print_state, print_warnings, state_line, stop_signals, withdraw,
};
use crate::cli::{
    ctl::{
        client::{Client, Failure},
        member_command,
        show::{self, list, text},
        wait::Waiter,
    },
    exit::Exit,
    output,
};

#[derive(Debug, Args)]
pub struct RunArgs {
    #[command(flatten)]
    start: StartArgs,
    /// What the command does; the next turn begins only after the proof of it
    #[arg(long, value_parser = member_command::expect_parser())]
    expect: Expect,
    /// Runs on this machine, with MEMBER_NAME and MEMBER_HOST set
    #[arg(last = true, required = true)]
    command: Vec<String>,
}

impl RunArgs {
    pub async fn execute(self, client: &Client) -> Result<Exit, Failure> {
        let (start, timeout) = (&self.start, self.start.timeout.duration());
        if start.dry_run {
            return start.ask(client, self.expect).await;
        }
        let mut body = start.body(self.expect)?;
        if start.target.holder.is_none() {
            // Two runs of the same script must not share one maintenance.
            body["holder"] = json!(format!("run-{:016x}", rand::random::<u64>()));
        }
        let stop = stop_signals()?;
        let granted = start.await_turn(client, body, &stop).await?;
        let id = text(&granted, "/id");
        print_warnings(&granted);
        output::print_error(format!("quorate: {}", state_line(&granted)));

        let mut members = list(&granted, "/members").to_vec();
        members.retain(|member| member["is_neighbor"] != true);
        // The command goes to the machine that the user has named, whatever its members report.
        if let Some(host) = &start.target.host {
            for member in &mut members {
                member["host"] = json!(host);
            }
        }
        let members = (members.as_slice(), "name");
        let ran = if stop.is_cancelled() {
            Err("interrupted before the command ran".to_owned())
        } else {
            member_command::run(self.process(), members, start.read.json, &stop).await
        };
        let mut waiter = Waiter::new(client, timeout).or_until(&stop);
        let status = match ran {
            Ok(status) => status,
            Err(text) => {
                withdraw(&mut waiter, &id).await?;
                return Err(Failure::Ended(Exit::Failed, text));
            }
        };
        let (path, body) = (["maintenance", id.as_str(), "end"], json!({}));
        let released = waiter.post(&path, &body).await;
        let maintenance = released.inspect_err(|_| {
            output::print_error(format!(
                "quorate: the maintenance is still open. To end it, run:\n  quorate ctl maintenance end {id}"
            ));
        })?;
        if !status.success() {
            output::print_error(format!("quorate: the command failed ({status})"));
            if self.expect == Expect::Nothing {
                return Ok(Exit::Failed);
            }
            if !member_command::has_had_effect(&mut waiter, &id, status).await? {
                return Err(not_ended(&maintenance));
            }
        }
        let ended = await_end(&mut waiter, &id).await?;
        if !status.success() && !member_command::is_connection_lost(status) {
            let text = format!(
                "the members are back, but the command failed ({status}). Check its work before you go on"
            );
            return Err(Failure::Ended(Exit::Failed, text));
        }
        Ok(show::print(&start.read, &ended, print_state))
    }

    fn process(&self) -> Command {
        let mut words = self.command.iter().map(String::as_str);
        let mut command = Command::new(words.next().unwrap_or_default());
        command.args(words);
        command
    }
}
