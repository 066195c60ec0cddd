use std::fs;

use quorate::configuration::Configuration;
use quorate_test_base::{postgres::PostgresServer, wait};
use serde_json::{Value, json};

use super::{
    cluster::{Kubernetes, Shell, commands_with},
    pod::{Pod, list, text},
};

const CHART: &str = "packaging/helm/quorate";
const UPGRADE: &str =
    "helm -n openbao upgrade quorate packaging/helm/quorate --reset-then-reuse-values";
const ADD_USER: &str = "kubectl -n openbao exec quorate-0 -- quorate user add admin --role admin";
const VARIANTS: [&str; 5] = [
    "-f packaging/kubernetes/openbao-values.yaml -f network.yaml",
    "-f values.yaml -f webhook.yaml -f restore-tests.yaml --set 'restoreTests.publicKeys={key}'",
    "-f values.yaml -f standby.yaml",
    "-f values.yaml -f standby.yaml --set persistence.enabled=false,replicas=1",
    "-f values.yaml -f standby.yaml -f everything.yaml",
];

/// Options in addition to the page's `values.yaml`, and a part of the error.
const INVALID: [(&str, &str); 20] = [
    (
        "--set networkPolicy.enabled=true",
        "networkPolicy.from is empty",
    ),
    (
        "--set serviceMonitor.enabled=true",
        "serviceMonitor.token.secretName is missing",
    ),
    (
        "--set restore.backup=latest",
        "must not run during a restore",
    ),
    (
        "--set restore.backup=latest,replicas=0",
        "restore.publicKeys",
    ),
    ("--set image.repository=", "image.repository is missing"),
    ("--set replicas=2", "Two instances need PostgreSQL"),
    ("-f standby.yaml --set replicas=3", "/replicas"),
    ("--set database.secretName=a", "PostgreSQL needs signingKey"),
    ("--set signingKey.secretName=a", "only for PostgreSQL"),
    ("--set database.url=postgres://a", "'url' not allowed"),
    ("--set persistence.enabled=false", "SQLite needs a volume"),
    ("--set externalUrl=", "The ingress needs externalUrl"),
    ("--set externalUrl=example.com", "/externalUrl"),
    ("--set config=[server", "config is not valid TOML"),
    (
        "--set 'config=server.listen=\"a\"'",
        "use the value listenAddress",
    ),
    ("--set evictionWebhook.enabled=true", "namespaces is empty"),
    (
        "-f webhook.yaml --set externalUrl=http://a",
        "only with TLS",
    ),
    (
        "-f restore-tests.yaml --set config=",
        "Add a [[storage]] block",
    ),
    ("-f restore-tests.yaml", "publicKeys is empty"),
    (
        "-f restore-tests.yaml --set 'restoreTests.publicKeys={key},restoreTests.token.secretName='",
        "restoreTests.token.secretName is missing",
    ),
];

#[test]
fn invalid_values_fail_with_their_reason() {
    let shell = Shell::open();
    for (options, expected) in INVALID {
        let result = shell.try_run(&format!("helm template {CHART} -f values.yaml {options}"));
        let error = result.expect_err(options);
        assert!(error.contains(expected), "{options}: {error}");
    }
}

#[test]
fn each_cluster_gets_a_token_with_its_own_audience() {
    let command =
        format!("helm template {CHART} -f values.yaml --set 'serviceAccount.tokensFor={{a,b}}'");
    let rendered = Shell::open().run(&command);
    for part in [
        r#"{audience: "quorate-a", path: "a"}"#,
        r#"{audience: "quorate-b", path: "b"}"#,
        "mountPath: /run/quorate/tokens\n",
    ] {
        assert!(rendered.contains(part), "{part}: {rendered}");
    }
}

#[test]
fn only_keys_that_need_a_restart_change_the_pod() {
    let shell = Shell::open();
    let render = |option: &str| {
        shell.run(&format!(
            "helm template {CHART} --show-only templates/statefulset.yaml --set '{option}'"
        ))
    };
    let plain = render("config=");
    assert_eq!(plain, render("config=[[clusters]]"));
    assert_ne!(plain, render("config=read_only=true"));
    assert_ne!(plain, render("externalUrl=https://a"));
}

#[test]
fn service_monitor_has_the_token_and_the_authority() {
    let rendered = Shell::open().run(&format!(
        "helm template quorate {CHART} -n tools --show-only templates/servicemonitor.yaml \
         --set serviceMonitor.enabled=true,serviceMonitor.token.secretName=a,tls.secretName=b,tls.caKey=c"
    ));
    for part in [
        "scheme: https",
        "serverName: quorate.tools.svc",
        r#"credentials: {name: "a", key: "token"}"#,
        r#"secret: {name: "b", key: "c"}"#,
    ] {
        assert!(rendered.contains(part), "{part}: {rendered}");
    }
}

#[test]
fn chart_has_the_version_of_the_program() {
    let chart = Shell::open().run(&format!("helm show chart {CHART}"));
    for key in ["version", "appVersion"] {
        let expected = format!("{key}: {}", env!("CARGO_PKG_VERSION"));
        assert!(chart.lines().any(|line| line == expected), "{chart}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn api_server_accepts_every_variant() {
    let kubernetes = Kubernetes::start().await;
    let shell = &kubernetes.shell;
    // A workload with pods that are not "restricted" gets only a warning.
    shell.run(
        "kubectl label namespace openbao pod-security.kubernetes.io/warn=restricted --overwrite",
    );
    for (number, options) in VARIANTS.iter().enumerate() {
        shell.run(&format!("helm lint --strict {CHART} {options}"));
        let release = format!("release-{number}-with-the-longest-name-that-helm-accepts-ab");
        let created = shell.run(&format!(
            "helm template {release} {CHART} {options} |
             kubectl create --validate=strict --warnings-as-errors --output name --filename -"
        ));
        let name_of = |kind: &str| created.lines().find_map(|line| line.strip_prefix(kind));
        let name = name_of("statefulset.apps/").unwrap();
        shell.get(&format!("pod/{name}-0")).await;

        let files = shell.get(&format!("configmap/{name}")).await;
        let [own, added] = ["quorate.toml", "chart.toml"].map(|key| text(&files["data"][key]));
        let parsed = Configuration::parse(&format!("{own}\n{added}"), []);
        let configuration = parsed.unwrap_or_else(|error| panic!("{options}: {error}"));
        assert_eq!(
            configuration.database.is_some(),
            options.contains("standby")
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_instance_is_upgraded_and_gets_restore_test_results() {
    let kubernetes = Kubernetes::start().await;
    let shell = &kubernetes.shell;
    shell.run(&format!("helm install quorate {CHART} -f values.yaml"));
    let mut pod = Pod::start(shell, &shell.get("pod/quorate-0").await, None).await;
    for probe in ["startupProbe", "livenessProbe", "readinessProbe"] {
        pod.wait_for(probe).await;
    }
    let link = shell.run(ADD_USER);
    assert!(link.contains("https://quorate.example.com/sign-in/link/"));
    shell.follow("token create restore-tests");

    // Adds TLS, a base path, and a storage that needs no network. The pod is replaced although it is not ready.
    kubernetes.issue_certificate();
    let values = fs::read_to_string(shell.path("values.yaml")).unwrap();
    fs::create_dir(shell.path("storage")).unwrap();
    let storage = format!("file://{}", shell.path("storage").display());
    shell.write(
        "local.yaml",
        &values.replace("s3://raft-backups/quorate", &storage),
    );
    shell.run(&format!(
        "{UPGRADE} -f local.yaml --set tls.secretName=quorate-tls,tls.caKey=ca.crt,externalUrl=https://example.com/raft/"
    ));
    shell.follow("image.tag=0.2.0");
    let upgraded = shell.wait_for("pod/quorate-0", is_upgraded).await;
    pod.process.stop().await;
    let pod = Pod::start(shell, &upgraded, None).await;
    pod.wait_for("readinessProbe").await;

    shell.follow("create job first-test");
    let has_pod = |pods: &Value| !list(&pods["items"]).is_empty();
    let pods = shell
        .wait_for("pods --selector job-name=first-test", has_pod)
        .await;
    let mut test = Pod::start(shell, &pods["items"][0], Some(pod.port)).await;
    let has_ended = async || (!test.process.runs()).then_some(());
    wait::for_some("the restore test ends", 60, has_ended).await;
    let log = test.process.log();
    assert!(log.contains("failed: There is no such snapshot"), "{log}");
    let entries = shell.run(
        "kubectl -n openbao exec quorate-0 -- quorate audit export --format jsonl --out log.jsonl; cat log.jsonl",
    );
    assert!(entries.contains("\"restore_test\""), "{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn drain_and_upgrade_complete_with_a_standby() {
    let kubernetes = Kubernetes::start().await;
    let shell = &kubernetes.shell;
    let postgres = PostgresServer::new();
    fs::copy(
        postgres.create_database().url_file,
        shell.path("database.url"),
    )
    .unwrap();
    shell.follow("audit key generate");
    shell.follow("standby.yaml --wait");

    let mut active = Pod::start(shell, &shell.get("pod/quorate-0").await, None).await;
    active.wait_for("readinessProbe").await;
    let standby = Pod::start(shell, &shell.get("pod/quorate-1").await, None).await;
    standby.wait_for("startupProbe").await;
    assert!(standby.passes("livenessProbe").await);
    assert!(!standby.passes("readinessProbe").await);
    let metrics = standby.get("livenessProbe", "/metrics").await.unwrap();
    let metrics = metrics.text().await.unwrap();
    assert!(metrics.contains("\nquorate_active 0\n"), "{metrics}");
    shell.run(ADD_USER);
    shell.run("kubectl -n openbao exec quorate-1 -- quorate audit key list | cmp - keys.txt");

    report_running(shell, &active.name, "10.0.0.1", "True");
    report_running(shell, &standby.name, "10.0.0.2", "False");
    wait_for_endpoints(shell, "quorate", &["quorate-0"]).await;
    wait_for_endpoints(shell, "quorate-instances", &["quorate-0", "quorate-1"]).await;

    // The API server cannot reach this Quorate, so the webhook refuses all that it covers.
    shell.run(&format!("{UPGRADE} -f webhook.yaml"));
    let eviction = json!({ "apiVersion": "policy/v1", "kind": "Eviction", "metadata": { "name": "member-0" } });
    let evict = format!(
        "kubectl create --raw /api/v1/namespaces/openbao/pods/member-0/eviction --filename - <<< '{eviction}'"
    );
    wait::for_some("the webhook refuses an eviction", 60, async || {
        let error = shell.try_run(&evict).err()?;
        error.contains("failed calling webhook").then_some(())
    })
    .await;
    remove_pod_during(shell, "quorate-0", "kubectl drain quorate-0 --timeout=1m");
    active.process.stop().await;
    standby.wait_for("readinessProbe").await;

    let notes = shell.follow("image.tag=0.2.0");
    let delete = notes.lines().find(|line| line.contains("delete pod"));
    let selected = shell.run(&format!("{} --dry-run=client", delete.unwrap()));
    assert!(selected.contains("quorate-1"), "{selected}");
    let is_observed =
        |object: &Value| object["status"]["observedGeneration"] == object["metadata"]["generation"];
    shell.wait_for("statefulset/quorate", is_observed).await;
    remove_pod_during(shell, "quorate-1", commands_with("delete pod --selector"));
    for name in ["pod/quorate-0", "pod/quorate-1"] {
        shell.wait_for(name, is_upgraded).await;
    }

    // The update strategy differs, and must be changeable in both directions.
    shell.run(&format!(
        "{UPGRADE} --set replicas=1; {UPGRADE} --set replicas=2"
    ));
}

fn is_upgraded(pod: &Value) -> bool {
    text(&pod["spec"]["containers"][0]["image"]).ends_with(":0.2.0")
}

/// Runs a script that deletes the pod and waits until it is gone, which its kubelet would confirm.
fn remove_pod_during(shell: &Shell, name: &str, script: &str) {
    shell.run(&format!(
        "({script}) &
         kubectl wait pod {name} --for='jsonpath={{.metadata.deletionTimestamp}}' --timeout=1m
         kubectl delete pod {name} --force --wait=false
         wait $!"
    ));
}

/// Puts a pod on a node of the same name, and sets its status as the kubelet would.
fn report_running(shell: &Shell, name: &str, address: &str, ready: &str) {
    let named = json!({ "name": name });
    let node = json!({ "apiVersion": "v1", "kind": "Node", "metadata": named });
    let binding =
        json!({ "apiVersion": "v1", "kind": "Binding", "metadata": named, "target": named });
    shell.run(&format!(
        "kubectl create --filename - <<< '{node}{binding}'"
    ));
    let patch = json!({ "status": {
        "phase": "Running",
        "podIP": address,
        "podIPs": [{ "ip": address }],
        "conditions": [{ "type": "Ready", "status": ready }],
    } });
    shell.run(&format!(
        "kubectl patch pod {name} --subresource status --patch '{patch}'"
    ));
}

/// Waits until the Service knows both pods, and leads to the expected ones.
async fn wait_for_endpoints(shell: &Shell, service: &str, expected: &[&str]) {
    let holds = |slices: &Value| {
        let slices = list(&slices["items"]).iter();
        let all: Vec<&Value> = slices.flat_map(|slice| list(&slice["endpoints"])).collect();
        let ready = all
            .iter()
            .filter(|endpoint| endpoint["conditions"]["ready"] == true);
        let mut ready: Vec<&str> = ready
            .map(|endpoint| text(&endpoint["targetRef"]["name"]))
            .collect();
        ready.sort_unstable();
        all.len() == 2 && ready == expected
    };
    let slices = format!("endpointslices --selector kubernetes.io/service-name={service}");
    shell.wait_for(&slices, holds).await;
}
