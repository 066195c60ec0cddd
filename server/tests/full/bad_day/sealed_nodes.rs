//! A sealed node reports neither its ID nor whether it has data.

use quorate_model::Kind;
use quorate_test_console::{console::watching::member, program::Program};
use quorate_test_support::openbao::Cluster;
use serde_json::Value;

use super::{codes, first_is, is_ok, text, usual_shape};
use crate::advice::openbao::configured;

/// Three voters, and Quorate with n1 as its only seed.
async fn healthy() -> (Cluster, Program) {
    let cluster = Cluster::start(usual_shape(Kind::Openbao)).await;
    let program = Program::start(&configured(&cluster), &[("token", &cluster.operator)]).await;
    program.wait_for_view("bao", "ok", is_ok).await;
    (cluster, program)
}

#[tokio::test(flavor = "multi_thread")]
async fn power_cut_keeps_addresses_of_sealed_nodes() {
    let (mut cluster, mut program) = healthy().await;
    program.stop().await;
    for id in ["n1", "n2", "n3"] {
        cluster.node_mut(id).kill();
    }
    for id in ["n1", "n2", "n3"] {
        cluster.node_mut(id).start();
    }
    program.configure(&configured(&cluster)).await;
    for (sealed, next) in [("n1, n2 and n3", "n1"), ("n2 and n3", "n2")] {
        let start = format!("No quorum: {sealed} are sealed.");
        let names_them = |view: &Value| {
            let sentence = view["issues"][0]["text"].as_str();
            sentence.is_some_and(|sentence| sentence.starts_with(&start))
        };
        let view = program.wait_for_view("bao", &start, names_them).await;
        assert!(text(&view["issues"][0]["hint"]).starts_with("Unseal n"));
        cluster.unseal(next).await;
    }
    let is_led = |view: &Value| {
        view["leader"]["status"] == "agreed" && codes(view).contains(&"member-sealed")
    };
    let view = program
        .wait_for_view("bao", "only n3 is sealed", is_led)
        .await;
    assert_eq!(member(&view, "n3")["state"], "sealed");
    cluster.unseal("n3").await;
    program.wait_for_view("bao", "ok again", is_ok).await;
}

/// After n2 and n3 were killed, and n1 was recovered alone.
async fn recovered() -> (Cluster, Program) {
    let (mut cluster, program) = healthy().await;
    for id in ["n2", "n3"] {
        cluster.node_mut(id).kill();
    }
    cluster.recover_alone("n1").await;
    program.wait_for_view("bao", "n1 alone", is_alone).await;
    (cluster, program)
}

fn is_alone(view: &Value) -> bool {
    view["quorum"]["voters"] == 1 && first_is("tolerance-none")(view)
}

#[tokio::test(flavor = "multi_thread")]
async fn emptied_former_voter_joins_and_is_unsealed() {
    let (mut cluster, mut program) = recovered().await;
    // With `retry_join`, the node reports only for a moment that it is empty.
    program.stop().await;
    let former = cluster.node_mut("n2");
    former.delete_data();
    former.start();
    let is_sealed = async |cluster: &Cluster| cluster.health("n2").await == Some(503);
    cluster.until("n2 waits for its keys", 60, is_sealed).await;
    program.configure(&configured(&cluster)).await;

    let view = program.wait_for_view("bao", "n2 runs", first_is("former-voter-running"));
    let issue = &view.await["issues"][0];
    assert!(text(&issue["text"]).starts_with("Former voter n2 is sealed"));
    assert!(text(&issue["hint"]).ends_with("If it was emptied and has joined, unseal it."));
    cluster.unseal("n2").await;
    let has_joined = |view: &Value| {
        member(view, "n2").is_object() && !codes(view).contains(&"former-voter-running")
    };
    program
        .wait_for_view("bao", "n2 is a member", has_joined)
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unsealed_former_voter_with_data_is_stopped() {
    let (mut cluster, program) = recovered().await;
    cluster.start_unsealed("n2").await;
    let is_certain = |view: &Value| {
        let hint = view["issues"][0]["hint"].as_str();
        hint.is_some_and(|hint| hint.starts_with("Stop n2 now."))
    };
    let view = program
        .wait_for_view("bao", "n2 has data", is_certain)
        .await;
    assert_eq!(view["issues"][0]["code"], "former-voter-running");
    cluster.node_mut("n2").stop().await;
    program
        .wait_for_view("bao", "n1 alone again", is_alone)
        .await;
}
