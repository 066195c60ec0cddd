//! The agent's core behind an object-safe trait, so that routes do not depend on the host's types.

use std::sync::Arc;

use futures::{FutureExt, future::BoxFuture};
use openraft::{RaftTypeConfig, storage::RaftStateMachine};
use tokio::sync::mpsc;

use crate::{
    Host, Refusal, Rights,
    download::Part,
    raft_core::Core,
    view,
    wire::{ChangeRequest, GroupView, Identity, Receipt},
};

/// The operations that the routes use.
pub(crate) trait Node: Send + Sync + 'static {
    fn identity(&self, rights: Rights) -> Identity;
    /// Whether the node belongs to no cluster. It does not call Raft, so a stranger may ask.
    fn is_outside(&self) -> bool;
    fn view(&self) -> BoxFuture<'_, GroupView>;
    fn change(&self, request: ChangeRequest) -> BoxFuture<'_, Result<Receipt, Refusal>>;
    /// A new snapshot as one part of a tar archive.
    fn download(&self, part: Part) -> BoxFuture<'_, Result<Vec<u8>, Refusal>>;
    /// Sends the view at once and then whenever state, term, leader, roles or health change, until
    /// the receiver is dropped.
    fn follow(self: Arc<Self>, views: mpsc::Sender<GroupView>) -> BoxFuture<'static, ()>;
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

    fn is_outside(&self) -> bool {
        self.metrics().membership_config.nodes().next().is_none()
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
        view::follow(self, views).boxed()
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
