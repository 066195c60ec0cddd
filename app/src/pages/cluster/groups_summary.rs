//! A program with many groups: its hosts, the number of groups per state, and the link to their
//! list.

use leptos::prelude::*;
use quorate_model::ClusterView;

use super::live_cluster::LiveCluster;
use crate::{
    api::groups::GroupsQuery,
    base::cluster_path,
    lazy_part::part,
    pages::groups,
    reactive::{memo, reactive_view},
    words::groups as words,
};

part! {
    /// Few clusters have groups, so this is not part of the first load.
    overview: pub fn groups_summary / preload_groups_summary (cluster: LiveCluster) {
        view! { <GroupsSummary cluster/> }.into_any()
    }
}

#[component]
fn GroupsSummary(cluster: LiveCluster) -> impl IntoView {
    let place = memo(move || cluster.read(ClusterView::place));
    let groups = memo(move || groups::without_ages(cluster.read(|view| view.groups.clone())));
    let query = move || GroupsQuery {
        cluster: place.get(),
        ..GroupsQuery::default()
    };
    view! {
        {reactive_view(move || groups.with(|groups| groups.as_ref().map(|groups| groups::summary_panels(&query(), groups))))}
        <p>
            <a class="button" href=move || format!("{}/groups", cluster_path(&place.get()))>
                {words::OPEN}
            </a>
        </p>
    }
    .into_any()
}
