//! Layouts that the lab does not have. The output of the scripts is a stand-in.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use quorate_model::StatefulSet;
use serde_json::json;

use super::*;

fn report(values: &[(&str, &str)]) -> String {
    let lines = values
        .iter()
        .chain(&[("end", "yes")])
        .map(|(key, value)| format!("quorate {key} {}", STANDARD.encode(value)));
    lines.collect::<Vec<_>>().join("\n")
}

fn inspected(
    kind: Kind,
    deployment: &Deployment,
    respond: impl Fn(&str) -> String,
) -> Result<Installation> {
    inspect(kind, deployment, "bao-1", |script| {
        std::future::ready(Ok(respond(&script)))
    })
    .now_or_never()
    .unwrap()
}

const MANIFEST: &str = "spec:
  containers:
  - name: etcd
    image: registry.example:5000/etcd:3.5.21-0
    command:
    - etcd
    - --data-dir=/data/etcd
    - --listen-peer-urls=https://10.0.0.1:2380
    volumeMounts: [{name: data, mountPath: /data}]
  volumes: [{name: data, hostPath: {path: /srv/fast}}]
";

fn static_pod(manifest: &str) -> Result<Installation> {
    inspected(Kind::Etcd, &Deployment::Kubeadm, |script| {
        let first_argument = script
            .split("set -- '")
            .nth(1)
            .unwrap()
            .split('\'')
            .next()
            .unwrap();
        report(&[
            ("file", first_argument),
            ("content", manifest),
            ("hostname", "n1"),
            ("directory", first_argument),
        ])
    })
}

#[test]
fn data_of_a_static_pod_has_its_host_path() {
    let found = static_pod(MANIFEST).unwrap();
    assert_eq!(
        (found.data_dir.as_str(), found.version.as_deref()),
        ("/srv/fast/etcd", Some("3.5.21"))
    );
    for (from, to, reason) in [
        ("hostPath", "emptyDir", "lost with the pod"),
        (
            "- etcd",
            "- etcd\n    - --force-new-cluster",
            "cluster of its own",
        ),
        (
            "spec:",
            "spec:\n  securityContext: {runAsUser: 99}",
            "as root",
        ),
    ] {
        let refusal = static_pod(&MANIFEST.replace(from, to)).unwrap_err().0;
        assert!(refusal.contains(reason), "{refusal}");
    }
}

/// Only pod 0 runs, next to a sidecar.
fn missing_pod(data_dir: &str) -> Result<Installation> {
    let set = Deployment::StatefulSet(StatefulSet {
        namespace: "prod".to_owned(),
        name: "bao".to_owned(),
    });
    let objects = json!({ "items": [
        { "metadata": { "name": "bao", "uid": "u-1", "annotations": { "argocd.argoproj.io/tracking-id": "" } }, "spec": {
            "replicas": 3,
            "volumeClaimTemplates": [{ "metadata": { "name": "audit" } }, { "metadata": { "name": "raft" } }],
            "template": { "spec": { "containers": [
                { "name": "logs", "image": "busybox" },
                { "name": "server", "image": "openbao:2", "args": ["server"], "volumeMounts": [{ "name": "raft", "mountPath": "/raft" }] },
            ] } },
        } },
        { "metadata": { "name": "bao-0" }, "status": { "containerStatuses": [{ "name": "server", "state": { "running": {} } }] } },
    ] });
    let settings = format!(
        "storage \"raft\" {{ path = \"{data_dir}\" }}\nlistener \"tcp\" {{}}\nseal \"transit\" {{ token = \"{SECRET}\" }}"
    );
    inspected(Kind::Openbao, &set, |script| match script {
        _ if script.contains("statefulset/bao") => objects.to_string(),
        _ if script.contains("get pvc 'raft-bao-1'") => "Bound".to_owned(),
        _ => report(&[
            ("arguments", "bao\0server\0-config=/bao.hcl\0"),
            (
                "variables",
                "BAO_CLUSTER_ADDR=https://bao-0.peers:8201\0BAO_RAFT_NODE_ID=bao-0",
            ),
            ("user", "100"),
            ("file", "/bao.hcl"),
            ("content", &settings),
        ]),
    })
}

#[test]
fn running_pod_stands_in_for_a_missing_one() {
    let found = missing_pod("/raft/data").unwrap();
    assert!(!format!("{found:?}").contains(SECRET));
    assert!(found.has_data && !found.is_running && found.member_name.is_none());
    assert_eq!(
        (found.data_dir.as_str(), found.seal.as_deref()),
        ("/raft/data", Some("transit"))
    );
    assert_eq!(found.stateful_set_uid(), Some("u-1"));
    let pod = found.pod.unwrap();
    assert_eq!(
        [pod.container, pod.volume, pod.managed_by.unwrap()],
        ["server", "raft", "ArgoCD"]
    );
    assert!(
        missing_pod("/raft-2")
            .unwrap_err()
            .0
            .contains("lost with the pod")
    );
}
