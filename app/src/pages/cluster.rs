//! One cluster: its issues, its fault tolerance, and what to do.

use leptos::prelude::*;
use leptos_router::hooks::{use_params_map, use_query_map};

use crate::{
    components::{
        page_head::PageHead,
        ring::{RingSize, ring},
        states::{ErrorState, LoadingState},
        tags::Tone,
    },
    live::use_live,
    pages::lazy_pages::or_out_of_date,
    reactive::{memo, reactive_view},
};

pub mod action_button;
pub mod graph_layout;
pub mod groups_summary;
pub mod head;
pub mod history;
pub mod live_cluster;
pub mod maintenance;
pub mod member_panel;
mod members;
pub mod menu;
mod notices;
mod policy;
mod snapshots;
mod tolerance;
mod topology;

#[cfg(all(test, feature = "ssr"))]
mod tests;

use live_cluster::LiveCluster;
use topology::Drawing;

#[component]
pub fn ClusterPage() -> impl IntoView {
    let params = use_params_map();
    let name = memo(move || {
        params.with(|params| {
            let name = params.get("name").unwrap_or_default();
            match params.get("group") {
                Some(group) => format!("{name}/{group}"),
                None => name,
            }
        })
    });
    let cluster = LiveCluster::of(name);
    let live = use_live();
    // Compared before it is shown, so that patches to the document do not rebuild the page.
    let shown = memo(move || (cluster.is_there(), live.problem.get()));
    reactive_view(move || match shown.get() {
        (true, _) => view! { <ClusterOverview cluster/> }.into_any(),
        (false, Some(problem)) => view! { <PageHead title=name/> <ErrorState problem/> }.into_any(),
        (false, None) => view! { <LoadingCluster name/> }.into_any(),
    })
}

/// Between two pages: shows the summary until the cluster's own document arrives.
#[component]
fn LoadingCluster(name: Memo<String>) -> impl IntoView {
    let summary = use_live().state.with_untracked(|state| {
        let name = name.get_untracked();
        state
            .fleet
            .iter()
            .find(|cluster| cluster.name.as_str() == name)
            .cloned()
    });
    let sentence = summary
        .as_ref()
        .map(|summary| summary.sentence.clone())
        .unwrap_or_default();
    view! {
        <div class="cluster-head">
            {summary.map(|summary| ring(&summary.members, &summary.quorum, Tone::of_summary(&summary), RingSize::Large))}
            <PageHead title=name sentence/>
        </div>
        <LoadingState/>
    }
}

#[component]
fn ClusterOverview(cluster: LiveCluster) -> impl IntoView {
    let query = use_query_map();
    let chosen = memo(move || {
        let requested = query.with(|query| query.get("member"));
        requested.and_then(|text| cluster.member_id(&text))
    });
    let drawing = memo(move || query.with(Drawing::of));
    let many = memo(move || cluster.read(|view| view.groups.is_some()));
    view! {
        <head::Head cluster/>
        {reactive_view(move || chosen.get().map(|id| {
            Suspend::new(async move {
                or_out_of_date(member_panel::member_panel(cluster, id.into()).await)
            })
        }))}
        {notices::notices(cluster)}
        {reactive_view(move || (!many.get()).then(|| view! { <head::KeyFigures cluster/> }))}
        <div class="cluster">
            <div class="cluster-main">
                {reactive_view(move || if many.get() {
                    Suspend::new(async move {
                        or_out_of_date(groups_summary::groups_summary(cluster).await)
                    })
                    .into_any()
                } else {
                    view! {
                        <topology::Topology cluster drawing chosen/>
                        <members::Members cluster chosen/>
                    }
                    .into_any()
                })}
            </div>
            <div class="cluster-side">
                <history::History/>
                <snapshots::Snapshots cluster/>
                // For a program with many groups, tolerance applies to each group.
                {reactive_view(move || (!many.get()).then(|| view! { <tolerance::Tolerance cluster/> }))}
            </div>
        </div>
    }
    .into_any()
}
