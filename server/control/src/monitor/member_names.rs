//! Resolves members by id or by a name that is unique in the cluster.

use quorate_domain::preflight;
use quorate_model::{Action, ClusterView, MemberId, MemberView};

use crate::{ControlError, Result};

/// `action` with the member's id in place of its name. A transfer without a name gets the best successor,
/// if the backend needs one.
pub(crate) fn with_member_id(view: &ClusterView, action: Action) -> Result<Action> {
    Ok(match action {
        Action::Promote { member } => Action::Promote {
            member: member_id(view, member)?,
        },
        Action::Demote { member } => Action::Demote {
            member: member_id(view, member)?,
        },
        Action::Remove { member } => Action::Remove {
            member: member_id(view, member)?,
        },
        Action::Defragment { member } => Action::Defragment {
            member: member_id(view, member)?,
        },
        Action::Transfer { member: None } => preflight::transfer_away(view),
        Action::Transfer {
            member: Some(member),
        } => Action::Transfer {
            member: Some(member_id(view, member)?),
        },
        other @ (Action::AddLearner { .. }
        | Action::Snapshot
        | Action::CheckIntegrity
        | Action::Compact
        | Action::Disarm
        | Action::AcceptCluster
        | Action::Recover { .. }) => other,
    })
}

/// The id of the member called `text`; `text` itself if there is none.
pub(crate) fn member_id(view: &ClusterView, text: MemberId) -> Result<MemberId> {
    match view.members_matching(text.as_str()).as_slice() {
        [] => Ok(text),
        [only] => Ok(only.id.clone()),
        many => Err(ControlError::invalid(
            format!("{} members are named {text}", many.len()),
            format!(
                "Use an ID instead: {}.",
                candidates(many.iter().copied()).join(", ")
            ),
        )),
    }
}

pub(crate) fn no_member(view: &ClusterView, id: &MemberId) -> ControlError {
    let mut error = ControlError::not_found("member", id.as_str());
    if let ControlError::NotFound { candidates: of, .. } = &mut error {
        *of = candidates(view.members.iter());
    }
    error
}

/// "n1 (8e9e05c52164694d) at http://10.0.0.1:2380"
fn candidates<'a>(members: impl Iterator<Item = &'a MemberView>) -> Vec<String> {
    let candidate = |member: &MemberView| {
        if member.name == member.id.as_str() {
            format!("{} at {}", member.id, member.address)
        } else {
            format!("{} ({}) at {}", member.name, member.id, member.address)
        }
    };
    members.map(candidate).collect()
}
