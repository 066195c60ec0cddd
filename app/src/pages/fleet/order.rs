//! The order of the rows. It stays the same while the page is open; the user can sort again.

use std::collections::BTreeSet;

use leptos::prelude::*;
use quorate_domain::view::risk_order;
use quorate_model::ClusterSummary;

use super::query::FleetQuery;
use crate::live::use_live;

/// The cluster names in the order of the last sort.
#[derive(Clone, Copy)]
pub struct RowOrder(RwSignal<Vec<String>>);

impl RowOrder {
    /// The order of the live state: clusters that tolerate the fewest failures first.
    #[must_use]
    pub fn from_live_state() -> Self {
        let names = use_live().state.with_untracked(|state| names(&state.fleet));
        Self(RwSignal::new(names))
    }

    pub fn sort_again(&self, fleet: &[ClusterSummary]) {
        self.0.set(names(fleet));
    }

    /// Whether sorting again would change the order of the existing rows.
    #[must_use]
    pub fn is_outdated(&self, fleet: &[ClusterSummary]) -> bool {
        let now = names(fleet);
        let current = self.0.with(|current| in_order_of(current, &now));
        current != now
    }

    /// The names to show, in order.
    #[must_use]
    pub fn shown(&self, query: &FleetQuery, fleet: &[ClusterSummary]) -> Vec<String> {
        let matching: Vec<String> = fleet
            .iter()
            .filter(|cluster| query.matches(cluster))
            .map(|cluster| cluster.name.0.clone())
            .collect();
        if query.by_name {
            let mut names = matching;
            names.sort();
            return names;
        }
        self.0.with(|current| in_order_of(current, &matching))
    }
}

/// The names, most at risk first.
fn names(fleet: &[ClusterSummary]) -> Vec<String> {
    let mut rows: Vec<&ClusterSummary> = fleet.iter().collect();
    rows.sort_by_key(|cluster| risk_order(cluster));
    let rows = rows.into_iter();
    rows.map(|cluster| cluster.name.0.clone()).collect()
}

/// `names` in the order of `current`; names that are not in `current` come last, in their own order.
fn in_order_of(current: &[String], names: &[String]) -> Vec<String> {
    let (known, wanted): (BTreeSet<_>, BTreeSet<_>) =
        (current.iter().collect(), names.iter().collect());
    let existing = current.iter().filter(|name| wanted.contains(name));
    let new = names.iter().filter(|name| !known.contains(name));
    existing.chain(new).cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::in_order_of;

    fn names(text: &str) -> Vec<String> {
        text.chars().map(String::from).collect()
    }

    #[test]
    fn keeps_order_and_appends_new_rows() {
        assert_eq!(in_order_of(&names("cab"), &names("abcd")), names("cabd"));
        assert_eq!(in_order_of(&names("cab"), &names("ba")), names("ab"));
        assert_eq!(in_order_of(&[], &names("ba")), names("ba"));
    }
}
