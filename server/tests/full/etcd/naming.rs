//! Every member name that Quorate shows is accepted wherever a member can be entered. On etcd, names differ
//! from ids.

use quorate_model::AccessRole;
use quorate_test_console::console::watching::{act, member};
use quorate_test_support::etcd::{self, Cluster, Shape};
use serde_json::{Value, json};

use crate::{
    etcd::{console, leader},
    moved_voter::ctl,
};

/// The id of the member with this name.
fn id(view: &Value, name: &str) -> String {
    let found = view["members"]
        .as_array()
        .unwrap()
        .iter()
        .find(|member| member["name"] == name)
        .unwrap();
    found["id"].as_str().unwrap().to_owned()
}

async fn followers(cluster: &Cluster) -> [String; 2] {
    let leader = leader(cluster).await;
    let names = ["n1", "n2", "n3"].map(str::to_owned);
    let others: Vec<String> = names.into_iter().filter(|name| *name != leader).collect();
    others.try_into().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn c3_names_shown_are_accepted_everywhere() {
    let cluster = etcd::start(Shape::default()).await;
    let console = console(&cluster).await;
    let [one, other] = followers(&cluster).await;
    let view = console.view().await;
    let one_id = id(&view, &one);
    let other_id = id(&view, &other);
    assert_ne!(one_id, one);

    // A maintenance, and the page of its member.
    let start = ["maintenance", "start", "real", &one, "--reason", "new disk"];
    let (code, printed) = ctl(&console, &[&start[..], &["--force"]].concat()).await;
    assert_eq!(code, 0, "{printed}");
    assert!(member(&console.view().await, &one_id)["maintenance"].is_string());
    let (code, printed) = ctl(&console, &["maintenance", "end", "real", &one, "--force"]).await;
    assert_eq!(code, 0, "{printed}");
    let session = console.running.session(AccessRole::Admin).await;
    let page = console.running.get(&format!("/clusters/real?member={one}"));
    let page = page.header("cookie", &session).send().await.unwrap();
    let page = page.text().await.unwrap();
    assert!(page.contains("member-title"), "the member is not shown");
    assert!(
        console.view().await["members"]
            .to_string()
            .contains(&one_id)
    );
    assert!(member(&console.view().await, &one_id)["maintenance"].is_null());

    // Changes: a preview and its fingerprint, a revision, the command line.
    let transfer = act("transfer", &one);
    let fingerprint = console.preview(&transfer).await["fingerprint"].clone();
    let (status, accepted) = console
        .submit_on(&transfer, "fingerprint", &fingerprint)
        .await;
    assert_eq!(status, 202, "{accepted}");
    let change = console.end(accepted["id"].as_str().unwrap()).await;
    assert_eq!(change["state"], "succeeded", "{change}");
    assert_eq!(change["action"]["member"], json!(one_id));
    console.done(&act("transfer", &other)).await;
    let line = [
        "defragment",
        "real",
        &one,
        "--reason",
        "x",
        "--yes",
        "--wait",
    ];
    assert_eq!(ctl(&console, &line).await.0, 0);
    let line = ["remove", "real", &one, "--reason", "x", "--yes", "--wait"];
    let (code, output) = ctl(&console, &line).await;
    assert_eq!(code, 0, "{output}");
    let listed = cluster.members(&other).await;
    assert!(
        listed.iter().all(|member| member.id != one_id),
        "{listed:?}"
    );
    assert!(
        listed.iter().any(|member| member.id == other_id),
        "{listed:?}"
    );
    let (code, output) = ctl(&console, &line).await;
    assert_eq!(code, 1, "{output}");
    assert!(
        output.contains(&format!("no member named {one}")),
        "{output}"
    );
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn c3_ambiguous_name_lists_candidates_with_addresses() {
    let shape = Shape {
        has_peer_proxies: false,
        by_default: true,
        ..Shape::default()
    };
    let cluster = etcd::start(shape).await;
    let console = console(&cluster).await;
    // Members with the same name are shown by their ids.
    let line = ["remove", "real", "default", "--reason", "x", "--yes"];
    let (code, output) = ctl(&console, &line).await;
    assert_eq!(code, 1, "{output}");
    let view = console.view().await;
    for member in view["members"].as_array().unwrap() {
        let [id, address] = ["id", "address"].map(|field| member[field].as_str().unwrap());
        assert!(output.contains(&format!("{id} at {address}")), "{output}");
    }
    assert_eq!(cluster.members("n1").await.len(), 3);
    console.running.stop().await;
}
