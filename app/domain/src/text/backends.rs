//! Sentences and printed commands that differ by backend: one module for each.

use quorate_model::{
    Action, ClusterView, Kind, MachineTask, Member, MemberId, MemberView, NextStep, RecoveryStep,
    Registration, StatefulSet,
};

use super::RecoveryFacts;

mod agent;
mod etcd;
mod openbao;
mod openziti;
mod raftadmin;

pub use etcd::is_command;
pub(crate) use etcd::other_peers;

/// The API of a member, for a printed command.
#[derive(Clone, Copy, Debug)]
pub struct CommandEndpoint<'a> {
    pub address: &'a str,
    /// The private certificate authority, if there is one.
    pub ca_file: Option<&'a str>,
    pub tls_server_name: Option<&'a str>,
    /// The address of a pod does not work outside Kubernetes.
    pub stateful_set: Option<&'a StatefulSet>,
}

impl<'a> CommandEndpoint<'a> {
    pub(crate) fn new(address: &'a str, registration: &'a Registration) -> Self {
        Self {
            address,
            stateful_set: registration.stateful_set(),
            ca_file: registration.ca_file.as_deref(),
            tls_server_name: registration.tls_server_name.as_deref(),
        }
    }
}

/// `None` means that the usual text applies, or that the backend has no such command.
pub trait BackendTexts {
    /// Which address of a new member to enter, and an example.
    fn address_hint(&self) -> (&'static str, &'static str);

    fn request(&self, _view: &ClusterView, _action: &Action) -> Option<String> {
        None
    }

    fn notes(&self, _view: &ClusterView, _action: &Action) -> Option<Vec<String>> {
        None
    }

    /// The warning before a change while the backend reports itself as unhealthy.
    fn unhealthy_warning(&self, report: &str) -> String {
        format!("{report} It may delay this change.")
    }

    /// Why running voters may have no leader, other than the network. Ends a sentence.
    fn leaderless_causes(&self) -> &'static str {
        "errors of elections and of the disk"
    }

    /// What to do about a leader that accepts a transfer and stays, if the backend has a known cause.
    fn ignored_transfer(&self) -> Option<&'static str> {
        None
    }

    /// How to start a member that was added and has never run.
    fn start_step(
        &self,
        _members: &[&Member],
        _new: &Member,
        _registration: &Registration,
    ) -> Option<NextStep> {
        None
    }

    /// The command prompts for the key.
    fn unseal_command(&self, _node: CommandEndpoint<'_>, _migrates: bool) -> Option<String> {
        None
    }

    /// The start of a member at `address`, if it gets its place in the cluster from its settings.
    fn join_task(
        &self,
        _view: &ClusterView,
        _address: &str,
        _name: Option<&str>,
    ) -> Option<MachineTask> {
        None
    }

    /// Makes the node join that the command line reaches by default. Its machine is not known yet.
    fn join_command(&self, _leader: CommandEndpoint<'_>) -> Option<String> {
        None
    }

    /// Changes the Raft address of a member to `NEW_PEER_URL`, which the user fills in.
    fn raft_address_command(
        &self,
        _leader: CommandEndpoint<'_>,
        _member: &MemberId,
    ) -> Option<String> {
        None
    }

    /// Gives Quorate's credential the permissions that these notes of capabilities name.
    fn permission_step(
        &self,
        _leader: Option<CommandEndpoint<'_>>,
        _notes: &[&str],
    ) -> Option<NextStep> {
        None
    }

    /// Allows enough requests for the paths that Quorate reads.
    fn rate_limit_command(&self, _node: CommandEndpoint<'_>) -> Option<String> {
        None
    }

    fn trailing_logs_command(&self, _leader: CommandEndpoint<'_>) -> Option<String> {
        None
    }

    /// Prepares the cluster for an older minor version. Without one, it cancels that.
    fn downgrade_command(&self, _version: Option<&str>) -> Option<String> {
        None
    }

    /// How a voter gets a Raft address that other machines can use, if no node can join before that.
    fn local_address_repair(&self, _member: &MemberView) -> Option<String> {
        None
    }

    /// What is possible where Quorate has no plan for a recovery, in full sentences.
    fn without_recovery_plan(&self, view: &ClusterView) -> String {
        format!(
            "Quorate has no recovery plan for {}: only the program itself can rewrite its data. If it has a command for that, docs/recovery.md describes the precautions.",
            view.backend()
        )
    }

    /// The members that a recovery builds at the addresses in `with`.
    ///
    /// # Errors
    /// The entry that is no address.
    fn new_machines<'a>(
        &self,
        _with: &'a [String],
        _former: &[Member],
    ) -> Result<Vec<Member>, &'a str> {
        Ok(Vec::new())
    }

    /// The Raft address of a survivor that has moved, in the form of the membership. `None` if it is none.
    fn raft_address<'a>(&self, address: &'a str) -> Option<&'a str> {
        Some(address.split_once("://").map_or(address, |(_, rest)| rest))
    }

    fn can_bump_revision(&self, _version: Option<&str>) -> bool {
        false
    }

    /// What Quorate would do in this step of a recovery, as a command for a person. It may use `"$snapshot"`.
    fn recovery_command(
        &self,
        _step: RecoveryStep,
        _member: Option<&Member>,
        _facts: &RecoveryFacts<'_>,
    ) -> Option<String> {
        None
    }

    /// What remains to be done after a recovery.
    fn recovery_notes(&self, _facts: &RecoveryFacts<'_>) -> Vec<String> {
        Vec::new()
    }
}

#[must_use]
pub fn of_backend(kind: Kind) -> &'static dyn BackendTexts {
    match kind {
        Kind::Agent | Kind::Simulated => &agent::Agent,
        Kind::Openbao => &openbao::Openbao {
            kind: Kind::Openbao,
            program: "bao",
        },
        Kind::Vault => &openbao::Openbao {
            kind: Kind::Vault,
            program: "vault",
        },
        Kind::Etcd => &etcd::Etcd,
        Kind::Openziti => &openziti::Openziti,
        Kind::Raftadmin => &raftadmin::Raftadmin,
    }
}
