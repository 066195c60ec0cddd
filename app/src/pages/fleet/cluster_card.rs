//! One cluster with its members: a fleet of one or two clusters needs no table.

use leptos::prelude::*;
use quorate_domain::text::headline;
use quorate_model::{ClusterSummary, PictureMember};

use super::table::{drawn, leader};
use crate::{
    base::cluster_path,
    components::{
        links::readiness_link,
        ring::RingSize,
        table::{Column, table},
        tags::{RoleTag, StateTag, Tone},
        unbroken::unbroken,
    },
    words::{cluster as common, fleet as words, readiness::READINESS},
};

#[must_use]
pub fn cluster_card(cluster: &ClusterSummary, shows_issue: bool) -> AnyView {
    let name = cluster.name.to_string();
    let href = cluster_path(&name);
    let issue = cluster.issues.first().filter(|_| shows_issue).map(|issue| {
        let class = format!("notice {}", Tone::of_severity(issue.severity).class());
        let shown = headline(issue, &cluster.quorum, &cluster.members);
        view! { <p class=class>{format!("{} {}", shown.fact, shown.consequence)}</p> }
    });
    let verdict = format!("verdict {}", Tone::of_summary(cluster).class());
    let (first, rest) = common::first_sentence(&cluster.sentence);
    let members = (!cluster.members.is_empty()).then(|| members(cluster));
    view! {
        <section class="panel" aria-label=cluster.name.to_string() data-cluster=cluster.name.to_string()>
            <div class="card-head">
                {drawn(cluster, RingSize::Large)}
                <div class="head-words">
                    <h2 class="card-title"><a href=href.clone()>{name}</a></h2>
                    <p><strong class=verdict>{first}</strong> " " {rest}</p>
                    <p class="head-facts">
                        {cluster.title.clone()} " · " {words::LEADER} ": " {leader(cluster)}
                        " · " {READINESS} ": " {readiness_link(cluster.name.as_str())}
                    </p>
                </div>
                <a class="button" href=href>{words::OPEN}</a>
            </div>
            {issue}
            {members}
        </section>
    }
    .into_any()
}

/// Voters first, then by name, so that a new leader moves no row.
fn members(cluster: &ClusterSummary) -> AnyView {
    let mut members: Vec<&PictureMember> = cluster.members.iter().collect();
    members.sort_by_key(|member| (!member.role.votes(), member.name.clone()));
    let caption = format!("{}: {}", cluster.name, common::MEMBERS);
    let columns = [
        Column::Text(common::MEMBER),
        Column::Text(common::ROLE),
        Column::Text(common::STATE),
    ];
    let rows = members.into_iter().map(|member| {
        let leads = cluster.leader.member.as_ref() == Some(&member.id);
        let zone = member.zone.clone();
        let zone = zone.map(|zone| view! { <span class="under">{zone}</span> });
        [
            view! { <span class="wraps">{unbroken(&member.name)}</span> {zone} }.into_any(),
            view! { <RoleTag role=member.role leads/> }.into_any(),
            view! { <StateTag state=member.state in_maintenance=member.in_maintenance/> }
                .into_any(),
        ]
    });
    table("ledger", &caption, columns, rows)
}
