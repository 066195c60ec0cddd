//! What is known about one member in addition to the view of its cluster.

use quorate_domain::{
    activity,
    member_history::{LastKnown, MetricSeries, is_about},
};
use quorate_model::{ActivityItem, MemberId};

use super::events::IN_MEMORY;
use crate::{ControlError, Monitor, Operator, Result};

#[derive(Clone, Debug)]
pub struct MemberDetails {
    pub series: Vec<MetricSeries>,
    pub last_known: LastKnown,
    /// Among the recent events of its cluster, newest first.
    pub activity: Vec<ActivityItem>,
}

impl Monitor {
    /// Without a new poll. `place` is a cluster, or `cluster/group`.
    ///
    /// # Errors
    /// `NotFound` also for clusters `operator` may not see; `TooManyWatched`; `Store`.
    pub async fn member_details(
        &self,
        operator: &Operator,
        place: &str,
        id: &MemberId,
    ) -> Result<MemberDetails> {
        let monitor = self.followed(operator, place)?;
        let limit = u32::try_from(IN_MEMORY).unwrap_or(u32::MAX);
        let mut events = self.events.newest(&[monitor.key()], limit).await?;
        let now = self.core.now();
        let view = monitor.view(now);
        let member = view
            .member(id)
            .ok_or_else(|| ControlError::not_found("member", id.as_str()))?;
        events.retain(|event| is_about(event, member));
        let history = monitor.member_history.lock();
        Ok(MemberDetails {
            series: history.series(id, now),
            last_known: history.last_known(id),
            activity: activity::digest(&events),
        })
    }
}
