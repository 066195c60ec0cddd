//! `quorate connect`: from the address of one member to a tested `[[clusters]]` block. Asks no questions:
//! where something is missing, it stops with the steps to take and the command to run next.

mod block;
mod credential_guide;
mod error;
mod installation;
mod kubernetes;
mod options;
mod preparation;
mod recognition;

use std::path::{Path, PathBuf};

use block::Block;
use error::ConnectFailure;
use installation::Installation;
pub use options::ConnectArgs;
use preparation::Preparation;
use quorate_control::{
    ClusterDiagnosis, ClusterSetup, OfflineReadiness, diagnose, saved_name_of, suggested_join_rules,
};
use quorate_ctl::{Exit, output, print_readiness};
use quorate_domain::{
    identity::ClusterIdentity,
    text::{POD_ADD_BLOCK, Platform},
};
use quorate_drivers::{
    http::address_of,
    recognition::{RecognitionFailure, RecognizedBackend, recognize},
};
use quorate_model::{ClusterReadiness, IssueCode, Kind};
use serde::Serialize;
use url::Url;

use super::{check, errors, privileges, serve};

/// Without an installation there is no saved state.
const NO_DATA_DIR: &str = "/nonexistent";

/// The result, as `--json` prints it.
#[derive(Debug, Serialize)]
struct Connected {
    name: String,
    kind: Kind,
    seeds: Vec<String>,
    toml: String,
    /// The file that `--write` has created.
    file: Option<PathBuf>,
    /// The cluster's page, if a running server has read that file.
    url: Option<String>,
    readiness: Option<ClusterReadiness>,
}

impl ConnectArgs {
    pub fn run(self) -> Exit {
        if self.write && Platform::current().is_pod() {
            let text = "A pod cannot write its configuration.";
            let hint = format!("Run this command without --write. {POD_ADD_BLOCK}");
            return ConnectFailure::new(Exit::Usage, "not-written", text)
                .hint(hint)
                .print(self.json);
        }
        let installation = match Installation::find(self.config.as_deref(), self.write) {
            Ok(installation) => installation,
            Err(error) => return errors::misconfigured(&error),
        };
        let installation = installation.as_ref();
        let work = async {
            Ok(match self.connect(installation).await {
                Ok(()) => Exit::Done,
                Err(error) => error.print(self.json),
            })
        };
        match installation {
            // Root could read files that the service cannot read.
            Some(installation) => {
                privileges::run_as_owner(installation.data_dir(), privileges::Root::Kept, work)
            }
            None => super::wait_for(work),
        }
    }

    async fn connect(&self, installation: Option<&Installation>) -> Result<(), ConnectFailure> {
        let url = self.origin()?;
        self.require_new(installation, &[address_of(&url)])?;
        let resolver = installation.and_then(|installation| installation.configuration.resolver);
        let transport = self.transport(resolver)?;
        let recognized = recognize(&url, &transport).await;
        let is_taken =
            |name: &str| installation.is_some_and(|installation| installation.has_cluster(name));
        let name_for = |kind: Option<Kind>, reported: Option<&str>| match &self.name {
            Some(name) => name.clone(),
            None => block::default_name(reported, &url, kind, is_taken),
        };
        let backend = match (recognized, self.kind) {
            (Ok(backend), _) => self.accept(&url, backend)?,
            (Err(RecognitionFailure::UnknownProgram), Some(kind)) => assumed(kind),
            (Err(RecognitionFailure::ClientCertificate { likely }), kind)
                if self.cert_file.is_none() =>
            {
                let kind = kind.or(likely);
                let name = name_for(kind, None);
                let preparation = Preparation::new(self, &url, &name, installation)?;
                return Err(preparation.for_client_certificate(kind));
            }
            (Err(failure), _) => return Err(self.explain(&url, failure)),
        };
        let name = name_for(Some(backend.kind), backend.cluster_name.as_deref());
        Preparation::new(self, &url, &name, installation)?.require_files(&backend)?;
        let mut block = Block {
            options: self,
            name,
            kind: backend.kind,
            seeds: vec![address_of(&url)],
            suggested_rules: Vec::new(),
            found_pattern: None,
            pod_rule: None,
            hosts: String::new(),
        };
        let mut tested = self.test(&mut block, &url, installation).await?;
        if let Some((_, diagnosis)) = &tested
            && kubernetes::complete(&mut block, &url, &transport, &diagnosis.observation).await
        {
            output::print_error("The members are pods, and respond at other names.");
            tested = self.test(&mut block, &url, installation).await?;
        }
        let readiness = match tested {
            Some((setup, diagnosis)) => {
                Some(readiness_of(&block, setup, &diagnosis, installation).await?)
            }
            None => None,
        };
        self.finish(block, readiness, installation).await
    }

    /// Two names for one cluster would allow two changes at the same time.
    fn require_new(
        &self,
        installation: Option<&Installation>,
        seeds: &[String],
    ) -> Result<(), ConnectFailure> {
        let Some(installation) = installation else {
            return Ok(());
        };
        let same = installation
            .configuration
            .clusters
            .iter()
            .find(|cluster| seeds.iter().any(|seed| cluster.makes_changes_through(seed)));
        match (same.filter(|_| !self.read_only), &self.name) {
            (Some(same), _) => Err(ConnectFailure::already_connected(same.name())),
            (None, Some(name)) if installation.has_cluster(name) => {
                let text = format!("Another cluster is already named {name}.");
                Err(ConnectFailure::new(Exit::Usage, "name-taken", text)
                    .hint("Choose another --name."))
            }
            _ => Ok(()),
        }
    }

    /// Runs the tests of `quorate check`. Adds to the block what they have found.
    async fn test(
        &self,
        block: &mut Block<'_>,
        url: &Url,
        installation: Option<&Installation>,
    ) -> Result<Option<(ClusterSetup, ClusterDiagnosis)>, ConnectFailure> {
        let configuration =
            block.parse(installation.map(|installation| &installation.configuration))?;
        let setups = serve::setups(&configuration)?;
        output::print_error("Testing the connection. This takes about 10 seconds.");
        let data_dir = installation.map_or(Path::new(NO_DATA_DIR), Installation::data_dir);
        let diagnoses = diagnose(&setups, data_dir).await;
        let tested = configuration.clusters.iter().zip(&setups);
        for ((cluster, setup), diagnosis) in tested.zip(&diagnoses.clusters) {
            for line in check::cluster_lines(cluster, diagnosis) {
                line.print(output::print_error);
            }
            self.require_access(diagnosis, setup.driver.groups().is_some())?;
            let observation = &diagnosis.observation;
            block.kind = observation.kind;
            if block.found_pattern.is_none() {
                block.seeds = block::seeds(url, observation);
            }
            if self.lacks_join_rules() {
                block.suggested_rules = suggested_join_rules(observation);
            }
            self.require_new(installation, &block.seeds)?;
            if let (Some(installation), Some(membership)) = (installation, &observation.membership)
            {
                let identity =
                    ClusterIdentity::of_membership(setup.driver.cluster_id(), membership);
                self.require_unknown(installation, &identity).await?;
            }
        }
        Ok(setups.into_iter().zip(diagnoses.clusters).next())
    }

    /// The issues of a cluster do not matter here: one in trouble needs a console most.
    fn require_access(
        &self,
        diagnosis: &ClusterDiagnosis,
        has_groups: bool,
    ) -> Result<(), ConnectFailure> {
        let has = |code: IssueCode| diagnosis.issues.iter().any(|issue| issue.code == code);
        let failed = diagnosis.lines.iter().filter(|line| !line.ok);
        let (rights, others): (Vec<_>, Vec<_>) =
            failed.partition(|check| check.code == "missing-right");
        let observation = &diagnosis.observation;
        let has_members = observation.membership.is_some() && !observation.membership_remembered;
        let fix = "Follow the steps above, and run this command again.";
        if has(IssueCode::ClusterReplaced) {
            let text = "Quorate has the history of another cluster under this name.";
            Err(ConnectFailure::new(Exit::Usage, "name-taken", text).hint("Choose another --name."))
        } else if has(IssueCode::MemberDenied) || has(IssueCode::CredentialEnded) {
            let text = "The cluster does not accept the credential.";
            let hint = "Run this command without the credential to see how to create one.";
            Err(ConnectFailure::new(Exit::NotAllowed, "credential-refused", text).hint(hint))
        } else if !others.is_empty() || !(has_members || has_groups) {
            Err(ConnectFailure::new(
                Exit::Failed,
                "test-failed",
                "The test of the connection failed.",
            )
            .hint(fix))
        } else if !self.read_only && (has(IssueCode::MissingPermission) || !rights.is_empty()) {
            let text = "The credential lacks permissions.";
            let hint = format!("{fix} To only watch the cluster, add --read-only.");
            Err(ConnectFailure::new(Exit::NotAllowed, "missing-permission", text).hint(hint))
        } else {
            Ok(())
        }
    }

    /// Finds the cluster even if Quorate reaches it through other addresses.
    async fn require_unknown(
        &self,
        installation: &Installation,
        identity: &ClusterIdentity,
    ) -> Result<(), ConnectFailure> {
        let registrations = installation.configuration.clusters.iter();
        let names: Vec<_> = registrations
            .map(|cluster| &cluster.registration)
            .filter(|registration| !registration.read_only && !self.read_only)
            .map(|registration| &registration.name)
            .collect();
        match saved_name_of(identity, &names, installation.data_dir()).await {
            Ok(Some(name)) => return Err(ConnectFailure::already_connected(name.as_str())),
            Ok(None) => {}
            Err(error) => output::print_error(format!(
                "warning: cannot check whether this cluster is already connected ({:#}). Run this command with sudo.",
                anyhow::Error::from(error)
            )),
        }
        Ok(())
    }

    fn lacks_join_rules(&self) -> bool {
        self.join_allowed.is_empty() && !self.read_only
    }

    async fn finish(
        &self,
        block: Block<'_>,
        readiness: Option<ClusterReadiness>,
        installation: Option<&Installation>,
    ) -> Result<(), ConnectFailure> {
        let mut connected = Connected {
            toml: block.to_toml(),
            name: block.name,
            kind: block.kind,
            seeds: block.seeds,
            file: None,
            url: None,
            readiness,
        };
        let name = &connected.name;
        let mut closing = Vec::new();
        match installation.filter(|_| self.write) {
            Some(installation) => {
                let file = installation.add(name, &connected.toml)?;
                closing.push(format!("Created {}.", file.display()));
                match installation.reload(&file).await? {
                    Some(reloaded) => {
                        connected.url = installation.page_of(name);
                        closing.push(reloaded);
                        closing.push(match &connected.url {
                            Some(url) => format!("{name} is connected: {url}"),
                            None => format!("{name} is connected."),
                        });
                    }
                    None => closing.push(format!(
                        "Quorate is not running. It connects {name} when it starts."
                    )),
                }
                connected.file = Some(file);
            }
            None if Platform::current().is_pod() => closing.push(POD_ADD_BLOCK.to_owned()),
            None if installation.is_some() => closing.push(format!(
                "To add this block to the configuration, run:\n\n{}",
                self.command(&self.address, &[("write", String::new())])
            )),
            None => closing.push("Add this block to Quorate's configuration.".to_owned()),
        }
        if self.json {
            output::json(&connected);
        } else {
            output::print_error("");
            output::print_verbatim(connected.toml.trim_end());
            if let Some(mut readiness) = connected.readiness {
                // The steps need a cluster that is connected.
                if connected.file.is_none() {
                    readiness
                        .items
                        .iter_mut()
                        .for_each(|item| item.next_steps.clear());
                }
                output::print_error("");
                print_readiness(name, &readiness, output::print_error);
            }
        }
        output::print_error_lines(format!("\n{}", closing.join("\n")));
        Ok(())
    }
}

/// Of the block as it will be in the configuration. It may have grown since the test.
async fn readiness_of(
    block: &Block<'_>,
    mut setup: ClusterSetup,
    diagnosis: &ClusterDiagnosis,
    installation: Option<&Installation>,
) -> Result<ClusterReadiness, ConnectFailure> {
    if let Some(cluster) = block.parse(None)?.clusters.pop() {
        setup.registration = cluster.registration;
        setup.join_allowed = cluster.join_allowed;
    }
    let offline = match installation {
        Some(installation) => {
            installation.set_files(&mut setup.registration);
            check::offline_readiness(&installation.configuration).await
        }
        None => OfflineReadiness::default(),
    };
    Ok(offline.of_cluster(&setup, diagnosis))
}

/// For a backend that the user has named, because a proxy hides the pages that identify it.
const fn assumed(kind: Kind) -> RecognizedBackend {
    RecognizedBackend {
        kind,
        version: None,
        cluster_name: None,
        needs_credential: false,
        obstacle: None,
    }
}
