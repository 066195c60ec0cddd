//! The last check of a change, after its intent is recorded and before it is sent.
//!
//! The state at the time of the request may be older than the time a backend needs to notice a lost
//! member. So the leader has to prove that it replicates to the voters that the cluster will depend
//! on.

use std::time::Duration;

use quorate_domain::{
    cluster::MemberId,
    job::Change,
    preflight::{self, Check},
    view::{ClusterView, MemberView},
};

use super::{Ending, Job};
use crate::{Operator, monitor::POLL_WAIT, wording};

/// Longer than any backend needs with default settings. OpenBao takes 15 s if the token may not
/// write to its cubbyhole.
const CONFIRM_WITHIN: Duration = Duration::from_secs(20);

impl Job {
    /// How the change ends without being sent, if it must not be.
    pub(super) async fn stopped_before_sending(&self, change: &Change) -> Option<Ending> {
        let view = self.monitor.view(self.now());
        let mut voters = preflight::required_voters(&view, &change.action);
        if voters.is_empty() {
            return None;
        }
        // The other voters do not count, and waiting for them would use up the whole time.
        voters.retain(|id| view.member(id).is_some_and(MemberView::takes_part));
        let names: Vec<&str> = voters.iter().map(|id| view.name_of(id)).collect();
        if !names.is_empty() {
            let waiting = wording::waits_for_replication(&names);
            self.edit(|change| change.waiting_for = Some(waiting));
        }
        let client = &self.monitor.client;
        let proven = tokio::select! {
            proven = client.confirm_replication(&voters, CONFIRM_WITHIN) => proven,
            () = self.changes.core.stopping.cancelled() => {
                return Some(Ending::failed("Nothing was sent, because Quorate was stopped.", None));
            }
        };
        self.monitor.poll(POLL_WAIT).await;
        let view = self.monitor.view(self.now());
        let refused = refusal(&view, change, proven.as_deref())?;
        let text = format!("Nothing was sent. {}", refused.text);
        Some(Ending::failed(text, None))
    }

    /// How the change ends if its requester or an approver has lost the permission since.
    pub(super) async fn stopped_by_lost_rights(
        &self,
        change: &Change,
        operator: &Operator,
    ) -> Option<Ending> {
        let lost = self
            .changes
            .access
            .lost_permission(operator, change, self.monitor.scope())
            .await;
        let why = lost.unwrap_or_else(|error| {
            tracing::error!(%error, change = %self.id, "cannot read permissions");
            Some("the permissions of the requester could not be read")
        })?;
        Some(Ending::failed(format!("Nothing was sent: {why}."), None))
    }
}

fn refusal(view: &ClusterView, change: &Change, proven: Option<&[MemberId]>) -> Option<Check> {
    let unproven = || preflight::check_proven(view, &change.action, proven?);
    preflight::refusal_while_running(view, &change.action).or_else(unproven)
}
