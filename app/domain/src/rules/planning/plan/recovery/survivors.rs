//! The members of a lost cluster, and what each of them still has.

use quorate_model::{
    ClusterView, HostState, HostView, Member, MemberState, MemberView, PeerAddress,
    RecoveryProcedure, Role,
};

use super::RecoverySituation;

/// A member, whether or not it has survived. In a program with many groups, a host.
#[derive(Clone, Debug)]
pub(super) struct Survivor {
    pub member: Member,
    pub is_responding: bool,
    pub is_sealed: bool,
    /// An earlier recovery has left it out. It must stay off, and is no source unless it is named.
    pub is_former: bool,
    /// The last entry that a recovery from it keeps, and the last one that it has applied. If it does not
    /// respond, as last reported.
    pub index: Option<u64>,
    pub applied_index: Option<u64>,
    pub revision: Option<u64>,
    pub version: Option<String>,
    /// A new Raft address for which there is only its own report.
    pub unconfirmed_address: Option<String>,
}

/// The members, or the hosts of a program with many groups, as a snapshot records them.
#[must_use]
pub fn members(view: &ClusterView) -> Vec<Member> {
    match &view.groups {
        Some(groups) => groups
            .hosts
            .iter()
            .map(|host| of_host(host).member)
            .collect(),
        None => view.members.iter().map(member_of).collect(),
    }
}

fn member_of(member: &MemberView) -> Member {
    Member {
        id: member.id.clone(),
        name: member.name.clone(),
        address: member.address.clone(),
        api_address: member.api_address.clone(),
        zone: member.zone.clone(),
        role: member.role,
        wanted_role: None,
    }
}

pub(super) fn of(situation: &RecoverySituation<'_>) -> Vec<Survivor> {
    let view = situation.view;
    let mut survivors: Vec<Survivor> = match &view.groups {
        Some(groups) => groups.hosts.iter().map(of_host).collect(),
        None => view
            .members
            .iter()
            .map(|member| of_member(situation, member))
            .collect(),
    };
    // Without a saved state, only the newest snapshot knows the members.
    let newest = situation
        .snapshots
        .first()
        .map(|snapshot| &snapshot.origin.members);
    if survivors.is_empty() {
        survivors.extend(newest.into_iter().flatten().cloned().map(silent));
    }
    // After a forced recovery, those that it has dropped must still stay off.
    let forced = situation.state.memory.lineage.recovery.iter();
    for former in forced.flat_map(|recovery| &recovery.former_voters) {
        if survivors
            .iter()
            .all(|survivor| survivor.member.api_address != former.api_address)
        {
            survivors.push(Survivor {
                is_former: true,
                ..silent(former.clone())
            });
        }
    }
    survivors
}

fn silent(member: Member) -> Survivor {
    Survivor {
        member,
        is_responding: false,
        is_sealed: false,
        is_former: false,
        index: None,
        applied_index: None,
        revision: None,
        version: None,
        unconfirmed_address: None,
    }
}

/// Its Raft address is unknown, and so is not compared afterwards.
fn of_host(host: &HostView) -> Survivor {
    let member = Member {
        id: host.id.clone(),
        name: host.id.to_string(),
        address: String::new(),
        api_address: Some(host.address.clone()),
        zone: None,
        role: match host.votes {
            Some(0) => Role::Learner,
            _ => Role::Voter,
        },
        wanted_role: None,
    };
    Survivor {
        is_responding: host.state == HostState::Answering,
        ..silent(member)
    }
}

fn of_member(situation: &RecoverySituation<'_>, member: &MemberView) -> Survivor {
    let state = situation.state;
    let id = &member.id;
    let mut nodes = state
        .observation
        .iter()
        .flat_map(|observation| &observation.nodes);
    let report = nodes
        .find(|node| node.id == *id)
        .and_then(|node| node.says.as_ref());
    let applied = member
        .applied_index
        .or(state.memory.last_applied.get(id).copied());
    let last = member
        .last_index
        .or(state.memory.last_index.get(id).copied());
    let (address, unconfirmed_address) = raft_address(situation, member);
    Survivor {
        member: Member {
            address,
            ..member_of(member)
        },
        is_responding: member.answering,
        is_sealed: member.state == MemberState::Sealed,
        is_former: false,
        index: match situation.view.kind.recovery_procedure() {
            RecoveryProcedure::RebuildVoters => applied.or(last),
            RecoveryProcedure::SingleSealedNode
            | RecoveryProcedure::ProgramCommand
            | RecoveryProcedure::Unsupported => last.or(applied),
        },
        applied_index: applied,
        revision: report.and_then(|report| report.data_revision),
        version: member.version.clone(),
        unconfirmed_address,
    }
}

/// The address to recover it at, and one that it reports without proof. A member that has moved must not get
/// its former address again, but it must not direct a script to another machine either.
fn raft_address(
    situation: &RecoverySituation<'_>,
    member: &MemberView,
) -> (String, Option<String>) {
    // Without a leader, the membership is only the report of a survivor.
    let voters = &situation.state.memory.lineage.voters;
    let agreed = voters.iter().find(|voter| voter.id == member.id);
    let known = agreed.map_or(&member.address, |voter| &voter.address);
    let reported = member
        .participation
        .running_address
        .as_ref()
        .unwrap_or(&member.address);
    let mut own = member
        .api_address
        .iter()
        .filter(|_| member.answering)
        .chain([known]);
    let is_own_machine =
        own.any(|address| PeerAddress::host_of(address) == PeerAddress::host_of(reported));
    let is_taken = voters
        .iter()
        .any(|other| other.id != member.id && other.address == *reported);
    if reported == known || (is_own_machine && !is_taken) {
        (reported.clone(), None)
    } else {
        (known.clone(), Some(reported.clone()))
    }
}
