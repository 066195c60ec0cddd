//! `[[clusters]]`: the registered clusters, and how to reach each of them.

use std::{
    collections::{BTreeMap, HashMap},
    net::SocketAddr,
    sync::Arc,
    time::Duration,
};

use quorate_clock::TimeSpan;
use quorate_control::{ClusterSetup, DefragmentSchedule, PollIntervals, Schedule};
use quorate_driver_api::Driver;
use quorate_drivers::{ConnectionSettings, Login, Lookups, discovery::Seed, openbao::TokenLogin};
use quorate_model::{
    ClusterName, ClusterSelector, DAY_MS, Kind, Policy, PolicyMode, Registration, Secret,
    Thresholds,
};
use serde::Deserialize;

use super::{
    KeyErrors, authorities, hosts::HostsSection, login, login::LoginSection, megabytes,
    polling::PollingSection,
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
pub struct ConfiguredCluster {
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

impl ConfiguredCluster {
    #[must_use]
    pub fn name(&self) -> &str {
        self.registration.name.as_str()
    }

    /// The connection settings, with secrets read from their files.
    ///
    /// # Errors
    /// Names the file that cannot be read.
    pub fn connection(&self) -> Result<ConnectionSettings, String> {
        let access = &self.access;
        let password = self.secret("password_file", access.password_file.as_deref())?;
        let login = access.username.clone().zip(password);
        Ok(ConnectionSettings {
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
            seeds: self.seeds().to_vec(),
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
        self.seeds_for_changes().any(|own| own == seed)
    }

    pub(super) fn is_selected_by(&self, selector: &ClusterSelector) -> bool {
        selector.covers(&self.registration.name, &self.registration.tags)
    }

    /// Parsed where possible, so that the spelling of an address does not matter.
    fn seeds_for_changes(&self) -> impl Iterator<Item = Result<Seed, &str>> {
        let registration = &self.registration;
        let can_change = !registration.read_only && !registration.kind.is_simulated();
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
    fn authorities(&self, path: &str) -> Result<Arc<[u8]>, String> {
        authorities::shared(path, || {
            let pem = self.file("ca_file", path)?;
            if String::from_utf8_lossy(&pem).contains("-----BEGIN CERTIFICATE-----") {
                return Ok(pem);
            }
            Err(format!(
                "cluster {}: ca_file {path} contains no certificate in PEM format",
                self.name()
            ))
        })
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
        quorate_limits::read_file(path)
            .map_err(|error| format!("cluster {}: cannot read {key} {path}: {error}", self.name()))
    }
}

/// All clusters that have a valid name and kind. `polling` applies to those without other values.
pub fn read(
    sections: Vec<ClusterSection>,
    resolver: Option<SocketAddr>,
    polling: PollIntervals,
    errors: &mut KeyErrors,
) -> Vec<ConfiguredCluster> {
    let names = sections
        .iter()
        .map(|section| section.name.as_deref().unwrap_or_default());
    errors.check_unique("clusters", names);
    let mut clusters: Vec<ConfiguredCluster> = Vec::new();
    let mut jwt_files = BTreeMap::new();
    let mut seed_owners: HashMap<Result<Seed, String>, String> = HashMap::new();
    for (index, section) in sections.into_iter().enumerate() {
        let path = format!("clusters[{index}]");
        let Some(cluster) = section.cluster(&path, resolver, polling, errors) else {
            continue;
        };
        let seeds = cluster.seeds_for_changes();
        let seeds: Vec<_> = seeds.map(|seed| seed.map_err(str::to_owned)).collect();
        if let Some(other) = seeds.iter().find_map(|seed| seed_owners.get(seed)) {
            let message = format!(
                "cluster \"{other}\" has one of these seeds too, and changes under two names could cost \
                 the quorum; remove one entry, or set read_only = true in it"
            );
            errors.add(format_args!("{path}.seeds"), message);
        }
        for seed in seeds {
            seed_owners.entry(seed).or_insert(cluster.name().to_owned());
        }
        if let Some(file) = cluster.token_login.as_ref().and_then(login::jwt_file)
            && let Some(other) = jwt_files.insert(file, cluster.name().to_owned())
        {
            let message = format!(
                "cluster \"{other}\" uses this file too, so a member of one could log in to the other; \
                 give each cluster a token with an audience that only its own role accepts"
            );
            errors.add(format_args!("{path}.login.jwt_file"), message);
        }
        clusters.push(cluster);
    }
    clusters
}

impl ClusterSection {
    /// `None` without a valid name and kind. Other errors do not hide the cluster from approvals.
    fn cluster(
        mut self,
        path: &str,
        resolver: Option<SocketAddr>,
        polling: PollIntervals,
        errors: &mut KeyErrors,
    ) -> Option<ConfiguredCluster> {
        let name = self.name(path, errors);
        let kind = self.kind(path, errors);
        self.check_seeds(kind, path, errors);
        self.check_addresses(path, errors);
        if self.cert_file.is_some() != self.key_file.is_some() {
            errors.add(path, "cert_file and key_file must be set together");
        }
        if self.username.is_some() != self.password_file.is_some() {
            errors.add(path, "username and password_file must be set together");
        }
        let token_login = self.token_login(kind, path, errors);
        let polling = self.polling().intervals(path, polling, errors);
        let policy = self.policy(path, errors);
        let registration = Registration {
            name: name?,
            kind: kind?,
            tags: std::mem::take(&mut self.tags),
            zones: std::mem::take(&mut self.zones),
            thresholds: std::mem::take(&mut self.thresholds).thresholds(path, errors),
            read_only: self.read_only,
            ca_file: self.ca_file.as_deref().map(absolute_path),
            tls_server_name: self.tls_server_name.clone(),
            config_file: None,
            cluster_file: None,
            policy,
            hosts: std::mem::take(&mut self.hosts).validate(kind?, path, errors),
        };
        let defragment = std::mem::take(&mut self.defragment);
        Some(ConfiguredCluster {
            defragment: defragment.schedule(&registration, path, errors),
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
        errors: &mut KeyErrors,
    ) -> Option<TokenLogin> {
        let section = self.login.take()?;
        let key = format!("{path}.login");
        if let Some(kind) = kind.filter(|kind| !kind.has_auth_methods()) {
            let kind = kind.as_str();
            let message = format!("is only for OpenBao and Vault, not for {kind}; remove it");
            errors.add(&key, message);
            return None;
        }
        if self.token_file.is_some() {
            errors.add(&key, "cannot be used with token_file; remove one of them");
        }
        section.login(self.cert_file.is_some(), &key, errors)
    }

    fn policy(&mut self, path: &str, errors: &mut KeyErrors) -> Option<Policy> {
        let policy = self.policy.take()?.policy(path, errors);
        if self.read_only {
            let message = "cannot be used with read_only = true; remove one of them";
            errors.add(format_args!("{path}.policy"), message);
        }
        let key = format!("{path}.policy.join_discovered");
        if policy.join_discovered && !self.seeds.iter().any(|seed| Seed::is_source(seed)) {
            let message = "needs a seed that discovers nodes; add one with \"srv:\" or \"consul:\"";
            errors.add(&key, message);
        }
        if policy.join_discovered && self.join_allowed.is_empty() {
            let message = "needs join_allowed; list the addresses that new members may have";
            errors.add(&key, message);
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

    fn name(&self, path: &str, errors: &mut KeyErrors) -> Option<ClusterName> {
        let key = format!("{path}.name");
        let Some(name) = &self.name else {
            errors.add(key, "missing; every cluster needs a name");
            return None;
        };
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
        let is_valid = name.len() <= NAME_LIMIT
            && name.chars().all(is_allowed)
            && name.chars().any(|c| c.is_ascii_alphanumeric());
        if !is_valid {
            let message = format!(
                "expected letters, digits, '-', '_' and '.', at most {NAME_LIMIT}; found \"{name}\""
            );
            errors.add(key, message);
        }
        is_valid.then(|| ClusterName(name.clone()))
    }

    fn kind(&self, path: &str, errors: &mut KeyErrors) -> Option<Kind> {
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
            let message = format!("expected {others} or {last}; found {found}{hint}");
            errors.add(format_args!("{path}.kind"), message);
        }
        kind
    }

    fn check_seeds(&self, kind: Option<Kind>, path: &str, errors: &mut KeyErrors) {
        let key = format!("{path}.seeds");
        let is_simulated = kind.is_some_and(|kind| kind.is_simulated());
        if self.seeds.is_empty() && !is_simulated {
            errors.add(&key, "missing; give the address of at least one member");
        }
        for seed in self.seeds.iter().filter(|seed| Seed::is_source(seed)) {
            if is_simulated {
                errors.add(&key, "simulated clusters do not support discovery");
            } else if let Err(error) = Seed::parse(seed) {
                errors.add(&key, error);
            }
        }
    }

    /// Rejects join rules that can never match, and a pattern that gives every member the same
    /// address.
    fn check_addresses(&self, path: &str, errors: &mut KeyErrors) {
        for rule in &self.join_allowed {
            if !quorate_control::is_join_rule(rule) {
                let message = format!(
                    "expected a network with port like \"https://10.20.0.0/16:8200\", names like \
                     \"https://*.example:8200\", or one exact address; found \"{rule}\""
                );
                errors.add(format_args!("{path}.join_allowed"), message);
            }
        }
        if let Some(name) = &self.tls_server_name
            && rustls::pki_types::ServerName::try_from(name.as_str()).is_err()
        {
            let message = format!("expected a host name, like \"vault.example\"; found \"{name}\"");
            errors.add(format_args!("{path}.tls_server_name"), message);
        }
        if let Some(pattern) = &self.api_address_pattern
            && !pattern.contains("{host}")
        {
            let message = format!(
                "expected a URL with {{host}}, like \"https://{{host}}:8200\"; found \"{pattern}\""
            );
            errors.add(format_args!("{path}.api_address_pattern"), message);
        }
    }
}

/// A printed command runs in another directory.
fn absolute_path(path: &str) -> String {
    std::path::absolute(path).map_or_else(
        |_| path.to_owned(),
        |absolute| absolute.display().to_string(),
    )
}

/// `[clusters.thresholds]`: limits that raise an issue.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct ThresholdsSection {
    lag_warn: Option<u64>,
    lag_promote: Option<u64>,
    silent_after: Option<TimeSpan>,
    lost_after: Option<TimeSpan>,
    certificate_warn: Option<TimeSpan>,
    store_warn_percent: Option<u64>,
    clock_warn: Option<TimeSpan>,
    leader_changes_warn: Option<u64>,
    versions_warn: Option<TimeSpan>,
    manual_step_timeout: Option<TimeSpan>,
    voters_in_maintenance: Option<u64>,
}

impl ThresholdsSection {
    /// `path` is the key of the cluster.
    pub fn thresholds(self, path: &str, errors: &mut KeyErrors) -> Thresholds {
        let usual = Thresholds::default();
        let ms =
            |configured: Option<TimeSpan>, usual: u64| configured.map_or(usual, |span| span.ms);
        let silent_after_ms = ms(self.silent_after, usual.silent_after_ms);
        let ranges = [
            ("silent_after", self.silent_after, 1_000..=DAY_MS),
            ("lost_after", self.lost_after, silent_after_ms..=30 * DAY_MS),
            (
                "certificate_warn",
                self.certificate_warn,
                3_600_000..=365 * DAY_MS,
            ),
            ("clock_warn", self.clock_warn, 1_000..=DAY_MS),
            ("versions_warn", self.versions_warn, 0..=365 * DAY_MS),
            (
                "manual_step_timeout",
                self.manual_step_timeout,
                1_000..=DAY_MS,
            ),
        ];
        for (key, configured, allowed_ms) in ranges {
            if let Some(span) = configured {
                errors.check_span(format_args!("{path}.thresholds.{key}"), span, allowed_ms);
            }
        }
        let voters_in_maintenance = self
            .voters_in_maintenance
            .unwrap_or(usual.voters_in_maintenance);
        let key = format!("{path}.thresholds.voters_in_maintenance");
        errors.check_range(key, voters_in_maintenance, 1..=10);
        Thresholds {
            lag_warn: self.lag_warn.unwrap_or(usual.lag_warn),
            lag_promote: self.lag_promote.unwrap_or(usual.lag_promote),
            silent_after_ms,
            lost_after_ms: ms(self.lost_after, usual.lost_after_ms),
            certificate_warn_ms: ms(self.certificate_warn, usual.certificate_warn_ms),
            store_warn_percent: self.store_warn_percent.unwrap_or(usual.store_warn_percent),
            clock_warn_ms: ms(self.clock_warn, usual.clock_warn_ms),
            leader_changes_warn: self
                .leader_changes_warn
                .unwrap_or(usual.leader_changes_warn),
            versions_warn_ms: ms(self.versions_warn, usual.versions_warn_ms),
            manual_step_timeout_ms: ms(self.manual_step_timeout, usual.manual_step_timeout_ms),
            voters_in_maintenance,
        }
    }
}

const UNUSED_PERCENT: u64 = 45;
const UNUSED_MB: u64 = 100;

/// `[clusters.defragment]`: rolling defragmentation on a schedule.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct DefragmentSection {
    schedule: Option<String>,
    time_zone: Option<String>,
    min_unused_percent: Option<u64>,
    min_unused_mb: Option<u64>,
}

impl DefragmentSection {
    /// `path` is the key of the cluster.
    pub fn schedule(
        self,
        cluster: &Registration,
        path: &str,
        errors: &mut KeyErrors,
    ) -> Option<DefragmentSchedule> {
        let key = |name: &str| format!("{path}.defragment.{name}");
        let min_unused_percent = self.min_unused_percent.unwrap_or(UNUSED_PERCENT);
        errors.check_range(key("min_unused_percent"), min_unused_percent, 0..=99);
        let cron = self.schedule.filter(|cron| cron != "never")?;
        if !cluster.kind.has_defragmentation() {
            let message = format!("{} has no defragmentation", cluster.kind.as_str());
            errors.add(key("schedule"), message);
        } else if cluster.read_only {
            errors.add(key("schedule"), "cannot be used with read_only = true");
        }
        let timing = Schedule::new(&cron, self.time_zone.as_deref().unwrap_or("UTC"), 0);
        let timing = timing.map_err(|(part, message)| {
            errors.add(key(if part == "cron" { "schedule" } else { part }), message);
        });
        Some(DefragmentSchedule {
            cluster: cluster.name.clone(),
            timing: timing.ok()?,
            min_unused_percent,
            min_unused_bytes: megabytes(self.min_unused_mb.unwrap_or(UNUSED_MB)),
        })
    }
}

const MODES: &str =
    "\"propose\" (a person starts each plan) or \"automatic\" (Quorate starts each plan)";
const VOTERS: [u32; 4] = [3, 5, 7, 9];
const LONGEST_MS: u64 = 365 * DAY_MS;

/// `[clusters.policy]`: the shape that a cluster should have.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct PolicySection {
    mode: Option<String>,
    voters: Option<u64>,
    spread: Option<bool>,
    replace_after: Option<TimeSpan>,
    pause_after_repair: Option<TimeSpan>,
    remove_after: Option<TimeSpan>,
    join_discovered: Option<bool>,
    leader_zones: Option<Vec<String>>,
    unload_voters: Option<bool>,
}

impl PolicySection {
    /// `path` is the key of the cluster.
    pub fn policy(self, path: &str, errors: &mut KeyErrors) -> Policy {
        let key = |name: &str| format!("{path}.policy.{name}");
        let defaults = Policy::new(mode(self.mode.as_deref(), &key("mode"), errors));
        let ms = |span: TimeSpan| span.ms;
        let policy = Policy {
            mode: defaults.mode,
            voters: self
                .voters
                .and_then(|count| voters(count, &key("voters"), errors)),
            spread: self.spread.unwrap_or(defaults.spread),
            replace_after_ms: self.replace_after.map_or(defaults.replace_after_ms, ms),
            pause_after_repair_ms: self
                .pause_after_repair
                .map_or(defaults.pause_after_repair_ms, ms),
            remove_after_ms: self.remove_after.map(ms),
            join_discovered: self.join_discovered.unwrap_or(defaults.join_discovered),
            leader_zones: self.leader_zones.unwrap_or(defaults.leader_zones),
            unload_voters: self.unload_voters.unwrap_or(defaults.unload_voters),
        };
        check_times(&policy, path, errors);
        if policy
            .leader_zones
            .iter()
            .any(|zone| zone.trim().is_empty())
        {
            errors.add(
                key("leader_zones"),
                "expected names of zones, found an empty one",
            );
        }
        policy
    }
}

fn mode(found: Option<&str>, key: &str, errors: &mut KeyErrors) -> PolicyMode {
    match found {
        Some("automatic") => return PolicyMode::Automatic,
        Some("propose") => {}
        Some(other) => errors.add(key, format!("expected {MODES}; found \"{other}\"")),
        None => errors.add(key, format!("missing; set it to {MODES}")),
    }
    PolicyMode::Propose
}

fn voters(found: u64, key: &str, errors: &mut KeyErrors) -> Option<u32> {
    let voters = VOTERS.into_iter().find(|count| u64::from(*count) == found);
    if voters.is_none() {
        errors.add(key, format!("expected 3, 5, 7 or 9, found {found}"));
    }
    voters
}

fn check_times(policy: &Policy, path: &str, errors: &mut KeyErrors) {
    let key = |name: &str| format!("{path}.policy.{name}");
    let [replace_after, pause] =
        [policy.replace_after_ms, policy.pause_after_repair_ms].map(|ms| TimeSpan { ms });
    errors.check_span(key("replace_after"), replace_after, 1_000..=LONGEST_MS);
    errors.check_span(key("pause_after_repair"), pause, 0..=LONGEST_MS);
    let Some(remove_after) = policy.remove_after_ms.map(|ms| TimeSpan { ms }) else {
        return;
    };
    if remove_after.ms < replace_after.ms {
        let message =
            format!("expected at least replace_after ({replace_after}), found {remove_after}");
        errors.add(key("remove_after"), message);
    } else {
        errors.check_span(key("remove_after"), remove_after, 1_000..=LONGEST_MS);
    }
}
