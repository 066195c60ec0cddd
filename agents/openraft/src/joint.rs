//! Ends joint configurations that a dead leader left behind.
//!
//! openraft changes voters in two steps, and the caller of the first step must trigger the second.
//! If the leader dies in between, the joint configuration stays in force and blocks every other
//! change.

use std::{sync::Weak, time::Duration};

use openraft::{
    ChangeMembers, Precondition, RaftTypeConfig, ServerState, alias::LogIdOf,
    async_runtime::watch::WatchReceiver, storage::RaftStateMachine,
};
use tokio::time::{sleep, timeout};

use crate::{Host, raft_core::Core};

/// A running change ends its own joint configuration within this time.
const ABANDONED_AFTER: Duration = Duration::from_secs(2);

/// Waits for such configurations until the core or the agent stops.
pub(crate) async fn end_abandoned<C, SM, H>(agent: Weak<Core<C, SM, H>>)
where
    C: RaftTypeConfig<Term = u64>,
    SM: RaftStateMachine<C>,
    H: Host<C>,
{
    let Some(mut changes) = agent.upgrade().map(|core| core.raft.server_metrics()) else {
        return;
    };
    loop {
        changes.borrow_watched();
        let found = agent.upgrade().map(|core| core.joint());
        match found {
            None => return,
            Some(None) => {
                if changes.changed().await.is_err() {
                    return;
                }
            }
            Some(Some(joint)) => {
                sleep(ABANDONED_AFTER).await;
                if let Some(core) = agent.upgrade() {
                    core.end_joint(joint).await;
                }
            }
        }
    }
}

impl<C, SM, H> Core<C, SM, H>
where
    C: RaftTypeConfig<Term = u64>,
    SM: RaftStateMachine<C>,
    H: Host<C>,
{
    /// The log id of the joint configuration under which this node leads. If it is not committed
    /// yet, openraft refuses to end it and the next attempt follows.
    fn joint(&self) -> Option<LogIdOf<C>> {
        let metrics = self.metrics();
        let stored = &metrics.membership_config;
        let is_joint = stored.get_joint_config().len() > 1;
        let leads = metrics.state == ServerState::Leader;
        (leads && is_joint)
            .then(|| stored.log_id().clone())
            .flatten()
    }

    /// Removes no member: a member that loses its vote stays as a learner.
    async fn end_joint(&self, joint: LogIdOf<C>) {
        // A running change of this agent ends its own joint configuration.
        let Ok(_guard) = self.change_lock.try_lock() else {
            return;
        };
        let same = Precondition::LastMembershipLogId {
            last_membership_log_id: Some(joint),
        };
        let no_change = ChangeMembers::AddVoterIds(std::collections::BTreeSet::new());
        let call = self.raft.change_membership_if(no_change, true, [same]);
        match timeout(self.options.change_timeout, call).await {
            Ok(Ok(_)) => tracing::info!("ended the joint configuration of a former leader"),
            Ok(Err(error)) => tracing::warn!(%error, "cannot end the joint configuration"),
            Err(_) => tracing::warn!("timed out while ending the joint configuration"),
        }
    }
}
