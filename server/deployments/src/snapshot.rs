//! Brings a decrypted snapshot to the machines that need it.

use quorate_model::{MachineTask, PeerAddress, TaskMember};

use crate::{
    Reported, Target, quoted,
    script::{Builder, job_name},
    statefulset,
};

/// What happens to a fetched snapshot.
#[derive(Clone, Copy, Debug)]
pub enum SnapshotUse<'a> {
    /// It goes to the machines of these tasks.
    Send(&'a [MachineTask], Target<'a>),
    /// A command reads the file `"$snapshot"`.
    Command(&'a str),
}

/// Several members may share a machine, and each removes its own copy.
pub(crate) fn path(job: &str, member: &TaskMember) -> String {
    let name = Reported::name(&member.name);
    format!("{}/{}.snap", folder(job), name.as_ref())
}

fn folder(job: &str) -> String {
    format!("/var/tmp/quorate-{}", job_name(job).as_ref())
}

/// A command to paste that removes all copies of the job of `task` from a machine.
#[must_use]
pub fn remove_snapshots(task: &MachineTask, target: &Target<'_>) -> String {
    match target.deployment.stateful_set() {
        Some(_) => format!("sh -c {}", quoted(&discard_snapshot(task, target))),
        None => format!("sudo rm -rf {}", quoted(&folder(&task.job))),
    }
}

pub(crate) fn set_values(script: &mut Builder, task: &MachineTask) {
    if let Some(snapshot) = task.action.snapshot() {
        script.set("SNAPSHOT", path(&task.job, &task.member));
        script.set("SNAPSHOT_SHA256", Reported::name(&snapshot.sha256));
        script.set(
            "SNAPSHOT_KB",
            snapshot.size_bytes.div_ceil(1024).to_string(),
        );
    }
}

fn calling(function: &'static str, task: &MachineTask) -> String {
    let mut script = Builder::new(&task.job, task.action.name());
    set_values(&mut script, task);
    script.run(&[function]);
    script.text()
}

/// Saves its standard input as the snapshot of `task`. For `sh -c` without sudo.
#[must_use]
pub fn receive_snapshot(task: &MachineTask, target: &Target<'_>) -> String {
    match target.deployment.stateful_set() {
        Some(set) => statefulset::calling("send_snapshot", task, target, set),
        None => calling("write_snapshot", task),
    }
}

/// Removes what [`receive_snapshot`] has saved. A task that has used the copy removes it itself.
#[must_use]
pub fn discard_snapshot(task: &MachineTask, target: &Target<'_>) -> String {
    match target.deployment.stateful_set() {
        Some(set) => statefulset::calling("discard_snapshot", task, target, set),
        None => calling("remove_snapshot", task),
    }
}

/// A script to paste on the user's own machine. `fetch` writes the file `"$snapshot"`. It runs with sudo if
/// the user cannot read `config_file`.
#[must_use]
pub fn fetch_snapshot(fetch: &str, config_file: Option<&str>, then: SnapshotUse<'_>) -> String {
    let mut lines = vec![
        r#"folder=$(mktemp -d "${TMPDIR:-/var/tmp}/quorate.XXXXXX")"#.to_owned(),
        r#"trap 'rm -rf "$folder"' EXIT"#.to_owned(),
        "trap 'exit 1' HUP INT TERM".to_owned(),
        "snapshot=$folder/snapshot".to_owned(),
    ];
    match config_file {
        Some(file) => lines.extend([
            format!(
                r#"sudo=$([ -r {} ] || [ "$(id -u)" = 0 ] || echo sudo)"#,
                quoted(file)
            ),
            format!("$sudo {fetch}"),
            r#"$sudo chown "$(id -u)" "$snapshot""#.to_owned(),
        ]),
        None => lines.push(fetch.to_owned()),
    }
    match then {
        SnapshotUse::Command(command) => lines.push(command.to_owned()),
        SnapshotUse::Send(tasks, target) => {
            lines.extend(tasks.iter().map(|task| send(task, &target)))
        }
    }
    format!("(\nset -e\n{}\n)", lines.join("\n"))
}

fn send(task: &MachineTask, target: &Target<'_>) -> String {
    let host = task.member.host.as_str();
    let shell = if (PeerAddress { host, port: None }).is_local()
        || target.deployment.stateful_set().is_some()
    {
        "sh -c".to_owned()
    } else {
        format!("ssh {}", Reported::name(host))
    };
    format!(
        r#"{shell} {} <"$snapshot""#,
        quoted(&receive_snapshot(task, target))
    )
}
