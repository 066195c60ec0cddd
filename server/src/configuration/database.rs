//! The section `[database]`.

use std::path::PathBuf;

use quorate_control::Postgres;
use serde::Deserialize;

use super::Problems;

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DatabaseSection {
    url_file: Option<PathBuf>,
}

impl DatabaseSection {
    pub fn read(self, problems: &mut Problems) -> Option<Postgres> {
        if self.url_file.is_none() {
            problems.add(
                "database.url_file",
                "missing; remove the table [database] to use SQLite",
            );
        }
        self.url_file.as_deref().map(Postgres::new)
    }
}
