//! Collects the results of tests and the times of stages, and prints them at the end.

use std::{
    cmp::Reverse,
    collections::BTreeSet,
    io::Write as _,
    process::ExitCode,
    time::{Duration, Instant},
};

use crate::step;

/// How many of the slowest tests are printed.
const SLOWEST: usize = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    Passed,
    Failed,
    /// The tier or the filter does not include the test.
    NotSelected,
    /// Skipped, because the machine or the user lacks this.
    Lacks(&'static str),
}

#[derive(Debug, PartialEq, Eq)]
pub struct TestResult {
    pub name: String,
    pub outcome: Outcome,
    pub time: Duration,
}

impl TestResult {
    pub fn new(name: impl Into<String>, outcome: Outcome) -> Self {
        Self {
            name: name.into(),
            outcome,
            time: Duration::ZERO,
        }
    }

    pub fn taking(self, seconds: Option<f64>) -> Self {
        let time = Duration::try_from_secs_f64(seconds.unwrap_or_default()).unwrap_or_default();
        Self { time, ..self }
    }
}

#[derive(Default)]
pub struct Summary {
    results: Vec<TestResult>,
    stages: Vec<Stage>,
}

struct Stage {
    name: String,
    seconds: u64,
    processor_seconds: u64,
}

impl Summary {
    pub fn add(&mut self, result: TestResult) {
        self.results.push(result);
    }

    pub fn add_all(&mut self, other: Self) {
        self.results.extend(other.results);
        self.stages.extend(other.stages);
    }

    pub fn prefix_stages(&mut self, prefix: &str) {
        for stage in &mut self.stages {
            stage.name = format!("{prefix}: {}", stage.name);
        }
    }

    pub fn seconds_without(&self, name: &str) -> u64 {
        let others = self.stages.iter().filter(|stage| stage.name != name);
        others.map(|stage| stage.seconds).sum()
    }

    /// Counts a check as one test.
    pub fn check(&mut self, name: &str, result: anyhow::Result<()>) {
        match result {
            Ok(()) => self.add(TestResult::new(name, Outcome::Passed)),
            Err(error) => self.fail(name, &error),
        }
    }

    fn fail(&mut self, name: &str, error: &anyhow::Error) {
        self.add(TestResult::new(
            format!("{name}: {error:#}"),
            Outcome::Failed,
        ));
    }

    /// Runs and times a stage. An error counts as one failure, unless the stage has counted a failed
    /// test, which explains it.
    pub fn stage<T>(
        &mut self,
        name: &'static str,
        run: impl FnOnce(&mut Self) -> anyhow::Result<T>,
    ) -> Option<T> {
        step::log(&format!("== {name}"));
        let (start, processor) = (Instant::now(), step::processor_seconds());
        let failures = self.count(Outcome::Failed);
        let result = run(self);
        self.stages.push(Stage {
            name: name.to_owned(),
            seconds: start.elapsed().as_secs(),
            processor_seconds: step::processor_seconds() - processor,
        });
        match &result {
            Err(error) if self.count(Outcome::Failed) == failures => self.fail(name, error),
            Err(error) => step::log(&format!("{name}: {error:#}")),
            Ok(_) => {}
        }
        result.ok()
    }

    pub fn count(&self, outcome: Outcome) -> usize {
        let results = self.results.iter();
        results.filter(|result| result.outcome == outcome).count()
    }

    pub fn failures(&self) -> impl Iterator<Item = &str> {
        let failed = self
            .results
            .iter()
            .filter(|result| result.outcome == Outcome::Failed);
        failed.map(|result| result.name.as_str())
    }

    /// Tests that could not run, each with what it needs.
    pub fn unmet_needs(&self) -> impl Iterator<Item = (&str, &str)> {
        self.results
            .iter()
            .filter_map(|result| match result.outcome {
                Outcome::Lacks(need) => Some((result.name.as_str(), need)),
                _ => None,
            })
    }

    /// The number of tests that no stage has selected.
    fn not_selected(&self) -> usize {
        let names = |is_selected: bool| -> BTreeSet<&String> {
            self.results
                .iter()
                .filter(|result| (result.outcome != Outcome::NotSelected) == is_selected)
                .map(|result| &result.name)
                .collect()
        };
        names(false).difference(&names(true)).count()
    }

    fn totals(&self) -> String {
        let (passed, failed) = (self.count(Outcome::Passed), self.count(Outcome::Failed));
        let skipped = self.not_selected() + self.unmet_needs().count();
        format!("{passed} passed, {failed} failed, {skipped} skipped")
    }

    fn is_success(&self) -> bool {
        self.count(Outcome::Failed) == 0 && self.count(Outcome::Passed) > 0
    }

    /// Prints the times and what failed or was skipped. The last line is `N passed, N failed, N skipped`.
    pub fn finish(mut self) -> ExitCode {
        self.print_times();
        for (name, need) in self.unmet_needs() {
            eprintln!("skipped, needs {need}: {name}");
        }
        let not_selected = self.not_selected();
        if not_selected > 0 {
            eprintln!("skipped, not in this tier, part or filter: {not_selected} tests");
        }
        for name in self.failures() {
            eprintln!("FAILED: {name}");
        }
        if self.count(Outcome::Passed) + self.count(Outcome::Failed) == 0 {
            eprintln!("No test ran. Try another filter or tier.");
        }
        match writeln!(std::io::stdout(), "{}", self.totals()) {
            Ok(()) if self.is_success() => ExitCode::SUCCESS,
            _ => ExitCode::FAILURE,
        }
    }

    fn print_times(&mut self) {
        if self.stages.is_empty() {
            return;
        }
        self.results.sort_by_key(|result| Reverse(result.time));
        let slowest = self.results.iter().take(SLOWEST);
        eprintln!();
        for result in slowest.filter(|result| result.time.as_secs() > 0) {
            eprintln!("{:>5} s  {}", result.time.as_secs(), result.name);
        }
        let minutes = |seconds: u64| format!("{}:{:02}", seconds / 60, seconds % 60);
        let total = Stage {
            name: "total".to_owned(),
            seconds: self.stages.iter().map(|stage| stage.seconds).sum(),
            processor_seconds: self
                .stages
                .iter()
                .map(|stage| stage.processor_seconds)
                .sum(),
        };
        eprintln!("\n{:<36} {:>7} {:>9}", "stage", "minutes", "processor");
        for stage in self.stages.iter().chain([&total]) {
            eprintln!(
                "{:<36} {:>7} {:>9}",
                stage.name,
                minutes(stage.seconds),
                minutes(stage.processor_seconds)
            );
        }
        eprintln!();
    }
}

#[cfg(test)]
mod tests {
    use anyhow::bail;

    use super::{Outcome, Summary, TestResult};

    #[test]
    fn run_with_only_skipped_tests_fails() {
        let mut summary = Summary::default();
        summary.add(TestResult::new("mounts", Outcome::Lacks("root")));
        summary.add(TestResult::new("watches", Outcome::NotSelected));
        assert_eq!(summary.totals(), "0 passed, 0 failed, 2 skipped");
        assert!(!summary.is_success());
    }

    #[test]
    fn failed_runner_counts_although_its_tests_passed() {
        let mut summary = Summary::default();
        summary.stage::<()>("tests", |summary| {
            summary.add(TestResult::new("first", Outcome::Passed));
            bail!("the runner crashed")
        });
        assert_eq!(summary.totals(), "1 passed, 1 failed, 0 skipped");
        assert!(!summary.is_success());
    }

    #[test]
    fn test_of_another_stage_is_not_skipped() {
        let mut summary = Summary::default();
        for name in ["elects", "watches", "watches"] {
            summary.add(TestResult::new(name, Outcome::NotSelected));
        }
        summary.add(TestResult::new("elects", Outcome::Passed));
        assert_eq!(summary.totals(), "1 passed, 0 failed, 1 skipped");
    }

    #[test]
    fn failed_test_counts_once() {
        let mut summary = Summary::default();
        summary.stage::<()>("tests", |summary| {
            summary.add(TestResult::new("first", Outcome::Failed));
            bail!("the runner ended with 1")
        });
        assert_eq!(summary.totals(), "0 passed, 1 failed, 0 skipped");
    }
}
