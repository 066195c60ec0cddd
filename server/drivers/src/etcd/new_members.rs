//! What runs at the addresses of a member that was added and has not joined. No request has a token, and
//! a port that Quorate cannot reach shows nothing.

use std::{sync::Arc, time::Duration};

use futures::future::join_all;
use quorate_model::{Answer, JoinObstacle, Member, Note, Observation};
use url::Url;

use super::{
    Etcd,
    answers::Status,
    api::{Api, STATUS, call},
    pages::page,
};
use crate::{
    http::{Client, RequestError, origin},
    recognition::names_unless_valid_for,
};

const READ_EVERY: Duration = Duration::from_secs(3);
/// etcd usually accepts only one such member.
const MOST_MEMBERS: usize = 4;

struct Inspector {
    api: Arc<Api>,
    client: Client,
    cluster_id: u64,
    /// The peer address and the client address of a running member.
    example: (Url, Url),
    wait: Duration,
}

impl Etcd {
    /// The last results for members that are still missing. Starts the next reading if it is due.
    pub(super) fn inspect_new_members(&self, observation: &Observation) -> Vec<Note> {
        let members = observation
            .membership
            .iter()
            .flat_map(|membership| &membership.members);
        let missing: Vec<Member> = members
            .filter(|member| is_missing(member, observation))
            .take(MOST_MEMBERS)
            .cloned()
            .collect();
        let mut notes = self.new_members.value();
        if missing.is_empty() && notes.is_empty() {
            return notes;
        }
        notes.retain(|note| matches!(note, Note::NotJoined { member, .. } if missing.iter().any(|other| other.id == *member)));
        if let Some(inspector) = self.inspector(observation) {
            self.new_members
                .renew(READ_EVERY, |_| inspector.inspect_all(missing));
        }
        notes
    }

    fn inspector(&self, observation: &Observation) -> Option<Inspector> {
        let mut voters = observation.membership.as_ref()?.voters();
        let cluster_id = self.cluster.state().cluster_id.clone()?;
        Some(Inspector {
            api: Arc::clone(&self.api),
            client: self.pages.client.clone(),
            cluster_id: u64::from_str_radix(&cluster_id, 16).ok()?,
            example: voters.find_map(|voter| {
                Some((
                    peer_url(voter)?,
                    origin(voter.api_address.as_deref()?).ok()?,
                ))
            })?,
            wait: self.cluster.status_timeout,
        })
    }
}

/// A learner that can only send announces its name, and then waits for ever. With other timing, it
/// replicates through its own connections.
fn is_missing(member: &Member, observation: &Observation) -> bool {
    let node = observation.nodes.iter().find(|node| node.id == member.id);
    let mut unreached = observation
        .nodes
        .iter()
        .filter_map(|node| node.says.as_ref()?.cannot_reach.as_ref());
    node.is_some_and(|node| {
        node.answer == Answer::NotStarted
            || (node.answer == Answer::Answered && unreached.any(|ids| ids.contains(&member.id)))
            || (!member.role.votes() && matches!(node.answer, Answer::Silent(_)))
    })
}

fn peer_url(member: &Member) -> Option<Url> {
    origin(member.address.split(',').next()?).ok()
}

impl Inspector {
    async fn inspect_all(self, members: Vec<Member>) -> Vec<Note> {
        let causes = join_all(members.iter().map(|member| self.inspect(member))).await;
        members
            .into_iter()
            .zip(causes)
            .filter_map(|(member, cause)| {
                Some(Note::NotJoined {
                    member: member.id,
                    cause: cause?,
                })
            })
            .collect()
    }

    async fn inspect(&self, member: &Member) -> Option<JoinObstacle> {
        let peer = peer_url(member)?;
        match self
            .client
            .get(&page(&peer, "members"))
            .within(self.wait)
            .send()
            .await
        {
            Ok(reply) => {
                return Some(
                    self.judge(u64::from_str_radix(reply.header("x-etcd-cluster-id")?, 16).ok()?),
                );
            }
            Err(RequestError::NotTls) => return Some(JoinObstacle::WrongScheme),
            Err(_) => {}
        }
        // The peer port usually has another authority, and requires a member's certificate.
        let certificate = self
            .client
            .connections()
            .certificate_at(&peer, "http/1.1")
            .await?;
        if peer.scheme() == "http" {
            return Some(JoinObstacle::WrongScheme);
        }
        if let Some(names) = names_unless_valid_for(&certificate, &peer) {
            return Some(JoinObstacle::WrongCertificate(names));
        }
        Some(
            self.cluster_at_client_port(&peer)
                .await
                .map_or(JoinObstacle::Unknown, |id| self.judge(id)),
        )
    }

    const fn judge(&self, cluster_id: u64) -> JoinObstacle {
        if cluster_id == self.cluster_id {
            JoinObstacle::Unknown
        } else {
            JoinObstacle::OtherCluster
        }
    }

    /// It has announced no client address, so this assumes the layout of the other members.
    async fn cluster_at_client_port(&self, peer: &Url) -> Option<u64> {
        let (other_peer, mut url) = self.example.clone();
        let port = i32::from(peer.port()?) + i32::from(url.port()?) - i32::from(other_peer.port()?);
        url.set_host(peer.host_str()).ok()?;
        url.set_port(Some(u16::try_from(port).ok()?)).ok()?;
        let status = self
            .api
            .read_separately(call(&url, STATUS, Vec::new(), None, self.wait))
            .await;
        Some(Status::read(&status.ok()?).ok()?.header.cluster_id)
    }
}
