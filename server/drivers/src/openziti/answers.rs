//! Responses of a controller, as far as Quorate reads them. No I/O.

use std::collections::{BTreeMap, BTreeSet};

use quorate_model::{Member, MemberId, Membership, Role};
use serde::Deserialize;
use serde_json::Value;
use url::Url;

use crate::common::wire_text::{SENTENCE, bounded_list, identifier, one_line, optional_identifier};

/// The envelope of most responses. Its other fields are ignored.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct DataEnvelope<T> {
    pub data: T,
}

/// An entry of `cluster/list-members`: what the responding controller knows about one controller,
/// which may be a member or only connected.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct MemberRow {
    #[serde(deserialize_with = "identifier")]
    pub id: String,
    /// Its control address, `tls:host:port`. Never its API address.
    #[serde(deserialize_with = "identifier")]
    pub address: String,
    pub voter: bool,
    /// Whether the responding controller considers it the leader.
    pub leader: bool,
    #[serde(default, deserialize_with = "identifier")]
    pub version: String,
    /// Whether the responding controller has a channel to it.
    pub connected: bool,
    /// A property of the responding controller, the same in each entry.
    pub read_only: bool,
    #[serde(default)]
    pub preferred_leader: bool,
}

/// `cluster/list-members`
#[derive(Clone, Debug, Deserialize)]
pub(super) struct MemberRows(#[serde(deserialize_with = "bounded_list")] pub Vec<MemberRow>);

/// The same entry in the format of the inspection `connected-peers`.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Peer {
    #[serde(deserialize_with = "identifier")]
    id: String,
    #[serde(deserialize_with = "identifier")]
    addr: String,
    is_voter: bool,
    is_leader: bool,
    #[serde(default, deserialize_with = "identifier")]
    version: String,
    is_connected: bool,
    #[serde(default)]
    is_preferred_leader: bool,
}

impl From<Peer> for MemberRow {
    fn from(peer: Peer) -> Self {
        Self {
            id: peer.id,
            address: peer.addr,
            voter: peer.is_voter,
            leader: peer.is_leader,
            version: peer.version,
            connected: peer.is_connected,
            read_only: false,
            preferred_leader: peer.is_preferred_leader,
        }
    }
}

/// `inspections`. The status is always 200; controllers that did not answer in time are missing
/// from the values.
#[derive(Clone, Debug, Default, Deserialize)]
pub(super) struct Inspected {
    #[serde(default)]
    pub values: Option<Vec<InspectedValue>>,
    #[serde(default)]
    success: Option<bool>,
    /// Each begins with the ID of a controller and a colon.
    #[serde(default)]
    errors: Option<Vec<String>>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct InspectedValue {
    #[serde(deserialize_with = "identifier")]
    pub app_id: String,
    #[serde(deserialize_with = "identifier")]
    pub name: String,
    pub value: Value,
}

/// The inspection `data-model-index`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub(super) struct ModelIndex {
    pub index: u64,
    /// Indexes of different timelines cannot be compared.
    #[serde(default, deserialize_with = "optional_identifier")]
    pub timeline: Option<String>,
}

impl Inspected {
    /// The value `name` from the controller `app`.
    pub fn value(&self, app: &str, name: &str) -> Option<&Value> {
        let values = self.values.as_deref().unwrap_or_default();
        values
            .iter()
            .find(|value| value.app_id == app && value.name == name)
            .map(|value| &value.value)
    }

    /// The first error that begins with `prefix`.
    pub fn error(&self, prefix: &str) -> Option<String> {
        let mut errors = self.errors.iter().flatten();
        let error = errors.find(|error| error.starts_with(prefix))?;
        Some(format!(
            "an inspection failed: {}",
            one_line(error, SENTENCE)
        ))
    }

    /// Why the inspection failed, if it did.
    pub fn failure(&self) -> Option<String> {
        let without_reason = || "an inspection failed without a reason".to_owned();
        self.error("")
            .or_else(|| (self.success == Some(false)).then(without_reason))
    }

    pub fn index(&self, app: &str) -> Option<ModelIndex> {
        serde_json::from_value(self.value(app, "data-model-index")?.clone()).ok()
    }

    pub fn rows(&self, app: &str) -> Option<Vec<MemberRow>> {
        #[derive(Deserialize)]
        struct Peers(#[serde(deserialize_with = "bounded_list")] Vec<Peer>);
        let peers = self.value(app, "connected-peers")?.clone();
        let Peers(peers) = serde_json::from_value(peers).ok()?;
        Some(peers.into_iter().map(MemberRow::from).collect())
    }
}

/// An entry of the management API's `controllers`: the API addresses that a controller has
/// announced.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Announced {
    #[serde(deserialize_with = "identifier")]
    pub id: String,
    #[serde(default)]
    pub api_addresses: Option<BTreeMap<String, Option<Vec<ApiAddress>>>>,
}

#[derive(Clone, Debug, Deserialize)]
pub(super) struct ApiAddress {
    #[serde(default, deserialize_with = "optional_identifier")]
    pub url: Option<String>,
}

impl Announced {
    /// The origin of its fabric API, else of its management API. Only with TLS, because Quorate
    /// sends its credentials there.
    pub fn origin(&self) -> Option<Url> {
        let addresses = self.api_addresses.as_ref()?;
        ["fabric", "edge-management"].iter().find_map(|api| {
            let listed = addresses.get(*api)?.as_deref()?;
            listed
                .iter()
                .find_map(|address| https_origin(address.url.as_deref()?))
        })
    }
}

fn https_origin(text: &str) -> Option<Url> {
    let mut url = Url::parse(text).ok()?;
    let plain = url.scheme() == "https" && url.username().is_empty() && url.password().is_none();
    url.set_path("/");
    url.set_query(None);
    url.set_fragment(None);
    (plain && url.host().is_some()).then_some(url)
}

/// The management API's `version`, which requires no sign-in.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct VersionInfo {
    #[serde(deserialize_with = "identifier")]
    pub version: String,
    #[serde(default)]
    pub capabilities: Option<Vec<String>>,
}

/// `authenticate` of the management API.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct LegacySession {
    pub token: String,
    #[serde(default)]
    pub expiration_seconds: Option<u64>,
    #[serde(default)]
    pub auth_queries: Option<Vec<Value>>,
}

/// `database/data-integrity-results`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Integrity {
    pub in_progress: bool,
    /// Of the running check, else of the last one.
    #[serde(default, deserialize_with = "optional_identifier")]
    pub start_time: Option<String>,
    #[serde(default)]
    pub too_many_errors: bool,
    #[serde(default, deserialize_with = "optional_identifier")]
    pub error: Option<String>,
    #[serde(default)]
    pub results: Option<Vec<IntegrityResult>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub(super) struct IntegrityResult {
    pub description: String,
    pub fixed: bool,
}

/// The `error` of a response.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
pub(super) struct ErrorBody {
    #[serde(default)]
    pub code: String,
    #[serde(default)]
    message: String,
    #[serde(default)]
    cause: Option<Value>,
    #[serde(default, rename = "causeMessage")]
    cause_message: Option<String>,
}

impl ErrorBody {
    /// Parses the first JSON document of a body. A controller that cannot read its own
    /// configuration sends two.
    pub fn of(body: &[u8]) -> Option<Self> {
        #[derive(Deserialize)]
        struct Envelope {
            error: ErrorBody,
        }
        let mut documents = serde_json::Deserializer::from_slice(body).into_iter::<Envelope>();
        Some(documents.next()?.ok()?.error)
    }

    /// The error message on one line, from the innermost cause that has one.
    pub fn text(&self) -> String {
        let cause = self.cause.as_ref();
        let inner = cause.and_then(|cause| {
            let text = |key: &str| cause.get(key).and_then(Value::as_str);
            text("message")
                .or_else(|| text("reason"))
                .or_else(|| cause.as_str())
        });
        let reported = inner
            .filter(|text| !text.is_empty())
            .or(self.cause_message.as_deref())
            .filter(|text| !text.is_empty())
            .unwrap_or(&self.message);
        one_line(reported, SENTENCE)
    }
}

impl MemberRow {
    pub const fn role(&self) -> Role {
        if self.voter {
            Role::Voter
        } else {
            Role::Learner
        }
    }
}

/// The membership that these entries describe, still without API addresses. If a controller is
/// listed twice, only the first entry counts; otherwise it would have two votes.
pub(super) fn membership<'a>(rows: impl IntoIterator<Item = &'a MemberRow>) -> Membership {
    let member = |row: &MemberRow| Member {
        id: MemberId::from(row.id.as_str()),
        name: row.id.clone(),
        address: row.address.clone(),
        api_address: None,
        zone: None,
        role: row.role(),
        wanted_role: None,
    };
    let mut seen = BTreeSet::new();
    let once = rows.into_iter().filter(|row| seen.insert(row.id.as_str()));
    Membership::simple(once.map(member).collect())
}

/// The host of `tls:host:port`, with its brackets if it is IPv6.
pub(super) fn host_of(address: &str) -> Option<&str> {
    let rest = address.split_once(':').map_or(address, |(_, rest)| rest);
    let (host, port) = rest.rsplit_once(':')?;
    (!host.is_empty() && port.parse::<u16>().is_ok()).then_some(host)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn reads_first_of_two_json_documents() {
        let body =
            br#"{"error":{"code":"UNHANDLED","message":"no configuration"},"meta":{}}{"data":[]}"#;
        let problem = ErrorBody::of(body).unwrap();
        assert_eq!(
            (problem.code.as_str(), problem.text().as_str()),
            ("UNHANDLED", "no configuration")
        );
    }

    #[test]
    fn counts_duplicate_controller_once() {
        let line = r#"{"id":"c1","address":"tls:h:1","voter":true,"leader":true,"connected":true,"readOnly":false}"#;
        let rows: Vec<MemberRow> = serde_json::from_str(&format!("[{line},{line}]")).unwrap();
        let reported = membership(&rows);
        assert_eq!(
            (reported.members.len(), reported.configs),
            (1, vec![vec!["c1".into()]])
        );
    }

    #[test]
    fn reports_the_innermost_cause() {
        let body =
            br#"{"error":{"code":"INVALID_FIELD","message":"The field contains an invalid value",
            "cause":{"code":"UNHANDLED","message":"add peer failed:\n leadership lost"}}}"#;
        assert_eq!(
            ErrorBody::of(body).unwrap().text(),
            "add peer failed: leadership lost"
        );
    }

    #[test]
    fn ignores_missing_and_plain_http_api_addresses() {
        let origin = |text: &str| {
            let line = format!(r#"{{"id":"c1","apiAddresses":{text}}}"#);
            serde_json::from_str::<Announced>(&line).unwrap().origin()
        };
        assert_eq!(origin("null"), None);
        assert_eq!(origin(r#"{"fabric":[]}"#), None);
        assert_eq!(
            origin(r#"{"fabric":[{"url":"http://10.0.0.1:1280/fabric/v1"}]}"#),
            None
        );
        let good = origin(r#"{"fabric":[{"url":"https://10.0.0.1:1280/fabric/v1"}]}"#);
        assert_eq!(good.unwrap().as_str(), "https://10.0.0.1:1280/");
        let management = origin(
            r#"{"fabric":null,"edge-management":[{"url":"https://c1:1280/edge/management/v1"}]}"#,
        );
        assert_eq!(management.unwrap().as_str(), "https://c1:1280/");
    }

    #[test]
    fn parses_host_of_control_address() {
        assert_eq!(host_of("tls:ctrl1.example:6262"), Some("ctrl1.example"));
        assert_eq!(host_of("tls:[fd00::1]:6262"), Some("[fd00::1]"));
        assert_eq!(host_of("tls:6262"), None);
    }
}
