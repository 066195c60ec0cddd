//! Texts and commands for OpenBao and Vault.

use quorate_model::{Action, ClusterView, Member, RecoveryStep};

use super::Endpoint;
use crate::text::{
    RecoveryFacts, Reported, Script,
    changes::{removed, start_before_adding},
    command::quoted,
};

mod recovery;

pub(super) struct Openbao {
    pub program: &'static str,
}

impl super::BackendTexts for Openbao {
    fn address_hint(&self) -> (&'static str, &'static str) {
        ("Its API address.", "https://10.20.0.4:8200")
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
                "If the change ends before the node has joined, do not unseal it: it would join without checks. Restart it and add it again.".to_owned(),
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

    fn unseal_command(&self, node: Endpoint<'_>, migrates: bool) -> Option<String> {
        let (program, options) = (self.program, options(node));
        let migrate = if migrates { " -migrate" } else { "" };
        Some(format!("{program} operator unseal {options}{migrate}"))
    }

    fn join_command(&self, leader: Endpoint<'_>, node: Option<&str>) -> Option<String> {
        let node = node.map(|it| format!("-address={} ", Reported::address(it)));
        // `operator raft join` has no option for the name in the leader's certificate.
        if let Some(name) = leader.tls_server_name {
            let authority = leader
                .ca_file
                .map(|path| format!(" leader_ca_cert={}", quoted(&format!("@{path}"))));
            return Some(format!(
                "{} write {}{} sys/storage/raft/join leader_api_addr={} leader_tls_servername={}{}",
                self.program,
                node.unwrap_or_default(),
                tls_options(leader).trim_start(),
                Reported::address(leader.address),
                quoted(name),
                authority.unwrap_or_default()
            ));
        }
        let authority = leader.ca_file.map(|path| {
            let (file, content) = (quoted(path), quoted(&format!("@{path}")));
            format!("-ca-cert={file} -leader-ca-cert={content} ")
        });
        Some(format!(
            "{} operator raft join {}{}{}",
            self.program,
            node.unwrap_or_default(),
            authority.unwrap_or_default(),
            Reported::address(leader.address)
        ))
    }

    /// The quota of a mount takes precedence over the global one. Writing exempt paths instead would
    /// replace the existing ones.
    fn rate_limit_command(&self, node: Endpoint<'_>) -> Option<String> {
        let (program, options) = (self.program, options(node));
        Some(format!(
            "{program} write {options} sys/quotas/rate-limit/quorate path=sys/ rate=50"
        ))
    }

    fn new_machines<'a>(
        &self,
        with: &'a [String],
        _former: &[Member],
    ) -> Result<Vec<Member>, &'a str> {
        with.iter().map(|it| recovery::new_machine(it)).collect()
    }

    fn recovery_tool(&self, facts: &RecoveryFacts<'_>) -> Option<&'static str> {
        facts.snapshot.map(|_| self.program)
    }

    fn rewrite(&self, script: &mut Script<'_>) -> (String, String) {
        match script.facts.snapshot {
            Some(_) => self.load_snapshot(script),
            None => recovery::write_peers(script),
        }
    }

    fn recovery_command(&self, step: RecoveryStep, script: &Script<'_>) -> Option<String> {
        self.command_without_server(step, script)
    }

    fn trailing_logs_command(&self, leader: Endpoint<'_>) -> Option<String> {
        Some(format!(
            "{} operator raft autopilot set-config {} -max-trailing-logs=10000",
            self.program,
            options(leader)
        ))
    }
}

/// The options that send a command to this node.
fn options(node: Endpoint<'_>) -> String {
    format!(
        "-address={}{}",
        Reported::address(node.address),
        tls_options(node)
    )
}

/// Each option follows a space.
fn tls_options(node: Endpoint<'_>) -> String {
    let options = [
        ("ca-cert", node.ca_file),
        ("tls-server-name", node.tls_server_name),
    ];
    options
        .into_iter()
        .filter_map(|(name, value)| Some(format!(" -{name}={}", quoted(value?))))
        .collect()
}
