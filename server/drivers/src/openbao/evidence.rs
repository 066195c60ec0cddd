//! What the leader reports about its contact with the other members, between complete polls.
//!
//! OpenBao writes each of these requests to its audit log. So they are sent only if somebody needs the
//! result, and only when the last one no longer proves anything.

use std::time::{Duration, Instant};

use quorate_driver_api::Depth;
use url::Url;

use super::{
    Openbao,
    answers::{Autopilot, AutopilotServer, HaStatus, go_duration_ms},
    leader::LeaderDetails,
    login::TokenStanding,
};

/// A leader without contact to a member for this time, in milliseconds, does not replicate to it.
/// Members call their leader every 5 s.
pub(super) const CONTACT_HOLDS_MS: u64 = 10_000;
/// How long the reported state of the members is valid.
const AUTOPILOT_TTL: Duration = Duration::from_secs(5);
/// How long the reported addresses are valid. They change only with a restart, which usually shows in
/// other ways.
const ADDRESSES_TTL: Duration = Duration::from_secs(20);

/// Milliseconds since the leader had contact with a member, if it reported that `age` ago. `None` if
/// the member may have called it since.
pub(super) fn contact_ms(server: &AutopilotServer, age: Duration) -> Option<u64> {
    let reported = go_duration_ms(&server.last_contact)?;
    let present = reported.saturating_add(u64::try_from(age.as_millis()).unwrap_or(u64::MAX));
    (reported > CONTACT_HOLDS_MS || present <= CONTACT_HOLDS_MS).then_some(present)
}

/// Whether autopilot's data, read `age` ago, no longer proves that the members take part.
fn is_due(autopilot: &Autopilot, age: Duration) -> bool {
    let has_ended = |server: &AutopilotServer| {
        go_duration_ms(&server.last_contact).is_some() && contact_ms(server, age).is_none()
    };
    age >= AUTOPILOT_TTL || autopilot.servers.values().any(has_ended)
}

/// Whether both reports have the same leader and the same members, with the same roles and the same
/// members without contact.
fn have_same_members(one: &Autopilot, other: &Autopilot) -> bool {
    let is_same = |(one, other): ((&String, &AutopilotServer), (&String, &AutopilotServer))| {
        let has_contact = |server| contact_ms(server, Duration::ZERO) <= Some(CONTACT_HOLDS_MS);
        one.0 == other.0
            && one.1.status == other.1.status
            && one.1.node_type == other.1.node_type
            && has_contact(one.1) == has_contact(other.1)
    };
    one.leader == other.leader
        && one.servers.len() == other.servers.len()
        && one.servers.iter().zip(&other.servers).all(is_same)
}

impl Openbao {
    /// The leader's data, read again if it is due. `None` if everything has to be read again.
    pub(super) async fn renew_evidence(
        &self,
        leader: &Url,
        last: &LeaderDetails,
        depth: Depth,
        wait: Duration,
    ) -> Option<LeaderDetails> {
        self.maintain_token(leader, TokenStanding::NotRejected, wait / 2)
            .await;
        if self.is_token_check_due() || self.has_new_token() {
            return None;
        }
        let last_autopilot = last.autopilot.as_ref();
        let mut details = LeaderDetails {
            sys_leader: None,
            ..last.clone()
        };
        let is_due = match last_autopilot {
            Some(autopilot) => is_due(autopilot, last.age()),
            None => last.age() >= AUTOPILOT_TTL,
        };
        if depth == Depth::Pulse || !is_due {
            return Some(details);
        }
        // Without autopilot, only the members' own configurations show whether they follow.
        let last_autopilot = last_autopilot?;
        let node = self.node(leader, wait);
        let addresses = async {
            if last.ha_nodes_read.elapsed() >= ADDRESSES_TTL {
                Some(node.get_data::<HaStatus>("sys/ha-status").await)
            } else {
                None
            }
        };
        let autopilot = node.get_data::<Autopilot>("sys/storage/raft/autopilot/state");
        let (autopilot, addresses) = tokio::join!(autopilot, addresses);
        let autopilot = autopilot.ok()?;
        if let Some(ha_status) = addresses {
            let ha_nodes = ha_status.ok()?.nodes;
            let is_known = |row| last.ha_nodes.contains(row);
            if ha_nodes.len() != last.ha_nodes.len() || !ha_nodes.iter().all(is_known) {
                return None;
            }
            details.ha_nodes_read = Instant::now();
        }
        if !have_same_members(last_autopilot, &autopilot) {
            return None;
        }
        details.autopilot = Some(autopilot);
        details.autopilot_read = Instant::now();
        Some(details)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    fn server(last_contact: &str, status: &str) -> AutopilotServer {
        AutopilotServer {
            last_contact: last_contact.to_owned(),
            status: status.to_owned(),
            ..AutopilotServer::default()
        }
    }

    fn autopilot(servers: &[(&str, AutopilotServer)]) -> Autopilot {
        let servers = servers.iter().cloned();
        Autopilot {
            leader: "n1".to_owned(),
            servers: servers
                .map(|(id, server)| (id.to_owned(), server))
                .collect::<BTreeMap<_, _>>(),
            ..Autopilot::default()
        }
    }

    #[test]
    fn contact_is_unknown_after_ten_seconds() {
        for (reported, age, expected) in [
            ("1s", 0, Some(1_000)),
            ("4s", 6, Some(10_000)),
            ("4s", 7, None),
            // Lost until a later report shows otherwise.
            ("10.5s", 7, Some(17_500)),
            ("", 0, None),
        ] {
            let found = contact_ms(&server(reported, "voter"), Duration::from_secs(age));
            assert_eq!(found, expected, "{reported} after {age} s");
        }
    }

    #[test]
    fn evidence_is_due_when_it_ends() {
        for (contact, age, expected) in [
            ("1s", 4, false),
            ("1s", 5, true),
            ("7s", 3, false),
            ("7s", 4, true),
            // A lost member does not cause more requests.
            ("60s", 4, false),
        ] {
            let reported =
                autopilot(&[("n1", server("0s", "leader")), ("n2", server(contact, ""))]);
            let found = is_due(&reported, Duration::from_secs(age));
            assert_eq!(found, expected, "{contact} after {age} s");
        }
    }

    #[test]
    fn detects_other_members_roles_and_lost_contact() {
        let voter = server("1s", "voter");
        let learner = server("1s", "non-voter");
        let known = autopilot(&[("n1", voter.clone()), ("n2", learner.clone())]);
        let later = autopilot(&[("n1", server("2s", "voter")), ("n2", learner)]);
        assert!(have_same_members(&known, &later));
        let lost = autopilot(&[
            ("n1", server("11s", "voter")),
            ("n2", server("2s", "non-voter")),
        ]);
        assert!(!have_same_members(&known, &lost));
        let promoted = autopilot(&[("n1", voter.clone()), ("n2", voter.clone())]);
        assert!(!have_same_members(&known, &promoted));
        assert!(!have_same_members(&known, &autopilot(&[("n1", voter)])));
    }
}
