//! `cargo xtask test`: runs the checks and tests of one tier, and counts them. Nothing is retried.

mod go;
pub mod journeys;
pub mod needs;
mod rust;
pub mod summary;
mod truth_table;

use std::{
    process::{Command, ExitCode},
    thread,
};

use anyhow::{anyhow, bail};

use crate::{
    bundle::BuildProfile, check, compile, golang, package, site, tools, workspace::Workspace,
};
use summary::{Outcome, Summary, TestResult};

/// Which tests run. Each tier needs the tools of those before it. `.config/nextest.toml` assigns the
/// Rust tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tier {
    Quick,
    Default,
    Full,
    Soak,
}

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
}

impl<'a> Selection<'a> {
    fn parse(arguments: &[&'a str]) -> anyhow::Result<Self> {
        let (mut tier, mut filter) = (None, None);
        for argument in arguments {
            let is_repeated = match *argument {
                "--quick" => tier.replace(Tier::Quick).is_some(),
                "--full" => tier.replace(Tier::Full).is_some(),
                "--soak" => tier.replace(Tier::Soak).is_some(),
                text => filter.replace(text).is_some() || text.starts_with('-'),
            };
            if is_repeated {
                bail!("usage: cargo xtask test [--quick | --full | --soak] [FILTER]");
            }
        }
        let tier = tier.unwrap_or(Tier::Default);
        Ok(Self { tier, filter })
    }
}

/// # Errors
/// If the arguments are wrong. All other failures are counted.
pub fn run(workspace: &Workspace, arguments: &[&str]) -> anyhow::Result<ExitCode> {
    let selection = Selection::parse(arguments)?;
    let mut summary = Summary::default();
    // The summary has the reason if a stage stops the run.
    let _ = run_stages(workspace, selection, &mut summary);
    Ok(summary.finish())
}

/// Stops when a stage fails that later ones need.
fn run_stages(workspace: &Workspace, selection: Selection, summary: &mut Summary) -> Option<()> {
    let Selection { tier, filter } = selection;
    summary.stage("check the machine", |_| tools::check_machine(tier))?;
    let is_whole = filter.is_none() && matches!(tier, Tier::Default | Tier::Full);
    if is_whole {
        summary.stage("format", |summary| {
            summary.check("format", check::format(workspace));
            Ok(())
        });
    }
    summary.stage("tools, build and lints", |_| build(workspace, tier))?;
    if is_whole {
        summary.check("format of Go", golang::check_format(workspace));
    }
    truth_table::clear(workspace);
    summary.stage("Rust tests", |summary| {
        rust::run(workspace, selection, summary)
    });
    match tier {
        Tier::Quick => return Some(()),
        Tier::Soak => return summary.stage("truth table", |_| truth_table::print(workspace)),
        Tier::Default | Tier::Full => {}
    }
    summary.stage("Rust tests on PostgreSQL", |summary| {
        rust::run_on_postgresql(workspace, selection, summary)
    });
    let journeys = summary.stage("list journeys", |summary| {
        journeys::list(workspace, selection, summary)
    })?;
    if tier == Tier::Default && (journeys > 0 || is_whole) {
        return summary.stage("Go tests and journeys", |summary| {
            run_go_and_journeys(workspace, selection, summary)
        });
    }
    summary.stage("Go tests", |summary| go::run(workspace, selection, summary));
    if journeys == 0 && !is_whole {
        return Some(());
    }
    let program = summary.stage("release build", |_| compile::release(workspace))?;
    if is_whole {
        summary.stage("size and packages", |summary| {
            check_release(workspace, summary)
        });
    }
    summary.stage("journeys", |summary| {
        journeys::run(workspace, selection, Database::Sqlite, &program, summary)
    });
    summary.stage("journeys on PostgreSQL", |summary| {
        journeys::run(workspace, selection, Database::Postgres, &program, summary)
    })
}

/// The tools are downloaded and built meanwhile, because cargo leaves a core idle now and then.
fn build(workspace: &Workspace, tier: Tier) -> anyhow::Result<()> {
    thread::scope(|threads| {
        let tools = threads.spawn(|| tools::install(workspace, tier));
        if tier > Tier::Quick {
            site::build(workspace, BuildProfile::Test)?;
        }
        rust::build(workspace, tier)?;
        tools.join().map_err(|_| anyhow!("the build panicked"))?
    })
}

/// Both at once, because both mostly wait for clusters.
fn run_go_and_journeys(
    workspace: &Workspace,
    selection: Selection,
    summary: &mut Summary,
) -> anyhow::Result<()> {
    let program = workspace.target().join("debug/quorate");
    let mut of_go = Summary::default();
    let ended = thread::scope(|threads| {
        let go = threads.spawn(|| go::run(workspace, selection, &mut of_go));
        let ended = journeys::run(workspace, selection, Database::Sqlite, &program, summary);
        let go = go.join().map_err(|_| anyhow!("the tests panicked"))?;
        go.and(ended)
    });
    summary.add_all(of_go);
    ended
}

fn check_release(workspace: &Workspace, summary: &mut Summary) -> anyhow::Result<()> {
    const INSTALLATION: &str = "installation of the packages";
    summary.check("size of the browser's download", check::size(workspace));
    let packages = package::build(workspace)?;
    let contents = package::check_contents(workspace, &packages);
    summary.check("contents of the packages", contents);
    if needs::has_rights_of_root() {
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
    use super::{Database, Outcome, Selection, TestResult, Tier};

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
            let selection = Selection::parse(words).ok();
            selection.map(|selection| (selection.tier, selection.filter))
        };
        assert_eq!(parse(&[]), Some((Tier::Default, None)));
        assert_eq!(parse(&["lag", "--quick"]), Some((Tier::Quick, Some("lag"))));
        assert_eq!(parse(&["--full", "--soak"]), None);
        assert_eq!(parse(&["lag", "quorum"]), None);
        assert_eq!(parse(&["--all"]), None);
    }
}
