//! Client requests and round-trip times, from a member's `/metrics`. No I/O.

use std::{collections::BTreeMap, time::Duration};

use quorate_limits::MEMBERS;
use quorate_model::{MemberId, RequestCounts, RequestReading, TrafficReport};

use crate::common::{metrics_page, wire_text::is_safe_identifier};

/// `None` if the page is another member's, as behind a load balancer.
pub(super) fn parse(page: &str, member: &MemberId) -> Option<TrafficReport> {
    let id = metrics_page::label(page, "etcd_server_id", "server_id")?;
    (id == member.as_str()).then(|| TrafficReport {
        requests: requests(page),
        round_trips_us: round_trips(page),
    })
}

/// Quorate polls with other methods. Its only `Range`, once a minute, rounds to 0 per second.
fn requests(page: &str) -> Option<RequestReading> {
    let mut handled = series(page, "grpc_server_handled_total").peekable();
    handled.peek()?;
    let mut counts = RequestCounts::default();
    for (labels, value) in handled.filter(|(labels, _)| label(labels, "grpc_code") == Some("OK")) {
        let method = label(labels, "grpc_method");
        if matches!(method, Some("Range" | "Put" | "DeleteRange" | "Txn")) {
            let count = value.as_secs();
            counts.total = counts.total.saturating_add(count);
            if method == Some("Range") {
                counts.reads = counts.reads.saturating_add(count);
            }
        }
    }
    let instance = metrics_page::process_start(page);
    Some(RequestReading::SinceStart { counts, instance })
}

/// The means since the member started.
fn round_trips(page: &str) -> BTreeMap<MemberId, u64> {
    let by_peer = |metric| {
        let peers = series(page, metric).take(MEMBERS.most_usize());
        peers.filter_map(|(labels, value)| Some((label(labels, "To")?, value)))
    };
    let counts: BTreeMap<&str, Duration> =
        by_peer("etcd_network_peer_round_trip_time_seconds_count").collect();
    by_peer("etcd_network_peer_round_trip_time_seconds_sum")
        .filter(|(peer, _)| is_safe_identifier(peer))
        .filter_map(|(peer, sum)| {
            let sum = u64::try_from(sum.as_micros()).ok()?;
            let mean = sum.checked_div(counts.get(peer)?.as_secs())?;
            Some((MemberId::from(peer), mean))
        })
        .collect()
}

/// The labels and the value of each series. Go writes large counts like `1.2e+06`, and `Duration` is the
/// checked way from such a float to an integer.
pub(super) fn series<'a>(
    page: &'a str,
    metric: &'static str,
) -> impl Iterator<Item = (&'a str, Duration)> {
    page.lines().filter_map(move |line| {
        let rest = line.strip_prefix(metric)?.strip_prefix('{')?;
        let (labels, value) = rest.rsplit_once("} ")?;
        let value = Duration::try_from_secs_f64(value.trim().parse().ok()?);
        Some((labels, value.ok()?))
    })
}

pub(super) fn label<'a>(labels: &'a str, name: &str) -> Option<&'a str> {
    let mut labels = labels.split(',');
    labels.find_map(|label| {
        label
            .strip_prefix(name)?
            .strip_prefix("=\"")?
            .strip_suffix('"')
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Lines of etcd 3.6, some with other counts.
    const PAGE: &str = r#"# TYPE etcd_network_peer_round_trip_time_seconds histogram
etcd_network_peer_round_trip_time_seconds_sum{To="2fb15898698084b1"} 0.000909361
etcd_network_peer_round_trip_time_seconds_count{To="2fb15898698084b1"} 4
etcd_server_id{server_id="f07320a67d1aab5d"} 1
grpc_server_handled_total{grpc_code="OK",grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"} 7
grpc_server_handled_total{grpc_code="OK",grpc_method="Range",grpc_service="etcdserverpb.KV",grpc_type="unary"} 1.234567e+06
grpc_server_handled_total{grpc_code="OK",grpc_method="Status",grpc_service="etcdserverpb.Maintenance",grpc_type="unary"} 120
grpc_server_handled_total{grpc_code="Unavailable",grpc_method="Range",grpc_service="etcdserverpb.KV",grpc_type="unary"} 3
grpc_server_started_total{grpc_method="Range",grpc_service="etcdserverpb.KV",grpc_type="unary"} 1
process_start_time_seconds 1.79844159026e+09
"#;

    #[test]
    fn counts_only_served_key_value_requests() {
        let counts = RequestCounts {
            total: 1_234_574,
            reads: 1_234_567,
        };
        let instance = Some("1798441590.26".to_owned());
        let expected = TrafficReport {
            requests: Some(RequestReading::SinceStart { counts, instance }),
            round_trips_us: [(MemberId::from("2fb15898698084b1"), 227)].into(),
        };
        let read_as = |member: &str| parse(PAGE, &MemberId::from(member));
        assert_eq!(read_as("f07320a67d1aab5d"), Some(expected));
        assert_eq!(read_as("2fb15898698084b1"), None);
    }

    #[test]
    fn invalid_or_missing_values_are_unknown() {
        for count in ["0", "NaN", "-1", "1e300", ""] {
            let page = PAGE.replace("} 4\n", &format!("}} {count}\n"));
            assert!(round_trips(&page).is_empty(), "{count}");
        }
        assert_eq!(requests("etcd_server_has_leader 1\n"), None);
    }
}
