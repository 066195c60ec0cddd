//! What the stop of hosts would mean for their groups.

use quorate_model::{Class, MemberId, Quorum};

use super::{
    super::{Line, Part, count},
    Group, GroupTable, Host,
};
use crate::rules::observe::quorum::majority;

/// The groups in which the stopped hosts vote, by what would happen to them.
#[derive(Clone, Debug, Default)]
pub struct Impact {
    /// They would lack a majority even if all other voters worked.
    pub too_small: Vec<String>,
    /// They would lack a majority now, or have no leader.
    pub without_quorum: Vec<String>,
    /// One of the hosts leads them.
    pub led: Vec<String>,
    /// The quorum of the group that would tolerate the fewest failures.
    pub weakest: Quorum,
}

impl GroupTable {
    /// The effect of stopping `hosts`, while `reserved` count as stopped too.
    #[must_use]
    pub fn without(&self, hosts: &[MemberId], reserved: &[MemberId]) -> Impact {
        let is_in = |ids: &[MemberId], host: &Host| ids.iter().any(|id| *id.as_str() == *host.id);
        let mut impact = Impact::default();
        // A host that has not reported its groups may be any voter that is missing.
        let is_any_silent = self
            .hosts()
            .any(|host| is_in(hosts, host) && !host.answers());
        for (name, group) in &self.groups {
            let voting = || self.replicas(group).filter(|(_, line)| line.part.votes());
            let stopping = count(voting().filter(|(host, _)| is_in(hosts, host)).count());
            let Some(row) = &group.row else { continue };
            let has_unknown_voter = row
                .voters
                .is_none_or(|voters| count(voting().count()) < voters);
            if stopping == 0 && !(is_any_silent && has_unknown_voter) {
                continue;
            }
            let remaining = voting().filter(|(host, line)| {
                !is_in(hosts, host) && !is_in(reserved, host) && follows(group, host, line)
            });
            // The reports do not show which replica lags.
            let lagging = u32::from(row.class == Class::Lagging);
            let participating = count(remaining.count()).saturating_sub(lagging);
            let voters = row.voters.unwrap_or(0);
            let needed = majority(voters).max(1);
            if voters > 0 && voters.saturating_sub(stopping) < needed {
                impact.too_small.push(name.to_string());
            } else if participating < needed {
                impact.without_quorum.push(name.to_string());
            }
            if row.leader.as_ref().is_some_and(|id| hosts.contains(id)) {
                impact.led.push(name.to_string());
            }
            let tolerates = i64::from(participating) - i64::from(needed);
            if impact
                .weakest
                .tolerates
                .is_none_or(|lowest| tolerates < lowest)
            {
                impact.weakest = Quorum {
                    voters,
                    answering: participating,
                    participating,
                    majority: needed,
                    tolerates: Some(tolerates),
                    configs: Vec::new(),
                };
            }
        }
        impact
    }

    /// The groups that have a replica on this host. A removed replica may go on reporting itself, so
    /// one that follows no leader counts only while its group misses a member.
    #[must_use]
    pub fn groups_of(&self, id: &MemberId) -> Vec<String> {
        let has_replica = |group: &Group| {
            let following = || {
                self.replicas(group)
                    .filter(|(host, line)| follows(group, host, line))
            };
            let members = group
                .row
                .as_ref()
                .and_then(|row| Some(row.voters? + row.learners?));
            let is_own = |(host, _): (&Host, &Line)| *host.id == *id.as_str();
            if members.is_some_and(|members| count(following().count()) >= members) {
                following().any(is_own)
            } else {
                self.replicas(group).any(is_own)
            }
        };
        let names = self.order.values();
        let names = names.filter(|name| self.groups.get(*name).is_some_and(has_replica));
        names.map(ToString::to_string).collect()
    }

    /// Whether the host has replicas, and all of them follow their leaders without lag.
    #[must_use]
    pub fn is_replicating(&self, id: &MemberId) -> bool {
        let own = self.groups.values().flat_map(|group| {
            let replicas = self.replicas(group);
            let own = replicas.filter(|(host, _)| *host.id == *id.as_str());
            own.map(move |(host, line)| {
                let lags = group
                    .row
                    .as_ref()
                    .is_some_and(|row| row.class == Class::Lagging);
                follows(group, host, line) && !lags
            })
        });
        own.reduce(|all, one| all && one).unwrap_or(false)
    }

    /// Whether each group that misses a voter misses only replicas on these hosts.
    #[must_use]
    pub fn misses_only(&self, hosts: &[&MemberId]) -> bool {
        self.groups.values().all(|group| {
            let Some(row) = group
                .row
                .as_ref()
                .filter(|row| row.class == Class::ReducedTolerance)
            else {
                return true;
            };
            let others = self.replicas(group).filter(|(host, _)| {
                !host.answers() && !hosts.iter().any(|id| *id.as_str() == *host.id)
            });
            let missing = row.voters.unwrap_or(0).saturating_sub(row.answering);
            others.count() == 0 && missing <= count(hosts.len())
        })
    }

    fn replicas<'a>(&'a self, group: &'a Group) -> impl Iterator<Item = (&'a Host, &'a Line)> {
        let lines = group
            .lines
            .iter()
            .filter(|(_, line)| line.part != Part::Absent);
        lines.filter_map(|(at, line)| Some((self.hosts.get(*at)?, line)))
    }
}

/// The replica works, and leads or follows the agreed leader of its group.
fn follows(group: &Group, host: &Host, line: &Line) -> bool {
    let leader = group.row.as_ref().and_then(|row| row.leader.as_ref());
    let is_with_leader = leader.is_some_and(|leader| {
        *host.id == *leader.as_str() || line.leader.as_deref() == Some(leader.as_str())
    });
    host.answers() && !line.faulty && is_with_leader
}
