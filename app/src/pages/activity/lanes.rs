//! The lanes: the state of each cluster over time. Spans and the labels of the axis are links that
//! select their time.
//!
//! Positions are percentages in SVG attributes, because the content security policy allows no
//! inline styles.

use leptos::{prelude::*, svg};
use quorate_domain::text::lane_state;
use quorate_model::{Lane, LaneState, StateSpan};

use super::{
    clock::{MINUTE_MS, Period},
    query::ActivityFilter,
};
use crate::{
    api::activity::ShownActivity,
    components::{decimal::decimal, links::cluster_link},
    words::activity as words,
};

/// The least width of a span in percent: a second without a quorum is visible among 30 days.
const NARROWEST: f64 = 0.4;
/// The Tab key stops only at the worst spans of a lane, which may have hundreds.
const TAB_STOPS: usize = 10;

#[must_use]
pub fn lanes(base: &str, shown: &ShownActivity) -> AnyView {
    let chart = LaneChart {
        base,
        filter: &shown.filter,
        whole: Period {
            from: shown.overview.from,
            to: shown.overview.to,
        },
    };
    let lanes: Vec<AnyView> = shown
        .overview
        .lanes
        .iter()
        .map(|lane| chart.lane(lane))
        .collect();
    let selection = shown.filter.selection(shown.now).map(|selection| {
        let (x, width) = chart.extent(selection);
        view! { <rect class="lanes-selection" x=x width=width height="100%" rx="5"/> }
    });
    let axis = chart.axis();
    view! {
        <div class="lanes">
            {lanes}
            <svg class="lanes-over" aria-hidden="true">
                <pattern id="lane-hatch" width="5" height="5" patternUnits="userSpaceOnUse" patternTransform="rotate(45)">
                    <rect class="lane-hatch" width="1.5" height="5"/>
                </pattern>
                {selection}
            </svg>
        </div>
        <svg class="lanes-axis" role="group" aria-label=words::AXIS>{axis}</svg>
    }
    .into_any()
}

#[must_use]
pub fn legend() -> AnyView {
    let entries = words::STATES.map(|state| {
        let shape = shape(state, "0".to_owned(), "100%".to_owned());
        view! { <li><svg width="16" height="24" aria-hidden="true">{shape}</svg> {lane_state(state)}</li> }
    });
    view! { <ul class="lanes-legend" aria-label=words::LEGEND>{Vec::from(entries)}</ul> }.into_any()
}

struct LaneChart<'a> {
    base: &'a str,
    filter: &'a ActivityFilter,
    whole: Period,
}

impl LaneChart<'_> {
    fn lane(&self, lane: &Lane) -> AnyView {
        let name = match &lane.cluster {
            Some(cluster) => cluster_link(cluster),
            None => lane.label.clone().into_any(),
        };
        // Short spans are wider than their time, so the worst ones are drawn last.
        let mut spans = lane.spans.clone();
        spans.sort_by_key(|span| (span.state != LaneState::Healthy, span.state));
        let first_stop = spans.len().saturating_sub(TAB_STOPS);
        let spans = spans.iter().enumerate();
        let spans: Vec<AnyView> = spans
            .map(|(index, span)| self.span(span, index >= first_stop))
            .collect();
        let label = words::lane(lane);
        view! {
            <div class="lane">
                <p class="lane-name">{name}</p>
                <svg role="group" aria-label=label>{spans}</svg>
            </div>
        }
        .into_any()
    }

    fn span(&self, span: &StateSpan, is_tab_stop: bool) -> AnyView {
        let time = Period {
            from: span.from,
            to: span.to,
        };
        let (x, width) = self.extent(time);
        let shape = shape(span.state, x, width);
        if span.state == LaneState::Healthy {
            return shape;
        }
        // The cause comes a little before a state, and the notification a little after it.
        let margin = MINUTE_MS.max(time.length_ms() / 10);
        let around = Period {
            from: span.from.minus_ms(margin),
            to: span.to.plus_ms(margin),
        };
        let label = words::span(span.state, time, self.filter.clock);
        self.link(around, label, is_tab_stop, shape)
    }

    fn axis(&self) -> Vec<AnyView> {
        let clock = self.filter.clock;
        let link = |tick: Period| {
            let x = percent(self.whole.percent(tick.from));
            let text = words::tick(tick, clock);
            let label = format!("{text}: {}", words::period(tick, clock));
            let mark = view! {
                <rect x=x.clone() width="1" height="5"/>
                <text x=x y="18" text-anchor="middle">{text}</text>
            };
            self.link(tick, label, true, mark.into_any())
        };
        // Half of a label at the very end would leave the panel.
        let has_room = |tick: &Period| self.whole.percent(tick.from) <= 98.0;
        let ticks = clock.ticks(self.whole).into_iter();
        ticks.filter(has_room).map(link).collect()
    }

    /// Built without `view!`, which would create the HTML elements of the same names.
    fn link(&self, to: Period, label: String, is_tab_stop: bool, content: AnyView) -> AnyView {
        svg::a()
            .attr("href", self.filter.link_to(self.base, to))
            .attr("aria-label", label.clone())
            .attr("tabindex", if is_tab_stop { "0" } else { "-1" })
            .child(svg::title().child(label))
            .child(content)
            .into_any()
    }

    /// The position and the width of `time`, within the lane.
    fn extent(&self, time: Period) -> (String, String) {
        let from = self.whole.percent(time.from);
        let width = (self.whole.percent(time.to) - from).max(NARROWEST);
        (percent(from.min(100.0 - width)), percent(width))
    }
}

fn percent(value: f64) -> String {
    format!("{}%", decimal(value))
}

/// Each state has a mark of its own height or pattern, so colour is not needed to read it.
fn shape(state: LaneState, x: String, width: String) -> AnyView {
    let (class, mark) = match state {
        LaneState::Healthy => ("tone-ok", None),
        LaneState::Maintenance => ("activity-planned", Some(("10", "4"))),
        LaneState::NoFailureTolerated => ("tone-warn", Some(("12", "8"))),
        LaneState::NoQuorum => ("tone-bad", Some(("1", "22"))),
        LaneState::Unreachable => ("tone-bad lane-hollow", Some(("1", "22"))),
        LaneState::NotWatched => ("lane-gap", Some(("4", "16"))),
    };
    let fill = (state == LaneState::NotWatched).then_some("url(#lane-hatch)");
    let mark = mark.map(|(y, height)| {
        let x = x.clone();
        let width = width.clone();
        view! { <rect class="lane-mark" x=x y=y width=width height=height fill=fill/> }
    });
    view! {
        <g class=class>
            <rect class="lane-ground" x=x y="4" width=width height="16"/>
            {mark}
        </g>
    }
    .into_any()
}
