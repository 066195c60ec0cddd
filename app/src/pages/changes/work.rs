//! The lists of plans and of maintenance on the page of changes.

use leptos::prelude::*;
use quorate_model::{ClusterName, Maintenance, MaintenanceState};

use crate::{
    base::plan_path,
    components::{
        links::cluster_link,
        panel::Panel,
        table::{Column, table},
        tags::{Tag, Tone},
        timestamp::moment,
        unbroken::unbroken,
    },
    live::ShownPlan,
    words::{self as common, changes as words},
};

/// How many of them are open; empty if none is.
pub fn sentence(plans: &[ShownPlan], maintenance: &[Maintenance]) -> String {
    let plans = plans.iter().filter(|it| !it.plan.state.is_final());
    let ids: Vec<&String> = plans.map(|it| &it.plan.id).collect();
    // A maintenance can outlast its plan.
    let is_open = |it: &&Maintenance| {
        it.state != MaintenanceState::Ended && !it.plan.as_ref().is_some_and(|id| ids.contains(&id))
    };
    common::plans::open_work(ids.len(), maintenance.iter().filter(is_open).count())
}

pub fn plan_list(plans: &[ShownPlan]) -> Option<AnyView> {
    let rows = plans.iter().map(plan_row).collect();
    list("plans", common::plans::PLANS, words::STEPS, rows)
}

pub fn maintenance_list(all: &[Maintenance]) -> Option<AnyView> {
    let rows = all.iter().map(maintenance_row).collect();
    list(
        "maintenance",
        common::maintenance::MAINTENANCE,
        common::maintenance::UNTIL,
        rows,
    )
}

/// `extent` is the heading of the column in which the two lists differ.
fn list(
    id: &'static str,
    title: &'static str,
    extent: &'static str,
    rows: Vec<[AnyView; 7]>,
) -> Option<AnyView> {
    if rows.is_empty() {
        return None;
    }
    let columns = [
        Column::Text(common::audit::WHAT),
        Column::Text(common::cluster::STATE),
        Column::Text(words::CLUSTER),
        Column::Text(words::WHO),
        Column::Text(words::REQUESTED_AT),
        Column::Text(extent),
        Column::Text(words::TICKET),
    ];
    let table = table(
        "ledger changes",
        &words::table(title),
        columns,
        rows.into_iter(),
    );
    Some(view! { <Panel id=id title=title>{table}</Panel> }.into_any())
}

fn plan_row(shown: &ShownPlan) -> [AnyView; 7] {
    let plan = &shown.plan;
    let title = view! {
        <a class="wraps" href=plan_path(&plan.id)>{unbroken(&plan.title)}</a>
        <p class="under">{plan.reason.clone()}</p>
    };
    let (_, details) = common::plans::sentence(shown);
    [
        title.into_any(),
        state(
            Tone::of_plan(plan.state),
            common::plans::state(plan.state),
            &details,
        ),
        cluster_link(&plan.cluster),
        plan.requested_by
            .as_ref()
            .map(|by| by.name.clone())
            .into_any(),
        plan.created_at.map(moment).into_any(),
        common::plans::position(shown).into_any(),
        plan.ticket.clone().into_any(),
    ]
}

fn maintenance_row(maintenance: &Maintenance) -> [AnyView; 7] {
    let title = view! {
        <span class="wraps">{unbroken(&maintenance.title)}</span>
        <p class="under">{maintenance.request.reason.clone()}</p>
    };
    let details = maintenance.outcome.as_deref();
    let details = details.or(maintenance.waiting_for.as_deref());
    let mut clusters: Vec<&ClusterName> = Vec::new();
    for member in &maintenance.members {
        if !clusters.contains(&&member.cluster) {
            clusters.push(&member.cluster);
        }
    }
    let links: Vec<AnyView> = clusters.into_iter().map(cluster_link).collect();
    let tone = Tone::of_maintenance(maintenance.state);
    [
        title.into_any(),
        state(
            tone,
            common::maintenance::state(maintenance.state),
            &common::maintenance::without_commands(details.unwrap_or_default()),
        ),
        view! { <div class="stacked">{links}</div> }.into_any(),
        maintenance.requested_by.name.clone().into_any(),
        moment(maintenance.created_at),
        maintenance
            .ended_at
            .or(maintenance.until)
            .map(moment)
            .into_any(),
        maintenance.request.ticket.clone().into_any(),
    ]
}

fn state(tone: Tone, text: &'static str, details: &str) -> AnyView {
    view! { <Tag tone text/> <p class="under">{unbroken(details)}</p> }.into_any()
}
