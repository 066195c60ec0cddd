//! The snapshots of the cluster: the newest one, where it is, and when the next one is due.

use leptos::prelude::*;
use quorate_model::ClusterView;

use super::live_cluster::LiveCluster;
use crate::{
    base::path,
    components::panel::Panel,
    live::use_live,
    reactive::{memo, reactive_view},
    words::{figures, snapshots as words},
};

/// Without a snapshot or schedule, the page shows this only among the key figures.
#[component]
pub fn Snapshots(cluster: LiveCluster) -> impl IntoView {
    let now = use_live().now;
    let facts = memo(move || cluster.read(|view| facts(view, now.get())));
    reactive_view(move || {
        let facts = facts.get();
        (!facts.is_empty()).then(|| {
            let rows = facts.into_iter().map(|(label, value)| {
                view! { <div><dt>{label}</dt><dd>{value}</dd></div> }.into_any()
            });
            let rows: Vec<AnyView> = rows.collect();
            let all = view! { <a class="panel-aside" href=path("/snapshots")>{words::ALL}</a> };
            view! {
                <Panel id="snapshots" title=words::SNAPSHOTS aside=all.into_any()>
                    <dl class="facts">{rows}</dl>
                </Panel>
            }
        })
    })
}

fn facts(view: &ClusterView, now: quorate_model::Timestamp) -> Vec<(&'static str, String)> {
    let snapshots = &view.snapshots;
    let newest = view.last_snapshot_at.map(|at| figures::ago(now.since(at)));
    let stored = (!snapshots.stored_in.is_empty()).then(|| snapshots.stored_in.join(", "));
    let facts = [
        (words::TAKEN_AGO, newest),
        (
            words::SIZE,
            snapshots.sizes.first().copied().map(words::size),
        ),
        (words::STORED_IN, stored),
        (words::NEXT_RUN, snapshots.next.map(|next| next.in_words())),
    ];
    facts
        .into_iter()
        .filter_map(|(label, value)| Some((label, value?)))
        .collect()
}
