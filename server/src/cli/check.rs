//! `quorate check`: finds problems that would prevent a start, and the issues of each cluster. Changes
//! nothing.

mod database;
mod line;
mod paths;
mod service;

use std::path::PathBuf;

use clap::Args;
use futures::future::join_all;
use line::{CheckLine, CheckMark};
use quorate_control::{
    ClusterDiagnosis, ControlError, DataVersion, NotificationReceiver, OfflineReadiness,
    ReadinessSettings, Recipients, SnapshotSchedule, StorageSettings, diagnose,
    tokens_of_absent_owners, unreadable_work, unusual_join_rules,
};
use quorate_ctl::{Exit, output};
use quorate_domain::{approval, text::snapshots_unencrypted};
use quorate_model::{
    Capability, ClusterReadiness, IssueCode, ReadinessCode, ReadinessState, Timestamp, Verb,
    capability::keeps_snapshots,
};
use serde::Deserialize;
use serde_json::json;
use service::{InstalledService, UNIT};

use super::{INSTALLED_CONFIGURATION, errors, privileges, serve};
use crate::{
    configuration::{Configuration, ConfiguredCluster, configuration_files},
    console::{copies, notifications, reload},
    http::listening::tls::ReloadingCertificates,
};

#[derive(Debug, Args)]
pub struct CheckArgs {
    /// Configuration file
    #[arg(long, value_name = "FILE", default_value = INSTALLED_CONFIGURATION)]
    config: PathBuf,
    /// Print the results as JSON
    #[arg(long)]
    json: bool,
    /// Only check the keys and the files that a start needs. Use neither the network nor the data directory
    #[arg(long)]
    offline: bool,
    /// This process already has the settings of the service
    #[arg(long, hide = true)]
    in_unit: bool,
}

/// What `--json` prints.
#[derive(Deserialize)]
struct Report {
    results: Vec<CheckLine>,
}

impl CheckArgs {
    pub fn run(self) -> Exit {
        if self.offline {
            // Drivers need a runtime.
            return super::wait_for(async { self.run_offline() });
        }
        let mut obstacle = None;
        if !self.in_unit
            && let Some(service) = InstalledService::using(&self.config)
        {
            obstacle = service.obstacle();
            if obstacle.is_none() {
                return self
                    .run_as(&service)
                    .unwrap_or_else(|error| errors::failed(&error));
            }
        }
        let configuration = Configuration::read(&self.config);
        if self.in_unit
            && let Some(lines) = self.unreadable_files(configuration.as_ref().ok())
        {
            return self.print(&lines);
        }
        let configuration = match configuration {
            Ok(configuration) => configuration,
            Err(error) => return errors::misconfigured(&error),
        };
        // Root could read tokens and keys that the service cannot read.
        let data_dir = configuration.data_dir.clone();
        privileges::run_as_owner(&data_dir, privileges::Root::Kept, async {
            let mut lines = vec![self.user_line(obstacle)];
            lines.extend(check(&configuration, self.in_unit).await?);
            Ok(self.print(&lines))
        })
    }

    fn run_offline(&self) -> anyhow::Result<Exit> {
        let configuration = Configuration::read(&self.config)?;
        serve::identity(&configuration)?;
        notifications::receivers(&configuration.notify)?;
        reload::connect(&configuration, |_| None)?;
        let mut lines = Vec::from_iter(certificate_line(&configuration));
        lines.extend(key_lines(CheckMark::Warning, &configuration));
        for cluster in &configuration.clusters {
            // It does not prevent a start.
            let mark = CheckMark::Warning;
            lines.extend(unencrypted_line(mark, &configuration, cluster, &[]));
        }
        Ok(self.print(&lines))
    }

    fn run_as(&self, service: &InstalledService) -> anyhow::Result<Exit> {
        let ended = service.run_check()?;
        if let Ok(report) = serde_json::from_slice::<Report>(&ended.stdout) {
            return Ok(self.print(&report.results));
        }
        output::print_error_lines(String::from_utf8_lossy(&ended.stderr).trim_end());
        anyhow::ensure!(
            ended.status.code() == Some(Exit::Usage.code().into()),
            "cannot start with the settings of {UNIT}. `systemctl cat {UNIT}` shows them"
        );
        Ok(Exit::Usage)
    }

    /// Says as whom the check runs.
    fn user_line(&self, obstacle: Option<&str>) -> CheckLine {
        let (mark, how) = match obstacle {
            Some(_) => (
                CheckMark::Warning,
                format!(", without the sandbox and the environment of {UNIT}"),
            ),
            None if self.in_unit => (
                CheckMark::Ok,
                format!(", with the sandbox and the environment of {UNIT}"),
            ),
            None => (CheckMark::Ok, String::new()),
        };
        let text = format!("Checked as the user {}{how}.", paths::user());
        CheckLine::new(mark, "service", text).with_hint(obstacle)
    }

    /// All results, if the service cannot read a file. The other tests would stop at the first one.
    fn unreadable_files(&self, configuration: Option<&Configuration>) -> Option<Vec<CheckLine>> {
        let own = configuration_files(&self.config).into_iter();
        let own = own.map(|file| ("configuration".to_owned(), file));
        let files = own.chain(
            configuration
                .into_iter()
                .flat_map(Configuration::named_files),
        );
        let mut lines: Vec<_> = files
            .filter_map(|(key, file)| paths::unreadable(&key, &file))
            .collect();
        if lines.is_empty() {
            return None;
        }
        lines.insert(0, self.user_line(None));
        let text = "Folders and connections are not tested yet. Fix the files, and check again.";
        lines.push(CheckLine::new(CheckMark::Warning, "service", text));
        Some(lines)
    }

    fn print(&self, lines: &[CheckLine]) -> Exit {
        let count = |mark| lines.iter().filter(|line| line.result == mark).count();
        let problems = count(CheckMark::Failure);
        let warnings = count(CheckMark::Warning);
        if self.json {
            output::json(&json!({ "problems": problems, "warnings": warnings, "results": lines }));
        } else {
            for line in lines {
                line.print(output::print);
            }
            output::print(summary(problems, warnings));
        }
        match problems {
            0 => Exit::Done,
            _ => Exit::Failed,
        }
    }
}

async fn check(configuration: &Configuration, is_in_unit: bool) -> anyhow::Result<Vec<CheckLine>> {
    let identity = serve::identity(configuration)?;
    let receivers = notifications::receivers(&configuration.notify)?;
    let setups = serve::setups(configuration)?;
    let diagnoses = diagnose(&setups, &configuration.data_dir).await;
    let mut lines = database::lines(configuration).await;
    lines.extend(certificate_line(configuration));
    lines.extend(key_lines(CheckMark::Failure, configuration));
    lines.extend(paths::unwritable_paths(configuration, is_in_unit));
    if let Some(oidc) = identity.oidc() {
        let issuer = oidc.issuer().to_string();
        let result = oidc.diagnose().await;
        lines.push(CheckLine::of_connection("identity", &issuer, result));
        if oidc.lacks_refresh_tokens().await {
            lines.push(no_renewal_line(&issuer));
        }
    }
    if let Some(mapping) = identity.role_mapping() {
        let remedy = match identity.oidc() {
            Some(_) => "signs in to Quorate again",
            None => "opens Quorate in a browser",
        };
        // `saved_state_line` reports a store that cannot be read.
        let found =
            tokens_of_absent_owners(&configuration.data_dir, mapping, quorate_clock::now()).await;
        let found = found.into_iter().flatten();
        lines.extend(found.map(|(token, lapses_at)| absent_owner_line(&token, lapses_at, remedy)));
    }
    for (destination, result) in copies::diagnose(&configuration.copies).await {
        let hint = "Until this is fixed, nothing is copied there.";
        let hint = result.is_err().then_some(hint);
        let line = CheckLine::of_connection("audit.copies", &destination, result);
        lines.push(line.with_hint(hint));
    }
    for receiver in &receivers {
        let result = receiver.diagnose().await;
        lines.push(CheckLine::of_connection("notify", receiver.name(), result));
    }
    let storages = configuration.storage.iter();
    lines.extend(join_all(storages.map(|storage| check_storage(storage, is_in_unit))).await);
    for (name, why) in
        copies::blind_to_restore(&configuration.copies, &configuration.data_dir).await
    {
        let text = format!("{name} cannot reveal a restore of the data directory: {why}.");
        lines.push(CheckLine::new(CheckMark::Warning, "audit.copies", text).with_hint(Some(
            "That needs a copy in a file on another disk, or in object storage that Quorate can read.",
        )));
    }
    // A new standby has not noted its database in the data directory yet.
    let version = match &configuration.database {
        Some(postgres) => DataVersion::of_postgres(postgres).await,
        None => DataVersion::of(&configuration.data_dir).await,
    };
    if version.as_ref().is_ok_and(DataVersion::is_outdated) {
        lines.push(outdated_line(configuration));
    }
    let unreadable = unreadable_work(&setups, &configuration.data_dir).await;
    match (version, unreadable, diagnoses.saved_state_error) {
        (Err(error @ ControlError::IncompatibleData(_)), _, _)
        | (_, Err(error), _)
        | (_, _, Some(error))
        | (Err(error), _, _) => lines.push(saved_state_line(error, configuration)),
        (Ok(_), Ok(found), None) => lines.extend(found.iter().map(CheckLine::of_unreadable)),
    }
    let readiness = offline_readiness(configuration).await;
    for ((cluster, setup), diagnosis) in configuration
        .clusters
        .iter()
        .zip(&setups)
        .zip(&diagnoses.clusters)
    {
        let mut own = cluster_lines(cluster, diagnosis);
        let capabilities = &diagnosis.observation.capabilities;
        own.extend(unencrypted_line(
            CheckMark::Failure,
            configuration,
            cluster,
            capabilities,
        ));
        if diagnosis.is_transfer_required {
            own.extend(step_up_line(configuration, cluster.name()));
            own.extend(approval_line(configuration, cluster));
        }
        // A problem comes first, and would be repeated as the cause.
        let has_problem = own.iter().any(|line| line.result == CheckMark::Failure);
        lines.extend(own);
        if !has_problem {
            lines.extend(readiness_line(
                cluster.name(),
                &readiness.of_cluster(setup, diagnosis),
            ));
        }
    }
    if configuration.clusters.is_empty() {
        lines.push(CheckLine::new(
            CheckMark::Ok,
            "clusters",
            "none is configured yet",
        ));
    }
    Ok(lines)
}

pub async fn offline_readiness(configuration: &Configuration) -> OfflineReadiness {
    // A receiver whose files cannot be read reaches nobody.
    let configured = notifications::receivers(&configuration.notify).unwrap_or_default();
    let mut receivers: Vec<&dyn NotificationReceiver> = Vec::new();
    for receiver in &configured {
        receivers.push(receiver);
    }
    OfflineReadiness::read(ReadinessSettings {
        data_dir: &configuration.data_dir,
        storage: &configuration.storage,
        schedules: &configuration.schedules,
        needs_storage: configuration.snapshots.needs_storage,
        receivers,
        is_read_only: configuration.read_only,
    })
    .await
}

/// `None` if nothing is missing. A lack of tolerance is an issue already.
fn readiness_line(cluster: &str, readiness: &ClusterReadiness) -> Option<CheckLine> {
    let mut causes = String::new();
    for item in &readiness.items {
        if item.state != ReadinessState::Missing || item.code == ReadinessCode::MemberLoss {
            continue;
        }
        // Several lines can end with the same cause.
        for sentence in item.text.split_inclusive(". ").map(str::trim_end) {
            if !causes.contains(sentence) {
                causes.extend([" ", sentence]);
            }
        }
    }
    let hint = format!("`quorate ctl readiness {cluster}` prints the steps.");
    let line = CheckLine::new(CheckMark::Warning, cluster, causes.trim());
    (!causes.is_empty()).then(|| line.with_code("readiness").with_hint(Some(&hint)))
}

fn no_renewal_line(issuer: &str) -> CheckLine {
    let text = format!(
        "{issuer} offers no refresh tokens, so Quorate cannot renew a person's rights, and a session ends with its ID token."
    );
    CheckLine::new(CheckMark::Warning, "identity", text).with_hint(Some(
        "At the provider, allow refresh tokens and the scope `offline_access` for Quorate's client.",
    ))
}

fn absent_owner_line(token: &str, lapses_at: Timestamp, remedy: &str) -> CheckLine {
    let text = format!(
        "The API token {token} works only until {}, unless its owner {remedy}.",
        lapses_at.in_words()
    );
    CheckLine::new(CheckMark::Warning, "identity", text).with_hint(Some(
        "For automation, create a token that depends on nobody: `quorate token create NAME`.",
    ))
}

/// For a cluster whose leader may stop only after a transfer. A maintenance cannot answer a step-up.
fn step_up_line(configuration: &Configuration, cluster: &str) -> Option<CheckLine> {
    let rules = &configuration.step_up;
    if configuration.read_only || !rules.verbs.contains(&Verb::Transfer) {
        return None;
    }
    let exemption = if rules.tokens {
        " API tokens are exempt."
    } else {
        ""
    };
    let text = format!(
        "A transfer needs a step-up, so the maintenance of the leader is refused until a person transfers leadership.{exemption}"
    );
    let line = CheckLine::new(CheckMark::Warning, cluster, text).with_code("step-up");
    Some(line.with_hint(Some(
        "Transfer leadership before such a maintenance, or remove \"transfer\" from `identity.step_up.actions`.",
    )))
}

/// For a cluster whose leader may stop only after a transfer. Nobody approves it in an unattended run.
fn approval_line(configuration: &Configuration, cluster: &ConfiguredCluster) -> Option<CheckLine> {
    let own = &cluster.registration;
    approval::demand(
        &configuration.approvals.rules,
        &own.name,
        &own.tags,
        Verb::Transfer,
    )
    .filter(|_| !configuration.read_only)?;
    let text =
        "A transfer needs an approval, so the maintenance of the leader waits for an approver.";
    let line = CheckLine::new(CheckMark::Warning, cluster.name(), text).with_code("approvals");
    Some(line.with_hint(Some(
        "For unattended maintenance, remove \"transfer\" from `actions` in [[approvals]].",
    )))
}

/// The storages that get no snapshots of the cluster, because those would be in plain text.
fn unencrypted_line(
    mark: CheckMark,
    configuration: &Configuration,
    cluster: &ConfiguredCluster,
    capabilities: &[Capability],
) -> Option<CheckLine> {
    let registration = &cluster.registration;
    let storages = SnapshotSchedule::refused_storages(&configuration.schedules, registration);
    if storages.is_empty() || keeps_snapshots(registration.kind, capabilities) {
        return None;
    }
    let statement = snapshots_unencrypted(registration, &storages);
    let line = CheckLine::of_statement(mark, cluster.name(), statement);
    Some(line.with_code(IssueCode::SnapshotUnencrypted.as_str()))
}

/// The keys in `encrypt_to` with which snapshots and backups fail.
fn key_lines(mark: CheckMark, configuration: &Configuration) -> Vec<CheckLine> {
    let of_schedules = configuration.schedules.iter().map(|schedule| {
        let recipients = Recipients::parse(schedule.encrypt_to.clone());
        ("snapshots.schedules", recipients.ok().flatten())
    });
    let of_backup = configuration.backup.iter();
    let of_backup = of_backup.map(|backup| ("backup.encrypt_to", backup.recipients.clone()));
    of_schedules
        .chain(of_backup)
        .filter_map(|(key, recipients)| Some(CheckLine::new(mark, key, recipients?.refusal()?)))
        .collect()
}

fn certificate_line(configuration: &Configuration) -> Option<CheckLine> {
    let why = ReloadingCertificates::read(configuration.certificates.as_ref()?).err()?;
    let line = CheckLine::new(CheckMark::Failure, "server.tls", why);
    Some(line.with_hint(Some("Until this is fixed, Quorate does not start.")))
}

async fn check_storage(settings: &StorageSettings, is_in_unit: bool) -> CheckLine {
    if settings.url.scheme() == "file"
        && let Ok(folder) = settings.url.to_file_path()
        && let Some(line) = paths::unwritable("storage", &folder, is_in_unit)
    {
        return line;
    }
    let result = match settings.connect() {
        Ok(storage) => storage.check().await,
        Err(error) => Err(error),
    };
    let target = format!("{}: {}", settings.name, settings.url);
    CheckLine::of_connection("storage", &target, result)
}

fn outdated_line(configuration: &Configuration) -> CheckLine {
    let (subject, hint) = match configuration.database {
        Some(_) => (
            "database",
            "This version converts it when it becomes active, and earlier ones then refuse it. Back up the database first.",
        ),
        None => (
            "server.data_dir",
            "At its next start, Quorate backs it up and converts it.",
        ),
    };
    let text = "The data is from an earlier version of Quorate.";
    CheckLine::new(CheckMark::Warning, subject, text).with_hint(Some(hint))
}

fn saved_state_line(error: ControlError, configuration: &Configuration) -> CheckLine {
    if let ControlError::StoreDamaged { .. } = error {
        return CheckLine::new(CheckMark::Failure, "server.data_dir", error.to_string());
    }
    let (subject, location) = match configuration.database {
        Some(_) => ("database", "PostgreSQL"),
        None => ("server.data_dir", "the data directory"),
    };
    if let ControlError::IncompatibleData(_) = error {
        return CheckLine::new(CheckMark::Failure, subject, error.to_string())
            .with_hint(Some(error.problem().hint.as_str()));
    }
    let why = anyhow::Error::from(error);
    let text = format!(
        "Cannot read the saved state ({why:#}), so this check can miss a split or a restore. Run it with sudo, and check {location}."
    );
    CheckLine::new(CheckMark::Warning, subject, text)
}

/// The results for a cluster, each with its next steps.
pub fn cluster_lines(cluster: &ConfiguredCluster, diagnosis: &ClusterDiagnosis) -> Vec<CheckLine> {
    let name = cluster.name().to_string();
    let mut lines = Vec::new();
    for test in &diagnosis.lines {
        let mark = if test.ok {
            CheckMark::Ok
        } else {
            CheckMark::Failure
        };
        let line = CheckLine::new(mark, &name, &test.text).with_code(&test.code);
        lines.push(line.with_hint(test.hint.as_deref()));
    }
    for test in &diagnosis.unused_seeds {
        let text = format!("{} No member has this address.", test.text);
        let line = CheckLine::new(CheckMark::Warning, &name, text).with_code("seed-not-member");
        lines.push(line.with_hint(Some(
            "Quorate uses the members that it has saved. When you next edit `seeds`, name present members.",
        )));
    }
    let issues = diagnosis.issues.iter();
    lines.extend(issues.map(|issue| CheckLine::of_issue(&name, issue)));
    if !cluster.join_allowed.is_empty() {
        for rule in unusual_join_rules(&cluster.join_allowed, &diagnosis.observation) {
            let mark = if rule.is_mistake {
                CheckMark::Failure
            } else {
                CheckMark::Warning
            };
            let line = CheckLine::new(mark, &name, &rule.text).with_code("join_allowed");
            lines.push(line.with_hint(Some(&rule.hint)));
        }
    }
    lines
}

fn summary(problems: usize, warnings: usize) -> String {
    let counted = |count, what| match count {
        1 => format!("1 {what}"),
        _ => format!("{count} {what}s"),
    };
    let some_problems = counted(problems, "problem");
    let some_warnings = counted(warnings, "warning");
    match (problems, warnings) {
        (0, 0) => "No problems found.".to_owned(),
        (_, 0) => format!("{some_problems} found."),
        (0, _) => format!("{some_warnings} found."),
        _ => format!("{some_problems} and {some_warnings} found."),
    }
}
