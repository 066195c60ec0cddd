//! Injects random faults into real clusters. Every 100 ms a round compares Quorate's claims with the actual
//! state, and it tries changes that would stop the cluster.
//!
//! The actual state is derived from the injected faults, never from Quorate.

mod certificates;
mod claim_checker;
mod disks;
mod dragonboat;
mod etcd;
mod hashicorp_raft;
mod openbao;
mod openraft;
mod options;
mod raftadmin;
mod round;
mod subject;

/// The tests `NAME`, a short round, and `NAME::soak_round`, a long one.
macro_rules! round {
    ($name:ident, $backend:ident, $setting:ident, $faults:ident) => {
        #[tokio::test(flavor = "multi_thread")]
        async fn $name() {
            $name::run(crate::truth::options::SHORT_ROUND).await;
        }

        mod $name {
            use crate::truth::options::{Faults, Options, soak_length};

            pub async fn run(length: std::time::Duration) {
                let options = Options::new(stringify!($setting), Faults::$faults, length);
                let subject = crate::truth::$backend::start(&options).await;
                crate::truth::round::run(subject, &options).await;
            }

            #[tokio::test(flavor = "multi_thread")]
            #[ignore = "soak"]
            async fn soak_round() {
                run(soak_length()).await;
            }
        }
    };
}

/// The rounds `defaults::BACKEND` and `settings::BACKEND::SETTING`.
macro_rules! rounds {
    ($($backend:ident: $($setting:ident),+;)+) => {
        mod defaults {
            $(round!($backend, $backend, defaults, Ordinary);)+
        }

        mod settings {
            $(mod $backend {
                $(round!($setting, $backend, $setting, Ordinary);)+
            })+
        }
    };
}

rounds! {
    openbao: disable_standby_reads, audit, tls, load_balancer, namespaces, shared_address;
    etcd: authentication, tls, load_balancer, without_names, all_interfaces, mixed_versions, shared_address;
    hashicorp_raft: load_balancer;
    openraft: load_balancer;
    raftadmin: load_balancer;
    dragonboat: load_balancer;
}

#[rustfmt::skip]
mod needs_root {
    round!(openbao_with_failing_disks, openbao, defaults, Disks);
    round!(openbao_with_failing_audit_disks, openbao, audit, Disks);
    round!(etcd_with_failing_disks, etcd, defaults, Disks);
    round!(hashicorp_raft_with_failing_disks, hashicorp_raft, defaults, Disks);
    round!(openraft_with_failing_disks, openraft, defaults, Disks);
    round!(raftadmin_with_failing_disks, raftadmin, defaults, Disks);
    round!(dragonboat_with_failing_disks, dragonboat, defaults, Disks);
}
