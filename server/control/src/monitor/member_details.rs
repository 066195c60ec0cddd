//! What is known about one member in addition to the view of its cluster.

use quorate_domain::{
    activity,
    member_history::{MetricSeries, is_about},
};
use quorate_model::{ActivityItem, MemberId, Timestamp};

use super::events::IN_MEMORY;
use crate::{ControlError, Monitor, Operator, Result};

#[derive(Clone, Debug)]
pub struct MemberDetails {
    pub series: Vec<MetricSeries>,
    /// The earliest end of its certificates.
    pub certificate_expires: Option<Timestamp>,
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
        let series = monitor.member_history.lock().series(id, now);
        let state = monitor.state.read();
        let nodes = state.observation.iter().flat_map(|poll| &poll.nodes);
        let certificate_expires = nodes
            .filter(|node| node.id == *id)
            .flat_map(|node| {
                [
                    node.response.certificate_expires,
                    node.response.peer_certificate_expires,
                ]
            })
            .flatten()
            .min();
        Ok(MemberDetails {
            series,
            certificate_expires,
            activity: activity::digest(&events),
        })
    }
}
