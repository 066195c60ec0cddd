//! What an instance does not do without the lock, and what a standby needs to take over.

use std::{fs, time::Duration};

use quorate_test_base::{
    process::{self, Process},
    trial::{self, AUDIT_MIGRATION, STORE_MIGRATION},
    wait,
};
use quorate_test_console::program::Program;
use quorate_test_support::etcd::ListedEtcdMember;
use serde_json::json;

use super::{
    SIMULATED, TIMEOUT,
    pair::{CONFIGURATION, Instance, KEY, Pair, QUORATE},
    sleep_ms,
    work::Workload,
};

/// After it has logged "sending", the driver watches the learner's traffic for at least 100 ms before it sends
/// the promotion. Only the check of the lease can stop an instance that is frozen there.
#[tokio::test(flavor = "multi_thread")]
async fn instance_frozen_after_its_intent_sends_nothing() {
    let mut workload = Workload::start().await;
    let pair = Pair::start(&workload.configuration()).await;
    // On a busy machine, the freeze can come too late.
    for name in ["n4", "n5", "n6"] {
        workload.cluster.accepts_changes().await;
        let learner = workload.cluster.add_learner(name).await;
        let before = workload.count().await["promote"];
        let active = pair.active().await;
        freeze_during_promotion(&pair, active, &learner).await;
        pair.wait_until_ready(1 - active).await;
        let sent_before_freeze = workload.count().await["promote"];

        pair.instances[active].process.thaw();
        pair.wait_until_standby(active).await;
        assert_eq!(workload.count().await["promote"], sent_before_freeze);
        if sent_before_freeze == before {
            let members = workload.cluster.members("n1").await;
            assert!(
                members.contains(&ListedEtcdMember {
                    id: learner,
                    name: name.to_owned(),
                    is_learner: true
                }),
                "{members:?}"
            );
            let changes = pair.api(1 - active).items("/changes").await;
            assert!(changes[0]["intent_seq"].is_u64(), "{changes:#?}");
            assert_ne!(changes[0]["state"], "succeeded");
            return;
        }
    }
    panic!("every promotion was sent before the freeze");
}

async fn freeze_during_promotion(pair: &Pair, at: usize, learner: &str) {
    let api = pair.api(at);
    let process = &pair.instances[at].process;
    let sendings = || process.log().matches("sending intent=").count();
    let before = sendings();
    let submitting = async {
        let change = json!({ "action": "promote", "member": learner });
        let key = format!("promote-{learner}");
        let submit = async || api.submit(&key, change.clone()).await;
        wait::for_some("the promotion is accepted", TIMEOUT, submit).await;
        tokio::time::sleep(Duration::from_secs(TIMEOUT)).await;
    };
    let sending = async {
        while sendings() == before {
            sleep_ms(2).await;
        }
    };
    tokio::select! {
        () = submitting => panic!("the promotion never reached the driver"),
        () = sending => process.freeze(),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn standby_takes_over_only_with_the_signing_key() {
    let mut pair = Pair::start_first(SIMULATED).await;
    pair.instances[0].process.stop().await;
    pair.instances[1].start();
    let standby = &pair.instances[1];
    let api = pair.api(1);
    let refuses = async |why: &str| {
        standby.wait_for_log(why).await;
        assert_eq!(api.probe("/readyz").await.1["code"], "standby");
        let (_, metrics) = api.probe("/metrics").await;
        assert!(
            metrics
                .as_str()
                .unwrap()
                .contains("quorate_can_be_active 0")
        );
    };
    refuses("audit.key is missing").await;
    standby
        .wait_for_log("Copy audit.key from the other instance")
        .await;

    let other_installation = Program::start(SIMULATED, &[]).await;
    let copy = async || fs::copy(other_installation.path(KEY), standby.path(KEY)).ok();
    wait::for_some("the other installation has a key", TIMEOUT, copy).await;
    refuses("signed with another key").await;
    assert!(!standby.relay.has_written());

    pair.copy_key();
    pair.wait_until_ready(1).await;
    standby.verify_audit_log().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn standby_with_a_retired_key_reports_that() {
    let pair = Pair::start(SIMULATED).await;
    let active = &pair.instances[0];
    let standby = &pair.instances[1];
    let listed = active.run(&["audit", "key", "list"]).await;
    let old = listed
        .split_whitespace()
        .find(|word| word.contains('+'))
        .unwrap();
    let old: Vec<&str> = old.splitn(3, '+').take(2).collect();
    active.run(&["audit", "key", "add"]).await;
    active
        .run(&["audit", "key", "retire", &old.join("+")])
        .await;
    standby.wait_for_log("signed with another key").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn standby_reloads_and_writes_nothing() {
    let mut pair = Pair::start(SIMULATED).await;
    let standby = &pair.instances[1];
    let api = pair.api(1);
    assert_eq!(api.probe("/healthz").await.0, 200);
    let (status, refusal) = api.post_once("/policies/pause", &json!({})).await;
    assert_eq!((status, &refusal["code"]), (503, &json!("standby")));

    let file = standby.path(CONFIGURATION);
    let green = SIMULATED.replace("blue", "green");
    fs::write(&file, fs::read_to_string(&file).unwrap() + green.as_str()).unwrap();
    let output = standby.run(&["reload"]).await;
    assert!(output.contains("Added cluster green"), "{output}");
    // It tries to take the lock several times meanwhile.
    sleep_ms(2_000).await;
    assert!(!standby.relay.has_written());

    pair.instances[0].process.stop().await;
    pair.wait_until_ready(1).await;
    assert_eq!(api.get_once("/clusters/green").await.0, 200);
    assert!(pair.instances[1].relay.has_written());
}

/// `serve` has ended or is about to, and `check` gives the same reason.
async fn assert_refuses_newer_data(instance: &mut Instance) {
    let has_ended = async || !instance.process.runs();
    wait::until("the instance ends", TIMEOUT, has_ended).await;
    let mut check = process::command(QUORATE);
    check.args(["check", "--config"]);
    check.arg(instance.path(CONFIGURATION));
    let (has_passed, checked) = process::run(check).await;
    assert!(!has_passed, "{checked}");
    for printed in [instance.process.log(), checked] {
        assert!(printed.contains("a newer version of Quorate"), "{printed}");
        assert!(printed.contains("Install the newer version"), "{printed}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn newer_standby_converts_only_when_it_takes_over() {
    let mut pair = Pair::start_first(SIMULATED).await;
    pair.copy_key();
    let folder = tempfile::tempdir().unwrap();
    let later = trial::later_version(QUORATE, folder.path(), STORE_MIGRATION, AUDIT_MIGRATION);
    pair.instances[1].process = Process::new(&later, folder.path().join("log"));
    pair.instances[1].start();
    pair.instances[1]
        .wait_for_log("another instance is active")
        .await;
    assert!(!pair.instances[1].relay.has_written());
    assert_eq!(pair.api(0).get_once("/clusters/blue").await.0, 200);

    pair.instances[0].process.stop().await;
    pair.wait_until_ready(1).await;
    assert_eq!(pair.api(1).get_once("/clusters/blue").await.0, 200);
    pair.instances[0].start();
    assert_refuses_newer_data(&mut pair.instances[0]).await;
    pair.wait_until_ready(1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn waiting_standby_ends_when_the_data_is_converted() {
    let mut pair = Pair::start(SIMULATED).await;
    let convert = "INSERT INTO applied_migrations VALUES ('audit log', 99, '', '99.0.0')";
    pair.postgres.sql(&pair.database, convert);
    assert_refuses_newer_data(&mut pair.instances[1]).await;
    assert!(pair.instances[1].process.log().contains("99.0.0"));
    assert!(!pair.instances[1].relay.has_written());
}

#[tokio::test(flavor = "multi_thread")]
async fn standby_refuses_a_newer_document_at_its_takeover() {
    let mut pair = Pair::start(SIMULATED).await;
    let save = r#"UPDATE tokens SET grants = '{"version":99,"data":[]}'"#;
    pair.postgres.sql(&pair.database, save);
    pair.instances[0].process.stop().await;
    assert_refuses_newer_data(&mut pair.instances[1]).await;
}
