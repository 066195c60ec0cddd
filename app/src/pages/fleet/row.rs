//! One cluster as a row; a card on a narrow screen.

use leptos::prelude::*;
use quorate_model::{ClusterSummary, LeaderStatus};

use crate::{
    base::cluster_path,
    components::{
        ring::{RingSize, groups_ring, ring},
        spark::spark,
        tags::Tone,
        unbroken::unbroken,
    },
    live::use_live,
    reactive::memo,
    words::{cluster::first_sentence, figures, fleet as words},
};

#[component]
pub fn ClusterRow(name: String) -> impl IntoView {
    let state = use_live().state;
    let href = cluster_path(&name);
    let (wanted, id) = (name.clone(), name.clone());
    let cluster = memo(move || {
        state.with(|state| {
            // They are sorted by name.
            let place = state
                .fleet
                .binary_search_by(|cluster| cluster.name.as_str().cmp(&wanted));
            place.ok().and_then(|at| state.fleet.get(at).cloned())
        })
    });
    let of = move |cell: fn(&ClusterSummary) -> AnyView| {
        move || cluster.with(|cluster| cluster.as_ref().map(cell))
    };
    view! {
        <tr data-cluster=id>
            <th scope="row" class="fleet-cluster">
                <div class="fleet-name">
                    {of(|cluster| drawn(cluster, RingSize::Small))}
                    <a href=href>{name}</a>
                    <span class="under">{of(|cluster| cluster.title.clone().into_any())}</span>
                </div>
            </th>
            <td class="fleet-leader"><span class="fleet-label">{words::LEADER} " "</span>{of(|cluster| unbroken(&leader(cluster)))}</td>
            <td class="fleet-tolerance">{of(tolerance)}</td>
            <td class="fleet-issue">{of(issue)}</td>
            <td class="num fleet-lag"><span class="fleet-label">{words::LAG} " "</span>{of(|cluster| lag(cluster).into_any())}</td>
            <td class="num fleet-spark">{of(|cluster| spark(&cluster.lag_history, line(cluster), Some(words::lag_label(&cluster.lag_history))))}</td>
        </tr>
    }
}

/// The ring of a cluster. A program with many groups has no voters of its own.
pub fn drawn(cluster: &ClusterSummary, size: RingSize) -> AnyView {
    let tone = Tone::of_summary(cluster);
    if words::has_groups(cluster) {
        return groups_ring(tone, size);
    }
    ring(&cluster.members, &cluster.quorum, tone, size)
}

/// The leader's name, or why there is none.
pub fn leader(cluster: &ClusterSummary) -> String {
    let named = cluster.leader.member.as_ref();
    let named = named.map(|id| cluster.name_of(id).to_owned());
    match (cluster.leader.status, named) {
        (LeaderStatus::Agreed, Some(name)) => name,
        (LeaderStatus::Disputed, _) => words::DISPUTED.to_owned(),
        (LeaderStatus::None, _) => words::NO_LEADER.to_owned(),
        _ if words::has_groups(cluster) => words::LEADER_OF_EACH.to_owned(),
        _ => words::LEADER_UNKNOWN.to_owned(),
    }
}

fn tolerance(cluster: &ClusterSummary) -> AnyView {
    let (label, text) = words::tolerance(cluster);
    let label = label.map(|label| view! { <span class="fleet-label">{label} " "</span> });
    view! { <span class=format!("tag {}", Tone::of_summary(cluster).class())>{label} {text}</span> }
        .into_any()
}

fn line(cluster: &ClusterSummary) -> Tone {
    match Tone::of_summary(cluster) {
        Tone::Ok => Tone::Plain,
        tone => tone,
    }
}

fn issue(cluster: &ClusterSummary) -> AnyView {
    match cluster.issues.first() {
        Some(issue) => unbroken(&first_sentence(&issue.text).0),
        None => view! { <span class="fleet-nothing">{words::NO_ISSUE}</span> }.into_any(),
    }
}

fn lag(cluster: &ClusterSummary) -> String {
    cluster
        .worst_lag
        .map_or_else(|| words::LAG_UNKNOWN.to_owned(), figures::number)
}
