//! A cluster's recorded state before and after a change, and the difference in a few lines.

use std::collections::BTreeMap;

use serde_json::Value;

/// Maximum number of lines in a difference.
const MAX_LINES: usize = 12;

/// The state of a cluster at one time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecordedState {
    /// Members by ID.
    members: BTreeMap<String, RecordedMember>,
    leader: Option<String>,
    tolerates: Option<i64>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct RecordedMember {
    /// Empty if the member has none.
    name: String,
    role: String,
}

/// One line of a difference: subject, before, after. `None` means absent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StateChange {
    pub field: StateField,
    pub before: Option<String>,
    pub after: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StateField {
    /// A member, by its name.
    Member(String),
    Voters,
    Leader,
    Tolerates,
    /// This many further members changed.
    More(usize),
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
            let role = text(member, "role")?;
            let name = text(member, "name").unwrap_or_default();
            Some((text(member, "id")?, RecordedMember { name, role }))
        };
        let members: BTreeMap<String, RecordedMember> = members.iter().filter_map(member).collect();
        (!members.is_empty()).then(|| Self {
            members,
            leader: text(state, "leader"),
            tolerates: state.pointer("/quorum/tolerates").and_then(Value::as_i64),
        })
    }

    /// The name of a member, with its ID if others have the same name. Without a name: the ID.
    pub fn name_of(&self, id: &str) -> String {
        let name = self.members.get(id).map(|member| member.name.as_str());
        let Some(name) = name.filter(|name| !name.is_empty()) else {
            return id.to_owned();
        };
        let same = self.members.values().filter(|member| member.name == name);
        match same.count() {
            1 => name.to_owned(),
            _ => format!("{name} ({id})"),
        }
    }

    fn role_of(&self, id: &str) -> Option<String> {
        self.members.get(id).map(|member| member.role.clone())
    }

    fn voters(&self) -> usize {
        let roles = self.members.values().map(|member| member.role.as_str());
        roles.filter(|role| *role == "voter").count()
    }

    /// The differences in `after`.
    pub fn difference(&self, after: &Self) -> Vec<StateChange> {
        let mut changes = Vec::new();
        let both = self.members.keys().chain(after.members.keys());
        let all: std::collections::BTreeSet<&String> = both.collect();
        let mut more = 0;
        for id in all {
            let (old, new) = (self.role_of(id), after.role_of(id));
            if old == new {
                continue;
            }
            if changes.len() == MAX_LINES {
                more += 1;
                continue;
            }
            let newest = if new.is_some() { after } else { self };
            changes.push(StateChange {
                field: StateField::Member(newest.name_of(id)),
                before: old,
                after: new,
            });
        }
        if more > 0 {
            changes.push(StateChange {
                field: StateField::More(more),
                before: None,
                after: None,
            });
        }
        let mut compare = |field: StateField, before: Option<String>, after: Option<String>| {
            if before != after {
                changes.push(StateChange {
                    field,
                    before,
                    after,
                });
            }
        };
        let number = |value: usize| Some(value.to_string());
        compare(
            StateField::Voters,
            number(self.voters()),
            number(after.voters()),
        );
        let leader = |state: &Self| state.leader.as_deref().map(|id| state.name_of(id));
        compare(StateField::Leader, leader(self), leader(after));
        compare(
            StateField::Tolerates,
            self.tolerates.map(|count| count.to_string()),
            after.tolerates.map(|count| count.to_string()),
        );
        changes
    }
}
