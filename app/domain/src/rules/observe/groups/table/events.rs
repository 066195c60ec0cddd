//! Events of groups that nobody watches: a new leader, a lost leader, a change in the number of
//! members. A group costs something here only while its state differs from the last event.
//!
//! Reports count members and do not name them, so events do not either. Events of a group begin
//! when a leader is first observed: its earlier history is unknown.

use std::sync::Arc;

use quorate_model::{Class, EventKind, GroupRow, MemberId, Term, Timestamp};

use super::{Group, GroupTable, Host};
use crate::text;

/// How long a group must be without an agreed leader before that becomes an event, in milliseconds.
/// Otherwise one late answer of a host would look like an election in each group it leads.
const LEADER_LOST_AFTER_MS: u64 = 5_000;

/// An event of a group, and when it happened.
#[derive(Clone, Debug, PartialEq)]
pub struct GroupEvent {
    pub group: Arc<str>,
    pub at: Timestamp,
    pub kind: EventKind,
}

/// The state of a group at its last event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ReportedState {
    leader: Option<(Arc<str>, u64)>,
    voters: u32,
    learners: u32,
}

impl ReportedState {
    /// `None` for a group without an agreed leader.
    fn of(row: &GroupRow, hosts: &[Host]) -> Option<Self> {
        let leader = shared_leader_name(row.leader.as_ref()?, hosts);
        Some(Self {
            leader: Some((leader, row.term.unwrap_or(0))),
            voters: row.voters.unwrap_or(0),
            learners: row.learners.unwrap_or(0),
        })
    }

    fn is_led_by(&self, leader: &MemberId, term: Option<u64>) -> bool {
        let (led, in_term) = match &self.leader {
            Some((led, in_term)) => (led.as_ref(), *in_term),
            None => return false,
        };
        led == leader.as_str() && in_term == term.unwrap_or(0)
    }

    fn has_same_members(&self, row: &GroupRow) -> bool {
        (Some(self.voters), Some(self.learners)) == (row.voters, row.learners)
    }

    /// Whether the group is still in this state.
    fn matches(&self, row: &GroupRow) -> bool {
        match &row.leader {
            Some(leader) => self.is_led_by(leader, row.term) && self.has_same_members(row),
            None => self.leader.is_none(),
        }
    }
}

/// Shares one string among all groups that the same host leads.
fn shared_leader_name(leader: &MemberId, hosts: &[Host]) -> Arc<str> {
    let host = hosts
        .iter()
        .find(|host| host.id.as_ref() == leader.as_str());
    host.map_or_else(|| Arc::from(leader.as_str()), |host| Arc::clone(&host.id))
}

impl GroupTable {
    /// The events since the last call, for at most `limit` groups and without those for which
    /// `is_reported_elsewhere` holds. The rest follows at the next call, with the state at that time.
    pub fn happened(
        &mut self,
        limit: usize,
        is_reported_elsewhere: impl Fn(&str) -> bool,
        now: Timestamp,
    ) -> Vec<GroupEvent> {
        let pending = self
            .unreported
            .iter()
            .filter(|(name, _)| !is_reported_elsewhere(name));
        let pending: Vec<_> = pending
            .map(|(name, since)| (Arc::clone(name), *since))
            .collect();
        let mut events = Vec::new();
        let mut reported_groups = 0;
        for (name, since) in pending {
            if reported_groups == limit {
                break;
            }
            let Some(group) = self.groups.get_mut(&name) else {
                self.unreported.remove(&name);
                continue;
            };
            let before = events.len();
            group.add_events(&name, &self.hosts, since, now, &mut events);
            if group.is_up_to_date() {
                self.unreported.remove(&name);
            }
            reported_groups += usize::from(events.len() > before);
        }
        events
    }

    /// Until now a viewer's own poll has reported the events of the group, and `leader` was its
    /// last leader. From here on they are reported here again.
    pub fn resume_events(
        &mut self,
        group: &str,
        leader: Option<(&MemberId, Option<Term>)>,
        now: Timestamp,
    ) {
        let Some(state) = self.groups.get_mut(group) else {
            return;
        };
        let Some(reported) = &mut state.reported else {
            return;
        };
        if let Some(row) = state.row.as_ref().filter(|row| row.leader.is_some()) {
            // The other poll has reported by name who joined and left.
            reported.voters = row.voters.unwrap_or(0);
            reported.learners = row.learners.unwrap_or(0);
        }
        reported.leader = leader.map(|(id, term)| {
            (
                shared_leader_name(id, &self.hosts),
                term.map_or(0, |term| term.0),
            )
        });
        let key = self.groups.get_key_value(group);
        if let Some(key) = key.map(|(key, _)| Arc::clone(key)) {
            self.unreported.remove(&key);
            self.track_changes(&key, now);
        }
    }

    /// Called after a group was assessed again.
    pub(super) fn track_changes(&mut self, name: &Arc<str>, now: Timestamp) {
        let Some(group) = self.groups.get_mut(name) else {
            return;
        };
        if group.reported.is_none() {
            let row = group.row.as_ref();
            group.reported = row.and_then(|row| ReportedState::of(row, &self.hosts));
        }
        if group.is_up_to_date() {
            self.unreported.remove(name);
        } else {
            self.unreported.entry(Arc::clone(name)).or_insert(now);
        }
    }
}

impl Group {
    /// Whether there is nothing to report. If the state of a group is unknown, only earlier
    /// unreported changes remain.
    fn is_up_to_date(&self) -> bool {
        match (&self.reported, &self.row) {
            (Some(reported), Some(row)) => reported.matches(row),
            _ => true,
        }
    }

    fn add_events(
        &mut self,
        name: &Arc<str>,
        hosts: &[Host],
        since: Timestamp,
        now: Timestamp,
        events: &mut Vec<GroupEvent>,
    ) {
        let (Some(reported), Some(row)) = (&mut self.reported, &self.row) else {
            return;
        };
        let Some(leader) = &row.leader else {
            let is_lasting =
                row.class != Class::Unknown && now.since(since) >= LEADER_LOST_AFTER_MS;
            if is_lasting && let Some((member, _)) = reported.leader.take() {
                let member = MemberId::from(member.as_ref());
                events.push(GroupEvent {
                    group: Arc::clone(name),
                    at: since,
                    kind: EventKind::LeaderLost { member },
                });
            }
            return;
        };
        let Some(current) = ReportedState::of(row, hosts) else {
            return;
        };
        if !reported.is_led_by(leader, row.term) {
            let member = leader.clone();
            let term = row.term.map(Term);
            let what = EventKind::LeaderAgreed { member, term };
            events.push(GroupEvent {
                group: Arc::clone(name),
                at: now,
                kind: what,
            });
        }
        if !reported.has_same_members(row) {
            let before = text::member_counts(reported.voters, reported.learners);
            let after = text::member_counts(current.voters, current.learners);
            let text = text::group_members(&after, &before);
            events.push(GroupEvent {
                group: Arc::clone(name),
                at: now,
                kind: EventKind::MembershipChanged {
                    text,
                    member_ids: Vec::new(),
                },
            });
        }
        *reported = current;
    }
}
