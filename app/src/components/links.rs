//! Links that several pages show.

use leptos::prelude::*;
use quorate_model::ClusterName;

use crate::{
    base::{cluster_path, path, plan_path, readiness_path, recovery_path},
    live::use_live,
    reactive::memo,
    words::{cluster::REVIEW_PLAN, readiness},
};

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

/// "5 of 7", as a link to the readiness of a cluster. It has no colour: what is missing is no issue.
#[must_use]
pub fn readiness_link(cluster: &str) -> AnyView {
    let state = use_live().state;
    let href = readiness_path(cluster);
    let title = readiness::title(cluster);
    let cluster = cluster.to_owned();
    let text = memo(move || {
        let score = state.with(|state| state.readiness_of(&cluster));
        score.map_or_else(|| readiness::CHECK.to_owned(), |score| score.to_string())
    });
    view! { <a class="readiness-link" href=href title=title>{move || text.get()}</a> }.into_any()
}

/// A link to an audit entry.
#[must_use]
pub fn entry_link(seq: u64, text: String) -> AnyView {
    view! { <a href=path(&format!("/audit/{seq}"))>{text}</a> }.into_any()
}
