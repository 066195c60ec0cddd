//! Next steps that depend on the state of the whole cluster.

use crate::rules::observe::status::{ClusterStatus, MemberStatus};
use crate::text;
use crate::types::{Action, Answer, Divergence, Kind, MemberState, NextStep, Role, StoreSize};

/// How to reach members that do not answer. Until one has reported the membership, the most likely
/// reason is a wrong seed.
pub(super) fn reach_members(status: &ClusterStatus<'_>) -> Vec<NextStep> {
    let nodes = &status.observation.nodes;
    let corrections = nodes.iter().filter_map(|node| match &node.answer {
        Answer::InvalidResponse(why) | Answer::Denied(why) if status.members.is_empty() => {
            let address = node.asked.as_deref()?;
            Some(NextStep::manual(text::correct_address(address, why)))
        }
        _ => None,
    });
    let steps: Vec<NextStep> = corrections.collect();
    if steps.is_empty() {
        return vec![NextStep::manual(text::check_addresses())];
    }
    steps
}

/// How to reach a member that the leader reaches.
pub(super) fn reach(member: &MemberStatus<'_>) -> Vec<NextStep> {
    let address = member.report.and_then(|report| report.asked.as_deref());
    let address = address.unwrap_or("its API address");
    vec![NextStep::manual(text::open_path(
        &member.member.name,
        address,
    ))]
}

/// How to replace a voter that is gone. Removing it first works on every backend, and etcd accepts
/// no new member while a voter is away.
pub(super) fn replace(status: &ClusterStatus<'_>, missing: &MemberStatus<'_>) -> Vec<NextStep> {
    let name = &missing.member.name;
    if !status.quorum.holds() {
        return vec![NextStep::manual(text::start_again(name))];
    }
    let remove = Action::Remove {
        member: missing.member.id.clone(),
    };
    vec![
        NextStep::manual(text::start_again(name)),
        NextStep::change(text::remove_if_gone(name), remove),
        NextStep::manual(text::then_add_replacement()),
    ]
}

/// How to bring back a member that runs without taking part.
pub(super) fn reconnect(status: &ClusterStatus<'_>, member: &MemberStatus<'_>) -> Vec<NextStep> {
    let name = &member.member.name;
    let participation = &member.participation;
    let address = &participation.configured_address;
    if let Some(running) = &participation.running_address
        && running != address
        && status.quorum.holds()
    {
        let remove = Action::Remove {
            member: member.member.id.clone(),
        };
        let needs_new_id = status
            .observation
            .kind
            .membership_rules()
            .refuses_former_ids;
        return vec![
            NextStep::change(text::remove_moved(name), remove),
            NextStep::manual(text::join_again(name, needs_new_id)),
        ];
    }
    if participation.reason == Some(Divergence::NoNewEntries) {
        return vec![NextStep::manual(text::check_disk(name))];
    }
    vec![NextStep::manual(text::check_connection(name, address))]
}

/// How to start a member that was added and has never run.
pub(super) fn start(status: &ClusterStatus<'_>, member: &MemberStatus<'_>) -> Vec<NextStep> {
    let members: Vec<_> = status.members.iter().map(|it| it.member).collect();
    let address = &member.member.address;
    let start = text::of_backend(status.observation.kind).start_step(&members, address);
    let remove = NextStep::manual(text::remove_if_misplaced(address));
    start.into_iter().chain([remove]).collect()
}

/// How to bring back a member that lost its data.
pub(super) fn restore_data(status: &ClusterStatus<'_>, member: &MemberStatus<'_>) -> Vec<NextStep> {
    let mut steps = vec![NextStep::manual(text::start_with_data())];
    if status.quorum.holds() {
        let remove = Action::Remove {
            member: member.member.id.clone(),
        };
        steps.push(NextStep::change(text::remove_without_data(), remove));
        steps.push(NextStep::manual(text::then_add_again()));
    }
    steps
}

/// How to unseal a member. The key goes to the member's own address.
pub(super) fn unseal(kind: Kind, address: Option<&str>) -> Vec<NextStep> {
    vec![NextStep {
        command: address.and_then(|address| text::of_backend(kind).unseal_command(address)),
        ..NextStep::manual(text::unseal())
    }]
}

/// How to find out whether a connected node is a member.
pub(super) fn confirm_membership(address: &str) -> Vec<NextStep> {
    vec![NextStep::change(text::add_to_confirm(), add(address))]
}

/// How to add a member again that was removed to change its role.
pub(super) fn add_again(address: &str) -> Vec<NextStep> {
    vec![
        NextStep::change(text::add_as_learner(address), add(address)),
        NextStep::manual(text::then_change_role()),
    ]
}

fn add(address: &str) -> Action {
    Action::AddLearner {
        address: address.to_owned(),
        member: None,
    }
}

/// How to fix what makes a backend report itself as unhealthy.
pub(super) fn repair_backend_health(status: &ClusterStatus<'_>) -> Vec<NextStep> {
    let kind = status.observation.kind;
    if !kind.membership_rules().has_autopilot {
        return vec![NextStep::manual(text::fix_at_backend())];
    }
    let leader = status.leader.member.as_ref();
    let leader = leader.and_then(|id| status.member(id)?.report);
    let address = leader.and_then(|report| report.asked.as_deref());
    vec![NextStep {
        command: address.and_then(|it| text::of_backend(kind).trailing_logs_command(it)),
        ..NextStep::manual(text::raise_trailing_logs())
    }]
}

/// How to free space in stores that are nearly full. Steps that are done are not listed: compacting
/// frees space inside of a store, and defragmenting then makes it smaller.
pub(super) fn free_space(status: &ClusterStatus<'_>) -> Vec<NextStep> {
    let limit = status.registration.thresholds.store_warn_percent;
    // Learners do not defragment.
    let voters = status.members.iter().filter(|it| it.member.role.votes());
    let mut large: Vec<(&MemberStatus<'_>, Option<StoreSize>)> = voters
        .filter_map(|member| Some((member, member.says()?.store)))
        .filter(|(_, store)| {
            // The sizes of members differ a little, so the others reach the limit soon.
            let percent = store.and_then(|store| store.percent());
            percent.is_none_or(|percent| percent + percent / 8 >= limit)
        })
        .collect();
    let leads =
        |member: &MemberStatus<'_>| status.leader.member.as_ref() == Some(&member.member.id);
    large.sort_by_key(|(member, _)| leads(member));
    // In a small store, much space is free before.
    let is_compacted = |store: StoreSize| {
        store
            .percent_in_use()
            .is_some_and(|in_use| in_use < limit / 2)
    };
    let mut steps = Vec::new();
    if !large
        .iter()
        .all(|(_, store)| store.is_some_and(is_compacted))
    {
        steps.push(NextStep::change(text::compact(), Action::Compact));
    }
    steps.extend(large.iter().map(|(member, _)| {
        let defragment = Action::Defragment {
            member: member.member.id.clone(),
        };
        let text = text::defragment(&member.member.name, leads(member));
        NextStep::change(text, defragment)
    }));
    steps
}

/// How to end an alarm of etcd. `subjects`: the members that it is about, without removed ones.
pub(super) fn end_alarm(
    status: &ClusterStatus<'_>,
    subjects: &[&MemberStatus<'_>],
    alarm: &str,
) -> Vec<NextStep> {
    let mut steps = match (alarm, subjects) {
        ("NOSPACE", _) => free_space(status),
        ("CORRUPT", []) => Vec::new(),
        ("CORRUPT", damaged) => replace_damaged(status, damaged),
        _ => vec![NextStep::manual(text::check_log())],
    };
    steps.push(NextStep::change(text::disarm(), Action::Disarm));
    steps
}

/// How to replace members whose data differs from that of the others.
pub(super) fn replace_damaged(
    status: &ClusterStatus<'_>,
    damaged: &[&MemberStatus<'_>],
) -> Vec<NextStep> {
    let [damaged] = damaged else {
        return vec![NextStep::manual(text::compare_data())];
    };
    let remove = Action::Remove {
        member: damaged.member.id.clone(),
    };
    let mut steps: Vec<NextStep> = move_leadership(status, damaged).into_iter().collect();
    steps.push(NextStep::change(
        text::remove_damaged(&damaged.member.name),
        remove,
    ));
    steps.push(NextStep::manual(text::then_add_again()));
    steps
}

/// The first step before the removal of a leader, which is refused.
fn move_leadership(status: &ClusterStatus<'_>, from: &MemberStatus<'_>) -> Option<NextStep> {
    let leads = status.leader.member.as_ref() == Some(&from.member.id);
    let mut others = status.members.iter().filter(|it| {
        it.member.id != from.member.id && it.member.role.votes() && it.state == MemberState::InStep
    });
    let next = others.next().filter(|_| leads)?;
    let transfer = Action::Transfer {
        member: Some(next.member.id.clone()),
    };
    let text = text::move_leadership(&next.member.name);
    Some(NextStep::change(text, transfer))
}

/// How to raise the tolerance of a cluster from 0 to 1 failure.
pub(super) fn restore_tolerance(status: &ClusterStatus<'_>) -> Vec<NextStep> {
    let members = &status.members;
    let mut learners = members.iter().filter(|it| it.member.role == Role::Learner);
    let ready = |it: &&MemberStatus<'_>| it.state == MemberState::InStep;
    if let Some(ready) = learners.clone().find(ready) {
        let promote = Action::Promote {
            member: ready.member.id.clone(),
        };
        return vec![NextStep::change(text::promote(&ready.member.name), promote)];
    }
    match learners.next() {
        Some(missing) if missing.state == MemberState::Unreachable => replace(status, missing),
        Some(learner) => vec![NextStep::manual(text::promote_later(&learner.member.name))],
        None => vec![add_learner(status)],
    }
}

fn add_learner(status: &ClusterStatus<'_>) -> NextStep {
    if status.observation.kind.membership_rules().joins_as_voter {
        return NextStep::manual(text::join_voter());
    }
    NextStep::change(text::add_learner(), add(""))
}

#[cfg(test)]
mod tests;
