//! Vets and tests the Go code.

use std::{collections::BTreeMap, process::Stdio};

use anyhow::{Context as _, ensure};
use serde_json::Value;

use super::{
    Selection, seeds,
    summary::{Outcome, Summary, TestResult},
};
use crate::{golang, step, tiers::Tier, workspace::Workspace};

/// # Errors
/// If Go cannot be started, or fails for a module. The other modules still run.
pub fn run(
    workspace: &Workspace,
    selection: Selection,
    summary: &mut Summary,
) -> anyhow::Result<()> {
    let mut failed = Vec::new();
    for module in golang::MODULES {
        step::log(&format!("testing {module}"));
        let mut go = golang::go(workspace, module);
        seeds::select(&mut go, selection.seed);
        // Without a count, Go reports an earlier result and runs nothing.
        go.args(["test", "-json", "-count=1", "-vet=all", "-timeout=8m"])
            .args((selection.tier == Tier::Default).then_some("-short"))
            .args(selection.filter.map(|text| format!("-run=(?i){text}")))
            .arg("./...");
        let output = go.stderr(Stdio::inherit()).output();
        let output = output.context("could not start go")?;
        let (results, failures) =
            read_events(&String::from_utf8_lossy(&output.stdout), selection.tier);
        results.into_iter().for_each(|result| summary.add(result));
        if !output.status.success() {
            eprintln!("{failures}");
            failed.push(module);
        }
    }
    ensure!(failed.is_empty(), "go test failed in {}", failed.join(", "));
    Ok(())
}

/// The results of all tests, and the output of everything that did not pass.
fn read_events(lines: &str, tier: Tier) -> (Vec<TestResult>, String) {
    let mut results = Vec::new();
    let mut outputs = BTreeMap::<String, String>::new();
    let events = lines.lines().map(serde_json::from_str::<Value>);
    for event in events.flatten() {
        let text = |key: &str| event[key].as_str().unwrap_or_default();
        let name = format!("{} {}", text("Package"), text("Test"));
        let outcome = match text("Action") {
            "pass" => Outcome::Passed,
            // Only the default tier has a reason to skip a test.
            "skip" if tier == Tier::Default => Outcome::NotSelected,
            "fail" | "skip" => Outcome::Failed,
            _ => {
                outputs.entry(name).or_default().push_str(text("Output"));
                continue;
            }
        };
        if outcome != Outcome::Failed {
            outputs.remove(&name);
        }
        if !text("Test").is_empty() {
            results.push(TestResult::new(name, outcome).taking(event["Elapsed"].as_f64()));
        }
    }
    (results, outputs.into_values().collect())
}

#[cfg(test)]
mod tests {
    use super::{Outcome, read_events};
    use crate::tiers::Tier;

    #[test]
    fn counts_tests_and_keeps_output_of_failures() {
        let (results, output) = read_events(
            r#"{"Action":"output","Package":"p","Test":"TestA","Output":"fine\n"}
            {"Action":"pass","Package":"p","Test":"TestA","Elapsed":0.5}
            {"Action":"skip","Package":"p","Test":"TestB"}
            {"Action":"output","Package":"p","Test":"TestC","Output":"wrong\n"}
            {"Action":"fail","Package":"p","Test":"TestC"}
            {"Action":"fail","Package":"p"}"#,
            Tier::Default,
        );
        let outcomes: Vec<Outcome> = results.iter().map(|result| result.outcome).collect();
        assert_eq!(
            outcomes,
            [Outcome::Passed, Outcome::NotSelected, Outcome::Failed]
        );
        assert_eq!(output, "wrong\n");
    }
}
