//! Applies one step: sends one change to the leader and interprets the response. A follower would
//! forward the change and give up after five seconds, whatever its result. So the driver first
//! checks that the controller still leads. A change is never sent twice.

use std::time::Instant;

use quorate_model::{Action, MemberId, Role, Step};
use reqwest::Method;
use serde_json::{Value, json};
use url::Url;

use super::{
    Openziti,
    answers::{DataEnvelope, Problem, Row, SnapshotMade, host_of},
    identity::Identity,
    memory::RoleChange,
    outcome::{index_in, interpret_reply, leader_unreadable, read_exchange},
    probe::{ControllerError, fabric},
};
use crate::{
    Applied, Exchange, Receipt, SnapshotReceipt,
    common::{
        outcome::{accepted, interpret_error, not_sent, refused, reply_record},
        polling::leader_of,
    },
    http::Reply,
};

/// The path of a snapshot: next to the database. The controller fills in the placeholders, so that
/// users cannot choose a path on its disk.
const SNAPSHOT: &str = "__DB_DIR__/__DB_FILE__-quorate-__DATE__-__TIME__-index-__RAFT_INDEX__";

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
    async fn leader_now(&self, step: &Step) -> Result<(Url, Vec<Row>), Applied> {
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
    async fn list(&self, leader: &Url) -> Result<(Vec<Row>, Option<Identity>), ControllerError> {
        let wait = self.cluster.status_timeout * 2;
        self.controllers.list(leader, wait).await
    }

    fn learn_added(&self, row: &Row) {
        let mut state = self.cluster.state();
        state.memory.evidence.learn_added(&row.id, &row.address);
    }

    async fn add(
        &self,
        leader: &Url,
        rows: &[Row],
        address: &str,
        member: Option<&MemberId>,
    ) -> Result<Applied, Applied> {
        if host_of(address).is_none() || !address.starts_with("tls:") {
            let text = "The address must be a control address like tls:host:6262.";
            return Err(not_sent("address-malformed", text));
        }
        let taken = rows.iter().find(|row| {
            let same_id = member.is_some_and(|id| row.id == id.as_str());
            let same_address = row.address.eq_ignore_ascii_case(address);
            // Adding a member removes any other controller with the same ID. Controllers that are
            // only connected are listed too, and may be added.
            (same_id && !same_address) || (same_address && (row.voter || !row.connected))
        });
        if let Some(row) = taken {
            let text = format!("{} at {} is already listed.", row.id, row.address);
            return Err(refused(read_exchange(leader), "already-member", text));
        }
        let request = Request {
            path: "cluster/add-member",
            body: Some(json!({ "address": address, "isVoter": false })),
        };
        let (exchange, _) = self.send_accepted(leader, &request).await?;
        // Only the member list contains the ID of the new member.
        let listed = self.list(leader).await.map(|(rows, _)| rows);
        let listed = listed.unwrap_or_default();
        let is_new = |row: &&Row| row.address.eq_ignore_ascii_case(address);
        let row = listed.iter().find(is_new);
        if let Some(row) = row {
            self.learn_added(row);
        }
        let id = row.map(|row| MemberId::from(row.id.as_str()));
        Ok(accepted(exchange, id))
    }

    async fn change_role(
        &self,
        leader: &Url,
        rows: &[Row],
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
        row: &Row,
        exchange: Exchange,
        reply: &Reply,
        judged: Applied,
    ) -> Applied {
        let message = Problem::of(&reply.body).map(|problem| problem.text());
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
        rows: &[Row],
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
        rows: &[Row],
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
        let request = Request {
            path: "database/snapshot",
            body: Some(json!({ "path": SNAPSHOT })),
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
        let made: Option<DataEnvelope<SnapshotMade>> = reply.json().ok();
        let index = made.and_then(|made| index_in(&made.data.path));
        let member = step
            .leader
            .clone()
            .or_else(|| self.cluster.state().leader.clone());
        Ok(Applied::Accepted(Receipt {
            exchange,
            snapshot: Some(Box::new(SnapshotReceipt {
                index,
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

fn find_member<'a>(leader: &Url, rows: &'a [Row], member: &MemberId) -> Result<&'a Row, Applied> {
    let row = rows.iter().find(|row| row.id == member.as_str());
    row.ok_or_else(|| {
        let text = "OpenZiti does not list this member.";
        refused(read_exchange(leader), "member-unknown", text)
    })
}
