//! Applies one step: sends one request and interprets the response.
//!
//! Each request has a deadline that etcd also knows: without quorum it never answers some requests,
//! and a leadership transfer to a dead member blocks all writes for as long as it waits. A change
//! with an uncertain result is reported as unknown and never sent again.

use std::time::{Duration, Instant};

use prost::Message;
use quorate_driver_api::{Applied, Exchange, Receipt, SnapshotTarget};
use quorate_model::{Action, MemberId, Step};
use serde_json::{Value, json};
use url::Url;

use super::{
    Etcd,
    answers::{MemberAdded, member_id, numeric_id},
    api::{
        ALARM, AlarmRequest, COMPACT, CompactionRequest, DEACTIVATE, DEFRAGMENT, MEMBER_ADD,
        MEMBER_PROMOTE, MEMBER_REMOVE, MOVE_LEADER, MemberAddRequest, MemberRequest, call,
    },
    etcd_error::{ALREADY_COMPACTED, ChangeEffect, EtcdError},
    late_status::SLOW_CALL,
    survey,
};
use crate::{
    common::outcome::{accepted, interpret_error, leader_unknown, not_sent, refused},
    http,
    http::{
        address_of,
        grpc::{GrpcFailure, decode},
    },
};

/// How long etcd may take for a membership change.
const CHANGE: Duration = Duration::from_secs(8);
/// How long etcd may take for a leadership transfer. Writes are blocked during this time.
const TRANSFER: Duration = Duration::from_secs(3);
/// Extra time to receive etcd's own timeout error.
const GRACE: Duration = Duration::from_secs(2);
/// The leader refuses membership changes until it has been connected to every voter for five
/// seconds, so also just after its election. The change is retried for this long. That is safe,
/// because the leader refuses before it proposes anything.
const RETRY_FOR: Duration = Duration::from_secs(12);
const RETRY_EVERY: Duration = Duration::from_secs(1);

pub(super) struct Request {
    pub path: &'static str,
    pub message: Vec<u8>,
    /// The message for the audit log.
    pub body: Value,
    pub deadline: Duration,
}

impl Etcd {
    pub(super) async fn apply_step(&self, step: &Step, target: &SnapshotTarget) -> Applied {
        if let Action::Recover { operation } = &step.action {
            return self.recover(operation, target).await;
        }
        if matches!(step.action, Action::Snapshot) {
            return self.take_snapshot(step, target).await;
        }
        if let Action::Defragment { member } = &step.action {
            return self.defragment(member).await;
        }
        if matches!(step.action, Action::Compact | Action::Disarm) {
            return match self.leader_or_balancer(step).await {
                Some(leader) if step.action == Action::Compact => self.compact(&leader).await,
                Some(leader) => self.disarm(&leader).await,
                None => leader_unknown(),
            };
        }
        let mut request = match request(&step.action) {
            Ok(request) => request,
            Err((code, text)) => return not_sent(code, text),
        };
        let Some(leader) = self.leader_or_balancer(step).await else {
            return leader_unknown();
        };
        if let Action::Promote { member } = &step.action
            && self.is_receiving_from(&leader, member).await == Some(false)
        {
            let text = "The leader has had no contact with this learner for some seconds. Nothing was sent.";
            return not_sent("learner-not-heard", text);
        }
        request.deadline = request
            .deadline
            .max(survey::longest_change(&self.survey.value()));
        self.send(&leader, request).await
    }

    /// The token may have expired since the last poll, and a change must not fail because of that.
    pub(super) async fn renew_token(&self, url: &Url) {
        if self.session.has_login() {
            let wait = self
                .cluster
                .status_timeout
                .max(survey::longest_change(&self.survey.value()));
            self.session
                .renew(&self.api, std::slice::from_ref(url), wait)
                .await;
        }
    }

    async fn send(&self, leader: &Url, request: Request) -> Applied {
        self.renew_token(leader).await;
        let until = Instant::now() + RETRY_FOR.min(self.cluster.change_timeout);
        loop {
            let applied = self.send_once(leader, &request).await;
            let should_retry = is_unsettled(&applied)
                && self.cluster.state().memory.all_voters_answer
                && Instant::now() + RETRY_EVERY < until;
            if !should_retry {
                return applied;
            }
            tokio::time::sleep(RETRY_EVERY).await;
        }
    }

    pub(super) async fn send_once(&self, leader: &Url, request: &Request) -> Applied {
        let sent =
            json!({ "method": request.path, "url": address_of(leader), "body": request.body });
        let deadline = match request.deadline {
            REWRITE => REWRITE,
            deadline => deadline.min(self.cluster.change_timeout),
        };
        let message = request.message.clone();
        let token = self.session.token();
        let mut change = call(leader, request.path, message, token.as_ref(), deadline);
        change.wait += GRACE;
        match change.send(self.api.new_connections()).await {
            Ok(response) => interpret_success(sent, request.path, &response),
            Err(GrpcFailure::Service { code, text }) => {
                interpret_failure(sent, &EtcdError { code, text })
            }
            Err(GrpcFailure::Http(why)) => interpret_error(sent, &why),
        }
    }
}

fn is_unsettled(applied: &Applied) -> bool {
    matches!(applied, Applied::Refused { code, .. } if code == "cluster-unhealthy")
}

/// The request for an action, or why there is none.
fn request(action: &Action) -> Result<Request, (&'static str, &'static str)> {
    let about = |member: &MemberId, path: &'static str, deadline: Duration, field: &str| {
        let id =
            numeric_id(member).ok_or(("member-unknown", "etcd has no member with this ID."))?;
        let body = json!({ field: member.as_str() });
        Ok(Request {
            path,
            message: MemberRequest { id }.encode_to_vec(),
            body,
            deadline,
        })
    };
    match action {
        Action::AddLearner {
            member: Some(_), ..
        } => Err((
            "id-not-chosen",
            "etcd assigns the ID of a new member. Add the member with its peer address only.",
        )),
        Action::AddLearner { address, .. } => {
            let add = MemberAddRequest {
                peer_urls: vec![peer_url(address)?],
                is_learner: true,
            };
            Ok(Request {
                path: MEMBER_ADD,
                message: add.encode_to_vec(),
                body: json!({ "peerURLs": add.peer_urls, "isLearner": add.is_learner }),
                deadline: CHANGE,
            })
        }
        Action::Promote { member } => about(member, MEMBER_PROMOTE, CHANGE, "ID"),
        Action::Remove { member } => about(member, MEMBER_REMOVE, CHANGE, "ID"),
        Action::Transfer {
            member: Some(member),
        } => about(member, MOVE_LEADER, TRANSFER, "targetID"),
        Action::Transfer { member: None } => Err((
            "target-not-named",
            "Choose the member that becomes the leader: etcd requires one.",
        )),
        Action::Demote { .. } => Err((
            "not-supported",
            "etcd cannot turn a voter into a learner. Remove it, empty its data directory, and add it again as a learner.",
        )),
        Action::Snapshot
        | Action::Defragment { .. }
        | Action::CheckIntegrity
        | Action::Compact
        | Action::Disarm
        | Action::AcceptCluster
        | Action::Recover { .. } => Err((
            "not-supported",
            "This action does not change the membership.",
        )),
    }
}

/// The peer address in the form etcd requires: scheme, host and port only.
fn peer_url(address: &str) -> Result<String, (&'static str, &'static str)> {
    let wrong = (
        "address-malformed",
        "The address must be the peer URL of the new member, like https://host:2380.",
    );
    let trimmed = address.trim().trim_end_matches('/');
    let url = http::origin(trimmed).map_err(|_| wrong)?;
    if http::has_port(trimmed) && url.host().is_some() {
        Ok(trimmed.to_owned())
    } else {
        Err(wrong)
    }
}

fn interpret_success(sent: Value, path: &str, response: &[u8]) -> Applied {
    let added = (path == MEMBER_ADD).then(|| decode::<MemberAdded>(response));
    let entry = added.and_then(|added| added.ok()?.member);
    let new_member = entry
        .filter(|entry| entry.id != 0)
        .map(|entry| member_id(entry.id));
    let received = match &new_member {
        Some(id) => json!({ "status": "Ok", "member": id.as_str() }),
        None => json!({ "status": "Ok" }),
    };
    accepted(Exchange { sent, received }, new_member)
}

fn interpret_failure(sent: Value, error: &EtcdError) -> Applied {
    let received = json!({ "status": format!("{:?}", error.code), "message": error.text });
    let exchange = Exchange { sent, received };
    match error.effect() {
        ChangeEffect::NotDone(code) => refused(exchange, code, error.sentence(code)),
        ChangeEffect::Unknown => {
            let text = format!("Response from etcd: \"{error}\". The result is unknown.");
            Applied::Unknown { exchange, text }
        }
    }
}

/// How long a member may take to rewrite its store or to delete old revisions.
pub(super) const REWRITE: Duration = Duration::from_secs(570);
/// How long etcd may take to clear an alarm.
const DISARM: Duration = Duration::from_secs(8);

/// A defragmentation that fails so has not replaced the store.
const DISK_FULL: [&str; 2] = ["no space left on device", "disk quota exceeded"];

impl Etcd {
    /// Sent to the member itself, which answers no other request until it is done.
    pub(super) async fn defragment(&self, id: &MemberId) -> Applied {
        let url = self.cluster.state().url_of(id);
        let Some(url) = url else {
            let text = "The address of this member is unknown; nothing was sent.";
            return not_sent("member-unknown", text);
        };
        if self.cluster.state().memory.shared.contains(&url) {
            let text = "This member advertises the address of a load balancer, which may forward requests to another member. Nothing was sent.";
            return not_sent("address-shared", text);
        }
        let request = Request {
            path: DEFRAGMENT,
            message: Vec::new(),
            body: json!({}),
            deadline: REWRITE,
        };
        self.renew_token(&url).await;
        // etcd 3.4 exits after a failure, so the size is read before.
        let before = self
            .read_status_or_raft(&url, self.cluster.status_timeout)
            .await;
        match self.send_once(&url, &request).await {
            Applied::Unknown { exchange, text }
                if DISK_FULL.iter().any(|error| text.contains(error)) =>
            {
                let bytes = before.map_or(0, |polled| polled.status.store_bytes_in_use);
                refused(exchange, "no-space", lacks_space(bytes))
            }
            other => other,
        }
    }

    /// Compacts up to the current revision. Ends when the leader has deleted the data.
    pub(super) async fn compact(&self, leader: &Url) -> Applied {
        self.renew_token(leader).await;
        let status = match self.read_status(leader, SLOW_CALL).await {
            Ok(status) => status,
            Err(why) => return unreadable(&why.to_string()),
        };
        let revision = status.header.revision;
        let compaction = CompactionRequest {
            revision,
            is_physical: true,
        };
        let request = Request {
            path: COMPACT,
            message: compaction.encode_to_vec(),
            body: json!({ "revision": revision.to_string(), "physical": true }),
            deadline: REWRITE,
        };
        let exchange = match self.send_once(leader, &request).await {
            Applied::Accepted(receipt) => receipt.exchange,
            Applied::Refused { exchange, code, .. } if code == ALREADY_COMPACTED => exchange,
            other => return other,
        };
        Applied::Accepted(Receipt {
            exchange,
            note: Some(format!("Deleted all revisions before {revision}.")),
            ..Receipt::default()
        })
    }

    /// Clears each alarm with a request of its own, because etcd has none for all.
    pub(super) async fn disarm(&self, leader: &Url) -> Applied {
        self.renew_token(leader).await;
        let status = match self.read_status(leader, SLOW_CALL).await {
            Ok(status) => status,
            Err(why) => return unreadable(&why.to_string()),
        };
        let (mut sent, mut received): (Vec<Value>, Vec<Value>) = (Vec::new(), Vec::new());
        for alarm in status.alarms() {
            let member = member_id(alarm.member_id).0;
            let deactivation = AlarmRequest {
                action: DEACTIVATE,
                member_id: alarm.member_id,
                alarm: alarm.number,
            };
            let request = Request {
                path: ALARM,
                message: deactivation.encode_to_vec(),
                body: json!({ "action": "DEACTIVATE", "memberID": member, "alarm": alarm.name }),
                deadline: DISARM,
            };
            match self.send_once(leader, &request).await {
                Applied::Accepted(receipt) => {
                    sent.push(receipt.exchange.sent);
                    received.push(receipt.exchange.received);
                }
                Applied::Refused { exchange, text, .. } if !sent.is_empty() => {
                    let text = format!("Other alarms were cleared, but not {}. {text}", alarm.name);
                    return Applied::Unknown { exchange, text };
                }
                other => return other,
            }
        }
        let sent = Value::Array(sent);
        let received = Value::Array(received);
        accepted(Exchange { sent, received }, None)
    }
}

fn unreadable(why: &str) -> Applied {
    let text = format!("The leader does not report its status ({why}); nothing was sent.");
    not_sent("leader-unknown", text)
}

/// `bytes_in_use` is 0 if it is unknown.
fn lacks_space(bytes_in_use: u64) -> String {
    let needed = match bytes_in_use.div_ceil(1_000_000) {
        0 => "room".to_owned(),
        megabytes => format!("at least {megabytes} MB"),
    };
    format!(
        "The member's disk is full, so etcd may exit at the next write. A defragmentation needs {needed} for a second copy of the data. Delete member/snap/db.tmp.* in its data directory, free that space, start the member if it has exited, and try again."
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peer_address_requires_an_explicit_port() {
        for good in [
            "http://10.0.0.4:2380",
            "https://etcd-4.example:80/",
            "http://[fd00::4]:2380",
        ] {
            assert!(peer_url(good).is_ok(), "{good}");
        }
        for bad in [
            "10.0.0.4:2380",
            "http://10.0.0.4",
            "http://[fd00::4]",
            "http://a:1/x",
            "unix://x:1",
            "",
        ] {
            assert!(peer_url(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn rejects_invalid_member_ids() {
        for action in [
            Action::Promote {
                member: "nobody".into(),
            },
            Action::Remove { member: "".into() },
            Action::Transfer {
                member: Some("12345678901234567".into()),
            },
        ] {
            assert!(
                request(&action).is_err_and(|(code, _)| code == "member-unknown"),
                "{action:?}"
            );
        }
    }
}
