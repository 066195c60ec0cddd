//! What the scripts for a StatefulSet refuse before their first change, with a stand-in for kubectl. The parts
//! `pods…` run them with real kubelets.

use std::{fs, os::unix::fs::PermissionsExt as _, process::Command};

use quorate_deployments::{Target, script};
use quorate_model::{
    Deployment, Installation, Kind, MachineAction as Action, MachineTask, PodIdentity,
    PodInstallation, StatefulSet,
};
use tempfile::TempDir;

use super::{EARLIER_PLAN, LATER_PLAN, target, task};

/// A sealed node, which shows no ID.
const BAO: &str = r#"#!/bin/sh
echo '{"initialized": true, "sealed": true}'"#;
/// Each call is an hour later, so that no script waits.
const DATE: &str = "#!/bin/sh\necho >>hours; echo $(($(wc -l <hours) * 3600))";
const CHANGED: &str = "changed: ";
const SCALE_DOWN: Action = Action::ScaleDown { last: 2 };

struct Pods {
    folder: TempDir,
    /// The UID that an inspection has saved. The StatefulSet has `uid-1`.
    saved: Option<&'static str>,
}

impl Pods {
    fn new(saved: Option<&'static str>) -> Self {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("data")).unwrap();
        for (name, code) in [
            ("kubectl", include_str!("kubectl.sh")),
            ("bao", BAO),
            ("date", DATE),
        ] {
            let file = folder.path().join(name);
            fs::write(&file, code).unwrap();
            fs::set_permissions(&file, fs::Permissions::from_mode(0o755)).unwrap();
        }
        Self { folder, saved }
    }

    /// As the script of `job` does, when it changes a volume.
    fn leave_record(&self, job: &str) {
        let records = self.folder.path().join("data/.quorate");
        fs::create_dir_all(records.join(job)).unwrap();
        fs::write(records.join("latest"), job).unwrap();
    }

    /// Pastes the script after `export VARIABLES`.
    #[track_caller]
    fn expect(&self, task: &MachineTask, variables: &str, words: &str) {
        let deployment = Deployment::StatefulSet(StatefulSet {
            namespace: "prod".to_owned(),
            name: "bao".to_owned(),
        });
        let installations = [Installation {
            pod: Some(PodInstallation {
                container: "bao".to_owned(),
                volume: "data".to_owned(),
                uid: self.saved.map(str::to_owned),
                ..PodInstallation::default()
            }),
            ..Installation::default()
        }];
        let target = Target {
            installations: &installations,
            ..target(Kind::Openbao, &deployment)
        };
        let code = format!(
            "exec 2>&1; export PATH=\"$PWD:$PATH\" QUORATE_CONTEXT= {variables}\n{}",
            script(task, &target).paste()
        );
        let mut shell = Command::new("sh");
        shell.args(["-c", &code]).current_dir(&self.folder);
        let printed = String::from_utf8(shell.output().unwrap().stdout).unwrap();
        assert!(
            printed.contains(words) && printed.contains(CHANGED) == (words == CHANGED),
            "{variables}: {printed}"
        );
    }
}

fn in_pod(job: &str, pod: &str, action: Action) -> MachineTask {
    MachineTask {
        identity: Some(PodIdentity::default()),
        ..task(job, pod, action)
    }
}

#[test]
fn script_needs_the_saved_uid_or_a_typed_context() {
    let stop = in_pod("undo-1", "bao-0", Action::KeepOff);
    for (saved, variables, words) in [
        (Some("uid-1"), "", CHANGED),
        (Some("uid-2"), "", "is not the StatefulSet"),
        (Some("uid-2"), "QUORATE_CONTEXT=staging", "is not the"),
        (Some("uid-2"), "QUORATE_CONTEXT=staging/uid-1", CHANGED),
        (None, "", "has no record"),
        (None, "QUORATE_CONTEXT=production", "has no record"),
        (None, "QUORATE_CONTEXT=staging", CHANGED),
    ] {
        Pods::new(saved).expect(&stop, variables, words);
    }
}

#[test]
fn unseal_keys_go_only_to_the_inspected_statefulset() {
    let unseal = in_pod("", "bao-0", Action::Unseal { migrates: false });
    Pods::new(Some("uid-1")).expect(&unseal, "", CHANGED);
    Pods::new(Some("uid-2")).expect(&unseal, "", "is not the StatefulSet");
    Pods::new(None).expect(&unseal, "", CHANGED);
}

#[test]
fn scale_down_of_a_cancelled_plan_spares_a_pod_that_has_joined_again() {
    let pods = Pods::new(Some("uid-1"));
    let cancelled = in_pod(EARLIER_PLAN, "bao-2", SCALE_DOWN);
    pods.expect(&cancelled, "", CHANGED);
    let new_claim = "STAGED_CLAIMED_AT=2026-06-01T00:00:00Z";
    pods.expect(&cancelled, new_claim, "has joined again");
    let is_empty = format!("{new_claim} STAGED_READY=False");
    pods.expect(&cancelled, &is_empty, CHANGED);
    pods.leave_record(LATER_PLAN);
    pods.expect(&cancelled, "", "A later plan");
    pods.expect(&in_pod(LATER_PLAN, "bao-2", SCALE_DOWN), "", CHANGED);
}

#[test]
fn task_waits_for_a_claim_that_is_being_deleted() {
    let empty = in_pod("recovered-1", "bao-0", Action::Empty);
    for (claim, words) in [
        ("Lost", "has lost its volume"),
        ("Bound2026-06-01T00:00:00Z", CHANGED),
    ] {
        let state = format!("STAGED_READY=False STAGED_CLAIM={claim}");
        Pods::new(Some("uid-1")).expect(&empty, &state, words);
    }
}

#[test]
fn rebuild_scales_down_only_in_its_turn() {
    let pods = Pods::new(Some("uid-1"));
    let empty = in_pod("recovered-1", "bao-0", Action::Empty);
    let stop = in_pod("recovered-1", "bao-0", Action::KeepOff);
    pods.expect(&empty, "", "has not moved its data aside");
    pods.expect(&empty, "STAGED_READY=False", CHANGED);
    pods.expect(&stop, "", "not the current one");
    pods.leave_record("recovered-1");
    pods.expect(&empty, "", CHANGED);
    for (jobs, state, words) in [
        ("recovered-1", "STAGED_REPLICAS=1 STAGED_FORMER=3", CHANGED),
        ("recovered-1", "", "not the current one"),
        ("recovered-1", "STAGED_FORMER=3", "has grown"),
        ("recovered-1 undo-2", "", "A later plan"),
    ] {
        let variables = format!("STAGED_STOPPED_BY='{jobs}' {state}");
        pods.expect(&empty, &variables, words);
        pods.expect(&stop, &variables, words);
    }
}

#[test]
fn check_of_a_new_member_refuses_a_pod_without_a_node() {
    let pods = Pods::new(Some("uid-1"));
    let join = Action::Join {
        peers: Vec::new(),
        is_name_chosen: false,
    };
    let check = in_pod(LATER_PLAN, "bao-1", join).as_check();
    pods.expect(&check, "", "The check has passed");
    pods.expect(&check, "STAGED_POD='||||||'", "The check has passed");
    let cause = "cannot schedule bao-1: 0/3 nodes are available";
    pods.expect(&check, "STAGED_POD='pod-1||||||'", cause);
}
