//! Injects random faults into real clusters. Every 100 ms the test compares Quorate's claims with the actual
//! state, and it tries changes that would stop the cluster. `cargo xtask truth` runs it for longer.
//!
//! The actual state is derived from the injected faults, never from Quorate.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

#[path = "truth/certificates.rs"]
mod certificates;
#[path = "truth/claim_checker.rs"]
mod claim_checker;
#[allow(dead_code)]
#[path = "accidents/console.rs"]
mod console;
#[path = "truth/disks.rs"]
mod disks;
#[path = "truth/dragonboat.rs"]
mod dragonboat;
#[path = "truth/etcd.rs"]
mod etcd;
#[path = "../drivers/tests/etcd_cluster/mod.rs"]
mod etcd_cluster;
#[path = "../drivers/tests/built/go_program.rs"]
mod go_program;
#[path = "truth/hashicorp_raft.rs"]
mod hashicorp_raft;
#[allow(dead_code)]
#[path = "../drivers/tests/hashicorp_raft/nodes.rs"]
mod hashicorp_raft_nodes;
#[path = "../drivers/tests/settings/load_balancer.rs"]
mod load_balancer;
#[path = "truth/openbao.rs"]
mod openbao;
#[path = "../drivers/tests/openbao_cluster/mod.rs"]
mod openbao_cluster;
#[path = "truth/openraft.rs"]
mod openraft;
#[path = "truth/raftadmin.rs"]
mod raftadmin;
#[allow(dead_code)]
#[path = "../drivers/tests/raftadmin/nodes.rs"]
mod raftadmin_nodes;
#[path = "truth/round.rs"]
mod round;
#[path = "truth/subject.rs"]
mod subject;
mod support;

use tokio::sync::Semaphore;

const LIBRARY_SETTINGS: [&str; 2] = ["defaults", "load-balancer"];

/// A small machine can run two clusters at a time.
static SLOTS: Semaphore = Semaphore::const_new(2);

#[tokio::test(flavor = "multi_thread")]
async fn truth_of_openbao() {
    let _slot = SLOTS.acquire().await.unwrap();
    let setting = round::setting(&openbao::SETTINGS);
    if let Some(subject) = openbao::start(setting).await {
        round::run(subject, setting).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn truth_of_etcd() {
    let _slot = SLOTS.acquire().await.unwrap();
    let setting = round::setting(&etcd::SETTINGS);
    if let Some(subject) = etcd::start(setting).await {
        round::run(subject, setting).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn truth_of_hashicorp_raft() {
    let _slot = SLOTS.acquire().await.unwrap();
    let setting = round::setting(&LIBRARY_SETTINGS);
    round::run(hashicorp_raft::start().await, setting).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn truth_of_openraft() {
    let _slot = SLOTS.acquire().await.unwrap();
    let setting = round::setting(&LIBRARY_SETTINGS);
    round::run(openraft::start().await, setting).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn truth_of_raftadmin() {
    if round::is_slow() {
        let _slot = SLOTS.acquire().await.unwrap();
        round::run(raftadmin::start().await, round::setting(&LIBRARY_SETTINGS)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn truth_of_dragonboat() {
    if round::is_slow() {
        let _slot = SLOTS.acquire().await.unwrap();
        round::run(dragonboat::start(), round::setting(&LIBRARY_SETTINGS)).await;
    }
}
