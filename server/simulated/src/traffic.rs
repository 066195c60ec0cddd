//! The steady traffic of simulated members.

use quorate_model::{MemberId, RequestCounts, RequestReading, TrafficReport};

use super::{SimulatedCluster, poll, raft::World};

const ROUND_TRIP_US: u64 = 1_200;

impl SimulatedCluster {
    /// The member serves this many reads each second from now on. Default: 0.
    pub fn read_steadily(&self, id: &str, per_second: u64) {
        self.with(|world| world.node(id, |node| node.read_rate = per_second));
    }
}

/// Of the members that respond.
pub(super) fn reports(world: &World) -> Vec<(MemberId, TrafficReport)> {
    let responding = world
        .nodes
        .iter()
        .filter(|(id, _)| poll::instance(world, id).is_some());
    let reports = responding.map(|(id, node)| {
        let writes = if node.leads { world.write_rate } else { 0 };
        let counts = RequestCounts {
            total: node.read_rate.saturating_add(writes),
            reads: node.read_rate,
        };
        let peers = node.members.iter().filter(|peer| peer.id != *id);
        let report = TrafficReport {
            requests: Some(RequestReading::Interval { counts, ms: 1_000 }),
            round_trips_us: peers.map(|peer| (peer.id.clone(), ROUND_TRIP_US)).collect(),
        };
        (id.clone(), report)
    });
    reports.collect()
}
