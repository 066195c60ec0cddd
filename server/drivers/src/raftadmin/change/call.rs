//! Chooses the call for one step, after the checks that the library does not make. Sends nothing.

use quorate_model::{Action, Member, MemberId, Membership, Role, Step};

use crate::{
    Applied,
    common::outcome::not_sent,
    http::{has_port, origin},
    raftadmin::messages::Method,
};

/// The call for one step.
pub(super) struct Call {
    pub method: Method,
    /// The member to change.
    pub id: String,
    pub address: String,
    /// Whether this changes the membership and is therefore sent as compare-and-set.
    pub is_compared: bool,
}

/// The call for an action, with the members as the leader has them.
pub(super) fn plan_call(
    step: &Step,
    members: &Membership,
    leader: &MemberId,
) -> Result<Call, Applied> {
    let known = |id: &MemberId| -> Result<&Member, Applied> {
        let unknown = || {
            not_sent(
                "member-unknown",
                format!("{id} is not a member; nothing was sent."),
            )
        };
        members.member(id).ok_or_else(unknown)
    };
    let about = |method: Method, member: &Member, is_compared: bool| Call {
        method,
        id: member.id.0.clone(),
        address: member.address.clone(),
        is_compared,
    };
    let alone = |method: Method| Call {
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
) -> Result<Call, Applied> {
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
    Ok(Call {
        method: Method::AddNonvoter,
        id: id.0.clone(),
        address: address.to_owned(),
        is_compared: true,
    })
}
