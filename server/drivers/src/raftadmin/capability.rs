//! The actions that raftadmin 1.2 supports, and their limitations.
//!
//! Raftadmin does not report the following, so it stays unknown:
//! - The version of any program: there is no method for it.
//! - The ID of the node that answers. Only its address identifies it. So two names for one node, or
//!   a load balancer in front of several, are noticed only at the leader, which reports its own
//!   address.
//! - The index of the configuration: read when a change needs it (see `change.rs`), not in polls.
//! - The log index of a member that does not answer: the leader's data on its followers is not
//!   available.
//! - How much the state machine has applied while entries are in its queue.
//! - The content of a snapshot: it stays with the leader, which reports only its index and term.

use quorate_model::{Capability, Verb};

const ID_NOTE: &str =
    "Also enter the ID of the new member from its own configuration. raftadmin does not check it.";
const SNAPSHOT_NOTE: &str = "The snapshot stays at the leader. raftadmin cannot download it.";
const TRANSFER_NOTE: &str =
    "raftadmin does not report the new leader. Quorate finds it with the next poll.";

pub(super) fn capabilities() -> Vec<Capability> {
    let capability = |action: Verb| Capability {
        action,
        supported: true,
        note: match action {
            Verb::AddLearner => Some(ID_NOTE.to_owned()),
            Verb::Snapshot => Some(SNAPSHOT_NOTE.to_owned()),
            Verb::Transfer => Some(TRANSFER_NOTE.to_owned()),
            _ => None,
        },
        target: true,
        adds_download: false,
    };
    Verb::USUAL.into_iter().map(capability).collect()
}
