//! Maintenance of the members' stores: compact old revisions, defragment, and clear alarms.

use std::time::Duration;

use prost::Message;
use quorate_model::MemberId;
use serde_json::{Value, json};
use url::Url;

use super::{
    Etcd,
    answers::member_id,
    change::Request,
    etcd_error::ALREADY_COMPACTED,
    late_status::SLOW_CALL,
    requests::{ALARM, AlarmRequest, COMPACT, CompactionRequest, DEACTIVATE, DEFRAGMENT},
};
use crate::{
    Applied, Exchange, Receipt,
    common::outcome::{accepted, not_sent, refused},
};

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
        let (sent, received) = (Value::Array(sent), Value::Array(received));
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
        "The member's disk is full. A defragmentation needs {needed} for a second copy of the data. Delete member/snap/db.tmp.* in its data directory, free that space, and try again."
    )
}
