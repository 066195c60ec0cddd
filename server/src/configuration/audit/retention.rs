//! How long the audit log keeps its entries.

use std::path::PathBuf;

use quorate_control::Retention;
use serde::Deserialize;

use crate::configuration::{DAY_MS, Problems, TimeSpan};

/// The minimum number of days that regulations for such logs require.
const MIN_DAYS: u64 = 365;

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RetentionSection {
    keep: Option<TimeSpan>,
    allow_short: bool,
    archive_dir: Option<PathBuf>,
}

impl RetentionSection {
    pub fn retention(self, problems: &mut Problems) -> Option<Retention> {
        let key = "audit.retention.keep";
        let Some(keep) = self.keep else {
            problems.add(key, "missing; expected a duration like \"400d\"");
            return None;
        };
        let keep_days = keep.days();
        if keep.ms < DAY_MS {
            problems.add(key, "expected 1d or more; m means minutes, not months");
        } else if keep_days < MIN_DAYS && !self.allow_short {
            let problem = format!(
                "expected {MIN_DAYS}d or more; to allow fewer days, set allow_short = true"
            );
            problems.add(key, problem);
        }
        Some(Retention {
            keep_days,
            archive_dir: self.archive_dir,
        })
    }
}
