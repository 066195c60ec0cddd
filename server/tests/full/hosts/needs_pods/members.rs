//! Restarts and changes of members in a StatefulSet, each with one command.

use quorate_test_base::wait;

use super::pods::{HELM_UPGRADE, PODS, UNPROVEN_PODS, advice_after};
use crate::hosts::{
    lab::Lab,
    site::{Site, one_command},
};

fn upgrades_restarts_and_replaces(row: &str) {
    let lab = Lab::start(&[&format!("{row}@bao-2.6")]);
    let mut site = Site::of(&lab, ["bao"]);
    site.assert_refused("restart bao --version 2.7.2", "server.image.tag");
    site.run(&format!(
        "restart bao --version 2.7.2 --before '{HELM_UPGRADE} --set server.image.tag=bao'"
    ));
    let status = lab
        .run(
            "ops",
            &format!("lab-client status bao {}", PODS[..3].join(" ")),
        )
        .success();
    assert_eq!(status.matches(r#""version": "2.7.2""#).count(), 3);

    let pods = || lab.field("pods", ".items[*].metadata.uid");
    let before = pods();
    let output = site.run_documented("new settings");
    assert!(
        output.contains("Context of kubectl: kubernetes-admin@lab"),
        "{output}"
    );
    assert!(pods().split(' ').all(|pod| !before.contains(pod)));
    eprintln!("Longest pause of writes: {:?}", site.stop_writers());
    site.start_writers();

    site.lose_volumes(&["openbao-1"]);
    site.run_documented("lost volume");
    site.assert_pods(3);
    site.assert_pods_return(3);
}

#[test]
fn shamir_pods_are_upgraded_restarted_and_replaced() {
    upgrades_restarts_and_replaces("pods-shamir");
}

#[test]
fn automatic_pods_are_upgraded_restarted_and_replaced() {
    upgrades_restarts_and_replaces("pods-auto");
}

/// Puts a kubectl first in the path that freezes Quorate until a deleted pod is unsealed again.
/// With `HIDE_INDEX`, no pod shows the index of its log.
const HIDE_RESTARTS: &str = r#"mkdir -p bin; cat >bin/kubectl <<'END'
#!/bin/sh
case "$*" in *print_last_index) [ -z "$HIDE_INDEX" ] || exit 1 ;; esac
pod=$(echo "$*" | sed -n 's/.* delete pod \(openbao-[0-9]\) .*/\1/p')
[ -n "$pod" ] || exec /usr/local/bin/kubectl "$@"
sudo systemctl kill --signal STOP quorate
kubectl --namespace openbao delete "pod/$pod"
until bao status -address "https://$pod.openbao-internal.openbao.svc.cluster.local:8200"; do sleep 1; done >/dev/null 2>&1
sudo systemctl kill --signal CONT quorate
END
chmod +x bin/kubectl; PATH=~/bin:$PATH"#;

/// By default, OpenBao reports no start time, and such a pod is away for only about a second.
#[test]
fn unobserved_restart_counts_only_for_proven_pods() {
    let lab = Lab::start(&["pods-auto"]);
    let mut site = Site::of(&lab, ["bao"]);
    lab.confirm_context();
    let pods = || lab.field("pods", ".items[*].metadata.uid");
    let before = pods();
    let restart = format!("{HIDE_RESTARTS}; {}", one_command("restart bao"));
    lab.run("ops", &restart).success();
    assert!(pods().split(' ').all(|pod| !before.contains(pod)));
    let reports = || {
        let all = lab.ctl("maintenance list --all --json").success();
        all.matches(r#""report""#).count()
    };
    let reported = reports();
    assert!(reported > 0);
    site.assert_pods(3);

    let mut runner = lab.spawn("ops", &format!("export HIDE_INDEX=yes; {restart}"));
    runner.wait_for(UNPROVEN_PODS);
    let advice = "if Quorate has missed it, run: ";
    runner.wait_for(advice);
    assert_eq!(reports(), reported);
    let output = runner.output();
    drop(runner);
    let (before_advice, _) = output.split_once(advice).unwrap();
    assert!(before_advice.contains("Check the context"), "{output}");
    let confirm = advice_after(&output, advice);
    site.paste("ops", confirm);
    let id = site.json("plans")["items"][0]["id"].clone();
    let step: usize = confirm.rsplit(' ').next().unwrap().parse().unwrap();
    wait::blocking_until(confirm, wait::seconds(120).every_ms(1_000), || {
        site.json(&format!("plan show {id}"))["steps"][step - 1]["state"] == "done"
    });
}

/// Returns all output.
fn grows_shrinks_and_grows(row: &str) -> String {
    let lab = Lab::start(&[row]);
    let mut site = Site::of(&lab, ["bao"]);
    let mut output = site.run_documented("tolerate two failures");
    assert!(
        output.contains("Helm manages") && output.contains("server.ha.replicas to 5"),
        "{output}"
    );
    lab.run("ops", &format!("{HELM_UPGRADE} --set server.ha.replicas=5"))
        .success();
    site.assert_pods(5);

    let claims = lab.field("pvc", ".items[*].metadata.uid");
    lab.run("ops", "lab-client elect openbao-4").success();
    site.assert_pods(5);
    site.stop_writers();
    site.start_writers();
    site.assert_refused(
        "resize bao --voters 3 --remove openbao-1",
        "openbao-0 to openbao-2",
    );
    output += &site.run("resize bao --voters 3");
    assert!(
        output.contains("Move leadership away from openbao-4"),
        "{output}"
    );
    site.assert_pods(3);

    output += &site.run_documented("tolerate two failures");
    eprintln!("Longest pause of writes: {:?}", site.stop_writers());
    site.start_writers();
    assert_eq!(lab.field("pvc", ".items[*].metadata.uid"), claims);
    lab.kubectl("exec openbao-4 -- sh -c 'ls /openbao/data/.quorate/*/former/vault.db'");
    site.assert_pods_return(5);
    output
}

#[test]
fn shamir_pods_grow_shrink_and_grow() {
    grows_shrinks_and_grows("pods-shamir");
}

#[test]
fn automatic_pods_grow_shrink_and_grow() {
    let output = grows_shrinks_and_grows("pods-auto");
    assert!(!output.contains("is sealed; waiting"), "{output}");
}

#[test]
fn vault_replaces_a_crashing_pod() {
    let lab = Lab::start(&["pods-vault"]);
    let mut site = Site::of(&lab, ["vault"]);
    site.assert_ready_after_inspection("vault", &["restart", "replace"]);
    let damage = "cd /openbao/data; rm vault.db; echo damaged >vault.db; (sleep 1; killall vault) >/dev/null 2>&1 &";
    lab.kubectl(&format!("exec openbao-1 -- sh -c '{damage}'"));
    lab.until("kubectl --namespace openbao get pod openbao-1 | grep CrashLoopBackOff");
    site.await_loss(1);
    let output = site.run("replace vault openbao-1");
    assert!(!output.contains(UNPROVEN_PODS), "{output}");
    assert_eq!(
        lab.kubectl("exec openbao-1 -- sh -c 'cat /openbao/data/.quorate/*/former/vault.db'"),
        "damaged\n"
    );
    site.assert_pods_return(3);
}
