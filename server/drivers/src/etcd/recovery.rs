//! etcd's part of a recovery: the state of a single member, and the proof that the recovered members
//! take a write and have the same data.

use std::time::{Duration, Instant};

use prost::Message;
use quorate_driver_api::{Applied, Exchange, Receipt, SnapshotTarget};
use quorate_model::{Answer, Member, NodeProbe, NodeState, RecoveryOperation, Role, Secret};
use serde_json::json;
use url::Url;

use super::{
    Etcd,
    answers::{Header, Status, member_id, membership, read_members},
    api::{
        ApiError, HASH_KV, LEASE_GRANT, LEASE_REVOKE, Lease, MEMBER_LIST, NumberRequest, STATUS,
        call,
    },
    etcd_error::ChangeEffect,
    session,
};
use crate::{
    common::{outcome::not_sent, polling, recovery, recovery::SAVE_BEGINS_WITHIN},
    http::{RequestError, address_of, grpc::decode, origin},
};

/// After this many seconds, a lease that could not be revoked ends by itself.
const LEASE_SECONDS: u64 = 60;
/// How long etcd may take for a write.
const WRITE: Duration = Duration::from_secs(5);

/// The hash of all keys. The header has the member's present revision.
#[derive(Clone, PartialEq, Message)]
struct KeyHash {
    #[prost(message, required, tag = "1")]
    header: Header,
    #[prost(uint32, tag = "2")]
    hash: u32,
    /// Negative before the first compaction.
    #[prost(int64, tag = "3")]
    compact_revision: i64,
}

impl Etcd {
    pub(super) async fn recover(
        &self,
        operation: &RecoveryOperation,
        target: &SnapshotTarget,
    ) -> Applied {
        match operation {
            RecoveryOperation::Save { member, address } => match origin(address) {
                Ok(url) => {
                    self.save_member(member.clone(), url, SAVE_BEGINS_WITHIN, target)
                        .await
                }
                Err(why) => not_sent("address-malformed", why.to_string()),
            },
            RecoveryOperation::Verify => {
                recovery::verify(self.cluster.change_timeout / 2, || self.verify_once()).await
            }
            RecoveryOperation::Restore { .. } | RecoveryOperation::Adopt { .. } => {
                not_sent("not-supported", "etcd cannot do this through its API.")
            }
        }
    }

    /// The member at `url` may have been restored, and would let calls with the session's token wait.
    /// So it gets that token only if it cannot issue one.
    pub(super) async fn inspect_member(&self, url: &Url, wait: Duration) -> Option<NodeProbe> {
        let until = Instant::now() + wait;
        let fixed = self.session.token().filter(|_| !self.session.has_login());
        let mut probe = self.inspect_with(url, fixed.as_ref(), until).await?;
        if probe.state != NodeState::Denied {
            return Some(probe);
        }
        let mut has_leader = probe.leader.is_some();
        if probe.id.is_none() {
            let variables = self.pages.read_variables(url, left(until) / 2).await;
            let status = variables
                .ok()
                .and_then(|variables| variables.raft.to_status());
            has_leader = status.as_ref().is_none_or(|status| status.leader != 0);
            if let Some(status) = status {
                probe = node_probe(&status, NodeState::Denied);
            }
        }
        let Some(login) = self.session.login() else {
            return Some(probe);
        };
        let token = if has_leader {
            match session::sign_in_with_password(&self.api, login, url, left(until)).await {
                Ok((_, token)) => token,
                Err(ApiError::Failed(error)) if error.contains("learner") => self.session.token(),
                Err(ApiError::Http(RequestError::Withheld(identity))) => {
                    probe.cluster_id = identity.cluster_id;
                    return Some(probe);
                }
                Err(_) => {
                    probe.state = NodeState::Listening;
                    return Some(probe);
                }
            }
        } else {
            // It has kept running: a restored member responds only once it has a leader.
            self.session.token()
        };
        let state = match self.inspect_with(url, token.as_ref(), until).await {
            Some(signed_in) if signed_in.state == NodeState::Running => return Some(signed_in),
            Some(denied) => {
                probe.cluster_id = probe.cluster_id.or(denied.cluster_id);
                NodeState::Denied
            }
            None => NodeState::Listening,
        };
        Some(NodeProbe { state, ..probe })
    }

    async fn inspect_with(
        &self,
        url: &Url,
        token: Option<&Secret>,
        until: Instant,
    ) -> Option<NodeProbe> {
        let wait = left(until);
        let (status, list) = tokio::join!(
            self.api.read(call(url, STATUS, Vec::new(), token, wait)),
            self.api
                .read(call(url, MEMBER_LIST, Vec::new(), token, wait))
        );
        let is_denied = |why: &ApiError| matches!(why.answer(), Answer::Denied(_));
        let status = match status {
            Ok(status) => Status::read(&status).ok()?,
            Err(ApiError::Http(RequestError::Withheld(identity))) => {
                return Some(recovery::withheld_probe(*identity));
            }
            Err(why) => {
                return is_denied(&why).then(|| NodeProbe {
                    state: NodeState::Denied,
                    ..NodeProbe::default()
                });
            }
        };
        let mut probe = node_probe(&status, NodeState::Running);
        match list {
            Ok(list) => probe.members = membership(&read_members(&list).ok()?).members,
            // Learners report no list.
            Err(_) if status.is_learner => {}
            Err(why) if is_denied(&why) => probe.state = NodeState::Denied,
            Err(_) => probe.state = NodeState::Listening,
        }
        Some(probe)
    }

    async fn verify_once(&self) -> Result<Receipt, String> {
        let observation = polling::poll(self, self.cluster.status_timeout * 3).await;
        let leader = self.cluster.state().leader_url();
        let (Some(leader), Some(current)) = (leader, observation.membership) else {
            return Err("No member responds as the leader.".to_owned());
        };
        self.renew_token(&leader).await;
        let written = self.write_lease(&leader).await;
        written.map_err(|why| format!("The leader does not take a write: {why}."))?;
        let expected = match self.read_hash(&leader, 0).await {
            Ok(hash) => Some(hash),
            Err(ApiError::Failed(error))
                if error.effect() == ChangeEffect::NotDone("not-supported") =>
            {
                None
            }
            Err(why) => return Err(format!("The leader reports no hash of its keys: {why}.")),
        };
        let list = self.read_list(&leader, WRITE).await;
        let list = list.map_err(|why| format!("The leader reports no member list: {why}."))?;
        let members = membership(&list).members;
        // Learners report neither a list nor a hash.
        for voter in members.iter().filter(|member| member.role != Role::Learner) {
            let address = current.member(&voter.id);
            let url = address.and_then(|member| origin(member.api_address.as_deref()?).ok());
            let name = &voter.name;
            let url = url.ok_or_else(|| format!("The client address of {name} is unknown."))?;
            let compared = self.compare(voter, &url, &leader, &members, expected.as_ref());
            compared.await.map_err(|why| format!("{name} {why}."))?;
        }
        let note = "This etcd reports no hash of its keys, so only member lists and revisions were compared.";
        Ok(Receipt {
            exchange: Exchange {
                sent: json!({ "methods": [LEASE_GRANT, LEASE_REVOKE], "url": address_of(&leader) }),
                received: json!({
                    "revision": expected.as_ref().map(|hash| hash.header.revision),
                    "hash": expected.as_ref().map(|hash| hash.hash),
                }),
            },
            note: expected.is_none().then(|| note.to_owned()),
            ..Receipt::default()
        })
    }

    /// A lease goes through the Raft log and is refused during an alarm, like a key, but changes no revision.
    async fn write_lease(&self, leader: &Url) -> Result<(), ApiError> {
        let granted = self.call_with(leader, LEASE_GRANT, LEASE_SECONDS, WRITE);
        let lease: Lease = decode(&granted.await?)?;
        self.call_with(leader, LEASE_REVOKE, lease.id, WRITE)
            .await?;
        Ok(())
    }

    /// Fails with what distinguishes `voter` from the leader, which has these `members` and this hash.
    async fn compare(
        &self,
        voter: &Member,
        url: &Url,
        leader: &Url,
        members: &[Member],
        expected: Option<&KeyHash>,
    ) -> Result<(), String> {
        let unreadable = |why: ApiError| format!("cannot be compared with the leader: {why}");
        // Clients may write meanwhile, so its revision must be between two of the leader.
        let before = self.read_status(leader, WRITE).await.map_err(unreadable)?;
        let list = self.read_list(url, WRITE).await.map_err(unreadable)?;
        let own = self.read_status(url, WRITE).await.map_err(unreadable)?;
        let after = self.read_status(leader, WRITE).await.map_err(unreadable)?;
        if member_id(own.header.member_id) != voter.id
            || own.header.cluster_id != before.header.cluster_id
        {
            return Err(format!("is not the node at {}", address_of(url)));
        }
        if membership(&list).members != members {
            return Err("has another member list than the leader".to_owned());
        }
        let revision = own.header.revision;
        if !(before.header.revision..=after.header.revision).contains(&revision) {
            let leaders = after.header.revision;
            return Err(format!(
                "has revision {revision}, and the leader has {leaders}"
            ));
        }
        let Some(expected) = expected else {
            return Ok(());
        };
        // Before 3.6, etcd refuses to hash the compacted revision by its number. After a restore with a
        // bump, that is the present one.
        let at = expected.header.revision;
        let is_compacted = u64::try_from(expected.compact_revision) == Ok(at);
        let own = self.read_hash(url, if is_compacted { 0 } else { at }).await;
        let own = own.map_err(unreadable)?;
        if (own.hash, own.compact_revision) != (expected.hash, expected.compact_revision) {
            return Err(format!(
                "has other data than the leader: the hashes of their keys differ at revision {at}"
            ));
        }
        Ok(())
    }

    /// At `revision`; 0 is the present one. The member reads its whole store.
    async fn read_hash(&self, url: &Url, revision: u64) -> Result<KeyHash, ApiError> {
        let response = self.call_with(url, HASH_KV, revision, self.cluster.change_timeout);
        Ok(decode(&response.await?)?)
    }

    async fn call_with(
        &self,
        url: &Url,
        path: &'static str,
        number: u64,
        wait: Duration,
    ) -> Result<bytes::Bytes, ApiError> {
        let message = NumberRequest { number }.encode_to_vec();
        let token = self.session.token();
        let request = call(url, path, message, token.as_ref(), wait);
        Ok(request.send(self.api.new_connections()).await?)
    }
}

fn node_probe(status: &Status, state: NodeState) -> NodeProbe {
    NodeProbe {
        state,
        cluster_id: status.header.cluster(),
        id: Some(member_id(status.header.member_id)),
        leader: (status.leader != 0).then(|| member_id(status.leader)),
        index: Some(status.commit_index),
        revision: Some(status.header.revision).filter(|revision| *revision > 0),
        ..NodeProbe::default()
    }
}

fn left(until: Instant) -> Duration {
    until.saturating_duration_since(Instant::now())
}
