//! The tests of every crate that runs on the server. One build compiles and lints them: a separate
//! lint would make cargo check all dependencies a second time.

use std::{
    io::{BufRead as _, BufReader},
    path::Path,
    process::{Command, Stdio},
    thread,
};

use anyhow::{Context as _, anyhow, bail};

use crate::{
    flaky::CargoRun, golang, step, test::TestScope, test_summary::TestSummary, test_threads,
    toolchain, workspace::Workspace,
};

/// The browser's crate has no tests of its own.
const ALL: [&str; 5] = [
    "--workspace",
    "--exclude",
    "quorate-hydrate",
    "--exclude",
    "xtask",
];

/// Tested separately: its dependencies are already compiled, and no other crate needs them.
const THIS: [&str; 2] = ["--package", "xtask"];

/// How the crates are compiled and run.
#[derive(Clone, Copy)]
pub struct CargoTests<'a> {
    workspace: &'a Workspace,
    scope: TestScope,
    go: Option<&'a Path>,
    linted: bool,
}

impl<'a> CargoTests<'a> {
    /// Compiles all tests, the programs they start and the examples with clippy. If clippy finds a
    /// problem or is not installed, compiles without it, so that the tests still run.
    ///
    /// # Errors
    /// If a lint fails.
    pub fn build(
        workspace: &'a Workspace,
        scope: TestScope,
        go: Option<&'a Path>,
    ) -> (Self, anyhow::Result<()>) {
        let linted = Self {
            workspace,
            scope,
            go,
            linted: true,
        };
        let lints = [&ALL[..], &THIS]
            .into_iter()
            .try_for_each(|packages| linted.compile("linting and compiling the tests", packages));
        if lints.is_ok() {
            return (linted, lints);
        }
        let plain = Self {
            linted: false,
            ..linted
        };
        // A compile error is counted when the tests run.
        let _ = plain.compile("compiling the tests without the lints", &ALL);
        (plain, lints)
    }

    fn compile(&self, text: &str, packages: &[&str]) -> anyhow::Result<()> {
        step::run(text, self.cargo().args(packages).arg("--no-run"))
    }

    fn cargo(&self) -> Command {
        let mut command = toolchain::cargo();
        command.current_dir(self.workspace.root()).arg("test");
        if self.linted {
            // Like `cargo clippy`, but for code that runs. Set through the configuration and not
            // the environment, which the programs under test would inherit.
            command
                .args(["--config", "build.rustc-workspace-wrapper='clippy-driver'"])
                .env("CLIPPY_ARGS", "--deny__CLIPPY_HACKERY__warnings");
        }
        command
    }

    /// Runs and counts the tests; failed ones are retried once, alone.
    ///
    /// # Errors
    /// If nothing ran, or something other than a test failed.
    pub fn run(&self, summary: &mut TestSummary) -> anyhow::Result<()> {
        [&ALL[..], &THIS]
            .into_iter()
            .try_for_each(|packages| self.run_these(packages, summary))
    }

    fn run_these(&self, packages: &[&str], summary: &mut TestSummary) -> anyhow::Result<()> {
        step::log(&format!("testing {}", packages.join(" ")));
        let arguments = [packages, &["--no-fail-fast"]].concat();
        let (run, results, ended) = self.tests(&arguments, Some(summary))?;
        // Failed tests are already counted; a crate that did not compile has counted nothing.
        if results == 0 || (ended.is_err() && !run.has_failures()) {
            return ended.and_then(|()| bail!("no test ran"));
        }
        let Some((names, targets)) = run.to_retry() else {
            return Ok(());
        };
        let (mut retried, mut have_ended_well) = (CargoRun::default(), true);
        for target in targets {
            step::log(&format!("retrying alone: {}", target.join(" ")));
            // Without the package filter, for which cargo would rebuild everything with other
            // features.
            let target = target.iter().skip(2).map(String::as_str);
            let mut arguments: Vec<_> = packages.iter().copied().chain(target).collect();
            arguments.extend(["--", "--exact"]);
            arguments.extend(names.iter().map(String::as_str));
            let (alone, _, ended) = self.tests(&arguments, None)?;
            retried.join(alone);
            have_ended_well &= ended.is_ok();
        }
        if have_ended_well && retried.has_passed(names) {
            summary.mark_passed_on_retry("cargo test", names);
        }
        Ok(())
    }

    /// One run of `cargo test`: its output, the number of programs that reported a result, and its
    /// exit status. Without a summary, the tests run one after the other.
    fn tests(
        &self,
        arguments: &[&str],
        mut summary: Option<&mut TestSummary>,
    ) -> anyhow::Result<(CargoRun, usize, anyhow::Result<()>)> {
        let mut command = self.cargo();
        if summary.is_some() {
            command.args(["--config", &test_threads::cargo_config()?]);
        } else {
            command.env(test_threads::VARIABLE, "1");
        }
        command
            .args(arguments)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        self.scope.set_environment(&mut command);
        golang::add_to_path(&mut command, self.go);
        let mut child = command.spawn().context("could not start cargo")?;
        let out = child.stdout.take().context("cargo has no stdout")?;
        let err = child.stderr.take().context("cargo has no stderr")?;
        let errors = thread::spawn(move || {
            let mut lines = Vec::new();
            for line in BufReader::new(err).split(b'\n').map_while(Result::ok) {
                let line = String::from_utf8_lossy(&line).into_owned();
                eprintln!("{line}");
                lines.push(line);
            }
            lines
        });
        let (mut run, mut results) = (CargoRun::default(), 0);
        for line in BufReader::new(out).split(b'\n') {
            let line = String::from_utf8_lossy(&line?).into_owned();
            eprintln!("{line}");
            run.read_out(&line);
            if let Some(summary) = &mut summary {
                results += usize::from(summary.read_cargo(&line));
            }
        }
        let status = child.wait()?;
        for line in errors.join().unwrap_or_default() {
            run.read_err(&line);
        }
        let ended = if status.success() {
            Ok(())
        } else {
            Err(anyhow!("ended with {status}"))
        };
        Ok((run, results, ended))
    }
}
