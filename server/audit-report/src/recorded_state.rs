//! A cluster's recorded states in the course of a job, and their difference in a few sentences.

use std::collections::{BTreeMap, BTreeSet};

use quorate_model::MemberId;
use serde_json::Value;

use crate::words::Words;

/// The state of a cluster at one time.
#[derive(Clone, Debug)]
pub struct RecordedState {
    /// Members by ID.
    members: BTreeMap<String, RecordedMember>,
    leader: Option<String>,
    tolerates: Option<i64>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct RecordedMember {
    name: String,
    role: String,
}

impl RecordedState {
    /// Reads the `seen` field of an entry; `None` if it lists no members.
    pub fn of(state: &Value) -> Option<Self> {
        let text = |value: &Value, name: &str| {
            let text = value.get(name).and_then(Value::as_str);
            text.filter(|text| !text.is_empty()).map(str::to_owned)
        };
        let members = state.get("members").and_then(Value::as_array)?;
        let member = |member: &Value| {
            let (id, role) = (text(member, "id")?, text(member, "role")?);
            let name = text(member, "name").unwrap_or_else(|| id.clone());
            let address = text(member, "address").unwrap_or_default();
            let name = MemberId::from(id.as_str())
                .label(&name, &address)
                .to_owned();
            Some((id, RecordedMember { name, role }))
        };
        let members: BTreeMap<String, RecordedMember> = members.iter().filter_map(member).collect();
        (!members.is_empty()).then(|| Self {
            members,
            leader: text(state, "leader"),
            tolerates: state.pointer("/quorum/tolerates").and_then(Value::as_i64),
        })
    }

    /// The name of a member, or its host if it has only a generated ID.
    pub fn name_of(&self, id: &str) -> Option<&str> {
        self.members.get(id).map(|member| member.name.as_str())
    }

    fn leader_name(&self) -> Option<&str> {
        self.name_of(self.leader.as_deref()?)
    }

    fn voters(&self) -> usize {
        let roles = self.members.values().map(|member| member.role.as_str());
        roles.filter(|role| *role == "voter").count()
    }
}

/// What has changed in one cluster during a job.
#[derive(Clone, Debug, Default)]
pub struct ClusterEffect {
    before: Option<RecordedState>,
    after: Option<RecordedState>,
    /// The IDs of the members that have left. A replacement may have the same ID.
    left: BTreeSet<String>,
    pub rebooted: BTreeSet<String>,
    pub restarted: BTreeSet<String>,
}

impl ClusterEffect {
    /// Keeps the first state.
    pub fn begin(&mut self, seen: &Value) {
        if self.before.is_none() {
            self.before = RecordedState::of(seen);
        }
    }

    pub fn observe(&mut self, seen: &Value) {
        if let (Some(before), Some(now)) = (&self.before, RecordedState::of(seen)) {
            let left = before
                .members
                .keys()
                .filter(|id| !now.members.contains_key(*id));
            self.left.extend(left.cloned());
            self.after = Some(now);
        }
    }

    pub fn sentences(&self, words: Words) -> Vec<String> {
        let mut all = Vec::new();
        if let (Some(before), Some(after)) = (&self.before, &self.after) {
            all = self.membership(words, before, after);
            if let (Some(old), Some(new)) = (before.tolerates, after.tolerates)
                && old.max(-1) != new.max(-1)
                && (!all.is_empty() || old.min(new) < 0)
            {
                all.push(
                    words.now_and_before(
                        &words.tolerance(new),
                        &words.tolerance(old).to_lowercase(),
                    ),
                );
            }
            match (before.leader_name(), after.leader_name()) {
                (Some(old), Some(new)) if old != new => all.push(words.leader_moved(old, new)),
                (None, Some(new)) => all.push(words.leader_is(new)),
                _ => {}
            }
        }
        if !self.rebooted.is_empty() {
            all.push(words.rebooted(&words.list(&self.rebooted)));
        }
        if !self.restarted.is_empty() {
            all.push(words.restarted(&words.list(&self.restarted)));
        }
        all
    }

    fn membership(
        &self,
        words: Words,
        before: &RecordedState,
        after: &RecordedState,
    ) -> Vec<String> {
        let mut left: Vec<&RecordedMember> = self
            .left
            .iter()
            .filter_map(|id| before.members.get(id))
            .collect();
        // A restore gives the members of etcd new IDs, which readers do not see.
        let mut recreated = Vec::new();
        // By whether they are new, and by their role.
        let mut changed: BTreeMap<(bool, &str), Vec<&str>> = BTreeMap::new();
        for (id, member) in &after.members {
            let old = before.members.get(id).filter(|_| !self.left.contains(id));
            if old.is_none()
                && let Some(at) = left.iter().position(|former| *former == member)
            {
                left.remove(at);
                recreated.push(member.name.as_str());
            } else if old.is_none_or(|old| old.role != member.role) {
                changed
                    .entry((old.is_none(), member.role.as_str()))
                    .or_default()
                    .push(&member.name);
            }
        }
        let mut all = Vec::new();
        if !left.is_empty() {
            let names = left.iter().map(|member| member.name.as_str());
            all.push(words.members_left(&words.list(names)));
        }
        if !recreated.is_empty() {
            all.push(words.members_recreated(&words.list(recreated)));
        }
        for ((is_new, role), names) in changed {
            let (names, role) = (words.list(names), words.role(role));
            all.push(if is_new {
                words.members_joined(&names, &role)
            } else {
                words.members_became(&names, &role)
            });
        }
        if before.voters() != after.voters() {
            all.push(words.voters(after.voters(), before.voters()));
        }
        all
    }
}
