//! `quorate ctl reboot`: one maintenance for each host, carried out with the user's `ssh`.
//!
//! [`hosts`] decides the order and checks the hosts, and [`turn`] reboots one. The only state is in the server's
//! maintenance: its holder names the run, and it has a boot ID once `--before` has succeeded.

mod hosts;
mod turn;

use clap::{ArgGroup, Args};
use quorate_api::{
    ListMaintenanceQuery, MaintenanceResponse, PageSize, StartMaintenanceRequest,
    client::{ApiClient, Received},
    endpoints::ListMaintenance,
};
use quorate_clock::TimeSpan;
use quorate_model::{Expect, MaintenanceTarget};
use serde_json::json;
use sha2::{Digest as _, Sha256};

use self::{hosts::RebootHost, turn::HostTurn};
use crate::{
    change,
    error::CtlError,
    exit::Exit,
    maintenance::stop_signals,
    output,
    preview::confirmed,
    runner::{is_recent, shell::Shell},
    show::{ReadArgs, print_script},
};

const HOLDER_PREFIX: &str = "ctl-reboot-";

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("selection").required(true))]
pub struct RebootArgs {
    /// Names or addresses of machines; ssh gets them as you type them
    #[arg(value_name = "HOST", group = "selection")]
    hosts: Vec<String>,
    /// All hosts of this cluster
    #[arg(long, group = "selection")]
    cluster: Option<String>,
    /// All hosts of `quorate ctl hosts`
    #[arg(long, group = "selection")]
    all: bool,
    /// Shell command that runs on each host before its reboot, as root; it may restart services
    #[arg(long, value_name = "COMMAND")]
    before: Option<String>,
    /// Expected duration for one host; after it, its maintenance is overdue
    #[arg(long = "for", value_name = "DURATION", default_value = "30m")]
    duration: TimeSpan,
    /// Reason for the audit log
    #[arg(long, value_name = "TEXT", required_unless_present = "dry_run")]
    reason: Option<String>,
    /// Related ticket, for the audit log
    #[arg(long, value_name = "TEXT")]
    ticket: Option<String>,
    /// Show and check the hosts, and print the scripts
    #[arg(long)]
    dry_run: bool,
    /// Has no effect: this command always waits
    #[arg(long = "wait")]
    _wait: bool,
    /// Give up each wait after this time
    #[arg(long, value_name = "DURATION", default_value = "1h")]
    timeout: TimeSpan,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    read: ReadArgs,
}

impl RebootArgs {
    /// Stops at the first host that fails.
    pub async fn execute(self, client: &ApiClient) -> Result<Exit, CtlError> {
        let mut hosts = hosts::select(client, &self).await?;
        let holder = self.continue_run(client, &mut hosts).await?;
        hosts::sort(&mut hosts);
        self.show(&hosts);
        let shell = Shell::ssh();
        hosts::check(client, &shell, &self, &mut hosts).await?;
        if self.dry_run {
            self.print_dry_run(&hosts);
            return Ok(change::unchanged());
        }
        if !self.yes && !confirmed()? {
            output::print_error("quorate: nothing was changed");
            return Ok(Exit::Failed);
        }
        let stop = stop_signals()?;
        let mut ended = Vec::new();
        for (position, host) in hosts.iter().enumerate() {
            let turn = HostTurn {
                client,
                shell: &shell,
                stop: &stop,
                args: &self,
                host,
                label: format!("[{}/{}] {}", position + 1, hosts.len(), host.name),
            };
            ended.push(Box::pin(turn.run(&holder)).await?);
        }
        Ok(self.read.print(&Received::from_items(ended), |_| {
            output::print("All hosts have rebooted, and their members are back.");
        }))
    }

    /// Gives each host its open maintenance, and drops those that an unfinished run of this command has
    /// rebooted. Returns the holder of that run, or a new one.
    async fn continue_run(
        &self,
        client: &ApiClient,
        hosts: &mut Vec<RebootHost>,
    ) -> Result<String, CtlError> {
        // In this order, so that a maintenance that ends in between is in one of them.
        let query = ListMaintenanceQuery {
            own: true,
            ..Default::default()
        };
        let open = client
            .get_with(&ListMaintenance {}, &query)
            .await?
            .value
            .items;
        let query = ListMaintenanceQuery {
            limit: PageSize::MAX,
            ..Default::default()
        };
        let latest = client
            .get_with(&ListMaintenance {}, &query)
            .await?
            .value
            .items;
        for host in hosts.iter_mut() {
            host.open = open
                .iter()
                .find(|open| is_held_by(open, HOLDER_PREFIX) && host.is_in(open))
                .cloned();
        }
        let prefix = self.holder_prefix();
        let earlier = latest
            .iter()
            .find(|earlier| is_held_by(earlier, &prefix) && is_recent(earlier.created_at));
        let holder = earlier.and_then(|earlier| earlier.holder.clone());
        let is_done = |host: &RebootHost| {
            host.open.is_none()
                && latest
                    .iter()
                    .any(|ended| ended.holder == holder && host.is_in(ended) && is_completed(ended))
        };
        match &holder {
            Some(holder) if !hosts.iter().all(is_done) => {
                for host in hosts.extract_if(.., |host| is_done(host)) {
                    self.say(&format!(
                        "{} is done: the interrupted run of this command has rebooted it.",
                        host.name
                    ));
                }
                Ok(holder.clone())
            }
            _ => Ok(format!("{prefix}{:08x}", rand::random::<u32>())),
        }
    }

    /// The same for each run of the same command.
    fn holder_prefix(&self) -> String {
        let command = json!([self.hosts, self.cluster, self.all, self.before, self.reason]);
        let digest = Sha256::digest(command.to_string());
        let short = digest
            .iter()
            .take(4)
            .fold(0, |short, byte| (short << 8) | u32::from(*byte));
        format!("{HOLDER_PREFIX}{short:08x}-")
    }

    fn request(&self, host: &str) -> StartMaintenanceRequest {
        StartMaintenanceRequest {
            host: Some(host.to_owned()),
            expect: Some(Expect::Reboot),
            duration_ms: Some(self.duration.ms),
            reason: self.reason.clone(),
            ticket: self.ticket.clone(),
            ..Default::default()
        }
    }

    /// The request that the server takes for a repetition of `open`.
    fn repetition(&self, open: &MaintenanceResponse) -> StartMaintenanceRequest {
        let host = match &open.target {
            MaintenanceTarget::Host { host } => host.as_str(),
            _ => "",
        };
        StartMaintenanceRequest {
            reason: Some(open.reason.clone()),
            holder: open.holder.clone(),
            ..self.request(host)
        }
    }

    fn show(&self, hosts: &[RebootHost]) {
        self.say("Reboot these hosts, in this order:");
        for (position, host) in hosts.iter().enumerate() {
            self.say(&format!("  {}. {}", position + 1, host.describe()));
        }
        if let Some(command) = &self.before {
            self.say(&format!("Before each reboot, as root: {command}"));
        }
    }

    fn print_dry_run(&self, hosts: &[RebootHost]) {
        if self.read.json {
            output::json(&json!({ "items": hosts }));
            return;
        }
        if let Some(command) = &self.before {
            print_script(quorate_deployments::before("MAINTENANCE-ID", command).body());
        }
        print_script(quorate_deployments::reboot("BOOT-ID").body());
    }

    /// With `--json`, stdout is for one document.
    fn say(&self, line: &str) {
        if self.read.json {
            output::print_error(line);
        } else {
            output::print(line);
        }
    }
}

fn is_held_by(maintenance: &MaintenanceResponse, prefix: &str) -> bool {
    maintenance
        .holder
        .as_ref()
        .is_some_and(|holder| holder.starts_with(prefix))
}

/// A maintenance that a person has confirmed is back too, but without a reboot.
fn is_completed(maintenance: &MaintenanceResponse) -> bool {
    let ids = maintenance
        .boot_id
        .as_ref()
        .zip(maintenance.end_boot_id.as_ref());
    maintenance.is_back && ids.is_some_and(|(old, new)| old != new)
}
