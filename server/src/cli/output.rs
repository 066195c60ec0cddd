//! Output of commands: results on stdout, everything else on stderr.

pub mod progress;
pub mod style;
mod table;

use std::{
    io::{ErrorKind, Write as _},
    sync::atomic::{AtomicBool, Ordering},
};

use quorate_domain::control_chars::is_control_or_bidi;
use rustix::process::getuid;

use crate::{cli::exit::Exit, configuration::ConfigurationError};
use style::Palette;

static IS_CLOSED: AtomicBool = AtomicBool::new(false);

/// Prints a line to stdout. A closed pipe (`| head`) is not an error.
pub fn print(line: impl AsRef<str>) {
    let printed = progress::above(|| {
        let mut out = std::io::stdout().lock();
        writeln!(out, "{}", line.as_ref()).and_then(|()| out.flush())
    });
    if printed.is_err_and(|error| error.kind() == ErrorKind::BrokenPipe) {
        IS_CLOSED.store(true, Ordering::Relaxed);
    }
}

/// Whether the reader of stdout has left. A command that only prints, without end, must stop then.
pub fn is_closed() -> bool {
    IS_CLOSED.load(Ordering::Relaxed)
}

/// Prints a line to stderr.
pub fn print_error(line: impl AsRef<str>) {
    let _ = progress::above(|| writeln!(std::io::stderr().lock(), "{}", line.as_ref()));
}

/// Prints why a command has failed.
pub fn print_failure(text: &str) {
    let name = Palette::stderr().paint(style::BAD, "quorate:");
    print_error(format!("{name} {text}"));
}

/// A state, a verdict or a severity for stdout, in its colour.
pub fn status(word: &str) -> String {
    Palette::stdout().status(word)
}

/// Prints a text that begins with a status such as `ok` or `FAIL`, without control characters.
pub fn print_marked(text: impl AsRef<str>) {
    print(marked(text.as_ref()));
}

/// The line that [`print_marked`] prints.
pub fn marked(text: &str) -> String {
    let (mark, rest) = text.split_once(' ').unwrap_or((text, ""));
    format!("{} {}", status(mark), plain(rest))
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
    print_failure(&format!("{error:#}"));
    if let Some(quorate_control::ControlError::Invalid { hint, .. }) = error.downcast_ref() {
        print_error(format!("quorate: {}", plain(hint)));
    }
    Exit::Failed
}

/// Prints all problems of an invalid configuration.
pub fn misconfigured(error: &ConfigurationError) -> Exit {
    for problem in &error.problems {
        print_failure(problem);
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
    print_failure(text);
    Exit::Usage
}

/// Prints rows in aligned columns, without control characters. The first row is the heading.
pub fn table(rows: &[Vec<String>]) {
    for line in table::lines(rows, Palette::stdout()) {
        print(line);
    }
}

/// Prints a [`table`] with this heading.
pub fn table_of<const N: usize>(heading: [&str; N], mut rows: Vec<Vec<String>>) {
    rows.insert(0, heading.map(str::to_owned).to_vec());
    table(&rows);
}

/// Prints `value` as JSON to stdout.
pub fn json(value: &impl serde::Serialize) {
    match serde_json::to_string_pretty(value) {
        Ok(text) => print(text),
        Err(error) => print_error(format!("quorate: {error}")),
    }
}
