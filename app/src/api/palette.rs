//! The search of the command palette.

use leptos::prelude::*;
use serde::{Deserialize, Serialize};
use server_fn::codec::Json;

#[cfg(feature = "ssr")]
use super::Caller;
use super::Failure;
use crate::{components::Subject, theme::Theme};

/// What selecting an entry does. None of these changes a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Destination {
    /// With the base path.
    Page(String),
    /// Like `Page`, for one that only the server renders.
    ServerPage(String),
    /// Opens the page of the cluster, and the dialog on it.
    Dialog(String, Subject),
    Theme(Theme),
    Shortcuts,
    /// Nothing: the entry's detail is the reason.
    Refused,
}

/// One line of the palette.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PaletteEntry {
    pub label: String,
    pub detail: String,
    /// "Page", "Cluster", "Member" or "Action".
    pub kind: String,
    pub destination: Destination,
}

/// The best matches, the best first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Matches {
    pub entries: Vec<PaletteEntry>,
    pub has_more: bool,
}

/// Searches what the caller may see. `cluster` is that of the current page; it wins a tie.
///
/// # Errors
/// If the caller is not signed in.
#[server(name = SearchPalette, prefix = "/api/ui", endpoint = "search", input = Json)]
pub async fn search(text: String, cluster: Option<String>) -> Result<Matches, Failure> {
    use crate::search::{MOST_CLUSTERS, Query, matches};

    let Caller { control, operator } = Caller::from_context()?;
    let query = Query::new(&text, cluster.as_deref());
    let views = control
        .monitor
        .search(&operator, MOST_CLUSTERS, |name, keywords| {
            query.rank_cluster(name, keywords)
        });
    Ok(matches(&query, &operator.grants, &views))
}
