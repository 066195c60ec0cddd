//! Draws a metric of a member: one unit of width for each slot, and a height of 100.

use quorate_domain::member_history::{MemberMetric, MetricSeries, SLOT_MS};
use quorate_model::{
    IssueCode,
    figures::{ago, duration, grouped, size},
};

use crate::{api::member::MemberChart, words::member as words};

const HEIGHT: u64 = 100;

/// The charts share their time axis. It begins with the first minute that has a value.
#[must_use]
pub fn draw_all(all: &[MetricSeries]) -> Vec<MemberChart> {
    let per_minute = usize::try_from(60_000 / SLOT_MS).unwrap_or(1);
    let firsts = all
        .iter()
        .filter_map(|series| series.values.iter().position(Option::is_some));
    let first = firsts.min().unwrap_or(0) / per_minute * per_minute;
    all.iter().map(|series| draw(series, first)).collect()
}

fn draw(series: &MetricSeries, first_slot: usize) -> MemberChart {
    let values = series.values.get(first_slot..).unwrap_or_default();
    let span_ms = values.iter().map(|_| SLOT_MS).sum();
    // The axis reaches at least `least_top`, so that harmless noise stays low.
    let (title, least_top, issue) = match series.metric {
        MemberMetric::LagEntries => (words::LAG, 10, Some(IssueCode::MemberLagging)),
        MemberMetric::DiskSyncMicroseconds => (words::DISK_SYNC, 10_000, Some(IssueCode::DiskSlow)),
        MemberMetric::LeaderContactMilliseconds => (words::CONTACT_AGE, 10_000, None),
        MemberMetric::StoreKilobytes => (words::STORE_SIZE, 1, None),
    };
    let highest = values.iter().flatten().copied().max().unwrap_or(0);
    let (line, area) = paths(values, highest.max(least_top).into());
    let written = |value: u32| figure(series.metric, value.into());
    let current = series.current.map_or(words::NO_DATA.to_owned(), written);
    let peak = words::peak(&written(highest));
    let gaps = values.iter().filter(|value| value.is_none());
    let missing_ms = gaps.map(|_| SLOT_MS).sum();
    MemberChart {
        title: title.to_owned(),
        description: words::chart(title, &duration(span_ms), &current, &peak, missing_ms),
        current,
        peak,
        start: ago(span_ms),
        view_box: format!("0 0 {} {HEIGHT}", values.len()),
        line,
        area,
        issue,
    }
}

fn figure(metric: MemberMetric, value: u64) -> String {
    match metric {
        MemberMetric::LagEntries => grouped(value),
        MemberMetric::DiskSyncMicroseconds if value < 10_000 => {
            let tenths = value.div_ceil(100);
            format!("{}.{} ms", tenths / 10, tenths % 10)
        }
        MemberMetric::DiskSyncMicroseconds => format!("{} ms", grouped(value / 1_000)),
        MemberMetric::LeaderContactMilliseconds if value < 1_000 => format!("{value} ms"),
        MemberMetric::LeaderContactMilliseconds => duration(value),
        MemberMetric::StoreKilobytes => size(value * 1_000),
    }
}

/// The line and the area below it. Both break at each gap.
fn paths(values: &[Option<u32>], top: u64) -> (String, String) {
    let (mut line, mut area) = (String::new(), String::new());
    let mut start = 0;
    for run in values.split(Option::is_none) {
        let end = start + run.len();
        let points: Vec<String> = (start..end)
            .zip(run.iter().flatten())
            .map(|(x, value)| format!("{x} {}", HEIGHT - u64::from(*value) * HEIGHT / top))
            .collect();
        if !points.is_empty() {
            let part = format!("M{}H{end}", points.join("L"));
            area.push_str(&format!("{part}V{HEIGHT}H{start}Z"));
            line.push_str(&part);
        }
        start = end + 1;
    }
    (line, area)
}

#[cfg(test)]
mod tests {
    use quorate_domain::member_history::SLOTS;

    use super::*;

    #[test]
    fn line_and_area_break_at_gaps() {
        let (line, area) = paths(&[None, Some(0), Some(10), None, None, Some(5)], 10);
        assert_eq!(line, "M1 100L2 0H3M5 50H6");
        assert_eq!(area, "M1 100L2 0H3V100H1ZM5 50H6V100H5Z");
    }

    #[test]
    fn description_covers_the_minutes_with_data() {
        let mut values = [Some(310_000); SLOTS];
        values[..10].fill(None);
        let charts = draw_all(&[MetricSeries {
            metric: MemberMetric::DiskSyncMicroseconds,
            values,
            current: Some(4_200),
        }]);
        assert_eq!(
            charts[0].description,
            "Disk sync in the last 13 min: 4.2 ms now, peak 310 ms. No data for 30 s."
        );
    }
}
