//! `quorate check`: finds problems that would prevent a start. Changes nothing.

use std::{path::PathBuf, time::Duration};

use clap::Args;
use futures::future::join_all;
use quorate_control::{StorageSettings, UnusualJoinRule, unusual_join_rules};
use quorate_drivers::Driver;

use super::{INSTALLED_CONFIGURATION, output, privileges, serve};
use crate::{
    cli::exit::Exit,
    configuration::{Cluster, Configuration},
    console::{copies, notifications},
    identity::Identity,
};

/// Timeout for reading the members' addresses again.
const MEMBERS_TIMEOUT: Duration = Duration::from_secs(5);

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
        match privileges::become_owner(&configuration.data_dir) {
            Ok(()) => super::wait_for(check(configuration)),
            Err(error) => output::failed(&error),
        }
    }
}

async fn check(configuration: Configuration) -> anyhow::Result<Exit> {
    let identity = serve::identity(&configuration)?;
    let receivers = notifications::receivers(&configuration.notify)?;
    let drivers = serve::drivers(&configuration)?;
    let diagnoses = join_all(drivers.iter().map(|driver| driver.diagnose())).await;
    let mut problems = usize::from(!provider_is_reachable(&identity).await);
    for (destination, result) in copies::diagnose(&configuration.copies).await {
        match result {
            Ok(()) => output::print(format!("ok    audit.copies  {destination} is reachable")),
            Err(why) => {
                problems += 1;
                output::print(format!(
                    "FAIL  audit.copies  {destination}: {why}\n      Until this is fixed, nothing is copied there."
                ));
            }
        }
    }
    for receiver in &receivers {
        let name = receiver.name();
        match receiver.diagnose().await {
            Ok(()) => output::print(format!("ok    notify  {name} is reachable")),
            Err(why) => {
                problems += 1;
                output::print(format!("FAIL  notify  {name}: {why}"));
            }
        }
    }
    problems += unreachable_storages(&configuration).await;
    // After the diagnoses, because by then the drivers know the members' addresses.
    let clusters = configuration.clusters.iter().zip(&drivers);
    let rules = join_all(clusters.map(|(cluster, driver)| join_rules(cluster, driver.as_ref())));
    let rules = rules.await;
    for ((cluster, lines), rules) in configuration.clusters.iter().zip(diagnoses).zip(rules) {
        for line in lines {
            problems += usize::from(!line.ok);
            let mark = if line.ok { "ok  " } else { "FAIL" };
            let text = format!("{}: {}", line.code, line.text);
            print(mark, cluster, &text, line.hint.as_deref());
        }
        for rule in rules {
            problems += usize::from(rule.is_mistake);
            let mark = if rule.is_mistake { "FAIL" } else { "warn" };
            let text = format!("join_allowed: {}", rule.text);
            print(mark, cluster, &text, Some(&rule.hint));
        }
    }
    if configuration.clusters.is_empty() {
        output::print("ok    no cluster is configured yet");
    }
    output::print(match problems {
        0 => "No problems found.".to_owned(),
        1 => "1 problem found.".to_owned(),
        more => format!("{more} problems found."),
    });
    Ok(if problems == 0 {
        Exit::Done
    } else {
        Exit::Failed
    })
}

/// Prints one result, with its hint in a line of its own.
fn print(mark: &str, cluster: &Cluster, text: &str, hint: Option<&str>) {
    let line = format!("{mark}  {}  {text}", cluster.name());
    output::print(output::plain(&line));
    if let Some(hint) = hint {
        output::print(output::plain(&format!("      {hint}")));
    }
}

/// Checks that the OpenID provider is reachable, if there is one.
async fn provider_is_reachable(identity: &Identity) -> bool {
    let Some(oidc) = identity.oidc() else {
        return true;
    };
    let issuer = oidc.issuer();
    match oidc.diagnose().await {
        Ok(()) => output::print(format!("ok    identity  {issuer} is reachable")),
        Err(refusal) => {
            output::print(format!("FAIL  identity  {issuer}: {refusal}"));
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
            output::print(output::plain(&match &checked {
                Ok(()) => format!("ok    storage  {name}: {url} is reachable"),
                Err(error) => format!("FAIL  storage  {name}: {url}: {error}"),
            }));
            checked.is_ok()
        });
    let good = join_all(checks).await;
    good.into_iter().filter(|good| !good).count()
}

/// Join rules that would refuse every present member.
async fn join_rules(cluster: &Cluster, driver: &dyn Driver) -> Vec<UnusualJoinRule> {
    if cluster.join_allowed.is_empty() {
        return Vec::new();
    }
    unusual_join_rules(
        &cluster.join_allowed,
        &driver.observe(MEMBERS_TIMEOUT).await,
    )
}
