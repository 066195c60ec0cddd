//! What etcd adds to an observation. No I/O.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Instant,
};

use quorate_model::{
    Answer, MemberId, Note, Observation, Progress, ResponseStatus, SelfReport, StoreSize, Term,
};

use super::{
    Etcd,
    answers::{Alarm, MemberEntry, Status, member_id, membership},
    leader::learners,
    probe::NodeResponse,
    session::AuthStatus,
};
use crate::common::{
    backend::Poll,
    node::{NodeStatus, membership_source},
};

/// `quota_bytes`: from the member's metrics, if its status has none.
pub(super) fn self_report(node: &NodeResponse, quota_bytes: Option<u64>) -> Option<SelfReport> {
    let status = node.reported.status.as_ref()?;
    let raft = SelfReport {
        claims_leadership: status.is_leader(),
        names_leader: (status.leader != 0).then(|| member_id(status.leader)),
        // A member without a leader reports the term of its own candidacy. While it is cut off,
        // etcd 3.4 increases that term endlessly, although the other members keep their leader and
        // term.
        term: (status.term > 0 && status.leader != 0).then_some(Term(status.term)),
        // etcd reports the commit index, not the last index in its log.
        last_index: Some(status.commit_index),
        commit_index: Some(status.commit_index),
        applied_index: Some(status.applied_index),
        ..SelfReport::default()
    };
    let Some(version) = NodeStatus::version(node) else {
        return Some(raft);
    };
    let quota_bytes = status.quota().or(quota_bytes);
    let quota_bytes = quota_bytes.filter(|_| status.store_bytes > 0);
    let store = quota_bytes.map(|quota_bytes| StoreSize {
        bytes: status.store_bytes,
        bytes_in_use: status.store_bytes_in_use,
        quota_bytes,
    });
    // While entries are being applied, the index may be older than the revision.
    let is_settled = status.commit_index == status.applied_index;
    let list = node.reported.list.as_deref();
    Some(SelfReport {
        voter_by_own_account: Some(!status.is_learner),
        revision: list.map(|list| membership(list).revision),
        version: Some(version),
        store,
        data_revision: Some(status.header.revision).filter(|revision| is_settled && *revision > 0),
        ..raft
    })
}

/// Adds alarms and errors, the leader's progress data, and which members have never started.
pub(super) fn complete(poll: &Poll<'_, Etcd>, observation: &mut Observation) {
    observation.notes.extend(alarms(poll.own));
    observation.notes.extend(downgrade(poll.own));
    observation.notes.extend(other_errors(poll.own));
    observation.notes.extend(missing_evidence(poll));
    let list = membership_source(poll.own).and_then(|node| node.reported.list.as_deref());
    let Some(list) = list else { return };
    let (started, not_started): (Vec<&MemberEntry>, Vec<&MemberEntry>) =
        list.iter().partition(|entry| entry.has_started());
    let ids = |entries: &[&MemberEntry]| -> BTreeSet<MemberId> {
        entries.iter().map(|entry| member_id(entry.id)).collect()
    };
    observation.progress = progress(poll, &ids(&started));
    let not_started = ids(&not_started);
    for node in &mut observation.nodes {
        if not_started.contains(&node.id) && !node.answered() {
            node.answer = Answer::NotStarted;
            node.asked = None;
            node.says = None;
        }
    }
}

/// Says why members deny access. They still take part, as far as their Raft status shows that.
pub(super) fn explain_denied_access(
    observation: &mut Observation,
    session: &AuthStatus,
    note: Option<&Note>,
) {
    let has_ended = matches!(note, Some(Note::CredentialEnded { .. }));
    for node in &mut observation.nodes {
        let Answer::Denied(why) = &mut node.answer else {
            continue;
        };
        if let AuthStatus::Refused(reason) = session {
            why.clone_from(reason);
        }
        if has_ended {
            node.response.status = Some(ResponseStatus::CredentialEnded);
        }
        if node.says.is_some() && observation.membership.is_some() {
            node.response.restriction = Some(why.clone());
            node.answer = Answer::Answered;
        }
    }
}

/// Every member reports all alarms that it has applied; each appears once in the result.
fn alarms(own: &[&NodeResponse]) -> impl Iterator<Item = Note> {
    let reported: BTreeSet<Alarm> = own
        .iter()
        .filter_map(|node| node.reported.status.as_ref())
        .flat_map(Status::alarms)
        .collect();
    reported.into_iter().map(|alarm| Note::Alarm {
        member: (alarm.member_id != 0).then(|| member_id(alarm.member_id)),
        alarm: alarm.name.to_owned(),
    })
}

/// Members that run the older version already report nothing about it.
fn downgrade(own: &[&NodeResponse]) -> Option<Note> {
    let statuses = || own.iter().filter_map(|node| node.reported.status.as_ref());
    let target = &statuses()
        .flat_map(|status| &status.downgrade)
        .find(|downgrade| downgrade.is_enabled)?
        .version;
    let mut numbers = target.split('.').map(|number| number.parse::<u16>().ok());
    let version = format!("{}.{}", numbers.next()??, numbers.next()??);
    let is_ready = statuses().all(|status| {
        status.storage_version == *target || status.version.starts_with(&format!("{version}."))
    });
    Some(Note::DowngradeEnabled { version, is_ready })
}

/// Each error that Quorate does not know, once for each member that reports it.
fn other_errors(own: &[&NodeResponse]) -> Vec<Note> {
    let mut reported: BTreeSet<(u64, &str)> = BTreeSet::new();
    for status in own.iter().filter_map(|node| node.reported.status.as_ref()) {
        let member = status.header.member_id;
        reported.extend(status.other_errors().map(|text| (member, text)));
    }
    let notes = reported
        .into_iter()
        .map(|(member, text)| Note::BackendError {
            member: Some(member_id(member)),
            text: text.to_owned(),
        });
    notes.collect()
}

/// What only the pages of HTTP show, if the leader does not serve them.
fn missing_evidence(poll: &Poll<'_, Etcd>) -> Option<Note> {
    let why = poll.details?.http_error.as_ref()?;
    let status = poll.leader.and_then(|node| node.reported.status.as_ref());
    let quota = match status.and_then(Status::quota) {
        Some(_) => "",
        None => "the quota of the stores, ",
    };
    Some(Note::EvidenceMissing {
        what: format!(
            "which entries each member has acknowledged, the leader's contact with learners, {quota}and the members' clocks"
        ),
        why: format!("the leader's client address does not serve /debug/vars by HTTP ({why})"),
    })
}

/// The leader's progress data for members that have started. For the others it reports 0.
fn progress(poll: &Poll<'_, Etcd>, started: &BTreeSet<MemberId>) -> BTreeMap<MemberId, Progress> {
    let none = BTreeMap::new();
    let matched = poll.details.map_or(&none, |details| &details.matched);
    let contact = &poll.state.memory.contact;
    let learners = learners(poll.membership);
    let mut contact = contact.ages(poll.leader_id(), Instant::now());
    let answers = |id: &MemberId| {
        poll.own
            .iter()
            .any(|node| node.id() == Some(id) && node.answered())
    };
    contact.retain(|id, _| learners.contains(id) || !answers(id));
    let silent = &poll.state.memory.silent;
    let now = Instant::now();
    let is_lost = |id: &MemberId| silent.is_lost(id, poll.leader_id(), now);
    let rows = started
        .iter()
        .filter(|id| matched.contains_key(*id) || contact.contains_key(*id) || is_lost(id));
    rows.map(|id| {
        let progress = Progress {
            last_index: matched.get(id).copied(),
            last_contact_ms: contact.get(id).copied(),
            healthy: None,
            is_lost: is_lost(id),
        };
        (id.clone(), progress)
    })
    .collect()
}
