//! The base path of all URLs. All paths are built here.

use leptos::prelude::use_context;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// Empty at the root of a host, else like `/quorate`: with a leading slash and without a trailing
/// one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BasePath(pub String);

impl BasePath {
    /// `to` starts with a slash: `/clusters/vault-eu`.
    #[must_use]
    pub fn path(&self, to: &str) -> String {
        format!("{}{to}", self.0.trim_end_matches('/'))
    }

    /// `path` without the base: both `/quorate/audit` and `/audit` become `/audit`.
    #[must_use]
    pub fn strip<'a>(&self, path: &'a str) -> &'a str {
        let rest = path
            .strip_prefix(self.0.trim_end_matches('/'))
            .unwrap_or(path);
        match rest {
            "" => "/",
            inside if inside.starts_with('/') => inside,
            _ => path,
        }
    }
}

/// A path for a link. Call it while rendering, not in an event handler.
///
/// Links that the router must leave to the server (downloads, sign-in links) need the attribute
/// `rel="external"` or `download`.
#[must_use]
pub fn path(to: &str) -> String {
    use_context::<BasePath>().unwrap_or_default().path(to)
}

/// The page of a cluster, or of one group of a program with many groups: `cluster/group`.
#[must_use]
pub fn cluster_path(name: &str) -> String {
    match name.split_once('/') {
        None => path(&format!("/clusters/{}", segment(name))),
        Some((name, group)) => path(&format!(
            "/clusters/{}/groups/{}",
            segment(name),
            segment(group)
        )),
    }
}

/// The page with the readiness of a cluster.
#[must_use]
pub fn readiness_path(cluster: &str) -> String {
    format!("{}/readiness", cluster_path(cluster))
}

/// The page for the recovery of a cluster, or of one group: `cluster/group`. `source` is the query
/// that chooses where the data comes from. Only the server renders this page.
#[must_use]
pub fn recovery_path(place: &str, source: &[(&str, String)]) -> String {
    let mut query = source.to_vec();
    let mut name = place;
    if let Some((cluster, group)) = place.split_once('/') {
        name = cluster;
        query.push(("group", group.to_owned()));
    }
    with_query(&format!("{}/recovery", cluster_path(name)), &query)
}

/// The page of a change.
#[must_use]
pub fn change_path(id: &str) -> String {
    path(&format!("/changes/{}", segment(id)))
}

/// The page of a host, by any of its names.
#[must_use]
pub fn host_path(name: &str) -> String {
    path(&format!("/hosts/{}", segment(name)))
}

/// The page of a plan.
#[must_use]
pub fn plan_path(id: &str) -> String {
    path(&format!("/plans/{}", segment(id)))
}

/// `path` with these names and values as its query, if there are any.
#[must_use]
pub fn with_query(path: &str, pairs: &[(&str, String)]) -> String {
    let mut url = path.to_owned();
    for (index, (name, value)) in pairs.iter().enumerate() {
        url.push(if index == 0 { '?' } else { '&' });
        url.push_str(name);
        url.push('=');
        url.push_str(&segment(value));
    }
    url
}

/// `text` as a path segment or a query value: percent-encodes everything but unreserved characters.
#[must_use]
pub fn segment(text: &str) -> String {
    const ENCODED: &AsciiSet = &NON_ALPHANUMERIC
        .remove(b'-')
        .remove(b'.')
        .remove(b'_')
        .remove(b'~');
    utf8_percent_encode(text, ENCODED).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn base_path_is_added_and_stripped() {
        let base = BasePath("/quorate".to_owned());
        assert_eq!(base.path("/audit"), "/quorate/audit");
        assert_eq!(base.strip("/quorate/audit"), "/audit");
        assert_eq!(base.strip("/quorate"), "/");
        assert_eq!(base.strip("/quorates"), "/quorates");
        assert_eq!(BasePath::default().strip("/audit"), "/audit");
    }

    #[test]
    fn name_cannot_escape_its_path_segment() {
        assert_eq!(segment("a/../b c?d"), "a%2F..%2Fb%20c%3Fd");
    }
}
