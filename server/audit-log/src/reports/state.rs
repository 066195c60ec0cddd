//! The end time and the newest file of each scheduled report, in a small file in the data
//! directory that is replaced atomically. If it is lost, the schedule starts again.

use std::{collections::BTreeMap, path::PathBuf};

use quorate_domain::timestamp::Timestamp;
use serde::{Deserialize, Serialize};

const FILE: &str = "audit-reports.json";

/// State of one report plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct PlanState {
    /// Start of the next report's period.
    pub(super) up_to: Timestamp,
    /// When the newest report was due, and its file name.
    pub(super) newest: Option<(Timestamp, String)>,
}

impl PlanState {
    pub(super) const fn since(up_to: Timestamp) -> Self {
        Self {
            up_to,
            newest: None,
        }
    }
}

pub(super) struct ReportStates {
    directory: PathBuf,
    all: BTreeMap<String, PlanState>,
}

impl ReportStates {
    pub(super) async fn read(directory: PathBuf) -> Self {
        let all = match tokio::fs::read(directory.join(FILE)).await {
            Ok(bytes) => serde_json::from_slice(&bytes).unwrap_or_else(|error| {
                tracing::warn!(%error, "cannot read {FILE}; restarting the report schedule");
                BTreeMap::new()
            }),
            Err(_) => BTreeMap::new(),
        };
        Self { directory, all }
    }

    pub(super) fn of(&self, name: &str) -> Option<&PlanState> {
        self.all.get(name)
    }

    /// Saves the state in memory and on disk. The error is a readable reason.
    pub(super) async fn put(&mut self, name: &str, made: PlanState) -> Result<(), String> {
        self.all.insert(name.to_owned(), made);
        let bytes = serde_json::to_vec_pretty(&self.all).map_err(|error| error.to_string())?;
        let file = self.directory.join(FILE);
        let write = move || quorate_database::replace_file(&file, bytes.as_slice());
        tokio::task::spawn_blocking(write)
            .await
            .unwrap_or_else(|error| Err(std::io::Error::other(error)))
            .map_err(|error| format!("{FILE} cannot be written: {error}"))
    }
}
