//! For tests: sample plans.

use std::collections::BTreeMap;

use quorate_model::{
    Goal, Plan, PlanState, PlanStep, PlanStepKind, PlanStepState, Recovery, RecoveryMethod,
    RecoveryObservations, RecoveryProof, RecoverySource, RecoveryStep, SourceKind, Task,
};

use super::{at, person, picture};

/// A restart of `steps` members, of which `done` have restarted.
pub fn restart(state: PlanState, done: usize, steps: usize) -> Plan {
    let step = |position: usize| PlanStep {
        kind: PlanStepKind::Manual,
        state: match position.cmp(&done) {
            std::cmp::Ordering::Less => PlanStepState::Done,
            std::cmp::Ordering::Equal => PlanStepState::Current,
            std::cmp::Ordering::Greater => PlanStepState::Pending,
        },
        task: Task::Restart,
        text: format!("Restart <n{position}>"),
        detail: String::new(),
        group: None,
        member: None,
        member_id: None,
        host: Some(format!("host-{position}")),
        command: Some(format!("systemctl restart n{position}")),
        claimed: false,
        needs_confirmation: false,
        needs_failure: false,
        timeout_ms: 60_000,
        started_at: None,
        ended_at: None,
        holds_since: None,
        attempt: 0,
        change: None,
        maintenance: None,
    };
    Plan {
        id: "0193-p".to_owned(),
        cluster: "demo".into(),
        group: None,
        goal: Goal::restart(None),
        title: "Restart all members".to_owned(),
        state,
        waiting_for: None,
        outcome: None,
        next_steps: Vec::new(),
        steps: (0..steps).map(step).collect(),
        digest: "ab12".to_owned(),
        checks: Vec::new(),
        notes: Vec::new(),
        before: picture(3, 0),
        after: picture(3, 0),
        lowest_tolerance: 0,
        membership: BTreeMap::new(),
        command: String::new(),
        requested_by: Some(person("admin")),
        resumed_by: None,
        reason: "Kernel update".to_owned(),
        ticket: None,
        created_at: Some(at(0)),
        ended_at: None,
        needs_approval: None,
        approvals: None,
        recovery: None,
        is_withdrawn: false,
    }
}

/// A recovery from the voter n3, or else the snapshot s-1. Its last step runs where Quorate is.
pub fn recovery(state: PlanState, done: usize) -> Plan {
    let kinds = [
        RecoveryStep::Retire,
        RecoveryStep::Stop,
        RecoveryStep::Upload,
        RecoveryStep::Fetch,
    ];
    let mut plan = restart(state, done, kinds.len());
    for (step, kind) in plan.steps.iter_mut().zip(kinds) {
        step.task = Task::Recover {
            step: kind,
            address: None,
        };
        step.needs_confirmation = matches!(kind, RecoveryStep::Retire | RecoveryStep::Fetch);
        step.host = step.host.take().filter(|_| kind != RecoveryStep::Fetch);
        (step.started_at, step.ended_at) = (Some(at(1)), Some(at(9)));
    }
    let source = |kind, id: &str, loss: &str| RecoverySource {
        kind,
        id: id.to_owned(),
        name: format!("<{id}>"),
        state: String::new(),
        loss: loss.to_owned(),
        is_available: true,
        index: None,
        loses_entries: None,
        at: None,
    };
    plan.goal = Goal::Recover {
        from: None,
        from_snapshot: None,
        with: Vec::new(),
    };
    plan.recovery = Some(Box::new(Recovery {
        method: RecoveryMethod::Survivor,
        sources: vec![
            source(SourceKind::Voter, "n3", "Loses at least 2 entries"),
            source(SourceKind::Snapshot, "s-1", "Loses 3 h"),
        ],
        source: "n3".to_owned(),
        basis: "Later writes are unknown.".to_owned(),
        was_lost: true,
        members: Vec::new(),
        retired: Vec::new(),
        cluster_id: None,
        lowest_index: None,
        lowest_revision: None,
        first_revision: None,
        proof: RecoveryProof::Membership,
        observed: RecoveryObservations::default(),
    }));
    plan
}
