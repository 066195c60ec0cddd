//! The tolerated failures over the last day, or since monitoring began, as a step line with gaps.

use leptos::prelude::*;
use quorate_model::Timestamp;

use super::live_cluster::LiveCluster;
use crate::{
    components::{decimal::decimal, panel::Panel},
    live::use_live,
    reactive::{memo, reactive_view},
    words::{activity::minute, cluster as words},
};

const DAY_MS: u64 = 86_400_000;
const MINUTE_MS: u64 = 60_000;
const REDRAWN_MS: i64 = 10_000;

// The chart in units of its viewBox.
const LEFT: f64 = 16.0;
const RIGHT: f64 = 256.0;
const TOP: f64 = 8.0;
const BOTTOM: f64 = 64.0;

#[component]
pub fn Tolerance(cluster: LiveCluster) -> impl IntoView {
    let now = use_live().now;
    // Redrawn at the interval in which a chart of one hour moves by a pixel.
    let moment = memo(move || now.get().unix_ms() / REDRAWN_MS);
    let chart = memo(move || {
        let now = Timestamp::from_unix_ms(moment.get().saturating_mul(REDRAWN_MS));
        cluster.read(|view| ToleranceChart::of(&view.tolerance_history, now))
    });
    let span = move || chart.with(|chart| chart.as_ref().map(|chart| words::span(chart.span)));
    let aside = view! { <span class="panel-aside">{move || span()}</span> }.into_any();
    view! {
        <Panel id="tolerance" title=words::TOLERANCE aside>
            <div class="panel-body">{reactive_view(move || chart.with(|chart| draw(chart.as_ref())))}</div>
        </Panel>
    }
    .into_any()
}

fn draw(chart: Option<&ToleranceChart>) -> AnyView {
    let Some(chart) = chart else {
        return view! { <p class="history-none">{words::NOT_POLLED}</p> }.into_any();
    };
    let levels = (chart.lowest..=chart.highest).map(|value| {
        let y = chart.y(value);
        let line = format!("M{} {}H{}", decimal(LEFT), decimal(y), decimal(RIGHT));
        view! {
            <path class="steps-level" d=line/>
            <text class="steps-text" x="0" y=decimal(y + 4.0)>{words::level(value)}</text>
        }
    });
    let begin = minute(chart.begin);
    let halfway = minute(chart.begin.plus_ms(chart.span / 2));
    let halfway = (halfway != begin).then(|| {
        let middle = decimal(f64::midpoint(LEFT, RIGHT));
        view! { <text class="steps-text" x=middle y="82" text-anchor="middle">{halfway}</text> }
    });
    view! {
        <svg class="steps" viewBox="0 0 256 84" role="img" aria-label=words::tolerance_label(chart.lowest, chart.highest, chart.now)>
            {levels.collect_view()}
            <path class="steps-line" d=chart.path.clone()/>
            <text class="steps-text" x=decimal(LEFT) y="82">{begin}</text>
            {halfway}
            <text class="steps-text" x=decimal(RIGHT) y="82" text-anchor="end">{words::NOW}</text>
        </svg>
    }
    .into_any()
}

/// The tolerated failures as a step line, with its axes.
#[derive(Clone, Debug, PartialEq)]
struct ToleranceChart {
    path: String,
    /// The values of the vertical axis. A lost majority is one step below 0, however many voters are
    /// missing.
    lowest: i64,
    highest: i64,
    now: i64,
    /// A day ago, or the first known value; at least a minute ago.
    begin: Timestamp,
    span: u64,
}

impl ToleranceChart {
    /// `None` while there is no value.
    fn of(history: &[(Timestamp, Option<i64>)], now: Timestamp) -> Option<Self> {
        let (last_at, _) = *history.last()?;
        let last = history.iter().rev().find_map(|(_, value)| *value)?;
        let now = now.max(last_at);
        let day = now.minus_ms(DAY_MS);
        let begin = history.first().map_or(day, |(first, _)| day.max(*first));
        let begin = begin.min(now.minus_ms(MINUTE_MS));
        // The value at the start of the day is the newest entry before it.
        let before = history.iter().rposition(|(at, _)| *at < begin).unwrap_or(0);
        let shown = history.get(before..)?;
        let values = || {
            shown
                .iter()
                .filter_map(|(_, value)| Some((*value)?.max(-1)))
        };
        let mut chart = Self {
            path: String::new(),
            lowest: values().min()?.min(0),
            highest: values().max()?.max(1),
            now: last,
            begin,
            span: now.since(begin),
        };
        let mut is_drawing = false;
        for (at, value) in shown.iter().chain([&(now, None)]) {
            let x = decimal(chart.x(*at));
            let y = value.map(|tolerance| decimal(chart.y(tolerance.max(-1))));
            let step = match (is_drawing, y) {
                (true, Some(y)) => format!("H{x}V{y}"),
                (true, None) => format!("H{x}"),
                (false, Some(y)) => format!("M{x} {y}"),
                (false, None) => String::new(),
            };
            chart.path.push_str(&step);
            is_drawing = value.is_some();
        }
        Some(chart)
    }

    fn x(&self, at: Timestamp) -> f64 {
        let seconds = |ms: u64| f64::from(u32::try_from(ms / 1_000).unwrap_or(u32::MAX));
        let passed = at.since(self.begin).min(self.span);
        LEFT + seconds(passed) / seconds(self.span) * (RIGHT - LEFT)
    }

    fn y(&self, value: i64) -> f64 {
        let steps = |value: i64| i32::try_from(value).map_or(0.0, f64::from);
        BOTTOM - steps(value - self.lowest) / steps(self.highest - self.lowest) * (BOTTOM - TOP)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn at(hours: u64) -> Timestamp {
        Timestamp::from_unix_ms(0).plus_ms(hours * 3_600_000)
    }

    #[test]
    fn tolerance_line_spans_known_time() {
        let chart = ToleranceChart::of(&[(at(36), Some(2)), (at(42), Some(1))], at(48)).unwrap();
        assert_eq!(chart.path, "M16 8H136V36H256");
        assert_eq!((chart.lowest, chart.highest, chart.now), (0, 2, 1));
        assert_eq!((chart.begin, chart.span), (at(36), 12 * 3_600_000));
    }

    #[test]
    fn value_before_the_day_applies_from_its_start() {
        let chart = ToleranceChart::of(
            &[(at(1), Some(2)), (at(2), Some(1)), (at(36), Some(2))],
            at(48),
        )
        .unwrap();
        assert_eq!(chart.path, "M16 36H136V8H256");
        assert_eq!(chart.begin, at(24));
    }

    #[test]
    fn lost_majority_is_one_step_below_zero() {
        let chart = ToleranceChart::of(&[(at(36), Some(1)), (at(42), Some(-3))], at(48)).unwrap();
        assert_eq!(chart.path, "M16 8H136V64H256");
        assert_eq!((chart.lowest, chart.now), (-1, -3));
    }

    #[test]
    fn time_without_watching_is_a_gap() {
        let history = [(at(36), Some(1)), (at(39), None), (at(42), Some(1))];
        assert_eq!(
            ToleranceChart::of(&history, at(48)).unwrap().path,
            "M16 8H76M136 8H256"
        );
    }

    #[test]
    fn no_history_draws_nothing() {
        assert!(ToleranceChart::of(&[], at(48)).is_none());
    }
}
