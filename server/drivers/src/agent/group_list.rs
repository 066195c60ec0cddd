//! `GET groups`: one row for each group; either all groups or those that changed since a revision.

use std::{sync::Arc, time::Duration};

use quorate_domain::groups::{Line, News, Part};
use quorate_limits::{GROUP_LIST_BYTES, GROUP_REPLICAS};
use quorate_model::Secret;
use serde::{Deserialize, Deserializer};
use url::Url;

use super::probe::api_url;
use crate::{
    common::wire_text::{bounded, identifier, optional_identifier, optional_sentence},
    http::{Client, RequestError},
};

#[derive(Debug, Deserialize)]
pub(super) struct GroupList {
    #[serde(deserialize_with = "identifier")]
    pub revision: String,
    pub complete: bool,
    #[serde(deserialize_with = "replicas")]
    groups: Vec<ListedGroup>,
    #[serde(deserialize_with = "replicas")]
    gone: Vec<String>,
}

fn replicas<'de, D, T>(deserializer: D) -> Result<Vec<T>, D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de>,
{
    bounded(deserializer, &GROUP_REPLICAS)
}

#[derive(Debug, Deserialize)]
struct ListedGroup {
    #[serde(deserialize_with = "identifier")]
    group: String,
    #[serde(deserialize_with = "identifier")]
    member: String,
    #[serde(deserialize_with = "identifier")]
    state: String,
    term: u64,
    #[serde(default, deserialize_with = "optional_identifier")]
    leader: Option<String>,
    #[serde(default)]
    claims_leadership: bool,
    #[serde(default)]
    voters: u32,
    #[serde(default)]
    learners: u32,
    #[serde(default)]
    last_index: Option<u64>,
    #[serde(default, deserialize_with = "optional_sentence")]
    fault: Option<String>,
}

impl GroupList {
    /// Whether there are groups other than `only`, the group of a single-group program.
    pub fn has_many(&self, only: &str) -> bool {
        self.groups.iter().any(|row| row.group != only)
    }

    /// The number of groups in the list.
    pub fn len(&self) -> usize {
        self.groups.len()
    }

    /// Whether all rows belong to this member.
    pub fn is_of(&self, member: &str) -> bool {
        self.groups.iter().all(|row| row.member == member)
    }

    /// The member to which all rows belong.
    pub fn member(&self) -> Option<&str> {
        let member = &self.groups.first()?.member;
        self.is_of(member).then_some(member)
    }

    pub fn news(self) -> News {
        News {
            complete: self.complete,
            lines: self.groups.into_iter().map(ListedGroup::line).collect(),
            gone: self.gone,
        }
    }
}

impl ListedGroup {
    fn line(self) -> (String, Line) {
        let part = match self.state.as_str() {
            "leader" => Part::Leader,
            "follower" | "candidate" => Part::Follower,
            "learner" => Part::Learner,
            "witness" => Part::Witness,
            _ => Part::Absent,
        };
        // The group's own page quotes a state that is unknown.
        let faulty = self.fault.is_some() || (part == Part::Absent && self.state != "outside");
        let line = Line {
            part,
            term: self.term,
            leader: self.leader.map(Arc::from),
            claims: self.claims_leadership && !faulty,
            faulty,
            voters: self.voters,
            learners: self.learners,
            last_index: self.last_index,
        };
        (self.group, line)
    }
}

/// Fetches all groups, or those that changed since `since` if the agent still has that revision.
pub(super) async fn fetch_groups(
    client: &Client,
    token: Option<&Secret>,
    origin: &Url,
    since: Option<&str>,
    wait: Duration,
) -> Result<GroupList, RequestError> {
    let mut url = api_url(origin, "groups");
    if let Some(since) = since {
        url.query_pairs_mut().append_pair("since", since);
    }
    let most = GROUP_LIST_BYTES.most_usize();
    let call = client.get(&url).for_pulse().within(wait).at_most(most);
    call.bearer(token).json().await
}
