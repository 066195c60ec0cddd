//! The groups of one program as its hosts report them, updated incrementally: a poll without
//! changes costs nothing, whatever the number of groups.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use quorate_model::{Answer, Class, GroupRow, Timestamp};

use super::{
    HostReport, Line, Part, assess_group, count,
    order::{OrderKey, order_key},
};

mod events;
mod hosts;
mod queries;
mod snapshots;
mod stops;

pub use events::GroupEvent;

/// The reports of one host in one poll.
#[derive(Clone, Debug, Default)]
pub struct News {
    /// These are all its groups, with current indexes; otherwise only the changes.
    pub complete: bool,
    pub lines: Vec<(String, Line)>,
    pub gone: Vec<String>,
}

/// A host and its answer to the newest poll.
#[derive(Clone, Debug)]
pub struct Host {
    pub id: Arc<str>,
    pub address: String,
    pub answer: Answer,
    pub heard_at: Option<Timestamp>,
    /// Since when it has not answered.
    pub silent_since: Option<Timestamp>,
    /// No group refers to it any longer, or it has another name now.
    gone: bool,
    counts: ReplicaCounts,
}

/// How many groups wait to be asked for the hosts of their members. The others lead to the same hosts.
const MAX_INCOMPLETE: usize = 64;

#[derive(Clone, Copy, Debug, Default)]
struct ReplicaCounts {
    groups: u32,
    leads: u32,
    votes: u32,
    learns: u32,
}

impl ReplicaCounts {
    fn add(&mut self, line: &Line) {
        self.groups += 1;
        self.leads += u32::from(line.part == Part::Leader);
        self.votes += u32::from(line.part.votes());
        self.learns += u32::from(line.part == Part::Learner);
    }

    fn subtract(&mut self, line: &Line) {
        let subtract_if =
            |from: &mut u32, holds: bool| *from = from.saturating_sub(u32::from(holds));
        subtract_if(&mut self.groups, true);
        subtract_if(&mut self.leads, line.part == Part::Leader);
        subtract_if(&mut self.votes, line.part.votes());
        subtract_if(&mut self.learns, line.part == Part::Learner);
    }
}

#[derive(Debug)]
struct Group {
    /// By the index in the list of hosts.
    lines: Vec<(usize, Line)>,
    /// The leader's last index at the full reading before the newest.
    previous_last_index: Option<u64>,
    lag: Option<u64>,
    /// `None` until the first assessment.
    row: Option<GroupRow>,
    /// `None` until a leader was first observed.
    reported: Option<events::ReportedState>,
}

/// The hosts and groups of one program.
#[derive(Debug, Default)]
pub struct GroupTable {
    hosts: Vec<Host>,
    groups: BTreeMap<Arc<str>, Group>,
    /// The names in natural order: `group-2` before `group-10`.
    order: BTreeMap<OrderKey, Arc<str>>,
    classes: BTreeMap<Class, u32>,
    since: BTreeMap<Class, Timestamp>,
    /// Groups to assess again.
    changed: BTreeSet<Arc<str>>,
    /// Groups with unreported changes, and since when.
    unreported: BTreeMap<Arc<str>, Timestamp>,
    /// Groups that changed and have members on hosts that never answered.
    incomplete: BTreeSet<Arc<str>>,
    lag_warn: u64,
}

impl GroupTable {
    /// Lag counts as a problem from `lag_warn` entries on.
    #[must_use]
    pub fn new(lag_warn: u64) -> Self {
        Self {
            lag_warn,
            ..Self::default()
        }
    }

    /// Forgets all hosts and groups.
    pub fn clear(&mut self) {
        *self = Self::new(self.lag_warn);
    }

    /// Applies what a host reported at `at`.
    pub fn hear(&mut self, host: &str, address: &str, at: Timestamp, news: News) {
        let host_index = self.host_index(host, address);
        if let Some(existing) = self.hosts.get_mut(host_index) {
            existing.heard_at = Some(at);
            address.clone_into(&mut existing.address);
        }
        self.set_answer(host_index, Answer::Answered, at);
        let mut removed: BTreeSet<Arc<str>> = BTreeSet::new();
        if news.complete {
            let reported: BTreeSet<&str> =
                news.lines.iter().map(|(name, _)| name.as_str()).collect();
            let hosted_groups = self
                .groups
                .iter()
                .filter(|(_, group)| group.has(host_index));
            let gone = hosted_groups.filter(|(name, _)| !reported.contains(name.as_ref()));
            removed.extend(gone.map(|(name, _)| Arc::clone(name)));
        }
        removed.extend(news.gone.iter().map(|name| Arc::from(name.as_str())));
        for name in removed {
            self.remove_report(host_index, &name);
        }
        for (name, line) in news.lines {
            self.add_report(host_index, &name, line);
        }
    }

    /// Records that a host did not answer, or sent an invalid response. Its last reports stay.
    pub fn miss(&mut self, host: &str, address: &str, at: Timestamp, answer: Answer) {
        let host_index = self.host_index(host, address);
        self.set_answer(host_index, answer, at);
    }

    /// Ends a poll and assesses the groups that changed. `full` if every host that answers reported
    /// all its groups.
    pub fn settle(&mut self, full: bool, now: Timestamp) {
        if full {
            self.update_lags();
        }
        for name in std::mem::take(&mut self.changed) {
            self.update_row(&name, now);
        }
        if full {
            self.remove_departed_hosts(now);
        }
        let classes = &self.classes;
        self.since
            .retain(|class, _| classes.get(class).is_some_and(|count| *count > 0));
        for (class, _) in classes.iter().filter(|(_, count)| **count > 0) {
            self.since.entry(*class).or_insert(now);
        }
    }

    fn add_report(&mut self, host_index: usize, name: &str, mut line: Line) {
        let line_leader = line.leader.take();
        line.leader = line_leader.map(|leader| self.shared_name(leader));
        let name = match self.groups.get_key_value(name) {
            Some((existing, _)) => Arc::clone(existing),
            None => {
                let new: Arc<str> = Arc::from(name);
                self.order.insert(order_key(name), Arc::clone(&new));
                new
            }
        };
        if let Some(host) = self.hosts.get_mut(host_index) {
            host.counts.add(&line);
        }
        let group = self
            .groups
            .entry(Arc::clone(&name))
            .or_insert_with(|| Group {
                lines: Vec::new(),
                previous_last_index: None,
                lag: None,
                row: None,
                reported: None,
            });
        let old = group.lines.iter_mut().find(|(at, _)| *at == host_index);
        let moved = match old {
            Some((_, old)) => {
                if let Some(host) = self.hosts.get_mut(host_index) {
                    host.counts.subtract(old);
                }
                let index = old.last_index;
                let moved = *old
                    != Line {
                        last_index: index,
                        ..line.clone()
                    };
                *old = line;
                moved
            }
            None => {
                group.lines.push((host_index, line));
                true
            }
        };
        if moved {
            self.changed.insert(name);
        }
    }

    /// Shares one string among all reports that name the same host.
    fn shared_name(&self, name: Arc<str>) -> Arc<str> {
        let existing = self.hosts.iter().find(|host| host.id == name);
        existing.map_or(name, |host| Arc::clone(&host.id))
    }

    fn remove_report(&mut self, host_index: usize, name: &str) {
        let Some(group) = self.groups.get_mut(name) else {
            return;
        };
        if let Some(at) = group.lines.iter().position(|(it, _)| *it == host_index) {
            let (_, line) = group.lines.swap_remove(at);
            if let Some(host) = self.hosts.get_mut(host_index) {
                host.counts.subtract(&line);
            }
        }
        let empty = group.lines.is_empty();
        let key = self
            .groups
            .get_key_value(name)
            .map(|(key, _)| Arc::clone(key));
        let Some(key) = key else { return };
        if empty {
            self.order.remove(&order_key(&key));
            let row = self.groups.remove(&key).and_then(|group| group.row);
            self.decrement_class(row.map(|row| row.class));
            self.changed.remove(&key);
            self.unreported.remove(&key);
            self.incomplete.remove(&key);
        } else {
            self.changed.insert(key);
        }
    }

    fn decrement_class(&mut self, class: Option<Class>) {
        if let Some(count) = class.and_then(|class| self.classes.get_mut(&class)) {
            *count = count.saturating_sub(1);
        }
    }

    /// Sets the lag from which a replica counts as lagging.
    pub fn set_lag_warning(&mut self, lag_warn: u64) {
        if self.lag_warn != lag_warn {
            self.lag_warn = lag_warn;
            self.changed.extend(self.groups.keys().cloned());
        }
    }

    /// Hosts are read one after the other. A replica therefore lags only by the entries that the
    /// leader had at the previous reading: being read earlier cannot explain those.
    fn update_lags(&mut self) {
        for (name, group) in &mut self.groups {
            let leading = group.lines.iter().filter(|(host_index, line)| {
                line.claims && self.hosts.get(*host_index).is_some_and(Host::answers)
            });
            let leading = leading.max_by_key(|(_, line)| line.term);
            let last = leading.and_then(|(_, line)| line.last_index);
            let others = group.lines.iter().filter(|(host_index, line)| {
                let answers = self.hosts.get(*host_index).is_some_and(Host::answers);
                answers && line.part != Part::Absent && !line.claims
            });
            let least = others.filter_map(|(_, line)| line.last_index).min();
            let is_level = least.zip(last).is_some_and(|(least, last)| least >= last);
            let lag = match (group.previous_last_index, least) {
                _ if is_level => Some(0),
                (Some(before), Some(least)) => Some(before.saturating_sub(least)),
                (Some(_), None) => (group.lines.len() == 1).then_some(0),
                (None, _) => None,
            };
            group.previous_last_index = last;
            if lag != group.lag {
                group.lag = lag;
                self.changed.insert(Arc::clone(name));
            }
        }
    }

    fn update_row(&mut self, name: &Arc<str>, now: Timestamp) {
        let Some(group) = self.groups.get_mut(name) else {
            return;
        };
        let reports: Vec<HostReport<'_>> = group
            .lines
            .iter()
            .filter_map(|(host_index, line)| {
                let host = self.hosts.get(*host_index)?;
                Some(HostReport {
                    host: &host.id,
                    answers: host.answers(),
                    line,
                })
            })
            .collect();
        let row = assess_group(name, &reports, group.lag, self.lag_warn);
        let class = row.class;
        let members = row.voters.unwrap_or(0) + row.learners.unwrap_or(0);
        let replicas = group.lines.iter();
        let replicas = replicas.filter(|(_, line)| line.part != Part::Absent);
        if count(replicas.count()) >= members {
            self.incomplete.remove(name);
        } else if self.incomplete.len() < MAX_INCOMPLETE {
            self.incomplete.insert(Arc::clone(name));
        }
        let before = group.row.replace(row);
        self.decrement_class(before.map(|row| row.class));
        *self.classes.entry(class).or_default() += 1;
        self.track_changes(name, now);
    }
}

impl Group {
    /// A member of the group does not report, according to those that do.
    fn has_missing_member(&self, hosts: &[Host]) -> bool {
        let Some(row) = &self.row else { return true };
        let learners = self.lines.iter().filter(|(host_index, line)| {
            line.part == Part::Learner && hosts.get(*host_index).is_some_and(Host::answers)
        });
        row.voters != Some(row.answering) || row.learners != Some(count(learners.count()))
    }

    fn has(&self, host_index: usize) -> bool {
        self.lines.iter().any(|(at, _)| *at == host_index)
    }
}

impl Host {
    #[must_use]
    pub fn answers(&self) -> bool {
        self.answer == Answer::Answered
    }
}
