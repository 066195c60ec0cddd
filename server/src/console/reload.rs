//! Reads the configuration files again, and hands `control` the part that applies without a restart.

use std::{collections::BTreeMap, path::PathBuf, sync::Arc};

use quorate_control::{ClusterSetup, Control, Reload, Reloaded};
use quorate_driver_api::Driver;
use quorate_drivers::{ConnectError, ConnectionSettings, ReadConnection, ReloadingDriver};
use url::Url;

use super::notifications;
use crate::configuration::{Configuration, ConfigurationError, ConfiguredCluster};

const KEPT: &str = "cannot reload the configuration; the previous one stays in use";

/// The configuration of a running server.
pub struct Reloader {
    file: PathBuf,
    started: Configuration,
    running: Configuration,
    drivers: Drivers,
}

/// By the name of the cluster.
type Drivers = BTreeMap<String, Arc<ReloadingDriver>>;

impl Reloader {
    /// `configuration` was read from `file`.
    pub fn new(file: PathBuf, configuration: Configuration) -> Self {
        Self {
            file,
            started: configuration.clone(),
            running: configuration,
            drivers: Drivers::new(),
        }
    }

    /// The configuration in use.
    pub fn configuration(&self) -> Configuration {
        self.started.with_reloaded(&self.running)
    }

    /// The clusters with new drivers, for a start.
    ///
    /// # Errors
    /// If an address is invalid.
    pub fn clusters(&mut self) -> Result<Vec<ClusterSetup>, ConfigurationError> {
        let (drivers, setups) = connect(&self.running, |_| None)?;
        self.drivers = drivers;
        Ok(setups)
    }

    /// Takes the files for the time when this standby becomes active.
    ///
    /// # Errors
    /// Why it keeps the previous configuration.
    pub fn reload_standby(&mut self) -> Result<Reloaded, String> {
        let checked = self.read().and_then(|new| {
            notifications::receivers(&new.notify).map_err(|error| error.to_string())?;
            connect(&new, |_| None).map_err(|error| error.to_string())?;
            Ok(new)
        });
        let new = checked.inspect_err(|why| tracing::error!(why, "{KEPT}"))?;
        let summary = new.difference(&self.running, &self.started);
        self.running = new;
        tracing::info!("{summary}");
        Ok(summary)
    }

    fn read(&self) -> Result<Configuration, String> {
        let mut new = Configuration::read(&self.file).map_err(|error| error.to_string())?;
        // These change only with a restart.
        for cluster in &mut new.clusters {
            cluster.resolver = self.started.resolver;
            cluster.is_server_read_only = self.started.read_only;
        }
        Ok(new)
    }

    /// Applies the files. `site` is the URL of Quorate in browsers.
    ///
    /// # Errors
    /// Why nothing was applied, one error on each line. That is recorded, and an issue.
    pub async fn reload(&mut self, control: &Control, site: &Url) -> Result<Reloaded, String> {
        let reloaded = self.apply(control, site).await;
        if let Err(why) = &reloaded {
            tracing::error!(why, "{KEPT}");
            control.reject_configuration(why).await;
        }
        reloaded
    }

    /// Like [`Reloader::reload`], but records no error.
    ///
    /// # Errors
    /// Why nothing was applied.
    pub async fn apply(&mut self, control: &Control, site: &Url) -> Result<Reloaded, String> {
        let new = self.read()?;
        let receivers = notifications::receivers(&new.notify).map_err(|error| error.to_string())?;
        let running = self.running.clusters.iter();
        let running: BTreeMap<_, _> = running.map(|old| (old.name(), old)).collect();
        let kept = |cluster: &ConfiguredCluster| {
            let name = cluster.name();
            running
                .get(name)
                .filter(|old| old.has_addresses_of(cluster))?;
            self.drivers.get(name).cloned()
        };
        let (drivers, clusters) = connect(&new, kept).map_err(|error| error.to_string())?;
        let summary = new.difference(&self.running, &self.started);
        let reload = Reload {
            clusters,
            approvals: new.approvals.clone(),
            storage: new.storage.clone(),
            schedules: new.schedules.clone(),
            snapshots: new.snapshots,
            defragmentation: new
                .clusters
                .iter()
                .filter_map(|cluster| cluster.defragment.clone())
                .collect(),
            receivers: receivers
                .into_iter()
                .map(|receiver| receiver.linking_to(site))
                .collect(),
            version: new.version.clone(),
            summary: summary.clone(),
        };
        control
            .reload(reload)
            .await
            .map_err(|error| error.problem().with_hint())?;
        control.backups.set_schedule(new.backup.clone());
        for cluster in &new.clusters {
            if let Some(driver) = drivers.get(cluster.name()) {
                driver.read_with(reader(cluster));
            }
        }
        (self.running, self.drivers) = (new, drivers);
        tracing::info!("{summary}");
        Ok(summary)
    }
}

/// The clusters of `configuration`, each with the driver that `kept` returns, or a new one. Connects to nothing yet.
///
/// # Errors
/// If an address is invalid.
pub fn connect(
    configuration: &Configuration,
    kept: impl Fn(&ConfiguredCluster) -> Option<Arc<ReloadingDriver>>,
) -> Result<(Drivers, Vec<ClusterSetup>), ConfigurationError> {
    let mut drivers = Drivers::new();
    let mut setups = Vec::new();
    let mut errors = Vec::new();
    for cluster in &configuration.clusters {
        match kept(cluster).map_or_else(|| new_driver(cluster), Ok) {
            Ok(driver) => {
                setups.push(cluster.setup(driver.clone()));
                drivers.insert(cluster.name().to_owned(), driver);
            }
            Err(error) => errors.push(format!("cluster {}: {error}", cluster.name())),
        }
    }
    if errors.is_empty() {
        Ok((drivers, setups))
    } else {
        Err(ConfigurationError { messages: errors })
    }
}

fn new_driver(cluster: &ConfiguredCluster) -> Result<Arc<ReloadingDriver>, ConnectError> {
    ReloadingDriver::follow(cluster.registration.kind, reader(cluster), create_driver)
}

fn reader(cluster: &ConfiguredCluster) -> ReadConnection {
    let prefix = format!("cluster {}: ", cluster.name());
    let cluster = cluster.clone();
    Box::new(move || {
        cluster
            .connection()
            .map_err(|why| why.trim_start_matches(&prefix).to_owned())
    })
}

/// Creates the driver for `connection`, also if the cluster is simulated.
fn create_driver(connection: ConnectionSettings) -> Result<Arc<dyn Driver>, ConnectError> {
    if connection.kind.is_simulated() {
        return Ok(quorate_simulated::connect(
            &connection.seeds,
            connection.status_timeout,
        ));
    }
    quorate_drivers::connect(connection)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use quorate_model::Kind;

    use super::*;

    #[tokio::test]
    async fn driver_follows_read_only_of_cluster_and_server() {
        static IS_CREATED: AtomicBool = AtomicBool::new(false);
        let read = |server: bool, cluster: bool| {
            let text = format!(
                "read_only = {server}\n[[clusters]]\nname = \"blue\"\nkind = \"etcd\"\n\
             seeds = [\"http://127.0.0.1:1\"]\nread_only = {cluster}"
            );
            let configuration = Configuration::parse(&text, []).unwrap();
            reader(&configuration.clusters[0])
        };
        let driver = ReloadingDriver::follow(Kind::Etcd, read(false, false), |connection| {
            IS_CREATED.store(true, Ordering::Relaxed);
            create_driver(connection)
        })
        .unwrap();
        for (server, cluster, is_replaced) in [
            (false, true, true),
            (true, false, false),
            (false, false, true),
        ] {
            assert_eq!(
                read(server, cluster)().unwrap().read_only,
                server || cluster
            );
            IS_CREATED.store(false, Ordering::Relaxed);
            driver.read_with(read(server, cluster));
            assert_eq!(IS_CREATED.load(Ordering::Relaxed), is_replaced);
        }
    }
}
