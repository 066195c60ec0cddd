//! How members are installed on their machines, and the tasks that are carried out there.

use serde::{Deserialize, Deserializer, Serialize, de::Error as _};

use crate::{HostAliases, PeerAddress, Timestamp};

/// What is known about the machines of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterHosts {
    pub deployment: Deployment,
    /// The Kubernetes namespace of the members' pods.
    pub namespace: Option<String>,
    /// The saved inspections of the deployment's unit, newest first. They are not configuration.
    #[serde(skip)]
    pub installations: Vec<Installation>,
    /// The same for all clusters.
    #[serde(skip)]
    pub aliases: HostAliases,
}

/// How the members of a cluster are stopped and started.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum Deployment {
    /// A service of etcd, OpenBao or Vault.
    Systemd {
        unit: String,
    },
    /// etcd as a static pod on each control plane node.
    Kubeadm,
    /// Pods of OpenBao or Vault.
    #[serde(rename = "statefulset")]
    StatefulSet(StatefulSet),
    Custom(CommandTemplates),
}

impl Deployment {
    /// Quorate has scripts of its own. They also do what no poll shows, such as moving data aside.
    #[must_use]
    pub const fn is_built_in(&self) -> bool {
        !matches!(self, Self::Custom(_))
    }

    /// A member that a task has stopped stays off while the others run.
    #[must_use]
    pub const fn can_keep_one_off(&self) -> bool {
        matches!(self, Self::Systemd { .. } | Self::Kubeadm)
    }

    #[must_use]
    pub const fn stateful_set(&self) -> Option<&StatefulSet> {
        match self {
            Self::StatefulSet(set) => Some(set),
            Self::Systemd { .. } | Self::Kubeadm | Self::Custom(_) => None,
        }
    }

    /// The `unit` of its installations.
    #[must_use]
    pub fn unit(&self) -> Option<String> {
        match self {
            Self::Systemd { unit } => {
                Some(format!("{}.service", unit.trim_end_matches(".service")))
            }
            Self::Kubeadm => Some("kubelet.service".to_owned()),
            Self::StatefulSet(set) => Some(format!("{}/{}", set.namespace, set.name)),
            Self::Custom(_) => None,
        }
    }
}

/// Its pods have the numbers from 0 without a gap. They start in that order, and return by themselves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct StatefulSet {
    pub namespace: String,
    pub name: String,
}

impl StatefulSet {
    #[must_use]
    pub fn pod(&self, number: u32) -> String {
        format!("{}-{number}", self.name)
    }

    /// The number of the pod with this name or address; `None` if it is none of this StatefulSet.
    #[must_use]
    pub fn number_of(&self, address: &str) -> Option<u32> {
        let pod = PeerAddress::host_of(address).split('.').next()?;
        let number = pod.rsplit('-').next()?.parse().ok()?;
        (self.pod(number) == pod).then_some(number)
    }

    #[must_use]
    pub fn pod_of(&self, address: &str) -> Option<String> {
        Some(self.pod(self.number_of(address)?))
    }
}

impl Default for Deployment {
    fn default() -> Self {
        Self::Custom(CommandTemplates::default())
    }
}

/// Shell commands from the server's configuration, in which `{name}` and `{host}` stand for the member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct CommandTemplates {
    pub data_dir: Option<String>,
    pub stop: Option<String>,
    pub start: Option<String>,
    /// Starts a new member. `{options}` stands for its initial options, on backends that have any.
    pub join: Option<String>,
    /// The offline recovery of a program with an agent. Quorate appends arguments.
    pub recover: Option<String>,
}

fn milliseconds<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u64>, D::Error> {
    let number = Option::<f64>::deserialize(deserializer)?;
    let not_whole = || D::Error::custom("expected a whole number from 0");
    number
        .map(|number| crate::as_integer(number).ok_or_else(not_whole))
        .transpose()
}

/// What an inspection has found out about one service. It contains no secret. All paths are absolute.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Installation {
    /// The name or address by which the machine was reached.
    pub host: String,
    /// What the machine calls itself: `uname -n`. For a pod, its name.
    pub hostname: String,
    /// With `.service`; for a StatefulSet, `NAMESPACE/NAME`.
    pub unit: String,
    pub user: String,
    /// In a container, it may be only a name.
    pub program: String,
    /// The image of its container.
    pub image: Option<String>,
    /// Only for a StatefulSet.
    pub pod: Option<PodInstallation>,
    pub version: Option<String>,
    pub data_dir: String,
    /// etcd's `wal-dir`, unless it is in the usual place.
    pub log_dir: Option<String>,
    /// The files that the program itself reads: etcd's `config-file`, or those of `-config`.
    pub config_files: Vec<String>,
    /// The unit, its drop-ins and its environment files.
    pub unit_files: Vec<String>,
    /// etcd's `name`, or `node_id`; `None` if it is not set.
    pub member_name: Option<String>,
    /// The addresses that it advertises, as URLs.
    pub raft_addresses: Vec<String>,
    /// OpenBao and Vault: `api_addr`, which may be a load balancer, and then the listeners.
    pub api_addresses: Vec<String>,
    /// OpenBao and Vault: the certificate of the API; `None` without TLS.
    pub certificate_file: Option<String>,
    /// OpenBao and Vault: the certificate authority of the other members, if the settings name one.
    pub ca_file: Option<String>,
    /// OpenBao and Vault: `shamir`, or the type of the auto-unseal.
    pub seal: Option<String>,
    /// OpenBao and Vault: the `http_read_timeout` of the listener, if it is set.
    #[serde(default, deserialize_with = "milliseconds")]
    pub read_timeout_ms: Option<u64>,
    /// It has `retry_join`.
    pub joins_by_itself: bool,
    /// For a StatefulSet: its replicas include this pod.
    pub starts_at_boot: bool,
    pub is_running: bool,
    pub has_data: bool,
    /// etcd: the program that a restore needs, unless it is installed in the version of the service.
    pub missing_tool: Option<String>,
    /// When the server has saved it. Not set if a later inspection has failed, and it stays only for the UID of its StatefulSet.
    pub saved_at: Option<Timestamp>,
}

/// What an inspection has found out about a StatefulSet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct PodInstallation {
    pub container: String,
    /// The template of the claim with the data.
    pub volume: String,
    /// The image that a new pod gets.
    pub next_image: String,
    /// Kubernetes replaces all pods when the template changes.
    pub has_rolling_update: bool,
    /// `Helm`, `ArgoCD` or `Flux`, which would undo a scaling.
    pub managed_by: Option<String>,
    /// The UID of the StatefulSet. It is saved only if its pods have proven to be those of the cluster.
    pub uid: Option<String>,
}

/// How a script recognizes the pods of a cluster. Their names may be the same in another Kubernetes cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct PodIdentity {
    pub cluster_id: Option<String>,
    /// Empty unless all are random.
    pub member_ids: Vec<String>,
}

/// Work on the machine of one member. It has values, and no commands or paths: a client builds the script.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct MachineTask {
    /// The ID of the plan, or the token of a recovery. The machine records it, so that one job moves data
    /// only once. Empty in the preview of a plan, whose scripts only check.
    pub job: String,
    /// A restart happens once for each job and attempt.
    pub attempt: u32,
    pub member: TaskMember,
    /// Only for a pod of a StatefulSet, whose script runs on the user's own machine with kubectl.
    pub identity: Option<PodIdentity>,
    pub action: MachineAction,
    /// Change nothing, and fail if the action would fail.
    pub is_check: bool,
}

/// The member of a [`MachineTask`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct TaskMember {
    pub name: String,
    pub host: String,
    /// As the membership has it. Several URLs are separated by commas.
    pub raft_address: Option<String>,
    pub api_address: Option<String>,
    /// The machine has not run this member before.
    pub is_new: bool,
    /// While it runs, its Raft address must accept connections.
    pub has_open_raft_port: bool,
}

impl TaskMember {
    /// Its name for people, never for commands.
    #[must_use]
    pub fn label(&self) -> &str {
        let address = self.raft_address.as_ref().unwrap_or(&self.host);
        crate::MemberId::from(self.name.as_str()).label(&self.name, address)
    }
}

/// What happens on the machine. Data is only ever moved aside. Whatever starts a service also enables it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum MachineAction {
    /// Stops the member. Under systemd, it stays off until another task starts it, also after a reboot. A
    /// StatefulSet stops all its pods.
    KeepOff,
    /// Keeps it off, and moves its data aside. A pod of a StatefulSet starts again, empty.
    Retire,
    /// Takes the highest pod out of a StatefulSet, and moves its data aside.
    ScaleDown {
        /// The number of the highest pod that the plan takes out.
        last: u32,
    },
    Start,
    Restart,
    Reboot,
    /// Starts a new member. Under systemd, it first moves old data aside and writes etcd's settings.
    Join {
        /// etcd: the other members.
        peers: Vec<TaskPeer>,
        /// The user has chosen the name. Otherwise a name in the machine's settings stays.
        is_name_chosen: bool,
    },
    /// Asks a running Vault node to join the leader at this API address, unless it joins by itself.
    RequestJoin {
        leader: String,
    },
    /// Opens the backend's prompt for one unseal key.
    Unseal {
        migrates: bool,
    },
    /// Changes nothing, and fails unless the Raft address accepts a connection.
    Reach,
    /// Stops the member, moves its data aside, and starts it.
    Empty,
    /// etcd: builds new data from a snapshot, or else from the member's own, and starts it. The job is the
    /// cluster token.
    Rebuild {
        snapshot: Option<TaskSnapshot>,
        /// All members, including this one.
        peers: Vec<TaskPeer>,
        revision_bump: Option<u64>,
        /// Of etcd; it decides which tool restores.
        version: Option<String>,
    },
    /// OpenBao and Vault: copies the data, makes the member with this ID the only voter, and starts it.
    WritePeers {
        id: String,
    },
    /// OpenBao and Vault: initializes an empty node with temporary keys, and loads the snapshot.
    Load {
        snapshot: TaskSnapshot,
        has_shamir_seal: bool,
        cluster_id: Option<String>,
    },
    /// A program with an agent: copies the data, runs its own recovery command, and starts it.
    RunRecovery {
        snapshot: Option<TaskSnapshot>,
        groups: Vec<String>,
    },
    /// Keeps the member off, and returns to the data that it had before another job.
    SwitchBack {
        to_before: String,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct TaskPeer {
    pub name: String,
    /// Peer URLs, separated by commas.
    pub address: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct TaskSnapshot {
    pub id: String,
    /// Of the content before encryption, in hex.
    pub sha256: String,
    pub size_bytes: u64,
}

/// Whether `systemctl` takes this for one unit: it is no option, pattern or path.
#[must_use]
pub fn is_unit_name(name: &str) -> bool {
    name.len() <= 255
        && name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name
            .chars()
            .all(|letter| letter.is_ascii_alphanumeric() || "-_.@".contains(letter))
}

/// Whether it can name a namespace or a StatefulSet: a label of RFC 1123.
#[must_use]
pub fn is_kubernetes_name(name: &str) -> bool {
    (1..=63).contains(&name.len())
        && name.trim_matches('-') == name
        && name
            .bytes()
            .all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'))
}

impl Installation {
    /// The UID of its StatefulSet, if it is a pod and the UID is known.
    #[must_use]
    pub fn stateful_set_uid(&self) -> Option<&str> {
        self.pod.as_ref()?.uid.as_deref()
    }

    /// The first field that is not safe in a script or on a terminal. A host or a client can report anything.
    #[must_use]
    pub fn invalid_field(&self) -> Option<&'static str> {
        fn is_plain(text: &str) -> bool {
            (1..=255).contains(&text.len())
                && !text.starts_with('-')
                && text
                    .chars()
                    .all(|letter| letter.is_ascii_alphanumeric() || "-_.:/@+".contains(letter))
        }
        let is_name = |text: &String| is_plain(text) && !text.contains('/');
        let is_path = |text: &String| {
            is_plain(text)
                && text.starts_with('/')
                && text
                    .split('/')
                    .skip(1)
                    .all(|part| !matches!(part, "" | "." | ".."))
        };
        let are_paths = |paths: &[String]| paths.len() <= 32 && paths.iter().all(is_path);
        let are_urls = |urls: &[String]| {
            urls.len() <= 8
                && urls
                    .iter()
                    .all(|url| is_plain(&url.replace(['[', ']'], ":")))
        };
        [
            ("host", is_name(&self.host)),
            ("hostname", is_name(&self.hostname)),
            (
                "unit",
                match self.pod {
                    Some(_) => is_plain(&self.unit),
                    None => is_unit_name(&self.unit) && self.unit.ends_with(".service"),
                },
            ),
            ("user", is_name(&self.user)),
            (
                "program",
                is_path(&self.program) || (self.image.is_some() && is_name(&self.program)),
            ),
            ("image", self.image.as_deref().is_none_or(is_plain)),
            (
                "pod",
                self.pod.iter().all(|pod| {
                    is_name(&pod.container)
                        && is_name(&pod.volume)
                        && is_plain(&pod.next_image)
                        && pod.managed_by.iter().chain(&pod.uid).all(is_name)
                }),
            ),
            ("version", self.version.iter().all(is_name)),
            ("data_dir", is_path(&self.data_dir)),
            ("log_dir", self.log_dir.iter().all(is_path)),
            ("config_files", are_paths(&self.config_files)),
            ("unit_files", are_paths(&self.unit_files)),
            ("member_name", self.member_name.iter().all(is_name)),
            ("raft_addresses", are_urls(&self.raft_addresses)),
            ("api_addresses", are_urls(&self.api_addresses)),
            (
                "certificate_file",
                self.certificate_file.iter().all(is_path),
            ),
            ("ca_file", self.ca_file.iter().all(is_path)),
            ("missing_tool", self.missing_tool.iter().all(is_name)),
            ("seal", self.seal.iter().all(is_name)),
        ]
        .into_iter()
        .find_map(|(field, is_valid)| (!is_valid).then_some(field))
    }
}

impl MachineTask {
    #[must_use]
    pub fn new(job: &str, member: TaskMember, action: MachineAction) -> Self {
        Self {
            job: job.to_owned(),
            attempt: 0,
            identity: None,
            member,
            action,
            is_check: false,
        }
    }

    /// Where its script runs, to follow the word "run".
    #[must_use]
    pub fn place(&self) -> String {
        match self.identity {
            Some(_) => "with your kubectl".to_owned(),
            None => format!("on {}", self.member.host),
        }
    }

    #[must_use]
    pub fn as_check(&self) -> Self {
        Self {
            is_check: true,
            ..self.clone()
        }
    }
}

impl MachineAction {
    /// As in JSON.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::KeepOff => "keep_off",
            Self::Retire => "retire",
            Self::ScaleDown { .. } => "scale_down",
            Self::Start => "start",
            Self::Restart => "restart",
            Self::Reboot => "reboot",
            Self::Join { .. } => "join",
            Self::RequestJoin { .. } => "request_join",
            Self::Unseal { .. } => "unseal",
            Self::Reach => "reach",
            Self::Empty => "empty",
            Self::Rebuild { .. } => "rebuild",
            Self::WritePeers { .. } => "write_peers",
            Self::Load { .. } => "load",
            Self::RunRecovery { .. } => "run_recovery",
            Self::SwitchBack { .. } => "switch_back",
        }
    }

    /// The snapshot that must be on the machine before.
    #[must_use]
    pub const fn snapshot(&self) -> Option<&TaskSnapshot> {
        match self {
            Self::Rebuild { snapshot, .. } | Self::RunRecovery { snapshot, .. } => {
                snapshot.as_ref()
            }
            Self::Load { snapshot, .. } => Some(snapshot),
            _ => None,
        }
    }
}
