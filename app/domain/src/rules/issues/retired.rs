//! Nodes that have left the cluster and must stay off, and the command for the machine of each.

use quorate_deployments::{Target, script};
use quorate_model::{
    Issue, IssueCode, MachineAction, MachineTask, Member, MemberId, NextStep, Note, PeerAddress,
    Severity, TaskMember,
};

use super::{issue_key, pods};
use crate::{
    rules::{observe::status::ClusterStatus, planning::plan::tasks},
    text,
};

/// `advice`, with the command that keeps `node` off if the deployment has one.
pub(super) fn keep_off(status: &ClusterStatus<'_>, node: &Member, advice: String) -> NextStep {
    with_script(status, tasks::member_of(node), advice)
}

fn with_script(status: &ClusterStatus<'_>, node: TaskMember, advice: String) -> NextStep {
    if status.registration.stateful_set().is_some() {
        return pods::retire(status, node, &advice);
    }
    let task = MachineTask::new("", node, MachineAction::KeepOff);
    let script = script(&task, &Target::of(status.registration));
    if script.has_placeholder() {
        NextStep::manual(advice)
    } else {
        NextStep::command(text::run_on(&advice, &task.member.host), script.paste())
    }
}

/// [`keep_off`] for a removed member that responds at `address`.
pub(super) fn keep_removed_off(
    status: &ClusterStatus<'_>,
    id: &MemberId,
    address: &str,
    advice: String,
) -> NextStep {
    let host = PeerAddress::host_of(address);
    let is_built_in = tasks::is_built_in(status.registration);
    match status
        .memory
        .lineage
        .retired
        .iter()
        .find(|node| node.id == *id)
    {
        // The unit there is that of a present member.
        _ if is_built_in
            && status.members.iter().any(|member| {
                tasks::member_of(member.member).host == host
                    || member.member.api_address.as_deref() == Some(address)
            }) =>
        {
            NextStep::manual(advice)
        }
        Some(node) => keep_off(status, node, advice),
        None if is_built_in => {
            let node = TaskMember {
                name: id.to_string(),
                host: host.to_owned(),
                api_address: Some(address.to_owned()),
                ..TaskMember::default()
            };
            with_script(status, node, advice)
        }
        // A template needs its name.
        None => NextStep::manual(advice),
    }
}

/// Members that run although a plan counts them as kept off. Raft has removed them, so they restrict no change.
pub(super) fn returned_members(status: &ClusterStatus<'_>, found: &mut Vec<Issue>) {
    let code = IssueCode::RemovedStillRunning;
    for node in &status.memory.lineage.kept_off {
        let running = status.observation.notes.iter().find_map(|note| match note {
            Note::FormerVoter { address, has_data }
                if *has_data != Some(false)
                    && node.member.api_address.as_ref() == Some(address) =>
            {
                Some((address, has_data.is_some()))
            }
            _ => None,
        });
        let Some((address, is_certain)) = running else {
            continue;
        };
        let name = node.id.label(&node.member.name, address);
        let mut statement = text::removed_runs_again(name, address, is_certain);
        for step in &mut statement.next_steps {
            *step = keep_removed_off(status, &node.id, address, step.text.clone());
        }
        let key = issue_key(&code, Some(node.id.as_str()));
        let since = status
            .memory
            .issue_since
            .get(&key)
            .copied()
            .unwrap_or(status.observation.taken_at);
        let id = Some(node.id.clone());
        found.retain(|issue| issue.code != code || issue.member != id);
        found.push(Issue::new(code, id, since, Severity::Critical, statement));
    }
}

/// A second cluster of retired nodes must stop, and needs no entry in the configuration. Those in `reported`
/// have an issue of their own.
pub(super) fn explain_second_cluster(
    status: &ClusterStatus<'_>,
    reported: &[&Member],
    found: &mut Vec<Issue>,
) {
    let is_at = |node: &Member, address: &String| node.api_address.as_ref() == Some(address);
    let mut others: Vec<&String> = Vec::new();
    for note in &status.observation.notes {
        if let Note::TwoClusters { addresses } = note {
            others.extend(addresses);
        }
    }
    others.retain(|address| {
        !status
            .members
            .iter()
            .any(|member| member.answering && is_at(member.member, address))
    });
    let retired = status.memory.lineage.retired.iter();
    let steps: Vec<NextStep> = retired
        .filter(|node| others.iter().any(|address| is_at(node, address)))
        .map(|node| keep_off(status, node, text::retired_in_other_cluster(node.label())))
        .collect();
    if steps.is_empty() {
        return;
    }
    if others
        .iter()
        .all(|address| reported.iter().any(|node| is_at(node, address)))
    {
        found.retain(|issue| issue.code != IssueCode::TwoClusters);
    } else if let Some(issue) = found
        .iter_mut()
        .find(|issue| issue.code == IssueCode::TwoClusters)
    {
        issue.edit_next_steps(|own| *own = steps);
    }
}
