//! What receivers of notifications learn about a request for approval. They may be outside the organization,
//! so the requester and the reason are left out.

use quorate_model::{Approvals, Change, NextStep, Plan, Statement};

#[must_use]
pub fn change_needs_approval(change: &Change, approvals: &Approvals) -> Statement {
    let what = format!("The change \"{}\"", change.title);
    needs_approval(
        &what,
        approvals,
        format!("quorate ctl approve {}", change.id),
    )
}

#[must_use]
pub fn plan_needs_approval(plan: &Plan, approvals: &Approvals) -> Statement {
    let what = format!("The plan \"{}\"", plan.title);
    needs_approval(
        &what,
        approvals,
        format!("quorate ctl plan approve {}", plan.id),
    )
}

fn needs_approval(what: &str, approvals: &Approvals, command: String) -> Statement {
    let step = NextStep::command(
        "Review it on the Changes page. Then approve it there, or with this command.",
        command,
    );
    let until = approvals.until.in_words();
    Statement::new(format!("{what} needs approval by {until}."), vec![step])
}
