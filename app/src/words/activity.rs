//! Text for the activity list and the activity page. The events come from the server.

use quorate_domain::text::lane_state;
use quorate_model::{Lane, LaneState, Timestamp};

pub use super::ACTIVITY;
use crate::{
    pages::activity::{
        clock::{MINUTE_MS, Period, WallClock},
        query::{EventCategory, LaneRange},
    },
    words::figures,
};

pub const ALL: &str = "All activity";
pub const NO_ACTIVITY: &str = "No activity yet.";
pub const UTC: &str = "UTC";

/// "14:02"
#[must_use]
pub fn minute(at: Timestamp) -> String {
    let clock = at.clock();
    clock.get(..5).unwrap_or(&clock).to_owned()
}

pub const RANGE: &str = "Time range";
pub const LANES: &str = "States over time";
pub const AXIS: &str = "Time axis";
pub const LEGEND: &str = "Legend";
pub const CLOCK: &str = "Time zone";
pub const LOCAL_TIME: &str = "Local time";
pub const FROM: &str = "From";
pub const TO: &str = "To";
pub const SELECT_TIME: &str = "Select time";
pub const BACK_TO_NOW: &str = "Back to now";
pub const LINK_TO_TIME: &str = "Link to this time";
pub const CLUSTER: &str = "Cluster";
pub const ALL_CLUSTERS: &str = "All clusters";
pub const FILTER: &str = "Filter";
pub const KINDS: &str = "Kinds of events";
pub const ALL_KINDS: &str = "All";
pub const SHOW_NEW: &str = "Show new events";
pub const EMPTY: &str = "No events in this time.";
pub const EMPTY_FILTERED: &str = "No events in this time match the filters.";
pub const EMPTY_HINT: &str = "Quorate keeps the activity of the last 30 days.";
pub const SHOW_EVERYTHING: &str = "Show all events of 30 days";
pub const SHOW_ALL: &str = "Show all activity";
pub const PAGES: &str = "Pages";
pub const OLDER: &str = "Older events";
pub const NEWEST: &str = "Newest events";

/// In the order of the legend.
pub const STATES: [LaneState; 6] = [
    LaneState::Healthy,
    LaneState::Maintenance,
    LaneState::NoFailureTolerated,
    LaneState::NoQuorum,
    LaneState::Unreachable,
    LaneState::NotWatched,
];

#[must_use]
pub const fn range(range: LaneRange) -> &'static str {
    match range {
        LaneRange::Selection => "Selection",
        LaneRange::Hour => "1 h",
        LaneRange::Day => "24 h",
        LaneRange::Week => "7 d",
        LaneRange::Month => "30 d",
    }
}

/// The heading of the events without a selection.
#[must_use]
pub const fn last(range: LaneRange) -> &'static str {
    match range {
        LaneRange::Selection => "Last seconds",
        LaneRange::Hour => "Last hour",
        LaneRange::Day => "Last 24 hours",
        LaneRange::Week => "Last 7 days",
        LaneRange::Month => "Last 30 days",
    }
}

#[must_use]
pub const fn category(category: EventCategory) -> &'static str {
    match category {
        EventCategory::Issues => "Issues",
        EventCategory::Leaders => "Leaders",
        EventCategory::Changes => "Changes",
        EventCategory::Snapshots => "Snapshots",
        EventCategory::Notifications => "Notifications",
    }
}

/// "2026-11-21 01:48:00 to 04:24:00 UTC"
#[must_use]
pub fn period(period: Period, clock: WallClock) -> String {
    let from = clock.shift(period.from);
    let to = clock.shift(period.to);
    let end = match to.day() {
        day if day == from.day() => to.clock(),
        day => format!("{day} {}", to.clock()),
    };
    format!("{} {} to {end} {}", from.day(), from.clock(), clock.name())
}

/// A selection without an end: "Since 2026-11-21 01:48:00 UTC".
#[must_use]
pub fn since(period: Period, clock: WallClock) -> String {
    let from = clock.shift(period.from);
    format!("Since {} {} {}", from.day(), from.clock(), clock.name())
}

/// "03:00", "03:00:15", or at midnight the day: "Nov 21".
#[must_use]
pub fn tick(tick: Period, clock: WallClock) -> String {
    const MONTHS: [&str; 12] = [
        "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec",
    ];
    let start = clock.shift(tick.from);
    let day = start.day();
    let time = start.clock();
    if tick.length_ms() < MINUTE_MS {
        return time;
    }
    if time != "00:00:00" {
        return time.get(..5).unwrap_or_default().to_owned();
    }
    let mut numbers = day.split('-').filter_map(|part| part.parse::<usize>().ok());
    let month = numbers.nth(1).unwrap_or(0);
    let day = numbers.next().unwrap_or(0);
    let month = MONTHS.get(month.saturating_sub(1)).copied();
    format!("{} {day}", month.unwrap_or_default())
}

/// "No quorum for 24 min, 2026-11-21 03:02:51 to 03:27:01 UTC"
#[must_use]
pub fn span(state: LaneState, time: Period, clock: WallClock) -> String {
    let length = figures::duration(time.length_ms());
    let time = period(time, clock);
    format!("{} for {length}, {time}", lane_state(state))
}

/// The text alternative of a lane: "vault-eu. Healthy: 23 h 36 min. No quorum: 24 min."
#[must_use]
pub fn lane(lane: &Lane) -> String {
    let mut text = format!("{}.", lane.label);
    for state in STATES {
        let spans = lane.spans.iter().filter(|span| span.state == state);
        let total: u64 = spans.map(|span| span.to.since(span.from)).sum();
        if total > 0 {
            let length = figures::duration(total);
            text.push_str(&format!(" {}: {length}.", lane_state(state)));
        }
    }
    text
}

/// "9 events"
#[must_use]
pub fn events(count: usize) -> String {
    figures::count(u64::try_from(count).unwrap_or_default(), "event", "events")
}
