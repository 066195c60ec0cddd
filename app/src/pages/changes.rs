//! The plans, maintenance and changes of all clusters: open ones first, then the newest.

use leptos::prelude::*;
use quorate_model::{Change, ChangeState, Maintenance};

use crate::{
    base::{change_path, path},
    components::{
        change_dialog::progress::sentence,
        links::cluster_link,
        page_head::PageHead,
        panel::Panel,
        states::{EmptyState, ErrorState},
        table::{Column, table},
        tags::ChangeTag,
        timestamp::moment,
        unbroken::unbroken,
    },
    live::{ShownPlan, parsed, use_live},
    reactive::{memo, reactive_view},
    words::{self as common, changes as words, figures},
};

mod work;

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
    let open = move || plans.with(|plans| maintenance.with(|all| work::sentence(plans, all)));
    let sentence = move || {
        changes.with(|changes| {
            if is_empty.get() {
                words::NONE_YET.to_owned()
            } else {
                words::sentence(running(changes).count(), waiting(changes).count())
            }
        })
    };
    view! {
        <PageHead title=common::CHANGES sentence=Signal::derive(sentence) rest=Signal::derive(open)/>
        {reactive_view(move || plans.with(|plans| work::plan_list(plans)))}
        {reactive_view(move || maintenance.with(|all| work::maintenance_list(all)))}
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
