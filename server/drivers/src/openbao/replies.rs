//! The conventions of the HTTP API: its URLs, and the meaning of a reply's status, headers and body. No I/O.

use http::header::HeaderName;
use quorate_model::MemberId;
use serde::de::DeserializeOwned;
use url::Url;

use super::answers::{Configuration, DataEnvelope, Health, Server, errors};
use crate::{
    common::wire_text::is_safe_identifier,
    http::{Reply, RequestError},
};

/// The header in which a node reports its ID, if its configuration enables that.
const NODE_ID: &str = "x-vault-raft-node-id";

/// The response to `sys/health`.
pub(super) struct HealthReply {
    pub id: Option<MemberId>,
    pub status: u16,
    pub health: Result<Health, RequestError>,
}

impl HealthReply {
    pub const fn missing(why: RequestError) -> Self {
        Self {
            id: None,
            status: 0,
            health: Err(why),
        }
    }
}

/// The response to the request for the Raft configuration.
pub(super) enum ConfigurationReply {
    Received {
        servers: Vec<Server>,
        /// The node that answered, by its header.
        by: Option<MemberId>,
    },
    /// Only the leader reports the configuration, and the standby did not forward the request.
    LeaderOnly {
        /// The API address of the leader; `None` if the standby knows none.
        at: Option<String>,
    },
}

impl ConfigurationReply {
    pub fn read(reply: &Reply) -> Result<Self, RequestError> {
        match read_data::<Configuration>(reply) {
            Ok(reported) => Ok(Self::Received {
                servers: reported.config.servers,
                by: node_id(reply),
            }),
            Err(RequestError::Redirected(at)) => Ok(Self::LeaderOnly { at: Some(at) }),
            Err(RequestError::Status { status: 500, text }) if text.contains("node not active") => {
                Ok(Self::LeaderOnly { at: None })
            }
            Err(why) => Err(why),
        }
    }
}

/// The ID of the node that answered, if its configuration enables the header.
pub(super) fn node_id(reply: &Reply) -> Option<MemberId> {
    let id = reply.header(NODE_ID);
    id.filter(|id| !id.is_empty() && is_safe_identifier(id))
        .map(MemberId::from)
}

/// The status of `sys/health` is a code for load balancers, so the body counts even with an error.
pub(super) fn health_of(reply: &Reply) -> Result<Health, RequestError> {
    if matches!(reply.status, 300..=399 | 401 | 403)
        && let Some(problem) = reply.problem()
    {
        return Err(problem);
    }
    reply.json().or_else(|_| read_json(reply))
}

/// The body of a successful response. One with errors is not successful, whatever its status.
pub(super) fn read_json<T: DeserializeOwned>(reply: &Reply) -> Result<T, RequestError> {
    if let Some(problem) = reply.problem() {
        return Err(problem);
    }
    match errors(&reply.body).filter(|text| !text.is_empty()) {
        Some(text) => Err(RequestError::Status {
            status: reply.status,
            text,
        }),
        None => reply.json(),
    }
}

/// The `data` of a successful response from a logical endpoint.
pub(super) fn read_data<T: DeserializeOwned>(reply: &Reply) -> Result<T, RequestError> {
    Ok(read_json::<DataEnvelope<T>>(reply)?.data)
}

/// The header for the token.
pub(super) const TOKEN: HeaderName = HeaderName::from_static("x-vault-token");

/// `{origin}/v1/{path}`
pub(super) fn api_url(origin: &Url, path: &str) -> Url {
    let mut url = origin.clone();
    let (path, query) = path
        .split_once('?')
        .map_or((path, None), |(path, query)| (path, Some(query)));
    url.set_path(&format!("/v1/{path}"));
    url.set_query(query);
    url
}

/// Parts of the errors of an election, a seal or an audit device. If they last, they have other issues.
const KNOWN_ERRORS: [&str; 8] = [
    "forward to the active node",
    "node not active",
    "is sealed",
    "internal error",
    "context canceled",
    "leadership lost",
    "not the leader",
    "standby mode",
];

/// Whether it is an error response without a known meaning. 404 means that a feature is absent.
pub(super) fn is_unexpected(why: &RequestError) -> bool {
    let RequestError::Status { status, text } = why else {
        return false;
    };
    !matches!(status, 404 | 429) && !KNOWN_ERRORS.iter().any(|known| text.contains(known))
}

/// The start of the message for a valid token without permission. All others concern the token.
const POLICY_DENIES: &str = "1 error occurred:";

/// Whether the server does not know the token, as opposed to a missing permission.
pub(super) fn is_invalid_token(why: &RequestError) -> bool {
    matches!(why, RequestError::Denied { text, .. } if !text.starts_with(POLICY_DENIES))
}

pub(super) const SNAPSHOT: &str = "sys/storage/raft/snapshot";
