//! The fixtures of all Rust tests: real clusters, stand-ins and faults. A fixture
//! downloads and builds nothing, and panics if something is missing. It contains no test cases.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

pub mod certificates;
pub mod consul;
pub mod contract;
pub mod dns;
pub mod dragonboat;
pub mod etcd;
pub mod fake_clock;
pub mod hashicorp_raft;
pub mod holding_proxy;
pub mod kubeadm;
pub mod link;
pub mod load_balancer;
pub mod lossy_proxy;
pub mod openbao;
pub mod openraft;
pub mod openziti;
pub mod own_network;
pub mod raftadmin;
pub mod relay;

use std::env;

use sha2::{Digest as _, Sha256};

/// The seed of a random test: `QUORATE_TEST_SEED`, or else a fixed one. That follows from the name of the test, so
/// that similar tests try different cases.
pub fn seed() -> u64 {
    let seed = match env::var("QUORATE_TEST_SEED") {
        Ok(text) => text.parse().expect("QUORATE_TEST_SEED must be a number"),
        Err(_) => {
            let hash = Sha256::digest(env::var("NEXTEST_TEST_NAME").unwrap_or_default());
            u64::from_be_bytes(*hash.first_chunk().unwrap())
        }
    };
    eprintln!("To repeat this test, set QUORATE_TEST_SEED={seed}");
    seed
}

/// The start of every HTTP client in tests. It ignores the machine's proxy.
pub fn http_client() -> reqwest::ClientBuilder {
    // Fails only if the provider is installed already.
    let _ = rustls::crypto::ring::default_provider().install_default();
    reqwest::Client::builder().no_proxy()
}
