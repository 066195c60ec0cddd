//! The contract on the other versions of etcd.

use quorate_test_support::etcd::Version;

use super::contract::check_real_cluster;

#[tokio::test]
async fn real_etcd_3_4_keeps_contract() {
    check_real_cluster(Version::V3_4).await;
}

#[tokio::test]
async fn real_etcd_3_5_keeps_contract() {
    check_real_cluster(Version::V3_5).await;
}

#[tokio::test]
async fn real_etcd_3_7_keeps_contract() {
    check_real_cluster(Version::V3_7).await;
}
