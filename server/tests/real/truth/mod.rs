//! Injects random faults into real clusters. Every 100 ms a round compares Quorate's claims with the actual
//! state, and it tries changes that would stop the cluster.
//!
//! The actual state is derived from the injected faults and the cluster's own data, never from Quorate. The
//! rounds `bad_day` stage worse accidents, and follow Quorate's advice: see `accidents`.

mod accidents;
mod claim_checker;
mod disks;
pub mod dragonboat;
mod etcd;
pub mod hashicorp_raft;
mod openbao;
mod openraft;
mod options;
mod raftadmin;
mod round;
mod stops;
pub mod subject;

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

/// The tests `NAME`, with the first list of accidents, and `NAME::soak_round`, with both.
macro_rules! bad_day_round {
    ($name:ident, $backend:ident, $setting:ident, [$($short:ident),+], [$($more:ident),+]) => {
        #[tokio::test(flavor = "multi_thread")]
        async fn $name() {
            $name::run(crate::truth::options::SHORT_ROUND).await;
        }

        mod $name {
            use crate::truth::{
                accidents::{self, Accident},
                options::{Faults, Options, soak_length},
            };

            pub async fn run(length: std::time::Duration) {
                let options = Options::new(stringify!($setting), Faults::Ordinary, length);
                let (short, more) = ([$(Accident::$short),+], [$(Accident::$more),+]);
                let start = crate::truth::$backend::start;
                accidents::run(stringify!($name), start, &options, &short, &more).await;
            }

            #[tokio::test(flavor = "multi_thread")]
            #[ignore = "soak"]
            async fn soak_round() {
                run(soak_length()).await;
            }
        }
    };
}

#[rustfmt::skip]
mod bad_day {
    bad_day_round!(openbao, openbao, shamir, [FormerVoterReturns],
        [TwoKilled, AllSealed, CutOffAndKilled, Wiped, Cloned, Restored, FormerVotersReturn]);
    bad_day_round!(vault, openbao, vault, [TwoKilled],
        [AllSealed, FrozenAndKilled, WipedAndKilled, Restored, FormerVoterReturns, FormerVotersReturn]);
    // A former voter that returns alone responds to nothing.
    bad_day_round!(etcd, etcd, defaults, [TwoKilled, RestoredWithNewIds, RestoredSeparately],
        [CutOffAndKilled, FrozenAndKilled, Wiped, WipedAndKilled, Restored, FormerVotersReturn]);
    bad_day_round!(hashicorp_raft, hashicorp_raft, defaults, [TwoKilled, CutOffAndKilled, Wiped],
        [FrozenAndKilled, WipedAndKilled]);
    bad_day_round!(openraft, openraft, defaults, [TwoKilled, CutOffAndKilled, Wiped],
        [FrozenAndKilled, WipedAndKilled]);
    bad_day_round!(raftadmin, raftadmin, defaults, [TwoKilled, CutOffAndKilled, Wiped],
        [FrozenAndKilled, WipedAndKilled]);
    bad_day_round!(dragonboat, dragonboat, defaults, [TwoKilled, CutOffAndKilled, Wiped],
        [FrozenAndKilled, WipedAndKilled]);
}
