//! Hosts that a forced recovery has dropped, and that run again. Hosts report no memberships in bulk, so a
//! replica counts as old if it disagrees with the replicas of the other hosts.

use quorate_model::Note;

use super::{Group, GroupTable, Host, Line};

/// What a replica on the host of a former voter shows.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FormerReplica {
    /// It has data, and does not follow the same leader as the other hosts.
    Old,
    /// It follows a leader that is no former voter.
    Rejoined,
    /// It agrees with the others, but a former voter leads.
    UnderFormerVoter,
    /// It is empty or still starts.
    Undecided,
}

impl GroupTable {
    /// What the hosts at the addresses of `former` voters have. A host without replicas has no note: it may
    /// still be starting, and a note would end the watch for it.
    #[must_use]
    pub fn former_voter_notes(
        &self,
        former: &[&str],
        is_recovered: impl Fn(&str) -> bool,
    ) -> Vec<Note> {
        let note = |address: &&str| {
            let host = self.answering_at(address)?;
            let replicas: Vec<FormerReplica> = self
                .groups
                .iter()
                .filter(|(name, _)| is_recovered(name))
                .filter_map(|(_, group)| self.former_replica(group, host, former))
                .collect();
            let has_data = replicas.contains(&FormerReplica::Old);
            let has_rejoined = replicas.contains(&FormerReplica::Rejoined)
                && !replicas.contains(&FormerReplica::Undecided);
            (has_data || has_rejoined).then(|| Note::FormerVoter {
                address: host.address.clone(),
                has_data: Some(has_data),
            })
        };
        former.iter().filter_map(note).collect()
    }

    /// Whether the host at `address`, one of the `former` voters, runs with its old replica of `group`.
    #[must_use]
    pub fn has_old_replica(&self, group: &str, address: &str, former: &[&str]) -> bool {
        let (Some(group), Some(host)) = (self.groups.get(group), self.answering_at(address)) else {
            return false;
        };
        self.former_replica(group, host, former) == Some(FormerReplica::Old)
    }

    fn answering_at(&self, address: &str) -> Option<&Host> {
        self.hosts()
            .find(|host| host.address == address && host.answers())
    }

    /// `None` if `host` has no replica, or if only former voters vote: then this group was not recovered.
    fn former_replica(&self, group: &Group, host: &Host, former: &[&str]) -> Option<FormerReplica> {
        let is_former = |host: &Host| former.contains(&host.address.as_str());
        let lines = || {
            group
                .lines
                .iter()
                .filter_map(|(index, line)| Some((self.hosts.get(*index)?, line)))
        };
        let (_, own) = lines().find(|(other, _)| other.id == host.id)?;
        let voters: Vec<&Line> = lines()
            .filter(|(other, line)| !is_former(other) && line.part.votes())
            .map(|(_, line)| line)
            .collect();
        if voters.is_empty() {
            return None;
        }
        let agrees = own.leader.is_some()
            && voters.iter().any(|voter| {
                voter.leader == own.leader && voter.term == own.term && voter.voters == own.voters
            });
        let is_led_by_former = self
            .hosts()
            .any(|leader| own.leader.as_ref() == Some(&leader.id) && is_former(leader));
        // An agent may refuse to start an old replica, and reports that as a fault.
        let has_data = own.voters > 0 && (own.part.votes() || own.faulty);
        Some(if agrees && is_led_by_former {
            FormerReplica::UnderFormerVoter
        } else if agrees {
            FormerReplica::Rejoined
        } else if has_data {
            FormerReplica::Old
        } else {
            FormerReplica::Undecided
        })
    }
}
