//! Explores a plan without a fault, and with each fault before each of its steps.

use std::collections::{BTreeMap, BTreeSet};

use quorate_domain::plan::Next;
use quorate_model::{Kind, PlanState, StopReason, WaitReason};

use crate::{
    cases::{Case, Shape, cases, shapes},
    cluster::Cluster,
    faults::{self, Fault},
    run::{Checked, Run},
};

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Faults {
    None,
    One,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Hosts {
    Custom,
    Systemd,
}

#[derive(Debug, Default)]
pub struct Counts {
    clusters: u64,
    refused: u64,
    plans: u64,
    faults: u64,
    steps: u64,
    succeeded: u64,
    paused: u64,
    stopped: u64,
    /// Outside actions after which the plan had to go on.
    helped: u64,
    /// Runs that reached a state from which another fault had been followed to the end.
    merged: u64,
}

/// Checks all goals on the selected clusters of a backend.
pub fn check(kind: Kind, hosts: Hosts, faults: Faults, is_selected: fn(Shape) -> bool) {
    let mut counts = Counts::default();
    // The smallest example of each violation.
    let mut violations = BTreeMap::new();
    for shape in shapes(kind).into_iter().filter(|shape| is_selected(*shape)) {
        counts.clusters += 1;
        for mut case in cases(&shape.cluster(kind)) {
            case.is_systemd = hosts == Hosts::Systemd;
            let result = match Run::start(&case) {
                Ok(run) => explore(&case, run, faults, &mut counts),
                Err(checks) if case.has_obvious_plan() => Err(format!(
                    "a safe goal is refused as {:?}\n{}",
                    checks[0].code, checks[0].text
                )),
                Err(_) => {
                    counts.refused += 1;
                    Ok(())
                }
            };
            if let Err(violation) = result {
                let headline = violation.lines().next().unwrap().to_owned();
                let example = || format!("{violation}\n{shape:?}\n{:?}", case.goal);
                violations.entry(headline).or_insert_with(example);
            }
        }
    }
    println!("{kind:?}: {counts:?}");
    let violations: Vec<String> = violations.into_values().collect();
    assert!(violations.is_empty(), "{}", violations.join("\n\n"));
    assert!(counts.succeeded > 0 && counts.refused > 0);
    assert!(faults == Faults::None || counts.paused > 0 && counts.stopped > 0 && counts.helped > 0);
}

pub fn explore(case: &Case, mut run: Run, faults: Faults, counts: &mut Counts) -> Checked {
    counts.plans += 1;
    let mut undisturbed = run.clone();
    while undisturbed.plan.state.is_active() {
        counts.steps += 1;
        undisturbed
            .take_step()
            .map_err(|violation| describe(&violation, &undisturbed))?;
    }
    if undisturbed.plan.state != PlanState::Succeeded {
        return Err(describe("the plan fails without a fault", &undisturbed));
    }
    let end = &undisturbed.cluster;
    judge_end(case, &undisturbed, end, counts)
        .map_err(|violation| describe(&violation, &undisturbed))?;
    let mut visited = BTreeSet::new();
    while faults == Faults::One && run.plan.state.is_active() {
        for fault in faults::possible(&run.cluster, &run.plan) {
            counts.faults += 1;
            let mut faulty = run.clone();
            follow(case, &mut faulty, fault, end, &mut visited, counts).map_err(|violation| {
                format!(
                    "{}\n{fault:?} before step {:?}",
                    describe(&violation, &faulty),
                    run.position()
                )
            })?;
        }
        run.take_step()?;
    }
    Ok(())
}

/// The same fault before different steps mostly leads to the same states, which are followed only once.
fn follow(
    case: &Case,
    run: &mut Run,
    fault: Fault,
    end: &Cluster,
    visited: &mut BTreeSet<String>,
    counts: &mut Counts,
) -> Checked {
    let must_go_on = fault.leads_to(&run.cluster, end);
    counts.helped += u64::from(must_go_on);
    let removes_working_voter =
        matches!(fault, Fault::OutsideRemove(node) if run.cluster.nodes[node].can_acknowledge());
    run.inject(fault);
    let is_weakened = removes_working_voter
        || run.cluster.tolerance() < 0 && !matches!(fault, Fault::OutsideRestart(_));
    loop {
        counts.steps += 1;
        run.take_step()?;
        if !run.plan.state.is_active() {
            // Each step is checked again, and may be unsafe without the voter that has left early.
            let is_held_back = matches!(
                run.last_decision,
                Some(Next::Stop(StopReason::Timeout(
                    WaitReason::LowTolerance | WaitReason::Refused(_)
                )))
            );
            if must_go_on
                && run.plan.state != PlanState::Succeeded
                && !(is_weakened && is_held_back)
            {
                return Err("the plan stops for a move towards its goal".to_owned());
            }
            return judge_end(case, run, end, counts);
        }
        let state = (
            run.position(),
            &run.cluster.nodes,
            run.cluster.leader,
            must_go_on,
        );
        if !visited.insert(format!("{state:?}")) {
            counts.merged += 1;
            return Ok(());
        }
    }
}

fn judge_end(case: &Case, run: &Run, end: &Cluster, counts: &mut Counts) -> Checked {
    let plan = &run.plan;
    let (count, reason) = match plan.state {
        PlanState::Succeeded => (&mut counts.succeeded, &plan.outcome),
        PlanState::Paused => (&mut counts.paused, &plan.waiting_for),
        _ => (&mut counts.stopped, &plan.outcome),
    };
    *count += 1;
    if reason.as_deref().is_none_or(str::is_empty) {
        return Err("the plan ends without a reason".to_owned());
    }
    let is_reached = run.cluster.roles() == end.roles() && case.is_reached_in(&run.cluster);
    if plan.state == PlanState::Succeeded && !is_reached {
        Err("the plan succeeds without reaching its goal".to_owned())
    } else {
        Ok(())
    }
}

fn describe(violation: &str, run: &Run) -> String {
    let plan = &run.plan;
    let steps: Vec<_> = plan.steps.iter().map(|step| &step.text).collect();
    let reason = plan.outcome.as_ref().or(plan.waiting_for.as_ref());
    format!(
        "{violation}\n{:?} at step {:?} of {steps:?}: {reason:?}",
        plan.state,
        run.position()
    )
}
