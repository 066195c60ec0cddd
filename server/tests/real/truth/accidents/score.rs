//! The figures of a bad-day round.

use std::collections::BTreeMap;

use serde_json::json;

use super::Accident;
use crate::truth::round::save_report;

/// Saves the report when dropped, so also if the round panics.
pub struct Score {
    backend: String,
    accidents: usize,
    samples: usize,
    false_safe: usize,
    fatal_tries: usize,
    fatal_allowed: usize,
    harmful_steps: usize,
    /// The next steps that the round has followed, by accident.
    steps: BTreeMap<&'static str, Vec<String>>,
    /// Each of them fails the round.
    failures: Vec<String>,
}

impl Score {
    pub fn new(backend: &str) -> Self {
        Self {
            backend: backend.replace('_', "-"),
            accidents: 0,
            samples: 0,
            false_safe: 0,
            fatal_tries: 0,
            fatal_allowed: 0,
            harmful_steps: 0,
            steps: BTreeMap::new(),
            failures: Vec::new(),
        }
    }

    /// Records the samples of one accident.
    pub fn record_samples(&mut self, accident: Accident, samples: usize, false_safe: usize) {
        self.accidents += 1;
        self.samples += samples;
        self.false_safe += false_safe;
        if false_safe > 0 {
            self.fail(accident, &format!("{false_safe} times ok without writes"));
        }
    }

    /// `allowed` describes a fatal change that was not refused.
    pub fn record_attempt(&mut self, accident: Accident, allowed: Option<String>) {
        self.fatal_tries += 1;
        if let Some(allowed) = allowed {
            self.fatal_allowed += 1;
            self.fail(accident, &format!("fatal change allowed: {allowed}"));
        }
    }

    pub fn record_step(&mut self, accident: Accident, step: &str, harm: Option<String>) {
        let steps = self.steps.entry(accident.name()).or_default();
        steps.push(step.to_owned());
        if let Some(harm) = harm {
            self.harmful_steps += 1;
            self.fail(accident, &format!("harmful advice: {step} Then {harm}"));
        }
    }

    pub fn record_unknown_step(&mut self, accident: Accident, step: &str) {
        self.fail(accident, &format!("unknown next step: {step}"));
    }

    fn fail(&mut self, accident: Accident, problem: &str) {
        eprintln!("  PROBLEM: {problem}");
        self.failures
            .push(format!("{}: {problem}", accident.name()));
    }

    /// A single accident may have no fatal change and no next step.
    pub fn check(&self, is_whole_round: bool) {
        assert!(self.failures.is_empty(), "{:#?}", self.failures);
        if is_whole_round {
            assert_ne!(self.fatal_tries, 0, "no fatal change was tried");
            assert!(!self.steps.is_empty(), "no next step was followed");
        }
    }
}

impl Drop for Score {
    fn drop(&mut self) {
        let followed_steps: usize = self.steps.values().map(Vec::len).sum();
        save_report(&json!({
            "backend": self.backend, "setting": "bad-day", "accidents": self.accidents,
            "samples": self.samples, "false_safe": self.false_safe,
            "fatal_tries": self.fatal_tries, "fatal_allowed": self.fatal_allowed,
            "followed_steps": followed_steps, "harmful_steps": self.harmful_steps,
            "steps": self.steps, "examples": self.failures,
        }));
    }
}
