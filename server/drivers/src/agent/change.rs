//! Sends one change to the leader, with the membership revision it was decided on, and interprets
//! the response.

use quorate_driver_api::{Applied, Exchange, Receipt, SnapshotReceipt};
use quorate_model::{Action, MemberId, RecoveryOperation, Step};
use serde_json::{Value, json};
use url::Url;

use super::{
    Agent,
    answers::{ChangeReceipt, ErrorBody, SnapshotMark},
    probe::group_url,
};
use crate::{
    common::{
        outcome::{not_sent, refused},
        wire_text::is_safe_identifier,
    },
    http::{Reply, RequestError, address_of},
};

/// How many redirects to another leader to follow. A node that redirects has changed nothing.
const MAX_REDIRECTS: u32 = 2;

pub(super) async fn apply(agent: &Agent, step: &Step) -> Applied {
    if let Action::Recover { operation } = &step.action {
        return match operation {
            RecoveryOperation::Verify => agent.verify().await,
            _ => not_sent("not-supported", "Agents cannot do this while they run."),
        };
    }
    if agent
        .multi_group
        .as_ref()
        .is_some_and(|program| program.has_many_groups())
    {
        return not_sent(
            "no-group",
            "This program runs many groups, and no group is given.",
        );
    }
    let Some(leader) = step.leader.clone() else {
        return not_sent("no-leader", "No leader is known.");
    };
    let body = body(step);
    let mut target = leader;
    for redirects in 0..=MAX_REDIRECTS {
        let Some(url) = agent.memory().url_of(&target) else {
            let text = format!("The address of the agent of {target} is unknown.");
            return not_sent("no-address", text);
        };
        match send(agent, &url, &body).await {
            SendResult::Redirect(next) if redirects < MAX_REDIRECTS && next != target => {
                target = next
            }
            SendResult::Redirect(next) => {
                let exchange = exchange(&url, &body, json!({ "leader": next }));
                return refused(
                    exchange,
                    "not-leader",
                    "The members disagree about the leader.",
                );
            }
            SendResult::Done(applied) => return applied,
        }
    }
    not_sent("not-leader", "No member is the leader.")
}

// Created once for each change and consumed immediately.
#[allow(clippy::large_enum_variant)]
enum SendResult {
    Done(Applied),
    /// Nothing changed; this member is reported as the leader.
    Redirect(MemberId),
}

fn body(step: &Step) -> Value {
    let address = match &step.action {
        Action::AddLearner { address, .. } => Some(address),
        _ => None,
    };
    json!({
        "action": step.action.verb().as_str(),
        "member": step.action.member(),
        "address": address,
        "expected_revision": step.revision,
    })
}

async fn send(agent: &Agent, url: &Url, body: &Value) -> SendResult {
    let to = group_url(url, &agent.group, Some("changes"));
    let call = agent
        .client
        .post(&to, body)
        .within(agent.connection.change_timeout);
    match call.bearer(agent.connection.token.as_ref()).send().await {
        Ok(reply) => answered(&to, body, &reply),
        Err(why) => SendResult::Done(unanswered(&to, body, &why)),
    }
}

fn unanswered(url: &Url, body: &Value, why: &RequestError) -> Applied {
    let exchange = exchange(url, body, json!({ "error": why.to_string() }));
    if why.was_sent() {
        return Applied::Unknown {
            exchange,
            text: why.to_string(),
        };
    }
    refused(exchange, why.code(), why.to_string())
}

fn answered(url: &Url, body: &Value, reply: &Reply) -> SendResult {
    let received = json!({ "status": reply.status, "body": reply.record() });
    let exchange = exchange(url, body, received);
    if reply.status == 200 {
        return SendResult::Done(accepted(exchange, reply, body));
    }
    let problem: Option<ErrorBody> = reply.json().ok();
    let leader = problem.as_ref().and_then(|problem| problem.leader.clone());
    match (reply.status, problem, leader) {
        (421, Some(_), Some(hint)) => SendResult::Redirect(MemberId(hint.member)),
        // Only these prove that nothing was changed.
        (status, Some(problem), _)
            if (400..500).contains(&status)
                || ["core-stopped", "no-quorum"].contains(&problem.code.as_str()) =>
        {
            SendResult::Done(refused(exchange, &problem.code, problem.detail))
        }
        (300..500, None, _) => {
            let why = reply.problem().unwrap_or(RequestError::NotJson);
            SendResult::Done(refused(exchange, why.code(), why.to_string()))
        }
        // The agent failed, or a proxy answered in its place.
        (status, problem, _) => {
            let detail = problem.map(|problem| problem.detail);
            let text = detail
                .filter(|detail| !detail.is_empty())
                .or_else(|| reply.problem().map(|why| why.to_string()))
                .unwrap_or_else(|| format!("the response was {status} without a message"));
            SendResult::Done(Applied::Unknown { exchange, text })
        }
    }
}

fn accepted(exchange: Exchange, reply: &Reply, body: &Value) -> Applied {
    let Ok(receipt) = reply.json::<ChangeReceipt>() else {
        let text = "the response was 200, but its body could not be read".to_owned();
        return Applied::Unknown { exchange, text };
    };
    if !["done", "other"].contains(&receipt.outcome.as_str()) {
        let text = format!(
            "the agent reports the unknown outcome \"{}\"",
            receipt.outcome
        );
        return Applied::Unknown { exchange, text };
    }
    let snapshot = (body["action"] == "snapshot").then(|| {
        let ChangeReceipt {
            member, snapshot, ..
        } = receipt.clone();
        Box::new(snapshot_receipt(member, snapshot.as_ref()))
    });
    Applied::Accepted(Receipt {
        exchange,
        snapshot,
        member: receipt.member.map(MemberId),
        deferred: false,
        // The change is done, so an invalid note is dropped instead of failing the response.
        note: receipt
            .note
            .filter(|note| is_safe_identifier(note) && !note.is_empty()),
    })
}

/// A snapshot that stays on the node.
fn snapshot_receipt(member: Option<String>, mark: Option<&SnapshotMark>) -> SnapshotReceipt {
    SnapshotReceipt {
        index: mark.map(|mark| mark.index),
        term: mark.map(|mark| mark.term),
        member,
        ..SnapshotReceipt::default()
    }
}

/// `url` is the full URL the change was sent to.
fn exchange(url: &Url, body: &Value, received: Value) -> Exchange {
    let path = url.path();
    let sent = json!({
        "to": address_of(url),
        "request": format!("POST {path}"),
        "body": body,
    });
    Exchange { sent, received }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::panic)]

    use super::*;

    fn note_in(body: &str) -> Option<String> {
        let reply = Reply {
            status: 200,
            headers: http::header::HeaderMap::new(),
            body: body.to_owned().into(),
            certificate: None,
        };
        match accepted(Exchange::default(), &reply, &json!({ "action": "remove" })) {
            Applied::Accepted(receipt) => receipt.note,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn keeps_only_notes_that_are_safe_to_display() {
        let response = r#"{"outcome":"done","member":"n4","note":"Stop the process of n4."}"#;
        assert_eq!(
            note_in(response).as_deref(),
            Some("Stop the process of n4.")
        );
        for invalid in [
            r#"{"outcome":"done","member":"n4"}"#,
            r#"{"outcome":"done","member":"n4","note":""}"#,
            r#"{"outcome":"done","member":"n4","note":"4n\u202e"}"#,
        ] {
            assert_eq!(note_in(invalid), None, "{invalid}");
        }
    }
}
