//! Builds the Rust tests and runs them with cargo-nextest. One build compiles and lints them, with the
//! same features for all tiers.

use std::{collections::HashMap, fs, process::Command, thread};

use anyhow::Context as _;
use serde_json::Value;

use super::{
    Database, Selection, Tier,
    needs::{self, Need},
    summary::{Outcome, Summary, TestResult},
};
use crate::{bundle::BuildProfile, site, step, toolchain, workspace::Workspace};

/// The browser's crate has no tests of its own.
const PRODUCT: &[&str] = &[
    "--workspace",
    "--exclude=quorate-hydrate",
    "--exclude=xtask",
];
/// Together with the others, its dependencies would get more features and be compiled a second time.
const XTASK: &[&str] = &["--package=xtask"];
/// The quick tier builds only its own test programs. The fixtures have no unit tests.
const QUICK_TARGETS: [&str; 5] = [
    "--lib",
    "--test=scenarios",
    "--test=offline",
    "--test=plans",
    "--exclude=quorate-test-support",
];
/// `.config/nextest.toml` says how many slots each test takes.
const SLOTS_PER_CORE: usize = 5;

/// The sets of packages that cargo builds together.
fn package_sets(tier: Tier) -> &'static [&'static [&'static str]] {
    match tier {
        Tier::Quick | Tier::Soak => &[PRODUCT],
        Tier::Default | Tier::Full => &[XTASK, PRODUCT],
    }
}

/// Compiles the tests and the programs that they start.
///
/// # Errors
/// If the code does not compile, or a lint fails.
pub fn build(workspace: &Workspace, tier: Tier) -> anyhow::Result<()> {
    package_sets(tier).iter().try_for_each(|packages| {
        let mut cargo = toolchain::cargo();
        cargo.args(["test", "--no-run"]).args(*packages);
        step::run_quietly(select_targets(workspace, tier, &mut cargo))
    })
}

fn select_targets<'a>(
    workspace: &Workspace,
    tier: Tier,
    command: &'a mut Command,
) -> &'a mut Command {
    toolchain::lint_while_compiling(command);
    // The quick tier does not build the site. When it appears later, the new variable makes cargo
    // embed it.
    let site = site::folder(workspace, BuildProfile::Test);
    if site.exists() {
        command.env("QUORATE_SITE", site);
    }
    if tier == Tier::Quick {
        command.args(QUICK_TARGETS);
    }
    if tier == Tier::Soak {
        // The exhaustive check of plans renders millions of views.
        command.args(["--config", "profile.dev.package.quorate-domain.opt-level=2"]);
    }
    command.current_dir(workspace.root())
}

fn profile(tier: Tier, database: Database) -> &'static str {
    match (tier, database) {
        (Tier::Quick, _) => "quick",
        (Tier::Default, Database::Sqlite) => "main",
        (Tier::Default, Database::Postgres) => "main-postgresql",
        (Tier::Full, Database::Sqlite) => "full",
        (Tier::Full, Database::Postgres) => "full-postgresql",
        (Tier::Soak, _) => "soak",
    }
}

fn nextest(
    workspace: &Workspace,
    selection: Selection,
    database: Database,
    packages: &[&str],
    action: &str,
) -> Command {
    let mut command = toolchain::builder(workspace.tools().join("cargo-nextest"));
    let profile = profile(selection.tier, database);
    command.args(["nextest", action, "--profile", profile]);
    database.select(&mut command);
    select_targets(workspace, selection.tier, &mut command)
        .arg("--cargo-quiet")
        .args(packages)
        .args(selection.filter);
    if selection.tier == Tier::Soak {
        command.args(["--run-ignored", "only"]);
    }
    command
}

/// Runs the selected tests, and counts all that were built.
///
/// # Errors
/// If cargo-nextest fails.
pub fn run(
    workspace: &Workspace,
    selection: Selection,
    summary: &mut Summary,
) -> anyhow::Result<()> {
    let mut ended = Ok(());
    for packages in package_sets(selection.tier) {
        ended = run_packages(workspace, selection, Database::Sqlite, packages, summary).and(ended);
    }
    ended
}

/// Runs the selected tests that are for both databases a second time.
///
/// # Errors
/// If cargo-nextest fails.
pub fn run_on_postgresql(
    workspace: &Workspace,
    selection: Selection,
    summary: &mut Summary,
) -> anyhow::Result<()> {
    run_packages(workspace, selection, Database::Postgres, PRODUCT, summary)
}

fn run_packages(
    workspace: &Workspace,
    selection: Selection,
    database: Database,
    packages: &[&str],
    summary: &mut Summary,
) -> anyhow::Result<()> {
    let mut list = nextest(workspace, selection, database, packages, "list");
    let list = step::read(list.arg("--message-format=json"))?;
    let unmet = needs::unmet();
    // cargo-nextest ignores `CARGO_TARGET_DIR` for its reports.
    let report = workspace.path(&format!(
        "target/nextest/{}/junit.xml",
        profile(selection.tier, database)
    ));
    let _ = fs::remove_file(&report);
    let slots = SLOTS_PER_CORE * thread::available_parallelism().map_or(1, usize::from);
    let mut command = nextest(workspace, selection, database, packages, "run");
    command
        .args(["--retries=0", "--no-tests=pass"])
        .arg(format!("--test-threads={slots}"))
        .arg("--");
    for (module, _) in &unmet {
        command.args(["--skip", &format!("{module}::")]);
    }
    let ended = step::run_quietly(&mut command);
    let report = fs::read_to_string(report).context("cargo-nextest wrote no report")?;
    let results = results(&serde_json::from_str(&list)?, &report, &unmet)?;
    for result in results.into_iter().filter_map(|it| database.count(it)) {
        summary.add(result);
    }
    ended
}

/// One result for each listed test. A selected test that is not in the report has failed.
fn results(list: &Value, report: &str, unmet: &[Need]) -> anyhow::Result<Vec<TestResult>> {
    let report = roxmltree::Document::parse(report)?;
    let cases = report
        .descendants()
        .filter(|it| it.has_tag_name("testcase"));
    let cases: HashMap<_, _> = cases
        .map(|case| ((case.attribute("classname"), case.attribute("name")), case))
        .collect();
    let mut results = Vec::new();
    for (program, suite) in list["rust-suites"]
        .as_object()
        .context("no list of tests")?
    {
        for (name, test) in suite["testcases"].as_object().into_iter().flatten() {
            let case = cases.get(&(Some(program.as_str()), Some(name.as_str())));
            let need = unmet
                .iter()
                .find(|(it, _)| name.contains(&format!("{it}::")));
            let outcome = match (case, need) {
                (Some(case), _) if case.children().all(is_output) => Outcome::Passed,
                (None, _) if test["filter-match"]["status"] == "mismatch" => Outcome::NotSelected,
                (None, Some((_, need))) => Outcome::Lacks(need),
                _ => Outcome::Failed,
            };
            let seconds = case.and_then(|case| case.attribute("time")?.parse().ok());
            results.push(TestResult::new(format!("{program} {name}"), outcome).taking(seconds));
        }
    }
    Ok(results)
}

/// Every other element of a test's report is a failure, a crash or a retry.
fn is_output(node: roxmltree::Node) -> bool {
    !node.is_element() || ["system-out", "system-err"].contains(&node.tag_name().name())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{Outcome, results};

    #[test]
    fn only_a_clean_first_run_passes() -> anyhow::Result<()> {
        let selected = json!({ "filter-match": { "status": "matches" } });
        let list = json!({ "rust-suites": { "real": { "testcases": {
            "a_passes": selected, "b_fails": selected, "c_is_retried": selected, "d_is_lost": selected,
            "e_is_slow": { "filter-match": { "status": "mismatch" } }, "needs_root::mounts": selected,
        } } } });
        let report = r#"<testsuites><testsuite>
            <testcase classname="real" name="a_passes" time="1.5"><system-out/></testcase>
            <testcase classname="real" name="b_fails"><failure/></testcase>
            <testcase classname="real" name="c_is_retried"><flakyFailure/></testcase>
            </testsuite></testsuites>"#;
        let results = results(&list, report, &[("needs_root", "root")])?;
        let outcomes: Vec<Outcome> = results.iter().map(|result| result.outcome).collect();
        let expected = [
            Outcome::Passed,
            Outcome::Failed,
            Outcome::Failed,
            Outcome::Failed,
            Outcome::NotSelected,
            Outcome::Lacks("root"),
        ];
        assert_eq!(outcomes, expected);
        assert_eq!(results[0].time.as_millis(), 1_500);
        Ok(())
    }
}
