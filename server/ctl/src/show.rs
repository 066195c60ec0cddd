//! What all commands share to print a response: a few lines for people, or the JSON of the REST API.

use clap::Args;
use quorate_api::client::Received;
use quorate_model::NextStep;

use crate::{exit::Exit, output};

// Arguments of all commands that read.
#[derive(Clone, Debug, Args)]
pub struct ReadArgs {
    /// Print the response as JSON
    #[arg(long)]
    pub json: bool,
}

impl ReadArgs {
    /// Prints a response, as JSON if requested, otherwise with `print_lines`.
    pub fn print<T>(&self, response: &Received<T>, print_lines: impl FnOnce(&T)) -> Exit {
        if self.json {
            output::json(&response.json);
        } else {
            print_lines(&response.value);
        }
        Exit::Done
    }
}

/// A row of a table, with one [`output::cell`] for each value.
macro_rules! row {
    ($($value:expr),+ $(,)?) => {
        vec![$($crate::output::cell(&$value)),+]
    };
}

pub(crate) use row;

/// The heading of a list of changes or plans.
pub const REQUEST_HEADING: [&str; 6] = ["created", "id", "state", "cluster", "title", "by"];

/// `None` if there are no names.
pub fn comma_separated(names: &[String]) -> Option<String> {
    (!names.is_empty()).then(|| names.join(", "))
}

/// Prints next steps in order, with their commands.
pub fn print_next_steps(steps: &[NextStep]) {
    for (position, step) in steps.iter().enumerate() {
        output::print(format!("  {}. {}", position + 1, step.text));
        match &step.command {
            Some(command) if command.contains('\n') => print_script(command),
            Some(command) => output::print(format!("     {command}")),
            None => {}
        }
    }
}

/// Prints a script without indentation, which would change the meaning of a here-document.
pub fn print_script(script: &str) {
    output::print("");
    script.lines().for_each(output::print);
    output::print("");
}
