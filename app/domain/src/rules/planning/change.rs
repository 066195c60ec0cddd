//! Previews a change and prepares its step, the expected result, and the fingerprint of the state
//! that they are based on.
//!
//! Only the cluster's own configuration, reported while a leader is agreed, proves the result. An
//! accepted request does not.

use std::collections::BTreeSet;

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use quorate_model::{
    Action, Check, ClusterView, Expectation, IssueCode, LeaderStatus, Level, MemberId, MemberState,
    MemberView, PeerAddress, Picture, PictureMember, PreparedChange, Preview, ReasonCode,
    RecoveryOperation, Registration, Revision, Role, Step, StepText, Term, Verdict, capability,
};
use serde::{Deserialize, Serialize};

pub use crate::text::command::with_reason;
use crate::{
    rules::{observe::leader::CLAIM_HOLDS_MS, preflight, preflight::projected_quorum},
    text,
};

/// Before → after with checks and steps; changes nothing.
#[must_use]
pub fn preview(view: &ClusterView, action: &Action) -> Preview {
    let checks = preflight::check(view, action);
    let basis = PreviewBasis::of(view, action, &checks);
    let may_choose = preflight::can_choose_leader(view);
    Preview {
        action: action.clone(),
        title: text::change_title(view, action),
        before: before(view, action),
        after: after(view, action),
        checks,
        steps: steps(view, action),
        notes: notes(view, action, may_choose),
        command: text::command::line(view, action),
        revision: basis.revision.clone(),
        fingerprint: basis.fingerprint(),
        age_ms: view.age_ms.unwrap_or(0),
        approvals: None,
    }
}

/// Notes on the action, including the backend's own note on its capability.
fn notes(view: &ClusterView, action: &Action, may_choose: bool) -> Vec<String> {
    let mut notes = text::notes(view, action, may_choose);
    let particular = capability::of(&view.capabilities, action.verb())
        .filter(|capability| capability.supported && capability.target)
        .and_then(|capability| capability.note.clone());
    notes.extend(particular.filter(|note| !notes.contains(note)));
    notes
}

/// What to do if the change is sent and does not succeed.
#[must_use]
pub fn notes_if_unfinished(view: &ClusterView, action: &Action) -> Vec<String> {
    let may_join_later = matches!(action, Action::AddLearner { .. })
        && view.kind.membership_rules().join.may_need_unseal();
    Vec::from_iter(may_join_later.then(text::unfinished_join))
}

fn steps(view: &ClusterView, action: &Action) -> Vec<StepText> {
    let step = |lead: &str, rest: String| StepText {
        lead: lead.to_owned(),
        rest,
    };
    vec![
        step(
            &text::step_prefix(view.backend(), action),
            text::request(view, action),
        ),
        step(
            text::WAIT,
            text::waiting(view, action, timeout_ms(view, action)),
        ),
        step(text::CHECK, text::final_check(view, action)),
    ]
}

/// How long to poll for the expected result, in milliseconds.
fn timeout_ms(view: &ClusterView, action: &Action) -> u64 {
    match action {
        Action::AddLearner { .. } if view.kind.membership_rules().join.may_need_unseal() => {
            view.thresholds.manual_step_timeout_ms
        }
        Action::AddLearner { .. } | Action::Promote { .. } | Action::Demote { .. } => 60_000,
        Action::Remove { .. } | Action::Disarm | Action::AcceptCluster => 30_000,
        Action::Transfer { .. } => 15_000,
        Action::Defragment { .. } | Action::CheckIntegrity | Action::Compact => 600_000,
        // Enough for 10 GB at 4 MB/s.
        Action::Snapshot
        | Action::Recover {
            operation: RecoveryOperation::Save { .. } | RecoveryOperation::Restore { .. },
        } => 3_600_000,
        Action::Recover { .. } => 60_000,
    }
}

/// The step of an action that preflight allows.
#[must_use]
pub fn prepare(view: &ClusterView, action: &Action) -> PreparedChange {
    let target = match action {
        Action::Snapshot => preflight::snapshot_source(view),
        _ => action.member().and_then(|id| view.member(id)),
    };
    PreparedChange {
        step: Step {
            action: action.clone(),
            revision: view
                .revision
                .clone()
                .unwrap_or_else(|| Revision(String::new())),
            leader: view.leader.member.clone(),
            address: target.map(|member| member.address.clone()),
        },
        expectation: of(view, action),
        timeout_ms: timeout_ms(view, action),
    }
}

fn before(view: &ClusterView, action: &Action) -> Picture {
    Picture {
        quorum: view.quorum.clone(),
        members: members(view, action),
        leader: view.leader.member.clone(),
    }
}

fn after(view: &ClusterView, action: &Action) -> Picture {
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
            PictureMember {
                changed,
                ..PictureMember::of(member)
            }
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

/// The prefix of every fingerprint in this format.
const FINGERPRINT: &str = "q1.";

/// How the member of a change is doing. It leaves out what varies in a healthy cluster, such as the lag.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TargetState {
    Works,
    /// Its process runs, but does not take part.
    Runs,
    Down,
}

impl TargetState {
    #[must_use]
    pub const fn of(state: MemberState) -> Self {
        match state {
            MemberState::InStep | MemberState::CatchingUp | MemberState::Starting => Self::Works,
            MemberState::NotReplicating
            | MemberState::NoLeader
            | MemberState::NotStarted
            | MemberState::Sealed => Self::Runs,
            MemberState::Unreachable
            | MemberState::Unconfirmed
            | MemberState::Removed
            | MemberState::Unknown => Self::Down,
        }
    }

    const fn words(self) -> &'static str {
        match self {
            Self::Works => "takes part",
            Self::Runs => "runs without taking part",
            Self::Down => "does not respond",
        }
    }
}

/// The state that an operator's decision was based on. It travels as an opaque `fingerprint`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreviewBasis {
    /// The previewed change. A fingerprint without one permits no change.
    pub action: Option<Action>,
    pub revision: Revision,
    pub leader: Option<MemberId>,
    pub term: Option<Term>,
    pub verdict: Verdict,
    /// Warnings and refusals in the preview.
    pub reasons: Vec<ReasonCode>,
    /// What they are about, where one code can stand for several: see [`Check::subject`].
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub subjects: BTreeSet<(ReasonCode, String)>,
    /// Of the member that the change is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<TargetState>,
}

impl PreviewBasis {
    #[must_use]
    pub fn of(view: &ClusterView, action: &Action, checks: &[Check]) -> Self {
        let against = checks
            .iter()
            // A trend comes and goes by itself, so it must not invalidate a preview.
            .filter(|check| check.level > Level::Allow && check.code != ReasonCode::LagGrowing);
        let reasons: BTreeSet<ReasonCode> = against.clone().map(|check| check.code).collect();
        let subjects = against.filter_map(|check| Some((check.code, check.subject.clone()?)));
        let target = action.member().and_then(|id| view.member(id));
        Self {
            action: Some(action.clone()),
            revision: view
                .revision
                .clone()
                .unwrap_or_else(|| Revision(String::new())),
            leader: view.leader.member.clone(),
            term: view.leader.term,
            verdict: view.verdict,
            reasons: reasons.into_iter().collect(),
            subjects: subjects.collect(),
            target: target.map(|member| TargetState::of(member.state)),
        }
    }

    /// Whether `now` has this reason for a subject that was not shown. A reason without subjects stands for all.
    fn has_other_subject(&self, now: &Self, code: ReasonCode) -> bool {
        let mut added = now.subjects.difference(&self.subjects);
        self.subjects.iter().any(|(shown, _)| *shown == code) && added.any(|(new, _)| *new == code)
    }

    /// Text form: `q1.` and URL-safe characters only.
    #[must_use]
    pub fn fingerprint(&self) -> String {
        let json = serde_json::to_vec(self).unwrap_or_default();
        format!("{FINGERPRINT}{}", URL_SAFE_NO_PAD.encode(json))
    }

    /// `None` if `fingerprint` was not made by [`PreviewBasis::fingerprint`].
    #[must_use]
    pub fn parse(fingerprint: &str) -> Option<Self> {
        let json = URL_SAFE_NO_PAD
            .decode(fingerprint.strip_prefix(FINGERPRINT)?)
            .ok()?;
        serde_json::from_slice(&json).ok()
    }

    /// The relevant differences, one sentence each; empty if there are none.
    #[must_use]
    pub fn moved(&self, now: &Self) -> Vec<String> {
        let mut moved = Vec::new();
        if self.revision != now.revision {
            moved.push(text::moved_membership(
                self.revision.as_str(),
                now.revision.as_str(),
            ));
        }
        if self.leader != now.leader {
            let word = |leader: &Option<MemberId>| leader.as_ref().map(ToString::to_string);
            let was = word(&self.leader);
            let is = word(&now.leader);
            moved.push(text::moved_leader(was.as_deref(), is.as_deref()));
        }
        if now.verdict > self.verdict {
            moved.push(text::moved_verdict(self.verdict, now.verdict));
        }
        // Also for the better: who removes a dead member has not agreed to remove a healthy one.
        if let Some((was, is)) = self.target.zip(now.target).filter(|(was, is)| was != is) {
            moved.push(text::moved_target(was.words(), is.words()));
        }
        let new: Vec<&str> = now
            .reasons
            .iter()
            .copied()
            .filter(|code| !self.reasons.contains(code) || self.has_other_subject(now, *code))
            .map(|code| {
                let mut added = now.subjects.difference(&self.subjects);
                let subject = added.find(|(new, _)| *new == code);
                preflight::brief_reason(code, subject.map(|(_, subject)| subject.as_str()))
            })
            .collect();
        if !new.is_empty() {
            moved.push(text::moved_reasons(&new));
        }
        moved
    }
}

fn of(view: &ClusterView, action: &Action) -> Expectation {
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
    let is_gone = |code| {
        view.issue(code)
            .map_or(Ok(()), |issue| Err(issue.text.clone()))
    };
    match expectation {
        Expectation::MemberHasRole {
            member,
            address,
            role,
        } => check_role(view, member.as_ref(), address.as_deref(), *role),
        Expectation::MemberGone { member } => match view.member(member) {
            Some(member) => Err(text::waits_for_removal(member.label())),
            None => Ok(()),
        },
        Expectation::LeaderMoved { from, to } => {
            check_leader_moved(view, from.as_ref(), to.as_ref())
        }
        Expectation::Receipt | Expectation::Response => Ok(()),
        Expectation::MemberAnswers { member } => match view.member(member) {
            Some(member) if member.answering => Ok(()),
            Some(member) => Err(text::waits_for_answer(member.label())),
            None => Err(text::waits_for_member(member.as_str())),
        },
        Expectation::NoAlarm => is_gone(IssueCode::BackendAlarm),
        Expectation::NotReplaced => {
            let open = view.issues.iter().find(|issue| issue.awaits_acceptance());
            open.map_or(Ok(()), |issue| Err(issue.text.clone()))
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
            Some(member) => text::waits_for_api_address(member.label()),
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
    view.kind.membership_rules().learners.has_autopilot()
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
        || view.kind.membership_rules().join.uses_api_address()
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
    let is_new =
        |member: &&MemberView| before.members.iter().all(|earlier| earlier.id != member.id);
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
    if joined.is_some() || !view.kind.membership_rules().join.may_need_unseal() {
        return None;
    }
    if let Some(refusal) = preflight::refusal_while_running(view, &prepared.step.action) {
        return Some(text::do_not_unseal(address, &refusal.text));
    }
    let node = text::CommandEndpoint::new(address, registration);
    let command = text::of_backend(view.kind).unseal_command(node, false)?;
    Some(text::unseal_new_member(address, &command))
}

/// A node that joins sealed gets the cluster's keys from the leader. Until then, it cannot respond as
/// a member, and the leader knows no index of it.
fn is_unreached(view: &ClusterView, member: &MemberView) -> bool {
    view.kind.membership_rules().join.may_need_unseal() && !member.answering && member.lag.is_none()
}

fn unreached(member: &MemberView) -> String {
    text::joined_but_unreached(member.label(), &member.address, member.is_lost)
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
            member.label(),
            member.role,
            role,
        )),
        (false, None) => Err(text::waits_for_role(member.label(), member.role)),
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
        return Some(text::role_change_waits_for_transfer(member.label()));
    }
    if !member.answering {
        return Some(text::not_taking_part(member));
    }
    view.issue(IssueCode::BackendUnhealthy)
        .map(|issue| issue.text.clone())
}

/// What to do about a change whose time for confirmation is over, if there is a known cause.
#[must_use]
pub fn advice_if_unmet(expectation: &Expectation, view: &ClusterView) -> Option<&'static str> {
    match expectation {
        Expectation::LeaderMoved { from, .. } if from.is_some() && *from == view.leader.member => {
            text::of_backend(view.kind).ignored_transfer()
        }
        _ => None,
    }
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
        return Err(text::leader_did_not_move(view.label_of(leader)));
    }
    match to {
        Some(to) if to != leader => Err(text::another_leads(
            view.label_of(leader),
            view.label_of(to),
        )),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests;
