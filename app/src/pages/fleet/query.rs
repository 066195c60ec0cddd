//! The query of the start page, as in its URL: `?q=eu&tag=prod&issues=1&sort=name`.

use std::collections::BTreeMap;

use leptos_router::params::ParamsMap;
use quorate_domain::view::needs_attention;
use quorate_model::ClusterSummary;

use crate::base::with_query;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FleetQuery {
    pub text: String,
    pub issues: bool,
    pub kind: Option<String>,
    pub tag: Option<String>,
    /// Sorted by name; otherwise by tolerance, the least first.
    pub by_name: bool,
    /// All rows at once, for browsers without scripts.
    pub all: bool,
}

/// A value that clusters share.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Facet {
    Kind(String),
    Tag(String),
}

impl Facet {
    #[must_use]
    pub fn label(&self) -> &str {
        match self {
            Self::Kind(label) | Self::Tag(label) => label,
        }
    }
}

impl FleetQuery {
    #[must_use]
    pub fn of(params: &ParamsMap) -> Self {
        let parameter = |name: &str| params.get(name).filter(|value| !value.is_empty());
        Self {
            text: parameter("q").unwrap_or_default(),
            issues: parameter("issues").is_some(),
            kind: parameter("kind"),
            tag: parameter("tag"),
            by_name: parameter("sort").as_deref() == Some("name"),
            all: parameter("rows").as_deref() == Some("all"),
        }
    }

    #[must_use]
    pub fn matches(&self, cluster: &ClusterSummary) -> bool {
        let kind = self
            .kind
            .as_deref()
            .is_none_or(|kind| cluster.kind.title() == kind);
        let tag = self
            .tag
            .as_ref()
            .is_none_or(|tag| cluster.tags.contains(tag));
        kind && tag && (!self.issues || needs_attention(cluster)) && self.reads(cluster)
    }

    /// The row must contain every typed word.
    fn reads(&self, cluster: &ClusterSummary) -> bool {
        let mut row = format!("{} {}", cluster.name, cluster.title).to_lowercase();
        for more in cluster.tags.iter().chain(&cluster.zones) {
            row.push(' ');
            row.push_str(&more.to_lowercase());
        }
        self.text
            .to_lowercase()
            .split_whitespace()
            .all(|word| row.contains(word))
    }

    #[must_use]
    pub fn without_text(mut self) -> Self {
        self.text.clear();
        self
    }

    #[must_use]
    pub fn by_tolerance(mut self) -> Self {
        self.by_name = false;
        self
    }

    #[must_use]
    pub fn by_name(mut self) -> Self {
        self.by_name = true;
        self
    }

    #[must_use]
    pub fn with_all_rows(mut self) -> Self {
        self.all = true;
        self
    }

    #[must_use]
    pub fn issues_toggled(mut self) -> Self {
        self.issues = !self.issues;
        self
    }

    #[must_use]
    pub fn holds(&self, facet: &Facet) -> bool {
        match facet {
            Facet::Kind(kind) => self.kind.as_ref() == Some(kind),
            Facet::Tag(tag) => self.tag.as_ref() == Some(tag),
        }
    }

    #[must_use]
    pub fn toggled(mut self, facet: &Facet) -> Self {
        let is_selected = self.holds(facet);
        match facet {
            Facet::Kind(kind) => self.kind = (!is_selected).then(|| kind.clone()),
            Facet::Tag(tag) => self.tag = (!is_selected).then(|| tag.clone()),
        }
        self
    }

    /// As names and values, without defaults.
    #[must_use]
    pub fn pairs(&self) -> Vec<(&'static str, String)> {
        let text = (!self.text.is_empty()).then(|| ("q", self.text.clone()));
        let kind = self.kind.clone().map(|kind| ("kind", kind));
        let tag = self.tag.clone().map(|tag| ("tag", tag));
        let issues = self.issues.then(|| ("issues", "1".to_owned()));
        let sort = self.by_name.then(|| ("sort", "name".to_owned()));
        let rows = self.all.then(|| ("rows", "all".to_owned()));
        [text, kind, tag, issues, sort, rows]
            .into_iter()
            .flatten()
            .collect()
    }

    #[must_use]
    pub fn address(&self, home: &str) -> String {
        with_query(home, &self.pairs())
    }
}

/// The kinds (if there are several) and tags of all clusters with their counts, the most common
/// first.
#[must_use]
pub fn facets(fleet: &[ClusterSummary], limit: usize) -> Vec<(Facet, u64)> {
    let mut counts: BTreeMap<Facet, u64> = BTreeMap::new();
    for cluster in fleet {
        *counts
            .entry(Facet::Kind(cluster.kind.title().to_owned()))
            .or_default() += 1;
        for tag in &cluster.tags {
            *counts.entry(Facet::Tag(tag.clone())).or_default() += 1;
        }
    }
    let kinds = counts
        .keys()
        .filter(|facet| matches!(facet, Facet::Kind(_)))
        .count();
    let mut facets: Vec<(Facet, u64)> = counts
        .into_iter()
        .filter(|(facet, _)| kinds > 1 || matches!(facet, Facet::Tag(_)))
        .collect();
    facets.sort_by_key(|facet| std::cmp::Reverse(facet.1));
    facets.truncate(limit);
    facets
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn query_survives_url_round_trip() {
        let query = FleetQuery {
            text: "eu west&x".to_owned(),
            issues: true,
            kind: Some("OpenBao".to_owned()),
            tag: Some("prod".to_owned()),
            by_name: true,
            all: true,
        };
        let params: ParamsMap = query
            .pairs()
            .into_iter()
            .map(|(name, value)| (name.to_owned(), value))
            .collect();
        assert_eq!(FleetQuery::of(&params), query);
        assert_eq!(
            query.address("/"),
            "/?q=eu%20west%26x&kind=OpenBao&tag=prod&issues=1&sort=name&rows=all"
        );
        assert_eq!(FleetQuery::default().address("/base/"), "/base/");
    }

    #[test]
    fn facet_is_removed_by_selecting_it_again() {
        let facet = Facet::Tag("prod".to_owned());
        let query = FleetQuery::default().toggled(&facet);
        assert!(query.holds(&facet));
        assert_eq!(query.toggled(&facet), FleetQuery::default());
    }
}
