//! A wall clock that a test sets for other processes, also while they run. It uses libfaketime. The
//! monotonic clock stays real, as on a machine whose time is set.

use std::{env::consts::ARCH, fs, path::PathBuf};

use quorate_test_base::tools;
use tempfile::TempDir;

pub const DAY_SECONDS: i64 = 24 * 60 * 60;

/// Keep it until its processes have ended.
pub struct FakeClock(TempDir);

impl FakeClock {
    /// A clock that is `seconds` ahead of the real time; behind it if negative.
    pub fn ahead_by(seconds: i64) -> Self {
        let clock = Self(tempfile::tempdir().unwrap());
        clock.set_ahead_by(seconds);
        clock
    }

    /// Takes effect at once. 0 returns to the real time.
    pub fn set_ahead_by(&self, seconds: i64) {
        // A process must never read an empty file.
        let part = self.0.path().join("part");
        fs::write(&part, format!("{seconds:+}\n")).unwrap();
        fs::rename(part, self.file()).unwrap();
    }

    /// The variables that make a process use this clock.
    pub fn environment(&self) -> Vec<(&'static str, String)> {
        let library = format!("usr/lib/{ARCH}-linux-gnu/faketime/libfaketimeMT.so.1");
        let library = tools::path("libfaketime").join(library);
        assert!(library.is_file(), "{} is missing", library.display());
        vec![
            ("LD_PRELOAD", library.display().to_string()),
            ("FAKETIME_TIMESTAMP_FILE", self.file().display().to_string()),
            ("FAKETIME_NO_CACHE", "1".to_owned()),
            ("FAKETIME_DONT_FAKE_MONOTONIC", "1".to_owned()),
        ]
    }

    /// The same as a shell command.
    pub fn export_command(&self) -> String {
        let variables = self.environment().into_iter();
        let words: Vec<_> = variables
            .map(|(name, value)| format!("{name}='{value}'"))
            .collect();
        format!("export {}", words.join(" "))
    }

    fn file(&self) -> PathBuf {
        self.0.path().join("offset")
    }
}
