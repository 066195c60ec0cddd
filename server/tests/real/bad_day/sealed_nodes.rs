//! A sealed node reports neither its ID nor whether it has data.

use quorate_domain::cluster::Kind;
use quorate_test_support::{console::watching::member, openbao::Cluster};
use serde_json::Value;

use super::{codes, is_ok, text, usual_shape};
use crate::{advice::openbao::configured, program::Program};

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
            let sentence = view["findings"][0]["text"].as_str();
            sentence.is_some_and(|it| it.starts_with(&start))
        };
        let view = program.wait_for_view("bao", &start, names_them).await;
        assert!(text(&view["findings"][0]["hint"]).starts_with("Unseal n"));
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
