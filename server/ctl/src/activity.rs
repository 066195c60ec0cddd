//! `quorate ctl activity` and `audit`: what happened, oldest first, so that the newest line is next to the
//! prompt.

use clap::{
    Args,
    builder::{PossibleValuesParser, TypedValueParser},
};
use quorate_api::{
    ActivityKinds, ListActivityQuery, ListAuditQuery, PageSize,
    client::ApiClient,
    endpoints::{ListActivity, ListAuditEntries},
};
use quorate_clock::TimeSpan;
use quorate_domain::activity::{rows, without_earlier_states};
use quorate_model::{ActivityItem, ActivityKind, DAY_MS, Timestamp};

use crate::{
    error::CtlError,
    exit::Exit,
    output,
    show::{ReadArgs, row},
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
    #[arg(long, value_delimiter = ',', value_parser = kind_parser())]
    kind: Vec<ActivityKind>,
    /// Show each event of a plan, not one row for the plan
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    read: ReadArgs,
}

fn kind_parser() -> impl TypedValueParser<Value = ActivityKind> {
    PossibleValuesParser::new(ActivityKind::ALL.iter().map(|kind| kind.as_str()))
        .try_map(|name| ActivityKind::parse(&name).ok_or("unknown value"))
}

fn moment(text: &str) -> Result<Timestamp, String> {
    moment_at(text, quorate_clock::now()).ok_or_else(|| {
        "expected a duration such as 12h, or a time in UTC such as 03:00, \
         '2026-11-21 03:00:00' or 2026-11-21T03:00:00Z"
            .to_owned()
    })
}

fn moment_at(text: &str, now: Timestamp) -> Option<Timestamp> {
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
    pub async fn execute(self, client: &ApiClient) -> Result<Exit, CtlError> {
        if self.until.is_some_and(|until| until < self.since) {
            let since = self.since.in_words();
            return Ok(output::misused(&format!(
                "--until is before the start of the period, {since}; set an earlier --since"
            )));
        }
        let query = ListActivityQuery {
            cluster: self.cluster,
            from: Some(self.since),
            to: self.until,
            kind: (!self.kind.is_empty()).then_some(ActivityKinds(self.kind)),
            after: None,
            limit: PageSize::MAX,
        };
        let activity = client.get_all(&ListActivity {}, &query).await?;
        Ok(self.read.print(&activity, |activity| {
            let items = activity.items.clone();
            let lines = if self.all {
                all_lines(items)
            } else {
                folded_lines(items)
            };
            if lines.is_empty() {
                output::print("Nothing happened in this period. To go back further, use --since.");
            } else {
                output::table_of(["time", "cluster", "kind", "event"], lines);
            }
        }))
    }
}

/// `items` are newest first, the result is oldest first.
fn all_lines(items: Vec<ActivityItem>) -> Vec<Vec<String>> {
    without_earlier_states(items)
        .iter()
        .rev()
        .map(|item| line(item, 0))
        .collect()
}

/// Like [`all_lines`], with one line for all events of a plan.
fn folded_lines(items: Vec<ActivityItem>) -> Vec<Vec<String>> {
    rows(items)
        .iter()
        .rev()
        .map(|row| line(&row.item, row.parts.len()))
        .collect()
}

fn line(item: &ActivityItem, parts: usize) -> Vec<String> {
    let more = match parts {
        0 => String::new(),
        _ => format!("{parts} events, see --all"),
    };
    let mut texts = vec![item.title.as_str(), item.detail.as_str(), more.as_str()];
    texts.retain(|text| !text.is_empty());
    row![
        item.at.in_words(),
        item.cluster,
        item.kind,
        texts.join(" · ")
    ]
}

pub async fn list_audit_entries(
    client: &ApiClient,
    query: &ListAuditQuery,
    read: &ReadArgs,
) -> Result<Exit, CtlError> {
    let entries = client.get_all(&ListAuditEntries {}, query).await?;
    Ok(read.print(&entries, |entries| {
        let heading = ["seq", "time", "kind", "actor", "action", "cluster", "text"];
        let rows = entries.items.iter().map(|entry| {
            row![
                entry.seq,
                entry.time,
                entry.kind,
                entry.actor.name,
                entry.action,
                entry.cluster,
                entry.text
            ]
        });
        output::table_of(heading, rows);
    }))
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
        let events = |lines: Vec<Vec<String>>| -> Vec<String> {
            lines
                .into_iter()
                .map(|mut line| line.pop().unwrap())
                .collect()
        };
        assert_eq!(
            events(folded_lines(items.clone())),
            ["It finished · 3 events, see --all"]
        );
        assert_eq!(
            events(all_lines(items)),
            ["It started", "n1 is unreachable", "It finished"]
        );
    }
}
