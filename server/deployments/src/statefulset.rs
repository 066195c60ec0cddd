//! OpenBao and Vault as the pods of a StatefulSet. These scripts run on the user's own machine, with kubectl.

use quorate_model::{
    Installation, MachineAction, MachineTask, PeerAddress, StatefulSet, Timestamp,
};

use crate::{
    Reported, Script, Target, quoted,
    script::{Builder, job_name},
    task::{self, Backend},
};

const REMEDY: &str = "Use --run, which inspects the pods. To paste, cancel the plan, run `quorate ctl inspect CLUSTER` as an administrator, and plan again.";

/// The two parts of a script.
struct Parts {
    client: Builder,
    pod: Builder,
}

pub(crate) fn script(task: &MachineTask, target: &Target<'_>, set: &StatefulSet) -> Script {
    let Some(mut parts) = Parts::new(task, target, set) else {
        return task::unsupported();
    };
    if let MachineAction::Unseal { migrates } = task.action
        && !task.is_check
    {
        return unseal(parts.pod, task, target, set, migrates);
    }
    let Some((checks, actions)) = calls(&task.action) else {
        return task::unsupported();
    };
    parts.set_values(task);
    // The task itself waits longer for a node, after it has scaled.
    if task.is_check && matches!(task.action, MachineAction::Join { .. }) {
        parts.client.check(&["require_node"]);
    }
    parts.client.check(checks);
    parts.client.run(actions);
    parts.joined().build()
}

/// Creates the pod of `task` with its claim, although a lower pod is not ready. It leaves a running pod alone.
#[must_use]
pub fn start_waiting_pod(task: &MachineTask, target: &Target<'_>, set: &StatefulSet) -> Script {
    script_calling("start_waiting_pod", task, target, set)
}

/// Gives the pod of `task` its last released volume back, once the user has confirmed it in `QUORATE_VOLUME`. That
/// replaces the present claim, whose volume stays. It refuses a claim that has any data of a member.
#[must_use]
pub fn bind_former_volume(task: &MachineTask, target: &Target<'_>, set: &StatefulSet) -> Script {
    script_calling("bind_former_volume", task, target, set)
}

/// Prints the last index of the Raft log in the pod of `task`, as its last line. A sealed pod shows none.
#[must_use]
pub fn print_last_index(task: &MachineTask, target: &Target<'_>, set: &StatefulSet) -> Script {
    script_calling(r#"in_pod "$POD" print_last_index"#, task, target, set)
}

/// Changes nothing. Like each script, it fails unless the StatefulSet has the UID in the installation of `target`, or
/// the user has confirmed it in `QUORATE_CONTEXT`.
#[must_use]
pub fn check_context(task: &MachineTask, target: &Target<'_>, set: &StatefulSet) -> Script {
    script_calling(":", task, target, set)
}

fn script_calling(
    function: &'static str,
    task: &MachineTask,
    target: &Target<'_>,
    set: &StatefulSet,
) -> Script {
    Parts::new(task, target, set)
        .map_or_else(task::unsupported, |parts| parts.calling(function).build())
}

/// The text for `sh -c` that calls one function of the client.
pub(crate) fn calling(
    function: &'static str,
    task: &MachineTask,
    target: &Target<'_>,
    set: &StatefulSet,
) -> String {
    match Parts::new(task, target, set) {
        Some(parts) => parts.calling(function).text(),
        None => task::unsupported().paste(),
    }
}

type Calls = &'static [&'static str];

/// What a task checks, and what it then does.
const fn calls(action: &MachineAction) -> Option<(Calls, Calls)> {
    Some(match action {
        MachineAction::Restart => (
            &[
                "require_claim",
                "require_right delete pods",
                "require_right patch persistentvolumeclaims",
                "require_right create pods --subresource exec",
            ],
            &["replace_pod", "start_pod"],
        ),
        MachineAction::Join { .. } => (
            &["check_can_scale", "check_volume"],
            &["empty_volume", "scale_back", "start_pod"],
        ),
        MachineAction::RequestJoin { .. } => (&[], &[r#"in_pod "$POD" join_leader"#]),
        MachineAction::ScaleDown { .. } => (
            &[
                "check_can_scale",
                r#"require_no_pod_after "$LAST_MEMBER""#,
                "check_volume",
            ],
            &["scale_down"],
        ),
        MachineAction::Retire => (&["check_can_scale", "check_volume"], &["empty_volume"]),
        MachineAction::WritePeers { .. } => (
            &["require_claim", "check_volume check_survivor"],
            &[
                "change_volume check_survivor write_peers_file",
                "scale_back",
                "start_pod",
            ],
        ),
        MachineAction::Reach => (
            &[],
            &[
                r#"in_pod "$POD" require_raft_listener"#,
                "say 'The check has passed.'",
            ],
        ),
        MachineAction::Unseal { .. } => (&[], &[]),
        // With `retry_join`, other pods would join the node while it has temporary keys.
        MachineAction::Empty => (
            &["check_can_stop_pods", "check_volume"],
            &["scale_down_for_now 1", "empty_volume", "start_pod"],
        ),
        MachineAction::Load { .. } => (
            &["check_can_stop_pods", "check_volume check_snapshot_space"],
            &[
                "start_pod",
                "change_volume clear_interrupted_load",
                r#"in_pod "$POD" begin_job hand_over_snapshot load_snapshot"#,
            ],
        ),
        MachineAction::KeepOff => (&["check_can_stop_pods"], &["scale_down_for_now 0"]),
        MachineAction::SwitchBack { .. } => (
            &[
                "check_can_stop_pods",
                "require_claim",
                "check_volume check_way_back",
            ],
            &["change_volume check_way_back return_to_former_data"],
        ),
        MachineAction::Start => (&["check_can_scale"], &["scale_back", "start_pod"]),
        MachineAction::Reboot
        | MachineAction::Rebuild { .. }
        | MachineAction::RunRecovery { .. } => return None,
    })
}

impl Parts {
    /// `None` unless the member is a pod of `set`.
    fn new(task: &MachineTask, target: &Target<'_>, set: &StatefulSet) -> Option<Self> {
        let number = set.number_of(&task.member.host)?;
        let found = installation(target);
        let layout = found.and_then(|found| found.pod.as_ref());
        let remedy = if target.is_inspected { "" } else { REMEDY };

        let mut pod = task::begin(task, target.kind);
        pod.include(include_str!("statefulset/pod.sh"));
        pod.set("PROGRAM", Backend::of(target.kind).program);
        pod.set("OWN_ADDRESS", own_address(task, target));
        pod.set("DATA_DIR", found.map_or("", |found| &found.data_dir));
        pod.set(
            "LEADER_CA",
            found
                .and_then(|found| found.ca_file.as_deref())
                .unwrap_or_default(),
        );
        pod.set("SERVER_NAME", names(target.tls_server_name));
        pod.set("REMEDY", remedy);
        let identity = task.identity.clone().unwrap_or_default();
        pod.set("CLUSTER_ID", names(identity.cluster_id));
        pod.set("MEMBER_IDS", names(identity.member_ids));
        pod.check(&["select_node"]);

        let mut client = Builder::for_client(&task.job, include_str!("statefulset/client.sh"));
        client.is_check = task.is_check || task.job.is_empty();
        client.set("NAMESPACE", Reported::name(&set.namespace));
        client.set("STATEFULSET", Reported::name(&set.name));
        client.set("POD", Reported::name(&set.pod(number)));
        client.set("NUMBER", number.to_string());
        client.set("CONTAINER", layout.map_or("", |layout| &layout.container));
        // Without an inspection, the claim template has the name that the charts give it.
        client.set("VOLUME", layout.map_or("data", |layout| &layout.volume));
        client.set(
            "KNOWN_UID",
            names(found.and_then(Installation::stateful_set_uid)),
        );
        client.set("ATTEMPT", task.attempt.to_string());
        client.set("REMEDY", remedy);
        if !target.is_inspected {
            client.check(&["name_context"]);
        }
        client.check(&["read_set", "check_identity", "require_known_set"]);
        Some(Self { client, pod })
    }

    fn set_values(&mut self, task: &MachineTask) {
        match &task.action {
            MachineAction::ScaleDown { last } => {
                let planned_at = time_of_plan(&task.job).map(|time| time.to_string());
                self.client
                    .set("PLANNED_AT", planned_at.unwrap_or_default());
                self.client.set("LAST_MEMBER", last.to_string());
            }
            MachineAction::RequestJoin { leader } => {
                self.pod.set("LEADER", Reported::address(leader))
            }
            MachineAction::WritePeers { id } => self.pod.set("MEMBER_ID", Reported::name(id)),
            MachineAction::SwitchBack { to_before } => {
                self.pod.set("EARLIER_JOB", job_name(to_before))
            }
            MachineAction::Load {
                has_shamir_seal,
                cluster_id,
                ..
            } => task::set_seal(&mut self.pod, *has_shamir_seal, cluster_id.as_deref()),
            _ => {}
        }
    }

    fn calling(mut self, function: &'static str) -> Builder {
        self.client.is_check = false;
        self.client.run(&[function]);
        self.joined()
    }

    fn joined(mut self) -> Builder {
        self.pod.check(&["find_data"]);
        self.client.with_pod_script(self.pod)
    }
}

/// All pods have one template.
fn installation<'a>(target: &Target<'a>) -> Option<&'a Installation> {
    target
        .installations
        .iter()
        .max_by_key(|found| found.saved_at)
}

/// The ID of a plan is a UUID of version 7, which begins with its time. `None` for any other job.
fn time_of_plan(job: &str) -> Option<Timestamp> {
    let mut parts = job.split('-');
    let (high, low, version) = (parts.next()?, parts.next()?, parts.next()?);
    let milliseconds = i64::from_str_radix(&format!("{high}{low}"), 16).ok()?;
    (high.len() == 8 && low.len() == 4 && version.starts_with('7'))
        .then(|| Timestamp::from_unix_ms(milliseconds))
}

/// Separated by spaces.
fn names(values: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let checked = values
        .into_iter()
        .map(|value| Reported::name(value.as_ref()).to_string());
    checked.collect::<Vec<_>>().join(" ")
}

/// The API from inside the pod. Quorate may reach it at another port.
fn own_address(task: &MachineTask, target: &Target<'_>) -> String {
    let known = task.member.api_address.as_deref().unwrap_or_default();
    let own = installation(target)
        .into_iter()
        .flat_map(|found| found.api_addresses.iter().rev());
    let address = own
        .min_by_key(|own| PeerAddress::of(own).port != PeerAddress::of(known).port)
        .map_or(known, String::as_str);
    let scheme = if address.starts_with("https:") {
        "https"
    } else {
        "http"
    };
    format!(
        "{scheme}://127.0.0.1:{}",
        PeerAddress::of(address).port.unwrap_or(8200)
    )
}

/// In another context, the keys would go to another cluster. People repeat the command for each key, and get it in
/// notifications, so it stays one line.
fn unseal_guard(set: &StatefulSet, uid: &str) -> String {
    format!(
        r#"{{ test "$(kubectl --namespace {} get statefulset {} --output jsonpath={{.metadata.uid}})" = {} || ! echo "Error: This is not the StatefulSet that Quorate has inspected. Check the context of kubectl."; }} && "#,
        Reported::name(&set.namespace),
        Reported::name(&set.name),
        Reported::name(uid),
    )
}

/// One call of kubectl, which gets the terminal.
fn unseal(
    mut pod: Builder,
    task: &MachineTask,
    target: &Target<'_>,
    set: &StatefulSet,
    migrates: bool,
) -> Script {
    let command = if target.is_inspected {
        pod.set("MIGRATES", migrates.to_string());
        pod.is_check = false;
        pod.run(&["prompt_for_keys"]);
        format!("sh -c {}", quoted(&pod.text()))
    } else {
        let address = own_address(task, target);
        format!(
            "{} operator unseal -address={address}{}{}",
            Backend::of(target.kind).program,
            if address.starts_with("https:") {
                " -tls-skip-verify"
            } else {
                ""
            },
            if migrates { " -migrate" } else { "" },
        )
    };
    let layout = installation(target).and_then(|found| found.pod.as_ref());
    let container = layout.map(|layout| format!(" --container {}", quoted(&layout.container)));
    // The runner has checked the context already.
    let guard = installation(target)
        .and_then(Installation::stateful_set_uid)
        .filter(|_| !target.is_inspected)
        .map(|uid| unseal_guard(set, uid));
    Script::line(format!(
        "{}kubectl --namespace {} exec -it {}{} -- {command}",
        guard.unwrap_or_default(),
        Reported::name(&set.namespace),
        Reported::name(&set.pod_of(&task.member.host).unwrap_or_default()),
        container.unwrap_or_default(),
    ))
}
