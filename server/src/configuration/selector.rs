//! The keys `clusters` and `tags`, which have the same meaning in every table that has them.

use quorate_model::ClusterSelector;

use super::{Cluster, Problems};

/// What a table applies to if it has neither key.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum WithoutKeys {
    AllClusters,
    Rejected,
}

/// Reads both keys of the table at `path`. Reports each name and tag that selects no cluster, because
/// someone would rely on it.
pub fn read(
    path: &str,
    (clusters, tags): (Option<Vec<String>>, Vec<String>),
    without_keys: WithoutKeys,
    known: &[Cluster],
    problems: &mut Problems,
) -> ClusterSelector {
    let clusters = match clusters {
        Some(clusters) => clusters,
        None if tags.is_empty() && without_keys == WithoutKeys::Rejected => Vec::new(),
        None => ClusterSelector::all().clusters,
    };
    let selector = ClusterSelector { clusters, tags };
    let key = format!("{path}.clusters");
    if selector.clusters.is_empty() {
        problems.add(&key, "is empty; use \"*\" for all clusters");
    }
    for name in selector.clusters.iter().filter(|name| *name != "*") {
        match known.iter().find(|cluster| cluster.name() == name) {
            None => problems.add(&key, format!("there is no cluster \"{name}\"")),
            Some(cluster) if !cluster.is_selected_by(&selector) => {
                let problem = format!(
                    "\"{name}\" has none of the tags; tags narrow the clusters and do not add any"
                );
                problems.add(&key, problem);
            }
            Some(_) => {}
        }
    }
    for tag in &selector.tags {
        if !known.iter().any(|it| it.registration.tags.contains(tag)) {
            let problem = format!("no cluster has the tag \"{tag}\"");
            problems.add(format_args!("{path}.tags"), problem);
        }
    }
    selector
}

impl Cluster {
    pub(super) fn is_selected_by(&self, selector: &ClusterSelector) -> bool {
        selector.covers(&self.registration.name, &self.registration.tags)
    }
}
