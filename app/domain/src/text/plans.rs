//! Sentences about plans: titles, refusals, what they wait for, and why they stop.

use quorate_model::{
    Action, ClusterName, ClusterView, Deployment, Deviation, Expect, Goal, IssueCode, NextStep,
    OpenPlan, Plan, PlanStep, Registration, Statement, StopReason, Task, WaitReason,
};

use super::{command, duration, listed};

mod steps;

pub(crate) use steps::{CONFIRM_CHECK, CONFIRM_SCRIPT, step_text};

pub(crate) fn plan_title(goal: &Goal, view: &ClusterView) -> String {
    let title = match goal {
        Goal::Replace { member, .. } => {
            let named = view.members_matching(member);
            format!(
                "Replace {}",
                named
                    .first()
                    .map_or(member.as_str(), |member| member.label())
            )
        }
        Goal::Resize { voters: 1, .. } => "Resize to 1 voter".to_owned(),
        Goal::Resize { voters, .. } => format!("Resize to {voters} voters"),
        Goal::Evacuate { zone, .. } => format!("Evacuate zone {zone}"),
        Goal::Restart {
            version: None,
            expect: Expect::Reboot,
        } => "Reboot the hosts of all members".to_owned(),
        Goal::Restart { version: None, .. } => "Restart all members".to_owned(),
        Goal::Restart {
            version: Some(version),
            ..
        } => format!("Upgrade to {version}"),
        Goal::Defragment => "Defragment all voters".to_owned(),
        Goal::Recover { undo: Some(_), .. } => format!("Undo the recovery of {}", view.name),
        Goal::Recover { .. } => format!("Recover {}", view.name),
        Goal::Reshape { shape } => super::policy_title(shape, view),
    };
    match (goal, &view.group) {
        (Goal::Recover { .. }, None) => title,
        (Goal::Recover { .. }, Some(group)) => format!("{title} in {group}"),
        _ => format!("{title} in {}", view.place()),
    }
}

pub(crate) fn plan_command(goal: &Goal, cluster: &ClusterName, group: Option<&str>) -> String {
    let cluster = cluster.as_str();
    let number;
    let mut words = match goal {
        Goal::Replace { member, .. } => vec!["replace", cluster, command::argument(member)],
        Goal::Resize { voters, remove, .. } => {
            number = voters.to_string();
            let mut words = vec!["resize", cluster, "--voters", &number];
            words.extend(
                remove
                    .iter()
                    .flat_map(|member| ["--remove", command::argument(member)]),
            );
            words
        }
        Goal::Evacuate { zone, .. } => vec!["evacuate", cluster, "--zone", command::argument(zone)],
        Goal::Restart { version: None, .. } => vec!["restart", cluster],
        Goal::Restart {
            version: Some(version),
            ..
        } => vec!["restart", cluster, "--version", version],
        // It is that of the proposal, once that has an ID.
        Goal::Reshape { .. } => return String::new(),
        Goal::Defragment => vec!["defragment", cluster, "--all"],
        Goal::Recover { undo: Some(id), .. } => vec!["recover", cluster, "--undo", id],
        Goal::Recover {
            from,
            from_snapshot,
            ..
        } => {
            let from = from
                .iter()
                .flat_map(|value| ["--from", command::argument(value)]);
            let snapshot = from_snapshot.iter().flat_map(|id| ["--from-snapshot", id]);
            ["recover", cluster]
                .into_iter()
                .chain(from)
                .chain(snapshot)
                .collect()
        }
    };
    if goal.expect() != Expect::Restart {
        words.extend(["--expect", goal.expect().as_str()]);
    }
    words.extend(
        goal.with()
            .iter()
            .flat_map(|value| ["--with", command::argument(value)]),
    );
    words.extend(
        group
            .into_iter()
            .flat_map(|value| ["--group", command::argument(value)]),
    );
    command::with_placeholder(&words)
}

/// The title and the detail of a restart step that reboots.
pub(crate) fn reboot_step(host: &str, version: Option<&str>) -> (String, String) {
    let title = match version {
        Some(version) => format!("Install {version} on {host}, and reboot it"),
        None => format!("Reboot {host}"),
    };
    let detail = "Continues by itself when Quorate has proof of the reboot. If it has missed the reboot, confirm this step.";
    (title, detail.to_owned())
}

pub(crate) fn plan_notes(
    goal: &Goal,
    view: &ClusterView,
    registration: &Registration,
    steps: &[PlanStep],
) -> Vec<String> {
    let first = "The plan stops before any step that would lose the majority. Nothing is rolled back: a plan that stops shows how to go on or back.";
    let mut notes = vec![first.to_owned()];
    if matches!(
        goal,
        Goal::Restart {
            version: Some(_),
            ..
        }
    ) {
        notes.push(
            "Once all members run the new version, the way back is the snapshot of step 1."
                .to_owned(),
        );
    }
    if let (Goal::Resize { voters, .. }, Deployment::StatefulSet(_)) =
        (goal, &registration.hosts.deployment)
    {
        notes.push(super::pods::replicas_note(*voters));
    }
    if registration.hosts.deployment.is_built_in() {
        return notes;
    }
    let removals = steps
        .iter()
        .filter(|step| step.task == Task::Remove && step.group.is_none());
    let removed = removals.filter_map(|step| step.member_id.as_ref());
    notes.extend(removed.map(|id| keep_removed_member_off(view.label_of(id))));
    notes
}

pub(crate) fn keep_removed_member_off(name: &str) -> String {
    format!("After its removal, make sure that nothing starts {name} again with its old data.")
}

pub(crate) fn new_warning(text: &str) -> String {
    format!("New warning: {text}")
}

pub(crate) fn moved_leaver(name: &str, works: bool) -> String {
    if works {
        format!("{name} takes part again.")
    } else {
        format!("{name} no longer takes part.")
    }
}

#[must_use]
pub fn plan_running(title: &str) -> String {
    format!("The plan \"{title}\" is running. Wait for it, or pause it.")
}

#[must_use]
pub fn plan_is_open(title: &str) -> String {
    format!("The plan \"{title}\" is still open. Finish or cancel it first.")
}

pub(crate) fn plan_paused(plan: &OpenPlan) -> Statement {
    let OpenPlan {
        id,
        title,
        step,
        steps,
        ..
    } = plan;
    let why = plan.waiting_for.as_deref().unwrap_or_default();
    let text = format!("The plan \"{title}\" is paused at step {step} of {steps}. {why}");
    let step =
        |text: &str, verb: &str| NextStep::command(text, format!("quorate ctl plan {verb} {id}"));
    let steps = vec![
        step("Check the cluster, then resume the plan.", "resume"),
        step("Or cancel it.", "cancel"),
    ];
    Statement::new(text.trim_end(), steps)
}

pub(crate) fn plan_succeeded(plan: &Plan) -> String {
    let steps = plan.steps.iter().zip(1_usize..);
    let skipped = steps
        .filter(|(step, _)| step.is_skipped)
        .map(|(step, number)| format!("Step {number} was skipped: {}.", step.text));
    let mut sentences: Vec<String> = skipped.collect();
    sentences.push(match &plan.recovery {
        Some(recovery) => super::recovered(recovery),
        None if sentences.is_empty() => "All steps are done.".to_owned(),
        None => "All other steps are done.".to_owned(),
    });
    sentences.join(" ")
}

pub(crate) fn nothing_to_do() -> String {
    "There is nothing to do: the cluster is already as you requested.".to_owned()
}

pub(crate) fn in_group(group: &str, text: &str) -> String {
    format!("Group {group}: {text}")
}

pub(crate) fn goal_needs_group() -> String {
    "This program runs many groups. Name the group.".to_owned()
}

pub(crate) fn no_such_host() -> String {
    "This program has no host with this name or in this zone.".to_owned()
}

pub(crate) fn not_one_member(name: &str, count: usize) -> String {
    match count {
        0 => super::member_unknown(name),
        _ => format!("{count} members are named {name}. Use the ID."),
    }
}

pub(crate) fn new_members_needed(needed: usize, given: usize) -> String {
    match needed {
        0 => "This needs no new member. Leave out --with.".to_owned(),
        1 => "This needs one new member. Name its address, or a learner (--with).".to_owned(),
        _ => format!(
            "This needs {needed} new members, not {given}. Name the address or the learner of each (--with)."
        ),
    }
}

pub(crate) fn learner_in_the_way(backend: &str, learner: &str) -> String {
    format!(
        "{backend} accepts one learner by default, and {learner} is one. Use it as the new member, or remove it first."
    )
}

pub(crate) fn restart_needs_three_voters() -> String {
    "With fewer than three voters, each restart costs the quorum. An administrator can accept that for one member at a time, with a maintenance and its option --force.".to_owned()
}

pub(crate) fn zone_is_empty(zone: &str) -> String {
    format!("No member is in the zone {zone}.")
}

pub(crate) fn no_voter_left() -> String {
    "A cluster needs at least one voter.".to_owned()
}

pub(crate) fn named_twice(entry: &str) -> String {
    format!("{entry} is named twice.")
}

pub(crate) fn no_learner_or_address(entry: &str) -> String {
    format!("{entry} is neither a member that stays nor a host or an address with a port.")
}

pub(crate) fn not_a_version(version: &str) -> String {
    format!("{version} is not a version. Use a number such as 3.6 or 2.7.2.")
}

pub(crate) fn versions_unknown() -> String {
    "The members do not report their versions, so Quorate cannot check an upgrade. Restart them without a version.".to_owned()
}

pub(crate) fn no_downgrade(running: &str, wanted: &str) -> String {
    format!(
        "A member runs {running}, which is newer than {wanted}. An older version may not read its data: restore a snapshot to go back."
    )
}

pub(crate) fn enable_downgrade(running: &str, command: &str) -> String {
    format!(
        "A member runs {running}, and an older version cannot read its data yet. Run `{command}`, and wait a few seconds for the members to convert it."
    )
}

pub(crate) fn other_downgrade(enabled: &str) -> String {
    format!("A downgrade to {enabled} is enabled. Complete or cancel it first.")
}

pub(crate) fn skips_version(backend: &str, running: &str, next: &str) -> String {
    format!(
        "{backend} upgrades one minor version at a time, and a member runs {running}. Upgrade to {next} first."
    )
}

pub(crate) fn newest_patch_first(series: &str) -> String {
    format!(
        "The upgrade guide requires a recent patch release of {series} on all members first. Check that they have it."
    )
}

pub(crate) fn patch_is_too_old(running: &str, least: &str) -> String {
    format!(
        "A member runs {running}, and the upgrade guide requires {least} or later on all members. Upgrade to that patch release first."
    )
}

pub(crate) fn upgrade_with_authentication() -> String {
    "Authentication is on, and etcd does not support a rolling upgrade to 3.5 with it. Let only trusted clients reach the cluster, and run `etcdctl auth disable`. Turn it on again after the upgrade.".to_owned()
}

pub(crate) fn authentication_unknown() -> String {
    "Quorate could not find out whether authentication is on. etcd does not support a rolling upgrade to 3.5 with it.".to_owned()
}

pub(crate) fn v2_api_is_on(names: &[&str]) -> String {
    format!(
        "The v2 API is on at {}, and etcd 3.6 crashes on what that API has written. Turn off enable-v2, and restart each member once with `--snapshot-count=1`, so that it has no such entries to replay.",
        listed(names)
    )
}

pub(crate) fn v2_store_unknown() -> String {
    "Quorate cannot see data of the v2 API while that is off, and etcd 3.6 crashes on such data. If this cluster has ever used that API, check each member with `etcdutl check v2store`.".to_owned()
}

pub(crate) fn has_experimental_flags(names: &[&str], flags: &[&str]) -> String {
    format!(
        "etcd 3.7 does not start with an --experimental- flag, and the command line of {} has {}. Remove each flag or use its replacement in 3.6, and restart without a version first.",
        listed(names),
        listed(flags)
    )
}

pub(crate) fn flags_unknown(names: &[&str]) -> String {
    format!(
        "Quorate cannot read the command line of {}. Check that it has no --experimental- flag: etcd 3.7 does not start with one.",
        listed(names)
    )
}

pub(crate) fn wait_reason(reason: &WaitReason, step: &PlanStep) -> Option<String> {
    let name = step.label();
    let not_now = if step.task == Task::Restart {
        format!("Do not restart {name} now. ")
    } else if matches!(step.task, Task::StartNode { .. }) {
        format!("Do not start {name} now. ")
    } else {
        String::new()
    };
    Some(match reason {
        WaitReason::Person
            if step.needs_confirmation
                && step.attempt > 0
                && matches!(step.task, Task::Recover { .. }) =>
        {
            format!(
                "{name} runs again, and may form a second cluster. {}.",
                step.text
            )
        }
        WaitReason::OldData => format!(
            "{name} runs, and may still have old data. Stop it, move its data aside and start it again. Once it has started empty, confirm this step."
        ),
        WaitReason::Credential => super::needs_new_credential(),
        WaitReason::Person => format!("{}.", step.text),
        WaitReason::Unseal { .. } => format!("Unseal {name}, unless it unseals itself."),
        WaitReason::Progress(text) => return text.clone(),
        WaitReason::Refused(text) => format!("{not_now}{text}"),
        WaitReason::LowTolerance => format!(
            "{not_now}Another member has a problem: the cluster would tolerate fewer failures than the preview showed."
        ),
        WaitReason::NotInSync => format!("{name} is not in sync yet."),
        WaitReason::FailureUnconfirmed => super::failure_unconfirmed(name),
        WaitReason::Settling => return None,
    })
}

pub(crate) fn stop_reason(reason: &StopReason, step: &PlanStep) -> String {
    let what = &step.text;
    let name = step.label();
    match reason {
        StopReason::UnknownResult(outcome) => format!(
            "The result of \"{what}\" is unknown. {outcome} Resuming requests it again, unless the cluster shows it by then."
        ),
        StopReason::ChangeFailed(outcome) => format!("\"{what}\" has failed. {outcome}"),
        StopReason::OtherMembers => {
            "The members of the cluster have changed in a way that the plan does not explain."
                .to_owned()
        }
        StopReason::Deviation(Deviation::Joined { name, address }) => {
            format!("{name} has joined at {address}, which is not an address of this plan.")
        }
        StopReason::Deviation(Deviation::Left(name)) => {
            format!("{name} is no longer a member, and this plan does not remove it.")
        }
        StopReason::Deviation(Deviation::OtherRole(name, role)) => {
            let change = if role.votes() {
                "given a vote to"
            } else {
                "taken the vote from"
            };
            format!(
                "The cluster or another user has {change} {name}, which this plan does not intend."
            )
        }
        StopReason::OtherHistory(issue) => issue.clone(),
        StopReason::Timeout(reason) => {
            let why = wait_reason(reason, step).filter(|_| *reason != WaitReason::Person);
            let text = format!(
                "\"{what}\" did not end within {}. {}",
                duration(step.timeout_ms),
                why.unwrap_or_default()
            );
            text.trim_end().to_owned()
        }
        StopReason::MaintenanceEnded => {
            format!("The maintenance of {name} was ended before its restart.")
        }
        StopReason::OtherVersion(version) => {
            format!("{name} has restarted with {version}, not with the version of the plan.")
        }
        StopReason::PermissionLost => {
            "The requester or an approver no longer has the permission for this plan.".to_owned()
        }
        StopReason::ClusterGone => "The cluster is no longer configured.".to_owned(),
        StopReason::MemberReturned => format!("{name} takes part again, so it stays as it is."),
        StopReason::LeaderElsewhere => {
            "The cluster chooses its leader itself, and has chosen one in another zone each time."
                .to_owned()
        }
        StopReason::PolicyGone => "The cluster no longer has an automatic policy.".to_owned(),
        StopReason::LearnerFailed => format!("{name} has failed before it got its vote."),
        StopReason::Healed => super::has_healed(),
        StopReason::WrongResult(mismatch) => super::mismatch(mismatch),
    }
}

pub(crate) fn plan_again(goal: &Goal, cluster: &ClusterName, group: Option<&str>) -> NextStep {
    let text = "To go on, check the cluster, then start a plan for what remains.";
    NextStep {
        plan: Some(goal.clone()),
        ..NextStep::command(text, plan_command(goal, cluster, group))
    }
}

pub(crate) fn plan_after_refusal(refusal: &str, command: &str) -> NextStep {
    NextStep::manual(format!(
        "A plan for what remains is refused now. {refusal} Once that is resolved, run `{command}`."
    ))
}

pub(crate) fn plan_after_failure(command: &str) -> NextStep {
    NextStep::manual(format!(
        "Fix the cause first, or a new plan stops at the same step. Then run `{command}`."
    ))
}

/// Stands in a command for a machine that the user must choose.
pub(crate) const SOME_ADDRESS: &str = "ADDRESS";

pub(crate) fn choose_machines(goal: &Goal, cluster: &ClusterName, group: Option<&str>) -> NextStep {
    let subject = group.map_or_else(
        || "The cluster".to_owned(),
        |group| format!("Group {group}"),
    );
    let command = plan_command(goal, cluster, group);
    NextStep::manual(format!(
        "{subject} has fewer voters than before. Choose new or emptied machines whose addresses match join_allowed, and add them with `{command}`."
    ))
}

pub(crate) fn replacement_is_no_spare(new: &str, old: &str) -> String {
    format!(
        "{new} is a voter that the cluster needs, so it cannot take the place of {old}. Name a new member or a learner (--with)."
    )
}

pub(crate) fn waits_for_autopilot(view: &ClusterView, name: &str) -> String {
    let delay = view
        .issue(IssueCode::BackendUnhealthy)
        .map(|issue| format!(" {}", issue.text));
    format!(
        "Autopilot promotes {name} once it considers it stable.{}",
        delay.unwrap_or_default()
    )
}

pub(crate) fn may_be_former_voter() -> String {
    "Quorate cannot distinguish an empty node from a sealed former voter, which could form a second cluster. Confirm this step only if the node has started empty.".to_owned()
}

pub(crate) fn machine_is_reused(old: &str) -> String {
    format!(
        "This is the machine of {old}. Stop it and move its data aside first. Unless Quorate has seen it stopped, confirm this step afterwards."
    )
}

pub(crate) fn machine_is_taken(address: &str, member: &str) -> String {
    format!(
        "{address} is on the machine of {member}, and its service runs only one member. Choose another machine."
    )
}

pub(crate) fn not_listening(address: &str) -> String {
    format!("{address} accepts no connections yet")
}

pub(crate) fn other_version(name: &str, version: &str) -> String {
    format!("{name} reports {version}, not the version of the plan")
}

pub(crate) fn leaves_first() -> String {
    "It leaves first, because the new member needs its machine.".to_owned()
}

pub(crate) fn member_is_kept() -> String {
    "It works again at the address of the new member, so Quorate has kept it. Quorate cannot see whether it was emptied.".to_owned()
}

pub(crate) fn name_is_not_announced(address: &str) -> String {
    format!(
        "All members announce IP addresses. If {address} does so too and joins by itself, the plan does not recognize it, and stops. Use the address in its api_addr (--with)."
    )
}

pub(crate) fn must_join_as_learner(name: &str) -> String {
    format!(
        "If {name} has retry_join, set retry_join_as_non_voter = true before it starts. Otherwise autopilot makes it a voter, and the plan stops."
    )
}

pub(crate) fn not_in_join_allowed(address: &str) -> String {
    format!("{address} does not match join_allowed in Quorate's configuration.")
}

pub(crate) fn abandon_join(node: &str) -> NextStep {
    NextStep::manual(format!(
        "Do not unseal {node} now: it would join without checks. Stop it, or wait until a new plan asks for the keys."
    ))
}

pub(crate) fn finish_by_removing(view: &ClusterView, name: &str, action: Action) -> NextStep {
    let text = format!("To go on, remove {name}. If it leads, transfer leadership first.");
    with_command(view, text, action)
}

pub(crate) fn go_back_by_removing(view: &ClusterView, name: &str, action: Action) -> NextStep {
    with_command(
        view,
        format!("To go back instead, remove the new learner {name}."),
        action,
    )
}

fn with_command(view: &ClusterView, text: String, action: Action) -> NextStep {
    NextStep {
        command: Some(command::line(view, &action)),
        ..NextStep::change(text, action)
    }
}
