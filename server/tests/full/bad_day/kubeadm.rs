//! etcd under a real Kubernetes API server, as docs/backends/kubernetes.md describes it.

use std::{fs, sync::Arc, time::Duration};

use quorate_driver_api::{Driver, PollContext};
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::{Kind, Secret};
use quorate_test_base::wait;
use quorate_test_console::console::watching::{Console, act, connection, member};
use quorate_test_support::kubeadm::ControlPlane;
use serde_json::{Value, json};

use super::{first_is, text};
use crate::etcd::note;

/// The ID of the member with this peer address.
fn id_at(view: &Value, peer: &str) -> Option<String> {
    let found = view["members"]
        .as_array()?
        .iter()
        .find(|member| member["address"] == peer)?;
    found["id"].as_str().map(str::to_owned)
}

/// Waits until the API server has stored the object. An attempt that timed out may have stored it.
async fn create(plane: &ControlPlane, name: &str) {
    wait::for_some("the API server stores an object", 120, async || {
        matches!(plane.create_object(name).await, 201 | 409).then_some(())
    })
    .await;
}

fn driver(plane: &ControlPlane) -> Arc<dyn Driver> {
    let seeds = plane.machines[..2]
        .iter()
        .map(|machine| machine.client.clone());
    connect(ConnectionSettings {
        ca_pem: Some(plane.authority_pem().into_bytes().into()),
        client_pem: Some(Secret::new(plane.client_pem())),
        change_timeout: Duration::from_secs(20),
        ..connection(Kind::Etcd, seeds.collect())
    })
    .unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn api_server_works_after_its_member_is_replaced() {
    let mut plane = ControlPlane::start().await;
    plane.start_api_server(2);
    plane.wait_for_api_server().await;
    create(&plane, "earlier").await;

    let driver = driver(&plane);
    let lines = driver.diagnose(&PollContext::default()).await;
    assert!(lines.iter().all(|line| line.ok), "{lines:#?}");
    let access = lines.iter().find(|line| line.code == "client-certificate");
    let access = &access.unwrap().text;
    assert!(!access.contains("anyone"), "{access}");
    let console = Console::start_with(Kind::Etcd, driver, |settings| {
        let cluster = settings.clusters.last_mut().unwrap();
        cluster.join_allowed = vec!["https://127.0.0.0/8:2380".to_owned()];
    })
    .await;

    // Step 1. The API server stops working, as the preview warns.
    let peer = plane.machines[2].peer.clone();
    let view = console.view().await;
    let old = id_at(&view, &peer).unwrap();
    if view["leader"]["member"] == old.as_str() {
        console.done(&act("transfer", "cp1")).await;
    }
    let remove = act("remove", &old);
    let warning = note(&console.preview(&remove).await, "Clients that use only cp3");
    assert!(warning.contains("API server"), "{warning}");
    console.done(&remove).await;
    wait::for_some("the removed member exits", 60, async || {
        (!plane.machines[2].etcd.runs()).then_some(())
    })
    .await;
    assert_ne!(plane.create_object("meanwhile").await, 201);

    // Steps 2 to 5. Only the printed options change.
    let machine = &mut plane.machines[2];
    fs::rename(&machine.volume, machine.volume.with_extension("old")).unwrap();
    let add = json!({ "action": "add_learner", "address": peer });
    let preview = console.preview(&add).await;
    let advice = note(&preview, "Start the new member");
    assert!(advice.contains("Keep all other options"), "{advice}");
    console.done(&add).await;
    let command = note(&preview, "etcd --name ");
    let mut words = command.split(' ').skip(1).map(str::to_owned);
    while let Some(option) = words.next() {
        machine.manifest.insert(option, words.next().unwrap());
    }
    machine.start_etcd();

    // Step 6.
    let is_in_sync = |view: &Value| {
        id_at(view, &peer).is_some_and(|id| id != old && member(view, &id)["state"] == "in_step")
    };
    let view = console.wait_for_view("it is in sync", 60, is_in_sync).await;
    let new = id_at(&view, &peer).unwrap();
    console.done(&act("promote", &new)).await;

    plane.wait_until_ready(2).await;
    assert!(plane.machines[2].volume.join("member").is_dir());
    create(&plane, "afterwards").await;
    assert_eq!(plane.read_object("earlier").await, 200);
    let is_repaired = |view: &Value| view["quorum"]["tolerates"] == 1;
    console
        .wait_for_view("it tolerates a failure", 30, is_repaired)
        .await;
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn api_server_forgets_lost_objects_after_restart() {
    let mut plane = ControlPlane::start().await;
    plane.start_api_server(0);
    plane.wait_for_api_server().await;
    plane.save_snapshot();
    create(&plane, "lost").await;
    let console = Console::start(Kind::Etcd, driver(&plane)).await;
    plane.restore_snapshot();
    let view = console.wait_for_view("it went back", 60, first_is("data-went-back"));
    assert!(text(&view.await["issues"][0]["hint"]).contains("Kubernetes API servers"));
    assert!(plane.lists_object("lost").await);
    plane.start_api_server(0);
    plane.wait_for_api_server().await;
    assert!(!plane.lists_object("lost").await);
    console.running.stop().await;
}
