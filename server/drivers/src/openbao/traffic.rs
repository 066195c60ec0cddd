//! Client requests, from the JSON of `sys/metrics`. The Prometheus format has totals, but is off by default.

use std::{collections::BTreeMap, time::Duration};

use quorate_model::{MemberId, RequestCounts, RequestReading, TrafficReport};
use serde::Deserialize;
use url::Url;

use super::{Openbao, identity, probe::without_forwarding};

/// The JSON covers the last complete interval. Its length is not a setting.
const INTERVAL_MS: u64 = 10_000;
/// All of Quorate's own requests go to these mounts.
const OWN_MOUNTS: [&str; 2] = ["sys-", "auth-token-"];

#[derive(Deserialize)]
struct TrafficMetrics {
    #[serde(rename = "Samples")]
    samples: Vec<Sample>,
}

#[derive(Deserialize)]
struct Sample {
    /// `vault.route.OPERATION.MOUNT` for requests.
    #[serde(rename = "Name")]
    name: String,
    #[serde(rename = "Count")]
    count: u64,
}

impl Openbao {
    /// `None` unless `member` itself answers. A standby that would forward the request redirects it.
    pub(super) async fn read_traffic(
        &self,
        member: &MemberId,
        url: &Url,
        wait: Duration,
    ) -> Option<TrafficReport> {
        if self.cluster.state().address_book.is_shared(url) {
            return None;
        }
        let node = self.node(url, wait);
        let call = node.get("sys/metrics");
        let reply = without_forwarding(call).send().await.ok()?.success().ok()?;
        // The gauge with the ID is missing in the first seconds of a process.
        if identity::own_id(reply.json().ok()?).is_some_and(|id| id != *member) {
            return None;
        }
        Some(TrafficReport {
            requests: Some(RequestReading::Interval {
                counts: count_requests(&reply.json().ok()?),
                ms: INTERVAL_MS,
            }),
            round_trips_us: BTreeMap::new(),
        })
    }
}

fn count_requests(metrics: &TrafficMetrics) -> RequestCounts {
    let mut counts = RequestCounts::default();
    for sample in &metrics.samples {
        let route = sample.name.split_once(".route.");
        let route = route.and_then(|(_, route)| route.split_once('.'));
        let Some((operation, _)) = route.filter(|(_, mount)| !OWN_MOUNTS.contains(mount)) else {
            continue;
        };
        // OpenBao starts other operations itself, such as `rollback` and `revoke`.
        let is_read = matches!(operation, "read" | "list" | "scan");
        if is_read || matches!(operation, "create" | "update" | "patch" | "delete") {
            counts.total = counts.total.saturating_add(sample.count);
        }
        if is_read {
            counts.reads = counts.reads.saturating_add(sample.count);
        }
    }
    counts
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Of OpenBao 2.7.2 with default settings, with fewer fields.
    const METRICS: &str = r#"{"Timestamp":"2026-12-28 07:06:50 +0000 UTC","Samples":[
{"Name":"vault.core.handle_request","Count":15,"Rate":0.9035030849277973,"Labels":{}},
{"Name":"vault.route.create.kv-","Count":2,"Rate":0.3676643133163452,"Labels":{}},
{"Name":"vault.route.list.kv-","Count":1,"Rate":0.0032249998301267626,"Labels":{}},
{"Name":"vault.route.read.auth-token-","Count":1,"Rate":0.011947400122880935,"Labels":{}},
{"Name":"vault.route.read.kv-","Count":3,"Rate":0.01372660007327795,"Labels":{}},
{"Name":"vault.route.read.sys-","Count":6,"Rate":0.024015999957919122,"Labels":{}},
{"Name":"vault.route.update.kv-","Count":1,"Rate":0.15071510076522826,"Labels":{}},
{"Name":"vault.route.update.sys-","Count":1,"Rate":0.2567054986953735,"Labels":{}}]}"#;

    #[test]
    fn counts_requests_without_quorates_own() -> serde_json::Result<()> {
        let counts = count_requests(&serde_json::from_str(METRICS)?);
        assert_eq!(counts, RequestCounts { total: 7, reads: 4 });
        Ok(())
    }
}
