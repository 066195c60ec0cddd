//! The end time and the newest file of each scheduled report, in a small state file that is
//! replaced atomically. If it is lost, the schedule starts again.

use std::collections::BTreeMap;

use quorate_database::{Document as _, StateFiles};
use quorate_model::Timestamp;
use serde::{Deserialize, Serialize};

pub(crate) const FILE: &str = "audit-reports.json";

/// State of one report plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ReportState {
    /// Start of the next report's period.
    pub(super) up_to: Timestamp,
    /// When the newest report was due, and its file name.
    pub(super) newest: Option<(Timestamp, String)>,
}

impl ReportState {
    pub(super) const fn since(up_to: Timestamp) -> Self {
        Self {
            up_to,
            newest: None,
        }
    }
}

pub(super) struct ReportStates {
    files: StateFiles,
    all: BTreeMap<String, ReportState>,
}

impl ReportStates {
    pub(super) async fn read(files: StateFiles) -> Self {
        let all = match files.read(FILE).await {
            Ok(Some(bytes)) => {
                BTreeMap::<String, ReportState>::decode(bytes).unwrap_or_else(|error| {
                    tracing::warn!(%error, "cannot read {FILE}; restarting the report schedule");
                    BTreeMap::new()
                })
            }
            Ok(None) | Err(_) => BTreeMap::new(),
        };
        Self { files, all }
    }

    pub(super) fn of(&self, name: &str) -> Option<&ReportState> {
        self.all.get(name)
    }

    /// Saves the state in memory and on disk. The error is a readable reason.
    pub(super) async fn put(&mut self, name: &str, made: ReportState) -> Result<(), String> {
        self.all.insert(name.to_owned(), made);
        let text = self.all.encode().map_err(|error| error.to_string())?;
        let written = self.files.write(FILE, text.into_bytes()).await;
        written.map_err(|error| format!("{FILE} cannot be written: {error}"))
    }
}
