//! A page's title by its path, the same in the server's `<title>` and after client-side navigation.

use crate::{live::PageState, words};

/// `path` is without the base.
#[must_use]
pub fn of_path(path: &str) -> String {
    let name = words::PRODUCT;
    match name_of_path(path) {
        Some(page) => format!("{page} · {name}"),
        None => name.to_owned(),
    }
}

/// The page's own name; `None` if the page does not exist.
#[must_use]
pub fn name_of_path(path: &str) -> Option<String> {
    let mut parts = path.trim_matches('/').splitn(2, '/');
    let first = parts.next()?;
    let rest = parts.next();
    let title = match (first, rest) {
        ("", None) => words::FLEET.to_owned(),
        ("clusters", _) if readiness_cluster(path).is_some() => {
            words::readiness::READINESS.to_owned()
        }
        ("clusters", Some(rest)) => cluster_name(rest),
        ("hosts", None) => words::HOSTS.to_owned(),
        ("hosts", Some(name)) => decode(name),
        ("issues", None) => words::ISSUES.to_owned(),
        ("snapshots", None) => words::SNAPSHOTS.to_owned(),
        ("changes", None) => words::CHANGES.to_owned(),
        ("changes", Some(_)) => words::CHANGE.to_owned(),
        ("plans", Some(_)) => words::PLAN.to_owned(),
        ("activity", None) => words::ACTIVITY.to_owned(),
        ("audit", None) => words::AUDIT.to_owned(),
        ("audit", Some(seq)) => format!("{} {}", words::AUDIT_ENTRY, decode(seq)),
        ("access", None) => words::ACCESS.to_owned(),
        ("sign-in", None) => words::SIGN_IN.to_owned(),
        _ => return None,
    };
    Some(title)
}

/// The title of the plan or the change whose ID ends `path`, once the document has it.
#[must_use]
pub fn of_work(path: &str, state: &PageState) -> Option<String> {
    let id = path.rsplit('/').next()?;
    let plans = state.plans.iter().map(|shown| &shown["plan"]);
    let work = plans.chain(&state.changes).find(|work| work["id"] == id)?;
    work["title"].as_str().map(str::to_owned)
}

/// The target of a path below `clusters/`: a cluster (also for its groups and its readiness), or
/// `cluster/group`.
#[must_use]
pub fn cluster_name(rest: &str) -> String {
    match rest.split_once('/') {
        Some((cluster, "groups" | "readiness")) => decode(cluster),
        _ => decode(&rest.replacen("/groups/", "/", 1)),
    }
}

/// The cluster, if `path` is that of its readiness page.
#[must_use]
pub fn readiness_cluster(path: &str) -> Option<String> {
    let rest = path.trim_matches('/').strip_prefix("clusters/")?;
    let (cluster, page) = rest.split_once('/')?;
    (page == "readiness").then(|| decode(cluster))
}

/// Reverses [`crate::base::segment`]; invalid text stays unchanged.
#[must_use]
pub fn decode(segment: &str) -> String {
    let bytes = percent_encoding::percent_decode_str(segment).collect();
    String::from_utf8(bytes).unwrap_or_else(|_| segment.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_page_has_its_title() {
        assert_eq!(of_path("/"), "Fleet · Quorate");
        assert_eq!(of_path("/clusters/a%20b"), "a b · Quorate");
        assert_eq!(of_path("/clusters/a/groups"), "a · Quorate");
        assert_eq!(of_path("/clusters/a/groups/g%2F7"), "a/g/7 · Quorate");
        assert_eq!(of_path("/clusters/a/readiness"), "Readiness · Quorate");
        assert_eq!(of_path("/clusters/readiness"), "readiness · Quorate");
        assert_eq!(
            of_path("/clusters/a/groups/readiness"),
            "a/readiness · Quorate"
        );
        assert_eq!(of_path("/audit/17"), "Audit entry 17 · Quorate");
        assert_eq!(of_path("/nowhere"), "Quorate");
    }

    #[test]
    fn broken_escape_stays_unchanged() {
        assert_eq!(decode("100%"), "100%");
        assert_eq!(decode("%zz%"), "%zz%");
        assert_eq!(decode("%ff"), "%ff");
    }
}
