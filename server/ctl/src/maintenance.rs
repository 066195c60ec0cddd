//! `quorate ctl maintenance`. These commands are for scripts, so none of them asks for confirmation.

use std::time::Duration;

use clap::{Args, Subcommand};
use quorate_api::{
    EndMaintenanceRequest, List, ListMaintenanceQuery, MaintainedMemberResponse,
    MaintenanceResponse, StartMaintenanceRequest,
    client::{ApiClient, Received},
    endpoints::{EndMaintenance, GetMaintenance, ListMaintenance, StartMaintenance},
};
use quorate_clock::TimeSpan;
use quorate_model::{
    ClusterName, Expect, Level, MaintenanceState, MaintenanceTarget, ReasonCode, StopPreview,
    StopVerdict,
};
use tokio::process::Command;
use tokio_util::sync::CancellationToken;

use crate::{
    error::CtlError,
    exit::Exit,
    member_command::{self, MemberVariables, expect_parser},
    output::{self, cell},
    show::{ReadArgs, row},
    signals,
    wait::Waiter,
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
    End(EndArgs),
    /// Wait for the turn of members, run your command, and wait until they are back
    Run(RunMaintenanceArgs),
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

impl MaintenanceCommand {
    pub async fn execute(self, client: &ApiClient) -> Result<Exit, CtlError> {
        match self {
            Self::Start {
                args,
                expect,
                boot_id,
            } => args.start(client, expect, boot_id).await,
            Self::End(args) => args.execute(client).await,
            Self::Run(args) => args.execute(client).await,
            Self::List { cluster, all, read } => {
                let query = ListMaintenanceQuery {
                    cluster,
                    open: !all,
                    ..Default::default()
                };
                let page = client.get_with(&ListMaintenance {}, &query).await?;
                Ok(read.print(&page, print_table))
            }
        }
    }
}

// The flattened structs have no doc comments, because clap would show them as the help of each command.
#[derive(Debug, Args)]
struct TargetArgs {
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

impl TargetArgs {
    /// Only the first positional argument is given.
    const fn is_single_word(&self) -> bool {
        self.members.is_empty() && self.zone.is_none() && self.host.is_none()
    }

    fn request(&self, expect: Expect) -> StartMaintenanceRequest {
        StartMaintenanceRequest {
            cluster: self.cluster.clone(),
            members: (!self.members.is_empty()).then(|| self.members.clone()),
            zone: self.zone.clone(),
            host: self.host.clone(),
            holder: self.holder.clone(),
            expect: Some(expect),
            ..Default::default()
        }
    }

    fn names_cluster(&self, cluster: &ClusterName) -> bool {
        self.cluster.as_deref() == Some(cluster.as_str())
    }

    fn names_member(&self, member: &MaintainedMemberResponse, resolved: &[StopVerdict]) -> bool {
        let is_resolved = resolved.iter().any(|verdict| {
            verdict.cluster == member.cluster && verdict.members.contains(&member.id)
        });
        let is_named = self.names_cluster(&member.cluster)
            && self
                .members
                .iter()
                .any(|name| *name == member.name || name == member.id.as_str());
        is_resolved || is_named || self.host.as_ref() == Some(&member.host)
    }

    fn is_same_zone_or_host(&self, target: &MaintenanceTarget) -> bool {
        match target {
            MaintenanceTarget::Zone { cluster, zone } => {
                self.names_cluster(cluster) && self.zone.as_ref() == Some(zone)
            }
            MaintenanceTarget::Host { host } => self.host.as_ref() == Some(host),
            MaintenanceTarget::Members { .. } | MaintenanceTarget::Pod { .. } => false,
        }
    }

    fn overlaps(&self, maintenance: &MaintenanceResponse, resolved: &[StopVerdict]) -> bool {
        self.is_same_zone_or_host(&maintenance.target)
            || maintenance
                .members
                .iter()
                .any(|member| self.names_member(member, resolved))
    }

    /// Ending it releases nothing that another holder or a plan relies on.
    fn owns(&self, maintenance: &MaintenanceResponse, resolved: &[StopVerdict]) -> bool {
        let names_all = maintenance
            .members
            .iter()
            .all(|member| member.is_neighbor || self.names_member(member, resolved));
        maintenance.holder == self.holder
            && maintenance.plan.is_none()
            && (names_all || self.is_same_zone_or_host(&maintenance.target))
    }
}

#[derive(Debug, Args)]
pub struct StartArgs {
    #[command(flatten)]
    target: TargetArgs,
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

impl StartArgs {
    async fn start(
        &self,
        client: &ApiClient,
        expect: Expect,
        boot_id: Option<String>,
    ) -> Result<Exit, CtlError> {
        if self.dry_run {
            return self.ask(client, expect).await;
        }
        let request = StartMaintenanceRequest {
            boot_id,
            ..self.request(expect)?
        };
        let granted = if self.wait {
            await_turn(client, request, self.timeout, &stop_signals()?).await?
        } else {
            client
                .post(&StartMaintenance {}, &request)
                .await
                .map_err(CtlError::of_change)?
        };
        print_warnings(&granted);
        Ok(self.read.print(&granted, print_state))
    }

    fn require_target(&self) -> Result<(), CtlError> {
        let text = "name the members to stop, or add --zone ZONE";
        if self.target.is_single_word() {
            Err(CtlError::Ended(Exit::Usage, text.to_owned()))
        } else {
            Ok(())
        }
    }

    fn request(&self, expect: Expect) -> Result<StartMaintenanceRequest, CtlError> {
        self.require_target()?;
        Ok(StartMaintenanceRequest {
            duration_ms: Some(self.duration.ms),
            reason: self.reason.clone(),
            ticket: self.ticket.clone(),
            force: self.force,
            ..self.target.request(expect)
        })
    }

    async fn ask(&self, client: &ApiClient, expect: Expect) -> Result<Exit, CtlError> {
        self.require_target()?;
        let preview = client
            .dry_run(&StartMaintenance {}, &self.target.request(expect))
            .await?;
        Ok(self.read.print(&preview, print_preview))
    }
}

#[derive(Debug, Args)]
pub struct EndArgs {
    #[command(flatten)]
    target: TargetArgs,
    /// Wait until the members have replicated again for 10 s
    #[arg(long)]
    wait: bool,
    /// Give up waiting after this time
    #[arg(long, value_name = "DURATION", default_value = "1h")]
    timeout: TimeSpan,
    /// The boot ID of the host now; it proves the reboot if `start` got another one
    #[arg(long, value_name = "ID")]
    boot_id: Option<String>,
    /// Confirm that no restart or reboot is pending, in place of the proof
    #[arg(long)]
    confirm: bool,
    /// End it at once, even if the members are not back; for administrators
    #[arg(long)]
    force: bool,
    /// Only show which maintenance would end
    #[arg(long)]
    dry_run: bool,
    /// Has no effect: the audit log has the reason of the start
    #[arg(long = "reason", value_name = "TEXT")]
    _reason: Option<String>,
    /// Has no effect: this command never asks for confirmation
    #[arg(long = "yes")]
    _yes: bool,
    #[command(flatten)]
    read: ReadArgs,
}

impl EndArgs {
    async fn execute(self, client: &ApiClient) -> Result<Exit, CtlError> {
        let timeout = if self.wait {
            self.timeout.duration()
        } else {
            Duration::ZERO
        };
        let mut waiter = Waiter::new(client, timeout);
        let mut all = self.find(&mut waiter).await?;
        if !self.dry_run {
            let request = EndMaintenanceRequest {
                confirm: self.confirm,
                force: self.force,
                boot_id: self.boot_id,
                ..Default::default()
            };
            for maintenance in &mut all {
                let id = maintenance.id.clone();
                *maintenance = waiter.post(&EndMaintenance { id }, &request).await?;
            }
            if self.wait && !self.force {
                for maintenance in &mut all {
                    *maintenance = await_end(&mut waiter, &maintenance.id).await?;
                }
            }
        }
        // An ID names one maintenance, a target any number of them.
        Ok(match all.as_slice() {
            [one] if self.target.is_single_word() => self.read.print(one, print_state),
            _ => self.read.print(&Received::from_items(all), |all| {
                all.items.iter().for_each(print_state)
            }),
        })
    }

    async fn find(
        &self,
        waiter: &mut Waiter<'_>,
    ) -> Result<Vec<Received<MaintenanceResponse>>, CtlError> {
        let target = &self.target;
        if let Some(id) = target.cluster.clone()
            && target.is_single_word()
        {
            return Ok(vec![waiter.get(&GetMaintenance { id }).await?]);
        }
        let client = waiter.client();
        let query = ListMaintenanceQuery {
            open: true,
            ..Default::default()
        };
        let open = waiter
            .retry(async || client.get_with(&ListMaintenance {}, &query).await)
            .await?;
        let query = ListMaintenanceQuery {
            own: true,
            ..Default::default()
        };
        let requested = waiter
            .retry(async || client.get_with(&ListMaintenance {}, &query).await)
            .await?;
        let is_requested = |id: &str| {
            requested
                .items
                .iter()
                .any(|maintenance| maintenance.id == id)
        };
        let resolved = if requested
            .items
            .iter()
            .any(|maintenance| target.owns(maintenance, &[]))
        {
            Vec::new()
        } else {
            // `start` may have got the members by other names.
            read_verdicts(waiter, &target.request(Expect::Nothing)).await?
        };
        let (mut own, others): (Vec<_>, Vec<_>) = open
            .into_items()
            .filter(|maintenance| target.overlaps(maintenance, &resolved))
            .partition(|maintenance| {
                target.owns(maintenance, &resolved) && is_requested(&maintenance.id)
            });
        // A request that waits for the same members is the next caller's.
        if own
            .iter()
            .any(|maintenance| maintenance.state != MaintenanceState::Waiting)
        {
            own.retain(|maintenance| maintenance.state != MaintenanceState::Waiting);
        }
        if own.is_empty() {
            output::print_error(
                "quorate: no maintenance is open for this target, token and holder",
            );
            for other in &others {
                output::print_error(format!("quorate: only its ID ends {}", state_line(other)));
            }
        }
        Ok(own)
    }
}

#[derive(Debug, Args)]
pub struct RunMaintenanceArgs {
    #[command(flatten)]
    start: StartArgs,
    /// What the command does; the next turn begins only after the proof of it
    #[arg(long, value_parser = expect_parser())]
    expect: Expect,
    /// Runs on this machine, with MEMBER_NAME and MEMBER_HOST set
    #[arg(last = true, required = true)]
    command: Vec<String>,
}

impl RunMaintenanceArgs {
    async fn execute(self, client: &ApiClient) -> Result<Exit, CtlError> {
        let start = &self.start;
        if start.dry_run {
            return start.ask(client, self.expect).await;
        }
        let mut request = start.request(self.expect)?;
        // Two runs of the same script must not share one maintenance.
        request
            .holder
            .get_or_insert_with(|| format!("run-{:016x}", rand::random::<u64>()));
        let stop = stop_signals()?;
        let granted = await_turn(client, request, start.timeout, &stop).await?;
        let id = &granted.id;
        print_warnings(&granted);
        output::print_error(format!("quorate: {}", state_line(&granted)));

        let ran = if stop.is_cancelled() {
            Err("interrupted before the command ran".to_owned())
        } else {
            member_command::run(
                self.process(),
                &self.variables(&granted),
                &start.read,
                &stop,
            )
            .await
        };
        let mut waiter = Waiter::new(client, start.timeout.duration()).or_until(&stop);
        let status = match ran {
            Ok(status) => status,
            Err(text) => {
                withdraw(&mut waiter, id).await?;
                return Err(CtlError::Ended(Exit::Failed, text));
            }
        };
        let maintenance = release(&mut waiter, id, &EndMaintenanceRequest::default()).await?;
        if !status.success() {
            output::print_error(format!("quorate: the command failed ({status})"));
            if self.expect == Expect::Nothing {
                return Ok(Exit::Failed);
            }
            if !member_command::has_had_effect(&mut waiter, id, status).await? {
                return Err(not_ended(&maintenance));
            }
        }
        let ended = await_end(&mut waiter, id).await?;
        if !status.success() && !member_command::is_connection_lost(status) {
            let text = format!(
                "the members are back, but the command failed ({status}). Check its work before you go on"
            );
            return Err(CtlError::Ended(Exit::Failed, text));
        }
        Ok(start.read.print(&ended, print_state))
    }

    fn process(&self) -> Command {
        let mut words = self.command.iter().map(String::as_str);
        let mut command = Command::new(words.next().unwrap_or_default());
        command.args(words);
        command
    }

    fn variables<'a>(&'a self, granted: &'a MaintenanceResponse) -> MemberVariables<'a> {
        // The command goes to the machine that the user has named, whatever its members report.
        let named_host = self.start.target.host.as_deref();
        let (names, hosts) = granted
            .members
            .iter()
            .filter(|member| !member.is_neighbor)
            .map(|member| (member.name.as_str(), named_host.unwrap_or(&member.host)))
            .unzip();
        MemberVariables { names, hosts }
    }
}

/// Asks whether the members may stop, and reserves nothing. If a cluster refuses, only those that refuse are
/// listed. A wrong name fails, so that it does not pass for success.
pub async fn read_verdicts(
    waiter: &mut Waiter<'_>,
    request: &StartMaintenanceRequest,
) -> Result<Vec<StopVerdict>, CtlError> {
    let client = waiter.client();
    match waiter
        .retry(async || client.dry_run(&StartMaintenance {}, request).await)
        .await
    {
        Err(CtlError::Problem(problem)) if problem.status == 422 => Ok(problem.blocking),
        preview => Ok(preview?.value.clusters),
    }
}

/// Queues the request, and returns the maintenance once it is granted.
pub async fn await_turn(
    client: &ApiClient,
    mut request: StartMaintenanceRequest,
    timeout: TimeSpan,
    stop: &CancellationToken,
) -> Result<Received<MaintenanceResponse>, CtlError> {
    request.wait = true;
    request.wait_timeout_ms = Some(timeout.ms);
    let mut waiter = Waiter::new(client, timeout.duration()).or_until(stop);
    let mut maintenance = waiter.post(&StartMaintenance {}, &request).await?;
    let id = maintenance.id.clone();
    while maintenance.state == MaintenanceState::Waiting {
        report(&mut waiter, &maintenance);
        let polled = if waiter.pause().await {
            waiter.get(&GetMaintenance { id: id.clone() }).await
        } else {
            let text = "gave up waiting; do not stop the members".to_owned();
            Err(CtlError::Ended(Exit::Refused, text))
        };
        // A request that stays in the queue would be granted with nobody there to end it.
        if polled.is_err() {
            withdraw(&mut waiter, &id).await?;
        }
        maintenance = polled?;
    }
    if maintenance.state == MaintenanceState::Active {
        return Ok(maintenance);
    }
    let text = format!("do not stop the members: {}", state_line(&maintenance));
    Err(CtlError::Ended(Exit::Refused, text))
}

/// Ends a maintenance for which nothing was stopped. It may just have been granted, and would then
/// wait for a restart without the confirmation.
async fn withdraw(waiter: &mut Waiter<'_>, id: &str) -> Result<(), CtlError> {
    let request = EndMaintenanceRequest {
        confirm: true,
        ..Default::default()
    };
    release(waiter, id, &request).await.map(drop)
}

/// Ends a maintenance that this command has started, or prints how to do that.
async fn release(
    waiter: &mut Waiter<'_>,
    id: &str,
    request: &EndMaintenanceRequest,
) -> Result<Received<MaintenanceResponse>, CtlError> {
    let endpoint = EndMaintenance { id: id.to_owned() };
    waiter.post(&endpoint, request).await.inspect_err(|_| {
        let option = if request.confirm { " --confirm" } else { "" };
        output::print_error("quorate: the maintenance is still open. To end it, run:");
        output::print_error(format!("  quorate ctl maintenance end {id}{option}"));
    })
}

/// Returns the maintenance once it has ended.
async fn await_end(
    waiter: &mut Waiter<'_>,
    id: &str,
) -> Result<Received<MaintenanceResponse>, CtlError> {
    loop {
        let maintenance = waiter.get(&GetMaintenance { id: id.to_owned() }).await?;
        if are_back(waiter, &maintenance)? {
            return Ok(maintenance);
        }
        if !waiter.pause().await {
            return Err(not_ended(&maintenance));
        }
    }
}

/// Whether it has ended with its members back. While it is open, prints what it waits for.
pub fn are_back(
    waiter: &mut Waiter<'_>,
    maintenance: &MaintenanceResponse,
) -> Result<bool, CtlError> {
    if maintenance.state != MaintenanceState::Ended {
        report(waiter, maintenance);
        return Ok(false);
    }
    if !maintenance.is_back && maintenance.granted_at.is_some() {
        let text = format!("the members may not be back: {}", state_line(maintenance));
        return Err(CtlError::Ended(Exit::Failed, text));
    }
    Ok(true)
}

/// The error of a wait that is over, with the way to go on.
fn not_ended(maintenance: &MaintenanceResponse) -> CtlError {
    let end = format!("quorate ctl maintenance end {}", maintenance.id);
    if maintenance.lacks_proof() {
        let expected = maintenance.expect.as_str();
        CtlError::Unfinished {
            text: format!(
                "Quorate has seen no {expected}, so the members still count as stopped. If no {expected} is pending, run:"
            ),
            command: format!("{end} --confirm"),
        }
    } else {
        let text = "the members are not back yet; the maintenance ends by itself when they are. To wait for that, run:";
        CtlError::Unfinished {
            text: text.to_owned(),
            command: format!("{end} --wait"),
        }
    }
}

/// Cancelled by SIGINT or SIGTERM.
pub fn stop_signals() -> Result<CancellationToken, CtlError> {
    let failed = |error| CtlError::Ended(Exit::Failed, format!("cannot handle signals: {error}"));
    signals::stop().map_err(failed)
}

fn report(waiter: &mut Waiter<'_>, maintenance: &MaintenanceResponse) {
    if let Some(what) = &maintenance.waiting_for {
        waiter.report(what);
    }
}

/// `maintenance 0193… of host db-14: active until 2026-11-21T14:30:00Z`
pub fn state_line(maintenance: &MaintenanceResponse) -> String {
    let rest = match maintenance
        .outcome
        .as_ref()
        .or(maintenance.waiting_for.as_ref())
    {
        Some(detail) => format!(". {detail}"),
        None if maintenance.state == MaintenanceState::Active => {
            format!(" until {}", cell(&maintenance.until))
        }
        None => String::new(),
    };
    format!(
        "maintenance {} of {}: {}{rest}",
        maintenance.id,
        maintenance.title,
        cell(&maintenance.state)
    )
}

fn print_state(maintenance: &MaintenanceResponse) {
    output::print(state_line(maintenance));
}

fn print_warnings(maintenance: &MaintenanceResponse) {
    for warning in &maintenance.warnings {
        output::print_error(format!("quorate: warning: {warning}"));
    }
}

fn print_preview(preview: &StopPreview) {
    output::print(&preview.sentence);
    let rows = preview
        .clusters
        .iter()
        .map(|verdict| row![verdict.cluster, verdict.label, verdict.text]);
    output::table_of(["cluster", "verdict", "summary"], rows);
    for verdict in &preview.clusters {
        let cluster = &verdict.cluster;
        for check in verdict.checks_of(Level::Warn) {
            output::print(output::status("warning").then(format!(": {cluster}: {}", check.text)));
        }
        for check in &verdict.checks {
            if check.code == ReasonCode::NotChecked {
                output::print(format!("{cluster}: {}", check.text));
            }
        }
    }
}

fn print_table(page: &List<MaintenanceResponse>) {
    let rows = page.items.iter().map(|maintenance| {
        row![
            maintenance.id,
            maintenance.state,
            maintenance.title,
            maintenance.until,
            maintenance.requested_by.name,
            maintenance.reason
        ]
    });
    output::table_of(["id", "state", "target", "until", "by", "reason"], rows);
}
