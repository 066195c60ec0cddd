//! The charts and the activity of one member. Only an open panel reads them.

use leptos::prelude::*;
use quorate_model::{ActivityItem, IssueCode, MemberId, Timestamp};
use serde::{Deserialize, Serialize};
use server_fn::codec::Json;

#[cfg(feature = "ssr")]
use super::Caller;
use super::RequestFailure;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShownMember {
    pub charts: Vec<MemberChart>,
    /// As last reported, like the end of its certificate.
    pub version: Option<String>,
    pub certificate_expires: Option<Timestamp>,
    /// Newest first.
    pub activity: Vec<ActivityItem>,
}

/// The server draws it, which keeps the browser program small.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberChart {
    pub title: String,
    pub current: String,
    pub peak: String,
    /// The text alternative.
    pub description: String,
    /// The label at the start of the time axis.
    pub start: String,
    pub view_box: String,
    /// SVG paths.
    pub line: String,
    pub area: String,
    /// While the member has this issue, the chart has its colour.
    pub issue: Option<IssueCode>,
}

/// `place` is a cluster, or `cluster/group`.
///
/// # Errors
/// If the member does not exist, or its cluster is not visible to the caller.
#[server(name = ReadMember, prefix = "/api/ui", endpoint = "member", input = Json)]
pub async fn read(place: String, id: MemberId) -> Result<ShownMember, RequestFailure> {
    use crate::{live::without_cluster, pages::cluster::member_panel::chart};

    const MOST_EVENTS: usize = 8;
    let Caller { control, operator } = Caller::from_context()?;
    let mut details = control
        .monitor
        .member_details(&operator, &place, &id)
        .await?;
    details.activity.truncate(MOST_EVENTS);
    for item in &mut details.activity {
        item.title = without_cluster(&item.title, &place).to_owned();
    }
    Ok(ShownMember {
        charts: chart::draw_all(&details.series),
        version: details.last_known.version,
        certificate_expires: details.last_known.certificate_expires,
        activity: details.activity,
    })
}
