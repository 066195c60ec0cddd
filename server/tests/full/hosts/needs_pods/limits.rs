//! What the runner refuses in Kubernetes, and what other people do to a StatefulSet.

use super::pods::{HELM_UPGRADE, advice_after, command_for};
use crate::hosts::{
    lab::Lab,
    site::{Site, one_command},
};

/// It shows the namespace `staging` in place of `openbao`, as the context of another cluster would.
const OTHER_CONTEXT: &str = r#"QUORATE_KUBECTL='f() { [ "$2" != --namespace ] || shift 3; kubectl --namespace staging "$@"; }; f'"#;

const NO_EXEC: &str = r#"QUORATE_KUBECTL='f() { case "$*" in *"exec --stdin"*) false ;; *) kubectl "$@" ;; esac; }; f'"#;

#[test]
fn pods_of_another_cluster_are_refused() {
    let lab = Lab::start(&["pods-shamir"]);
    let mut site = Site::of(&lab, ["bao"]);
    lab.confirm_context();
    lab.run("ops", "helm install openbao /opt/lab/kubernetes/openbao --namespace staging --create-namespace && kubectl --namespace staging create secret generic openbao").success();
    lab.until("kubectl --namespace staging exec openbao-0 -- bao operator init >/dev/null");
    for job in [
        "restart bao",
        "replace bao openbao-0",
        "resize bao --voters 5",
    ] {
        let refused = lab.run("ops", &format!("{OTHER_CONTEXT} {}", one_command(job)));
        assert!(
            refused.code == Some(3) && refused.stdout.contains("belongs to another cluster"),
            "{refused:?}"
        );
    }
    let unproven = lab.run("ops", &format!("{NO_EXEC} {}", one_command("restart bao")));
    assert!(
        unproven.code == Some(3) && unproven.stdout.contains("does not reach them"),
        "{unproven:?}"
    );
    site.assert_refused("restart bao --expect reboot", "kubectl drain");
    lab.run(
        "ops",
        &format!("{HELM_UPGRADE} --set server.updateStrategyType=RollingUpdate"),
    )
    .success();
    site.assert_refused("restart bao --before true", "OnDelete");
    assert_eq!(site.json("plans")["items"].as_array().unwrap().len(), 0);

    // The prompt of the new member opens on the user's terminal.
    site.person.kill();
    let output = lab
        .on_terminal(&one_command("replace bao openbao-2"))
        .success();
    assert!(output.contains("Enter an unseal key"), "{output}");
    site.assert_pods(3);

    lab.ctl("remove bao openbao-2 --reason drill --yes --wait")
        .success();
    site.paste("ops", &site.await_command("with your kubectl"));
    lab.kubectl("exec openbao-2 -- bao status | grep 'Initialized *false'");
    site.await_view("bao", |view| {
        command_for(view, "with your kubectl").is_none()
    });
}

/// The pods of staging show no IDs, like sealed ones with their names as IDs.
#[test]
fn recovery_needs_the_inspected_statefulset_or_a_typed_context() {
    let lab = Lab::start(&["pods-auto"]);
    let mut site = Site::of(&lab, ["bao"]);
    lab.run("ops", INSTALL_STAGING).success();
    lab.until("kubectl --namespace staging exec openbao-0 -- bao status -tls-skip-verify | grep Initialized");
    let recover = one_command("recover bao --from-snapshot latest");
    let assert_unconfirmed = |variables: &str, cause: &str| {
        let refused = lab.run("ops", &format!("{variables} {recover}"));
        assert!(
            refused.code == Some(3) && refused.stdout.contains(cause),
            "{refused:?}"
        );
    };
    site.losing_writes(|site| {
        site.take_snapshots();
        site.lose_volumes(&["openbao-1", "openbao-2"]);
        assert_unconfirmed(OTHER_CONTEXT, "has no record");
        assert_unconfirmed("", "has no record");
        lab.confirm_context();
        site.run("recover bao");
    });
    site.assert_pods(3);

    lab.ctl("inspect bao").success();
    site.losing_writes(|site| {
        site.lose_volumes(&["openbao-1", "openbao-2"]);
        assert_unconfirmed(OTHER_CONTEXT, "that Quorate has inspected");
        let unconfirmed = format!("QUORATE_CONTEXT= {}", one_command("recover bao"));
        lab.run("ops", &unconfirmed).success();
    });
    site.assert_pods(3);
}

const INSTALL_STAGING: &str = r#"helm install openbao /opt/lab/kubernetes/openbao --namespace staging --create-namespace --set automatic=true,server.ha.replicas=1 &&
kubectl --namespace openbao get secret openbao --output yaml | sed '/^  namespace:/d; /^  uid:/d; /^  resourceVersion:/d' |
  kubectl --namespace staging create --validate=false --filename -"#;

const RESTORE_INTO_STAGING: &str = r#"bao operator raft snapshot save -address "$(lab-client address bao)" copy.snap &&
kubectl --namespace staging exec --stdin openbao-0 -- sh -c 'cat >/tmp/copy.snap
  BAO_TOKEN=$(sed -n "s/^Initial Root Token: //p" /tmp/keys) bao operator raft snapshot restore -tls-skip-verify -force /tmp/copy.snap' <copy.snap"#;

/// With the names of the pods as IDs, such a copy has the same cluster ID and the same members.
#[test]
fn pods_of_a_restored_copy_are_refused() {
    let lab = Lab::start(&["pods-auto"]);
    let mut site = Site::of(&lab, ["bao"]);
    let staging = "kubectl --namespace staging";
    let await_pod = |pod| lab.until(&format!("{staging} wait --for condition=Ready pod/{pod}"));
    lab.run("ops", INSTALL_STAGING).success();
    lab.until(&format!(
        "{staging} exec openbao-0 -- sh -c 'bao operator init -tls-skip-verify >/tmp/keys'"
    ));
    await_pod("openbao-0");
    let id = "exec openbao-0 -- bao status -tls-skip-verify | grep 'Cluster ID'";
    lab.until(RESTORE_INTO_STAGING);
    // A process keeps the cluster ID that it has read first.
    let grow =
        format!("{staging} delete pod openbao-0 && {staging} scale sts/openbao --replicas 3");
    lab.run("ops", &grow).success();
    await_pod("openbao-2");
    assert_eq!(
        lab.run("ops", &format!("{staging} {id}")).success(),
        lab.kubectl(id)
    );

    let list = "kubectl get pods --all-namespaces --selector component=server --output 'jsonpath={..metadata.uid}'";
    let pods = || lab.run("ops", list).success();
    let before = pods();
    for job in [
        "restart bao",
        "replace bao openbao-2",
        "resize bao --voters 5",
    ] {
        let refused = lab.run("ops", &format!("{OTHER_CONTEXT} {}", one_command(job)));
        assert!(
            refused.code == Some(3) && refused.stdout.contains("a copy of the cluster"),
            "{refused:?}"
        );
    }
    assert_eq!(pods(), before);
    assert_eq!(site.json("plans")["items"].as_array().unwrap().len(), 0);
    site.assert_pods(3);
}

#[test]
fn plans_follow_a_scaling_by_helm() {
    let lab = Lab::start(&["pods-auto"]);
    let mut site = Site::of(&lab, ["bao"]);
    lab.confirm_context();
    lab.kubectl("cordon h1 h2 h3");
    let failed = lab.run("ops", &one_command("resize bao --voters 5"));
    assert!(failed.stdout.contains("were unschedulable"), "{failed:?}");
    assert_eq!(lab.field("sts/openbao", ".spec.replicas"), "3");
    lab.kubectl("uncordon h1 h2 h3");
    let id = site.json("plans")["items"][0]["id"].clone();
    lab.run("ops", &format!("{HELM_UPGRADE} --set server.ha.replicas=5"))
        .success();
    lab.ctl(&format!("plan show {id} --wait")).success();
    site.assert_pods(5);

    // Neither an old annotation nor a script that is pasted again may harm a voter.
    lab.kubectl("annotate sts/openbao quorate-former-replicas=3");
    let container = || lab.field("pod/openbao-3", ".status.containerStatuses[0].containerID");
    let before = container();
    site.paste(
        "ops",
        site.json(&format!("plan show {id}"))["steps"][2]["command"]
            .as_str()
            .unwrap(),
    );
    site.assert_pods(5);
    assert_eq!(container(), before);

    // The data of removed members is no longer needed.
    lab.run(
        "ops",
        &format!(
            "{HELM_UPGRADE} --set server.persistentVolumeClaimRetentionPolicy.whenScaled=Delete"
        ),
    )
    .success();
    let output = site.run("resize bao --voters 3");
    assert!(
        output.contains("makes Kubernetes delete the claims of openbao-4"),
        "{output}"
    );
    site.assert_pods(3);

    // Helm still has the former number.
    let id = site.json("plans")["items"][0]["id"].clone();
    let plan = site.json(&format!("plan show {id}"));
    let mut steps = plan["steps"].as_array().unwrap().iter();
    let scaling = steps.find(|step| step["text"] == "Scale openbao to 4");
    lab.run("ops", &format!("{HELM_UPGRADE} --force-conflicts"))
        .success();
    let refused = lab.run("ops", scaling.unwrap()["command"].as_str().unwrap());
    assert!(refused.stderr.contains("has grown since"), "{refused:?}");
    site.assert_pods(5);
}

#[test]
fn advice_repairs_a_wrong_image_and_a_lost_volume() {
    let lab = Lab::start(&["pods-shamir"]);
    let mut site = Site::of(&lab, ["bao"]);
    let set_image = |tag| {
        lab.run(
            "ops",
            &format!("{HELM_UPGRADE} --set server.image.tag={tag}"),
        )
        .success()
    };
    set_image("mistyped");
    let failed = lab.run("ops", &one_command("restart bao")).stdout;
    assert!(failed.contains("Correct the image"), "{failed}");
    let pods = site.paste("ops", &site.await_command("starts a pod by itself"));
    assert!(pods.contains("ImagePull"), "{pods}");
    set_image("bao");
    site.paste("ops", advice_after(&failed, "continue with: "));
    site.assert_pods(3);

    site.lose_volumes(&["openbao-0"]);
    site.paste(
        "ops",
        &(site
            .await_command("If its volume is lost")
            .replace('…', "drill")
            + " --yes"),
    );
    site.assert_pods(3);
}

/// Makes a free volume look as if `pod` had released it just now.
fn release_volume_of(lab: &Lab, pod: &str) -> String {
    let free = lab.field(
        "pv",
        r#".items[?(@.status.phase=="Available")].metadata.name"#,
    );
    let volume = free.split(' ').next().unwrap();
    lab.kubectl(&format!(
        r#"patch pv {volume} --patch '{{"spec":{{"claimRef":{{"namespace":"openbao","name":"data-{pod}","uid":"deleted"}}}}}}'"#
    ));
    lab.kubectl(&format!(
        "wait pv {volume} --for 'jsonpath={{.status.phase}}=Released'"
    ));
    volume.to_owned()
}

#[track_caller]
fn assert_refused(lab: &Lab, command: &str, cause: &str) {
    let ended = lab.run("ops", command);
    assert!(
        ended.code == Some(1) && ended.stderr.contains(cause),
        "{ended:?}"
    );
}

#[test]
fn advice_restores_the_quorum_without_a_recovery() {
    let lab = Lab::start(&["pods-shamir"]);
    let mut site = Site::of(&lab, ["bao"]);
    lab.confirm_context();
    let volume = |pod| lab.field(&format!("pvc/data-openbao-{pod}"), ".spec.volumeName");
    let outdated = release_volume_of(&lab, "openbao-1");
    let former = volume(1);
    site.lose_volumes(&["openbao-1"]);
    site.await_command("If its volume is lost");
    lab.kubectl("delete pod openbao-2");
    let start = site.await_command("If openbao-2 is missing");
    lab.kubectl("scale sts/openbao --replicas 2");
    assert_refused(&lab, &start, "openbao-2 must not run");
    lab.kubectl("scale sts/openbao --replicas 3");
    assert!(site.paste("ops", &start).contains("Created openbao-2"));
    site.await_command("If its volume is lost");
    lab.put("bao", "again", "written");

    lab.kubectl("delete pod openbao-2");
    let bind = site.await_command("a released volume of openbao-1");
    let empty = volume(1);
    let confirm = |volume: &str| format!("export QUORATE_VOLUME={volume}\n");
    for wrong in ["", &outdated, &release_volume_of(&lab, "openbao-0")] {
        assert_refused(&lab, &(confirm(wrong) + &bind), &confirm(&former));
    }
    assert_eq!(volume(1), empty);
    let confirmed = confirm(&former) + &bind;
    let patch = |volume: &str, spec: &str| {
        lab.kubectl(&format!(r#"patch pv {volume} --patch '{{"spec":{spec}}}'"#))
    };
    let erased = release_volume_of(&lab, "openbao-1");
    for volume in [&erased, &empty] {
        patch(volume, r#"{"persistentVolumeReclaimPolicy":"Delete"}"#);
    }
    assert_refused(&lab, &confirmed, "its reclaim policy is Delete");
    lab.kubectl(&format!("delete pv {erased}"));

    patch(&former, r#"{"capacity":{"storage":"1Mi"}}"#);
    assert_refused(&lab, &confirmed, "has got another volume");
    assert_eq!(
        lab.field(
            &format!("pv/{empty}"),
            ".spec.persistentVolumeReclaimPolicy"
        ),
        "Retain"
    );
    patch(&former, r#"{"capacity":{"storage":"20Gi"}}"#);
    site.paste("ops", &confirmed);
    site.assert_pods(3);
    assert_refused(&lab, &(confirm(&empty) + &bind), "has a member's data");
    assert_eq!(volume(1), former);

    // The empty first pod is never ready, so Kubernetes creates neither the second one nor its claim.
    site.lose_volumes(&["openbao-0", "openbao-1"]);
    assert!(site.paste("ops", &confirmed).contains("Created openbao-1"));
    site.await_command("If its volume is lost");
    lab.put("bao", "finally", "written");
}
