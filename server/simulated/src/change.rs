//! Applies one step to the simulated cluster, with the scripted faults.

use std::time::Duration;

use quorate_driver_api::{Applied, Exchange, Receipt, SnapshotReceipt, SnapshotTarget};
use quorate_model::{Action, MemberId, NodeState, RecoveryOperation, Role, Step};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use tokio::time::Instant;

use crate::{
    Fault, SimulatedCluster,
    node::Running,
    poll::probe,
    raft::{Pending, World},
};

/// How often a held response checks whether it was released.
const CHECK_HELD_EVERY: Duration = Duration::from_millis(10);

/// Why the simulated backend refuses.
struct Refusal {
    code: &'static str,
    text: String,
}

pub(super) async fn apply(
    cluster: &SimulatedCluster,
    step: &Step,
    target: &SnapshotTarget,
) -> Applied {
    let (fault, wait) = {
        let mut world = cluster.lock();
        world.sent.push(step.clone());
        (world.faults.pop_front(), world.status_timeout)
    };
    match &fault {
        Some(Fault::Slow(delay)) => tokio::time::sleep(*delay).await,
        Some(Fault::Held) => {
            while cluster.lock().holds {
                tokio::time::sleep(CHECK_HELD_EVERY).await;
            }
        }
        _ => {}
    }
    let sent = serde_json::to_value(step).unwrap_or(Value::Null);
    let lost = |text: &str| Applied::Unknown {
        exchange: Exchange {
            sent: sent.clone(),
            received: Value::Null,
        },
        text: text.to_owned(),
    };
    match fault {
        Some(Fault::Refuse { code, text }) => refused(sent, code, text),
        Some(Fault::LoseRequest) => {
            tokio::time::sleep(wait).await;
            lost("no complete response in time")
        }
        Some(Fault::LoseAnswer) => {
            let _ = cluster.with(|world| accept(world, step, None));
            tokio::time::sleep(wait).await;
            lost("the connection was closed before the response was complete")
        }
        fault => match cluster.with(|world| accept(world, step, fault.as_ref())) {
            Err(Refusal { code, text }) => refused(sent, code.to_owned(), text),
            Ok(deferred) => match &step.action {
                Action::Snapshot => {
                    let leader = cluster.lock().leader();
                    snapshot(cluster, leader, sent, target).await
                }
                Action::Recover {
                    operation: RecoveryOperation::Save { member, .. },
                } => snapshot(cluster, Some(member.clone()), sent, target).await,
                action => Applied::Accepted(Receipt {
                    member: new_member(cluster, action),
                    deferred,
                    ..receipt_of(sent)
                }),
            },
        },
    }
}

/// Accepts the step if the backend would. Returns whether it is applied later.
fn accept(world: &mut World, step: &Step, fault: Option<&Fault>) -> Result<bool, Refusal> {
    if step.action == Action::Snapshot {
        return Ok(false);
    }
    if let Action::Recover { operation } = &step.action {
        return recover(world, operation).map(|()| false);
    }
    if world.leader().is_none() {
        return Err(refusal("no-leader", "there is no leader"));
    }
    if step.revision != world.revision() {
        return Err(refusal("revision-moved", "the membership has changed"));
    }
    possible(world, &step.action)?;
    let forget = fault == Some(&Fault::Forget);
    if !forget && world.apply_after == Duration::ZERO {
        world.change_membership(&step.action);
        return Ok(false);
    }
    let due = (!forget).then(|| Instant::now() + world.apply_after);
    world.pending.push(Pending {
        action: step.action.clone(),
        due,
    });
    Ok(true)
}

/// The cluster has no data, so a restore only adds an entry to its log.
fn recover(world: &mut World, operation: &RecoveryOperation) -> Result<(), Refusal> {
    let addresses = match operation {
        RecoveryOperation::Save { address, .. } => std::slice::from_ref(address),
        RecoveryOperation::Adopt { addresses, .. } => addresses.as_slice(),
        RecoveryOperation::Restore { .. } | RecoveryOperation::Verify => {
            if world.leader().is_none() {
                return Err(refusal("no-leader", "there is no leader"));
            }
            world.write(1);
            return Ok(());
        }
    };
    if addresses
        .iter()
        .any(|address| probe(world, address).state == NodeState::Running)
    {
        Ok(())
    } else {
        Err(refusal("no-response", "nothing responds at this address"))
    }
}

/// The backend's own checks. Like real backends, it does not check for a majority.
fn possible(world: &World, action: &Action) -> Result<(), Refusal> {
    let members = world.membership();
    let role = |id: &MemberId| {
        members
            .iter()
            .find(|each| each.id == *id)
            .map(|each| each.role)
    };
    match action {
        Action::AddLearner { address, .. } => {
            let node = world.nodes.values().find(|node| node.address == *address);
            match node {
                Some(node) if node.running == Running::Up => Ok(()),
                _ => Err(refusal(
                    "newcomer-unreachable",
                    "nothing responds at this address",
                )),
            }
        }
        Action::Promote { member } => match role(member) {
            Some(Role::Learner) => Ok(()),
            Some(_) => Err(refusal("already-voter", "it is already a voter")),
            None => Err(refusal("member-unknown", "this member does not exist")),
        },
        Action::Demote { member } => match role(member) {
            Some(Role::Learner) => Err(refusal("already-learner", "it is already a learner")),
            Some(_) => Ok(()),
            None => Err(refusal("member-unknown", "this member does not exist")),
        },
        // As in OpenBao, removing an unknown member succeeds and does nothing.
        Action::Remove { .. }
        | Action::Transfer { .. }
        | Action::Snapshot
        | Action::Defragment { .. }
        | Action::CheckIntegrity
        | Action::Compact
        | Action::Disarm
        | Action::AcceptCluster
        | Action::Recover { .. } => Ok(()),
    }
}

fn new_member(cluster: &SimulatedCluster, action: &Action) -> Option<MemberId> {
    let Action::AddLearner { address, .. } = action else {
        return None;
    };
    let world = cluster.lock();
    world
        .nodes
        .iter()
        .find(|(_, node)| node.address == *address)
        .map(|(id, _)| id.clone())
}

async fn snapshot(
    cluster: &SimulatedCluster,
    member: Option<MemberId>,
    sent: Value,
    target: &SnapshotTarget,
) -> Applied {
    let (index, term) = {
        let world = cluster.lock();
        let node = member.as_ref().and_then(|id| world.nodes.get(id));
        (node.map(|node| node.last_index), node.map(|node| node.term))
    };
    let text = format!("simulated snapshot at index {}", index.unwrap_or(0));
    // As many bytes as the log has entries.
    let entries = index.and_then(|index| usize::try_from(index).ok());
    let padding = entries.unwrap_or(0).saturating_sub(text.len());
    let body = format!("{text}{}\n", ".".repeat(padding));
    if let Err(error) = tokio::fs::write(&target.file, &body).await {
        return refused(sent, "file-not-written".to_owned(), error.to_string());
    }
    let digest = Sha256::digest(body.as_bytes());
    let receipt = SnapshotReceipt {
        file: Some(target.file.clone()),
        bytes: u64::try_from(body.len()).ok(),
        sha256: Some(digest.iter().map(|byte| format!("{byte:02x}")).collect()),
        index,
        term,
        member: member.map(|id| id.0),
        ..SnapshotReceipt::default()
    };
    Applied::Accepted(Receipt {
        snapshot: Some(Box::new(receipt)),
        ..receipt_of(sent)
    })
}

fn receipt_of(sent: Value) -> Receipt {
    Receipt {
        exchange: Exchange {
            sent,
            received: json!({ "ok": true }),
        },
        ..Receipt::default()
    }
}

fn refused(sent: Value, code: String, text: String) -> Applied {
    let received = json!({ "code": code, "text": text });
    Applied::Refused {
        exchange: Exchange { sent, received },
        code,
        text,
    }
}

fn refusal(code: &'static str, text: &str) -> Refusal {
    Refusal {
        code,
        text: text.to_owned(),
    }
}
