//! What the driver remembers of a cluster between polls: its members, former members that may still
//! run, and members with another membership. No I/O.

use std::collections::{BTreeMap, BTreeSet};

use quorate_limits::MEMBERS;
use quorate_model::{MemberId, Membership};
use url::Url;

use super::{
    member_address::AddressRule,
    probe::{NodeResponse, RaftStatus},
};
use crate::common::notes::DifferingViews;

#[derive(Debug)]
pub(super) struct PollState {
    pub seeds: Vec<Url>,
    /// Where members answered before Quorate was restarted.
    pub remembered: Vec<Url>,
    /// The members before that restart. They identify the cluster until a membership is reported.
    pub saved: BTreeMap<MemberId, Url>,
    pub address_rule: AddressRule,
    /// The last reported membership.
    pub membership: Option<Membership>,
    /// Members that were removed and have answered since.
    pub former: BTreeMap<MemberId, Url>,
    /// Where voters were before a forced recovery. Polled even while they are down.
    pub former_voters: Vec<Url>,
    pub differing: DifferingViews,
}

impl PollState {
    /// Sets the addresses where members answered before Quorate was restarted. While there are no
    /// seeds, these decide which reported addresses may be followed.
    pub fn set_fallback_addresses(&mut self, addresses: &[Url]) {
        if self.seeds.is_empty() {
            self.address_rule.set_seeds(addresses);
        }
        self.remembered = addresses.to_vec();
    }

    /// All addresses to poll, without duplicates, with the Raft address expected at each.
    pub fn targets(&self) -> Vec<(Url, Option<String>)> {
        let mut targets: Vec<(Url, Option<String>)> = Vec::new();
        if let Some(membership) = &self.membership {
            let addresses = self.address_rule.of_members(membership);
            for member in &membership.members {
                if let Some(url) = addresses
                    .get(&member.id)
                    .and_then(super::member_address::MemberAddress::url)
                {
                    targets.push((url.clone(), Some(member.address.clone())));
                }
            }
        }
        let remembered = self.remembered.iter().filter(|_| targets.is_empty());
        let more: Vec<&Url> = self
            .former
            .values()
            .chain(&self.former_voters)
            // The first response decides which cluster this is, and a seed may be retired.
            .chain(remembered)
            .chain(&self.seeds)
            .collect();
        let mut known: BTreeSet<Url> = targets.iter().map(|(url, _)| url.clone()).collect();
        for url in more {
            if known.insert(url.clone()) {
                targets.push((url.clone(), None));
            }
        }
        targets
    }

    pub fn url_of(&self, member: &MemberId) -> Option<Url> {
        let address = &self.membership.as_ref()?.member(member)?.address;
        self.address_rule.of_address(address)
    }

    /// Whether a node belongs to this cluster. Nodes do not report a cluster ID. So a node belongs
    /// to another cluster if its configuration has no member in common with the known one, by ID
    /// and address.
    pub fn is_own(&self, status: &RaftStatus) -> bool {
        let theirs = &status.configuration.members;
        let Some(membership) = &self.membership else {
            return self.saved.is_empty()
                || theirs.is_empty()
                || theirs.iter().any(|member| {
                    let url = self.address_rule.of_address(&member.address);
                    self.saved
                        .iter()
                        .any(|(id, at)| *id == member.id || Some(at) == url.as_ref())
                });
        };
        theirs.is_empty()
            || theirs.iter().any(|member| {
                let known = membership.member(&member.id);
                known.is_some_and(|known| known.address == member.address)
            })
    }

    /// Updates the state from the responses of one poll, in the order of the requests. While
    /// nothing is known, the first node with a configuration decides which cluster this is.
    pub fn learn(&mut self, responses: &[NodeResponse]) {
        if self.membership.is_none() {
            self.membership = responses
                .iter()
                .filter_map(NodeResponse::cluster_status)
                .find(|status| self.is_own(status))
                .map(|status| status.configuration.clone());
        }
        let reported =
            membership_source(self, responses).map(|status| status.configuration.clone());
        if let Some(reported) = reported {
            self.learn_membership(reported);
        }
        // Stop polling former members that are gone.
        self.former.retain(|_, url| {
            let found = responses.iter().find(|response| response.url == *url);
            found.is_none_or(|response| response.cluster_status().is_some())
        });
    }

    fn learn_membership(&mut self, reported: Membership) {
        if let Some(before) = &self.membership {
            let addresses = self.address_rule.of_members(before);
            for (id, address) in addresses {
                if let (None, Some(url)) = (reported.member(&id), address.url()) {
                    self.former.insert(id, url.clone());
                }
            }
        }
        let addresses = self.address_rule.of_members(&reported);
        let taken: BTreeSet<&Url> = addresses
            .values()
            .filter_map(|address| address.url())
            .collect();
        self.former
            .retain(|id, url| reported.member(id).is_none() && !taken.contains(url));
        while self.former.len() > MEMBERS.most_usize() {
            self.former.pop_first();
        }
        self.membership = Some(reported);
    }
}

/// The node whose configuration counts: the leader. If several claim leadership, the one that most
/// nodes name: a single node can invent a term, but not the responses of others. Without a leader,
/// the node with the highest term and index.
pub(super) fn membership_source<'a>(
    state: &PollState,
    responses: &'a [NodeResponse],
) -> Option<&'a RaftStatus> {
    let ours: Vec<&RaftStatus> = responses
        .iter()
        .filter_map(NodeResponse::cluster_status)
        .filter(|status| state.is_own(status))
        .collect();
    let rank = |status: &&&RaftStatus| {
        let own = status.leads_from().filter(|from| {
            status
                .configuration
                .members
                .iter()
                .any(|member| member.address == *from)
        });
        let naming = own.map(|own| {
            let named = ours
                .iter()
                .filter(|status| status.leader.as_deref() == Some(own));
            named.count()
        });
        (naming, status.stats.term, status.stats.last_index)
    };
    ours.iter().max_by_key(rank).copied()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use quorate_model::Answer;

    use super::*;
    use crate::raftadmin::{
        answers::{Stats, configuration},
        messages::{GetConfigurationResponse, Server, StatsResponse},
    };

    fn status(state: &str, term: u64, leader: &str, members: &str) -> RaftStatus {
        let mut stats: BTreeMap<String, String> = [
            "last_log_index",
            "commit_index",
            "applied_index",
            "fsm_pending",
            "last_contact",
            "last_snapshot_index",
            "last_snapshot_term",
        ]
        .into_iter()
        .map(|key| (key.to_owned(), "0".to_owned()))
        .collect();
        stats.insert("state".to_owned(), state.to_owned());
        stats.insert("term".to_owned(), term.to_string());
        let server = |id: &str| Server {
            suffrage: 0,
            id: id.to_owned(),
            address: format!("{id}:1"),
        };
        let servers = members.split(' ').map(server).collect();
        RaftStatus {
            stats: Stats::read(&StatsResponse { stats }).unwrap(),
            leader: (!leader.is_empty()).then(|| leader.to_owned()),
            configuration: configuration(&GetConfigurationResponse {
                servers,
                further: 0,
            })
            .unwrap(),
        }
    }

    fn response(host: &str, status: RaftStatus) -> NodeResponse {
        let url = format!("http://{host}:1").parse().unwrap();
        NodeResponse {
            reported: Some(status),
            ..NodeResponse::new(url, None, Answer::Answered)
        }
    }

    fn state() -> PollState {
        PollState {
            seeds: vec!["http://a:1".parse().unwrap()],
            remembered: Vec::new(),
            saved: BTreeMap::new(),
            address_rule: AddressRule::new(None, &[]),
            membership: None,
            former: BTreeMap::new(),
            former_voters: Vec::new(),
            differing: DifferingViews::default(),
        }
    }

    fn ids(state: &PollState) -> Vec<String> {
        let members = &state.membership.as_ref().unwrap().members;
        members.iter().map(|member| member.id.0.clone()).collect()
    }

    #[test]
    fn ignores_leader_with_invented_term() {
        let mut state = state();
        state.learn(&[
            response("a", status("Leader", 3, "a:1", "a b c")),
            response("b", status("Follower", 3, "a:1", "a b c")),
            response("c", status("Leader", 900, "c:1", "c x y")),
        ]);
        assert_eq!(ids(&state), ["a", "b", "c"]);
    }

    #[test]
    fn configuration_without_common_members_is_foreign() {
        let mut state = state();
        state.learn(&[response("a", status("Leader", 3, "a:1", "a b c"))]);
        let strange = status("Leader", 9, "x:1", "x y z");
        assert!(!state.is_own(&strange));
        state.learn(&[response("a", strange)]);
        assert_eq!(ids(&state), ["a", "b", "c"]);
    }

    #[test]
    fn remembered_addresses_limit_members_without_seeds() {
        let mut state = PollState {
            seeds: Vec::new(),
            ..state()
        };
        state.set_fallback_addresses(&["https://10.0.0.1:7000".parse().unwrap()]);
        let address = |state: &PollState, address: &str| {
            let address = state.address_rule.of_address(address);
            address.map(|url| crate::http::address_of(&url))
        };
        let secure = address(&state, "10.0.0.2:7000").unwrap();
        assert_eq!(secure, "https://10.0.0.2:7000");
        assert_eq!(address(&state, "127.0.0.1:7000"), None);
        // Once a source has returned seeds, the remembered addresses no longer matter.
        let seeds: Vec<Url> = vec!["http://127.0.0.1:1".parse().unwrap()];
        state.address_rule.set_seeds(&seeds);
        state.seeds = seeds;
        state.set_fallback_addresses(&["https://10.0.0.1:7000".parse().unwrap()]);
        let reported = address(&state, "127.0.0.1:7000").unwrap();
        assert_eq!(reported, "http://127.0.0.1:7000");
    }

    #[test]
    fn polls_removed_member_while_it_answers() {
        let mut state = state();
        state.learn(&[response("a", status("Leader", 3, "a:1", "a b c"))]);
        state.learn(&[response("a", status("Leader", 3, "a:1", "a b"))]);
        let asks = |state: &PollState| {
            state
                .targets()
                .iter()
                .any(|(url, _)| url.as_str() == "http://c:1/")
        };
        assert!(asks(&state));
        state.learn(&[
            response("a", status("Leader", 3, "a:1", "a b")),
            response("c", status("Follower", 3, "", "a b c")),
        ]);
        assert!(asks(&state));
        let gone: Url = "http://c:1".parse().unwrap();
        state.learn(&[
            response("a", status("Leader", 3, "a:1", "a b")),
            NodeResponse::no_answer(gone, None, &crate::http::RequestError::Refused),
        ]);
        assert!(!asks(&state));
    }
}
