//! The plans, maintenance and changes of all clusters: open ones first, then the newest.

use leptos::prelude::*;
use quorate_domain::urgency::waits_for_person;
use quorate_model::{Change, ChangeState, ClusterName, Maintenance, MaintenanceState};

use crate::{
    base::{change_path, path, plan_path},
    components::{
        change_dialog::progress::sentence,
        links::{cluster_link, review_link},
        page_head::PageHead,
        panel::Panel,
        states::{EmptyState, ErrorState},
        table::{Column, table},
        tags::{ChangeTag, Tag, Tone},
        timestamp::moment,
        unbroken::unbroken,
    },
    live::{ShownPlan, parsed, use_live},
    reactive::{memo, reactive_view},
    words::{self as common, changes as words, figures},
};

#[component]
pub fn ChangesPage() -> impl IntoView {
    let live = use_live();
    let changes = memo(move || live.state.with(|state| parsed::<Change>(&state.changes)));
    let plans = memo(move || live.state.with(|state| parsed::<ShownPlan>(&state.plans)));
    let maintenance = memo(move || {
        live.state
            .with(|state| parsed::<Maintenance>(&state.maintenance))
    });
    let is_empty = memo(move || {
        changes.with(Vec::is_empty) && plans.with(Vec::is_empty) && maintenance.with(Vec::is_empty)
    });
    let open = move || plans.with(|plans| maintenance.with(|all| work_sentence(plans, all)));
    let sentence = move || {
        changes.with(|changes| {
            if is_empty.get() {
                words::NONE_YET.to_owned()
            } else {
                words::sentence(running(changes).count(), waiting(changes).count())
            }
        })
    };
    let awaited = memo(move || {
        plans.with(|plans| {
            let shown = plans
                .iter()
                .find(|shown| waits_for_person(shown.plan.state))?;
            Some(shown.plan.id.clone())
        })
    });
    let review = reactive_view(move || awaited.get().map(|id| review_link(&id)));
    view! {
        <PageHead title=common::CHANGES sentence=Signal::derive(sentence) rest=Signal::derive(open)>{review}</PageHead>
        {reactive_view(move || plans.with(|plans| plan_list(plans)))}
        {reactive_view(move || maintenance.with(|all| maintenance_list(all)))}
        {move || match live.problem.get() {
            Some(problem) => view! { <ErrorState problem/> }.into_any(),
            None if is_empty.get() => empty(),
            None => changes.with(|changes| lists(changes)),
        }}
    }
}

fn running(changes: &[Change]) -> impl Iterator<Item = &Change> {
    let open = changes.iter().filter(|change| !change.state.is_final());
    open.filter(|change| change.state != ChangeState::AwaitingApproval)
}

fn waiting(changes: &[Change]) -> impl Iterator<Item = &Change> {
    let waits = |change: &&Change| change.state == ChangeState::AwaitingApproval;
    changes.iter().filter(waits)
}

fn empty() -> AnyView {
    view! {
        <EmptyState title=words::EMPTY>
            <pre tabindex="0">{words::EXAMPLE}</pre>
            <a class="button" href=path("/")>{common::TO_FLEET}</a>
        </EmptyState>
    }
    .into_any()
}

fn lists(changes: &[Change]) -> AnyView {
    let awaited: Vec<&Change> = waiting(changes).collect();
    let under_way: Vec<&Change> = running(changes).collect();
    let done: Vec<&Change> = changes
        .iter()
        .filter(|change| change.state.is_final())
        .collect();
    view! {
        {(!awaited.is_empty()).then(|| panel("waiting", words::WAITING, &awaited))}
        {(!under_way.is_empty()).then(|| panel("running", words::RUNNING, &under_way))}
        {(!done.is_empty()).then(|| panel("done", words::DONE, &done))}
    }
    .into_any()
}

fn panel(id: &'static str, title: &'static str, changes: &[&Change]) -> AnyView {
    let columns = [
        Column::Text(words::WHAT),
        Column::Text(words::STATE),
        Column::Text(words::CLUSTER),
        Column::Text(words::WHO),
        Column::Text(words::REQUESTED_AT),
        Column::Text(words::TOOK),
        Column::Text(words::TICKET),
    ];
    let rows = changes.iter().map(|change| row(change));
    let table = table("ledger changes", &words::table(title), columns, rows);
    view! { <Panel id=id title=title>{table}</Panel> }.into_any()
}

fn row(change: &Change) -> [AnyView; 7] {
    let took = change
        .ended_at
        .map(|ended| figures::duration(ended.since(change.created_at)));
    let title = view! {
        <a class="wraps" href=change_path(&change.id.0)>{unbroken(&change.title)}</a>
        <p class="under">{change.reason.clone()}</p>
    };
    let result = match (change.state, &change.waiting_for) {
        (ChangeState::AwaitingApproval, Some(what)) => words::approvals(what).to_owned(),
        _ => sentence(change),
    };
    let state = view! {
        <ChangeTag state=change.state/>
        <p class="under">{unbroken(&result)}</p>
    };
    [
        title.into_any(),
        state.into_any(),
        cluster_link(&change.cluster),
        change.requested_by.name.clone().into_any(),
        moment(change.created_at),
        took.into_any(),
        change.ticket.clone().into_any(),
    ]
}

/// How many of them are open; empty if none is.
fn work_sentence(plans: &[ShownPlan], maintenance: &[Maintenance]) -> String {
    let plans = plans.iter().filter(|shown| !shown.plan.state.is_final());
    let ids: Vec<&String> = plans.map(|shown| &shown.plan.id).collect();
    // A maintenance can outlast its plan.
    let is_open = |maintenance: &&Maintenance| {
        maintenance.state != MaintenanceState::Ended
            && !maintenance
                .plan
                .as_ref()
                .is_some_and(|id| ids.contains(&id))
    };
    common::plans::open_work(ids.len(), maintenance.iter().filter(is_open).count())
}

fn plan_list(plans: &[ShownPlan]) -> Option<AnyView> {
    let rows = plans.iter().map(plan_row).collect();
    list("plans", common::plans::PLANS, words::STEPS, rows)
}

fn maintenance_list(all: &[Maintenance]) -> Option<AnyView> {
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
