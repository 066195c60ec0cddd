//! The four figures below the head: leader, lag, last snapshot, and zones or majority.

use leptos::prelude::*;
use quorate_model::{ClusterView, LeaderStatus, Timestamp, Zone};

use super::live_cluster::LiveCluster;
use crate::{
    components::{
        figure_row::{Figure, figure_row},
        tags::Tone,
    },
    live::use_live,
    reactive::reactive_view,
    words::{cluster as words, figures},
};

#[component]
pub fn KeyFigures(cluster: LiveCluster) -> impl IntoView {
    let now = use_live().now;
    reactive_view(move || {
        let now = now.get();
        cluster.with_view(|view| {
            figure_row([
                leader(view, now),
                lag(view),
                snapshot(view, now),
                zones(view).unwrap_or_else(|| majority(view)),
            ])
        })
    })
}

fn figure(label: &'static str, value: String, note: String, tone: Tone) -> Figure {
    Figure {
        label,
        value,
        note,
        tone,
    }
}

fn leader(view: &ClusterView, now: Timestamp) -> Figure {
    let leader = &view.leader;
    if let (LeaderStatus::Agreed, Some(id)) = (leader.status, &leader.member) {
        let since = leader.since.map(|since| now.since(since));
        let note = words::leads(since, leader.term.map(|term| term.0));
        return figure(
            words::LEADER,
            view.name_of(id).to_owned(),
            note,
            Tone::Plain,
        );
    }
    let (first, rest) = words::first_sentence(&view.leader_sentence);
    let (note, tone) = match leader.status {
        LeaderStatus::Disputed => (first, Tone::Bad),
        LeaderStatus::None => (rest, Tone::Bad),
        LeaderStatus::Agreed | LeaderStatus::Unknown => (rest, Tone::Plain),
    };
    let value = words::no_leader(leader.status).to_owned();
    figure(words::LEADER, value, note, tone)
}

fn lag(view: &ClusterView) -> Figure {
    let others = || {
        view.members
            .iter()
            .filter(move |it| !view.is_led_by(&it.id))
    };
    if others().next().is_none() {
        let (none, why) = (words::NONE.to_owned(), words::NO_OTHERS.to_owned());
        return figure(words::HIGHEST_LAG, none, why, Tone::Plain);
    }
    // The last known lag of a member that does not respond says nothing.
    let lags = others().filter(|member| member.answering);
    let worst = lags.filter_map(|it| Some((it.lag?, &it.name))).max();
    let limit = view.thresholds.lag_warn;
    let value = worst.map_or(words::NOT_KNOWN.to_owned(), |(lag, _)| figures::number(lag));
    match worst {
        Some((lag, name)) if lag > limit => {
            figure(words::HIGHEST_LAG, value, name.clone(), Tone::Warn)
        }
        _ => figure(
            words::HIGHEST_LAG,
            value,
            words::warns_above(limit),
            Tone::Plain,
        ),
    }
}

fn snapshot(view: &ClusterView, now: Timestamp) -> Figure {
    let (value, note) = match view.last_snapshot_at {
        Some(at) => (figures::ago(now.since(at)), at.in_words()),
        // The snapshots of groups are listed with their program.
        None if view.group.is_some() => (words::NOT_KNOWN.to_owned(), String::new()),
        None => (words::NONE.to_owned(), words::NO_SNAPSHOT.to_owned()),
    };
    figure(words::LAST_SNAPSHOT, value, note, Tone::Plain)
}

/// `None` if no zone is known.
fn zones(view: &ClusterView) -> Option<Figure> {
    let count = view.zones.len();
    let critical = view.zones.iter().filter(|it| !it.survives_loss);
    let critical: Vec<String> = critical.map(|it| it.name.clone()).collect();
    let can_promote = |it: &Zone| it.survives_loss_after_promotions;
    let (value, note, tone) = match critical.as_slice() {
        _ if count == 0 => return None,
        // Then no zone is to blame.
        _ if !view.quorum.holds() => (count.to_string(), "", Tone::Plain),
        [] => (count.to_string(), words::ANY_ZONE_MAY_FAIL, Tone::Plain),
        zones if view.zones.iter().all(can_promote) => {
            (words::critical(zones), words::PROMOTIONS_HELP, Tone::Warn)
        }
        zones => (words::critical(zones), words::ZONE_LOSS, Tone::Warn),
    };
    Some(figure(words::ZONES, value, note.to_owned(), tone))
}

fn majority(view: &ClusterView) -> Figure {
    let value = words::of(view.quorum.majority, view.quorum.voters);
    figure(
        words::MAJORITY,
        value,
        words::NEEDED.to_owned(),
        Tone::Plain,
    )
}
