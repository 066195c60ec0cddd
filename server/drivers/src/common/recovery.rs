//! What the operations of a recovery have in common: the state of a single node, the choice of the
//! recovered cluster, and repeated attempts to verify it. Does not depend on any backend.

use std::{collections::BTreeSet, time::Duration};

use futures::future::join_all;
use quorate_driver_api::{Applied, Driver, Receipt};
use quorate_model::{Action, Answer, MemberId, NodeProbe, NodeState, RecoveryOperation, Step};
use serde_json::json;
use tokio::time::Instant;
use url::Url;

use super::{
    node::NodeResponse,
    outcome::not_sent,
    replacement::{Decision, Successor},
};
use crate::http::{NodeIdentity, origin};

/// How long a survivor may take to begin its snapshot. One that hangs must not delay the recovery.
pub(crate) const SAVE_BEGINS_WITHIN: Duration = Duration::from_secs(15);
const NEXT_ATTEMPT: Duration = Duration::from_millis(500);

/// What all backends report of a node; `None` if the response has no status.
pub(crate) fn node_probe<S>(response: &NodeResponse<S>) -> Option<NodeProbe> {
    let state = match response.answer {
        Answer::Answered => NodeState::Running,
        Answer::Sealed => NodeState::Sealed,
        Answer::NotStarted => NodeState::Empty,
        Answer::Denied(_) => NodeState::Denied,
        Answer::Silent(_) | Answer::InvalidResponse(_) | Answer::NotAsked => return None,
    };
    Some(NodeProbe {
        state,
        cluster_id: response.cluster_id.clone(),
        id: response.confirmed_id.clone(),
        ..NodeProbe::default()
    })
}

/// A node that has shown `identity`, and reports no more without the credential.
pub(crate) fn withheld_probe(identity: NodeIdentity) -> NodeProbe {
    NodeProbe {
        state: NodeState::Denied,
        cluster_id: identity.cluster_id,
        id: identity.member,
        ..NodeProbe::default()
    }
}

/// The part of a probe's `deadline` for the status. The rest is for [`complete_probe`].
pub(crate) fn status_wait(deadline: Duration) -> Duration {
    deadline * 3 / 4
}

/// The result of [`Driver::probe`]. Without a status, only a connection shows whether the node runs.
pub(crate) async fn complete_probe<D: Driver + ?Sized>(
    driver: &D,
    address: &str,
    reported: Option<NodeProbe>,
    deadline: Duration,
) -> NodeProbe {
    let has_status = reported.is_some();
    let mut probe = reported.unwrap_or_default();
    if !has_status && driver.is_listening(address, deadline / 4).await {
        probe.state = NodeState::Listening;
    }
    address.clone_into(&mut probe.address);
    probe
}

/// Decides on the steps that name nodes by their addresses. `None` if the step is no such one, or may go on.
pub(crate) async fn decide(
    driver: &impl Driver,
    step: &Step,
    status_timeout: Duration,
) -> Option<Decision> {
    let Action::Recover { operation } = &step.action else {
        return None;
    };
    // A probe may need several calls.
    let deadline = status_timeout * 4;
    match operation {
        RecoveryOperation::Adopt { addresses, .. } => {
            let probes = addresses
                .iter()
                .map(|address| driver.probe(address, deadline));
            Some(adopt(&join_all(probes).await))
        }
        RecoveryOperation::Save { member, address } => {
            let node = driver.probe(address, deadline).await;
            let why = why_no_source(&node, member, driver.cluster_id())?;
            let text = format!("No snapshot was saved: the node at {address} {why}.");
            Some(Decision::Refuse(not_sent("source-unavailable", text)))
        }
        RecoveryOperation::Restore { .. } | RecoveryOperation::Verify => None,
    }
}

fn adopt(nodes: &[NodeProbe]) -> Decision {
    let addresses: Vec<&str> = nodes.iter().map(|node| node.address.as_str()).collect();
    let listed = addresses.join(", ");
    let ids: BTreeSet<&String> = nodes.iter().flat_map(|node| &node.cluster_id).collect();
    if ids.len() > 1 {
        let text = format!("The nodes at {listed} belong to different clusters.");
        return Decision::Refuse(not_sent("two-clusters", text));
    }
    let responds = |node: &NodeProbe| match node.state {
        NodeState::Running => true,
        NodeState::Denied => node.cluster_id.is_some(),
        _ => false,
    };
    if !nodes.iter().any(responds) {
        let text = format!("No cluster responds at {listed}.");
        return Decision::Refuse(not_sent("no-response", text));
    }
    let cluster_id = ids.first().map(|id| (*id).clone());
    let received = json!({ "cluster_id": cluster_id, "addresses": addresses });
    let addresses: Vec<Url> = addresses
        .iter()
        .filter_map(|address| origin(address).ok())
        .collect();
    Decision::accept(
        Successor {
            cluster_id,
            addresses,
        },
        received,
    )
}

/// Why `node` cannot give a snapshot of `member` of the cluster with the ID `known`.
fn why_no_source(node: &NodeProbe, member: &MemberId, known: Option<String>) -> Option<String> {
    let why = match node.state {
        NodeState::Stopped => "accepts no connection",
        NodeState::Listening => "reports no status",
        NodeState::Empty => "has no data",
        NodeState::Sealed => "is sealed",
        NodeState::Denied => "rejects Quorate's credential",
        NodeState::Running => {
            if node.cluster_id.is_none() || known.is_none() || node.cluster_id == known {
                let other = node.id.as_ref().filter(|id| *id != member)?;
                return Some(format!("is {other}, not {member}"));
            }
            "belongs to another cluster"
        }
    };
    Some(why.to_owned())
}

/// Repeats `attempt` for up to `within`, because a cluster that has just started needs a moment. Its
/// error is a full sentence.
pub(crate) async fn verify<F: Future<Output = Result<Receipt, String>>>(
    within: Duration,
    attempt: impl Fn() -> F,
) -> Applied {
    let until = Instant::now() + within;
    loop {
        match attempt().await {
            Ok(receipt) => return Applied::Accepted(receipt),
            Err(text) if Instant::now() + NEXT_ATTEMPT >= until => {
                return not_sent("not-verified", text);
            }
            Err(_) => {}
        }
        tokio::time::sleep(NEXT_ATTEMPT).await;
    }
}
