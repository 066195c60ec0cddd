//! `quorate serve`: runs the server.

use std::{path::PathBuf, sync::Arc};

use clap::Args;
use quorate_control::ClusterSetup;
use quorate_drivers::Driver;

use super::{INSTALLED_CONFIGURATION, output, privileges, service_manager, signals};
use crate::{
    cli::{exit::Exit, logs},
    configuration::{self, Configuration, ConfigurationError},
    console::{Application, Settings, copies, credential_reload::ReloadingDriver, notifications},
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
                privileges::run_as_owner(&data_dir, privileges::Root::GivenUp, serve(configuration))
            }
            Err(error) => output::misconfigured(&error),
        }
    }
}

async fn serve(configuration: Configuration) -> anyhow::Result<Exit> {
    let stop = signals::stop()?;
    let clusters = setups(&configuration)?;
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
    application.run_until_stopped(stop).await?;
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

/// Every configured cluster with its driver; connects to nothing yet.
///
/// # Errors
/// If a secret cannot be read or an address is invalid.
pub fn setups(configuration: &Configuration) -> anyhow::Result<Vec<ClusterSetup>> {
    let drivers = drivers(configuration)?;
    let clusters = configuration.clusters.iter().zip(drivers);
    Ok(clusters
        .map(|(cluster, driver)| ClusterSetup {
            registration: cluster.registration.clone(),
            driver,
            join_allowed: cluster.join_allowed.clone(),
            polling: cluster.polling,
        })
        .collect())
}

/// A driver for each configured cluster, in their order.
fn drivers(configuration: &Configuration) -> anyhow::Result<Vec<Arc<dyn Driver>>> {
    let mut problems = Vec::new();
    let mut drivers = Vec::new();
    let connections = configuration.connections()?;
    for (cluster, connection) in configuration.clusters.iter().zip(connections) {
        let name = connection.name.clone();
        let cluster = cluster.clone();
        match ReloadingDriver::follow(connection, move || cluster.connection()) {
            Ok(driver) => drivers.push(driver),
            Err(error) => problems.push(format!("cluster {name}: {error}")),
        }
    }
    if problems.is_empty() {
        Ok(drivers)
    } else {
        Err(ConfigurationError { problems }.into())
    }
}
