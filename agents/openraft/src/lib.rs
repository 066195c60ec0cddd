//! Admin agent for programs that embed openraft: the Quorate agent protocol, version 1.
//!
//! The crate reports the state of this node's Raft group without ever blocking it, makes membership
//! changes only if they cannot cost the group its quorum, and keeps its own faults away from the
//! host. It does not depend on how the host stores data, connects to its peers or terminates TLS;
//! the [`Host`] provides what openraft does not know.
//!
//! ```text
//! let agent = Agent::new(raft.clone(), MyHost::new(..), Options::with_token("…"));
//! let app = axum::Router::new().merge(my_routes).merge(agent.router());
//! ```
//!
//! The routes are below `/quorate/agent/v1/`. The crate opens no listener: the host mounts the
//! router on its own listener and configures access (see [`Options`] for bearer tokens and
//! [`Rights`] for mutual TLS).

mod change;
mod download;
mod gate;
mod host;
mod joint;
mod node;
mod raft_core;
mod refusal;
mod requests;
mod rights;
mod routes;
mod view;
pub mod wire;

use std::{sync::Arc, time::Duration};

pub use host::{Host, NewMember, SnapshotExport};
use openraft::{Raft, RaftTypeConfig, storage::RaftStateMachine};
pub use refusal::Refusal;
pub use requests::RequestCounter;
pub use rights::Rights;

/// The group's name in the protocol: openraft runs one group in one `Raft`.
pub const GROUP: &str = "default";

/// The path prefix of the routes.
pub const BASE: &str = "/quorate/agent/v1";

/// Configuration of the agent.
#[derive(Clone, Debug)]
pub struct Options {
    /// Bearer tokens with read access. [`Options::change_tokens`] grant read access too.
    pub read_tokens: Vec<Token>,
    /// Bearer tokens with read and change access.
    pub change_tokens: Vec<Token>,
    /// Maximum lag of a learner when it is promoted, in entries.
    pub promote_lag: u64,
    /// Maximum lag of a voter when it receives leadership, in entries. More than a few entries cost
    /// the group one or two election timeouts without writes.
    pub transfer_lag: u64,
    /// How long a promotion or transfer waits until its target is in sync and answers.
    pub retry_timeout: Duration,
    /// Time limit for a membership change or a snapshot; after it the outcome is reported as unknown.
    /// The checks before a change wait as long for a busy core.
    pub change_timeout: Duration,
    /// Time limit for a response of the core; after it the core counts as stopped.
    pub health_timeout: Duration,
    /// The client requests that the host serves. Without it, the node reports no traffic.
    pub requests: Option<RequestCounter>,
    /// The failure domain of this node: at most 64 bytes, without control characters.
    pub zone: Option<String>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            read_tokens: Vec::new(),
            change_tokens: Vec::new(),
            promote_lag: 100,
            transfer_lag: 4,
            retry_timeout: Duration::from_secs(1),
            change_timeout: Duration::from_secs(5),
            health_timeout: Duration::from_millis(500),
            requests: None,
            zone: None,
        }
    }
}

impl Options {
    /// Uses one token for read and change access.
    #[must_use]
    pub fn with_token(token: impl Into<String>) -> Self {
        Self {
            change_tokens: vec![Token::new(token)],
            ..Self::default()
        }
    }
}

/// A bearer token; prints as `***`.
#[derive(Clone)]
pub struct Token(String);

impl Token {
    #[must_use]
    pub fn new(token: impl Into<String>) -> Self {
        Self(token.into())
    }

    pub(crate) fn as_bytes(&self) -> &[u8] {
        self.0.as_bytes()
    }
}

impl std::fmt::Debug for Token {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("***")
    }
}

/// The agent of one node. Cheap to clone.
#[derive(Clone)]
pub struct Agent {
    node: Arc<dyn node::Node>,
    options: Arc<Options>,
}

impl Agent {
    /// Creates an agent for `raft`. Call this, and serve the router, inside a tokio runtime.
    ///
    /// While this node leads, the agent ends joint configurations that a former leader left behind.
    pub fn new<C, SM, H>(raft: Raft<C, SM>, host: H, options: Options) -> Self
    where
        C: RaftTypeConfig<Term = u64>,
        SM: RaftStateMachine<C>,
        H: Host<C>,
    {
        let options = Arc::new(options);
        let node = Arc::new(raft_core::Core::new(raft, host, Arc::clone(&options)));
        tokio::spawn(joint::end_abandoned(Arc::downgrade(&node)));
        Self { node, options }
    }

    /// The protocol's routes, for merging into the host's router.
    pub fn router(&self) -> axum::Router {
        routes::router(Arc::clone(&self.node), Arc::clone(&self.options))
    }

    /// This node's own view of its group, as returned by `GET groups/default`.
    pub async fn view(&self) -> wire::GroupView {
        self.node.view().await
    }

    /// Runs one change with all checks, like `POST groups/default/changes`.
    ///
    /// # Errors
    /// A [`Refusal`] says whether nothing changed or the outcome is unknown.
    pub async fn change(&self, request: wire::ChangeRequest) -> Result<wire::Receipt, Refusal> {
        node::change_to_its_end(Arc::clone(&self.node), request).await
    }
}
