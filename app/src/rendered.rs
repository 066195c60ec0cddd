//! For tests: renders views to the server's HTML, and builds sample data.

use std::collections::BTreeMap;

use leptos::prelude::*;
use quorate_domain::quorum::majority;
use quorate_model::{
    Action, Actor, AuthMethod, Axis, Change, ChangeId, ChangeState, Check, Expectation, Goal,
    Level, MemberId, MemberState, Picture, PictureMember, Plan, PlanState, PlanStep, PlanStepKind,
    PlanStepState, PreparedChange, Preview, Quorum, ReasonCode, Recovery, RecoveryMethod,
    RecoveryObservations, RecoveryProof, RecoverySource, RecoveryStep, Revision, Role, SourceKind,
    Step, StepRecord, StepState, StepText, Task, Timestamp,
};

use crate::{
    base::BasePath,
    live::{Live, PageState},
};

/// Fails unless `html` contains all `texts`.
#[track_caller]
pub fn assert_contains(html: &str, texts: &[&str]) {
    for text in texts {
        assert!(html.contains(text), "{text} is missing: {html}");
    }
}

/// The HTML of a view under the base path `/q`, one element per line, without hydration marks.
pub fn html(view: impl FnOnce() -> AnyView) -> String {
    let owner = Owner::new();
    owner.set();
    let text = owner.with(|| {
        provide_context(BasePath("/q".to_owned()));
        provide_context(Live::new(PageState::default(), None, at(0)));
        view().to_html()
    });
    text.replace("<!>", "")
        .replace("<!---->", "")
        .replace("<!--<() />-->", "")
        .replace("><", ">\n<")
}

/// This many seconds after 2026-11-21 14:00:00 UTC.
pub fn at(seconds: u64) -> Timestamp {
    Timestamp::parse("2026-11-21T14:00:00Z")
        .unwrap_or_default()
        .plus_ms(seconds * 1_000)
}

pub fn person(name: &str) -> Actor {
    Actor {
        issuer: "local".to_owned(),
        subject: "a-1".to_owned(),
        name: name.to_owned(),
        means: AuthMethod::Password,
    }
}

/// `voters` in sync and `learners`; the last voter is marked as changed.
pub fn picture(voters: u32, learners: u32) -> Picture {
    let member = |at: u32, role: Role| PictureMember {
        id: MemberId(format!("node-{at}")),
        name: format!("node-{at}"),
        role,
        state: MemberState::InStep,
        zone: None,
        changed: role == Role::Voter && at == voters,
        in_maintenance: false,
    };
    let mut members: Vec<_> = (1..=voters).map(|at| member(at, Role::Voter)).collect();
    members.extend((voters + 1..=voters + learners).map(|at| member(at, Role::Learner)));
    let quorum = Quorum {
        voters,
        answering: voters,
        participating: voters,
        majority: majority(voters),
        tolerates: Some(i64::from(voters - majority(voters))),
        configs: Vec::new(),
    };
    Picture {
        quorum,
        members,
        leader: Some(MemberId::from("node-1")),
    }
}

pub fn check(level: Level, text: &str) -> Check {
    Check {
        code: ReasonCode::EvenVoters,
        level,
        axis: Axis::Availability,
        text: text.to_owned(),
        subject: None,
    }
}

pub fn preview(checks: Vec<Check>) -> Preview {
    Preview {
        action: promote(),
        title: "Promote node-4 to voter in demo".to_owned(),
        before: picture(3, 1),
        after: picture(4, 0),
        checks,
        steps: vec![
            step_text("Ask demo", "to make node-4 a voter"),
            step_text(
                "Wait",
                "until it is a voter in the membership, at most 60 s",
            ),
        ],
        notes: vec!["The target is already in sync.".to_owned()],
        command: "quorate ctl promote demo node-4 --reason '…'".to_owned(),
        revision: Revision::from("a91f03d4c2b1e0ff"),
        fingerprint: "q1.x".to_owned(),
        age_ms: 412,
        approvals: None,
    }
}

pub fn promote() -> Action {
    Action::Promote {
        member: MemberId::from("node-4"),
    }
}

fn step_text(lead: &str, rest: &str) -> StepText {
    StepText {
        lead: lead.to_owned(),
        rest: rest.to_owned(),
    }
}

/// A promotion in `state`, requested at 14:00:00 and ended four seconds later.
pub fn change(state: ChangeState) -> Change {
    let ended_at = state.is_final().then(|| at(4));
    let step = match state {
        ChangeState::Queued
        | ChangeState::Cancelled
        | ChangeState::AwaitingApproval
        | ChangeState::Denied
        | ChangeState::Expired => StepState::Pending,
        ChangeState::Running => StepState::Running,
        ChangeState::Succeeded => StepState::Done,
        ChangeState::Failed => StepState::Failed,
        ChangeState::Unknown => StepState::Unknown,
    };
    Change {
        id: ChangeId("0193-a".to_owned()),
        cluster: "demo".into(),
        group: None,
        action: promote(),
        part_of: None,
        title: "Promote node-4 to voter".to_owned(),
        state,
        is_unsent: false,
        waiting_for: (state == ChangeState::Running)
            .then(|| "node-4 is still a learner.".to_owned()),
        outcome: (state == ChangeState::Succeeded).then(|| "node-4 is a voter.".to_owned()),
        requested_by: person("admin"),
        reason: "Third region goes live".to_owned(),
        ticket: Some("CHG-2294".to_owned()),
        created_at: at(0),
        ended_at,
        steps: vec![StepRecord {
            lead: "Ask demo".to_owned(),
            rest: "to make node-4 a voter".to_owned(),
            state: step,
            started_at: Some(at(1)),
            ended_at,
        }],
        checks: vec![check(
            Level::Warn,
            "An even number of voters tolerates no more failures.",
        )],
        before: picture(3, 1),
        after: picture(4, 0),
        seen: state.is_final().then(|| picture(4, 0)),
        prepared: PreparedChange {
            step: Step {
                action: promote(),
                revision: Revision::from("a91f03d4c2b1e0ff"),
                leader: Some(MemberId::from("node-1")),
                address: None,
            },
            expectation: Expectation::Receipt,
            timeout_ms: 60_000,
        },
        notes: Vec::new(),
        notes_if_unfinished: Vec::new(),
        intent_seq: Some(41),
        outcome_seq: state.is_final().then_some(42),
        snapshot: None,
        storage: Vec::new(),
        approvals: None,
    }
}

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
        machine_task: None,
        claimed: false,
        is_skipped: false,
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
        digest_basis: String::new(),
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
        undo: None,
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
        way_back: quorate_model::WayBack::default(),
        observed: RecoveryObservations::default(),
    }));
    plan
}
