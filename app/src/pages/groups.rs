//! A program with many groups: its hosts, the number of groups per state, and a list of the groups,
//! filtered by conditions in the URL. Everything is a link or a form, so it works without scripts.
//! Hosts and counts are live; the rows are reloaded every few seconds.

use leptos::prelude::*;
use leptos_router::hooks::{use_params_map, use_query_map};
use quorate_model::{Class, GroupRow, GroupsView, HostState, HostView, Timestamp};

use crate::{
    api,
    api::groups::{GroupRows, GroupsQuery},
    base::{BasePath, cluster_path},
    components::{
        chip::Chip,
        page_head::PageHead,
        panel::Panel,
        states::{EmptyState, ErrorState, LoadingState},
        table::{Column, table},
        tags::{Tag, Tone},
    },
    live::{StreamState, use_live},
    reactive::memo,
    words::{figures::number, groups as words},
};

/// The reload interval of the rows.
const READ_EVERY_MS: i64 = 4_000;

#[component]
pub fn GroupsPage() -> impl IntoView {
    let params = use_params_map();
    let query_map = use_query_map();
    let name = memo(move || params.with(|params| params.get("name").unwrap_or_default()));
    let query = memo(move || {
        let text = |of: &str| {
            query_map
                .with(|map| map.get(of))
                .filter(|value| !value.trim().is_empty())
        };
        GroupsQuery {
            cluster: name.get(),
            class: text("class"),
            q: text("q"),
            after: text("after"),
        }
    });
    let live = use_live();
    let state = live.state;
    let of = move || {
        state.with(|state| {
            let cluster = state.cluster.as_ref();
            let this_program = cluster.filter(|view| view.name.as_str() == name.get());
            this_program
                .map(|view| (view.sentence.clone(), without_ages(view.groups.clone())))
                .unwrap_or_default()
        })
    };
    let summary = memo(of);
    let sentence = memo(move || summary.with(|(sentence, _)| sentence.clone()));
    // Only while the page is live; otherwise it stays as rendered.
    let reload_tick = memo(move || match live.connection.get() {
        StreamState::Live => live.now.get().unix_ms() / READ_EVERY_MS,
        _ => 0,
    });
    let rows = Resource::new(
        move || (query.get(), reload_tick.get()),
        |(query, _)| api::groups::rows(query),
    );
    view! {
        <div class="page-wide">
            <PageHead title=name sentence=sentence/>
            {move || summary.with(|(_, groups)| groups.as_ref().map(|groups| summary_panels(&query.get(), groups)))}
            {move || find(&query.get())}
            <Transition fallback=|| view! { <LoadingState/> }>
                {move || rows.get().map(|result| match result {
                    Ok(page) => list(&query.get(), &page),
                    Err(failure) => view! { <ErrorState problem=failure.0/> }.into_any(),
                })}
            </Transition>
        </div>
    }
}

/// Removes the ages: they change with every message and are not shown, and would rebuild the tables
/// each time.
pub fn without_ages(mut groups: Option<GroupsView>) -> Option<GroupsView> {
    if let Some(groups) = &mut groups {
        for host in &mut groups.hosts {
            host.age_ms = None;
        }
    }
    groups
}

fn base() -> String {
    use_context::<BasePath>().unwrap_or_default().path("")
}

/// Hosts, and a chip for each class that occurs.
#[must_use]
pub fn summary_panels(query: &GroupsQuery, groups: &GroupsView) -> AnyView {
    let columns = [
        Column::Text(words::HOST),
        Column::Text(words::STATE),
        Column::Number(words::LEADS),
        Column::Number(words::VOTES),
        Column::Number(words::LEARNS),
        Column::Number(words::REPORTED_GROUPS),
        Column::Code(words::ADDRESS),
    ];
    let hosts = groups.hosts.iter().map(host);
    let hosts = table("ledger", words::HOSTS, columns, hosts);
    let present = groups.classes.iter().filter(|(_, count)| **count > 0);
    let chips: Vec<_> = present
        .map(|(class, count)| chip(query, Some(*class), *count))
        .collect();
    view! {
        <Panel id="hosts" title=words::HOSTS>{hosts}</Panel>
        <nav class="chips" aria-label=words::BY_CLASS>
            {chip(query, None, groups.total)}
            {chips}
        </nav>
    }
    .into_any()
}

fn host(host: &HostView) -> [AnyView; 7] {
    let tone = if host.state == HostState::Answering {
        Tone::Ok
    } else {
        Tone::Bad
    };
    let details = host.text.clone();
    let details = details.map(|text| view! { <p class="under">{text}</p> });
    let count = |groups: Option<u32>| figure(groups.map(u64::from)).into_any();
    [
        host.id.to_string().into_any(),
        view! { <Tag tone text=words::host(host.state)/> {details} }.into_any(),
        count(host.leads),
        count(host.votes),
        count(host.learns),
        count(host.leads.map(|_| host.groups)),
        host.address.clone().into_any(),
    ]
}

fn figure(value: Option<u64>) -> String {
    value.map_or_else(|| words::UNKNOWN.to_owned(), number)
}

fn chip(query: &GroupsQuery, class: Option<Class>, count: u32) -> AnyView {
    let wanted = class.map(|class| class.as_str().to_owned());
    let chosen = query.class == wanted;
    let href = GroupsQuery {
        class: wanted,
        after: None,
        ..query.clone()
    };
    let label = class.map_or(words::ALL, words::class);
    view! { <Chip href=href.link(&base()) label=label.to_owned() count=u64::from(count) chosen=Signal::stored(chosen)/> }
        .into_any()
}

fn find(query: &GroupsQuery) -> AnyView {
    let action = GroupsQuery {
        cluster: query.cluster.clone(),
        ..GroupsQuery::default()
    };
    view! {
        <form class="audit-form" method="get" action=action.link(&base())>
            {query.class.clone().map(|class| view! { <input type="hidden" name="class" value=class/> })}
            <div class="field">
                <label class="field-label" for="groups-q">{words::FIND}</label>
                <input class="input" id="groups-q" name="q" type="search" value=query.q.clone() autocomplete="off"/>
            </div>
            <button class="button" type="submit">{words::SHOW}</button>
        </form>
    }
    .into_any()
}

/// The rows, and the link to more.
#[must_use]
pub fn list(query: &GroupsQuery, page: &GroupRows) -> AnyView {
    if page.rows.is_empty() {
        return view! { <EmptyState title=words::NONE hint=words::NONE_HINT/> }.into_any();
    }
    let columns = [
        Column::Text(words::GROUP),
        Column::Text(words::CLASS),
        Column::Text(words::LEADER),
        Column::Number(words::TERM),
        Column::Number(words::VOTERS),
        Column::Number(words::LAG),
        Column::Number(words::UPDATED_AT),
    ];
    let rows = page
        .rows
        .iter()
        .map(|group| row(&query.cluster, group, page.at));
    let table = table("ledger", words::GROUPS, columns, rows);
    let to = |after: Option<String>| {
        let next = GroupsQuery {
            after,
            ..query.clone()
        };
        next.link(&base())
    };
    let more = page.next.clone().map(|next| {
        view! { <a class="button" rel="next" href=to(Some(next))>{words::MORE}</a> }
    });
    let first = query.after.is_some().then(|| {
        view! { <a class="button" href=to(None)>{words::FIRST}</a> }
    });
    view! {
        <div class="panel">{table}</div>
        <nav class="audit-pages" aria-label=words::PAGES>{first} {more}</nav>
    }
    .into_any()
}

/// Shows a timestamp: it stays true, while an age would need updates.
fn row(cluster: &str, row: &GroupRow, at: Timestamp) -> [AnyView; 7] {
    let tone = match row.class {
        Class::NoQuorum | Class::LeaderDisputed | Class::NoLeader => Tone::Bad,
        Class::ReducedTolerance | Class::Fault | Class::Lagging => Tone::Warn,
        Class::Unknown => Tone::Plain,
        Class::Ok => Tone::Ok,
    };
    let known = |text: Option<String>| text.unwrap_or_else(|| words::UNKNOWN.to_owned()).into_any();
    let href = cluster_path(&format!("{cluster}/{}", row.group));
    let voters = row.voters;
    [
        view! { <a href=href>{row.group.clone()}</a> }.into_any(),
        view! { <Tag tone text=words::class(row.class)/> }.into_any(),
        known(row.leader.as_ref().map(ToString::to_string)),
        figure(row.term).into_any(),
        known(voters.map(|voters| format!("{} / {voters}", row.answering))),
        figure(row.lag).into_any(),
        known(row.age_ms.map(|age| at.minus_ms(age).clock())),
    ]
}
