//! The states of clusters over time: samples, and the lanes and the sentence that follow from them.

use std::{cmp::Reverse, collections::BTreeMap};

use quorate_model::{
    ActivityOverview, ClusterName, ClusterView, IssueCode, Lane, LaneState, StateSample, StateSpan,
    Timestamp, Verdict,
};

use crate::text;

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
    let has_running_plan = view.plan.as_ref().is_some_and(|it| it.state.is_active());
    let state = match view.verdict {
        Verdict::NoQuorum => LaneState::NoQuorum,
        Verdict::Unknown => LaneState::Unreachable,
        _ if at_limit.is_some_and(|it| !it.muted) => LaneState::NoFailureTolerated,
        _ if !view.maintenance.is_empty() => LaneState::Maintenance,
        _ if tolerates.is_some_and(|it| it <= 0) => LaneState::NoFailureTolerated,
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
    let has_later = day.last().is_some_and(|it| it.at > sample.at);
    day.retain(|it| it.at <= sample.at);
    let value = |it: &StateSample| (it.state, it.tolerates);
    let is_new = has_later || day.last().map(value) != Some(value(&sample));
    if is_new {
        day.push(sample);
    }
    // The sample that was current a day ago stays: it is the first value.
    let began = sample.at.minus_ms(DAY_MS);
    let older = day.iter().take_while(|it| it.at < began).count();
    let surplus = older
        .saturating_sub(1)
        .max(day.len().saturating_sub(MAX_SPANS));
    day.drain(..surplus);
    is_new
}

/// Each change of the tolerated failures; `None` begins a gap.
#[must_use]
pub fn tolerance_history(samples: &[StateSample]) -> Vec<(Timestamp, Option<i64>)> {
    let known = samples.iter().skip_while(|it| it.tolerates.is_none());
    let mut history: Vec<_> = known.map(|it| (it.at, it.tolerates)).collect();
    history.dedup_by_key(|(_, tolerates)| *tolerates);
    history
}

/// The sentence and the lanes of a period. The samples of each cluster are oldest first, and begin with
/// the one that was current at `from`.
#[must_use]
pub fn overview(
    clusters: &BTreeMap<ClusterName, Vec<StateSample>>,
    (from, to): (Timestamp, Timestamp),
    ends_now: bool,
) -> ActivityOverview {
    let lane = |(name, samples): (&ClusterName, &Vec<StateSample>)| Lane {
        cluster: Some(name.clone()),
        label: name.to_string(),
        spans: spans(samples.iter().map(|it| (it.at, it.state)), from, to),
    };
    let mut lanes: Vec<Lane> = clusters.iter().map(lane).collect();
    lanes.sort_by_cached_key(|it| Reverse(worst(it)));

    let (state, longest) = lanes.first().map_or((LaneState::NotWatched, 0), worst);
    let count = lanes.iter().filter(|it| worst(it).0 == state).count();
    let gap = time_in(&merged(&lanes, from, to), LaneState::NotWatched);
    let period = text::activity_period(ends_now.then(|| to.since(from)));
    let (lead, rest) = text::period_sentence((state, count, longest), gap, &period);

    let troubled = lanes.iter().filter(|it| worst(it).0 > LaneState::Healthy);
    let single = troubled.count().min(MAX_LANES);
    if lanes.len() > single + 1 {
        let others = lanes.split_off(single);
        lanes.push(Lane {
            cluster: None,
            label: text::merged_lane(others.len(), single > 0),
            spans: merged(&others, from, to),
        });
    }
    for lane in lanes.iter_mut().filter(|it| it.spans.len() > MAX_SPANS) {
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
    let (mut began, mut state) = (from, LaneState::NotWatched);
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
    let matching = spans.iter().filter(|it| it.state == state);
    matching.map(|it| it.to.since(it.from)).sum()
}

/// The worst state, and the time in it.
fn worst(lane: &Lane) -> (LaneState, u64) {
    let state = lane.spans.iter().map(|it| it.state).max();
    let state = state.unwrap_or(LaneState::NotWatched);
    (state, time_in(&lane.spans, state))
}

/// The worst state of any lane at each moment.
fn merged(lanes: &[Lane], from: Timestamp, to: Timestamp) -> Vec<StateSpan> {
    let all = lanes.iter().flat_map(|it| &it.spans);
    let mut edges: Vec<(Timestamp, LaneState, i64)> = all
        .flat_map(|it| [(it.from, it.state, 1), (it.to, it.state, -1)])
        .collect();
    edges.sort_unstable();
    let mut counts: BTreeMap<LaneState, i64> = BTreeMap::new();
    let changes = edges.into_iter().map(|(at, state, step)| {
        *counts.entry(state).or_default() += step;
        let highest = counts.iter().rfind(|(_, count)| **count > 0);
        (at, highest.map_or(LaneState::NotWatched, |(it, _)| *it))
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
        let earlier = exact.partition_point(|it| it.to <= start);
        let inside = exact.iter().skip(earlier).take_while(|it| it.from < end);
        let state = inside.map(|it| it.state).max();
        (start, state.unwrap_or(LaneState::NotWatched))
    });
    spans(slots, from, to)
}
