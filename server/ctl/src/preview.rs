//! What the user reads and confirms before a change or a plan starts.

use std::io::{BufRead as _, IsTerminal as _, Write as _};

use quorate_api::{PlanResponse, PlanStepResponse};
use quorate_domain::text;
use quorate_model::{Check, Goal, Level, Picture, Preview, Role};

use crate::{
    error::CtlError,
    exit::Exit,
    output::{self, TerminalLine, style::BOLD},
};

/// What the previews of a change and of a plan have in common.
pub struct Outline<'a> {
    title: &'a str,
    before: &'a Picture,
    after: &'a Picture,
    lowest_tolerance: Option<i64>,
    checks: &'a [Check],
    steps: Vec<String>,
    notes: &'a [String],
    is_recovery: bool,
}

impl<'a> Outline<'a> {
    pub fn of_change(preview: &'a Preview) -> Self {
        Self {
            title: &preview.title,
            before: &preview.before,
            after: &preview.after,
            lowest_tolerance: None,
            checks: &preview.checks,
            steps: preview
                .steps
                .iter()
                .map(|step| format!("{} {}", step.lead, step.rest))
                .collect(),
            notes: &preview.notes,
            is_recovery: false,
        }
    }

    pub fn of_plan(plan: &'a PlanResponse, step_text: fn(&PlanStepResponse) -> String) -> Self {
        let is_recovery = matches!(plan.goal.known(), Some(Goal::Recover { .. }));
        Self {
            title: &plan.title,
            before: &plan.before,
            after: &plan.after,
            lowest_tolerance: (!is_recovery).then_some(plan.lowest_tolerance),
            checks: &plan.checks,
            steps: plan.steps.iter().map(step_text).collect(),
            notes: &plan.notes,
            is_recovery,
        }
    }

    pub fn is_refused(&self) -> bool {
        self.checks.iter().any(|check| check.level == Level::Refuse)
    }

    pub fn print(&self) {
        self.print_summary();
        for (position, step) in self.steps.iter().enumerate() {
            output::print(format!("  {}. {step}", position + 1));
        }
        self.print_notes();
    }

    /// Prints the title, the members before and after, and the checks.
    pub fn print_summary(&self) {
        output::print(TerminalLine::styled(BOLD, self.title));
        output::print(format!("  before  {}", picture_text(self.before)));
        output::print(format!("  after   {}", picture_text(self.after)));
        if self.lowest_tolerance.is_some() {
            output::print(format!(
                "  at its weakest: {}",
                tolerance(self.lowest_tolerance)
            ));
        }
        for check in self.checks {
            let level = match check.level {
                // The steps are still valid, as a runbook for later.
                Level::Refuse if self.is_recovery => "not now",
                level => text::level_label(level),
            };
            let level = output::status(&format!("{level:7}"));
            output::print(
                TerminalLine::from("  ")
                    .then(level)
                    .then("  ")
                    .then(&check.text),
            );
        }
    }

    /// Prints the notes that are not among the checks. They assume success, so a refusal has none, unless
    /// it is a runbook.
    pub fn print_notes(&self) {
        if self.is_refused() && !self.is_recovery {
            return;
        }
        for note in self.notes {
            if self.checks.iter().all(|check| check.text != *note) {
                output::print(format!("  note: {note}"));
            }
        }
    }

    pub fn print_checks_to_stderr(&self) {
        output::print_error(self.title);
        for check in self.checks {
            output::print_error(format!(
                "  {}: {}",
                text::level_label(check.level),
                check.text
            ));
        }
    }
}

/// `voters n1 n2 n3, learners n4; majority 2, tolerates 1 failure`
fn picture_text(picture: &Picture) -> String {
    let names_of = |role: Role| {
        let mut names: Vec<&str> = picture
            .members
            .iter()
            .filter(|member| member.role == role)
            .map(|member| member.name.as_str())
            .collect();
        names.sort_unstable();
        names.join(" ")
    };
    let mut members = format!("voters {}", names_of(Role::Voter));
    let learners = names_of(Role::Learner);
    if !learners.is_empty() {
        members = format!("{members}, learners {learners}");
    }
    let quorum = &picture.quorum;
    match quorum.tolerates {
        Some(..0) => format!("{members}; {}", text::lost_quorum(quorum)),
        failures => format!(
            "{members}; majority {}, {}",
            quorum.majority,
            tolerance(failures)
        ),
    }
}

fn tolerance(failures: Option<i64>) -> String {
    match failures {
        Some(..0) => "no quorum".to_owned(),
        Some(0) => "tolerates no failures".to_owned(),
        Some(1) => "tolerates 1 failure".to_owned(),
        Some(more) => format!("tolerates {more} failures"),
        None => "tolerance unknown".to_owned(),
    }
}

/// Asks on the terminal; fails without one.
pub fn confirmed() -> Result<bool, CtlError> {
    let answer = ask("Make this change? [y/N]")?;
    Ok(matches!(answer.to_lowercase().as_str(), "y" | "yes"))
}

/// The line that the user types on the terminal; fails without one.
pub fn ask(question: &str) -> Result<String, CtlError> {
    if !std::io::stdin().is_terminal() {
        let text = "cannot ask for confirmation without a terminal; add --yes".to_owned();
        return Err(CtlError::Ended(Exit::Usage, text));
    }
    let mut err = std::io::stderr().lock();
    let _ = write!(err, "{question} ").and_then(|()| err.flush());
    let mut answer = String::new();
    // An answer that cannot be read stays empty, which confirms nothing.
    let _ = std::io::stdin().lock().read_line(&mut answer);
    Ok(answer.trim().to_owned())
}
