//! Texts and commands for OpenBao and Vault.

use quorate_deployments::{Target, script};
use quorate_model::{
    Action, ClusterView, Deployment, Kind, MachineAction, MachineTask, Member, NextStep,
    PeerAddress, RecoveryStep, Role, TaskMember,
};

use super::CommandEndpoint;
use crate::text::{
    Platform, RecoveryFacts, Reported,
    changes::{removed, start_before_adding, unfinished_join},
    quoted,
};

/// The permissions that a replacement and a restore depend on, with their paths.
const GRANTABLE: [(&str, &str); 5] = [
    ("read", "sys/storage/raft/snapshot"),
    ("update", "sys/storage/raft/snapshot"),
    ("update", "sys/storage/raft/promote"),
    ("update", "sys/storage/raft/remove-peer"),
    ("update", "sys/capabilities-self"),
];

pub(super) struct Openbao {
    pub kind: Kind,
    pub program: &'static str,
}

impl super::BackendTexts for Openbao {
    fn address_hint(&self) -> (&'static str, &'static str) {
        (
            "The URL of the new node, as in its api_addr.",
            "https://10.20.0.4:8200",
        )
    }

    fn request(&self, view: &ClusterView, action: &Action) -> Option<String> {
        let (verb, member) = match action {
            Action::AddLearner { address, .. } => {
                return Some(format!("at {address} to join the cluster as a non-voter"));
            }
            Action::Promote { member } => ("clear", view.name_of(member)),
            Action::Demote { member } => ("set", view.name_of(member)),
            _ => return None,
        };
        Some(format!("to {verb} the non-voter flag of {member}"))
    }

    fn notes(&self, view: &ClusterView, action: &Action) -> Option<Vec<String>> {
        match action {
            Action::AddLearner { address, .. } => Some(vec![
                start_before_adding(address),
                "With a Shamir seal, the new node joins only after you unseal it at its own address. Do that only while this change asks for it.".to_owned(),
                unfinished_join(),
                "A node with retry_join becomes a voter, unless it also has retry_join_as_non_voter.".to_owned(),
            ]),
            Action::Remove { member } => Some(removed(view, member, "")),
            Action::Promote { .. } | Action::Demote { .. } => Some(vec![format!(
                "{} applies role changes in the background, usually within 10 seconds. Under constant writes it can take longer.",
                view.backend()
            )]),
            _ => None,
        }
    }

    fn leaderless_causes(&self) -> &'static str {
        "a changed node_id, and for an elected node that fails to become active, for example because of an audit device"
    }

    /// A node that gets its keys twice while it joins runs two loops for leadership. The request goes to the idle one.
    fn ignored_transfer(&self) -> Option<&'static str> {
        Some(
            "If it logs \"step-down operation already queued\" at a second try, only a restart helps: restart and unseal it by hand, while all other voters are healthy.",
        )
    }

    fn unseal_command(&self, node: CommandEndpoint<'_>, migrates: bool) -> Option<String> {
        let pod = node.stateful_set.and_then(|set| {
            Some((
                Deployment::StatefulSet(set.clone()),
                set.pod_of(node.address)?,
            ))
        });
        // Without a deployment, the command works from any machine.
        let (deployment, host) = pod.unwrap_or_default();
        let member = TaskMember {
            host,
            api_address: Some(node.address.to_owned()),
            ..TaskMember::default()
        };
        let task = MachineTask::new("", member, MachineAction::Unseal { migrates });
        let target = Target {
            kind: self.kind,
            deployment: &deployment,
            installations: &[],
            is_inspected: false,
            ca_file: node.ca_file,
            tls_server_name: node.tls_server_name,
        };
        Some(script(&task, &target).paste())
    }

    fn join_command(&self, leader: CommandEndpoint<'_>) -> Option<String> {
        // `operator raft join` has no option for the name in the leader's certificate.
        if let Some(name) = leader.tls_server_name {
            let authority = leader
                .ca_file
                .map(|path| format!(" leader_ca_cert={}", quoted(&format!("@{path}"))));
            return Some(format!(
                "{} write {} sys/storage/raft/join leader_api_addr={} leader_tls_servername={}{}",
                self.program,
                tls_options(leader).trim_start(),
                Reported::address(leader.address),
                quoted(name),
                authority.unwrap_or_default()
            ));
        }
        let authority = leader.ca_file.map(|path| {
            let file = quoted(path);
            let content = quoted(&format!("@{path}"));
            format!("-ca-cert={file} -leader-ca-cert={content} ")
        });
        Some(format!(
            "{} operator raft join {}{}",
            self.program,
            authority.unwrap_or_default(),
            Reported::address(leader.address)
        ))
    }

    /// The rules for one path add up, so the policy keeps all that it has.
    fn permission_step(
        &self,
        leader: Option<CommandEndpoint<'_>>,
        notes: &[&str],
    ) -> Option<NextStep> {
        let mut rules = String::new();
        for (permission, path) in GRANTABLE {
            if notes
                .iter()
                .any(|note| note.contains(&format!("`{permission}` on {path}")))
            {
                rules += &format!("path \"{path}\" {{ capabilities = [\"{permission}\"] }}\n");
            }
        }
        let lock = crate::text::OPENBAO_LOCK_PATH;
        if notes.contains(&lock) {
            rules += &format!(
                "path \"{lock}\" {{ capabilities = [\"create\", \"read\", \"update\", \"delete\"] }}\n"
            );
        }
        if rules.is_empty() {
            return None;
        }
        let bao = self.program;
        // Addresses and paths of a pod do not work on the user's machine.
        let leader =
            leader.filter(|leader| leader.stateful_set.is_none() && !Platform::current().is_pod());
        let at = leader
            .map(|leader| options(leader) + " ")
            .unwrap_or_default();
        Some(NextStep::command(
            "With an administrator's token, extend Quorate's policy; replace `quorate` if it has another name. Check again after a minute.",
            format!(
                "policy=$({bao} policy read {at}quorate) &&\n{bao} policy write {at}quorate - <<EOF\n$policy\n{rules}EOF"
            ),
        ))
    }

    /// The quota of a mount takes precedence over the global one. Writing exempt paths instead would
    /// replace the existing ones.
    fn rate_limit_command(&self, node: CommandEndpoint<'_>) -> Option<String> {
        let program = self.program;
        let options = options(node);
        Some(format!(
            "{program} write {options} sys/quotas/rate-limit/quorate path=sys/ rate=50"
        ))
    }

    fn new_machines<'a>(
        &self,
        with: &'a [String],
        _former: &[Member],
    ) -> Result<Vec<Member>, &'a str> {
        with.iter().map(|entry| new_machine(entry)).collect()
    }

    fn recovery_command(
        &self,
        step: RecoveryStep,
        member: Option<&Member>,
        facts: &RecoveryFacts<'_>,
    ) -> Option<String> {
        let bao = self.program;
        let at = |address| options(CommandEndpoint::new(address, facts.registration));
        match step {
            // An OpenBao standby would report success, restore nothing, and seal itself.
            RecoveryStep::Restore => {
                let leader = facts.view.member(facts.view.leader.member.as_ref()?)?;
                let leader = at(leader.api_address.as_deref()?);
                Some(format!(
                    "{bao} status {leader} -format=json | grep -q '\"is_self\": true' &&\n{bao} operator raft snapshot restore {leader} \"$snapshot\""
                ))
            }
            RecoveryStep::KeepRole => Some(format!(
                "{bao} write {} sys/storage/raft/promote server_id={}",
                at(member?.api_address.as_deref()?),
                Reported::name(member?.id.as_str())
            )),
            _ => None,
        }
    }

    fn trailing_logs_command(&self, leader: CommandEndpoint<'_>) -> Option<String> {
        Some(format!(
            "{} operator raft autopilot set-config {} -max-trailing-logs=10000",
            self.program,
            options(leader)
        ))
    }
}

/// The options that send a command to this node.
fn options(node: CommandEndpoint<'_>) -> String {
    format!(
        "-address={}{}",
        Reported::address(node.address),
        tls_options(node)
    )
}

/// Each option follows a space.
fn tls_options(node: CommandEndpoint<'_>) -> String {
    let options = [
        ("ca-cert", node.ca_file),
        ("tls-server-name", node.tls_server_name),
    ];
    options
        .into_iter()
        .filter_map(|(name, value)| Some(format!(" -{name}={}", quoted(value?))))
        .collect()
}

/// An entry is an API address, or `NAME=ADDRESS`. The node keeps the ID and the Raft address of its own
/// configuration.
fn new_machine(entry: &str) -> Result<Member, &str> {
    let (name, api_address) = entry
        .split_once('=')
        .unwrap_or((PeerAddress::host_of(entry), entry));
    let is_url = api_address.starts_with("http://") || api_address.starts_with("https://");
    let member = Member {
        id: api_address.into(),
        name: name.to_owned(),
        address: String::new(),
        api_address: Some(api_address.trim_end_matches('/').to_owned()),
        zone: None,
        role: Role::Voter,
        wanted_role: None,
    };
    (is_url && !name.is_empty()).then_some(member).ok_or(entry)
}
