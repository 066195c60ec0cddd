//! Output of commands: results on stdout, everything else on stderr.

use std::io::Write as _;

use quorate_domain::control_chars::is_control_or_bidi;
use rustix::process::getuid;

use crate::{cli::exit::Exit, configuration::ConfigurationError};

/// Prints a line to stdout. A closed pipe (`| head`) is not an error.
pub fn print(line: impl AsRef<str>) {
    let mut out = std::io::stdout().lock();
    let _ = writeln!(out, "{}", line.as_ref()).and_then(|()| out.flush());
}

/// Prints a line to stderr.
pub fn print_error(line: impl AsRef<str>) {
    let _ = writeln!(std::io::stderr().lock(), "{}", line.as_ref());
}

/// Untrusted text as one line without control characters, which could affect the terminal.
pub fn plain(text: &str) -> String {
    let spaced = text.chars().map(|letter| match letter {
        '\n' | '\t' => ' ',
        other => other,
    });
    spaced
        .filter(|letter| !is_control_or_bidi(*letter))
        .collect()
}

/// Prints the error of a command with its whole chain of causes.
pub fn failed(error: &anyhow::Error) -> Exit {
    if let Some(error) = error.downcast_ref::<ConfigurationError>() {
        return misconfigured(error);
    }
    print_error(format!("quorate: {error:#}"));
    if let Some(quorate_control::ControlError::Invalid { hint, .. }) = error.downcast_ref() {
        print_error(format!("quorate: {}", plain(hint)));
    }
    Exit::Failed
}

/// Prints all problems of an invalid configuration.
pub fn misconfigured(error: &ConfigurationError) -> Exit {
    for problem in &error.problems {
        print_error(format!("quorate: {problem}"));
    }
    if let Some(hint) = hint(error) {
        print_error(format!("quorate: {hint}"));
    }
    Exit::Usage
}

fn hint(error: &ConfigurationError) -> Option<&'static str> {
    let all = |part: &str| error.problems.iter().all(|problem| problem.contains(part));
    if error.is_not_yet() {
        None
    } else if !all("cannot read") {
        Some("`quorate serve --print-config` lists all keys with descriptions")
    } else if !all("Permission denied") {
        None
    } else if getuid().is_root() {
        Some("let the service read the file: chgrp quorate FILE && chmod 640 FILE")
    } else {
        Some(
            "run this command with sudo. The service itself needs access to the file, too: sudo chgrp quorate FILE && sudo chmod 640 FILE",
        )
    }
}

/// Prints a usage error that clap cannot detect.
pub fn misused(text: &str) -> Exit {
    print_error(format!("quorate: {text}"));
    Exit::Usage
}

/// Prints rows in aligned columns.
pub fn table(rows: &[Vec<String>]) {
    let columns = rows.iter().map(Vec::len).max().unwrap_or(0);
    let width = |column: usize| {
        let cells = rows.iter().filter_map(|row| row.get(column));
        cells.map(|cell| cell.chars().count()).max().unwrap_or(0)
    };
    let widths: Vec<usize> = (0..columns).map(width).collect();
    for row in rows {
        let cells = row
            .iter()
            .zip(&widths)
            .map(|(cell, width)| format!("{cell:width$}"));
        print(cells.collect::<Vec<_>>().join("  ").trim_end());
    }
}

/// Prints `value` as JSON to stdout.
pub fn json(value: &impl serde::Serialize) {
    match serde_json::to_string_pretty(value) {
        Ok(text) => print(text),
        Err(error) => print_error(format!("quorate: {error}")),
    }
}
