//! The response of one node, and what the responses of all nodes say together. No I/O.

use std::{cmp::Reverse, collections::BTreeSet};

use quorate_model::{
    Answer, MemberId, Membership, ResponseDetails, ResponseStatus, Revision, Timestamp,
};
use url::Url;

use crate::http::{NodeIdentity, RequestError, ServerFacts, address_of};

/// The response from one address. `S` is what the backend's nodes report.
#[derive(Clone, Debug)]
pub(crate) struct NodeResponse<S> {
    pub url: Url,
    /// The member that should answer there.
    pub expected: Option<MemberId>,
    /// The member that answered, by its own response.
    pub confirmed_id: Option<MemberId>,
    /// The cluster of the node, by its own response.
    pub cluster_id: Option<String>,
    pub answer: Answer,
    /// `status` is only set if `answer` does not determine it.
    pub response: ResponseDetails,
    pub at: Timestamp,
    /// What it has shown, if that was not enough to get the credential. Its other reports then decide nothing.
    pub withheld: Option<NodeIdentity>,
    pub reported: S,
}

/// What the common code reads from the status of a node.
pub(crate) trait NodeStatus: Clone + Default + Send + Sync {
    /// The name by which other nodes know this node as their leader: an ID or an address. `None` if
    /// it does not claim leadership.
    fn leads_as(node: &NodeResponse<Self>) -> Option<String>;

    /// The leader that the node names, in the form of [`NodeStatus::leads_as`].
    fn names_leader(node: &NodeResponse<Self>) -> Option<String>;

    /// How recent the node's membership is; `None` if it reports none.
    fn position(node: &NodeResponse<Self>) -> Option<Position>;

    fn membership(node: &NodeResponse<Self>) -> Option<Membership>;

    /// The revision of the node's own copy of the membership.
    fn revision(node: &NodeResponse<Self>, current: &Membership) -> Option<Revision>;

    fn version(node: &NodeResponse<Self>) -> Option<String>;

    /// Whether another node forwarded the request, because this one has no known address.
    fn is_forwarded(_node: &NodeResponse<Self>) -> bool {
        false
    }
}

/// How recent a node's membership is. That of voters counts first, then the highest term and index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Position {
    /// `None` if the node is not in its own membership.
    pub is_voter: Option<bool>,
    /// 0 if nodes do not report it.
    pub term: u64,
    pub index: Option<u64>,
}

impl<S: Default> NodeResponse<S> {
    pub(crate) fn new(url: Url, expected: Option<MemberId>, answer: Answer) -> Self {
        Self {
            url,
            expected,
            confirmed_id: None,
            cluster_id: None,
            answer,
            response: ResponseDetails::default(),
            at: quorate_clock::now(),
            withheld: None,
            reported: S::default(),
        }
    }

    /// For an address that sent no complete response in time.
    pub(crate) fn no_answer(url: Url, expected: Option<MemberId>, why: &RequestError) -> Self {
        let mut response = Self::new(url, expected, why.answer());
        response.response.status = why.response_status();
        if let RequestError::Withheld(identity) = why {
            response.withhold(identity);
        }
        response
    }
}

impl<S> NodeResponse<S> {
    /// Records that the node has shown `identity`, and got no credential.
    pub(crate) fn withhold(&mut self, identity: &NodeIdentity) {
        self.answer = Answer::Answered;
        self.response.status = None;
        self.cluster_id.clone_from(&identity.cluster_id);
        self.confirmed_id.clone_from(&identity.member);
        self.withheld = Some(identity.clone());
    }

    /// Whether it has answered, and is not known to be outside the cluster.
    pub(crate) fn is_trusted(&self) -> bool {
        self.answered() && self.withheld.is_none()
    }

    /// The confirmed ID, else the expected one.
    pub(crate) fn id(&self) -> Option<&MemberId> {
        self.confirmed_id.as_ref().or(self.expected.as_ref())
    }

    pub(crate) fn address(&self) -> String {
        address_of(&self.url)
    }

    pub(crate) fn answered(&self) -> bool {
        self.answer == Answer::Answered
    }

    /// Adds what responses have revealed about its server. The certificate's end counts even if no
    /// connection succeeds.
    pub(crate) fn add_server_facts(&mut self, facts: ServerFacts) {
        self.response.certificate_expires = facts.certificate_expires;
        self.response.was_rate_limited = facts.was_rate_limited;
        // Some drivers have error types of their own, which do not distinguish this status.
        if facts.was_rate_limited
            && matches!(&self.answer, Answer::InvalidResponse(why) if why.contains("status 429"))
        {
            self.response.status = Some(ResponseStatus::RateLimited);
        }
        let has_responded = !matches!(self.answer, Answer::Silent(_));
        self.response.clock_offset_ms = facts.clock_offset_ms.filter(|_| has_responded);
    }

    pub(crate) fn response_details(&self) -> ResponseDetails {
        let mut details = self.response.clone();
        details.status = details.status.or(self.answer.response_status());
        details
    }
}

/// The ID of the polled cluster: the known one, else the one that most nodes report. Of several with as many
/// reports, that of the earliest seed.
pub(crate) fn cluster_id<S>(
    responses: &[NodeResponse<S>],
    known: Option<&str>,
    seeds: &[Url],
) -> Option<String> {
    let id = known.or_else(|| elect(reported_ids(responses).collect(), seeds));
    id.map(str::to_owned)
}

/// Whether the seeds that have not responded yet could change the result of [`cluster_id`].
pub(crate) fn may_be_outvoted<S>(responses: &[NodeResponse<S>], seeds: &[Url]) -> bool {
    const UNSEEN: &str = "";
    let Some(so_far) = elect(reported_ids(responses).collect(), seeds) else {
        return false;
    };
    let is_pending = |seed: &&Url| responses.iter().all(|node| node.url != **seed);
    let mut rivals = reported_ids(responses).map(|(_, id)| id).chain([UNSEEN]);
    rivals.any(|rival| {
        let pending = seeds.iter().filter(is_pending).map(|seed| (seed, rival));
        elect(reported_ids(responses).chain(pending).collect(), seeds) != Some(so_far)
    })
}

fn reported_ids<S>(responses: &[NodeResponse<S>]) -> impl Iterator<Item = (&Url, &str)> {
    let ids = responses.iter();
    ids.filter_map(|node| Some((&node.url, node.cluster_id.as_deref()?)))
}

fn elect<'a>(mut votes: Vec<(&Url, &'a str)>, seeds: &[Url]) -> Option<&'a str> {
    let place = |url: &Url| seeds.iter().position(|seed| seed == url);
    votes.sort_by_cached_key(|&(url, _)| (place(url).unwrap_or(seeds.len()), url));
    let ids = || votes.iter().map(|(_, id)| *id);
    ids().min_by_key(|id| Reverse(ids().filter(|other| other == id).count()))
}

/// The responses of the polled cluster, without those of other clusters.
pub(crate) fn own<'a, S>(
    responses: &'a [NodeResponse<S>],
    cluster_id: Option<&str>,
) -> Vec<&'a NodeResponse<S>> {
    let is_own = |node: &&NodeResponse<S>| match (node.cluster_id.as_deref(), cluster_id) {
        (Some(reported), Some(own)) => reported == own,
        _ => true,
    };
    responses.iter().filter(is_own).collect()
}

/// The node that claims leadership. If several do, the one that most nodes name, then the one with
/// the most recent membership: a single node can invent a term, but not the responses of others.
pub(crate) fn find_leader<'a, S: NodeStatus>(
    own: &[&'a NodeResponse<S>],
) -> Option<&'a NodeResponse<S>> {
    let named: Vec<String> = own
        .iter()
        .filter(|node| node.withheld.is_none())
        .filter_map(|node| S::names_leader(node))
        .collect();
    let claims = own
        .iter()
        .filter(|node| node.is_trusted())
        .filter_map(|node| Some((S::leads_as(node)?, *node)));
    let leader = claims.max_by_key(|(name, node)| {
        let naming = named.iter().filter(|named| *named == name);
        (naming.count(), S::position(node))
    });
    leader.map(|(_, node)| node)
}

/// The node whose membership counts: the leader, else the one with the most recent membership.
pub(crate) fn membership_source<'a, S: NodeStatus>(
    own: &[&'a NodeResponse<S>],
) -> Option<&'a NodeResponse<S>> {
    let holds = |node: &&NodeResponse<S>| S::position(node).is_some();
    find_leader(own).filter(holds).or_else(|| {
        let holders = own.iter().copied().filter(holds);
        holders.max_by_key(|node| S::position(node))
    })
}

/// Members whose own copy of the membership differs from the current one.
pub(crate) fn differing_members<S: NodeStatus>(
    own: &[&NodeResponse<S>],
    current: &Membership,
) -> BTreeSet<MemberId> {
    own.iter()
        .filter(|node| node.answered())
        .filter_map(|node| Some((node, node.id()?)))
        .filter(|(_, id)| current.member(id).is_some())
        .filter(|(node, _)| {
            S::revision(node, current).is_some_and(|revision| revision != current.revision)
        })
        .map(|(_, id)| id.clone())
        .collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn seeds(count: usize) -> Vec<Url> {
        // Against the alphabet, so that only their order can decide.
        let seed = |place| Url::parse(&format!("https://n{}", count - place)).unwrap();
        (0..count).map(seed).collect()
    }

    /// One character for each seed: the ID that it reports, or `-` for none.
    fn responses(ids: &str) -> Vec<NodeResponse<()>> {
        let response = |(url, id): (Url, char)| NodeResponse {
            cluster_id: (id != '-').then(|| id.to_string()),
            ..NodeResponse::new(url, None, Answer::Answered)
        };
        let reports = seeds(ids.len()).into_iter().zip(ids.chars());
        reports.map(response).collect()
    }

    #[test]
    fn most_seeds_decide_and_then_the_earliest() {
        for (ids, expected) in [
            ("ab", "a"),
            ("ba", "b"),
            ("-ba", "b"),
            ("abb", "b"),
            ("abba", "a"),
        ] {
            let (mut responses, seeds) = (responses(ids), seeds(ids.len()));
            for _ in 0..responses.len() {
                responses.rotate_left(1);
                let chosen = cluster_id(&responses, None, &seeds);
                assert_eq!(chosen.as_deref(), Some(expected), "{ids}");
                let kept = cluster_id(&responses, Some("c"), &seeds);
                assert_eq!(kept.as_deref(), Some("c"), "{ids}");
            }
        }
    }

    #[test]
    fn late_seeds_cannot_change_a_decided_id() {
        let seeds = seeds(4);
        for case in 0..4_usize.pow(4) {
            let id = |place: usize| ['a', 'b', 'c', '-'][(case >> (2 * place)) & 3];
            let all = responses(&(0..4).map(id).collect::<String>());
            for arrived in 0..16 {
                let early = (0..4).filter(|place| (arrived >> place) & 1 == 1);
                let early: Vec<_> = early.map(|place| all[place].clone()).collect();
                let so_far = cluster_id(&early, None, &seeds);
                if so_far.is_some() && !may_be_outvoted(&early, &seeds) {
                    assert_eq!(so_far, cluster_id(&all, None, &seeds), "{early:?}");
                }
            }
        }
    }

    #[test]
    fn a_frozen_seed_delays_nothing_that_it_cannot_change() {
        assert!(!may_be_outvoted(&responses("aa")[..1], &seeds(2)));
        assert!(!may_be_outvoted(&responses("aaa")[1..], &seeds(3)));
    }
}
