//! One member, in a panel over its cluster. Its state is live; its charts and its activity are read
//! only while the panel is open.

use leptos::{ev, html, prelude::*};
use quorate_model::{ClusterView, MemberId, MemberView, PeerAddress, normalize_host};

use super::{
    history,
    live_cluster::{LiveCluster, LiveMember},
};
use crate::{
    api::{
        self,
        member::{MemberChart, ShownMember},
    },
    base::{host_path, segment},
    components::{
        layout::OutageNotice,
        states::LoadingState,
        tags::{RoleTag, Tone},
        unbroken::whole_ports,
    },
    lazy_part::part,
    live::{StreamState, use_live},
    reactive::{memo, reactive_view},
    words::{self as common, cluster as labels, figures, maintenance, member as words},
};

mod actions;
#[cfg(feature = "ssr")]
pub mod chart;
#[cfg(feature = "hydrate")]
mod modal;

const READ_EVERY_MS: i64 = 2_000;

/// The URL of the same page with this member selected.
#[must_use]
pub fn address(id: &str) -> String {
    format!("?member={}", segment(id))
}

part! {
    /// Most pages open without a selected member, so this is not part of the first load.
    inspected: pub fn member_panel / preload_member_panel (cluster: LiveCluster, id: MemberId) {
        let body = loaded_sections(cluster, id.clone());
        frame(cluster, id, body)
    }
}

fn loaded_sections(cluster: LiveCluster, id: MemberId) -> AnyView {
    let live = use_live();
    let member = LiveMember::of(cluster, id.clone());
    let place = untrack(|| cluster.place());
    let tick = Memo::new(move |last: Option<&i64>| match last {
        Some(last) if live.connection.get() != StreamState::Live => *last,
        _ => live.now.get().unix_ms() / READ_EVERY_MS,
    });
    let read = Resource::new(
        move || tick.get(),
        move |_| api::member::read(place.clone(), id.clone()),
    );
    // After a failure, the last response stays.
    let last = StoredValue::new(None::<ShownMember>);
    let shown = Signal::derive(move || {
        if let Some(Ok(shown)) = read.get() {
            last.set_value(Some(shown));
        }
        last.get_value()
    });
    view! { <Transition fallback=|| view! { <LoadingState/> }>{sections(member, shown)}</Transition> }.into_any()
}

/// The name, the sentence and the actions, above `body`.
pub(super) fn frame(cluster: LiveCluster, id: MemberId, body: AnyView) -> AnyView {
    let member = LiveMember::of(cluster, id.clone());
    let name = memo(move || member.read(|_, member| member.name.clone()));
    let role = reactive_view(move || {
        let role = member.with_view(|view, member| (member.role, view.is_led_by(&member.id)));
        role.map(|(role, leads)| view! { <RoleTag role leads/> })
    });
    let sentence = reactive_view(move || member.with_view(sentence));
    let actions = actions::actions(cluster, member, id);
    let panel = NodeRef::<html::Dialog>::new();
    #[cfg(feature = "hydrate")]
    modal::attach(panel);
    let cancel = move |_: ev::Event| {
        #[cfg(feature = "hydrate")]
        modal::dismiss();
    };
    let press = move |_event: ev::KeyboardEvent| {
        #[cfg(feature = "hydrate")]
        modal::keep_open_for_menu(&_event);
    };
    let close = move |_: ev::MouseEvent| {
        #[cfg(feature = "hydrate")]
        modal::return_focus(panel);
    };
    view! {
        <dialog class="member-panel" open=true aria-labelledby="member-title" node_ref=panel on:cancel=cancel on:keydown=press>
            <div class="member-content">
                <div class="member-head">
                    <h2 id="member-title">{move || name.get()}</h2>
                    {role}
                    <a class="button button-small" id="member-close" href="?" data-noscroll="true" on:click=close>{words::CLOSE}</a>
                </div>
                <OutageNotice/>
                {sentence}
                {actions}
                {body}
            </div>
        </dialog>
    }
    .into_any()
}

fn sentence(cluster: &ClusterView, member: &MemberView) -> AnyView {
    let (state, rest) = words::sentence(cluster, member);
    let tone = Tone::of_member(member.state, member.maintenance.is_some());
    let class = format!("verdict {}", tone.class());
    view! { <p class="member-sentence"><strong class=class>{state}</strong> " " {rest}</p> }
        .into_any()
}

/// `shown` is `None` if it could not be read.
pub(super) fn sections(member: LiveMember, shown: Signal<Option<ShownMember>>) -> AnyView {
    let now = use_live().now;
    // Leaving the page changes the live state, which runs these views once more after `shown` is disposed.
    let shown = move || shown.try_get().flatten();
    let charts = reactive_view(move || match shown() {
        None => hint(words::NOT_LOADED),
        Some(shown) if shown.charts.is_empty() => hint(words::NO_CHARTS),
        Some(shown) => {
            let cards: Vec<AnyView> = shown
                .charts
                .into_iter()
                .map(|chart| card(member, chart))
                .collect();
            view! { <div class="member-charts">{cards}</div> }.into_any()
        }
    });
    let evidence = reactive_view(move || member.with_view(evidence));
    let location = reactive_view(move || {
        let shown = shown().unwrap_or_default();
        let certificate = shown
            .certificate_expires
            .map(|at| words::certificate(at, now.get()));
        member.with_view(|view, member| location(view, member, shown.version, certificate))
    });
    let identifiers = reactive_view(move || member.read(identifiers));
    let activity = reactive_view(move || {
        let today = now.get_untracked().day();
        let events = shown()?.activity;
        let lines: Vec<AnyView> = events
            .iter()
            .map(|event| history::line(event, &today))
            .collect();
        let list = if lines.is_empty() {
            hint(words::NO_ACTIVITY)
        } else {
            view! { <ol>{lines}</ol> }.into_any()
        };
        Some(
            view! { <section><h3>{common::ACTIVITY} " " <span class="panel-aside">{common::activity::UTC}</span></h3> {list}</section> },
        )
    });
    view! {
        <div class="member-sections">
            {charts}
            {evidence}
            <section>
                <h3>{words::WHERE}</h3>
                {location}
                <details class="member-identifiers">
                    <summary>{words::IDENTIFIERS}</summary>
                    <dl class="member-facts">{identifiers}</dl>
                </details>
            </section>
            {activity}
        </div>
    }
    .into_any()
}

fn hint(text: &'static str) -> AnyView {
    view! { <p class="hint">{text}</p> }.into_any()
}

fn card(member: LiveMember, chart: MemberChart) -> AnyView {
    let MemberChart {
        title,
        current,
        peak,
        start,
        view_box,
        description,
        line,
        area,
        issue,
    } = chart;
    let severity = member.read(|view, member| Some(view.issue_about(issue?, &member.id)?.severity));
    let class = format!(
        "member-chart {}",
        severity.map_or(Tone::Plain, Tone::of_severity).class()
    );
    view! {
        <div class=class role="img" aria-label=description>
            <p><span>{title}</span> <strong>{current}</strong></p>
            <svg viewBox=view_box preserveAspectRatio="none" aria-hidden="true">
                <path class="member-chart-area" d=area/>
                <path class="member-chart-line" d=line/>
            </svg>
            <p class="member-chart-axis"><span>{start}</span> <span>{peak}</span> <span>{labels::NOW}</span></p>
        </div>
    }
    .into_any()
}

fn evidence(cluster: &ClusterView, member: &MemberView) -> AnyView {
    let title = words::evidence_title(member);
    let lines = words::evidence(cluster, member).into_iter().map(|(tone, text)| {
        let (mark, name) = words::mark(tone);
        let text = whole_ports(&text);
        view! { <li><b class=tone.class() role="img" aria-label=name>{mark}</b> <span>{text}</span></li> }.into_any()
    });
    let lines: Vec<AnyView> = lines.collect();
    view! { <section><h3>{title}</h3> <ul class="member-evidence">{lines}</ul></section> }
        .into_any()
}

fn location(
    cluster: &ClusterView,
    member: &MemberView,
    last_version: Option<String>,
    certificate: Option<String>,
) -> AnyView {
    let address = member.address.split(',').next().unwrap_or_default();
    let configured = member.host_names.first().cloned();
    let host = configured.unwrap_or_else(|| normalize_host(PeerAddress::host_of(address)));
    let href = host_path(&host);
    let host = (!host.is_empty())
        .then(|| view! { <div><dt>{words::HOST}</dt><dd><a href=href>{host}</a></dd></div> });
    let version = member
        .version
        .clone()
        .or(last_version)
        .map(|version| format!("{} {version}", cluster.backend()));
    let reservation = cluster
        .maintenance
        .iter()
        .find(|reservation| reservation.member == member.id);
    let reservation = reservation.map(|reservation| {
        maintenance::who_and_why(&reservation.by, &reservation.reason, reservation.until)
    });
    let rows = known_facts(vec![
        (labels::ZONE, member.zone.clone()),
        (labels::VERSION, version),
        (labels::RESTARTED, member.restarted_ms.map(figures::ago)),
        (words::CERTIFICATE, certificate),
        (maintenance::MAINTENANCE, reservation),
    ]);
    view! { <dl class="member-facts">{host} {rows}</dl> }.into_any()
}

fn identifiers(view: &ClusterView, member: &MemberView) -> Vec<AnyView> {
    let named = member.names_leader.as_ref().map(|id| view.name_of(id));
    let mut named = named.unwrap_or(labels::NOBODY).to_owned();
    if member.claims_leadership {
        named = format!("{named}, {}", labels::CLAIMS);
    }
    let wanted_role = member.wanted_role.map(|role| common::role(role).to_owned());
    known_facts(vec![
        (labels::ID, Some(member.id.to_string())),
        (labels::ADDRESS, Some(member.address.clone())),
        (labels::API_ADDRESS, member.api_address.clone()),
        (labels::INSTANCE, member.instance.clone()),
        (labels::WANTED_ROLE, wanted_role),
        (labels::TERM, member.term.map(|term| term.to_string())),
        (labels::LAST_INDEX, member.last_index.map(figures::number)),
        (labels::APPLIED, member.applied_index.map(figures::number)),
        (labels::NAMES_LEADER, member.answering.then_some(named)),
        (
            labels::REQUESTS,
            member.requests_per_second.map(figures::number),
        ),
        (
            labels::READINESS,
            Some(common::readiness(member.readiness).to_owned()),
        ),
        (labels::READS, Some(common::reads(member.reads).to_owned())),
    ])
}

/// Leaves out what the backend does not report.
fn known_facts(facts: Vec<(&'static str, Option<String>)>) -> Vec<AnyView> {
    let rows = facts.into_iter().filter_map(|(term, value)| {
        let value = whole_ports(&value?);
        Some(view! { <div><dt>{term}</dt><dd>{value}</dd></div> }.into_any())
    });
    rows.collect()
}
