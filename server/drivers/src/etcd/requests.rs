//! The methods of etcd's gRPC API that Quorate calls, and their requests. No I/O.
//!
//! The field numbers are those of the package `etcdserverpb`. The messages are written without a
//! generator, so that the build does not need protoc. No method that writes or deletes keys is defined.

use prost::Message;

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
pub(super) const COMPACT: &str = "/etcdserverpb.KV/Compact";
pub(super) const LEASE_GRANT: &str = "/etcdserverpb.Lease/LeaseGrant";
pub(super) const LEASE_REVOKE: &str = "/etcdserverpb.Lease/LeaseRevoke";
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
