//! Reads the metrics of all members, a few at a time.

use futures::future::join_all;
use quorate_model::{MemberId, TrafficReport};
use url::Url;

/// Leaves most of a cluster's slots for requests to the polls.
const AT_ONCE: usize = 8;

pub(crate) async fn read_all<F>(
    members: Vec<(MemberId, Url)>,
    read: impl Fn(MemberId, Url) -> F,
) -> Vec<(MemberId, TrafficReport)>
where
    F: Future<Output = Option<TrafficReport>>,
{
    let mut reports = Vec::new();
    for chunk in members.chunks(AT_ONCE) {
        let mut reads = Vec::new();
        for (id, url) in chunk {
            reads.push(read(id.clone(), url.clone()));
        }
        let results = join_all(reads).await;
        for ((id, _), report) in chunk.iter().zip(results) {
            reports.extend(report.map(|report| (id.clone(), report)));
        }
    }
    reports
}
