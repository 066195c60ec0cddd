//! The agent's core behind an object-safe trait, so that routes do not depend on the host's types.

use std::sync::Arc;

use futures::{FutureExt, future::BoxFuture};
use openraft::{Raft, RaftTypeConfig, storage::RaftStateMachine};
use tokio::sync::{Mutex, mpsc};

use crate::{
    Host, Options, Refusal, Rights,
    download::Part,
    events,
    wire::{ChangeRequest, GroupView, Identity, Receipt},
};

/// The operations that the routes use.
pub(crate) trait Node: Send + Sync + 'static {
    fn identity(&self, rights: Rights) -> Identity;
    fn view(&self) -> BoxFuture<'_, GroupView>;
    fn change(&self, request: ChangeRequest) -> BoxFuture<'_, Result<Receipt, Refusal>>;
    /// A new snapshot as one part of a tar archive.
    fn download(&self, part: Part) -> BoxFuture<'_, Result<Vec<u8>, Refusal>>;
    /// Sends the view at once and then whenever state, term, leader, roles or health change, until
    /// the receiver is dropped.
    fn follow(self: Arc<Self>, views: mpsc::Sender<GroupView>) -> BoxFuture<'static, ()>;
}

pub(crate) struct Core<C, SM, H>
where
    C: RaftTypeConfig<Term = u64>,
    SM: RaftStateMachine<C>,
    H: Host<C>,
{
    pub raft: Raft<C, SM>,
    pub host: H,
    pub options: Arc<Options>,
    /// Held while a change runs: one at a time.
    pub change_lock: Mutex<()>,
    /// Held while a snapshot runs: one at a time.
    pub snapshot_lock: Mutex<()>,
}

impl<C, SM, H> Core<C, SM, H>
where
    C: RaftTypeConfig<Term = u64>,
    SM: RaftStateMachine<C>,
    H: Host<C>,
{
    pub fn new(raft: Raft<C, SM>, host: H, options: Arc<Options>) -> Self {
        Self {
            raft,
            host,
            options,
            change_lock: Mutex::new(()),
            snapshot_lock: Mutex::new(()),
        }
    }
}

impl<C, SM, H> Node for Core<C, SM, H>
where
    C: RaftTypeConfig<Term = u64>,
    SM: RaftStateMachine<C>,
    H: Host<C>,
{
    fn identity(&self, rights: Rights) -> Identity {
        self.build_identity(rights)
    }

    fn view(&self) -> BoxFuture<'_, GroupView> {
        self.poll().boxed()
    }

    fn change(&self, request: ChangeRequest) -> BoxFuture<'_, Result<Receipt, Refusal>> {
        self.run_change(request).boxed()
    }

    fn download(&self, part: Part) -> BoxFuture<'_, Result<Vec<u8>, Refusal>> {
        self.archive_snapshot(part).boxed()
    }

    fn follow(self: Arc<Self>, views: mpsc::Sender<GroupView>) -> BoxFuture<'static, ()> {
        events::follow(self, views).boxed()
    }
}

/// Runs a change on its own task: a client that disconnects does not interrupt it, and a panic does
/// not spread.
pub(crate) async fn change_to_its_end(
    node: Arc<dyn Node>,
    request: ChangeRequest,
) -> Result<Receipt, Refusal> {
    let running = tokio::spawn(async move { node.change(request).await });
    running.await.unwrap_or_else(|_| {
        Err(Refusal::unknown(
            "The agent failed while the change was running.",
        ))
    })
}
