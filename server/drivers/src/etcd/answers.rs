//! Responses of etcd's gRPC API, as far as Quorate reads them. No I/O.
//!
//! Protocol Buffers do not distinguish a missing field from zero, so a response is invalid if a field is
//! zero that never is on a running member. Member IDs in Quorate are hexadecimal, as in `etcdctl` and the
//! logs.

use std::collections::BTreeSet;

use prost::Message;
use quorate_limits::MEMBERS;
use quorate_model::{Member, MemberId, Membership, Role};

use crate::{
    common::wire_text::{SENTENCE, is_safe_identifier, one_line},
    http::{RequestError, grpc::decode},
};

/// The alarms that Quorate knows, and their numbers in requests.
const ALARMS: [(&str, i32); 2] = [("NOSPACE", 1), ("CORRUPT", 2)];
/// The error of a status that names no leader.
const NO_LEADER: &str = "etcdserver: no leader";

/// Part of most responses.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(super) struct Header {
    #[prost(uint64, tag = "1")]
    pub cluster_id: u64,
    #[prost(uint64, tag = "2")]
    pub member_id: u64,
    /// The number of the last change to the data.
    #[prost(uint64, tag = "3")]
    pub revision: u64,
    #[prost(uint64, tag = "4")]
    pub term: u64,
}

impl Header {
    /// The ID of the cluster, if it is reported.
    pub fn cluster(&self) -> Option<String> {
        let id = self.cluster_id;
        (id != 0).then(|| format!("{id:016x}"))
    }
}

#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct Status {
    #[prost(message, required, tag = "1")]
    pub header: Header,
    #[prost(string, tag = "2")]
    pub version: String,
    /// The size of the store on disk, in bytes.
    #[prost(uint64, tag = "3")]
    pub store_bytes: u64,
    /// 0 if the member knows no leader.
    #[prost(uint64, tag = "4")]
    pub leader: u64,
    /// etcd calls it `raftIndex`.
    #[prost(uint64, tag = "5")]
    pub commit_index: u64,
    #[prost(uint64, tag = "6")]
    pub term: u64,
    #[prost(uint64, tag = "7")]
    pub applied_index: u64,
    #[prost(string, repeated, tag = "8")]
    pub errors: Vec<String>,
    #[prost(uint64, tag = "9")]
    pub store_bytes_in_use: u64,
    #[prost(bool, tag = "10")]
    pub is_learner: bool,
    /// 0 before etcd 3.6, negative without a quota.
    #[prost(int64, tag = "12")]
    pub quota_bytes: i64,
    /// The version whose format the data has; empty before etcd 3.6.
    #[prost(string, tag = "11")]
    pub storage_version: String,
    #[prost(message, optional, tag = "13")]
    pub downgrade: Option<Downgrade>,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct Downgrade {
    #[prost(bool, tag = "1")]
    pub is_enabled: bool,
    #[prost(string, tag = "2")]
    pub version: String,
}

/// Any response, without its content.
#[derive(Clone, PartialEq, Message)]
pub(super) struct AnyResponse {
    #[prost(message, required, tag = "1")]
    pub header: Header,
}

#[derive(Clone, PartialEq, Message)]
struct MemberList {
    #[prost(message, repeated, tag = "2")]
    members: Vec<MemberEntry>,
}

/// A [`MemberList`] whose entries need no memory. A million empty ones fit into a response.
#[derive(Clone, PartialEq, Message)]
struct MemberCount {
    #[prost(message, repeated, tag = "2")]
    members: Vec<Skipped>,
}

#[derive(Clone, PartialEq, Message)]
struct Skipped {}

#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct MemberEntry {
    #[prost(uint64, tag = "1")]
    pub id: u64,
    /// Empty until the member has started for the first time.
    #[prost(string, tag = "2")]
    pub name: String,
    #[prost(string, repeated, tag = "3")]
    pub peer_urls: Vec<String>,
    #[prost(string, repeated, tag = "4")]
    pub client_urls: Vec<String>,
    #[prost(bool, tag = "5")]
    pub is_learner: bool,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct MemberAdded {
    #[prost(message, optional, tag = "2")]
    pub member: Option<MemberEntry>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Authenticated {
    #[prost(string, tag = "2")]
    pub token: String,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct User {
    #[prost(string, repeated, tag = "2")]
    pub roles: Vec<String>,
}

/// One message of a snapshot.
#[derive(Clone, PartialEq, Message)]
pub(super) struct SnapshotChunk {
    #[prost(bytes = "vec", tag = "3")]
    pub blob: Vec<u8>,
}

/// One alarm in a status.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Alarm {
    /// 0 if etcd cannot determine which member is the cause.
    pub member_id: u64,
    pub name: &'static str,
    pub number: i32,
}

impl Alarm {
    /// Parses `memberID:15441602875288709779 alarm:NOSPACE` and `alarm:CORRUPT`.
    fn parse(error: &str) -> Option<Self> {
        let (member_id, alarm): (u64, &str) = match error.split_once(' ') {
            Some((member, alarm)) => (member.strip_prefix("memberID:")?.parse().ok()?, alarm),
            None => (0, error),
        };
        let alarm = alarm.strip_prefix("alarm:")?;
        let (name, number) = ALARMS.into_iter().find(|(name, _)| *name == alarm)?;
        Some(Self {
            member_id,
            name,
            number,
        })
    }
}

impl Status {
    pub fn read(message: &[u8]) -> Result<Self, RequestError> {
        let mut status: Self = decode(message)?;
        let required = [
            (status.header.member_id != 0, "member ID"),
            (status.header.cluster_id != 0, "cluster ID"),
            (!status.version.trim().is_empty(), "version"),
            (status.term != 0, "term"),
            (status.commit_index != 0, "Raft index"),
        ];
        if let Some((_, name)) = required.iter().find(|(is_present, _)| !is_present) {
            return Err(RequestError::Shape(format!("the status has no {name}")));
        }
        if !is_safe_identifier(&status.version) || status.errors.len() > MEMBERS.most_usize() {
            return Err(unsafe_text());
        }
        for error in &mut status.errors {
            *error = one_line(error, SENTENCE);
        }
        Ok(status)
    }

    /// Whether the member claims to be the leader.
    pub const fn is_leader(&self) -> bool {
        self.leader != 0 && self.leader == self.header.member_id
    }

    /// The quota of the store in bytes, if the status has one.
    pub fn quota(&self) -> Option<u64> {
        u64::try_from(self.quota_bytes)
            .ok()
            .filter(|bytes| *bytes > 0)
    }

    pub fn alarms(&self) -> impl Iterator<Item = Alarm> {
        self.errors.iter().filter_map(|error| Alarm::parse(error))
    }

    /// The errors that are no known alarm, and that the other fields do not report too.
    pub fn other_errors(&self) -> impl Iterator<Item = &str> {
        let has_leader = self.leader != 0;
        let errors = self.errors.iter().map(String::as_str);
        errors
            .filter(move |error| {
                Alarm::parse(error).is_none() && (has_leader || *error != NO_LEADER)
            })
            .map(|error| {
                if error.is_empty() {
                    "(no message)"
                } else {
                    error
                }
            })
    }
}

/// Reads a member list. A shortened one would describe another cluster, and a member that is listed twice
/// would count twice.
pub(super) fn read_members(message: &[u8]) -> Result<Vec<MemberEntry>, RequestError> {
    let count = decode::<MemberCount>(message)?.members.len();
    if count > MEMBERS.most_usize() {
        MEMBERS.count_reached();
        let count = u64::try_from(count).unwrap_or(u64::MAX);
        return Err(RequestError::TooManyMembers(count));
    }
    let invalid = |why: &str| RequestError::Shape(why.to_owned());
    if count == 0 {
        return Err(invalid("its member list is empty"));
    }
    let members = decode::<MemberList>(message)?.members;
    let mut ids = BTreeSet::new();
    for entry in &members {
        let mut urls = entry.peer_urls.iter().chain(&entry.client_urls);
        let has_few_urls = entry.peer_urls.len() + entry.client_urls.len() <= MEMBERS.most_usize();
        if !(has_few_urls
            && is_safe_identifier(&entry.name)
            && urls.all(|url| is_safe_identifier(url)))
        {
            return Err(unsafe_text());
        }
        if entry.id == 0 || entry.peer_urls.iter().all(|url| url.trim().is_empty()) {
            return Err(invalid("a member has no ID or no peer address"));
        }
        if !ids.insert(entry.id) {
            return Err(invalid("a member is listed twice"));
        }
    }
    Ok(members)
}

/// A gRPC proxy lists itself instead of the members, without IDs.
pub(super) fn is_list_of_proxies(message: &[u8]) -> bool {
    let is_proxy = |entry: &MemberEntry| {
        entry.id == 0 && entry.peer_urls.is_empty() && !entry.client_urls.is_empty()
    };
    decode::<MemberCount>(message)
        .is_ok_and(|list| (1..=MEMBERS.most_usize()).contains(&list.members.len()))
        && decode::<MemberList>(message).is_ok_and(|list| list.members.iter().all(is_proxy))
}

fn unsafe_text() -> RequestError {
    RequestError::Shape("a text or a list is too long, or contains control characters".to_owned())
}

impl MemberEntry {
    /// Whether the member has ever started. Before that it has no name and no client address.
    pub fn has_started(&self) -> bool {
        !self.name.is_empty() || !self.client_urls.is_empty()
    }

    /// Its peer addresses, sorted and joined.
    pub fn address(&self) -> String {
        let mut urls: Vec<&str> = self.peer_urls.iter().map(String::as_str).collect();
        urls.sort_unstable();
        urls.join(",")
    }

    /// `unique`: no other member has the same name.
    fn member(&self, unique: bool) -> Member {
        let id = member_id(self.id);
        Member {
            name: if unique && !self.name.is_empty() {
                self.name.clone()
            } else {
                id.0.clone()
            },
            id,
            address: self.address(),
            api_address: None,
            zone: None,
            role: if self.is_learner {
                Role::Learner
            } else {
                Role::Voter
            },
            wanted_role: None,
        }
    }
}

/// The form that `etcdctl` and the logs use.
pub(super) fn member_id(id: u64) -> MemberId {
    MemberId(format!("{id:x}"))
}

/// The form that requests use; `None` if `id` is not a valid etcd ID.
pub(super) fn numeric_id(id: &MemberId) -> Option<u64> {
    u64::from_str_radix(id.as_str(), 16).ok()
}

/// The membership that a member's list describes, still without API addresses. Members without
/// `--name` all have the same name, so members that share a name are called by their IDs.
pub(super) fn membership(list: &[MemberEntry]) -> Membership {
    let is_unique = |name: &str| list.iter().filter(|other| other.name == name).count() == 1;
    let members = list
        .iter()
        .map(|entry| entry.member(is_unique(&entry.name)));
    Membership::simple(members.collect())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn entry(id: u64, name: &str) -> MemberEntry {
        MemberEntry {
            id,
            name: name.to_owned(),
            peer_urls: vec!["http://b:1".to_owned(), "http://a:1".to_owned()],
            ..MemberEntry::default()
        }
    }

    #[test]
    fn every_status_error_is_an_alarm_or_quoted() {
        let errors = [
            NO_LEADER,
            "memberID:15441602875288709779 alarm:NOSPACE ",
            "alarm:CORRUPT ",
            "memberID:7  alarm:3",
            "memberID:x alarm:CORRUPT",
            "a\u{202e}b",
            " ",
        ];
        let status = Status {
            header: Header {
                cluster_id: 1,
                member_id: 2,
                revision: 3,
                term: 2,
            },
            version: "3.6.14".to_owned(),
            term: 2,
            commit_index: 9,
            errors: errors.map(str::to_owned).to_vec(),
            ..Status::default()
        };
        let mut status = Status::read(&status.encode_to_vec()).unwrap();
        let alarms: Vec<(u64, &str)> = status
            .alarms()
            .map(|alarm| (alarm.member_id, alarm.name))
            .collect();
        assert_eq!(alarms, [(0xd64b_9800_803b_ea93, "NOSPACE"), (0, "CORRUPT")]);
        let others: Vec<&str> = status.other_errors().collect();
        assert_eq!(
            others,
            [
                "memberID:7 alarm:3",
                "memberID:x alarm:CORRUPT",
                "a\u{fffd}b",
                "(no message)"
            ]
        );
        status.leader = 2;
        assert_eq!(status.other_errors().next(), Some(NO_LEADER));
    }

    #[test]
    fn rejects_member_list_with_duplicate() {
        let reported = |ids: [u64; 2]| {
            let members = ids.map(|id| entry(id, "m")).to_vec();
            read_members(&MemberList { members }.encode_to_vec())
        };
        assert_eq!(reported([10, 11]).unwrap().len(), 2);
        assert!(reported([10, 10]).is_err());
    }

    #[test]
    fn converts_member_id_to_hex_and_back() {
        let id = member_id(15_441_602_875_288_709_779);
        assert_eq!(numeric_id(&id), Some(15_441_602_875_288_709_779));
        assert_eq!(numeric_id(&"nobody".into()), None);
    }

    #[test]
    fn uses_id_for_members_that_share_a_name() {
        let list = [entry(10, "default"), entry(11, "default"), entry(12, "m3")];
        let members = membership(&list).members;
        let names: Vec<&str> = members.iter().map(|member| member.name.as_str()).collect();
        assert_eq!(names, ["a", "b", "m3"]);
    }

    #[test]
    fn recognizes_members_that_never_started() {
        let learner = MemberEntry {
            is_learner: true,
            ..entry(10, "")
        };
        let list = [learner, entry(11, "m1")];
        assert_eq!(list.each_ref().map(MemberEntry::has_started), [false, true]);
        let membership = membership(&list);
        let new_member = membership.member(&"a".into()).unwrap();
        assert_eq!(new_member.address, "http://a:1,http://b:1");
        assert_eq!(
            (new_member.name.as_str(), new_member.role),
            ("a", Role::Learner)
        );
    }
}
