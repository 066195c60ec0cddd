//! Colour. It only underlines what the words say, so the same text works in a pipe and for everybody.

use anstream::{AutoStream, ColorChoice};
use anstyle::{AnsiColor, Style};
use clap::builder::Styles;

use super::plain;

pub const BOLD: Style = Style::new().bold();
pub const GOOD: Style = AnsiColor::Green.on_default();
pub const WARNING: Style = AnsiColor::Yellow.on_default();
pub const BAD: Style = AnsiColor::Red.on_default().bold();

pub const HELP: Styles = Styles::styled()
    .header(GOOD.bold())
    .usage(GOOD.bold())
    .literal(AnsiColor::Cyan.on_default().bold())
    .placeholder(AnsiColor::Cyan.on_default());

/// Whether a stream gets colour: a terminal does, unless `NO_COLOR` or `CLICOLOR_FORCE` decide.
#[derive(Clone, Copy)]
pub(super) enum ColourMode {
    On,
    Off,
}

impl ColourMode {
    pub fn stdout() -> Self {
        Self::of(AutoStream::choice(&std::io::stdout()))
    }

    pub fn stderr() -> Self {
        Self::of(AutoStream::choice(&std::io::stderr()))
    }

    fn of(choice: ColorChoice) -> Self {
        if choice == ColorChoice::Never {
            Self::Off
        } else {
            Self::On
        }
    }

    /// Removes the control characters of `text`, so that the only escape sequences are those of `style`.
    pub fn paint(self, style: Style, text: &str) -> String {
        match self {
            Self::On => format!("{style}{}{style:#}", plain(text)),
            Self::Off => plain(text),
        }
    }
}

/// Accepts the names of the REST API and the words of the pages.
pub fn of_status(word: &str) -> Style {
    match word.trim().to_lowercase().replace('_', " ").as_str() {
        "ok" | "ready" | "in sync" | "succeeded" | "valid" | "passed" => GOOD,
        "at risk"
        | "warn"
        | "warning"
        | "catching up"
        | "lagging"
        | "starting"
        | "unconfirmed"
        | "paused"
        | "overdue"
        | "missing"
        | "unchecked"
        | "unknown"
        | "result unknown"
        | "proposed"
        | "waiting for approval"
        | "awaiting approval"
        | "not now" => WARNING,
        "critical" | "no quorum" | "no leader" | "running, no leader" | "unreachable"
        | "not replicating" | "sealed" | "fail" | "failed" | "refused" | "stopped" | "denied"
        | "damaged" | "unreadable" | "unknown key" => BAD,
        _ => Style::new(),
    }
}
