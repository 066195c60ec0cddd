//! The last check of a change, after its intent is recorded and before it is sent.
//!
//! The state at the time of the request may be older than the time a backend needs to notice a lost
//! member. So the leader has to prove that it replicates to the voters that the cluster will depend
//! on. The membership must still be the one that the user saw: OpenBao and etcd do not check that.
//! All of this is judged under the lock in the cluster.

use std::time::Duration;

use quorate_domain::{preflight, text};
use quorate_driver_api::Writes;
use quorate_model::{Change, Check, ClusterView, MemberId, MemberView, ReasonCode, Verb};

use super::{Ending, RunningChange};
use crate::{
    Operator,
    monitor::{POLL_WAIT, lock::LockClaim},
    wording,
};

/// Longer than a member of any backend needs to store an entry, with default settings.
pub(crate) const CONFIRM_WITHIN: Duration = Duration::from_secs(20);
/// Generous, because the change fails without this poll.
const LAST_POLL_WAIT: Duration = Duration::from_secs(10);

impl RunningChange {
    /// How the change ends without being sent, if it must not be.
    pub(super) async fn stopped_before_sending(
        &self,
        change: &Change,
        lock: &LockClaim,
    ) -> Option<Ending> {
        let text = tokio::select! {
            biased;
            why = self.reason_not_to_send(change, lock) => format!("Nothing was sent. {}", why?),
            () = self.changes.core.stopping.cancelled() => {
                "Nothing was sent, because Quorate was stopped.".to_owned()
            }
        };
        Some(Ending::unsent(text))
    }

    async fn reason_not_to_send(&self, change: &Change, lock: &LockClaim) -> Option<String> {
        let is_locked = match lock.hold().await {
            Ok(is_locked) => is_locked,
            // A transfer is the repair for a leader that cannot write, and it changes no member.
            Err(refusal)
                if refusal.code == ReasonCode::NoLock && change.action.verb() == Verb::Transfer =>
            {
                false
            }
            Err(refusal) => return Some(refusal.text),
        };
        let unsettled_until = self.monitor.unsettled_until();
        if let Some(until) = unsettled_until {
            let waiting = wording::WAITS_AFTER_OUTSIDE_CHANGE.to_owned();
            self.edit(|change| change.waiting_for = Some(waiting));
            tokio::time::sleep_until(until).await;
            self.edit(|change| change.waiting_for = None);
            self.monitor.poll(POLL_WAIT).await;
        }
        let view = self.monitor.view(self.now());
        if let Some(moved) = moved_membership(&view, change) {
            return Some(moved);
        }
        let voters = preflight::required_voters(&view, &change.action);
        let proven = match (voters.is_empty(), unsettled_until) {
            (true, None) if !is_locked => return None,
            (true, _) => None,
            (false, _) => self.proven_voters(&view, voters).await,
        };
        // The proof may have taken longer than a lock lasts without a renewal.
        if is_locked && let Err(refusal) = lock.hold().await {
            return Some(refusal.text);
        }
        // An earlier poll would miss what others have changed in the meantime.
        if !self.monitor.poll(LAST_POLL_WAIT).await {
            return Some("The last poll of the cluster did not finish.".to_owned());
        }
        let view = self.monitor.view(self.now());
        moved_membership(&view, change)
            .or_else(|| Some(refusal(&view, change, proven.as_deref())?.text))
    }

    async fn proven_voters(
        &self,
        view: &ClusterView,
        mut voters: Vec<MemberId>,
    ) -> Option<Vec<MemberId>> {
        // The other voters do not count, and waiting for them would use up the whole time.
        voters.retain(|id| view.member(id).is_some_and(MemberView::takes_part));
        let names: Vec<&str> = voters.iter().map(|id| view.label_of(id)).collect();
        if !names.is_empty() {
            let waiting = wording::waits_for_replication(&names);
            self.edit(|change| change.waiting_for = Some(waiting));
        }
        let client = &self.monitor.client;
        client
            .confirm_replication(&voters, Writes::Allowed, CONFIRM_WITHIN)
            .await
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
            .lost_permission(operator, change, self.monitor.scope().get())
            .await;
        let why = lost.unwrap_or_else(|error| {
            tracing::error!(%error, change = %self.id, "cannot read permissions");
            Some("the permissions of the requester could not be read")
        })?;
        Some(Ending::unsent(format!("Nothing was sent: {why}.")))
    }
}

/// The difference, if the membership is not the one that the change was checked on.
fn moved_membership(view: &ClusterView, change: &Change) -> Option<String> {
    let checked = &change.prepared.step.revision;
    let now = view.revision.as_ref()?;
    (checked != now).then(|| text::moved_membership(checked.as_str(), now.as_str()))
}

fn refusal(view: &ClusterView, change: &Change, proven: Option<&[MemberId]>) -> Option<Check> {
    let unproven = || preflight::check_proven(view, &change.action, proven?);
    preflight::refusal_while_running(view, &change.action).or_else(unproven)
}
