//! Requests to stop or start a node. Each one is an empty file in the data folder, so that any shell can
//! make it, and only the folder's owner.

use std::{fs, path::PathBuf, time::Duration};

use tokio::time::{Instant, sleep};

use super::{
    Shared,
    roster::{NodeRole, RosterNode},
};
use crate::types::member_of;

/// Stands for a stopped spare in a request to start: a plan knows only the address of a new member.
pub const ANY_SPARE: &str = "spare";
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// What the supervisor does with a node.
#[derive(Clone, Copy, Debug)]
pub enum Request {
    /// The node stays stopped until a request to start it.
    Stop,
    Start,
}

impl Request {
    /// The file that makes this request, in the data folder.
    #[must_use]
    pub fn file_name(self, member: &str) -> String {
        match self {
            Self::Stop => format!("{member}.stop"),
            Self::Start => format!("{member}.start"),
        }
    }

    fn path(self, shared: &Shared, member: &str) -> PathBuf {
        shared.options.data.join(self.file_name(member))
    }

    fn is_made(self, shared: &Shared, member: &str) -> bool {
        self.path(shared, member).exists()
    }

    /// Deletes the request, and returns whether there was one.
    fn take(self, shared: &Shared, member: &str) -> bool {
        fs::remove_file(self.path(shared, member)).is_ok()
    }
}

/// Deletes the requests of a node that starts now, also those of an earlier run.
pub(super) fn clear(shared: &Shared, node: &RosterNode) {
    for request in [Request::Stop, Request::Start] {
        request.take(shared, &member_of(node.id));
    }
    // Left over if no spare was stopped. It would undo the next stop of this one.
    if node.role == NodeRole::Spare {
        Request::Start.take(shared, ANY_SPARE);
    }
}

/// Waits for the request to stop a running node.
pub(super) async fn wait_for_stop(shared: &Shared, id: u64) {
    let member = member_of(id);
    loop {
        sleep(POLL_INTERVAL).await;
        // Read in this order, so that the start of a quick "stop, then start" is never dropped.
        let has_start = Request::Start.is_made(shared, &member);
        if Request::Stop.is_made(shared, &member) {
            return;
        }
        if has_start {
            // The node runs already. The request would otherwise undo the next stop.
            Request::Start.take(shared, &member);
        }
    }
}

/// Waits for the request to start a node. A node that has died also starts after the configured delay.
pub(super) async fn wait_for_start(shared: &Shared, id: u64) {
    let member = member_of(id);
    let delay = shared.options.restart_after;
    let ended = Instant::now();
    loop {
        sleep(POLL_INTERVAL).await;
        let role = shared.roster().node(id).map(|node| node.role);
        let is_due = !delay.is_zero() && ended.elapsed() >= delay;
        if Request::Start.is_made(shared, &member)
            || (role == Some(NodeRole::Spare) && Request::Start.take(shared, ANY_SPARE))
            || (is_due && !Request::Stop.is_made(shared, &member))
        {
            return;
        }
    }
}
