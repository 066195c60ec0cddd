//! Read access to the groups: one, a page of them in order, a summary of all.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
    sync::Arc,
};

use quorate_model::{
    Answer, Class, GroupRow, GroupsView, HostState, HostView, MemberId, Timestamp,
};

use super::{
    super::{count, order::order_key},
    Group, GroupTable, Host,
};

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
        let Some(host_index) = self.hosts.iter().position(|it| it.id.as_ref() == host) else {
            return Vec::new();
        };
        let hosted = || self.groups.iter().filter(move |(_, it)| it.has(host_index));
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
                has(&row.group, search) || leader.is_some_and(|it| has(it.as_str(), search))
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
