//! `cargo xtask test`: runs the checks and tests of one tier, and counts them. Nothing is retried.

mod go;
pub mod journeys;
mod parts;
mod rust;
mod seeds;
mod status;
pub mod summary;
mod truth_table;

use std::{
    env,
    process::{Command, ExitCode},
    thread,
};

use anyhow::{anyhow, ensure};
use parts::{LOAD_TESTS, PARTS, Part, Suite};
use status::{Checkout, PartResult};
use summary::{Outcome, Summary, TestResult};

use crate::{
    bundle::BuildProfile, check, compile, golang, package, site, step, tiers, tiers::Tier, tools,
    workspace::Workspace,
};

const ALL_RUST_TESTS: Suite = Suite::Rust("all()");
const RELEASE_BUILD: &str = "release build";

/// Where the fixtures keep Quorate's state. Some tests run a second time, on PostgreSQL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Database {
    Sqlite,
    Postgres,
}

impl Database {
    fn select(self, tests: &mut Command) {
        let name = match self {
            Self::Sqlite => "sqlite",
            Self::Postgres => "postgresql",
        };
        tests.env("QUORATE_TEST_DATABASE", name);
    }

    /// What a test of this pass adds to the summary. The first pass has counted those that are skipped.
    fn count(self, mut result: TestResult) -> Option<TestResult> {
        if self == Self::Postgres {
            if result.outcome == Outcome::NotSelected {
                return None;
            }
            result.name.push_str(" (on PostgreSQL)");
        }
        Some(result)
    }
}

/// What to run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Selection<'a> {
    tier: Tier,
    /// A part of the names of tests. With a filter, checks of the whole repository do not run.
    filter: Option<&'a str>,
    /// Replaces the fixed seeds.
    seed: Option<u64>,
}

fn usage() -> String {
    let names: Vec<&str> = PARTS.iter().map(|part| part.name).collect();
    format!(
        "usage: cargo xtask test [--quick | --full | --soak] [FILTER], or --full PART…, or --status\n\
         The parts are: {}",
        names.join(" ")
    )
}

/// Also returns the parts that the arguments name.
fn parse<'a>(arguments: &[&'a str]) -> anyhow::Result<(Selection<'a>, Vec<&'static Part>)> {
    let (mut tier, mut filter, mut parts) = (None, None, Vec::new());
    for argument in arguments {
        if arguments.contains(&"--full")
            && let Some(part) = PARTS.iter().find(|part| part.name == *argument)
        {
            parts.push(part);
            continue;
        }
        let is_invalid = match *argument {
            "--quick" => tier.replace(Tier::Quick).is_some(),
            "--full" => tier.replace(Tier::Full).is_some(),
            "--soak" => tier.replace(Tier::Soak).is_some(),
            text => filter.replace(text).is_some() || text.starts_with('-'),
        };
        ensure!(!is_invalid, "{}", usage());
    }
    // Otherwise a misspelt part would reduce the others to a few tests, and the run would pass.
    if let Some(text) = filter {
        ensure!(parts.is_empty(), "`{text}` is not a part.\n{}", usage());
    }
    let tier = tier.unwrap_or(Tier::Default);
    let seed = seeds::chosen()?.or_else(|| (tier == Tier::Soak).then(seeds::random));
    Ok((Selection { tier, filter, seed }, parts))
}

/// # Errors
/// If the arguments are wrong, or a result cannot be saved. All other failures are counted.
pub fn run(workspace: &Workspace, arguments: &[&str]) -> anyhow::Result<ExitCode> {
    if arguments == ["--status"] {
        return status::print(workspace);
    }
    if arguments == ["--help"] {
        eprintln!("{}", usage());
        return Ok(ExitCode::SUCCESS);
    }
    let (selection, mut parts) = parse(arguments)?;
    if let Some(filter) = selection.filter {
        step::log(&format!(
            "`{filter}` is a filter: only tests with this text in their name run, and no whole part"
        ));
    }
    let checkout = Checkout::read(workspace);
    let mut summary = Summary::default();
    let is_built = summary
        .stage("tools, build and lints", |_| {
            tools::check_machine(selection.tier)?;
            build(workspace, selection.tier)
        })
        .is_some();
    if !is_built {
        return Ok(summary.finish());
    }
    match selection.tier {
        Tier::Quick => run_suite(workspace, selection, ALL_RUST_TESTS, &mut summary),
        Tier::Default => run_default(workspace, selection, &mut summary),
        Tier::Soak => run_soak(workspace, selection, &mut summary),
        Tier::Full => {
            if parts.is_empty() {
                parts.extend(PARTS);
            }
            for part in parts {
                summary.add_all(run_part(workspace, selection, part, &checkout)?);
            }
        }
    }
    Ok(summary.finish())
}

fn run_default(workspace: &Workspace, selection: Selection, summary: &mut Summary) {
    for suite in [
        Suite::Format,
        Suite::Xtask,
        ALL_RUST_TESTS,
        Suite::RustOnPostgresql,
        Suite::Go,
    ] {
        run_suite(workspace, selection, suite, summary);
    }
    if selection.filter.is_none() {
        summary.check("types of the journeys", journeys::check_types(workspace));
    }
    // Alone: on two slow cores, clusters beside other tests lose their leaders.
    summary.stage("journeys", |summary| {
        let program = workspace.target().join("debug/quorate");
        journeys::list(workspace, selection, Database::Sqlite, summary)?;
        journeys::run(workspace, selection, Database::Sqlite, &program, summary)
    });
}

fn run_soak(workspace: &Workspace, selection: Selection, summary: &mut Summary) {
    truth_table::clear(workspace);
    summary.stage("Rust tests", |summary| {
        rust::run(
            workspace,
            selection,
            &format!("not ({LOAD_TESTS})"),
            summary,
        )
    });
    for suite in [Suite::Load, Suite::Go] {
        run_suite(workspace, selection, suite, summary);
    }
    summary.stage("truth table", |_| truth_table::print(workspace));
    if let Some(seed) = selection.seed {
        step::log(&format!(
            "To repeat this run, set {}={seed}. Add this seed to {} for each test that has failed.",
            seeds::VARIABLE,
            seeds::FILE
        ));
    }
}

/// Saves the result, unless a filter, a seed or a chosen fault makes it that of other tests.
/// `built`: the checkout before the build.
fn run_part(
    workspace: &Workspace,
    selection: Selection,
    part: &Part,
    built: &Checkout,
) -> anyhow::Result<Summary> {
    step::log(&format!("==== part {}", part.name));
    let is_recorded = selection.filter.is_none()
        && selection.seed.is_none()
        && env::var_os("QUORATE_TRUTH_FAULT").is_none();
    if is_recorded {
        PartResult::delete(workspace, part)?;
    }
    let mut summary = Summary::default();
    for suite in part.suites {
        run_suite(workspace, selection, *suite, &mut summary);
    }
    if is_recorded {
        let mut checkout = built.clone();
        checkout.has_changes |= Checkout::read(workspace) != *built;
        let result = PartResult {
            checkout,
            passed: summary.count(Outcome::Passed),
            failed: summary.failures().map(str::to_owned).collect(),
            skipped: summary
                .unmet_needs()
                .map(|(name, need)| format!("{name} (needs {need})"))
                .collect(),
            seconds: summary.seconds_without(RELEASE_BUILD),
        };
        result.save(workspace, part)?;
    }
    summary.prefix_stages(part.name);
    Ok(summary)
}

fn run_suite(workspace: &Workspace, selection: Selection, suite: Suite, summary: &mut Summary) {
    match suite {
        Suite::Format | Suite::Seeds | Suite::Packages | Suite::Release
            if selection.filter.is_some() => {}
        Suite::Format => {
            summary.check("format", check::format(workspace));
            summary.check("format of Go", golang::check_format(workspace));
            summary.check("licenses and sources", check::dependencies(workspace));
        }
        Suite::Seeds => summary.check("seeds", rust::check_seeds(workspace, selection)),
        Suite::Xtask => {
            summary.stage("tests of xtask", |summary| {
                rust::run_xtask(workspace, selection, summary)
            });
        }
        Suite::Rust(tests) => {
            summary.stage("Rust tests", |summary| {
                rust::run(workspace, selection, tests, summary)
            });
        }
        Suite::OtherRust => {
            summary.stage("Rust tests", |summary| {
                rust::run(workspace, selection, &parts::other_rust_tests(), summary)
            });
        }
        Suite::Load => run_load_tests(workspace, selection, summary),
        Suite::RustOnPostgresql => {
            summary.stage("Rust tests on PostgreSQL", |summary| {
                rust::run_on_postgresql(workspace, selection, summary)
            });
        }
        Suite::Go => {
            summary.stage("Go tests", |summary| go::run(workspace, selection, summary));
        }
        Suite::Journeys => run_released_journeys(workspace, selection, Database::Sqlite, summary),
        Suite::JourneysOnPostgresql => {
            run_released_journeys(workspace, selection, Database::Postgres, summary)
        }
        Suite::Packages => {
            if summary
                .stage(RELEASE_BUILD, |_| compile::release(workspace))
                .is_some()
            {
                summary.stage("size and packages", |summary| {
                    check_packages(workspace, summary)
                });
            }
        }
        Suite::Release => run_release_tests(workspace, selection, summary),
    }
}

fn run_release_tests(workspace: &Workspace, selection: Selection, summary: &mut Summary) {
    const CONTENTS: &str = "contents of the release";
    if let Some(release) = summary.stage(RELEASE_BUILD, |_| package::release::build(workspace))
        && let Some(program) =
            summary.stage(CONTENTS, |_| package::release::check(workspace, &release))
    {
        summary.add(TestResult::new(CONTENTS, Outcome::Passed));
        summary.stage("tests under emulation", |summary| {
            rust::run_emulated_tests(workspace, selection, &program, summary)
        });
    }
}

/// Builds the release only if a load test is selected.
fn run_load_tests(workspace: &Workspace, selection: Selection, summary: &mut Summary) {
    let is_selected = summary.stage("list load tests", |_| {
        rust::selects_load_test(workspace, selection)
    });
    if is_selected == Some(true)
        && let Some(program) = summary.stage(RELEASE_BUILD, |_| compile::release(workspace))
    {
        summary.stage("load tests", |summary| {
            rust::run_load_tests(workspace, selection, &program, summary)
        });
    }
}

/// Builds the release only if a journey is selected.
fn run_released_journeys(
    workspace: &Workspace,
    selection: Selection,
    database: Database,
    summary: &mut Summary,
) {
    let selected = summary.stage("list journeys", |summary| {
        journeys::list(workspace, selection, database, summary)
    });
    if selected.is_some_and(|count| count > 0)
        && let Some(program) = summary.stage(RELEASE_BUILD, |_| compile::release(workspace))
    {
        summary.stage("journeys", |summary| {
            journeys::run(workspace, selection, database, &program, summary)
        });
    }
}

/// The tools are downloaded and built meanwhile, because cargo leaves a core idle now and then.
///
/// # Errors
/// If a download or the build fails.
pub fn build(workspace: &Workspace, tier: Tier) -> anyhow::Result<()> {
    thread::scope(|threads| {
        let tools = threads.spawn(|| tools::install(workspace, tier));
        if tier > Tier::Quick {
            site::build(workspace, BuildProfile::Test)?;
        }
        rust::build(workspace, tier)?;
        tools.join().map_err(|_| anyhow!("the build panicked"))?
    })
}

fn check_packages(workspace: &Workspace, summary: &mut Summary) -> anyhow::Result<()> {
    const INSTALLATION: &str = "installation of the packages";
    summary.check("size of the browser's download", check::size(workspace));
    summary.check(
        "client for macOS",
        package::client::check_for_macos(workspace),
    );
    let packages = package::build(workspace)?;
    let contents = package::check_contents(workspace, &packages);
    summary.check("contents of the packages", contents.map(drop));
    if tiers::has_rights_of_root() {
        summary.check(
            INSTALLATION,
            package::test_installation(workspace, &packages),
        );
    } else {
        summary.add(TestResult::new(INSTALLATION, Outcome::Lacks("root")));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::{Database, Outcome, TestResult, parse};
    use crate::tiers::Tier;

    #[test]
    fn second_pass_counts_only_its_own_tests() {
        let name = |database: Database, outcome| {
            let counted = database.count(TestResult::new("signs", outcome));
            counted.map(|result| result.name)
        };
        let skipped = Outcome::NotSelected;
        assert_eq!(name(Database::Sqlite, skipped).as_deref(), Some("signs"));
        assert_eq!(name(Database::Postgres, skipped), None);
        assert_eq!(
            name(Database::Postgres, Outcome::Failed).as_deref(),
            Some("signs (on PostgreSQL)")
        );
    }

    #[test]
    fn takes_one_tier_and_one_filter() {
        let parse = |words: &[&'static str]| {
            let selection = parse(words).ok();
            selection.map(|(selection, _)| (selection.tier, selection.filter))
        };
        assert_eq!(parse(&[]), Some((Tier::Default, None)));
        assert_eq!(parse(&["lag", "--quick"]), Some((Tier::Quick, Some("lag"))));
        assert_eq!(parse(&["--full", "--soak"]), None);
        assert_eq!(parse(&["lag", "quorum"]), None);
        assert_eq!(parse(&["--all"]), None);
    }

    #[test]
    fn only_the_full_tier_has_parts() -> anyhow::Result<()> {
        assert!(parse(&["--full", "core", "driver"]).is_err());
        let (selection, parts) = parse(&["--full", "plans", "truth"])?;
        let names: Vec<&str> = parts.iter().map(|part| part.name).collect();
        assert_eq!((selection.filter, names), (None, vec!["plans", "truth"]));
        let (selection, parts) = parse(&["--soak", "truth"])?;
        assert_eq!((selection.filter, parts.len()), (Some("truth"), 0));
        assert!(selection.seed.is_some());
        Ok(())
    }
}
