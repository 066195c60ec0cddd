//! Interprets the status, headers and body of a reply to a read. No I/O.

use quorate_model::MemberId;
use serde::de::DeserializeOwned;

use super::answers::{Configuration, DataEnvelope, Health, Server, errors};
use crate::{
    common::wire_text::is_safe_identifier,
    http::{HttpError, Reply},
};

/// The header in which a node reports its ID, if its configuration enables that.
const NODE_ID: &str = "x-vault-raft-node-id";

/// The response to `sys/health`.
pub(super) struct HealthReply {
    pub id: Option<MemberId>,
    pub status: u16,
    pub health: Result<Health, HttpError>,
}

impl HealthReply {
    pub const fn missing(why: HttpError) -> Self {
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
    pub fn read(reply: &Reply) -> Result<Self, HttpError> {
        match read_data::<Configuration>(reply) {
            Ok(reported) => Ok(Self::Received {
                servers: reported.config.servers,
                by: node_id(reply),
            }),
            Err(HttpError::Redirected(at)) => Ok(Self::LeaderOnly { at: Some(at) }),
            Err(HttpError::Status { status: 500, text }) if text.contains("node not active") => {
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
pub(super) fn health_of(reply: &Reply) -> Result<Health, HttpError> {
    if let Some(problem @ (HttpError::Redirected(_) | HttpError::Denied { .. })) = reply.problem() {
        return Err(problem);
    }
    reply.json().or_else(|_| read_json(reply))
}

/// The body of a successful response. One with errors is not successful, whatever its status.
pub(super) fn read_json<T: DeserializeOwned>(reply: &Reply) -> Result<T, HttpError> {
    if let Some(problem) = reply.problem() {
        return Err(problem);
    }
    match errors(&reply.body).filter(|text| !text.is_empty()) {
        Some(text) => Err(HttpError::Status {
            status: reply.status,
            text,
        }),
        None => reply.json(),
    }
}

/// The `data` of a successful response from a logical endpoint.
pub(super) fn read_data<T: DeserializeOwned>(reply: &Reply) -> Result<T, HttpError> {
    Ok(read_json::<DataEnvelope<T>>(reply)?.data)
}
