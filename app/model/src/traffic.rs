//! The client requests that members serve, and the round-trip times between members.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{MemberId, Timestamp};

/// The client requests that a member itself serves, without Quorate's own and without replication.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Traffic {
    pub at: Timestamp,
    pub requests_per_second: u64,
    pub reads_per_second: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestCounts {
    /// Includes the reads.
    pub total: u64,
    pub reads: u64,
}

/// How a backend counts requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RequestReading {
    SinceStart {
        counts: RequestCounts,
        /// Changes when the process restarts.
        instance: Option<String>,
    },
    /// In the last interval of this length.
    Interval { counts: RequestCounts, ms: u64 },
}

/// What the metrics of one member report.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrafficReport {
    pub requests: Option<RequestReading>,
    /// To other members, in microseconds.
    pub round_trips_us: BTreeMap<MemberId, u64>,
}

/// The median round-trip time between the members of two zones.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ZoneRoundTrip {
    /// Sorted.
    pub zones: [String; 2],
    pub round_trip_us: u64,
}
