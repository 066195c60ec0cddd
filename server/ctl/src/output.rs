//! Output of commands: results on stdout, everything else on stderr.
//!
//! Text from a server or a cluster must not control the terminal or forge a line. So [`print()`] and
//! [`print_error`] take only a [`TerminalLine`], and callers need not know which text is trusted.

pub mod progress;
pub mod style;
mod table;

use std::{
    io::{self, ErrorKind, Write as _},
    sync::OnceLock,
};

use anstyle::Style;
use quorate_model::is_control_or_bidi;
use serde::Serialize;
use serde_json::Value;
use style::ColourMode;

use crate::exit::Exit;

/// The first error of stdout.
static WRITE_ERROR: OnceLock<io::Error> = OnceLock::new();

/// One line, whose only control characters are those of its styles.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TerminalLine(String);

impl TerminalLine {
    /// For stdout.
    pub fn styled(style: Style, text: &str) -> Self {
        Self(ColourMode::stdout().paint(style, text))
    }

    #[must_use]
    pub fn then(mut self, rest: impl Into<Self>) -> Self {
        self.0.push_str(&rest.into().0);
        self
    }
}

impl<T: AsRef<str>> From<T> for TerminalLine {
    fn from(text: T) -> Self {
        Self(plain(text.as_ref()))
    }
}

/// Prints a line to stdout. The work goes on if that fails, and [`finish`] reports it.
pub fn print(line: impl Into<TerminalLine>) {
    print_verbatim(line.into().0);
}

/// Like [`print()`], but keeps line breaks and all control characters. Only for Quorate's own text.
pub fn print_verbatim(text: impl AsRef<str>) {
    let printed = progress::above(|| {
        let mut out = io::stdout().lock();
        writeln!(out, "{}", text.as_ref()).and_then(|()| out.flush())
    });
    if let Err(error) = printed {
        let _ = WRITE_ERROR.set(error);
    }
}

/// Like [`print()`], but keeps the line breaks.
pub fn print_lines(text: impl AsRef<str>) {
    print_verbatim(plain_lines(text.as_ref()));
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
pub fn print_error(line: impl Into<TerminalLine>) {
    write_error(&line.into().0);
}

/// Like [`print_error`], but keeps the line breaks.
pub fn print_error_lines(text: impl AsRef<str>) {
    write_error(&plain_lines(text.as_ref()));
}

/// Prints why a command has failed, without control characters: a cause may quote another program.
pub fn print_failure(text: &str) {
    let name = ColourMode::stderr().paint(style::BAD, "quorate:");
    write_error(&format!("{name} {}", plain_lines(text)));
}

/// Like [`print_failure`], for an error with its whole chain of causes.
pub fn print_causes(error: &anyhow::Error) {
    // Some errors, such as those of sqlx, quote their own cause.
    let mut causes: Vec<String> = error.chain().map(ToString::to_string).collect();
    causes.dedup_by(|cause, before| before.ends_with(cause.as_str()));
    print_failure(&causes.join(": "));
}

fn write_error(text: &str) {
    let _ = progress::above(|| writeln!(io::stderr().lock(), "{text}"));
}

/// A state, a verdict or a severity for stdout, in its colour.
pub fn status(word: &str) -> TerminalLine {
    TerminalLine::styled(style::of_status(word), word)
}

/// Prints a text that begins with a status such as `ok` or `FAIL`, without control characters.
pub fn print_marked(text: impl AsRef<str>) {
    print(marked(text.as_ref()));
}

/// The line that [`print_marked`] prints.
pub fn marked(text: &str) -> TerminalLine {
    let (mark, rest) = text.split_once(' ').unwrap_or((text, ""));
    status(mark).then(" ").then(rest)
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

/// Prints a usage error that clap cannot detect.
pub fn misused(text: &str) -> Exit {
    print_failure(text);
    Exit::Usage
}

/// A single value for people: a state by its name in the REST API, `yes` or `no`, and `-` for `None`.
pub fn cell(value: &impl Serialize) -> String {
    match serde_json::to_value(value).unwrap_or_default() {
        Value::Null => "-".to_owned(),
        Value::Bool(true) => "yes".to_owned(),
        Value::Bool(false) => "no".to_owned(),
        Value::String(text) => text,
        number => number.to_string(),
    }
}

/// Prints rows in aligned columns, without control characters. The first row is the heading.
pub fn table(rows: &[Vec<String>]) {
    for line in table::lines(rows, ColourMode::stdout()) {
        print_verbatim(line);
    }
}

/// Prints a [`table()`] with this heading.
pub fn table_of<const N: usize>(heading: [&str; N], rows: impl IntoIterator<Item = Vec<String>>) {
    let mut all = vec![heading.map(str::to_owned).to_vec()];
    all.extend(rows);
    table(&all);
}

/// Prints `value` as JSON to stdout.
pub fn json(value: &impl Serialize) {
    match serde_json::to_string_pretty(value) {
        Ok(text) => print_verbatim(plain_json(&text)),
        Err(error) => print_error(format!("quorate: {error}")),
    }
}

/// Like [`json`], on one line.
pub fn json_line(value: &Value) {
    print_verbatim(plain_json(&value.to_string()));
}

/// The same JSON value, with escape sequences for the control characters that JSON allows in strings.
fn plain_json(json: &str) -> String {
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

    use super::{TerminalLine, plain_json};

    #[test]
    fn line_has_no_control_characters_or_line_breaks() {
        let line = TerminalLine::from("a\u{1b}[2J").then("\u{a}b\u{202e}\r");
        assert_eq!(line.0, "a[2J b");
    }

    #[test]
    fn json_keeps_its_value_without_control_characters() {
        let value = json!({ "name": "a\u{1b}\u{9b}2J\n\\\u{202e}\u{e0041}" });
        let printed = plain_json(&format!("{value:#}"));
        assert!(printed.is_ascii(), "{printed}");
        assert_eq!(serde_json::from_str::<Value>(&printed).ok(), Some(value));
    }
}
