//! What a task does with a member's data and its API, in every deployment.

use quorate_model::{
    Deployment, Installation, Kind, MachineAction, MachineTask, PeerAddress, Registration, Release,
    TaskPeer,
};

use crate::{
    Reported, Script, quoted,
    script::{Builder, job_name},
    snapshot,
};

/// The cluster that a script is for.
#[derive(Clone, Copy, Debug)]
pub struct Target<'a> {
    pub kind: Kind,
    pub deployment: &'a Deployment,
    /// A host without one is assumed to be like another host, or else like the backend's package.
    pub installations: &'a [Installation],
    /// The caller has just inspected the host, and sends snapshots itself.
    pub is_inspected: bool,
    /// A path on Quorate's machine, which a member's machine may have too.
    pub ca_file: Option<&'a str>,
    pub tls_server_name: Option<&'a str>,
}

impl<'a> Target<'a> {
    /// With the saved installations.
    #[must_use]
    pub fn of(registration: &'a Registration) -> Self {
        Self {
            kind: registration.kind,
            deployment: &registration.hosts.deployment,
            installations: &registration.hosts.installations,
            is_inspected: false,
            ca_file: registration.ca_file.as_deref(),
            tls_server_name: registration.tls_server_name.as_deref(),
        }
    }
}

pub(crate) struct Backend {
    pub program: &'static str,
    /// The file in the data directory that a member locks while it runs; empty if it is unknown.
    pub database: &'static str,
    functions: &'static str,
}

impl Backend {
    pub const fn of(kind: Kind) -> Self {
        let (program, database, functions) = match kind {
            Kind::Etcd => ("etcd", "member/snap/db", include_str!("backends/etcd.sh")),
            Kind::Openbao => ("bao", "vault.db", include_str!("backends/openbao.sh")),
            Kind::Vault => ("vault", "vault.db", include_str!("backends/openbao.sh")),
            Kind::Agent | Kind::Simulated | Kind::Openziti | Kind::Raftadmin => {
                ("", "", include_str!("backends/agent.sh"))
            }
        };
        Self {
            program,
            database,
            functions,
        }
    }
}

/// A script with the values of the member.
pub(crate) fn begin(task: &MachineTask, kind: Kind) -> Builder {
    let backend = Backend::of(kind);
    let member = &task.member;
    let mut script = Builder::new(&task.job, task.action.name());
    // Without a job, a second run could not be told from the first.
    let is_repeatable = matches!(task.action, MachineAction::KeepOff | MachineAction::Start);
    script.is_check = task.is_check || (task.job.is_empty() && !is_repeatable);
    script.include(backend.functions);
    script.set("HOST", Reported::name(&member.host));
    script.set("MEMBER_NAME", Reported::name(&member.name));
    script.set("DATABASE", backend.database);
    script.set("PREFIX", backend.program.to_uppercase());
    for ([name, host, port], addresses) in [
        (
            ["RAFT_ADDRESS", "RAFT_HOST", "RAFT_PORT"],
            &member.raft_address,
        ),
        (["API_ADDRESS", "API_HOST", "API_PORT"], &member.api_address),
    ] {
        let known = addresses.as_deref().or(member.raft_address.as_deref());
        let first = known
            .and_then(|all| all.split(',').next())
            .unwrap_or_default();
        let default_port = if first.starts_with("https:") { 443 } else { 80 };
        script.set(
            name,
            Reported::address(addresses.as_deref().unwrap_or_default()),
        );
        script.set(host, Reported::name(PeerAddress::host_of(first)));
        script.set(
            port,
            PeerAddress::of(first)
                .port
                .unwrap_or(default_port)
                .to_string(),
        );
    }
    snapshot::set_values(&mut script, task);
    script
}

pub(crate) fn reach(task: &MachineTask, kind: Kind) -> Script {
    let mut script = begin(task, kind);
    // The member does not have to listen before its turn.
    if !task.is_check {
        script.check(&["require_raft_port"]);
    }
    script.is_check = true;
    Script::line(format!("(\n{}\n)", script.text()))
}

/// For a task that no plan of this backend and deployment has.
pub(crate) fn unsupported() -> Script {
    Script::line("echo 'Error: This task does not fit the cluster.' >&2; false".to_owned())
}

pub(crate) fn peer_list<'a>(peers: impl IntoIterator<Item = &'a TaskPeer>) -> Reported {
    Reported::members(
        peers
            .into_iter()
            .map(|peer| (peer.name.as_str(), peer.address.as_str())),
    )
}

/// Takes the lock, and opens the folder of the job.
pub(crate) fn open_data(script: &mut Builder, data_dir: &str) {
    script.set("DATA_DIR", data_dir);
    script.check(&["check_data"]);
    script.run(&["begin_job"]);
}

/// Adds a task that replaces the member's data. The deployment supplies the functions that stop and start it.
pub(crate) fn rewrite_data(
    mut script: Builder,
    task: &MachineTask,
    target: &Target<'_>,
    data_dir: &str,
) -> Script {
    open_data(&mut script, data_dir);
    if task.is_check && task.member.has_open_raft_port {
        script.check(&["check_raft_port"]);
    }
    if task.action.snapshot().is_some() {
        script.check(&["check_snapshot_space"]);
        script.run(&["require_snapshot", "hand_over_snapshot"]);
        if task.is_check && !target.is_inspected {
            script.check(&["require_snapshot"]);
        }
    }
    match (&task.action, target.kind) {
        (MachineAction::Empty, _) => script.run(&["move_aside", "start_member"]),
        (MachineAction::SwitchBack { to_before }, _) => {
            script.set("EARLIER_JOB", job_name(to_before));
            script.set("SNAPSHOT", snapshot::path(to_before, &task.member));
            script.check(&["check_way_back"]);
            script.run(&["return_to_former_data"]);
        }
        (
            MachineAction::Rebuild {
                snapshot,
                peers,
                revision_bump,
                version,
            },
            Kind::Etcd,
        ) => {
            script.set("PEERS", peer_list(peers));
            require_restore_tool(&mut script, version.as_deref(), *revision_bump);
            script.check(&["check_log_space"]);
            if snapshot.is_some() {
                script.run(&["build_from_snapshot", "start_member"]);
            } else {
                script.check(&["require_data", "check_copy"]);
                script.run(&["build_from_own_data", "start_member"]);
            }
        }
        (MachineAction::WritePeers { id }, Kind::Openbao | Kind::Vault) => {
            script.set("MEMBER_ID", Reported::name(id));
            script.check(&["require_data", "check_copy"]);
            script.run(&["write_peers_file", "start_member"]);
        }
        (
            MachineAction::Load {
                has_shamir_seal,
                cluster_id,
                ..
            },
            Kind::Openbao | Kind::Vault,
        ) => {
            set_seal(&mut script, *has_shamir_seal, cluster_id.as_deref());
            script.check(&["select_node", "check_api"]);
            script.run(&["clear_interrupted_load", "load_snapshot"]);
        }
        (MachineAction::RunRecovery { snapshot, .. }, Kind::Agent | Kind::Simulated) => {
            if snapshot.is_none() {
                script.check(&["require_data"]);
            }
            script.check(&["check_copy"]);
            script.run(&["run_own_recovery", "start_member"]);
        }
        _ => return unsupported(),
    }
    script.build()
}

/// How a node shows that it has loaded the snapshot.
pub(crate) fn set_seal(script: &mut Builder, has_shamir_seal: bool, cluster_id: Option<&str>) {
    script.set("HAS_SHAMIR_SEAL", has_shamir_seal.to_string());
    match cluster_id {
        _ if has_shamir_seal => script.set("LOADED_STATUS", r#""sealed": true"#),
        Some(id) => script.set("LOADED_STATUS", Reported::name(id)),
        None => script.set("LOADED_STATUS", ""),
    }
}

fn require_restore_tool(script: &mut Builder, version: Option<&str>, revision_bump: Option<u64>) {
    let (series, tool) = match version.and_then(Release::parse) {
        Some(release) => {
            let (major, minor) = release.series();
            let tool = if (major, minor) < (3, 5) {
                "etcdctl"
            } else {
                "etcdutl"
            };
            (
                format!("{major}.{minor}."),
                format!("{tool} {major}.{minor}.{}", release.patch()),
            )
        }
        None => (String::new(), "etcdutl".to_owned()),
    };
    script.set("SERIES", series);
    script.set("WANTED_TOOL", tool);
    script.set(
        "RESTORE_OPTION",
        revision_bump.map_or("--skip-hash-check", |_| "--bump-revision"),
    );
    script.set(
        "REVISION_BUMP",
        revision_bump
            .map(|bump| bump.to_string())
            .unwrap_or_default(),
    );
    script.check(&["find_restore_tool"]);
}

/// How the command line of OpenBao or Vault reaches the node on its own machine.
pub(crate) struct NodeApi<'a> {
    address: Option<Reported>,
    certificate: Option<&'a str>,
    pub server_name: Option<Reported>,
}

impl<'a> NodeApi<'a> {
    /// `certificate` is the node's own, or that of its authority.
    pub fn new(task: &MachineTask, target: &Target<'_>, certificate: Option<&'a str>) -> Self {
        Self {
            address: task.member.api_address.as_deref().map(Reported::address),
            certificate,
            server_name: target.tls_server_name.map(Reported::name),
        }
    }

    pub fn set_values(&self, script: &mut Builder) {
        script.set("CERTIFICATE", self.certificate.unwrap_or_default());
        script.set(
            "SERVER_NAME",
            self.server_name.as_ref().map_or("", AsRef::as_ref),
        );
    }

    /// Each follows a space.
    pub fn options(&self) -> String {
        let mut options = String::new();
        options.extend(
            self.address
                .iter()
                .map(|address| format!(" -address={address}")),
        );
        options.extend(
            self.certificate
                .map(|file| format!(" -ca-cert={}", quoted(file))),
        );
        options.extend(
            self.server_name
                .iter()
                .map(|name| format!(" -tls-server-name={name}")),
        );
        options
    }

    pub fn unseal(&self, program: &str, migrates: bool) -> Script {
        let migrate = if migrates { " -migrate" } else { "" };
        Script::line(format!(
            "{program} operator unseal{}{migrate}",
            self.options()
        ))
    }
}
