//! `kubectl drain` on a real API server, with the shipped files of the webhook. The pods stand for the members
//! of an etcd cluster other than the API server's own, and the test acts as the kubelet.

use std::{fs, process::Command};

use base64::{Engine, engine::general_purpose::STANDARD};
use quorate_test_base::{
    process::{run, succeed},
    tools, wait,
};
use quorate_test_console::program::Program;
use quorate_test_support::{
    kubeadm::ControlPlane,
    relay::{Relay, tls_file},
};
use serde_json::{Value, json};

use super::{
    Caller,
    fleet::{GroupTable, Member},
};

const NAMESPACE: &str = "members";
/// Namespace, name and node of each pod.
const PODS: [(&str, &str, &str); 5] = [
    (NAMESPACE, "n1", "n1"),
    (NAMESPACE, "n2", "n2"),
    (NAMESPACE, "n3", "n3"),
    (NAMESPACE, "exporter", "monitoring"),
    ("shop", "web", "frontend"),
];

/// Writes a shipped file into the program's folder, with the changes that a user makes. Returns its path.
fn install(program: &Program, name: &str, changes: &[(&str, &str)]) -> String {
    let shipped = tools::root().join("packaging/kubernetes").join(name);
    let mut text = fs::read_to_string(shipped).unwrap();
    for (old, new) in changes {
        assert!(text.contains(old), "{name} has no {old:?}");
        text = text.replace(old, new);
    }
    fs::write(program.path(name), text).unwrap();
    program.path(name)
}

struct Kubernetes {
    plane: ControlPlane,
    /// The API server calls only webhooks with TLS.
    _tls: Relay,
}

impl Kubernetes {
    async fn start(program: &Program, token: &str) -> Self {
        let address = program.address.strip_prefix("http://").unwrap();
        let tls = Relay::by_tls(address.parse().unwrap()).await;
        let host = format!("127.0.0.1:{}", tls.port);
        let token_file = program.path("quorate.token");
        fs::write(&token_file, token).unwrap();
        let changes = [
            ("quorate.example.com", &*host),
            ("/etc/kubernetes/pki/quorate.token", &*token_file),
        ];
        let kubeconfig = install(program, "admission-kubeconfig.yaml", &changes);
        let changes = [(
            "/etc/kubernetes/pki/admission-kubeconfig.yaml",
            &*kubeconfig,
        )];
        let admission = install(program, "admission-configuration.yaml", &changes);
        let mut plane = ControlPlane::start().await;
        plane.api_server_options = vec![format!("--admission-control-config-file={admission}")];
        plane.start_api_server(0);
        plane.wait_for_api_server().await;

        let kubernetes = Self { plane, _tls: tls };
        let objects = program.path("objects.json");
        fs::write(&objects, nodes_and_pods().to_string()).unwrap();
        succeed(kubernetes.kubectl(&["create", "--filename", &objects])).await;
        let authority = STANDARD.encode(fs::read(tls_file("ca.pem")).unwrap());
        let changes = [
            ("https://quorate.example.com", &*format!("https://{host}")),
            (
                "    rules:",
                &*format!("      caBundle: {authority}\n    rules:"),
            ),
            ("[openbao]", &*format!("[{NAMESPACE}]")),
        ];
        let webhook = install(program, "eviction-webhook.yaml", &changes);
        succeed(kubernetes.kubectl(&["apply", "--filename", &webhook])).await;
        kubernetes
    }

    fn kubectl(&self, arguments: &[&str]) -> Command {
        let mut kubectl = self.plane.kubectl();
        kubectl.args(arguments);
        kubectl
    }

    fn drain(&self, node: &str) -> Command {
        // No controller manages the pods, which needs `--force`.
        self.kubectl(&["drain", node, "--force", "--timeout=3m"])
    }

    /// Runs a command of `kubectl` on the pod of a member.
    async fn on_pod(&self, verb: &str, name: &str, options: &[&str]) -> String {
        let mut kubectl = self.kubectl(&[verb, "pod", name, "--namespace", NAMESPACE]);
        kubectl.args(options);
        succeed(kubectl).await
    }

    /// Restarts a member when its pod is evicted.
    async fn act_as_kubelet(&self, fleet: &GroupTable, caller: &Caller, member: Member) {
        let is_evicted = [
            "--for=jsonpath={.metadata.deletionTimestamp}",
            "--timeout=3m",
        ];
        self.on_pod("wait", &member.name(), &is_evicted).await;
        fleet.judge_grant(&[member]);
        let mut open = caller.open_maintenance().await;
        // The request of the other drain is listed while it is being checked.
        open.retain(|maintenance| !maintenance["granted_at"].is_null());
        assert_eq!(open.len(), 1, "the other member is not back: {open:#?}");
        // A pod without a member does not have to wait.
        succeed(self.drain("monitoring")).await;
        // The other drain tries again after 5 s.
        fleet.restart(&[member], 6_000).await;
        let at_once = ["--force", "--grace-period=0"];
        self.on_pod("delete", &member.name(), &at_once).await;
    }
}

fn nodes_and_pods() -> Value {
    let object = |kind: &str, metadata: Value| json!({ "apiVersion": "v1", "kind": kind, "metadata": metadata });
    let mut items = Vec::new();
    for namespace in [NAMESPACE, "shop"] {
        items.push(object("Namespace", json!({ "name": namespace })));
        let account = json!({ "namespace": namespace, "name": "default" });
        items.push(object("ServiceAccount", account));
    }
    for (namespace, name, node) in PODS {
        items.push(object("Node", json!({ "name": node })));
        let mut pod = object("Pod", json!({ "namespace": namespace, "name": name }));
        // Only the pods of members wait for their kubelet.
        let grace_period = if name == node { 30 } else { 0 };
        pod["spec"] = json!({
            "nodeName": node,
            "terminationGracePeriodSeconds": grace_period,
            "containers": [{ "name": "main", "image": "never-pulled" }],
        });
        items.push(pod);
    }
    json!({ "apiVersion": "v1", "kind": "List", "items": items })
}

#[tokio::test(flavor = "multi_thread")]
async fn drain_waits_until_the_member_may_stop() {
    let fleet = GroupTable::start(&[&[0, 1, 2]]).await;
    let hosts = format!("[clusters.hosts]\nnamespace = {NAMESPACE:?}\n");
    let mut program = fleet.start_quorate(&hosts).await;
    let caller = Caller::maintainer(&program, "kubernetes").await;
    let kubernetes = Kubernetes::start(&program, &caller.token).await;

    // A new webhook takes effect after a moment.
    wait::for_some("a dry run reaches Quorate", 60, async || {
        let mut dry_run = kubernetes.drain("n1");
        dry_run.arg("--dry-run=server");
        succeed(dry_run).await;
        let metrics = succeed(kubernetes.kubectl(&["get", "--raw", "/metrics"])).await;
        let is_called = metrics.contains("apiserver_admission_webhook_request_total{");
        is_called.then_some(())
    })
    .await;
    assert_eq!(caller.get("/maintenance").await["items"], json!([]));

    let (first, second, (), ()) = tokio::join!(
        succeed(kubernetes.drain("n1")),
        succeed(kubernetes.drain("n2")),
        kubernetes.act_as_kubelet(&fleet, &caller, fleet.members[0]),
        kubernetes.act_as_kubelet(&fleet, &caller, fleet.members[1]),
    );
    // kubectl retries only after the status 429.
    let output = first + &second;
    let is_retry = |line: &str| line.contains("will retry") && line.contains("denied the request");
    assert!(output.lines().any(is_retry), "{output}");
    wait::for_some("both members are back", 60, async || {
        caller.open_maintenance().await.is_empty().then_some(())
    })
    .await;

    // Without Quorate, members stay, and namespaces outside the selector are not affected.
    program.stop().await;
    let (has_succeeded, output) = run(kubernetes.drain("n3")).await;
    assert!(!has_succeeded, "{output}");
    assert!(output.contains("failed calling webhook"), "{output}");
    let evicted_at = ["--output=jsonpath={.metadata.deletionTimestamp}"];
    assert_eq!(kubernetes.on_pod("get", "n3", &evicted_at).await, "");
    succeed(kubernetes.drain("frontend")).await;
}
