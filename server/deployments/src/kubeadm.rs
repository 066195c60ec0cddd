//! etcd as a static pod of kubeadm.

use quorate_model::{MachineAction, MachineTask};

use crate::{Script, Target, machine};

const DELAY_HINT: &str = "The API server of this machine stops with etcd, and starts with it. While another one runs without a quorum, the kubelet can take two minutes to start a pod.";

pub(crate) fn script(task: &MachineTask, target: &Target<'_>) -> Script {
    let own = target
        .installations
        .iter()
        .find(|own| own.host == task.member.host);
    let layout = own.or(target.installations.first());
    let data_dir = layout.map_or("/var/lib/etcd", |layout| &layout.data_dir);
    let mut script = machine::begin(task, target);
    script.include(include_str!("kubeadm/static_pod.sh"));
    script.set("MACHINE", own.map_or("", |own| &own.hostname));
    script.set(
        "LOG_DIR",
        layout
            .and_then(|layout| layout.log_dir.as_deref())
            .unwrap_or_default(),
    );
    // The kubelet also stops the member.
    script.check(&["check_can_start"]);
    if !task.is_check
        && matches!(
            task.action,
            MachineAction::Rebuild { .. } | MachineAction::SwitchBack { .. }
        )
    {
        script.hint = DELAY_HINT;
    }
    machine::script(script, task, target, data_dir)
}
