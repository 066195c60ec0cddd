//! `quorate ctl schedules` and `schedule`.

use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::{
    ReadArgs,
    change::{self, ImmediateArgs},
    client::{Client, Failure},
    show::{self, text},
    wait::WaitLimit,
};
use crate::cli::{exit::Exit, output};

#[derive(Debug, Subcommand)]
pub enum ScheduleCommand {
    /// Take the snapshots of a schedule now
    Run(RunArgs),
    /// Pause a schedule
    Pause(PauseArgs),
    /// Resume a schedule; one run replaces all that were missed
    Resume(PauseArgs),
}

#[derive(Debug, Args)]
pub struct RunArgs {
    /// Name of the schedule
    name: String,
    /// Reason for the audit log
    #[arg(long, value_name = "TEXT", required_unless_present = "dry_run")]
    reason: Option<String>,
    /// Show the schedule and its clusters, and take no snapshot
    #[arg(long)]
    dry_run: bool,
    /// Wait until the snapshots have ended
    #[arg(long)]
    wait: bool,
    #[command(flatten)]
    limit: WaitLimit,
    /// Has no effect: this command never asks for confirmation
    #[arg(long = "yes")]
    _yes: bool,
    #[command(flatten)]
    read: ReadArgs,
}

#[derive(Debug, Args)]
pub struct PauseArgs {
    /// Name of the schedule
    name: String,
    /// Reason for the audit log
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
    /// Show the schedule, and change nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    _immediate: ImmediateArgs,
    #[command(flatten)]
    read: ReadArgs,
}

impl ScheduleCommand {
    pub async fn execute(self, client: &Client) -> Result<Exit, Failure> {
        let (args, verb) = match self {
            Self::Run(args) => return run(client, &args).await,
            Self::Pause(args) => (args, "pause"),
            Self::Resume(args) => (args, "resume"),
        };
        let name = args.name.as_str();
        if args.dry_run {
            return preview(client, name, &args.read).await;
        }
        let body = json!({ "reason": args.reason });
        let answer = client.post(&["schedules", name, verb], &body, None).await?;
        Ok(show::print(&args.read, &answer, |_| {
            output::print(format!("{name}: {verb}d"));
        }))
    }
}

async fn preview(client: &Client, name: &str, read: &ReadArgs) -> Result<Exit, Failure> {
    let all = client.get(&["schedules"], &[]).await?;
    let mut schedules = show::list(&all, "/items").iter();
    let Some(schedule) = schedules.find(|it| it["name"] == name) else {
        let text = format!("there is no schedule {name}; `quorate ctl schedules` lists them");
        return Err(Failure::Ended(Exit::Failed, text));
    };
    show::print(read, schedule, |it| print_all(std::slice::from_ref(it)));
    Ok(change::unchanged())
}

async fn run(client: &Client, args: &RunArgs) -> Result<Exit, Failure> {
    if args.dry_run {
        return preview(client, &args.name, &args.read).await;
    }
    let (body, is_json) = (json!({ "reason": args.reason }), args.read.json);
    let path = ["schedules", args.name.as_str(), "run"];
    let started = client.post(&path, &body, None).await;
    let mut runs = started.map_err(|failure| failure.or_unknown("changes"))?;
    let mut waiter = args.limit.waiter(client);
    let mut exit = Exit::Done;
    let items = runs.get_mut("items").and_then(Value::as_array_mut);
    for run in items.into_iter().flatten() {
        let [cluster, id, error] = ["/cluster", "/change", "/error"].map(|it| text(run, it));
        let has_started = run["change"].is_string();
        if !is_json {
            output::print(if has_started {
                format!("{cluster}: change {id}")
            } else {
                format!("{cluster}: not started: {error}")
            });
        }
        if !has_started {
            exit = Exit::Failed;
        } else if args.wait {
            let ended = change::wait_until_settled(&mut waiter, &id, is_json).await?;
            run["state"] = ended["state"].clone();
            let failure = change::exit_of(&ended).filter(|it| *it != Exit::Done);
            exit = failure.unwrap_or(exit);
        }
    }
    if is_json {
        output::json(&runs);
    }
    Ok(exit)
}

pub async fn list(client: &Client, read: &ReadArgs) -> Result<Exit, Failure> {
    let all = client.get(&["schedules"], &[]).await?;
    Ok(show::print(read, &all, |all| {
        print_all(show::list(all, "/items"));
    }))
}

fn print_all(schedules: &[Value]) {
    let heading = [
        "schedule",
        "cron",
        "time zone",
        "next",
        "storage",
        "clusters",
    ];
    show::table(heading, schedules.iter().map(row).collect());
    for schedule in schedules {
        for cluster in show::list(schedule, "/clusters") {
            let subject = format!("{}, {}", text(schedule, "/name"), text(cluster, "/name"));
            if cluster["error"].is_string() {
                let failed = output::status("failed");
                output::print(format!("{subject}: {failed}: {}", text(cluster, "/error")));
            }
            let leaving = show::list(cluster, "/to_delete").len();
            if leaving > 0 {
                output::print(format!(
                    "{subject}: the next run deletes {leaving} old snapshots"
                ));
            }
        }
    }
}

fn row(schedule: &Value) -> Vec<String> {
    let names = |list: &str, name: &str| {
        let names = show::list(schedule, list).iter().map(|it| text(it, name));
        let names = names.collect::<Vec<_>>().join(", ");
        if names.is_empty() {
            "-".to_owned()
        } else {
            names
        }
    };
    let [name, cron, zone] = ["/name", "/cron", "/time_zone"].map(|it| text(schedule, it));
    let next = schedule["next"].as_str().unwrap_or("paused").to_owned();
    vec![
        name,
        cron,
        zone,
        next,
        names("/storage", ""),
        names("/clusters", "/name"),
    ]
}
