//! `quorate ctl activity`: what happened, oldest first, so that the newest line is next to the prompt.

use clap::{Args, builder::PossibleValuesParser};
use quorate_control::Clock;
use quorate_domain::{
    activity::{ActivityItem, ActivityKind, without_earlier_states},
    timestamp::Timestamp,
};
use serde::Deserialize as _;
use serde_json::{Value, json};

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
    /// Start of the period: a duration before now, such as 12h, or a time, such as 2026-11-21T03:00:00Z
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
    #[command(flatten)]
    read: ReadArgs,
}

fn moment(text: &str) -> Result<Timestamp, String> {
    let ago = text.parse::<TimeSpan>().ok();
    let moment = ago.map(|ago| Clock::new().now().minus_ms(ago.ms));
    moment.or_else(|| Timestamp::parse(text)).ok_or_else(|| {
        "expected a duration such as 12h, or a time such as 2026-11-21T03:00:00Z".to_owned()
    })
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
        let mut after: Option<String> = None;
        let mut items: Vec<Value> = Vec::new();
        loop {
            let mut query = filters.clone();
            query.extend(after.take().map(|after| ("after", after)));
            let page = client.get(&["activity"], &query).await?;
            let found = show::list(&page, "/items");
            items.extend_from_slice(found);
            match page["next"].as_str() {
                Some(next) if !found.is_empty() => after = Some(next.to_owned()),
                _ => break,
            }
        }
        let all = json!({ "items": items, "next": null });
        Ok(show::print(&self.read, &all, print_table))
    }
}

fn print_table(all: &Value) {
    let items = show::list(all, "/items").iter();
    let items = items.filter_map(|it| ActivityItem::deserialize(it).ok());
    let items = without_earlier_states(items.collect());
    if items.is_empty() {
        return output::print("Nothing happened in this period. To go back further, use --since.");
    }
    let row = |item: &ActivityItem| {
        let what = match item.detail.as_str() {
            "" => item.title.clone(),
            detail => format!("{} · {detail}", item.title),
        };
        let cluster = item.cluster.as_ref().map_or("-", |it| it.as_str());
        vec![
            item.at.in_words(),
            output::plain(cluster),
            item.kind.as_str().to_owned(),
            output::plain(&what),
        ]
    };
    let rows = items.iter().rev().map(row).collect();
    show::table(["time", "cluster", "kind", "event"], rows);
}
