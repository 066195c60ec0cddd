//! Applies one step: sends one change to the leader and interprets the response. A change with an
//! uncertain result is reported as unknown and never sent again.

use std::time::Duration;

use http::Method;
use quorate_driver_api::{Applied, Exchange, Receipt, SnapshotTarget};
use quorate_model::{Action, MemberId, Step};
use serde_json::{Value, json};
use url::Url;

use super::{
    Openbao,
    answers::errors,
    login::TokenStanding,
    replies::{SNAPSHOT, TOKEN, api_url},
};
use crate::{
    common::{
        outcome::{
            accepted, interpret_error, leader_unknown, not_sent, refused, reply_record,
            snapshot_saved,
        },
        polling::leader_of,
    },
    http::{Call, Reply, RequestError},
    snapshot,
    snapshot::{PartFile, SnapshotFailure, failed_snapshot, next_chunk},
};

impl Openbao {
    pub(super) async fn apply_step(&self, step: &Step, target: &SnapshotTarget) -> Applied {
        if let Action::Recover { operation } = &step.action {
            return self.recover(operation, step, target).await;
        }
        let Some((id, leader)) = leader_of(self, step).await else {
            return leader_unknown();
        };
        // Before the change, because it is never sent again with another token.
        self.maintain_token(
            &leader,
            TokenStanding::NotRejected,
            self.cluster.status_timeout,
        )
        .await;
        match &step.action {
            Action::Promote { member } => {
                let body = json!({ "server_id": member });
                deferred(self.send(&leader, "sys/storage/raft/promote", body).await)
            }
            Action::Demote { member } => {
                let body = json!({ "server_id": member });
                deferred(self.send(&leader, "sys/storage/raft/demote", body).await)
            }
            Action::Remove { member } => {
                let body = json!({ "server_id": member });
                self.send(&leader, "sys/storage/raft/remove-peer", body)
                    .await
            }
            Action::Transfer { .. } => self.send(&leader, "sys/step-down", json!({})).await,
            Action::AddLearner { address, .. } => self.join(&leader, address).await,
            Action::Snapshot => {
                let call = self.snapshot_call(&leader, self.cluster.change_timeout);
                self.snapshot(call, &leader, id, target).await
            }
            Action::Defragment { .. } => {
                not_sent("not-supported", "OpenBao compacts its store automatically.")
            }
            Action::Compact | Action::Disarm | Action::AcceptCluster | Action::Recover { .. } => {
                not_sent("not-supported", "OpenBao does not support this.")
            }
            Action::CheckIntegrity => not_sent("not-supported", "OpenBao has no integrity check."),
        }
    }

    async fn send(&self, leader: &Url, path: &str, body: Value) -> Applied {
        let url = api_url(leader, path);
        let sent = request_record(&Method::POST, &url, &body);
        let call = self
            .client
            .post(&url, &body)
            .within(self.cluster.change_timeout);
        let call = call.secret_header(TOKEN, self.token.current().as_ref());
        match call.send().await {
            Ok(reply) => {
                let received = reply_record(&reply);
                interpret_reply(Exchange { sent, received }, &reply)
            }
            Err(why) => interpret_error(sent, &why),
        }
    }

    /// `wait` is the timeout until the node begins to send.
    pub(super) fn snapshot_call(&self, node: &Url, wait: Duration) -> Call {
        let call = self.client.get(&api_url(node, SNAPSHOT)).within(wait);
        call.secret_header(TOKEN, self.token.current().as_ref())
    }

    /// Downloads a snapshot from the member `id` at `node`. The file gets its final name only after it
    /// has been verified.
    pub(super) async fn snapshot(
        &self,
        call: Call,
        node: &Url,
        id: MemberId,
        target: &SnapshotTarget,
    ) -> Applied {
        let url = api_url(node, SNAPSHOT);
        let sent = json!({ "method": "GET", "url": url.as_str() });
        match Self::fetch(call, target).await {
            Ok(verified) => {
                let received = json!({
                    "status": 200, "bytes": verified.bytes, "sha256": verified.sha256,
                    "index": verified.index, "term": verified.term,
                    "configuration_index": verified.configuration_index,
                });
                let seal = self.seal_status(node).await.ok();
                let seal = seal.map(|(_, status)| {
                    (
                        status.seal_type().to_owned(),
                        status.threshold.map(u64::from),
                    )
                });
                snapshot_saved(
                    Exchange { sent, received },
                    verified,
                    id,
                    seal,
                    &target.file,
                )
            }
            Err((code, mut text)) => {
                // The last file of the archive is encrypted by the seal, after the status 200 was sent.
                if code == "snapshot-not-whole"
                    && let Ok((_, seal)) = self.seal_status(node).await
                    && seal.is_automatic()
                {
                    self.renew_seal_test(Duration::ZERO);
                    text += ". The leader cuts snapshots off if it cannot use its seal. Check its log before you restart any node, which would then stay sealed";
                }
                failed_snapshot(sent, code, &text)
            }
        }
    }

    async fn fetch(
        call: Call,
        target: &SnapshotTarget,
    ) -> Result<snapshot::Verified, SnapshotFailure> {
        let http_error = |why: RequestError| {
            let refusal = match &why {
                RequestError::Status { status, text } => refusal(*status, text),
                _ => None,
            };
            refusal.unwrap_or_else(|| (why.code(), why.to_string()))
        };
        let mut stream = call.stream().await.map_err(http_error)?;
        let mut part = PartFile::create(target).await?;
        while let Some(chunk) = next_chunk(&mut stream).await.map_err(http_error)? {
            part.write(&chunk).await?;
        }
        part.keep().await
    }
}

/// The request for the audit log, without the token.
pub(super) fn request_record(method: &Method, url: &Url, body: &Value) -> Value {
    json!({ "method": method.as_str(), "url": url.as_str(), "body": body })
}

/// Interprets a complete response to a change.
pub(super) fn interpret_reply(exchange: Exchange, reply: &Reply) -> Applied {
    if (200..300).contains(&reply.status) {
        return accepted(exchange, None);
    }
    let message = errors(&reply.body).unwrap_or_default();
    match refusal(reply.status, &message) {
        Some((code, text)) => refused(exchange, code, text),
        None => {
            let text = format!(
                "OpenBao responded with status {} ({message}). The result is unknown.",
                reply.status
            );
            Applied::Unknown { exchange, text }
        }
    }
}

/// Code and message for a response that proves that nothing was changed; `None` for others.
fn refusal(status: u16, message: &str) -> Option<(&'static str, String)> {
    let has = |part: &str| message.contains(part);
    let code = match status {
        // A standby redirects to a leader that is gone, and has changed nothing.
        300..=399 => "no-leader",
        400 | 500 if has("local node not active but active cluster node not found") => "no-leader",
        400 | 500 if has("not found in raft configuration") => "member-unknown",
        400 | 500 if has("server is not a non-voter") => "already-voter",
        400 | 500 if has("server is already a non-voter") => "already-learner",
        400 | 500 if has("autopilot is not initialized") => "autopilot-not-running",
        401 | 403 => "denied",
        404 | 405 => "not-supported",
        503 if has("sealed") => "sealed",
        400..=499 => "refused-by-backend",
        _ => return None,
    };
    let text = match code {
        "no-leader" => "There is no leader. Nothing was changed.".to_owned(),
        "member-unknown" => "OpenBao does not know this member.".to_owned(),
        "already-voter" => "It is already a voter, or about to become one.".to_owned(),
        "already-learner" => "It is already a learner, or about to become one.".to_owned(),
        "denied" => "Quorate's token does not have permission for this.".to_owned(),
        "not-supported" => "This version does not support this.".to_owned(),
        "sealed" => "The member is sealed.".to_owned(),
        _ => format!("OpenBao responded with status {status}: {message}"),
    };
    Some((code, text))
}

/// The cluster applies the accepted change later.
pub(super) fn deferred(applied: Applied) -> Applied {
    match applied {
        Applied::Accepted(receipt) => Applied::Accepted(Receipt {
            deferred: true,
            ..receipt
        }),
        other => other,
    }
}
