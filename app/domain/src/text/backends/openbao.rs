//! Texts and commands for OpenBao and Vault.

use quorate_model::{Action, ClusterView, Member, PeerAddress, RecoveryStep, Role};
use serde_json::json;

use super::CommandEndpoint;
use crate::text::{
    RecoveryFacts, Reported, Script,
    changes::{removed, start_before_adding},
    command::quoted,
};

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

    fn unseal_command(&self, node: CommandEndpoint<'_>, migrates: bool) -> Option<String> {
        let program = self.program;
        let options = options(node);
        let migrate = if migrates { " -migrate" } else { "" };
        Some(format!("{program} operator unseal {options}{migrate}"))
    }

    fn join_command(&self, leader: CommandEndpoint<'_>, node: Option<&str>) -> Option<String> {
        let node = node.map(|address| format!("-address={} ", Reported::address(address)));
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
            let file = quoted(path);
            let content = quoted(&format!("@{path}"));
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

    fn recovery_tool(&self, facts: &RecoveryFacts<'_>) -> Option<&'static str> {
        facts.snapshot.map(|_| self.program)
    }

    fn rewrite(&self, script: &mut Script<'_>) -> (String, String) {
        match script.facts.snapshot {
            Some(_) => self.load_snapshot(script),
            None => write_peers(script),
        }
    }

    fn recovery_command(&self, step: RecoveryStep, script: &Script<'_>) -> Option<String> {
        self.command_without_server(step, script)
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

/// The file is ignored anywhere but next to `raft.db`, and must be deletable for the program.
fn write_peers(script: &mut Script<'_>) -> (String, String) {
    let members = script.facts.recovery.members.iter();
    let peers = members
        .map(|member| json!({"id": member.id, "address": member.address, "non_voter": false}));
    let peers = quoted(&json!(peers.collect::<Vec<_>>()).to_string());
    script.line(r#"ls "$data/raft/raft.db" >/dev/null"#);
    script.stop_again().note_owner().copy_data();
    script.line(format!(r#"printf '%s\n' {peers} >"$data/raft/peers.json""#));
    script
        .line(r#"chown "$owner" "$data/raft/peers.json""#)
        .start();
    (
        format!(
            "Copy the data of {}, write the new membership, and start it",
            script.name()
        ),
        "The new membership is in peers.json, which takes effect when the node is unsealed."
            .to_owned(),
    )
}

impl Openbao {
    /// Only a Shamir seal needs force: its temporary keys differ from those of the snapshot. With another
    /// seal, force would turn a wrong key from an error into a node that stays sealed.
    fn load_snapshot(&self, script: &mut Script<'_>) -> (String, String) {
        let facts = script.facts;
        let bao = self.program;
        let prefix = bao.to_uppercase();
        let file = quoted(&facts.snapshot_file().unwrap_or_default());
        let is_shamir = facts
            .origin
            .and_then(|origin| origin.seal.as_deref())
            .is_none_or(|seal| seal == "shamir");
        script.line(format!(
            "export {prefix}_ADDR={}",
            Reported::address(script.api_address())
        ));
        if let Some(name) = &facts.registration.tls_server_name {
            script.line(format!("export {prefix}_TLS_SERVER_NAME={}", quoted(name)));
        }
        if let Some(path) = &facts.registration.ca_file {
            script.line(format!("export {prefix}_CACERT={}", quoted(path)));
        }
        script.line(format!(
            r#"shows() {{ {bao} status -format=json | grep -q "$1"; }}"#
        ));
        script.line(r#"await() { for _ in $(seq 300); do "$@" >/dev/null 2>&1 && return; sleep 1; done; echo "Timeout: $*" >&2; exit 1; }"#);
        script
            .check_snapshot()
            // An interrupted run has left temporary keys that nobody knows.
            .line(r#"if shows '"initialized": true'; then"#)
            .stop_if_running()
            .move_data()
            .start_empty()
            .line("fi");
        script.line(r#"await shows '"initialized": false'"#);
        let kind = if is_shamir { "key" } else { "recovery" };
        script.line(format!(
            "temporary=$({bao} operator init -{kind}-shares=1 -{kind}-threshold=1)"
        ));
        let field = |name: &str| format!(r#"echo "$temporary" | sed -n 's/^{name}: //p'"#);
        if is_shamir {
            let key = field("Unseal Key 1");
            script.line(format!(
                r"{key} | tr -d '\n' | {bao} write sys/unseal key=- >/dev/null"
            ));
        }
        script.line(format!(
            r#"export {prefix}_TOKEN="$({})""#,
            field("Initial Root Token")
        ));
        script.line(format!("await {bao} operator raft list-peers"));
        let force = if is_shamir { " -force" } else { "" };
        script.line(format!(
            "{bao} operator raft snapshot restore{force} {file}"
        ));
        // The response comes before anything is applied.
        script.line(match &facts.recovery.cluster_id {
            _ if is_shamir => r#"await shows '"sealed": true'"#.to_owned(),
            Some(id) => format!("await shows {}", Reported::name(id)),
            None => "sleep 60".to_owned(),
        });
        script.line("echo 'The snapshot is loaded.'");
        (
            format!("Load the snapshot into the empty node on {}", script.host()),
            "The script initializes it with temporary keys, which it neither shows nor keeps. Confirm once it prints \"The snapshot is loaded.\"".to_owned(),
        )
    }

    fn command_without_server(&self, step: RecoveryStep, script: &Script<'_>) -> Option<String> {
        let facts = script.facts;
        let bao = self.program;
        let at = |address| options(CommandEndpoint::new(address, facts.registration));
        match step {
            // An OpenBao standby would report success, restore nothing, and seal itself.
            RecoveryStep::Restore => {
                let leader = facts.view.member(facts.view.leader.member.as_ref()?)?;
                let leader = at(leader.api_address.as_deref()?);
                let file = facts.snapshot_file()?;
                Some(format!(
                    "{bao} status {leader} -format=json | grep -q '\"is_self\": true' &&\n{bao} operator raft snapshot restore {leader} {}",
                    quoted(&file)
                ))
            }
            RecoveryStep::KeepRole => Some(format!(
                "{bao} write {} sys/storage/raft/promote server_id={}",
                at(script.api_address()),
                Reported::name(script.member?.id.as_str())
            )),
            _ => None,
        }
    }
}
