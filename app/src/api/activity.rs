//! The lanes and a page of the events of all clusters.

use leptos::prelude::*;
use quorate_model::{ActivityOverview, ActivityRow, Timestamp};
use serde::{Deserialize, Serialize};
use server_fn::codec::Json;

#[cfg(feature = "ssr")]
use super::Caller;
use super::RequestFailure;
use crate::pages::activity::query::ActivityFilter;

/// The content of the activity page.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ShownActivity {
    /// What was asked for. While the next page loads, the URL is ahead of it.
    pub filter: ActivityFilter,
    /// The server's time when it read the events.
    pub now: Timestamp,
    /// The lanes of the range, with the sentence about the selected time.
    pub overview: ActivityOverview,
    pub rows: Vec<ActivityRow>,
    /// The cursor of the next, older page.
    pub next: Option<String>,
    /// Cluster names to choose from.
    pub clusters: Vec<String>,
}

/// # Errors
/// If the filter names a cluster that does not exist or is not visible to the caller.
#[server(name = ReadActivity, prefix = "/api/ui", endpoint = "activity", input = Json)]
pub async fn read(filter: ActivityFilter) -> Result<ShownActivity, RequestFailure> {
    let Caller { control, operator } = Caller::from_context()?;
    let monitor = &control.monitor;
    let now = control.now();
    let cluster = filter.cluster.as_deref();
    let until = |to: Timestamp| (to < now).then_some(to);
    let lanes = filter.lanes(now);
    let mut overview = monitor
        .activity_overview(&operator, cluster, lanes.from, until(lanes.to))
        .await?;
    // The sentence of a shared link must not change when the lanes move on.
    if let Some(selection) = filter.selection(now).filter(|period| period.from < now) {
        let to = Some(selection.to.min(now));
        let selected = monitor
            .activity_overview(&operator, cluster, selection.from, to)
            .await?;
        (overview.lead, overview.rest) = (selected.lead, selected.rest);
    }
    let page = monitor.activity(&operator, &filter.events(now)).await?;
    Ok(ShownActivity {
        filter,
        now,
        overview,
        rows: quorate_domain::activity::rows(page.items),
        next: page.next,
        clusters: super::cluster_names(&control, &operator),
    })
}
