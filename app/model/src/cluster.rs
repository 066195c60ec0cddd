//! What a cluster is: its members, their roles, and the membership they agreed on.

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use strum::IntoStaticStr;

macro_rules! text_id {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(transparent)]
        #[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
        pub struct $name(pub String);

        impl $name {
            #[must_use]
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl From<&str> for $name {
            fn from(text: &str) -> Self {
                Self(text.to_owned())
            }
        }

        impl From<String> for $name {
            fn from(text: String) -> Self {
                Self(text)
            }
        }
    };
}

text_id!(
    /// The configured name of a cluster.
    ClusterName
);
text_id!(
    /// A member's ID as its backend writes it.
    MemberId
);
text_id!(
    /// Identity of a membership: the backend's own compare-and-set token, or
    /// a hash of the members where there is none.
    Revision
);

/// A Raft term.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Term(pub u64);

impl std::fmt::Display for Term {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// Which system a cluster runs on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, IntoStaticStr)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum Kind {
    Agent,
    Openbao,
    Vault,
    Etcd,
    Openziti,
    Raftadmin,
    Simulated,
}

impl Kind {
    /// In the order in which messages list them.
    pub const ALL: [Self; 7] = [
        Self::Openbao,
        Self::Vault,
        Self::Etcd,
        Self::Openziti,
        Self::Agent,
        Self::Raftadmin,
        Self::Simulated,
    ];

    /// The name in the configuration and in REST.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// The display name.
    #[must_use]
    pub const fn title(self) -> &'static str {
        match self {
            Self::Agent => "Agent",
            Self::Openbao => "OpenBao",
            Self::Vault => "Vault",
            Self::Etcd => "etcd",
            Self::Openziti => "OpenZiti",
            Self::Raftadmin => "raftadmin",
            Self::Simulated => "Simulated",
        }
    }
}

/// A member's role in elections. Leading is not a role.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum Role {
    Voter,
    Learner,
    Witness,
}

impl Role {
    /// Voters and witnesses count towards the majority.
    #[must_use]
    pub const fn votes(self) -> bool {
        matches!(self, Self::Voter | Self::Witness)
    }
}

/// One line of a membership list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = MemberConfiguration))]
pub struct Member {
    pub id: MemberId,
    /// Display name; the ID where the backend has no name.
    pub name: String,
    /// Raft (peer) address.
    pub address: String,
    /// The address of its API or agent, if the cluster reports it or a configured pattern gives it.
    pub api_address: Option<String>,
    pub zone: Option<String>,
    pub role: Role,
    /// A role change that the backend has accepted and not yet applied.
    pub wanted_role: Option<Role>,
}

impl Member {
    /// Its name for people, never for commands.
    #[must_use]
    pub fn label(&self) -> &str {
        match &self.api_address {
            // The Raft address after a rebuild may be unknown.
            Some(address) if self.address.is_empty() => self.id.label(&self.name, address),
            _ => self.id.label(&self.name, &self.address),
        }
    }
}

impl MemberId {
    /// Whether `name` is only this ID, and generated: that of an etcd member until it starts, or a UUID.
    pub fn is_generated(&self, name: &str) -> bool {
        let is_random = name
            .bytes()
            .all(|byte| byte.is_ascii_hexdigit() || byte == b'-');
        name == self.as_str() && is_random && name.split('-').any(|part| part.len() >= 12)
    }

    /// The member's `name`, or the host or pod of its `address` if that name is only a generated ID.
    #[must_use]
    pub fn label<'a>(&self, name: &'a str, address: &'a str) -> &'a str {
        if self.is_generated(name) && !address.is_empty() {
            super::PeerAddress::place_of(address)
        } else {
            name
        }
    }
}

/// The membership of one cluster (or group) as one node reports it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    pub members: Vec<Member>,
    /// The voter sets that must each reach a majority: normally one, two during a joint change.
    pub configs: Vec<Vec<MemberId>>,
    pub revision: Revision,
}

impl Membership {
    /// A simple (not joint) membership, with [`Membership::hash`] as its revision.
    #[must_use]
    pub fn simple(mut members: Vec<Member>) -> Self {
        members.sort_by(|a, b| a.id.cmp(&b.id));
        let voters = members
            .iter()
            .filter(|m| m.role.votes())
            .map(|m| m.id.clone())
            .collect();
        let revision = Self::hash(&members);
        Self {
            members,
            configs: vec![voters],
            revision,
        }
    }

    /// SHA-256 over the sorted (ID, address, role) lines, as 16 hex digits. The leader and pending
    /// role changes are not included.
    #[must_use]
    pub fn hash(members: &[Member]) -> Revision {
        let mut lines: Vec<String> = members
            .iter()
            .map(|m| format!("{}\t{}\t{:?}\n", m.id, m.address, m.role))
            .collect();
        lines.sort();
        let digest = Sha256::digest(lines.concat().as_bytes());
        let start = digest.iter().take(8);
        let number = start.fold(0, |number, byte| number << 8 | u64::from(*byte));
        Revision(format!("{number:016x}"))
    }

    #[must_use]
    pub fn member(&self, id: &MemberId) -> Option<&Member> {
        self.members.iter().find(|member| member.id == *id)
    }

    /// All members that vote in at least one configuration.
    pub fn voters(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|member| member.role.votes())
    }
}

pub const DAY_MS: u64 = 24 * 3_600_000;

/// Limits above which a value becomes an issue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Thresholds {
    /// Lag, in entries, from which a member counts as catching up.
    pub lag_warn: u64,
    /// Lag, in entries, up to which a learner may be promoted.
    pub lag_promote: u64,
    /// Time without an answer that becomes an issue, in milliseconds.
    pub silent_after_ms: u64,
    /// Time without an answer from which a voter counts as lost, not as restarting, in milliseconds.
    pub lost_after_ms: u64,
    /// Remaining lifetime of a TLS certificate that becomes an issue, in milliseconds.
    pub certificate_warn_ms: u64,
    /// Size of a store that becomes an issue, in percent of its quota.
    pub store_warn_percent: u64,
    /// Difference between clocks that becomes an issue, in milliseconds.
    pub clock_warn_ms: u64,
    /// Changes of the leader within five minutes that become an issue.
    pub leader_changes_warn: u64,
    /// How long members may run different versions, as during an upgrade, in milliseconds.
    pub versions_warn_ms: u64,
    /// How long a change waits for a step that people take, such as unsealing, in milliseconds.
    pub manual_step_timeout_ms: u64,
    /// How many voters may be in maintenance at once. The voters of one zone or host count as one.
    pub voters_in_maintenance: u64,
}

impl Default for Thresholds {
    fn default() -> Self {
        Self {
            lag_warn: 1_000,
            lag_promote: 100,
            silent_after_ms: 5_000,
            lost_after_ms: 60_000,
            certificate_warn_ms: 30 * DAY_MS,
            store_warn_percent: 80,
            clock_warn_ms: 5_000,
            leader_changes_warn: 5,
            versions_warn_ms: DAY_MS,
            manual_step_timeout_ms: 3_600_000,
            voters_in_maintenance: 1,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn member_without_name_is_shown_by_host() {
        let id = MemberId::from("92eb067c17223c8f");
        assert_eq!(id.label(id.as_str(), "http://10.0.0.4:2380"), "10.0.0.4");
    }

    #[test]
    fn kind_names_match_serialized_kinds() {
        for kind in Kind::ALL {
            let name = serde_json::Value::from(kind.as_str());
            assert_eq!(serde_json::to_value(kind).ok(), Some(name));
        }
    }
}
