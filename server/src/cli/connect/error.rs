//! Why `quorate connect` ends without a block, and what to do next.

use std::io;

use quorate_ctl::{Exit, output};
use quorate_domain::text::Platform;
use serde::Serialize;

use super::credential_guide::GuideStep;

#[derive(Debug, Serialize)]
pub struct ConnectFailure {
    #[serde(skip)]
    exit: Exit,
    code: &'static str,
    text: String,
    steps: Vec<GuideStep>,
    /// To run after the steps.
    next_command: Option<String>,
}

impl ConnectFailure {
    pub fn new(exit: Exit, code: &'static str, text: impl Into<String>) -> Self {
        Self {
            exit,
            code,
            text: text.into(),
            steps: Vec::new(),
            next_command: None,
        }
    }

    pub fn hint(self, text: impl Into<String>) -> Self {
        self.steps(vec![GuideStep {
            text: text.into(),
            command: None,
        }])
    }

    pub fn steps(mut self, steps: Vec<GuideStep>) -> Self {
        self.steps.extend(steps);
        self
    }

    pub fn next(mut self, command: String) -> Self {
        let platform = Platform::current();
        // On a machine, the command has sudo only if this one had.
        self.next_command = Some(if platform.is_pod() {
            format!("{}{command}", platform.command_prefix())
        } else {
            command
        });
        self
    }

    pub fn already_connected(name: &str) -> Self {
        let text = format!("This cluster is already connected as {name}.");
        Self::new(Exit::Refused, "already-connected", text).hint(
            "Changes under two names could cost the quorum. To watch it under a second name, add --read-only and another --name.",
        )
    }

    pub fn unreadable(option: &str, path: &str, error: &io::Error) -> Self {
        let text = format!("Cannot use {option} {path}: {error}.");
        let hint = match error.kind() {
            io::ErrorKind::PermissionDenied => "Run this command with sudo.",
            _ => "Check the path, and that the command which created the file has succeeded.",
        };
        Self::new(Exit::Usage, "unreadable-file", text).hint(Platform::current().provide_file(hint))
    }

    /// Commands are not indented, so that a pasted here-document ends.
    pub fn print(&self, as_json: bool) -> Exit {
        if as_json {
            output::json(self);
            return self.exit;
        }
        output::print_error(format!("quorate: {}", output::plain(&self.text)));
        for step in &self.steps {
            output::print_error_lines(format!("\n{}", output::plain(&step.text)));
            if let Some(command) = &step.command {
                output::print_error_lines(format!("\n{command}"));
            }
        }
        if let Some(command) = &self.next_command {
            output::print_error_lines(format!("\nRun next:\n\n{command}"));
        }
        self.exit
    }
}

impl From<anyhow::Error> for ConnectFailure {
    fn from(error: anyhow::Error) -> Self {
        Self::new(Exit::Failed, "failed", format!("{error:#}"))
    }
}
