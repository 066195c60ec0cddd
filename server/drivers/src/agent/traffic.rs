//! Client requests and round-trip times, from the optional fields of a view.

use std::{collections::BTreeMap, time::Duration};

use quorate_model::{MemberId, RequestCounts, RequestReading, TrafficReport};
use serde::Deserialize;
use url::Url;

use super::{Agent, probe::group_url};
use crate::common::wire_text::{bounded_map, identifier, optional_identifier};

/// Separate from the view of a poll, so that an invalid counter cannot make a member seem failed.
#[derive(Deserialize)]
struct TrafficView {
    #[serde(deserialize_with = "identifier")]
    member: String,
    #[serde(default, deserialize_with = "optional_identifier")]
    instance: Option<String>,
    requests: Option<RequestCounts>,
    #[serde(default, deserialize_with = "bounded_map")]
    progress: BTreeMap<String, Peer>,
}

#[derive(Deserialize)]
struct Peer {
    round_trip_us: Option<u64>,
}

impl TrafficView {
    fn report_of(self, member: &MemberId) -> Option<TrafficReport> {
        let instance = self.instance;
        let since_start = |counts| RequestReading::SinceStart { counts, instance };
        let times = self
            .progress
            .into_iter()
            .filter_map(|(id, peer)| Some((MemberId(id), peer.round_trip_us?)));
        let report = TrafficReport {
            requests: self.requests.map(since_start),
            round_trips_us: times.collect(),
        };
        (self.member == member.as_str()).then_some(report)
    }
}

impl Agent {
    /// Empty for a program with many groups: the drivers of its groups report traffic.
    pub(super) fn traffic_sources(&self) -> Vec<(MemberId, Url)> {
        if self
            .multi_group
            .as_ref()
            .is_some_and(|multi_group| multi_group.has_many_groups())
        {
            return Vec::new();
        }
        let memory = self.memory();
        let members = memory
            .membership
            .iter()
            .flat_map(|membership| &membership.members);
        members
            .filter_map(|member| Some((member.id.clone(), memory.address_book.url_of(member)?)))
            .collect()
    }

    pub(super) async fn read_traffic(
        &self,
        member: &MemberId,
        url: &Url,
        wait: Duration,
    ) -> Option<TrafficReport> {
        let call = self.client.get(&group_url(url, &self.group, None));
        let call = call.within(wait).bearer(self.connection.token.as_ref());
        call.json::<TrafficView>().await.ok()?.report_of(member)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_counters_of_the_expected_member() -> serde_json::Result<()> {
        let view = r#"{"member":"n1","instance":"a","requests":{"total":9,"reads":4},
            "progress":{"n2":{"matched_index":7,"round_trip_us":310},"n3":{"matched_index":null}}}"#;
        let read = || serde_json::from_str::<TrafficView>(view);
        let expected = TrafficReport {
            requests: Some(RequestReading::SinceStart {
                counts: RequestCounts { total: 9, reads: 4 },
                instance: Some("a".to_owned()),
            }),
            round_trips_us: [(MemberId::from("n2"), 310)].into(),
        };
        assert_eq!(read()?.report_of(&MemberId::from("n1")), Some(expected));
        assert_eq!(read()?.report_of(&MemberId::from("n2")), None);
        Ok(())
    }
}
