//! The two quorum rings of a change: before → after.

use quorate_model::{Action, ClusterView, MemberId, MemberState, Picture, PictureMember, Role};

use crate::rules::preflight::projected_quorum;

pub(super) fn before(view: &ClusterView, action: &Action) -> Picture {
    Picture {
        quorum: view.quorum.clone(),
        members: members(view, action),
        leader: view.leader.member.clone(),
    }
}

pub(super) fn after(view: &ClusterView, action: &Action) -> Picture {
    let mut after = before(view, action);
    after.quorum = projected_quorum::after(view, action);
    match action {
        Action::AddLearner { address, member } => {
            after.members.push(new_member(address, member.as_ref()));
        }
        Action::Promote { member } => after.set_role(member, Role::Voter),
        Action::Demote { member } => after.set_role(member, Role::Learner),
        Action::Remove { member } => after.members.retain(|other| other.id != *member),
        Action::Transfer { member } => after.leader.clone_from(member),
        Action::Snapshot
        | Action::Defragment { .. }
        | Action::CheckIntegrity
        | Action::Compact
        | Action::Disarm
        | Action::AcceptCluster
        | Action::Recover { .. } => {}
    }
    after
}

fn members(view: &ClusterView, action: &Action) -> Vec<PictureMember> {
    // The leader is shown next to the ring, which looks the same before and after.
    let moves_leadership = matches!(action, Action::Transfer { .. });
    view.members
        .iter()
        .map(|member| {
            let changed = !moves_leadership && action.member() == Some(&member.id);
            PictureMember::of(member, changed)
        })
        .collect()
}

fn new_member(address: &str, id: Option<&MemberId>) -> PictureMember {
    let id = id.cloned().unwrap_or_else(|| MemberId::from(address));
    PictureMember {
        name: id.to_string(),
        id,
        role: Role::Learner,
        state: MemberState::Unknown,
        zone: None,
        changed: true,
        in_maintenance: false,
    }
}
