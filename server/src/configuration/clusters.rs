//! `[[clusters]]`: the registered clusters, and how to reach each of them.

use std::{collections::BTreeMap, net::SocketAddr, sync::Arc, time::Duration};

use quorate_control::{ClusterSetup, DefragmentSchedule, PollIntervals};
use quorate_drivers::{Connection, Driver, Login, Lookups, discovery::Seed, openbao::TokenLogin};
use quorate_model::{ClusterName, Kind, Policy, Registration, Secret};
use serde::Deserialize;

use super::{
    Problems, TimeSpan,
    defragment::DefragmentSection,
    hosts::HostsSection,
    login::{self, LoginSection},
    policy::PolicySection,
    polling::PollingSection,
    thresholds::ThresholdsSection,
};

const STATUS_TIMEOUT: Duration = Duration::from_secs(1);
const CHANGE_TIMEOUT: Duration = Duration::from_secs(30);
const NAME_LIMIT: usize = 63;

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ClusterSection {
    name: Option<String>,
    kind: Option<String>,
    seeds: Vec<String>,
    token_file: Option<String>,
    consul_token_file: Option<String>,
    username: Option<String>,
    password_file: Option<String>,
    cert_file: Option<String>,
    key_file: Option<String>,
    ca_file: Option<String>,
    tls_server_name: Option<String>,
    api_address_pattern: Option<String>,
    tags: Vec<String>,
    zones: BTreeMap<String, String>,
    join_allowed: Vec<String>,
    read_only: bool,
    interval: Option<TimeSpan>,
    fleet_interval: Option<TimeSpan>,
    active_interval: Option<TimeSpan>,
    details_interval: Option<TimeSpan>,
    login: Option<LoginSection>,
    thresholds: ThresholdsSection,
    hosts: HostsSection,
    defragment: DefragmentSection,
    policy: Option<PolicySection>,
}

/// One cluster as configured. Its secrets are not read yet.
#[derive(Clone, Debug)]
pub struct Cluster {
    pub registration: Registration,
    pub join_allowed: Vec<String>,
    pub polling: PollIntervals,
    pub defragment: Option<DefragmentSchedule>,
    access: ClusterSection,
    token_login: Option<TokenLogin>,
    /// The DNS server of `server.resolver`.
    pub resolver: Option<SocketAddr>,
    /// The top-level `read_only`.
    pub is_server_read_only: bool,
}

impl Cluster {
    #[must_use]
    pub fn name(&self) -> &str {
        self.registration.name.as_str()
    }

    /// The connection settings, with secrets read from their files.
    ///
    /// # Errors
    /// Names the file that cannot be read.
    pub fn connection(&self) -> Result<Connection, String> {
        let access = &self.access;
        let password = self.secret("password_file", access.password_file.as_deref())?;
        let login = access.username.clone().zip(password);
        Ok(Connection {
            name: self.name().to_owned(),
            kind: self.registration.kind,
            seeds: access.seeds.clone(),
            token: self.secret("token_file", access.token_file.as_deref())?,
            login: login.map(|(username, password)| Login { username, password }),
            token_login: self.token_login.clone(),
            ca_pem: match &access.ca_file {
                Some(path) => Some(self.authorities(path)?),
                None => None,
            },
            tls_server_name: access.tls_server_name.clone(),
            client_pem: self.client_pem()?,
            api_address_pattern: access.api_address_pattern.clone(),
            remembered: Vec::new(),
            cluster_id: None,
            lookups: Lookups {
                are_local: false,
                resolver: self.resolver,
                consul_token: self
                    .secret("consul_token_file", access.consul_token_file.as_deref())?,
            },
            read_only: self.registration.read_only || self.is_server_read_only,
            status_timeout: STATUS_TIMEOUT,
            change_timeout: CHANGE_TIMEOUT,
        })
    }

    #[must_use]
    pub fn setup(&self, driver: Arc<dyn Driver>) -> ClusterSetup {
        ClusterSetup {
            registration: self.registration.clone(),
            driver,
            join_allowed: self.join_allowed.clone(),
            polling: self.polling,
        }
    }

    /// As configured.
    #[must_use]
    pub fn seeds(&self) -> &[String] {
        &self.access.seeds
    }

    /// Whether both entries lead to the same members. Otherwise a reload redirects the cluster.
    #[must_use]
    pub fn has_addresses_of(&self, other: &Self) -> bool {
        self.registration.kind == other.registration.kind
            && self.access.seeds == other.access.seeds
            && self.access.api_address_pattern == other.access.api_address_pattern
    }

    /// Whether `address` is one of its seeds, in any spelling, and it allows changes.
    #[must_use]
    pub fn makes_changes_through(&self, address: &str) -> bool {
        let seed = Seed::parse(address).map_err(|_| address);
        self.seeds_for_changes().any(|it| it == seed)
    }

    /// Whether both entries allow changes and have a seed in common.
    fn competes_with(&self, other: &Self) -> bool {
        self.seeds_for_changes()
            .any(|seed| other.seeds_for_changes().any(|it| it == seed))
    }

    /// Parsed where possible, so that the spelling of an address does not matter.
    fn seeds_for_changes(&self) -> impl Iterator<Item = Result<Seed, &str>> {
        let registration = &self.registration;
        let can_change = !registration.read_only && !registration.kind.profile().is_simulated;
        let seeds = self.access.seeds.iter().filter(move |_| can_change);
        seeds.map(|seed| Seed::parse(seed).map_err(|_| seed.trim()))
    }

    fn client_pem(&self) -> Result<Option<Secret>, String> {
        let chain = self.secret("cert_file", self.access.cert_file.as_deref())?;
        let key = self.secret("key_file", self.access.key_file.as_deref())?;
        let pem = |(chain, key): (Secret, Secret)| {
            Secret::new(format!("{}\n{}\n", chain.reveal(), key.reveal()))
        };
        Ok(chain.zip(key).map(pem))
    }

    /// With an empty file, the system's authorities would be trusted instead.
    fn authorities(&self, path: &str) -> Result<Vec<u8>, String> {
        let pem = self.file("ca_file", path)?;
        if String::from_utf8_lossy(&pem).contains("-----BEGIN CERTIFICATE-----") {
            return Ok(pem);
        }
        Err(format!(
            "cluster {}: ca_file {path} contains no certificate in PEM format",
            self.name()
        ))
    }

    fn secret(&self, key: &str, path: Option<&str>) -> Result<Option<Secret>, String> {
        let Some(path) = path else {
            return Ok(None);
        };
        let text = String::from_utf8(self.file(key, path)?)
            .map_err(|_| format!("cluster {}: {key} {path} is not a text file", self.name()))?;
        let text = text.trim();
        if text.is_empty() {
            return Err(format!("cluster {}: {key} {path} is empty", self.name()));
        }
        Ok(Some(Secret::new(text)))
    }

    fn file(&self, key: &str, path: &str) -> Result<Vec<u8>, String> {
        std::fs::read(path)
            .map_err(|error| format!("cluster {}: cannot read {key} {path}: {error}", self.name()))
    }
}

/// All clusters that have a valid name and kind. `polling` applies to those without other values.
pub fn read(
    sections: Vec<ClusterSection>,
    resolver: Option<SocketAddr>,
    polling: PollIntervals,
    problems: &mut Problems,
) -> Vec<Cluster> {
    let names = sections
        .iter()
        .map(|it| it.name.as_deref().unwrap_or_default());
    problems.check_unique("clusters", names);
    let mut clusters: Vec<Cluster> = Vec::new();
    let mut jwt_files = BTreeMap::new();
    for (index, section) in sections.into_iter().enumerate() {
        let path = format!("clusters[{index}]");
        let Some(cluster) = section.cluster(&path, resolver, polling, problems) else {
            continue;
        };
        if let Some(other) = clusters.iter().find(|other| cluster.competes_with(other)) {
            let problem = format!(
                "cluster \"{}\" has one of these seeds too, and changes under two names could cost \
                 the quorum; remove one entry, or set read_only = true in it",
                other.name()
            );
            problems.add(format_args!("{path}.seeds"), problem);
        }
        if let Some(file) = cluster.token_login.as_ref().and_then(login::jwt_file)
            && let Some(other) = jwt_files.insert(file, cluster.name().to_owned())
        {
            let problem = format!(
                "cluster \"{other}\" uses this file too, so a member of one could log in to the other; \
                 give each cluster a token with an audience that only its own role accepts"
            );
            problems.add(format_args!("{path}.login.jwt_file"), problem);
        }
        clusters.push(cluster);
    }
    clusters
}

impl ClusterSection {
    /// `None` without a valid name and kind. Other problems do not hide the cluster from approvals.
    fn cluster(
        mut self,
        path: &str,
        resolver: Option<SocketAddr>,
        polling: PollIntervals,
        problems: &mut Problems,
    ) -> Option<Cluster> {
        let name = self.name(path, problems);
        let kind = self.kind(path, problems);
        self.check_seeds(kind, path, problems);
        self.check_addresses(path, problems);
        if self.cert_file.is_some() != self.key_file.is_some() {
            problems.add(path, "cert_file and key_file must be set together");
        }
        if self.username.is_some() != self.password_file.is_some() {
            problems.add(path, "username and password_file must be set together");
        }
        let token_login = self.token_login(kind, path, problems);
        let polling = self.polling().intervals(path, polling, problems);
        let policy = self.policy(path, problems);
        let registration = Registration {
            name: name?,
            kind: kind?,
            tags: std::mem::take(&mut self.tags),
            zones: std::mem::take(&mut self.zones),
            thresholds: std::mem::take(&mut self.thresholds).thresholds(path, problems),
            read_only: self.read_only,
            ca_file: self.ca_file.as_deref().map(absolute_path),
            tls_server_name: self.tls_server_name.clone(),
            config_file: None,
            policy,
            hosts: std::mem::take(&mut self.hosts).commands(kind?, path, problems),
        };
        let defragment = std::mem::take(&mut self.defragment);
        Some(Cluster {
            defragment: defragment.schedule(&registration, path, problems),
            registration,
            join_allowed: std::mem::take(&mut self.join_allowed),
            polling,
            access: self,
            token_login,
            resolver,
            is_server_read_only: false,
        })
    }

    fn token_login(
        &mut self,
        kind: Option<Kind>,
        path: &str,
        problems: &mut Problems,
    ) -> Option<TokenLogin> {
        let section = self.login.take()?;
        let key = format!("{path}.login");
        if let Some(kind) = kind.filter(|kind| !kind.profile().has_auth_methods) {
            let kind = kind.as_str();
            let problem = format!("is only for OpenBao and Vault, not for {kind}; remove it");
            problems.add(&key, problem);
            return None;
        }
        if self.token_file.is_some() {
            problems.add(&key, "cannot be used with token_file; remove one of them");
        }
        section.login(self.cert_file.is_some(), &key, problems)
    }

    fn policy(&mut self, path: &str, problems: &mut Problems) -> Option<Policy> {
        let policy = self.policy.take()?.policy(path, problems);
        if self.read_only {
            let problem = "cannot be used with read_only = true; remove one of them";
            problems.add(format_args!("{path}.policy"), problem);
        }
        let key = format!("{path}.policy.join_discovered");
        if policy.join_discovered && !self.seeds.iter().any(|seed| Seed::is_source(seed)) {
            let problem = "needs a seed that discovers nodes; add one with \"srv:\" or \"consul:\"";
            problems.add(&key, problem);
        }
        if policy.join_discovered && self.join_allowed.is_empty() {
            let problem = "needs join_allowed; list the addresses that new members may have";
            problems.add(&key, problem);
        }
        Some(policy)
    }

    /// The keys of `[polling]` that the cluster has itself.
    const fn polling(&self) -> PollingSection {
        PollingSection {
            interval: self.interval,
            fleet_interval: self.fleet_interval,
            active_interval: self.active_interval,
            details_interval: self.details_interval,
        }
    }

    fn name(&self, path: &str, problems: &mut Problems) -> Option<ClusterName> {
        let key = format!("{path}.name");
        let Some(name) = &self.name else {
            problems.add(key, "missing; every cluster needs a name");
            return None;
        };
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
        let is_valid = name.len() <= NAME_LIMIT
            && name.chars().all(is_allowed)
            && name.chars().any(|c| c.is_ascii_alphanumeric());
        if !is_valid {
            let problem = format!(
                "expected letters, digits, '-', '_' and '.', at most {NAME_LIMIT}; found \"{name}\""
            );
            problems.add(key, problem);
        }
        is_valid.then(|| ClusterName(name.clone()))
    }

    fn kind(&self, path: &str, problems: &mut Problems) -> Option<Kind> {
        let found = self.kind.as_deref();
        let kind = Kind::ALL
            .into_iter()
            .find(|kind| found == Some(kind.as_str()));
        if kind.is_none() {
            let is_library = |kind: &str| kind.contains("raft") || kind == "dragonboat";
            let hint = if found.is_some_and(is_library) {
                "; for programs with an embedded agent, use agent"
            } else {
                ""
            };
            let found = found.map_or("nothing".to_owned(), |kind| format!("\"{kind}\""));
            let [others @ .., last] = Kind::ALL.map(Kind::as_str);
            let others = others.join(", ");
            let problem = format!("expected {others} or {last}; found {found}{hint}");
            problems.add(format_args!("{path}.kind"), problem);
        }
        kind
    }

    fn check_seeds(&self, kind: Option<Kind>, path: &str, problems: &mut Problems) {
        let key = format!("{path}.seeds");
        let is_simulated = kind.is_some_and(|kind| kind.profile().is_simulated);
        if self.seeds.is_empty() && !is_simulated {
            problems.add(&key, "missing; give the address of at least one member");
        }
        for seed in self.seeds.iter().filter(|seed| Seed::is_source(seed)) {
            if is_simulated {
                problems.add(&key, "simulated clusters do not support discovery");
            } else if let Err(error) = Seed::parse(seed) {
                problems.add(&key, error);
            }
        }
    }

    /// Rejects join rules that can never match, and a pattern that gives every member the same
    /// address.
    fn check_addresses(&self, path: &str, problems: &mut Problems) {
        for rule in &self.join_allowed {
            if !quorate_control::is_join_rule(rule) {
                let problem = format!(
                    "expected a network with port like \"https://10.20.0.0/16:8200\", names like \
                     \"https://*.example:8200\", or one exact address; found \"{rule}\""
                );
                problems.add(format_args!("{path}.join_allowed"), problem);
            }
        }
        if let Some(name) = &self.tls_server_name
            && rustls::pki_types::ServerName::try_from(name.as_str()).is_err()
        {
            let problem = format!("expected a host name, like \"vault.example\"; found \"{name}\"");
            problems.add(format_args!("{path}.tls_server_name"), problem);
        }
        if let Some(pattern) = &self.api_address_pattern
            && !pattern.contains("{host}")
        {
            let problem = format!(
                "expected a URL with {{host}}, like \"https://{{host}}:8200\"; found \"{pattern}\""
            );
            problems.add(format_args!("{path}.api_address_pattern"), problem);
        }
    }
}

/// A printed command runs in another directory.
fn absolute_path(path: &str) -> String {
    std::path::absolute(path).map_or_else(|_| path.to_owned(), |it| it.display().to_string())
}
