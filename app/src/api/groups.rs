//! A page of the groups of a program with many groups.

use leptos::prelude::*;
use quorate_model::{GroupRow, Timestamp};
use serde::{Deserialize, Serialize};
use server_fn::codec::Json;

#[cfg(feature = "ssr")]
use super::Caller;
use super::RequestFailure;
use crate::base::{segment, with_query};

/// The query parameters of the list: `?class=no_leader&q=orders&after=41`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupsQuery {
    pub cluster: String,
    pub class: Option<String>,
    pub q: Option<String>,
    pub after: Option<String>,
}

impl GroupsQuery {
    /// The URL of this query; `base` is the base path of Quorate.
    #[must_use]
    pub fn link(&self, base: &str) -> String {
        let conditions = [
            ("class", &self.class),
            ("q", &self.q),
            ("after", &self.after),
        ];
        let pairs: Vec<_> = conditions
            .into_iter()
            .filter_map(|(name, value)| Some((name, value.clone()?)))
            .collect();
        let path = format!("{base}/clusters/{}/groups", segment(&self.cluster));
        with_query(&path, &pairs)
    }
}

/// Rows, and the cursor of the next page.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupRows {
    pub rows: Vec<GroupRow>,
    pub next: Option<String>,
    /// The time that the ages of the rows refer to.
    pub at: Timestamp,
}

#[cfg(feature = "ssr")]
const ROWS: u32 = 100;

/// # Errors
/// If the program does not exist or the caller may not see it.
#[server(name = ReadGroupRows, prefix = "/api/ui", endpoint = "group-rows", input = Json)]
pub async fn rows(query: GroupsQuery) -> Result<GroupRows, RequestFailure> {
    let Caller { control, operator } = Caller::from_context()?;
    let q = query.q.as_deref();
    let after = query.after.as_deref();
    let class = query.class.as_deref();
    let class = class.and_then(quorate_model::Class::parse);
    let page = control
        .monitor
        .groups(&operator, &query.cluster, class, q, after, ROWS)
        .await?;
    Ok(GroupRows {
        rows: page.items,
        next: page.next,
        at: control.now(),
    })
}
