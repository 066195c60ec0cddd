//! How the API of a member responds to Quorate. This says nothing about its place in the cluster: a
//! member that refuses Quorate's credential may still replicate.

use serde::{Deserialize, Serialize};

use crate::Timestamp;

/// The field `response` of a member in REST.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ResponseStatus {
    Ok,
    /// No connection: refused, unreachable, or an unknown host name.
    Refused,
    Timeout,
    /// No TLS connection: an untrusted or expired certificate, or only one side uses TLS.
    Tls,
    /// It accepts no request with Quorate's credential, or the credential lacks a permission.
    Unauthorized,
    /// The credential was valid before and has expired, is used up or was revoked.
    CredentialEnded,
    /// It runs and rejects all requests, for example because it cannot write its audit log.
    NotServing,
    /// It, or a proxy in front of it, rejects requests because Quorate sends too many.
    RateLimited,
    Sealed,
    /// It forwards requests to the leader, so only its own status is known.
    Forwards,
    /// Another node responds at its address, for example behind a load balancer.
    OtherNode,
}

/// What is known from the responses of a node, whatever their content.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResponseDetails {
    /// `None` if it was not polled, or if something else than a member's API responds.
    pub status: Option<ResponseStatus>,
    /// Why it serves no requests although it reports its own status. Ends a sentence, without its
    /// full stop.
    pub restriction: Option<String>,
    /// The end of its TLS certificate.
    pub certificate_expires: Option<Timestamp>,
    /// The end of the TLS certificate at its Raft address.
    pub peer_certificate_expires: Option<Timestamp>,
    /// A rate limit has rejected requests recently. Stays set while the next quota is being used up.
    #[serde(default)]
    pub was_rate_limited: bool,
    /// Its clock minus Quorate's, in milliseconds, accurate to about a second.
    pub clock_offset_ms: Option<i64>,
    /// `None` unless it is sealed and has reported what it waits for.
    pub unseal: Option<Unseal>,
    /// The version of a sealed node, which has no other report.
    pub sealed_version: Option<String>,
    pub blockage: Option<Blockage>,
}

/// Why requests wait at a node whose Raft runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Blockage {
    Defragmentation,
    Unknown,
}

/// What a sealed node waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Unseal {
    Keys(UnsealProgress),
    /// Its seal was changed, and it needs the keys of the former one.
    Migration,
    /// It gets its key from a service or a file, so keys from people do not help.
    Automatic,
}

/// How many keys a sealed node has received.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnsealProgress {
    pub entered: u32,
    pub needed: u32,
}

impl ResponseDetails {
    #[must_use]
    pub fn new(status: ResponseStatus) -> Self {
        Self {
            status: Some(status),
            ..Self::default()
        }
    }
}
