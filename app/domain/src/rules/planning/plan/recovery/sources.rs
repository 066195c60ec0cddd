//! Ranks the sources of a recovery by what each would lose.

use std::cmp::Reverse;

use quorate_model::{
    RecoveryOptions, RecoveryProcedure, RecoverySource, RestorableSnapshot, RestoreFailure, Role,
    SourceKind,
};

use super::{RecoverySituation, has_leader, survivors, survivors::Survivor};
use crate::text;

/// What can be done for the cluster, and from which sources.
#[must_use]
pub fn options(situation: &RecoverySituation<'_>) -> RecoveryOptions {
    let view = situation.view;
    let lineage = &situation.state.memory.lineage;
    let survivors = survivors::of(situation);
    let has_procedure = match view.kind.recovery_procedure() {
        RecoveryProcedure::Unsupported => false,
        RecoveryProcedure::ProgramCommand => has_own_command(situation),
        RecoveryProcedure::SingleSealedNode | RecoveryProcedure::RebuildVoters => true,
    };
    // Each method copies only the database, whether from a survivor or from a snapshot.
    let has_v2_data = situation.state.memory.trends.has_v2_data;
    let is_supported = has_procedure && !has_v2_data;
    let seen = lineage.highest.and_then(|highest| highest.index);
    let applied = survivors
        .iter()
        .filter_map(|survivor| survivor.applied_index);
    let present = situation
        .snapshots
        .iter()
        .filter(|snapshot| is_of_present_history(situation, snapshot));
    let highest = applied
        .chain(seen)
        .chain(present.filter_map(|snapshot| snapshot.index))
        .max();

    let members = survivors
        .iter()
        .filter(|survivor| survivor.member.role != Role::Witness && !survivor.is_former);
    let members = members.map(|survivor| (of_member(survivor, highest), survivor.applied_index));
    let snapshots = situation.snapshots.iter();
    let snapshots = snapshots.map(|snapshot| (of_snapshot(situation, snapshot, highest), None));
    let mut ranked: Vec<_> = members.chain(snapshots).filter(|_| is_supported).collect();
    // Among equals, a member has applied more than a deposed leader with a longer log.
    ranked.sort_by_key(|(source, applied)| {
        let is_unknown = source.loses_entries.is_none() && source.kind == SourceKind::Snapshot;
        let loss = (is_unknown, source.loses_entries);
        (
            !source.is_available,
            loss,
            Reverse(*applied),
            source.kind,
            Reverse(source.at),
        )
    });
    let outage = view.issues.iter().find(|issue| issue.code.is_outage());
    let remedies = outage.iter().flat_map(|issue| &issue.next_steps);
    let has_leader = has_leader(view);
    RecoveryOptions {
        text: if is_supported {
            text::recovery_situation(view, has_leader)
        } else if has_v2_data {
            text::recovery_loses_v2_store()
        } else {
            text::of_backend(view.kind).without_recovery_plan(view)
        },
        is_supported,
        has_leader,
        remedies: remedies
            .filter(|step| step.plan.is_none())
            .cloned()
            .collect(),
        sources: ranked.into_iter().map(|(source, _)| source).collect(),
        basis: text::recovery_basis(highest, lineage.highest.map(|position| position.at)),
    }
}

/// What a member publishes shows only that there is such a command.
fn has_own_command(situation: &RecoverySituation<'_>) -> bool {
    let nodes = situation
        .state
        .observation
        .iter()
        .flat_map(|poll| &poll.nodes);
    let mut reports = nodes.filter_map(|node| node.says.as_ref());
    let mut origins = situation.snapshots.iter().map(|snapshot| &snapshot.origin);
    situation.has_recover_template()
        || reports.any(|report| !report.recovery_command.is_empty())
        || origins.any(|origin| origin.recovery_command.is_some())
}

fn of_member(survivor: &Survivor, highest: Option<u64>) -> RecoverySource {
    let member = &survivor.member;
    let index = survivor.index.filter(|_| survivor.is_responding);
    let loses_entries = highest.zip(index).map(|(all, own)| all.saturating_sub(own));
    RecoverySource {
        kind: match member.role {
            Role::Learner => SourceKind::Learner,
            Role::Voter | Role::Witness => SourceKind::Voter,
        },
        id: member.id.to_string(),
        name: member.label().to_owned(),
        state: text::source_state(member.role, survivor.is_responding, survivor.is_sealed),
        loss: text::member_loss(loses_entries, survivor.index),
        is_available: survivor.is_responding,
        index,
        loses_entries,
        at: None,
    }
}

fn of_snapshot(
    situation: &RecoverySituation<'_>,
    snapshot: &RestorableSnapshot,
    highest: Option<u64>,
) -> RecoverySource {
    let is_foreign = is_of_other_cluster(situation, snapshot);
    let index = snapshot
        .index
        .filter(|_| is_of_present_history(situation, snapshot));
    let loses_entries = highest.zip(index).map(|(all, own)| all.saturating_sub(own));
    let last_write = situation
        .state
        .memory
        .lineage
        .highest
        .map(|position| position.at);
    let loses_ms = last_write.unwrap_or(situation.now).since(snapshot.at);
    RecoverySource {
        kind: SourceKind::Snapshot,
        id: snapshot.id.clone(),
        name: text::snapshot_name(snapshot.at),
        state: text::snapshot_state(snapshot, is_foreign),
        loss: text::snapshot_loss(loses_ms, loses_entries),
        is_available: !is_foreign && !is_unusable(snapshot),
        index: snapshot.index,
        loses_entries,
        at: Some(snapshot.at),
    }
}

/// Whether its restore test blames the snapshot. Other failures may be those of the test, such as a wrong path.
pub(super) fn is_unusable(snapshot: &RestorableSnapshot) -> bool {
    matches!(
        snapshot.test.as_ref().and_then(|test| test.failure),
        Some(RestoreFailure::Damaged | RestoreFailure::OtherCluster)
    )
}

/// Without a known ID, the newest snapshot defines the cluster.
fn known_id<'a>(situation: &RecoverySituation<'a>) -> Option<&'a String> {
    let newest = situation
        .snapshots
        .first()
        .and_then(|snapshot| snapshot.origin.cluster_id.as_ref());
    situation
        .state
        .memory
        .lineage
        .cluster_id
        .as_ref()
        .or(newest)
}

pub(super) fn is_of_other_cluster(
    situation: &RecoverySituation<'_>,
    snapshot: &RestorableSnapshot,
) -> bool {
    let origin = &snapshot.origin;
    let kind = situation.view.kind;
    let procedure = kind.recovery_procedure();
    // Only the server knows which IDs earlier recoveries have replaced.
    let may_be_earlier = |id: &String| {
        situation.state.memory.lineage.earlier_ids.contains(id)
            || (procedure == RecoveryProcedure::RebuildVoters && !situation.has_server)
    };
    let ids = origin.cluster_id.as_ref().zip(known_id(situation));
    ids.is_some_and(|(own, known)| own != known && !may_be_earlier(own))
        || origin
            .kind
            .is_some_and(|kind| kind.recovery_procedure() != procedure)
}

/// Indexes of different histories cannot be compared.
fn is_of_present_history(situation: &RecoverySituation<'_>, snapshot: &RestorableSnapshot) -> bool {
    let changed_at = situation.state.memory.lineage.changed_at();
    let newest = situation
        .snapshots
        .first()
        .map(|snapshot| &snapshot.origin.history);
    situation.group_table.is_none()
        && snapshot.origin.cluster_id.as_ref() == known_id(situation)
        && newest == Some(&snapshot.origin.history)
        && changed_at.is_none_or(|at| snapshot.at >= at)
}
