//! The tasks that are the same wherever a member has a machine of its own and can be kept off. The deployment has
//! included the functions that they call.

use quorate_model::{Kind, MachineAction, MachineTask};

use crate::{Script, Target, script::Builder, task};

const REMEDY: &str = "Use --run, which inspects this machine. To paste, cancel the plan, run `quorate ctl inspect CLUSTER --host HOST` as an administrator, and plan again.";

/// A script that first checks the machine and its service.
pub(crate) fn begin(task: &MachineTask, target: &Target<'_>) -> Builder {
    let mut script = task::begin(task, target.kind);
    script.set("REMEDY", if target.is_inspected { "" } else { REMEDY });
    script.check(&["check_service"]);
    script
}

pub(crate) fn script(
    mut script: Builder,
    task: &MachineTask,
    target: &Target<'_>,
    data_dir: &str,
) -> Script {
    let settings: &[&str] = if target.is_inspected {
        &[]
    } else {
        &["check_settings"]
    };
    match &task.action {
        MachineAction::Reboot | MachineAction::Reach => {}
        MachineAction::KeepOff => {
            script.set("DATA_DIR", data_dir);
            script.check(&["require_no_later_plan"]);
            script.run(&["lock_host", "keep_member_off", "report_kept_off"]);
        }
        MachineAction::Start => {
            script.check(&["check_can_start"]);
            script.run(&["lock_host", "start_member"]);
        }
        MachineAction::Restart => {
            script.set("ATTEMPT", task.attempt.to_string());
            script.check(&["check_restart"]);
            script.run(&["lock_host", "restart_member"]);
        }
        MachineAction::Retire => {
            script.check(settings);
            task::open_data(&mut script, data_dir);
            script.run(&["keep_member_off", "move_aside", "report_kept_off"]);
        }
        MachineAction::Join {
            peers,
            is_name_chosen,
        } => {
            script.check(settings);
            script.check(&["check_can_start"]);
            task::open_data(&mut script, data_dir);
            script.run(&["move_aside"]);
            if target.kind == Kind::Etcd {
                script.set("PEERS", task::peer_list(peers));
                script.set("IS_NAME_CHOSEN", is_name_chosen.to_string());
                if !target.is_inspected {
                    script.check(&["check_peer_address"]);
                }
                script.check(&["check_can_edit", "check_log_space"]);
                script.run(&["write_join_settings"]);
            }
            script.run(&["start_member"]);
        }
        MachineAction::Empty
        | MachineAction::Rebuild { .. }
        | MachineAction::WritePeers { .. }
        | MachineAction::Load { .. }
        | MachineAction::RunRecovery { .. }
        | MachineAction::SwitchBack { .. } => {
            script.check(settings);
            script.check(&["check_can_start"]);
            return task::rewrite_data(script, task, target, data_dir);
        }
        MachineAction::RequestJoin { .. }
        | MachineAction::Unseal { .. }
        | MachineAction::ScaleDown { .. } => return task::unsupported(),
    }
    script.build()
}
