//! The groups of one program as its hosts report them, updated incrementally: a poll without
//! changes costs nothing, whatever the number of groups.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
    sync::Arc,
};

use quorate_model::{
    Answer, Class, GroupRow, GroupsView, HostState, HostView, MemberId, Timestamp,
};

use super::{
    HostReport, Line, Part, assess_group, count,
    order::{OrderKey, order_key},
};

mod events;
mod former_voters;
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

/// Which groups the hosts have reported in a poll.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PollCoverage {
    /// Every host that answers has reported all its groups.
    Full,
    Partial,
}

impl GroupTable {
    /// Lag counts as an issue from `lag_warn` entries on.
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

    /// Ends a poll and assesses the groups that changed.
    pub fn settle(&mut self, coverage: PollCoverage, now: Timestamp) {
        if coverage == PollCoverage::Full {
            self.update_lags();
        }
        for name in std::mem::take(&mut self.changed) {
            self.update_row(&name, now);
        }
        if coverage == PollCoverage::Full {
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
        if let Some(at) = group
            .lines
            .iter()
            .position(|(index, _)| *index == host_index)
        {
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

/// How long a host that no group misses may be silent before it is removed from the program's
/// hosts, in milliseconds.
const DEPARTED_AFTER_MS: u64 = 60_000;

impl GroupTable {
    /// Replaces the address of a host by its name, once it has reported one.
    pub fn rename(&mut self, address: &str, name: &str) {
        let existing = self.hosts.iter().any(|host| host.id.as_ref() == name);
        if let Some(host) = self
            .hosts
            .iter_mut()
            .find(|host| host.id.as_ref() == address && address != name)
        {
            if existing {
                host.gone = true;
            } else {
                host.id = Arc::from(name);
            }
        }
    }

    fn host_index(&mut self, host: &str, address: &str) -> usize {
        let existing = self
            .hosts
            .iter()
            .position(|known| known.id.as_ref() == host);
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
        let removed = |host: &Host| host.gone && host.counts.groups == 0;
        if let Some(host_index) = self.hosts.iter().position(removed)
            && let Some(host) = self.hosts.get_mut(host_index)
        {
            *host = new;
            return host_index;
        }
        self.hosts.push(new);
        self.hosts.len() - 1
    }

    fn set_answer(&mut self, host_index: usize, answer: Answer, at: Timestamp) {
        let Some(host) = self.hosts.get_mut(host_index) else {
            return;
        };
        let before = host.answers();
        let now = answer == Answer::Answered;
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
        host.is_some_and(|host| host.heard_at.is_some())
            && !hosted.any(|group| group.has_missing_member(&self.hosts))
    }

    /// A host that left all its groups and then stopped is not a missing host. Its reports are kept
    /// for a while, because it may only be restarting.
    fn remove_departed_hosts(&mut self, now: Timestamp) {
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

impl GroupTable {
    #[must_use]
    pub fn total(&self) -> u32 {
        count(self.groups.len())
    }

    pub fn hosts(&self) -> impl Iterator<Item = &Host> {
        self.hosts.iter().filter(|host| !host.gone)
    }

    #[must_use]
    pub fn count(&self, class: Class) -> u32 {
        self.classes.get(&class).copied().unwrap_or(0)
    }

    /// Since when there are groups of this class.
    #[must_use]
    pub fn since(&self, class: Class) -> Option<Timestamp> {
        self.since.get(&class).copied()
    }

    /// The first groups of a class, as examples.
    pub fn some(&self, class: Class) -> impl Iterator<Item = &str> {
        let of = self.rows().filter(move |row| row.class == class);
        of.map(|row| row.group.as_str())
    }

    /// All groups in natural order.
    pub fn rows(&self) -> impl Iterator<Item = &GroupRow> {
        let groups = self.order.values().filter_map(|name| self.groups.get(name));
        groups.filter_map(|group| group.row.as_ref())
    }

    #[must_use]
    pub fn row(&self, group: &str) -> Option<&GroupRow> {
        self.groups.get(group)?.row.as_ref()
    }

    /// Hosts that are named as leaders and have not been polled yet, each with a group that it
    /// leads.
    #[must_use]
    pub fn strangers(&self, limit: usize) -> Vec<(Arc<str>, Arc<str>)> {
        let known_hosts: BTreeSet<&str> = self.hosts.iter().map(|host| host.id.as_ref()).collect();
        let mut unknown_leaders: BTreeMap<&Arc<str>, (Arc<str>, Arc<str>)> = BTreeMap::new();
        for (name, group) in &self.groups {
            for (host_index, line) in &group.lines {
                let Some(leader) = line.leader.as_ref() else {
                    continue;
                };
                let Some(reporter) = self.hosts.get(*host_index) else {
                    continue;
                };
                if !known_hosts.contains(leader.as_ref()) {
                    unknown_leaders
                        .entry(leader)
                        .or_insert_with(|| (Arc::clone(&reporter.id), Arc::clone(name)));
                }
            }
            if unknown_leaders.len() >= limit {
                break;
            }
        }
        unknown_leaders.into_values().take(limit).collect()
    }

    /// Groups that changed and have members on hosts that never answered, each with a host that
    /// reports it. Returns each only once for a change.
    pub fn take_incomplete(&mut self, limit: usize) -> Vec<(Arc<str>, Arc<str>)> {
        let mut taken = Vec::new();
        while taken.len() < limit
            && let Some(name) = self.incomplete.pop_first()
        {
            let group = self.groups.get(&name);
            let mut hosts = group.iter().flat_map(|group| &group.lines);
            let reporter = hosts.find_map(|(host_index, _)| {
                let host = self.hosts.get(*host_index)?;
                host.answers().then(|| Arc::clone(&host.id))
            });
            taken.extend(reporter.map(|host| (host, name)));
        }
        taken
    }

    /// Some groups of a host, spread over all it has.
    #[must_use]
    pub fn sample(&self, host: &str, limit: usize) -> Vec<Arc<str>> {
        let Some(host_index) = self
            .hosts
            .iter()
            .position(|known| known.id.as_ref() == host)
        else {
            return Vec::new();
        };
        let hosted = || {
            self.groups
                .iter()
                .filter(move |(_, group)| group.has(host_index))
        };
        let step = (hosted().count() / limit.max(1)).max(1);
        let names = hosted().step_by(step).take(limit);
        names.map(|(name, _)| Arc::clone(name)).collect()
    }

    /// One page of the groups in natural order at `now`: those of `class` whose name or leader
    /// contains `q`, after the group `after` (which may no longer exist). The second value is where
    /// the next page begins.
    #[must_use]
    pub fn page(
        &self,
        class: Option<Class>,
        q: Option<&str>,
        after: Option<&str>,
        limit: usize,
        now: Timestamp,
    ) -> (Vec<GroupRow>, Option<String>) {
        let search = q.map(str::to_lowercase);
        let matches = |row: &GroupRow| {
            let has = |text: &str, search: &str| text.to_lowercase().contains(search);
            let unknown_leaders = search.as_deref().is_none_or(|search| {
                let leader = row.leader.as_ref();
                has(&row.group, search) || leader.is_some_and(|leader| has(leader.as_str(), search))
            });
            unknown_leaders && class.is_none_or(|class| row.class == class)
        };
        let begin = match after {
            Some(after) => Bound::Excluded(order_key(after)),
            None => Bound::Unbounded,
        };
        let rest = self.order.range((begin, Bound::Unbounded));
        let mut rows: Vec<GroupRow> = rest
            .filter_map(|(_, name)| self.groups.get(name))
            .filter_map(|group| Some((group, group.row.as_ref()?)))
            .filter(|(_, row)| matches(row))
            .take(limit.saturating_add(1))
            .map(|(group, row)| GroupRow {
                age_ms: self.age(group, now),
                ..row.clone()
            })
            .collect();
        let more = rows.len() > limit;
        rows.truncate(limit);
        let next = rows.last().filter(|_| more).map(|row| row.group.clone());
        (rows, next)
    }

    /// Age of the oldest report that a group's row is based on, among hosts that answer. If none of
    /// its hosts answers, the age of the newest cached report.
    fn age(&self, group: &Group, now: Timestamp) -> Option<u64> {
        let hosts = group.lines.iter().filter_map(|(at, _)| self.hosts.get(*at));
        let (fresh, silent): (Vec<&Host>, Vec<&Host>) = hosts.partition(|host| host.answers());
        let oldest = fresh.iter().filter_map(|host| host.heard_at).min();
        let newest = silent.iter().filter_map(|host| host.heard_at).max();
        oldest.or(newest).map(|at| now.since(at))
    }

    /// The summary of all groups at `now`.
    #[must_use]
    pub fn view(&self, now: Timestamp) -> GroupsView {
        let mut hosts: Vec<HostView> = self.hosts().map(|host| host.view(now)).collect();
        hosts.sort_by(|a, b| a.id.cmp(&b.id));
        let classes = Class::ALL.into_iter();
        GroupsView {
            total: self.total(),
            hosts,
            classes: classes.map(|class| (class, self.count(class))).collect(),
        }
    }
}

impl Host {
    /// The number of replicas it has reported.
    #[must_use]
    pub fn replicas(&self) -> usize {
        usize::try_from(self.counts.groups).unwrap_or(usize::MAX)
    }

    fn view(&self, now: Timestamp) -> HostView {
        let (state, text) = match &self.answer {
            Answer::Answered | Answer::Sealed | Answer::NotStarted => (HostState::Answering, None),
            Answer::Silent(why) => (HostState::Unreachable, Some(why.clone())),
            Answer::InvalidResponse(why) => (HostState::InvalidResponse, Some(why.clone())),
            Answer::Denied(why) => (HostState::Denied, Some(why.clone())),
            Answer::NotAsked => (HostState::Unreachable, None),
        };
        let if_answering = |sum: u32| self.answers().then_some(sum);
        HostView {
            id: MemberId::from(self.id.as_ref()),
            address: self.address.clone(),
            state,
            text,
            groups: self.counts.groups,
            leads: if_answering(self.counts.leads),
            votes: if_answering(self.counts.votes),
            learns: if_answering(self.counts.learns),
            age_ms: self.heard_at.map(|at| now.since(at)),
        }
    }
}

impl GroupTable {
    /// The groups to read from each host; the host with the most groups is first.
    ///
    /// # Errors
    /// A group that no host can send. A snapshot without it would seem complete.
    pub fn snapshot_sources(&self) -> Result<Vec<(&Host, Vec<String>)>, &str> {
        let mut by_host: BTreeMap<&str, (&Host, Vec<String>)> = BTreeMap::new();
        for (name, group) in &self.groups {
            let host = self.newest_replica(group).ok_or(&**name)?;
            let source = by_host.entry(&*host.id).or_insert((host, Vec::new()));
            source.1.push(name.to_string());
        }
        let mut sources: Vec<_> = by_host.into_values().collect();
        sources.sort_by_key(|(_, groups)| std::cmp::Reverse(groups.len()));
        Ok(sources)
    }

    /// The leader, or without one the replica that has the most entries.
    fn newest_replica(&self, group: &Group) -> Option<&Host> {
        let usable = group.lines.iter().filter_map(|(at, line)| {
            let host = self.hosts.get(*at).filter(|host| host.answers())?;
            let has_data = !matches!(line.part, Part::Witness | Part::Absent);
            let rank = (line.claims.then_some(line.term), line.last_index);
            (has_data && !line.faulty).then_some((rank, host))
        });
        usable.max_by_key(|(rank, _)| *rank).map(|(_, host)| host)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::{Answer, Line, News, Timestamp, *};

    fn hear(table: &mut GroupTable, host: &str, parts: &[(&str, Part)]) {
        let line = |part| Line {
            part,
            term: 2,
            leader: None,
            claims: part == Part::Leader,
            faulty: false,
            voters: 2,
            learners: 0,
            last_index: Some(7),
        };
        let lines = parts
            .iter()
            .map(|(name, part)| ((*name).to_owned(), line(*part)));
        let news = News {
            complete: true,
            lines: lines.collect(),
            gone: Vec::new(),
        };
        table.hear(host, host, Timestamp::default(), news);
    }

    #[test]
    fn snapshot_has_every_group_or_fails() {
        let mut table = GroupTable::new(100);
        hear(
            &mut table,
            "a",
            &[("1", Part::Leader), ("2", Part::Witness)],
        );
        let of_b = [
            ("1", Part::Follower),
            ("2", Part::Leader),
            ("3", Part::Learner),
        ];
        hear(&mut table, "b", &of_b);
        let sources = table.snapshot_sources().unwrap();
        let sources = sources
            .iter()
            .map(|(host, groups)| format!("{} {}", host.id, groups.concat()));
        assert_eq!(sources.collect::<Vec<_>>(), ["b 23", "a 1"]);
        table.miss(
            "b",
            "b",
            Timestamp::default(),
            Answer::Silent(String::new()),
        );
        assert_eq!(table.snapshot_sources().unwrap_err(), "2");
    }
}
