//! Responses of OpenBao, as far as Quorate reads them. No I/O.

use std::collections::BTreeMap;

use quorate_model::{Kind, Member, MemberId, Membership, Role, Timestamp, Unseal, UnsealProgress};
use serde::{Deserialize, Deserializer, Serialize, de::Error};
use serde_json::Value;

use crate::common::wire_text::{
    ListEntry, SENTENCE, bounded_list, bounded_map, identifier, one_line, optional_identifier,
    optional_zone, unique_members,
};

/// A listener that redacts a value leaves its field blank.
fn unless_blank<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    Ok(optional_identifier(deserializer)?.filter(|text| !text.trim().is_empty()))
}

fn never_blank<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    unless_blank(deserializer)?.ok_or_else(|| D::Error::custom("an ID or address is blank"))
}

/// The envelope of responses from logical endpoints.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct DataEnvelope<T> {
    pub data: T,
}

/// `sys/leader`
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SysLeader {
    /// Required, because all other fields are omitted when they are empty.
    pub ha_enabled: bool,
    #[serde(default)]
    pub is_self: bool,
    #[serde(default, deserialize_with = "optional_identifier")]
    pub active_time: Option<String>,
    #[serde(default, deserialize_with = "identifier")]
    pub leader_address: String,
    #[serde(default, deserialize_with = "identifier")]
    pub leader_cluster_address: String,
    /// Despite its name, this is the node's last log index.
    pub raft_committed_index: Option<u64>,
    pub raft_applied_index: Option<u64>,
}

/// `sys/health`
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Health {
    pub initialized: bool,
    pub sealed: bool,
    #[serde(default, deserialize_with = "unless_blank")]
    pub version: Option<String>,
    #[serde(default, deserialize_with = "unless_blank")]
    pub cluster_id: Option<String>,
    /// Only Vault reports this.
    pub enterprise: Option<bool>,
}

impl Health {
    /// OpenBao began with version 2. Vault had the field `enterprise` before its own version 2.
    pub fn product(&self) -> Option<Kind> {
        let is_vault = self.enterprise.is_some() || self.version.as_ref()?.starts_with("1.");
        Some(if is_vault { Kind::Vault } else { Kind::Openbao })
    }
}

const UNNAMED_SEAL: &str = "automatic";

/// `sys/seal-status`
#[derive(Clone, Debug, Deserialize)]
pub(super) struct SealStatus {
    #[serde(rename = "type")]
    reported_type: String,
    pub initialized: bool,
    pub storage_type: Option<String>,
    /// Only while it is unsealed.
    pub cluster_id: Option<String>,
    #[serde(default, deserialize_with = "unless_blank")]
    pub version: Option<String>,
    /// The number of keys that unseal it.
    #[serde(rename = "t")]
    pub threshold: Option<u32>,
    pub progress: Option<u32>,
    #[serde(default)]
    pub migration: bool,
    /// With an automatic seal, Vault up to 1.15.2 and OpenBao up to 2.3 report the type of the recovery keys, `shamir`.
    #[serde(default, rename = "recovery_seal")]
    has_recovery_keys: bool,
}

impl SealStatus {
    /// The type of the seal; [`UNNAMED_SEAL`] for an automatic one whose type the node hides.
    pub fn seal_type(&self) -> &str {
        match self.reported_type.as_str() {
            "shamir" if self.has_recovery_keys => UNNAMED_SEAL,
            reported => reported,
        }
    }

    pub fn is_automatic(&self) -> bool {
        !["shamir", ""].contains(&self.seal_type())
    }

    /// Whether the types of both seals are known to differ.
    pub fn has_other_seal_than(&self, other: &Self) -> bool {
        let types = [self.seal_type(), other.seal_type()];
        self.is_automatic() != other.is_automatic()
            || (types[0] != types[1] && !types.contains(&UNNAMED_SEAL))
    }

    /// What the node waits for while it is sealed.
    pub fn unseal(&self) -> Option<Unseal> {
        if self.migration {
            return Some(Unseal::Migration);
        }
        if self.is_automatic() {
            return Some(Unseal::Automatic);
        }
        let needed = self.threshold.filter(|needed| *needed > 0)?;
        let entered = self.progress?;
        Some(Unseal::Keys(UnsealProgress { entered, needed }))
    }
}

/// `sys/storage/raft/configuration`
#[derive(Clone, Debug, Deserialize)]
pub(super) struct Configuration {
    pub config: Servers,
}

#[derive(Clone, Debug, Deserialize)]
pub(super) struct Servers {
    #[serde(deserialize_with = "unique_members")]
    pub servers: Vec<Server>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Server {
    #[serde(deserialize_with = "never_blank")]
    pub node_id: String,
    #[serde(deserialize_with = "never_blank")]
    pub address: String,
    #[serde(default)]
    pub leader: bool,
    pub voter: bool,
}

/// `sys/storage/raft/autopilot/state`
#[derive(Clone, Debug, Default, Deserialize)]
pub(super) struct Autopilot {
    pub healthy: bool,
    #[serde(default, deserialize_with = "identifier")]
    pub leader: String,
    #[serde(default, deserialize_with = "bounded_map")]
    pub servers: BTreeMap<String, AutopilotServer>,
}

/// `sys/storage/raft/autopilot/configuration`
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub(super) struct AutopilotSettings {
    #[serde(default)]
    pub cleanup_dead_servers: bool,
    #[serde(default, deserialize_with = "identifier")]
    pub dead_server_last_contact_threshold: String,
    #[serde(default)]
    pub min_quorum: u64,
}

#[derive(Clone, Debug, Default, Deserialize)]
pub(super) struct AutopilotServer {
    #[serde(default, deserialize_with = "identifier")]
    pub last_contact: String,
    #[serde(default)]
    pub last_term: u64,
    #[serde(default)]
    pub last_index: u64,
    #[serde(default)]
    pub healthy: bool,
    #[serde(default, deserialize_with = "identifier")]
    pub status: String,
    #[serde(default, deserialize_with = "identifier")]
    pub node_type: String,
    /// Only Vault Enterprise reports this.
    #[serde(default, deserialize_with = "optional_zone")]
    pub redundancy_zone: Option<String>,
    #[serde(default, deserialize_with = "unless_blank")]
    pub version: Option<String>,
}

/// `sys/ha-status`
#[derive(Clone, Debug, Default, Deserialize)]
pub(super) struct HaStatus {
    #[serde(deserialize_with = "bounded_list")]
    pub nodes: Vec<HaNode>,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub(super) struct HaNode {
    #[serde(default, deserialize_with = "identifier")]
    pub api_address: String,
    #[serde(default, deserialize_with = "identifier")]
    pub cluster_address: String,
}

/// `auth/token/lookup-self`
#[derive(Clone, Debug, Deserialize)]
pub(super) struct TokenInfo {
    /// In seconds since the epoch.
    pub creation_time: Option<i64>,
    pub expire_time: Option<String>,
    #[serde(default)]
    pub renewable: bool,
    #[serde(default)]
    pub ttl: u64,
    #[serde(default)]
    pub creation_ttl: u64,
    /// In seconds; 0 unless each renewal gives this time again, without a maximum.
    #[serde(default)]
    pub period: u64,
    #[serde(default)]
    pub explicit_max_ttl: u64,
    /// 0 without a limit, -1 if this request was the last one.
    #[serde(default)]
    pub num_uses: i64,
}

impl TokenInfo {
    /// By the server's clock.
    pub fn created_at(&self) -> Option<Timestamp> {
        Some(Timestamp::from_unix_ms(
            self.creation_time?.saturating_mul(1_000),
        ))
    }

    /// When the token expires, by Quorate's clock. The server's clock may differ, so `expire_time`
    /// itself is not used.
    pub fn expires_at(&self, now: Timestamp) -> Option<Timestamp> {
        self.expire_time.as_ref()?;
        Some(now.plus_ms(self.ttl.saturating_mul(1_000)))
    }

    /// How many more requests the token allows; `None` without a limit.
    pub fn uses_left(&self) -> Option<u64> {
        (self.num_uses != 0).then(|| u64::try_from(self.num_uses).unwrap_or(0))
    }
}

/// `…?help=1`
#[derive(Clone, Debug, Deserialize)]
pub(super) struct Help {
    #[serde(default)]
    pub openapi: Value,
}

impl Help {
    /// The name of the program.
    pub fn title(&self) -> Option<&str> {
        self.openapi.pointer("/info/title").and_then(Value::as_str)
    }
}

impl ListEntry for Server {
    type Id<'a> = &'a str;

    fn entry_id(&self) -> &str {
        &self.node_id
    }
}

impl Server {
    pub const fn role(&self) -> Role {
        if self.voter {
            Role::Voter
        } else {
            Role::Learner
        }
    }
}

impl AutopilotServer {
    /// The role that autopilot will give to this server, if it has not done so yet. It must differ
    /// from both `status` and `role`, because autopilot's data is up to two seconds old and either
    /// alone may be outdated.
    pub fn pending_role(&self, role: Role) -> Option<Role> {
        let wanted = match self.node_type.as_str() {
            "voter" => Role::Voter,
            "non-voter" => Role::Learner,
            _ => return None,
        };
        let current = match self.status.as_str() {
            "leader" | "voter" => Role::Voter,
            "non-voter" => Role::Learner,
            _ => return None,
        };
        (wanted != current && wanted != role).then_some(wanted)
    }
}

/// The membership that a node's configuration describes, still without API addresses and pending
/// role changes.
pub(super) fn membership(servers: &[Server]) -> Membership {
    let member = |server: &Server| Member {
        id: MemberId::from(server.node_id.as_str()),
        name: server.node_id.clone(),
        address: server.address.clone(),
        api_address: None,
        zone: None,
        role: server.role(),
        wanted_role: None,
    };
    Membership::simple(servers.iter().map(member).collect())
}

/// The address without its scheme, as the Raft configuration writes it: `127.0.0.1:9211`.
pub(super) fn raft_address(cluster_address: &str) -> &str {
    cluster_address
        .split_once("://")
        .map_or(cluster_address, |(_, rest)| rest)
}

/// The texts of an `{"errors":[…]}` response, on one line.
pub(super) fn errors(body: &[u8]) -> Option<String> {
    #[derive(Deserialize)]
    struct Errors {
        errors: Vec<String>,
    }
    let reported: Errors = serde_json::from_slice(body).ok()?;
    let text = reported.errors.join(" ");
    let line = one_line(&text, SENTENCE);
    let line = line.strip_prefix("1 error occurred: * ").unwrap_or(&line);
    Some(line.to_owned())
}

/// Milliseconds of a duration in Go's format: `0s`, `516.49595ms`, `1m28.299s`, `24h0m0s`.
pub(super) fn go_duration_ms(text: &str) -> Option<u64> {
    let mut rest = text;
    let mut nanoseconds: u128 = 0;
    while !rest.is_empty() {
        let end = rest.find(|letter: char| !letter.is_ascii_digit() && letter != '.')?;
        let (number, tail) = rest.split_at(end);
        let unit_end = tail
            .find(|letter: char| letter.is_ascii_digit())
            .unwrap_or(tail.len());
        let (unit, next) = tail.split_at(unit_end);
        let scale: u128 = match unit {
            "h" => 3_600_000_000_000,
            "m" => 60_000_000_000,
            "s" => 1_000_000_000,
            "ms" => 1_000_000,
            "us" | "µs" | "μs" => 1_000,
            "ns" => 1,
            _ => return None,
        };
        nanoseconds = nanoseconds.checked_add(scaled(number, scale)?)?;
        rest = next;
    }
    if text.is_empty() {
        return None;
    }
    u64::try_from(nanoseconds / 1_000_000).ok()
}

/// Multiplies a decimal number by a scale, rounded down. Without floats, which would lose
/// precision.
fn scaled(number: &str, scale: u128) -> Option<u128> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let fraction = &fraction[..fraction.len().min(18)];
    let whole: u128 = whole.parse().ok()?;
    let mut value = whole.checked_mul(scale)?;
    if !fraction.is_empty() {
        let digits = u32::try_from(fraction.len()).ok()?;
        value += fraction.parse::<u128>().ok()?.checked_mul(scale)? / 10_u128.pow(digits);
    }
    Some(value)
}

#[cfg(test)]
mod tests;
