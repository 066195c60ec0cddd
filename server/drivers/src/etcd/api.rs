//! Calls to etcd's gRPC API. Each has a deadline that etcd also knows, because without one it never
//! answers some calls.
//!
//! The field numbers are those of the package `etcdserverpb`. The messages are written without a
//! generator, so that the build does not need protoc. Only `lock` writes or deletes a key.

use std::time::Duration;

use bytes::Bytes;
use prost::Message;
use quorate_limits::RESPONSE_BYTES;
use quorate_model::{Answer, ResponseStatus, Secret};
use tonic::Code;
use url::Url;

use super::etcd_error::EtcdError;
use crate::http::{
    Connections, Http2, NodeIdentity, RequestError, RequestKind,
    grpc::{GrpcCall, GrpcFailure},
};

/// Why a call returned no data.
#[derive(Clone, Debug)]
pub(super) enum ApiError {
    /// No complete response, or one of another form.
    Http(RequestError),
    /// An error that etcd reported.
    Failed(EtcdError),
    /// The address is that of the peer port, which is only for traffic between members.
    PeerPort(u16),
    /// The port serves only the pages of HTTP.
    HttpPort,
    GrpcProxy,
}

impl From<RequestError> for ApiError {
    fn from(why: RequestError) -> Self {
        Self::Http(why)
    }
}

impl From<GrpcFailure> for ApiError {
    fn from(failure: GrpcFailure) -> Self {
        match failure {
            GrpcFailure::Http(why) => Self::Http(why),
            GrpcFailure::Service { code, text } => Self::Failed(EtcdError { code, text }),
        }
    }
}

impl ApiError {
    /// Whether the request lacked a valid token.
    pub fn needs_token(&self) -> bool {
        matches!(self, Self::Failed(error) if error.asks_for_sign_in() || error.refuses_token())
    }

    /// What the node has shown, if that was not enough to get the credential.
    pub fn withheld(&self) -> Option<&NodeIdentity> {
        match self {
            Self::Http(RequestError::Withheld(identity)) => Some(identity),
            _ => None,
        }
    }

    pub fn is_timeout(&self) -> bool {
        self.response_status() == Some(ResponseStatus::Timeout)
    }

    /// How the member responds; `None` if it is not a member's API.
    pub fn response_status(&self) -> Option<ResponseStatus> {
        match self {
            Self::Http(why) => why.response_status(),
            Self::PeerPort(_) | Self::HttpPort | Self::GrpcProxy => None,
            Self::Failed(_) => Some(match self.answer() {
                Answer::Denied(_) => ResponseStatus::Unauthorized,
                Answer::Silent(_) => ResponseStatus::Timeout,
                _ => ResponseStatus::NotServing,
            }),
        }
    }

    /// The answer shown in an observation.
    pub fn answer(&self) -> Answer {
        match self {
            Self::Http(why) => why.answer(),
            Self::PeerPort(_) | Self::HttpPort | Self::GrpcProxy => {
                Answer::InvalidResponse(self.to_string())
            }
            Self::Failed(error) if error.asks_for_sign_in() => {
                Answer::Denied("it requires a user name and password".to_owned())
            }
            Self::Failed(error)
                if error.refuses_token() || error.text.contains("permission denied") =>
            {
                Answer::Denied(error.to_string())
            }
            Self::Failed(error) if error.code == Code::DeadlineExceeded => {
                Answer::Silent(error.to_string())
            }
            Self::Failed(error) => Answer::InvalidResponse(format!("it reports: {error}")),
        }
    }
}

impl std::fmt::Display for ApiError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Http(why) => why.fmt(f),
            Self::Failed(error) => error.fmt(f),
            Self::HttpPort => f.write_str(
                "it serves the HTTP pages of etcd, but not its gRPC API; use an address from listen-client-urls",
            ),
            Self::GrpcProxy => f.write_str(
                "it is a gRPC proxy, which hides the members; use the client address of a member",
            ),
            Self::PeerPort(port) => write!(
                f,
                "{port} is the peer port; use the client port, usually 2379"
            ),
        }
    }
}

/// A call to the method `path`, with `wait` as its timeout and as etcd's deadline.
pub(super) fn call<'a>(
    origin: &'a Url,
    path: &'static str,
    message: Vec<u8>,
    token: Option<&'a Secret>,
    wait: Duration,
) -> GrpcCall<'a> {
    GrpcCall {
        origin,
        path,
        message,
        credential: token.map(|token| ("token", token)),
        deadline: Some(wait),
        wait,
        most_bytes: RESPONSE_BYTES.most_usize(),
    }
}

/// The gRPC connections to one cluster.
pub(super) struct Api {
    http2: Http2,
}

/// Closes the connection to an address when dropped. Behind a load balancer, a connection to a frozen
/// member stays intact, and only a new one leads to another member.
struct CloseOnDrop<'a> {
    api: &'a Api,
    url: Option<&'a Url>,
}

impl Drop for CloseOnDrop<'_> {
    fn drop(&mut self) {
        if let Some(url) = self.url {
            self.api.http2.reads.close(url);
        }
    }
}

impl Api {
    pub const fn new(http2: Http2) -> Self {
        Self { http2 }
    }

    /// Each call gets a new connection: if connecting fails, a change was certainly not sent.
    pub const fn new_connections(&self) -> &Connections {
        &self.http2.changes
    }

    pub fn for_identities(&self) -> Connections {
        self.http2.reads.for_identities()
    }

    /// Sends a call with the password. It gets a new connection, so the member shows again who it is.
    pub async fn sign_in(&self, call: GrpcCall<'_>) -> Result<Bytes, ApiError> {
        Ok(call
            .send(&self.http2.reads.separate().with_credential())
            .await?)
    }

    /// Sends a call that changes nothing. After one without a response, the next gets a new connection.
    pub async fn read(&self, call: GrpcCall<'_>) -> Result<Bytes, ApiError> {
        let kind = match call.path {
            STATUS => RequestKind::Pulse,
            _ => RequestKind::Details,
        };
        let connection = self.http2.reads.counted_as(kind);
        let mut close = CloseOnDrop {
            api: self,
            url: Some(call.origin),
        };
        let response = call.send(&connection).await;
        if !matches!(response, Err(GrpcFailure::Http(_))) {
            close.url.take();
        }
        Ok(response?)
    }

    /// A read on a connection of its own, so that its failure does not close that of the polls.
    pub async fn read_separately(&self, call: GrpcCall<'_>) -> Result<Bytes, ApiError> {
        Ok(call.send(&self.http2.reads.separate()).await?)
    }
}

pub(super) const STATUS: &str = "/etcdserverpb.Maintenance/Status";
pub(super) const ALARM: &str = "/etcdserverpb.Maintenance/Alarm";
pub(super) const DEFRAGMENT: &str = "/etcdserverpb.Maintenance/Defragment";
pub(super) const HASH_KV: &str = "/etcdserverpb.Maintenance/HashKV";
pub(super) const MOVE_LEADER: &str = "/etcdserverpb.Maintenance/MoveLeader";
pub(super) const SNAPSHOT: &str = "/etcdserverpb.Maintenance/Snapshot";
pub(super) const MEMBER_LIST: &str = "/etcdserverpb.Cluster/MemberList";
pub(super) const MEMBER_ADD: &str = "/etcdserverpb.Cluster/MemberAdd";
pub(super) const MEMBER_PROMOTE: &str = "/etcdserverpb.Cluster/MemberPromote";
pub(super) const MEMBER_REMOVE: &str = "/etcdserverpb.Cluster/MemberRemove";
pub(super) const RANGE: &str = "/etcdserverpb.KV/Range";
pub(super) const TXN: &str = "/etcdserverpb.KV/Txn";
pub(super) const COMPACT: &str = "/etcdserverpb.KV/Compact";
pub(super) const LEASE_GRANT: &str = "/etcdserverpb.Lease/LeaseGrant";
pub(super) const LEASE_REVOKE: &str = "/etcdserverpb.Lease/LeaseRevoke";
pub(super) const WATCH: &str = "/etcdserverpb.Watch/Watch";
pub(super) const AUTHENTICATE: &str = "/etcdserverpb.Auth/Authenticate";
pub(super) const USER_GET: &str = "/etcdserverpb.Auth/UserGet";

/// For [`MEMBER_PROMOTE`], [`MEMBER_REMOVE`] and [`MOVE_LEADER`].
#[derive(Clone, PartialEq, Message)]
pub(super) struct MemberRequest {
    #[prost(uint64, tag = "1")]
    pub id: u64,
}

/// The revision for [`HASH_KV`], the seconds for [`LEASE_GRANT`], or the ID for [`LEASE_REVOKE`].
#[derive(Clone, PartialEq, Message)]
pub(super) struct NumberRequest {
    #[prost(uint64, tag = "1")]
    pub number: u64,
}

/// The response to [`LEASE_GRANT`].
#[derive(Clone, PartialEq, Message)]
pub(super) struct Lease {
    #[prost(uint64, tag = "2")]
    pub id: u64,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct MemberAddRequest {
    #[prost(string, repeated, tag = "1")]
    pub peer_urls: Vec<String>,
    #[prost(bool, tag = "2")]
    pub is_learner: bool,
}

/// The action of an [`AlarmRequest`] that clears an alarm.
pub(super) const DEACTIVATE: i32 = 2;

/// Without any field, it lists the alarms.
#[derive(Clone, PartialEq, Message)]
pub(super) struct AlarmRequest {
    #[prost(int32, tag = "1")]
    pub action: i32,
    /// 0 for an alarm that names no member.
    #[prost(uint64, tag = "2")]
    pub member_id: u64,
    #[prost(int32, tag = "3")]
    pub alarm: i32,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct CompactionRequest {
    #[prost(uint64, tag = "1")]
    pub revision: u64,
    /// The response waits until the data is deleted.
    #[prost(bool, tag = "2")]
    pub is_physical: bool,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct RangeRequest {
    #[prost(bytes = "vec", tag = "1")]
    pub key: Vec<u8>,
    /// The member answers without the leader.
    #[prost(bool, tag = "7")]
    pub is_serializable: bool,
    #[prost(bool, tag = "9")]
    pub is_count_only: bool,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct AuthenticateRequest {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(string, tag = "2")]
    pub password: String,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct UserRequest {
    #[prost(string, tag = "1")]
    pub name: String,
}
