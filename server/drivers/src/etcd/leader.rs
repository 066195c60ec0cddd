//! What only the leader reports, what the driver remembers of the members, and the renewal of the
//! token in a poll.
//!
//! Members may advertise the address of a load balancer instead of their own.
//!
//! Each new connection to it leads to any member, so this makes new ones until each member has answered.
//! Changes that any member accepts can be sent there; others need an address of the member's own.

use std::{
    collections::{BTreeMap, BTreeSet},
    pin::pin,
    sync::Arc,
    time::{Duration, Instant},
};

use ::http::Method;
use futures::{StreamExt as _, future::join_all, stream};
use quorate_model::{Answer, MemberId, Membership, Observation, ResponseStatus, Role, Step};
use url::{Host, Url};

use super::{
    Etcd,
    answers::{MemberEntry, Status, member_id, membership},
    api::{STATUS, call},
    contact::{LearnerContact, ReceivedBytes},
    late_status::SLOW_CALL,
    pages::{Variables, is_not_offered, page},
    probe::{MemberStatus, NodeResponse},
    quota::Quotas,
    silence::SilentMembers,
};
use crate::{
    common::{
        address_book::host_of,
        backend::{Poll, State},
        node::membership_source,
        polling::leader_of,
    },
    http::{self, RequestError, address_of},
};

/// How many addresses of one member are tried.
const MOST_ADDRESSES: usize = 4;

/// Data that only the leader has.
#[derive(Clone, Default)]
pub(crate) struct LeaderDetails {
    pub(super) status: Option<Status>,
    /// The last index that each member has acknowledged.
    pub(super) matched: BTreeMap<MemberId, u64>,
    pub(super) received: Option<ReceivedBytes>,
    /// Why the leader does not offer `matched` and `received`.
    pub(super) http_error: Option<RequestError>,
}

impl LeaderDetails {
    pub(super) fn without_progress(http_error: Option<RequestError>) -> Self {
        Self {
            http_error,
            ..Self::default()
        }
    }

    /// The member that reported this data, if it leads.
    fn leader(&self) -> Option<MemberId> {
        let status = self.status.as_ref().filter(|status| status.is_leader())?;
        Some(member_id(status.header.member_id))
    }
}

/// What only this driver remembers between polls.
#[derive(Default)]
pub(crate) struct Memory {
    /// Whether every voter answered the last poll.
    pub(super) all_voters_answer: bool,
    /// When the leader last received data from learners.
    pub(super) contact: LearnerContact,
    pub(super) silent: SilentMembers,
    pub(super) quotas: Quotas,
    /// Addresses that several members advertise.
    pub(super) shared: BTreeSet<Url>,
}

impl Etcd {
    /// Signs in if that is due. Returns the addresses that refused a request without a valid token.
    pub(super) async fn renew_token_if_needed(
        &self,
        responses: &[NodeResponse],
        wait: Duration,
    ) -> Vec<Url> {
        let own: Vec<&NodeResponse> = responses
            .iter()
            .filter(|node| node.withheld.is_none())
            .collect();
        let refusing = own.iter().filter(|node| node.reported.needs_token);
        let refusing: Vec<Url> = refusing.map(|node| node.url.clone()).collect();
        if !self.session.is_due(!refusing.is_empty()) {
            return Vec::new();
        }
        // Learners do not sign anyone in.
        let signs_in = |node: &&NodeResponse| {
            let status = node.reported.status.as_ref();
            node.reported.needs_token
                || (node.answered() && status.is_some_and(|status| !status.is_learner))
        };
        let urls: Vec<Url> = own
            .iter()
            .copied()
            .filter(signs_in)
            .map(|node| node.url.clone())
            .collect();
        if urls.is_empty() {
            return Vec::new();
        }
        // A sign-in is a write, so with a slow disk it ends after this poll.
        let session = Arc::clone(&self.session);
        let api = Arc::clone(&self.api);
        let renewed = tokio::spawn(async move { session.renew(&api, &urls, SLOW_CALL).await });
        if tokio::time::timeout(wait, renewed).await.is_err() {
            tracing::debug!("sign-in timed out");
        }
        match self.session.token() {
            Some(_) => refusing,
            None => Vec::new(),
        }
    }

    pub(super) async fn query_leader(&self, url: &Url, wait: Duration) -> Option<LeaderDetails> {
        if self.cluster.state().memory.shared.contains(url) {
            return self.read_shared_progress(url, wait).await;
        }
        let (progress, received) = tokio::join!(
            self.read_progress(url, wait),
            self.read_received_bytes_if_due(url, wait)
        );
        Some(LeaderDetails {
            received,
            ..progress?
        })
    }

    /// Reads the leader's data again; `None` if the membership has changed.
    pub(super) async fn renew_evidence(&self, url: &Url, wait: Duration) -> Option<LeaderDetails> {
        let (details, list) = tokio::join!(self.query_leader(url, wait), self.read_list(url, wait));
        let details = details?;
        let current = membership(&list.ok()?);
        let state = &mut *self.cluster.state();
        let known = state.membership.as_ref();
        // A member that starts for the first time gets its name.
        let known = known.filter(|known| **known == current)?;
        learn_contact(&mut state.memory, &details, Some(known));
        Some(details)
    }

    /// The leader's data in the cheapest poll.
    pub(super) async fn renew_progress(&self, url: &Url, wait: Duration) -> Option<LeaderDetails> {
        let now = Instant::now();
        let is_due = self.cluster.state().memory.silent.is_reading_due(now);
        let received = async {
            if is_due {
                self.read_received_bytes(url, wait).await
            } else {
                None
            }
        };
        let (details, received) = tokio::join!(self.read_progress(url, wait), received);
        let details = details?;
        if let (Some(leader), Some(received)) = (details.leader(), received) {
            let mut state = self.cluster.state();
            let silent = &mut state.memory.silent;
            silent.learn(&leader, &received, Instant::now());
        }
        Some(details)
    }

    /// The leader's status, and the last index that each member has acknowledged; empty if it is not
    /// the leader or does not report them.
    pub(super) async fn read_progress(&self, url: &Url, wait: Duration) -> Option<LeaderDetails> {
        let (status, variables) = tokio::join!(
            self.read_status_or_raft(url, wait),
            self.pages.read_variables(url, wait)
        );
        let status = status.ok()?.status;
        let mut details = LeaderDetails::default();
        match variables {
            Ok(variables) => {
                let member = member_id(status.header.member_id);
                details.matched = matched(&variables, &member).unwrap_or_default();
            }
            Err(why) => {
                self.pages.record_failure(url, &why);
                details.http_error = Some(why).filter(is_not_offered);
            }
        }
        details.status = Some(status);
        Some(details)
    }

    /// Voters that follow do not need this check: one that is cut off reports that it has no leader.
    async fn read_received_bytes_if_due(&self, url: &Url, wait: Duration) -> Option<ReceivedBytes> {
        let due = {
            let mut state = self.cluster.state();
            let any = !learners(state.membership.as_ref()).is_empty()
                || !state.memory.silent.watched.is_empty();
            any && state.memory.contact.start_reading_if_due(Instant::now())
        };
        if due {
            self.read_received_bytes(url, wait).await
        } else {
            None
        }
    }
}

/// The last index each member has acknowledged; `None` unless the response comes from `leader`, and it leads.
pub(super) fn matched(reported: &Variables, leader: &MemberId) -> Option<BTreeMap<MemberId, u64>> {
    let leads = reported.raft.state == "StateLeader" && leader.as_str() == reported.raft.id;
    let rows = reported.raft.progress.iter();
    let rows = rows.map(|(id, followed)| (MemberId::from(id.as_str()), followed.matched));
    leads.then(|| rows.collect())
}

/// Replaces the leader's status by the newest.
pub(super) fn update(leader: &mut NodeResponse, details: &LeaderDetails) {
    let newest = details.status.as_ref().filter(|status| {
        let id = member_id(status.header.member_id);
        status.is_leader() && leader.confirmed_id == Some(id)
    });
    if let Some(status) = newest {
        leader.reported.status = Some(status.clone());
    }
}

pub(super) fn learners(membership: Option<&Membership>) -> BTreeSet<&MemberId> {
    let members = membership.iter().flat_map(|membership| &membership.members);
    members
        .filter(|member| member.role == Role::Learner)
        .map(|member| &member.id)
        .collect()
}

/// Updates the addresses and the memory from the responses of the cluster's own members.
pub(super) fn learn(
    state: &mut State<Etcd>,
    own: &[&NodeResponse],
    current: Option<&Membership>,
    details: Option<&LeaderDetails>,
) {
    if let Some(source) = membership_source(own)
        && let Some(list) = &source.reported.list
    {
        let reported = list.iter();
        let mut reported: Vec<(MemberId, Vec<Url>)> = reported
            .map(|entry| (member_id(entry.id), client_urls(entry, &source.url)))
            .collect();
        let mut shared = take_shared(&mut reported);
        // By default, every member advertises localhost, which leads to the one on this machine.
        let peers = list.iter().flat_map(|entry| &entry.peer_urls);
        let mut peers = peers.filter_map(|url| http::origin(url).ok());
        if !peers.all(|url| http::is_loopback(&url)) {
            shared.retain(|url| !http::is_loopback(url));
        }
        state.address_book.set_reported(reported);
        state
            .address_book
            .set_other_nodes(shared.iter().cloned().collect());
        state.memory.shared = shared;
    }
    let membership = current.or(state.membership.as_ref());
    state.memory.quotas.update_members(own);
    state.memory.all_voters_answer =
        membership.is_some_and(|membership| is_every_voter_answering(own, membership));
    if let Some(details) = details {
        state.memory.silent.watched = members_to_watch(own, details, membership);
        learn_contact(&mut state.memory, details, membership);
    }
}

/// The members for which only the leader's metrics show whether it has contact.
fn members_to_watch(
    own: &[&NodeResponse],
    details: &LeaderDetails,
    membership: Option<&Membership>,
) -> BTreeSet<MemberId> {
    let Some(leader) = details.leader() else {
        return BTreeSet::new();
    };
    let statuses = own.iter().filter_map(|node| node.reported.status.as_ref());
    let following: BTreeSet<MemberId> = statuses
        .filter(|status| !status.is_learner && member_id(status.leader) == leader)
        .map(|status| member_id(status.header.member_id))
        .collect();
    let members = membership.iter().flat_map(|membership| &membership.members);
    members
        .filter(|member| member.role == Role::Learner || !following.contains(&member.id))
        .filter(|member| member.id != leader)
        .map(|member| member.id.clone())
        .collect()
}

/// Records how much data the leader has received from the members.
fn learn_contact(memory: &mut Memory, details: &LeaderDetails, membership: Option<&Membership>) {
    if let (Some(received), Some(leader)) = (&details.received, details.leader()) {
        memory.silent.learn(&leader, received, Instant::now());
        let learners = learners(membership);
        let mut received = received.clone();
        received.retain(|id, _| learners.contains(id) || memory.silent.watched.contains(id));
        memory.contact.learn(&leader, received, Instant::now());
    }
}

/// The addresses that a member advertises. Loopback addresses of another machine are ignored: here
/// they would lead to a different service.
fn client_urls(entry: &MemberEntry, source: &Url) -> Vec<Url> {
    entry
        .client_urls
        .iter()
        .filter_map(|url| http::origin(url).ok())
        .map(|url| with_peer_host(url, entry))
        .filter(|url| http::may_follow(source, url))
        .take(MOST_ADDRESSES)
        .collect()
}

/// 0.0.0.0 and [::] mean all addresses of the member's machine, so the host of its peer address is used.
fn with_peer_host(mut url: Url, entry: &MemberEntry) -> Url {
    let is_unspecified = match url.host() {
        Some(Host::Ipv4(address)) => address.is_unspecified(),
        Some(Host::Ipv6(address)) => address.is_unspecified(),
        _ => false,
    };
    let mut peers = entry.peer_urls.iter();
    if is_unspecified && let Some(host) = peers.find_map(|peer| host_of(peer)) {
        // Fails only for an invalid host. Then the address stays as it is.
        let _ = url.set_host(Some(host));
    }
    url
}

fn is_every_voter_answering(own: &[&NodeResponse], membership: &Membership) -> bool {
    let answers = |id: &MemberId| {
        own.iter()
            .any(|node| node.answered() && node.confirmed_id.as_ref() == Some(id))
    };
    membership.voters().all(|voter| answers(&voter.id))
}

/// With a balancer that selects members at random, one of three is missed less than once in 1,000 polls.
const ROUNDS: usize = 8;

/// The addresses that several members advertise. Removes them from `reported`.
pub(super) fn take_shared(reported: &mut [(MemberId, Vec<Url>)]) -> BTreeSet<Url> {
    let mut seen = BTreeSet::new();
    let all: Vec<Url> = reported
        .iter()
        .flat_map(|(_, urls)| urls)
        .cloned()
        .collect();
    let shared: BTreeSet<Url> = all
        .into_iter()
        .filter(|url| !seen.insert(url.clone()))
        .collect();
    for (_, urls) in reported {
        urls.retain(|url| !shared.contains(url));
    }
    shared
}

impl Etcd {
    /// Polls members that have no address of their own.
    pub(super) async fn probe_shared(
        &self,
        members: &[MemberId],
        wait: Duration,
    ) -> Vec<NodeResponse> {
        let shared = self.cluster.state().memory.shared.clone();
        let Some(first) = shared.first() else {
            return Vec::new();
        };
        let until = Instant::now() + wait;
        let mut found: BTreeMap<MemberId, NodeResponse> = BTreeMap::new();
        for _ in 0..ROUNDS {
            if found.len() == members.len() || Instant::now() >= until {
                break;
            }
            let left = until.saturating_duration_since(Instant::now());
            let calls = shared.iter().flat_map(|url| {
                let missing = members.iter().filter(|id| !found.contains_key(*id));
                missing.map(move |_| self.probe_any(url, left))
            });
            let responses = join_all(calls.collect::<Vec<_>>()).await;
            for (id, response) in responses.into_iter().flatten() {
                if members.contains(&id) {
                    found.insert(id, response);
                }
            }
        }
        let missing = members.iter().filter(|id| !found.contains_key(*id));
        let why = format!("no connection to {} reaches it", address_of(first));
        let missing: Vec<NodeResponse> = missing
            .map(|id| {
                let answer = Answer::Silent(why.clone());
                let mut response = NodeResponse::new(first.clone(), Some(id.clone()), answer);
                response.reported.is_behind_balancer = true;
                response
            })
            .collect();
        found.into_values().chain(missing).collect()
    }

    /// The status of any member behind `url`.
    async fn probe_any(&self, url: &Url, wait: Duration) -> Option<(MemberId, NodeResponse)> {
        let token = self.session.token();
        let status = call(url, STATUS, Vec::new(), token.as_ref(), wait);
        let status = status.send(self.api.new_connections()).await.ok()?;
        let status = Status::read(&status).ok()?;
        let id = member_id(status.header.member_id);
        let mut response = NodeResponse::new(url.clone(), Some(id.clone()), Answer::Answered);
        response.confirmed_id = Some(id.clone());
        response.cluster_id = status.header.cluster();
        response.reported = MemberStatus {
            status: Some(status),
            is_behind_balancer: true,
            ..MemberStatus::default()
        };
        Some((id, response))
    }

    /// The last index that each member has acknowledged, from the leader behind `url`. Only this shows a member
    /// that cannot send.
    pub(super) async fn read_shared_progress(
        &self,
        url: &Url,
        wait: Duration,
    ) -> Option<LeaderDetails> {
        let (leader, members) = {
            let state = self.cluster.state();
            (
                state.leader.clone()?,
                state.membership.as_ref()?.members.len(),
            )
        };
        let variables = page(url, "debug/vars");
        let until = Instant::now() + wait;
        let read = || async {
            let left = until.saturating_duration_since(Instant::now());
            let request = self.pages.client.change(Method::GET, &variables);
            request.within(left).json::<Variables>().await
        };
        let calls = stream::repeat_with(read).take(ROUNDS * members);
        let mut responses = pin!(calls.buffer_unordered(members));
        let mut http_error = None;
        let mut may_be_offered = false;
        while let Some(response) = responses.next().await {
            match response.map(|response| matched(&response, &leader)) {
                Ok(Some(matched)) => {
                    return Some(LeaderDetails {
                        matched,
                        ..LeaderDetails::default()
                    });
                }
                Err(why) if is_not_offered(&why) => http_error = Some(why),
                _ => may_be_offered = true,
            }
            if Instant::now() >= until {
                return None;
            }
        }
        (!may_be_offered).then(|| LeaderDetails::without_progress(http_error))
    }

    /// How often to call `url`. A balancer may lead to a member that does not answer, and the next call to
    /// another one.
    pub(super) fn attempts(&self, url: &Url) -> usize {
        if self.cluster.state().memory.shared.contains(url) {
            3
        } else {
            1
        }
    }

    /// Where to send a change that any member passes on to the leader.
    pub(super) async fn leader_or_balancer(&self, step: &Step) -> Option<Url> {
        if let Some((_, leader)) = leader_of(self, step).await {
            return Some(leader);
        }
        self.cluster.state().memory.shared.first().cloned()
    }
}

/// Marks the members that answered through a load balancer.
pub(super) fn mark_shared(poll: &Poll<'_, Etcd>, observation: &mut Observation) {
    let shared = &poll.state.memory.shared;
    if shared.is_empty() {
        return;
    }
    let shared: Vec<String> = shared.iter().map(address_of).collect();
    for node in observation.nodes.iter_mut().filter(|node| node.answered()) {
        if node
            .asked
            .as_ref()
            .is_none_or(|asked| shared.contains(asked))
        {
            node.response.status = Some(ResponseStatus::OtherNode);
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn entry(peer: &str, clients: &[&str]) -> MemberEntry {
        MemberEntry {
            peer_urls: vec![peer.to_owned()],
            client_urls: clients.iter().map(|url| (*url).to_owned()).collect(),
            ..MemberEntry::default()
        }
    }

    #[test]
    fn ignores_loopback_urls_of_another_machine() {
        let clients = ["http://localhost:2379", "http://10.0.0.1:2379"];
        let member = entry("http://10.0.0.1:2380", &clients);
        let urls = |source: &str| client_urls(&member, &Url::parse(source).unwrap());
        assert_eq!(urls("http://10.0.0.2:2379").len(), 1);
        assert_eq!(urls("http://127.0.0.1:2379").len(), 2);
    }

    #[test]
    fn client_url_on_all_interfaces_has_host_of_peer_url() {
        let source = Url::parse("http://10.0.0.2:2379").unwrap();
        for (client, peer, expected) in [
            (
                "http://0.0.0.0:2379",
                "http://10.0.0.1:2380",
                "http://10.0.0.1:2379/",
            ),
            (
                "http://[::]:4001",
                "http://[fd00::1]:2380",
                "http://[fd00::1]:4001/",
            ),
            (
                "http://etcd-1:2379",
                "http://10.0.0.1:2380",
                "http://etcd-1:2379/",
            ),
        ] {
            let urls = client_urls(&entry(peer, &[client]), &source);
            let urls: Vec<&str> = urls.iter().map(Url::as_str).collect();
            assert_eq!(urls, [expected]);
        }
    }

    #[test]
    fn address_of_several_members_belongs_to_none() {
        let url = |text: &str| Url::parse(text).unwrap();
        let balancer = url("http://etcd.example:2379");
        let own = url("http://10.0.0.1:2379");
        let mut reported = [
            ("a".into(), vec![balancer.clone(), own.clone()]),
            ("b".into(), vec![balancer.clone()]),
        ];
        assert_eq!(take_shared(&mut reported), BTreeSet::from([balancer]));
        assert_eq!(reported[0].1, [own]);
        assert!(reported[1].1.is_empty());
    }
}
