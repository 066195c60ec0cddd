//! Next steps that depend on the state of the whole cluster.

use quorate_model::{
    Action, Answer, Divergence, Goal, MemberIds, MemberState, NextStep, NodeReport, Role,
    StoreSize, Unseal,
};

use super::pods;
use crate::{
    rules::observe::status::{ClusterStatus, MemberStatus},
    text,
};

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
        member.member.label(),
        address,
    ))]
}

/// How to replace a voter that is gone. Removing it first works on every backend, and etcd accepts
/// no new member while a voter is away.
pub(super) fn replace(status: &ClusterStatus<'_>, missing: &MemberStatus<'_>) -> Vec<NextStep> {
    let name = missing.member.label();
    let bring_back = match status.registration.stateful_set() {
        Some(set) => text::pods::find_cause(set),
        None if missing.has_timed_out() => NextStep::manual(text::check_timeouts(&[name])),
        None => NextStep::manual(text::start_again(name)),
    };
    if !status.quorum.holds() {
        return vec![bring_back];
    }
    let remove = Action::Remove {
        member: missing.member.id.clone(),
    };
    // More voters than a usual size are listed, so its replacement has probably joined.
    let voters = status.quorum.voters;
    let working = status.quorum.participating;
    let is_surplus = matches!((working, voters), (3, 4) | (5, 6..) | (7, 8..));
    if is_surplus && missing.member.role.votes() {
        let shrink = NextStep {
            plan: Some(Goal::Resize {
                voters: voters - 1,
                with: Vec::new(),
                remove: vec![missing.member.id.to_string()],
            }),
            ..NextStep::change(text::remove_surplus(name, working), remove)
        };
        return vec![bring_back, shrink];
    }
    let replace = NextStep {
        plan: Some(Goal::Replace {
            member: missing.member.id.to_string(),
            with: Vec::new(),
        }),
        ..NextStep::change(text::remove_if_gone(name), remove)
    };
    vec![
        bring_back,
        replace,
        then_add(status, text::then_add_replacement()),
    ]
}

/// The step after a removal. `as_learner` is its text if the backend has learners.
fn then_add(status: &ClusterStatus<'_>, as_learner: String) -> NextStep {
    if status
        .observation
        .kind
        .membership_rules()
        .join
        .skips_learner()
    {
        join(status, text::then_join())
    } else {
        NextStep::manual(as_learner)
    }
}

/// The step after the removal of a member whose machine stays.
fn then_add_again(status: &ClusterStatus<'_>) -> NextStep {
    if status.observation.kind.membership_rules().ids == MemberIds::SingleUse {
        then_add(status, text::then_add_with_unused_id())
    } else {
        then_add(status, text::then_add_again())
    }
}

/// How a node joins a backend without learners.
fn join(status: &ClusterStatus<'_>, text: String) -> NextStep {
    let texts = text::of_backend(status.observation.kind);
    NextStep {
        command: leader_endpoint(status).and_then(|leader| texts.join_command(leader)),
        ..NextStep::manual(text)
    }
}

pub(super) fn endpoint<'a>(
    status: &ClusterStatus<'a>,
    node: &'a NodeReport,
) -> Option<text::CommandEndpoint<'a>> {
    Some(text::CommandEndpoint::new(
        node.asked.as_deref()?,
        status.registration,
    ))
}

pub(super) fn leader_endpoint<'a>(status: &ClusterStatus<'a>) -> Option<text::CommandEndpoint<'a>> {
    let leader = status.member(status.leader.member.as_ref()?)?;
    endpoint(status, leader.report?)
}

/// How to give a member a Raft address that the others can use. A leader is removed as it is, because
/// its successor could not work with that address in the configuration.
pub(super) fn correct_raft_address(
    status: &ClusterStatus<'_>,
    member: &MemberStatus<'_>,
) -> Vec<NextStep> {
    // The last voter cannot be removed.
    if member.member.role.votes() && status.quorum.voters == 1 {
        return restore_tolerance(status);
    }
    let remove = Action::Remove {
        member: member.member.id.clone(),
    };
    let name = member.member.label();
    vec![
        NextStep::change(text::remove(name), remove),
        NextStep::manual(text::set_raft_address(name)),
        then_add_again(status),
    ]
}

/// How to bring back a member that runs without taking part.
pub(super) fn reconnect(status: &ClusterStatus<'_>, member: &MemberStatus<'_>) -> Vec<NextStep> {
    let name = member.member.label();
    let participation = &member.participation;
    let address = &participation.configured_address;
    if let Some(running) = &participation.running_address
        && running != address
        && status.quorum.holds()
    {
        let remove = Action::Remove {
            member: member.member.id.clone(),
        };
        let needs_new_id = status.observation.kind.membership_rules().ids == MemberIds::SingleUse;
        return vec![
            NextStep::change(text::remove_moved(name), remove),
            NextStep::manual(text::join_again(name, needs_new_id)),
        ];
    }
    if participation.reason == Some(Divergence::StillLearner) && status.quorum.holds() {
        let remove = Action::Remove {
            member: member.member.id.clone(),
        };
        return vec![
            NextStep::change(text::remove(name), remove),
            then_add_again(status),
        ];
    }
    if participation.reason == Some(Divergence::NoNewEntries) {
        return vec![NextStep::manual(text::check_disk(name))];
    }
    vec![NextStep::manual(text::check_connection(name, address))]
}

/// How to start a member that was added and has never run.
pub(super) fn start(status: &ClusterStatus<'_>, member: &MemberStatus<'_>) -> Vec<NextStep> {
    let members: Vec<_> = status.members.iter().map(|member| member.member).collect();
    let address = &member.member.address;
    let start = text::of_backend(status.observation.kind).start_step(
        &members,
        member.member,
        status.registration,
    );
    let remove = status
        .quorum
        .holds()
        .then(|| text::remove_if_misplaced(address));
    start
        .into_iter()
        .chain(remove.map(NextStep::manual))
        .collect()
}

/// How to end the cluster that a member has formed by itself. Once it has stopped, it has the usual
/// issues of a missing member.
pub(super) fn dissolve(status: &ClusterStatus<'_>, member: &MemberStatus<'_>) -> Vec<NextStep> {
    let mut steps = vec![NextStep::manual(text::stop_own_cluster(
        member.member.label(),
    ))];
    if member.has_never_run() {
        steps.extend(start(status, member));
    }
    steps
}

/// Where to find out why running voters have no leader.
pub(super) fn find_leader(status: &ClusterStatus<'_>) -> Vec<NextStep> {
    let election = (status.quorum.voters > 1).then(text::wait_for_election);
    let causes = text::of_backend(status.observation.kind).leaderless_causes();
    let steps = election.into_iter().chain([text::check_log_for(causes)]);
    steps.map(NextStep::manual).collect()
}

/// How to bring back a member that lost its data.
pub(super) fn restore_data(status: &ClusterStatus<'_>, member: &MemberStatus<'_>) -> Vec<NextStep> {
    let set = status.registration.stateful_set();
    if let Some(step) = set.and_then(|set| pods::restore_data(status, set, member)) {
        return vec![step];
    }
    let mut steps = vec![NextStep::manual(text::start_with_data())];
    if status.quorum.holds() {
        let remove = Action::Remove {
            member: member.member.id.clone(),
        };
        steps.push(NextStep::change(text::remove_without_data(), remove));
        steps.push(then_add_again(status));
    }
    steps
}

/// How to unseal a member. The key goes to the member's own address.
pub(super) fn unseal(status: &ClusterStatus<'_>, node: &NodeReport) -> NextStep {
    text::unseal_step(
        status.observation.kind,
        status.name(&node.id),
        endpoint(status, node),
        node.response.unseal,
    )
}

/// How to unseal nodes while there may be no leader. Their responses do not show whether they have data.
pub(super) fn unseal_without_leader(
    status: &ClusterStatus<'_>,
    nodes: &[&NodeReport],
) -> Vec<NextStep> {
    // While unsealing hangs, a node does not say what it waits for.
    let may_hang =
        |node: &&NodeReport| matches!(node.response.unseal, Some(Unseal::Keys(_)) | None);
    let restart = nodes
        .iter()
        .any(may_hang)
        .then(|| NextStep::manual(text::restart_if_unsealing_hangs()));
    let steps = nodes.iter().map(|node| unseal(status, node));
    steps.chain(restart).collect()
}

/// Every write waits for the leader's disk, but only for the faster followers.
pub(super) fn relieve_disk(status: &ClusterStatus<'_>, member: &MemberStatus<'_>) -> Vec<NextStep> {
    let leads = status.leader.member.as_ref() == Some(&member.member.id);
    let has_fast_voter = status.members.iter().any(|other| {
        other.member.role.votes() && other.says().is_some_and(|says| says.slow_disk_ms.is_none())
    });
    let transfer =
        move_leadership(status, text::move_from_slow_disk()).filter(|_| leads && has_fast_voter);
    transfer
        .into_iter()
        .chain([NextStep::manual(text::speed_up_disk(member.member.label()))])
        .collect()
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

/// How to make autopilot accept members whose reported index is seconds old.
pub(super) fn raise_trailing_logs(status: &ClusterStatus<'_>) -> NextStep {
    let texts = text::of_backend(status.observation.kind);
    NextStep {
        command: leader_endpoint(status).and_then(|leader| texts.trailing_logs_command(leader)),
        ..NextStep::manual(text::raise_trailing_logs())
    }
}

/// How to free space in stores that are nearly full. Steps that are done are not listed: compacting
/// frees space inside of a store, and defragmenting then makes it smaller.
pub(super) fn free_space(status: &ClusterStatus<'_>) -> Vec<NextStep> {
    let limit = status.registration.thresholds.store_warn_percent;
    // Learners do not defragment.
    let voters = status
        .members
        .iter()
        .filter(|member| member.member.role.votes());
    let mut large: Vec<(&MemberStatus<'_>, Option<StoreSize>)> = voters
        .filter_map(|member| Some((member, member.says()?.store)))
        .filter(|(_, store)| {
            // The sizes of members differ a little, so the others reach the limit soon.
            let percent = store.and_then(|store| store.percent());
            percent.is_none_or(|percent| percent + percent / 8 >= limit)
        })
        .collect();
    let stores = status
        .members
        .iter()
        .filter_map(|member| member.says()?.store);
    let quota = stores.map(|store| store.quota_bytes).max().unwrap_or(0);
    // Compacting deletes revisions for good, and would not help for long.
    let only_lacks_quota = |(_, store): &(_, Option<StoreSize>)| {
        store.is_some_and(|store| store.quota_bytes < quota && store.bytes < quota / 100 * limit)
    };
    if large.iter().all(only_lacks_quota) {
        let raise =
            |(member, _): &(&MemberStatus<'_>, _)| text::raise_quota(member.member.label(), quota);
        return large.iter().map(raise).map(NextStep::manual).collect();
    }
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
    for (member, _) in large {
        if leads(member) {
            steps.extend(move_leadership(status, text::move_before_defragmenting()));
        }
        let defragment = Action::Defragment {
            member: member.member.id.clone(),
        };
        steps.push(NextStep::change(
            text::defragment(member.member.label()),
            defragment,
        ));
    }
    steps
}

/// A full learner would raise the alarm again.
pub(super) fn remove_full_learners(status: &ClusterStatus<'_>) -> Vec<NextStep> {
    let is_full_learner = |member: &&MemberStatus<'_>| {
        let store = member.says().and_then(|says| says.store);
        !member.member.role.votes() && store.is_some_and(|store| store.is_full())
    };
    let remove = |learner: &MemberStatus<'_>| {
        let member = learner.member.id.clone();
        NextStep::change(
            text::remove_full_learner(learner.member.label()),
            Action::Remove { member },
        )
    };
    status
        .members
        .iter()
        .filter(is_full_learner)
        .map(remove)
        .collect()
}

pub(super) fn disarm() -> Vec<NextStep> {
    vec![NextStep::change(text::disarm(), Action::Disarm)]
}

pub(super) fn check_log() -> Vec<NextStep> {
    vec![NextStep::manual(text::check_log())]
}

/// How to replace members whose data differs from that of the others. `damaged` is empty if it is
/// unknown which they are.
pub(super) fn replace_damaged(
    status: &ClusterStatus<'_>,
    damaged: &[&MemberStatus<'_>],
) -> Vec<NextStep> {
    if damaged.is_empty() {
        return vec![
            NextStep::manual(text::compare_data()),
            NextStep::manual(text::replace_differing()),
        ];
    }
    let mut steps = Vec::new();
    for member in damaged.iter().map(|member| member.member) {
        if status.leader.member.as_ref() == Some(&member.id) {
            steps.extend(move_leadership(status, text::move_leadership()));
        }
        let remove = Action::Remove {
            member: member.id.clone(),
        };
        steps.push(NextStep::change(
            text::remove_damaged(member.label()),
            remove,
        ));
    }
    steps.push(then_add_again(status));
    steps
}

/// The view fills in the successor, because the choice depends on all issues.
fn move_leadership(status: &ClusterStatus<'_>, text: String) -> Option<NextStep> {
    let transfer = Action::Transfer { member: None };
    (status.quorum.voters > 1).then(|| NextStep::change(text, transfer))
}

/// How to raise the tolerance of a cluster from 0 to 1 failure.
pub(super) fn restore_tolerance(status: &ClusterStatus<'_>) -> Vec<NextStep> {
    let members = &status.members;
    let mut learners = members
        .iter()
        .filter(|member| member.member.role == Role::Learner);
    let ready = |member: &&MemberStatus<'_>| member.state == MemberState::InStep;
    if let Some(ready) = learners.clone().find(ready) {
        let promote = Action::Promote {
            member: ready.member.id.clone(),
        };
        return vec![NextStep::change(
            text::promote(ready.member.label()),
            promote,
        )];
    }
    match learners.next() {
        Some(missing) if missing.state == MemberState::Unreachable => replace(status, missing),
        Some(learner) => vec![NextStep::manual(text::promote_later(
            learner.member.label(),
        ))],
        None => vec![add_learner(status)],
    }
}

fn add_learner(status: &ClusterStatus<'_>) -> NextStep {
    if status
        .observation
        .kind
        .membership_rules()
        .join
        .skips_learner()
    {
        return join(status, text::join_voter());
    }
    NextStep::change(text::add_learner(), add(""))
}

#[cfg(test)]
mod tests;
