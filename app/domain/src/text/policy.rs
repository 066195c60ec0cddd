//! Sentences about policies. The status is one sentence that stays the same while its reason lasts.

use quorate_model::{
    ClusterName, ClusterView, Delay, Hold, MemberId, NextStep, PlanState, Policy, PolicyStatus,
    Purpose, Reshape, Statement, Timestamp,
};

use super::{alternatives, duration, listed, quoted};

fn names(members: &[&MemberId], view: &ClusterView) -> String {
    listed(
        &members
            .iter()
            .map(|id| view.label_of(id))
            .collect::<Vec<_>>(),
    )
}

/// What follows "wants to".
pub(crate) fn policy_aim(shape: &Reshape, view: &ClusterView) -> String {
    let old = names(&shape.leaving(), view);
    let new = names(&shape.members(|change| &change.promote), view);
    let first = shape.changes.values().next().cloned().unwrap_or_default();
    let aim = match (shape.purpose, old.is_empty(), new.is_empty()) {
        (Purpose::Join, ..) => format!("add {} as a learner", listed(&first.join)),
        (Purpose::Lead, ..) => format!("move leadership to {}", alternatives(&first.leader_zones)),
        (_, true, true) => "restore the number of voters".to_owned(),
        (_, true, false) => format!("promote {new}"),
        (Purpose::Replace, false, false) => format!("replace {old} with {new}"),
        (Purpose::Replace, false, true) => format!("take the vote from the failed {old}"),
        (Purpose::Unload, false, false) => format!("give the vote of the busy {old} to {new}"),
        (_, false, false) => format!("spread the voters by promoting {new} and demoting {old}"),
        (Purpose::CleanUp, false, true) => format!("remove {old}"),
        (_, false, true) => format!("demote {old}"),
    };
    match shape.changes.len() {
        0 | 1 => aim,
        groups => format!("{aim} in {groups} groups"),
    }
}

/// The aim while it is unknown which learner takes over.
pub(crate) fn policy_replacement(failed: &MemberId, view: &ClusterView) -> String {
    format!("replace {}", view.label_of(failed))
}

pub(crate) fn policy_title(shape: &Reshape, view: &ClusterView) -> String {
    let mut title = policy_aim(shape, view);
    if let Some(first) = title.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    title
}

/// The reason of the plan, for the audit log.
pub(crate) fn policy_reason(shape: &Reshape, policy: &Policy, view: &ClusterView) -> String {
    let old = names(&shape.leaving(), view);
    let lost = |milliseconds| {
        format!(
            "The leader has had no contact with {old} for {}",
            duration(milliseconds)
        )
    };
    match shape.purpose {
        Purpose::Replace if old.is_empty() => {
            "There are fewer voters than the policy wants".to_owned()
        }
        Purpose::Replace => lost(policy.replace_after_ms),
        Purpose::CleanUp => lost(policy.remove_after_ms.unwrap_or_default()),
        Purpose::Balance if shape.members(|change| &change.promote).is_empty() => {
            "There are more voters than the policy wants".to_owned()
        }
        Purpose::Balance => "The voters can be spread more evenly over the zones".to_owned(),
        Purpose::Unload => format!("{old} serves most reads"),
        Purpose::Join => "Discovery has found an empty node".to_owned(),
        Purpose::Lead => "The leader is outside the preferred zones".to_owned(),
    }
}

pub(crate) fn policy_satisfied(policy: &Policy, view: &ClusterView) -> String {
    let voters = match (policy.voters, &view.groups) {
        (Some(voters), Some(_)) => format!("{voters} voters in each group"),
        (Some(voters), None) => format!("{voters} voters"),
        (None, _) => "all voters working".to_owned(),
    };
    let mut wants = vec![voters];
    if view.groups.is_none() {
        wants.extend(
            policy
                .spread
                .then(|| "the best spread over zones that its working members permit".to_owned()),
        );
        let zones = Some(&policy.leader_zones).filter(|zones| !zones.is_empty());
        wants.extend(zones.map(|zones| format!("the leader in {}", alternatives(zones))));
    }
    format!(
        "The policy wants {}, and has nothing to do.",
        listed(&wants)
    )
}

pub(crate) fn policy_hold(hold: &Hold) -> String {
    let during = match hold {
        Hold::Paused(pause) => {
            let who = if pause.is_for_all {
                "The policy is paused, like all others,"
            } else {
                "The policy is paused"
            };
            let reason = pause
                .reason
                .as_ref()
                .map(|reason| format!(": {reason}"))
                .unwrap_or_default();
            return format!("{who} until somebody resumes it ({}{reason}).", pause.by);
        }
        Hold::UnreadableWork => "until an administrator unblocks the cluster".to_owned(),
        Hold::ReadOnly => "while Quorate is read-only".to_owned(),
        Hold::Maintenance => "until the maintenance has ended".to_owned(),
        Hold::OtherPlan(title) => format!("until the plan \"{title}\" has ended"),
        Hold::DoubtfulData => {
            "while the identity or the data of the cluster is in doubt".to_owned()
        }
        Hold::UnknownState => "until a majority confirms a leader".to_owned(),
        Hold::ChangeRunning => "until the pending change is made".to_owned(),
    };
    format!("The policy does nothing {during}.")
}

pub(crate) fn policy_held_by_overdue_maintenance() -> String {
    "The policy repairs nothing until somebody ends the overdue maintenance.".to_owned()
}

fn end_of_wait(at: Timestamp) -> String {
    format!("until {}", at.in_words())
}

/// A status as an event at `now`. The event has its own time, in the reader's time zone, so it has
/// the length of a wait instead of its end.
#[must_use]
pub fn policy_event(status: &PolicyStatus, now: Timestamp) -> String {
    let Some(end) = status.until else {
        return status.sentence.clone();
    };
    let length = duration(end.since(now).next_multiple_of(1_000));
    status.sentence.replace(&end_of_wait(end), &length)
}

pub(crate) fn policy_delay(aim: &str, delay: &Delay) -> String {
    let until = delay.until().map(end_of_wait).unwrap_or_default();
    let why = match delay {
        Delay::Unconfirmed(name) => {
            return format!(
                "The policy leaves {name} as it is until the leader reports it as failed."
            );
        }
        Delay::MayReturn(_) => format!("and waits {until} for a return"),
        Delay::Settling(_) => format!("and waits {until} to see that nothing else changes"),
        Delay::NoLearner => "and waits for enough learners that are in sync".to_owned(),
        Delay::CannotDemote => {
            "but this backend cannot demote, and only a person removes a member that works"
                .to_owned()
        }
        Delay::NoVoterInZone => "but no voter is there".to_owned(),
        Delay::Refused(text) => {
            return format!("The policy wants to {aim}, but a check refuses that: {text}");
        }
        Delay::AfterRepair(_) => {
            format!("but after the last repair it waits {until}, or until somebody resumes it")
        }
        Delay::AfterStop(_) => {
            format!(
                "but the last plan did not succeed, so it waits {until}, or until somebody resumes it"
            )
        }
        Delay::Moved(_) => {
            format!("but has done so three times in an hour, and waits {until}")
        }
        Delay::OtherRepairs => {
            "and waits because three other clusters are being repaired".to_owned()
        }
    };
    format!("The policy wants to {aim}, {why}.")
}

pub(crate) fn policy_refused(title: &str, why: &str) -> String {
    format!("The policy cannot start the plan \"{title}\": {why}")
}

/// The part of a status that identifies it. What follows a colon is quoted, and may count seconds.
#[must_use]
pub fn policy_gist(sentence: &str) -> &str {
    sentence.split(": ").next().unwrap_or_default()
}

pub(crate) fn policy_has_plan() -> NextStep {
    NextStep::manual(
        "The cluster's policy has a plan. See that before you change the members yourself.",
    )
}

pub(crate) fn policy_plan(aim: &str, state: PlanState) -> String {
    match state {
        PlanState::Proposed => {
            format!("The policy wants to {aim}, and waits for a person to start its plan.")
        }
        PlanState::AwaitingApproval => {
            format!("The policy wants to {aim}, and waits for the approval of its plan.")
        }
        PlanState::Paused => format!(
            "The policy wants to {aim}, and waits for a person to resume or cancel its plan."
        ),
        _ => format!("The policy is carrying out its plan to {aim}."),
    }
}

#[must_use]
pub fn policy_started(title: &str, reason: &str) -> String {
    format!("The policy has started the plan \"{title}\". {reason}.")
}

/// `is_proposal`: its plan waits for a start, not for an approval.
pub(crate) fn policy_waits(
    status: &PolicyStatus,
    cluster: &ClusterName,
    can_start: bool,
) -> Statement {
    let start = status
        .plan
        .as_ref()
        .filter(|_| can_start)
        .map(|id| NextStep::command("Review the plan, and start it.", start_command(id)));
    let resume = status.can_resume.then(|| resume_policy(cluster));
    Statement::new(&status.sentence, start.into_iter().chain(resume).collect())
}

#[must_use]
pub fn start_command(plan: &str) -> String {
    format!("quorate ctl plan confirm {plan}")
}

pub(crate) fn resume_policy(cluster: &ClusterName) -> NextStep {
    let command = format!("quorate ctl policy resume {}", quoted(cluster.as_str()));
    NextStep::command("Check the cluster, then let its policy go on.", command)
}

pub(crate) fn failure_unconfirmed(name: &str) -> String {
    format!("The leader does not report {name} as failed.")
}

pub(crate) fn policy_conflict(conflicts: &[String]) -> Statement {
    let step = NextStep::manual(
        "Change [clusters.policy] in the configuration, or that setting of the cluster.",
    );
    Statement::new(
        format!(
            "The policy conflicts with its cluster. {}",
            conflicts.join(" ")
        ),
        vec![step],
    )
}

pub(crate) fn keys_without_effect(keys: &[&str], why: &str) -> String {
    format!("It ignores {}, because {why}.", listed(keys))
}

pub(crate) fn autopilot_removes_first(after_ms: u64) -> String {
    format!(
        "Autopilot's cleanup_dead_servers may remove a failed voter after {} (dead_server_last_contact_threshold), before replace_after has passed.",
        duration(after_ms)
    )
}

pub(crate) fn no_learners(backend: &str) -> String {
    format!("It cannot replace voters, because {backend} has no learners that Quorate can promote.")
}

pub(crate) fn no_failure_reports(backend: &str) -> String {
    format!(
        "It cannot replace or remove members, because a leader reports no failures through {backend}."
    )
}

pub(crate) const MANY_GROUPS: &str = "the program runs many groups";
pub(crate) const CANNOT_DEMOTE: &str = "this backend cannot demote";
pub(crate) const CANNOT_JOIN: &str = "this backend cannot add a running node by its address alone";
pub(crate) const AUTOPILOT_REMOVES: &str = "autopilot's cleanup_dead_servers removes members too";
pub(crate) const NO_ZONES: &str = "no member has a zone";
pub(crate) const OTHER_ZONES: &str = "no member is in one of these zones";

#[cfg(test)]
mod tests {
    use quorate_model::PolicyState;

    use super::*;

    #[test]
    fn event_has_the_length_of_a_wait() {
        let now = Timestamp::from_unix_ms(1_795_270_972_412);
        let delay = Delay::MayReturn(now.plus_ms(9_600));
        let status = PolicyStatus {
            state: PolicyState::Waiting,
            sentence: policy_delay("replace n3", &delay),
            until: delay.until(),
            plan: None,
            can_resume: false,
        };
        assert_eq!(
            status.sentence,
            "The policy wants to replace n3, and waits until 2026-11-21 14:23:02 UTC for a return."
        );
        assert_eq!(
            policy_event(&status, now),
            "The policy wants to replace n3, and waits 10 s for a return."
        );
    }
}
