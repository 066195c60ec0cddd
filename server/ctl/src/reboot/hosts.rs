//! The hosts of a reboot, their order, and what must be true of each before the first one stops.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures::{StreamExt as _, TryStreamExt as _, stream};
use quorate_api::{
    ClusterResponse, DeploymentResponse, MaintenanceResponse,
    client::ApiClient,
    endpoints::{GetCluster, GetDeployment, ListHosts},
};
use quorate_deployments::quoted;
use quorate_model::{
    ClusterName, HostState, HostSummary, HostedMember, Installation, Level, MachineAction,
    MachineTask, MemberId, ReasonCode, StopVerdict, TaskMember,
};
use serde::Serialize;

use super::{RebootArgs, turn::await_boot_id};
use crate::{
    error::CtlError,
    maintenance::read_verdicts,
    runner::{boot, failed, inspect::inspect, misused, refused, shell::Shell},
    wait::Waiter,
};

/// Each waits for a proof of replication, which takes seconds on some backends.
const DRY_RUNS_AT_ONCE: usize = 8;
/// Prints `enabled` or another state if a Quorate server runs there. It also tests sudo.
const FIND_SERVER: &str =
    "! systemctl is-active --quiet quorate || systemctl is-enabled quorate || true";

/// A machine that is to reboot.
#[derive(Default, Serialize)]
pub struct RebootHost {
    /// For ssh.
    pub name: String,
    pub members: Vec<RebootMember>,
    verdicts: Vec<StopVerdict>,
    /// What an interrupted run has left.
    #[serde(rename = "maintenance")]
    pub open: Option<MaintenanceResponse>,
}

/// A member on such a machine.
#[derive(Default, Serialize)]
pub struct RebootMember {
    pub cluster: ClusterName,
    pub id: MemberId,
    is_leader: bool,
    is_broken: bool,
    #[serde(skip)]
    addresses: TaskMember,
    /// Only if the client has verified it.
    #[serde(skip)]
    pub service: Option<(DeploymentResponse, Installation)>,
    name: String,
}

impl RebootMember {
    fn new(host: &str, listed: &HostedMember, cluster: &ClusterResponse) -> Self {
        let view = cluster
            .members
            .iter()
            .flatten()
            .find(|member| member.id == listed.id);
        let mut group_hosts = cluster.hosts.iter().flatten();
        Self {
            cluster: listed.cluster.clone(),
            id: listed.id.clone(),
            name: listed.name.clone(),
            is_leader: cluster
                .leader
                .as_ref()
                .and_then(|leader| leader.member.as_ref())
                == Some(&listed.id),
            is_broken: view.is_some_and(|view| !view.takes_part())
                || group_hosts
                    .any(|host| host.id == listed.id && host.state != HostState::Answering),
            addresses: TaskMember {
                name: view.map_or(&listed.name, |view| &view.name).clone(),
                host: host.to_owned(),
                raft_address: view.map(|view| view.address.clone()),
                api_address: view.and_then(|view| view.api_address.clone()),
                ..TaskMember::default()
            },
            service: None,
        }
    }

    /// With the addresses from before the check, whatever the server reports later.
    pub fn task(&self, action: MachineAction) -> MachineTask {
        MachineTask::new("reboot", self.addresses.clone(), action)
    }

    async fn verify(&mut self, shell: &Shell, cluster: DeploymentResponse) -> Result<(), CtlError> {
        if !cluster.deployment.is_built_in() {
            return Ok(());
        }
        let host = &self.addresses.host;
        let found = inspect(shell, &cluster, host)
            .await
            .map_err(|error| error.report(host))?;
        quorate_inspection::verify(cluster.kind, &found, &self.task(MachineAction::Reboot))
            .map_err(|cause| refused(format!("{host}: {cause}")))?;
        if let Some(file) = found
            .unit_files
            .iter()
            .find(|file| file.ends_with(quorate_inspection::KEEP_OFF))
        {
            return Err(refused(format!(
                "a plan keeps {} off on {host}. Finish that plan. If the member may run with its data, run there: sudo rm {} && sudo systemctl enable {}",
                found.unit,
                quoted(file),
                quoted(&found.unit)
            )));
        }
        if !found.starts_at_boot {
            return Err(not_enabled(host, &found.unit));
        }
        self.service = Some((cluster, found));
        Ok(())
    }
}

fn not_enabled(host: &str, unit: &str) -> CtlError {
    refused(format!(
        "{unit} does not start when {host} boots. Run there: sudo systemctl enable {}",
        quoted(unit)
    ))
}

impl RebootHost {
    /// Whether `maintenance` has one of its members.
    pub fn is_in(&self, maintenance: &MaintenanceResponse) -> bool {
        maintenance.members.iter().any(|other| {
            self.members
                .iter()
                .any(|own| (&own.cluster, &own.id) == (&other.cluster, &other.id))
        })
    }

    /// `db-14: etcd/etcd-2 (leader), vault/bao-2`
    pub fn describe(&self) -> String {
        let members = self.members.iter().map(|member| {
            let state = match (member.is_broken, member.is_leader) {
                (true, _) => " (does not replicate)",
                (_, true) => " (leader)",
                _ => "",
            };
            format!("{}/{}{state}", member.cluster, member.name)
        });
        let rest = if self.open.is_some() {
            "; continues its open maintenance"
        } else {
            ""
        };
        format!(
            "{}: {}{rest}",
            self.name,
            members.collect::<Vec<_>>().join(", ")
        )
    }

    /// The verified services.
    pub fn installations(&self) -> impl Iterator<Item = &Installation> {
        self.members
            .iter()
            .filter_map(|member| Some(&member.service.as_ref()?.1))
    }

    fn warnings(&self) -> impl Iterator<Item = String> {
        let checks = self.verdicts.iter().flat_map(|verdict| {
            verdict
                .checks_of(Level::Warn)
                .map(move |check| (verdict, check))
        });
        let checks: Vec<_> = checks.collect();
        // The server leaves out a ready cluster while another one blocks.
        let is_untold = checks
            .iter()
            .all(|(_, check)| check.code != ReasonCode::NeedsKeys);
        let sealed = self
            .installations()
            .filter(move |found| is_untold && found.seal.as_deref() == Some("shamir"));
        checks
            .into_iter()
            .map(|(verdict, check)| format!("{}: {}", verdict.cluster, check.text))
            .chain(
                sealed.map(|found| {
                    format!("{} needs its unseal keys after each reboot.", found.unit)
                }),
            )
    }
}

/// Asks only the server.
pub async fn select(client: &ApiClient, args: &RebootArgs) -> Result<Vec<RebootHost>, CtlError> {
    let known = client.get(&ListHosts {}).await?.value.items;
    let mut names = args.hosts.clone();
    let is_selected = |member: &HostedMember| {
        args.all || args.cluster.as_deref() == Some(member.cluster.as_str())
    };
    let selected = known
        .iter()
        .filter(|host| host.members.iter().any(is_selected));
    names.extend(selected.map(|host| host.name.clone()));
    if names.is_empty() {
        return Err(failed(
            "no host fits. `quorate ctl hosts` lists the hosts and their clusters",
        ));
    }
    let judge = |name: String| async move {
        let mut waiter = Waiter::new(client, Duration::ZERO);
        let verdicts = read_verdicts(&mut waiter, &args.request(&name)).await?;
        Ok::<_, CtlError>((name, verdicts))
    };
    let judged = stream::iter(names).map(judge).buffered(DRY_RUNS_AT_ONCE);
    let judged: Vec<_> = judged.try_collect().await?;
    let mut hosts = Vec::new();
    for (name, verdicts) in judged {
        let mut members = Vec::new();
        for listed in known
            .iter()
            .filter(|host| is_judged(host, &verdicts))
            .flat_map(|host| &host.members)
        {
            let deployment = GetDeployment {
                name: listed.cluster.to_string(),
            };
            if client
                .get(&deployment)
                .await?
                .deployment
                .stateful_set()
                .is_some()
            {
                return Err(refused(format!(
                    "{name} is a pod. Name only machines, and empty its node with `kubectl drain` before a reboot"
                )));
            }
            let cluster = client
                .get(&GetCluster {
                    name: listed.cluster.to_string(),
                })
                .await?;
            members.push(RebootMember::new(&name, listed, &cluster));
        }
        hosts.push(RebootHost {
            name,
            members,
            verdicts,
            open: None,
        });
    }
    Ok(hosts)
}

/// The server also resolves names that its list does not have.
fn is_judged(host: &HostSummary, verdicts: &[StopVerdict]) -> bool {
    host.members.iter().any(|member| {
        verdicts.iter().any(|verdict| {
            verdict.cluster == member.cluster && verdict.members.contains(&member.id)
        })
    })
}

/// A reserved host and broken members hold up all others. Leaders come last, which saves elections.
pub fn sort(hosts: &mut [RebootHost]) {
    hosts.sort_by_key(|host| {
        let broken = host
            .members
            .iter()
            .filter(|member| member.is_broken)
            .count();
        let leaders = host
            .members
            .iter()
            .filter(|member| member.is_leader)
            .count();
        (host.open.is_none(), Reverse(broken), leaders)
    });
}

/// Looks at each host, and prints what the user must know. It changes nothing.
pub async fn check(
    client: &ApiClient,
    shell: &Shell,
    args: &RebootArgs,
    hosts: &mut [RebootHost],
) -> Result<(), CtlError> {
    let mut machines = BTreeMap::new();
    for host in hosts.iter_mut() {
        let name = &host.name;
        if let Some(verdict) = host.verdicts.iter().find(|verdict| verdict.is_final) {
            return Err(refused(format!(
                "{name}: {}: {} That is an option of `quorate ctl maintenance run`.",
                verdict.cluster, verdict.text
            )));
        }
        let id = match host.open {
            Some(_) => {
                await_boot_id(
                    &mut Waiter::new(client, args.timeout.duration()),
                    shell,
                    name,
                )
                .await?
            }
            None => boot::boot_id(shell, name)
                .await
                .map_err(|error| error.report(name))?,
        };
        boot::refuse_own(name, &id)?;
        if let Some(other) = machines.insert(id, name.clone()) {
            return Err(refused(format!(
                "{other} and {name} are one machine. Name it once, and list its names under [[hosts]] in the configuration"
            )));
        }
        check_services(client, shell, args, host).await?;
    }
    for warning in hosts
        .iter()
        .flat_map(RebootHost::warnings)
        .collect::<BTreeSet<_>>()
    {
        args.say(&format!("warning: {warning}"));
    }
    let first = hosts.first().filter(|host| host.open.is_none());
    if let Some(verdict) =
        first.and_then(|host| host.verdicts.iter().find(|verdict| !verdict.ready))
    {
        args.say(&format!(
            "warning: the first host must wait for {}: {}",
            verdict.cluster, verdict.text
        ));
    }
    Ok(())
}

async fn check_services(
    client: &ApiClient,
    shell: &Shell,
    args: &RebootArgs,
    host: &mut RebootHost,
) -> Result<(), CtlError> {
    let name = &host.name;
    let server = shell
        .run(name, FIND_SERVER)
        .await
        .map_err(|error| error.report(name))?;
    match server.stdout.trim() {
        "" => {}
        "enabled" => args.say(&format!("{name} runs a Quorate server, which is away during its reboot. This command waits for it.")),
        _ => return Err(not_enabled(name, "quorate.service")),
    }
    for member in &mut host.members {
        let cluster = client
            .get(&GetDeployment {
                name: member.cluster.to_string(),
            })
            .await?;
        member.verify(shell, cluster.value).await?;
        args.say(&match &member.service {
            Some((_, found)) => format!(
                "{name}: {} runs {}, and starts at boot.",
                found.unit, member.name
            ),
            None => format!(
                "{name}: cannot verify that {}/{} runs there and starts at boot.",
                member.cluster, member.name
            ),
        });
    }
    // Otherwise the server could choose any machine that the user can log in to. A package alone is no member.
    let is_verified = host.installations().any(|found| found.has_data);
    if args.yes && args.hosts.is_empty() && !is_verified {
        return Err(misused(format!(
            "--yes does not cover {name}, because only the server says that it has a member. Name the hosts, confirm on a terminal, or set deployment = \"systemd\" in [clusters.hosts]"
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::{RebootHost, RebootMember, sort};

    #[test]
    fn broken_hosts_come_first_and_leaders_last() {
        // A letter for each member: broken, follower or leader.
        let mut hosts = ["ll", "fl", "ff", "f", "bl", "bf", "bb"].map(|name| RebootHost {
            name: name.to_owned(),
            members: name
                .chars()
                .map(|letter| RebootMember {
                    is_broken: letter == 'b',
                    is_leader: letter == 'l',
                    ..Default::default()
                })
                .collect(),
            ..Default::default()
        });
        sort(&mut hosts);
        assert_eq!(
            hosts.map(|host| host.name),
            ["bb", "bf", "bl", "ff", "f", "fl", "ll"]
        );
    }
}
