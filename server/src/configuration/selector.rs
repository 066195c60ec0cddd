//! The keys `clusters` and `tags`, which have the same meaning in every table that has them.

use quorate_model::ClusterSelector;

use super::{ConfiguredCluster, KeyErrors};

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
    clusters: Option<Vec<String>>,
    tags: Vec<String>,
    without_keys: WithoutKeys,
    known: &[ConfiguredCluster],
    errors: &mut KeyErrors,
) -> ClusterSelector {
    let clusters = match clusters {
        Some(clusters) => clusters,
        None if tags.is_empty() && without_keys == WithoutKeys::Rejected => Vec::new(),
        None => ClusterSelector::all().clusters,
    };
    let selector = ClusterSelector { clusters, tags };
    let key = format!("{path}.clusters");
    if selector.clusters.is_empty() {
        errors.add(&key, "is empty; use \"*\" for all clusters");
    }
    for name in selector.clusters.iter().filter(|name| *name != "*") {
        match known.iter().find(|cluster| cluster.name() == name) {
            None => errors.add(&key, format!("there is no cluster \"{name}\"")),
            Some(cluster) if !cluster.is_selected_by(&selector) => {
                let message = format!(
                    "\"{name}\" has none of the tags; tags narrow the clusters and do not add any"
                );
                errors.add(&key, message);
            }
            Some(_) => {}
        }
    }
    for tag in &selector.tags {
        if !known
            .iter()
            .any(|cluster| cluster.registration.tags.contains(tag))
        {
            let message = format!("no cluster has the tag \"{tag}\"");
            errors.add(format_args!("{path}.tags"), message);
        }
    }
    selector
}
