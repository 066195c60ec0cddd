//! Members that advertise the address of a load balancer instead of their own.
//!
//! Each new connection to it leads to any member, so this makes new ones until each member has answered.
//! Changes that any member accepts can be sent there; others need an address of the member's own.

use std::{
    collections::{BTreeMap, BTreeSet},
    pin::pin,
    time::{Duration, Instant},
};

use futures::{StreamExt as _, future::join_all, stream};
use quorate_model::{Answer, MemberId, Observation, ResponseStatus, Step};
use reqwest::Method;
use url::Url;

use super::{
    Etcd,
    answers::{Status, member_id},
    api::call,
    leader::{LeaderDetails, matched},
    pages::{Variables, is_not_offered, page},
    probe::{MemberStatus, NodeResponse},
    requests::STATUS,
};
use crate::{
    common::{observation::Poll, polling::leader_of},
    http::address_of,
};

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
        let (variables, until) = (page(url, "debug/vars"), Instant::now() + wait);
        let read = || async {
            let left = until.saturating_duration_since(Instant::now());
            let request = self.pages.client.change(Method::GET, &variables);
            request.within(left).json::<Variables>().await
        };
        let calls = stream::repeat_with(read).take(ROUNDS * members);
        let mut responses = pin!(calls.buffer_unordered(members));
        let (mut http_error, mut may_be_offered) = (None, false);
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
