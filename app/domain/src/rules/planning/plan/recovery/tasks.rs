//! The machine task of each step of a recovery.

use quorate_model::{
    MachineAction, MachineTask, Member, RecoveryProcedure, RecoveryStep as Step, TaskMember,
    TaskPeer, TaskSnapshot,
};

use crate::{
    rules::planning::plan::tasks::{identity_of, member_of, placed},
    text::RecoveryFacts,
};

/// `None` if nothing happens on the machine of `member` in this step.
pub(super) fn task_of(
    step: Step,
    member: &Member,
    facts: &RecoveryFacts<'_>,
) -> Option<MachineTask> {
    let action = match step {
        Step::Check | Step::Rewrite | Step::Load => rewrite(member, facts)?,
        Step::Retire => MachineAction::Retire,
        Step::Stop => MachineAction::KeepOff,
        Step::Empty => MachineAction::Empty,
        Step::Start => MachineAction::Start,
        Step::Unseal => MachineAction::Unseal { migrates: false },
        Step::Reach => MachineAction::Reach,
        _ => return None,
    };
    let member = TaskMember {
        is_new: facts.has_new_machines && step != Step::Retire,
        // Only until the plan stops it: a sealed node does not listen.
        has_open_raft_port: step == Step::Check
            && facts.listening.contains(&member.address.as_str()),
        ..member_of(member)
    };
    let task = MachineTask {
        is_check: step == Step::Check,
        ..MachineTask::new(facts.token, member, action)
    };
    Some(placed(task, identity_of(facts.view), facts.registration))
}

/// The action that gives a member the data of the source.
fn rewrite(member: &Member, facts: &RecoveryFacts<'_>) -> Option<MachineAction> {
    let snapshot = facts.snapshot.map(|snapshot| TaskSnapshot {
        id: snapshot.id.clone(),
        sha256: snapshot.sha256.clone(),
        size_bytes: snapshot.size_bytes,
    });
    let peer = |member: &Member| TaskPeer {
        name: member.name.clone(),
        address: member.address.clone(),
    };
    Some(match (facts.view.kind.recovery_procedure(), snapshot) {
        (RecoveryProcedure::RebuildVoters, snapshot) => MachineAction::Rebuild {
            snapshot,
            peers: facts.recovery.members.iter().map(peer).collect(),
            revision_bump: facts.revision_bump,
            version: facts.version.map(str::to_owned),
        },
        (RecoveryProcedure::SingleSealedNode, None) => MachineAction::WritePeers {
            id: member.id.to_string(),
        },
        (RecoveryProcedure::SingleSealedNode, Some(snapshot)) => MachineAction::Load {
            snapshot,
            has_shamir_seal: facts
                .origin
                .and_then(|origin| origin.seal.as_deref())
                .is_none_or(|seal| seal == "shamir"),
            cluster_id: facts.recovery.cluster_id.clone(),
        },
        (RecoveryProcedure::ProgramCommand, snapshot) => MachineAction::RunRecovery {
            snapshot,
            groups: facts.groups.to_vec(),
        },
        (RecoveryProcedure::Unsupported, _) => return None,
    })
}
