//! Runs the scripts on folders, with a stand-in for `etcdutl`. The part `hosts` runs them on real services.
#![allow(clippy::unwrap_used)]

mod pods;

use std::{
    fs,
    os::unix::fs::{PermissionsExt as _, symlink},
    path::PathBuf,
    process::Command,
};

use quorate_deployments::{Script, Target, before, discard_snapshot, receive_snapshot, script};
use quorate_model::{
    CommandTemplates, Deployment, Installation, Kind, MachineAction as Action, MachineTask,
    PodIdentity, StatefulSet, TaskMember, TaskPeer, TaskSnapshot,
};
use tempfile::TempDir;

/// From January and February 2026.
const EARLIER_PLAN: &str = "019b7a00-0000-7000-8000-000000000000";
const LATER_PLAN: &str = "019c1a00-0000-7000-8000-000000000000";
/// Of an empty file.
const SHA256: &str = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
const ETCDUTL: &str = r#"case $* in
version) echo 'etcdutl version: 3.6.0' ;;
*--help) echo --skip-hash-check ;;
*) mkdir -p "$6/member/snap" && echo "rebuilt $(cat "$3")" >"$6/member/snap/db" ;;
esac"#;
/// Ends the script in place of the command with the number `CRASH_AT`.
const CRASHES: &str = r#"echo >>calls
[ "$(wc -l <calls)" != "$CRASH_AT" ] || exit 9
[ "${0##*/}" = sync ] || PATH=${PATH#*:} exec "${0##*/}" "$@""#;

fn task(job: &str, word: &str, action: Action) -> MachineTask {
    let member = TaskMember {
        name: word.to_owned(),
        host: word.to_owned(),
        raft_address: Some(format!("{word}:1")),
        api_address: Some(format!("{word}:1")),
        is_new: true,
        has_open_raft_port: true,
    };
    MachineTask::new(job, member, action)
}

const fn target(kind: Kind, deployment: &Deployment) -> Target<'_> {
    Target {
        kind,
        deployment,
        installations: &[],
        is_inspected: false,
        ca_file: None,
        tls_server_name: None,
    }
}

fn templates(data_dir: String) -> Deployment {
    Deployment::Custom(CommandTemplates {
        data_dir: Some(data_dir),
        stop: Some("echo stopped {name}".to_owned()),
        start: Some("echo started {host}".to_owned()),
        join: Some("echo started {options}".to_owned()),
        recover: Some("echo {name}".to_owned()),
    })
}

/// The scripts of all tasks, with `word` in each value that comes from the server.
fn all_scripts(word: &str) -> Vec<Script> {
    let text = || word.to_owned();
    let peers = || {
        vec![TaskPeer {
            name: text(),
            address: text(),
        }]
    };
    let snapshot = || TaskSnapshot {
        id: text(),
        sha256: text(),
        size_bytes: 1,
    };
    let actions = [
        Action::KeepOff,
        Action::Retire,
        Action::ScaleDown { last: 1 },
        Action::Start,
        Action::Restart,
        Action::Reboot,
        Action::Join {
            peers: peers(),
            is_name_chosen: true,
        },
        Action::RequestJoin { leader: text() },
        Action::Unseal { migrates: false },
        Action::Reach,
        Action::Empty,
        rebuild(),
        Action::Rebuild {
            snapshot: Some(snapshot()),
            peers: peers(),
            revision_bump: Some(1),
            version: Some(format!("3.6.1-{word}")),
        },
        Action::WritePeers { id: text() },
        Action::Load {
            snapshot: snapshot(),
            has_shamir_seal: false,
            cluster_id: Some(text()),
        },
        Action::RunRecovery {
            snapshot: Some(snapshot()),
            groups: vec![text()],
        },
        Action::SwitchBack { to_before: text() },
    ];
    let inspected = [Installation {
        host: text(),
        unit: "raft".to_owned(),
        program: "/bin/raft".to_owned(),
        ..Installation::default()
    }];
    let systemd = Deployment::Systemd { unit: text() };
    let custom = templates("/srv/{name}".to_owned());
    let mut scripts = Vec::new();
    for kind in [Kind::Etcd, Kind::Vault, Kind::Agent] {
        let of_runner = Target {
            installations: &inspected,
            is_inspected: true,
            ca_file: Some(word),
            ..target(kind, &systemd)
        };
        for mut target in [target(kind, &custom), target(kind, &systemd), of_runner] {
            target.tls_server_name = Some(word);
            for action in &actions {
                let task = task(word, word, action.clone());
                scripts.extend([script(&task, &target), script(&task.as_check(), &target)]);
            }
        }
    }
    let pods = Deployment::StatefulSet(StatefulSet {
        namespace: text(),
        name: text(),
    });
    for action in actions {
        let mut task = task(word, word, action);
        scripts.push(script(&task, &target(Kind::Etcd, &Deployment::Kubeadm)));
        task.member.host += "-1";
        task.identity = Some(PodIdentity {
            cluster_id: Some(text()),
            member_ids: vec![text()],
        });
        scripts.push(script(&task, &target(Kind::Vault, &pods)));
    }
    scripts
}

#[test]
fn hostile_values_reach_no_script() {
    for word in [
        "../evil",
        "-evil",
        "x;evil",
        "$(evil)",
        "evil'",
        "evil\"",
        "evil\n",
        "a evil",
        "evil#",
        "evil*",
        "evil{options}",
    ] {
        for script in all_scripts(word) {
            assert!(!script.paste().contains("evil"), "{}", script.paste());
        }
    }
}

/// ShellCheck reads one file at a time, and cannot know this.
#[test]
fn each_script_has_its_values_and_functions() {
    let scripts = all_scripts("n1");
    let lines = scripts.iter().flat_map(|script| script.body().lines());
    let functions: std::collections::BTreeSet<&str> = lines
        .filter_map(|line| Some(line.split_once("() ")?.0))
        .collect();
    for body in scripts.iter().map(Script::body) {
        assert!(
            Command::new("sh")
                .args(["-nc", body])
                .status()
                .unwrap()
                .success(),
            "{body}"
        );
        for word in body.split(|c: char| !c.is_ascii_alphanumeric() && !"_${".contains(c)) {
            let name = word.rsplit('$').next().unwrap().trim_start_matches('{');
            let is_value = word.starts_with('$') && name.starts_with(char::is_uppercase);
            if is_value && !name.starts_with("SUDO_") && name != "PWD" {
                assert!(
                    body.contains(&format!("{name}="))
                        || body
                            .lines()
                            .any(|line| (line.contains("for ") || line.contains(" read -r "))
                                && line.split(' ').any(|word| word == name)),
                    "{name}: {body}"
                );
            }
            assert!(
                !functions.contains(word) || body.contains(&format!("\n{word}()")),
                "{word}: {body}"
            );
        }
    }
}

/// The scripts of a StatefulSet run on the user's machine, and can call the functions for hosts in `common.sh`.
#[test]
fn scripts_for_laptops_need_no_linux() {
    // macOS lacks these, or has them with other options.
    let linux_only = "base64 flock getent hostname readlink setpriv setsid sha256sum stat sync systemctl timeout";
    let mut checked = 0;
    for script in all_scripts("n1") {
        let Some((_, local)) = script.body().rsplit_once("END_OF_QUORATE_SCRIPT_FOR_POD") else {
            continue;
        };
        checked += 1;
        let code = local.lines().filter(|line| !line.trim().starts_with('#'));
        for line in code {
            let mut words = line.split([' ', '(', ')', ';', '|']);
            let has_tool = words.any(|word| linux_only.split(' ').any(|tool| tool == word));
            let has_feature = ["/proc/", "sed -i", "date -d", "grep -P"]
                .iter()
                .any(|feature| line.contains(feature));
            assert!(!has_tool && !has_feature, "{line}");
        }
    }
    assert!(checked > 5, "{checked} scripts");
}

/// systemd does not answer while it is upgraded. Functions stand in for it, with a restart that is still queued.
#[test]
fn failed_read_shows_no_new_process() {
    let is_new = |invocation: &str, process: &str| {
        let code = format!(
            "{}
            sleep() {{ :; }}
            unit_property() {{
              case $1 in Job) echo 7 ;; InvocationID) {invocation} ;; MainPID) {process} ;; esac
            }}
            keeps_running old",
            include_str!("../../src/systemd/service.sh")
        );
        let status = Command::new("sh").args(["-c", &code]).status();
        status.unwrap().success()
    };
    assert!(is_new("echo new", "echo 42"));
    assert!(!is_new("echo old", "echo 42"));
    assert!(!is_new("false", "echo 42"));
    assert!(!is_new("echo new", "false"));
}

fn rebuild() -> Action {
    Action::Rebuild {
        snapshot: None,
        peers: Vec::new(),
        revision_bump: None,
        version: None,
    }
}

fn write_peers() -> Action {
    Action::WritePeers {
        id: "n1".to_owned(),
    }
}

fn switch_back(job: &str) -> Action {
    Action::SwitchBack {
        to_before: job.to_owned(),
    }
}

struct Machine {
    kind: Kind,
    folder: TempDir,
}

impl Machine {
    /// Each file of the member contains "old".
    fn new(kind: Kind) -> Self {
        let machine = Self {
            kind,
            folder: tempfile::tempdir().unwrap(),
        };
        for (name, code) in [
            ("etcdutl", ETCDUTL),
            ("mv", CRASHES),
            ("cp", CRASHES),
            ("sync", CRASHES),
        ] {
            let file = format!("bin/{name}");
            machine.write(&file, &format!("#!/bin/sh\n{code}\n"));
            fs::set_permissions(machine.path(&file), fs::Permissions::from_mode(0o755)).unwrap();
        }
        machine.fill("old");
        machine
    }

    fn files(&self) -> &'static [&'static str] {
        if self.kind == Kind::Etcd {
            &["member/snap/db"]
        } else {
            &["vault.db", "raft/raft.db", "node-id"]
        }
    }

    fn path(&self, file: &str) -> PathBuf {
        self.folder.path().join(file)
    }

    fn write(&self, file: &str, text: &str) {
        fs::create_dir_all(self.path(file).parent().unwrap()).unwrap();
        fs::write(self.path(file), text).unwrap();
    }

    fn fill(&self, text: &str) {
        for file in self.files() {
            self.write(&format!("data/{file}"), text);
        }
    }

    #[track_caller]
    fn assert_data(&self, folder: &str, expected: &str) {
        for file in self.files() {
            let found = fs::read_to_string(self.path(folder).join(file)).unwrap_or_default();
            assert_eq!(found.trim(), expected, "{folder}/{file}");
        }
    }

    fn run(&self, job: &str, action: &Action) -> Result<(), String> {
        self.run_until(0, job, action)
    }

    fn run_until(&self, crash_at: usize, job: &str, action: &Action) -> Result<(), String> {
        let deployment = templates(self.path("data").display().to_string());
        let task = task(job, "127.0.0.1", action.clone());
        self.write("calls", "");
        let output = Command::new("sh")
            .args([
                "-c",
                &script(&task, &target(self.kind, &deployment)).paste(),
            ])
            .env(
                "PATH",
                format!(
                    "{}:{}",
                    self.path("bin").display(),
                    std::env::var("PATH").unwrap()
                ),
            )
            .env("CRASH_AT", crash_at.to_string())
            .current_dir(&self.folder)
            .output()
            .unwrap();
        output
            .status
            .success()
            .then_some(())
            .ok_or_else(|| String::from_utf8_lossy(&output.stderr).into_owned())
    }
}

/// With what the member's files contain afterwards.
fn rewrites() -> [(Kind, Action, &'static str); 3] {
    [
        (Kind::Etcd, rebuild(), "rebuilt old"),
        (Kind::Openbao, Action::Empty, ""),
        (Kind::Openbao, write_peers(), "old"),
    ]
}

/// `is_complete` gets each point for a crash, until the script ends before it.
fn at_each_point(is_complete: impl Fn(usize) -> bool) {
    assert!((1..40).find(|point| is_complete(*point)).unwrap() > 4);
}

#[test]
fn interrupted_script_finishes_and_never_moves_new_data() {
    for (kind, action, result) in rewrites() {
        at_each_point(|point| {
            let machine = Machine::new(kind);
            let is_complete = machine.run_until(point, "a", &action).is_ok();
            machine.run("a", &action).unwrap();
            machine.assert_data("data", result);
            machine.fill("new");
            machine.run("a", &action).unwrap();
            machine.assert_data("data", "new");
            machine.assert_data("data/.quorate/a/former", "old");
            is_complete
        });
    }
}

#[test]
fn former_data_returns_after_any_interruption() {
    for (kind, action, _) in rewrites() {
        at_each_point(|point| {
            let machine = Machine::new(kind);
            let is_complete = machine.run_until(point, "a", &action).is_ok();
            machine.run("b", &switch_back("a")).unwrap();
            machine.assert_data("data", "old");
            assert!(!machine.path("data/raft/peers.json").exists());
            assert!(
                machine
                    .run("a", &action)
                    .unwrap_err()
                    .contains("A later plan")
            );
            is_complete
        });
        at_each_point(|point| {
            let machine = Machine::new(kind);
            machine.run("a", &action).unwrap();
            machine.fill("new");
            let is_complete = machine.run_until(point, "b", &switch_back("a")).is_ok();
            machine.run("c", &switch_back("a")).unwrap();
            machine.assert_data("data", "old");
            machine.assert_data("data/.quorate/a/undone", "new");
            is_complete
        });
    }
}

#[test]
fn corrected_command_runs_and_outdates_the_restart() {
    let folder = tempfile::tempdir().unwrap();
    let run = |command: &str| {
        let script = before("a", command);
        let body = script.body().replace("/var/lib/quorate-tasks", "records");
        let code = format!("sync() {{ :; }}; systemctl() {{ :; }}\n{body}");
        let mut shell = Command::new("sh");
        shell.args(["-c", &code]).current_dir(&folder);
        String::from_utf8(shell.output().unwrap().stdout).unwrap()
    };
    let restart = folder.path().join("records/a.etcd.service.0");
    assert_eq!(run("echo wrong"), "wrong\n");
    fs::write(&restart, "invocation").unwrap();
    assert_eq!(run("echo wrong"), "The command has run already.\n");
    assert!(restart.exists());
    assert_eq!(run("echo right"), "right\n");
    assert!(!restart.exists());
    // It may have undone the earlier one.
    assert_eq!(run("echo half; false"), "half\n");
    assert_eq!(run("echo right"), "right\n");
}

#[test]
fn script_of_an_earlier_plan_moves_no_data_even_at_its_first_run() {
    let machine = Machine::new(Kind::Openbao);
    machine.run(LATER_PLAN, &Action::Empty).unwrap();
    machine.fill("new");
    let refusal = machine.run(EARLIER_PLAN, &Action::Empty).unwrap_err();
    assert!(refusal.contains("A later plan"), "{refusal}");
    machine.assert_data("data", "new");
}

#[test]
fn way_back_needs_the_former_data() {
    let machine = Machine::new(Kind::Etcd);
    machine.run("a", &rebuild()).unwrap();
    fs::remove_dir_all(machine.path("data/.quorate/a/former")).unwrap();
    assert!(
        machine
            .run("b", &switch_back("a"))
            .unwrap_err()
            .contains("The former data is not in")
    );
    machine.assert_data("data", "rebuilt old");
}

#[test]
fn script_of_a_preview_changes_nothing() {
    let machine = Machine::new(Kind::Openbao);
    machine.run("", &Action::Empty).unwrap();
    machine.assert_data("data", "old");
    assert!(!machine.path("data/.quorate").exists());
}

#[test]
fn planted_link_is_replaced_and_not_followed() {
    let machine = Machine::new(Kind::Openbao);
    machine.write("victim", "intact");
    symlink(machine.path("victim"), machine.path("data/raft/peers.json")).unwrap();
    machine.run("a", &write_peers()).unwrap();
    assert_eq!(
        fs::read_to_string(machine.path("victim")).unwrap(),
        "intact"
    );
    assert!(!machine.path("data/raft/peers.json").is_symlink());
}

#[test]
fn snapshot_goes_only_into_a_private_folder() {
    let planted = tempfile::Builder::new()
        .prefix("quorate-")
        .tempdir_in("/var/tmp")
        .unwrap();
    let job = planted
        .path()
        .to_str()
        .unwrap()
        .trim_start_matches("/var/tmp/quorate-");
    let snapshot = TaskSnapshot {
        id: String::new(),
        sha256: SHA256.to_owned(),
        size_bytes: 0,
    };
    let task = task(
        job,
        "n1",
        Action::RunRecovery {
            snapshot: Some(snapshot),
            groups: Vec::new(),
        },
    );
    let succeeds = |script: &str| {
        Command::new("sh")
            .args(["-c", script])
            .output()
            .unwrap()
            .status
            .success()
    };
    fs::set_permissions(&planted, fs::Permissions::from_mode(0o777)).unwrap();
    assert!(!succeeds(&receive_snapshot(
        &task,
        &target(Kind::Etcd, &Deployment::default())
    )));
    fs::remove_dir(&planted).unwrap();

    assert!(!succeeds(&format!(
        "echo other | (\n{}\n)",
        receive_snapshot(&task, &target(Kind::Etcd, &Deployment::default()))
    )));
    assert!(!planted.path().exists());
    assert!(succeeds(&receive_snapshot(
        &task,
        &target(Kind::Etcd, &Deployment::default())
    )));
    assert!(planted.path().join("n1.snap").exists());
    assert!(succeeds(&discard_snapshot(
        &task,
        &target(Kind::Etcd, &Deployment::default())
    )));
    assert!(!planted.path().exists());
}
