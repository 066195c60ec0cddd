//! The search of the command palette.

use leptos::prelude::*;
use server_fn::codec::Json;

#[cfg(feature = "ssr")]
use super::Caller;
use super::RequestFailure;
use crate::palette_entry::Matches;

/// Searches what the caller may see. `cluster` is that of the current page; it wins a tie.
///
/// # Errors
/// If the caller is not signed in.
#[server(name = SearchPalette, prefix = "/api/ui", endpoint = "search", input = Json)]
pub async fn search(text: String, cluster: Option<String>) -> Result<Matches, RequestFailure> {
    use crate::search::{MOST_CLUSTERS, SearchQuery, matches};

    let Caller { control, operator } = Caller::from_context()?;
    let query = SearchQuery::new(&text, cluster.as_deref());
    let views = control
        .monitor
        .search(&operator, MOST_CLUSTERS, |name, keywords| {
            query.rank_cluster(name, keywords)
        });
    Ok(matches(&query, &operator.grants, &views))
}
