//! `quorate check`: finds problems that would prevent a start, and the issues of each cluster. Changes
//! nothing.

use std::path::PathBuf;

use clap::Args;
use futures::future::join_all;
use quorate_control::{
    ClusterDiagnosis, ControlError, StorageSettings, diagnose, unusual_join_rules,
};
use quorate_domain::health::{Finding, FindingCode, Severity};

use super::{INSTALLED_CONFIGURATION, output, privileges, serve};
use crate::{
    cli::exit::Exit,
    configuration::{Cluster, Configuration},
    console::{copies, notifications},
    identity::Identity,
};

#[derive(Debug, Args)]
pub struct Check {
    /// Configuration file
    #[arg(long, value_name = "FILE", default_value = INSTALLED_CONFIGURATION)]
    config: PathBuf,
}

impl Check {
    pub fn run(self) -> Exit {
        let configuration = match Configuration::read(&self.config) {
            Ok(configuration) => configuration,
            Err(error) => return output::misconfigured(&error),
        };
        // Root could read tokens and keys that the service cannot read.
        let data_dir = configuration.data_dir.clone();
        privileges::run_as_owner(&data_dir, privileges::Root::Kept, check(configuration))
    }
}

async fn check(configuration: Configuration) -> anyhow::Result<Exit> {
    let identity = serve::identity(&configuration)?;
    let receivers = notifications::receivers(&configuration.notify)?;
    let setups = serve::setups(&configuration)?;
    let diagnoses = diagnose(&setups, &configuration.data_dir).await;
    let mut problems = usize::from(!provider_is_reachable(&identity).await);
    for (destination, result) in copies::diagnose(&configuration.copies).await {
        match result {
            Ok(()) => {
                output::print_marked(format!("ok    audit.copies  {destination} is reachable"))
            }
            Err(why) => {
                problems += 1;
                output::print_marked(format!("FAIL  audit.copies  {destination}: {why}"));
                output::print("      Until this is fixed, nothing is copied there.");
            }
        }
    }
    for receiver in &receivers {
        let name = receiver.name();
        match receiver.diagnose().await {
            Ok(()) => output::print_marked(format!("ok    notify  {name} is reachable")),
            Err(why) => {
                problems += 1;
                output::print_marked(format!("FAIL  notify  {name}: {why}"));
            }
        }
    }
    problems += unreachable_storages(&configuration).await;
    let mut warnings = 0;
    for (name, why) in
        copies::blind_to_restore(&configuration.copies, &configuration.data_dir).await
    {
        warnings += 1;
        output::print_marked(format!(
            "warn  audit.copies  {name} cannot reveal a restore of the data directory: {why}."
        ));
        output::print(
            "      That needs a copy in a file on another disk, or in object storage that Quorate can read.",
        );
    }
    match diagnoses.saved_state_error {
        Some(error @ ControlError::StoreDamaged { .. }) => {
            problems += 1;
            output::print_marked(format!("FAIL  server.data_dir  {error}"));
        }
        Some(error) => {
            warnings += 1;
            let why = anyhow::Error::from(error);
            output::print_marked(format!(
                "warn  server.data_dir  Cannot read the saved state ({why:#}), so this check can miss a split or a restore. Run it with sudo, and check the data directory."
            ));
        }
        None => {}
    }
    for (cluster, diagnosis) in configuration.clusters.iter().zip(&diagnoses.clusters) {
        for mark in print_cluster(cluster, diagnosis, output::print) {
            problems += usize::from(mark == Mark::Problem);
            warnings += usize::from(mark == Mark::Warning);
        }
    }
    if configuration.clusters.is_empty() {
        output::print_marked("ok    no cluster is configured yet");
    }
    output::print(summary(problems, warnings));
    Ok(if problems == 0 {
        Exit::Done
    } else {
        Exit::Failed
    })
}

fn summary(problems: usize, warnings: usize) -> String {
    let counted = |count, what| match count {
        1 => format!("1 {what}"),
        _ => format!("{count} {what}s"),
    };
    let (some_problems, some_warnings) =
        (counted(problems, "problem"), counted(warnings, "warning"));
    match (problems, warnings) {
        (0, 0) => "No problems found.".to_owned(),
        (_, 0) => format!("{some_problems} found."),
        (0, _) => format!("{some_warnings} found."),
        _ => format!("{some_problems} and {some_warnings} found."),
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Mark {
    Fine,
    /// Does not change the exit code.
    Warning,
    Problem,
}

impl Mark {
    /// A cluster of one voter and a backend without authentication may be intended, and must be able
    /// to pass.
    fn of(finding: &Finding) -> Self {
        match (finding.code, finding.severity) {
            (FindingCode::ToleranceNone | FindingCode::NoAuthentication, _)
            | (_, Severity::Info) => Self::Warning,
            _ => Self::Problem,
        }
    }
}

/// Prints the results for a cluster, each with its next steps. Returns their marks.
pub fn print_cluster(
    cluster: &Cluster,
    diagnosis: &ClusterDiagnosis,
    print_line: fn(String),
) -> Vec<Mark> {
    let print_indented = |text: &str| print_line(output::plain(&format!("      {text}")));
    let mut marks = Vec::new();
    let mut print = |mark: Mark, code: &str, text: &str| {
        let shown = match mark {
            Mark::Fine => "ok  ",
            Mark::Warning => "warn",
            Mark::Problem => "FAIL",
        };
        let line = format!("{shown}  {}  {code}: {text}", cluster.name());
        print_line(output::marked(&line));
        marks.push(mark);
    };
    for line in &diagnosis.lines {
        let mark = if line.ok { Mark::Fine } else { Mark::Problem };
        print(mark, &line.code, &line.text);
        if let Some(hint) = &line.hint {
            print_indented(hint);
        }
    }
    for finding in &diagnosis.findings {
        print(Mark::of(finding), finding.code.as_str(), &finding.text);
        for step in &finding.next_steps {
            print_indented(&step.text);
            for line in step.command.iter().flat_map(|command| command.lines()) {
                print_indented(&format!("  {line}"));
            }
        }
    }
    if !cluster.join_allowed.is_empty() {
        for rule in unusual_join_rules(&cluster.join_allowed, &diagnosis.observation) {
            let mark = match rule.is_mistake {
                true => Mark::Problem,
                false => Mark::Warning,
            };
            print(mark, "join_allowed", &rule.text);
            print_indented(&rule.hint);
        }
    }
    marks
}

/// Checks that the OpenID provider is reachable, if there is one.
async fn provider_is_reachable(identity: &Identity) -> bool {
    let Some(oidc) = identity.oidc() else {
        return true;
    };
    let issuer = oidc.issuer();
    match oidc.diagnose().await {
        Ok(()) => output::print_marked(format!("ok    identity  {issuer} is reachable")),
        Err(refusal) => {
            output::print_marked(format!("FAIL  identity  {issuer}: {refusal}"));
            return false;
        }
    }
    true
}

async fn unreachable_storages(configuration: &Configuration) -> usize {
    let checks = configuration
        .storage
        .iter()
        .map(async |settings: &StorageSettings| {
            let checked = match settings.connect() {
                Ok(storage) => storage.check().await,
                Err(error) => Err(error),
            };
            let (name, url) = (&settings.name, &settings.url);
            output::print_marked(match &checked {
                Ok(()) => format!("ok    storage  {name}: {url} is reachable"),
                Err(error) => format!("FAIL  storage  {name}: {url}: {error}"),
            });
            checked.is_ok()
        });
    let good = join_all(checks).await;
    good.into_iter().filter(|good| !good).count()
}
