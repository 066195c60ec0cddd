//! The scripts that recover OpenBao and Vault.

use quorate_model::{Member, PeerAddress, RecoveryStep, Role};
use serde_json::json;

use super::{Openbao, options};
use crate::text::{Endpoint, Reported, Script, quoted};

/// An entry is an API address, or `NAME=ADDRESS`. The node keeps the ID and the Raft address of its own
/// configuration.
pub(super) fn new_machine(entry: &str) -> Result<Member, &str> {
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
pub(super) fn write_peers(script: &mut Script<'_>) -> (String, String) {
    let members = script.facts.recovery.members.iter();
    let peers = members.map(|it| json!({"id": it.id, "address": it.address, "non_voter": false}));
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
    pub(super) fn load_snapshot(&self, script: &mut Script<'_>) -> (String, String) {
        let (facts, bao) = (script.facts, self.program);
        let prefix = bao.to_uppercase();
        let file = quoted(&facts.snapshot_file().unwrap_or_default());
        let is_shamir = facts
            .origin
            .and_then(|it| it.seal.as_deref())
            .is_none_or(|it| it == "shamir");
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

    pub(super) fn command_without_server(
        &self,
        step: RecoveryStep,
        script: &Script<'_>,
    ) -> Option<String> {
        let (facts, bao) = (script.facts, self.program);
        let at = |address| options(Endpoint::new(address, facts.registration));
        match step {
            // An OpenBao standby would report success, restore nothing, and seal itself.
            RecoveryStep::Restore => {
                let leader = facts.view.member(facts.view.leader.member.as_ref()?)?;
                let (leader, file) = (at(leader.api_address.as_deref()?), facts.snapshot_file()?);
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
