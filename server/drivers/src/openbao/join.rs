//! Adds a new member: Quorate asks the new node, without any token, to join the leader as a
//! non-voter, unless it has begun to join by its own `retry_join`.
//!
//! The node's response is interpreted but never shown. Otherwise a mistyped address
//! would let users read responses of other services.

use std::collections::BTreeSet;

use ::http::Method;
use quorate_driver_api::{Applied, Exchange};
use quorate_model::MemberId;
use serde_json::{Value, json};
use url::Url;

use super::{
    Openbao,
    answers::{Configuration, SealStatus},
    change::{deferred, request_record},
    probe::node_id,
    replies::api_url,
};
use crate::{
    common::outcome::{accepted, interpret_error, not_sent, refused},
    http,
    http::{Reply, RequestError, address_of},
};

impl Openbao {
    pub(super) async fn join(&self, leader: &Url, address: &str) -> Applied {
        let Ok(new_node) = http::origin(address) else {
            let text = "The address must be like https://host:8200.";
            return not_sent("address-malformed", text);
        };
        let (id, status) = match self.check_new_node(&new_node, leader).await {
            Ok(found) => found,
            Err((code, text)) => {
                let request = json!({ "method": "GET", "url": api_url(&new_node, "sys/seal-status").as_str() });
                return refused(
                    Exchange {
                        sent: request,
                        received: json!({ "problem": text }),
                    },
                    code,
                    &text,
                );
            }
        };
        let before = self.member_ids(leader).await;
        if id.is_some() && before.is_none() {
            let text = "The leader does not list its members, so the ID of the new node cannot be checked.";
            return not_sent("leader-not-reachable", text);
        }
        if let Some(id) = id
            .as_ref()
            .filter(|id| before.iter().any(|ids| ids.contains(*id)))
        {
            let text = format!(
                "The new node has the node_id {id} of a member, and would take its place. Give it another node_id, or remove {id} first."
            );
            return not_sent("already-member", &text);
        }
        if status.initialized {
            return self.check_joining(&new_node, id).await;
        }
        // With a Shamir seal, only a join with `retry` remembers that the node must not vote. It
        // completes when an operator unseals the node.
        let needs_unseal = !status.is_automatic();
        let body = self.join_body(leader, needs_unseal);
        let url = api_url(&new_node, "sys/storage/raft/join");
        let request = request_record(&Method::POST, &url, &without_certificate(&body));
        let before = before.filter(|_| id.is_none());
        let call = self
            .client
            .post(&url, &body)
            .within(self.cluster.change_timeout);
        match call.send().await {
            Ok(reply) => {
                let id = match before.filter(|_| reply.status == 200 && !needs_unseal) {
                    Some(before) => self.added_member(leader, &before).await,
                    None => id,
                };
                // The cluster itself reports the address of the new member only seconds later.
                if let Some(id) = &id {
                    let mut state = self.cluster.state();
                    state
                        .address_book
                        .learn_confirmed(&[(id.clone(), new_node)]);
                }
                interpret_join(request, &reply, id, needs_unseal)
            }
            Err(why) => interpret_error(request, &why),
        }
    }

    /// An empty node reports `initialized` as soon as its `retry_join` reaches a member. Only a request
    /// to join shows whether it has data: then it succeeds, even without a leader's address. A complete
    /// request would compete with the node's own, and leave its role to chance.
    async fn check_joining(&self, node: &Url, id: Option<MemberId>) -> Applied {
        let url = api_url(node, "sys/storage/raft/join");
        let body = json!({ "retry": false });
        let sent = request_record(&Method::POST, &url, &body);
        let call = self
            .client
            .post(&url, &body)
            .within(self.cluster.change_timeout);
        let reply = match call.send().await {
            Ok(reply) => reply,
            Err(why) => {
                let (code, text) = unreachable(&why);
                return refused(
                    Exchange {
                        sent,
                        received: json!({ "problem": text }),
                    },
                    code,
                    text,
                );
            }
        };
        let exchange = Exchange {
            sent,
            received: json!({ "status": reply.status }),
        };
        match reply.status {
            500 if is_join_failure(&reply) => deferred(accepted(exchange, id)),
            200 => refused(
                exchange,
                "newcomer-not-fresh",
                "The new node already has data. If it has just joined by itself, the members show it in a few seconds. Otherwise stop it, move its data aside, start it and try again.",
            ),
            _ => refused(exchange, "join-refused", "The new node refused to join."),
        }
    }

    /// The IDs in the leader's configuration.
    async fn member_ids(&self, leader: &Url) -> Option<BTreeSet<MemberId>> {
        let node = self.node(leader, self.cluster.status_timeout);
        let reported = node.get_data::<Configuration>("sys/storage/raft/configuration");
        let reported = reported.await.ok()?;
        let ids = reported.config.servers.into_iter();
        Some(ids.map(|server| MemberId(server.node_id)).collect())
    }

    /// The member added since `before`. Without the ID header a node does not report its ID, but
    /// the leader lists it before the node answers.
    async fn added_member(&self, leader: &Url, before: &BTreeSet<MemberId>) -> Option<MemberId> {
        let now = self.member_ids(leader).await?;
        let mut new = now.difference(before);
        new.next().filter(|_| new.next().is_none()).cloned()
    }

    fn join_body(&self, leader: &Url, needs_unseal: bool) -> Value {
        let mut body = json!({
            "leader_api_addr": address_of(&self.leader_api_url(leader)),
            "non_voter": true,
            "retry": needs_unseal,
        });
        let authority = self
            .ca_pem
            .as_deref()
            .and_then(|pem| std::str::from_utf8(pem).ok());
        if let (Some(authority), "https") = (authority, leader.scheme()) {
            body["leader_ca_cert"] = json!(authority);
        }
        if let Some(name) = &self.tls_server_name {
            body["leader_tls_servername"] = json!(name);
        }
        body
    }

    /// The leader's own API address: the new node may not be able to use the address that Quorate
    /// uses.
    fn leader_api_url(&self, leader: &Url) -> Url {
        let reported = self.cluster.state().memory.leader_address.clone();
        reported.unwrap_or_else(|| leader.clone())
    }

    /// The ID, if reported, and the seal status of the new node, or why it cannot join.
    async fn check_new_node(
        &self,
        new_node: &Url,
        leader: &Url,
    ) -> Result<(Option<MemberId>, SealStatus), (&'static str, String)> {
        let (new_status, leader_status) =
            tokio::join!(self.seal_status(new_node), self.seal_status(leader));
        let (id, new_status) = new_status.map_err(|why| unreachable(&why))?;
        let (_, leader_status) = leader_status.map_err(|why| {
            (
                "leader-not-reachable",
                format!("The seal of the leader could not be read: {why}"),
            )
        })?;
        if new_status
            .storage_type
            .as_deref()
            .is_some_and(|storage| storage != "raft")
        {
            return Err((
                "newcomer-not-raft",
                "The new node does not use Raft storage.".to_owned(),
            ));
        }
        if let (Some(own), Some(wanted)) = (&new_status.cluster_id, &leader_status.cluster_id)
            && own != wanted
        {
            let text = "The new node belongs to another cluster. Check the address. If it has founded that cluster by mistake, stop it, remove the initialize block or the job that initializes it, and move its data aside.";
            return Err(("newcomer-not-fresh", text.to_owned()));
        }
        if new_status.has_other_seal_than(&leader_status) {
            let text = "The new node has another seal type than the cluster.";
            return Err(("newcomer-seal-differs", text.to_owned()));
        }
        Ok((id, new_status))
    }

    pub(super) async fn seal_status(
        &self,
        node: &Url,
    ) -> Result<(Option<MemberId>, SealStatus), RequestError> {
        let node = self.node(node, self.cluster.status_timeout);
        let call = node.get_without_token("sys/seal-status");
        let reply = call.send().await?.success()?;
        Ok((node_id(&reply), reply.json()?))
    }
}

/// Never includes text from the response, which may come from an unrelated service.
fn unreachable(why: &RequestError) -> (&'static str, String) {
    let text = match why {
        RequestError::Denied { .. }
        | RequestError::Status { .. }
        | RequestError::NotJson
        | RequestError::Shape(_)
        | RequestError::NotHttp
        | RequestError::TooLarge(_)
        | RequestError::Redirected(_) => {
            "The response from this address is not from OpenBao.".to_owned()
        }
        other => format!("The new node is unreachable: {other}."),
    };
    ("newcomer-unreachable", text)
}

fn interpret_join(sent: Value, reply: &Reply, id: Option<MemberId>, needs_unseal: bool) -> Applied {
    let exchange = Exchange {
        sent,
        received: json!({ "status": reply.status }),
    };
    match reply.status {
        // The field `joined` proves nothing, whether true or false; only the configuration shows
        // it.
        200..=299 if needs_unseal => deferred(accepted(exchange, id)),
        200..=299 => accepted(exchange, id),
        500 if is_join_failure(reply) => refused(
            exchange,
            "join-failed",
            "The new node could not join. Check its log. Usually it cannot reach the leader's address, does not trust its certificate, or has another seal.",
        ),
        300..=499 => refused(exchange, "join-refused", "The new node refused to join."),
        status => Applied::Unknown {
            exchange,
            text: format!("The new node responded with status {status}. The result is unknown."),
        },
    }
}

/// OpenBao has one error text for everything that prevents the first step of a join.
fn is_join_failure(reply: &Reply) -> bool {
    super::answers::errors(&reply.body)
        .is_some_and(|text| text.contains("failed to get raft challenge"))
}

/// A certificate is not secret, but it would fill the log.
fn without_certificate(body: &Value) -> Value {
    let mut shown = body.clone();
    if let Some(certificate) = shown.get_mut("leader_ca_cert") {
        *certificate = json!("(the configured authorities)");
    }
    shown
}
