//! Explores a plan without a fault, and with each fault before each of its steps.

use std::collections::{BTreeMap, BTreeSet};

use quorate_domain::{cluster::Kind, plan::PlanState};

use crate::{
    cases::{Case, Shape, cases, shapes},
    faults::{self, Fault},
    run::{Checked, Run},
};

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Faults {
    None,
    One,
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
    /// Runs that reached a state from which another fault had been followed to the end.
    merged: u64,
}

/// Checks all goals on the selected clusters of a backend.
pub fn check(kind: Kind, faults: Faults, is_selected: fn(Shape) -> bool) {
    let mut counts = Counts::default();
    // The smallest example of each violation.
    let mut violations = BTreeMap::new();
    for shape in shapes(kind).into_iter().filter(|it| is_selected(*it)) {
        counts.clusters += 1;
        for case in cases(&shape.cluster(kind)) {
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
    assert!(faults == Faults::None || counts.paused > 0 && counts.stopped > 0);
}

pub fn explore(case: &Case, mut run: Run, faults: Faults, counts: &mut Counts) -> Checked {
    counts.plans += 1;
    let mut visited = BTreeSet::new();
    while run.plan.state.is_active() {
        let mut possible = faults::possible(&run.cluster, &run.plan);
        possible.retain(|_| faults == Faults::One);
        for fault in possible {
            counts.faults += 1;
            let mut faulty = run.clone();
            follow(case, &mut faulty, fault, &mut visited, counts).map_err(|violation| {
                format!(
                    "{}\n{fault:?} before step {:?}",
                    describe(&violation, &faulty),
                    run.position()
                )
            })?;
        }
        counts.steps += 1;
        run.take_step().map_err(|it| describe(&it, &run))?;
    }
    if run.plan.state != PlanState::Succeeded {
        return Err(describe("the plan fails without a fault", &run));
    }
    judge_end(case, &run, None, counts).map_err(|it| describe(&it, &run))
}

/// The same fault before different steps mostly leads to the same states, which are followed only once.
fn follow(
    case: &Case,
    run: &mut Run,
    fault: Fault,
    visited: &mut BTreeSet<String>,
    counts: &mut Counts,
) -> Checked {
    run.inject(fault);
    loop {
        counts.steps += 1;
        run.take_step()?;
        if !run.plan.state.is_active() {
            return judge_end(case, run, Some(fault), counts);
        }
        let state = (
            run.position(),
            &run.cluster.nodes,
            run.cluster.leader,
            fault.changes_members(),
        );
        if !visited.insert(format!("{state:?}")) {
            counts.merged += 1;
            return Ok(());
        }
    }
}

fn judge_end(case: &Case, run: &Run, fault: Option<Fault>, counts: &mut Counts) -> Checked {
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
    let is_reached = fault.is_some_and(Fault::changes_members) || case.is_reached_in(&run.cluster);
    match plan.state == PlanState::Succeeded && !is_reached {
        true => Err("the plan succeeds without reaching its goal".to_owned()),
        false => Ok(()),
    }
}

fn describe(violation: &str, run: &Run) -> String {
    let plan = &run.plan;
    let steps: Vec<_> = plan.steps.iter().map(|it| &it.text).collect();
    let reason = plan.outcome.as_ref().or(plan.waiting_for.as_ref());
    format!(
        "{violation}\n{:?} at step {:?} of {steps:?}: {reason:?}",
        plan.state,
        run.position()
    )
}
