//! The facts from which the domain follows a cluster's lineage. They are by address, because two sides
//! of a split may have the same IDs.

use std::time::Duration;

use futures::future::join_all;
use quorate_domain::health::Lineage;
use quorate_model::{Answer, LeadingNode, MemberId, Membership, Note};
use url::Url;

use super::node::NodeResponse;
use crate::http::{Connections, address_of, origin};

/// The addresses of former voters. Once they have taken over, also those of the recovered side, which
/// their membership may lack.
pub(crate) fn former_urls(lineage: &Lineage) -> Vec<Url> {
    let is_reversed = lineage
        .recovery
        .as_ref()
        .is_some_and(|recovery| recovery.is_reversed);
    let recovered = lineage.voters.iter().filter(|_| is_reversed);
    let recovered = recovered.filter_map(|voter| voter.api_address.as_deref());
    let mut urls = retired_urls(lineage);
    urls.extend(recovered.filter_map(|address| origin(address).ok()));
    urls
}

/// The addresses of former voters alone.
pub(crate) fn retired_urls(lineage: &Lineage) -> Vec<Url> {
    let addresses = lineage.former_addresses().into_iter();
    addresses
        .filter_map(|address| origin(address).ok())
        .collect()
}

/// What responds at the addresses of `former` voters of the cluster with this ID.
pub(crate) fn former_voters<'a, S: 'a>(
    responses: impl IntoIterator<Item = &'a NodeResponse<S>>,
    former: &[Url],
    cluster_id: Option<&str>,
) -> Vec<Note> {
    let responses = responses
        .into_iter()
        .filter(|response| former.contains(&response.url));
    let note = |node: &NodeResponse<S>| {
        let is_foreign = node.cluster_id.is_some() && node.cluster_id.as_deref() != cluster_id;
        let has_data = match node.answer {
            Answer::Answered | Answer::Denied(_) => Some(!is_foreign),
            Answer::Sealed => is_foreign.then_some(false),
            Answer::NotStarted => Some(false),
            Answer::Silent(_) | Answer::InvalidResponse(_) | Answer::NotAsked => return None,
        };
        let address = node.address();
        Some(Note::FormerVoter { address, has_data })
    };
    responses.filter_map(note).collect()
}

/// Former voters at `addresses` that accept connections. etcd does nothing more after a start without
/// a quorum, although its data is there.
pub(crate) async fn listening_former_voters(
    connections: &Connections,
    addresses: &[Url],
    wait: Duration,
) -> Vec<String> {
    let checks = addresses.iter().map(|url| async move {
        let address = address_of(url);
        let is_listening = connections.is_listening(&address, wait).await;
        is_listening.then_some(address)
    });
    join_all(checks).await.into_iter().flatten().collect()
}

/// The claim of the node with this `id` to lead; `None` unless it votes in its `own` configuration.
pub(crate) fn leading_node<S>(
    node: &NodeResponse<S>,
    id: &MemberId,
    own: &Membership,
    index: Option<u64>,
) -> Option<LeadingNode> {
    Some(LeadingNode {
        address: node.address(),
        cluster_id: node.cluster_id.clone(),
        member: own.voters().find(|voter| voter.id == *id)?.clone(),
        voters: own.voters().map(|voter| voter.id.clone()).collect(),
        index,
    })
}

/// One leader may respond at several addresses, for example behind a load balancer.
pub(crate) fn several_leaders(claims: impl Iterator<Item = LeadingNode>) -> Option<Note> {
    let identity = |leader: &LeadingNode| {
        let id = &leader.member.id;
        let name = &leader.member.name;
        let address = &leader.member.address;
        (
            leader.cluster_id.clone(),
            id.clone(),
            name.clone(),
            address.clone(),
        )
    };
    let mut leaders: Vec<LeadingNode> = claims.collect();
    leaders.sort_by_key(|leader| (identity(leader), leader.address.clone()));
    leaders.dedup_by_key(|leader| identity(leader));
    (leaders.len() > 1).then_some(Note::SeveralLeaders { leaders })
}

#[cfg(test)]
mod tests {
    use quorate_model::{ForcedRecovery, Member, Role, Timestamp};

    use super::*;

    #[test]
    fn polls_recovered_side_after_a_takeover() {
        let voter = |id: &str| Member {
            id: id.into(),
            name: id.to_owned(),
            address: format!("{id}:8201"),
            api_address: Some(format!("https://{id}:8200")),
            zone: None,
            role: Role::Voter,
            wanted_role: None,
        };
        for (is_reversed, expected) in [(false, &["n2"][..]), (true, &["n2", "n1"][..])] {
            let urls = former_urls(&Lineage {
                voters: vec![voter("n1")],
                recovery: Some(ForcedRecovery {
                    at: Timestamp::from_unix_ms(1),
                    former_voters: vec![voter("n2")],
                    groups: None,
                    cluster_id: None,
                    is_reversed,
                }),
                ..Lineage::default()
            });
            let hosts: Vec<&str> = urls.iter().filter_map(Url::host_str).collect();
            assert_eq!(hosts, expected);
        }
    }
}
