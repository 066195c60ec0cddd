//! The view of a cluster after an edit that went well, or after a loss. Plans judge it with the usual checks.

use quorate_model::{
    ClusterView, Hazard, Issue, LeaderStatus, MemberId, MemberState, MemberView, Participation,
    Role, Verdict,
};

use crate::rules::preflight::projected_quorum;

pub(super) enum Edit<'a> {
    /// A learner that is in sync.
    Add {
        id: &'a MemberId,
        address: &'a str,
    },
    Promote(&'a MemberId),
    Demote(&'a MemberId),
    Remove(&'a MemberId),
    Lead(&'a MemberId),
    /// The member is in sync, with this version if there is one.
    Return(&'a MemberId, Option<&'a str>),
}

pub(super) fn project(view: &mut ClusterView, edit: &Edit<'_>) {
    let leader = view.leader.member.as_ref().and_then(|id| view.member(id));
    let Some(leader) = leader.cloned() else {
        return;
    };
    match *edit {
        Edit::Add { id, address } => {
            let mut member = MemberView {
                id: id.clone(),
                name: id.to_string(),
                address: address.to_owned(),
                api_address: None,
                host_names: Vec::new(),
                zone: None,
                role: Role::Learner,
                wanted_role: None,
                maintenance: None,
                cannot_reach: None,
                requests_per_second: None,
                reads_per_second: None,
                ..leader
            };
            set_in_sync(&mut member);
            view.members.push(member);
        }
        Edit::Promote(id) => member_of(view, id).for_each(|member| member.role = Role::Voter),
        Edit::Demote(id) => member_of(view, id).for_each(|member| member.role = Role::Learner),
        Edit::Remove(id) => {
            view.members.retain(|member| member.id != *id);
            view.issues.retain(|issue| !is_only_about(issue, id));
        }
        Edit::Lead(id) => view.leader.member = Some(id.clone()),
        Edit::Return(id, version) => {
            for member in member_of(view, id) {
                set_in_sync(member);
                member.version = version.map(str::to_owned).or(member.version.take());
            }
            // A restart repairs no data, and ends nobody else's maintenance.
            let ends = |issue: &Issue| issue.code.hazard() == Some(Hazard::Unavailable);
            view.issues
                .retain(|issue| !(is_only_about(issue, id) && ends(issue)));
        }
    }
    let voters = view.members.iter().filter(|member| member.votes());
    view.quorum.configs = vec![voters.map(|voter| voter.id.clone()).collect()];
    view.quorum = projected_quorum::with_only(view, |_| true);
}

/// After this member has failed, and another one leads.
pub(crate) fn after_loss(view: &ClusterView, lost: &MemberId) -> ClusterView {
    let mut view = view.clone();
    member_of(&mut view, lost).for_each(set_lost);
    if view.is_led_by(lost) {
        let successor = view
            .members
            .iter()
            .find(|member| member.votes() && member.is_available());
        view.leader.member = successor.map(|member| member.id.clone());
    }
    view.quorum = projected_quorum::with_only(&view, |_| true);
    view
}

pub(crate) fn after_total_loss(view: &ClusterView) -> ClusterView {
    let mut view = view.clone();
    view.members.iter_mut().for_each(set_lost);
    (view.leader.status, view.leader.member) = (LeaderStatus::Unknown, None);
    view.verdict = Verdict::Unknown;
    view.issues.clear();
    view.quorum = projected_quorum::with_only(&view, |_| true);
    view
}

fn set_lost(member: &mut MemberView) {
    member.state = MemberState::Unreachable;
    member.answering = false;
    member.participation.counts = false;
}

fn member_of<'a>(
    view: &'a mut ClusterView,
    id: &'a MemberId,
) -> impl Iterator<Item = &'a mut MemberView> {
    view.members
        .iter_mut()
        .filter(move |member| member.id == *id)
}

fn is_only_about(issue: &Issue, id: &MemberId) -> bool {
    match &issue.restriction {
        Some(restriction) => restriction.members == std::slice::from_ref(id),
        None => issue.member.as_ref() == Some(id),
    }
}

fn set_in_sync(member: &mut MemberView) {
    member.state = MemberState::InStep;
    member.answering = true;
    member.lag = Some(0);
    member.lag_history.clear();
    member.last_contact_ms = None;
    member.restarted_ms = None;
    member.participation = Participation {
        counts: true,
        reason: None,
        ..member.participation.clone()
    };
}
