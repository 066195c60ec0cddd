//! `quorate ctl maintenance`: its arguments, `start` and `list`. These commands are for scripts, so
//! none of them asks for confirmation.

mod end;
mod run;

use clap::{Args, Subcommand};
use quorate_model::Expect;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use super::{
    ReadArgs,
    client::{Client, Failure},
    member_command::expect_parser,
    show::{self, list, text},
    wait::Waiter,
};
use crate::{
    cli::{exit::Exit, output, signals},
    configuration::TimeSpan,
};

#[derive(Debug, Subcommand)]
pub enum MaintenanceCommand {
    /// Reserve the right to stop members. Exits with 0 if they may be stopped, and with 3 if not
    Start {
        #[command(flatten)]
        args: StartArgs,
        /// What you are going to do; the maintenance ends only with the proof of it
        #[arg(long, value_parser = expect_parser(), default_value = "nothing")]
        expect: Expect,
        /// With --expect reboot: /proc/sys/kernel/random/boot_id of the host; give the new one to `end`
        #[arg(long, value_name = "ID", requires = "expect")]
        boot_id: Option<String>,
    },
    /// End a maintenance, by its ID or by the target of `start`
    End(end::EndArgs),
    /// Wait for the turn of members, run your command, and wait until they are back
    Run(run::RunArgs),
    /// List open maintenance, oldest first
    List {
        /// Show only maintenance of this cluster
        #[arg(long)]
        cluster: Option<String>,
        /// Also show maintenance that has ended, newest first
        #[arg(long)]
        all: bool,
        #[command(flatten)]
        read: ReadArgs,
    },
}

// The flattened structs have no doc comments, because clap would show them as the help of each command.
#[derive(Debug, Args)]
struct Target {
    /// Name of the cluster; for `end`, the ID of a maintenance also works
    #[arg(required_unless_present = "host", conflicts_with = "host")]
    cluster: Option<String>,
    /// Names, IDs, hosts or pods of members
    #[arg(value_name = "MEMBER")]
    members: Vec<String>,
    /// All members of the cluster in this zone
    #[arg(long, conflicts_with_all = ["members", "host"])]
    zone: Option<String>,
    /// The members of all clusters on this machine, by any of its names or addresses
    #[arg(long)]
    host: Option<String>,
    /// Distinguishes callers that may name the same target; use the same text to start and to end
    #[arg(long, value_name = "TEXT")]
    holder: Option<String>,
}

impl Target {
    /// Only the first positional argument is given.
    const fn is_single_word(&self) -> bool {
        self.members.is_empty() && self.zone.is_none() && self.host.is_none()
    }

    fn body(&self) -> Value {
        json!({
            "cluster": self.cluster,
            "members": (!self.members.is_empty()).then_some(&self.members),
            "zone": self.zone,
            "host": self.host,
            "holder": self.holder,
        })
    }

    /// Asks whether the members may stop, and reserves nothing.
    async fn preview(&self, client: &Client, expect: Expect) -> Result<Value, Failure> {
        let mut body = self.body();
        body["expect"] = json!(expect);
        body["dry_run"] = json!(true);
        client.post(&["maintenance"], &body, None).await
    }
}

#[derive(Debug, Args)]
pub struct StartArgs {
    #[command(flatten)]
    target: Target,
    /// Expected duration; after it, the maintenance is overdue
    #[arg(long = "for", value_name = "DURATION", default_value = "30m")]
    duration: TimeSpan,
    /// Reason for the audit log
    #[arg(long, value_name = "TEXT", required_unless_present = "dry_run")]
    reason: Option<String>,
    /// Related ticket, for the audit log
    #[arg(long, value_name = "TEXT")]
    ticket: Option<String>,
    /// Only ask whether the members may stop now
    #[arg(long)]
    dry_run: bool,
    /// Wait until the members may stop; `run` always does
    #[arg(long)]
    wait: bool,
    /// Give up each wait after this time
    #[arg(long, value_name = "DURATION", default_value = "1h")]
    timeout: TimeSpan,
    /// Start against the checks; for administrators
    #[arg(long)]
    force: bool,
    /// Has no effect: this command never asks for confirmation
    #[arg(long = "yes")]
    _yes: bool,
    #[command(flatten)]
    read: ReadArgs,
}

impl MaintenanceCommand {
    pub async fn execute(self, client: &Client) -> Result<Exit, Failure> {
        match self {
            Self::Start {
                args,
                expect,
                boot_id,
            } => args.start(client, expect, boot_id).await,
            Self::End(args) => args.execute(client).await,
            Self::Run(args) => args.execute(client).await,
            Self::List { cluster, all, read } => {
                let filters = [("cluster", cluster), ("open", Some((!all).to_string()))];
                let query = show::query(filters, "100");
                let page = client.get(&["maintenance"], &query).await?;
                Ok(show::print(&read, &page, table))
            }
        }
    }
}

impl StartArgs {
    async fn start(
        &self,
        client: &Client,
        expect: Expect,
        boot_id: Option<String>,
    ) -> Result<Exit, Failure> {
        if self.dry_run {
            return self.ask(client, expect).await;
        }
        let mut body = self.body(expect)?;
        body["boot_id"] = json!(boot_id);
        let granted = if self.wait {
            self.await_turn(client, body, &stop_signals()?).await?
        } else {
            client.post(&["maintenance"], &body, None).await?
        };
        print_warnings(&granted);
        Ok(show::print(&self.read, &granted, print_state))
    }

    fn require_target(&self) -> Result<(), Failure> {
        let text = "name the members to stop, or add --zone ZONE";
        if self.target.is_single_word() {
            Err(Failure::Ended(Exit::Usage, text.to_owned()))
        } else {
            Ok(())
        }
    }

    fn body(&self, expect: Expect) -> Result<Value, Failure> {
        self.require_target()?;
        let mut body = self.target.body();
        body["duration_ms"] = json!(self.duration.ms);
        body["reason"] = json!(self.reason);
        body["ticket"] = json!(self.ticket);
        body["force"] = json!(self.force);
        body["expect"] = json!(expect);
        Ok(body)
    }

    async fn ask(&self, client: &Client, expect: Expect) -> Result<Exit, Failure> {
        self.require_target()?;
        let preview = self.target.preview(client, expect).await?;
        Ok(show::print(&self.read, &preview, print_preview))
    }

    /// Queues the request, and returns the maintenance once it is granted.
    async fn await_turn(
        &self,
        client: &Client,
        mut body: Value,
        stop: &CancellationToken,
    ) -> Result<Value, Failure> {
        body["wait"] = json!(true);
        body["wait_timeout_ms"] = json!(self.timeout.ms);
        let mut waiter = Waiter::new(client, self.timeout.duration()).or_until(stop);
        let mut maintenance = waiter.post(&["maintenance"], &body).await?;
        let id = text(&maintenance, "/id");
        while maintenance["state"] == "waiting" {
            report(&mut waiter, &maintenance);
            let polled = if waiter.pause().await {
                waiter.get(&["maintenance", &id]).await
            } else {
                let text = "gave up waiting; do not stop the members".to_owned();
                Err(Failure::Ended(Exit::Refused, text))
            };
            // A request that stays in the queue would be granted with nobody there to end it.
            if polled.is_err() {
                withdraw(&mut waiter, &id).await?;
            }
            maintenance = polled?;
        }
        if maintenance["state"] == "active" {
            return Ok(maintenance);
        }
        let text = format!("do not stop the members: {}", state_line(&maintenance));
        Err(Failure::Ended(Exit::Refused, text))
    }
}

/// Ends a maintenance for which nothing was stopped. It may just have been granted, and would then
/// wait for a restart without the confirmation.
async fn withdraw(waiter: &mut Waiter<'_>, id: &str) -> Result<Value, Failure> {
    let body = json!({ "confirm": true });
    let withdrawn = waiter.post(&["maintenance", id, "end"], &body).await;
    withdrawn.inspect_err(|_| {
        output::print_error(format!(
            "quorate: the maintenance is still open. To end it, run:\n  quorate ctl maintenance end {id} --confirm"
        ));
    })
}

fn stop_signals() -> Result<CancellationToken, Failure> {
    let failed = |error| Failure::Ended(Exit::Failed, format!("cannot handle signals: {error}"));
    signals::stop().map_err(failed)
}

fn report(waiter: &mut Waiter<'_>, maintenance: &Value) {
    if let Some(what) = maintenance["waiting_for"].as_str() {
        waiter.report(what);
    }
}

/// `maintenance 0193… of host db-14: active until 2026-11-21T14:30:00Z`
fn state_line(maintenance: &Value) -> String {
    let [id, title, state] = ["/id", "/title", "/state"].map(|it| text(maintenance, it));
    let mut details = ["/outcome", "/waiting_for"].into_iter();
    let rest = match details.find(|it| maintenance.pointer(it).is_some_and(Value::is_string)) {
        Some(detail) => format!(". {}", text(maintenance, detail)),
        None if state == "active" => format!(" until {}", text(maintenance, "/until")),
        None => String::new(),
    };
    format!("maintenance {id} of {title}: {state}{rest}")
}

fn print_state(maintenance: &Value) {
    output::print(state_line(maintenance));
}

fn print_warnings(maintenance: &Value) {
    for warning in list(maintenance, "/warnings") {
        output::print_error(format!("quorate: warning: {}", text(warning, "")));
    }
}

fn print_preview(preview: &Value) {
    output::print(text(preview, "/sentence"));
    let verdicts = list(preview, "/clusters");
    let rows = show::rows(verdicts, ["/cluster", "/label", "/text"]);
    show::table(["cluster", "verdict", "summary"], rows);
    for verdict in verdicts {
        let checks = list(verdict, "/checks").iter();
        for check in checks.filter(|check| check["level"] == "warn") {
            let (cluster, warning) = (text(verdict, "/cluster"), text(check, "/text"));
            output::print(format!(
                "{}: {cluster}: {warning}",
                output::status("warning")
            ));
        }
        let checks = list(verdict, "/checks").iter();
        for check in checks.filter(|check| check["code"] == "not-checked") {
            output::print(format!(
                "{}: {}",
                text(verdict, "/cluster"),
                text(check, "/text")
            ));
        }
    }
}

fn table(page: &Value) {
    let heading = ["id", "state", "target", "until", "by", "reason"];
    let fields = [
        "/id",
        "/state",
        "/title",
        "/until",
        "/requested_by/name",
        "/reason",
    ];
    show::table(heading, show::rows(list(page, "/items"), fields));
}
