//! `quorate ctl activity`: what happened, oldest first, so that the newest line is next to the prompt.

use clap::{Args, builder::PossibleValuesParser};
use quorate_control::Clock;
use quorate_domain::activity::{rows, without_earlier_states};
use quorate_model::{ActivityItem, ActivityKind, Timestamp};
use serde::Deserialize as _;
use serde_json::Value;

use super::{
    ReadArgs,
    client::{Client, Failure},
    show,
};
use crate::{
    cli::{exit::Exit, output},
    configuration::TimeSpan,
};

#[derive(Debug, Args)]
pub struct ActivityArgs {
    /// Show only this cluster, or one group as CLUSTER/GROUP
    cluster: Option<String>,
    /// Start of the period: a duration before now, such as 12h, or a time in UTC, such as 03:00 or '2026-11-21 03:00:00'
    #[arg(long, value_name = "WHEN", default_value = "24h", value_parser = moment)]
    since: Timestamp,
    /// End of the period, in the same form; without it, now
    #[arg(long, value_name = "WHEN", value_parser = moment)]
    until: Option<Timestamp>,
    /// Show only these kinds, separated by commas
    #[arg(
        long,
        value_delimiter = ',',
        value_parser = PossibleValuesParser::new(ActivityKind::ALL.map(ActivityKind::as_str))
    )]
    kind: Vec<String>,
    /// Show each event of a plan, not one row for the plan
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    read: ReadArgs,
}

fn moment(text: &str) -> Result<Timestamp, String> {
    moment_at(text, Clock::new().now()).ok_or_else(|| {
        "expected a duration such as 12h, or a time in UTC such as 03:00, \
         '2026-11-21 03:00:00' or 2026-11-21T03:00:00Z"
            .to_owned()
    })
}

fn moment_at(text: &str, now: Timestamp) -> Option<Timestamp> {
    const DAY_MS: u64 = 24 * 3_600_000;
    let on = |day: &str, clock: &str| {
        Timestamp::parse(&format!("{day}T{clock}Z"))
            .or_else(|| Timestamp::parse(&format!("{day}T{clock}:00Z")))
    };
    let utc = text.strip_suffix(" UTC").unwrap_or(text);
    if let Some(today) = on(&now.day(), utc) {
        return Some(today.minus_ms(if today > now { DAY_MS } else { 0 }));
    }
    let (day, clock) = utc.split_once(' ').unwrap_or((utc, "00:00"));
    on(day, clock)
        .or_else(|| Timestamp::parse(text))
        .or_else(|| Some(now.minus_ms(text.parse::<TimeSpan>().ok()?.ms)))
}

impl ActivityArgs {
    pub async fn execute(self, client: &Client) -> Result<Exit, Failure> {
        if self.until.is_some_and(|until| until < self.since) {
            let since = self.since.in_words();
            return Ok(output::misused(&format!(
                "--until is before the start of the period, {since}; set an earlier --since"
            )));
        }
        let filters = [
            ("cluster", self.cluster),
            ("from", Some(self.since.to_string())),
            ("to", self.until.map(|at| at.to_string())),
            ("kind", (!self.kind.is_empty()).then(|| self.kind.join(","))),
        ];
        let filters = show::query(filters, "1000");
        let all = client.get_all(&["activity"], &filters).await?;
        let shows_all = self.all;
        Ok(show::print(&self.read, &all, |page| {
            print_table(page, shows_all)
        }))
    }
}

fn print_table(page: &Value, shows_all: bool) {
    let items = show::list(page, "/items").iter();
    let items = items.filter_map(|it| ActivityItem::deserialize(it).ok());
    let lines = lines(items.collect(), shows_all);
    if lines.is_empty() {
        return output::print("Nothing happened in this period. To go back further, use --since.");
    }
    show::table(["time", "cluster", "kind", "event"], lines);
}

/// `items` are newest first, the result is oldest first.
fn lines(items: Vec<ActivityItem>, shows_all: bool) -> Vec<Vec<String>> {
    let line = |item: &ActivityItem, parts: usize| {
        let more = match parts {
            0 => String::new(),
            _ => format!("{parts} events, see --all"),
        };
        let mut what = vec![item.title.as_str(), item.detail.as_str(), more.as_str()];
        what.retain(|it| !it.is_empty());
        let cluster = item.cluster.as_ref().map_or("-", |it| it.as_str());
        vec![
            item.at.in_words(),
            output::plain(cluster),
            item.kind.as_str().to_owned(),
            output::plain(&what.join(" · ")),
        ]
    };
    if shows_all {
        let items = without_earlier_states(items);
        return items.iter().rev().map(|it| line(it, 0)).collect();
    }
    let oldest_first = rows(items).into_iter().rev();
    oldest_first
        .map(|it| line(&it.item, it.parts.len()))
        .collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use quorate_model::ActivityTone;

    use super::*;

    #[test]
    fn moment_accepts_the_time_of_the_table_and_a_time_of_day() {
        let now = Timestamp::parse("2026-12-29T02:00:00Z").unwrap();
        let cases = [
            ("2026-12-29 01:44:41 UTC", "2026-12-29T01:44:41Z"),
            ("2026-12-28 01:44", "2026-12-28T01:44:00Z"),
            ("2026-12-28", "2026-12-28T00:00:00Z"),
            ("2026-12-29T02:30:00+01:00", "2026-12-29T01:30:00Z"),
            ("01:30:05", "2026-12-29T01:30:05Z"),
            ("03:00", "2026-12-28T03:00:00Z"),
            ("2h", "2026-12-29T00:00:00Z"),
        ];
        for (text, expected) in cases {
            assert_eq!(moment_at(text, now), Timestamp::parse(expected), "{text}");
        }
        assert_eq!(moment_at("25:00", now), None);
    }

    #[test]
    fn plan_is_one_line_unless_all_are_asked_for() {
        let item = |id: u64, kind: ActivityKind, title: &str| ActivityItem {
            id,
            at: Timestamp::default(),
            cluster: None,
            kind,
            tone: ActivityTone::Planned,
            title: title.to_owned(),
            detail: String::new(),
            change: None,
            plan: Some("p-1".to_owned()),
        };
        let items = vec![
            item(3, ActivityKind::Plan, "It finished"),
            item(2, ActivityKind::Issue, "n1 is unreachable"),
            item(1, ActivityKind::Plan, "It started"),
        ];
        let events = |shows_all: bool| -> Vec<String> {
            let lines = lines(items.clone(), shows_all).into_iter();
            lines.map(|mut it| it.pop().unwrap()).collect()
        };
        assert_eq!(events(false), ["It finished · 3 events, see --all"]);
        assert_eq!(
            events(true),
            ["It started", "n1 is unreachable", "It finished"]
        );
    }
}
