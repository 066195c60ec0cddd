//! `quorate ctl schedules` and `schedule`.

use clap::{Args, Subcommand};
use quorate_api::{
    List, ReasonRequest, RunScheduleRequest, SchedulePause,
    client::ApiClient,
    endpoints::{Endpoint, ListSchedules, PauseSchedule, ResumeSchedule, RunSchedule},
};
use quorate_model::{ChangeState, ScheduleStatus};
use serde::Serialize;
use serde_json::{Value, json};

use crate::{
    change::{self, ImmediateArgs},
    error::CtlError,
    exit::Exit,
    output::{self, TerminalLine, cell},
    show::{ReadArgs, comma_separated, row},
    wait::WaitLimit,
};

#[derive(Debug, Subcommand)]
pub enum ScheduleCommand {
    /// Take the snapshots of a schedule now
    Run(RunScheduleArgs),
    /// Pause a schedule
    Pause(PauseArgs),
    /// Resume a schedule; one run replaces all that were missed
    Resume(PauseArgs),
}

#[derive(Debug, Args)]
pub struct RunScheduleArgs {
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

/// An item of `schedule run --json`.
#[derive(Serialize)]
struct PrintedRun {
    #[serde(flatten)]
    response: Value,
    /// With `--wait`: how its change has ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    state: Option<ChangeState>,
}

impl ScheduleCommand {
    pub async fn execute(self, client: &ApiClient) -> Result<Exit, CtlError> {
        match self {
            Self::Run(args) => args.execute(client).await,
            Self::Pause(args) => args.send(client, |name| PauseSchedule { name }).await,
            Self::Resume(args) => args.send(client, |name| ResumeSchedule { name }).await,
        }
    }
}

impl PauseArgs {
    async fn send<E>(self, client: &ApiClient, endpoint: fn(String) -> E) -> Result<Exit, CtlError>
    where
        E: Endpoint<Body = ReasonRequest, Response = SchedulePause>,
    {
        if self.dry_run {
            return preview(client, &self.name, &self.read).await;
        }
        let body = ReasonRequest {
            reason: self.reason,
        };
        let response = client
            .post(&endpoint(self.name.clone()), &body)
            .await
            .map_err(CtlError::of_change)?;
        Ok(self.read.print(&response, |response| {
            let state = if response.paused { "paused" } else { "resumed" };
            output::print(format!("{}: {state}", self.name));
        }))
    }
}

impl RunScheduleArgs {
    async fn execute(self, client: &ApiClient) -> Result<Exit, CtlError> {
        if self.dry_run {
            return preview(client, &self.name, &self.read).await;
        }
        let body = RunScheduleRequest {
            reason: self.reason,
        };
        let runs = client
            .post(&RunSchedule { name: self.name }, &body)
            .await
            .map_err(|error| CtlError::of_change(error).or_unknown("changes"))?;
        let mut waiter = self.limit.waiter(client);
        let mut exit = Exit::Done;
        let mut printed = Vec::new();
        for run in runs.into_items() {
            if !self.read.json {
                output::print(match &run.change {
                    Some(id) => format!("{}: change {id}", run.cluster),
                    None => format!("{}: not started: {}", run.cluster, cell(&run.error)),
                });
            }
            let mut state = None;
            match &run.change {
                Some(id) if self.wait => {
                    let ended = change::wait_until_settled(&mut waiter, id, &self.read).await?;
                    state = Some(ended.state);
                    match change::exit_of_settled(&mut waiter, &ended).await {
                        Exit::Done => {}
                        other => exit = other,
                    }
                }
                Some(_) => {}
                None => exit = Exit::Failed,
            }
            printed.push(PrintedRun {
                response: run.json,
                state,
            });
        }
        if self.read.json {
            output::json(&json!(List::from_iter(printed)));
        }
        Ok(exit)
    }
}

async fn preview(client: &ApiClient, name: &str, read: &ReadArgs) -> Result<Exit, CtlError> {
    let schedules = client.get(&ListSchedules {}).await?;
    let Some(schedule) = schedules
        .into_items()
        .find(|schedule| schedule.name == name)
    else {
        let text = format!("there is no schedule {name}; `quorate ctl schedules` lists them");
        return Err(CtlError::Ended(Exit::Failed, text));
    };
    read.print(&schedule, |schedule| {
        print_all(std::slice::from_ref(schedule))
    });
    Ok(change::unchanged())
}

pub async fn list(client: &ApiClient, read: &ReadArgs) -> Result<Exit, CtlError> {
    let schedules = client.get(&ListSchedules {}).await?;
    Ok(read.print(&schedules, |schedules| print_all(&schedules.items)))
}

fn print_all(schedules: &[ScheduleStatus]) {
    let heading = [
        "schedule",
        "cron",
        "time zone",
        "next",
        "storage",
        "clusters",
    ];
    output::table_of(heading, schedules.iter().map(schedule_row));
    for schedule in schedules {
        for cluster in &schedule.clusters {
            let subject = format!("{}, {}", schedule.name, cluster.name);
            if let Some(error) = &cluster.error {
                output::print(
                    TerminalLine::from(format!("{subject}: "))
                        .then(output::status("failed"))
                        .then(format!(": {error}")),
                );
            }
            let leaving = cluster.to_delete.len();
            if leaving > 0 {
                output::print(format!(
                    "{subject}: the next run deletes {leaving} old snapshots"
                ));
            }
        }
    }
}

fn schedule_row(schedule: &ScheduleStatus) -> Vec<String> {
    let clusters: Vec<String> = schedule
        .clusters
        .iter()
        .map(|cluster| cluster.name.to_string())
        .collect();
    let next = schedule
        .next
        .map_or_else(|| "paused".to_owned(), |next| next.to_string());
    row![
        schedule.name,
        schedule.cron,
        schedule.time_zone,
        next,
        comma_separated(&schedule.storage),
        comma_separated(&clusters)
    ]
}
