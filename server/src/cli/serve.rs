//! `quorate serve`: runs the server.

use std::path::PathBuf;

use clap::Args;
use quorate_control::ClusterSetup;
use tokio_util::sync::CancellationToken;

use super::{INSTALLED_CONFIGURATION, output, privileges, reload, service_manager, signals};
use crate::{
    cli::{exit::Exit, logs},
    configuration::{self, Configuration, ConfigurationError},
    console::{
        Application, Settings, copies, notifications,
        reload::{Reloader, connect},
    },
    identity::Identity,
};

#[derive(Debug, Args)]
pub struct Serve {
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

impl Serve {
    pub fn run(self) -> Exit {
        if self.print_config {
            output::print(configuration::printed().trim_end());
            return Exit::Done;
        }
        logs::start(self.log_format);
        match Configuration::read(&self.config) {
            Ok(configuration) => {
                let data_dir = configuration.data_dir.clone();
                privileges::run_as_owner(
                    &data_dir,
                    privileges::Root::GivenUp,
                    serve(self.config, configuration),
                )
            }
            Err(error) => output::misconfigured(&error),
        }
    }
}

async fn serve(file: PathBuf, configuration: Configuration) -> anyhow::Result<Exit> {
    let stop = signals::stop()?;
    let requests = reload::Requests::listen(&configuration.data_dir)?;
    let (reloader, clusters) = Reloader::new(file, &configuration)?;
    let destinations = copies::destinations(&configuration.copies)?;
    let receivers = notifications::receivers(&configuration.notify)?;
    let identity = identity(&configuration)?;
    let mut settings = Settings::new(configuration.data_dir, configuration.listen);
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
    settings.schedules = configuration.schedules;
    let configured = configuration.clusters.into_iter();
    settings.defragmentation = configured.filter_map(|it| it.defragment).collect();
    let application = Application::build(settings).await?;
    tracing::info!(address = application.address(), "listening");
    service_manager::report_ready();
    let (control, site) = (application.control().clone(), application.site().clone());
    let closing = CancellationToken::new();
    // A reload that has begun ends before the services do.
    let reloading = async {
        requests.answer(reloader, (&control, &site), &stop).await;
        closing.cancel();
    };
    let (served, ()) = tokio::join!(application.run_until_stopped(closing.clone()), reloading);
    served?;
    Ok(Exit::Done)
}

/// The identity mode, with its secrets and keys read from their files.
///
/// # Errors
/// If a file cannot be used.
pub fn identity(configuration: &Configuration) -> Result<Identity, ConfigurationError> {
    let identity = configuration.identity.identity();
    identity.map_err(|problem| ConfigurationError {
        problems: vec![problem],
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
