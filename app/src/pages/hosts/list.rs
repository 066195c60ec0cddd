//! One row for each machine: its members, and whether it may stop now.

use leptos::prelude::*;
use quorate_model::{HostAnswer, HostRow};

use super::{
    HostContent, LiveHost, answer_view, has_banner, host_link, is_replacement_advised, jobs::Job,
    maintenance_button, member_badge, menu, outage_banner,
};
use crate::{
    base::path,
    components::{
        page_head::PageHead,
        states::{EmptyState, ErrorState, LoadingState},
        text_filter::text_filter,
    },
    live::{parsed, use_live},
    pages::fleet::{no_cluster, table::in_order_of},
    reactive::{keyed_list, memo, reactive_view},
    session::use_session,
    words::{self as common, hosts as words},
};

/// The host's page has the others.
const MOST_MEMBERS: usize = 6;

#[component]
pub fn HostsPage() -> impl IntoView {
    let live = use_live();
    let list = memo(move || match live.state.with(HostContent::of)? {
        HostContent::List { filter, counts } => Some((filter, counts)),
        HostContent::Page { .. } => None,
    });
    let rows = memo(move || live.state.with(|state| parsed::<HostRow>(&state.hosts)));
    let sentence = memo(move || {
        list.get()
            .map(|(_, counts)| rows.with(|rows| words::list_sentence(&counts, rows)))
            .unwrap_or_default()
    });
    let is_empty = memo(move || list.get().map(|(_, counts)| counts.total == 0));
    let has_clusters = memo(move || live.state.with(|state| state.navigation.clusters > 0));
    let filter = memo(move || list.get().unwrap_or_default().0);
    let matching = memo(move || list.get().unwrap_or_default().1.matching);
    let session = use_session();
    let content = reactive_view(move || match (live.problem.get(), is_empty.get()) {
        (Some(problem), _) => view! { <ErrorState problem/> }.into_any(),
        (None, None) => view! { <LoadingState/> }.into_any(),
        (None, Some(false)) => table(rows, filter, matching),
        (None, Some(true)) if !has_clusters.get() => no_cluster::next_step(session.as_ref()),
        (None, Some(true)) => view! {
            <EmptyState title=words::NO_MEMBERS hint=words::NO_MEMBERS_HINT>
                <a class="button" href=path("/issues")>{common::ISSUES}</a>
            </EmptyState>
        }
        .into_any(),
    });
    view! {
        <PageHead
            title=common::HOSTS
            sentence=Signal::derive(move || sentence.get().0)
            rest=Signal::derive(move || sentence.get().1)
        >
            {text_filter("/hosts", words::FILTER, memo(Vec::new))}
        </PageHead>
        {content}
    }
    .into_any()
}

pub(super) fn table(
    rows: Memo<Vec<HostRow>>,
    filter: Memo<String>,
    matching: Memo<usize>,
) -> AnyView {
    // Rows keep their positions until the filter changes.
    let order = Memo::new(move |before: Option<&(String, Vec<String>)>| {
        let names: Vec<String> =
            rows.with(|rows| rows.iter().map(|row| row.summary.name.clone()).collect());
        let filter = filter.get();
        match before {
            Some((same, order)) if *same == filter => (filter, in_order_of(order, &names)),
            _ => (filter, names),
        }
    });
    let worst = LiveHost(memo(move || {
        rows.with(|rows| rows.iter().find(|row| has_banner(row)).cloned())
    }));
    let shown = memo(move || rows.with(Vec::len));
    let end = reactive_view(move || {
        match (shown.get(), matching.get()) {
        (0, _) => view! { <p class="fleet-none">{words::NONE_MATCH} " " <a href=path("/hosts")>{words::SHOW_ALL}</a></p> }.into_any(),
        (shown, matching) if shown < matching => view! { <p class="fleet-none">{words::first_of(shown, matching)}</p> }.into_any(),
        _ => ().into_any(),
    }
    });
    view! {
        {outage_banner(worst, memo(|| true))}
        <div class="panel hosts-panel">
            <table class="ledger hosts">
                <caption class="unseen">{common::HOSTS}</caption>
                <thead>
                    <tr>
                        <th scope="col">{words::HOST}</th>
                        <th scope="col">{words::ZONE}</th>
                        <th scope="col">{words::MEMBERS}</th>
                        <th scope="col">{words::MAY_STOP}</th>
                        <th scope="col"><span class="unseen">{words::ACTIONS}</span></th>
                    </tr>
                </thead>
                <tbody>{keyed_list(move || order.get().1, move |name| table_row(rows, name))}</tbody>
            </table>
            {end}
        </div>
    }
    .into_any()
}

fn table_row(rows: Memo<Vec<HostRow>>, name: String) -> AnyView {
    let link = host_link(&name, "wraps", name.clone());
    let host = LiveHost(memo(move || {
        rows.with(|rows| rows.iter().find(|row| row.summary.name == name).cloned())
    }));
    let alias = host.select(|row| row.summary.aliases.first().cloned());
    let zone = host.select(|row| row.summary.zone.clone());
    view! {
        <tr>
            <th scope="row">{link} <span class="under">{move || alias.get()}</span></th>
            <td class="wraps" data-label=words::ZONE>{move || zone.get()}</td>
            <td data-label=words::MEMBERS>{host.steady_view(members)}</td>
            <td data-label=words::MAY_STOP>{host.steady_view(answer_view)}</td>
            <td class="ledger-actions">{host.steady_view(actions)}</td>
        </tr>
    }
    .into_any()
}

fn members(row: &HostRow) -> AnyView {
    let all = &row.summary.members;
    let badges: Vec<AnyView> = all.iter().take(MOST_MEMBERS).map(member_badge).collect();
    let more = (all.len() > MOST_MEMBERS).then(|| {
        host_link(
            &row.summary.name,
            "whole",
            words::more_members(all.len() - MOST_MEMBERS),
        )
    });
    view! { <div class="host-members">{badges} {more}</div> }.into_any()
}

/// The likely job as a button, and all jobs in the menu.
fn actions(row: &HostRow) -> AnyView {
    const CLASS: &str = "button button-small";
    let name = &row.summary.name;
    let button = match row.answer {
        HostAnswer::InMaintenance => row
            .maintenance_refusal
            .is_none()
            .then(|| host_link(name, CLASS, words::END_MAINTENANCE.to_owned())),
        HostAnswer::Outage(_) => is_replacement_advised(row).then(|| Job::Replace.link(row, CLASS)),
        _ => row.reboot.is_ok().then(|| Job::Reboot.link(row, CLASS)),
    };
    let items = vec![
        Job::Reboot.link(row, "menu-item"),
        maintenance_button(row, "menu-item"),
        Job::Replace.link(row, "menu-item"),
    ];
    view! { <div class="host-actions">{button} {menu(name, items)}</div> }.into_any()
}
