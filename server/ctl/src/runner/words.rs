//! What the runner shows before it reaches any host. No sentence of the server is part of it.

use quorate_deployments::quoted;
use quorate_model::{Deployment, MachineAction as Action, MachineTask, TaskMember, TaskPeer};

use super::{
    Job,
    admission::{StepWork, names_host},
};
use crate::output;

impl Job {
    pub(super) fn print_tasks(&self) {
        let cluster = &self.admitted.cluster;
        if self.admitted.steps.is_empty() && self.refill.is_none() {
            return output::print_error(format!("This plan of {cluster} has no tasks on hosts."));
        }
        let means = match &self.deployment.deployment {
            Deployment::Systemd { unit } => {
                format!("over ssh and as root, with the service {unit:?}")
            }
            Deployment::Kubeadm => {
                "over ssh and as root, with the static pods of kubeadm".to_owned()
            }
            Deployment::StatefulSet(set) => format!(
                "with kubectl, on the StatefulSet {:?} in the namespace {:?}",
                set.name, set.namespace
            ),
            Deployment::Custom(_) => "over ssh and as root, with custom commands".to_owned(),
        };
        output::print_error(format!("Tasks for {cluster}, {means}:"));
        let snapshot = self.admitted.snapshot.as_deref().unwrap_or_default();
        for step in &self.admitted.steps {
            let text = match &step.work {
                StepWork::Machine(task) => describe(task),
                StepWork::Fetch => {
                    format!("here: send snapshot {snapshot} to the hosts that restore it")
                }
                StepWork::Upload => {
                    format!("here: decrypt snapshot {snapshot}, and give it to the server")
                }
            };
            let mark = if step.is_remaining {
                ""
            } else {
                " (no longer due)"
            };
            output::print_error(format!("  {text}{mark}"));
        }
        for host in self.refill.iter().flat_map(|refill| refill.hosts()) {
            output::print_error(format!(
                "  {host}: afterwards, move old data aside, and start a new member"
            ));
        }
        if let Some(command) = &self.args.before {
            let place = if self.has_pods() {
                "here, before each pod"
            } else {
                "each host, first in its turn"
            };
            output::print_error(format!("  {place}: {command}"));
        }
    }
}

/// `h2: restart the member (etcd-2)`. The name comes last, because a member can choose it.
pub fn describe(task: &MachineTask) -> String {
    let source = match task.action.snapshot() {
        Some(snapshot) => format!("snapshot {}", snapshot.id),
        None => "its own data".to_owned(),
    };
    let is_pod = task.identity.is_some();
    let what = match &task.action {
        _ if task.is_check => format!("check the {}", if is_pod { "pod" } else { "machine" }),
        Action::KeepOff if is_pod => "stop all pods, until a later task starts them".to_owned(),
        Action::Retire if is_pod => "move the data aside".to_owned(),
        Action::Start if is_pod => "return to the former replicas, and start the pod".to_owned(),
        Action::Restart if is_pod => "delete the pod, and wait for the new one".to_owned(),
        Action::Empty if is_pod => "stop the other pods for now, and start without data".to_owned(),
        Action::ScaleDown { .. } => "scale the pod away, and move its data aside".to_owned(),
        Action::KeepOff => "stop the member, and keep it off".to_owned(),
        Action::Retire => "keep the member off, and move its data aside".to_owned(),
        Action::Start => "enable and start the member".to_owned(),
        Action::Restart => "restart the member".to_owned(),
        Action::Reboot => "reboot the machine".to_owned(),
        Action::Join { peers, .. } => format!(
            "move old data aside, and start a new member{}",
            with_peers(peers)
        ),
        Action::RequestJoin { leader } => format!("ask {leader} to accept the member"),
        Action::Unseal { .. } => "unseal the member".to_owned(),
        Action::Reach => "test the Raft address".to_owned(),
        Action::Empty => "move the data aside, and start without data".to_owned(),
        Action::Rebuild { peers, .. } => format!(
            "move the data aside, and rebuild the member from {source}{}",
            with_peers(peers)
        ),
        Action::WritePeers { .. } => "copy the data, and start as the only voter".to_owned(),
        Action::Load { .. } => format!("load {source}"),
        Action::RunRecovery { .. } => format!("copy the data, and recover from {source}"),
        Action::SwitchBack { to_before } => format!("bring back the data from before {to_before}"),
    };
    let TaskMember { host, name, .. } = &task.member;
    if names_host(name, host) {
        format!("{host}: {what}")
    } else {
        format!("{host}: {what} ({name})")
    }
}

fn with_peers(peers: &[TaskPeer]) -> String {
    let addresses: Vec<&str> = peers.iter().map(|peer| peer.address.as_str()).collect();
    if addresses.is_empty() {
        String::new()
    } else {
        format!(", with the peers {}", addresses.join(" "))
    }
}

/// One word for a shell. The output would turn its line breaks and tabs into spaces.
pub fn on_one_line(value: &str) -> String {
    if !value.contains(['\n', '\t']) {
        return quoted(value);
    }
    let escaped = value
        .replace('\\', r"\\")
        .replace('\n', r"\n")
        .replace('\t', r"\t");
    format!("\"$(printf %b {})\"", quoted(&escaped))
}
