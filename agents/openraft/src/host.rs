//! What the host program must provide because openraft does not know it.

use futures::future::BoxFuture;
use openraft::{
    RaftTypeConfig,
    alias::{CommittedLeaderIdOf, SnapshotOf},
};

/// The program around a `Raft`, as its agent needs to know it.
///
/// All methods are called often and must return at once, except [`Host::contact`], which is called
/// only for `add_learner` and may take a few seconds.
pub trait Host<C: RaftTypeConfig>: Send + Sync + 'static {
    /// Name and version of the program: `orders 4.2.0`.
    fn program(&self) -> String;

    /// Identity of the cluster, the same on every node; `None` if the program has none.
    fn cluster_id(&self) -> Option<String>;

    /// Identity of this process, for example a random value. It must differ after each restart, and only
    /// then: Quorate takes another value as proof of a restart.
    fn instance(&self) -> String;

    /// The member's id as operators write it: `node-1`.
    fn member_of(&self, id: &C::NodeId) -> String;

    /// The inverse of [`Host::member_of`].
    fn id_of(&self, member: &str) -> Option<C::NodeId>;

    /// The term in a log id's leader; openraft leaves that type to the host.
    fn term_of(&self, leader: &CommittedLeaderIdOf<C>) -> u64;

    /// The Raft address of a node.
    fn raft_address(&self, node: &C::Node) -> String;

    /// The base address of a node's agent, `https://10.0.0.4:7000`, if the membership contains it.
    fn agent_address(&self, node: &C::Node) -> Option<String>;

    /// Every id that was once a member of this cluster and no longer is. These ids are never
    /// reused: a node that returns empty under an id the leader remembers stops the leader.
    fn burned(&self) -> Vec<C::NodeId>;

    /// Asks the node at `address` for its identity before it is added as a learner. The host
    /// decides which addresses it contacts.
    fn contact(&self, address: String) -> BoxFuture<'_, Result<NewMember<C>, String>>;

    /// Enables snapshot downloads. The future reads the newest snapshot, and must not begin before
    /// it is polled: the agent takes the snapshot in between, or drops the future.
    fn export_snapshot(&self) -> Option<SnapshotExport<'_, C>> {
        None
    }
}

/// The newest snapshot with its data in the program's own format, or why it cannot be read.
pub type SnapshotExport<'a, C> = BoxFuture<'a, Result<SnapshotOf<C, Vec<u8>>, String>>;

/// The response of a node that is to become a learner.
#[derive(Clone, Debug)]
pub struct NewMember<C: RaftTypeConfig> {
    pub id: C::NodeId,
    /// The node as the membership will store it.
    pub node: C::Node,
    pub cluster_id: Option<String>,
    /// Whether its log is empty. A node with an existing log is never added.
    pub empty: bool,
}
