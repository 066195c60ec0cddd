//! The seeds of random tests. They are fixed, except in the soak tier.

use std::{
    env, fs,
    hash::{BuildHasher as _, RandomState},
    process::Command,
};

use anyhow::Context as _;

use crate::workspace::Workspace;

pub const FILE: &str = ".config/seeds.txt";
pub const VARIABLE: &str = "QUORATE_TEST_SEED";

/// A seed with which a test has failed before.
#[derive(Debug, PartialEq, Eq)]
pub struct Regression {
    pub seed: u64,
    pub test: String,
}

/// The seed that the user has chosen.
///
/// # Errors
/// If it is no number.
pub fn chosen() -> anyhow::Result<Option<u64>> {
    let seed = env::var(VARIABLE).ok().map(|text| text.parse());
    seed.transpose()
        .with_context(|| format!("{VARIABLE} must be a number"))
}

pub fn random() -> u64 {
    RandomState::new().hash_one(())
}

/// Without a seed, each test uses its fixed one.
pub fn select(tests: &mut Command, seed: Option<u64>) {
    if let Some(seed) = seed {
        tests.env(VARIABLE, seed.to_string());
        tests.env("PROPTEST_RNG_SEED", seed.to_string());
    }
}

/// # Errors
/// If [`FILE`] cannot be read, or a line is invalid.
pub fn regressions(workspace: &Workspace) -> anyhow::Result<Vec<Regression>> {
    parse(&fs::read_to_string(workspace.path(FILE)).context(FILE)?)
}

fn parse(text: &str) -> anyhow::Result<Vec<Regression>> {
    let regression = |line: &str| {
        let (seed, test) = line.split_once(' ')?;
        Some(Regression {
            seed: seed.parse().ok()?,
            test: test.trim().to_owned(),
        })
    };
    text.lines()
        .map(str::trim)
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
        .map(|line| {
            regression(line).with_context(|| format!("{FILE}: `{line}` is not `SEED TEST`"))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::{Regression, parse};

    #[test]
    fn each_line_needs_a_seed_and_a_test() {
        let expected = Regression {
            seed: 7,
            test: "truth::etcd".to_owned(),
        };
        assert_eq!(
            parse("# Why.\n\n7 truth::etcd\n").ok(),
            Some(vec![expected])
        );
        assert!(parse("truth::etcd 7").is_err());
        assert!(parse("7").is_err());
    }
}
