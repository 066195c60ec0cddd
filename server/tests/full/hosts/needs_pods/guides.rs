//! The pages on Kubernetes and the Helm chart as they are written, with Quorate in a pod; and drains through its webhook.

use std::time::Instant;

use quorate_test_console::object_storage::new_identity;
use serde_json::Value;

use super::pods::{PODS, advice_after};
use crate::hosts::{
    lab::{FIRST_HOSTS, Lab, OUTAGE},
    readiness::{await_printed_line, step_command, step_literal},
};

const GUIDE: &str = concat!(
    include_str!("../../../../../docs/guides/kubernetes.md"),
    include_str!("../../../../../docs/reference/helm-chart.md")
);
const UPGRADE: &str =
    "helm -n openbao upgrade quorate packaging/helm/quorate --reset-then-reuse-values";
/// The user's shell. `ctl` has a port of its own each time, because pods come and go.
const PROFILE: &str = r#"
export BAO_ADDR=http://openbao-active.openbao.svc.cluster.local:8200 BAO_TOKEN=$(cat ~/.vault-token)
ctl() (
  kubectl -n openbao port-forward service/quorate 7878 >/dev/null 2>&1 &
  trap "kill $!; wait" EXIT
  timeout 10 sh -c 'until ss -ltn | grep -q :7878; do sleep 0.2; done'
  [ ! -e https ] || export QUORATE_URL=https://127.0.0.1:7878/ QUORATE_CA_FILE=tls.crt
  QUORATE_TOKEN=$(cat token) quorate ctl "$@"
)"#;
/// A webhook that pods can reach.
const CHAT: &str = r#"import ssl
from http.server import *
class Chat(BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(204)
        self.end_headers()
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("chat.crt", "chat.key")
server = HTTPServer(("10.77.0.10", 9443), Chat)
server.socket = tls.wrap_socket(server.socket, server_side=True)
print("listening", flush=True)
server.serve_forever()"#;

fn commands(guide: &str, title: &str) -> String {
    let section = guide
        .split("\n## ")
        .find(|section| section.starts_with(&format!("{title}\n")));
    let blocks = section.expect(title).split("```sh\n").skip(1);
    blocks
        .map(|block| block.split("```").next().unwrap())
        .collect()
}

/// Returns the output, without the lines of sign-in links. All of it stays in `section.log`.
#[track_caller]
pub fn run_section(lab: &Lab, guide: &str, title: &str) -> String {
    let start = Instant::now();
    let script = format!(
        "(set -e\n{}) >section.log 2>&1; status=$?; grep -v 127.0.0.1:7878/ section.log; exit $status",
        commands(guide, title)
    );
    let output = lab.run("ops", &script).success();
    eprintln!("{:.0?}: {title}", start.elapsed());
    output
}

fn create_token(lab: &Lab) {
    lab.kubectl("exec quorate-0 -- quorate token create test-$$ --role admin | tail -n 1 >token");
}

#[track_caller]
fn await_green(lab: &Lab) {
    lab.until(r#"ctl show openbao --json | grep '"verdict": *"ok"'"#);
}

fn install(lab: &Lab) {
    lab.run(
        "ops",
        &format!("sudo systemctl stop quorate; cat >>.bashrc <<'END'{PROFILE}\nEND"),
    )
    .success();
    let guide = GUIDE.replace("7878 &\n", "7878 &\necho $! >forward.pid\n");
    run_section(lab, &guide, "Install");
    lab.until("curl --fail --silent --output /dev/null $(grep -o 'http://127.0.0.1:7878/[^ ]*' section.log)");
    assert!(run_section(lab, GUIDE, "Use the command line").contains("data-openbao-2"));
    lab.run("ops", "kill $(cat forward.pid)").success();
    create_token(lab);
    await_green(lab);
}

#[track_caller]
fn await_line(lab: &Lab, code: &str, state: &str, cause: &str) -> Value {
    await_printed_line(lab, "ctl readiness openbao", code, state, cause)
}

fn allow_restores(lab: &Lab) {
    let line = await_line(lab, "restore", "missing", "not allowed to restore");
    lab.run("ops", step_command(&line)).success();
}

/// After the guide, a restore lacks only a permission and a snapshot.
fn follow_readiness(lab: &Lab) {
    allow_restores(lab);
    let snapshot = await_line(lab, "snapshot", "missing", "no snapshot");
    let block = step_command(&snapshot).replace('\n', "\n  ");
    let upgrade = format!(
        "cat packaging/kubernetes/openbao-values.yaml - <<'END' | tee values.yaml | {UPGRADE} --values -\n  {block}\nEND"
    );
    lab.run("ops", &upgrade).success();
    lab.until("ctl schedules | grep every-6h");
    let text = snapshot["next_steps"][0]["text"].as_str().unwrap();
    let first = text
        .split('`')
        .find_map(|part| part.strip_prefix("quorate "));
    lab.run("ops", first.expect(text)).success();
    for code in ["restart", "replace", "snapshot", "restore"] {
        await_line(lab, code, "ready", "");
    }
}

fn follow_receiver_step(lab: &Lab) {
    lab.run("ops", "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=chat -keyout chat.key -out chat.crt -addext subjectAltName=IP:10.77.0.10 -addext basicConstraints=critical,CA:FALSE").success();
    let mut chat = lab.spawn("ops", &format!("python3 -c '{CHAT}'"));
    chat.wait_for("listening");
    let line = await_line(lab, "notify", "missing", "No receiver");
    lab.kubectl(&format!(
        "create secret generic chat --from-literal={}=https://10.77.0.10:9443/ --from-file=ca=chat.crt",
        step_literal(&line, "url")
    ));
    let block = step_command(&line)
        .replace("REPLACE_WITH_SECRET", "chat")
        .replace('\n', "\n  ");
    // Unlike a public chat, this one has a self-signed certificate.
    let upgrade = format!(
        "cat values.yaml - <<'END' | {UPGRADE} --values - --set 'secrets={{quorate-openbao,chat}}' --wait\n  {block}\n  ca_file = \"/run/secrets/chat/ca\"\nEND"
    );
    lab.run("ops", &upgrade).success();
    await_green(lab);
    lab.run("ops", step_literal(&line, "kubectl ")).success();
    await_line(lab, "notify", "ready", "chat accepted");
}

/// Continues the section on restore tests, with an encrypted snapshot.
fn follow_key_step(lab: &Lab) {
    allow_restores(lab);
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("identity");
    let recipient = new_identity(&file);
    lab.upload(&file, "identity");
    // The annotation replaces the pod, which is faster than a reload.
    let encrypt = format!(
        r#"sed 's/^  cron = .*/&\n  encrypt_to = ["{recipient}"]/' values.yaml | {UPGRADE} --values - --set podAnnotations.snapshots=encrypted --wait"#
    );
    lab.run("ops", &encrypt).success();
    await_green(lab);
    lab.run("ops", "ctl schedule run daily --reason drill --wait")
        .success();

    let line = await_line(lab, "restore", "unknown", "encrypted");
    let [key, secrets, options, create_job] = ["key", "secrets:", "options:", "kubectl "]
        .map(|start| step_literal(&line, start).replace("REPLACE_WITH_SECRET", "identity"));
    lab.kubectl(&format!(
        "create secret generic identity --from-file={key}=identity"
    ));
    let upgrade = format!(
        "cat restore-tests.yaml - <<'END' | {UPGRADE} --values -\n      {secrets}\n      {options}\nEND"
    );
    lab.run("ops", &upgrade).success();
    let job = format!("{create_job} cronjob/quorate-restore-test-openbao key-test -n openbao");
    lab.run("ops", &job).success();
    lab.kubectl("wait job/key-test --for condition=Complete --timeout 3m || ! kubectl -n openbao logs job/key-test");
    await_line(lab, "restore", "ready", "A restore test passed");
}

fn enable_webhook(lab: &Lab) {
    run_section(lab, GUIDE, "The eviction webhook");
    lab.run("ops", "touch https").success();
    await_green(lab);
}

#[test]
fn sections_work_in_their_order() {
    assert!(
        commands(GUIDE, "Install")
            .replace("|\n", "")
            .lines()
            .count()
            <= 5
    );
    let lab = Lab::start(&["pods-shamir"]);
    let _person = lab.keep_unsealing();
    install(&lab);

    let container = || lab.field("pod/quorate-0", ".status.containerStatuses[0].containerID");
    let first = container();
    run_section(&lab, GUIDE, "Change the configuration");
    let mistyped = lab.run(
        "ops",
        &format!("sed s/cron/corn/ values.yaml | {UPGRADE} --values -"),
    );
    assert_eq!(mistyped.code, Some(1), "{mistyped:?}");
    assert!(
        lab.kubectl("logs job/quorate-check")
            .contains("unknown key")
    );
    lab.until("ctl schedules | grep daily");
    assert_eq!(container(), first);

    let connect = lab.run("ops", "kubectl -n openbao exec quorate-0 -- quorate connect http://openbao:8200 --token-file /missing 2>&1");
    assert!(
        connect.stdout.contains("Secret") && !connect.stdout.contains("sudo"),
        "{connect:?}"
    );

    run_section(&lab, GUIDE, "Log in with the service account");
    await_green(&lab);
    run_section(&lab, GUIDE, "Back up");
    lab.kubectl("exec quorate-0 -- quorate user add late --role viewer >/dev/null");
    run_section(&lab, GUIDE, "Restore a backup");
    let users = lab.kubectl("exec quorate-0 -- quorate user list");
    assert!(
        users.contains("admin") && !users.contains("late"),
        "{users}"
    );
    create_token(&lab);

    enable_webhook(&lab);
    run_section(&lab, GUIDE, "Drain a node");
    await_green(&lab);
    lab.assert_healthy("bao", &PODS[..3], &[]);
    run_section(&lab, GUIDE, "Network access");
    lab.kubectl("get networkpolicy quorate");

    lab.kubectl("create --filename /opt/lab/kubernetes/service-monitors.yaml");
    run_section(&lab, GUIDE, "Metrics");
    let secret = lab.field(
        "servicemonitor/quorate",
        ".spec.endpoints[0].authorization.credentials.name",
    );
    let pod = lab.field(
        "endpointslices --selector app.kubernetes.io/component=metrics",
        ".items[0].endpoints[0].addresses[0]",
    );
    lab.kubectl(&format!(
        "get secret {secret} --output 'go-template=Authorization: Bearer {{{{.data.token | base64decode}}}}' |
        curl --silent --header @- --header 'Host: {pod}:7878' --cacert tls.crt --connect-to ::{pod}: https://quorate.openbao.svc:7878/metrics | grep '^quorate_active 1'"
    ));

    lab.run("ops", "ctl schedule run daily --reason drill --wait")
        .success();
    run_section(&lab, GUIDE, "Restore tests");
    lab.kubectl("wait job/first-test --for condition=Complete --timeout 3m || ! kubectl -n openbao logs job/first-test");
    assert!(
        lab.run("ops", "ctl snapshots --json")
            .success()
            .contains("loads")
    );
    follow_key_step(&lab);

    // The same image stands in for the next version.
    for node in FIRST_HOSTS {
        lab.run(node, "image=$(sudo ctr -n k8s.io images list -q | grep /quorate:) && sudo ctr -n k8s.io images tag $image ${image%:*}:0.2.0").success();
    }
    run_section(&lab, GUIDE, "Upgrade");
    await_green(&lab);
    assert_eq!(
        lab.field("pod/quorate-0", ".spec.containers[0].image"),
        "quorate:0.2.0"
    );
}

#[test]
fn both_instances_follow_the_configuration() {
    let lab = Lab::start(&["pods-shamir"]);
    install(&lab);
    follow_readiness(&lab);
    follow_receiver_step(&lab);
    lab.run("ops", "helm -n openbao uninstall quorate && kubectl -n openbao delete pvc data-quorate-0 &&
        cp packaging/kubernetes/openbao-values.yaml values.yaml && /opt/lab/setup.sh start_postgresql").success();
    run_section(&lab, GUIDE, "Two instances");
    let active = "$(kubectl -n openbao get pods | awk '/^quorate-. *1.1/ { print $1 }')";
    lab.until(&format!("[ {active} ]"));
    create_token(&lab);
    await_green(&lab);

    lab.run(
        "ops",
        &format!(
            r#"sed 's/^  kind = .*/&\n  tags = ["reloaded"]/' values.yaml | {UPGRADE} --values -"#
        ),
    )
    .success();
    lab.until("ctl show openbao --json | grep reloaded");
    // Its successor must be the standby, not a new pod.
    lab.kubectl("cordon h1 h2 h3");
    lab.kubectl(&format!("delete pod {active}"));
    lab.until("ctl show openbao --json | grep reloaded");
    assert_eq!(
        lab.field(
            "pods --selector app.kubernetes.io/name=quorate --field-selector status.phase=Running",
            ".items[*].status.containerStatuses[0].restartCount"
        ),
        "0"
    );
}

/// The output of one request to evict `pod`, which must fail.
fn refused_eviction(lab: &Lab, pod: &str) -> String {
    let eviction =
        format!(r#"{{"apiVersion":"policy/v1","kind":"Eviction","metadata":{{"name":"{pod}"}}}}"#);
    let ended = lab.run("ops", &format!("echo '{eviction}' | kubectl create --raw /api/v1/namespaces/openbao/pods/{pod}/eviction --filename -"));
    assert_eq!(ended.code, Some(1), "{ended:?}");
    ended.stderr
}

#[test]
fn concurrent_drains_keep_the_quorum() {
    let lab = Lab::start(&["pods-shamir"]);
    let _person = lab.keep_unsealing();
    install(&lab);
    enable_webhook(&lab);

    // Quorate allows an eviction that the budget then refuses.
    lab.kubectl(r#"patch pdb openbao --patch '{"spec":{"maxUnavailable":0}}'"#);
    assert!((0..10).any(|_| refused_eviction(&lab, "openbao-1").contains("disruption budget")));
    lab.until("ctl maintenance list --all --json | grep 'not seen to restart'");

    // Without the budget, only Quorate keeps the quorum.
    lab.kubectl("delete pdb openbao");
    let pods = || lab.field("pods", ".items[*].metadata.uid");
    let (before, writer, start) = (pods(), lab.start_writer("bao"), Instant::now());
    let drain = commands(GUIDE, "Drain a node");
    let drains = FIRST_HOSTS.map(|node| {
        lab.spawn(
            "ops",
            &format!("node={node}\n{}", drain.split_once('\n').unwrap().1),
        )
    });
    for drain in drains {
        drain.wait().success();
    }
    let written = writer.stop();
    eprintln!(
        "{:.0?}: all drains. Longest pause of writes: {:?}",
        start.elapsed(),
        written.longest_gap
    );
    assert!(written.longest_gap < OUTAGE);
    assert!(pods().split(' ').all(|pod| !before.contains(pod)));
    lab.assert_healthy("bao", &PODS[..3], &written.keys);
    await_green(&lab);
}

#[test]
fn dead_node_blocks_evictions_with_the_reason() {
    let lab = Lab::start(&["pods-shamir"]);
    install(&lab);
    enable_webhook(&lab);
    let node = |pod: &str| lab.field(&format!("pod/{pod}"), ".spec.nodeName");
    let needed = ["h1".to_owned(), node("quorate-0")];
    let lost = PODS[..3]
        .iter()
        .find(|pod| !needed.contains(&node(pod)))
        .unwrap();
    lab.kubectl("delete pdb openbao");
    lab.power_off(&node(lost));
    for pod in PODS[..3].iter().filter(|pod| *pod != lost) {
        let mut reasons = (0..20)
            .map(|_| refused_eviction(&lab, pod))
            .inspect(|reason| eprintln!("{reason}"));
        assert!(reasons.any(|reason| reason.contains("TooManyRequests") && reason.contains(lost)));
    }

    let refused = lab.run(
        "ops",
        &format!("ctl replace openbao {lost} --run --reason drill --yes 2>&1"),
    );
    lab.run("ops", advice_after(&refused.stdout, "switched off, run: "))
        .success();
    let _person = lab.keep_unsealing();
    await_green(&lab);
    lab.assert_healthy("bao", &PODS[..3], &[]);
}
