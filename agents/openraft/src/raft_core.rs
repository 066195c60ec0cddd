//! The host's Raft handle, with the state that all operations share.

use std::sync::Arc;

use openraft::{Raft, RaftTypeConfig, storage::RaftStateMachine};
use tokio::sync::Mutex;

use crate::{Host, Options};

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
