//! etcd under kubeadm, with three control planes. Kubernetes itself judges the result.

use super::guides::run_section;
use crate::hosts::{
    lab::{FIRST_HOSTS, Lab},
    readiness::{await_line, step_literal},
    site::Site,
};

/// The container then crashes in a loop.
const DAMAGE: &str = "sudo sh -c 'cd /var/lib/etcd/member/snap; rm db; yes | head -c 99999 >db; pkill -KILL -x etcd'";

fn create(lab: &Lab, name: &str) {
    lab.run("ops", &format!("kubectl create configmap {name}"))
        .success();
}

/// Each API server lists exactly these objects, and a new pod starts on each node.
fn assert_kubernetes_works(lab: &Lab, objects: &str) {
    for (number, host) in (1..).zip(FIRST_HOSTS) {
        lab.until(&format!(
            r#"[ "$(kubectl --server https://10.77.0.1{number}:6443 --request-timeout 5s get configmaps --field-selector metadata.name!=kube-root-ca.crt --output 'jsonpath={{.items[*].metadata.name}}')" = '{objects}' ]"#
        ));
        lab.run(
            host,
            &format!("sudo grep -e --name={host}$ /etc/kubernetes/manifests/etcd.yaml"),
        )
        .success();
    }
    let daemons = "{kind: DaemonSet, apiVersion: apps/v1, metadata: {generateName: new-}, spec: {selector: {matchLabels: {app: new}}, template: {metadata: {labels: {app: new}}, spec: {containers: [{name: new, image: \"lab.test/pause:1\"}]}}}}";
    lab.run("ops", &format!("name=$(echo '---\n{daemons}' | kubectl create --filename - --output name) && kubectl wait $name --for 'jsonpath={{.status.numberReady}}=3' --timeout 5m && kubectl delete $name")).success();
}

#[test]
fn damaged_member_is_replaced_on_its_machine() {
    let lab = Lab::start(&["kubeadm"]);
    let mut site = Site::of(&lab, ["etcd"]);
    let guide = include_str!("../../../../../docs/backends/kubernetes.md");
    assert!(run_section(&lab, guide, "etcd under kubeadm").contains("deployment = \"kubeadm\""));
    create(&lab, "early");
    site.assert_refused(
        "replace etcd h3 --with 10.77.0.10",
        "kubeadm join --control-plane",
    );

    // Its manifest is that of a new cluster with one member.
    lab.run("h1", DAMAGE).success();
    site.await_loss(1);
    site.run_documented("damaged data");
    site.assert_members(&FIRST_HOSTS);
    assert_kubernetes_works(&lab, "early");

    let processes = || FIRST_HOSTS.map(|host| lab.run(host, "pidof etcd").success());
    let before = processes();
    site.run("restart etcd");
    assert!(processes().iter().zip(&before).all(|(new, old)| new != old));
    site.assert_lasts(&FIRST_HOSTS);
    assert_kubernetes_works(&lab, "early");

    // With two control planes, the step of readiness adds the third.
    site.stop_writers();
    site.paste("h3", "sudo kubeadm reset --force");
    lab.until("kubectl delete node h3 --ignore-not-found");
    let line = await_line(&site, "etcd", "member-loss", "missing", "2 of 2 voters");
    // The lab adds the address and the credentials.
    let join = step_literal(&line, "kubeadm join")
        .replace("kubeadm join", "sudo /opt/lab/setup.sh join_kubernetes");
    site.paste("h3", &join);
    await_line(&site, "etcd", "member-loss", "ready", "");
    site.assert_members(&FIRST_HOSTS);
}

#[test]
fn restores_a_snapshot_and_recovers_from_one_survivor() {
    let lab = Lab::start(&["kubeadm"]);
    let mut site = Site::of(&lab, ["etcd"]);
    create(&lab, "early");
    site.losing_writes(|site| {
        site.take_snapshots();
        create(&lab, "late");
        site.assert_ready_after_inspection("etcd", &["restart", "replace", "restore"]);
        site.run_documented("deleted namespace");
    });
    site.assert_members(&FIRST_HOSTS);
    assert_kubernetes_works(&lab, "early");

    create(&lab, "later");
    site.losing_writes(|site| {
        for host in ["h1", "h2"] {
            lab.run(host, DAMAGE).success();
        }
        site.await_loss(2);
        site.run_documented("two disks lost");
    });
    assert_kubernetes_works(&lab, "early later");
    site.assert_lasts(&FIRST_HOSTS);
    assert_eq!(lab.get("etcd", "late"), None);
}

#[test]
fn pods_start_after_an_undone_restore() {
    let lab = Lab::start(&["kubeadm"]);
    let mut site = Site::of(&lab, ["etcd"]);
    site.losing_writes(|site| {
        site.take_snapshots();
        create(&lab, "late");
        site.run("recover etcd --from-snapshot latest");
        assert_kubernetes_works(&lab, "");
        let id = &site.json("plans")["items"][0]["id"];
        let output = site.run(&format!("recover etcd --undo {id}"));
        site.paste(
            "ops",
            output
                .lines()
                .find(|line| line.contains("restart kubelet"))
                .unwrap(),
        );
    });
    assert_kubernetes_works(&lab, "late");

    site.lose(&["h2", "h3"]);
    let output = site.run("recover etcd --gone h2 h3 --dry-run");
    assert_eq!(output.matches("is declared gone").count(), 2);
}
