//! Builds the Rust tests and runs them with cargo-nextest. One build compiles and lints them, with the
//! same features for all tiers.

use std::{collections::HashMap, fs, path::Path, process::Command, thread};

use anyhow::{Context as _, ensure};
use serde_json::Value;

use super::{
    Database, Selection,
    parts::{EMULATED_TESTS, LOAD_TESTS},
    seeds,
    summary::{Outcome, Summary, TestResult},
};
use crate::{
    bundle::BuildProfile,
    site, step, tiers,
    tiers::{Need, Tier},
    toolchain,
    workspace::Workspace,
};

/// The browser's crate has no tests of its own.
const PRODUCT: &[&str] = &[
    "--workspace",
    "--exclude=quorate-hydrate",
    "--exclude=xtask",
];
/// Together with the others, its dependencies would get more features and be compiled a second time.
const XTASK: &[&str] = &["--package=xtask"];
/// The quick tier builds only its own test programs. The fixtures have no unit tests.
const QUICK_TARGETS: [&str; 7] = [
    "--lib",
    "--test=scenarios",
    "--test=offline",
    "--test=plans",
    "--exclude=quorate-test-base",
    "--exclude=quorate-test-support",
    "--exclude=quorate-test-console",
];
/// What the default tier adds. Only `--full` and `--soak` build the other test programs.
const DEFAULT_TARGETS: [&str; 8] = [
    "--test=client",
    "--test=cluster",
    "--test=console",
    "--test=contract",
    "--test=database",
    "--test=real",
    "--test=receivers",
    "--test=scripts",
];
/// The tests that keep a core busy. They run before all others, because they would cause elections in real
/// clusters.
const COMPUTING: &str = "kind(lib) | binary(=plans) | test(mutated::) \
    | test(/^(backups::under_load|password_guessing|refusals)::/)";
/// `.config/nextest.toml` says how many slots each test takes.
const SLOTS_PER_CORE: usize = 5;

/// One run of cargo-nextest.
#[derive(Clone, Copy)]
struct Pass<'a> {
    selection: Selection<'a>,
    packages: &'a [&'a str],
    database: Database,
    /// A filterset. The profile and the user's filter select among these tests.
    tests: &'a str,
    /// Whether soak tests run: a value of `--run-ignored`.
    run_ignored: &'a str,
    /// Replaces the test build of `quorate serve`.
    program: Option<&'a Path>,
}

/// Compiles the tests and the programs that they start.
///
/// # Errors
/// If the code does not compile, or a lint fails.
pub fn build(workspace: &Workspace, tier: Tier) -> anyhow::Result<()> {
    let build = |action: &[&str], tier, packages| {
        step::run_quietly(select_targets(
            workspace,
            tier,
            packages,
            toolchain::cargo().args(action),
        ))
    };
    if matches!(tier, Tier::Default | Tier::Full) {
        build(&["test", "--no-run"], tier, XTASK)?;
    }
    build(&["test", "--no-run"], tier, PRODUCT)?;
    if tier == Tier::Default {
        // Tests start the examples. `cargo test` builds them only if no target is named.
        build(&["build", "--examples"], Tier::Full, PRODUCT)?;
    }
    Ok(())
}

fn select_targets<'a>(
    workspace: &Workspace,
    tier: Tier,
    packages: &[&str],
    command: &'a mut Command,
) -> &'a mut Command {
    toolchain::lint_while_compiling(command.args(packages));
    // The quick tier does not build the site. When it appears later, the new variable makes cargo
    // embed it.
    let site = site::folder(workspace, BuildProfile::Test);
    if site.exists() {
        command.env("QUORATE_SITE", site);
    }
    if packages == PRODUCT && tier <= Tier::Default {
        command.args(QUICK_TARGETS);
    }
    if packages == PRODUCT && tier == Tier::Default {
        command.args(DEFAULT_TARGETS);
    }
    if tier == Tier::Soak {
        // The exhaustive check of plans renders millions of views.
        command.args(["--config", "profile.dev.package.quorate-model.opt-level=2"]);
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

/// Runs the selected tests of a filterset, and counts all that were built.
///
/// # Errors
/// If cargo-nextest fails.
pub fn run(
    workspace: &Workspace,
    selection: Selection,
    tests: &str,
    summary: &mut Summary,
) -> anyhow::Result<()> {
    let is_soak = selection.tier == Tier::Soak;
    let computing = Pass {
        tests: &format!("({tests}) & ({COMPUTING})"),
        // Property tests and mutations explore with the new seed too.
        run_ignored: if is_soak { "all" } else { "default" },
        ..Pass::new(selection)
    };
    let waiting = Pass {
        tests: &format!("({tests}) - ({COMPUTING})"),
        run_ignored: if is_soak { "only" } else { "default" },
        ..Pass::new(selection)
    };
    let mut ended = Ok(());
    for pass in [computing, waiting] {
        ended = pass.run(workspace, |result| summary.add(result)).and(ended);
    }
    if selection.tier == Tier::Full && selection.seed.is_none() {
        for regression in seeds::regressions(workspace)? {
            ended = run_regression(workspace, selection, tests, &regression, summary).and(ended);
        }
    }
    ended
}

/// Runs nothing if its test is not among `tests`.
fn run_regression(
    workspace: &Workspace,
    mut selection: Selection,
    tests: &str,
    regression: &seeds::Regression,
    summary: &mut Summary,
) -> anyhow::Result<()> {
    let seeds::Regression { seed, test } = regression;
    selection.seed = Some(*seed);
    let pass = Pass {
        tests: &format!("({tests}) & test(={test})"),
        run_ignored: "all",
        ..Pass::new(selection)
    };
    pass.run(workspace, |mut result| {
        if result.outcome != Outcome::NotSelected {
            result.name.push_str(&format!(" (seed {seed})"));
            summary.add(result);
        }
    })
}

/// # Errors
/// If a seed belongs to no test, for example after a test was renamed.
pub fn check_seeds(workspace: &Workspace, selection: Selection) -> anyhow::Result<()> {
    let mut list = Pass::new(selection).nextest(workspace, "list");
    let list: Value = serde_json::from_str(&step::read(list.arg("--message-format=json"))?)?;
    let programs = list["rust-suites"]
        .as_object()
        .context("no list of tests")?;
    for seeds::Regression { test, .. } in seeds::regressions(workspace)? {
        let exists = programs
            .values()
            .any(|program| program["testcases"].get(&test).is_some());
        ensure!(exists, "{}: there is no test {test}", seeds::FILE);
    }
    Ok(())
}

/// # Errors
/// If cargo-nextest fails.
pub fn run_xtask(
    workspace: &Workspace,
    selection: Selection,
    summary: &mut Summary,
) -> anyhow::Result<()> {
    let pass = Pass {
        packages: XTASK,
        ..Pass::new(selection)
    };
    pass.run(workspace, |result| summary.add(result))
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
    let pass = Pass {
        database: Database::Postgres,
        ..Pass::new(selection)
    };
    pass.run(workspace, |result| summary.add(result))
}

/// # Errors
/// If cargo-nextest fails, or finds no load test although there is no filter.
pub fn selects_load_test(workspace: &Workspace, selection: Selection) -> anyhow::Result<bool> {
    let list = step::read(&mut Pass::load_tests(selection).nextest(workspace, "list"))?;
    let is_selected = !list.trim().is_empty();
    anyhow::ensure!(
        is_selected || selection.filter.is_some(),
        "no test matches {LOAD_TESTS}"
    );
    Ok(is_selected)
}

/// # Errors
/// If cargo-nextest fails.
pub fn run_load_tests(
    workspace: &Workspace,
    selection: Selection,
    program: &Path,
    summary: &mut Summary,
) -> anyhow::Result<()> {
    let pass = Pass {
        program: Some(program),
        ..Pass::load_tests(selection)
    };
    pass.run(workspace, |result| summary.add(result))
}

/// # Errors
/// If cargo-nextest fails, or finds no such test.
pub fn run_emulated_tests(
    workspace: &Workspace,
    selection: Selection,
    program: &Path,
    summary: &mut Summary,
) -> anyhow::Result<()> {
    let pass = Pass {
        tests: EMULATED_TESTS,
        program: Some(program),
        ..Pass::new(selection)
    };
    let list = step::read(&mut pass.nextest(workspace, "list"))?;
    ensure!(!list.trim().is_empty(), "no test matches {EMULATED_TESTS}");
    pass.run(workspace, |result| summary.add(result))
}

impl<'a> Pass<'a> {
    const fn new(selection: Selection<'a>) -> Self {
        Self {
            selection,
            packages: PRODUCT,
            database: Database::Sqlite,
            tests: "all()",
            run_ignored: "default",
            program: None,
        }
    }

    fn load_tests(selection: Selection<'a>) -> Self {
        let is_soak = selection.tier == Tier::Soak;
        Self {
            tests: LOAD_TESTS,
            run_ignored: if is_soak { "all" } else { "default" },
            ..Self::new(selection)
        }
    }

    fn nextest(self, workspace: &Workspace, action: &str) -> Command {
        let Selection { tier, filter, seed } = self.selection;
        let mut command = toolchain::builder(workspace.tools().join("cargo-nextest"));
        command.args(["nextest", action, "--profile", profile(tier, self.database)]);
        self.database.select(&mut command);
        seeds::select(&mut command, seed);
        if let Some(program) = self.program {
            command.env("QUORATE_TEST_PROGRAM", program);
        }
        select_targets(workspace, tier, self.packages, &mut command)
            .args(["--cargo-quiet", "--filterset", self.tests])
            .args(["--run-ignored", self.run_ignored])
            .args(filter);
        command
    }

    fn run(self, workspace: &Workspace, count: impl FnMut(TestResult)) -> anyhow::Result<()> {
        let list = step::read(self.nextest(workspace, "list").arg("--message-format=json"))?;
        let unmet = tiers::unmet();
        // cargo-nextest ignores `CARGO_TARGET_DIR` for its reports.
        let profile = profile(self.selection.tier, self.database);
        let report = workspace.path(&format!("target/nextest/{profile}/junit.xml"));
        let _ = fs::remove_file(&report);
        let slots = SLOTS_PER_CORE * thread::available_parallelism().map_or(1, usize::from);
        let mut command = self.nextest(workspace, "run");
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
        results
            .into_iter()
            .filter_map(|result| self.database.count(result))
            .for_each(count);
        ended
    }
}

/// One result for each listed test. A selected test that is not in the report has failed.
fn results(list: &Value, report: &str, unmet: &[Need]) -> anyhow::Result<Vec<TestResult>> {
    let report = roxmltree::Document::parse(report)?;
    let cases = report
        .descendants()
        .filter(|node| node.has_tag_name("testcase"));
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
                .find(|(module, _)| name.contains(&format!("{module}::")));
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
