//! An exhaustive check of the planner and the executor, by a model that shares no code with them.
//!
//! For each backend, cluster and goal, with at most one fault between any two steps:
//! - no change and no requested stop loses the majority, or goes below the previewed tolerance;
//! - no change is sent twice, and leadership never moves to an older version;
//! - without a fault, the plan succeeds; with one, it succeeds, or pauses or stops with a reason;
//! - it goes on if an outside actor joins, promotes, restarts or removes members towards its goal, and it
//!   asks nobody to empty a healthy member;
//! - a plan that succeeds has reached its goal, and no obviously safe goal is refused.
//!
//! A plan may still stop if a planned etcd learner takes the only place before its turn, if an early removal
//! makes a later step unsafe, or if somebody else removes a running OpenZiti member.
#![allow(clippy::unwrap_used, clippy::panic, clippy::print_stdout)]

mod cases;
mod cluster;
mod faults;
mod members;
mod poll;
mod recovery;
mod reservation;
mod run;
mod sabotage;
mod search;
mod year;

macro_rules! check_backends {
    ($($name:ident: $kind:ident $hosts:ident $($quick:ident)?),*) => {$(
        mod $name {
            use quorate_model::Kind;

            use crate::search::{Faults, Hosts, check};

            $(
                #[test]
                fn $quick() {
                    check(Kind::$kind, Hosts::$hosts, Faults::One, |shape| shape.voters == 3 && shape.learners == 0);
                }
            )?

            mod full {
                use super::{Faults, Hosts, Kind, check};

                #[test]
                fn up_to_seven_members_without_faults() {
                    check(Kind::$kind, Hosts::$hosts, Faults::None, |_| true);
                }

                #[test]
                fn up_to_three_members_with_any_fault() {
                    check(Kind::$kind, Hosts::$hosts, Faults::One, |shape| shape.members() <= 3);
                }
            }

            #[test]
            #[ignore = "soak"]
            fn soak_up_to_seven_members_with_any_fault() {
                check(Kind::$kind, Hosts::$hosts, Faults::One, |_| true);
            }
        }
    )*};
}

// The full tier checks three voters of every backend.
check_backends!(
    agent: Agent Custom three_voters_with_any_fault,
    etcd: Etcd Custom,
    etcd_under_systemd: Etcd Systemd three_voters_with_any_fault,
    openbao: Openbao Custom,
    openbao_under_systemd: Openbao Systemd three_voters_with_any_fault,
    openziti: Openziti Custom,
    raftadmin: Raftadmin Custom,
    vault: Vault Custom,
    vault_under_systemd: Vault Systemd
);
