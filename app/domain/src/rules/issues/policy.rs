//! What a policy does, what it needs from a person, and which of its keys cannot work.

use quorate_model::{
    ClusterView, Issue, IssueCode, Policy, PolicyState, Severity, Statement, Verb, capability,
};

use super::{is_change, issue};
use crate::{rules::observe::status::ClusterStatus, text};

/// How long an action stays an issue, in milliseconds: long enough for every receiver.
const ACTION_SHOWN_MS: u64 = 60_000;

pub(super) fn policy_issues(status: &ClusterStatus<'_>, found: &mut Vec<Issue>) {
    let (Some(policy), work) = (&status.registration.policy, status.work) else {
        return;
    };
    if work
        .policy
        .as_ref()
        .is_some_and(|policy| policy.plan.is_some())
    {
        found
            .iter_mut()
            .for_each(|issue| defer_to_policy(status, issue));
    }
    for action in &work.policy_actions {
        if status.now.since(action.at) < ACTION_SHOWN_MS {
            let member = action.member.clone();
            let statement = Statement::new(&action.text, Vec::new());
            found.push(Issue::new(
                IssueCode::PolicyActs,
                member,
                action.at,
                Severity::Info,
                statement,
            ));
        }
    }
    let mut warn =
        |code, statement| found.push(issue(status, code, None, Severity::Warning, statement));
    let own = work.policy.as_ref();
    if let Some(own) =
        own.filter(|own| matches!(own.state, PolicyState::Blocked | PolicyState::Proposed))
    {
        let is_proposal = work.plan.as_ref().map(|plan| &plan.id) != own.plan.as_ref();
        let can_start = is_proposal && status.quorum.holds();
        let statement = text::policy_waits(own, &status.registration.name, can_start);
        warn(IssueCode::PolicyWaits, statement);
    }
    let conflicts = conflicts(policy, status);
    if !conflicts.is_empty() && !status.members.is_empty() {
        warn(IssueCode::PolicyConflict, text::policy_conflict(&conflicts));
    }
}

/// Advice to remove or replace a lost voter would compete with the policy's plan.
fn defer_to_policy(status: &ClusterStatus<'_>, issue: &mut Issue) {
    let member = issue.member.as_ref().and_then(|id| status.member(id));
    let mut progress = member
        .iter()
        .filter_map(|member| status.observation.progress.get(&member.member.id));
    let is_lost_voter = progress.any(|progress| progress.is_lost)
        && member.is_some_and(|member| member.member.role.votes());
    if let Some(first) = issue
        .next_steps
        .iter()
        .position(is_change)
        .filter(|_| is_lost_voter)
    {
        issue.edit_next_steps(|steps| {
            steps.splice(first.., [text::policy_has_plan()]);
        });
    }
}

fn conflicts(policy: &Policy, status: &ClusterStatus<'_>) -> Vec<String> {
    let observation = status.observation;
    let kind = observation.kind;
    let backend = text::backend(observation);
    let lacks = |verb| {
        capability::of(&observation.capabilities, verb)
            .is_some_and(|capability| !capability.supported)
    };
    let rules = kind.membership_rules();
    let zones: Vec<&str> = status
        .members
        .iter()
        .filter_map(|member| status.zone(member.member))
        .collect();
    let has_leader_zone = policy
        .leader_zones
        .iter()
        .any(|zone| zones.contains(&zone.as_str()));
    let removes_after_ms = observation.removes_after_ms();
    let ignored = [
        (
            policy.unload_voters && lacks(Verb::Demote),
            "unload_voters",
            text::CANNOT_DEMOTE,
        ),
        (
            policy.join_discovered && !rules.join.adds_running_nodes(),
            "join_discovered",
            text::CANNOT_JOIN,
        ),
        (
            policy.remove_after_ms.is_some() && removes_after_ms.is_some(),
            "remove_after",
            text::AUTOPILOT_REMOVES,
        ),
        (policy.spread && zones.is_empty(), "spread", text::NO_ZONES),
        (
            !policy.leader_zones.is_empty() && !has_leader_zone,
            "leader_zones",
            text::OTHER_ZONES,
        ),
    ];
    let ignored = ignored.into_iter().filter(|(applies, ..)| *applies);
    let mut conflicts: Vec<String> = ignored
        .map(|(_, key, why)| text::keys_without_effect(&[key], why))
        .collect();
    let earlier = removes_after_ms.filter(|after_ms| *after_ms <= policy.replace_after_ms);
    conflicts.extend(earlier.map(text::autopilot_removes_first));
    conflicts.extend(
        rules
            .join
            .skips_learner()
            .then(|| text::no_learners(&backend)),
    );
    conflicts.extend((!kind.reports_failures()).then(|| text::no_failure_reports(&backend)));
    conflicts
}

/// Adds the issue about keys that a program with many groups ignores.
pub fn add_conflict_of_program(view: &mut ClusterView, policy: &Policy) {
    let keys = [
        (policy.spread, "spread"),
        (policy.join_discovered, "join_discovered"),
        (!policy.leader_zones.is_empty(), "leader_zones"),
        (policy.unload_voters, "unload_voters"),
        (policy.remove_after_ms.is_some(), "remove_after"),
    ];
    let keys: Vec<&str> = keys
        .into_iter()
        .filter_map(|(is_set, key)| is_set.then_some(key))
        .collect();
    if let Some(since) = view.observed_at.filter(|_| !keys.is_empty()) {
        let statement =
            text::policy_conflict(&[text::keys_without_effect(&keys, text::MANY_GROUPS)]);
        let code = IssueCode::PolicyConflict;
        let severity = Severity::Warning;
        view.issues
            .push(Issue::new(code, None, since, severity, statement));
        view.issues
            .sort_by_key(|issue| std::cmp::Reverse(issue.severity));
    }
}
