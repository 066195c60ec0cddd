//! Links that several pages show.

use leptos::prelude::*;
use quorate_model::ClusterName;

use crate::base::{cluster_path, path, plan_path, recovery_path};
use crate::words::cluster::REVIEW_PLAN;

/// A cluster's name, as a link to its page.
#[must_use]
pub fn cluster_link(cluster: &ClusterName) -> AnyView {
    let href = cluster_path(cluster.as_str());
    view! { <a href=href>{cluster.0.clone()}</a> }.into_any()
}

/// A link to the recovery of `place`: a cluster, or `cluster/group`.
#[must_use]
pub fn recovery_link(place: &str, class: &'static str, text: &'static str) -> AnyView {
    let href = recovery_path(place, &[]);
    view! { <a class=class href=href rel="external">{text}</a> }.into_any()
}

/// The main button of a page on which a plan waits for a person.
#[must_use]
pub fn review_link(plan: &str) -> AnyView {
    view! { <a class="button button-primary" href=plan_path(plan)>{REVIEW_PLAN}</a> }.into_any()
}

/// A link to an audit entry.
#[must_use]
pub fn entry_link(seq: u64, text: String) -> AnyView {
    view! { <a href=path(&format!("/audit/{seq}"))>{text}</a> }.into_any()
}
