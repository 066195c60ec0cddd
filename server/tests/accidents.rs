//! Known failure modes of each backend, reproduced on real programs and tried through the REST API.
//! Assertions read the state from the backends themselves, not from Quorate. The numbers are those of the
//! lists of accidents in docs/backends/.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

#[path = "accidents/advice/mod.rs"]
mod advice;
#[path = "accidents/console.rs"]
mod console;
#[path = "accidents/demo.rs"]
mod demo;
#[allow(dead_code)]
#[path = "../drivers/tests/dragonboat/hosts.rs"]
mod dragonboat_hosts;
#[path = "accidents/etcd.rs"]
mod etcd;
#[path = "../drivers/tests/etcd_cluster/mod.rs"]
mod etcd_cluster;
#[path = "accidents/etcd_repair.rs"]
mod etcd_repair;
#[path = "accidents/first_seconds.rs"]
mod first_seconds;
#[path = "../drivers/tests/built/go_program.rs"]
mod go_program;
#[allow(dead_code)]
#[path = "../drivers/tests/hashicorp_raft/nodes.rs"]
mod hashicorp_raft_nodes;
#[path = "accidents/killed_snapshots.rs"]
mod killed_snapshots;
#[path = "accidents/lossy_proxy.rs"]
mod lossy_proxy;
#[path = "accidents/moved.rs"]
mod moved;
#[path = "accidents/moved_hashicorp_raft.rs"]
mod moved_hashicorp_raft;
#[path = "accidents/moved_openbao.rs"]
mod moved_openbao;
#[path = "accidents/naming.rs"]
mod naming;
#[path = "accidents/object_storage.rs"]
mod object_storage;
#[path = "accidents/openbao.rs"]
mod openbao;
#[path = "../drivers/tests/openbao_cluster/mod.rs"]
mod openbao_cluster;
#[path = "accidents/openziti.rs"]
mod openziti;
#[path = "../drivers/tests/openziti_stand_in/mod.rs"]
mod openziti_stand_in;
#[path = "accidents/partitioned_openbao.rs"]
mod partitioned_openbao;
#[path = "accidents/polling_cost.rs"]
mod polling_cost;
#[path = "accidents/raftadmin.rs"]
mod raftadmin;
// Shared with the driver's own tests.
#[allow(dead_code)]
#[path = "../drivers/tests/raftadmin/nodes.rs"]
mod raftadmin_nodes;
#[path = "accidents/snapshots.rs"]
mod snapshots;
mod support;
