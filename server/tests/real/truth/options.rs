//! What one round tests: the setting of the cluster, the faults, and for how long.

use std::{env, time::Duration};

use super::subject::Fault;

/// No fault begins after this time, unless the round has had too few.
pub const SHORT_ROUND: Duration = Duration::from_secs(30);

/// Ten minutes, or `QUORATE_TRUTH_MINUTES`.
pub fn soak_length() -> Duration {
    let minutes = env::var("QUORATE_TRUTH_MINUTES").map_or(10, |text| {
        text.parse().expect("QUORATE_TRUTH_MINUTES is a number")
    });
    Duration::from_secs(minutes * 60)
}

/// The faults of a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Faults {
    /// Those that every user can inject.
    Ordinary,
    /// Full and slow disks, which need the rights to mount and to trace.
    Disks,
}

pub struct Options {
    /// As in docs/explanations/detection.md.
    pub setting: String,
    pub faults: Faults,
    pub length: Duration,
    /// The name of the only fault to inject, from `QUORATE_TRUTH_FAULT`.
    pub only_fault: Option<String>,
}

impl Options {
    pub fn new(setting: &str, faults: Faults, length: Duration) -> Self {
        Self {
            setting: setting.replace('_', "-"),
            faults,
            length,
            only_fault: env::var("QUORATE_TRUTH_FAULT").ok(),
        }
    }

    /// The setting in the report, which distinguishes the rounds of a backend.
    pub fn label(&self) -> String {
        match self.faults {
            Faults::Ordinary => self.setting.clone(),
            Faults::Disks => format!("{}-failing-disks", self.setting),
        }
    }

    pub fn includes(&self, fault: Fault) -> bool {
        let faults = match fault {
            Fault::FullDisk | Fault::FullAuditDisk | Fault::SlowDisk => Faults::Disks,
            _ => Faults::Ordinary,
        };
        let only = self.only_fault.as_deref();
        faults == self.faults && only.is_none_or(|only| only == fault.name())
    }
}
