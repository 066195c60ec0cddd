//! A snapshot whose download is interrupted.

use std::{path::Path, sync::Arc};

use quorate_driver_api::Applied;
use quorate_drivers::connect;
use quorate_model::Action;
use quorate_test_support::{
    contract::checks::apply,
    holding_proxy,
    openbao::{Cluster, Shape, driving::connection},
};

#[tokio::test]
async fn accident_22_interrupted_snapshot_leaves_no_file() {
    let shape = Shape {
        voters: 1,
        learners: 0,
        ..Shape::default()
    };
    let mut cluster = Cluster::start(shape).await;
    // Much more data than the network buffers hold.
    cluster.fill(48, 700_000).await;
    let proxy = holding_proxy::Proxy::start(&cluster.node("n1").api).await;
    let mut connection = connection(&cluster);
    connection.api_address_pattern = Some(proxy.address.clone());
    connection.seeds = vec![proxy.address.clone()];
    let driver = connect(connection).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let whole = apply(&driver, Action::Snapshot, dir.path()).await;
    let Applied::Accepted(receipt) = whole else {
        panic!("{whole:?}")
    };
    assert!(receipt.snapshot.unwrap().bytes.unwrap() > 30_000_000);
    std::fs::remove_file(dir.path().join("taken.snap")).unwrap();

    proxy.hold_after(1_000_000);
    let pending = tokio::spawn({
        let driver = Arc::clone(&driver);
        let dir = dir.path().to_owned();
        async move { apply(&driver, Action::Snapshot, &dir).await }
    });
    proxy.is_holding().await;
    cluster.node_mut("n1").kill();
    proxy.release();
    let outcome = pending.await.unwrap();
    let Applied::Refused { text, .. } = outcome else {
        panic!("{outcome:?}")
    };
    assert!(text.contains("No snapshot was saved"), "{text}");
    assert_eq!(files(dir.path()), Vec::<String>::new());
}

fn files(dir: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(dir).unwrap();
    entries
        .map(|entry| entry.unwrap().file_name().to_string_lossy().into_owned())
        .collect()
}
