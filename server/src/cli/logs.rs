//! Structured logs on stderr. Stdout is for the output of commands.

use tracing_subscriber::{EnvFilter, fmt};

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum LogFormat {
    Json,
    Text,
}

/// Starts logging; `QUORATE_LOG` is the filter (`info` by default).
pub fn start(format: LogFormat) {
    start_at("info", format);
}

/// Starts logging at `level`, unless `QUORATE_LOG` is set.
pub fn start_at(level: &str, format: LogFormat) {
    let usual = format!("{level},tower_sessions=warn,tower_sessions_core=off");
    let filter = EnvFilter::try_from_env("QUORATE_LOG").unwrap_or_else(|_| EnvFilter::new(usual));
    let builder = fmt().with_env_filter(filter).with_writer(std::io::stderr);
    // This only fails if a test has already set up logging.
    let _ = match format {
        LogFormat::Json => builder.json().try_init(),
        LogFormat::Text => builder.with_ansi(false).try_init(),
    };
}
