//! The changes that an etcd cluster has received, according to the metrics of its members.

use std::{collections::BTreeMap, time::Duration};

use super::Cluster;

/// The actions of the audit log, and their gRPC methods.
pub const ACTIONS: [(&str, &str); 4] = [
    ("add_learner", "MemberAdd"),
    ("promote", "MemberPromote"),
    ("remove", "MemberRemove"),
    ("transfer", "MoveLeader"),
];

/// Numbers by action.
pub type Counts = BTreeMap<&'static str, usize>;

pub struct Received {
    http: reqwest::Client,
    /// By process ID, because the counters of a member end with its process.
    processes: BTreeMap<u32, Counts>,
}

impl Default for Received {
    fn default() -> Self {
        let http = crate::http_client().timeout(Duration::from_secs(60));
        Self {
            http: http.build().unwrap(),
            processes: BTreeMap::new(),
        }
    }
}

impl Received {
    /// The totals since the cluster started. Call it before a member stops.
    pub async fn count(&mut self, cluster: &Cluster) -> Counts {
        for node in &cluster.nodes {
            let Some(pid) = node.process.pid() else {
                continue;
            };
            let request = self.http.get(format!("{}/metrics", node.client));
            if let Ok(response) = request.send().await
                && let Ok(metrics) = response.text().await
                && metrics.contains("grpc_server_handled_total")
            {
                let counts = ACTIONS.map(|(action, method)| (action, requests(&metrics, method)));
                self.processes.insert(pid, Counts::from(counts));
            }
        }
        let total =
            |action: &str| -> usize { self.processes.values().map(|counts| counts[action]).sum() };
        Counts::from(ACTIONS.map(|(action, _)| (action, total(action))))
    }
}

/// With `Unavailable`, etcd refuses a change because its members have connected only just now. The driver
/// repeats those on purpose, so they do not count.
fn requests(metrics: &str, method: &str) -> usize {
    let label = format!("grpc_method=\"{method}\"");
    metrics
        .lines()
        .filter(|line| line.starts_with("grpc_server_handled_total{") && line.contains(&label))
        .filter(|line| !line.contains("grpc_code=\"Unavailable\""))
        .map(|line| line.rsplit_once(' ').unwrap().1.parse::<usize>().unwrap())
        .sum()
}
