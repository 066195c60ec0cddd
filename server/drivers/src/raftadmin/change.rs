//! Applies one step at the leader and interprets the response.
//!
//! The library silently accepts changes that do nothing or something else than intended: it
//! "demotes" and "removes" unknown IDs, transfers leadership to any address, and leaves a voter as
//! it is when it is added as a learner. So the driver first reads the leader's own configuration,
//! compares it with the one the step was decided on, and takes addresses only from there.
//!
//! Membership changes are sent as compare-and-set. raftadmin has no method for the index of the
//! configuration, but the library refuses a change with a wrong index and reports the right one. So
//! the driver sends a change with an impossible index, reads the configuration again, and then
//! sends the real change with the reported index. If anything changes in between, the library
//! refuses.
//!
//! A follower does not forward changes to the leader but refuses them. The driver does not retry at
//! another node, because the step was decided on for this leader.

use std::time::Duration;

use quorate_driver_api::{Applied, Depth, Exchange, Receipt, SnapshotReceipt};
use quorate_model::{Action, Member, MemberId, Membership, Role, Step};
use serde_json::{Value, json};
use url::Url;

use super::{
    Raftadmin,
    error_codes::{ChangeEffect, effect, excerpt, latest_index},
    grpc::{Limits, OperationResult, operate},
    messages::{AddRequest, Method, NameRequest, Nothing, TransferRequest},
    probe::{read_status, stats},
};
use crate::{
    common::outcome::{not_sent, refused},
    http::{address_of, has_port, origin},
};

/// How long an operation may wait in the library's queue.
const ENQUEUE: Duration = Duration::from_secs(5);
/// How long writing a snapshot may take.
const SNAPSHOT: Duration = Duration::from_secs(570);
/// An index that no configuration has.
const NO_INDEX: u64 = u64::MAX;

const NOT_LOOKED_UP: &str =
    "The leader did not report the index of its configuration; nothing was changed.";

impl Raftadmin {
    pub(super) async fn apply_step(&self, step: &Step) -> Applied {
        match self.prepare(step).await {
            Ok((url, call)) => self.send(step, &url, call).await,
            Err(refusal) => refusal,
        }
    }

    /// The leader's address and the call to send, after all the checks that the library does not
    /// make. `Err` is a refusal: nothing is sent.
    async fn prepare(&self, step: &Step) -> Result<(Url, ChangeCall), Applied> {
        let Some(leader) = &step.leader else {
            return Err(not_sent("no-leader", "No leader is known."));
        };
        if self.state().membership.is_none() {
            // Quorate may have just been started.
            self.poll_members(Depth::Complete, self.status_timeout * 2)
                .await;
        }
        let Some(url) = self.state().url_of(leader) else {
            let text = format!("The raftadmin address of {leader} is unknown; nothing was sent.");
            return Err(not_sent("no-address", text));
        };
        let members = self.leaders_membership(step, &url, leader).await?;
        let call = plan_call(step, &members, leader)?;
        if let Action::AddLearner { address, .. } = &step.action {
            self.check_new_node(address, &members).await?;
        }
        Ok((url, call))
    }

    /// The leader's own configuration, if it still leads and the membership is unchanged.
    async fn leaders_membership(
        &self,
        step: &Step,
        url: &Url,
        leader: &MemberId,
    ) -> Result<Membership, Applied> {
        let reported = read_status(&self.clients.reads, url, self.status_timeout).await;
        let reported = reported.map_err(|why| {
            let text = format!("{leader} does not respond, so nothing was sent: {why}.");
            not_sent("leader-not-heard", text)
        })?;
        let own = reported.configuration.member(leader);
        if reported.leads_from().is_none()
            || reported.leads_from() != own.map(|member| member.address.as_str())
        {
            let text = format!("{leader} is no longer the leader; nothing was sent.");
            return Err(not_sent("not-leader", text));
        }
        if reported.configuration.revision != step.revision {
            let text = "The membership has changed since the decision; nothing was sent.";
            return Err(not_sent("membership-changed", text));
        }
        Ok(reported.configuration)
    }

    /// Refuses a node of another cluster, which would then belong to two.
    async fn check_new_node(&self, address: &str, members: &Membership) -> Result<(), Applied> {
        let Some(url) = self.state().address_rule.of_address(address) else {
            return Ok(());
        };
        // A node that does not answer yet is harmless, because it gets no vote.
        let Ok(reported) = read_status(&self.clients.reads, &url, self.status_timeout).await else {
            return Ok(());
        };
        let theirs = &reported.configuration.members;
        let shares = theirs
            .iter()
            .any(|member| members.member(&member.id).is_some());
        if theirs.is_empty() || shares {
            return Ok(());
        }
        let text = format!("The node at {address} belongs to another cluster; nothing was sent.");
        Err(not_sent("of-another-cluster", text))
    }

    async fn send(&self, step: &Step, url: &Url, call: ChangeCall) -> Applied {
        if call.method == Method::Snapshot {
            return self.snapshot(step, url, call).await;
        }
        let index = match self.index_to_compare(step, url, &call).await {
            Ok(index) => index,
            Err(refusal) => return refusal,
        };
        let outcome = self.send_call(url, &call, index).await;
        let exchange = exchange(url, &call, index, &outcome);
        let member = match &step.action {
            Action::AddLearner { member, .. } => member.clone(),
            _ => None,
        };
        to_applied(exchange, &outcome, member, None)
    }

    /// The index of the configuration that the step was decided on. 0, which disables the
    /// comparison, for calls that do not change the membership and if the library does not report
    /// an index.
    async fn index_to_compare(
        &self,
        step: &Step,
        url: &Url,
        call: &ChangeCall,
    ) -> Result<u64, Applied> {
        let Some(leader) = step.leader.as_ref().filter(|_| call.is_compared) else {
            return Ok(0);
        };
        let impossible = NameRequest {
            id: String::new(),
            previous_index: NO_INDEX,
        };
        let method = Method::DemoteVoter;
        let outcome = operate(
            &self.clients.changes,
            url,
            method,
            impossible,
            self.limits(),
        )
        .await;
        let index = match &outcome {
            OperationResult::Failed(message)
                if message.starts_with("configuration changed since") =>
            {
                latest_index(message).unwrap_or(0)
            }
            OperationResult::Done { .. } => 0,
            OperationResult::Failed(_) | OperationResult::NoResult(_) => {
                return Err(match effect(&outcome) {
                    Some(ChangeEffect::NotDone { code, text }) => not_sent(code, text),
                    _ => not_sent("leader-not-heard", NOT_LOOKED_UP),
                });
            }
        };
        self.leaders_membership(step, url, leader).await?;
        Ok(index)
    }

    async fn send_call(
        &self,
        url: &Url,
        call: &ChangeCall,
        previous_index: u64,
    ) -> OperationResult {
        let client = &self.clients.changes;
        let limits = self.limits();
        let id = call.id.clone();
        let address = call.address.clone();
        let method = call.method;
        match method {
            Method::AddNonvoter | Method::AddVoter => {
                let request = AddRequest {
                    id,
                    address,
                    previous_index,
                };
                operate(client, url, method, request, limits).await
            }
            Method::LeadershipTransferToServer => {
                let request = TransferRequest { id, address };
                operate(client, url, method, request, limits).await
            }
            Method::DemoteVoter | Method::RemoveServer => {
                let request = NameRequest { id, previous_index };
                operate(client, url, method, request, limits).await
            }
            _ => operate(client, url, method, Nothing {}, limits).await,
        }
    }

    fn limits(&self) -> Limits {
        Limits {
            enqueue: ENQUEUE.min(self.change_timeout),
            settle: self.change_timeout,
        }
    }

    /// Takes a snapshot, which stays on the leader. If only the newest configuration entry has not
    /// reached the state machine yet, the library refuses; a barrier waits for it.
    async fn snapshot(&self, step: &Step, url: &Url, call: ChangeCall) -> Applied {
        let client = &self.clients.changes;
        let limits = Limits {
            settle: SNAPSHOT,
            ..self.limits()
        };
        let mut outcome = operate(client, url, Method::Snapshot, Nothing {}, limits).await;
        if let OperationResult::Failed(message) = &outcome
            && message.starts_with("cannot take snapshot now")
        {
            let barrier = operate(client, url, Method::Barrier, Nothing {}, self.limits()).await;
            if matches!(barrier, OperationResult::Done { .. }) {
                outcome = operate(client, url, Method::Snapshot, Nothing {}, limits).await;
            }
        }
        let reported = stats(&self.clients.reads, url, self.status_timeout)
            .await
            .ok();
        let receipt = SnapshotReceipt {
            index: reported.as_ref().map(|reported| reported.snapshot_index),
            term: reported.as_ref().map(|reported| reported.snapshot_term),
            member: step.leader.as_ref().map(ToString::to_string),
            ..SnapshotReceipt::default()
        };
        to_applied(
            exchange(url, &call, 0, &outcome),
            &outcome,
            None,
            Some(Box::new(receipt)),
        )
    }
}

fn exchange(url: &Url, call: &ChangeCall, index: u64, outcome: &OperationResult) -> Exchange {
    let non_empty = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    let sent = json!({
        "to": address_of(url),
        "call": call.method.path(),
        "id": non_empty(&call.id),
        "address": non_empty(&call.address),
        // Null if the library compared nothing.
        "previous_index": (index > 0).then_some(index),
        // The call that returned the index and changed nothing.
        "index_asked_by": call.is_compared.then(|| {
            json!({ "call": Method::DemoteVoter.path(), "previous_index": NO_INDEX.to_string() })
        }),
    });
    let received: Value = match outcome {
        OperationResult::Done { index } => json!({ "index": (*index > 0).then_some(*index) }),
        OperationResult::Failed(message) => json!({ "error": excerpt(message) }),
        OperationResult::NoResult(error) => json!({ "problem": error.to_string() }),
    };
    Exchange { sent, received }
}

fn to_applied(
    exchange: Exchange,
    outcome: &OperationResult,
    member: Option<MemberId>,
    snapshot: Option<Box<SnapshotReceipt>>,
) -> Applied {
    match effect(outcome) {
        None => Applied::Accepted(Receipt {
            exchange,
            snapshot,
            member,
            ..Receipt::default()
        }),
        Some(ChangeEffect::NotDone { code, text }) => refused(exchange, code, text),
        Some(ChangeEffect::Unknown { text }) => Applied::Unknown { exchange, text },
    }
}

/// The call for one step.
struct ChangeCall {
    pub method: Method,
    /// The member to change.
    pub id: String,
    pub address: String,
    /// Whether this changes the membership and is therefore sent as compare-and-set.
    pub is_compared: bool,
}

/// The call for an action, with the members as the leader has them.
fn plan_call(step: &Step, members: &Membership, leader: &MemberId) -> Result<ChangeCall, Applied> {
    let known = |id: &MemberId| -> Result<&Member, Applied> {
        let unknown = || {
            not_sent(
                "member-unknown",
                format!("{id} is not a member; nothing was sent."),
            )
        };
        members.member(id).ok_or_else(unknown)
    };
    let about = |method: Method, member: &Member, is_compared: bool| ChangeCall {
        method,
        id: member.id.0.clone(),
        address: member.address.clone(),
        is_compared,
    };
    let alone = |method: Method| ChangeCall {
        method,
        id: String::new(),
        address: String::new(),
        is_compared: false,
    };
    match &step.action {
        Action::AddLearner { address, member } => {
            plan_new_member(address, member.as_ref(), members)
        }
        Action::Promote { member } => match known(member)? {
            voter if voter.role.votes() => Err(not_sent(
                "already-voter",
                format!("{member} is already a voter."),
            )),
            learner => Ok(about(Method::AddVoter, learner, true)),
        },
        Action::Demote { member } => match known(member)? {
            learner if !learner.role.votes() => Err(not_sent(
                "already-learner",
                format!("{member} is already a learner."),
            )),
            voter => {
                not_the_leader(voter, leader).map(|()| about(Method::DemoteVoter, voter, true))
            }
        },
        Action::Remove { member } => {
            let found = known(member)?;
            not_the_leader(found, leader)?;
            Ok(about(Method::RemoveServer, found, true))
        }
        Action::Transfer {
            member: Some(member),
        } => {
            let target = known(member)?;
            if target.id == *leader {
                return Err(not_sent(
                    "is-leader",
                    format!("{member} is already the leader."),
                ));
            }
            if target.role != Role::Voter {
                let text = format!("{member} is not a voter and cannot become the leader.");
                return Err(not_sent("target-not-voter", text));
            }
            Ok(about(Method::LeadershipTransferToServer, target, false))
        }
        Action::Transfer { member: None } => Ok(alone(Method::LeadershipTransfer)),
        Action::Snapshot => Ok(alone(Method::Snapshot)),
        Action::Defragment { .. }
        | Action::CheckIntegrity
        | Action::Compact
        | Action::Disarm
        | Action::AcceptCluster
        | Action::Recover { .. } => Err(not_sent(
            "not-supported",
            "raftadmin does not support this.",
        )),
    }
}

/// If the leader is demoted or removed, the library shuts its Raft down until the process restarts.
fn not_the_leader(member: &Member, leader: &MemberId) -> Result<(), Applied> {
    if member.id == *leader {
        let text = format!("{leader} is the leader. Transfer leadership first.");
        return Err(not_sent("is-leader", text));
    }
    Ok(())
}

fn plan_new_member(
    address: &str,
    id: Option<&MemberId>,
    members: &Membership,
) -> Result<ChangeCall, Applied> {
    let Some(id) = id else {
        let text = "The ID of the new member is missing. raftadmin does not report it.";
        return Err(not_sent("id-not-given", text));
    };
    let address = address.trim();
    let parsed = origin(&format!("http://{address}"));
    if parsed.is_err() || !has_port(address) || address.ends_with('/') {
        let text = "The address must be the Raft address of the new member, like 10.0.0.4:7000.";
        return Err(not_sent("address-malformed", text));
    }
    if members.member(id).is_some() {
        let text = format!("{id} is already a member; nothing was sent.");
        return Err(not_sent("already-member", text));
    }
    if let Some(other) = members
        .members
        .iter()
        .find(|other| other.address == address)
    {
        let text = format!(
            "{address} is the address of {}; nothing was sent.",
            other.id
        );
        return Err(not_sent("address-taken", text));
    }
    Ok(ChangeCall {
        method: Method::AddNonvoter,
        id: id.0.clone(),
        address: address.to_owned(),
        is_compared: true,
    })
}
