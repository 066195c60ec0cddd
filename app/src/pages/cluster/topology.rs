//! The graph: the leader on top, voters below it, learners last; or one column per zone.
//!
//! Cards are links in the normal document flow, so screen readers and the keyboard reach them like
//! any other link. Only the connecting lines are drawn, underneath.

use leptos::prelude::*;
use leptos_router::params::ParamsMap;
use quorate_domain::view::is_leaderless;
use quorate_model::{ClusterView, LeaderStatus, MemberId, MemberState, MemberView, Role};

use super::{
    graph_layout::GraphLayout,
    live_cluster::{LiveCluster, LiveMember},
    member_panel,
    members::sorted_member_ids,
};
use crate::{
    components::{
        decimal::decimal,
        spark::spark,
        tags::{RoleTag, Tone, slug},
        timestamp::age_now,
    },
    reactive::{memo, reactive_view},
    words::{cluster as words, fleet::lag_label},
};

/// How the cluster is drawn; in the URL as `?view=`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Drawing {
    #[default]
    ByRole,
    ByZone,
    TableOnly,
}

impl Drawing {
    #[must_use]
    pub fn of(query: &ParamsMap) -> Self {
        match query.get("view").as_deref() {
            Some("zone") => Self::ByZone,
            Some("table") => Self::TableOnly,
            _ => Self::ByRole,
        }
    }

    /// The URL of the same page with this drawing.
    const fn address(self) -> &'static str {
        match self {
            Self::ByRole => "?",
            Self::ByZone => "?view=zone",
            Self::TableOnly => "?view=table",
        }
    }
}

/// A member and its zone.
type Placed = (MemberId, Option<String>);

/// The arrangement of the members; changes only with the membership, the leader or the zones.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Arrangement {
    leader: Option<Placed>,
    status: Option<LeaderStatus>,
    /// The voters first, in the same order as the table.
    others: Vec<Placed>,
    other_voters: usize,
}

impl Arrangement {
    fn of(view: &ClusterView) -> Self {
        let ordered = sorted_member_ids(view);
        let members = ordered.iter().filter_map(|id| view.member(id));
        let (leader, others): (Vec<&MemberView>, Vec<&MemberView>) =
            members.partition(|member| view.is_led_by(&member.id));
        let place = |member: &&MemberView| (member.id.clone(), member.zone.clone());
        Self {
            leader: leader.first().map(place),
            status: Some(view.leader.status),
            others: others.iter().map(place).collect(),
            other_voters: others.iter().filter(|member| member.votes()).count(),
        }
    }

    fn is_empty(&self) -> bool {
        self.leader.is_none() && self.others.is_empty()
    }

    /// The members by zone, with the leader first in its own; members without a zone come last.
    fn zones(&self) -> Vec<(Option<String>, Vec<MemberId>)> {
        let mut zones: Vec<(Option<String>, Vec<MemberId>)> = Vec::new();
        for (id, zone) in self.leader.iter().chain(&self.others).cloned() {
            match zones.iter_mut().find(|(zone_name, _)| *zone_name == zone) {
                Some((_, members)) => members.push(id),
                None => zones.push((zone, vec![id])),
            }
        }
        zones.sort_by_key(|(zone, _)| (zone.is_none(), zone.clone()));
        zones
    }
}

#[component]
pub fn Topology(
    cluster: LiveCluster,
    drawing: Memo<Drawing>,
    chosen: Memo<Option<String>>,
) -> impl IntoView {
    let arrangement = memo(move || cluster.read(Arrangement::of));
    let segment = move |of: Drawing, label: &'static str| {
        let current = move || (drawing.get() == of).then_some("true");
        view! { <a href=of.address() data-noscroll="true" aria-current=current>{label}</a> }
    };
    let graph = move || match drawing.get() {
        // The table shows the reason.
        _ if arrangement.with(Arrangement::is_empty) => None,
        Drawing::ByRole => Some(by_role(cluster, arrangement.get(), chosen)),
        Drawing::ByZone => Some(by_zone(cluster, &arrangement.get(), chosen)),
        Drawing::TableOnly => None,
    };
    view! {
        <section class="panel topo-panel" aria-labelledby="topology-title">
            <div class="panel-head">
                <h2 class="panel-title" id="topology-title">{words::TOPOLOGY}</h2>
                <nav class="segments" aria-label=words::LAYOUT>
                    {segment(Drawing::ByRole, words::BY_ROLE)}
                    {segment(Drawing::ByZone, words::BY_ZONE)}
                    {segment(Drawing::TableOnly, words::TABLE_ONLY)}
                </nav>
            </div>
            {reactive_view(graph)}
        </section>
    }
    .into_any()
}

fn by_role(
    cluster: LiveCluster,
    arrangement: Arrangement,
    chosen: Memo<Option<String>>,
) -> AnyView {
    let others = arrangement.others;
    let voters = arrangement.other_voters;
    let layout = GraphLayout::of(voters, others.len() - voters);
    let links = arrangement.leader.is_some().then(|| {
        let members = others.iter().map(|(id, _)| id.clone());
        let links = members.zip(layout.links());
        links
            .map(|(id, path)| link(cluster, id, path))
            .collect_view()
    });
    let top = match arrangement.leader {
        Some((id, _)) => card(cluster, id, chosen),
        None => {
            let status = arrangement.status.unwrap_or(LeaderStatus::Unknown);
            let class = if is_leaderless(status) {
                "node node-nobody tone-bad"
            } else {
                "node node-nobody tone-plain"
            };
            view! { <p class=class>{words::LEADER} ": " {words::no_leader(status)}</p> }.into_any()
        }
    };
    let width = decimal(layout.width());
    let height = decimal(layout.height());
    let mut others = others.into_iter().map(|(id, _)| id);
    let rows = layout.rows.into_iter().map(|cards| {
        let row = others.by_ref().take(cards).collect();
        view! { <ul class="topo-row">{cards_of(cluster, row, chosen)}</ul> }
    });
    let rows = rows.collect_view();
    scrollable(
        view! {
            <div class="topo">
                <svg class="topo-links" width=width height=height aria-hidden="true">{links}</svg>
                <div class="topo-rows"><div class="topo-row">{top}</div> {rows}</div>
            </div>
        }
        .into_any(),
    )
}

fn by_zone(
    cluster: LiveCluster,
    arrangement: &Arrangement,
    chosen: Memo<Option<String>>,
) -> AnyView {
    let columns = arrangement.zones().into_iter().map(|(zone, members)| {
        let name = zone.clone();
        let loss = memo(move || cluster.read(|view| words::zone_loss(view, name.as_deref())));
        view! {
            <section class="topo-zone">
                <h3 class="topo-zone-name">{zone.unwrap_or_else(|| words::NO_ZONE.to_owned())}</h3>
                <p class="topo-zone-loss">{move || loss.get()}</p>
                <ul>{cards_of(cluster, members, chosen)}</ul>
            </section>
        }
    });
    let round_trips = memo(move || cluster.read(words::round_trips));
    scrollable(
        view! {
            <div class="topo-zones">{columns.collect_view()}</div>
            <p class="topo-round-trips">{move || round_trips.get()}</p>
        }
        .into_any(),
    )
}

fn scrollable(graph: AnyView) -> AnyView {
    view! {
        <div class="topo-scroll" tabindex="0" role="group" aria-labelledby="topology-title">
            {graph}
        </div>
    }
    .into_any()
}

fn cards_of(
    cluster: LiveCluster,
    members: Vec<MemberId>,
    chosen: Memo<Option<String>>,
) -> Vec<AnyView> {
    members
        .into_iter()
        .map(|id| view! { <li>{card(cluster, id, chosen)}</li> }.into_any())
        .collect()
}

/// Solid while in sync, dashed while lagging, dotted without contact.
fn link(cluster: LiveCluster, id: MemberId, path: String) -> AnyView {
    let member = LiveMember::of(cluster, id);
    let class = memo(move || {
        // Grey during a maintenance, whatever the state.
        let state =
            member.with_view(|_, member| member.maintenance.is_none().then_some(member.state));
        match state.flatten().unwrap_or(MemberState::Unknown) {
            MemberState::InStep => "topo-link",
            MemberState::CatchingUp
            | MemberState::Unconfirmed
            | MemberState::Starting
            | MemberState::NoLeader => "topo-link topo-link-behind",
            MemberState::Unreachable | MemberState::Sealed | MemberState::NotReplicating => {
                "topo-link topo-link-silent"
            }
            MemberState::NotStarted | MemberState::Removed | MemberState::Unknown => {
                "topo-link topo-link-unknown"
            }
        }
    });
    view! { <path class=move || class.get() d=path/> }.into_any()
}

/// The content of a card, except for its age.
#[derive(Clone, Debug, PartialEq, Eq)]
struct CardContent {
    name: String,
    role: Role,
    leads: bool,
    state: MemberState,
    in_maintenance: bool,
    zone: String,
    /// Empty unless the card shows a lag, which names the chart.
    lag_history: Vec<u64>,
}

impl CardContent {
    fn of(view: &ClusterView, member: &MemberView) -> Self {
        let shows_lag = member.state == MemberState::CatchingUp
            && member.lag.is_some()
            && member.maintenance.is_none();
        Self {
            name: distinct_part(
                &member.name,
                view.members.iter().map(|other| other.name.as_str()),
            ),
            role: member.role,
            leads: view.is_led_by(&member.id),
            state: member.state,
            in_maintenance: member.maintenance.is_some(),
            zone: member.zone.clone().unwrap_or_default(),
            lag_history: if shows_lag {
                member.lag_history.clone()
            } else {
                Vec::new()
            },
        }
    }

    fn class(&self) -> String {
        let role = match (self.leads, self.role) {
            (true, _) => "node-leader",
            (false, Role::Voter) => "node-voter",
            (false, Role::Learner) => "node-learner",
            (false, Role::Witness) => "node-witness",
        };
        let tone = Tone::of_member(self.state, self.in_maintenance);
        format!("node {role} {}", tone.class())
    }
}

/// A card cuts off the end of a long name. So it leaves out the first words, if they would make two cards look the same.
pub(super) fn distinct_part<'a>(name: &str, all: impl Iterator<Item = &'a str>) -> String {
    const VISIBLE: usize = 10;
    let shared = |other: &str| {
        name.chars()
            .zip(other.chars())
            .take_while(|(own, other)| own == other)
            .count()
    };
    let similar = all
        .filter(|other| *other != name)
        .map(shared)
        .filter(|count| *count >= VISIBLE);
    let Some(shared) = similar.min() else {
        return name.to_owned();
    };
    // A few shared characters stay, from the start of a word if there is one.
    let from = shared - VISIBLE / 2;
    let is_separator = |letter: char| !letter.is_alphanumeric();
    let word = name.chars().take(shared).skip(from).position(is_separator);
    std::iter::once('…')
        .chain(name.chars().skip(from + word.unwrap_or(0)))
        .collect()
}

/// One member: name, role, state in words, and its zone or its lag as a line. Links to the member's details.
fn card(cluster: LiveCluster, id: MemberId, chosen: Memo<Option<String>>) -> AnyView {
    let href = member_panel::address(id.as_str());
    let member = LiveMember::of(cluster, id);
    let content = memo(move || member.with_view(CardContent::of));
    let age = age_now(Signal::derive(move || {
        member.read(|_, member| member.age_ms)
    }));
    let state = memo(move || {
        let age = age.get();
        member.read(
            |view, member| match (view.leader.status, &member.names_leader) {
                (LeaderStatus::Disputed, Some(named)) => words::names(view.name_of(named)),
                _ => words::card_state(member, view.is_led_by(&member.id), age),
            },
        )
    });
    view! {
        <a
            class=move || content.with(|content| content.as_ref().map(CardContent::class).unwrap_or_default())
            title=move || member.read(|_, member| member.name.clone())
            href=href
            data-noscroll="true"
            aria-current=move || member.is_current(chosen)
        >
            {reactive_view(move || content.get().map(card_content))}
            <span class="node-state">{move || state.get()}</span>
        </a>
    }
    .into_any()
}

fn card_content(content: CardContent) -> AnyView {
    let lags = &content.lag_history;
    let aside = if lags.len() < 2 {
        // By zone, the style hides it: the column's heading names the zone.
        view! { <span class="node-aside node-zone">{content.zone}</span> }.into_any()
    } else {
        let chart = spark(lags, Tone::Warn, Some(lag_label(lags)));
        view! { <span class="node-aside">{chart} {words::LAG_SPAN}</span> }.into_any()
    };
    view! {
        <span class="node-head">
            <span class=format!("dot dot-{}", slug(content.state)) aria-hidden="true"></span>
            <span class="node-name">{content.name}</span>
            <RoleTag role=content.role leads=content.leads/>
        </span>
        {aside}
    }
    .into_any()
}
