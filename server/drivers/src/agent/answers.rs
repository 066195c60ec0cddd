//! Responses of the agent protocol, as far as Quorate reads them. Unknown fields are ignored; a
//! field of the wrong type makes the whole response invalid.

use std::collections::{BTreeMap, BTreeSet};

use quorate_model::{
    Capability, Member, MemberId, Membership, Progress, Revision, Role, SelfReport, Term, Verb,
};
use serde::{Deserialize, Deserializer};

use crate::{
    common::wire_text::{
        ListEntry, bounded_list, bounded_map, identifier, identifiers, optional_identifier,
        optional_sentence, optional_zone, sentence, unique_members,
    },
    http::RequestError,
};

/// The supported protocol version.
pub(super) const PROTOCOL: u32 = 1;

/// `GET identity`
#[derive(Clone, Debug, Deserialize)]
pub(super) struct Identity {
    pub protocol: u32,
    #[serde(deserialize_with = "identifier")]
    pub implementation: String,
    #[serde(default, deserialize_with = "optional_identifier")]
    pub library_version: Option<String>,
    #[serde(default, deserialize_with = "optional_identifier")]
    pub program: Option<String>,
    #[serde(default, deserialize_with = "optional_identifier")]
    pub cluster_id: Option<String>,
    #[serde(deserialize_with = "identifier")]
    pub member: String,
    #[serde(default, deserialize_with = "optional_identifier")]
    pub instance: Option<String>,
    /// Its Raft address, in the form a membership uses.
    #[serde(default, deserialize_with = "optional_identifier")]
    pub raft_address: Option<String>,
    #[serde(default, deserialize_with = "identifiers")]
    pub rights: Vec<String>,
    #[serde(default, deserialize_with = "identifiers")]
    pub recovery_command: Vec<String>,
    #[serde(default, deserialize_with = "identifiers")]
    pub recoveries: Vec<String>,
    #[serde(default, deserialize_with = "bounded_list")]
    pub capabilities: Vec<AgentCapability>,
}

/// A capability as an agent reports it. Actions of later versions are ignored.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct AgentCapability {
    #[serde(deserialize_with = "identifier")]
    action: String,
    supported: bool,
    #[serde(default = "yes")]
    target: bool,
    #[serde(default)]
    download: bool,
    #[serde(default, deserialize_with = "optional_sentence")]
    note: Option<String>,
}

const fn yes() -> bool {
    true
}

impl Identity {
    pub fn capabilities(&self) -> Vec<Capability> {
        let known = |capability: &AgentCapability| {
            let action = Verb::ALL
                .into_iter()
                .find(|verb| verb.as_str() == capability.action)?;
            let AgentCapability {
                supported,
                target,
                download,
                note,
                ..
            } = capability.clone();
            Some(Capability {
                action,
                supported,
                note,
                target,
                adds_download: download,
            })
        };
        self.capabilities.iter().filter_map(known).collect()
    }
}

/// `GET groups/{group}`
#[derive(Clone, Debug, Deserialize)]
pub(super) struct View {
    #[serde(deserialize_with = "identifier")]
    pub member: String,
    #[serde(default, deserialize_with = "optional_identifier")]
    pub instance: Option<String>,
    #[serde(deserialize_with = "identifier")]
    pub state: String,
    pub term: Option<u64>,
    #[serde(default, deserialize_with = "optional_identifier")]
    pub leader: Option<String>,
    #[serde(default)]
    pub claims_leadership: bool,
    pub quorum_evidence_ms: Option<u64>,
    pub election_timeout_ms: Option<u64>,
    pub last_index: Option<u64>,
    pub commit_index: Option<u64>,
    pub applied_index: Option<u64>,
    pub voter: Option<bool>,
    pub membership: Configuration,
    #[serde(default, deserialize_with = "bounded_map")]
    pub progress: BTreeMap<String, FollowerProgress>,
    #[serde(default, deserialize_with = "bounded_list")]
    pub activity: Vec<Activity>,
    #[serde(default, deserialize_with = "optional_sentence")]
    pub fault: Option<String>,
    #[serde(default, deserialize_with = "optional_zone")]
    pub zone: Option<String>,
}

#[derive(Clone, Debug, Deserialize)]
pub(super) struct Configuration {
    #[serde(deserialize_with = "identifier")]
    pub revision: String,
    #[serde(deserialize_with = "unique_members")]
    pub members: Vec<MemberLine>,
    #[serde(default, deserialize_with = "voter_sets")]
    pub configs: Vec<Vec<String>>,
}

#[derive(Clone, Debug, Deserialize)]
pub(super) struct MemberLine {
    #[serde(deserialize_with = "identifier")]
    pub id: String,
    #[serde(default, deserialize_with = "optional_identifier")]
    pub name: Option<String>,
    #[serde(default, deserialize_with = "identifier")]
    pub address: String,
    #[serde(default, deserialize_with = "optional_identifier")]
    pub agent_address: Option<String>,
    pub role: Role,
}

#[derive(Clone, Debug, Deserialize)]
pub(super) struct FollowerProgress {
    pub matched_index: Option<u64>,
    pub last_contact_ms: Option<u64>,
}

/// The last sign of life of another member.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct Activity {
    #[serde(deserialize_with = "identifier")]
    pub member: String,
    #[serde(deserialize_with = "identifier")]
    pub state: String,
    pub last_active_ms: Option<u64>,
}

impl Configuration {
    /// Whether it has a revision and all IDs, and its voter sets have the same voters as its roles. A
    /// voter that is missing in a set would make the majority seem smaller.
    fn is_complete(&self) -> bool {
        let voters = self
            .members
            .iter()
            .filter(|member| member.role != Role::Learner);
        let by_role: BTreeSet<&String> = voters.map(|member| &member.id).collect();
        let in_sets: BTreeSet<&String> = self.configs.iter().flatten().collect();
        let has_ids = self.members.iter().all(|member| !member.id.is_empty());
        let has_revision = self.members.is_empty() || !self.revision.is_empty();
        has_revision && has_ids && (self.configs.is_empty() || in_sets == by_role)
    }
}

impl ListEntry for MemberLine {
    type Id<'a> = &'a str;

    fn entry_id(&self) -> &str {
        &self.id
    }
}

fn voter_sets<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Vec<String>>, D::Error> {
    #[derive(Deserialize)]
    struct Voter(#[serde(deserialize_with = "identifier")] String);
    impl ListEntry for Voter {
        type Id<'a> = &'a str;

        fn entry_id(&self) -> &str {
            &self.0
        }
    }
    #[derive(Deserialize)]
    struct Set(#[serde(deserialize_with = "unique_members")] Vec<Voter>);
    let sets: Vec<Set> = bounded_list(deserializer)?;
    let voters = |Set(voters): Set| voters.into_iter().map(|Voter(id)| id).collect();
    Ok(sets.into_iter().map(voters).collect())
}

impl View {
    /// The node runs but belongs to no cluster.
    pub fn is_outside_cluster(&self) -> bool {
        self.state == "outside"
    }

    /// # Errors
    /// If the state is unknown, or a value is missing without which the view would seem healthy.
    pub fn validate(&self) -> Result<(), RequestError> {
        let runs = match self.state.as_str() {
            "leader" | "follower" | "candidate" | "learner" | "witness" => true,
            "outside" | "stopped" => false,
            unknown => return Err(RequestError::UnknownState(unknown.to_owned())),
        };
        let has_evidence = self.quorum_evidence_ms.is_some() && self.election_timeout_ms.is_some();
        let flaw = if runs && self.term.is_none() {
            "`term` is missing"
        } else if self.claims_leadership && !has_evidence {
            "it claims leadership without `quorum_evidence_ms` and `election_timeout_ms`"
        } else if !self.membership.is_complete() {
            "its membership lacks the revision, an ID or a voter"
        } else {
            return Ok(());
        };
        Err(RequestError::Shape(flaw.to_owned()))
    }

    /// Why its Raft cannot continue. A node that has stopped has a fault even if it names none.
    fn stop_reason(&self) -> Option<String> {
        let has_stopped = self.fault.is_some() || self.state == "stopped";
        let reported = self.fault.clone().filter(|fault| !fault.is_empty());
        has_stopped.then(|| reported.unwrap_or_else(|| "its agent reports no reason".to_owned()))
    }

    /// The node claims leadership, has no fault, and a majority followed it within an election
    /// timeout.
    pub fn is_leader(&self) -> bool {
        let evidence = self.quorum_evidence_ms.zip(self.election_timeout_ms);
        let fresh = evidence.is_some_and(|(age, limit)| age < limit);
        self.claims_leadership && self.stop_reason().is_none() && fresh
    }

    /// It is a running voter without the index that shows whether voters store new entries.
    pub fn lacks_index(&self) -> bool {
        let lacks_commit_index = self.is_leader() && self.commit_index.is_none();
        let votes = matches!(self.state.as_str(), "leader" | "follower");
        votes && (self.last_index.is_none() || lacks_commit_index)
    }

    pub fn self_report(&self, identity: Option<&Identity>) -> SelfReport {
        SelfReport {
            claims_leadership: self.claims_leadership && self.stop_reason().is_none(),
            quorum_evidence_ms: self.quorum_evidence_ms,
            election_timeout_ms: self.election_timeout_ms,
            names_leader: self.leader.clone().map(MemberId),
            term: self.term.map(Term),
            last_index: self.last_index,
            commit_index: self.commit_index,
            applied_index: self.applied_index,
            voter_by_own_account: self.voter,
            revision: Some(Revision(self.membership.revision.clone())),
            instance: self.instance.clone(),
            fault: self.stop_reason(),
            version: identity.and_then(|identity| identity.program.clone()),
            raft_address: identity.and_then(|identity| identity.raft_address.clone()),
            recovery_command: identity
                .map(|identity| identity.recovery_command.clone())
                .unwrap_or_default(),
            ..SelfReport::default()
        }
    }

    /// The membership the node holds; `None` if it holds none.
    pub fn membership(&self) -> Option<Membership> {
        if self.membership.members.is_empty() {
            return None;
        }
        let member = |line: &MemberLine| Member {
            id: MemberId(line.id.clone()),
            name: line.name.clone().unwrap_or_else(|| line.id.clone()),
            address: line.address.clone(),
            api_address: line.agent_address.clone(),
            zone: None,
            role: line.role,
            wanted_role: None,
        };
        let members: Vec<Member> = self.membership.members.iter().map(member).collect();
        let reported = &self.membership.configs;
        let configs = reported
            .iter()
            .map(|set| set.iter().cloned().map(MemberId).collect())
            .collect();
        let simple = Membership::simple(members);
        Some(Membership {
            configs: if reported.is_empty() {
                simple.configs
            } else {
                configs
            },
            revision: Revision(self.membership.revision.clone()),
            members: simple.members,
        })
    }
}

/// `200` to `POST groups/{group}/changes`
#[derive(Clone, Debug, Deserialize)]
pub(super) struct ChangeReceipt {
    #[serde(deserialize_with = "sentence")]
    pub outcome: String,
    pub member: Option<String>,
    pub snapshot: Option<SnapshotMark>,
    pub note: Option<String>,
}

#[derive(Clone, Debug, Deserialize)]
pub(super) struct SnapshotMark {
    pub term: u64,
    pub index: u64,
}

/// The body of any other status.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct ErrorBody {
    #[serde(deserialize_with = "sentence")]
    pub code: String,
    #[serde(default, deserialize_with = "sentence")]
    pub detail: String,
    pub leader: Option<LeaderHint>,
}

/// Only the ID is read. The address comes from the address book, so that a response cannot redirect
/// a change elsewhere.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct LeaderHint {
    #[serde(deserialize_with = "identifier")]
    pub member: String,
}

/// A longer election timeout replaces this, because heartbeats are rarer then.
const LOST_AFTER_MS: u64 = 3_000;

impl View {
    pub fn progress(&self) -> BTreeMap<MemberId, Progress> {
        let limit = LOST_AFTER_MS.max(self.election_timeout_ms.unwrap_or_default());
        // Without the transport wrapper, the contact of every member is `null`.
        let observes_contact = self
            .progress
            .values()
            .any(|progress| progress.last_contact_ms.is_some());
        let mut all = BTreeMap::new();
        for (id, follower) in &self.progress {
            let contact = follower.last_contact_ms;
            let progress = Progress {
                last_index: follower.matched_index,
                last_contact_ms: contact,
                healthy: None,
                is_lost: contact.map_or(observes_contact, |age| age > limit),
            };
            all.insert(MemberId(id.clone()), progress);
        }
        for line in &self.activity {
            if line.state == "silent" && line.last_active_ms.is_none_or(|age| age > limit) {
                let id = MemberId(line.member.clone());
                all.entry(id).or_default().is_lost = true;
            }
        }
        all
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use serde_json::{Value, json};

    use super::*;

    fn lost(progress: &Value, activity: &Value) -> Vec<String> {
        let view = json!({
            "member": "a", "state": "leader", "election_timeout_ms": 2_000,
            "membership": {"revision": "1", "members": []},
            "progress": progress, "activity": activity,
        });
        let view: View = serde_json::from_str(&view.to_string()).unwrap();
        let lost = view
            .progress()
            .into_iter()
            .filter(|(_, progress)| progress.is_lost);
        lost.map(|(id, _)| id.0).collect()
    }

    #[test]
    fn old_or_missing_contact_is_lost() {
        let progress = json!({
            "b": {"last_contact_ms": 40},
            "c": {"last_contact_ms": 3_001},
            "d": {"last_contact_ms": null},
        });
        assert_eq!(lost(&progress, &json!([])), ["c", "d"]);
    }

    #[test]
    fn nobody_is_lost_without_observed_contact() {
        let progress = json!({"b": {"last_contact_ms": null}, "c": {"last_contact_ms": null}});
        assert!(lost(&progress, &json!([])).is_empty());
    }

    #[test]
    fn long_silent_activity_is_lost() {
        let activity = json!([
            {"member": "b", "state": "silent", "last_active_ms": 900},
            {"member": "c", "state": "silent", "last_active_ms": 9_000},
            {"member": "d", "state": "silent", "last_active_ms": null},
            {"member": "e", "state": "unknown", "last_active_ms": null},
        ]);
        assert_eq!(lost(&json!({}), &activity), ["c", "d"]);
    }
}
