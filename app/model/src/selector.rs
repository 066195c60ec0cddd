//! Which clusters a grant, an approval rule, a receiver, a schedule or a storage applies to.

use serde::{Deserialize, Serialize};

use crate::ClusterName;

/// Selects clusters by name, and narrows the selection by tags. Tags never add a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterSelector {
    /// Names, or `*` for all.
    pub clusters: Vec<String>,
    /// Only clusters with one of these tags. Empty: with any tags or none.
    #[serde(default)]
    pub tags: Vec<String>,
}

impl ClusterSelector {
    #[must_use]
    pub fn all() -> Self {
        Self {
            clusters: vec!["*".to_owned()],
            tags: Vec::new(),
        }
    }

    #[must_use]
    pub fn new(clusters: &[&str], tags: &[&str]) -> Self {
        let owned = |texts: &[&str]| texts.iter().map(|text| (*text).to_owned()).collect();
        Self {
            clusters: owned(clusters),
            tags: owned(tags),
        }
    }

    /// Whether it selects the cluster with this name and these tags.
    #[must_use]
    pub fn covers(&self, name: &ClusterName, tags: &[String]) -> bool {
        let is_tagged = self.tags.is_empty() || self.tags.iter().any(|tag| tags.contains(tag));
        self.has_name(name.as_str()) && is_tagged
    }

    /// Whether it selects every cluster that `other` selects, whichever clusters exist.
    #[must_use]
    pub fn includes(&self, other: &Self) -> bool {
        let has_tags = self.tags.is_empty()
            || (!other.tags.is_empty() && other.tags.iter().all(|tag| self.tags.contains(tag)));
        has_tags && other.clusters.iter().all(|name| self.has_name(name))
    }

    #[must_use]
    pub fn covers_everything(&self) -> bool {
        self.tags.is_empty() && self.has_name("*")
    }

    fn has_name(&self, name: &str) -> bool {
        self.clusters.iter().any(|it| it == "*" || it == name)
    }
}
