//! The agents' part of a recovery: the state of a single node, and the proof that the recovered leader
//! commits. The protocol has no write, but a leader appends an entry when it is elected.

use std::{sync::PoisonError, time::Duration};

use quorate_domain::groups::GroupTable;
use quorate_driver_api::{Applied, Depth, Driver, Exchange, PollContext, Receipt};
use quorate_model::{Class, MemberId, NodeProbe, NodeState, Observation};
use serde_json::json;
use url::Url;

use super::{
    Agent,
    answers::View,
    group_list::fetch_groups,
    probe::{self, group_url},
};
use crate::{
    common::{recovery, recovery::node_probe},
    http::{RequestError, origin},
};

/// The classes of groups that take no writes, as far as Quorate can see.
const WITHOUT_LEADER: [Class; 4] = [
    Class::NoQuorum,
    Class::LeaderDisputed,
    Class::NoLeader,
    Class::Unknown,
];

impl Agent {
    /// The node's part in this driver's group. A host of many groups has no leader and no index.
    pub(super) async fn inspect(&self, url: &Url, wait: Duration) -> Option<NodeProbe> {
        let token = self.connection.token.as_ref();
        let wait = wait / 2;
        let view = self.client.get(&group_url(url, &self.group, None));
        let (identity, view) = tokio::join!(
            probe::identity(&self.client, token, url, wait),
            view.within(wait).bearer(token).json::<View>()
        );
        let (identity, view) = match (identity, view) {
            (Ok(identity), Ok(view)) => (identity, view),
            (Err(RequestError::Withheld(identity)), _) => {
                let is_empty = identity.member.is_some() && !identity.is_active;
                let mut probe = crate::common::recovery::withheld_probe(*identity);
                if is_empty {
                    probe.state = NodeState::Empty;
                }
                return Some(probe);
            }
            (Ok(identity), Err(RequestError::Status { status: 404, .. })) => {
                let has_groups = match self.multi_group {
                    Some(_) => {
                        let groups = fetch_groups(&self.client, token, url, None, wait).await;
                        groups.ok()?.len() > 0
                    }
                    None => false,
                };
                return Some(NodeProbe {
                    state: if has_groups {
                        NodeState::Running
                    } else {
                        NodeState::Empty
                    },
                    cluster_id: identity.cluster_id,
                    recoveries: identity.recoveries,
                    id: Some(MemberId(identity.member)),
                    ..NodeProbe::default()
                });
            }
            (Err(why), _) | (_, Err(why)) => {
                return node_probe(&probe::NodeResponse::no_answer(url.clone(), None, &why));
            }
        };
        let recoveries = identity.recoveries.clone();
        let response = probe::read(url.clone(), quorate_clock::now(), identity, view);
        let mut node = NodeProbe {
            recoveries,
            ..node_probe(&response)?
        };
        if let Some(view) = &response.reported.view {
            // A former leader names itself for a while.
            let named = view.leader.clone().filter(|leader| *leader != view.member);
            let itself = view.is_leader().then(|| view.member.clone());
            node.leader = itself.or(named).map(MemberId);
            node.members = view
                .membership()
                .map(|membership| membership.members)
                .unwrap_or_default();
            node.index = view.last_index;
        }
        Some(node)
    }

    pub(super) async fn verify(&self) -> Applied {
        recovery::verify(self.connection.change_timeout / 2, || self.verify_once()).await
    }

    async fn verify_once(&self) -> Result<Receipt, String> {
        let wait = self.connection.status_timeout;
        let observation = self
            .poll_members(Depth::Complete, &PollContext::default(), wait * 3)
            .await;
        if let Some(table) = self.groups() {
            return verify_groups(&table.read().unwrap_or_else(PoisonError::into_inner));
        }
        let no_leader = "No member leads with a majority.";
        let (url, stored) = leader(&observation).ok_or(no_leader)?;
        // Read again, because the newest entry is not committed while clients write.
        let response = self.poll_node(url, Depth::Complete, wait).await;
        let view = response.reported.view.filter(View::is_leader);
        let committed = view.ok_or(no_leader)?.commit_index;
        let note = match stored.zip(committed) {
            Some((stored, committed)) if committed < stored => {
                return Err(format!(
                    "The leader has committed its log only up to entry {committed} of {stored}."
                ));
            }
            Some(_) => "Agents take no test write. The leader has committed its whole log.",
            None => "Agents take no test write. A majority follows the leader.",
        };
        let received = json!({ "last_index": stored, "commit_index": committed });
        Ok(receipt(received, note))
    }
}

/// The address and the last index of the node that claims leadership in the highest term.
fn leader(observation: &Observation) -> Option<(Url, Option<u64>)> {
    let nodes = observation.nodes.iter();
    let (node, status) = nodes
        .filter_map(|node| Some((node, node.says.as_ref()?)))
        .filter(|(_, status)| status.claims_leadership)
        .max_by_key(|(_, status)| status.term)?;
    Some((origin(node.asked.as_deref()?).ok()?, status.last_index))
}

fn verify_groups(table: &GroupTable) -> Result<Receipt, String> {
    if table.total() == 0 {
        return Err("No host reports a group.".to_owned());
    }
    let mut classes = WITHOUT_LEADER.into_iter();
    if let Some(group) = classes.find_map(|class| table.some(class).next()) {
        return Err(format!("The group {group} has no leader."));
    }
    let note = "Agents take no test write. In each group, a majority follows the leader.";
    Ok(receipt(json!({ "groups": table.total() }), note))
}

fn receipt(received: serde_json::Value, note: &str) -> Receipt {
    Receipt {
        exchange: Exchange {
            received,
            ..Exchange::default()
        },
        note: Some(note.to_owned()),
        ..Receipt::default()
    }
}
