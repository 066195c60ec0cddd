//! Selects the Quorate instance of a command: by its configuration or its data directory.

use std::path::{Path, PathBuf};

use clap::Args;
use quorate_audit_verify::note::VerifierKey;
use quorate_control::{Control, Operator, Postgres, installation_keys, select_database};
use quorate_ctl::{Exit, output};
use quorate_model::{AccessRole, ClusterSelector, Grant};

use super::{INSTALLED_CONFIGURATION, errors, parser, privileges};
use crate::{configuration::Configuration, console, identity::LOCAL_MODE};

#[derive(Debug, Args)]
pub struct InstanceArgs {
    /// Configuration file of the server [default: /etc/quorate/quorate.toml]
    #[arg(long, value_name = "FILE", global = true)]
    config: Option<PathBuf>,
    /// Data directory of the server, instead of its configuration
    #[arg(long, value_name = "DIR", global = true)]
    data: Option<PathBuf>,
}

/// An opened data directory, whether or not the server is running.
pub struct Instance {
    pub control: Control,
    /// The user of the command line.
    pub operator: Operator,
    /// The URL for browsers, ending in a slash, if the server has ever run.
    pub address: Option<String>,
    /// `identity.mode`, if the configuration or an earlier run of the server says so.
    pub mode: Option<String>,
}

/// Where an instance is, and what its users connect to.
struct Location {
    data_dir: PathBuf,
    database: Option<Postgres>,
    /// Without a configuration, the data directory knows its database.
    is_configured: bool,
    address: Option<String>,
    mode: Option<String>,
}

impl InstanceArgs {
    /// The public keys of the instance. Empty if there is none, or if the user cannot read them.
    pub fn readable_keys(&self) -> Vec<VerifierKey> {
        let data_dir = self.data.clone().or_else(|| {
            let file = self.config.as_deref();
            let configuration =
                Configuration::read(file.unwrap_or(Path::new(INSTALLED_CONFIGURATION)));
            Some(configuration.ok()?.data_dir)
        });
        let keys = data_dir.and_then(|data_dir| own_keys(&data_dir).ok());
        keys.unwrap_or_default()
    }

    /// Runs `command` on the instance, with the rights of the data directory's owner.
    pub fn run<F>(&self, command: impl FnOnce(Instance) -> F) -> Exit
    where
        F: Future<Output = anyhow::Result<Exit>>,
    {
        let installed = Path::new(INSTALLED_CONFIGURATION);
        // Users without access to it get the error of reading it.
        let is_installed = installed.try_exists().unwrap_or(true);
        let location = match (&self.config, &self.data) {
            (Some(file), None) => Location::of_configuration(file),
            (None, Some(data_dir)) => Location::of_data_dir(data_dir),
            (None, None) if is_installed => Location::of_configuration(installed),
            // Clap cannot check this: it validates before it parses the arguments of the subcommand.
            _ => {
                return output::misused(
                    "give the server's configuration or data directory: --config FILE or --data DIR",
                );
            }
        };
        match location {
            Ok(location) => {
                let data_dir = location.data_dir.clone();
                let work = async { command(Instance::open(location).await?).await };
                privileges::run_as_owner(&data_dir, privileges::Root::Kept, work)
            }
            Err(error) => errors::failed(&error),
        }
    }
}

impl Location {
    fn of_configuration(file: &Path) -> anyhow::Result<Self> {
        let configuration = Configuration::read(file)?;
        Ok(Self {
            data_dir: configuration.data_dir,
            database: configuration.database,
            is_configured: true,
            address: configuration.external_url.map(String::from),
            mode: Some(configuration.identity.name().to_owned()),
        })
    }

    fn of_data_dir(data_dir: &Path) -> anyhow::Result<Self> {
        // A mistyped directory must not become a new, empty instance.
        if !data_dir.is_dir() {
            anyhow::bail!("the directory {} does not exist", data_dir.display());
        }
        Ok(Self {
            data_dir: data_dir.to_owned(),
            database: None,
            is_configured: false,
            address: None,
            mode: None,
        })
    }
}

impl Instance {
    async fn open(location: Location) -> anyhow::Result<Self> {
        let last_address = last_run(&location.data_dir, console::ADDRESS_FILE);
        let last_mode = last_run(&location.data_dir, console::IDENTITY_MODE_FILE);
        if location.is_configured {
            select_database(&location.data_dir, location.database.as_ref())?;
        }
        let control = Control::offline(location.data_dir).await?;
        Ok(Self {
            operator: control.access.command_line_operator(),
            control,
            address: location.address.or(last_address),
            mode: location.mode.or(last_mode),
        })
    }

    /// Refuses commands for accounts if nobody can sign in with one.
    ///
    /// # Errors
    /// The reason, and how to grant access instead.
    pub fn require_accounts(&self) -> anyhow::Result<()> {
        match self.mode.as_deref() {
            None | Some(LOCAL_MODE) => Ok(()),
            Some(mode) => anyhow::bail!(
                "accounts cannot be used, because identity.mode is \"{mode}\": users sign in elsewhere. To give a user or group access, add an [[identity.grants]] block to the configuration"
            ),
        }
    }

    /// A one-time sign-in link; only its path if the URL is unknown.
    pub fn link(&self, secret: &str) -> String {
        let address = self
            .address
            .as_deref()
            .map_or("", |address| address.trim_end_matches('/'));
        format!("{address}/sign-in/link/{secret}")
    }
}

/// The public keys in `audit.key` in `data_dir`, for a command that acts as its caller. Empty if there is none.
pub fn own_keys(data_dir: &Path) -> anyhow::Result<Vec<VerifierKey>> {
    match data_dir.try_exists() {
        Ok(false) => Ok(Vec::new()),
        _ => privileges::read_as_owner(data_dir, || Ok(installation_keys(data_dir)?)),
    }
}

/// What the server's last run wrote into this file of the data directory.
pub fn last_run(data_dir: &Path, file: &str) -> Option<String> {
    let text = quorate_limits::read_text(data_dir.join(file)).ok()?;
    let text = text.trim();
    (!text.is_empty()).then(|| text.to_owned())
}

/// Roles and their clusters, for accounts and tokens.
#[derive(Debug, Args)]
pub struct Roles {
    /// viewer, maintainer, operator, admin, approver or auditor; repeatable
    #[arg(
        long = "role",
        value_name = "ROLE",
        default_value = "viewer",
        value_parser = parser(AccessRole::parse, "expected viewer, maintainer, operator, admin, approver or auditor")
    )]
    roles: Vec<AccessRole>,
    /// Cluster for which the roles are granted; repeatable
    #[arg(long = "cluster", value_name = "NAME", default_value = "*")]
    clusters: Vec<String>,
}

impl Roles {
    pub fn grants(&self) -> Vec<Grant> {
        let grant = |role| Grant {
            role,
            selector: ClusterSelector {
                clusters: self.clusters.clone(),
                tags: Vec::new(),
            },
        };
        self.roles.iter().copied().map(grant).collect()
    }
}
