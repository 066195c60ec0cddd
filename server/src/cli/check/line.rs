//! One result of `quorate check`, for people and as JSON.

use quorate_ctl::{output, output::TerminalLine};
use quorate_domain::text::work_unreadable;
use quorate_model::{Issue, IssueCode, Severity, Statement, UnreadableWork};
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CheckMark {
    Ok,
    /// Does not change the exit code.
    Warning,
    #[serde(rename = "problem")]
    Failure,
}

#[derive(Serialize, Deserialize)]
pub struct CheckLine {
    pub result: CheckMark,
    /// The name of a cluster, or a key of the configuration.
    subject: String,
    /// Only results for clusters have one.
    code: Option<String>,
    text: String,
    next_steps: Vec<Advice>,
}

#[derive(Serialize, Deserialize)]
struct Advice {
    text: String,
    command: Option<String>,
}

impl CheckLine {
    pub fn new(result: CheckMark, subject: &str, text: impl Into<String>) -> Self {
        Self {
            result,
            subject: subject.to_owned(),
            code: None,
            text: text.into(),
            next_steps: Vec::new(),
        }
    }

    pub fn of_unreadable(work: &UnreadableWork) -> Self {
        let statement = work_unreadable(work);
        let subject = if work.is_for_all_policies() {
            "policies"
        } else {
            work.cluster.as_str()
        };
        Self::of_statement(CheckMark::Failure, subject, statement)
    }

    pub fn of_statement(result: CheckMark, subject: &str, statement: Statement) -> Self {
        let steps = statement.next_steps.into_iter();
        Self {
            next_steps: steps
                .map(|step| Advice {
                    text: step.text,
                    command: step.command,
                })
                .collect(),
            ..Self::new(result, subject, statement.text)
        }
    }

    /// The result of connecting to `target`.
    pub fn of_connection(subject: &str, target: &str, result: Result<(), impl ToString>) -> Self {
        match result {
            Ok(()) => Self::new(CheckMark::Ok, subject, format!("{target} is reachable")),
            Err(why) => {
                let text = format!("{target}: {}", why.to_string());
                Self::new(CheckMark::Failure, subject, text)
            }
        }
    }

    pub fn of_issue(cluster: &str, issue: &Issue) -> Self {
        // A cluster of one voter and a backend without authentication may be intended, and must be
        // able to pass. So must one that works with its saved addresses.
        let result = match (issue.code, issue.severity) {
            (
                IssueCode::ToleranceNone | IssueCode::NoAuthentication | IssueCode::SeedsOutdated,
                _,
            )
            | (_, Severity::Info) => CheckMark::Warning,
            _ => CheckMark::Failure,
        };
        let next_steps = issue.next_steps.iter().map(|step| Advice {
            text: step.text.clone(),
            command: step.command.clone(),
        });
        Self {
            next_steps: next_steps.collect(),
            ..Self::new(result, cluster, &issue.text).with_code(issue.code.as_str())
        }
    }

    pub fn with_code(mut self, code: &str) -> Self {
        self.code = Some(code.to_owned());
        self
    }

    pub fn with_hint(mut self, hint: Option<&str>) -> Self {
        self.next_steps.extend(hint.map(|text| Advice {
            text: text.to_owned(),
            command: None,
        }));
        self
    }

    pub fn with_command(mut self, text: &str, command: String) -> Self {
        self.next_steps.push(Advice {
            text: text.to_owned(),
            command: Some(command),
        });
        self
    }

    pub fn print(&self, print_line: fn(TerminalLine)) {
        let mark = match self.result {
            CheckMark::Ok => "ok  ",
            CheckMark::Warning => "warn",
            CheckMark::Failure => "FAIL",
        };
        let code = self.code.as_ref().map(|code| format!("{code}: "));
        let subject = &self.subject;
        let code = code.unwrap_or_default();
        let text = &self.text;
        print_line(output::marked(&format!("{mark}  {subject}  {code}{text}")));
        for step in &self.next_steps {
            print_line(format!("      {}", step.text).into());
            for line in step.command.iter().flat_map(|command| command.lines()) {
                print_line(format!("        {line}").into());
            }
        }
    }
}
