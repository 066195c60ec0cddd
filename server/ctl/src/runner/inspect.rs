//! Inspects a host or a pod, and `quorate ctl inspect`.

use std::collections::BTreeSet;

use clap::Args;
use quorate_api::{
    DeploymentResponse, SaveInstallationsRequest,
    client::ApiClient,
    endpoints::{GetCluster, GetDeployment, SaveInstallations},
};
use quorate_inspection::InspectionRefusal;
use quorate_model::{Deployment, Installation, PeerAddress};
use serde_json::json;

use super::{
    identity::{has_saved_uid, keep_proven_uid},
    shell::{Shell, ShellError},
};
use crate::{error::CtlError, exit::Exit, output, show::ReadArgs};

/// Why a host has no installation. The message does not name the host.
#[derive(Debug, thiserror::Error)]
pub enum InspectError {
    #[error(transparent)]
    Shell(ShellError),
    #[error("{0}")]
    Refused(String),
}

impl From<InspectionRefusal> for InspectError {
    fn from(refusal: InspectionRefusal) -> Self {
        Self::Refused(refusal.to_string())
    }
}

impl InspectError {
    /// Whether the inspection has reached a machine, and has failed there. Any other error says nothing about
    /// the installation.
    fn is_from_machine(&self, deployment: &Deployment) -> bool {
        match self {
            Self::Refused(_) => true,
            // The scripts for pods run here, and fail if kubectl cannot connect.
            Self::Shell(ShellError::Failed { .. }) => deployment.stateful_set().is_none(),
            Self::Shell(_) => false,
        }
    }

    /// Prints the errors of a failed script, and returns the error that ends the command.
    pub fn report(self, host: &str) -> CtlError {
        match self {
            Self::Shell(error) => error.report(host),
            Self::Refused(text) => CtlError::Ended(Exit::Refused, format!("{host}: {text}")),
        }
    }
}

/// Finds out how the member is installed on `host`. Changes nothing.
pub async fn inspect(
    shell: &Shell,
    cluster: &DeploymentResponse,
    host: &str,
) -> Result<Installation, InspectError> {
    let run = |script: String| async move {
        let result = shell.run(host, &script).await;
        result.map(|output| output.stdout).map_err(|mut error| {
            if let ShellError::Failed { output } = &mut error {
                // It has the service's secrets.
                output.stdout.clear();
            }
            InspectError::Shell(error)
        })
    };
    quorate_inspection::inspect(cluster.kind, &cluster.deployment, host, run).await
}

#[derive(Debug, Args)]
pub struct InspectArgs {
    /// Name of the cluster
    cluster: String,
    /// Inspect these machines instead of those of the members, for example a new one
    #[arg(long = "host", value_name = "HOST", num_args = 1..)]
    hosts: Vec<String>,
    #[command(flatten)]
    read: ReadArgs,
}

impl InspectArgs {
    /// A host that fails does not keep the others from being saved. Its earlier result stays, unless the
    /// inspection has reached the right machine.
    pub async fn execute(self, client: &ApiClient) -> Result<Exit, CtlError> {
        let name = self.cluster;
        let cluster = client
            .get(&GetDeployment { name: name.clone() })
            .await?
            .value;
        let Some(unit) = cluster.deployment.unit() else {
            let text = format!(
                "cannot inspect {name}: set deployment = \"systemd\", \"kubeadm\" or \"statefulset\" in its [clusters.hosts], and reload Quorate"
            );
            return Err(CtlError::Ended(Exit::Refused, text));
        };
        let hosts = if self.hosts.is_empty() {
            hosts_of(client, &name, &cluster.deployment).await?
        } else {
            self.hosts
        };
        output::print_error(format!("Inspecting {unit} on {}.", hosts.join(", ")));
        let shell = Shell::of(&cluster.deployment).await;
        let mut exit = Exit::Done;
        let mut installations = Vec::new();
        let mut failures = Vec::new();
        let mut failed_hosts = Vec::new();
        for host in &hosts {
            match inspect(&shell, &cluster, host).await {
                Ok(installation) => {
                    if !self.read.json {
                        print(&installation);
                    }
                    installations.push(installation);
                }
                Err(error) => {
                    failures.push(json!({ "host": host, "text": error.to_string() }));
                    if error.is_from_machine(&cluster.deployment) {
                        failed_hosts.push(host.clone());
                    }
                    exit = error.report(host).print();
                }
            }
        }
        if self.read.json {
            output::json(&json!({ "items": installations, "failures": failures }));
        }
        if !cluster.can_save {
            output::print_error("Not saved: that needs the role admin.");
            return Ok(exit);
        }
        let is_proven =
            keep_proven_uid(client, &shell, &name, &cluster, &mut installations).await?;
        if !failed_hosts.is_empty() && !is_proven && !has_saved_uid(&shell, &cluster).await {
            failed_hosts.clear();
        }
        let has_failures = !failures.is_empty();
        let result = describe_result(has_failures, &installations, &failed_hosts);
        if !installations.is_empty() || !failed_hosts.is_empty() {
            let body = SaveInstallationsRequest {
                installations,
                failed_hosts: Some(failed_hosts).filter(|hosts| !hosts.is_empty()),
            };
            client
                .post(&SaveInstallations { name }, &body)
                .await
                .map_err(CtlError::of_change)?;
        }
        output::print_error(result);
        Ok(exit)
    }
}

fn describe_result(has_failures: bool, saved: &[Installation], failed_hosts: &[String]) -> String {
    if !has_failures {
        "Saved. The scripts of new plans use these values.".to_owned()
    } else if !failed_hosts.is_empty() {
        format!(
            "The inspection has failed on {}. Earlier results of these hosts no longer count. Fix the cause, and inspect again.",
            failed_hosts.join(", ")
        )
    } else if saved.is_empty() {
        "Nothing was saved, and earlier results stay. Fix the cause, and inspect again.".to_owned()
    } else {
        let hosts: Vec<&str> = saved.iter().map(|own| own.host.as_str()).collect();
        format!(
            "Saved only {}. Earlier results of the other hosts stay. Fix the cause, and inspect again.",
            hosts.join(", ")
        )
    }
}

/// As the tasks of plans name them.
async fn hosts_of(
    client: &ApiClient,
    name: &str,
    deployment: &Deployment,
) -> Result<Vec<String>, CtlError> {
    let cluster = client
        .get(&GetCluster {
            name: name.to_owned(),
        })
        .await?
        .value;
    let hosts: BTreeSet<_> = cluster
        .members
        .iter()
        .flatten()
        .filter_map(|member| {
            Some(&member.address)
                .filter(|address| !address.is_empty())
                .or(member.api_address.as_ref())
        })
        .map(|address| {
            let pod = deployment
                .stateful_set()
                .and_then(|set| set.pod_of(address));
            pod.unwrap_or_else(|| PeerAddress::host_of(address).to_owned())
        })
        .collect();
    if hosts.is_empty() {
        let text = format!("no member of {name} is known; name the machines with --host");
        return Err(CtlError::Ended(Exit::Failed, text));
    }
    Ok(Vec::from_iter(hosts))
}

fn print(found: &Installation) {
    let optional = |value: &Option<String>| value.clone().unwrap_or_default();
    let state = if found.is_running {
        "running"
    } else {
        "stopped"
    };
    let boot = if found.starts_at_boot {
        "starts"
    } else {
        "does not start"
    };
    let content = if found.has_data { "" } else { " (no data)" };
    let joins = if found.joins_by_itself {
        "by retry_join"
    } else {
        ""
    };
    let pod = found.pod.as_ref();
    output::print(found.host.as_str());
    for (label, value) in [
        match pod {
            Some(_) => ("StatefulSet", format!("{}: {state}", found.unit)),
            None => (
                "Service",
                format!("{}: {state}, {boot} at boot", found.unit),
            ),
        },
        (
            "Managed by",
            optional(&pod.and_then(|pod| pod.managed_by.clone())),
        ),
        (
            "Claim",
            optional(&pod.map(|pod| format!("{}-{}", pod.volume, found.hostname))),
        ),
        ("Image", optional(&found.image)),
        ("User", found.user.clone()),
        ("Program", found.program.clone()),
        ("Version", optional(&found.version)),
        ("Missing tool", optional(&found.missing_tool)),
        ("Member name", optional(&found.member_name)),
        ("Data", format!("{}{content}", found.data_dir)),
        ("Log", optional(&found.log_dir)),
        ("Unit files", found.unit_files.join(", ")),
        ("Settings", found.config_files.join(", ")),
        ("Raft", found.raft_addresses.join(", ")),
        ("API", found.api_addresses.join(", ")),
        ("Certificate", optional(&found.certificate_file)),
        ("CA", optional(&found.ca_file)),
        ("Seal", optional(&found.seal)),
        ("Joins", joins.to_owned()),
    ] {
        if !value.is_empty() {
            output::print(format!("  {label:12} {value}"));
        }
    }
}
