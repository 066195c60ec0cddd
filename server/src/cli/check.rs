//! `quorate check`: finds problems that would prevent a start, and the issues of each cluster. Changes
//! nothing.

mod database;
mod line;

use std::path::PathBuf;

use clap::Args;
use futures::future::join_all;
use line::{CheckLine, CheckMark};
use quorate_control::{
    ClusterDiagnosis, ControlError, StorageSettings, diagnose, unreadable_work, unusual_join_rules,
};
use quorate_ctl::{Exit, output};
use serde_json::json;

use super::{INSTALLED_CONFIGURATION, errors, privileges, serve};
use crate::{
    configuration::{Configuration, ConfiguredCluster},
    console::{copies, notifications},
};

#[derive(Debug, Args)]
pub struct CheckArgs {
    /// Configuration file
    #[arg(long, value_name = "FILE", default_value = INSTALLED_CONFIGURATION)]
    config: PathBuf,
    /// Print the results as JSON
    #[arg(long)]
    json: bool,
}

impl CheckArgs {
    pub fn run(self) -> Exit {
        let configuration = match Configuration::read(&self.config) {
            Ok(configuration) => configuration,
            Err(error) => return errors::misconfigured(&error),
        };
        // Root could read tokens and keys that the service cannot read.
        let data_dir = configuration.data_dir.clone();
        privileges::run_as_owner(&data_dir, privileges::Root::Kept, async {
            Ok(self.print(&check(&configuration).await?))
        })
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

async fn check(configuration: &Configuration) -> anyhow::Result<Vec<CheckLine>> {
    let identity = serve::identity(configuration)?;
    let receivers = notifications::receivers(&configuration.notify)?;
    let setups = serve::setups(configuration)?;
    let diagnoses = diagnose(&setups, &configuration.data_dir).await;
    let mut lines = database::lines(configuration).await;
    if let Some(oidc) = identity.oidc() {
        let issuer = oidc.issuer().to_string();
        let result = oidc.diagnose().await;
        lines.push(CheckLine::of_connection("identity", &issuer, result));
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
    lines.extend(join_all(configuration.storage.iter().map(check_storage)).await);
    for (name, why) in
        copies::blind_to_restore(&configuration.copies, &configuration.data_dir).await
    {
        let text = format!("{name} cannot reveal a restore of the data directory: {why}.");
        lines.push(CheckLine::new(CheckMark::Warning, "audit.copies", text).with_hint(Some(
            "That needs a copy in a file on another disk, or in object storage that Quorate can read.",
        )));
    }
    let unreadable = unreadable_work(&setups, &configuration.data_dir).await;
    match (unreadable, diagnoses.saved_state_error) {
        (Ok(found), None) => lines.extend(found.iter().map(CheckLine::of_unreadable)),
        (Err(error), _) | (_, Some(error)) => lines.push(saved_state_line(error, configuration)),
    }
    for (cluster, diagnosis) in configuration.clusters.iter().zip(&diagnoses.clusters) {
        lines.extend(cluster_lines(cluster, diagnosis));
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

async fn check_storage(settings: &StorageSettings) -> CheckLine {
    let result = match settings.connect() {
        Ok(storage) => storage.check().await,
        Err(error) => Err(error),
    };
    let target = format!("{}: {}", settings.name, settings.url);
    CheckLine::of_connection("storage", &target, result)
}

fn saved_state_line(error: ControlError, configuration: &Configuration) -> CheckLine {
    if let ControlError::StoreDamaged { .. } = error {
        return CheckLine::new(CheckMark::Failure, "server.data_dir", error.to_string());
    }
    let (subject, location) = match configuration.database {
        Some(_) => ("database", "PostgreSQL"),
        None => ("server.data_dir", "the data directory"),
    };
    if let ControlError::NewerData(_) = error {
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
