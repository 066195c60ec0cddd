//! What happened in a period: events as items and rows, and states as lanes.

use std::collections::{BTreeMap, BTreeSet};

use quorate_model::{
    ActivityItem, ActivityKind, ActivityOverview, ActivityQuery, ActivityRow, ActivityTone, Event,
    EventKind, IssueCode, Lane, LaneState, MemberId, StateSample, StateSpan,
};

use crate::text;

mod lanes;

pub use lanes::{add_sample, overview, sample_of, tolerance_history};

/// How long events and states are kept: 30 days.
pub const RETENTION_MS: u64 = 30 * 24 * 3_600_000;

/// Makes one row of the items of each plan, at the time of its first item. `items` and the result
/// are newest first.
#[must_use]
pub fn rows(items: Vec<ActivityItem>) -> Vec<ActivityRow> {
    let items = without_earlier_states(items);
    // Without an item about the plan itself, as under another filter, a row would have no title.
    let titled = items.iter().filter(|it| it.kind == ActivityKind::Plan);
    let mut plans: BTreeMap<String, Vec<ActivityItem>> = titled
        .filter_map(|it| Some((it.plan.clone()?, Vec::new())))
        .collect();
    let mut rows = Vec::new();
    for item in items {
        match item.plan.as_ref().and_then(|plan| plans.get_mut(plan)) {
            Some(parts) => parts.push(item),
            None => rows.push(ActivityRow {
                item,
                parts: Vec::new(),
            }),
        }
    }
    rows.extend(plans.into_values().filter_map(plan_row));
    rows.sort_by_key(|row| std::cmp::Reverse(row.item.id));
    rows
}

fn plan_row(mut parts: Vec<ActivityItem>) -> Option<ActivityRow> {
    let newest_state = parts.iter().find(|it| it.kind == ActivityKind::Plan)?;
    let first = parts.last()?;
    let item = ActivityItem {
        id: first.id,
        at: first.at,
        ..newest_state.clone()
    };
    if parts.len() == 1 {
        parts.clear();
    }
    Some(ActivityRow { item, parts })
}

/// Keeps only the newest item of each change. `items` are newest first.
#[must_use]
pub fn without_earlier_states(mut items: Vec<ActivityItem>) -> Vec<ActivityItem> {
    let mut listed = BTreeSet::new();
    items.retain(|it| {
        it.change
            .as_ref()
            .is_none_or(|id| listed.insert(id.clone()))
    });
    items
}

/// For the short lists next to a cluster or the fleet. Also leaves out the effect of a change on the
/// membership, and issues that lasted only for moments. `events` are newest first.
#[must_use]
pub fn digest(events: &[Event]) -> Vec<ActivityItem> {
    let is_listed = |event: &&Event| !events.iter().any(|other| supersedes(other, event));
    let items = events.iter().filter(is_listed).map(text::activity_item);
    without_earlier_states(items.collect())
}

fn supersedes(other: &Event, event: &Event) -> bool {
    match (&event.what, &other.what) {
        (EventKind::MembershipChanged { text }, EventKind::Change { outcome, .. }) => {
            outcome.as_ref() == Some(text) && follows_soon(other, event)
        }
        (what, others) => match (issue(what), issue(others)) {
            (Some((this, true)), Some((that, _))) => this == that && follows_soon(other, event),
            (Some((this, false)), Some((that, true))) => this == that && follows_soon(event, other),
            _ => false,
        },
    }
}

/// The issue of an event, and whether it started then.
fn issue(what: &EventKind) -> Option<((IssueCode, Option<&MemberId>), bool)> {
    match what {
        EventKind::IssueRaised { code, member, .. } => Some(((*code, member.as_ref()), true)),
        EventKind::IssueCleared { code, member, .. } => Some(((*code, member.as_ref()), false)),
        _ => None,
    }
}

fn follows_soon(later: &Event, earlier: &Event) -> bool {
    const MOMENT_MS: u64 = 10_000;
    later.cluster == earlier.cluster
        && later.id > earlier.id
        && later.at.since(earlier.at) < MOMENT_MS
}

#[cfg(test)]
mod tests;
