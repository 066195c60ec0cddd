//! Prints a recovery for people: what to try first, the sources, and every step with its command. The
//! output is the same with and without a server, and can be kept as a runbook.

use serde_json::Value;

use super::{print_instructions, step_text};
use crate::cli::{
    ctl::{
        change,
        show::{self, list, text},
    },
    output,
};

/// Prints the state of the cluster, the remedies that lose nothing, and the sources.
pub fn print_options(options: &Value) {
    output::print(text(options, "/text"));
    let remedies = list(options, "/remedies");
    if !remedies.is_empty() {
        output::print("\nTry this first, because it loses nothing:");
        show::numbered(remedies);
    }
    print_sources(options);
}

/// Prints the sources of the options or of a plan's recovery, if there are any.
pub fn print_sources(subject: &Value) {
    let sources = list(subject, "/sources");
    if sources.is_empty() {
        return;
    }
    let row = |source: &Value| {
        let [id, mut name, state, loss] =
            ["/id", "/name", "/state", "/loss"].map(|field| text(source, field));
        if source["id"] == subject["source"] {
            name.push_str(" (chosen)");
        }
        let option = if source["kind"] == "snapshot" {
            format!("--from-snapshot {id}")
        } else {
            format!("--from {id}")
        };
        vec![name, state, loss, option]
    };
    output::print("\nSources, best first:");
    let heading = ["source", "state", "loss", "option"];
    show::table(heading, sources.iter().map(row).collect());
    output::print(format!("{}\n", text(subject, "/basis")));
}

/// Prints the warnings before the steps, so that they are read before anything is done.
pub fn print_plan(plan: &Value) {
    change::show_summary(plan);
    let mut sources = list(plan, "/recovery/sources").iter();
    if let Some(source) = sources.find(|it| it["id"] == plan["recovery"]["source"]) {
        let [name, state, loss] = ["/name", "/state", "/loss"].map(|field| text(source, field));
        output::print(format!("  source: {name} ({state}). {loss}"));
    }
    change::show_notes(plan);
    let steps = list(plan, "/steps");
    for (position, step) in steps.iter().enumerate() {
        let (number, total) = (position + 1, steps.len());
        output::print(format!("\nstep {number} of {total}: {}", step_text(step)));
        print_instructions(step);
    }
}
