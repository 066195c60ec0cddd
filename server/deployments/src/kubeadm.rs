//! etcd as a static pod of kubeadm.

use quorate_model::{MachineAction, MachineTask};

use crate::{Script, Target, systemd::REMEDY, task};

const DELAY_HINT: &str = "The API server of this machine stops with etcd, and starts with it. While another one runs without a quorum, the kubelet can take two minutes to start a pod.";

pub(crate) fn script(task: &MachineTask, target: &Target<'_>) -> Script {
    let own = target
        .installations
        .iter()
        .find(|own| own.host == task.member.host);
    let layout = own.or(target.installations.first());
    let data_dir = layout.map_or("/var/lib/etcd", |layout| &layout.data_dir);
    let mut script = task::begin(task, target.kind);
    script.include(include_str!("kubeadm/static_pod.sh"));
    script.set("MACHINE", own.map_or("", |own| &own.hostname));
    script.set(
        "LOG_DIR",
        layout
            .and_then(|layout| layout.log_dir.as_deref())
            .unwrap_or_default(),
    );
    script.set("REMEDY", if target.is_inspected { "" } else { REMEDY });
    script.check(&["check_service", "check_can_start"]);
    match &task.action {
        MachineAction::Reboot => {}
        MachineAction::KeepOff => script.run(&["lock_host", "keep_member_off", "report_kept_off"]),
        MachineAction::Start => script.run(&["lock_host", "start_member"]),
        MachineAction::Restart => {
            script.set("ATTEMPT", task.attempt.to_string());
            script.check(&["check_restart"]);
            script.run(&["lock_host", "restart_member"]);
        }
        MachineAction::Retire => {
            script.check(&["check_settings"]);
            task::open_data(&mut script, data_dir);
            script.run(&["keep_member_off", "move_aside", "report_kept_off"]);
        }
        MachineAction::Join {
            peers,
            is_name_chosen,
        } => {
            script.set("PEERS", task::peer_list(peers));
            script.set("IS_NAME_CHOSEN", is_name_chosen.to_string());
            script.check(&["check_settings", "check_peer_address"]);
            task::open_data(&mut script, data_dir);
            script.check(&["check_log_space"]);
            script.run(&["move_aside", "write_join_settings", "start_member"]);
        }
        MachineAction::Rebuild { .. } | MachineAction::SwitchBack { .. } => {
            script.hint = if task.is_check { "" } else { DELAY_HINT };
            script.check(&["check_settings"]);
            return task::rewrite_data(script, task, target, data_dir);
        }
        MachineAction::Reach
        | MachineAction::RequestJoin { .. }
        | MachineAction::Unseal { .. }
        | MachineAction::ScaleDown { .. }
        | MachineAction::Empty
        | MachineAction::WritePeers { .. }
        | MachineAction::Load { .. }
        | MachineAction::RunRecovery { .. } => return task::unsupported(),
    }
    script.build()
}
