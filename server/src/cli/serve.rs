//! `quorate serve`: runs the server.

use std::{os::unix::net::UnixDatagram, path::PathBuf};

use clap::Args;
use quorate_control::{ClusterSetup, ServerLock, select_database};
use quorate_ctl::{Exit, output, signals};
use tokio_util::sync::CancellationToken;

use super::{INSTALLED_CONFIGURATION, errors, privileges, reload};
use crate::{
    cli::logs,
    configuration,
    configuration::{Configuration, ConfigurationError},
    console::{
        Application, ConsoleSettings, copies, notifications,
        reload::{Reloader, connect},
        standby,
    },
    identity::Identity,
};

#[derive(Debug, Args)]
pub struct ServeArgs {
    /// Configuration file
    #[arg(long, value_name = "FILE", default_value = INSTALLED_CONFIGURATION)]
    config: PathBuf,
    /// Print all configuration keys with defaults and descriptions, and exit
    #[arg(long)]
    print_config: bool,
    /// Format of the log on stderr
    #[arg(long, value_enum, default_value = "text")]
    log_format: logs::LogFormat,
}

impl ServeArgs {
    pub fn run(self) -> Exit {
        if self.print_config {
            output::print_verbatim(configuration::printed().trim_end());
            return Exit::Done;
        }
        logs::start(self.log_format);
        let mounted = reload::MountedVersion::of(&self.config);
        match Configuration::read(&self.config) {
            Ok(configuration) => {
                let data_dir = configuration.data_dir.clone();
                privileges::run_as_owner(
                    &data_dir,
                    privileges::Root::GivenUp,
                    serve(self.config, configuration, mounted),
                )
            }
            Err(error) => errors::misconfigured(&error),
        }
    }
}

async fn serve(
    file: PathBuf,
    configuration: Configuration,
    mounted: reload::MountedVersion,
) -> anyhow::Result<Exit> {
    let stop = signals::stop()?;
    let mut requests = reload::Requests::listen(&configuration.data_dir, mounted)?;
    let postgres = configuration.database.clone();
    if let Some(postgres) = &postgres {
        postgres.check_url().map_err(|error| ConfigurationError {
            messages: vec![format!("database.url_file: {error}")],
        })?;
    }
    select_database(&configuration.data_dir, postgres.as_ref())?;
    let mut reloader = Reloader::new(file, configuration);
    if postgres.is_none() {
        run_active(&mut reloader, &mut requests, None, &stop).await?;
        return Ok(Exit::Done);
    }
    // Each term has a runtime of its own, so that none of its tasks survives into the next one.
    let terms = tokio::task::spawn_blocking(move || {
        while !stop.is_cancelled() {
            let runtime = super::runtime()?;
            runtime.block_on(run_term(&mut reloader, &mut requests, &stop))?;
        }
        Ok(Exit::Done)
    });
    terms.await?
}

/// Waits as a standby, and is then the active instance until it loses the lock or is stopped.
async fn run_term(
    reloader: &mut Reloader,
    requests: &mut reload::Requests,
    stop: &CancellationToken,
) -> anyhow::Result<()> {
    let configuration = reloader.configuration();
    // A standby must not find out at its takeover that it cannot start.
    settings(reloader)?;
    let waiting = stop.child_token();
    let take_over = async {
        let lock = standby::wait(&configuration, report_ready, stop).await;
        waiting.cancel();
        lock
    };
    let (lock, ()) = tokio::join!(take_over, requests.answer(reloader, None, &waiting));
    let Some(lock) = lock? else {
        return Ok(());
    };
    // Only an active instance has issues, so it has to find again what a standby could not apply.
    let reloaded = reloader.reload_standby();
    if !reloaded.is_ok_and(|summary| summary.needs_restart.is_empty()) {
        requests.request_reload();
    }
    let is_lost = lock.is_lost();
    match run_active(reloader, requests, Some(lock), stop).await {
        Err(error) if is_lost.await => {
            tracing::error!("lost the database during the start: {error:#}");
            Ok(())
        }
        ended => ended,
    }
}

async fn run_active(
    reloader: &mut Reloader,
    requests: &mut reload::Requests,
    lock: Option<ServerLock>,
    stop: &CancellationToken,
) -> anyhow::Result<()> {
    let application = Application::build(ConsoleSettings {
        lock,
        ..settings(reloader)?
    })
    .await?;
    tracing::info!(address = application.address(), "listening");
    report_ready();
    let control = application.control().clone();
    let site = application.site().clone();
    let ending = stop.child_token();
    let closing = CancellationToken::new();
    let watching = async {
        ending.run_until_cancelled(control.lock_lost()).await;
        ending.cancel();
    };
    // A reload that has begun ends before the services do.
    let reloading = async {
        requests
            .answer(reloader, Some((&control, &site)), &ending)
            .await;
        closing.cancel();
    };
    let (served, (), ()) = tokio::join!(
        application.run_until_stopped(closing.clone()),
        reloading,
        watching
    );
    served
}

fn settings(reloader: &mut Reloader) -> anyhow::Result<ConsoleSettings> {
    let configuration = reloader.configuration();
    let clusters = reloader.clusters()?;
    let destinations = copies::destinations(&configuration.copies)?;
    let receivers = notifications::receivers(&configuration.notify)?;
    let identity = identity(&configuration)?;
    let mut settings = ConsoleSettings::new(configuration.data_dir, configuration.listen);
    settings.configuration = Some(configuration.version);
    settings.certificates = configuration.certificates;
    settings.break_glass = configuration.break_glass;
    settings.external_url = configuration.external_url;
    settings.read_only = configuration.read_only;
    settings.identity = identity;
    settings.session_idle = configuration.sessions.idle;
    settings.session_absolute = configuration.sessions.absolute;
    settings.step_up = configuration.step_up;
    settings.trusted_proxies = configuration.trusted_proxies;
    settings.streams_renewed = configuration.streams_renewed;
    settings.clusters = clusters;
    settings.approvals = configuration.approvals;
    settings.notify = receivers;
    settings.copies = destinations.copies;
    settings.recipients = destinations.recipients;
    let storages = copies::report_storages(&configuration.storage, &configuration.reports);
    settings.recipients.extend(storages);
    settings.reports = configuration.reports;
    settings.retention = configuration.retention;
    settings.snapshots = configuration.snapshots;
    settings.storage = configuration.storage;
    settings.backup = configuration.backup;
    settings.schedules = configuration.schedules;
    let configured = configuration.clusters.into_iter();
    settings.resolver = configuration.resolver;
    settings.defragmentation = configured
        .filter_map(|cluster| cluster.defragment)
        .collect();
    Ok(settings)
}

/// The identity mode, with its secrets and keys read from their files.
///
/// # Errors
/// If a file cannot be used.
pub fn identity(configuration: &Configuration) -> Result<Identity, ConfigurationError> {
    let identity = configuration.identity.identity();
    identity.map_err(|message| ConfigurationError {
        messages: vec![message],
    })
}

/// Every configured cluster with its driver, for commands that run once; connects to nothing yet.
///
/// # Errors
/// If a secret cannot be read or an address is invalid.
pub fn setups(configuration: &Configuration) -> anyhow::Result<Vec<ClusterSetup>> {
    configuration.connections()?;
    let (_, setups) = connect(configuration, |_| None)?;
    Ok(setups)
}

/// Reports to systemd that the server has started (`Type=notify`).
/// Does nothing if no service manager is waiting for the report.
pub fn report_ready() {
    let Some(socket) = std::env::var_os("NOTIFY_SOCKET") else {
        return;
    };
    let sent = UnixDatagram::unbound().and_then(|own| own.send_to(b"READY=1", socket));
    if let Err(error) = sent {
        tracing::warn!("cannot report the start to the service manager: {error}");
    }
}
