//! Members that cannot be distinguished at their address, because all of them announce that of a load
//! balancer.
//!
//! Any of them passes the request for autopilot's state on to the leader. That state shows whether
//! a member follows: it must have the entries that the leader had some seconds before, because
//! members report their index only every 5 s. Their calls to the leader prove only that they can send. So
//! that an idle cluster shows whether they also receive, the driver writes a heartbeat to its token's cubbyhole.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    mem,
    time::{Duration, Instant},
};

use quorate_model::{Answer, Member, MemberId, Membership, ResponseStatus, SelfReport};
use serde::de::DeserializeOwned;
use serde_json::json;
use url::Url;

use super::{
    Openbao,
    answers::{Autopilot, AutopilotServer, HaNode, HaStatus, go_duration_ms, raft_address},
    probe::{NodeResponse, RelayedStatus, ServerStatus},
    replication::WriteResult,
    replies::is_unexpected,
};
use crate::{common::backend::Poll, http, http::RequestError};

/// The longest time until an applied entry shows in autopilot's state.
const REPORTED_AFTER: Duration = Duration::from_secs(10);
/// The least time between two heartbeats. It adds to the time until a member is noticed that receives nothing.
const HEARTBEAT_EVERY: Duration = Duration::from_secs(2);
/// The same for a token that may not write them.
const DENIED_HEARTBEAT_EVERY: Duration = Duration::from_secs(60);
/// Until then, each poll tries again: the load balancer may have chosen a member that is cut off.
const HEARTBEAT_FAILS_AFTER: Duration = Duration::from_secs(20);
/// A load balancer may lead to a member that does not answer. The next call leads to another one.
pub(super) const ATTEMPTS: usize = 3;

impl RelayedStatus {
    pub(super) fn leads_as(&self) -> Option<String> {
        self.leader_address.clone().filter(|_| self.leads)
    }

    pub(super) fn names_leader(&self) -> Option<String> {
        self.leader_address.clone().filter(|_| self.follows)
    }
}

/// What the leader reported last, for elections.
#[derive(Debug, Default)]
pub(super) struct LastReport {
    leader_indexes: LeaderIndexes,
    /// The members that do not follow, each with the index that it has to report before it counts again.
    behind: BTreeMap<String, u64>,
    /// A member has index 0 until it has answered the present leader.
    without_index_since: BTreeMap<String, Instant>,
    autopilot: Autopilot,
    at: Option<Instant>,
}

/// How the heartbeats have fared.
#[derive(Debug, Default)]
pub(super) struct Heartbeat {
    next_at: Option<Instant>,
    failing_since: Option<Instant>,
    /// Why there are none, as a clause.
    pub(super) obstacle: Option<&'static str>,
}

impl Heartbeat {
    fn is_due(&self, now: Instant) -> bool {
        self.next_at.is_none_or(|next_at| now >= next_at)
    }

    fn record(&mut self, result: &WriteResult, now: Instant) {
        let failing_since = self.failing_since.take().unwrap_or(now);
        let (obstacle, pause) = match result {
            WriteResult::Written => (None, HEARTBEAT_EVERY),
            WriteResult::Denied => (
                Some("its token may not write to the cubbyhole"),
                DENIED_HEARTBEAT_EVERY,
            ),
            WriteResult::Failed => {
                self.failing_since = Some(failing_since);
                if now.saturating_duration_since(failing_since) < HEARTBEAT_FAILS_AFTER {
                    return;
                }
                (Some("its writes to the cubbyhole fail"), HEARTBEAT_EVERY)
            }
        };
        self.obstacle = obstacle;
        self.next_at = Some(now + pause);
    }
}

/// The leader's last index at recent polls, oldest first.
#[derive(Debug, Default)]
struct LeaderIndexes(VecDeque<(Instant, u64)>);

impl LeaderIndexes {
    /// Adds the present index and returns the one that all members must have by now.
    fn update(&mut self, index: u64, now: Instant) -> u64 {
        // The index falls if the last entries of a leader are lost in an election.
        for (_, earlier) in &mut self.0 {
            *earlier = index.min(*earlier);
        }
        self.0.push_back((now, index));
        let is_old = |entry: Option<&(Instant, u64)>| {
            entry.is_some_and(|(at, _)| now.saturating_duration_since(*at) >= REPORTED_AFTER)
        };
        while is_old(self.0.get(1)) {
            self.0.pop_front();
        }
        let oldest = self.0.front();
        oldest
            .filter(|_| is_old(oldest))
            .map_or(0, |(_, index)| *index)
    }
}

/// The API addresses that several members announce. Those in `before` remain until a list has all
/// members: a new leader lists only itself for some seconds, and no leader lists a member that is down.
pub(super) fn shared_addresses(
    ha_nodes: &[HaNode],
    members: &[Member],
    before: &BTreeSet<Url>,
) -> BTreeSet<Url> {
    let is_listed = |member: &Member| {
        ha_nodes
            .iter()
            .any(|row| raft_address(&row.cluster_address) == member.address)
    };
    let is_complete = members.iter().all(is_listed);
    let is_member = |row: &&HaNode| {
        let address = raft_address(&row.cluster_address);
        members.iter().any(|member| member.address == address)
    };
    let rows = ha_nodes.iter().filter(is_member);
    let mut announced = BTreeSet::new();
    rows.filter_map(|row| http::origin(&row.api_address).ok())
        .filter(|url| !announced.insert(url.clone()))
        .chain(before.iter().filter(|_| !is_complete).cloned())
        .collect()
}

impl Openbao {
    /// The status of all members that share an address, read through the node at `url`.
    pub(super) async fn read_relayed(&self, url: &Url, wait: Duration) -> Vec<NodeResponse> {
        if !self.has_shared_address() {
            let listed = self.read_any::<HaStatus>(url, "sys/ha-status", wait).await;
            let rows = listed.unwrap_or_default().nodes;
            let mut guard = self.cluster.state();
            let state = &mut *guard;
            // The only source of the leader's address if a standby's listener hides it.
            state
                .memory
                .addresses
                .learn_ha_status(&rows, url, &state.address_book);
            let members = state
                .membership
                .as_ref()
                .map(|membership| membership.members.clone());
            let shared = shared_addresses(&rows, &members.unwrap_or_default(), &BTreeSet::new());
            state.address_book.set_shared(shared);
        }
        if !self.has_shared_address() {
            return Vec::new();
        }
        let path = "sys/storage/raft/autopilot/state";
        let began = Instant::now();
        let (autopilot, heartbeat) = tokio::join!(
            self.read_any::<Autopilot>(url, path, wait),
            self.write_heartbeat(url, wait)
        );
        let error = autopilot.as_ref().err().cloned();
        let error = error.filter(|why| why.is_rate_limit() || is_unexpected(why));
        let mut state = self.cluster.state();
        // Without a leader, no write succeeds, and another issue says why.
        if let Some(result) = heartbeat.filter(|_| autopilot.is_ok()) {
            state.memory.heartbeat.record(&result, began);
        }
        state
            .memory
            .last_report
            .update(autopilot.ok(), Instant::now());
        let Some(membership) = &state.membership else {
            return Vec::new();
        };
        let last = &state.memory.last_report;
        let members = membership.members.iter();
        let members = members.filter(|member| state.address_book.url_of(member).is_none());
        let responses = members.map(|member| {
            let mut response = last.response(url, membership, member);
            if let Some(why) = &error {
                response.fail(why.clone());
            }
            response
        });
        responses.collect()
    }

    /// Gives the members a new entry to replicate, if one is due and allowed.
    async fn write_heartbeat(&self, url: &Url, wait: Duration) -> Option<WriteResult> {
        if self.read_only {
            self.cluster.state().memory.heartbeat.obstacle =
                Some("it writes no heartbeat with `read_only`");
            return None;
        }
        if !self.cluster.state().memory.heartbeat.is_due(Instant::now()) {
            return None;
        }
        let body = json!({ "purpose": "show that members behind a load balancer replicate" });
        // It is harmless to repeat, so it can use the connections of the poll.
        let call = self
            .node(url, wait)
            .read_post("cubbyhole/quorate-heartbeat", &body);
        Some(WriteResult::of(call).await)
    }

    fn has_shared_address(&self) -> bool {
        !self.cluster.state().address_book.shared().is_empty()
    }

    async fn read_any<T: DeserializeOwned>(
        &self,
        url: &Url,
        path: &str,
        wait: Duration,
    ) -> Result<T, RequestError> {
        let node = self.node(url, wait);
        for _ in 1..ATTEMPTS {
            if let Ok(found) = node.get_data(path).await {
                return Ok(found);
            }
        }
        node.get_data(path).await
    }
}

impl LastReport {
    /// Without a new report, there is no leader.
    fn update(&mut self, autopilot: Option<Autopilot>, now: Instant) {
        let Some(autopilot) = autopilot else {
            self.autopilot.leader.clear();
            return;
        };
        let leader = autopilot.servers.get(&autopilot.leader);
        let index = leader.map_or(0, |leader| leader.last_index);
        if autopilot.leader != self.autopilot.leader {
            self.without_index_since.clear();
        }
        self.autopilot = autopilot;
        self.at = Some(now);
        if index > 0 {
            self.find_members_behind(index, now);
        }
    }

    fn find_members_behind(&mut self, leader_index: u64, now: Instant) {
        let expected = self.leader_indexes.update(leader_index, now);
        let were_behind = mem::take(&mut self.behind);
        let were_without_index = mem::take(&mut self.without_index_since);
        for (id, server) in &self.autopilot.servers {
            let required = if is_silent(server) {
                // Its old entries can still pass for recent when it returns, but the leader pauses for up to
                // 10 s between its attempts to reach it.
                leader_index
            } else if let Some(missing) = were_behind.get(id) {
                expected.max(leader_index.min(*missing))
            } else if server.last_index == 0 {
                let since = were_without_index.get(id).copied().unwrap_or(now);
                if now.saturating_duration_since(since) < REPORTED_AFTER {
                    self.without_index_since.insert(id.clone(), since);
                    continue;
                }
                expected
            } else {
                expected
            };
            if server.last_index < required {
                self.behind.insert(id.clone(), required);
            }
        }
    }

    fn response(&self, url: &Url, membership: &Membership, member: &Member) -> NodeResponse {
        let server = self.autopilot.servers.get(member.id.as_str());
        let contact = server.and_then(|server| go_duration_ms(&server.last_contact));
        let silent = contact.map(Duration::from_millis).unwrap_or_default();
        let silent = silent + self.at.map(|at| at.elapsed()).unwrap_or_default();
        let answer = match server {
            Some(_) if contact.is_none() => {
                Answer::InvalidResponse("the leader does not report its last contact".to_owned())
            }
            Some(_) if silent <= REPORTED_AFTER => Answer::Answered,
            _ => Answer::Silent(format!(
                "the leader has had no contact with it for {} s",
                silent.as_secs()
            )),
        };
        let mut response = NodeResponse::new(url.clone(), Some(member.id.clone()), answer);
        response.response.status = Some(ResponseStatus::OtherNode);
        let leader = MemberId::from(self.autopilot.leader.as_str());
        let leader = membership.member(&leader);
        response.reported = ServerStatus {
            relayed: Some(RelayedStatus {
                leader: leader.map(|leader| leader.id.clone()),
                leader_address: leader.map(|leader| leader.address.clone()),
                leads: leader.is_some_and(|leader| leader.id == member.id),
                follows: !self.behind.contains_key(member.id.as_str()),
            }),
            ..ServerStatus::default()
        };
        response
    }
}

fn is_silent(server: &AutopilotServer) -> bool {
    go_duration_ms(&server.last_contact)
        .is_some_and(|ms| Duration::from_millis(ms) > REPORTED_AFTER)
}

/// What the leader's report proves about a member.
pub(super) fn self_report(
    poll: &Poll<'_, Openbao>,
    status: &RelayedStatus,
    id: &MemberId,
) -> SelfReport {
    let ha_nodes = poll.details.map_or(&[][..], |details| &details.ha_nodes);
    let listed = |address: &str| {
        ha_nodes
            .iter()
            .any(|row| raft_address(&row.cluster_address) == address)
    };
    let member = poll.members().iter().find(|member| member.id == *id);
    // The leader lists the addresses at which members run.
    let has_moved = !ha_nodes.is_empty() && member.is_some_and(|member| !listed(&member.address));
    let follows = status.leads || (status.follows && !has_moved);
    SelfReport {
        claims_leadership: status.leads,
        names_leader: status.leader.clone().filter(|_| follows),
        ..SelfReport::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_need_the_index_of_ten_seconds_ago() {
        let mut indexes = LeaderIndexes::default();
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        for (seconds, index, expected) in [
            (0, 100, 0),
            (5, 200, 0),
            (10, 300, 100),
            (12, 400, 100),
            (15, 500, 200),
            (40, 600, 500),
        ] {
            let found = indexes.update(index, at(seconds));
            assert_eq!(found, expected, "after {seconds} s");
        }
    }

    #[test]
    fn member_that_was_silent_or_behind_needs_a_new_entry() {
        let mut report = LastReport::default();
        let start = Instant::now();
        let server = |last_index, last_contact: &str| AutopilotServer {
            last_index,
            last_contact: last_contact.to_owned(),
            ..AutopilotServer::default()
        };
        for (what, seconds, leader_index, index, contact, follows) in [
            ("has not answered yet", 0, 100, 0, "0s", true),
            ("stops", 4, 102, 100, "4s", true),
            ("is silent", 11, 105, 100, "11s", false),
            ("returns with old entries", 12, 106, 102, "0s", false),
            ("catches up", 17, 109, 108, "0s", true),
            ("can only send", 27, 114, 108, "1s", false),
            ("has a new leader", 30, 116, 0, "0s", false),
            ("receives again", 35, 118, 118, "0s", true),
            ("is silent in an idle cluster", 50, 118, 118, "15s", true),
            ("has all that an election left", 52, 115, 115, "0s", true),
            ("is about to get a new entry", 53, 116, 115, "1s", true),
            ("loses its data", 60, 120, 0, "0s", true),
            ("stays empty", 70, 125, 0, "1s", false),
            ("has a leader without an index", 72, 0, 0, "0s", false),
            ("is still empty", 74, 127, 0, "0s", false),
        ] {
            let autopilot = Autopilot {
                healthy: true,
                leader: "a".to_owned(),
                servers: BTreeMap::from([
                    ("a".to_owned(), server(leader_index, "0s")),
                    ("b".to_owned(), server(index, contact)),
                ]),
            };
            report.update(Some(autopilot), start + Duration::from_secs(seconds));
            assert_eq!(!report.behind.contains_key("b"), follows, "{what}");
        }
    }

    #[test]
    fn only_lasting_failure_of_heartbeats_is_an_obstacle() {
        use WriteResult::{Denied, Failed, Written};
        let mut heartbeat = Heartbeat::default();
        let start = Instant::now();
        for (seconds, result, has_obstacle, is_due) in [
            (0, Failed, false, true),
            (19, Written, false, false),
            (21, Failed, false, true),
            (40, Failed, false, true),
            (41, Failed, true, false),
            (43, Written, false, false),
            (45, Denied, true, false),
            (105, Failed, true, true),
        ] {
            let now = start + Duration::from_secs(seconds);
            heartbeat.record(&result, now);
            let found = (heartbeat.obstacle.is_some(), heartbeat.is_due(now));
            assert_eq!(found, (has_obstacle, is_due), "after {seconds} s");
        }
    }

    #[test]
    fn finds_address_that_several_members_announce() {
        let row = |api: &str, cluster: &str| HaNode {
            api_address: api.to_owned(),
            cluster_address: format!("https://{cluster}"),
        };
        let member = |address: &str| Member {
            id: address.into(),
            name: address.to_owned(),
            address: address.to_owned(),
            api_address: None,
            zone: None,
            role: quorate_model::Role::Voter,
            wanted_role: None,
        };
        let members = ["a:1", "b:1", "c:1"].map(member);
        let balanced = ["a:1", "b:1", "c:1"].map(|address| row("https://lb:8200", address));
        let none = BTreeSet::new();
        let shared = shared_addresses(&balanced, &members, &none);
        assert_eq!(shared.len(), 1);
        // Just after an election.
        assert_eq!(shared_addresses(&balanced[..1], &members, &shared), shared);
        let own = ["a:1", "b:1", "c:1"].map(|address| row(&format!("https://{address}"), address));
        assert_eq!(shared_addresses(&own, &members, &shared), none);
        // A member that moved is listed twice for some seconds.
        let moved = [row("https://a:8200", "a:1"), row("https://a:8200", "new:1")];
        assert_eq!(shared_addresses(&moved, &members, &none), none);
    }
}
