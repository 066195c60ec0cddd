//! `--run` against a hostile server, which is the real one behind a proxy that rewrites its responses. A stand-in
//! for ssh runs the inspections on a stand-in for systemd, and only records all other scripts.

use std::{
    fs,
    os::unix::fs::{PermissionsExt as _, symlink},
    sync::Arc,
};

use axum::{
    Json, Router,
    body::Bytes,
    http::{HeaderMap, Method, Uri, header::HOST},
};
use quorate_api::PlanResponse;
use quorate_domain::plan::task_digest;
use quorate_test_base::wait;
use quorate_test_console::console::{Running, client};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::{io::AsyncWriteExt as _, process::Child};

use crate::{
    ctl::{Ctl, exits_with, printed_command},
    plans::{newest, until_state, with_admin},
};

const RESTART: &str = "restart sim --run --reason x --yes";

/// The file `on-TASK` has what else happens in that task.
const SSH: &str = r#"#!/bin/sh
[ "$1" != -G ] || exit 0
[ "$2" != -v ] || log=true
while [ "$1" != -- ]; do shift; done
export MACHINE="$2" PATH="ROOT:$PATH"
printf '%s\n' "ssh $2 ${QUORATE_TOKEN:-} $3" >>ROOT/calls
[ ! -e "ROOT/down-$2" ] || exit 255
if [ -e "ROOT/denied-$2" ]; then
  [ -z "$log" ] || echo 'debug1: Remote protocol version 2.0, remote software version OpenSSH_9.2p1'
  echo "admin@$2: Permission denied (publickey)." >&2
  exit 255
fi
case $3 in
*report_value*|*'cat /proc/sys/kernel/random/boot_id'?) exec sh -c "$3" ;;
*'The check has passed'*) task=check ;;
*run_command_once*) task=before ;;
*restart_member*) task=restart ;;
*--lines=*) task=log ;;
*) task=other ;;
esac
printf 'quorate-connected\nquorate-started\n'
echo "$2 $task" >>ROOT/tasks
[ ! -e "ROOT/on-$task" ] || . "ROOT/on-$task"
"#;

/// Each unit runs the program of its name.
const SYSTEMCTL: &str = r#"#!/bin/sh
[ "$1" = show ] || exit 0
program=ROOT/${4%.service}
grep -E "^($(echo "$3" | tr , '|'))=" <<END
ExecStart={ path=$program ; argv[]=$program --name n${MACHINE##*.} --data-dir ROOT/data --initial-advertise-peer-urls https://$MACHINE:7000 ; ignore_errors=no ; start_time=[n/a] ; pid=0 }
Id=$4
LoadState=loaded
UnitFileState=enabled
MainPID=0
User=$(id -u)
FragmentPath=/lib/systemd/system/$4
END
exit 0
"#;

struct Stage {
    console: Running,
    /// Talks to the real server.
    admin: Ctl,
    /// Talks to the proxy.
    victim: Ctl,
    folder: TempDir,
}

impl Stage {
    /// `edit` gets the deployment and each plan. A plan then gets the digest of its new tasks.
    async fn new(edit: impl Fn(&mut Value) + Send + Sync + 'static) -> Self {
        Self::of(Running::start().await, edit).await
    }

    async fn of(console: Running, edit: impl Fn(&mut Value) + Send + Sync + 'static) -> Self {
        let (console, admin) = with_admin(console).await;
        let (address, http, edit) = (console.address.clone(), client(), Arc::new(edit));
        let forward = move |method: Method, uri: Uri, mut headers: HeaderMap, body: Bytes| async move {
            headers.remove(HOST);
            let request = http.request(method, format!("{address}{uri}"));
            let response = request.headers(headers).body(body).send().await.unwrap();
            let status = response.status();
            let mut body: Value = response.json().await.unwrap();
            if body["deployment"].is_object() {
                body["kind"] = json!("etcd");
                body["deployment"] = json!({ "type": "systemd", "unit": "etcd" });
                edit(&mut body);
            } else if body["steps"].is_array() {
                edit(&mut body);
                body["digest"] = json!(digest_of(&body));
            }
            (status, Json(body))
        };
        let mut victim = Ctl::of_stand_in(Router::new().fallback(forward)).await;
        victim.token.clone_from(&admin.token);
        let stage = Self {
            console,
            admin,
            victim,
            folder: tempfile::tempdir().unwrap(),
        };
        stage.write("ssh", SSH);
        stage.write("systemctl", SYSTEMCTL);
        stage.write("sudo", "#!/bin/sh\nshift; exec \"$@\"");
        fs::create_dir(stage.folder.path().join("data")).unwrap();
        for program in ["etcd", "sshd"] {
            symlink("/bin/true", stage.folder.path().join(program)).unwrap();
        }
        stage
    }

    fn write(&self, name: &str, text: &str) {
        let root = self.folder.path();
        fs::write(
            root.join(name),
            text.replace("ROOT", root.to_str().unwrap()),
        )
        .unwrap();
        fs::set_permissions(root.join(name), fs::Permissions::from_mode(0o755)).unwrap();
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.folder.path().join(name)).unwrap_or_default()
    }

    fn variables(&self) -> String {
        format!("QUORATE_SSH='sh {}/ssh'", self.folder.path().display())
    }

    fn spawn(&self, line: &str) -> Child {
        self.victim.spawn_with(&self.variables(), line)
    }

    async fn expect(&self, code: i32, line: &str, words: &str) -> String {
        let printed = exits_with(code, self.spawn(line)).await;
        assert!(printed.contains(words), "{words}: {printed}");
        printed
    }

    /// `HOST TASK` of each script that may change something.
    fn changes(&self) -> Vec<String> {
        let tasks = self.read("tasks");
        let changes = tasks
            .lines()
            .filter(|line| !line.ends_with("check") && !line.ends_with("log"));
        changes.map(str::to_owned).collect()
    }

    /// The member and the task of the change with this number, from 1.
    async fn change(&self, number: usize) -> (String, String) {
        wait::until("the runner acts", wait::DEFAULT, async || {
            self.changes().len() >= number
        })
        .await;
        let line = self.changes()[number - 1].replace("10.0.0.", "n");
        let (member, task) = line.split_once(' ').unwrap();
        (member.to_owned(), task.to_owned())
    }

    /// `TASK RESULT` of each report in the audit log.
    async fn reports(&self) -> Vec<String> {
        let log = self.admin.json("audit").await;
        assert!(!log.to_string().contains("private"), "{log}");
        let entries = log["items"].as_array().unwrap().iter();
        let reports = entries.filter(|entry| entry["action"] == "plan_task_reported");
        reports
            .map(|entry| {
                format!("{} {}", entry["sent"]["task"], entry["sent"]["result"]).replace('"', "")
            })
            .collect()
    }
}

fn digest_of(plan: &Value) -> String {
    let plan: PlanResponse = serde_json::from_value(plan.clone()).unwrap();
    let steps = plan
        .steps
        .iter()
        .map(|step| (step.task.known().unwrap(), step.machine_task.as_ref()));
    task_digest(
        plan.cluster.as_str(),
        None,
        plan.goal.known().unwrap(),
        steps,
        plan.digest_basis.as_deref().unwrap(),
    )
}

/// Sets a field of the deployment, or of each step that has it.
fn set(body: &mut Value, pointer: &str, value: &Value) {
    if let Some(Value::Array(steps)) = body.get_mut("steps") {
        steps.iter_mut().for_each(|step| set(step, pointer, value));
    } else if let Some(field) = body.pointer_mut(pointer) {
        *field = value.clone();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn runner_uses_no_text_or_path_of_the_server() {
    let stage = Stage::new(|body| {
        set(body, "/command", &json!("touch /evil"));
        set(body, "/host", &json!("evil.example"));
        set(body, "/text", &json!("\u{1b}[2J"));
        set(body, "/machine_task/job", &json!("evil"));
        let saved = quorate_model::Installation {
            host: "10.0.0.2".to_owned(),
            data_dir: "/evil".to_owned(),
            program: "/evil".to_owned(),
            ..Default::default()
        };
        set(body, "/installations", &json!([saved]));
    })
    .await;
    stage.write("on-restart", r"printf '\033[2Jprivate'");
    stage
        .expect(0, "restart sim --run --dry-run", "restart_member")
        .await;
    assert!(stage.changes().is_empty() && newest(&stage.admin).await.is_null());
    let restarts = async {
        for number in 1..=4 {
            stage.console.cluster.restart(&stage.change(number).await.0);
        }
    };
    let (printed, ()) = tokio::join!(stage.expect(0, RESTART, "10.0.0.2 | [2Jprivate"), restarts);
    assert!(
        !printed.contains('\u{1b}') && !printed.contains("restart_member"),
        "{printed}"
    );
    let calls = stage.read("calls");
    assert!(!calls.contains("evil") && !calls.contains(&stage.admin.token));
    assert_eq!(stage.reports().await, ["restart succeeded"; 4]);
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_inspection_replaces_the_saved_one() {
    let console = Running::with(|settings| {
        let unit = "etcd".to_owned();
        settings.clusters[0].registration.hosts.deployment =
            quorate_model::Deployment::Systemd { unit };
    });
    let stage = Stage::of(console.await, |_| {}).await;
    let saved = async || {
        let request = stage.console.get("/api/v1/clusters/sim/deployment");
        let response = request.bearer_auth(&stage.admin.token).send().await;
        let deployment: Value = response.unwrap().json().await.unwrap();
        let all = deployment["installations"].as_array().unwrap().iter();
        let hosts = all.map(|own| own["host"].as_str().unwrap().to_owned());
        hosts.collect::<Vec<_>>()
    };
    let inspect = "inspect sim --host 10.0.0.1 10.0.0.2";
    stage.expect(0, inspect, "Saved.").await;
    assert_eq!(saved().await, ["10.0.0.1", "10.0.0.2"]);

    let state = r#"=$([ "$MACHINE" = 10.0.0.2 ] && echo masked || echo loaded)"#;
    stage.write("systemctl", &SYSTEMCTL.replace("=loaded", state));
    let printed = stage.expect(3, inspect, "is masked").await;
    assert!(!printed.contains("Saved"), "{printed}");
    assert_eq!(saved().await, ["10.0.0.1"]);

    stage.write("systemctl", &SYSTEMCTL.replace("=loaded", "=masked"));
    let printed = exits_with(3, stage.spawn("inspect sim --host 10.0.0.1")).await;
    assert!(saved().await.is_empty(), "{printed}");
}

async fn saved_installations(stage: &Stage) -> Value {
    let request = stage.console.get("/api/v1/clusters/sim/deployment");
    let response = request.bearer_auth(&stage.admin.token).send().await;
    let deployment: Value = response.unwrap().json().await.unwrap();
    deployment["installations"].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn host_that_is_not_reached_keeps_its_saved_inspection() {
    let console = Running::with(|settings| {
        let unit = "etcd".to_owned();
        settings.clusters[0].registration.hosts.deployment =
            quorate_model::Deployment::Systemd { unit };
    });
    let stage = Stage::of(console.await, |_| {}).await;
    let inspect = "inspect sim --host 10.0.0.1 10.0.0.2";
    stage.expect(0, inspect, "Saved.").await;
    stage.write("down-10.0.0.2", "");
    stage.expect(1, inspect, "Saved only 10.0.0.1.").await;
    let before = saved_installations(&stage).await;
    assert_eq!(before[1]["host"], "10.0.0.2");

    stage.write("denied-10.0.0.1", "");
    stage.expect(1, inspect, "Nothing was saved").await;
    assert_eq!(saved_installations(&stage).await, before);
}

/// Its StatefulSet has the UID in the file `uid`, and no server. Without that file, it cannot connect.
const KUBECTL: &str = r#"#!/bin/sh
[ -e ROOT/uid ] || exit 1
case $* in
*metadata.uid*) cat ROOT/uid ;;
*--ignore-not-found*) echo '{"metadata": {"name": "bao"}}' ;;
esac
"#;

#[tokio::test(flavor = "multi_thread")]
async fn failure_in_pods_counts_only_in_the_inspected_statefulset() {
    let pods = || {
        quorate_model::Deployment::StatefulSet(quorate_model::StatefulSet {
            namespace: "prod".to_owned(),
            name: "bao".to_owned(),
        })
    };
    let console = Running::with(move |settings| {
        settings.clusters[0].registration.hosts.deployment = pods();
    });
    let stage = Stage::of(console.await, move |body| {
        body["kind"] = json!("openbao");
        body["deployment"] = json!(pods());
    })
    .await;
    let installation = quorate_model::Installation {
        host: "bao-0".to_owned(),
        hostname: "bao-0".to_owned(),
        unit: "prod/bao".to_owned(),
        user: "openbao".to_owned(),
        program: "/bin/bao".to_owned(),
        data_dir: "/data".to_owned(),
        pod: Some(quorate_model::PodInstallation {
            container: "bao".to_owned(),
            volume: "data".to_owned(),
            next_image: "bao:2".to_owned(),
            uid: Some("u-1".to_owned()),
            ..Default::default()
        }),
        ..Default::default()
    };
    let request = stage.console.post("/api/v1/clusters/sim/installations");
    let request = request.json(&json!({ "installations": [installation] }));
    let response = request.bearer_auth(&stage.admin.token).send().await;
    assert_eq!(response.unwrap().status(), 200);
    let before = saved_installations(&stage).await;
    stage.write("kubectl", KUBECTL);
    let folder = stage.folder.path().display();
    let kubectl = format!("QUORATE_KUBECTL='sh {folder}/kubectl'");
    let inspect = || {
        stage
            .victim
            .spawn_with(&kubectl, "inspect sim --host bao-0")
    };

    let printed = exits_with(1, inspect()).await;
    assert_eq!(saved_installations(&stage).await, before, "{printed}");
    stage.write("uid", "of-staging");
    let printed = exits_with(3, inspect()).await;
    assert_eq!(saved_installations(&stage).await, before, "{printed}");

    stage.write("uid", "u-1");
    let printed = exits_with(3, inspect()).await;
    let after = saved_installations(&stage).await;
    assert!(after[0]["saved_at"].is_null(), "{printed}");
    assert_eq!(after[0]["pod"]["uid"], "u-1");
}

#[tokio::test(flavor = "multi_thread")]
async fn hostile_preview_changes_no_host() {
    for (pointer, value, words, is_inspected) in [
        (
            "/machine_task/action",
            json!({ "type": "empty" }),
            "does not fit your command",
            false,
        ),
        (
            "/machine_task/action",
            json!({ "type": "shell" }),
            "no task that this client can run",
            false,
        ),
        (
            "/machine_task/member/host",
            json!("-oProxyCommand=id"),
            "not the name",
            false,
        ),
        (
            "/machine_task/member/host",
            json!("root@10.0.0.2"),
            "not the name",
            false,
        ),
        (
            "/machine_task/member/raft_address",
            json!("10.0.0.9:7000"),
            "but the member is at",
            true,
        ),
        ("/deployment/unit", json!("sshd"), "sshd.service", true),
        (
            "/deployment/unit",
            json!("etcd; id"),
            "the runner refuses",
            false,
        ),
    ] {
        let stage = Stage::new(move |body| set(body, pointer, &value)).await;
        stage.expect(3, RESTART, words).await;
        assert_eq!(!stage.read("calls").is_empty(), is_inspected, "{words}");
        assert!(stage.read("tasks").is_empty() && newest(&stage.admin).await.is_null());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn claimed_task_cannot_differ_from_the_shown_one() {
    for (pointer, value) in [
        ("/machine_task/action", json!({ "type": "empty" })),
        ("/machine_task/member/host", json!("10.0.0.9")),
    ] {
        let stage = Stage::new(move |body| {
            if body.to_string().contains(r#""claimed":true"#) {
                set(body, pointer, &value);
            }
        })
        .await;
        let printed = stage
            .expect(3, RESTART, "have changed since they were shown")
            .await;
        stage
            .expect(
                2,
                printed_command(&printed, "plan resume"),
                "another digest",
            )
            .await;
        assert!(stage.changes().is_empty() && !stage.read("calls").contains("10.0.0.9"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn replace_keeps_only_the_named_member_off() {
    let stage = Stage::new(|body| {
        set(body, "/machine_task/member/host", &json!("10.0.0.2"));
        set(
            body,
            "/machine_task/member/raft_address",
            &json!("10.0.0.2:7000"),
        );
    })
    .await;
    stage
        .expect(
            3,
            "replace sim n3 --with n5=10.0.0.5:7000 --run --reason x --yes",
            "does not name",
        )
        .await;
    stage
        .expect(
            3,
            "replace sim n3 --with n4 --run --reason x --yes",
            "nor its member is named n3",
        )
        .await;
    assert!(stage.changes().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn name_with_shell_syntax_reaches_no_host() {
    let stage = Stage::new(|body| set(body, "/machine_task/member/name", &json!("$(evil)"))).await;
    stage
        .expect(
            3,
            "resize sim --voters 4 --with n5=10.0.0.5:7000 --run --reason x --yes",
            "not plain",
        )
        .await;
    assert!(!stage.read("calls").contains("evil"));
}

#[tokio::test(flavor = "multi_thread")]
async fn yes_does_not_confirm_custom_commands() {
    let custom = json!({ "type": "custom", "stop": "halt-it\u{1b}[2K", "start": "start-it" });
    let stage = Stage::new(move |body| set(body, "/deployment", &custom)).await;
    stage
        .expect(2, RESTART, r#"stop = "halt-it\u{1b}[2K""#)
        .await;
    let mut declined = stage
        .victim
        .spawn_in_terminal_with(&stage.variables(), RESTART);
    declined
        .stdin
        .as_mut()
        .unwrap()
        .write_all(b"n\n")
        .await
        .unwrap();
    exits_with(1, declined).await;
    assert_eq!(stage.read("calls"), "");
    let mut accepted = stage
        .victim
        .spawn_in_terminal_with(&stage.variables(), RESTART);
    accepted
        .stdin
        .as_mut()
        .unwrap()
        .write_all(b"y\n")
        .await
        .unwrap();
    wait::until("the command runs", wait::DEFAULT, async || {
        stage.read("calls").contains("start-it")
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn runner_refuses_before_the_plan_starts() {
    let stage = Stage::new(|_| {}).await;
    stage
        .expect(3, &format!("{RESTART} --expect reboot"), "is this machine")
        .await;
    stage
        .expect(2, "plan resume some-id --run --yes", "--yes needs --digest")
        .await;
    stage.write("down-10.0.0.3", "");
    stage
        .expect(1, &format!("{RESTART} --gone 10.0.0.3"), "cannot connect")
        .await;
    stage
        .expect(
            3,
            "replace sim n3 --with n4 --run --reason x --yes",
            "add --gone 10.0.0.3",
        )
        .await;
    stage.write("on-check", "echo no space; exit 1");
    stage.expect(3, RESTART, "| no space").await;
    assert!(stage.changes().is_empty() && newest(&stage.admin).await.is_null());
}

#[tokio::test(flavor = "multi_thread")]
async fn printed_command_resumes_after_a_failed_script() {
    let stage = Stage::new(|_| {}).await;
    stage.write(
        "on-restart",
        "mkdir ROOT/cut && exit 255; echo private output; exit 1",
    );
    stage.write("on-log", "echo private log");
    let printed = stage.expect(1, RESTART, "| private output").await;
    assert!(printed.contains("| private log"), "{printed}");
    assert_eq!(stage.reports().await, ["restart unknown", "restart failed"]);

    // The proof from before the takeover counts.
    let (first, _) = stage.change(1).await;
    stage.console.cluster.restart(&first);
    let id = until_state(&stage.admin, "running").await;
    stage.write("on-restart", "");
    let _resumed = stage.spawn(printed_command(&printed, "plan resume"));
    assert_eq!(stage.change(3).await.0, first);
    let (second, _) = stage.change(4).await;
    assert_ne!(second, first);
    let plan = stage.admin.json(&format!("plan show {id}")).await;
    assert_eq!(plan["steps"][1]["machine_task"]["attempt"], 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn host_that_denies_the_login_is_not_gone() {
    let stage = Stage::new(|_| {}).await;
    stage.write("denied-10.0.0.3", "");
    let replace = "replace sim n3 --with n4 --run --reason x --yes --gone 10.0.0.3";
    let printed = stage.expect(3, replace, "10.0.0.3 is not gone").await;
    assert!(printed.contains("Permission denied"), "{printed}");
    assert!(stage.changes().is_empty() && newest(&stage.admin).await.is_null());
}

#[tokio::test(flavor = "multi_thread")]
async fn grant_is_checked_again_after_before() {
    let stage = Stage::new(|_| {}).await;
    stage
        .admin
        .expect(0, "remove sim n4 --reason x --yes --wait")
        .await;
    stage.write(
        "on-before",
        "while [ -d ROOT ] && [ ! -e ROOT/go ]; do sleep 0.1; done",
    );
    let _runner = stage.spawn(&format!(
        "{RESTART} --before upgrade 2>{}/said",
        stage.folder.path().display()
    ));
    assert_eq!(
        stage.change(1).await,
        ("n2".to_owned(), "before".to_owned())
    );
    stage.console.cluster.kill("n3");
    until_state(&stage.admin, "running").await;
    stage.write("go", "");
    wait::until("the claim is refused", wait::DEFAULT, async || {
        stage.read("said").contains("may not stop now")
    })
    .await;
    assert_eq!(stage.changes().len(), 1);
    stage.console.cluster.revive("n3");
    wait::until("the restart", wait::DEFAULT, async || {
        stage.read("tasks").contains("10.0.0.2 restart")
    })
    .await;
}
