//! The hosts of a program: their names, whether they answer, and when they are removed.

use std::sync::Arc;

use quorate_model::{Answer, Timestamp};

use super::{GroupTable, Host, ReplicaCounts};

/// How long a host that no group misses may be silent before it is removed from the program's
/// hosts, in milliseconds.
const DEPARTED_AFTER_MS: u64 = 60_000;

impl GroupTable {
    /// Replaces the address of a host by its name, once it has reported one.
    pub fn rename(&mut self, address: &str, name: &str) {
        let existing = self.hosts.iter().any(|host| host.id.as_ref() == name);
        let mut hosts = self.hosts.iter_mut();
        if let Some(host) = hosts.find(|host| host.id.as_ref() == address && address != name) {
            if existing {
                host.gone = true;
            } else {
                host.id = Arc::from(name);
            }
        }
    }

    pub(super) fn host_index(&mut self, host: &str, address: &str) -> usize {
        let existing = self.hosts.iter().position(|it| it.id.as_ref() == host);
        if let Some(host_index) = existing {
            return host_index;
        }
        let new = Host {
            id: Arc::from(host),
            address: address.to_owned(),
            answer: Answer::NotAsked,
            heard_at: None,
            silent_since: None,
            gone: false,
            counts: ReplicaCounts::default(),
        };
        // Nothing refers to a host any longer that has left all its groups.
        let removed = |it: &Host| it.gone && it.counts.groups == 0;
        if let Some(host_index) = self.hosts.iter().position(removed)
            && let Some(host) = self.hosts.get_mut(host_index)
        {
            *host = new;
            return host_index;
        }
        self.hosts.push(new);
        self.hosts.len() - 1
    }

    pub(super) fn set_answer(&mut self, host_index: usize, answer: Answer, at: Timestamp) {
        let Some(host) = self.hosts.get_mut(host_index) else {
            return;
        };
        let (before, now) = (host.answers(), answer == Answer::Answered);
        host.gone = host.gone && !now;
        host.silent_since = (!now).then(|| host.silent_since.unwrap_or(at));
        host.answer = answer;
        if before != now {
            let hosted = self
                .groups
                .iter()
                .filter(|(_, group)| group.has(host_index));
            self.changed
                .extend(hosted.map(|(name, _)| Arc::clone(name)));
        }
    }

    /// The hosts that do not answer, without those that have left all their groups.
    pub fn missing_hosts(&self) -> impl Iterator<Item = &Host> {
        let hosts = self.hosts.iter().enumerate();
        let missing =
            hosts.filter(|(at, host)| !host.gone && !host.answers() && !self.has_left(*at));
        missing.map(|(_, host)| host)
    }

    fn has_left(&self, host_index: usize) -> bool {
        let mut hosted = self.groups.values().filter(|group| group.has(host_index));
        let host = self.hosts.get(host_index);
        host.is_some_and(|it| it.heard_at.is_some())
            && !hosted.any(|it| it.has_missing_member(&self.hosts))
    }

    /// A host that left all its groups and then stopped is not a missing host. Its reports are kept
    /// for a while, because it may only be restarting.
    pub(super) fn remove_departed_hosts(&mut self, now: Timestamp) {
        for host_index in 0..self.hosts.len() {
            let silent = self
                .hosts
                .get(host_index)
                .and_then(|host| host.silent_since);
            let is_overdue = silent.is_some_and(|since| now.since(since) >= DEPARTED_AFTER_MS);
            if !is_overdue || !self.has_left(host_index) {
                continue;
            }
            let hosted: Vec<Arc<str>> = self
                .groups
                .iter()
                .filter(|(_, group)| group.has(host_index))
                .map(|(name, _)| Arc::clone(name))
                .collect();
            for name in &hosted {
                self.remove_report(host_index, name);
            }
            for name in std::mem::take(&mut self.changed) {
                self.update_row(&name, now);
            }
            if let Some(host) = self.hosts.get_mut(host_index) {
                host.gone = true;
            }
        }
    }
}
