//! Turns a task and an installation into a script for a member's machine. Issues, plans, runbooks and the
//! runner all use [`script`]. This crate runs nothing.

mod custom;
mod kubeadm;
mod machine;
mod reported;
mod script;
mod snapshot;
mod statefulset;
mod systemd;
mod task;

use quorate_model::{Deployment, MachineAction, MachineTask};

use self::script::Builder;
pub use self::{
    custom::{etcd_options, listen_url},
    reported::{PLACEHOLDER, Reported, quoted},
    script::Script,
    snapshot::{SnapshotUse, discard_snapshot, fetch_snapshot, receive_snapshot, remove_snapshots},
    statefulset::{bind_former_volume, check_context, print_last_index, start_waiting_pod},
    task::Target,
};

/// The script that carries out `task`, or that only checks it.
#[must_use]
pub fn script(task: &MachineTask, target: &Target<'_>) -> Script {
    match target.deployment {
        Deployment::StatefulSet(set) => statefulset::script(task, target, set),
        _ if task.action == MachineAction::Reboot && !task.is_check => {
            Script::line("reboot".to_owned()).with_sudo()
        }
        _ if task.action == MachineAction::Reach => task::reach(task, target.kind),
        Deployment::Systemd { unit } => systemd::script(task, target, unit),
        Deployment::Kubeadm => kubeadm::script(task, target),
        Deployment::Custom(templates) => custom::script(task, target, templates),
    }
}

/// Runs the user's own command under the host's lock, unless it is the last one of this job and has succeeded.
#[must_use]
pub fn before(job: &str, command: &str) -> Script {
    let mut script = Builder::new(job, "before");
    script.set("COMMAND", command);
    script.run(&["lock_host", "run_command_once"]);
    script.build()
}

/// Reboots a machine that still has this boot ID.
#[must_use]
pub fn reboot(boot_id: &str) -> Script {
    let mut script = Builder::new(boot_id, "reboot");
    script.set("BOOT_ID", Reported::name(boot_id));
    script.run(&["lock_host", "reboot_once"]);
    script.build()
}
