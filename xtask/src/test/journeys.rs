//! Runs the browser tests in `end2end` with Playwright.

use std::{fs, path::Path, process::Command};

use anyhow::{Context as _, ensure};
use serde_json::Value;

use super::{
    Database, Selection,
    summary::{Outcome, Summary, TestResult},
};
use crate::{step, tiers::Tier, workspace::Workspace};

/// The tag of journeys that only the full tier runs.
const FULL: &str = "@full";

/// Playwright, for tests of `program`.
pub fn playwright(workspace: &Workspace, program: &Path) -> Command {
    let mut command = Command::new("node");
    command
        .current_dir(workspace.path("end2end"))
        .args(["node_modules/@playwright/test/cli.js", "test"])
        .env("QUORATE_TEST_PROGRAM", program);
    command
}

/// Playwright checks no types, so a mistake in a journey of the full tier would show only there.
///
/// # Errors
/// If TypeScript finds an error.
pub fn check_types(workspace: &Workspace) -> anyhow::Result<()> {
    step::run(
        "checking the types of the journeys",
        Command::new("node")
            .args(["node_modules/typescript/bin/tsc", "--noEmit"])
            .current_dir(workspace.path("end2end")),
    )
}

fn select(command: &mut Command, selection: Selection, database: Database) {
    database.select(command);
    command.arg("--pass-with-no-tests");
    if selection.tier == Tier::Default || database == Database::Postgres {
        command.args(["--grep-invert", FULL]);
    }
    if let Some(filter) = selection.filter {
        command.args(["--grep", filter]);
    }
}

/// Counts the journeys that are not selected as skipped, and returns the number of the others.
///
/// # Errors
/// If Playwright cannot load them.
pub fn list(
    workspace: &Workspace,
    selection: Selection,
    database: Database,
    summary: &mut Summary,
) -> anyhow::Result<usize> {
    let names = |selection: Option<Selection>| {
        let mut command = playwright(workspace, &workspace.program());
        command.args(["--list", "--reporter=json"]);
        if let Some(selection) = selection {
            select(&mut command, selection, database);
        }
        let listed = results(&serde_json::from_str(&step::read(&mut command)?)?, "");
        anyhow::Ok(Vec::from_iter(listed.into_iter().map(|result| result.name)))
    };
    let selected = names(Some(selection))?;
    ensure!(
        selection.filter.is_some() || !selected.is_empty(),
        "there are no journeys"
    );
    for name in names(None)?
        .into_iter()
        .filter(|name| !selected.contains(name))
    {
        summary.add(TestResult::new(name, Outcome::NotSelected));
    }
    Ok(selected.len())
}

/// # Errors
/// If Playwright fails, or runs nothing.
pub fn run(
    workspace: &Workspace,
    selection: Selection,
    database: Database,
    program: &Path,
    summary: &mut Summary,
) -> anyhow::Result<()> {
    let report = workspace.target().join("journeys.json");
    let _ = fs::remove_file(&report);
    let mut command = playwright(workspace, program);
    select(&mut command, selection, database);
    let ended = step::run_quietly(command.env("PLAYWRIGHT_JSON_OUTPUT_FILE", &report));
    let report = fs::read(report).context("Playwright wrote no report")?;
    let results = results(&serde_json::from_slice(&report)?, "");
    ensure!(
        selection.filter.is_some() || !results.is_empty(),
        "no journey ran"
    );
    for result in results
        .into_iter()
        .filter_map(|result| database.count(result))
    {
        summary.add(result);
    }
    ended
}

/// The journeys of a suite and the suites in it. One that was selected and did not pass at its first
/// attempt has failed, also if it skipped itself.
fn results(suite: &Value, path: &str) -> Vec<TestResult> {
    let title = |item: &Value| format!("{path}{}", item["title"].as_str().unwrap_or_default());
    let mut found = Vec::new();
    for spec in suite["specs"].as_array().into_iter().flatten() {
        let attempt = &spec["tests"][0]["results"][0];
        let outcome = match attempt["status"].as_str() {
            Some("passed") => Outcome::Passed,
            _ => Outcome::Failed,
        };
        let seconds = attempt["duration"].as_f64().map(|ms| ms / 1_000.0);
        found.push(TestResult::new(title(spec), outcome).taking(seconds));
    }
    for inner in suite["suites"].as_array().into_iter().flatten() {
        found.extend(results(inner, &format!("{}: ", title(inner))));
    }
    found
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::{Outcome, results};

    #[test]
    fn only_a_passed_first_attempt_passes() {
        let spec = |attempts: &[&str]| {
            let attempts: Vec<Value> = attempts
                .iter()
                .map(|status| json!({ "status": status }))
                .collect();
            json!({ "title": "signs in", "tests": [{ "results": attempts }] })
        };
        let specs = [
            spec(&["passed"]),
            spec(&["failed", "passed"]),
            spec(&["skipped"]),
        ];
        let results = results(
            &json!({ "suites": [{ "title": "a.ts", "specs": specs }] }),
            "",
        );
        let outcomes: Vec<Outcome> = results.iter().map(|result| result.outcome).collect();
        assert_eq!(
            outcomes,
            [Outcome::Passed, Outcome::Failed, Outcome::Failed]
        );
        assert_eq!(results[0].name, "a.ts: signs in");
    }
}
