//! The text and the command of each step of a recovery, and its notes.

use quorate_model::{
    Member, PeerAddress, PlanStepKind, RecoveryMethod, RecoveryStep as Step, Role,
};

use super::script::{RecoveryFacts, Script, host_of};
use crate::text::{CommandEndpoint, Reported, listed, of_backend, placeholder_hint, quoted};

pub(crate) struct StepWords {
    pub text: String,
    pub detail: String,
    pub command: Option<String>,
    /// `None` for the machine of Quorate.
    pub host: Option<String>,
}

/// `None` if the step does not exist without the server.
pub(crate) fn recovery_step(
    step: Step,
    member: Option<&Member>,
    group: Option<&String>,
    facts: &RecoveryFacts<'_>,
) -> Option<StepWords> {
    let mut script = Script::new(facts, member);
    let (mut text, mut detail) = match step.kind() {
        PlanStepKind::Manual => manual_step(step, &mut script),
        _ if facts.has_server => own_step(step, &script),
        _ => step_without_server(step, &mut script)?,
    };
    let command = script.finish();
    if let Some(until) = observed_end(step).filter(|_| facts.has_server) {
        detail = format!("{detail} Continues by itself when {until}.");
    }
    if script.has_unverifiable_directory() {
        detail.push_str(" First replace each REPLACE_WITH_…. Take the data directory from the member's configuration: with {name} in data_dir, a member could name another program's directory.");
    } else {
        detail.push_str(placeholder_hint(command.as_deref()));
    }
    if let Some(group) = group {
        text = format!("{text} in {group}");
    }
    Some(StepWords {
        text,
        detail: detail.trim().to_owned(),
        command,
        host: member.map(|member| host_of(member).to_owned()),
    })
}

const fn observed_end(step: Step) -> Option<&'static str> {
    match step {
        Step::Stop => Some("it accepts no connections"),
        Step::Rewrite | Step::Start => Some("it runs"),
        Step::Empty => Some("it runs without data"),
        Step::Reach => Some("Quorate can connect to it"),
        Step::Unseal => Some("it is unsealed"),
        Step::Upload => Some("Quorate has the file"),
        _ => None,
    }
}

fn manual_step(step: Step, script: &mut Script<'_>) -> (String, String) {
    let facts = script.facts;
    let name = script.name();
    let host = script.host();
    let texts = of_backend(facts.view.kind);
    let is_loaded =
        facts.snapshot.is_some() && facts.view.kind.recovery_procedure().restores_by_api();
    match step {
        Step::Fetch | Step::Upload => fetch(step, script),
        Step::Check => {
            script.check_machine();
            let detail = "This changes nothing. Confirm once it prints \"The check has passed.\"";
            (format!("Check the machine of {name}"), detail.to_owned())
        }
        Step::Reach => {
            script.check_address();
            let address = script.member.map_or("", |member| &member.address);
            let detail = "Other members need this address. If a firewall keeps Quorate from it, confirm once this prints \"The check has passed.\"";
            (
                format!("Check that {name} accepts connections at {address}"),
                detail.to_owned(),
            )
        }
        Step::Empty => {
            script.stop_if_running().move_data().start_empty();
            let detail = "It needs the original seal configuration.";
            (format!("Start an empty node on {host}"), detail.to_owned())
        }
        Step::Retire => {
            script.retire();
            let danger = match script.member.map(|member| member.role) {
                Some(Role::Learner) => "With its data, it would serve old values.",
                _ => "With their data, former voters would form a second cluster.",
            };
            let until = if is_loaded {
                ", and keep the service from starting until the rebuilt node has restarted. After this plan, restart any node that has joined earlier"
            } else if facts.view.kind.membership_rules().join.may_need_unseal() {
                ". Once it is empty, it may start and join by itself"
            } else {
                ", and keep the service from starting until this plan has ended"
            };
            (
                format!("Make sure that {name} stays off"),
                format!(
                    "If {host} is gone for good, there is nothing to run. Otherwise run this there{until}. {danger}"
                ),
            )
        }
        Step::Stop => {
            script.stop();
            let detail = if is_loaded {
                "Until it restarts, it keeps the settings of the temporary keys, and no node can join."
            } else {
                ""
            };
            (format!("Stop {name}"), detail.to_owned())
        }
        Step::Start => {
            script.start_empty();
            (format!("Start {name} again"), String::new())
        }
        Step::Unseal => {
            let node = CommandEndpoint::new(script.api_address(), facts.registration);
            script.line(texts.unseal_command(node, false).unwrap_or_default());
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
        _ => texts.rewrite(script),
    }
}

fn fetch(step: Step, script: &mut Script<'_>) -> (String, String) {
    let facts = script.facts;
    let id = quoted(facts.snapshot.map_or("", |snapshot| &snapshot.id));
    let file = quoted(&facts.snapshot_file().unwrap_or_default());
    let fetched = format!("{file}.{id}");
    let (identity, detail) = if facts.snapshot.is_some_and(|snapshot| snapshot.is_encrypted) {
        (
            r#" --identity "${AGE_IDENTITY_FILE:?set it to the file with the private key}""#,
            "It is encrypted: set AGE_IDENTITY_FILE to the path of its private key first.",
        )
    } else {
        ("", "")
    };
    script.line(format!(
        "quorate snapshot fetch {id} --cluster {}{}{identity} --out {fetched}",
        quoted(facts.view.name.as_str()),
        facts.config_option()
    ));
    script.line(format!("mv -f {fetched} {file}"));
    let detail = detail.to_owned();
    if step == Step::Upload {
        script.line(format!("quorate ctl upload-snapshot {id} {file}"));
        return ("Decrypt the snapshot, and upload it".to_owned(), detail);
    }
    let is_rebuilt = facts.recovery.method == RecoveryMethod::Rebuild;
    let members = facts.recovery.members.iter().filter(|_| is_rebuilt);
    let mut hosts: Vec<&str> = members.map(host_of).collect();
    hosts.retain(|&host| !PeerAddress { host, port: None }.is_local());
    hosts.dedup();
    for host in &hosts {
        let target = Reported::name(host);
        let target = if host.contains(':') {
            format!("'[{target}]'")
        } else {
            target.to_string()
        };
        script.line(format!("scp {file} {target}:{file}"));
    }
    match hosts.as_slice() {
        [] => ("Fetch the snapshot".to_owned(), detail),
        hosts => (
            format!("Fetch the snapshot, and copy it to {}", listed(hosts)),
            detail,
        ),
    }
}

fn own_step(step: Step, script: &Script<'_>) -> (String, String) {
    let name = script.name();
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

fn step_without_server(step: Step, script: &mut Script<'_>) -> Option<(String, String)> {
    let facts = script.facts;
    if step == Step::AwaitLeader {
        script.line(format!("quorate check{}", facts.config_option()));
        let detail = "Put new addresses into the seeds first. Its only problem may be that the lost members do not respond; an election can take some seconds. Then take a snapshot, and add the other members with empty data directories.";
        return Some(("Check the result".to_owned(), detail.to_owned()));
    }
    script.line(of_backend(facts.view.kind).recovery_command(step, script)?);
    let detail = "It needs an administrator's token in the environment.";
    Some((own_step(step, script).0, detail.to_owned()))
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
        notes.push("If the lost members return before any data is rewritten, the cluster recovers by itself and this plan ends. If one returns later, Quorate warns you: stop it, and move its data aside.".to_owned());
    }
    if recovery.method != RecoveryMethod::Restore {
        notes.push("No command deletes anything. The former data stays next to each data directory, in a folder with before-recovery in its name.".to_owned());
    }
    if recovery.method == RecoveryMethod::Restore {
        notes.push("The policies of that time return too. If Quorate's policy has changed since, write it again afterwards.".to_owned());
    }
    notes.extend(of_backend(facts.view.kind).recovery_notes(facts));
    let is_fetched = recovery.method != RecoveryMethod::Restore
        || facts.snapshot.is_some_and(|snapshot| snapshot.is_encrypted);
    let file = facts.snapshot_file().filter(|_| is_fetched);
    notes.extend(file.map(|file| format!("Afterwards delete {file} on every machine.")));
    if facts.has_new_machines {
        notes.push(
            "Afterwards put the new addresses into the seeds in Quorate's configuration."
                .to_owned(),
        );
    } else if !recovery.retired.is_empty() {
        notes.push(
            "Afterwards replace the machines that are gone for good in the seeds in Quorate's configuration."
                .to_owned(),
        );
    }
    notes
}
