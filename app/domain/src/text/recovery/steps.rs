//! The text of each step of a recovery, the commands for the user's own machine, and the notes.

use quorate_deployments::{SnapshotUse, Target, fetch_snapshot};
use quorate_model::{
    ClusterView, MachineAction, MachineTask, Member, PeerAddress, Recovery, RecoveryMethod,
    RecoveryStep as Step, Registration, RestorableSnapshot, Role, SnapshotOrigin,
};

use crate::text::{CONFIRM_CHECK, CONFIRM_SCRIPT, listed, of_backend, quoted};

/// What the tasks and texts of one recovery depend on.
pub struct RecoveryFacts<'a> {
    pub(crate) view: &'a ClusterView,
    pub(crate) registration: &'a Registration,
    pub(crate) recovery: &'a Recovery,
    /// `None` if the source is a member.
    pub(crate) snapshot: Option<&'a RestorableSnapshot>,
    /// Of that snapshot, or else of the newest one.
    pub(crate) origin: Option<&'a SnapshotOrigin>,
    pub(crate) version: Option<&'a str>,
    /// Distinguishes this recovery from all earlier ones.
    pub(crate) token: &'a str,
    /// The Raft addresses that must accept connections before anything stops.
    pub(crate) listening: &'a [&'a str],
    /// The groups to name in the command of a program.
    pub(crate) groups: &'a [String],
    pub(crate) has_new_machines: bool,
    pub(crate) revision_bump: Option<u64>,
    pub(crate) has_server: bool,
}

impl RecoveryFacts<'_> {
    pub(crate) fn is_encrypted(&self) -> bool {
        self.snapshot.is_some_and(|snapshot| snapshot.is_encrypted)
    }

    /// The snapshot goes into a running, empty node.
    fn is_loaded(&self) -> bool {
        self.snapshot.is_some() && self.view.kind.recovery_procedure().restores_by_api()
    }

    const fn is_built_in(&self) -> bool {
        self.registration.hosts.deployment.is_built_in()
    }

    fn snapshot_id(&self) -> String {
        quoted(self.snapshot.map_or("", |snapshot| &snapshot.id))
    }

    /// The machine on which the steps run may not have the keys of the installation.
    fn key_options(&self) -> String {
        match self
            .snapshot
            .map(|snapshot| snapshot.trusted_keys.as_slice())
        {
            None => String::new(),
            Some([]) => " --no-key".to_owned(),
            Some(keys) => {
                let options = keys.iter().map(|key| format!(" --key {}", quoted(key)));
                options.collect()
            }
        }
    }

    fn config_option(&self) -> String {
        let file = self.registration.config_file.as_deref();
        file.map(|file| format!(" --config {}", quoted(file)))
            .unwrap_or_default()
    }
}

pub(crate) struct StepWords {
    pub text: String,
    pub detail: String,
    /// Of a step without a machine task.
    pub command: Option<String>,
}

/// A step on the machine of `member`.
pub(crate) fn machine_step(
    step: Step,
    task: &MachineTask,
    member: &Member,
    facts: &RecoveryFacts<'_>,
) -> StepWords {
    let (text, mut detail) = match step {
        Step::Rewrite | Step::Load => rewrite_step(task, facts),
        Step::Retire => retire_step(task, member.role, facts),
        _ => manual_step(step, task, facts),
    };
    let end = match step {
        Step::Stop | Step::Empty if facts.is_built_in() => CONFIRM_SCRIPT,
        Step::Stop => "Continues by itself when it accepts no connections.",
        Step::Rewrite | Step::Start => "Continues by itself when it runs.",
        Step::Empty => "Continues by itself when it runs without data.",
        Step::Reach => "Continues by itself when Quorate can connect to it.",
        Step::Unseal => "Continues by itself when it is unsealed.",
        _ => "",
    };
    if facts.has_server {
        detail = format!("{detail} {end}");
    }
    StepWords {
        text,
        detail,
        command: None,
    }
}

fn manual_step(step: Step, task: &MachineTask, facts: &RecoveryFacts<'_>) -> (String, String) {
    let name = task.member.label();
    match step {
        Step::Check => (
            format!("Check the machine of {name}"),
            CONFIRM_CHECK.to_owned(),
        ),
        Step::Reach => {
            let address = task.member.raft_address.as_deref().unwrap_or_default();
            let detail = "Other members need this address. If a firewall keeps Quorate from it, confirm once this prints \"The check has passed.\"";
            (
                format!("Check that {name} accepts connections at {address}"),
                detail.to_owned(),
            )
        }
        Step::Empty => (
            format!("Start an empty node on {}", task.member.host),
            "It needs the original seal configuration.".to_owned(),
        ),
        Step::Stop => {
            let detail = if facts.is_loaded() {
                "Until it restarts, it keeps the settings of the temporary keys, and no node can join."
            } else {
                ""
            };
            (format!("Stop {name}"), detail.to_owned())
        }
        Step::Unseal => {
            let keys = match facts.origin.map(|origin| (origin.seal.as_deref(), origin.seal_threshold)) {
                Some((Some("shamir"), Some(1))) => "It asks for the original unseal key.".to_owned(),
                Some((Some("shamir"), Some(needed))) => format!("Run this {needed} times, each time with another of the original unseal keys."),
                Some((Some(seal), _)) if seal != "shamir" => format!("Its {seal} seal does that by itself, so there is usually nothing to run."),
                _ => "With a Shamir seal, repeat this with one original unseal key after the other, until it prints \"Sealed false\".".to_owned(),
            };
            (
                format!("Unseal {name}"),
                format!("{keys} Quorate never sees the keys."),
            )
        }
        _ => (format!("Start {name} again"), String::new()),
    }
}

fn retire_step(task: &MachineTask, role: Role, facts: &RecoveryFacts<'_>) -> (String, String) {
    let danger = match role {
        Role::Learner => "With its data, it would serve old values.",
        _ => "With their data, former voters would form a second cluster.",
    };
    let until = if facts.is_built_in() {
        ". The service then stays off until a plan adds it again"
    } else if facts.is_loaded() {
        ", and keep the service from starting until the rebuilt node has restarted. After this plan, restart any node that has joined earlier"
    } else if facts.view.kind.membership_rules().join.may_need_unseal() {
        ". Once it is empty, it may start and join by itself"
    } else {
        ", and keep the service from starting until this plan has ended"
    };
    let host = &task.member.host;
    (
        format!("Make sure that {} stays off", task.member.label()),
        format!(
            "If {host} is gone for good, there is nothing to run. Otherwise run this there{until}. {danger}"
        ),
    )
}

fn rewrite_step(task: &MachineTask, facts: &RecoveryFacts<'_>) -> (String, String) {
    let name = task.member.label();
    let (text, detail) = match &task.action {
        MachineAction::Rebuild {
            snapshot, peers, ..
        } => {
            let from = snapshot.as_ref().map_or("its own data", |_| "the snapshot");
            let mut detail = format!(
                "It needs the restore tool of etcd {}.",
                facts.version.unwrap_or("in the same version")
            );
            if peers.len() > 1 {
                detail.push_str(
                    " Use the scripts of this plan on all machines: they share one cluster token.",
                );
                if !facts.is_built_in() {
                    detail.push_str(" The start may not return until a majority runs: go on with the next machine meanwhile.");
                }
            }
            return (format!("Rebuild {name} from {from}, and start it"), detail);
        }
        MachineAction::WritePeers { .. } => (
            format!("Copy the data of {name}, write the new membership, and start it"),
            "The new membership is in peers.json, which takes effect when the node is unsealed.",
        ),
        MachineAction::Load { .. } => (
            format!(
                "Load the snapshot into the empty node on {}",
                task.member.host
            ),
            "The script initializes it with temporary keys, which it neither shows nor keeps. Confirm once it prints \"The snapshot is loaded.\"",
        ),
        _ => (
            format!("Copy the data of {name}, make it the only voter, and start it"),
            "The script runs the program's own command for offline recovery: recover under [clusters.hosts].",
        ),
    };
    (text, detail.to_owned())
}

/// Gets the snapshot to the machines of the tasks that use it.
pub(crate) fn fetch_step(receivers: &[MachineTask], facts: &RecoveryFacts<'_>) -> StepWords {
    let mut hosts: Vec<&str> = receivers
        .iter()
        .map(|task| task.member.host.as_str())
        .collect();
    hosts.retain(|&host| !PeerAddress { host, port: None }.is_local());
    hosts.dedup();
    let text = match hosts.as_slice() {
        [] => "Fetch the snapshot".to_owned(),
        hosts => format!("Fetch the snapshot, and copy it to {}", listed(hosts)),
    };
    with_snapshot(
        text,
        "",
        SnapshotUse::Send(receivers, Target::of(facts.registration)),
        facts,
    )
}

/// A step whose command fetches the snapshot, uses it, and removes it.
fn with_snapshot(
    text: String,
    detail: &str,
    then: SnapshotUse<'_>,
    facts: &RecoveryFacts<'_>,
) -> StepWords {
    let id = facts.snapshot_id();
    let (identity, key) = if facts.is_encrypted() {
        (
            r#" --identity "${AGE_IDENTITY_FILE:?set it to the file with the private key}""#,
            "It is encrypted: set AGE_IDENTITY_FILE to the path of its private key first. ",
        )
    } else {
        ("", "")
    };
    let (command, login) = if facts.has_server {
        let fetch = format!(r#"quorate ctl download-snapshot {id} "$snapshot"{identity}"#);
        (
            fetch_snapshot(&fetch, None, then),
            "It needs `quorate login`. ",
        )
    } else {
        let fetch = format!(
            r#"quorate snapshot fetch {id} --cluster {}{}{}{identity} --out "$snapshot""#,
            quoted(facts.view.name.as_str()),
            facts.config_option(),
            facts.key_options()
        );
        let config_file = facts
            .registration
            .config_file
            .as_deref()
            .unwrap_or("/etc/quorate/quorate.toml");
        (fetch_snapshot(&fetch, Some(config_file), then), "")
    };
    StepWords {
        text,
        detail: format!("{key}{login}{detail}").trim().to_owned(),
        command: Some(command),
    }
}

/// A step that needs no member's machine. `None` if it does not exist without the server.
pub(crate) fn recovery_step(
    step: Step,
    member: Option<&Member>,
    group: Option<&String>,
    facts: &RecoveryFacts<'_>,
) -> Option<StepWords> {
    if step == Step::Upload {
        let upload = format!(
            r#"quorate ctl upload-snapshot {} "$snapshot""#,
            facts.snapshot_id()
        );
        let text = "Decrypt the snapshot, and upload it".to_owned();
        let detail = "Continues by itself when Quorate has the file.";
        return Some(with_snapshot(
            text,
            detail,
            SnapshotUse::Command(&upload),
            facts,
        ));
    }
    if !facts.has_server {
        return step_without_server(step, member, facts);
    }
    let (mut text, detail) = own_step(step, member);
    if let Some(group) = group {
        text = format!("{text} in {group}");
    }
    Some(StepWords {
        text,
        detail,
        command: None,
    })
}

fn own_step(step: Step, member: Option<&Member>) -> (String, String) {
    let name = member.map_or("", Member::label);
    let (text, detail) = match step {
        Step::Save => (
            format!("Save a snapshot of {name}"),
            "If that fails, the plan goes on, because the data also stays on the machine.",
        ),
        Step::Restore => (
            "Restore the snapshot".to_owned(),
            "Quorate sends it to the leader, and checks that the data was replaced. The cluster does not respond for some seconds.",
        ),
        Step::Adopt => (
            "Continue with the recovered cluster".to_owned(),
            "Its former history stays in the audit log, and its earlier snapshots are held.",
        ),
        Step::KeepRole => (
            format!("Keep the role of {name}"),
            "Only if the restored data gives it another one.",
        ),
        Step::Disarm => (
            "Disarm alarms that came back with the data".to_owned(),
            "Only if there are any.",
        ),
        Step::Verify => (
            "Check that the cluster accepts a write".to_owned(),
            "The write leaves no data. The members must agree.",
        ),
        _ => (
            "Wait for a leader".to_owned(),
            "Quorate compares the members, the cluster ID and the data with the plan.",
        ),
    };
    (text, detail.to_owned())
}

fn step_without_server(
    step: Step,
    member: Option<&Member>,
    facts: &RecoveryFacts<'_>,
) -> Option<StepWords> {
    if step == Step::AwaitLeader {
        let detail = "If all machines are new, put them into the seeds first. Its only problem may be that the lost members do not respond; an election can take some seconds. Then take a snapshot, and add the other members as new ones.";
        return Some(StepWords {
            text: "Check the result".to_owned(),
            detail: detail.to_owned(),
            command: Some(format!("quorate check{}", facts.config_option())),
        });
    }
    let command = of_backend(facts.view.kind).recovery_command(step, member, facts)?;
    let text = own_step(step, member).0;
    let detail = "It needs an administrator's token in the environment.";
    Some(match step {
        Step::Restore => with_snapshot(text, detail, SnapshotUse::Command(&command), facts),
        _ => StepWords {
            text,
            detail: detail.to_owned(),
            command: Some(command),
        },
    })
}

pub(crate) fn snapshot_of_present() -> (String, String) {
    let detail =
        "It is the way back from this restore: the recovery page then lists it as a source.";
    (
        "Take a snapshot of the present data".to_owned(),
        detail.to_owned(),
    )
}

pub(crate) fn snapshot_of_result() -> (String, String) {
    ("Take a new snapshot".to_owned(), String::new())
}

pub(crate) fn recovery_notes(facts: &RecoveryFacts<'_>) -> Vec<String> {
    let recovery = facts.recovery;
    let mut notes = Vec::new();
    if !recovery.retired.is_empty() && facts.has_server {
        notes.push("If the lost members return before any data is rewritten, the cluster recovers by itself and this plan ends. If one returns later, Quorate raises an issue that says what to do.".to_owned());
    }
    if recovery.method != RecoveryMethod::Restore {
        notes.push("No command deletes data. The former data stays in the folder .quorate of each data directory.".to_owned());
    }
    if recovery.method == RecoveryMethod::Restore {
        notes.push("The policies of that time return too. If Quorate's policy has changed since, write it again afterwards.".to_owned());
    }
    notes.extend(of_backend(facts.view.kind).recovery_notes(facts));
    notes
}
