//! What happened in a period: events as items and rows, and states as lanes.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use quorate_model::{
    ActivityItem, ActivityKind, ActivityOverview, ActivityRow, ClusterName, ClusterView, Event,
    EventKind, IssueCode, Lane, LaneState, MemberId, StateSample, StateSpan, Timestamp, Verdict,
};

use crate::text;

/// How long events and states are kept: 30 days.
pub const RETENTION_MS: u64 = 30 * 24 * 3_600_000;

/// Makes one row of the items of each plan, at the time of its first item. `items` and the result
/// are newest first.
#[must_use]
pub fn rows(items: Vec<ActivityItem>) -> Vec<ActivityRow> {
    let items = without_earlier_states(items);
    // Without an item about the plan itself, as under another filter, a row would have no title.
    let titled = items.iter().filter(|item| item.kind == ActivityKind::Plan);
    let mut plans: BTreeMap<String, Vec<ActivityItem>> = titled
        .filter_map(|item| Some((item.plan.clone()?, Vec::new())))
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
    let newest_state = parts.iter().find(|part| part.kind == ActivityKind::Plan)?;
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
    items.retain(|item| {
        item.change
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
        (EventKind::MembershipChanged { text, .. }, EventKind::Change { outcome, .. }) => {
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

/// Lanes of single clusters with trouble.
const MAX_LANES: usize = 8;
/// Spans of one lane and samples of one chart: more than a screen can show.
const MAX_SPANS: usize = 500;
const DAY_MS: u64 = 24 * 3_600_000;

/// The state that a poll shows.
#[must_use]
pub fn sample_of(view: &ClusterView, at: Timestamp) -> StateSample {
    let tolerates = view.quorum.tolerates;
    let at_limit = view.issue(IssueCode::ToleranceNone);
    let has_running_plan = view
        .plan
        .as_ref()
        .is_some_and(|plan| plan.state.is_active());
    let state = match view.verdict {
        Verdict::NoQuorum => LaneState::NoQuorum,
        Verdict::Unknown => LaneState::Unreachable,
        _ if at_limit.is_some_and(|issue| !issue.muted) => LaneState::NoFailureTolerated,
        _ if !view.maintenance.is_empty() => LaneState::Maintenance,
        _ if tolerates.is_some_and(|failures| failures <= 0) => LaneState::NoFailureTolerated,
        _ if has_running_plan => LaneState::Maintenance,
        _ => LaneState::Healthy,
    };
    StateSample {
        at,
        state,
        tolerates,
    }
}

/// Adds `sample` to those of the last day, unless it repeats the newest. Returns whether it is new.
/// A sample that replaces later ones always is.
pub fn add_sample(day: &mut Vec<StateSample>, sample: StateSample) -> bool {
    // The clock may have been set back.
    let has_later = day.last().is_some_and(|last| last.at > sample.at);
    day.retain(|earlier| earlier.at <= sample.at);
    let value = |sample: &StateSample| (sample.state, sample.tolerates);
    let is_new = has_later || day.last().map(value) != Some(value(&sample));
    if is_new {
        day.push(sample);
    }
    // The sample that was current a day ago stays: it is the first value.
    let began = sample.at.minus_ms(DAY_MS);
    let older = day.iter().take_while(|sample| sample.at < began).count();
    let surplus = older
        .saturating_sub(1)
        .max(day.len().saturating_sub(MAX_SPANS));
    day.drain(..surplus);
    is_new
}

/// Each change of the tolerated failures; `None` begins a gap.
#[must_use]
pub fn tolerance_history(samples: &[StateSample]) -> Vec<(Timestamp, Option<i64>)> {
    let known = samples
        .iter()
        .skip_while(|sample| sample.tolerates.is_none());
    let mut history: Vec<_> = known.map(|sample| (sample.at, sample.tolerates)).collect();
    history.dedup_by_key(|(_, tolerates)| *tolerates);
    history
}

/// The start of a period without the time before anything was recorded. A stop of Quorate is
/// recorded, so it stays a gap. `clusters` is as for [`overview`].
#[must_use]
pub fn fitted_start(
    clusters: &BTreeMap<ClusterName, Vec<StateSample>>,
    from: Timestamp,
    to: Timestamp,
) -> Timestamp {
    let firsts = clusters.values().filter_map(|samples| samples.first());
    let first = firsts.map(|sample| sample.at).min();
    first.filter(|at| (from..to).contains(at)).unwrap_or(from)
}

/// The sentence and the lanes of a period. The samples of each cluster are oldest first, and begin with
/// the one that was current at `from`.
#[must_use]
pub fn overview(
    clusters: &BTreeMap<ClusterName, Vec<StateSample>>,
    from: Timestamp,
    to: Timestamp,
    ends_now: bool,
) -> ActivityOverview {
    let lane = |(name, samples): (&ClusterName, &Vec<StateSample>)| Lane {
        cluster: Some(name.clone()),
        label: name.to_string(),
        spans: spans(
            samples.iter().map(|sample| (sample.at, sample.state)),
            from,
            to,
        ),
    };
    let mut lanes: Vec<Lane> = clusters.iter().map(lane).collect();
    lanes.sort_by_cached_key(|lane| Reverse(worst(lane)));

    let (state, longest) = lanes.first().map_or((LaneState::NotWatched, 0), worst);
    let count = lanes.iter().filter(|lane| worst(lane).0 == state).count();
    let gap = time_in(&merged(&lanes, from, to), LaneState::NotWatched);
    let period = text::activity_period(ends_now.then(|| to.since(from)));
    let (lead, rest) = text::period_sentence(state, count, longest, gap, &period);

    let troubled = lanes
        .iter()
        .filter(|lane| worst(lane).0 > LaneState::Healthy);
    let single = troubled.count().min(MAX_LANES);
    if lanes.len() > single + 1 {
        let others = lanes.split_off(single);
        lanes.push(Lane {
            cluster: None,
            label: text::merged_lane(others.len(), single > 0),
            spans: merged(&others, from, to),
        });
    }
    for lane in lanes.iter_mut().filter(|lane| lane.spans.len() > MAX_SPANS) {
        lane.spans = coarse(&lane.spans, from, to);
    }
    ActivityOverview {
        from,
        to,
        lead,
        rest,
        lanes,
    }
}

/// Covers the period with the states of `changes`, which are oldest first.
fn spans(
    changes: impl Iterator<Item = (Timestamp, LaneState)>,
    from: Timestamp,
    to: Timestamp,
) -> Vec<StateSpan> {
    let mut spans: Vec<StateSpan> = Vec::new();
    let mut began = from;
    let mut state = LaneState::NotWatched;
    for (at, next) in changes.chain([(to, LaneState::NotWatched)]) {
        let at = at.min(to);
        if at > began {
            match spans.last_mut().filter(|last| last.state == state) {
                Some(last) => last.to = at,
                None => spans.push(StateSpan {
                    from: began,
                    to: at,
                    state,
                }),
            }
            began = at;
        }
        state = next;
    }
    spans
}

fn time_in(spans: &[StateSpan], state: LaneState) -> u64 {
    let matching = spans.iter().filter(|span| span.state == state);
    matching.map(|span| span.to.since(span.from)).sum()
}

/// The worst state, and the time in it.
fn worst(lane: &Lane) -> (LaneState, u64) {
    let state = lane.spans.iter().map(|span| span.state).max();
    let state = state.unwrap_or(LaneState::NotWatched);
    (state, time_in(&lane.spans, state))
}

/// The worst state of any lane at each moment.
fn merged(lanes: &[Lane], from: Timestamp, to: Timestamp) -> Vec<StateSpan> {
    let all = lanes.iter().flat_map(|lane| &lane.spans);
    let mut edges: Vec<(Timestamp, LaneState, i64)> = all
        .flat_map(|span| [(span.from, span.state, 1), (span.to, span.state, -1)])
        .collect();
    edges.sort_unstable();
    let mut counts: BTreeMap<LaneState, i64> = BTreeMap::new();
    let changes = edges.into_iter().map(|(at, state, step)| {
        *counts.entry(state).or_default() += step;
        let highest = counts.iter().rfind(|(_, count)| **count > 0);
        (
            at,
            highest.map_or(LaneState::NotWatched, |(state, _)| *state),
        )
    });
    spans(changes, from, to)
}

/// Equal slots, each with its worst state, so that short trouble stays visible.
fn coarse(exact: &[StateSpan], from: Timestamp, to: Timestamp) -> Vec<StateSpan> {
    let count = u64::try_from(MAX_SPANS).unwrap_or(u64::MAX);
    let width = to.since(from).div_ceil(count);
    let slots = (0..count).map(|slot| {
        let start = from.plus_ms(slot * width);
        let end = start.plus_ms(width);
        let earlier = exact.partition_point(|span| span.to <= start);
        let inside = exact
            .iter()
            .skip(earlier)
            .take_while(|span| span.from < end);
        let state = inside.map(|span| span.state).max();
        (start, state.unwrap_or(LaneState::NotWatched))
    });
    spans(slots, from, to)
}

#[cfg(test)]
mod tests;
