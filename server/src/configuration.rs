//! The configuration file, and the environment variables that override it. Connects to nothing.
//!
//! `example.toml` lists every key with its type, default and description. `schema` compares a file
//! with it and reports all errors at once: serde alone would stop at the first one and could
//! quote a secret. Then serde fills the struct of each section, and the section checks its values
//! and converts them to the settings of the server.
//!
//! To add a key, add it to `example.toml` and to the struct of its section. A test fails if the struct
//! has no such field, or if the example shows a wrong default.

mod approvals;
mod audit;
mod authorities;
mod backup;
mod clusters;
mod difference;
mod environment;
mod errors;
mod files;
mod hosts;
mod identity;
mod login;
mod notify;
mod polling;
mod schema;
mod selector;
mod server;
mod snapshots;
mod storage;

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use approvals::ApprovalSection;
use audit::AuditSection;
pub use audit::{Certificates, CopyContent, CopyDestination, CopyTarget, storage_recipient};
use backup::BackupSection;
use clusters::ClusterSection;
pub use clusters::ConfiguredCluster;
use errors::KeyErrors;
pub use files::{additions_dir, configuration_files};
use identity::IdentitySection;
pub use identity::{Mode, OidcClient, ProxyMode, SessionTimeouts};
use notify::NotifySection;
pub use notify::{ConfiguredReceiver, ReceiverKind};
use polling::PollingSection;
use quorate_control::{
    ApprovalPolicy, BackupSchedule, PollIntervals, Postgres, ReportPlan, Retention, SnapshotLimits,
    SnapshotSchedule, StorageSettings, step_up::StepUpRules,
};
use quorate_drivers::ConnectionSettings;
pub use quorate_model::INSTALLED_CONFIGURATION;
use serde::Deserialize;
use server::{DatabaseSection, ServerSection};
pub use server::{Listen, STREAMS_RENEWED_EVERY};
use sha2::{Digest as _, Sha256};
use snapshots::SnapshotsSection;
use storage::StorageSection;
use toml::Table;
use url::Url;

use crate::{
    http::listening::{break_glass::BreakGlassSocket, tls::TlsFiles},
    identity::TrustedProxies,
};

/// The annotated example file: every key with its default. It is a valid configuration.
#[must_use]
pub fn printed() -> String {
    schema::EXAMPLE.to_owned()
}

/// All errors of a configuration, one per line.
#[derive(Debug, thiserror::Error)]
#[error("{}", messages.join("\n"))]
pub struct ConfigurationError {
    pub messages: Vec<String>,
}

impl ConfigurationError {
    fn one(message: impl Into<String>) -> Self {
        Self {
            messages: vec![message.into()],
        }
    }

    /// Whether all errors are keys that are reserved for a later version.
    #[must_use]
    pub fn is_not_yet(&self) -> bool {
        self.messages
            .iter()
            .all(|message| message.ends_with(crate::NOT_IN_THIS_VERSION))
    }
}

/// The sections of the file, as in `example.toml`.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Sections {
    read_only: bool,
    server: ServerSection,
    database: Option<DatabaseSection>,
    identity: IdentitySection,
    audit: AuditSection,
    storage: Vec<StorageSection>,
    backup: Option<BackupSection>,
    snapshots: SnapshotsSection,
    polling: PollingSection,
    clusters: Vec<ClusterSection>,
    hosts: Vec<hosts::MachineSection>,
    approvals: Vec<ApprovalSection>,
    notify: Vec<NotifySection>,
}

/// The validated configuration.
#[derive(Clone, Debug)]
pub struct Configuration {
    pub read_only: bool,
    pub listen: Listen,
    /// Quorate's own TLS certificates.
    pub certificates: Option<TlsFiles>,
    /// The break-glass socket.
    pub break_glass: Option<BreakGlassSocket>,
    /// Scheme, host, port and base path as browsers see them. `None`: taken from the listener.
    pub external_url: Option<Url>,
    pub data_dir: PathBuf,
    /// `None`: SQLite in the data directory.
    pub database: Option<Postgres>,
    /// The DNS server for the addresses of clusters; `None`: the system's.
    pub resolver: Option<std::net::SocketAddr>,
    /// Proxies whose information about a request's origin is trusted.
    pub trusted_proxies: Option<TrustedProxies>,
    /// How long a page stays live before it reconnects through the sign-on proxy.
    pub streams_renewed: Duration,
    pub identity: Mode,
    pub sessions: SessionTimeouts,
    /// Which actions need a step-up proof. The address for passkeys is not known yet.
    pub step_up: StepUpRules,
    pub copies: Vec<CopyDestination>,
    pub reports: Vec<ReportPlan>,
    /// How long the audit log is kept; `None`: forever.
    pub retention: Option<Retention>,
    /// Where snapshots can be stored.
    pub storage: Vec<StorageSettings>,
    pub backup: Option<BackupSchedule>,
    pub snapshots: SnapshotLimits,
    pub schedules: Vec<SnapshotSchedule>,
    pub clusters: Vec<ConfiguredCluster>,
    /// Which changes need approval by other people.
    pub approvals: ApprovalPolicy,
    /// Receivers of notifications.
    pub notify: Vec<ConfiguredReceiver>,
    /// Start of the digest of all keys that are set, for the audit entry of a start.
    pub version: String,
    keys: difference::ConfiguredKeys,
}

impl Configuration {
    /// Reads the file, this process's environment, and the files in [`additions_dir`].
    ///
    /// # Errors
    /// All errors, each line with the key and the expected value.
    pub fn read(file: &Path) -> Result<Self, ConfigurationError> {
        let text = files::read(file)?;
        let additions = files::read_additions(file)?;
        let mut configuration = Self::parse_all(&text, environment::of_process(), &additions)?;
        // A printed command runs in another directory.
        let file = std::path::absolute(file).unwrap_or_else(|_| file.to_owned());
        if file != Path::new(INSTALLED_CONFIGURATION) {
            for cluster in &mut configuration.clusters {
                cluster.registration.config_file = Some(file.display().to_string());
            }
        }
        Ok(configuration)
    }

    /// Parses `text`, with `environment` on top of it.
    ///
    /// # Errors
    /// Like [`Configuration::read`].
    pub fn parse(
        text: &str,
        environment: impl IntoIterator<Item = (String, String)>,
    ) -> Result<Self, ConfigurationError> {
        Self::parse_all(text, environment, &[])
    }

    /// The data directory, also if other keys are invalid or a later line is no TOML.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn data_dir_of(file: &Path) -> Result<PathBuf, ConfigurationError> {
        if let Ok(configuration) = Self::read(file) {
            return Ok(configuration.data_dir);
        }
        let text = files::read(file)?;
        let ends = text.rmatch_indices('\n').map(|(end, _)| end);
        let mut starts = [text.len()].into_iter().chain(ends);
        let table = starts.find_map(|end| files::parse(text.get(..end)?).ok());
        let mut table = table.unwrap_or_default();
        environment::apply(
            &mut table,
            environment::of_process(),
            &mut KeyErrors::default(),
        );
        let configured = table
            .get("server")
            .and_then(|server| server.get("data_dir")?.as_str());
        Ok(configured.map_or_else(|| ServerSection::default().data_dir, PathBuf::from))
    }

    fn parse_all(
        text: &str,
        environment: impl IntoIterator<Item = (String, String)>,
        additions: &[(String, String)],
    ) -> Result<Self, ConfigurationError> {
        let mut table = files::parse(text).map_err(ConfigurationError::one)?;
        let mut errors = KeyErrors::default();
        let mut origins = files::Origins::default();
        // Before the additions, so that a new file does not change which block a variable means.
        environment::apply(&mut table, environment, &mut errors);
        for (file, text) in additions {
            let addition = files::parse(text);
            let addition =
                addition.map_err(|error| ConfigurationError::one(format!("{file}: {error}")))?;
            origins.merge(&mut table, file, addition, "", &mut errors);
        }
        let mut configuration =
            Self::from_table(table, errors).map_err(|error| origins.locate(error))?;
        for (cluster, file) in configuration
            .clusters
            .iter_mut()
            .rev()
            .zip(origins.files_of_clusters().rev())
        {
            let file = std::path::absolute(file).unwrap_or_else(|_| file.into());
            cluster.registration.cluster_file = Some(file.display().to_string());
        }
        Ok(configuration)
    }

    fn from_table(table: Table, mut errors: KeyErrors) -> Result<Self, ConfigurationError> {
        schema::check(&table, &mut errors);
        if !errors.is_empty() {
            return Err(errors.into_error());
        }
        identity::check_mode_keys(&table, &mut errors);
        // The cause is not shown, because it may quote a secret.
        let sections = table.clone().try_into().map_err(|_| {
            ConfigurationError::one("this build cannot read a key that example.toml describes. This is a bug: please report it")
        })?;
        Self::from_sections(sections, table, errors)
    }

    fn from_sections(
        sections: Sections,
        keys: Table,
        mut errors: KeyErrors,
    ) -> Result<Self, ConfigurationError> {
        let Sections {
            read_only,
            server,
            database,
            identity,
            audit,
            storage,
            backup,
            snapshots,
            polling,
            clusters,
            hosts,
            approvals,
            notify,
        } = sections;
        let listen = server.listen(&mut errors);
        let database = database.and_then(|section| section.read(&mut errors));
        let external_url = server.external_url(&mut errors);
        let trusted_proxies = server.trusted_proxies(&mut errors);
        let streams_renewed = server.streams_renewed(&mut errors);
        let certificates = server.certificates(&mut errors);
        let resolver = server.resolver(&mut errors);
        let polling = polling.intervals("polling", PollIntervals::default(), &mut errors);
        let mut clusters = clusters::read(clusters, resolver, polling, &mut errors);
        let aliases = hosts::aliases(hosts, &mut errors);
        for cluster in &mut clusters {
            cluster.registration.hosts.aliases = aliases.clone();
            cluster.is_server_read_only = read_only;
        }
        let mode = identity.mode(&clusters, &mut errors);
        if let Some(listen) = &listen {
            identity::check_listener(&mode, listen, certificates.as_ref(), &mut errors);
        }
        if matches!(mode, Mode::Oidc { .. }) {
            identity::check_address(external_url.as_ref(), listen.as_ref(), &mut errors);
        }
        let break_glass = identity.break_glass(&mut errors);
        let step_up = identity.step_up(&mut errors);
        let sessions = identity.sessions(&mut errors);
        let storage = storage::read(storage, &clusters, &mut errors);
        let backup =
            backup.and_then(|section| section.read(&storage, database.is_some(), &mut errors));
        let audit = audit.read(&storage, &mut errors);
        audit::check_targets(
            &audit.copies,
            external_url.as_ref(),
            listen.as_ref(),
            &mut errors,
        );
        let limits = snapshots.limits(database.is_some(), &mut errors);
        let schedules = snapshots.schedules(&clusters, &storage, &mut errors);
        if database.is_some() {
            snapshots::require_storages(&schedules, &clusters, &mut errors);
        }
        let approvals = approvals::read(approvals, &clusters, &mut errors);
        let notify = notify::read(notify, &clusters, &mut errors);
        match listen {
            Some(listen) if errors.is_empty() => Ok(Self {
                read_only,
                listen,
                certificates,
                break_glass,
                external_url,
                data_dir: server.data_dir,
                database,
                resolver,
                trusted_proxies,
                streams_renewed,
                identity: mode,
                sessions,
                step_up,
                copies: audit.copies,
                reports: audit.reports,
                retention: audit.retention,
                storage,
                backup,
                snapshots: limits,
                schedules,
                clusters,
                approvals,
                notify,
                version: version(&keys),
                keys: difference::ConfiguredKeys(keys),
            }),
            _ => Err(errors.into_error()),
        }
    }

    /// Each file of this machine that a key names, with that key.
    #[must_use]
    pub fn named_files(&self) -> Vec<(String, PathBuf)> {
        let keys = self.keys.0.iter();
        keys.flat_map(|(key, value)| files::named_in(key, value))
            .collect()
    }

    /// The connection settings of each cluster, with its secrets read.
    ///
    /// # Errors
    /// If a file of a secret or certificate cannot be read.
    pub fn connections(&self) -> Result<Vec<ConnectionSettings>, ConfigurationError> {
        let mut errors = Vec::new();
        let connections = self
            .clusters
            .iter()
            .filter_map(|cluster| {
                cluster
                    .connection()
                    .map_err(|error| errors.push(error))
                    .ok()
            })
            .collect();
        if errors.is_empty() {
            Ok(connections)
        } else {
            Err(ConfigurationError { messages: errors })
        }
    }
}

/// Equal for the same keys and values, in any order and with any comments. Contains no secrets,
/// because they are in files of their own.
fn version(table: &Table) -> String {
    // Tables are sorted by their keys.
    format!("{:.16x}", Sha256::digest(table.to_string()))
}

const fn megabytes(count: u64) -> u64 {
    count.saturating_mul(1024 * 1024)
}
