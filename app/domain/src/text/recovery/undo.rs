//! Sentences about the way back from a recovery.

use quorate_deployments::Script;
use quorate_model::{
    Goal, MachineAction, MachineTask, NextStep, Plan, RecoverySource, RecoveryStep as Step,
    SourceKind, WayBack,
};

use crate::text::{listed, plan_command};

fn names(names: &[String]) -> String {
    listed(&names.iter().map(String::as_str).collect::<Vec<_>>())
}

fn offer(ended: &Plan, text: &str, goal: Goal) -> NextStep {
    let command = plan_command(&goal, &ended.cluster, ended.group.as_deref());
    NextStep {
        plan: Some(goal),
        ..NextStep::command(text, command)
    }
}

fn offer_undo(ended: &Plan, text: &str, with: Vec<String>) -> NextStep {
    let condition = if with.is_empty() {
        String::new()
    } else {
        format!(
            " This needs the data of {}: leave out a machine that is gone.",
            names(&with)
        )
    };
    let goal = Goal::Recover {
        from: None,
        from_snapshot: None,
        undo: Some(ended.id.clone()),
        with,
    };
    offer(ended, &format!("{text}{condition}"), goal)
}

pub(crate) fn left_stopped(members: &[String]) -> NextStep {
    NextStep::manual(format!(
        "Where its script has run, this plan keeps {} off, also after a reboot.",
        names(members)
    ))
}

pub(crate) fn offer_former_data(ended: &Plan, with: Vec<String>) -> NextStep {
    offer_undo(
        ended,
        "To go back, return to the data that was moved aside. Writes to the restored cluster are lost.",
        with,
    )
}

pub(crate) fn offer_start(ended: &Plan, with: Vec<String>) -> NextStep {
    offer_undo(
        ended,
        "To start the stopped members again with their data, undo this plan. Nothing is lost.",
        with,
    )
}

pub(crate) fn offer_snapshot(ended: &Plan, id: String) -> NextStep {
    let goal = Goal::Recover {
        from: None,
        from_snapshot: Some(id),
        undo: None,
        with: Vec::new(),
    };
    offer(
        ended,
        "You can also restore the snapshot from just before the recovery. All later writes are lost.",
        goal,
    )
}

pub(crate) fn offer_script(task: &MachineTask, script: &Script) -> NextStep {
    let name = task.member.label();
    let purpose = match task.action {
        MachineAction::Start => format!("start {name} again"),
        _ => format!("give {name} its data back"),
    };
    let text = format!(
        "To {purpose}, run this {}. {}",
        task.place(),
        script.hint().trim()
    );
    NextStep::command(text.trim(), script.paste())
}

fn or_snapshot(why: &str, snapshot: Option<&str>) -> String {
    match snapshot {
        Some(id) => {
            format!("{why} You can restore the snapshot from just before it: --from-snapshot {id}.")
        }
        None => format!("{why} You can restore an earlier snapshot (--from-snapshot)."),
    }
}

pub(crate) fn needs_server() -> String {
    "Only the server knows what a recovery has changed. Start it, and use `quorate ctl recover`."
        .to_owned()
}

pub(crate) fn no_such_recovery(id: &str) -> String {
    format!(
        "{id} is not among the recent recoveries of this cluster that have ended. If it is still open, cancel it first."
    )
}

pub(crate) fn has_changed_nothing() -> String {
    "That recovery has stopped no member and changed no data, so there is nothing to undo."
        .to_owned()
}

pub(crate) fn is_undone(by: &str) -> String {
    or_snapshot(
        &format!("The plan {by} has undone the latest recovery already."),
        None,
    )
}

pub(crate) fn is_not_latest(latest: &str, snapshot: Option<&str>) -> String {
    or_snapshot(
        &format!(
            "Only the latest recovery can be undone (--undo {latest}), and this is an earlier one."
        ),
        snapshot,
    )
}

pub(crate) fn has_moved_nothing(snapshot: Option<&str>) -> String {
    or_snapshot(
        "That recovery went through the API, which keeps no former data.",
        snapshot,
    )
}

pub(crate) fn has_no_members(snapshot: Option<&str>) -> String {
    or_snapshot(
        "Quorate has no single list of the members before that recovery, so it cannot check a return.",
        snapshot,
    )
}

pub(crate) fn has_other_members(snapshot: Option<&str>) -> String {
    or_snapshot(
        "The members have changed since that recovery, so an undo could leave two clusters.",
        snapshot,
    )
}

pub(crate) fn no_former_member(name: &str) -> String {
    format!(
        "No member was named {name} before the recovery. With --undo, --with takes the names of members that are back."
    )
}

pub(crate) fn no_quorum(absent: &[String], snapshot: Option<&str>) -> String {
    let why = format!(
        "There is no quorum to return to: {} did not respond before the recovery. Name the members whose machines are back with their data (--with).",
        names(absent)
    );
    or_snapshot(&why, snapshot)
}

pub(crate) fn no_api_address(name: &str) -> String {
    or_snapshot(
        &format!("The API address of {name} is unknown, so Quorate could not check it."),
        None,
    )
}

pub(crate) fn all_run(absent: &[String]) -> String {
    let text = "No data was rewritten, and the members that ran before the recovery run again.";
    if absent.is_empty() {
        text.to_owned()
    } else {
        format!("{text} To start {} too, use --with.", names(absent))
    }
}

pub(crate) fn loses_writes(is_saved: bool) -> String {
    let snapshot = if is_saved {
        "Quorate first tries to save a snapshot"
    } else {
        "Quorate cannot save a snapshot now"
    };
    format!(
        "All writes to the restored cluster are lost, and what was revoked there is valid again. {snapshot}; the restored data stays on the machines. Afterwards restart all clients that cache data or watch for changes."
    )
}

pub(crate) fn has_weak_proof() -> String {
    "A single member reports the same IDs with either data, so Quorate can compare only its index. Check the data afterwards.".to_owned()
}

pub(crate) fn stay_down(absent: &[String]) -> String {
    format!(
        "This plan does not start {}, which did not respond before the recovery. Name a member that is back with its data (--with), or replace it afterwards.",
        names(absent)
    )
}

pub(crate) fn source(id: &str, way_back: &WayBack) -> RecoverySource {
    let loss = if way_back.rewritten.is_empty() {
        "Loses nothing"
    } else {
        "Loses all writes to the restored cluster"
    };
    RecoverySource {
        kind: SourceKind::Voter,
        id: id.to_owned(),
        name: "Data from before the recovery".to_owned(),
        state: "on the members' machines".to_owned(),
        loss: loss.to_owned(),
        is_available: true,
        index: way_back.index,
        loses_entries: None,
        at: None,
    }
}

pub(crate) fn no_leader() -> String {
    "The members have not agreed on a leader yet. If that lasts, read their logs.".to_owned()
}

pub(crate) fn basis(id: &str) -> String {
    format!("This undoes the plan {id}, and unfinished attempts just before it.")
}

/// The text and the detail of a step.
pub(crate) fn step(step: Step, name: &str) -> (String, &'static str) {
    match step {
        Step::Save => (
            format!("Save a snapshot of {name}"),
            "If that fails, the plan goes on, because the data also stays on the machine.",
        ),
        Step::Check => (
            format!("Check that {name} has its former data"),
            "This changes nothing. Confirm once it prints \"The check has passed.\"",
        ),
        Step::Stop => (
            format!("Stop {name}"),
            "It must stay off, unless a later step starts it.",
        ),
        Step::SwitchBack => (
            format!("Give {name} its former data"),
            "This starts nothing. Confirm once it has succeeded.",
        ),
        Step::Start => (
            format!("Start {name} again"),
            "Continues by itself when it runs.",
        ),
        Step::Unseal => (
            format!("Unseal {name}"),
            "With a Shamir seal, repeat this with one unseal key from before the recovery after the other. Quorate never sees the keys.",
        ),
        Step::Adopt => ("Continue with the former cluster".to_owned(), ""),
        Step::Verify => (
            "Check that the cluster accepts a write".to_owned(),
            "The write leaves no data. The members must agree.",
        ),
        _ => (
            "Wait for a leader".to_owned(),
            "It must have the former cluster ID, the former members, and at least the former index.",
        ),
    }
}
