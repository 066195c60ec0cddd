//! Lost volumes and restored snapshots in a StatefulSet.

use super::pods::{HELM_UPGRADE, PODS, UNPROVEN_PODS, advice_after};
use crate::hosts::{
    lab::Lab,
    site::{Site, one_command},
};

fn restores_and_recovers_from_each_pod(row: &str) {
    let lab = Lab::start(&[row]);
    let mut site = Site::of(&lab, ["bao"]);
    lab.confirm_context();
    site.losing_writes(|site| {
        site.take_snapshots();
        site.run("recover bao --from-snapshot latest");
    });
    site.assert_pods(3);
    for survivor in &PODS[..3] {
        let pod = || lab.field(&format!("pod/{survivor}"), ".metadata.uid");
        let before = pod();
        site.losing_writes(|site| {
            let mut lost = PODS[..3].to_vec();
            lost.retain(|pod| pod != survivor);
            site.lose_volumes(&lost);
            let output = site.run_documented("two volumes lost");
            assert!(output.contains(UNPROVEN_PODS), "{output}");
        });
        site.assert_pods(3);
        assert_eq!(pod(), before, "the survivor was deleted");
    }
    assert_eq!(lab.field("sts/openbao", ".metadata.generation"), "1");
    site.assert_pods_return(3);
    assert_eq!(lab.get("bao", "late"), None);
    lab.kubectl(
        "exec openbao-2 -- sh -c 'ls /openbao/data/.quorate/recovered-*/former/raft/raft.db'",
    );
}

#[test]
fn shamir_cluster_recovers_from_each_pod() {
    restores_and_recovers_from_each_pod("pods-shamir");
}

#[test]
fn automatic_cluster_recovers_from_each_pod() {
    restores_and_recovers_from_each_pod("pods-auto");
}

#[test]
fn pasted_recoveries_create_the_survivor_and_can_be_undone() {
    let lab = Lab::start(&["pods-shamir"]);
    let mut site = Site::of(&lab, ["bao"]);
    lab.confirm_context();
    site.losing_writes(|site| {
        site.lose_volumes(&PODS[..2]);
        lab.kubectl("delete pod openbao-2");
        site.await_view("bao", |view| view["quorum"]["answering"] == 0);
        site.run_by_pasting("recover bao --from openbao-2");
        let offer = site.json("plans")["items"][0]["next_steps"][0]["command"].clone();
        assert!(
            offer
                .as_str()
                .unwrap()
                .contains("resize bao --voters 3 --run"),
            "{offer}"
        );
        site.run_by_pasting("resize bao --voters 3");
    });
    site.assert_pods(3);

    // The others were only scaled away, so this recovery is a mistake.
    site.losing_writes(|site| {
        lab.kubectl("scale sts/openbao --replicas 1");
        // A pod that is stopping has lost its name, but can still vote.
        lab.kubectl("wait --for delete pod/openbao-1 --timeout 3m");
        site.await_view("bao", |view| {
            view["quorum"]["answering"] == 1 && view["leader"]["status"] != "agreed"
        });
        site.run_by_pasting("recover bao");
        lab.put("bao", "late", "written");
        let id = &site.json("plans")["items"][0]["id"];
        site.run(&format!(
            "recover bao --undo {id} --with openbao-1 openbao-2"
        ));
    });
    assert_eq!(lab.get("bao", "late"), None);
    site.assert_pods_return(3);
}

#[test]
fn interrupted_rebuild_returns_to_its_replicas() {
    let lab = Lab::start(&["pods-auto"]);
    let mut site = Site::of(&lab, ["bao"]);
    lab.confirm_context();
    let rebuild = "recover bao --from-snapshot latest";
    let replicas = || lab.field("sts/openbao", ".spec.replicas");
    let interrupt_at = |count: &str| {
        let mut runner = lab.spawn("ops", &one_command(rebuild));
        while replicas() != count {
            assert!(!runner.has_ended());
        }
        runner.kill();
        runner.output()
    };
    site.losing_writes(|site| {
        site.take_snapshots();
        site.lose_volumes(&PODS[..3]);
        let retention =
            format!("{HELM_UPGRADE} --set server.persistentVolumeClaimRetentionPolicy.whenScaled");
        lab.run("ops", &format!("{retention}=Delete")).success();
        site.assert_refused(rebuild, "whenScaled to Retain");
        lab.run("ops", &format!("{retention}=Retain")).success();

        interrupt_at("1");
        let id = site.json("plans")["items"][0]["id"].clone();
        let cancelled = site.json(&format!("plan cancel {id}"));
        for step in cancelled["next_steps"].as_array().unwrap() {
            if step["text"].as_str().unwrap().contains("with your kubectl") {
                site.paste("ops", step["command"].as_str().unwrap());
            }
        }
        assert_eq!(replicas(), "3");

        let output = interrupt_at("0");
        site.paste("ops", advice_after(&output, "continue with: "));
    });
    site.assert_pods_return(3);
    assert_eq!(lab.get("bao", "late"), None);
    assert!(
        !lab.field("sts/openbao", ".metadata.managedFields[*].manager")
            .contains("quorate")
    );
    assert_eq!(
        lab.kubectl("exec openbao-0 -- sh -c 'ls -a /openbao/data | grep snap || true'"),
        ""
    );
}

#[test]
fn pods_of_a_lost_zone_cannot_return_with_their_data() {
    let lab = Lab::start(&["pods-auto"]);
    let mut site = Site::of(&lab, ["bao"]);
    lab.confirm_context();
    // Where the lines of a real database end is random.
    let functions = include_str!("../../../../deployments/src/statefulset/pod.sh");
    lab.kubectl(&format!(
        "exec --stdin openbao-2 -- sh <<'END'\n{functions}\nprintf 'x\\0core/keyring' >/tmp/db; DATA_DIR=/tmp DATABASE=db has_keyring\nEND"
    ));

    site.losing_writes(|site| {
        lab.kubectl("taint nodes --all zone=lost:NoSchedule");
        lab.kubectl("delete pod openbao-0 openbao-1");
        site.await_view("bao", |view| {
            view["quorum"]["answering"] == 1 && view["leader"]["status"] != "agreed"
        });
        let stopped = lab
            .run(
                "ops",
                &one_command("recover bao --gone openbao-0 openbao-1"),
            )
            .stdout;
        site.paste("ops", advice_after(&stopped, "lost for good, delete it: "));
        lab.kubectl("taint nodes --all zone-");
        site.paste("ops", advice_after(&stopped, "continue with: "));
    });
    site.assert_pods_return(3);
}
