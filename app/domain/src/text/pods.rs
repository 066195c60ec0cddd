//! What plans and issues say about pods.

use quorate_model::{ClusterName, Goal, MachineAction, MachineTask, NextStep, StatefulSet};

use super::CONFIRM_SCRIPT;

pub(crate) fn is_no_pod(member: &str, set: &StatefulSet) -> String {
    format!(
        "The Raft address of {member} names no pod of the StatefulSet {}. Correct [clusters.hosts], or remove that member.",
        set.name
    )
}

pub(crate) fn replaced_in_place(pod: &str) -> String {
    format!("In a StatefulSet, the new member is {pod} again. Name no other one.")
}

pub(crate) fn sized_by_number(set: &StatefulSet, voters: u32) -> String {
    format!(
        "In a StatefulSet, the voters will be {} to {}. Name no members that leave or join.",
        set.pod(0),
        set.pod(voters.saturating_sub(1))
    )
}

pub(crate) fn has_no_machine() -> String {
    "Kubernetes decides where a pod runs. Move the pods with `kubectl drain`, which the eviction webhook checks.".to_owned()
}

pub(crate) fn waits_for_lower(pod: &str, lower: &str) -> String {
    format!(
        "Kubernetes creates {pod} only when {lower} is ready, which does not replicate. Unseal, repair or replace {lower} first."
    )
}

pub(crate) fn has_no_names() -> String {
    "Quorate does not reach the pods by their names, so the address of a new pod is unknown. Set api_address_pattern.".to_owned()
}

pub(crate) fn rebuilds_in_first_pod(set: &StatefulSet) -> String {
    format!(
        "A StatefulSet starts again from {}. Name that pod, or no machine at all.",
        set.pod(0)
    )
}

pub(crate) fn cannot_keep_off(pod: &str) -> String {
    format!(
        "{pod} has data of the recovery and no former data, and a StatefulSet cannot keep one pod off. Restore a snapshot instead."
    )
}

pub(crate) fn replicas_note(voters: u32) -> String {
    format!(
        "If Helm or a GitOps tool manages the StatefulSet, pause its sync during this plan. Afterwards, set server.ha.replicas (or spec.replicas) to {voters} there, or it undoes the scaling."
    )
}

pub(crate) fn scale_back(set: &StatefulSet) -> String {
    format!(
        "This plan may have left {} scaled down. A new recovery scales it back. To do only that, run this with your kubectl.",
        set.name
    )
}

pub(crate) fn find_cause(set: &StatefulSet) -> NextStep {
    NextStep::command(
        "Kubernetes starts a pod by itself, once all lower pods are ready. Check the lowest one that is not ready, and its node and claim.".to_owned(),
        format!("kubectl --namespace {} get pods,pvc --output wide", set.namespace),
    )
}

pub(crate) fn replace_without_volume(pod: &str, cluster: &ClusterName) -> NextStep {
    let goal = Goal::Replace {
        member: pod.to_owned(),
        with: Vec::new(),
    };
    NextStep::command(
        format!("If its volume is lost, replace {pod}. The same pod then joins as a new member."),
        super::command::with_run(&super::plan_command(&goal, cluster, None)),
    )
}

pub(crate) fn bind_former_volume(pod: &str) -> String {
    format!(
        "If only its claim was deleted, the data may be on a released volume of {pod}. Run this with your kubectl: it finds that volume and, once you confirm, replaces the empty claim."
    )
}

pub(crate) fn start_waiting_pod(pod: &str) -> String {
    format!(
        "If {pod} is missing but still has its claim, it only waits for a lower pod. Run this with your kubectl to start it now."
    )
}

pub(crate) fn restart_watchers() -> NextStep {
    NextStep::command(
        "Kubernetes may start no pods now, because its programs wait for revisions of the undone data. Restart them on all nodes with this command. Then restart your network plugin and your operators.".to_owned(),
        r#"for try in $(seq 40); do nodes=$(kubectl get nodes --request-timeout 10s --output 'jsonpath={.items[*].status.addresses[?(@.type=="InternalIP")].address}') && break; sleep 5; done; [ -n "$nodes" ] && for node in $(echo "$nodes"); do ssh "$node" 'sudo pkill -x "kube-(controller|scheduler|proxy)|coredns"; sudo systemctl restart kubelet'; done"#.to_owned(),
    )
}

pub(crate) fn empty_pod(advice: &str, pod: &str) -> String {
    format!(
        "{advice} Kubernetes would start {pod} again, so run the command with your kubectl: it moves the data aside."
    )
}

pub(crate) fn remove_copy(pod: &str) -> String {
    format!(
        "If you have sent the snapshot manually, remove its decrypted copy from {pod}: run the command with your kubectl."
    )
}

pub(crate) fn restart_step(pod: &str, version: Option<&str>) -> String {
    match version {
        Some(version) => {
            format!("Set the image of {version} (server.image.tag), and delete the pod {pod}")
        }
        None => format!("Delete the pod {pod}, so that it restarts"),
    }
}

/// The title and the detail of a task that does something else in a pod than on a machine.
pub(crate) fn step(task: &MachineTask, set: &StatefulSet) -> Option<(String, String)> {
    let (pod, name) = (&task.member.host, &set.name);
    let temporary = "A later step scales it back. Until then, pause the sync of a GitOps tool.";
    let (text, detail) = match task.action {
        _ if task.is_check => {
            return Some((
                format!("Check the pod {pod}"),
                super::CONFIRM_CHECK.to_owned(),
            ));
        }
        MachineAction::Join { .. } => (
            format!("Start {pod} without data"),
            "The script moves old data in its claim aside, and scales up if the pod needs that.",
        ),
        MachineAction::ScaleDown { .. } => (
            format!("Scale {name} to {}", set.number_of(pod)?),
            "The script deletes no claim. It moves the data aside, so that the removed member cannot return.",
        ),
        MachineAction::Retire => (
            format!("Move the data of {pod} aside"),
            "With their data, former members would form a second cluster. Once it is empty, it may start and join by itself.",
        ),
        MachineAction::WritePeers { .. } => (
            format!("Copy the data of {pod}, write the new membership, and restart its container"),
            "Do not delete this pod: it returns only when all lower pods are ready. If it is gone, the script creates it.",
        ),
        MachineAction::Empty => (
            format!("Scale {name} to 1, and start {pod} without data"),
            temporary,
        ),
        MachineAction::KeepOff => (format!("Scale {name} to 0, which stops {pod}"), temporary),
        _ => return None,
    };
    Some((text, format!("{detail} {CONFIRM_SCRIPT}")))
}
