//! What a user can do with a host: stop, reboot or replace it. A pod has other commands than a machine.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use quorate_model::{
    ClusterName, ClusterSummary, HostAnswer, HostJob, HostedMember, Level, MemberState,
    PeerAddress, PictureMember, ReasonCode, Registration, StopVerdict, Verdict,
};

use super::observe::hosts::{KnownHost, Placement};
use crate::text::hosts as text;

/// The present state and the settings of clusters.
pub type HostedClusters = BTreeMap<ClusterName, (Arc<ClusterSummary>, Arc<Registration>)>;

/// A member with its cluster.
pub(super) struct Resident<'a> {
    pub placed: &'a Placement,
    pub cluster: &'a ClusterSummary,
    registration: &'a Registration,
}

impl<'a> Resident<'a> {
    /// `None` in a program with many groups.
    fn member(&self) -> Option<&'a PictureMember> {
        self.cluster
            .members
            .iter()
            .find(|member| member.id == self.placed.id)
    }

    pub(super) fn listed(&self) -> HostedMember {
        HostedMember {
            cluster: self.placed.cluster.clone(),
            id: self.placed.id.clone(),
            name: self.cluster.name_of(&self.placed.id).to_owned(),
            role: self.member().map(|member| member.role),
        }
    }

    fn is_in_pod(&self) -> bool {
        let hosts = &self.registration.hosts;
        if hosts.deployment.is_built_in() {
            return hosts.deployment.stateful_set().is_some();
        }
        let mut labels = PeerAddress::host_of(&self.placed.address)
            .split('.')
            .skip(1);
        hosts.namespace.is_some() || labels.any(|label| label == "svc")
    }
}

/// A host with the state of its clusters.
pub struct HostStatus<'a> {
    pub host: &'a KnownHost,
    pub(super) residents: Vec<Resident<'a>>,
}

impl<'a> HostStatus<'a> {
    /// `None` without a member, or if one of its clusters is missing.
    #[must_use]
    pub fn new(host: &'a KnownHost, clusters: &'a HostedClusters) -> Option<Self> {
        let mut residents = Vec::new();
        for placed in &host.members {
            let (cluster, registration) = clusters.get(&placed.cluster)?;
            residents.push(Resident {
                placed,
                cluster,
                registration,
            });
        }
        residents.sort_by(|one, other| one.placed.cluster.cmp(&other.placed.cluster));
        (!residents.is_empty()).then_some(Self { host, residents })
    }

    #[must_use]
    pub fn members(&self) -> Vec<HostedMember> {
        self.residents.iter().map(Resident::listed).collect()
    }

    /// Those of its members, each once.
    #[must_use]
    pub fn zones(&self) -> Vec<&str> {
        let mut zones = BTreeSet::new();
        for resident in &self.residents {
            let placed = resident.placed;
            zones.extend(match resident.member() {
                Some(member) => member.zone.as_deref(),
                None => resident
                    .registration
                    .zone_of(&[placed.id.as_str()], &[placed.address.as_str()]),
            });
        }
        zones.into_iter().collect()
    }

    /// Whether one of its members is known to run.
    #[must_use]
    pub fn is_up(&self) -> bool {
        self.residents
            .iter()
            .any(|resident| match resident.member() {
                Some(member) => !matches!(
                    member.state,
                    MemberState::Unreachable | MemberState::Unknown | MemberState::NotStarted
                ),
                None => resident.cluster.age_ms.is_some() && resident.silence().is_none(),
            })
    }

    #[must_use]
    pub fn is_pod(&self) -> bool {
        self.residents.iter().all(Resident::is_in_pod)
    }

    /// The cluster, the namespace and the name of the pod; `None` for a machine.
    fn pod(&self) -> Result<Option<(&str, &str, String)>, String> {
        if self.host.is_local() {
            return Err(text::IS_LOCAL.to_owned());
        }
        if !self.residents.iter().any(Resident::is_in_pod) {
            return Ok(None);
        }
        if let [only] = self.residents.as_slice()
            && let Some(set) = only.registration.hosts.deployment.stateful_set()
            && let Some(pod) = only
                .placed
                .addresses()
                .chain([only.placed.name.as_str()])
                .find_map(|name| set.pod_of(name))
        {
            return Ok(Some((
                only.placed.cluster.as_str(),
                set.namespace.as_str(),
                pod,
            )));
        }
        Err(text::IS_UNKNOWN_POD.to_owned())
    }

    /// # Errors
    /// Why no command fits.
    pub fn reboot(&self) -> HostJob {
        Ok(match self.pod()? {
            Some((cluster, namespace, pod)) => text::restart_pod_command(cluster, namespace, &pod),
            None => text::reboot_command(&self.host.name),
        })
    }

    /// # Errors
    /// Why the command would fail.
    pub fn replace(&self) -> HostJob {
        let pod = self.pod()?;
        let mut clusters = BTreeSet::new();
        // The command removes only members whose own address it names.
        let mut names = BTreeSet::new();
        for resident in &self.residents {
            let cluster = resident.placed.cluster.as_str();
            if !clusters.insert(cluster) {
                return Err(text::has_several_members(cluster));
            }
            if resident.registration.read_only {
                return Err(text::is_read_only(cluster));
            }
            if matches!(
                resident.cluster.verdict,
                Verdict::NoQuorum | Verdict::Unknown
            ) {
                return Err(text::lacks_quorum(cluster));
            }
            names.insert(PeerAddress::host_of(&resident.placed.address));
        }
        let can_run = self
            .residents
            .iter()
            .all(|resident| resident.registration.hosts.deployment.is_built_in());
        Ok(match pod {
            Some((cluster, _, pod)) => text::replace_pod_command(cluster, &pod),
            None => text::replace_command(&Vec::from_iter(names), can_run),
        })
    }
}

/// The answers of all clusters on a host as one, with its note.
#[must_use]
pub fn answer(verdicts: &[StopVerdict]) -> (HostAnswer, String) {
    let is_final = verdicts.iter().any(|verdict| verdict.is_final);
    let blocking: Vec<&str> = verdicts
        .iter()
        .filter(|verdict| !verdict.ready && verdict.is_final == is_final)
        .map(|verdict| verdict.cluster.as_str())
        .collect();
    if verdicts.iter().any(|verdict| !verdict.ready) {
        let answer = if is_final {
            HostAnswer::No
        } else {
            HostAnswer::NotNow
        };
        return (answer, text::needed_by(&blocking));
    }
    let warnings = || {
        verdicts
            .iter()
            .flat_map(|verdict| verdict.checks_of(Level::Warn))
    };
    let note = if warnings().any(|check| check.code == ReasonCode::NeedsKeys) {
        text::NEEDS_KEYS
    } else if warnings().next().is_some() {
        text::HAS_WARNINGS
    } else {
        ""
    };
    let answer = if verdicts.is_empty() {
        HostAnswer::Unknown
    } else {
        HostAnswer::Yes
    };
    (answer, note.to_owned())
}
