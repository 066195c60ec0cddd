//! `cargo xtask test`: runs the checks and tests of one tier, and counts them. Nothing is retried.

mod go;
pub mod journeys;
pub mod needs;
mod rust;
pub mod summary;
mod truth_table;

use std::{process::ExitCode, thread};

use anyhow::{anyhow, bail};

use crate::{
    bundle::BuildProfile, check, compile, golang, package, site, tools, vocabulary,
    workspace::Workspace,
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
    summary.stage("download tools", |_| tools::download(workspace, tier))?;
    let is_whole = filter.is_none() && matches!(tier, Tier::Default | Tier::Full);
    if is_whole {
        summary.stage("format and vocabulary", |summary| {
            summary.check("format", check::format(workspace));
            summary.check("format of Go", golang::check_format(workspace));
            summary.check("vocabulary", vocabulary::check(workspace));
            Ok(())
        });
    }
    if tier > Tier::Quick {
        summary.stage("build site and Go programs", |_| {
            build_site_and_tools(workspace, tier)
        })?;
    }
    summary.stage("build and lint Rust tests", |_| {
        rust::build(workspace, tier)
    })?;
    truth_table::clear(workspace);
    summary.stage("Rust tests", |summary| {
        rust::run(workspace, selection, summary)
    });
    match tier {
        Tier::Quick => return Some(()),
        Tier::Soak => return summary.stage("truth table", |_| truth_table::print(workspace)),
        Tier::Default | Tier::Full => {}
    }
    summary.stage("Go tests", |summary| go::run(workspace, selection, summary));
    let journeys = summary.stage("list journeys", |summary| {
        journeys::list(workspace, selection, summary)
    })?;
    if journeys == 0 && !is_whole {
        return Some(());
    }
    let program = match tier {
        Tier::Full => summary.stage("release build", |_| compile::release(workspace))?,
        _ => workspace.target().join("debug/quorate"),
    };
    if tier == Tier::Full && is_whole {
        summary.stage("size and packages", |summary| {
            check_release(workspace, summary)
        });
    }
    summary.stage("journeys", |summary| {
        journeys::run(workspace, selection, &program, summary)
    })
}

/// Both at once, because each of them leaves a core idle now and then.
fn build_site_and_tools(workspace: &Workspace, tier: Tier) -> anyhow::Result<()> {
    thread::scope(|threads| {
        let tools = threads.spawn(|| tools::build(workspace, tier));
        site::build(workspace, BuildProfile::Test)?;
        tools.join().map_err(|_| anyhow!("the build panicked"))?
    })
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
    use super::{Selection, Tier};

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
