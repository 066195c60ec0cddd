//! Version numbers, as far as upgrades compare them.

/// Major, minor and, if it is given, patch number of a version such as `v2.0.3` or `1.17.0+ent`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Release(Vec<u64>);

impl Release {
    /// `None` without at least two numbers at the start.
    pub fn parse(version: &str) -> Option<Self> {
        let version = version.trim_start_matches('v');
        let numbers = version
            .split(|c: char| !c.is_ascii_digit() && c != '.')
            .next()?;
        let numbers = numbers.split('.').map_while(|number| number.parse().ok());
        let numbers: Vec<u64> = numbers.take(3).collect();
        (numbers.len() >= 2).then_some(Self(numbers))
    }

    /// `3.6` includes `3.6.14`.
    pub fn includes(&self, version: &str) -> bool {
        Self::parse(version).is_some_and(|other| other.0.starts_with(&self.0))
    }

    pub fn patch(&self) -> u64 {
        self.0.get(2).copied().unwrap_or(0)
    }

    /// Major and minor number.
    pub fn series(&self) -> (u64, u64) {
        let number = |at: usize| self.0.get(at).copied().unwrap_or(0);
        (number(0), number(1))
    }
}
