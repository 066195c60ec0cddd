//! Applies one step: sends one change to the leader and interprets the response. A follower would
//! forward the change and give up after five seconds, whatever its result. So the driver first
//! checks that the controller still leads. A change is never sent twice.

use std::time::Instant;

use http::Method;
use quorate_driver_api::{Applied, Exchange, Receipt, SnapshotReceipt};
use quorate_model::{Action, DAY_MS, MemberId, Role, Step};
use serde_json::{Value, json};
use url::Url;

use super::{
    Openziti,
    answers::{ErrorBody, MemberRow, host_of},
    identity::Identity,
    memory::RoleChange,
    probe::{ControllerError, fabric},
};
use crate::{
    common::{
        outcome::{accepted, interpret_error, not_sent, refused, reply_record},
        polling::leader_of,
    },
    http::{Reply, origin},
};

/// The path of a snapshot without its number: next to the database. The controller fills in the
/// placeholders, so that users cannot choose a path on its disk.
const SNAPSHOT: &str = "__DB_DIR__/__DB_FILE__-quorate-";
/// No API deletes a snapshot, but a controller overwrites a file that exists. So this many names take turns.
const SNAPSHOT_NAMES: u64 = 3;

/// The name by which ALPN selects the control plane, which may share its port with the APIs.
const CONTROL_PROTOCOL: &str = "ziti-ctrl";

/// A request to the fabric API.
pub(super) struct Request {
    pub path: &'static str,
    pub body: Option<Value>,
}

impl Openziti {
    pub(super) async fn apply_step(&self, step: &Step) -> Applied {
        let (Ok(applied) | Err(applied)) = self.try_step(step).await;
        applied
    }

    /// `Err` is the result of a step that ended early.
    async fn try_step(&self, step: &Step) -> Result<Applied, Applied> {
        let (leader, rows) = self.leader_now(step).await?;
        match &step.action {
            Action::AddLearner { address, member } => {
                self.add(&leader, &rows, address, member.as_ref()).await
            }
            Action::Promote { member } => {
                self.change_role(&leader, &rows, member, Role::Voter).await
            }
            Action::Demote { member } => {
                self.change_role(&leader, &rows, member, Role::Learner)
                    .await
            }
            Action::Remove { member } => self.remove(&leader, &rows, member).await,
            Action::Transfer { member } => self.transfer(&leader, &rows, member.as_ref()).await,
            Action::Snapshot => self.snapshot(&leader, step).await,
            Action::Defragment { .. } => {
                let text = "OpenZiti does not support defragmentation by API.";
                Err(not_sent("not-supported", text))
            }
            Action::Compact | Action::Disarm | Action::AcceptCluster | Action::Recover { .. } => {
                Err(not_sent("not-supported", "OpenZiti does not support this."))
            }
            Action::CheckIntegrity => self.check_integrity(&leader).await,
        }
    }

    /// The address and the member list of the leader that the step was decided on, after checking
    /// that it still leads.
    async fn leader_now(&self, step: &Step) -> Result<(Url, Vec<MemberRow>), Applied> {
        let Some((id, url)) = leader_of(self, step).await else {
            let text = "The API address of the leader is unknown (see api_address_pattern); nothing was sent.";
            return Err(not_sent("leader-unknown", text));
        };
        let listed = self.list(&url).await;
        let (rows, identity) = listed.map_err(|why| leader_unreadable(&url, &why))?;
        let another = identity.is_some_and(|identity| identity.id != id);
        let leads = rows.iter().any(|row| row.id == id.as_str() && row.leader);
        if another || !leads {
            let text = "It is no longer the leader; nothing was sent.";
            return Err(refused(read_exchange(&url), "leader-moved", text));
        }
        Ok((url, rows))
    }

    /// The leader's member list, and the identity in its certificate.
    async fn list(
        &self,
        leader: &Url,
    ) -> Result<(Vec<MemberRow>, Option<Identity>), ControllerError> {
        let wait = self.cluster.status_timeout * 2;
        self.controllers.list(leader, wait).await
    }

    fn learn_added(&self, row: &MemberRow) {
        let mut state = self.cluster.state();
        state.memory.evidence.learn_added(&row.id, &row.address);
    }

    async fn add(
        &self,
        leader: &Url,
        rows: &[MemberRow],
        address: &str,
        member: Option<&MemberId>,
    ) -> Result<Applied, Applied> {
        let url = address
            .strip_prefix("tls:")
            .filter(|_| host_of(address).is_some())
            .and_then(|host_and_port| origin(&format!("https://{host_and_port}")).ok());
        let Some(url) = url else {
            let text = "The address must be a control address like tls:host:6262.";
            return Err(not_sent("address-malformed", text));
        };
        let taken = rows.iter().find(|row| {
            let same_id = member.is_some_and(|id| row.id == id.as_str());
            let same_address = row.address.eq_ignore_ascii_case(address);
            // Controllers that are only connected are listed too, and may be added.
            (same_id && !same_address) || (same_address && (row.voter || !row.connected))
        });
        if let Some(row) = taken {
            let text = format!("{} at {} is already listed.", row.id, row.address);
            return Err(refused(read_exchange(leader), "already-member", text));
        }
        self.require_unused_id(leader, rows, address, &url).await?;
        let request = Request {
            path: "cluster/add-member",
            body: Some(json!({ "address": address, "isVoter": false })),
        };
        let (exchange, _) = self.send_accepted(leader, &request).await?;
        // Only the member list contains the ID of the new member.
        let listed = self.list(leader).await.map(|(rows, _)| rows);
        let listed = listed.unwrap_or_default();
        let is_new = |row: &&MemberRow| row.address.eq_ignore_ascii_case(address);
        let row = listed.iter().find(is_new);
        if let Some(row) = row {
            self.learn_added(row);
        }
        let id = row.map(|row| MemberId::from(row.id.as_str()));
        Ok(accepted(exchange, id))
    }

    /// The leader takes the ID of a new member from its certificate, and removes the member that has
    /// the same one. Like the leader, this prefers what an open connection has shown.
    async fn require_unused_id(
        &self,
        leader: &Url,
        rows: &[MemberRow],
        address: &str,
        url: &Url,
    ) -> Result<(), Applied> {
        let is_there = |row: &MemberRow| row.address.eq_ignore_ascii_case(address);
        let id = match rows.iter().find(|row| row.connected && is_there(row)) {
            Some(row) => Some(MemberId::from(row.id.as_str())),
            None => {
                let connections = self.controllers.client.connections();
                let certificate = connections.certificate_at(url, CONTROL_PROTOCOL).await;
                let identity = certificate.as_deref().and_then(Identity::of);
                identity.map(|identity| identity.id)
            }
        };
        let Some(id) = id else {
            let text = format!(
                "Quorate cannot read a controller's certificate at {address}, so it may have the ID of a member, which OpenZiti would remove. Nothing was sent. Check that the controller runs, and that Quorate can reach this port."
            );
            return Err(refused(read_exchange(leader), "newcomer-unreachable", text));
        };
        let displaced = rows
            .iter()
            .find(|row| row.id == id.as_str() && !is_there(row));
        let Some(row) = displaced else {
            return Ok(());
        };
        let text = format!(
            "The controller at {address} has the ID {}, like the one at {}, which OpenZiti would remove. Nothing was sent. Give the new controller a certificate with its own ID, or remove the other one first.",
            row.id, row.address
        );
        Err(refused(read_exchange(leader), "already-member", text))
    }

    async fn change_role(
        &self,
        leader: &Url,
        rows: &[MemberRow],
        member: &MemberId,
        role: Role,
    ) -> Result<Applied, Applied> {
        let row = find_member(leader, rows, member)?;
        let request = Request {
            path: "cluster/add-member",
            body: Some(json!({ "address": row.address, "isVoter": role == Role::Voter })),
        };
        // From now on, polls check that the member is in the cluster again.
        self.cluster.state().memory.role_changes.insert(
            member.clone(),
            RoleChange {
                address: row.address.clone(),
                role,
                begun: Instant::now(),
                ended: None,
            },
        );
        let applied = match self.send(leader, &request).await {
            Ok((exchange, reply)) => match interpret_reply(&exchange, &reply) {
                None => {
                    self.learn_added(row);
                    accepted(exchange, None)
                }
                Some(refusal) => self.half_done(leader, row, exchange, &reply, refusal).await,
            },
            Err(applied) => applied,
        };
        let role_changes = &mut self.cluster.state().memory.role_changes;
        if matches!(applied, Applied::Refused { .. }) {
            role_changes.remove(member);
        } else if let Some(change) = role_changes.get_mut(member) {
            change.ended = Some(Instant::now());
        }
        Ok(applied)
    }

    /// An error may occur after the first half of the change, in which the member was removed.
    async fn half_done(
        &self,
        leader: &Url,
        row: &MemberRow,
        exchange: Exchange,
        reply: &Reply,
        judged: Applied,
    ) -> Applied {
        let message = ErrorBody::of(&reply.body).map(|problem| problem.text());
        let message = message.unwrap_or_default();
        // The leader checks these conditions first, before it changes anything.
        let before = [
            "unable to reach peer",
            "unsupported peer address",
            "error removing existing",
        ]
        .iter()
        .any(|text| message.contains(text));
        if before || !matches!(judged, Applied::Refused { .. }) || reply.status != 400 {
            return judged;
        }
        let still = self.list(leader).await.ok().and_then(|(rows, _)| {
            let found = rows.into_iter().find(|other| other.id == row.id);
            Some(found?.voter == row.voter)
        });
        let certain = row.voter || !row.connected;
        if still == Some(true) && certain && !message.contains("add peer failed") {
            return judged;
        }
        let text = format!(
            "The change stopped after its first half ({message}): {} may have been removed and not added again.",
            row.id
        );
        Applied::Unknown { exchange, text }
    }

    async fn remove(
        &self,
        leader: &Url,
        rows: &[MemberRow],
        member: &MemberId,
    ) -> Result<Applied, Applied> {
        // The controller answers 200 even for an unknown ID.
        find_member(leader, rows, member)?;
        let request = Request {
            path: "cluster/remove-member",
            body: Some(json!({ "id": member })),
        };
        let (exchange, _) = self.send_accepted(leader, &request).await?;
        let mut state = self.cluster.state();
        state.memory.evidence.learn_removed(member.as_str());
        Ok(accepted(exchange, None))
    }

    async fn transfer(
        &self,
        leader: &Url,
        rows: &[MemberRow],
        member: Option<&MemberId>,
    ) -> Result<Applied, Applied> {
        let body = match member {
            Some(member) => json!({ "newLeaderId": find_member(leader, rows, member)?.id }),
            None => json!({}),
        };
        let request = Request {
            path: "cluster/transfer-leadership",
            body: Some(body),
        };
        let (exchange, _) = self.send_accepted(leader, &request).await?;
        Ok(accepted(exchange, None))
    }

    /// Older controllers have only the second call, without a path.
    async fn snapshot(&self, leader: &Url, step: &Step) -> Result<Applied, Applied> {
        // Starting at the day keeps a Quorate that restarts daily from always taking the same name.
        let today = quorate_clock::now().unix_ms().unsigned_abs() / DAY_MS;
        let turn = self.cluster.state().memory.snapshot_turn.unwrap_or(today);
        let path = format!("{SNAPSHOT}{}", turn % SNAPSHOT_NAMES + 1);
        let request = Request {
            path: "database/snapshot",
            body: Some(json!({ "path": path })),
        };
        let (mut exchange, mut reply) = self.send(leader, &request).await?;
        if reply.status == 404 {
            let older = Request {
                path: "database",
                body: None,
            };
            (exchange, reply) = self.send(leader, &older).await?;
        }
        if let Some(applied) = interpret_reply(&exchange, &reply) {
            return Err(applied);
        }
        // A failure may have damaged its file. Repeating that name keeps the other copies.
        self.cluster.state().memory.snapshot_turn = Some(turn + 1);
        let member = step
            .leader
            .clone()
            .or_else(|| self.cluster.state().leader.clone());
        Ok(Applied::Accepted(Receipt {
            exchange,
            snapshot: Some(Box::new(SnapshotReceipt {
                member: member.map(|member| member.0),
                ..SnapshotReceipt::default()
            })),
            ..Receipt::default()
        }))
    }

    /// Sends a change. Fails if the leader did not accept it, or if that is unknown.
    async fn send_accepted(&self, leader: &Url, request: &Request) -> SendResult {
        let (exchange, reply) = self.send(leader, request).await?;
        match interpret_reply(&exchange, &reply) {
            Some(applied) => Err(applied),
            None => Ok((exchange, reply)),
        }
    }

    /// Sends a request. The response may have any status.
    pub(super) async fn send(&self, leader: &Url, request: &Request) -> SendResult {
        let url = fabric(leader, request.path);
        let sent = json!({ "method": "POST", "url": url.as_str(), "body": request.body });
        // Usually cached: reading the member list just now used the same session.
        let session = self.controllers.sessions.session(leader).await;
        let session =
            session.map_err(|why| leader_unreadable(leader, &ControllerError::SignIn(why)))?;
        let call = match &request.body {
            Some(body) => self.controllers.client.post(&url, body),
            None => self.controllers.client.change(Method::POST, &url),
        };
        let call = session.sign(call.within(self.cluster.change_timeout));
        match call.send().await {
            Ok(reply) => {
                let received = reply_record(&reply);
                Ok((Exchange { sent, received }, reply))
            }
            Err(why) => Err(interpret_error(sent, &why)),
        }
    }
}

/// The exchange and the response. `Err` is the result of the step if there is no complete response,
/// or if the request was not sent.
type SendResult = Result<(Exchange, Reply), Applied>;

fn find_member<'a>(
    leader: &Url,
    rows: &'a [MemberRow],
    member: &MemberId,
) -> Result<&'a MemberRow, Applied> {
    let row = rows.iter().find(|row| row.id == member.as_str());
    row.ok_or_else(|| {
        let text = "OpenZiti does not list this member.";
        refused(read_exchange(leader), "member-unknown", text)
    })
}

/// The result of a failed change; `None` for success.
pub(super) fn interpret_reply(exchange: &Exchange, reply: &Reply) -> Option<Applied> {
    if (200..300).contains(&reply.status) {
        return None;
    }
    let problem = ErrorBody::of(&reply.body).unwrap_or_default();
    let message = problem.text();
    let exchange = exchange.clone();
    let Some(code) = refusal(reply.status, &problem.code, &message) else {
        let text = format!(
            "OpenZiti responded with status {} {} ({message}). The result is unknown.",
            reply.status, problem.code
        );
        return Some(Applied::Unknown { exchange, text });
    };
    let text = match code {
        "no-leader" => "There is no leader. Nothing was changed.".to_owned(),
        "denied" => "Quorate's identity does not have permission for this.".to_owned(),
        "newcomer-unreachable" => {
            format!("The leader cannot reach the controller at this address: {message}.")
        }
        "too-soon" => format!("OpenZiti allows this only once a minute: {message}."),
        _ => format!("OpenZiti rejects this: {message}."),
    };
    Some(refused(exchange, code, text))
}

/// The code for a response that proves that nothing was changed; `None` if the result is unknown.
fn refusal(status: u16, code: &str, message: &str) -> Option<&'static str> {
    let has = |part: &str| message.contains(part);
    match (status, code) {
        (401 | 403, _) => Some("denied"),
        (404, _) => Some("not-supported"),
        (429, _) => Some("too-soon"),
        (503, "CLUSTER_NO_LEADER") => Some("no-leader"),
        (500, "TRANSFER_LEADERSHIP_ERROR") if has("no cluster node found") => {
            Some("member-unknown")
        }
        (500, "TRANSFER_LEADERSHIP_ERROR") if has("not a voting member") => {
            Some("target-not-voter")
        }
        (500, "UNHANDLED") if has("snapshot") => Some("refused-by-backend"),
        // The next leader may still commit the entry.
        (400, _) if has("leadership lost") || has("leadership transfer") || has("timed out") => {
            None
        }
        (400, _) if has("unable to reach peer") => Some("newcomer-unreachable"),
        (400..=499, _) => Some("refused-by-backend"),
        _ => None,
    }
}

/// For a refusal after reading the member list only.
pub(super) fn read_exchange(leader: &Url) -> Exchange {
    let url = fabric(leader, "cluster/list-members");
    Exchange {
        sent: json!({ "method": "GET", "url": url.as_str() }),
        received: Value::Null,
    }
}

pub(super) fn leader_unreadable(leader: &Url, why: &ControllerError) -> Applied {
    let text = match why {
        ControllerError::Http(why) => {
            format!("The status of the leader could not be read: {why}; nothing was sent.")
        }
        ControllerError::SignIn(why) => {
            format!("Quorate could not sign in: {why}; nothing was sent.")
        }
        ControllerError::NoRight => "Quorate's identity may not list the members.".to_owned(),
        ControllerError::NotClustered => {
            "This is a single controller, not part of a cluster.".to_owned()
        }
        ControllerError::ErrorBody(status, code, text) => {
            format!("The status of the leader could not be read: status {status} {code}: {text}.")
        }
    };
    let code = match why {
        ControllerError::Http(why) => why.code(),
        ControllerError::SignIn(_) | ControllerError::NoRight => "denied",
        ControllerError::NotClustered | ControllerError::ErrorBody(..) => "leader-not-readable",
    };
    refused(read_exchange(leader), code, text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distinguishes_refused_from_unknown_results() {
        for (status, code, message, expected) in [
            (503, "CLUSTER_NO_LEADER", "", Some("no-leader")),
            (503, "TIMEOUT", "", None),
            (401, "UNAUTHORIZED", "", Some("denied")),
            (429, "RATE_LIMITED", "", Some("too-soon")),
            (
                500,
                "TRANSFER_LEADERSHIP_ERROR",
                "no cluster node found with id x",
                Some("member-unknown"),
            ),
            (
                500,
                "TRANSFER_LEADERSHIP_ERROR",
                "error transferring leadership: timeout",
                None,
            ),
            (
                400,
                "INVALID_FIELD",
                "need at least one voter in configuration",
                Some("refused-by-backend"),
            ),
            (
                400,
                "INVALID_FIELD",
                "add peer failed: leadership lost while committing log",
                None,
            ),
            (500, "UNHANDLED", "boom", None),
        ] {
            assert_eq!(
                refusal(status, code, message),
                expected,
                "{status} {code} {message}"
            );
        }
    }
}
