//! Output of commands: results on stdout, everything else on stderr.

pub mod progress;
pub mod style;
mod table;

use std::{
    io::{self, ErrorKind, Write as _},
    sync::OnceLock,
};

use quorate_control::ControlError;
use quorate_domain::text::CHECK_DATABASE;
use quorate_model::is_control_or_bidi;
use rustix::process::getuid;
use style::Palette;

use crate::{cli::exit::Exit, configuration::ConfigurationError};

/// The first error of stdout.
static WRITE_ERROR: OnceLock<io::Error> = OnceLock::new();

/// Prints a line to stdout. The work goes on if that fails, and [`finish`] reports it.
pub fn print(line: impl AsRef<str>) {
    let printed = progress::above(|| {
        let mut out = io::stdout().lock();
        writeln!(out, "{}", line.as_ref()).and_then(|()| out.flush())
    });
    if let Err(error) = printed {
        let _ = WRITE_ERROR.set(error);
    }
}

/// Whether stdout takes no more output. A command that only prints, without end, must stop then.
pub fn is_closed() -> bool {
    WRITE_ERROR.get().is_some()
}

/// A command whose output is lost, as on a full disk, has not succeeded. A closed pipe (`| head`) is not
/// an error.
pub fn finish(exit: Exit) -> Exit {
    match WRITE_ERROR.get() {
        Some(error) if error.kind() != ErrorKind::BrokenPipe => {
            print_failure(&format!("the output is incomplete: {error}"));
            match exit {
                Exit::Done => Exit::Failed,
                other => other,
            }
        }
        _ => exit,
    }
}

/// Prints a line to stderr.
pub fn print_error(line: impl AsRef<str>) {
    let _ = progress::above(|| writeln!(io::stderr().lock(), "{}", line.as_ref()));
}

/// Prints why a command has failed, without control characters: a cause may quote another program.
pub fn print_failure(text: &str) {
    let name = Palette::stderr().paint(style::BAD, "quorate:");
    print_error(format!("{name} {}", plain_lines(text)));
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

/// Like [`plain`], but keeps the line breaks.
pub fn plain_lines(text: &str) -> String {
    text.split('\n').map(plain).collect::<Vec<_>>().join("\n")
}

/// Prints the error of a command with its whole chain of causes.
pub fn failed(error: &anyhow::Error) -> Exit {
    if let Some(error) = error.downcast_ref::<ConfigurationError>() {
        return misconfigured(error);
    }
    // The errors of sqlx quote their own cause.
    let mut causes: Vec<String> = error.chain().map(ToString::to_string).collect();
    causes.dedup_by(|cause, before| before.ends_with(cause.as_str()));
    print_failure(&causes.join(": "));
    match error.downcast_ref::<ControlError>() {
        Some(ControlError::Invalid { hint, .. }) => {
            print_error(format!("quorate: {}", plain(hint)));
        }
        Some(ControlError::Store { .. }) => print_error(format!("quorate: {CHECK_DATABASE}")),
        _ => {}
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
        Ok(text) => print(plain_json(&text)),
        Err(error) => print_error(format!("quorate: {error}")),
    }
}

/// The same JSON value, with escape sequences for the control characters that JSON allows in strings.
pub fn plain_json(json: &str) -> String {
    let mut escaped = String::with_capacity(json.len());
    for letter in json.chars() {
        // A line break is outside of strings.
        if letter == '\n' || !is_control_or_bidi(letter) {
            escaped.push(letter);
            continue;
        }
        let mut buffer = [0_u16; 2];
        let units = letter.encode_utf16(&mut buffer).iter();
        escaped.extend(units.map(|unit| format!("\\u{unit:04x}")));
    }
    escaped
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::plain_json;

    #[test]
    fn json_keeps_its_value_without_control_characters() {
        let value = json!({ "name": "a\u{1b}\u{9b}2J\n\\\u{202e}\u{e0041}" });
        let printed = plain_json(&format!("{value:#}"));
        assert!(printed.is_ascii(), "{printed}");
        assert_eq!(serde_json::from_str::<Value>(&printed).ok(), Some(value));
    }
}
