//! Checks whether the expected result was reached. Only the cluster's own configuration, reported
//! while a leader is agreed, is proof; an accepted request is not.

use quorate_model::{
    Action, ClusterView, Expectation, IssueCode, LeaderStatus, MemberId, MemberView, PeerAddress,
    Picture, PreparedChange, RecoveryOperation, Registration, Role,
};

use crate::{
    rules::{observe::leader::CLAIM_HOLDS_MS, preflight},
    text,
};

pub(super) fn of(view: &ClusterView, action: &Action) -> Expectation {
    let role = |member: &MemberId, role| Expectation::MemberHasRole {
        member: Some(member.clone()),
        address: None,
        role,
    };
    match action {
        Action::AddLearner { address, member } => Expectation::MemberHasRole {
            member: member.clone(),
            address: Some(address.clone()),
            role: Role::Learner,
        },
        Action::Promote { member } => role(member, Role::Voter),
        Action::Demote { member } => role(member, Role::Learner),
        Action::Remove { member } => Expectation::MemberGone {
            member: member.clone(),
        },
        Action::Transfer { member } => Expectation::LeaderMoved {
            from: view.leader.member.clone(),
            to: member.clone(),
        },
        Action::Snapshot => Expectation::Receipt,
        Action::Defragment { member } => Expectation::MemberAnswers {
            member: member.clone(),
        },
        // Refused without an agreed leader.
        Action::CheckIntegrity | Action::Compact => match &view.leader.member {
            Some(leader) => Expectation::MemberAnswers {
                member: leader.clone(),
            },
            None => Expectation::Receipt,
        },
        Action::Disarm => Expectation::NoAlarm,
        Action::AcceptCluster => Expectation::NotReplaced,
        Action::Recover { operation } => match operation {
            RecoveryOperation::Save { .. } => Expectation::Receipt,
            RecoveryOperation::Adopt { .. } => Expectation::NotReplaced,
            RecoveryOperation::Restore { .. } | RecoveryOperation::Verify => Expectation::Response,
        },
    }
}

/// Checks whether `view` shows what `expectation` waits for.
///
/// # Errors
/// The reason why it does not yet, as a sentence ("OpenBao has accepted it and not carried it out
/// yet, because: …").
pub fn met(expectation: &Expectation, view: &ClusterView) -> Result<(), String> {
    // A new cluster may still lack a leader, or reject the old credential.
    if !matches!(
        expectation,
        Expectation::Receipt | Expectation::NotReplaced | Expectation::Response
    ) {
        require_reliable_view(view)?;
    }
    let is_gone = |code| view.issue(code).map_or(Ok(()), |it| Err(it.text.clone()));
    match expectation {
        Expectation::MemberHasRole {
            member,
            address,
            role,
        } => check_role(view, member.as_ref(), address.as_deref(), *role),
        Expectation::MemberGone { member } => match view.member(member) {
            Some(member) => Err(text::waits_for_removal(&member.name)),
            None => Ok(()),
        },
        Expectation::LeaderMoved { from, to } => {
            check_leader_moved(view, from.as_ref(), to.as_ref())
        }
        Expectation::Receipt | Expectation::Response => Ok(()),
        Expectation::MemberAnswers { member } => match view.member(member) {
            Some(member) if member.answering => Ok(()),
            Some(member) => Err(text::waits_for_answer(&member.name)),
            None => Err(text::waits_for_member(member.as_str())),
        },
        Expectation::NoAlarm => is_gone(IssueCode::BackendAlarm),
        Expectation::NotReplaced => {
            let open = view.issues.iter().find(|it| it.awaits_acceptance());
            open.map_or(Ok(()), |it| Err(it.text.clone()))
        }
    }
}

/// Like [`met`], for a change that began in the state `before`. A new member that was added by its API
/// address reports that address only after the leader has reached it. Until then, it is only known as
/// a member that was not there before, which is no proof that it is the expected one.
///
/// # Errors
/// As [`met`].
pub fn progress(
    expectation: &Expectation,
    before: &Picture,
    view: &ClusterView,
) -> Result<(), String> {
    if has_joined_by_itself(expectation, before, view) {
        return require_reliable_view(view);
    }
    met(expectation, view).map_err(|missing| {
        let Expectation::MemberHasRole { member: None, .. } = expectation else {
            return missing;
        };
        match unidentified_member(before, view) {
            Some(member) if is_unreached(view, member) => unreached(member),
            Some(member) => text::waits_for_api_address(&member.name),
            None => missing,
        }
    })
}

/// A node with `retry_join` chooses its role itself. One that has taken the place of a member is not new.
fn has_joined_by_itself(expectation: &Expectation, before: &Picture, view: &ClusterView) -> bool {
    let Expectation::MemberHasRole {
        member,
        address: Some(address),
        ..
    } = expectation
    else {
        return false;
    };
    let is_new = |joined: &MemberView| before.members.iter().all(|known| known.id != joined.id);
    view.kind.membership_rules().has_autopilot
        && find_member(view, member.as_ref(), Some(address))
            .is_some_and(|joined| is_new(joined) && !is_unreached(view, joined))
}

/// Whether this is the node that a user means by `address`. A pod announces its IP address for the API,
/// and its name only in its Raft address.
#[must_use]
pub fn is_new_node_at(view: &ClusterView, member: &MemberView, address: &str) -> bool {
    let meant = PeerAddress::of(address);
    let is_on_host = |member: &MemberView| {
        PeerAddress::host_of(&member.address).eq_ignore_ascii_case(meant.host)
    };
    let announced = member.api_address.as_deref().map(PeerAddress::of);
    member.is_at(address)
        || view.kind.membership_rules().adds_by_api_address
            && is_on_host(member)
            && announced.is_some_and(|announced| announced.port == meant.port)
            && view
                .members
                .iter()
                .filter(|other| is_on_host(other))
                .count()
                == 1
}

/// A member that was not there `before`, and has not reported its API address.
fn unidentified_member<'a>(before: &Picture, view: &'a ClusterView) -> Option<&'a MemberView> {
    let is_new = |member: &&MemberView| before.members.iter().all(|it| it.id != member.id);
    let mut new_members = view.members.iter().filter(is_new);
    new_members.find(|member| member.api_address.is_none())
}

/// The request to the person whom a running change waits for; `None` if it waits for nobody.
///
/// The person's step is what changes the cluster, maybe an hour after the checks. So it is asked for
/// only while they still pass.
#[must_use]
pub fn manual_step(
    prepared: &PreparedChange,
    before: &Picture,
    view: &ClusterView,
    registration: &Registration,
) -> Option<String> {
    let Expectation::MemberHasRole {
        member,
        address: Some(address),
        ..
    } = &prepared.expectation
    else {
        return None;
    };
    let joined = find_member(view, member.as_ref(), Some(address.as_str()))
        .or_else(|| unidentified_member(before, view).filter(|_| member.is_none()));
    if joined.is_some() || !view.kind.membership_rules().joins_sealed {
        return None;
    }
    if let Some(refusal) = preflight::refusal_while_running(view, &prepared.step.action) {
        return Some(text::do_not_unseal(address, &refusal.text));
    }
    let node = text::Endpoint::new(address, registration);
    let command = text::of_backend(view.kind).unseal_command(node, false)?;
    Some(text::unseal_new_member(address, &command))
}

/// A node that joins sealed gets the cluster's keys from the leader. Until then, it cannot respond as
/// a member, and the leader knows no index of it.
fn is_unreached(view: &ClusterView, member: &MemberView) -> bool {
    view.kind.membership_rules().joins_sealed && !member.answering && member.lag.is_none()
}

fn unreached(member: &MemberView) -> String {
    text::joined_but_unreached(&member.name, &member.address)
}

fn require_reliable_view(view: &ClusterView) -> Result<(), String> {
    let age = view.age_ms.unwrap_or(u64::MAX);
    if age > CLAIM_HOLDS_MS {
        return Err(text::waits_for_poll(age));
    }
    if view.leader.status != LeaderStatus::Agreed {
        return Err(text::waits_for_leader());
    }
    if view.quorum.is_joint() {
        return Err(text::waits_for_joint());
    }
    Ok(())
}

fn check_role(
    view: &ClusterView,
    id: Option<&MemberId>,
    address: Option<&str>,
    role: Role,
) -> Result<(), String> {
    let Some(member) = find_member(view, id, address) else {
        let what = id
            .map(MemberId::as_str)
            .or(address)
            .unwrap_or("The new member");
        return Err(text::waits_for_member(what));
    };
    match (member.role == role, member.wanted_role) {
        (true, None) if address.is_some() && is_unreached(view, member) => Err(unreached(member)),
        (true, None) => Ok(()),
        (false, None) if address.is_some() => Err(text::joined_with_other_role(
            &member.name,
            member.role,
            role,
        )),
        (false, None) => Err(text::waits_for_role(&member.name, member.role)),
        (false, Some(_)) | (true, Some(_)) => Err(text::waits_for_role_change(
            view.backend(),
            delay_reason(view, member).as_deref(),
        )),
    }
}

/// The new member by its ID, or by the address it was added with if the ID is unknown.
fn find_member<'a>(
    view: &'a ClusterView,
    id: Option<&MemberId>,
    address: Option<&str>,
) -> Option<&'a MemberView> {
    let at =
        |member: &&MemberView| address.is_some_and(|address| is_new_node_at(view, member, address));
    match id {
        Some(id) => view.member(id),
        None => view.members.iter().find(at),
    }
}

/// Why a backend may delay a role change that it has accepted, as far as the view shows it.
fn delay_reason(view: &ClusterView, member: &MemberView) -> Option<String> {
    if view.is_led_by(&member.id) {
        return Some(text::role_change_waits_for_transfer(&member.name));
    }
    if !member.answering {
        return Some(text::not_taking_part(member));
    }
    view.issue(IssueCode::BackendUnhealthy)
        .map(|issue| issue.text.clone())
}

fn check_leader_moved(
    view: &ClusterView,
    from: Option<&MemberId>,
    to: Option<&MemberId>,
) -> Result<(), String> {
    let Some(leader) = &view.leader.member else {
        return Err(text::waits_for_new_leader());
    };
    if from == Some(leader) {
        return Err(text::leader_did_not_move(view.name_of(leader)));
    }
    match to {
        Some(to) if to != leader => {
            Err(text::another_leads(view.name_of(leader), view.name_of(to)))
        }
        _ => Ok(()),
    }
}
