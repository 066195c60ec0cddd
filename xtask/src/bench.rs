//! `cargo xtask bench`: measures the release build and what people use without it, and prints the
//! results as a Markdown table. Only `lists` has a limit; tests enforce the others.

mod first_build;
mod results;

use std::{
    io::Write as _,
    path::PathBuf,
    process::{Command, ExitCode},
};

use anyhow::{bail, ensure};
use results::Results;

use crate::{
    compile, golang, step, system, test, test::journeys, tiers::Tier, toolchain, tools,
    workspace::Workspace,
};

/// The measurements in `end2end/bench`, each in a file of this name.
const IN_BROWSER: [(&str, &str); 12] = [
    ("page", "a cluster's page on a fast and a slow link"),
    ("leader", "time until a new leader is visible"),
    ("watching", "audit lines and processor time for OpenBao"),
    (FLEET, "500 clusters: processor, stream, browser, memory"),
    ("streams", "20 clusters with 250 open pages"),
    ("tabs", "live tabs of one browser over plain HTTP"),
    ("rest", "three clusters without a page, REST reads"),
    ("size", "size of the program"),
    (
        DEMO,
        "processor time of the demo's idle nodes, development build",
    ),
    (ENDURANCE, "memory over an hour"),
    (SNAPSHOT, "a snapshot of 2 GB: time and memory"),
    (
        POLLING,
        "up to 5,000 clusters in one core, and an outage of a fifth",
    ),
];
const DEMO: &str = "demo";
const ENDURANCE: &str = "endurance";
const FLEET: &str = "fleet";
const POLLING: &str = "polling";
const SNAPSHOT: &str = "snapshot";
/// Measurements outside of the browser.
const OTHERS: [(&str, &str); 7] = [
    ("build", "the first `cargo xtask demo` in a new checkout"),
    ("audit", "speed of the audit log"),
    ("audit-rate", "entries a second on SQLite and PostgreSQL"),
    ("lists", "processor time of lists with a year of snapshots"),
    ("agents", "what the agents cost their hosts"),
    ("restart", "time that Quorate adds to a rolling restart"),
    ("change", "time of a transfer and of a grant, with the lock"),
];

struct Options<'a> {
    names: Vec<&'static str>,
    /// A finished program to measure, instead of a new build.
    program: Option<PathBuf>,
    /// Settings for the measurements in the browser.
    variables: Vec<(&'static str, &'a str)>,
}

fn options<'a>(words: &[&'a str]) -> anyhow::Result<Options<'a>> {
    let mut options = Options {
        names: Vec::new(),
        program: None,
        variables: Vec::new(),
    };
    let is_number = |word: &str| word.parse::<u32>().is_ok();
    let mut words = words.iter().copied();
    while let Some(word) = words.next() {
        if let Some((name, _)) = all().find(|(name, _)| *name == word) {
            options.names.push(name);
            continue;
        }
        match (word, words.next()) {
            ("--program", Some(path)) => options.program = Some(std::path::absolute(path)?),
            ("--seconds", Some(number)) if is_number(number) => {
                options
                    .variables
                    .push(("QUORATE_TEST_BENCH_SECONDS", number));
            }
            ("--runs", Some(number)) if is_number(number) => {
                options.variables.push(("QUORATE_TEST_BENCH_RUNS", number));
            }
            ("--clusters", Some(numbers)) if numbers.split(',').all(is_number) => {
                options
                    .variables
                    .push(("QUORATE_TEST_BENCH_CLUSTERS", numbers));
            }
            _ => bail!("{}", usage()),
        }
    }
    if options.names.is_empty() {
        let names = IN_BROWSER.iter().map(|(name, _)| *name);
        let is_short = |name: &&str| ![DEMO, ENDURANCE, POLLING, SNAPSHOT].contains(name);
        options.names = names.filter(is_short).collect();
    }
    Ok(options)
}

fn all() -> impl Iterator<Item = (&'static str, &'static str)> {
    IN_BROWSER.into_iter().chain(OTHERS)
}

fn usage() -> String {
    let names: String = all()
        .map(|(name, what)| format!("  {name:<10} {what}\n"))
        .collect();
    format!(
        "usage: cargo xtask bench [NAME…] [--seconds N] [--runs N] [--clusters N,…] [--program PATH]\n{names}\
         Without a name: all but the last eleven. --seconds sets the length of each observation, \
         --runs the number of elections, --clusters the sizes of the fleets in polling, \
         --program measures a finished program."
    )
}

/// # Errors
/// If the arguments are wrong, something is missing, or a measurement fails. The results of the
/// others are still printed.
pub fn run(workspace: &Workspace, words: &[&str]) -> anyhow::Result<ExitCode> {
    if words == ["--help"] {
        eprintln!("{}", usage());
        return Ok(ExitCode::SUCCESS);
    }
    let options = options(words)?;
    let results = Results::create(workspace)?;
    let measured = measure(workspace, &options, &results);
    std::io::stdout().write_all(results.table()?.as_bytes())?;
    measured.map(|()| ExitCode::SUCCESS)
}

fn measure(workspace: &Workspace, options: &Options, results: &Results) -> anyhow::Result<()> {
    if options.names.contains(&"build") {
        first_build::measure(workspace, results)?;
    }
    if options.names.contains(&"audit") {
        cargo_bench(workspace, "quorate-control", "audit")?;
    }
    if options.names.contains(&"audit-rate") {
        system::require(&[system::POSTGRESQL])?;
        cargo_bench(workspace, "quorate-audit-log", "audit_rate")?;
    }
    if options.names.contains(&"lists") {
        cargo_bench(workspace, "quorate-control", "lists")?;
    }
    if options.names.contains(&"agents") {
        agents(workspace)?;
    }
    if options.names.contains(&"restart") {
        // It needs the fixtures of the tests of plans, and prints its own results.
        let ended = test::run(workspace, &["--soak", "plans::benchmark"])?;
        ensure!(ended == ExitCode::SUCCESS, "the rolling restart has failed");
    }
    if options.names.contains(&"change") {
        let ended = test::run(workspace, &["--soak", "attacks::lock_cost"])?;
        ensure!(ended == ExitCode::SUCCESS, "a change has failed");
    }
    let in_browser = IN_BROWSER.into_iter().map(|(name, _)| name);
    let (unoptimized, optimized): (Vec<&str>, Vec<&str>) = in_browser
        .filter(|name| options.names.contains(name))
        .partition(|name| *name == DEMO);
    // The demo is measured as `cargo xtask demo` builds it.
    in_playwright(workspace, options, results, &unoptimized, compile::debug)?;
    in_playwright(workspace, options, results, &optimized, compile::release)
}

fn in_playwright(
    workspace: &Workspace,
    options: &Options,
    results: &Results,
    names: &[&str],
    build: fn(&Workspace) -> anyhow::Result<PathBuf>,
) -> anyhow::Result<()> {
    if names.is_empty() {
        return Ok(());
    }
    tools::ensure(workspace, Tier::Default)?;
    if names != [POLLING] {
        compile::fixture(workspace)?;
    }
    let program = match &options.program {
        Some(program) => program.clone(),
        None => build(workspace)?,
    };
    if names.contains(&SNAPSHOT) {
        // The standard tools that Quorate's snapshots are compared with.
        system::require(&[("age", "age"), ("rclone", "rclone")])?;
    }
    let mut outcome = Ok(());
    for name in names {
        let mut playwright = journeys::playwright(workspace, &program);
        playwright
            .env(results::FILE, &results.path)
            .envs(options.variables.iter().copied())
            .args(["--config", "bench.config.ts"])
            .arg(format!("bench/{name}.bench.ts"));
        if [FLEET, POLLING].contains(name) {
            system::require(&[("ip", "iproute2")])?;
            playwright = in_own_network(&playwright);
        }
        outcome = outcome.and(step::run(&format!("measuring {name}"), &mut playwright));
    }
    outcome
}

/// The same command in a new network namespace, in which it may add addresses without being root.
fn in_own_network(command: &Command) -> Command {
    let mut unshare = Command::new("unshare");
    unshare
        .args(["--user", "--map-root-user", "--net", "sh", "-c"])
        .arg(r#"PATH=$PATH:/usr/sbin && ip link set lo up && exec "$0" "$@""#)
        .arg(command.get_program())
        .args(command.get_args());
    for (name, value) in command.get_envs() {
        unshare.env(name, value.unwrap_or_default());
    }
    if let Some(folder) = command.get_current_dir() {
        unshare.current_dir(folder);
    }
    unshare
}

/// Prints its own results.
fn cargo_bench(workspace: &Workspace, package: &str, name: &str) -> anyhow::Result<()> {
    step::run(
        &format!("measuring {name}"),
        toolchain::cargo().current_dir(workspace.root()).args([
            "bench",
            "--package",
            package,
            "--bench",
            name,
        ]),
    )
}

/// Measures bulk state and deltas of ten thousand simulated groups, then real programs with and
/// without the agent, in turns. Takes about ten minutes and prints its own results; run nothing else
/// meanwhile.
fn agents(workspace: &Workspace) -> anyhow::Result<()> {
    golang::ensure(workspace)?;
    step::run(
        "building the nodes on openraft",
        toolchain::cargo().current_dir(workspace.root()).args([
            "build",
            "--release",
            "--package",
            "quorate-demo",
            "--example",
            "cluster",
        ]),
    )?;
    let nodes = workspace.target().join("release/examples/cluster");
    let all = [
        ("agents/go", "./protocol", "BulkState|Delta"),
        ("agents/dragonboat", ".", "."),
        ("agents/hashicorp-raft", ".", "AgentCost"),
        ("agents/dragonboat", "./integration", "AgentCost"),
        ("agents/go", "./cost", "AgentCost"),
    ];
    for (module, package, measured) in all {
        let mut command = golang::go(workspace, module);
        let times = if measured == "AgentCost" { "1x" } else { "1s" };
        command
            .env("QUORATE_TEST_OPENRAFT_NODES", &nodes)
            .args(["test", package, "-run", "^$", "-timeout", "20m"])
            .args(["-bench", measured, "-benchtime", times]);
        step::run(&format!("measuring {module}"), &mut command)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::{collections::BTreeSet, fs, path::Path};

    use super::*;

    fn repository() -> &'static Path {
        Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap()
    }

    #[test]
    fn measures_all_short_ones_unless_some_are_named() {
        let names = |words: &[&str]| options(words).map(|options| options.names).ok();
        assert_eq!(names(&[]).map(|names| names.len()), Some(8));
        let chosen = names(&["endurance", "--seconds", "600", "build"]);
        assert_eq!(chosen, Some(vec!["endurance", "build"]));
        assert_eq!(names(&["--seconds", "long"]), None);
        assert_eq!(names(&["everything"]), None);
    }

    #[test]
    fn every_measurement_has_a_file() {
        let folder = fs::read_dir(repository().join("end2end/bench")).unwrap();
        let files = folder.map(|file| file.unwrap().file_name().into_string().unwrap());
        let files = files.filter_map(|name| name.strip_suffix(".bench.ts").map(str::to_owned));
        let expected = IN_BROWSER.map(|(name, _)| name.to_owned());
        assert_eq!(files.collect::<BTreeSet<_>>(), BTreeSet::from(expected));
    }

    #[test]
    fn docs_have_the_command_of_every_measurement() {
        let docs =
            fs::read_to_string(repository().join("docs/explanations/benchmarks.md")).unwrap();
        for (name, _) in all() {
            assert!(
                docs.contains(&format!("`cargo xtask bench {name}`")),
                "{name}"
            );
        }
    }
}
